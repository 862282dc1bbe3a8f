//! The meanings of a sheet's columns, and what a plan says before it does harm.

use serde_json::Value;
use sluice_client::Utc;

use super::{apply, assert_says, buy, free, with_drop};
use crate::aged_shop::aged_shop;
use crate::shop::TestShop;
use crate::terminal::{SLUICE, in_terminal};

const FRIDAY: &str = "drop = 'drop'\nopens = '2090-11-24T00:00Z'\ncloses = '2090-11-25T00:00Z'
    [stock_file]\npath = 'sheet.csv'\n";

fn everyday_shop(shop: TestShop) -> TestShop {
    shop.run("for p in A B; do sluice product put $p --stock 500 --opens now; done");
    shop
}

fn effect<'a>(plan: &'a Value, code: &str) -> &'a Value {
    let mut effects = plan["effects"].as_array().unwrap().iter();
    effects.find(|it| it["code"] == code).unwrap_or_else(|| panic!("no {code}: {plan}"))
}

#[test]
fn a_list_of_quotas_leaves_the_stock_and_is_no_silent_count() {
    let shop = everyday_shop(TestShop::start());
    shop.write("sheet.csv", "SKU,Title,Quantity,Each\nA,Kettle,20,2\nB,Toaster,30,");
    let plan = apply(&shop, FRIDAY, "--change-stock --dry-run", "doubtful");
    assert_eq!([&plan["large_loss"], &effect(&plan, "written_off")["units"]], [950, 950]);
    assert_says(&plan, "doubts", "`quota_column`");

    let file = format!("{FRIDAY}quota_column = 'Quantity'\nlimit_column = 'Each'");
    assert!(apply(&shop, &file, "--change-stock", "applied")["large_loss"].is_null());
    apply(&shop, &file, "", "unchanged");
    assert_eq!([free(&shop, "A"), free(&shop, "B")], [500, 500]);
    shop.run("sluice drop start drop --yes");
    buy(&shop, "A=3", "ada", "limit_reached");
    buy(&shop, "B=31", "ada", "insufficient");
    buy(&shop, "A=2 B=30", "ada", "sold");
    let output = shop.run("sluice product restock B 70 --id in-3");
    assert!(output.contains("limited by its quota"), "{output}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: setsid")]
fn a_large_loss_needs_its_own_yes() {
    let shop = everyday_shop(TestShop::start());
    shop.write("sheet.csv", "SKU,Stock\nA,50");
    shop.write("drop.toml", FRIDAY);
    let [file, sheet] = ["drop.toml", "sheet.csv"].map(|name| shop.path(name));
    let [file, sheet] = [&file, &sheet].map(|path| path.to_str().unwrap());
    let apply = [SLUICE, "apply", file, "--change-stock", "--accept", "on_sale"];
    for (words, keys) in [
        (&apply[..], "n\n"),
        (&[SLUICE, "product", "import", sheet], "n\n"),
        (&[SLUICE, "product", "count", "A", "50"], "n\n"),
    ] {
        let (exit, screen) = in_terminal(&shop, words, keys);
        assert!(
            screen.contains("A goes from 500 to 50") && screen.contains("Write off 450 units?")
        );
        assert_eq!((exit, free(&shop, "A")), (1, 500), "{screen}");
    }
    assert_eq!(in_terminal(&shop, &[SLUICE, "product", "count", "A", "490"], "n\n").0, 0);
    assert_eq!((in_terminal(&shop, &apply, "y\ny\n").0, free(&shop, "A")), (0, 50));
}

