//! The reports that a shop sends to the ops port, and the holds by age.

use std::io::{Read, Write};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use sluice_client::{Client, ProductTerms};
use sluice_server::http_client::{self, OpsCredentials};
use sluice_server::metrics::report_types::{ReportError, SOURCES_MAX, STAGES_MAX};
use sluice_server::metrics::reports::ReportsCell;
use sluice_server::metrics::stats::Stats;
use sluice_testkit::buying::{hold, new_cart};
use sluice_testkit::{TestServer, until};

use crate::ops_access::{open_with_accounts, token};
use crate::ops_port::{OpsFixture, TIMEOUT};

fn post(ops: &OpsFixture, token: &str, kind: &str, report: &Value) -> u16 {
    let credentials = OpsCredentials { token: token.to_owned(), tls: None };
    let (address, path) = (ops.server.address().to_string(), format!("/reports/{kind}"));
    credentials.post_json(&address, &path, &report.to_string(), TIMEOUT).unwrap().0
}

fn funnel(source: &str, stages: &[&str]) -> Value {
    let stages: Vec<Value> = stages.iter().map(|name| json!({"name": name, "count": 7})).collect();
    json!({ "source": source, "stages": stages })
}

fn assert_nothing_is_stored(ops: &OpsFixture) {
    assert_eq!(ops.json("/reports").1, json!({ "reconciliation": [], "funnel": [] }));
}

#[test]
fn the_last_report_of_each_source_is_listed_and_exported() {
    let ops = OpsFixture::open(&[]);
    let detail = "€".repeat(400);
    for (kind, report) in [
        ("reconciliation", json!({ "source": "shop", "result": "equal" })),
        ("reconciliation", json!({ "source": "cron", "result": "failed", "detail": detail })),
        (
            "reconciliation",
            json!({ "source": "shop", "result": "different", "differences": 3, "sequence": 9 }),
        ),
        ("funnel", funnel("gateway", &["old"])),
        ("funnel", funnel("gateway", &["requests", "joined"])),
    ] {
        assert_eq!(post(&ops, "", kind, &report), 200, "{report}");
    }
    let reports = ops.json("/reports").1;
    let (cron, shop) = (&reports["reconciliation"][0], &reports["reconciliation"][1]);
    assert_eq!(cron["detail"], "€".repeat(333));
    assert_eq!((&shop["result"], &shop["sequence"]), (&json!("different"), &json!(9)));
    assert!(shop["age_ms"].is_u64() && reports["funnel"][0]["age_ms"].is_u64(), "{reports}");
    assert_eq!(reports["funnel"][0]["stages"][1], json!({ "name": "joined", "count": 7 }));
    let text = ops.get("/metrics").1;
    for line in [
        "sluice_reconciliation_result{source=\"shop\",result=\"different\"} 1\n",
        "sluice_reconciliation_result{source=\"shop\",result=\"equal\"} 0\n",
        "sluice_reconciliation_result{source=\"cron\",result=\"failed\"} 1\n",
        "sluice_reconciliation_differences{source=\"shop\"} 3.0\n",
        "sluice_reconciliation_age_seconds{source=\"shop\"} ",
        "sluice_funnel_passed_total{source=\"gateway\",stage=\"joined\"} 7\n",
    ] {
        assert!(text.contains(line), "{line} is not in\n{text}");
    }
    assert!(!text.contains("stage=\"old\""), "{text}");
}

#[test]
fn an_invalid_report_is_not_stored() {
    let ops = OpsFixture::open(&[]);
    let names: Vec<String> = (0..=STAGES_MAX).map(|number| number.to_string()).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    for (kind, report) in [
        ("reconciliation", json!({ "source": "a", "result": "good" })),
        ("reconciliation", json!({ "source": "a\"} 1\n", "result": "equal" })),
        ("reconciliation", json!({ "source": "a", "result": "equal", "differences": 1 })),
        ("reconciliation", json!({ "source": "a", "result": "equal", "diferences": 1 })),
        ("funnel", funnel("", &["a"])),
        ("funnel", funnel(&"a".repeat(65), &["a"])),
        ("funnel", funnel("a", &[])),
        ("funnel", funnel("a", &["a b"])),
        ("funnel", funnel("a", &["a", "b", "a"])),
        ("funnel", funnel("a", &names)),
        ("funnel", json!({ "source": "a", "stages": [{ "name": "a", "count": u64::MAX }] })),
    ] {
        assert_eq!(post(&ops, "", kind, &report), 400, "{report}");
    }
    assert_nothing_is_stored(&ops);
}

