//! Tests `sluice ban` against a real server.

use serde_json::{Value, json};
use sluice_testkit::site::Site;

use crate::shop::TestShop;

#[test]
fn each_ban_ends_the_holds_of_its_user() {
    let shop = TestShop::start();
    shop.run("sluice product put 42 --stock 10");
    let held = shop.hold("held 42 --user 1").reference;
    let cancelled = shop.hold("cancelled 42 --user 2").reference;
    let settle = |reference: &str| format!("sluice payment settle {reference} pay-{reference}");
    shop.buy("sold 42 --user 2");
    shop.expect("sluice ban add 1 --until +1h --reason 3", 0, "banned");
    let ban = shop.expect("sluice ban add 2 --reason 4", 0, "banned");
    assert_eq!(shop.expect("sluice ban show 2", 0, "banned")["since_index"], ban["index"]);
    let refusal = shop.expect("sluice cart hold new 42 --user 1", 1, "banned");
    assert!(refusal["reason"] == 3 && refusal["until_ms"] != 0, "{refusal}");
    shop.expect(&settle(&held), 1, "refund");
    let shown = shop.expect("sluice show cancelled#1", 0, "reservation");
    assert_eq!((&shown["state"], &shown["reason"]), (&json!("cancelled"), &json!(4)));
    shop.pay("sold");

    assert_eq!(shop.expect("sluice ban remove 2 3", 0, "unbanned")["changed"], 1);
    shop.expect("sluice ban show 2", 1, "not_banned");
    shop.expect(&settle(&cancelled), 1, "refund");
    shop.hold("again 42 --user 2");
}

#[test]
fn a_hundred_thousand_bans_are_imported_and_listed() {
    let shop = TestShop::start();
    let import = shop.shell("seq 100000 | sluice ban add --file - --deadline 60s --json");
    let result: Value = serde_json::from_slice(&import.stdout).unwrap();
    assert_eq!((&result["users"], &result["changed"]), (&json!(100_000), &json!(100_000)));
    let progress = "50,000 of 100,000 users are banned\n100,000 of 100,000 users are banned\n";
    assert_eq!(String::from_utf8(import.stderr).unwrap(), progress);
    let list = shop.run("sluice ban list");
    let user = |line: &str| line.split_whitespace().next().unwrap().parse::<u64>().unwrap();
    assert!(list.lines().skip(1).map(user).eq(1..=100_000));
    let page = shop.run("sluice ban list --first-user 500 --limit 1030 --json");
    let user = |line: &str| serde_json::from_str::<Value>(line).unwrap()["user"].as_u64().unwrap();
    assert!(page.lines().map(user).eq(500..1_530));
    shop.run("seq 100000 | sluice ban remove --file - --deadline 60s");
    assert_eq!(shop.run("sluice ban list"), "no bans\n");
}

#[test]
fn a_wrong_input_bans_no_user() {
    let shop = TestShop::start();
    let error = shop.expect("(seq 6000; echo alice) | sluice ban add --file -", 2, "usage");
    assert_eq!(error["lines"][0]["line"], 6_001);
    let error = shop.expect("seq 4300000 | sluice ban add --file -", 2, "usage");
    assert!(error["message"].as_str().unwrap().contains("more than 4194304 lines"), "{error}");
    for arguments in ["--file -", "--file missing.txt", "7 --until 2020-01-01T00:00Z"] {
        shop.expect(&format!("sluice ban add {arguments}"), 2, "usage");
    }
    assert_eq!(shop.run("sluice ban list"), "no bans\n");
}

#[test]
fn an_import_into_a_full_ledger_says_how_many_users_are_banned() {
    let shop = Site::start(&["--records-max", "1000"]);
    let import = "seq 1001 | sluice ban add --file -";
    // The error is usually `full`. It is another one if the deadline passes during an attempt.
    let output = shop.shell(&format!("{import} --json"));
    let error: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(3), "{error}");
    assert!(error["message"].as_str().unwrap().starts_with("at least 1,000 of 1,001"), "{error}");
    shop.run("sluice limits --records-max 2000");
    assert_eq!(shop.expect(import, 0, "banned")["changed"], 1);
}
