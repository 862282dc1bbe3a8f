//! Tests that `sluice sale check` reports each problem while it exists, and only then.

use serde_json::Value;

use crate::shop::TestShop;

/// Creates the sale `drop` with product 42, in which nothing is missing.
const COMPLETE_SALE: &str = "\
    sluice sale put drop --tickets required --user-rate 5/s --opens +2d --closes +3d
    sluice sale key add drop 1 --key-file 1.key --generate
    sluice product put 42 --stock 10 --per-user-limit 10
    sluice sale product add drop 42
    sluice group create orders";

/// Each row has a mistake, the commands that correct it, and the problems in between. A `!` marks
/// an error.
const MISTAKES: &[(&str, &str, &str)] = &[
    ("sale put drop --opens never", "sale put drop --opens +2d", "!not_scheduled"),
    ("sale close drop", "sale put drop --opens +2d --closes +3d", "!closed"),
    ("sale product remove drop 42 --yes", "sale product add drop 42", "!no_products"),
    (
        "product tier set 42 1 --early 1h; sale key remove drop 1 --yes",
        "sale key add drop 1 --key-file 1.key",
        "!no_key !tiers_without_key[42]",
    ),
    (
        "sale put drop --tickets optional --user-rate none",
        "sale put drop --tickets required --user-rate 5/s",
        "tickets_optional no_user_rate",
    ),
    ("product write-off 42 10", "product restock 42 10", "!no_stock[42]"),
    (
        "product put 42 --keep-stock --opens +4d",
        "product put 42 --keep-stock --opens +1d",
        "!never_open[42]",
    ),
    (
        "product put 42 --keep-stock --closes +36h",
        "product put 42 --keep-stock --closes +4d",
        "!never_open[42]",
    ),
    (
        "product put 42 --keep-stock --opens +60h",
        "product put 42 --keep-stock --opens never",
        "shorter_window[42]",
    ),
    (
        "product put 42 --keep-stock --closes +60h --per-user-limit 0",
        "product put 42 --keep-stock --closes never --per-user-limit 10",
        "shorter_window[42] no_user_limit[42]",
    ),
    (
        "product put 42 --keep-stock --per-user-limit 0; sale key-limit drop card 1",
        "sale key-limit drop card 1 --required",
        "no_user_limit[42]",
    ),
    (
        "sale key-limit drop card 0",
        "product put 42 --keep-stock --per-user-limit 10",
        "no_user_limit[42]",
    ),
    (
        "product tier set 42 1 --set-aside 5 --set-aside-until +47h",
        "product tier set 42 1 --set-aside 5 --set-aside-until +47h --early 2h",
        "!set_aside_ends_early[42]",
    ),
    (
        "product tier set 42 1 --set-aside 5 --set-aside-until +4d",
        "product tier remove 42 1",
        "set_aside_not_released[42]",
    ),
    ("line put drop", "line remove drop --yes", "no_beacon keys_ignored"),
    (
        "line put drop --early-until +47h --beacon drand-default; sale key remove drop 1 --yes; \
        product tier set 42 1 --early 2h",
        "product tier remove 42 1",
        "!beacon_after_start",
    ),
    (
        "product tier set 42 1 --early 1m; line remove drop --yes",
        "product tier remove 42 1; sale key add drop 1 --key-file 1.key",
        "!no_key !tiers_without_key[42]",
    ),
    (
        "product put 43 --stock 0; sale product add drop 43; group create orders --update \
        --product 43",
        "sale product remove drop 43 --yes; group create orders --update --product all",
        "!no_stock[43] no_user_limit[43] no_consumer_group[42]",
    ),
    (
        "sale product add drop 43; group seek orders --to end --yes; product retire 43",
        "sale product remove drop 43 --yes",
        "!retired[43]",
    ),
    (
        "product put 44 --stock 9 --per-user-limit 1; sale product add drop 44",
        "sale limit drop 10; product put 44 --keep-stock --per-user-limit 0",
        "no_sale_limit",
    ),
    (
        "sale put drop --closes never; product put 42 --keep-stock --opens 2100-01-01T00:00Z",
        "sale put drop --closes +3d; product put 42 --keep-stock --opens never",
        "!distant_opening[42]",
    ),
    (
        "product put 42 --keep-stock --hold 10ms --late-confirms no; \
        product put 44 --keep-stock --hold 1s",
        "product put 42 --keep-stock --hold 10m; product put 44 --keep-stock --hold 10m",
        "!hold_too_short[42] short_hold[44]",
    ),
    (
        "product tier set 42 1 --per-user-limit 11",
        "product tier remove 42 1",
        "tier_above_sale_limit[42]",
    ),
    (
        "line put drop --wave 1d; sale put drop --closes +50h",
        "line remove drop --yes",
        "!wave_after_close no_beacon keys_ignored",
    ),
    (
        "group create orders --update --max-lag 1; product restock 44 1",
        "group seek orders --to end --yes; group create orders --update --max-lag 1000",
        "!group_lags[42,44]",
    ),
];

