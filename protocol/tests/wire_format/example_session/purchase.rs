//! A part of the example session: Anna holds a cart, and the shop settles her payment. The bytes
//! were computed with Python's `struct`, `hashlib` and `zlib`, and not with this crate.

use sluice_protocol::FrameType::{self, Reply, Request};
use sluice_protocol::cart::{CartItem, CartStamp, cart_order_id};
use sluice_protocol::header::{HEADER_LEN, complete_frame};
use sluice_protocol::operation::Operation::{HoldPurchase, Settle};
use sluice_protocol::payment::SettleItem;
use sluice_protocol::request::ReserveItem;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, PROTOCOL_VERSION_MAX, ProductId, ReservationState};
use zerocopy::IntoBytes;

use super::{ANNA, HOLD_MS, NOON};

pub(super) fn example_frames() -> Vec<(&'static str, Vec<u8>)> {
    let at = |index| LedgerPosition { index, time_ms: NOON + 200_000 + index };
    let cart = cart_order_id("cart-7", 1).id();
    let line = ReserveItem::new(cart, ProductId(44), ANNA, 1);
    let hold = CartItem::new(line, 1, CartStamp::Revision(1), 0);
    let mut retry = hold;
    retry.reserve.attempt = 1;
    let deadline_ms = at(200).time_ms + u64::from(HOLD_MS);
    let held = Answer::reserved(at(200), 40, deadline_ms).of_cart(1, 1, 1);
    let repeated =
        Answer::already(at(201), ReservationState::Held, 40, deadline_ms).of_cart(1, 1, 1);
    let settle = SettleItem::new(held.reference_in(cart).expect("the example is valid"), false);
    let sold = Answer::confirmed(at(202), 41);
    let none = TextFields::NONE;
    let name = TextFields { id: b"cart-7#1", ..none };
    let payment = TextFields { note: b"pay_1", ..none };
    vec![
        ("hold", frame(Request(HoldPurchase), 2000, 90, hold.as_bytes(), name)),
        ("hold-reply", frame(Reply(HoldPurchase), 0, 90, held.as_bytes(), none)),
        ("hold-again", frame(Request(HoldPurchase), 0, 91, retry.as_bytes(), name)),
        ("hold-again-reply", frame(Reply(HoldPurchase), 0, 91, repeated.as_bytes(), none)),
        ("settle", frame(Request(Settle), 0, 92, settle.as_bytes(), payment)),
        ("settle-reply", frame(Reply(Settle), 0, 92, sold.as_bytes(), name)),
    ]
}

/// A frame with one item or row.
fn frame(
    kind: FrameType,
    budget_ms: u32,
    correlation: u64,
    item: &[u8],
    texts: TextFields<'_>,
) -> Vec<u8> {
    let mut frame = [&[0; HEADER_LEN], item].concat();
    if !texts.is_empty() {
        texts.encode(&mut frame);
    }
    complete_frame(&mut frame, kind, PROTOCOL_VERSION_MAX, 1, budget_ms, correlation);
    frame
}

pub(super) const GOLDEN: &[(&str, &str)] = &[
    (
        "hold",
        "534c43314d00000008070100d00700005a00000000000000000000009bdb60bc0c3340af870318a800872ac7\
         b2c009bb2c000000000000000700000000000000010000000000000001000000000000000000000001000000\
         00000000000000000000080000636172742d372331",
    ),
    (
        "hold-reply",
        "534c43313000000088070100000000005a000000000000000000000070c6330e0101400001000100c8000000\
         0000000008bc7dcaa10100002800000000000000a8778bcaa10100000100000000000000",
    ),
    (
        "hold-again",
        "534c43314d00000008070100000000005b00000000000000000000009626d4cb0c3340af870318a800872ac7\
         b2c009bb2c000000000000000700000000000000010000000100000001000000000000000000000001000000\
         00000000000000000000080000636172742d372331",
    ),
    (
        "hold-again-reply",
        "534c43313000000088070100000000005b0000000000000000000000626cb96c0501400001000100c9000000\
         0000000009bc7dcaa10100002800000000000000a8778bcaa10100000100000000000000",
    ),
    (
        "settle",
        "534c43312a0000000b070100000000005c000000000000000000000098c4a9600c3340af870318a800872ac7\
         b2c009bb2800000000000000010001000000000000000005007061795f31",
    ),
    (
        "settle-reply",
        "534c43313d0000008b070100000000005c00000000000000000000005f85ab360202000000000000ca000000\
         000000000abc7dcaa10100002900000000000000000000000000000000000000000000000000080000636172\
         742d372331",
    ),
];
