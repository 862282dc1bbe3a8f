//! The bytes that version 3 adds. They are written by hand, and must not change.

use sluice_protocol::basket::ReturnItem;
use sluice_protocol::basket::ReturnedUnits;
use sluice_protocol::binding::{BindGroupItem, DestinationRecord};
use sluice_protocol::door::{ExchangeItem, ExchangeReply, KEY_PERIOD_MS};
use sluice_protocol::group::GroupName;
use sluice_protocol::line::BindTicketItem;
use sluice_protocol::old_nodes::{CheckOldNodesItem, OldNodeReply, OldNodeState};
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::replacement::{AcceptReplacementsItem, ReplaceItem};
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::sale::SaleName;
use sluice_protocol::staff::{PurchaseItem, PurchaseReply, RefusalReply, VisitReply, VisitStep};
use sluice_protocol::ticket::{KeySecret, Ticket, TicketKey};
use sluice_protocol::{Answer, ProductId, ReservationState, UserId};
use zerocopy::IntoBytes;

#[test]
fn the_return_terms_have_their_bytes() {
    let item = [ReturnTermsItem::new(ProductId(42), Some(0x0102), Some(false))];
    let request = RequestItems::SetReturnTerms(&item);
    let bytes = [[42, 0, 0, 0, 0, 0, 0, 0], [2, 1, 0, 0, 0, 0, 0, 0], [3, 0, 0, 0, 0, 0, 0, 0]];
    assert_eq!((request.operation() as u8, request.bytes()), (0x70, bytes.as_flattened()));
    assert_eq!(ReturnTermsItem::new(ProductId(42), None, Some(true)).as_bytes()[16], 4);
    assert_eq!(Operation::QueryReturnTerms as u8, 0x71);
}

#[test]
fn the_details_of_answers_use_bytes_that_were_zero() {
    let at = LedgerPosition::default();
    let sold = Answer::already(at, ReservationState::Confirmed, 9, 0).with_order_returns(2, 5);
    assert_eq!((sold.as_bytes()[4], sold.numbers()), (5, [9, 0, 2]));
    assert_eq!(Answer::insufficient(at, 1, 0, 0).with_refusing_draw(3).as_bytes()[4], 3);
    assert_eq!(Answer::returned(at, 9, 1, true).as_bytes()[2], 4);
}

#[test]
fn the_return_of_a_folded_order_is_unverified_without_bit_3() {
    for (detail, is_unverified) in [(0, true), (8, false), (1 << 16, false)] {
        let units = ReturnedUnits::from_detail(detail);
        assert_eq!((units.is_unverified, units.detail()), (is_unverified, detail));
    }
}

#[test]
fn a_binding_has_its_bytes() {
    let destination = DestinationRecord::new(0x0102, "ab");
    let item = BindGroupItem::new(GroupName::new("g").unwrap(), 7, destination).if_idle();
    let request = RequestItems::BindGroup(&item);
    let mut bytes = [0; 240];
    for (at, byte) in [(0, b'g'), (32, 7), (40, 1), (48, 2), (49, 1), (80, b'a'), (81, b'b')] {
        bytes[at] = byte;
    }
    assert_eq!((request.operation() as u8, request.bytes()), (0x72, &bytes[..]));
    assert_eq!(Operation::QueryBinding as u8, 0x73);
}

#[test]
fn the_check_of_old_nodes_has_its_bytes() {
    let item = CheckOldNodesItem::default();
    let request = RequestItems::CheckOldNodes(&item);
    assert_eq!((request.operation() as u8, request.bytes()), (0x74, &[0; 8][..]));
    let answer = Answer::done(LedgerPosition::default(), 7);
    let row = OldNodeReply::new(answer, OldNodeState::Replaced, "a:1", "ok");
    let bytes = row.as_bytes();
    assert_eq!((bytes.len(), bytes[48], row.fingerprint()), (440, 2, 7));
    assert_eq!((&bytes[56..60], &bytes[312..315]), (&b"a:1\0"[..], &b"ok\0"[..]));
}

#[test]
fn the_binding_of_a_ticket_has_its_bytes() {
    let item = [BindTicketItem::new(Ticket::from_bytes([7; 112]), UserId(0x0102))];
    let request = RequestItems::BindTicket(&item);
    let bytes = [&[2, 1, 0, 0, 0, 0, 0, 0], &[7; 112][..]].concat();
    assert_eq!((request.operation() as u8, request.bytes()), (0x5A, &bytes[..]));
}

#[test]
fn replacements_have_their_bytes() {
    use sluice_protocol::ReservationId;
    let with = |len, set: &[(usize, u8)]| {
        let mut bytes = vec![0; len];
        set.iter().for_each(|(at, byte)| bytes[*at] = *byte);
        bytes
    };
    let check = |request: RequestItems<'_>, kind: u8, bytes: Vec<u8>| {
        assert_eq!((request.operation() as u8, request.bytes()), (kind, &bytes[..]));
    };
    let line = ReturnItem::new(ReservationId(1), ReservationId(2), None);
    let transfer = [ReplaceItem::transfer(line, UserId(3))];
    let bytes = with(72, &[(0, 3), (8, 1), (24, 2), (60, 1), (64, 2)]);
    check(RequestItems::ReplaceOrder(&transfer), 0x1E, bytes);
    let exchange = [ReplaceItem::exchange(line, true).for_new_order()];
    let bytes = with(72, &[(8, 1), (24, 2), (60, 1), (64, 5)]);
    check(RequestItems::ReplaceOrder(&exchange), 0x1E, bytes);
    let consent = AcceptReplacementsItem::new(GroupName::new("g").unwrap(), true);
    check(RequestItems::AcceptReplacements(&consent), 0x7A, with(40, &[(0, b'g'), (32, 1)]));
}

