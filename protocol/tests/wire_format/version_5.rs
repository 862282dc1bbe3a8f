//! The bytes that version 5 adds. They are written by hand, and must not change.

use sluice_protocol::availability::ProductAvailability;
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::cart::{CartItem, TicketCartItem};
use sluice_protocol::deal::{DealOffer, DealReply};
use sluice_protocol::definition::Definition;
use sluice_protocol::line::{TurnBegun, TurnItem, TurnStage};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::payment::{
    CartIdItem, PayingItem, PaymentText, PurchaseReturnItem, Reference, RefundCause, RefundHead,
    SettleItem, UnknownCause,
};
use sluice_protocol::request::ProductIdItem;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::{TEXTS_LEN_MAX, TextFields, TextKinds, TextList};
use sluice_protocol::{Answer, DropRound, ProductId, ReservationId, UserId};
use zerocopy::{FromZeros, IntoBytes};

use crate::version_4::bytes;

const REFERENCE_TEXT: &str = "rAQAAAAAAAAAAAAAAAAAAAAkAAAAAAAAAAgADAC0rSJ0";

fn reference() -> Reference {
    Reference::new(ReservationId(1), 9, 2, 3)
}

fn around_reference(before: &[u8], after: &[u8]) -> Vec<u8> {
    [before, &bytes(28, &[(0, 1), (16, 9), (24, 2), (26, 3)]), after].concat()
}

fn check(request: RequestItems<'_>, kind: u8, bytes: &[u8]) {
    assert_eq!((request.operation() as u8, request.bytes()), (kind, bytes));
}

#[test]
fn the_requests_have_their_bytes() {
    use RequestItems::*;
    check(HoldPurchase(&[CartItem::new_zeroed()]), 0x08, &[0; 64]);
    check(HoldPurchaseWithTicket(&[TicketCartItem::new_zeroed()]), 0x09, &[0; 176]);
    for flag in [false, true] {
        let item = around_reference(&[], &[flag.into(), 0, 0, 0]);
        check(AnnouncePayment(&[PayingItem::new(reference(), flag)]), 0x0A, &item);
        check(Settle(&[SettleItem::new(reference(), flag)]), 0x0B, &item);
    }
    check(QueryCart(&CartIdItem::new(ReservationId(1))), 0x0C, &bytes(16, &[(0, 1)]));
    let line = ReturnItem::new_zeroed().with_line(ProductId(4), 5, 6);
    let item = around_reference(&bytes(56, &[(32, 4), (48, 5), (52, 6)]), &[0; 4]);
    check(ReturnPurchase(&[PurchaseReturnItem::new(line, reference())]), 0x0D, &item);
}

#[test]
fn the_answers_have_their_bytes() {
    let at = LedgerPosition::default();
    let check = |answer: Answer, set: &[(usize, u8)]| assert_eq!(answer.as_bytes(), bytes(48, set));
    check(Answer::refund(at, 9, RefundCause::SoldOut, false), &[(0, 3), (1, 3), (4, 2), (24, 9)]);
    check(Answer::refund(at, 9, RefundCause::TooLate, true), &[(0, 5), (1, 3), (4, 6), (24, 9)]);
    check(Answer::payment_unknown(at, UnknownCause::Evicted), &[(0, 31), (4, 2)]);
    let held = Answer::reserved(at, 9, 8).of_cart(2, 3, 4);
    assert_eq!(held.reference_in(ReservationId(1)), Some(reference()));
}

#[test]
fn a_reference_has_its_documented_text_and_no_changed_one_is_read() {
    assert!(include_str!("../../../docs/internals/protocol.md").contains(REFERENCE_TEXT));
    assert_eq!(reference().to_string(), REFERENCE_TEXT);
    assert_eq!(REFERENCE_TEXT.parse(), Ok(reference()));
    for at in 0..REFERENCE_TEXT.len() {
        for other in ('!'..='~').filter(|other| !REFERENCE_TEXT[at..].starts_with(*other)) {
            let text = format!("{}{other}{}", &REFERENCE_TEXT[..at], &REFERENCE_TEXT[at + 1..]);
            assert!(text.parse::<Reference>().is_err(), "{text}");
        }
    }
}

