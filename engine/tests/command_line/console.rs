//! The calls of the console: who may make them, what the audit log says, and what two people or a
//! restart do to them. `engine/staff/console/tests` tests the pages.

use std::thread;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};
use sluice_testkit::harness::run;
use sluice_testkit::saved_forms::saved_forms;
use sluice_testkit::{http_request, until};

use crate::accounts::{account, new_token};
use crate::aged_shop::{aged_shop, wait_for_folding};
use crate::shop::TestShop;

type Headers<'a> = &'a [(&'a str, &'a str)];

pub fn call_with(ops: &str, headers: Headers<'_>, name: &str, body: &Value) -> (u16, Value) {
    let headers = headers.iter().copied().chain([("Content-Type", "application/json")]);
    let request = format!("POST /console/api/{name} {body}");
    let response = http_request::send(ops.trim_start_matches("http://"), None, &request, headers);
    (response.status, response.text().parse().unwrap())
}

pub fn call(shop: &TestShop, name: &str, body: &Value) -> Value {
    let (status, answer) = call_with(&shop.node.ops, &[], name, body);
    assert_eq!(status, 200, "{name}: {answer}");
    answer
}

/// Plans a form, and returns the body that saves it.
pub fn planned(shop: &TestShop, headers: Headers<'_>, mut edited: Value) -> Value {
    let (status, plan) = call_with(&shop.node.ops, headers, "plan", &edited);
    assert_eq!(status, 200, "{plan}");
    edited["planned"] = plan["planned"].clone();
    edited["agreed"] = plan["doubts"].clone();
    edited
}

fn new_drop() -> Value {
    let products = json!({ "SHOE": { "stock": "5" } });
    let form = json!({ "drop": "drop", "opens": "2026-01-01T00:00Z", "products": products });
    json!({ "form": form })
}

pub fn found(shop: &TestShop, text: &str, kind: &str) -> Value {
    call(shop, "search", &json!({ "text": text }))[kind]["names"].clone()
}

#[test]
fn the_page_and_each_file_that_it_names_are_served() {
    let shop = aged_shop(&[]);
    let address = shop.node.ops.trim_start_matches("http://");
    let mut paths = vec!["/console".to_owned()];
    let mut next = 0;
    while let Some(path) = paths.get(next) {
        let response = http_request::send(address, None, &format!("GET {path}"), []);
        assert!(response.status == 200 && response.head.contains("default-src 'self'"), "{path}");
        // Only comments import the types.
        let text = response.text().replace("\"./replies.js", "");
        for rest in text.split("=\"/console/").skip(1).chain(text.split("from \"./").skip(1)) {
            let path = format!("/console/{}", rest.split('"').next().unwrap());
            paths.extend((!paths.contains(&path)).then_some(path));
        }
        next += 1;
    }
    assert_eq!(paths.len(), sluice_console::CONSOLE_FILES.len());
}

