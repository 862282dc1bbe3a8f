//! Tokens, roles, TLS, and the checks against web pages.

use std::path::Path;

use serde_json::json;
use sluice_access::test_certificates::TestCertificates;
use sluice_access::token::AccessToken;
use sluice_client::ClientTls;
use sluice_testkit::http_client::{HttpClient, ack_request, sequences};
use sluice_testkit::{TestServer, until};

use super::{start_with, with_new_key};

pub const ROLES: [&str; 7] = ["buy", "consume", "issue", "observe", "operate", "returns", "stock"];

pub fn token_of(role: &str) -> AccessToken {
    AccessToken::from_secret(&[ROLES.iter().position(|other| *other == role).unwrap() as u8; 32])
}

pub fn with_role(http: &HttpClient, role: &str) -> HttpClient {
    http.with("Authorization", &format!("Bearer {}", token_of(role).reveal()))
}

/// Writes a file with one account for each role. The consumer has the group `orders`.
pub fn write_accounts(path: &Path, roles: &[&str]) {
    let account = |role: &&str| {
        let groups = if *role == "consume" { "groups = ['orders']" } else { "" };
        format!("[{role}]\nroles = ['{role}']\n{groups}\ntokens = ['{}']\n", token_of(role).hash())
    };
    std::fs::write(path.with_extension("new"), roles.iter().map(account).collect::<String>())
        .unwrap();
    std::fs::rename(path.with_extension("new"), path).unwrap();
}

pub fn start_with_accounts(file: &Path) -> (TestServer, HttpClient) {
    write_accounts(file, &ROLES);
    start_with(|config| config.with("access.accounts", file.display()))
}

/// The roles that allow an operation. The role `operate` allows all of them.
fn roles_of(operation: &str) -> &'static [&'static str] {
    match operation {
        "extend" | "cancel" | "showReservation" | "showOrder" | "showSale" => &["buy"],
        "holdCart" | "showDrop" | "showDropResults" | "showTurn" | "listDraws" => &["buy"],
        "listUserReservations" | "listProductReservations" => &["buy"],
        "showProduct" | "listProducts" | "showAvailable" => &["buy", "stock"],
        "putProduct" | "restock" | "writeOff" | "setStock" | "setCount" | "previewCount" => {
            &["stock"]
        }
        "deliver" => &["stock"],
        "showReturnTerms" | "explainPurchase" => &["buy"],
        "settle" | "announcePayment" => &["buy"],
        "showCart" => &["buy", "returns"],
        "returnUnits" | "returnPurchase" | "exchange" | "transfer" => &["returns"],
        "showGroup" => &["consume", "observe", "buy"],
        "join" | "leave" | "poll" | "streamEvents" | "ack" | "nak" => &["consume"],
        "createPool" | "takeEvents" | "ackEvents" | "acceptExchanges" => &["consume"],
        // To read a line, a consumer needs all groups.
        "showLine" | "showLineById" | "claimTicket" | "bindTicket" | "leaveLine" => &["buy"],
        "issueTicket" | "joinLine" | "movePlace" => &["issue"],
        _ => &[],
    }
}

#[test]
fn each_route_needs_a_token_and_its_role() {
    let directory = tempfile::tempdir().unwrap();
    let (_server, http) = start_with_accounts(&directory.path().join("accounts.toml"));
    let http = with_new_key(&http);
    let values = json!({
        "product": "1", "user": "1", "quantity": 1, "stock": "1", "secret": "a".repeat(64),
        "receipt": "0".repeat(72), "sequence": "1", "value": "b".repeat(64),
        "units": 1, "deadline_ms": "4000000000000", "place": format!("gQ{}", "A".repeat(148)),
        "items": [{ "product": "1", "quantity": 1 }], "order": "1",
        "new_items": [{ "product": "1", "quantity": 1 }], "to": "2",
        "staff_reason": "goodwill", "delivery": "4711", "file": "drop = 'd'",
        "reference": "rAQAAAAAAAAAAAAAAAAAAAAEAAAAAAAAAAQABAL-Qx7s", "payment": "1",
        "sequences": ["1"], "ticket": format!("AQ{}", "A".repeat(148)),
    });
    let openapi = http.send_unchecked("GET /openapi.json").json;
    for (path, methods) in openapi["paths"].as_object().unwrap() {
        let segments = path.split('/').map(|segment| match segment {
            "{id}" => "00000000000000000000000000000001",
            "{group}" => "orders",
            _ if segment.starts_with('{') => "1",
            _ => segment,
        });
        let path = segments.collect::<Vec<_>>().join("/").replace("/take", "/take?wait_ms=0");
        let path = path.replace("/explanation", "/explanation?product=1");
        for (method, operation) in methods.as_object().unwrap() {
            if operation["operationId"] == "batch" {
                // Its calls have the roles. The module `batch` tests them.
                continue;
            }
            let schema = &operation["requestBody"]["content"]["application/json"]["schema"];
            let required = schema["required"].as_array().into_iter().flatten();
            let body: serde_json::Value = required
                .map(|name| (name.as_str().unwrap(), values[name.as_str().unwrap()].clone()))
                .collect();
            let request = format!("{} {path} {body}", method.to_uppercase());
            http.expect(&request, 401, "unauthenticated");
            let needed = roles_of(operation["operationId"].as_str().unwrap());
            // The operator creates no group here, so no poll waits.
            for role in ROLES.into_iter().filter(|role| *role != "operate") {
                let answer = with_role(&http, role).send(&request);
                let expected: &[u16] =
                    if needed.contains(&role) { &[200, 404, 409] } else { &[403] };
                assert!(expected.contains(&answer.status), "{role}: {request}: {answer:?}");
            }
        }
    }
    let with_terms = r#"PUT /v1/products/2 {"stock":"1","per_user_limit":1}"#;
    with_role(&http, "stock").expect(with_terms, 403, "forbidden");
    with_role(&http, "operate").expect("GET /v1/products/2", 404, "unknown_product");
    for header in ["Bearer wrong", "Basic YTpi"] {
        let answer = http.with("Authorization", header).send("GET /v1/products");
        assert!(answer.status == 401 && answer.head.contains("www-authenticate: bearer"));
    }
}

