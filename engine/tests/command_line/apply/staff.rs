//! A file undoes nothing that staff have done, unless a flag says so.

use serde_json::json;
use sluice_drop::{DropPlan, PlanOptions, read_drop_text};

use super::{LIVE, apply, assert_says, buy, free, terms, with_drop};
use crate::shop::TestShop;

/// Edits the drop as the console does.
pub(super) fn edit(shop: &TestShop, from: &str, to: &str) {
    let wanted = read_drop_text(&shop.run("sluice drop export drop").replace(from, to)).unwrap();
    let options =
        PlanOptions { is_by_staff: true, changes_stock: Some([].into()), ..PlanOptions::default() };
    with_drop(shop, "drop", async |drop| {
        let memo = drop.memo().await.unwrap();
        let plan = DropPlan::read(drop.client, &wanted, &options).await.unwrap();
        assert!(!plan.changes.is_empty());
        plan.apply(drop.client, |_| {}).await.unwrap();
        assert_eq!(drop.memo().await.unwrap(), memo);
    });
}

#[test]
fn a_pause_and_a_postponement_outlast_the_unchanged_file() {
    let shop = TestShop::start();
    apply(&shop, LIVE, "", "applied");
    shop.run("sluice drop pause drop");
    assert_says(&apply(&shop, LIVE, "--overwrite --reopen", "unchanged"), "notes", "paused");
    buy(&shop, "A", "ada", "not_open");
    shop.run("sluice drop resume drop");
    edit(&shop, "2020", "2097");
    let revision =
        || with_drop(&shop, "drop", async |it| it.status().await.unwrap().unwrap().0.revision);
    let before = revision();
    assert_says(&apply(&shop, LIVE, "--dry-run", "differs"), "differences", "opens: 2097");
    apply(&shop, LIVE, "", "unchanged");
    assert_eq!(revision(), before);
    buy(&shop, "A", "ada", "not_open");
    apply(&shop, LIVE, "--overwrite", "applied");
    buy(&shop, "A", "ada", "sold");
}

#[test]
fn a_pause_in_the_presale_keeps_the_public_start() {
    let shop = TestShop::start();
    let file = LIVE.replace("2020", "2097") + "products.A.tiers.1.early = '36000d'";
    assert_says(&apply(&shop, &file, "", "applied"), "warnings", "sells at once");
    shop.run("sluice drop pause drop; sluice drop resume drop");
    buy(&shop, "A", "ada", "not_open");
    apply(&shop, &file, "--dry-run", "unchanged");
}

#[test]
fn each_setting_goes_to_the_side_that_has_changed_it() {
    let shop = TestShop::start();
    let file = format!("{LIVE}limit = 2\nproducts.B.stock = 1\nwaiting_room.wave = '5s'\n");
    apply(&shop, &file, "", "applied");
    edit(&shop, "limit = 2", "limit = 1\nkey_limits.card.limit = 1");
    edit(&shop, "6000/min", "1/s");
    edit(&shop, "[products.B]", "[products.C]");
    edit(&shop, "[products.A]", "[products.A]\nquota = 7");

    let file = file.replace("5s", "6s") + "products.A.hold = '5m'";
    let plan = apply(&shop, &file, "--prune", "applied");
    assert_eq!(
        ["changes", "differences"].map(|it| plan[it].as_array().unwrap().len()),
        [2, 6],
        "{plan}"
    );
    assert_eq!(apply(&shop, &file, "--dry-run", "differs")["differences"], plan["differences"]);
    let merged = terms(&shop);
    assert_eq!((merged.limit, merged.key_limits.len()), (1, 1));
    assert_eq!(merged.room.map(|it| (it.rate_per_minute, it.wave_ms)), Some((60, 6000)));

    let file = file.replace("limit = 2", "limit = 3");
    assert_says(&apply(&shop, &file, "", "not_possible"), "obstacles", "staff have set 1");
    assert_eq!(apply(&shop, &file, "--overwrite", "applied")["differences"], json!([]));
    apply(&shop, &file, "--dry-run", "unchanged");
}

#[test]
fn a_total_applies_unless_others_have_changed_the_stock_too() {
    let shop = TestShop::start();
    let stock = |units: &str| LIVE.replace("100", units);
    apply(&shop, LIVE, "", "applied");
    buy(&shop, "A=30", "ada", "sold");
    apply(&shop, &stock("120"), "", "doubtful");
    apply(&shop, &stock("120"), "--change-stock", "applied");
    shop.run("sluice product write-off A 5");
    apply(&shop, &stock("120"), "", "unchanged");
    apply(&shop, &stock("120"), "--overwrite", "unchanged");
    for flags in ["", "--overwrite"] {
        assert_says(&apply(&shop, &stock("130"), flags, "not_possible"), "obstacles", "restock");
    }
    assert_eq!(free(&shop, "A"), 85);
    apply(&shop, &stock("125"), "--change-stock=A", "applied");
    assert_eq!(free(&shop, "A"), 95);
    assert_says(&apply(&shop, &stock("29"), "--dry-run", "not_possible"), "obstacles", "Orders");
}
