//! The console's lists of products and bans, and an operator's changes of stock and rates.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use sluice_testkit::harness::run;
use sluice_testkit::until;

use crate::accounts::new_token;
use crate::aged_shop::aged_shop;
use crate::console::{call, call_with, planned};
use crate::shop::TestShop;

/// A running drop with 5 units of each of `P-0`, `P-1` and so on.
fn shop_with(products: usize) -> TestShop {
    let shop = aged_shop(&[]);
    shop.run("sluice limits --outcome-retention 24h");
    let product = |n| (format!("P-{n}"), json!({ "stock": "5", "title": format!("Heron {n}") }));
    let products: Value = (0..products).map(product).collect();
    let form = json!({ "drop": "drop", "opens": "2026-01-01T00:00Z", "products": products });
    call(&shop, "save", &planned(&shop, &[], json!({ "form": form })));
    shop
}

/// One field of the rows on all pages of a list.
fn walk(shop: &TestShop, list: &str, text: &str, field: &str) -> Vec<String> {
    let mut names = Vec::new();
    let mut from = Value::Null;
    loop {
        let mut page = call(shop, list, &json!({ "text": text, "from": from }));
        let rows = page[list].as_array().unwrap().iter();
        names.extend(rows.map(|row| row[field].as_str().unwrap().to_owned()));
        from = page["next"].take();
        if from.is_null() {
            return names;
        }
    }
}

#[test]
fn the_pages_of_a_list_have_each_row_once() {
    let shop = shop_with(60);
    shop.run("sluice cart hold c1 P-59 --user ann; sluice ban add $(seq -f eve-%g 60)");
    let products = |text| walk(&shop, "products", text, "product");
    run(until("the busy product is first", async || products("")[0] == "P-59"));
    run(until("the index has all", async || products("p-").len() >= 60));
    let bans = walk(&shop, "bans", "", "customer");
    // The aged shop has sold one product of its own.
    let all = products("").into_iter().filter(|sku| sku != "BYGONE").collect();
    for rows in [all, products("p-"), products("heron"), bans] {
        assert_eq!((rows.len(), BTreeSet::from_iter(&rows).len()), (60, 60), "{rows:?}");
    }
    assert!(products("nothing").is_empty());
    let product = call(&shop, "stock", &json!({ "product": "P-59" }));
    assert_eq!([&product["title"], &product["state"]], ["Heron 59", "open"]);
}

#[test]
fn a_late_or_repeated_change_of_the_stock_invents_no_unit() {
    let shop = shop_with(1);
    let product = || call(&shop, "stock", &json!({ "product": "P-0" }));
    for (kind, units, free) in [("restock", "3", 7), ("count", "7", 6), ("write_off", "2", 3)] {
        let typed = json!({ "kind": kind, "number": product()["number"], "units": units });
        let edit = call(&shop, "prepare-stock", &typed)["edit"].take();
        shop.buy(&format!("{kind} P-0 --user {kind}"));
        for _ in 0..2 {
            call(&shop, "change-stock", &edit);
            assert_eq!(product()["free"], free, "{kind}");
        }
    }
    assert!(shop.read("server.log").contains("StockEdit { kind: WriteOff"));
}

#[test]
fn a_change_of_rates_creates_neither_a_drop_nor_a_waiting_room() {
    let shop = shop_with(1);
    for (edit, status) in [
        (json!({ "sale": "other", "user_rate": "5/s" }), 404),
        (json!({ "sale": "drop", "room_rate": "60/min" }), 409),
        (json!({ "sale": "drop", "sale_rate": "9/s" }), 200),
        (json!({ "sale": "drop", "sale_rate": "8/s", "user_rate": "fast" }), 400),
    ] {
        assert_eq!(call_with(&shop.node.ops, &[], "change-rates", &edit).0, status, "{edit}");
    }
    let drops = call(&shop, "rates", &json!({}))["drops"].take();
    assert_eq!(drops[0]["sale_rate"], "9/s, burst 9");
    assert!(drops[0]["room"].is_null() && drops[1].is_null());
}

#[test]
fn several_roles_read_products_and_only_an_operator_changes_them() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("accounts.toml");
    let all = "products stock orders search customer order rates bans \
        prepare-stock change-stock product-limit change-rates";
    let people = [
        ("observe", ""),
        ("buy", ""),
        ("observe,buy", "products stock orders search customer order rates"),
        ("merchandise", "products stock orders"),
        ("support", "products stock orders search customer order bans"),
        ("operate", all),
    ]
    .map(|(roles, calls)| {
        let token = new_token(&file, &format!("add my-{} --role {roles}", roles.replace(',', "-")));
        (format!("Bearer {token}"), calls)
    });
    let shop = aged_shop(&["--accounts", file.to_str().unwrap()]);
    for (token, expected) in people {
        let headers = [("Authorization", token.as_str())];
        let status = |name: &str| call_with(&shop.node.ops, &headers, name, &json!({})).0;
        let allowed: Vec<_> = all.split(' ').filter(|name| status(name) != 403).collect();
        assert_eq!(allowed.join(" "), expected);
    }
}
