//! Carts take the direct way of both ports, and keep their order in a pipeline and in a batch.

use serde_json::{Value, json};
use sluice_testkit::http_client::HttpClient;
use sluice_testkit::resp_client::{RespClient, resp_command};

use crate::redis_port::put_product;
use crate::scenarios::deals::{apply, last_hour_ms};
use crate::scenarios::shop::{PortKind, Shop};
use crate::shared_frames::{connect_http, exchange, hold, metric, request, start};

const DIRECT: &str = "sluice_port_requests_direct_total";
const BODY: &str = r#"{"user":"ada","items":[{"product":7,"quantity":1}]}"#;

#[test]
fn both_ways_give_the_same_reply() {
    let server = start("auto");
    let mut redis = RespClient::connect(server.redis_address()).unwrap();
    put_product(&mut redis, 9);
    let line = "SLUICE.CART C HOLD ada ITEM 7 1";
    redis.call(line).unwrap();
    let direct = redis.call(line).unwrap();
    // A batch with a read is forwarded.
    redis.send(&["SLUICE.CART none SHOW", line].map(resp_command).concat()).unwrap();
    redis.receive().unwrap();
    assert_eq!(redis.receive().unwrap(), direct);

    let put = |is_chunked| exchange(&mut connect_http(&server), &hold("C", "", is_chunked));
    assert_eq!(put(false), put(true));
    assert_eq!(metric(&server, DIRECT), 3);
}

#[test]
fn both_ways_give_each_payment_of_a_frame_its_own_order() {
    let server = start("auto");
    let mut redis = RespClient::connect(server.redis_address()).unwrap();
    put_product(&mut redis, 9);
    // Returns the replies to a repeat. A batch with a read is forwarded.
    let mut send_both_ways = |commands: &[String]| {
        let pipeline: Vec<u8> = commands.iter().flat_map(|it| resp_command(it)).collect();
        let [_, direct, forwarded] = [0, 0, 1].map(|reads| {
            let read = resp_command("SLUICE.CART none SHOW").repeat(reads);
            redis.send(&[read, pipeline.clone()].concat()).unwrap();
            let replies = (0..reads + commands.len()).map(|_| redis.receive().unwrap());
            replies.collect::<Vec<_>>().split_off(reads)
        });
        assert_eq!(direct, forwarded);
        direct
    };
    let request_both_ways = |start: &str, body: &Value| {
        let [direct, forwarded] = [false, true].map(|is_chunked| {
            exchange(&mut connect_http(&server), &request(start, "", &body.to_string(), is_chunked))
        });
        assert_eq!(direct, forwarded);
    };
    let hold = |cart| format!("SLUICE.CART {cart} HOLD ada ITEM 7 1");
    let held = send_both_ways(&["A", "B", "C"].map(hold));
    let references = [0, 1, 2].map(|nth| held[nth].field("reference").text());
    let items = json!([{ "product": 7, "quantity": 1 }]);
    let cart = json!({ "user": "ada", "items": items });
    request_both_ways("PUT /v1/carts/A", &cart);
    send_both_ways(&references.map(|it| format!("SLUICE.PAYMENT {it} NOTICE")));
    send_both_ways(&["SLUICE.ORDER B#1 CANCEL".to_owned()]);
    let sold = send_both_ways(&references.map(|it| format!("SLUICE.PAYMENT {it} SETTLE pi")));
    assert_eq!([0, 2].map(|nth| sold[nth].field("order").text()), ["A#1", "C#1"]);
    assert_eq!(sold[1].status(), "refund");
    let payment = json!({ "reference": references[0], "payment": "pi" });
    request_both_ways("POST /v1/payments/settle", &payment);
    // Staff's decision must pass the audit log, so it never takes the direct way.
    send_both_ways(&[format!("SLUICE.PAYMENT {} SETTLE pi ANEW 1", references[0])]);
    assert_eq!(metric(&server, DIRECT), 2 * 9 + 2);

    let calls = json!({ "calls": [
        { "call": "returnPurchase", "id": "R", "reference": references[0] },
        { "call": "settle", "reference": references[0], "payment": "pi" },
        { "call": "showCart", "cart": "A" },
    ] });
    let http = HttpClient::new(server.http_address());
    let answers = &http.send_unchecked(&format!("POST /v1/batch {calls}")).json["answers"];
    assert_eq!([&answers[1]["returned"], &answers[2]["status"]], ["1", "paid"]);
}

