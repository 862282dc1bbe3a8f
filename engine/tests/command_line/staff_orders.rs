//! Staff pass the rules for buyers: the advice that leads there, the mark, and who may do it.

use serde_json::json;
use sluice_launcher::free_address;
use sluice_testkit::http_request;

use crate::accounts::new_token;
use crate::aged_shop::wait_for_folding;
use crate::console::{call, call_with};
use crate::shop::TestShop;

const SHOES: &str = "drop = 'first'
limit = 1
products.S42 = { stock = 50, quota = 1 }
products.S43 = { stock = 50, quota = 1 }";

#[test]
fn the_advice_after_a_refused_exchange_works_and_the_mark_outlasts_the_folding() {
    let shop = TestShop::start_forgetful();
    shop.write("first.toml", SHOES);
    shop.write("later.toml", "drop = 'later'\nproducts.S43 = {}");
    shop.run(
        "sluice apply first.toml --yes; sluice drop start first
        buy A S42 --user ada; buy B S43 --user bob
        sluice drop end first",
    );
    let follow = |exchange: &str, id: &str| {
        let line = format!("sluice exchange {exchange} --after-closing");
        let advice = shop.run(&format!("! {line}"));
        assert!(advice.contains("--staff-reason") && !advice.contains("--after"), "{advice}");
        shop.run(&format!("{line} --id {id} --staff-reason 'too small'"));
    };
    follow("A#1 --for S43", "X");
    shop.run("sluice apply later.toml --yes; sluice drop start later");
    follow("B#1 --for S43 --write-off", "Y");
    shop.run("sluice drop end later");
    follow("X --for S42", "Z");
    let too_many = "sluice staff-order S42=50 --user ada --id G";
    assert!(shop.run(&format!("! {too_many}0 --staff-reason prize")).contains("delivery"));
    assert_eq!(shop.shell(&format!("{too_many} --staff-reason ' '")).status.code(), Some(2));
    let prize = format!("{too_many} --staff-reason prize");
    shop.run(&format!("sluice product restock S42 1 --id in-22; {prize}"));

    wait_for_folding(&shop, "G");
    let shop = shop.restart();
    assert_eq!(shop.expect(&prize, 0, "done")["repeated"], true);
    assert_eq!(shop.expect("sluice show Y", 0, "reservation")["staff_reason"], "too small");
    let orders = &call(&shop, "customer", &json!({ "customer": "ada" }))["orders"];
    assert_eq!(orders[0]["labels"], json!(["By staff"]));
    assert!(orders[0]["sentences"].to_string().contains("reason: prize"), "{orders}");
    assert_eq!(orders[1]["labels"], json!(["Got by exchange", "By staff"]));
    let events = shop.run("sluice tail --from beginning --no-follow --json");
    assert_eq!(events.matches(r#""staff_reason":"prize""#).count(), 2);
}

#[test]
fn only_operators_make_exceptions_and_the_audit_log_has_each_reason() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("accounts.toml");
    let [olga, other] = ["olga --role operate", "sam --role support,merchandise,buy,returns"]
        .map(|line| new_token(&file, &format!("add {line}")));
    let http = free_address().unwrap().to_string();
    let shop =
        TestShop::start_with(&["--accounts", file.to_str().unwrap(), "--http-listen", &http]);
    shop.run(&format!(
        "export SLUICE_TOKEN={olga}; sluice product put CAP --stock 9 --per-user-limit 1
        sluice staff-order CAP=2 --user ada --id A --staff-reason by-command"
    ));
    for (token, status) in [(&other, 403), (&olga, 200)] {
        let bearer = format!("Bearer {token}");
        let who = ("Authorization", bearer.as_str());
        let items = json!([{ "product": "CAP", "quantity": 2 }]);
        let body = json!({ "user": "ada", "items": items, "staff_reason": "by-http" });
        let headers = [who, ("Content-Type", "application/json"), ("Idempotency-Key", "H")];
        let request = format!("POST /v1/staff-orders {body}");
        assert_eq!(http_request::send(&http, None, &request, headers).status, status);
        let body = json!({ "order": "H", "new_items": items, "staff_reason": "by-http" });
        let headers = [who, ("Content-Type", "application/json"), ("Idempotency-Key", "X")];
        let request = format!("POST /v1/exchanges {body}");
        assert_eq!(http_request::send(&http, None, &request, headers).status, status);
        for action in ["staff_order", "exchange"] {
            let form = json!({
                "action": action, "id": action, "order": "A", "customer": "ada", "seen": 0,
                "items": [["CAP", 1]], "new_items": [["CAP", 2]], "writes_off": false,
                "is_after_closing": false, "reason": "by-form", "staff_reason": "by-exchange",
            });
            assert_eq!(call_with(&shop.node.ops, &[who], "help", &form).0, status);
        }
    }
    let log = shop.read("server.log");
    for reason in ["by-command", "by-http", "by-form", "by-exchange"] {
        assert!(log.lines().any(|it| it.contains(reason) && it.contains("olga")), "{reason}");
    }
}
