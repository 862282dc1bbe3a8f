//! The bytes that version 2 adds. They are written by hand, and must not change.

use sluice_protocol::basket::{DrawsItem, ReturnItem};
use sluice_protocol::event::EventRecord;
use sluice_protocol::group::{GroupName, GroupNameItem};
use sluice_protocol::hold::{ExtendItem, HoldAgePutItem};
use sluice_protocol::line::{ClaimItem, Place, WantedUnits, WishItem, WishObstacle};
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::pool::{PoolAckItem, PoolChange, PoolChangeItem, SelectionItem, TakeItem};
use sluice_protocol::request::{ProductIdItem, ProductTerms, PutProductItem};
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::restore::rows::{SavedRow, into_runs};
use sluice_protocol::restore::{RestoreStatus, ResumeItem};
use sluice_protocol::stock::{BuyerItem, CountItem, ListReservationsItem};
use sluice_protocol::ticket::{SignTicketItem, TicketClaims};
use sluice_protocol::{Answer, ProductId, ReservationId, ReservationState, UserId};
use zerocopy::{FromBytes, IntoBytes};

/// `fields` has the value and the size of each field.
fn bytes_of(fields: &[(u128, usize)]) -> Vec<u8> {
    let padded = |(value, size): &(u128, usize)| {
        value.to_le_bytes().into_iter().chain(std::iter::repeat(0)).take(*size)
    };
    fields.iter().flat_map(padded).collect()
}

fn assert_bytes(items: RequestItems<'_>, kind: u8, fields: &[(u128, usize)]) {
    assert_eq!((items.operation() as u8, items.bytes()), (kind, &bytes_of(fields)[..]));
}

#[test]
fn the_requests_have_their_bytes() {
    let (id, product) = (ReservationId(0xa1 << 120), ProductId(42));
    let extend = [ExtendItem::new(id, 1_794_398_400_000)];
    assert_bytes(RequestItems::Extend(&extend), 0x18, &[(id.0, 16), (1_794_398_400_000, 8)]);

    let put =
        [HoldAgePutItem::new(PutProductItem::new(product, Some(3), ProductTerms::default()), 9)];
    let fields = [(42, 8), (3, 8), (0, 20), (900_000, 4), (0, 8), (9, 4), (0, 4)];
    assert_bytes(RequestItems::PutProductWithHoldAge(&put), 0x27, &fields);
    assert_bytes(RequestItems::ReuseName(&put), 0x29, &fields);

    let count = [CountItem::new(id, product, 3, 9)];
    assert_bytes(RequestItems::SetCount(&count), 0x28, &[(id.0, 16), (42, 8), (9, 8), (3, 8)]);

    let page =
        ListReservationsItem::new(Some(UserId(7)), product, ReservationState::Confirmed, 5, 6);
    let fields = [(7, 8), (42, 8), (5, 4), (6, 4), (2, 1), (1, 7)];
    assert_bytes(RequestItems::ListReservations(&page), 0x19, &fields);
}

#[test]
fn the_requests_of_a_checkout_have_their_bytes() {
    let (id, order, product) = (ReservationId(0xa1 << 120), ReservationId(0xb2), ProductId(42));
    let all = [ReturnItem::new(id, order, None).with_terms(true, false)];
    let fields = [(id.0, 16), (0xb2, 16), (0, 20), (1, 1), (1, 3)];
    assert_bytes(RequestItems::Return(&all), 0x2a, &fields);
    let part = ReturnItem::new(id, order, Some(UserId(7))).with_line(product, 2, 3);
    let fields = [(id.0, 16), (0xb2, 16), (42, 8), (7, 8), (2, 4), (3, 1), (4, 3)];
    assert_bytes(RequestItems::Return(&[part]), 0x2a, &fields);
    assert_eq!(part.with_terms(false, true).as_bytes()[53], 6);

    let draws = DrawsItem::new(product, &[(ProductId(43), 1), (ProductId(44), 2)]).unwrap();
    let fields = [(42, 8), (43, 8), (44, 56), (1, 4), (2, 28)];
    assert_bytes(RequestItems::SetDraws(&draws), 0x2b, &fields);
    assert_bytes(RequestItems::ListDraws(&ProductIdItem::new(product)), 0x2c, &[(42, 8)]);
}

