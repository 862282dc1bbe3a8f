//! The `lookup` of `limit_reached` lists the orders that have caused it.

use serde_json::json;
use sluice_client::BuyerKey;
use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;

use crate::scenarios::shop::{PortKind, Shop};

#[test]
fn the_lookup_follows_the_limit_that_is_reached() {
    let mut shop = Shop::open(PortKind::Http, &[]);
    for product in ["PAD", "SET"] {
        shop.set_up(&put_product(product, 9).with("per_user_limit", 1));
    }
    shop.set_up(&set_draws("SET", &[("PAD", 1)]));
    shop.put_drop(
        "limit = 1\nkey_limits.card.limit = 1\nproducts.42.stock = 9\nproducts.43.stock = 9",
    );
    shop.start_drop();
    let card = BuyerKey::new(b"the secret of the shop", "card", "visa").unwrap().to_string();
    let with_card = |call: Call| call.with("keys", json!([card]));
    let cart = |name, product, user| hold_cart(name, user, &[(product, 1)]);
    shop.succeeds(&with_card(cart("pair", "42", "ada")), "reserved");
    shop.succeeds(&cart("pad", "PAD", "ada"), "reserved");
    shop.succeeds(&cart("unpaid", "43", "cy"), "reserved");

    for (call, query, causes) in [
        (cart("A", "43", "ada"), "", "pad#1 pair#1"),
        (cart("A", "43", "ada"), "?limit_of=43", "pair#1"),
        (cart("A", "PAD", "ada"), "?limit_of=PAD", "pad#1"),
        (cart("A", "SET", "ada"), "?limit_of=SET", "pad#1"),
        (with_card(cart("B", "43", "bob")), "", "pair#1"),
        (cart("C", "42", "cy"), "", "unpaid#1"),
    ] {
        let refused = shop.fails(&call, "limit_reached");
        let page = shop.operator.done(&format!("GET {}{query}", &refused["lookup"]));
        let orders = page["reservations"].as_array().unwrap().iter();
        let mut ids: Vec<_> = orders.map(|it| it["id"].as_str().unwrap()).collect();
        ids.sort_unstable();
        assert_eq!(ids.join(" "), causes, "{call:?}");
    }
    shop.operator.expect("GET /v1/users/ada/reservations?limit_of=NONE", 404, "unknown_product");
}
