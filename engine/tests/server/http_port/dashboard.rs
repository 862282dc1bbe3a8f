//! The routes below `/dashboard` of a single node: the page, the data, the changes, and who may
//! use them. Its changes are routes of the HTTP port, so it shares the helpers of these tests.

use serde_json::{Value, json};
use sluice_server::config::ConfigArgs;
use sluice_testkit::http_client::HttpClient;
use sluice_testkit::{TestServer, http_request, until};

use super::access::{ROLES, with_role, write_accounts};
use super::{reserve, start_with, with_new_key};
use crate::ops_port::OpsFixture;

/// All changes of the dashboard. Each is valid after [`create_offer`].
const CHANGES: [&str; 13] = [
    "POST /dashboard/v1/sales/drop/open {}",
    "POST /dashboard/v1/sales/drop/close {}",
    r#"PUT /dashboard/v1/sales/drop {"user_rate":{"requests":5,"period_ms":1000,"burst":5}}"#,
    r#"PUT /dashboard/v1/sales/drop/line {"rate_per_minute":77}"#,
    r#"PATCH /dashboard/v1/products/1 {"per_user_limit":3}"#,
    r#"POST /dashboard/v1/products/1/restock {"quantity":2}"#,
    r#"POST /dashboard/v1/products/1/write-off {"quantity":1}"#,
    r#"POST /dashboard/v1/products/1/count {"units":9}"#,
    r#"POST /dashboard/v1/products/1/count-preview {"units":9}"#,
    "PUT /dashboard/v1/bans/,.. {}",
    "DELETE /dashboard/v1/bans/,..",
    "PUT /dashboard/v1/bans/7 {}",
    "DELETE /dashboard/v1/bans/7",
];

const READS: [&str; 4] = [
    "GET /dashboard/figures",
    "GET /dashboard/catalog",
    "GET /dashboard/search?text=7",
    "GET /dashboard/v1/bans",
];

/// Returns a server, a client of its HTTP port, and a client of its ops port.
pub(super) fn start(
    change: impl FnOnce(ConfigArgs) -> ConfigArgs,
) -> (TestServer, HttpClient, HttpClient) {
    let (server, http) = start_with(|config| change(config.with("ops.request_timeout", "1m")));
    let ops = HttpClient::new(server.ops_address());
    (server, http, ops)
}

fn create_offer(http: &HttpClient) {
    http.done(r#"PUT /v1/products/1 {"stock":"5"}"#);
    http.done("PUT /v1/sales/drop");
    http.done("PUT /v1/sales/drop/products/1");
}

#[track_caller]
pub(super) fn succeed(ops: &HttpClient, request: &str) -> Value {
    let answer = ops.send_unchecked(request);
    assert_eq!(answer.status, 200, "{request}: {answer:?}");
    answer.json
}

/// The sale and the product. It fails if the sale has a line.
fn state(http: &HttpClient) -> [Value; 2] {
    http.expect("GET /v1/sales/drop/line", 404, "unknown_line");
    let mut sale = http.done("GET /v1/sales/drop");
    sale["time_ms"].take();
    [sale, http.done("GET /v1/products/1")]
}

#[test]
fn the_page_and_each_file_that_it_names_need_no_token() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("accounts.toml");
    write_accounts(&file, &ROLES);
    let ops = OpsFixture::open(&[("access.accounts", file.to_str().unwrap())]);
    let address = ops.server.address().to_string();
    let fetch = |path: &str| http_request::send(&address, None, &format!("GET {path}"), []);
    let redirect = fetch("/");
    assert!(redirect.status == 307 && redirect.head.contains("location: /console\r"));
    let (mut paths, mut next) = (vec!["/dashboard".to_owned()], 0);
    while let Some(path) = paths.get(next) {
        let response = fetch(path);
        assert_eq!(response.status, 200, "{path}");
        let policy = "content-security-policy: default-src 'self'; frame-ancestors 'none';";
        assert!(response.head.lines().any(|line| line.starts_with(policy)), "{path}");
        // Only comments import the types.
        let response = response.text().replace("\"./replies.js", "");
        let links = response.split("=\"/console/").skip(1);
        for rest in links.chain(response.split("from \"./").skip(1)) {
            let path = format!("/console/{}", rest.split('"').next().unwrap());
            if !paths.contains(&path) {
                paths.push(path);
            }
        }
        next += 1;
    }
    assert_eq!(paths.len(), sluice_console::CONSOLE_FILES.len(), "{paths:?}");
}

