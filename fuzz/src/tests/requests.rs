//! The reference must know each request, with its flags and its texts. A fuzzer needs long to find
//! a single wrong bit.

use sluice_protocol::FrameType::{self, Request};
use sluice_protocol::cart::{CartItem, CartStamp, TicketCartItem, cart_order_id};
use sluice_protocol::header::{HEADER_LEN, complete_frame};
use sluice_protocol::operation::Operation;
use sluice_protocol::payment::{PayingItem, PaymentText, Reference, SettleItem};
use sluice_protocol::request::ReserveItem;
use sluice_protocol::text::{BuyerKey, TextFields, TraceParent};
use sluice_protocol::ticket::Ticket;
use zerocopy::IntoBytes;

use super::variant;
use crate::reference::{self, ClientMessage};
use crate::{frame, session};

const VERSION: u8 = *reference::VERSIONS.end();

/// A frame with one item, unless it has no items.
fn encode(kind: FrameType, item: &[u8], texts: TextFields<'_>) -> Vec<u8> {
    let mut frame = [&[0; HEADER_LEN], item].concat();
    if !texts.is_empty() {
        texts.encode(&mut frame);
    }
    let version = if kind == FrameType::Hello { 0 } else { VERSION };
    complete_frame(&mut frame, kind, version, kind.item_len().is_some().into(), 0, 1);
    frame
}

fn card() -> [BuyerKey; 1] {
    ["card:5f0c2a91-83d1e07b64aa19c2".parse().unwrap()]
}

/// A hello, a hold without and one with a ticket, a notice and a settle.
pub(super) fn purchase_frames() -> Vec<Vec<u8>> {
    let order = cart_order_id("cart", 1);
    let line = ReserveItem::new(order.id(), 0.into(), 7.into(), 2);
    let hold = CartItem::new(line, 1, CartStamp::Tagged { attempt: 1, tag: 2 }, 0).with_deal(true);
    let with_ticket = TicketCartItem::new(hold, Ticket::from_bytes([1; 112]));
    let reference = Reference::new(order.id(), 5, 1, 1);
    let of_payment = TextFields { note: b"payment", keys: &card(), ..TextFields::NONE };
    let of_cart = TextFields { product: b"sku", id: b"cart#1", ..of_payment };
    let notice = PayingItem::new(reference, true);
    vec![
        encode(FrameType::Hello, &[1, VERSION, 0, 0, 0, 0, 0, 0], TextFields::NONE),
        encode(Request(Operation::HoldPurchase), hold.as_bytes(), of_cart),
        encode(Request(Operation::HoldPurchaseWithTicket), with_ticket.as_bytes(), of_cart),
        encode(Request(Operation::AnnouncePayment), notice.as_bytes(), TextFields::NONE),
        encode(
            Request(Operation::Settle),
            SettleItem::new(reference, false).as_bytes(),
            of_payment,
        ),
    ]
}

/// The input of the target `session` whose only piece is these bytes.
pub(super) fn plan_with_bytes(stream: &[u8]) -> Vec<u8> {
    // Each element of a list follows an odd byte.
    let bytes = Vec::from_iter(stream.iter().flat_map(|byte| [1, *byte]));
    [&[0, 1], &variant(6, 9)[..], &bytes].concat()
}

#[test]
fn a_session_and_the_reference_accept_a_purchase() {
    let stream = purchase_frames().concat();
    let messages = reference::parse_stream(&stream);
    let is_request = |it: &&(usize, ClientMessage)| matches!(it.1, ClientMessage::Request { .. });
    assert_eq!(messages.iter().filter(is_request).count(), 4, "{messages:?}");
    assert_eq!(session::run_input(&plan_with_bytes(&stream)), messages);
}

#[test]
fn the_reference_and_the_parser_agree_about_each_bit_of_each_item() {
    for &operation in Operation::ALL {
        let item_len = operation.declaration().item_len;
        // Larger items have long fields without rules.
        for bit in 0..8 * item_len.min(256) {
            let mut item = vec![0; item_len];
            item[bit / 8] = 1 << (bit % 8);
            frame::target(
                &[&[0], &encode(Request(operation), &item, TextFields::NONE)[..]].concat(),
            );
        }
    }
}

#[test]
fn the_reference_and_the_parser_agree_about_each_text_of_each_request_and_reply() {
    const NONE: TextFields<'_> = TextFields::NONE;
    let reference = Reference::new(1.into(), 5, 1, 1);
    let payment = PaymentText { reference, id: b"payment" }.to_text();
    let all = [
        TextFields { product: b"sku", ..NONE },
        TextFields { user: b"ada", ..NONE },
        TextFields { id: b"cart#1", ..NONE },
        TextFields { note: b"note", ..NONE },
        TextFields { order: &[1; 30], ..NONE },
        TextFields { keys: &card(), ..NONE },
        TextFields { keys: &[card()[0]; 2], ..NONE },
        TextFields { round: &[1; 10], ..NONE },
        TextFields { round: &[1; 42], ..NONE },
        TextFields { payment: &payment, ..NONE },
        TextFields { payment: &[0xff; 29], ..NONE },
        TextFields { trace: Some(&TraceParent::from_wire([1; 25])), ..NONE },
    ];
    for operation in Operation::ALL.iter().copied().filter(|it| *it != Operation::Ping) {
        for kind in [Request(operation), FrameType::Reply(operation)] {
            for texts in all {
                let item = vec![0; kind.item_len().unwrap()];
                frame::target(&[&[0], &encode(kind, &item, texts)[..]].concat());
            }
        }
    }
}