#[test]
fn the_commands_for_a_cart_and_for_its_orders_keep_their_order() {
    let server = start("auto");
    let mut redis = RespClient::connect(server.redis_address()).unwrap();
    put_product(&mut redis, 1);
    let steps = [
        ("SLUICE.CART B HOLD bob ITEM 7 1", "reserved"),
        ("SLUICE.CART B HOLD bob", "cancelled"),
        ("SLUICE.CART C HOLD ada ITEM 7 1", "reserved"),
        ("SLUICE.CART C HOLD ada", "cancelled"),
        ("SLUICE.CART C HOLD ada ITEM 7 1", "reserved"),
        ("SLUICE.ORDER C#2 SHOW", "reserved"),
    ];
    redis.send(&steps.map(|(command, _)| resp_command(command)).concat()).unwrap();
    for (command, status) in steps {
        assert_eq!(redis.receive().unwrap().status(), status, "{command}");
    }

    let items = json!([{ "product": 7, "quantity": 1 }]);
    let calls = json!({ "calls": [
        { "call": "cancel", "id": "C#2" },
        { "call": "holdCart", "cart": "C", "user": "ada", "items": items },
        { "call": "showCart", "cart": "C" },
    ] });
    let http = HttpClient::new(server.http_address()).with("Connection", "keep-alive");
    let held = &http.send_unchecked(&format!("POST /v1/batch {calls}")).json["answers"][2];
    assert_eq!([&held["status"], &held["order"]], ["reserved", "C#3"]);
}

#[test]
fn an_unclear_request_does_not_end_the_hold() {
    let server = start("auto");
    let http = HttpClient::new(server.http_address()).with("Connection", "keep-alive");
    http.done(r#"PUT /v1/products/7 {"stock":1}"#);
    http.expect(&format!("PUT /v1/carts/C {BODY}"), 200, "reserved");
    for (body, status, field) in [
        (json!({ "user": "ada" }), 400, "items"),
        (json!({ "user": "ada", "items": [], "revision": 2, "tag": 2 }), 409, "tag"),
    ] {
        let refused = http.expect(&format!("PUT /v1/carts/C {body}"), status, "invalid");
        assert_eq!(refused["field"], field);
    }
    assert_eq!(http.done("GET /v1/products/7")["held"], "1");
}

#[test]
fn both_ways_give_each_item_of_a_batch_its_own_drop() {
    let shop = Shop::open(PortKind::Http, &[]);
    let http = &shop.operator;
    for product in ["7", "12%22"] {
        http.done(&format!(r#"PUT /v1/products/{product} {{"stock":9,"opens_ms":0}}"#));
    }
    apply(&shop, last_hour_ms(), "slots = ['every 9h']\nusual_orders = true\nproducts.7.quota = 2");
    let item = |product, deal| json!({ "product": product, "quantity": 1, "deal": deal });
    let hold = |cart, items: &[Value]| {
        let items = json!(items);
        json!({ "call": "holdCart", "cart": cart, "user": "ada", "items": items })
    };
    let calls = json!({ "calls": [
        hold("A", &[item("7", false)]),
        hold("B", &[item("12\"", false), item("7", true)]),
        hold("C", &[item("7", true), item("7", false)]),
        hold("D", &[item("7", true)]),
    ] });
    let batch = format!("POST /v1/batch {calls}");
    let [first, direct, forwarded] = ["keep-alive", "keep-alive", "close"].map(|connection| {
        http.with("Connection", connection).send_unchecked(&batch).json["answers"].take()
    });
    assert_eq!(metric(&shop.server, DIRECT), 8);
    assert_eq!(direct.to_string(), forwarded.to_string());
    for answers in [first, direct] {
        let drops = [(0, 0), (1, 0), (1, 1), (3, 0)]
            .map(|(cart, nth)| &answers[cart]["items"][nth]["drop"]);
        assert_eq!(json!(drops), json!([null, null, "deal", "deal"]));
        assert_eq!(answers[2]["code"], "invalid");
    }

    let mut redis = RespClient::connect(shop.server.redis_address()).unwrap();
    let mistyped = redis.call("SLUICE.CART E HOLD ada ITEM 7 1 DEAL 8").unwrap();
    assert!(format!("{mistyped:?}").contains("must be products of the items"), "{mistyped:?}");
    http.expect(r#"PUT /v1/carts/E {"user":"ada","items":[],"deals":[]}"#, 400, "invalid");
}
