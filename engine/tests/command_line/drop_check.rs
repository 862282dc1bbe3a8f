//! Tests that `sluice drop check` reports each problem while it exists, and only then.

use serde_json::Value;

use crate::shop::TestShop;

/// With a key, nothing is missing in this drop.
const COMPLETE: &str = "drop = 'drop'
opens = '2097-01-15T20:00Z'
closes = '2097-01-15T22:00Z'
needs_ticket = true
user_rate = '5/s'
groups.orders = {}
products.42 = { stock = 10, limit = 10 }
";

/// Each row replaces a text in the file, and has the problems that follow. An empty text stands for
/// its start. A `!` marks an error.
const FILE_MISTAKES: &[(&str, &str, &str)] = &[
    ("'2097-01-15T20:00Z'", "'never'", "!not_scheduled"),
    ("products.42 =", "# ", "!no_products"),
    ("needs_ticket = true\nuser_rate = '5/s'", "", "tickets_optional no_user_rate"),
    ("limit = 10", "limit = 10, opens_after = '3h'", "!never_open[42]"),
    (", limit = 10", "", "no_user_limit[42]"),
    (
        ", limit = 10 }",
        " }\nkey_limits.card = { limit = 1, required = false }",
        "no_user_limit[42]",
    ),
    (", limit = 10 }", " }\nkey_limits.card = { limit = 1, required = true }", ""),
    ("limit = 10", "limit = 10, hold = '10ms', late_confirms = false", "!hold_too_short[42]"),
    ("limit = 10", "limit = 10, hold = '1s'", "short_hold[42]"),
    ("limit = 10 }", "tiers.1.limit = 11 }\nlimit = 10", "tier_above_sale_limit[42]"),
    ("limit = 10", "limit = 10, tiers.1.early = '1h'", "presale_takes_all[42]"),
    ("", "products.44 = { stock = 9, limit = 1 }\n", "no_sale_limit"),
    ("", "products.43 = { stock = 0 }\nlimit = 9\n", "no_stock[43]"),
    ("", "limit = 1\nwaiting_room = {}\n", "no_beacon keys_ignored"),
    ("", "limit = 1\nwaiting_room.wave = '1d'\n", "!wave_after_close no_beacon keys_ignored"),
    ("limit = 10 }", "limit = 1 }\nproducts.1.contains.42 = 2", "!draw_above_limit[1]"),
    ("limit = 10 }", "limit = 11 }\nproducts.2.contains.42 = 11", "!draw_above_stock[2]"),
];

/// Each row has a mistake, the commands that correct it, and the problems in between.
const OTHER_MISTAKES: &[(&str, &str, &str)] = &[
    ("drop key remove drop 1 --yes", "drop key add drop 1 --key-file 1.key", "!no_key"),
    ("product write-off 42 10", "product restock 42 10 --id in-10", "!no_stock[42]"),
    ("drop pause drop", "drop resume drop", "!paused"),
    ("product open 42", "product close 42", "open_before_drop[42]"),
    (
        "product put 43 --stock 0; group create orders --update --product 43",
        "group create orders --update --product all",
        "no_consumer_group[42]",
    ),
    (
        "group create orders --update --max-lag 1; product restock 42 1 --id in-11; product write-off 42 1",
        "group seek orders --to end --yes; group create orders --update --max-lag 1000",
        "!group_lags[42]",
    ),
];

fn complete_shop() -> TestShop {
    let shop = TestShop::start();
    shop.apply(COMPLETE);
    shop.run("sluice drop key add drop 1 --key-file 1.key --generate");
    shop
}

fn apply(shop: &TestShop, file: &str) {
    shop.write("drop.toml", file);
    shop.run("sluice apply drop.toml --prune");
}

/// Runs commands that are separated by `; `.
fn run_all(shop: &TestShop, commands: &str) {
    shop.run(&format!("sluice {}", commands.replace("; ", "; sluice ")));
}

/// No test here runs a door, so its absence is left out.
#[track_caller]
pub fn assert_problems(shop: &TestShop, expected: &str) {
    let (exit, word) = if expected.contains('!') { (1, "not_ready") } else { (0, "ready") };
    let checked = shop.expect("sluice drop check drop", exit, word);
    let describe = |problem: &Value| {
        let mark = if problem["severity"] == "error" { "!" } else { "" };
        format!("{mark}{}{}", problem["code"].as_str().unwrap(), problem["products"])
    };
    let problems = checked["problems"].as_array().unwrap().iter();
    let problems: Vec<_> = problems.filter(|it| it["code"] != "no_door").map(describe).collect();
    assert_eq!(problems.join(" ").replace("[]", ""), expected);
}

#[test]
fn each_mistake_in_the_file_is_reported_until_it_is_corrected() {
    let shop = complete_shop();
    for (right, wrong, problems) in FILE_MISTAKES {
        apply(&shop, &COMPLETE.replacen(right, wrong, 1));
        assert_problems(&shop, problems);
        apply(&shop, COMPLETE);
        assert_problems(&shop, "");
    }
}

#[test]
fn each_other_mistake_is_reported_until_it_is_corrected() {
    let shop = complete_shop();
    for (mistake, correction, problems) in OTHER_MISTAKES {
        run_all(&shop, mistake);
        assert_problems(&shop, problems);
        run_all(&shop, correction);
        assert_problems(&shop, "");
    }
    shop.run("sluice drop start drop");
    shop.run(&shop.hold_command(1, 1, "").replace(" 42 ", " 42=10 "));
    shop.pay("cart-1");
    assert_problems(&shop, "!nothing_to_buy sold_out[42]");
    run_all(&shop, "product restock 42 1 --id in-12");
    assert_problems(&shop, "");
    run_all(&shop, "drop end drop");
    assert_problems(&shop, "!closed");
}

#[test]
fn tiers_need_a_key() {
    let shop = TestShop::start();
    shop.apply(&COMPLETE.replace("limit = 10", "limit = 10, tiers.1.limit = 2"));
    assert_problems(&shop, "!no_key !tiers_without_key[42]");
    run_all(&shop, "drop key add drop 1 --key-file 1.key --generate");
    assert_problems(&shop, "");
}

#[test]
fn the_check_names_only_some_of_many_products() {
    let shop = TestShop::start();
    let products = (1..=7).map(|id| format!("products.{id}.stock = 0\n"));
    shop.open_drop("drop", &String::from_iter(products));
    let text = shop.run("! sluice drop check drop");
    let problem = "\nerror: each of the products 1, 2, 3, 4, 5 and 2 more: No unit is left";
    assert!(text.contains(problem) && text.trim_end().ends_with("consumer."), "{text}");
    assert_eq!(text.lines().find(|line| line.chars().count() > 80), None);
}
