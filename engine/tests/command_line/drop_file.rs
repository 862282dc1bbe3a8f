//! `sluice apply` and `sluice sale export` with the older form of the file, against a real server.

use serde_json::{Value, json};
use sluice_testkit::saved_forms::saved_forms;

use crate::shop::TestShop;

const WHOLE: &str = r#"
sale = "drop"
time_zone = "Asia/Shanghai"
opens = 2097-01-15T20:00:00
closes = "2097-01-15 22:00"
limit = 4
user_rate = "5/s"

[each_product]
hold = "10m"
tiers.1 = { early = "1h", set_aside = 2, set_aside_until = "2097-01-15 20:30" }

[key_limits]
card = { limit = 2, required = true, renews = "31d" }
user = { limit = 1, renews = "day" }

[stock_file]
path = "stock.csv"

[products]
"鞋 \"42\"" = { stock = "1,000", limit = 2, late_confirms = false }
SOCKS = { closes = "2097-01-15T13:00Z" }
SET = { contains = { SOCKS = 2, "鞋 \"42\"" = 1 } }

[waiting_room]
early_until = "2097-01-15 18:00"
beacon = "drand-quicknet"

[groups]
orders = { kinds = ["confirmed", "returned"], max_lag = 500 }
mails = { pool = true }
"#;

const LIVE: &str = "sale = 'drop'\nopens = '2026-01-01T00:00Z'\nproducts.A.stock = 10\n";

fn apply(shop: &TestShop, file: &str, flags: &str, exit: i32, word: &str) -> Value {
    shop.write("drop.toml", file);
    shop.expect(&format!("sluice apply drop.toml {flags}"), exit, word)
}

fn units(shop: &TestShop, product: &str) -> [u64; 3] {
    let shown = shop.expect(&format!("sluice product show {product}"), 0, "product");
    ["free", "held", "sold"].map(|name| shown[name].as_u64().unwrap())
}

#[test]
fn the_schema_needs_only_the_name_of_the_sale() {
    let schema: Value = TestShop::start().run("sluice sale schema").parse().unwrap();
    assert_eq!(schema["required"], json!(["sale"]));
}

#[test]
fn a_plan_foretells_the_check_and_an_export_rebuilds_the_drop() {
    let shop = TestShop::start();
    shop.write("stock.csv", "SKU;Qty\n7;30\nSOCKS;50\n007;5\n");
    let planned = apply(&shop, WHOLE, "--dry-run", 1, "differs");
    shop.expect("sluice sale show drop", 1, "unknown_sale");
    assert_eq!(apply(&shop, WHOLE, "", 0, "applied")["changes"], planned["changes"]);
    let checked = shop.expect("sluice sale check drop", 0, "ready");
    assert_eq!(checked["problems"], planned["problems"]);
    assert_eq!(checked["problems"][0]["code"], "shorter_window");
    apply(&shop, WHOLE, "--dry-run", 0, "unchanged");
    let opens_ms = &shop.expect("sluice sale show drop", 0, "sale")["opens_ms"];
    assert_eq!(opens_ms, 4_009_089_600_000_u64, "noon in UTC");
    assert_eq!(units(&shop, "'鞋 \"42\"'"), [1000, 0, 0]);

    shop.run("sluice sale key add drop 1 --key-file 1.key --generate");
    let export = |shop: &TestShop| shop.run("sluice sale export drop --time-zone America/Lima");
    let file = export(&shop);
    assert!(
        file.contains("2097-01-15 07:00") && !file.contains(shop.read("1.key").trim()),
        "{file}"
    );
    apply(&shop, &file, "--prune --change-stock", 0, "unchanged");
    let other = TestShop::start();
    apply(&other, &file, "", 0, "applied");
    other.write("stock.csv", shop.read("stock.csv"));
    apply(&other, WHOLE, "--prune", 0, "unchanged");
}

#[test]
fn a_repeat_during_the_sale_brings_no_unit_back() {
    let shop = TestShop::start();
    apply(&shop, LIVE, "", 0, "applied");
    shop.run("sluice reserve A --user 1 --quantity 4 --id A-1; sluice confirm A-1");
    shop.run("sluice reserve A --user 2 --id A-2; sluice product write-off A 2");
    let note = &apply(&shop, LIVE, "", 0, "unchanged")["notes"][0]["text"];
    assert!(note.as_str().unwrap().starts_with("keeps its 8 units"), "{note}");
    assert_eq!(units(&shop, "A"), [3, 1, 4]);
    for (stock, expected) in [("12", [7, 1, 4]), ("5", [0, 1, 4])] {
        apply(&shop, &LIVE.replace("10", stock), "--change-stock", 0, "applied");
        assert_eq!(units(&shop, "A"), expected);
    }
    apply(&shop, &LIVE.replace("10", "4"), "--change-stock", 2, "not_possible");

    let postponed = format!("{}products.B.stock = 1\n", LIVE.replace("2026", "2097"));
    apply(&shop, &postponed, "", 0, "applied");
    shop.run("sluice product write-off B 1");
    apply(&shop, &postponed, "", 0, "unchanged");
    apply(&shop, &postponed, "--change-stock=A", 0, "applied");
    assert_eq!([units(&shop, "A"), units(&shop, "B")], [[5, 1, 4], [0, 0, 0]]);
    apply(&shop, LIVE, "", 0, "applied");

    shop.run("sluice sale close drop");
    apply(&shop, LIVE, "", 0, "unchanged");
    let longer = format!("closes = '2097-01-01T00:00Z'\n{LIVE}");
    apply(&shop, &longer, "", 2, "not_possible");
    apply(&shop, &longer, "--reopen", 0, "applied");
}

