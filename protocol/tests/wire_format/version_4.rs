//! The bytes that version 4 adds. They are written by hand, and must not change.

use sluice_protocol::cart::{CartItem, CartStamp, TicketCartItem, split_cart_order_id};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::request::ReserveItem;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::stock::SetStockItem;
use sluice_protocol::ticket::Ticket;
use sluice_protocol::{Answer, ProductId, ReservationId, Status, UserId};
use zerocopy::IntoBytes;

/// Zeros, except at these positions.
pub(crate) fn bytes(len: usize, set: &[(usize, u8)]) -> Vec<u8> {
    let mut bytes = vec![0; len];
    set.iter().for_each(|(at, byte)| bytes[*at] = *byte);
    bytes
}

pub(crate) fn check(request: RequestItems<'_>, kind: u8, bytes: &[u8]) {
    assert_eq!((request.operation() as u8, request.bytes()), (kind, bytes));
}

#[test]
fn the_requests_have_their_bytes() {
    let reserve = ReserveItem::new(ReservationId(1), ProductId(2), UserId(3), 4);
    let line = |stamp| CartItem::new(reserve, 7, stamp, 6);
    let mut cart = bytes(64, &[(0, 1), (16, 2), (24, 3), (32, 4), (48, 6), (52, 7)]);
    assert_eq!(line(CartStamp::None).as_bytes(), cart);
    cart[40] = 5;
    assert_eq!(line(CartStamp::Revision(5)).as_bytes(), cart);
    cart[53] = 1;
    cart.extend([8; 112]);
    let item = TicketCartItem::new(line(CartStamp::SentUs(5)), Ticket::from_bytes([8; 112]));
    assert_eq!(item.as_bytes(), cart);

    let item = SetStockItem::new(ReservationId(1), ProductId(2), 3);
    check(RequestItems::SetStock(&[item]), 0x6B, &bytes(32, &[(0, 1), (16, 2), (24, 3)]));
}

#[test]
fn the_answers_have_their_bytes() {
    let at = LedgerPosition::default();
    let check = |answer: Answer, set: &[(usize, u8)]| assert_eq!(answer.as_bytes(), bytes(48, set));
    let held = Answer::reserved(at, 9, 8).of_cart(2, 3, 4);
    check(held, &[(0, 1), (1, 1), (2, 64), (4, 3), (6, 2), (24, 9), (32, 8), (40, 4)]);
    let outdated = Answer::cart_outdated(at, 9).of_cart(2, 0, 4);
    check(outdated, &[(0, 22), (2, 64), (6, 2), (24, 9), (40, 4)]);
    check(Answer::stock_set(at, Status::Insufficient, 9, 8), &[(0, 16), (1, 7), (24, 9), (32, 8)]);
    check(Answer::done(at, 0).with_folded(), &[(0, 7), (2, 16)]);
    check(Answer::done(at, 0).with_forgotten_early(), &[(0, 7), (2, 32)]);
}

#[test]
fn the_id_of_an_order_in_a_cart_has_one_form() {
    assert_eq!(split_cart_order_id(b"a#1#20"), Some(("a#1", 20)));
    for other in ["a", "7", "#1", "a#", "a#0", "a#01", "a#+1", "a#65536"] {
        assert_eq!(split_cart_order_id(other.as_bytes()), None, "{other}");
    }
}
