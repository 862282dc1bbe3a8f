//! Texts as products, users, carts, ids and notes.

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

/// As much of a text as the name of a cart can have.
pub fn cart_name(text: &str) -> &str {
    &text[..text.floor_char_boundary(122)]
}

fn each_text_comes_back_as_it_was_sent(shop: &mut Shop) {
    for text in &hostile_texts() {
        shop.set_up(&put_product(text, 1).with("per_user_limit", 1));
        shop.set_up(&restock(&format!("+{}", text.replace('ü', "u")), text, 1));
        let cart = cart_name(text);
        let reference =
            shop.reference_of(&hold_cart(cart, text, &[(text, 1)]).with("note", &**text));
        let order = format!("{cart}#1");
        assert_eq!(shop.succeeds(&settle(&reference, text), "sold")["order"], order);
        let sold = shop.succeeds(&show_order(&order), "confirmed");
        assert_eq!([&sold["user"], &sold["note"], &sold["payment"]], [text; 3]);
        assert_eq!(sold.list("items")[0]["product"], *text);
        assert_eq!(&shop.succeeds(&show_product(text), "done free=1")["product"], text);
    }
}

fn names_are_exact(shop: &mut Shop) {
    shop.set_up(&put_product("7", 1));
    shop.set_up(&put_product("SNK", 9).with("per_user_limit", 1));
    let cart = |name, user, product| hold_cart(name, user, &[(product, 1)]);
    shop.succeeds(&cart("a", "ada", "SNK"), "reserved");
    shop.succeeds(&cart("a", "ada", "SNK"), "reserved repeated=1");
    shop.fails(&cart("A", "ada", "SNK"), "limit_reached");
    shop.succeeds(&cart("A", "Ada", "SNK"), "reserved order=A#1 repeated=0");
    shop.fails(&cart("B", "ada", "snk"), "unknown_product");
    shop.fails(&cart("B", "ada", "07"), "unknown_product");
    shop.succeeds(&cart("B", "007", "SNK"), "reserved");
    shop.succeeds(&cart("C", "7", "SNK"), "reserved");
    shop.succeeds(&show_cart("a"), "reserved user=ada");
    shop.succeeds(&show_cart("B"), "reserved user=007");
    shop.fails(&hold_cart("D", &"x".repeat(129), &[("SNK", 1)]).malformed(), "invalid");
}

fn a_retired_product_keeps_its_name_until_a_request_takes_it_over(shop: &mut Shop) {
    shop.set_up(&put_product("SNK", 5));
    let old = shop.buy("A", "ada", &[("SNK", 5)]);
    shop.set_up(&retire("SNK"));
    shop.fails(&put_product("SNK", 2), "retired");
    shop.set_up(&reuse_name("SNK", 2));
    shop.set_up(&reuse_name("SNK", 2));
    assert_eq!(shop.operator.done("GET /v1/products")["products"].as_array().unwrap().len(), 2);

    shop.fails(&hold_cart("A", "ada", &[("SNK", 5)]), "paid");
    shop.succeeds(&settle(&old, "pi"), "sold repeated=1");
    let new = shop.hold("B", "ada", &[("SNK", 1)]);
    shop.succeeds(&show_product("SNK"), "done stock=2 free=1 held=1 sold=0 shortfall=0");
    shop.succeeds(&settle(&new, "pi"), "sold");
    shop.succeeds(&show_product("SNK"), "done product=SNK free=1 sold=1");
}