#[test]
fn a_wish_and_its_obstacle_have_their_bytes() {
    let place = Place::read_from_bytes(&[9; 112]).unwrap();
    let claim =
        ClaimItem::new(sluice_protocol::sale::SaleName::new("a").unwrap(), UserId(7), 2, place);
    let mut fields = [&[(0x61, 32), (7, 8), (2, 8)][..], &[(9, 1); 112]].concat();
    assert_bytes(RequestItems::LeaveLine(&[claim]), 0x57, &fields);
    let wanted = WantedUnits::new(&[(ProductId(43), 1), (ProductId(44), 3)]).unwrap();
    fields.extend([(43, 8), (44, 56), (1, 4), (3, 28)]);
    assert_bytes(RequestItems::ClaimItems(&[WishItem::new(claim, wanted)]), 0x56, &fields);

    let answer = Answer::read_from_bytes(&bytes_of(&[(51, 40), (2, 8)])).unwrap();
    assert_eq!(answer.wish_obstacle(), Some(WishObstacle::NoStock));
}

#[test]
fn a_ticket_to_sign_has_its_bytes() {
    let (sale, user) = (sluice_protocol::sale::SaleName::new("a").unwrap(), UserId(7));
    let reservation = Some(ReservationId(0xa1));
    let claims = TicketClaims { sale, user, tier: 2, earliest_ms: 5, latest_ms: 6, reservation };
    let item = SignTicketItem::new(9, &claims);
    let fields = [(0x61, 32), (7, 8), (5, 8), (6, 8), (0xa1, 16), (9, 4), (2, 4)];
    assert_bytes(RequestItems::SignTicket(&[item]), 0x58, &fields);
    assert_eq!(item.claims(), claims);
}

#[test]
fn a_failed_line_has_its_flag() {
    let answer = Answer::not_sold(LedgerPosition { index: 6, time_ms: 9 }, 3).for_failed_line();
    assert_eq!(answer.as_bytes(), bytes_of(&[(44, 2), (2, 6), (6, 8), (9, 8), (3, 24)]));
}

#[test]
fn the_event_of_a_return_has_its_bytes() {
    let start = bytes_of(&[(5, 8), (6, 8), (9, 8), (0xa1, 16), (42, 8), (7, 8), (2, 8)]);
    let end = bytes_of(&[(1, 2), (259, 6), (13, 4), (0x3b6f_95bd, 4)]);
    let record = EventRecord::read_from_bytes(&[start, end].concat()).unwrap();
    let units = record.event().unwrap().returned().unwrap();
    assert_eq!((units.is_written_off, units.keeps_limit, units.order_line), (true, false, 259));
    assert_eq!(units.detail(), 0x0103_0001);
}

#[test]
fn unnamed_flags_must_be_zero() {
    let mut body = vec![0; size_of::<ReturnItem>()];
    for flags in 0..=255 {
        body[53] = flags;
        assert_eq!(RequestItems::parse(Operation::Return, &body).is_ok(), flags <= 7);
    }
}

#[test]
fn an_imported_buyer_has_its_bytes() {
    let item = BuyerItem::new(ProductId(42), UserId(7), 2, 9);
    assert_bytes(RequestItems::ImportBuyers(&[item]), 0x59, &[(42, 8), (7, 8), (9, 8), (2, 8)]);
}

