//! The routes below `/dashboard` of a single node: the page, the figures, and who may read them.

use serde_json::{Value, json};
use sluice_testkit::http_client::HttpClient;
use sluice_testkit::{http_request, until};

use super::access::{ROLES, with_role, write_accounts};
use super::{hold, start, start_with};
use crate::ops_port::OpsFixture;

const FIGURES: &str = "GET /dashboard/figures";

#[track_caller]
fn succeed(ops: &HttpClient, request: &str) -> Value {
    let answer = ops.send_unchecked(request);
    assert_eq!(answer.status, 200, "{request}: {answer:?}");
    answer.json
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
fn a_node_that_is_starting_has_figures_but_no_products() {
    let fixture = OpsFixture::open(&[]);
    let ops = HttpClient::new(fixture.server.address());
    let answer = succeed(&ops, FIGURES);
    assert_eq!(answer["leader_error"], "this node knows no leader");
    assert_eq!(answer["figures"]["stats"]["node"]["condition"], "starting");
    assert_eq!(succeed(&ops, "POST /console/api/session {}")["may_observe"], true);
    assert_eq!(ops.send_unchecked("POST /console/api/products {}").status, 503);
}

#[test]
fn the_figures_need_the_role_observe() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("accounts.toml");
    write_accounts(&file, &ROLES);
    let (server, _) = start_with(|config| config.with("access.accounts", file.display()));
    let ops = HttpClient::new(server.ops_address());
    assert_eq!(ops.send_unchecked(FIGURES).status, 401);
    for role in ROLES.into_iter().filter(|role| !["observe", "operate"].contains(role)) {
        assert_eq!(with_role(&ops, role).send_unchecked(FIGURES).status, 403, "{role}");
    }
    for (role, may) in [("observe", false), ("operate", true)] {
        let answer = succeed(&with_role(&ops, role), FIGURES);
        let rights = json!([answer["account"], answer["may_read"], answer["may_operate"]]);
        assert_eq!(rights, json!([role, may, may]));
    }
}

#[test]
fn a_foreign_web_page_reads_nothing() {
    let (server, _) = start();
    let ops = HttpClient::new(server.ops_address());
    let rebound = ops.with("Host", "attacker.example").with("Origin", "http://attacker.example");
    assert_eq!(rebound.send_unchecked(FIGURES).status, 403);
    for origin in ["https://attacker.example", "null", "http://127.0.0.1:1"] {
        assert_eq!(ops.with("Origin", origin).send_unchecked(FIGURES).status, 403, "{origin}");
    }
    succeed(&ops.with("Origin", &format!("http://{}", server.ops_address())), FIGURES);
}

#[tokio::test]
async fn each_change_has_its_effect_on_buyers_and_the_figures_count_the_answers() {
    let (server, http) = start();
    let buy = |cart, user, status, name| http.expect(&hold(cart, "1", user), status, name);
    http.done(r#"PUT /v1/products/1 {"stock":5,"opens_ms":"9999999999999"}"#);
    buy("A", "7", 409, "not_open");
    http.done(r#"PATCH /v1/products/1 {"opens_ms":0,"per_user_limit":1}"#);
    buy("A", "7", 200, "reserved");
    buy("B", "7", 409, "limit_reached");

    assert_eq!(http.done(r#"PUT /v1/bans/7 {"reason":9}"#)["changed"], true);
    assert_eq!(buy("B", "7", 409, "banned")["reason"], 9);
    until("the cancel", async || http.done("GET /v1/products/1")["held"] == "0").await;
    assert_eq!(http.done("DELETE /v1/bans/7")["changed"], true);
    buy("B", "7", 200, "reserved");
    http.expect(r#"PUT /v1/bans/7 {"until_ms":"1"}"#, 409, "invalid");
    http.done(r#"PATCH /v1/products/1 {"closes_ms":1}"#);
    buy("C", "9", 409, "closed");

    let expected =
        json!({ "reserved": 2, "not_open": 1, "limit_reached": 1, "banned": 1, "closed": 1 });
    let ops = HttpClient::new(server.ops_address());
    until("the figures", async || {
        let figures = succeed(&ops, FIGURES)["figures"].take();
        let buckets = figures["latency_buckets"].as_array().unwrap();
        let measured: u64 = buckets.iter().map(|bucket| bucket[1].as_u64().unwrap()).sum();
        let answers = &figures["stats"]["answers"]["hold_purchase"];
        let has_count = |(status, count): (&String, &Value)| answers[status] == *count;
        measured >= 6 && expected.as_object().unwrap().iter().all(has_count)
    })
    .await;
}