#[test]
fn a_node_that_is_starting_has_figures_but_makes_no_change() {
    let fixture = OpsFixture::open(&[]);
    let ops = HttpClient::new(fixture.server.address());
    let answer = succeed(&ops, "GET /dashboard/figures");
    assert_eq!(answer["leader_error"], "this node knows no leader");
    assert_eq!(answer["figures"]["stats"]["node"]["condition"], "starting");
    assert_eq!(succeed(&ops, "POST /console/api/session {}")["may_observe"], true);
    assert_eq!(ops.send_unchecked("POST /console/api/products {}").status, 503);
    for request in ["GET /dashboard/catalog", "GET /dashboard/search?text=7", CHANGES[0]] {
        assert_eq!(ops.send_unchecked(request).status, 503, "{request}");
    }
}

#[test]
fn data_needs_the_role_observe_and_changes_need_the_role_operate() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("accounts.toml");
    write_accounts(&file, &ROLES);
    let (_server, http, plain) = start(|config| config.with("access.accounts", file.display()));
    let (http, (ops, _)) = (with_role(&http, "operate"), with_new_key(&plain));
    create_offer(&http);
    let before = state(&http);
    for request in CHANGES.into_iter().chain(READS) {
        assert_eq!(ops.send_unchecked(request).status, 401, "{request}");
        for role in ROLES.into_iter().filter(|role| *role != "operate") {
            let is_allowed = role == "observe" && request.ends_with("figures");
            let status = with_role(&ops, role).send_unchecked(request).status;
            assert_eq!(status, if is_allowed { 200 } else { 403 }, "{role}: {request}");
        }
    }
    assert_eq!(state(&http), before);
    for (role, may) in [("observe", false), ("operate", true)] {
        let answer = succeed(&with_role(&ops, role), "GET /dashboard/figures");
        let rights = json!([answer["account"], answer["may_read"], answer["may_operate"]]);
        assert_eq!(rights, json!([role, may, may]));
    }
    for request in CHANGES {
        succeed(&with_new_key(&with_role(&plain, "operate")).0, request);
    }
}

#[test]
fn a_foreign_web_page_changes_nothing() {
    let (server, http, ops) = start(|config| config);
    let (ops, _) = with_new_key(&ops);
    create_offer(&http);
    http.done("PUT /v1/bans/7");
    let before = state(&http);
    let rebound = ops.with("Host", "attacker.example").with("Origin", "http://attacker.example");
    for request in CHANGES {
        let status = |client: &HttpClient| client.send_unchecked(request).status;
        assert_eq!(status(&rebound), 403, "{request}");
        for origin in ["https://attacker.example", "null", "http://127.0.0.1:1"] {
            assert_eq!(status(&ops.with("Origin", origin)), 403, "{request} from {origin}");
        }
        if !request.starts_with("DELETE") {
            assert_eq!(status(&ops.with("Content-Type", "text/plain")), 415, "{request}");
        }
    }
    for request in READS {
        assert_eq!(rebound.send_unchecked(request).status, 403, "{request}");
    }
    assert_eq!(state(&http), before);
    assert_eq!(http.done("PUT /v1/bans/7")["changed"], false);
    succeed(&ops.with("Origin", &format!("http://{}", server.ops_address())), CHANGES[0]);
}

#[test]
fn the_ops_port_has_no_other_route_of_the_http_port() {
    let (_server, http, ops) = start(|config| config);
    create_offer(&http);
    for (request, status) in [
        ("POST /dashboard/v1/reservations {}", 404),
        ("POST /dashboard/v1/products/1/retire {}", 404),
        ("POST /v1/sales/drop/open {}", 404),
        ("DELETE /dashboard/v1/sales/drop", 405),
        ("GET /dashboard/v1/sales/drop/open", 405),
    ] {
        assert_eq!(ops.send_unchecked(request).status, status, "{request}");
    }
}

