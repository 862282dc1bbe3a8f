//! A shop's frame gets the answers that each other form of its calls gets.

use std::collections::BTreeSet;

use fastrand::Rng;
use serde_json::{Value, json};
use sluice_testkit::ports::call::{Call, announce_payment, hold_cart, put_product, settle};
use sluice_testkit::ports::{FramePort, Port, Reply, ShortCallPort};
use sluice_testkit::shop_frame::ShopFrame;

use crate::scenarios::shop::{PortKind, QUICK_ROOM, Shop, apply_drop, opens_at};
use crate::shared_frames::metric;

const PRODUCTS: [&str; 7] = ["AIR", "AIR", "dünk 7", "7", "SOCKS", "LATER", "ROOM"];

const REFUSAL_FIELDS: [&str; 12] = [
    "failed_items",
    "product",
    "free",
    "held",
    "limit",
    "drop",
    "room",
    "fault",
    "opens_ms",
    "revision",
    "order",
    "message",
];

fn open_shop(kind: PortKind) -> Shop {
    let mut shop = Shop::open(kind, &[]);
    shop.set_up(&put_product("SOCKS", 400));
    let open = opens_at(1_700_000_000_000);
    let products = "products.AIR.stock = 25\nproducts.'dünk 7'.stock = 4\nproducts.7.stock = 90";
    apply_drop(&shop.operator, "air", &format!("{open}\nlimit = 4\n{products}"));
    let later = opens_at(4_000_000_000_000);
    apply_drop(&shop.operator, "later", &format!("{later}\nproducts.LATER.stock = 9"));
    apply_drop(&shop.operator, "room", &format!("{open}\n{QUICK_ROOM}\nproducts.ROOM.stock = 9"));
    shop
}

fn frame_port(shop: &Shop, is_direct: bool) -> FramePort {
    FramePort { address: shop.server.http_address(), is_direct }
}

/// A hold, a release or a payment. `references` are those of all holds so far.
fn generate_call(rng: &mut Rng, step: u32, references: &[String]) -> Call {
    if !references.is_empty() && rng.u8(..4) == 0 {
        let reference = &references[rng.usize(..references.len())];
        return match rng.u8(..4) {
            0 => announce_payment(reference).with("slow", rng.bool()),
            payment => settle(reference, &format!("pi-{}", payment / 3)),
        };
    }
    let buyer = rng.u8(..40);
    let item = |rng: &mut Rng| (rng.choice(PRODUCTS).unwrap(), rng.u32(1..=3));
    let mut items: Vec<_> =
        (0..rng.choice([0, 1, 1, 1, 2, 3]).unwrap()).map(|_| item(rng)).collect();
    if rng.u8(..30) == 0 {
        items.push(("unknown", 1));
    }
    let hold = hold_cart(&format!("cart {buyer}"), &format!("kim-{}@ü.example", buyer / 2), &items);
    // A frame has no hold without a tag or a revision.
    let hold = hold.with("revision", step.saturating_sub(rng.choice([0, 0, 0, 90]).unwrap()) + 1);
    match rng.u8(..8) {
        0 => hold.with("note", "gift"),
        1 => hold.with("ticket", "junk=1"),
        2 => hold.with("keys", json!([format!("card:0000000a-{:016x}", buyer % 7)])),
        _ => hold,
    }
}

/// What each form says. Deadlines differ between two servers.
fn essence(reply: &Reply) -> Value {
    let names: &[&str] = if reply.is_success { &["order"] } else { &REFUSAL_FIELDS };
    let fields = names.iter().map(|name| (*name, without_times(reply.get(name).unwrap_or(""))));
    json!([reply.status, reply.is_success, Value::from_iter(fields)])
}

fn without_times(text: &str) -> String {
    let words = text.split_inclusive(|character: char| !character.is_ascii_digit());
    words.filter(|word| !(word.starts_with('1') && word.len() > 12)).collect()
}

