//! Each drop has its own quota, limits, draw and results, and all share one stock.

use std::time::UNIX_EPOCH;

use sluice_protocol::drops::SteerAction;

use super::{LIVE, apply, assert_says, buy, free, with_drop};
use crate::rooms::{join, wait_for_state};
use crate::shop::TestShop;

#[test]
fn a_copy_under_another_name_has_its_own_quota_and_invents_no_units() {
    let shop = TestShop::start();
    let file = format!("{}products.A.quota = 10\nlimit = 10", LIVE.replace("100", "20"));
    let week = |name: &str| file.replace("'drop'", &format!("'{name}'"));
    for (name, flag) in [("one", ""), ("two", "--change-stock")] {
        apply(&shop, &week(name), flag, "applied");
        let overlap = apply(&shop, &week("other"), "--change-stock --dry-run", "not_possible");
        assert_says(&overlap, "obstacles", &format!("A is also in {name}"));
        buy(&shop, "A=10", "ada", "sold");
        buy(&shop, "A", "bob", "insufficient");
        shop.run(&format!("sluice drop end {name}"));
    }
    for flag in ["", "--overwrite"] {
        let third = apply(&shop, &week("three").replace("= 20", "= 30"), flag, "not_possible");
        assert_says(&third, "obstacles", "its 0 unsold units and not 30");
    }
    assert_eq!(free(&shop, "A"), 0);
    for name in ["one", "two"] {
        apply(&shop, &week(name), "", "unchanged");
        let products = with_drop(&shop, name, async |drop| drop.products(None).await.unwrap());
        assert_eq!(products[0].results.sold(), 10);
    }
    assert_says(
        &apply(&shop, &week("one"), "--overwrite", "not_possible"),
        "obstacles",
        "--reopen",
    );
}

#[test]
fn the_real_start_after_an_opening_for_a_test_has_a_new_draw() {
    let shop = TestShop::start();
    let file = format!("{LIVE}[waiting_room]");
    apply(&shop, &file, "", "applied");
    let spent = wait_for_state(&shop, |line| line["ordering_key"].is_string());
    apply(&shop, &file.replace("2020", "2097"), "", "applied");
    for user in 1..=3 {
        join(&shop, user);
    }
    let real = wait_for_state(&shop, |line| line["early_joins"] == 3);
    assert!(real["ordering_key"].is_null() && real["commitment"] != spent["commitment"], "{real}");
}

#[test]
fn a_limit_holds_when_a_product_leaves_or_its_period_grows() {
    let shop = TestShop::start();
    let file = format!("{LIVE}limit = 1\n");
    apply(&shop, &format!("{file}products.B.stock = 1"), "", "applied");
    buy(&shop, "B", "ada", "sold");
    assert_says(&apply(&shop, &file, "", "unchanged"), "notes", "--prune");
    apply(&shop, &file, "--prune", "applied");
    buy(&shop, "A", "ada", "limit_reached");

    // Neither period ends during the test.
    let hour = (UNIX_EPOCH.elapsed().unwrap().as_secs() / 3600 + 12) % 24;
    let daily = format!(
        "{LIVE}time_zone = 'UTC'\n[key_limits.user]
        limit = 1\nrenews = 'day'\nrenews_at = '{hour}:00'"
    );
    apply(&shop, &daily, "", "applied");
    buy(&shop, "A", "bob", "sold");
    apply(&shop, &daily.replace("'day'", "'week'"), "", "applied");
    buy(&shop, "A", "bob", "limit_reached");
}

#[test]
fn the_check_names_the_units_of_a_trial_and_a_product_that_sells_already() {
    let shop = TestShop::start();
    shop.run("sluice product put A --stock 100");
    let file = LIVE.replace("2020", "2097");
    assert_says(&apply(&shop, &file, "", "applied"), "problems", "open_before_drop");
    shop.run("sluice product put A --keep-stock --closes now");
    let plan = apply(&shop, &file, "", "unchanged");
    assert!(!plan["problems"].to_string().contains("open_before_drop"), "{plan}");
    let trial = SteerAction::BeginTrial { testers: Vec::new(), wait_ms: 0, length_ms: 3_600_000 };
    with_drop(&shop, "drop", async |drop| drop.steer(&trial).await.unwrap());
    buy(&shop, "A", "ada", "sold");
    assert_says(&shop.expect("sluice drop check drop", 0, "ready"), "problems", "trial_orders");
}