#[test]
fn a_buyer_key_and_its_limit_have_their_bytes() {
    use sluice_protocol::key_limit::{KeyLimit, KeyLimitItem, Renewal};
    use sluice_protocol::text::BuyerKey;
    let key = BuyerKey::new(b"sixteen bytes ok", "card", "fp_ü").unwrap();
    assert_eq!(key.to_string(), "card:157d0532-6e9a1509b02b5045");
    let key: BuyerKey = "card:00000002-0000000000000001".parse().unwrap();
    assert_eq!(key.as_bytes()[8..], *b"\x01\0\0\0\0\0\0\0\x02\0\0\0card\0\0\0\0");

    let renewal = Renewal::new("Z", std::time::Duration::from_millis(0x1000), [5]).unwrap();
    let limit = KeyLimit::new(key.kind, 3).required(true).renewing(renewal);
    let item = KeyLimitItem::new(SaleName::new("s").unwrap(), limit, 6);
    let mut bytes = [0; 248];
    for (at, byte) in [(0, b's'), (40, 3), (44, 1), (49, 0x10), (52, b'Z'), (84, 5), (244, 6)] {
        bytes[at] = byte;
    }
    bytes[32..36].copy_from_slice(b"card");
    let request = RequestItems::SetKeyLimit(&item);
    assert_eq!((request.operation() as u8, request.bytes()), (0x7B, &bytes[..]));
    let others = [Operation::MovePlace, Operation::ListKeyLimits, Operation::ForgetUser];
    assert_eq!(others.map(|it| it as u8), [0x5C, 0x7C, 0x7D]);
}

#[test]
fn an_exchange_of_bulletins_has_its_bytes() {
    let item = ExchangeItem::new(SaleName::new("s").unwrap(), 3, 4, &[[9; 40]]);
    let request = RequestItems::ExchangeBulletins(&item);
    let mut bytes = [0; 5176];
    for (at, byte) in [(0, b's'), (32, 3), (40, 4), (48, 1)] {
        bytes[at] = byte;
    }
    bytes[56..96].fill(9);
    assert_eq!((request.operation() as u8, request.bytes()), (0x5B, &bytes[..]));
}

#[test]
fn the_secrets_of_doors_move_on_with_each_period() {
    let secrets_at = |period: u64| {
        let mut reply = ExchangeReply::new(Answer::done(LedgerPosition::default(), 0), &[]);
        reply.clock_ms.set(period * KEY_PERIOD_MS);
        reply.derive_secrets(1, &TicketKey::new(1, &KeySecret([5; 32])));
        (reply.lasting_secret.0, reply.period_secrets.map(|secret| secret.0))
    };
    let (lasting, old) = secrets_at(100);
    let (still_lasting, new) = secrets_at(101);
    assert_eq!((lasting, &old[1..]), (still_lasting, &new[..5]));
    assert!(!new.contains(&old[0]) && !new.contains(&lasting) && !new.contains(&[5; 32]));
}

#[test]
fn the_requests_of_staff_have_their_bytes() {
    let item = [PurchaseItem::new(ProductId(42), UserId(7), 2, 1)];
    let request = RequestItems::QueryPurchase(&item);
    let bytes = [[42, 0, 0, 0, 0, 0, 0, 0], [7, 0, 0, 0, 0, 0, 0, 0], [2, 0, 0, 0, 1, 0, 0, 0]];
    assert_eq!((request.operation() as u8, request.bytes()), (0x77, bytes.as_flattened()));
    let at = LedgerPosition::default();
    let reply = PurchaseReply::new(at, Answer::done(at, 0), ProductId(42), 3);
    let bytes = reply.as_bytes();
    assert_eq!((bytes.len(), bytes[96], bytes[169]), (176, 42, 3));

    let row = RefusalReply::new(Answer::done(at, 0), ProductId(42), 9, [5, 6]);
    assert_eq!(row.as_bytes()[48..66], [42, 0, 0, 0, 0, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0, 5, 6]);
    assert_eq!(row.with_key("ab".parse().unwrap()).as_bytes()[66..], [0x81, 0, 0, 0, 0, 0]);
    let visit =
        VisitReply::new(at, SaleName::new("s").unwrap(), 7).with_step(VisitStep::Waits, 8, 9);
    assert_eq!([48, 80, 88, 96, 104].map(|at| visit.as_bytes()[at]), [b's', 7, 8, 9, 33]);
    assert_eq!((visit.as_bytes().len(), Operation::ListVisits as u8), (112, 0x7E));
    assert_eq!(Operation::ListRefusals as u8, 0x78);
}