#[test]
fn roles_separate_the_two_jobs_and_each_change_has_a_name() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("accounts.toml");
    let [mia, sam, other] =
        ["mia --role merchandise", "sam --role support", "app --role buy,observe"]
            .map(|line| format!("Bearer {}", new_token(&file, &format!("add {line}"))));
    let [mia, sam, other] = [&mia, &sam, &other].map(|token| [("Authorization", token.as_str())]);
    let shop = aged_shop(&["--accounts", file.to_str().unwrap()]);
    let status =
        |who: Headers<'_>, name, body: &Value| call_with(&shop.node.ops, who, name, body).0;

    let of_merchandise = "drops steer drop-form drop-file upload plan save results winners slots \
        edits rehearse rehearsal check shelves";
    let of_support = "search customer order bans explain hold-limit help";
    for (names, stranger) in [(of_merchandise, &sam), (of_support, &mia)] {
        for name in names.split(' ') {
            let refused = [&stranger[..], &other, &[]].map(|who| status(who, name, &json!({})));
            // The roles buy and observe together may look orders up, so only the input is wrong.
            let of_other = if ["search", "customer", "order"].contains(&name) { 400 } else { 403 };
            assert_eq!(refused, [403, of_other, 401], "{name}");
        }
    }
    for name in ["ticket-key", "outside-drops"] {
        assert_eq!([&mia, &sam].map(|who| status(who, name, &json!({}))), [403, 403]);
    }
    let large = json!({ "base64": BASE64_STANDARD.encode("sku,stock\nA,1\n".repeat(1000)) });
    assert_eq!([&mia, &sam].map(|who| status(who, "upload", &large)), [200, 413]);

    assert_eq!(status(&mia, "save", &planned(&shop, &mia, new_drop())), 200);
    assert_eq!(status(&mia, "steer", &json!({ "sale": "drop", "action": "pause" })), 200);
    let ban = json!({ "action": "ban", "customer": "eve\naccount=mia", "reason": 1, "until_ms": 0, "cancels_holds": false });
    assert_eq!(status(&sam, "help", &ban), 200);
    let story = |who: Headers<'_>| call_with(&shop.node.ops, who, "customer", &ban).1;
    assert!(story(&sam)["ban"].is_string());
    assert_eq!(story(&other).get("ban"), Some(&Value::Null));
    let log = shop.read("server.log");
    let audited: Vec<_> = log.lines().filter(|line| line.contains("in the console")).collect();
    assert_eq!(audited.len(), 3, "{audited:?}");
    for (line, words) in audited.iter().zip([["mia", "SHOE"], ["mia", "Pause"], ["sam", "eve"]]) {
        assert!(words.iter().all(|word| line.contains(word)), "{line}");
    }
    assert!(!log.contains("\naccount=mia"));
}

#[test]
fn only_the_proxy_can_name_a_person() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("accounts.toml");
    account(&file, "add buyers --role merchandise --person mia@example.com");
    account(&file, "add desk --role support --team helpdesk");
    let start = |proxy| {
        let accounts = ["--accounts", file.to_str().unwrap(), "--console-proxy-addresses", proxy];
        aged_shop(&[&accounts[..], &["--console-proxy-teams-header", "X-Teams"]].concat())
    };
    let session = |shop: &TestShop, headers: Headers<'_>| {
        let (status, it) = call_with(&shop.node.ops, headers, "session", &json!({}));
        (status, it["may_merchandise"] == true, it["may_support"] == true)
    };
    let mia = ("X-Forwarded-Email", "Mia@example.com");
    let sam = ("X-Forwarded-Email", "sam@example.com");
    let teams = ("X-Teams", "staff, helpdesk");

    let shop = start("127.0.0.0/8");
    assert_eq!(session(&shop, &[mia]), (200, true, false));
    assert_eq!(session(&shop, &[sam, teams]), (200, false, true));
    assert_eq!(session(&shop, &[sam]), (403, false, false));
    assert_eq!(session(&shop, &[mia, sam]), (403, false, false));
    assert_eq!(session(&shop, &[teams]), (401, false, false));
    assert_eq!(
        call_with(&shop.node.ops, &[mia], "save", &planned(&shop, &[mia], new_drop())).0,
        200
    );
    let log = shop.read("server.log");
    assert!(log.lines().any(|line| line.contains("SaveDrop") && line.contains(mia.1)));
    let from_other_site = [mia, ("Origin", "https://other.example")];
    assert_eq!(session(&shop, &from_other_site).0, 403);

    assert_eq!(session(&start("127.0.0.2"), &[mia, teams]), (401, false, false));
}

#[test]
fn of_several_saves_at_once_one_succeeds_and_the_others_are_told() {
    let shop = aged_shop(&[]);
    call(&shop, "save", &planned(&shop, &[], new_drop()));
    let edit = |limit: u32| json!({ "source": { "sale": "drop" }, "form": { "limit": limit.to_string() } });
    let saves = [1, 2, 3, 4].map(|limit| planned(&shop, &[], edit(limit)));
    // A sale is no edit.
    shop.run("buy A SHOE --user ann");
    let ops = &shop.node.ops;
    let statuses = thread::scope(|scope| {
        let threads = saves.each_ref().map(|it| scope.spawn(|| call_with(ops, &[], "save", it).0));
        threads.map(|thread| thread.join().unwrap())
    });
    assert_eq!(statuses.iter().filter(|status| **status == 409).count(), 3, "{statuses:?}");
    let limit = statuses.iter().position(|status| *status == 200).unwrap() + 1;
    let saved = call(&shop, "drop-form", &json!({ "sale": "drop" }));
    assert_eq!(saved["form"]["limit"], limit.to_string());
    assert_eq!(shop.expect("sluice product show SHOE", 0, "product")["free"], 4);
    assert_eq!(call(&shop, "plan", &edit(9))["current"], saved["form"]);
}