fn run_history(port: &mut dyn Port, seed: u64) -> Vec<(Call, Value)> {
    let mut rng = Rng::with_seed(seed);
    let mut references = Vec::new();
    let step = |step| {
        let call = generate_call(&mut rng, step, &references);
        let reply = port.send(&call);
        if reply.status == "reserved" && call.is_hold() {
            references.push(reply["reference"].to_owned());
        }
        (call, essence(&reply))
    };
    (0..300).map(step).collect()
}

#[test]
fn generated_carts_get_the_same_answers_in_each_form() {
    let mut statuses = BTreeSet::new();
    for seed in 0..2 {
        let json = run_history(&mut open_shop(PortKind::Http), seed);
        let compare = |form: &str, port: &mut dyn Port| {
            for ((call, found), (_, expected)) in run_history(port, seed).iter().zip(&json) {
                assert_eq!(found, expected, "{form}, seed {seed}: {call:?}");
            }
        };
        compare("native", &mut open_shop(PortKind::Native));
        compare("Redis", &mut open_shop(PortKind::Redis));
        let shop = open_shop(PortKind::Http);
        compare("short call", &mut ShortCallPort(shop.operator.clone()));
        for is_direct in [true, false] {
            let shop = open_shop(PortKind::Http);
            compare(&format!("frame, direct: {is_direct}"), &mut frame_port(&shop, is_direct));
            assert_eq!(metric(&shop.server, "sluice_port_requests_direct_total") > 200, is_direct);
        }
        statuses.extend(json.iter().map(|(_, answer)| answer[0].as_str().unwrap().to_owned()));
    }
    let usual = ["reserved", "cancelled", "insufficient", "limit_reached", "sold", "refund"];
    assert!(usual.iter().all(|status| statuses.contains(*status)), "{statuses:?}");
    assert!(statuses.len() >= 10, "{statuses:?}");
}

#[test]
fn a_further_refusal_takes_one_byte_and_a_held_cart_keeps_its_units() {
    let mut shop = open_shop(PortKind::Http);
    shop.hold("winner", "ada", &[("dünk 7", 4)]);
    let port = frame_port(&shop, true);
    let crowd = |count| {
        let mut frame = ShopFrame::default();
        (0..count).for_each(|nth| frame.hold(&format!("c{nth}"), "kim", &[("dünk 7", 1)], &[]));
        frame
    };
    let [one, many] = [1, 200].map(|count| port.post(&crowd(count).bytes).1.len());
    assert_eq!(many, one + 199);

    let mut frame = crowd(255);
    frame.hold("winner", "ada", &[("dünk 7", 4)], &[]);
    let answers = port.answers(&frame);
    assert_eq!([&answers[254]["code"], &answers[255]["status"]], ["insufficient", "reserved"]);
}

#[test]
fn an_invalid_call_fails_alone_and_a_broken_frame_changes_nothing() {
    let shop = open_shop(PortKind::Http);
    for port in [frame_port(&shop, true), frame_port(&shop, false)] {
        let socks = [("SOCKS", 1)];
        let mut frame = ShopFrame::default();
        frame.hold("lost", "ada", &socks, &[]);
        let cut = frame.bytes.len() + 1;
        frame.hold("", "ada", &socks, &[]);
        assert_eq!(port.post(&frame.bytes[..cut]).0, 400);
        assert_eq!(port.post(&frame.bytes[..cut - 1].repeat(257)).0, 400);
        assert_eq!(port.post(&[]).0, 400);

        let mut frame = ShopFrame::default();
        frame.hold("", "ada", &socks, &[]);
        frame.hold("kept", "ada", &socks, &[]);
        frame.hold("a", "ada", &socks, &[("colour", "red")]);
        frame.hold("b", "ada", &socks, &[("note", "x"), ("note", "y")]);
        frame.settle("junk", "pi", &[]);
        frame.hold("c", "~", &socks, &[]);
        *frame.bytes.iter_mut().rfind(|byte| **byte == b'~').unwrap() = 0xff;
        let answers = port.answers(&frame);
        let fields: Value = answers.iter().map(|answer| answer["field"].clone()).collect();
        assert_eq!(fields, json!(["cart", null, "colour", "note", "reference", "text"]));
        assert_eq!(shop.operator.done("GET /v1/products/SOCKS")["held"], "1");
    }
}