#[test]
fn a_delivery_counts_once_whoever_names_it_and_however_late() {
    let shop = everyday_shop(aged_shop(&[]));
    shop.write("sheet.csv", "SKU,Qty\nA,20\nNEW,7\nB,0");
    let file = format!("{FRIDAY}delivery_column = 'Qty'\n");
    assert_says(&apply(&shop, &file, "", "usage"), "message", "`delivery_id`");
    let file = format!("{file}delivery_id = 4711");
    let plan = apply(&shop, &file, "", "applied");
    assert_eq!(effect(&plan, "added")["units"], 27);

    let shop = shop.restart();
    apply(&shop, &file, "", "unchanged");
    apply(&shop, &file.replace("'drop'", "'copy'").replace("2090", "2091"), "", "applied");
    let import = "sluice product import sheet.csv --delivery-column Qty --delivery";
    assert_eq!(shop.expect(&format!("{import} 4711"), 0, "done")["delivered_earlier"], 2);
    let single = shop.expect("sluice product restock A 20 --delivery 4711", 0, "unchanged");
    assert_eq!(single["repeated"], true);
    assert_eq!(["A", "B", "NEW"].map(|sku| free(&shop, sku)), [520, 500, 7]);

    shop.write("sheet.csv", "SKU,Qty\nA,21\nB,1");
    assert_says(&apply(&shop, &file, "", "not_possible"), "obstacles", "with other units");
    shop.expect(&format!("{import} 4711"), 2, "usage");
    assert_eq!(shop.expect(&format!("{import} 4712 --dry-run"), 0, "dry_run")["units"], 22);
    assert_eq!(free(&shop, "B"), 500);
    shop.expect(&format!("{import} 4712"), 0, "done");
    let shop = shop.kill_and_restart();
    shop.expect(&format!("{import} 4712"), 0, "done");
    shop.expect("sluice product restock NEW 2 --delivery DN-5", 0, "done");
    shop.expect("sluice product restock NEW 2 --delivery dn-5", 0, "unchanged");
    assert_eq!([free(&shop, "A"), free(&shop, "B")], [541, 501]);
}

#[test]
fn a_second_count_for_one_moment_is_a_doubt_and_can_correct_the_first() {
    let shop = everyday_shop(TestShop::start());
    apply(&shop, "drop = 'drop'\nproducts.A = {}", "", "applied");
    let now_ms = with_drop(&shop, "drop", async |it| it.status().await.unwrap().unwrap().1.time_ms);
    let file = format!("{FRIDAY}taken_at = '{}'\nunshipped_column = 'To pack'", Utc(now_ms));
    shop.write("sheet.csv", "SKU,Stock,To pack\nA,495,5");
    apply(&shop, &file, "", "applied");
    shop.write("sheet.csv", "SKU,Stock,To pack\nA,459,5");
    assert_says(&apply(&shop, &file, "", "doubtful"), "doubts", "the moment of the last one");
    apply(&shop, &file, "--accept correction", "applied");
    assert_eq!(free(&shop, "A"), 454);
}

#[test]
fn both_drops_name_a_bundle_that_the_drop_of_its_part_stops() {
    let shop = everyday_shop(TestShop::start());
    let kits = "drop = 'kits'\nopens = '2020-01-01T00:00Z'\nproducts.KIT.contains = { A = 1 }";
    apply(&shop, kits, "", "applied");
    let part = "drop = 'part'\nopens = '2020-01-01T00:00Z'\nproducts.A.quota = 5";
    assert_says(&apply(&shop, part, "", "applied"), "warnings", "a part of a bundle");
    buy(&shop, "KIT", "ada", "not_open");
    assert_says(&shop.expect("sluice drop check kits", 1, "not_ready"), "problems", "KIT");
    apply(&shop, &format!("usual_orders = true\n{part}"), "", "applied");
    shop.expect("sluice drop check kits", 0, "ready");
    buy(&shop, "KIT", "ada", "sold");
}

#[test]
fn a_postponed_raffle_says_how_long_nobody_can_enter() {
    let shop = TestShop::start();
    let file = |opens: &str| {
        format!(
            "drop = 'drop'\ntime_zone = 'Europe/Berlin'\nopens = '{opens}'\nproducts.A.stock = 1
            waiting_list = {{ answer_time = '1h', raffle_opens = '3d' }}"
        )
    };
    let soon = Utc(sluice_client::new_reservation_id().created_ms().unwrap() + 86_400_000);
    apply(&shop, &file(&soon.to_string()), "", "applied");
    let enter = |user| format!("sluice cart hold {user} A --user {user} --enter");
    shop.expect(&enter("ada"), 0, "waiting");
    let sentence = "Nobody can enter the raffle from now until 2090-01-27 00:00.";
    let plan = apply(&shop, &file("2090-01-30 00:00"), "--dry-run", "differs");
    assert_eq!(effect(&plan, "entries_shut")["text"], sentence);
    let output = shop.run("sluice drop postpone drop --until '2090-01-30 00:00'");
    assert!(output.contains(sentence) && output.contains("2090-01-29T23:00"), "{output}");
    shop.expect(&enter("bob"), 1, "not_open");
}

