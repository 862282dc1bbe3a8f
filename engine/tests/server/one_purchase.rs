//! Each cart is one purchase. The HTTP port and the Redis port refuse a hold that asks for other
//! rules, and show none of its fields.

use serde_json::{Value, json};
use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;
use sluice_testkit::resp_client::RespClient;

use crate::scenarios::shop::{PortKind, Shop};
use crate::shared_frames::{connect_http, exchange, request};

const HIDDEN_FIELDS: [&str; 3] = ["one_purchase", "sent_us", "last"];

fn older_fields() -> [(&'static str, Value); 3] {
    [("one_purchase", json!(false)), ("sent_us", json!("1799920860000000")), ("last", json!("C#1"))]
}

fn open_with_shoes(port: PortKind) -> Shop {
    let mut shop = Shop::open(port, &[]);
    shop.set_up(&put_product("SHOE", 9));
    shop
}

#[test]
fn a_hold_is_a_purchase_whether_or_not_it_says_so() {
    for port in [PortKind::Http, PortKind::Redis] {
        let mut shop = open_with_shoes(port);
        let plain = hold_cart("C", "ada", &[("SHOE", 1)]);
        let saying_so = plain.with("one_purchase", true);
        let reference = shop.reference_of(&plain);
        shop.succeeds(&saying_so, &format!("reserved repeated=1 reference={reference}"));
        shop.succeeds(&settle(&reference, "pi"), "sold order=C#1");
        for hold in [plain, saying_so] {
            shop.fails(&hold, "paid");
        }
    }
}

#[test]
fn a_hold_for_an_older_cart_names_the_upgrade_step_and_changes_nothing() {
    for port in [PortKind::Http, PortKind::Redis] {
        let mut shop = open_with_shoes(port);
        shop.hold("C", "ada", &[("SHOE", 1)]);
        for (field, value) in older_fields() {
            for items in [&[][..], &[("SHOE", 2)]] {
                let hold = hold_cart("C", "ada", items).with(field, value.clone());
                let refused = shop.fails(&hold.malformed(), "invalid");
                let detail = &refused["detail"];
                assert!(detail.contains(field) && detail.contains("move to Shop"), "{refused:?}");
                assert_eq!(refused.get("field"), (port == PortKind::Http).then_some(field));
            }
        }
        shop.succeeds(&show_product("SHOE"), "done held=1");
    }
}

#[test]
fn a_batch_refuses_only_its_holds_for_older_carts() {
    let shop = open_with_shoes(PortKind::Http);
    let hold = |(field, value): (&str, Value)| {
        let items = json!([{ "product": "SHOE", "quantity": 1 }]);
        json!({ "call": "holdCart", "cart": "C", "user": "ada", "items": items, field: value })
    };
    let fields = older_fields().into_iter().chain([("one_purchase", json!(true))]);
    let body = json!({ "calls": Value::from_iter(fields.map(hold)) }).to_string();
    for is_chunked in [false, true] {
        let batch = request("POST /v1/batch", "", &body, is_chunked);
        let response = exchange(&mut connect_http(&shop.server), &batch);
        let document: Value = response[response.find('{').unwrap()..].parse().unwrap();
        let answers = &document["answers"];
        assert_eq!([0, 1, 2].map(|nth| &answers[nth]["field"]), HIDDEN_FIELDS, "{answers}");
        assert!(answers[3]["reference"].is_string(), "{answers}");
    }
}

#[test]
fn no_description_and_no_error_shows_the_fields_of_older_carts() {
    let shop = open_with_shoes(PortKind::Http);
    let openapi = shop.operator.send_unchecked("GET /openapi.json").json;
    let hold = &openapi["paths"]["/v1/carts/{cart}"]["put"]["requestBody"];
    let unknown = r#"PUT /v1/carts/C {"user":"ada","items":[],"colour":1}"#;
    let mut redis = RespClient::connect(shop.server.redis_address()).unwrap();
    let lists = [
        hold.to_string(),
        shop.operator.expect(unknown, 400, "invalid").to_string(),
        format!("{:?}", redis.call("SLUICE.CART C HOLD").unwrap()).to_lowercase(),
    ];
    for list in lists {
        let words: Vec<_> = list.split(|it: char| !it.is_alphanumeric() && it != '_').collect();
        assert!(words.contains(&"revision"), "{list}");
        assert!(!HIDDEN_FIELDS.iter().any(|field| words.contains(field)), "{list}");
    }
    // A consumer group has a field `last`.
    let whole = openapi.to_string();
    assert!(!whole.contains("one_purchase") && !whole.contains("sent_us"));
}
