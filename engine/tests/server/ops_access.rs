//! Tokens, TLS and the checks against web pages on the ops port.

use std::fs;
use std::io::{self, Read, Write};

use serde_json::{Value, json};
use sluice_access::test_certificates::TestCertificates;
use sluice_access::token::{AccessToken, TokenHash};
use sluice_client::ClientTls;
use sluice_server::http_client::OpsCredentials;
use sluice_testkit::until;

use crate::ops_port::{OpsFixture, TIMEOUT};

/// The accounts of [`open_with_accounts`], with their roles.
const ACCOUNTS: [(&str, &str); 5] = [
    ("shop", "roles = ['buy', 'issue']"),
    ("sink", "roles = ['consume']\ngroups = ['orders']"),
    ("audit", "roles = ['consume']\ngroups = ['*']"),
    ("monitor", "roles = ['observe']"),
    ("admin", "roles = ['operate']"),
];

/// The token of an account in these tests.
pub fn token(account: &str) -> String {
    let secret = format!("{account:32}").into_bytes().try_into().unwrap();
    AccessToken::from_secret(&secret).reveal().to_owned()
}

/// Opens a port with [`ACCOUNTS`]. `more` is appended to their file.
pub fn open_with_accounts(more: &str) -> OpsFixture {
    let entry = |(name, roles): (&str, &str)| {
        let hash = TokenHash::of(token(name).as_bytes());
        format!("[{name}]\n{roles}\ntokens = ['{hash}']\n")
    };
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(file.path(), ACCOUNTS.map(entry).concat() + more).unwrap();
    OpsFixture::open(&[("access.accounts", file.path().to_str().unwrap())])
}

fn open_with_tls(certificates: &TestCertificates, settings: &[(&str, &str)]) -> OpsFixture {
    let files = [("tls.certificate", &certificates.certificate), ("tls.key", &certificates.key)];
    let files = files.map(|(key, path)| (key, path.to_str().unwrap()));
    OpsFixture::open(&[&files[..], settings].concat())
}

fn create_certificates() -> (TestCertificates, tempfile::TempDir) {
    let directory = tempfile::tempdir().unwrap();
    (TestCertificates::create(directory.path(), &[]).unwrap(), directory)
}

fn trusting(certificates: &TestCertificates) -> OpsCredentials {
    let tls = ClientTls::from_ca_file(&certificates.ca).unwrap();
    OpsCredentials { token: String::new(), tls: Some(tls) }
}

fn get(ops: &OpsFixture, credentials: &OpsCredentials, path: &str) -> io::Result<(u16, String)> {
    credentials.get(&ops.server.address().to_string(), path, TIMEOUT)
}

fn get_with_token(ops: &OpsFixture, token: &str, path: &str) -> (u16, String) {
    get(ops, &OpsCredentials { token: token.to_owned(), tls: None }, path).unwrap()
}

/// Sends a request with these header lines. Returns the whole response in lower case.
fn exchange(ops: &OpsFixture, path: &str, headers: &str) -> String {
    let (mut stream, mut response) = (ops.connect(), String::new());
    stream.write_all(format!("GET {path} HTTP/1.0\r\n{headers}\r\n").as_bytes()).unwrap();
    stream.read_to_string(&mut response).unwrap();
    response.to_lowercase()
}

#[test]
fn each_path_needs_its_role() {
    let ops = open_with_accounts("");
    // The port has no node, so it answers an allowed request for a digest or statement with 503.
    let paths = ["/healthz", "/readyz", "/metrics", "/stats", "/digest", "/statement"];
    let rows = [
        (String::new(), [200, 503, 401, 401, 401, 401]),
        (token("unknown"), [200, 503, 401, 401, 401, 401]),
        (token("shop"), [200, 503, 403, 403, 403, 403]),
        (token("sink"), [200, 503, 403, 403, 403, 403]),
        (token("audit"), [200, 503, 403, 403, 403, 503]),
        (token("monitor"), [200, 503, 200, 200, 503, 403]),
        (token("admin"), [200, 503, 200, 200, 503, 503]),
    ];
    for (row, (token, expected)) in rows.into_iter().enumerate() {
        assert_eq!(paths.map(|path| get_with_token(&ops, &token, path).0), expected, "row {row}");
    }
    assert_eq!((ops.metrics.logins_refused.get(), ops.metrics.requests_forbidden.get()), (8, 12));
}

#[test]
fn a_rejection_says_what_to_send() {
    let ops = open_with_accounts("");
    let response = exchange(&ops, "/stats", "");
    assert!(response.contains("\r\nwww-authenticate: bearer realm=\"sluice\"\r\n"), "{response}");
    let response = exchange(&ops, "/stats", "Authorization: Bearer wrong\r\n");
    assert!(response.contains("error=\"invalid_token\"\r\n"), "{response}");
    let response =
        exchange(&ops, "/stats", &format!("authorization: bearer {}\r\n", token("shop")));
    assert!(response.contains("the account shop needs the role observe"), "{response}");
}