#[tokio::test]
async fn each_change_has_its_effect_on_buyers_and_the_figures_count_the_answers() {
    let (_server, http, ops) = start(|config| config);
    create_offer(&http);
    let buy = |user, status, name| with_new_key(&http).0.expect(&reserve(1, user), status, name);
    buy(7, 409, "not_open");
    succeed(&ops, "POST /dashboard/v1/sales/drop/open {}");
    buy(7, 200, "reserved");
    succeed(&ops, r#"PATCH /dashboard/v1/products/1 {"per_user_limit":1}"#);
    buy(7, 409, "limit_reached");

    let ban = r#"PUT /dashboard/v1/bans/7 {"reason":9,"cancels_holds":true}"#;
    assert_eq!(succeed(&ops, ban)["changed"], true);
    assert_eq!(buy(7, 409, "banned")["reason"], 9);
    until("the cancel", async || http.done("GET /v1/products/1")["held"] == "0").await;
    assert_eq!(succeed(&ops, "DELETE /dashboard/v1/bans/7")["changed"], true);
    buy(7, 200, "reserved");
    assert_eq!(ops.send_unchecked(r#"PUT /dashboard/v1/bans/7 {"until_ms":"1"}"#).status, 409);

    let rate = r#"{"user_rate":{"requests":1,"period_ms":3600000,"burst":1}}"#;
    succeed(&ops, &format!("PUT /dashboard/v1/sales/drop {rate}"));
    buy(8, 200, "reserved");
    buy(8, 429, "limited");
    succeed(&ops, "POST /dashboard/v1/sales/drop/close {}");
    buy(9, 409, "closed");

    let expected = json!({
        "reserved": 3, "not_open": 1, "limit_reached": 1, "banned": 1, "limited": 1, "closed": 1,
    });
    until("the figures", async || {
        let figures = succeed(&ops, "GET /dashboard/figures")["figures"].take();
        let buckets = figures["latency_buckets"].as_array().unwrap();
        let measured: u64 = buckets.iter().map(|bucket| bucket[1].as_u64().unwrap()).sum();
        let answers = &figures["stats"]["answers"]["reserve"];
        let has_count = |(status, count): (&String, &Value)| answers[status] == *count;
        measured >= 8 && expected.as_object().unwrap().iter().all(has_count)
    })
    .await;
}

#[test]
fn a_repeated_restock_adds_its_units_once() {
    let (_server, http, ops) = start(|config| config);
    create_offer(&http);
    let restock = r#"POST /dashboard/v1/products/1/restock {"quantity":2}"#;
    assert_eq!(ops.send_unchecked(restock).status, 400, "a restock needs an id");
    let (ops, _) = with_new_key(&ops);
    assert_eq!([(); 2].map(|()| succeed(&ops, restock)["repeated"].take()), [false, true]);
    assert_eq!(succeed(&ops, "GET /dashboard/catalog")["products"][0]["stock"], "7");
}

#[test]
fn the_catalog_has_pages_of_products_and_sales() {
    let (_server, http, ops) = start(|config| config);
    for number in 1..=7 {
        http.done(&format!(r#"PUT /v1/products/{number} {{"stock":"1"}}"#));
        http.done(&format!("PUT /v1/sales/s{number}"));
    }
    succeed(&ops, r#"PUT /dashboard/v1/sales/s7/line {"rate_per_minute":77}"#);
    let first = succeed(&ops, "GET /dashboard/catalog");
    assert_eq!([&first["next_product"], &first["next_sale"]], ["7", "s7"]);
    assert!(first["sales"][5]["sale"] == "s6" && first["sales"][5]["line"].is_null(), "{first}");
    let last = succeed(&ops, "GET /dashboard/catalog?product=7&sale=s7");
    assert_eq!(last["products"][0]["product"], "7");
    assert_eq!(last["sales"][0]["line"]["rate_per_minute"], 77);
    assert!(last["next_product"].is_null() && last["next_sale"].is_null(), "{last}");
    assert_eq!(ops.send_unchecked("GET /dashboard/catalog?product=x").status, 400);
}

#[test]
fn the_dashboard_works_without_the_redis_port_and_the_http_port() {
    let server = TestServer::start_with_config(|config| {
        let config =
            config.with("adapters.redis_listen", "off").with("adapters.http_listen", "off");
        config.with("adapters.deadline", "30s").with("ops.request_timeout", "1m")
    });
    let ops = HttpClient::new(server.ops_address());
    assert_eq!(succeed(&ops, "PUT /dashboard/v1/bans/7 {}")["changed"], true);
}
