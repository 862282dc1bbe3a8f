//! Tests invalid bytes in the items of consumers: reserved bytes, flags and truncated items. It
//! also reads arbitrary bytes as the items and replies of consumers.
//!
//! Deliberately not here: headers, counts and lengths, which `malformed.rs` tests for all kinds of
//! frames; and names and numbers that only the ledger refuses.

use sluice_protocol::FrameType::{Reply, Request};
use sluice_protocol::consumer_request::{
    AckItem, DeadLetterItem, FetchItem, MemberItem, NakItem, QueryStreamItem,
};
use sluice_protocol::consumer_response::{
    DeadLetterReply, DeliveryHeader, GroupReply, GroupView, MemberReply,
};
use sluice_protocol::event::{EventRecord, partition_of};
use sluice_protocol::group::{GroupNameItem, JoinOrSeekItem, PutGroupItem};
use sluice_protocol::operation::Operation;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::request::{self, RequestItem};
use sluice_protocol::response::{self, Answer};
use sluice_protocol::{DecodeError, FrameType};
use zerocopy::FromBytes;

use super::assert_truncated_is_rejected;

/// Reads the body according to the kind of the frame, and calls the accessors of the items. Any
/// other request is parsed by its declaration, and a reply of [`Answer`]s as their list.
pub(super) fn read(kind: FrameType, body: &[u8]) -> Result<(), DecodeError> {
    match kind {
        Request(Operation::PutGroup) => {
            let items = request::parse_items::<PutGroupItem>(body)?;
            items.iter().for_each(|item| {
                drop((item.name().to_string(), item.name().is_valid(), item.settings()));
            });
        }
        Request(Operation::RemoveGroup | Operation::ListGroups | Operation::ListMembers) => {
            let items = request::parse_items::<GroupNameItem>(body)?;
            items.iter().for_each(|item| drop((item.name().to_string(), item.name().is_valid())));
        }
        Request(Operation::Nak) => request::parse_items::<NakItem>(body)?
            .iter()
            .for_each(|item| call_accessors(&item.event)),
        Request(Operation::ListDeadLetters | Operation::Redrive)
        | Request(Operation::DropDeadLetter | Operation::QueryQueuePosition) => {
            let items = request::parse_items::<DeadLetterItem>(body)?;
            assert!(items.iter().all(|item| partition_of(item.product()) < u64::BITS));
        }
        Reply(Operation::ListGroups) => {
            for item in parse_rows::<GroupReply>(body) {
                assert!(GroupView::from(item.record).name.as_str().len() <= 32);
            }
        }
        Reply(Operation::ListMembers) => drop(parse_rows::<MemberReply>(body)),
        Reply(Operation::ListDeadLetters) => {
            parse_rows::<DeadLetterReply>(body).iter().for_each(|item| call_accessors(&item.event));
        }
        Reply(Operation::Fetch) => {
            // The header check has rejected frames without items.
            let Ok((_, events)) = DeliveryHeader::ref_from_prefix(body) else { return Ok(()) };
            parse_rows::<EventRecord>(events).iter().for_each(call_accessors);
        }
        Request(operation) => {
            for item in body.chunks(operation.declaration().item_len) {
                RequestItems::parse(operation, item)?;
            }
        }
        _ if kind.item_len() == Some(size_of::<Answer>()) => drop(parse_rows::<Answer>(body)),
        _ => {}
    }
    Ok(())
}

pub(super) fn parse_rows<T>(body: &[u8]) -> &[T]
where
    T: FromBytes + zerocopy::KnownLayout + zerocopy::Immutable + zerocopy::Unaligned,
{
    response::parse_items(body).expect("the length must have been checked")
}

fn call_accessors(event: &EventRecord) {
    assert!(event.event().is_none() || event.is_intact());
    assert!(event.kind_bit() & !sluice_protocol::event::EventKind::all_bits() == 0);
    assert_eq!(
        event.with_delivery_state(300, true).without_delivery_state().event(),
        event.event()
    );
}