#[test]
fn the_winners_can_leave_earlier_orders_out() {
    let shop = aged_shop(&[]);
    call(&shop, "save", &planned(&shop, &[], new_drop()));
    shop.run("buy A SHOE --user =ann");
    wait_for_folding(&shop, "A#1");
    let since = |time| call(&shop, "winners", &json!({ "sale": "drop", "since": time }));
    assert!(since("2026-01-01 00:00")["csv"].as_str().unwrap().contains("'=ann"));
    assert_eq!(since("2097-01-01 00:00")["rows"], 0);
}

#[test]
fn the_plan_of_the_console_is_that_of_the_file() {
    let shop = aged_shop(&[]);
    shop.write("drop.toml", "drop = 'drop'\nopens = '2026-01-01T00:00Z'\nproducts.SHOE.stock = 5");
    let of_file = shop.expect("sluice apply drop.toml --dry-run", 1, "differs");
    let of_file = of_file["changes"].as_array().unwrap().iter().map(|change| &change["text"]);
    let plan = call(&shop, "plan", &new_drop());
    let blocks = plan["changes"].as_array().unwrap().iter();
    let of_form: Vec<_> = blocks.flat_map(|block| block["texts"].as_array().unwrap()).collect();
    assert_eq!(of_form, of_file.collect::<Vec<_>>());
    assert_eq!(plan["opens_now"], true);
}

#[test]
fn an_upload_may_be_saved_in_any_form() {
    let shop = aged_shop(&[]);
    for bytes in saved_forms("sku,stock\nGröße-42,5\nCAP,7\n") {
        let preview = call(&shop, "upload", &json!({ "base64": BASE64_STANDARD.encode(&bytes) }));
        assert_eq!(preview["stock"]["products"], json!([["Größe-42", "5"], ["CAP", "7"]]));
    }
    let preview =
        call(&shop, "upload", &json!({ "base64": BASE64_STANDARD.encode("%PDF-1.7\n\0") }));
    assert!(preview["fault"].is_string() && preview["stock"].is_null(), "{preview}");
}

#[test]
fn the_search_finds_beginnings_after_a_restart_and_whole_names_without_its_index() {
    let sell = "sluice product put SNK-42 --stock 5
        sluice cart hold Web-1001 SNK-42 --user Änne@example.com
        sluice cart hold Web-1002 SNK-42=1 --user 4711";
    let check = |shop: &TestShop| {
        let orders = json!(["Web-1001#1", "Web-1002#1"]);
        run(until("the index", async || found(shop, " wEB-10", "orders") == orders));
        assert_eq!(found(shop, "äNN", "customers"), json!(["Änne@example.com"]));
        assert_eq!(found(shop, "47", "customers"), json!(["4711"]));
        assert_eq!(found(shop, "snk", "products"), json!(["SNK-42"]));
    };
    let shop = aged_shop(&[]);
    shop.run(sell);
    shop.expect("sluice cart hold c1 SNK-42=9 --user sue@example.com", 1, "insufficient");
    assert_eq!(found(&shop, "Sue@Example.com", "customers"), json!(["sue@example.com"]));
    check(&shop);
    let shop = shop.kill_and_restart();
    check(&shop);
    check(&shop.restart());

    let shop = aged_shop(&["--console-index-memory", "0B"]);
    shop.run(sell);
    assert_eq!(found(&shop, "Web-10", "orders"), json!([]));
    assert_eq!(found(&shop, "Web-1001#1", "orders"), json!(["Web-1001#1"]));
}