#[test]
fn only_a_prune_removes_and_what_leaves_the_sale_is_closed() {
    let shop = TestShop::start();
    let more = "products.A.tiers.1.limit = 3\nproducts.B.stock = 1\n[waiting_room]\n";
    apply(&shop, &format!("{LIVE}{more}"), "", 0, "applied");
    assert_eq!(apply(&shop, LIVE, "", 0, "unchanged")["notes"].as_array().unwrap().len(), 3);
    let pruned = apply(&shop, &format!("needs_ticket = false\n{LIVE}"), "--prune", 0, "applied");
    assert_eq!(pruned["pauses_buyers"], true);
    shop.expect("sluice reserve A --user 1", 0, "reserved");
    shop.expect("sluice reserve B --user 1", 1, "closed");
}

#[test]
fn set_aside_units_move_from_one_tier_to_another() {
    let shop = TestShop::start();
    let tier = |number: u8, until: &str| {
        format!("products.A.tiers.{number} = {{ set_aside = 10, set_aside_until = '{until}' }}\n")
    };
    apply(&shop, &format!("{LIVE}{}", tier(2, "never")), "", 0, "applied");
    let moved = format!("{LIVE}{}{}", tier(1, "never"), tier(2, "2026-01-01T00:00Z"));
    apply(&shop, &moved, "", 0, "applied");
}

#[test]
fn what_cannot_change_is_refused_before_the_first_change() {
    let shop = TestShop::start();
    let base = format!("{LIVE}products.SET.contains.A = 2\n");
    apply(&shop, &base, "", 0, "applied");
    shop.run(
        "sluice reserve SET --user 1; sluice sale put other; sluice product put THEIRS --stock 1
        sluice sale product add other THEIRS; sluice group create orders",
    );
    let before = shop.run("sluice sale export drop");
    let aside = "products.A.tiers.1 = { set_aside = 9, set_aside_until = 'never' }";
    for (file, cause) in [
        (base.replace("A = 2", "A = 3"), "has orders"),
        (base.replace("10", "'unlimited'"), "limited and an unlimited"),
        (format!("{base}products.THEIRS.stock = 1"), "is in the sale other"),
        (format!("{base}products.BOX.contains.SET = 1"), "a bundle itself"),
        (format!("{base}products.BOX.contains.SETS = 1"), "Did you mean SET?"),
        (format!("{base}{aside}"), "has only 8 free"),
        (format!("{base}groups.orders.pool = true"), "cannot become a pool"),
        (format!("{base}waiting_room.early_until = '2026-01-01T00:00Z'"), "in the future"),
    ] {
        let file = format!("limit = 9\nproducts.NEW.stock = 1\n{file}");
        let refusal = apply(&shop, &file, "", 2, "not_possible");
        assert!(refusal["message"].as_str().unwrap().contains(cause), "{refusal}");
    }
    apply(&shop, &base.replace("products.A.stock = 10", ""), "--prune", 2, "not_possible");
    assert_eq!(shop.run("sluice sale export drop"), before);
    shop.expect("sluice product show NEW", 1, "unknown_product");
}

#[test]
fn a_product_moves_only_from_a_closed_sale_and_only_on_request() {
    let shop = TestShop::start();
    apply(&shop, LIVE, "", 0, "applied");
    let next = LIVE.replace("'drop'", "'next'").replace("2026", "2097");
    apply(&shop, &next, "--move-products", 2, "not_possible");
    shop.run("sluice reserve A --user 1 --id A-1; sluice confirm A-1; sluice sale close drop");
    apply(&shop, &next, "", 2, "not_possible");
    apply(&shop, &next, "--move-products", 0, "applied");
    shop.expect("sluice reserve A --user 2", 1, "not_open");
    assert_eq!(units(&shop, "A"), [9, 0, 1]);
}

#[test]
fn an_error_names_the_line_and_the_nearest_spelling() {
    let shop = TestShop::start();
    shop.write("stock.csv", "sku,stock\nB,many\n");
    for (line, advice) in [
        ("close = 'never'", "did you mean closes?"),
        ("products.B = { stok = 1 }", "did you mean stock?"),
        ("each_product.per_user_limit = 1", "did you mean limit?"),
        ("products.B = 5", "such as { stock = 100 }"),
        ("products.B.limit = 1", "needs a stock"),
        ("products.B.stock = -1", "expected a number"),
        ("products.A.hold = 15", "such as \"15m\""),
        ("products.A.tiers.gold.early = '1h'", "from 1 to 255"),
        ("time_zone = 'Berlin'", "Europe/Berlin"),
        ("closes = '2097-01-15 20:00'", "add the shop's zone"),
        ("closes = '2025-01-15T20:00Z'", "closes before it opens"),
        ("groups.orders.kinds = ['confirmd']", "\"confirmed\""),
        ("stock_file.path = 'stock.csv'", "row 2"),
        ("products.A.stock = 2", "duplicate"),
    ] {
        let error = apply(&shop, &format!("{LIVE}{line}\n"), "", 2, "usage");
        let message = error["message"].as_str().unwrap();
        assert!(message.starts_with("drop.toml: line 4: ") && message.contains(advice), "{error}");
    }
}

#[test]
fn a_file_as_people_save_it_gives_the_same_drop() {
    let shop = TestShop::start();
    let file = format!("{LIVE}products.'Größe 42'.stock = 1\n");
    apply(&shop, &file, "", 0, "applied");
    for bytes in saved_forms(&file) {
        shop.write("saved.toml", bytes);
        shop.expect("sluice apply saved.toml --prune --dry-run", 0, "unchanged");
    }
}