#[test]
fn a_new_sku_in_other_capitals_gets_a_hint_and_a_pause_no_time() {
    let shop = TestShop::start();
    shop.run("sluice product put MUG --stock 5 --opens now");
    let file = "drop = 'drop'\nopens = '2020-01-01T00:00Z'\nproducts.mug.stock = 3";
    assert_says(&apply(&shop, file, "", "doubtful"), "doubts", "did you mean MUG?");
    apply(&shop, file, "--accept new_sku", "applied");
    shop.run("sluice drop pause drop");
    let refusal = shop.expect("sluice cart hold C mug --user ada", 1, "not_open");
    assert!(refusal.get("opens_in_ms").is_none(), "{refusal}");
}

#[test]
fn a_sheet_or_the_id_of_a_payment_in_the_wrong_place_gets_the_way_out() {
    let shop = TestShop::start();
    shop.write("friday.csv", "SKU,Quantity\nA,5");
    let message = |line, error| shop.expect(line, 2, error)["message"].to_string();
    assert!(message("sluice apply friday.csv", "usage").contains("quota_column"));
    assert!(message("sluice payment return pi_1", "usage").contains("sluice return"));
}

#[test]
fn the_accountant_gets_her_list_in_the_terminal() {
    let shop = everyday_shop(TestShop::start());
    apply(&shop, "drop = 'drop'\nopens = '2020-01-01T00:00Z'\nproducts.A = {}", "", "applied");
    let held = shop.expect("sluice cart hold C A --user ada", 0, "reserved");
    let settle = format!("sluice payment settle {}", held["reference"].as_str().unwrap());
    shop.run(&format!("{settle} pay-1"));
    shop.expect(&format!("{settle} pay-2"), 1, "refund");
    let line = format!("sluice drop payments drop --ops {}", shop.node.ops);
    let csv = shop.run(&line);
    let row = |payment| csv.lines().find(|row| row.contains(payment)).unwrap();
    assert!(row("pay-1").starts_with("sale,") && row("pay-2").starts_with("refund,"), "{csv}");
    let has = |payment, sold| row(payment).contains(&format!(",ada,A × 1,{sold},"));
    assert!(has("pay-1", 1) && has("pay-2", 0), "{csv}");
    shop.expect(&line.replace("payments drop", "payments typo"), 1, "not_found");
}

#[test]
fn staff_read_held_paid_and_order() {
    let shop = everyday_shop(TestShop::start());
    let held = shop.expect("sluice cart hold C A --user ada", 0, "reserved");
    for command in ["cart show C", "cart hold C A --user ada", "extend C#1 --until +16m"] {
        assert!(shop.run(&format!("sluice {command}")).starts_with("held\n"), "{command}");
    }
    shop.run(&format!("sluice payment settle {} pay-1", held["reference"].as_str().unwrap()));
    for command in ["show 'C#1'", "orders --user ada --state paid", "find ada", "cart show C"] {
        let text = shop.run(&format!("sluice {command}")).to_lowercase();
        assert!(text.contains("paid") && text.contains("order"), "{text}");
        assert!(!text.contains("confirmed") && !text.contains("reservation"), "{text}");
    }
}

#[test]
fn the_first_help_fits_a_screen_and_only_serve_lists_the_settings() {
    let shop = TestShop::start();
    assert!(shop.run("sluice --help").lines().count() <= 30);
    for command in ["serve", "init", "join", "check-config", "node add"] {
        let help = shop.run(&format!("sluice {command} --help"));
        assert_eq!(help.contains("--stream-retention"), command == "serve", "{help}");
    }
}
