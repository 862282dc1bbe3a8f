//! `sluice resume` without any record.

use serde_json::json;

use super::shop::LostShop;

#[test]
fn a_resume_without_a_record_says_in_numbers_what_can_go_wrong() {
    let mut shop = LostShop::start();
    shop.ok("product put PHONE --stock 10 --per-user-limit 1; product put CASE --stock 5");
    shop.ok("product put GIFT --unlimited");
    shop.older(|log| {
        log.open_sale("drop", &["CASE"]);
        log.set_sale_limit("drop", 2);
    });
    shop.ok("cart hold c1 CASE=2 --user ann; backup backup");
    shop.lose_and_restore("backup", &[]);

    let names =
        ["units_at_risk", "repeatable_orders", "held_units", "limited_products", "limited_sales"];
    let refused = shop.resume("--skip-catch-up");
    assert_eq!(refused["outcome"], "not_counted");
    assert_eq!(names.map(|name| &refused[name]), [15, 13, 2, 1, 1], "{refused}");
    assert_eq!(refused["products_with_limits"], json!(["PHONE"]));
    assert!(refused["missing_time_ms"].as_u64() > Some(0));
    let (_, text) = shop.shell("sluice resume --skip-catch-up");
    for part in ["15 units", "13 orders", "1 product and 1 drop", "--messages", "--payments"] {
        assert!(text.contains(part), "{text}");
    }

    shop.ok("product count PHONE 7; product count CASE 5");
    let selling = shop.resume("--skip-catch-up");
    assert_eq!(selling["outcome"], "selling");
    assert_eq!(names.map(|name| &selling[name]), [0, 3, 2, 1, 1], "{selling}");
    assert!(shop.resume("--skip-catch-up").get("units_at_risk").is_none());
}
