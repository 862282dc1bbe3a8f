//! The bytes of drops. They are written by hand, and must not change.

use sluice_protocol::availability::{AvailabilityReply, ProductAvailability};
use sluice_protocol::drops::*;
use sluice_protocol::line::{
    JoinLineItem, JoinOnceItem, MovePlaceItem, MoveToTierItem, OutageItem, Place,
};
use sluice_protocol::operation::{Operation, RequestItems, WriteLevel};
use sluice_protocol::request::ProductIdItem;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{Answer, DropRound, FrameType, ProductId, UserId};
use zerocopy::{FromZeros, IntoBytes};

use crate::version_4::{bytes, check};

fn name() -> SaleName {
    SaleName::new("d").expect("the name is valid")
}

#[test]
fn the_requests_have_their_bytes() {
    let product = [ProductIdItem::new(ProductId(2))];
    check(RequestItems::QueryAvailability(&product), 0x67, product.as_bytes());
    let parts = DropPartItem::split(7, &[9; 497]);
    let second = bytes(512, &[(0, 7), (8, 240), (9, 1), (12, 1), (16, 9)]);
    check(RequestItems::StageDrop(&parts[1..]), 0x6C, &second);
    let commit =
        CommitDropItem::new(name(), 2, 7, 3, KeySecret([5; 32])).as_preview().with_author("m");
    let head = bytes(56, &[(0, b'd'), (32, 7), (40, 2), (48, 3), (52, 1)]);
    check(
        RequestItems::CommitDrop(&commit),
        0x6D,
        &[head, vec![5; 32], bytes(64, &[(0, b'm')])].concat(),
    );
    let read =
        ReadDropItem::new(name(), DropSubject::Products(Some(DropRound::new(name(), 4, true))), 3);
    check(RequestItems::ReadDrop(&read), 0x6F, &bytes(56, &[(0, b'd'), (32, 3), (40, 4), (48, 6)]));
}

#[test]
fn the_requests_of_doors_have_their_bytes() {
    let moved = MovePlaceItem::new(name(), Place::new_zeroed(), UserId(2), UserId(3));
    let expected = bytes(176, &[(0, 3), (8, b'd'), (40, 2), (48, 1), (168, 4)]);
    check(RequestItems::MovePlaceToTier(&[MoveToTierItem::new(&moved, 4)]), 0x5D, &expected);
    let join = [JoinOnceItem::new(JoinLineItem::new(name(), UserId(2), 3), 4)];
    let expected = bytes(56, &[(0, b'd'), (32, 2), (40, 3), (48, 4)]);
    check(RequestItems::JoinLineOnce(&join), 0x5E, &expected);
    let outage = OutageItem::new(name(), 2);
    check(RequestItems::ReportOutage(&outage), 0x5F, &bytes(40, &[(0, b'd'), (32, 2)]));
}

#[test]
fn each_action_has_its_bytes_and_only_a_trial_needs_a_disk_that_can_sell() {
    let trial = SteerAction::BeginTrial { testers: vec![UserId(8)], wait_ms: 2, length_ms: 3 };
    for (action, set) in [
        (SteerAction::Pause { message: "m".to_owned() }, &[(32, 1), (176, b'm')][..]),
        (SteerAction::Resume, &[(32, 2)]),
        (SteerAction::CallOff, &[(32, 3)]),
        (trial.clone(), &[(32, 4), (33, 1), (40, 2), (44, 3), (48, 8)]),
        (SteerAction::EndTrial, &[(32, 5)]),
        (SteerAction::RoomOff, &[(32, 6)]),
        (SteerAction::RoomOn, &[(32, 7)]),
        (SteerAction::SetAbsence { absence_ms: 9 }, &[(32, 8), (44, 9)]),
    ] {
        let item = SteerSaleItem::new(name(), &action).unwrap();
        let request = RequestItems::SteerSale(&item);
        check(request, 0x6E, &bytes(440, &[set, &[(0, b'd')]].concat()));
        assert_eq!(request.write_level() == WriteLevel::AllRequests, action == trial);
        assert_eq!(item.action(), Some(action));
    }
}