#[test]
fn probes_get_details_only_with_the_role_observe() {
    let ops = open_with_accounts("");
    ops.health.set_not_ready("the disk is full");
    ops.health.replace_warning(Some("the ledger is nearly full".to_owned()));
    let page = |token: &str, path| -> Value {
        serde_json::from_str(&get_with_token(&ops, token, path).1).unwrap()
    };
    for token in [String::new(), token("unknown"), token("shop")] {
        assert_eq!(page(&token, "/healthz"), json!({ "ok": true }));
        assert_eq!(page(&token, "/readyz"), json!({ "ok": false }));
    }
    let details = page(&token("monitor"), "/readyz");
    assert_eq!(details["reason"], "the disk is full");
    assert_eq!(details["warning"], "the ledger is nearly full");
}

#[test]
fn clients_without_a_token_have_the_roles_of_the_anonymous_account() {
    let ops = open_with_accounts("[anonymous]\nroles = ['observe']");
    assert_eq!(get_with_token(&ops, "", "/metrics").0, 200);
    assert_eq!(get_with_token(&ops, "", "/statement").0, 401);
    assert_eq!(get_with_token(&ops, &token("unknown"), "/metrics").0, 401);
}

#[test]
fn a_node_without_accounts_rejects_a_token_but_ignores_the_password_of_a_proxy() {
    let ops = OpsFixture::open(&[]);
    let (status, body) = get_with_token(&ops, &token("monitor"), "/stats");
    assert!(status == 401 && body.contains("has no accounts"), "{body}");
    assert!(exchange(&ops, "/stats", "Authorization: Basic YTpi\r\n").starts_with("http/1.0 200"));
}

#[test]
fn a_token_cannot_add_a_header() {
    let credentials = OpsCredentials { token: "a\r\nOrigin: null".to_owned(), tls: None };
    let error = get(&OpsFixture::open(&[]), &credentials, "/stats").unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::InvalidInput);
}

#[test]
fn web_pages_of_other_sites_are_rejected_on_every_path() {
    let names = [("access.host_names", "a.example,b.example"), ("node.advertise", "c.example:1")];
    let ops = OpsFixture::open(&names);
    let rows = [
        ("", true),
        ("Host: b.example:7480\r\n", true),
        ("Host: c.example:7480\r\n", true),
        ("Host: [::1]:7480\r\nOrigin: http://[::1]:7480\r\n", true),
        ("Host: evil.example:7480\r\n", false),
        ("Host: 127.0.0.1:7480\r\nOrigin: http://evil.example\r\n", false),
        ("Host: 127.0.0.1:7480\r\nOrigin: null\r\n", false),
    ];
    for (headers, is_allowed) in rows {
        for path in ["/healthz", "/stats", "/statement", "/unknown"] {
            let response = exchange(&ops, path, headers);
            assert_eq!(!response.starts_with("http/1.0 403"), is_allowed, "{headers}{response}");
        }
    }
}

#[test]
fn a_port_with_tls_answers_only_clients_that_trust_it() {
    let ((ours, _first), (theirs, _second)) = (create_certificates(), create_certificates());
    let ops = open_with_tls(&ours, &[("ops.connections_max", "1")]);
    assert!(get(&ops, &OpsCredentials::default(), "/healthz").is_err());
    let error = get(&ops, &trusting(&theirs), "/healthz").unwrap_err();
    assert!(error.to_string().contains("certificate"), "{error}");
    // The port has one slot, so both failed connections have ended before this request.
    let (status, text) = get(&ops, &trusting(&ours), "/metrics").unwrap();
    assert!(status == 200 && text.ends_with("# EOF\n"), "{text}");
    assert!(text.contains("\nsluice_tls_handshakes_failed_total 2\n"), "{text}");
}

#[test]
fn new_connections_use_a_reloaded_certificate() {
    let ((old, _first), (new, _second)) = (create_certificates(), create_certificates());
    let ops = open_with_tls(&old, &[]);
    fs::copy(&new.certificate, &old.certificate).unwrap();
    fs::copy(&new.key, &old.key).unwrap();
    assert_eq!(ops.access.reload(), []);
    assert_eq!(get(&ops, &trusting(&new), "/healthz").unwrap().0, 200);
}

#[test]
fn a_silent_handshake_does_not_delay_other_connections() {
    let (certificates, _directory) = create_certificates();
    let ops = open_with_tls(&certificates, &[("ops.request_timeout", "1m")]);
    let _silent = ops.connect();
    assert_eq!(get(&ops, &trusting(&certificates), "/healthz").unwrap().0, 200);
    assert_eq!(ops.metrics.handshakes_failed.get(), 0, "the silent connection is still open");
}

#[tokio::test]
async fn a_silent_handshake_times_out() {
    let (certificates, _directory) = create_certificates();
    let ops = open_with_tls(&certificates, &[("ops.request_timeout", "100ms")]);
    ops.connect().read_to_end(&mut Vec::new()).unwrap();
    until("the counter", async || ops.metrics.handshakes_failed.get() == 1).await;
}

#[test]
fn the_limit_for_the_bytes_of_a_request_applies_with_tls() {
    let (certificates, _directory) = create_certificates();
    let ops = open_with_tls(&certificates, &[("ops.request_timeout", "1m")]);
    let send = |len| {
        let credentials = OpsCredentials { token: "x".repeat(len), ..trusting(&certificates) };
        get(&ops, &credentials, "/healthz").map(|(status, _)| status).ok()
    };
    assert_eq!((send(8 << 10), send(17 << 10)), (Some(200), Some(431)));
}
