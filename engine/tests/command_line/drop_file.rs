//! `sluice apply` with files as people write and save them, against a real server.

use serde_json::Value;
use sluice_testkit::saved_forms::saved_forms;

use crate::shop::TestShop;

const LIVE: &str = "drop = 'drop'\nopens = '2026-01-01T00:00Z'\nproducts.A.stock = 10\n";

fn apply(shop: &TestShop, file: &str, flags: &str, exit: i32, word: &str) -> Value {
    shop.write("drop.toml", file);
    shop.expect(&format!("sluice apply drop.toml {flags}"), exit, word)
}

#[test]
fn set_aside_units_move_from_one_tier_to_another() {
    let shop = TestShop::start();
    for number in [2, 1] {
        let file = format!("{LIVE}products.A.tiers.{number}.set_aside = 10");
        apply(&shop, &file, "", 0, "applied");
        let shown = shop.expect("sluice product show A", 0, "product");
        assert_eq!([&shown["available"], &shown["for_public"]], [10, 0]);
    }
}

#[test]
fn what_cannot_change_is_refused_before_the_first_change() {
    let shop = TestShop::start();
    shop.open_drop("other", "products.THEIRS.stock = 1");
    let base = format!("{LIVE}products.SET.contains.A = 2\n");
    apply(&shop, &base, "", 0, "applied");
    shop.run("sluice cart hold C SET --user 1; sluice group create orders");
    let before = shop.run("sluice drop export drop");
    for (file, cause) in [
        (base.replace("A = 2", "A = 3"), "SET"),
        (base.replace("10", "'unlimited'"), "unlimited"),
        (format!("{base}products.THEIRS.stock = 1"), "is also in other"),
        (format!("{base}products.BOX.contains.SET = 1"), "BOX"),
        (format!("{base}products.BOX.contains.SETS = 1"), "Did you mean SET?"),
        (format!("{base}groups.orders.pool = true"), "cannot become a pool"),
    ] {
        let file = format!("limit = 9\nproducts.NEW.stock = 1\n{file}");
        let refusal = apply(&shop, &file, "", 2, "not_possible");
        assert!(refusal["message"].as_str().unwrap().contains(cause), "{refusal}");
    }
    assert_eq!(shop.run("sluice drop export drop"), before);
    shop.expect("sluice product show NEW", 1, "unknown_product");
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