#[test]
fn the_answers_have_their_bytes() {
    let at = LedgerPosition::default();
    let limit = Answer::limit_reached(at, 2, 1);
    let status = (0, limit.status_byte());
    assert_eq!(
        limit.with_renewal(4001).as_bytes(),
        bytes(48, &[status, (24, 2), (28, 5), (32, 1)])
    );
    let unpaid = Answer::too_many_unpaid(at, 2, 1);
    assert_eq!(unpaid.as_bytes(), bytes(48, &[status, (2, 128), (24, 2), (32, 1)]));
    let mut paused = Answer::not_open(at, u64::MAX);
    paused.as_mut_bytes()[2] = 128;
    assert_eq!(Answer::paused(at), paused);

    let mut found = ProductAvailability::default();
    (found.available, found.for_public, found.held) = (1, 2, 3);
    (found.opens_ms, found.closes_ms, found.per_user_limit, found.sale_limit) = (4, 5, 6, 7);
    (found.sale, found.is_paused) = (Some(name()), true);
    let reply = AvailabilityReply::new(at, Some(found));
    let answer = bytes(48, &[(0, 7), (24, 1), (32, 2), (40, 3)]);
    let rest = bytes(64, &[(0, b'd'), (32, 4), (40, 5), (48, 6), (52, 7), (56, 2)]);
    assert_eq!((reply.as_bytes(), reply.view()), (&[answer, rest].concat()[..], Some(found)));
}

#[test]
fn a_change_is_packed_as_the_protocol_page_says() {
    let terms = DropTerms { limit: 2, keep_ms: 9, ..DropTerms::new(DropCalendar::once(1, 300)) };
    let offer = OfferTerms { hold_ms: 8, presale: Some(3), ..OfferTerms::new(5) };
    let stock = Some(StockChange::Create(Some(6)));
    let change = DropChange {
        offers: vec![("A".into(), Some(offer))],
        products: vec![ProductChange {
            product: "A".into(),
            stock,
            contains: None,
            is_capacity: None,
        }],
        ..terms.into()
    };
    let calendar: &[u8] = &[1, 0xac, 2, 0, 0];
    let other_terms = &[0, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 9];
    let offers = &[1, 1, b'A', 1, 5, 1, 3, 0, 8, 1, 0, 0, 0];
    let packed = [calendar, other_terms, offers, &[1, 1, b'A', 1, 0, 1, 6, 0, 0], &[0; 3]].concat();
    assert_eq!(change.to_packed(), packed);
    assert_eq!(DropChange::from_packed(&packed), Some(change));
    assert!((0..packed.len()).all(|len| DropChange::from_packed(&packed[..len]).is_none()));
    for other_form in [&[0x81, 0][..], &[1, 0], &[0xff; 10]] {
        assert_eq!(u64::from_packed(other_form), None);
    }
}

#[test]
fn an_order_names_its_round() {
    assert_eq!(DropRound::new(name(), 4, true).to_text(), bytes(10, &[(0, 4), (8, 1), (9, b'd')]));
    let texts = FrameType::Reply(Operation::QueryReservation).texts();
    assert!(texts.names().any(|name| name == "round"));
}

#[test]
fn a_long_history_loses_its_oldest_edits_and_fits_into_a_reply() {
    let item = SteerSaleItem::new(name(), &SteerAction::Resume).unwrap();
    let author = item.with_author(&"李".repeat(30)).author().to_owned();
    assert_eq!(author, "李".repeat(21));
    let mut history = DropHistory::default();
    for time_ms in 0..100 {
        let kind = EditKind::Summary("x".repeat(SUMMARY_MAX));
        history.push(&DropEdit { time_ms, author: author.clone(), kind });
    }
    assert!(history.forgotten > 0 && history.to_packed().len() <= PIECE_LEN * PIECES_MAX);
    assert!(history.edits().map(|edit| edit.time_ms).eq(history.forgotten..100));
}