/// As [`MISTAKES`]. Product 1 is unlimited, and draws two units of product 42.
const DRAW_MISTAKES: &[(&str, &str, &str)] = &[
    (
        "product put 42 --keep-stock --per-user-limit 1",
        "product put 42 --keep-stock --per-user-limit 2",
        "!draw_above_limit[1,42]",
    ),
    (
        "product put 42 --keep-stock --per-user-limit 1; product tier set 42 1 --per-user-limit 2",
        "product put 42 --keep-stock --per-user-limit 10; product tier remove 42 1",
        "draw_only_for_tiers[1,42]",
    ),
    ("sale limit drop 1", "sale limit drop 2", "!draw_above_sale_limit[1,42]"),
    (
        "product put 43 --stock 9; sale product add drop 43; product draw 1 42=2 43",
        "product draw 1 42=2; sale product remove drop 43 --yes",
        "!draw_above_sale_limit[1,42,43]",
    ),
    ("product write-off 42 9", "product restock 42 9", "!draw_above_stock[1,42]"),
    ("sale product remove drop 1 --yes", "sale product add drop 1", "!drawn_from_outside[1,42]"),
    (
        "sale put other; product put 2 --unlimited; product draw 2 42; sale product add other 2",
        "sale close other",
        "!drawn_from_outside[2,42]",
    ),
    ("product draw 1 42 43", "product draw 1 42=2", "source_shared[1,43]"),
    (
        "sale product remove drop 42 --yes",
        "product put 42 --keep-stock --closes 2020-01-01T00:00Z",
        "!source_open[1,42]",
    ),
    // A closed product is the stock of others, inside or outside the sale.
    (
        "product put 3 --stock 5; product draw 3 42",
        "product draw 3 --none; sale product add drop 42",
        "!drawn_from_outside[3,42]",
    ),
];

/// Runs commands that are separated by `; `.
fn run_all(shop: &TestShop, commands: &str) {
    shop.run(&format!("sluice {}", commands.replace("; ", "; sluice ")));
}

pub fn assert_problems(shop: &TestShop, expected: &str) {
    let (exit, word) = if expected.contains('!') { (1, "not_ready") } else { (0, "ready") };
    let checked = shop.expect("sluice sale check drop", exit, word);
    let describe = |problem: &Value| {
        let mark = if problem["severity"] == "error" { "!" } else { "" };
        format!("{mark}{}{}", problem["code"].as_str().unwrap(), problem["products"])
    };
    let problems: Vec<_> = checked["problems"].as_array().unwrap().iter().map(describe).collect();
    assert_eq!(problems.join(" ").replace("[]", ""), expected);
}

#[test]
fn each_mistake_is_reported_until_it_is_corrected() {
    let shop = TestShop::start();
    shop.run(COMPLETE_SALE);
    for (mistake, correction, problems) in MISTAKES {
        run_all(&shop, mistake);
        assert_problems(&shop, problems);
        run_all(&shop, correction);
        assert_problems(&shop, "");
    }
    shop.run("sluice sale open drop");
    let reserve = format!("{} --quantity 10", shop.reserve_command(1, 1, ""));
    shop.run(&format!("sluice confirm {}", shop.expect(&reserve, 0, "reserved")["id"]));
    assert_problems(&shop, "sold_out[42]");
    run_all(&shop, "sale product remove drop 44 --yes");
    assert_problems(&shop, "!nothing_to_buy sold_out[42]");
    run_all(&shop, "product restock 42 1");
    assert_problems(&shop, "");
}

#[test]
fn each_mistake_of_a_draw_names_both_products() {
    let shop = TestShop::start();
    shop.run(COMPLETE_SALE);
    run_all(&shop, "product put 1 --unlimited; product draw 1 42=2; sale product add drop 1");
    for (mistake, correction, problems) in DRAW_MISTAKES {
        run_all(&shop, mistake);
        assert_problems(&shop, problems);
        run_all(&shop, correction);
        assert_problems(&shop, "");
    }
    run_all(&shop, "sale open drop; sale limit drop 1");
    let text = shop.run("sluice sale check drop || true");
    assert!(text.contains("error: product 1 (draws on 42): One unit draws more"), "{text}");
    let reserve = shop.reserve_command(1, 1, "").replace("reserve 42", "reserve 1");
    shop.expect(&reserve, 1, "limit_reached");
    run_all(&shop, "sale limit drop 2");
    shop.expect(&reserve, 0, "reserved");
}

#[test]
fn show_ends_with_the_problems_and_names_only_some_of_many_products() {
    let shop = TestShop::start();
    shop.run(
        "sluice sale put drop
        for id in $(seq 7); do sluice product put $id --stock 0; done
        sluice sale product add drop $(seq 7)",
    );
    let text = shop.run("sluice sale show drop");
    let problem = "\nerror: each of the products 1, 2, 3, 4, 5 and 2 more: It has no stock.";
    assert!(text.contains(problem) && text.trim_end().ends_with("or start a consumer."), "{text}");
    assert_eq!(text.lines().find(|line| line.chars().count() > 80), None);
}
