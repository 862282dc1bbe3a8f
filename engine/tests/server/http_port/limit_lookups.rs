//! The `lookup` of `limit_reached` lists the orders that have caused it.

use serde_json::json;
use sluice_client::BuyerKey;
use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;

use crate::scenarios::shop::{PortKind, SALE, Shop};

#[test]
fn the_lookup_follows_the_limit_that_is_reached() {
    let mut shop = Shop::open(PortKind::Http, &[]);
    for product in ["42", "43", "PAD", "SET"] {
        shop.set_up(&put_product(product, 9).with("per_user_limit", 1));
    }
    shop.set_up(&set_draws("SET", &[("PAD", 1)]));
    shop.put_sale(&json!({}), &["42", "43"]);
    shop.set_up(&set_sale_limit(SALE, 1));
    shop.set_up(&set_key_limit(SALE, "card", 1));
    shop.open_sale();
    let card = BuyerKey::new(b"the secret of the shop", "card", "visa").unwrap().to_string();
    let with_card = |call: Call| call.with("keys", json!([card]));
    shop.succeeds(&with_card(reserve("pair", "42", "ada", 1)), "reserved");
    shop.succeeds(&reserve("pad", "PAD", "ada", 1), "reserved");
    shop.succeeds(&reserve("unpaid", "43", "cy", 1), "reserved");

    for (call, cause) in [
        (reserve("A-1", "43", "ada", 1), "pair"),
        (reserve("A-2", "PAD", "ada", 1), "pad"),
        (reserve("A-3", "SET", "ada", 1), "pad"),
        (with_card(reserve("B-1", "43", "bob", 1)), "pair"),
        (with_card(confirm("unpaid")), "pair"),
        (hold_cart("C", "cy", &[("42", 1)]), "unpaid"),
    ] {
        let refused = shop.fails(&call, "limit_reached");
        let page = shop.operator.done(&format!("GET {}", &refused["lookup"]));
        let ids: Vec<_> =
            page["reservations"].as_array().unwrap().iter().map(|it| &it["id"]).collect();
        assert_eq!(ids, [cause], "{call:?}");
    }
    shop.operator.expect("GET /v1/users/ada/reservations?limit_of=NONE", 404, "unknown_product");
}