#[test]
fn a_web_page_cannot_send_a_report() {
    let ops = OpsFixture::open(&[]);
    let body = funnel("a", &["a"]).to_string();
    let is_accepted = |headers: &str| {
        let (mut stream, mut response, len) = (ops.connect(), String::new(), body.len());
        let head = format!("POST /reports/funnel HTTP/1.0\r\nContent-Length: {len}\r\n{headers}");
        stream.write_all(format!("{head}\r\n{body}").as_bytes()).unwrap();
        stream.read_to_string(&mut response).unwrap();
        response.starts_with("HTTP/1.0 200")
    };
    for headers in [
        "",
        "Content-Type: text/plain\r\n",
        "Content-Type: application/json\r\nHost: evil.example\r\n",
        "Content-Type: application/json\r\nHost: localhost\r\nOrigin: http://evil.example\r\n",
    ] {
        assert!(!is_accepted(headers), "{headers}");
    }
    assert_nothing_is_stored(&ops);
    assert!(is_accepted("Content-Type: application/json\r\n"));
}

#[test]
fn sending_and_reading_reports_need_their_roles() {
    let ops = open_with_accounts("");
    let reconciliation = json!({ "source": "a", "result": "equal" });
    for (account, expected) in [
        ("unknown", [401, 401, 401]),
        ("shop", [403, 403, 403]),
        ("sink", [403, 403, 403]),
        ("audit", [200, 200, 403]),
        ("monitor", [403, 403, 200]),
        ("admin", [200, 200, 200]),
    ] {
        let reader = OpsCredentials { token: token(account), tls: None };
        let statuses = [
            post(&ops, &reader.token, "reconciliation", &reconciliation),
            post(&ops, &reader.token, "funnel", &funnel("a", &["a"])),
            reader.get(&ops.server.address().to_string(), "/reports", TIMEOUT).unwrap().0,
        ];
        assert_eq!(statuses, expected, "{account}");
    }
}

#[test]
fn a_new_source_gets_space_only_after_a_silent_one_is_forgotten() {
    let (reports, start) = (ReportsCell::default(), Instant::now());
    let at = |seconds| start + Duration::from_secs(seconds);
    let put = |source: &str, seconds| {
        reports.put_funnel(serde_json::from_value(funnel(source, &["a"])).unwrap(), at(seconds))
    };
    (0..SOURCES_MAX).for_each(|source| put(&source.to_string(), 0).unwrap());
    assert_eq!((put("new", 600), put("0", 600)), (Err(ReportError::TooManySources), Ok(())));
    let left = reports.get(at(601)).funnel;
    assert_eq!((left.len(), left[0].report.source.as_str(), left[0].age_ms), (1, "0", 1000));
    assert_eq!(put("new", 601), Ok(()));
}

#[tokio::test]
async fn the_statistics_count_the_holds_of_limited_and_unlimited_products() {
    let server = TestServer::start();
    let client = Client::connect(&server.url()).await.unwrap().with_deadline(TIMEOUT);
    for (product, stock) in [(1_u64, 10), (2, 0)] {
        let (opens_ms, closes_ms, per_user_limit, unlimited) = (0, 0, 0, stock == 0);
        let terms =
            ProductTerms { opens_ms, closes_ms, per_user_limit, hold_ms: 3_600_000, unlimited };
        assert!(client.put_product(product, stock, terms).await.unwrap().is_done());
        hold(&client, &new_cart(product, 1_u64, 3)).await;
    }
    let get = |path| http_client::get(&server.ops_address().to_string(), path, TIMEOUT).unwrap().1;
    let stats = || serde_json::from_str::<Stats>(&get("/stats")).unwrap();
    let holds = || stats().holds_by_age.iter().map(|range| range.holds).sum::<u64>();
    until("both holds", async || holds() == 2).await;
    let stats = stats();
    assert_eq!((stats.held_units_not_counted, stats.unbalanced_products), (0, 0));
    let bounds: Vec<_> = stats.holds_by_age.iter().map(|range| range.up_to_ms).collect();
    assert_eq!((bounds[0], bounds[6], bounds.len()), (Some(10_000), None, 7));
    assert!(get("/metrics").contains("\nsluice_ledger_holds{age=\"over 900s\"} 0\n"));
}