#[test]
fn truncated_items_of_consumers_are_refused() {
    assert_truncated_is_rejected::<PutGroupItem>();
    assert_truncated_is_rejected::<GroupNameItem>();
    assert_truncated_is_rejected::<JoinOrSeekItem>();
    assert_truncated_is_rejected::<MemberItem>();
    assert_truncated_is_rejected::<FetchItem>();
    assert_truncated_is_rejected::<AckItem>();
    assert_truncated_is_rejected::<NakItem>();
    assert_truncated_is_rejected::<DeadLetterItem>();
    assert_truncated_is_rejected::<QueryStreamItem>();
    assert!(response::parse_items::<EventRecord>(&[0; 79]).is_none());
    assert!(response::parse_items::<GroupReply>(&[0; 273]).is_none());
    assert!(response::parse_items::<MemberReply>(&[0; 81]).is_none());
    assert!(response::parse_items::<DeadLetterReply>(&[0; 151]).is_none());
}

/// Tests each bit of an item: parses two items of zeros, with only this bit set in the second item.
/// If `reserved` returns a position for the bit, the item must be rejected with this position.
/// Otherwise it must be accepted.
pub(super) fn assert_only_reserved_rejected<T: RequestItem>(
    reserved: impl Fn(usize, u32) -> Option<usize>,
) {
    let len = size_of::<T>();
    for (at, bit) in (0..len).flat_map(|at| (0..8).map(move |bit| (at, bit))) {
        let mut row = vec![0; 2 * len];
        row[len + at] = 1 << bit;
        let expected =
            reserved(at, bit).map(|at| DecodeError::ReservedNotZero { offset: at as u32 });
        assert_eq!(request::parse_items::<T>(&row).err(), expected, "byte {at}, bit {bit}");
    }
}

#[test]
fn every_reserved_bit_of_the_items_must_be_zero() {
    assert_only_reserved_rejected::<GroupNameItem>(|_, _| None);
    assert_only_reserved_rejected::<DeadLetterItem>(|_, _| None);
    assert_only_reserved_rejected::<MemberItem>(|at, _| (4..8).contains(&at).then_some(at));
    assert_only_reserved_rejected::<FetchItem>(|at, _| (4..8).contains(&at).then_some(at));
    assert_only_reserved_rejected::<JoinOrSeekItem>(|at, _| (40..48).contains(&at).then_some(at));
    assert_only_reserved_rejected::<QueryStreamItem>(|at, _| (8..16).contains(&at).then_some(at));
    assert_only_reserved_rejected::<AckItem>(|at, _| matches!(at, 4..8 | 40..48).then_some(at));
    assert_only_reserved_rejected::<NakItem>(|at, bit| match at {
        32..36 => ((at, bit) != (32, 0)).then_some(32),
        4..8 | 36..48 => Some(at),
        _ => None,
    });
    assert_only_reserved_rejected::<PutGroupItem>(|at, bit| match at {
        44..48 => ((at, bit) != (44, 0)).then_some(44),
        // Without the flag, a cancel reason is not allowed.
        48..52 => Some(48),
        // The ten lowest bits are defined.
        68..72 => ((at, bit) >= (69, 2)).then_some(68),
        152..168 => Some(at),
        _ => None,
    });
}

#[test]
fn a_cancel_reason_requires_its_flag() {
    let mut row = [0; 168];
    (row[44], row[48], row[51]) = (1, 7, 1);
    let item = request::parse_items::<PutGroupItem>(&row).unwrap()[0];
    assert_eq!(item.settings().dead_letter_cancel_reason, Some(0x0100_0007));
    row[44] = 0;
    let refused = request::parse_items::<PutGroupItem>(&row).err();
    assert_eq!(refused, Some(DecodeError::ReservedNotZero { offset: 48 }));
}
