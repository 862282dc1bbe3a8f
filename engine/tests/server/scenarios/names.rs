//! Texts as products, users, ids and notes.

use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;

use super::shop::Shop;

on_each_port! {
    each_text_comes_back_as_it_was_sent,
    names_are_exact,
    a_retired_product_keeps_its_name_until_a_request_takes_it_over,
}

/// Texts that break a careless URL, page, terminal or spreadsheet.
pub fn hostile_texts() -> Vec<String> {
    let texts =
        ["a/b?c#d", "100%2F", "..", ",..", " \"x\"\r\n\u{1b}[2J", "=1+1", "<script>👟", "007"];
    texts.map(String::from).into_iter().chain(["ü".repeat(64)]).collect()
}

fn each_text_comes_back_as_it_was_sent(shop: &mut Shop) {
    for text in &hostile_texts() {
        shop.set_up(&put_product(text, 1).with("per_user_limit", 1));
        shop.set_up(&restock(&format!("+{}", text.replace('ü', "u")), text, 1));
        shop.succeeds(&reserve(text, text, text, 1).with("note", &text[..]), "reserved");
        shop.succeeds(&confirm(text), "confirmed");
        let sold = shop.succeeds(&show(text), "confirmed");
        assert_eq!([&sold["product"], &sold["user"], &sold["note"]], [text; 3]);
        let product = shop.succeeds(&show_product(text), "done free=1");
        assert_eq!(&product["product"], text);
        assert_eq!(sold["product_number"], product["product_number"]);
    }
}

fn names_are_exact(shop: &mut Shop) {
    shop.set_up(&put_product("7", 1));
    shop.set_up(&put_product("SNK", 9).with("per_user_limit", 1));
    shop.succeeds(&reserve("2026-1", "SNK", "ada", 1).with("note", "gift"), "reserved");
    shop.succeeds(&reserve("2026-1", "SNK", "ada", 1), "reserved repeated=1");
    shop.fails(&reserve("2026-1", "SNK", "Ada", 1), "id_conflict");
    shop.fails(&reserve("2026-2", "snk", "ada", 1), "unknown_product");
    shop.fails(&reserve("2026-3", "07", "ada", 1), "unknown_product");
    shop.succeeds(&reserve("2026-4", "SNK", "007", 1), "reserved");
    shop.succeeds(&reserve("2026-5", "SNK", "7", 1), "reserved");
    shop.succeeds(&show("2026-1"), "reserved product=SNK user=ada note=gift");
    shop.succeeds(&show("2026-4"), "reserved user=007");
    shop.succeeds(&cancel("2026-5"), "cancelled");
    shop.succeeds(&resolve("2026-6"), "tombstone");
    shop.fails(&reserve("2026-7", "SNK", &"x".repeat(129), 1).malformed(), "invalid");
}

fn a_retired_product_keeps_its_name_until_a_request_takes_it_over(shop: &mut Shop) {
    shop.set_up(&put_product("SNK", 5));
    shop.succeeds(&reserve("A-1", "SNK", "ada", 5), "reserved");
    shop.succeeds(&confirm("A-1"), "confirmed");
    shop.set_up(&retire("SNK"));
    shop.fails(&put_product("SNK", 2), "retired");
    shop.set_up(&reuse_name("SNK", 2));
    shop.set_up(&reuse_name("SNK", 2));
    assert_eq!(shop.operator.done("GET /v1/products")["products"].as_array().unwrap().len(), 2);

    shop.succeeds(&reserve("A-1", "SNK", "ada", 5), "confirmed repeated=1");
    shop.succeeds(&confirm("A-1"), "confirmed repeated=1");
    shop.succeeds(&reserve("A-2", "SNK", "ada", 1), "reserved");
    shop.succeeds(&show_product("SNK"), "done stock=2 free=1 held=1 sold=0 shortfall=0");
    shop.succeeds(&confirm("A-2"), "confirmed");
    shop.succeeds(&show_product("SNK"), "done product=SNK free=1 sold=1");
}
