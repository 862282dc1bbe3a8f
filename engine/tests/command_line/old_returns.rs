//! Returns of orders that the ledger has folded, and the answers that follow a return.

use serde_json::Value;

use crate::aged_shop::wait_for_folding;
use crate::shop::TestShop;

/// A shop whose ledger folds an order a second after its confirm.
fn forgetful_shop() -> TestShop {
    TestShop::start_with(&["--outcome-retention", "1s"])
}

fn returned_events(shop: &TestShop) -> Vec<Value> {
    let lines = shop.run("sluice tail --from beginning --no-follow --json");
    let events = lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    events.filter(|event| event["kind"] == "returned").collect()
}

#[test]
fn a_folded_order_comes_back_once_also_after_a_restart_and_its_name_is_reused() {
    let mut shop = forgetful_shop();
    shop.run(
        "sluice product put TEE --stock 9; sluice product put OLD --stock 1
        sluice cart hold C TEE --user cy; sluice cancel C#1
        buy D OLD --user dee
        sluice product retire OLD; sluice product put OLD --stock 1 --reuse-name
        buy E OLD --user eve
        buy A TEE=2 --user ada@example.com",
    );
    shop.older(|log| log.buy("B-1", "bob", "TEE"));
    wait_for_folding(&shop, "B-1");
    let mut shop = shop.restart();
    let done = shop.expect("sluice return A#1 --id R-1", 0, "done");
    assert_eq!((&done["returned"], &done["unverified"]), (&2.into(), &Value::Null));
    shop.expect("sluice return A#1 TEE --user ada@example.com", 1, "not_sold");
    shop.expect("sluice return NEVER-EXISTED TEE --user bob", 1, "unknown_reservation");
    shop.expect("sluice return C#1 TEE --user cy", 1, "unknown_reservation");
    shop.expect("sluice return D#1 OLD --user dee", 1, "retired");

    shop.older(|log| log.reserve("B-1", "bob", "TEE=2"));
    shop.run("sluice cancel B-1");
    let shop = shop.kill_and_restart();
    shop.expect("sluice return B-1 TEE --user bob", 0, "done");
    assert_eq!(shop.expect("sluice product show TEE", 0, "product")["free"], 9);
    assert_eq!(shop.expect("sluice product show OLD", 0, "product")["free"], 0);
    let event = &returned_events(&shop)[0];
    assert_eq!(
        (&event["user"], &event["order"], &event["unverified"]),
        (&"ada@example.com".into(), &"A#1".into(), &false.into())
    );
}

#[test]
fn a_return_after_the_period_is_marked_and_a_product_can_forbid_it() {
    let shop = forgetful_shop();
    shop.run("sluice product put TEE --stock 9");
    let terms = shop.expect("sluice product returns TEE", 0, "done");
    assert_eq!(terms["period_ms"], 90 * 86_400_000_u64);
    shop.run(
        "sluice product returns TEE --period 0s --unverified forbid
        buy A TEE=2 --user ada",
    );
    wait_for_folding(&shop, "A#1");
    assert_eq!(shop.expect("sluice product returns TEE", 0, "done")["unverifiable"], 2);
    shop.expect("sluice return A#1 --id R-1", 1, "folded");

    let command = "sluice return A#1 TEE --user ada --id R-1";
    shop.expect(command, 1, "unverifiable");
    let text = String::from_utf8(shop.shell(command).stdout).unwrap();
    let advice = text.split('`').nth(1).unwrap().replace('\n', " ");
    shop.run(&advice.replace("PRODUCT", "TEE"));
    for _ in 0..2 {
        let output = shop.run(&format!("{command} --json"));
        assert_eq!(serde_json::from_str::<Value>(&output).unwrap()["unverified"], true, "{output}");
    }
    assert_eq!(returned_events(&shop)[0]["unverified"], true);
    shop.expect("sluice product returns TEE --period 3651d", 2, "usage");
    shop.expect("sluice product returns CAP --period 1d", 1, "unknown_product");
}

#[test]
fn a_repeated_confirm_says_that_its_order_was_returned() {
    let mut shop = TestShop::start();
    shop.run("sluice product put TEE --stock 1");
    shop.older(|log| log.reserve("old", "ada", "TEE"));
    shop.run("sluice confirm old; sluice return old; sluice cart hold B TEE --user bob");
    let json: Value = serde_json::from_str(&shop.run("sluice confirm old --json")).unwrap();
    assert_eq!((&json["returned"], &json["returnable"]), (&1.into(), &0.into()));
    assert!(shop.run("sluice confirm old").contains("returned since"));
}