#[test]
fn a_consumer_reaches_only_its_groups_until_its_token_is_revoked() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("accounts.toml");
    let (_server, http) = start_with_accounts(&file);
    let [operator, consumer] = ["operate", "consume"].map(|role| with_role(&http, role));
    operator.done("PUT /v1/groups/billing");
    operator.done(r#"PUT /v1/groups/orders {"session_timeout_ms":600000}"#);
    operator.done(r#"PUT /v1/products/1 {"stock":"0"}"#);
    let foreign = operator.done("POST /v1/groups/billing/members/1/poll");
    consumer.expect("GET /v1/groups/billing", 403, "forbidden");
    consumer.expect("POST /v1/groups/billing/members/1/poll", 403, "forbidden");
    consumer.expect("GET /v1/groups/billing/members/1/events", 403, "forbidden");
    consumer.expect(&ack_request(&foreign), 409, "not_member");
    assert_eq!(operator.done("GET /v1/groups/billing")["cursor"], "0");

    consumer.done("PUT /v1/groups/orders/members/1");
    let mut stream = consumer.events("/v1/groups/orders/members/1/events");
    assert_eq!(sequences(&stream.next_batch()), [1]);
    write_accounts(&file, &["operate"]);
    assert_eq!(stream.next_message().unwrap().1["code"], "unauthenticated");
    assert_eq!(stream.next_message(), None);
}

#[tokio::test]
async fn a_long_poll_gets_no_events_after_its_account_was_removed() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("accounts.toml");
    let (_server, http) = start_with_accounts(&file);
    let [operator, consumer] = ["operate", "consume"].map(|role| with_role(&http, role));
    operator.done(r#"PUT /v1/groups/orders {"session_timeout_ms":600000}"#);
    let poll = "POST /v1/groups/orders/members/1/poll?wait_ms=30000";
    let polling = with_role(&http, "consume");
    let polled = std::thread::spawn(move || polling.send(poll));
    let show = "GET /v1/groups/orders";
    until("the poll to join", async || operator.done(show)["members"] == 1).await;
    write_accounts(&file, &["operate"]);
    until("the removal", async || consumer.send(show).status == 401).await;
    operator.done(r#"PUT /v1/products/1 {"stock":"0"}"#);
    let answer = polled.join().unwrap();
    // On a very slow machine, the poll ends before the removal.
    assert!(answer.status == 401 || answer.json["events"] == json!([]), "{}", answer.json);
}

#[test]
fn web_pages_cannot_use_the_port() {
    let (_server, http) = start_with(|config| config.with("access.host_names", "stock.example"));
    let put = r#"PUT /v1/products/1 {"stock":"1"}"#;
    for request in [put, "GET /v1/products", "GET /openapi.json"] {
        http.with("Host", "attacker.example").expect(request, 403, "forbidden");
        http.with("Origin", "https://attacker.example").expect(request, 403, "forbidden");
    }
    http.with("Content-Type", "text/plain").expect(put, 415, "invalid");
    http.expect("GET /v1/products/1", 404, "unknown_product");
    http.with("Host", "stock.example:7380").with("Origin", "http://stock.example:7380").done(put);
}

#[test]
fn requests_and_streams_work_with_tls() {
    let directory = tempfile::tempdir().unwrap();
    let files = TestCertificates::create(directory.path(), &["127.0.0.1".to_owned()]).unwrap();
    let (_server, mut http) = start_with(|config| {
        let config = config.with("tls.certificate", files.certificate.display());
        config.with("tls.key", files.key.display()).with("tls.ca", files.ca.display())
    });
    http.tls = Some(ClientTls::from_ca_file(&files.ca).unwrap());
    http.done(r#"PUT /v1/products/1 {"stock":"0"}"#);
    http.done(r#"PUT /v1/groups/orders {"session_timeout_ms":600000}"#);
    http.done("PUT /v1/groups/orders/members/1");
    assert_eq!(sequences(&http.events("/v1/groups/orders/members/1/events").next_batch()), [1]);
}
