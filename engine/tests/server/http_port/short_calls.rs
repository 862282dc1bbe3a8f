//! Holds and settles as arrays. The reference is the long call in a chunked batch, whose answer an
//! adapter thread formats anew each time.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use sluice_testkit::TestServer;
use sluice_testkit::resp_client::{RespClient, resp_command};

use super::batch::{TRACE, answers_to, statuses};
use super::start;
use crate::scenarios::deals::{apply, last_hour_ms};
use crate::scenarios::shop::{HOUR_MS, PortKind, Shop, now_ms};
use crate::scenarios::waiting_carts::create_raffle;

const PRODUCTS: [&str; 6] = ["deal", "7", "ä\"", "gone", "away", "8"];

fn send(server: &TestServer, calls: &[Value], is_chunked: bool) -> Vec<Value> {
    answers_to(server, "", &calls.iter().map(Value::to_string).collect::<Vec<_>>(), is_chunked)
}

fn open_shop() -> Shop {
    let shop = Shop::open(PortKind::Http, &[]);
    let paths = ["deal", "7", "%C3%A4%22", "gone", "away", "8"];
    for (path, stock) in paths.into_iter().zip([500, 500, 9, 0, 0, 0]) {
        let put = format!(r#"PUT /v1/products/{path} {{"stock":{stock},"opens_ms":0}}"#);
        shop.operator.done(&put);
    }
    let drop = "slots = ['every 9h']\nusual_orders = true\nproducts.deal = {quota = 9, limit = 1}";
    apply(&shop, last_hour_ms(), drop);
    shop
}

/// The same hold as a short call and as a long one.
fn random_hold(random: &mut fastrand::Rng) -> (Value, Value) {
    let cart = format!("{}{}", ["cart", "\\"][random.usize(..2)], random.u64(..));
    let mut products = PRODUCTS;
    random.shuffle(&mut products);
    let mut pairs = Vec::new();
    let mut items = Vec::new();
    let mut deals: Vec<&str> = Vec::new();
    for product in &products[..random.usize(1..3)] {
        let quantity = random.u8(1..3);
        let deal = random.u8(..8) < if *product == "deal" { 7 } else { 1 };
        pairs.extend([json!(product), json!(quantity)]);
        items.push(json!({ "product": product, "quantity": quantity, "deal": deal }));
        deals.extend(deal.then_some(*product));
    }
    let mut options = json!({ "deals": deals });
    let mut long = json!({ "call": "holdCart", "cart": cart, "user": cart, "items": items });
    let keys = json!(["card:00000001-0000000000000002"]);
    for (name, value) in [("note", json!("gift")), ("revision", json!(3)), ("keys", keys)] {
        if random.bool() {
            options[name] = value.clone();
            long[name] = value;
        }
    }
    (json!(["hold", cart, cart, pairs, options]), long)
}

fn short_form(mut long: Value) -> Value {
    let time = |text: &Value| text.as_str().map_or(0, |it| it.parse::<u64>().unwrap());
    let deal =
        |item: &Value| Some(json!([item.get("drop")?, time(&item["slot_ms"]), item["trial"]]));
    match long["status"].as_str() {
        Some("reserved") => {
            assert_eq!(long["repeated"], true, "the short call has made the same hold");
            let deals: Vec<_> = long["items"].as_array().unwrap().iter().map(deal).collect();
            json!(["held", long["reference"], long["order"], time(&long["deadline_ms"]), deals])
        }
        Some("sold") => json!(["sold", long["order"], long["repeated"], long["message"]]),
        _ => {
            long.as_object_mut().unwrap().remove("lookup");
            long
        }
    }
}

/// Makes the short calls, and then compares the answers to repeats in both forms.
fn compare(server: &TestServer, calls: Vec<(Value, Value)>) -> Vec<Value> {
    // An index also counts the calls that are invalid.
    let (short, long): (Vec<_>, Vec<_>) = [(json!(7), json!(7))].into_iter().chain(calls).unzip();
    send(server, &short, false);
    let expected = send(server, &long, true);
    assert_eq!(send(server, &long, false), expected);
    let answers = send(server, &short, false);
    for (nth, expected) in expected.into_iter().enumerate() {
        let answer = answers[nth].as_u64().map_or(&answers[nth], |at| &answers[..nth][at as usize]);
        assert_eq!(*answer, short_form(expected), "{}", short[nth]);
    }
    answers
}

#[test]
fn short_calls_and_shared_texts_say_what_long_calls_say() {
    let shop = open_shop();
    let mut random = fastrand::Rng::with_seed(1);
    let mut seen = BTreeSet::new();
    for _ in 0..6 {
        let holds = compare(&shop.server, (0..50).map(|_| random_hold(&mut random)).collect());
        let settles = holds.iter().filter(|it| it.is_array()).take(4).flat_map(|held| {
            ["first", "second"].map(|payment| {
                let long = json!({ "call": "settle", "reference": held[1], "payment": payment });
                (json!(["settle", held[1], payment]), long)
            })
        });
        for answer in compare(&shop.server, settles.collect()).iter().chain(&holds) {
            let kind = answer[0].as_str().or(answer["code"].as_str());
            seen.insert(kind.unwrap_or("index").to_owned());
        }
    }
    let seen = Vec::from_iter(seen).join(" ");
    assert_eq!(seen, "closed held index insufficient invalid limit_reached refund sold");
}

#[test]
fn a_short_call_enters_a_raffle_as_a_long_one_does() {
    let mut shop = Shop::open(PortKind::Http, &[]);
    create_raffle(&mut shop, now_ms() + HOUR_MS, None);
    let entry = |cart: &str, user: &str| {
        let long = json!({
            "call": "holdCart", "cart": cart, "user": user, "wait": true,
            "items": [{ "product": "SHOE", "quantity": 1 }],
        });
        (json!(["hold", cart, user, ["SHOE", 1], { "wait": true }]), long)
    };
    let entered = compare(&shop.server, vec![entry("a", "ada"), entry("b", "bob")]);
    assert_eq!([&entered[1]["status"], &entered[2]["status"]], ["waiting"; 2]);
    let refused = compare(&shop.server, vec![entry("c", "ada"), entry("d", "di")]);
    assert_eq!([&refused[1]["code"], &refused[2]["code"]], ["already_waiting", "list_full"]);
}

#[test]
fn the_redis_port_gives_each_refused_cart_its_own_text() {
    let shop = open_shop();
    let mut redis = RespClient::connect(shop.server.redis_address()).unwrap();
    for items in ["gone 1", "away 1", "7 1 ITEM gone 1", "deal 501"].repeat(2) {
        for options in ["", " JSON"] {
            let hold = format!("SLUICE.CART C HOLD ada ITEM {items}{options}");
            let direct = redis.call(&hold).unwrap();
            assert!(format!("{direct:?}").contains("insufficient"), "{direct:?}");
            // A batch with a read is forwarded.
            redis.send(&["SLUICE.CART none SHOW", &hold].map(resp_command).concat()).unwrap();
            redis.receive().unwrap();
            assert_eq!(redis.receive().unwrap(), direct, "{hold}");
        }
    }
}

#[test]
fn a_bad_short_call_names_its_field_and_leaves_the_hold() {
    let (server, http) = start();
    http.done(r#"PUT /v1/groups/orders {"kinds":["reserved"]}"#);
    http.done(r#"PUT /v1/products/7 {"stock":"9"}"#);
    let options = json!({ "traceparent": TRACE, "ticket": "", "note_base64": "aGk=" });
    let held = send(&server, &[json!(["hold", "c", "ada", [7, 1], options])], false);
    let reference = &held[0][1];
    let calls = [
        ("[]", "invalid:call"),
        (r#"["hold","c","ada"]"#, "invalid:call"),
        (r#"["hold","","ada",[]]"#, "invalid:cart"),
        (r#"["hold","c",[],[]]"#, "invalid:user"),
        (r#"["hold","c","ada",null]"#, "invalid:items"),
        (r#"["hold","c","ada",[7]]"#, "invalid:items"),
        (&json!(["hold", "c", "ada", vec![7; 202]]).to_string(), "invalid:items"),
        (r#"["hold","c","ada",[7,-1]]"#, "invalid:quantity"),
        (r#"["hold","c","ada",[7,2],{"deals":[8]}]"#, "invalid:deals"),
        (r#"["hold","c","ada",[],{"hold_ms":0}]"#, "invalid:hold_ms"),
        (r#"["hold","c","ada",[],{"colour":false}]"#, "invalid:colour"),
        (r#"["hold","c","ada",[],{},{}]"#, "invalid:options"),
        (r#"["hold","c","ada",[],{"note":"a","note":"b"}]"#, "invalid"),
        (r#"["hold","c","\ud800",[]]"#, "invalid"),
        (r#"["settle","r","pi"]"#, "invalid:reference"),
        (&json!(["settle", reference, "pi", { "keys": ["4242"] }]).to_string(), "invalid:keys"),
        (&json!(["settle", reference, "pi", { "anew": true }]).to_string(), "invalid:anew"),
        (r#"{"call":"showCart","cart":"c"}"#, "reserved"),
        (r#" [ "hold", "c", "ada", [] ] "#, "cancelled"),
    ]
    .map(|(call, expected)| (call.to_owned(), expected));
    let (calls, expected): (Vec<_>, Vec<_>) = calls.into_iter().unzip();
    assert_eq!(statuses(&answers_to(&server, "", &calls, false)), expected.join(" "));
    let event = &http.done("POST /v1/groups/orders/members/1/poll?limit=1")["events"][0];
    assert_eq!([&event["traceparent"], &event["note"]], [TRACE, "hi"]);
}