#[test]
fn the_requests_of_a_restored_cluster_have_their_bytes() {
    let (id, product, user) = (ReservationId(0xa1), ProductId(42), UserId(7));
    assert_bytes(RequestItems::QueryRestore(&[ProductIdItem::new(product)]), 0x2d, &[(42, 8)]);
    let fields = [(1, 16), (2, 16), (3, 8), (4, 8), (5, 8), (6, 8), (2, 8)];
    assert_eq!(RestoreStatus::new([1, 2], [3, 4, 5, 6], false, true).as_bytes(), bytes_of(&fields));

    let (state, texts) = (ReservationState::Cancelled, Default::default());
    let row = SavedRow {
        id,
        product,
        user,
        quantity: 2,
        state,
        sequence: 9,
        time_ms: 8,
        detail: 5,
        texts,
    };
    let mut fields = vec![(0xa1, 16), (42, 8), (7, 8), (9, 8), (8, 8), (2, 4), (5, 4)];
    fields.extend([(1, 2), (1, 2), (1, 2), (3, 1), (0, 1)]);
    assert_bytes(RequestItems::TakeOver(&into_runs([row])[0].items), 0x2e, &fields);

    assert_bytes(RequestItems::Resume(&ResumeItem::caught_up(9)), 0x2f, &[(9, 8), (0, 4), (1, 4)]);
    let resume = ResumeItem::new(5, false, true);
    assert_bytes(RequestItems::Resume(&resume), 0x2f, &[(0, 8), (5, 4), (4, 4)]);
}

#[test]
fn the_requests_of_pools_have_their_bytes() {
    let name = GroupName::new("a").unwrap();
    let assert_named = |items, kind, rest: &[(u128, usize)]| {
        assert_bytes(items, kind, &[&[(0x61, 16), (0, 16)], rest].concat());
    };
    let selection =
        SelectionItem { first: 3.into(), last: 4.into(), ..SelectionItem::new(name, 5) };
    let selected = [(3, 8), (4, 8), (0, 8), (5, 4), (0, 4)];
    let mut take = TakeItem::new(selection, 9);
    (take.idle_ms, take.wait_ms, take.deliveries) = (6.into(), 7.into(), 8.into());
    let taken = [selected, [(6, 8), (7, 4), (8, 4), (9, 4), (0, 4)]].concat();
    let (ack, query) = ([PoolAckItem { name, sequence: 7.into() }], GroupNameItem::new(name));
    let change = PoolChangeItem::new(name, PoolChange::GiveBack, 7);
    assert_eq!(Operation::CreatePool as u8, 0x60);
    assert_named(RequestItems::TakeEvents(&take), 0x61, &taken);
    assert_named(RequestItems::AckEvents(&ack), 0x62, &[(7, 8)]);
    assert_named(RequestItems::ChangePool(&change), 0x63, &[(7, 8), (2, 8)]);
    assert_named(RequestItems::QueryPool(&query), 0x64, &[]);
    assert_named(RequestItems::ListPending(&selection), 0x65, &selected);
}

#[test]
fn their_reserved_bytes_must_be_zero() {
    for (operation, reserved) in [
        (Operation::Extend, vec![]),
        (Operation::Return, vec![54, 55]),
        (Operation::ClaimItems, vec![44, 45, 46, 47]),
        (Operation::LeaveLine, vec![44, 45, 46, 47]),
        (Operation::SignTicket, vec![77, 78, 79]),
        (Operation::ImportBuyers, vec![28, 29, 30, 31]),
        (Operation::SetDraws, vec![]),
        (Operation::SetCount, vec![36, 37, 38, 39]),
        (Operation::ListReservations, vec![26, 27, 28, 29, 30, 31]),
        (Operation::PutProductWithHoldAge, vec![41, 42, 43, 44, 45, 46, 47, 52, 53, 54, 55]),
    ] {
        let len = operation.declaration().item_len;
        let is_refused = |at: &usize| {
            let mut body = vec![0; len];
            body[*at] = 1;
            RequestItems::parse(operation, &body).is_err()
        };
        assert_eq!((0..len).filter(is_refused).collect::<Vec<_>>(), reserved, "{operation:?}");
    }
}
