//! A shop says which stock a product has in all.

use serde_json::json;
use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;

use super::shop::Shop;

on_each_port! {
    a_late_copy_cannot_undo_a_newer_stock,
    only_free_units_are_written_off,
    the_rules_of_a_restock_apply,
}

fn a_late_copy_cannot_undo_a_newer_stock(shop: &mut Shop) {
    shop.set_up(&put_product("SNK", 5));
    shop.succeeds(&set_stock("S-1", "SNK", 5), "done sequence=0 stock=5 repeated=0");
    shop.succeeds(&set_stock("S-2", "SNK", 9), "done stock=9 repeated=0");
    let stored = shop.operator.done("GET /v1/reservations/S-2");
    assert_eq!(json!([stored["quantity"], stored["user"]]), json!([4, "0"]));
    shop.succeeds(&set_stock("S-3", "SNK", 2), "done stock=2");
    shop.succeeds(&set_stock("S-1", "SNK", 5), "done stock=2 repeated=1");
    shop.succeeds(&set_stock("S-2", "SNK", 9), "done stock=2 repeated=1");
    shop.fails(&set_stock("S-2", "SNK", 2), "id_conflict");
    shop.fails(&restock("S-2", "SNK", 4), "id_conflict");
    shop.fails(&hold_cart("A", "ada", &[("SNK", 3)]), "insufficient free=2");
    shop.hold("A", "ada", &[("SNK", 2)]);
}

fn only_free_units_are_written_off(shop: &mut Shop) {
    shop.set_up(&put_product("SNK", 5));
    shop.hold("A", "ada", &[("SNK", 3)]);
    shop.fails(&set_stock("S-1", "SNK", 0), "insufficient stock=3");
    shop.succeeds(&cancel("A#1"), "cancelled");
    shop.fails(&set_stock("S-1", "SNK", 0), "insufficient stock=3");
    shop.succeeds(&set_stock("S-2", "SNK", 0), "done stock=0");
}

fn the_rules_of_a_restock_apply(shop: &mut Shop) {
    shop.fails(&set_stock("S-1", "SNK", 5), "unknown_product");
    shop.set_up(&put_product("SNK", 3));
    shop.hold("A", "ada", &[("SNK", 3)]);
    shop.succeeds(&count("W-1", "SNK", 1), "done shortfall=2");
    shop.set_up(&set_stock("S-2", "SNK", 5));
    shop.succeeds(&show_product("SNK"), "done stock=5 free=2 shortfall=0");
    shop.fails(&set_stock("S-3", "SNK", 1 << 40), "invalid");
    shop.set_up(&seal("SNK"));
    shop.fails(&set_stock("S-3", "SNK", 6), "sealed");
    shop.succeeds(&set_stock("S-4", "SNK", 4), "done stock=4");
}
