//! Drops of products that also sell every day. Each piece of advice is tested by following it.

use std::time::UNIX_EPOCH;

use serde_json::{Value, json};
use sluice_client::Utc;
use sluice_drop::{DropPlan, PlanOptions, read_drop_text};

use super::staff::edit;
use super::{LIVE, apply, assert_says, buy, free, terms, with_drop};
use crate::shop::TestShop;

const NOW: &str = "drop = 'drop'\nopens = '2020-01-01T00:00Z'\n";
const LATER: &str = "drop = 'drop'\nopens = '2097-01-01T00:00Z'\n";

fn everyday_shop() -> TestShop {
    let shop = TestShop::start();
    shop.run("sluice product put A --stock 100");
    shop
}

fn has_problem(output: &Value, code: &str) -> bool {
    output["problems"].as_array().unwrap().iter().any(|problem| problem["code"] == code)
}

/// The text of a command that may be refused, in one line.
fn text(shop: &TestShop, command: &str) -> String {
    let output = String::from_utf8(shop.shell(&format!("sluice {command}")).stdout).unwrap();
    output.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn assert_binds(shop: &TestShop, product: &str, flags: &str, binds: &str, advice: &str) {
    let hold = format!("cart hold refused {product} --user zoe {flags}");
    assert_eq!(shop.expect(&format!("sluice {hold}"), 1, "insufficient")["binds"], binds);
    let said = text(shop, &hold);
    assert!(said.contains(advice), "{said}");
    let advises_restock = said.replace("a restock does not", "").contains("restock");
    assert_eq!(advises_restock, ["stock", "kept"].contains(&binds), "{said}");
}

#[test]
fn a_sold_quota_is_named_and_usual_orders_put_the_shelf_on_sale_again() {
    let shop = everyday_shop();
    let file = format!("{NOW}products.A.quota = 2\n");
    assert_says(&apply(&shop, &file, "", "applied"), "warnings", "`usual_orders = true`");
    assert_eq!(apply(&shop, &file, "", "unchanged")["warnings"], json!([]));
    buy(&shop, "A=2", "ada", "sold");
    assert_binds(&shop, "A", "", "quota", "Raise its `quota`");
    assert_eq!(shop.expect("sluice product show A", 0, "product")["binds"], "quota");
    assert!(text(&shop, "drop show drop").contains("raise the quota"));
    apply(&shop, &file.replace("= 2", "= 3"), "", "applied");
    buy(&shop, "A", "bob", "sold");

    let file = file.replace("= 2", "= 3") + "usual_orders = true\n[waiting_room]";
    let plan = apply(&shop, &file, "", "applied");
    assert_says(&plan, "notes", "usual orders need no turn");
    assert!(!has_problem(&plan, "shelf_off_sale"), "{plan}");
    buy(&shop, "A=97", "cy", "sold");
    assert_binds(&shop, "A", "", "stock", "`sluice product restock`");
    shop.run("sluice product restock A 1 --id in-1");
    buy(&shop, "A", "cy", "sold");
}

#[test]
fn a_quota_that_others_can_take_is_kept_back_as_advised() {
    let shop = everyday_shop();
    let file = format!("{LATER}products.A = {{ stock = 100, quota = 10 }}\n");
    let plan = apply(&shop, &file, "", "applied");
    assert_says(&plan, "warnings", "`keep_back = true`");
    let file = format!("{LATER}keep_back = true\nproducts.A.quota = 10");
    assert!(!has_problem(&apply(&shop, &file, "", "applied"), "quota_not_kept"));
    buy(&shop, "A=90", "ada", "sold");
    assert_binds(&shop, "A", "", "kept", "Lower its `quota`");
    apply(&shop, &file.replace("= 10", "= 9"), "", "applied");
    buy(&shop, "A", "ada", "sold");
    shop.run("sluice drop start drop");
    buy(&shop, "A=9", "bob", "sold");
}

#[test]
fn a_shared_quota_replaces_a_capacity_and_leaves_no_trace() {
    let shop = everyday_shop();
    let capacity = format!("{NOW}capacities.ANY = 3\nproducts.A.contains.ANY = 1");
    assert_says(&apply(&shop, &capacity, "--dry-run", "differs"), "warnings", "`quota` at the top");
    let file = format!("{NOW}quota = 3\nproducts = {{ A = {{}}, B.stock = 9, EMPTY.stock = 0 }}");
    apply(&shop, &file, "", "applied");
    assert!(has_problem(&shop.expect("sluice drop check drop", 0, "ready"), "no_stock"));
    buy(&shop, "A=2 B", "ada", "sold");
    assert_binds(&shop, "B", "", "shared_quota", "at the top");
    shop.expect("sluice drop check drop", 1, "not_ready");
    assert!(has_problem(
        &apply(&shop, &file.replace("= 3", "= 110"), "", "applied"),
        "quota_above_stock"
    ));
    buy(&shop, "B", "bob", "sold");
    shop.run("sluice drop end drop");
    buy(&shop, "A=98", "cy", "sold");
}

#[test]
fn a_full_capacity_and_loose_parts_are_named() {
    let shop = everyday_shop();
    let kept = format!("{LATER}keep_back = true\nproducts.SET = {{ quota = 5, contains.A = 2 }}\n");
    assert!(has_problem(&apply(&shop, &kept, "--dry-run", "differs"), "parts_not_kept"));
    let plan = apply(&shop, &format!("{kept}products.A.quota = 10"), "--dry-run", "differs");
    assert!(!has_problem(&plan, "parts_not_kept") && has_problem(&plan, "parts_contested"));

    let hall = |places| format!("{NOW}capacities.HALL = {places}\nproducts.SEAT.contains.HALL = 1");
    assert!(!has_problem(&apply(&shop, &hall(1), "", "applied"), "capacity_as_quota"));
    buy(&shop, "SEAT", "ada", "sold");
    assert_binds(&shop, "SEAT", "", "capacity", "`[capacities]`");
    assert_eq!(apply(&shop, &hall(2), "", "applied")["warnings"], json!([]));
    buy(&shop, "SEAT", "bob", "sold");
}

#[test]
fn a_pause_says_what_still_sells_and_the_switch_stops_that() {
    let shop = everyday_shop();
    let sells =
        || shop.expect("sluice product show A", 0, "product")["sells_outside_drops"] == true;
    let file = format!("{NOW}products.A.quota = 5\n");
    apply(&shop, &file, "", "applied");
    assert!(sells() && text(&shop, "product close A").contains("The terms of the drop drop apply"));
    assert!(!sells() && text(&shop, "product list").contains("sells outside drops"));
    let usual = || apply(&shop, &format!("{file}usual_orders = true"), "--dry-run", "differs");
    assert!(has_problem(&usual(), "no_usual_orders"));
    shop.run("sluice product open A");
    assert!(sells() && !has_problem(&usual(), "no_usual_orders"));

    assert!(!text(&shop, "drop pause drop").contains("Anybody"));
    buy(&shop, "A", "ada", "not_open");
    assert!(text(&shop, "drop postpone drop --until +9d").contains("Anybody can still buy"));
    buy(&shop, "A", "ada", "sold");
    shop.run("sluice product close A");
    buy(&shop, "A", "ada", "not_open");
    assert!(!text(&shop, "drop show drop").contains("Anybody"));
}

#[test]
fn a_share_follows_the_units_that_are_left_and_the_quota() {
    let shop = everyday_shop();
    let presale = || {
        with_drop(&shop, "drop", async |drop| {
            drop.products(None).await.unwrap().remove(0).offer.unwrap().presale.unwrap()
        })
    };
    buy(&shop, "A=70", "ada", "sold");
    let file = format!("{LATER}products.A = {{ presale = '30%' }}\n");
    assert_says(&apply(&shop, &file, "", "applied"), "changes", "presale: 9 units (30%)");
    apply(&shop, &file, "--dry-run", "unchanged");
    shop.run("sluice product restock A 20 --id in-2");
    assert!(has_problem(&shop.expect("sluice drop check drop", 0, "ready"), "presale_outdated"));
    assert!(!has_problem(&apply(&shop, &file, "", "applied"), "presale_outdated"));
    assert_eq!(presale(), 15);
    edit(&shop, "[products.A]", "[products.A]\nquota = 10");
    apply(&shop, &file, "", "unchanged");
    assert_eq!(presale(), 3);

    let file = format!("{file}quota = 100\npresale = '30%'\nusual_orders = true\nkeep_back = true");
    apply(&shop, &file, "", "applied");
    edit(&shop, "quota = 100", "quota = 30");
    apply(&shop, &file, "", "unchanged");
    let added = terms(&shop).added;
    assert_eq!((added.shared_presale, added.has_usual_orders, added.keeps_back), (9, true, true));
}

#[test]
fn a_used_presale_is_named() {
    let shop = TestShop::start();
    let file = |presale| {
        format!(
            "{LATER}products.A = {{ stock = 9, presale = {presale}, tiers.1.early = '36000d' }}"
        )
    };
    apply(&shop, &file(0), "", "applied");
    shop.run("sluice drop key add drop 1 --key-file 1.key --generate");
    let ticket = "--ticket $(sluice drop ticket drop --user zoe --tier 1 --key 1 --key-file 1.key)";
    assert_binds(&shop, "A", ticket, "presale", "raise `presale`");
    apply(&shop, &file(1), "", "applied");
    shop.expect(&format!("sluice cart hold Z A --user zoe {ticket}"), 0, "reserved");
}

#[test]
fn a_delivery_adds_to_the_stock_as_it_is_by_then() {
    let shop = TestShop::start();
    apply(&shop, LIVE, "", "applied");
    let mut form = read_drop_text(&shop.run("sluice drop export drop")).unwrap();
    shop.run("sluice product write-off A 30");
    form.add_delivery(&"A".into(), 12, "DN-1".into());
    form.add_delivery(&"A".into(), 8, "DN-2".into());
    with_drop(&shop, "drop", async |drop| {
        let options = PlanOptions { is_by_staff: true, ..PlanOptions::default() };
        let plan = DropPlan::read(drop.client, &form, &options).await.unwrap();
        plan.apply(drop.client, |_| {}).await.unwrap();
        plan.apply(drop.client, |_| {}).await.unwrap_err();
    });
    apply(&shop, LIVE, "", "unchanged");
    assert_eq!(free(&shop, "A"), 90);
}

#[test]
fn the_file_of_an_ended_drop_changes_neither_its_terms_nor_the_stock() {
    let shop = TestShop::start();
    let file = format!("{LIVE}stock_file.path = 'stock.csv'\n");
    shop.write("stock.csv", "sku,stock\nB,10");
    apply(&shop, &file, "", "applied");
    shop.run("sluice drop end drop");
    let before = shop.run("sluice drop export drop");
    shop.write("stock.csv", "sku,stock\nB,4\nNEW,7");
    let plan = apply(&shop, &(file.replace("100", "120") + "limit = 1"), "--prune", "unchanged");
    assert_says(&plan, "differences", "not applied: limit");
    assert_eq!(shop.run("sluice drop export drop"), before);
    apply(&shop, &format!("{file}keep_results = '200d'"), "", "applied");
    assert_eq!(shop.run("sluice drop export drop | grep -v 200d"), before);
}

#[test]
fn the_results_of_several_slots_say_that_the_quota_is_for_each() {
    let shop = TestShop::start();
    let now_ms = UNIX_EPOCH.elapsed().unwrap().as_secs() * 1000;
    let file = |opens| {
        format!(
            "drop = 'drop'\nopens = '{opens}'\nslots = 'every 1d'
            products.A = {{ stock = 20, quota = 5 }}"
        )
    };
    apply(&shop, &file(Utc(now_ms - 60_000)), "", "applied");
    buy(&shop, "A=5", "ada", "sold");
    assert!(text(&shop, "drop results drop").contains("A 5 0 5 0"));
    // A start before the end of the running slot would only move that slot.
    apply(&shop, &file(Utc(now_ms + 2 * 86_400_000)), "", "applied");
    let results = text(&shop, "drop results drop");
    assert!(results.contains("A now 5 in each slot 0 5 0"), "{results}");
}
