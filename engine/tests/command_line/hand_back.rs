//! What is left of a drop goes back to the shop, and its lists tell each payment's true state.

use serde_json::{Value, json};

use crate::shop::TestShop;

fn shop_with_drop() -> TestShop {
    let shop = TestShop::start();
    shop.write("first.toml", "drop = 'first'\nproducts.SHOE.stock = 5\nproducts.CAP.stock = 3");
    shop.run("sluice apply first.toml --yes; sluice drop start first");
    shop
}

fn hold(shop: &TestShop, user: &str, product: &str) -> String {
    let line = format!("sluice cart hold {user} {product} --user {user}");
    shop.expect(&line, 0, "reserved")["reference"].as_str().unwrap().to_owned()
}

/// The reference of a cart that holds nothing any more.
fn released(shop: &TestShop, user: &str, product: &str, is_slow: bool) -> String {
    let reference = hold(shop, user, product);
    if is_slow {
        shop.run(&format!("sluice payment notice {reference} --slow"));
    }
    shop.run(&format!("sluice cart hold {user} --user {user}"));
    reference
}

fn columns(rows: &Value, names: [&str; 2]) -> Value {
    rows.as_array().unwrap().iter().map(|row| json!(names.map(|name| &row[name]))).collect()
}

#[test]
fn no_payment_buys_a_unit_that_was_handed_back() {
    let shop = shop_with_drop();
    let late = released(&shop, "ada", "SHOE", false);
    let too_late = released(&shop, "bob", "SHOE", false);
    let slow = released(&shop, "cy", "SHOE", true);
    let held = hold(&shop, "di", "SHOE");
    shop.expect("sluice drop hand-back first --yes", 1, "not_ended");
    shop.run("sluice drop end first");
    shop.expect(&format!("sluice payment settle {late} pay-1"), 0, "sold");

    let plan = shop.expect("sluice drop hand-back first", 1, "confirmation_required");
    let unpaid = json!([["di#1", "hold"], ["cy#1", "slow payment"]]);
    assert_eq!(columns(&plan["to_refund"], ["order", "unpaid"]), unpaid);
    assert_eq!(shop.expect("sluice product show SHOE", 0, "product")["held"], 1);

    let done = shop.expect("sluice drop hand-back first --yes", 0, "handed_back");
    assert_eq!(done["products"], plan["products"]);
    assert_eq!(columns(&done["products"], ["product", "units"]), json!([["CAP", 3], ["SHOE", 4]]));
    shop.run(&format!("sluice payment return {late}"));
    for reference in [too_late, slow, held] {
        shop.expect(&format!("sluice payment settle {reference} pay-2"), 1, "refund");
    }

    let again = shop.expect("sluice drop hand-back first --yes", 0, "handed_back");
    assert_eq!(columns(&again["products"], ["units", "new"]), json!([[3, 0], [5, 1]]));
    assert_eq!(again["to_refund"], json!([]));
    assert_eq!(shop.expect("sluice product show SHOE", 0, "product")["free"], 0);
}

#[test]
fn a_later_drop_ends_no_payment_of_an_earlier_one() {
    let shop = shop_with_drop();
    let slow = released(&shop, "ada", "SHOE", true);
    shop.write("second.toml", "drop = 'second'\nproducts.SHOE.quota = 2");
    shop.run("sluice drop end first; sluice apply second.toml --yes; sluice drop start second");
    let plan = shop.expect("sluice drop hand-back first", 1, "confirmation_required");
    assert_eq!(columns(&plan["products"], ["product", "units"]), json!([["CAP", 3], ["SHOE", 0]]));

    shop.run("sluice drop end second");
    let done = shop.expect("sluice drop hand-back second --yes", 0, "handed_back");
    assert_eq!(columns(&done["products"], ["product", "units"]), json!([["SHOE", 4]]));
    shop.expect(&format!("sluice payment settle {slow} pay-1"), 0, "sold");
}

#[test]
fn only_goods_that_nothing_else_sells_are_handed_back() {
    let shop = TestShop::start();
    shop.write(
        "first.toml",
        "drop = 'first'
        capacities.HALL = 500
        [products]
        SEAT = { contains = { HALL = 1 } }
        CUP = { stock = 10 }
        SET = { stock = 5, contains = { CUP = 2 } }
        PAD = { stock = 8 }
        BOW = { stock = 4 }
        GIFT = { contains = { BOW = 1 } }
        KETTLE = { stock = 3000, quota = 100 }",
    );
    shop.write("second.toml", "drop = 'second'\nproducts.KIT.contains.PAD = 2");
    shop.run("sluice apply first.toml --yes; sluice drop start first");
    released(&shop, "ada", "SEAT", true);
    hold(&shop, "bob", "SET");
    shop.run("sluice drop end first; sluice apply second.toml --yes");
    shop.run("sluice product open KETTLE; sluice product open GIFT");

    let plan = shop.expect("sluice drop hand-back first", 1, "confirmation_required");
    let done = shop.expect("sluice drop hand-back first --yes", 0, "handed_back");
    assert_eq!(done["products"], plan["products"]);
    let units = json!([["BOW", 0], ["CUP", 10], ["KETTLE", 0], ["PAD", 0]]);
    assert_eq!(columns(&done["products"], ["product", "units"]), units);
    let unpaid = json!([["ada", "SEAT"], ["bob", "SET"]]);
    assert_eq!(columns(&plan["to_refund"], ["user", "product"]), unpaid);
}

#[test]
fn simultaneous_commands_hand_a_unit_back_once() {
    let shop = shop_with_drop();
    let new = shop.run(
        "sluice drop end first >&2
        for n in 1 2 3 4; do sluice drop hand-back first --yes --json > $n.json & done; wait
        jq -s '[.[].products[]?.new] | add' ?.json",
    );
    assert_eq!(new.trim(), "8");
}

#[test]
fn no_list_takes_a_failed_payment_for_a_sale_or_a_return() {
    let shop = shop_with_drop();
    let [_, failed, returned] = ["ada", "bob", "cy"].map(|user| {
        let reference = hold(&shop, user, "SHOE");
        shop.run(&format!("sluice payment settle {reference} pay-{user}"));
        reference
    });
    shop.run(&format!("sluice payment return {failed} --failed-payment pay-bob"));
    shop.run(&format!("sluice payment return {returned}"));

    let list = "sluice orders --product SHOE --drop first";
    let paid = shop.run(&format!("{list} --state paid --csv 2>summary | cut -d, -f4,21,22"));
    assert_eq!(paid.trim(), "user,payment,payment_state\nada,pay-ada,sold\ncy,pay-cy,returned");
    let table = shop.run(list);
    let row = table.lines().find(|line| line.ends_with("pay-bob")).unwrap();
    assert!(row.contains("payment failed"), "{table}");
    let results = shop.expect("sluice drop results first", 0, "results");
    assert_eq!([&results["sold"], &results["returned"]], [1, 1]);
}