#[test]
fn the_text_of_a_payment_has_its_bytes() {
    let payment = PaymentText { reference: reference(), id: b"pi" }.to_text();
    let list =
        TextList::from_iter([TextFields { id: b"c", payment: &payment, ..TextFields::NONE }]);
    let mut encoded = Vec::new();
    list.encode(1, &mut encoded);
    assert_eq!(encoded, around_reference(&[0, 0, 1, 0, 8, b'c', 31], &[2, b'p', b'i']));
    assert!(list.check(TextKinds::ALL).is_ok());
    assert!(list.check(TextKinds::REQUEST).is_err(), "only the ledger chooses a reference");
    assert_eq!(TEXTS_LEN_MAX, 1329);
}

#[test]
fn the_event_of_a_refund_has_its_bytes() {
    let refund = Definition::Refund(RefundHead::new(reference(), 7, RefundCause::Banned), b"pi");
    let note = around_reference(&[25], &[7, 0, 0, 0, 0, 0, 0, 0, 4, b'p', b'i']);
    assert_eq!(refund.encode(), note);
    assert_eq!(Definition::decode(&note).unwrap().encode(), note);
}

#[test]
fn a_turn_has_its_bytes() {
    let drop = SaleName::new("a").unwrap();
    let item = [TurnItem::new(drop, UserId(7))];
    check(RequestItems::QueryTurn(&item), 0x0E, &bytes(40, &[(0, b'a'), (32, 7)]));
    let at = LedgerPosition::default();
    let found = Answer::turn_found(at, TurnStage::Holding, 9);
    assert_eq!(found.as_bytes()[1..], bytes(48, &[(4, 3), (24, 9)])[1..]);
    let held = Answer::reserved(at, 9, 8).of_cart(2, 3, 4);
    let mut expected = held.as_bytes().to_vec();
    expected[3] = 1;
    expected[40] = 6;
    assert_eq!(held.with_turn_end(6).as_bytes(), expected);

    let round = DropRound::new(drop, 0, false);
    let note = [&bytes(26, &[(0, 26), (1, 1), (17, 7), (25, 2)])[..], &round.to_text()].concat();
    assert_eq!(
        Definition::Turn(TurnBegun::new(ReservationId(1), UserId(7), 2), round).encode(),
        note
    );
    assert_eq!(Definition::decode(&note).unwrap().encode(), note);
}

#[test]
fn a_deal_has_its_bytes() {
    let asking = [CartItem::new_zeroed().with_deal(true)];
    check(RequestItems::HoldPurchase(&asking), 0x08, &bytes(64, &[(53, 2)]));
    check(RequestItems::QueryDeal(&[ProductIdItem::new(ProductId(7))]), 0x0F, &bytes(8, &[(0, 7)]));
    let mut deal = DealOffer::new(DropRound::new(SaleName::new("a").unwrap(), 1, false));
    [deal.left, deal.held] = [2, 3];
    [deal.quota, deal.opens_ms, deal.closes_ms, deal.next_slot_ms] = [4, 5, 6, 7].map(Some);
    [deal.limit, deal.turn_ms] = [8, 9].map(Some);
    [deal.is_open, deal.has_usual_orders, deal.has_room] = [true; 3];
    let mut found = ProductAvailability::default();
    found.deal = Some(deal);
    let reply = DealReply::new(found.at, Some(found));
    let mut fields = vec![(0, b'a'), (92, 9), (96, 21)];
    fields.extend((32..).step_by(8).zip(1..=8));
    assert_eq!(reply.as_bytes()[112..], bytes(104, &fields));
    assert_eq!(reply.view(), Some(found));
}

#[test]
fn the_report_of_a_service_has_its_bytes() {
    let mut item = sluice_protocol::service::ServiceItem::new_zeroed();
    [item.kind, item.state, item.host[0]] = [1, 2, 7];
    item.port.set(3);
    item.symptoms.set(4);
    item.certificate_until_ms.set(5);
    item.backup_ms.set(6);
    let fields: Vec<_> = [0, 1, 2, 4, 8, 16, 56].into_iter().zip(1..).collect();
    check(RequestItems::ReportHealth(&item), 0x05, &bytes(120, &fields));
}
