//! Tests that invalid bytes are rejected with the correct error, in the documented order of checks,
//! and without a panic.
//!
//! Most tests create a valid frame with [`complete_frame`] and change one thing.
//!
//! Deliberately not here: valid frames (`example_session.rs`), the bodies of the handshake
//! (`malformed/handshake.rs`), the items of consumers (`malformed/consumers.rs`), the items of
//! sales, tiers and bans (`malformed/access.rs`) and of lines (`malformed/lines.rs`), and valid
//! frames that a connection rejects, for example because of their order or version.

mod access;
mod consumers;
mod handshake;
mod lines;

use proptest::prelude::*;
use sluice_protocol::FrameType;
use sluice_protocol::FrameType::{Reply, Request};
use sluice_protocol::handshake::{
    FAULT_BODY_MAX, HELLO_BODY_MAX, Hello, ProtocolFault, WELCOME_BODY_MAX, Welcome,
};
use sluice_protocol::header::{HEADER_LEN, Header, MAGIC, complete_frame};
use sluice_protocol::limits::{BUDGET_MS_MAX, ITEMS_MAX, REPLY_BODY_MAX, REQUEST_BODY_MAX};
use sluice_protocol::operation::Operation;
use sluice_protocol::request::{
    self, ListProductsItem, ProductIdItem, PutProductItem, RequestItem, ReservationIdItem,
    ReserveItem, StockChangeItem,
};
use sluice_protocol::response::{self, Answer, ProductReply, ReservationReply};
use sluice_protocol::retired::RetiredRequest;
use sluice_protocol::text::{TEXTS_LEN_MAX, TextKinds};
use sluice_protocol::{DecodeError, FaultCode, PROTOCOL_VERSION_MAX, ReservationId, Status};

const LENGTH_AT: usize = 4;
const KIND_AT: usize = 8;
const COUNT_AT: usize = 10;
const RESERVED_AT: usize = 24;
const CHECKSUM_AT: usize = 28;

/// All kinds but the retired ones, which `kinds.rs` tests.
fn all_kinds() -> Vec<FrameType> {
    let mut kinds = vec![FrameType::Hello, FrameType::Welcome, FrameType::Fault];
    kinds.extend(Operation::ALL.iter().flat_map(|it| [Request(*it), Reply(*it)]));
    kinds
}

/// Creates a valid frame with `count` items of zeros.
fn valid_frame(kind: FrameType, count: usize) -> Vec<u8> {
    let mut frame = vec![0; HEADER_LEN + kind.item_len().unwrap_or(0) * count];
    complete_frame(&mut frame, kind, PROTOCOL_VERSION_MAX, count as u16, 0, 7);
    frame
}

/// Creates a frame whose count or budget can be wrong, with a correct checksum.
fn frame_with_checksum(kind: FrameType, count: u16, budget_ms: u32, body: &[u8]) -> Vec<u8> {
    let mut frame = vec![0; HEADER_LEN];
    frame.extend_from_slice(body);
    complete_frame(&mut frame, kind, PROTOCOL_VERSION_MAX, count, budget_ms, 7);
    frame
}

/// Runs all checks that a decoder performs before it reads the items.
fn check(bytes: &[u8]) -> Result<Option<Header>, DecodeError> {
    let Some(header) = Header::parse(bytes)? else { return Ok(None) };
    let Some(frame) = bytes.get(..header.frame_len()) else { return Ok(None) };
    header.check_body(frame)?;
    Ok(Some(header))
}

/// Reads the body according to the kind of the frame, like clients and servers do.
fn read(kind: FrameType, body: &[u8]) -> Result<(), DecodeError> {
    match kind {
        FrameType::Hello => Hello::decode(body).map(drop),
        FrameType::Welcome => Welcome::decode(body).map(drop),
        FrameType::Fault => ProtocolFault::decode(body).map(drop),
        Request(Operation::Ping) | Reply(Operation::Ping) => Ok(()),
        Reply(Operation::QueryReservation) => {
            response::parse_items::<ReservationReply>(body)
                .expect("the length must have been checked");
            Ok(())
        }
        Reply(Operation::QueryProduct | Operation::ListProducts) => {
            response::parse_items::<ProductReply>(body).expect("the length must have been checked");
            Ok(())
        }
        _ => lines::read(kind, body),
    }
}

#[test]
fn every_bit_of_the_magic_is_checked() {
    for bit in 0..32 {
        let mut frame = valid_frame(Request(Operation::Cancel), 1);
        frame[bit / 8] ^= 1 << (bit % 8);
        assert_eq!(check(&frame), Err(DecodeError::BadMagic { got: MAGIC ^ (1 << bit) }));
    }
}

#[test]
fn every_reserved_byte_of_the_header_must_be_zero() {
    for at in RESERVED_AT..CHECKSUM_AT {
        let mut frame = valid_frame(Request(Operation::Cancel), 1);
        frame[at] = 1;
        assert_eq!(check(&frame), Err(DecodeError::ReservedNotZero { offset: at as u32 }));
    }
}

#[test]
fn unknown_kinds_are_rejected() {
    for byte in (0..=u8::MAX).filter(|byte| RetiredRequest::from_byte(byte & 0x7f).is_none()) {
        let mut frame = valid_frame(Request(Operation::Ping), 0);
        frame[KIND_AT] = byte;
        match all_kinds().into_iter().find(|kind| kind.byte() == byte) {
            Some(kind) => assert_eq!(Header::parse(&frame).unwrap().unwrap().kind, kind),
            None => assert_eq!(check(&frame), Err(DecodeError::BadKind { got: byte })),
        }
    }
}

#[test]
fn a_length_above_the_limit_is_refused_before_the_body_arrives() {
    for kind in all_kinds() {
        let limit = match kind {
            Request(Operation::Ping) | Reply(Operation::Ping) => 0,
            FrameType::Hello => HELLO_BODY_MAX,
            FrameType::Welcome => WELCOME_BODY_MAX,
            FrameType::Fault => FAULT_BODY_MAX,
            kind if kind.is_request() => REQUEST_BODY_MAX,
            kind if kind.texts() == TextKinds::NONE => REPLY_BODY_MAX,
            _ => REPLY_BODY_MAX + ITEMS_MAX * TEXTS_LEN_MAX,
        } as u32;
        let mut header = valid_frame(kind, 0);
        for length in [limit + 1, u32::MAX] {
            header[LENGTH_AT..KIND_AT].copy_from_slice(&length.to_le_bytes());
            assert_eq!(
                check(&header),
                Err(DecodeError::BodyTooLong { got: length, limit }),
                "{kind:?}"
            );
        }
        header[LENGTH_AT..KIND_AT].copy_from_slice(&limit.to_le_bytes());
        let header = Header::parse(&header).unwrap().unwrap();
        assert_eq!(header.frame_len(), HEADER_LEN + limit as usize, "{kind:?}");
    }
}

#[test]
fn every_flipped_bit_that_passes_the_header_fails_the_checksum() {
    let frame = frame_with_checksum(Request(Operation::Cancel), 2, 9, &[0; 48]);
    for bit in 0..frame.len() * 8 {
        let mut damaged = frame.clone();
        damaged[bit / 8] ^= 1 << (bit % 8);
        match check(&damaged) {
            Err(DecodeError::BadChecksum { .. }) => {}
            // The header checks detect the change. If the length has changed, the decoder may also
            // wait for more bytes.
            Err(
                DecodeError::BadMagic { .. }
                | DecodeError::ReservedNotZero { .. }
                | DecodeError::BadKind { .. }
                | DecodeError::BodyTooLong { .. },
            )
            | Ok(None) => assert!(
                bit / 8 < CHECKSUM_AT,
                "flipped bit {bit} of the body or checksum was not detected by the checksum"
            ),
            other => panic!("flipped bit {bit}: {other:?}"),
        }
    }
}

#[test]
fn counts_outside_their_range_are_refused() {
    for kind in all_kinds() {
        let (low, high) = kind.item_count_range();
        let outside = [low.checked_sub(1), Some(high + 1), Some(usize::from(u16::MAX))];
        for count in outside.into_iter().flatten() {
            let got = count as u32;
            let frame = frame_with_checksum(kind, count as u16, 0, &[]);
            assert_eq!(
                check(&frame),
                Err(DecodeError::BadCount { got, limit: high as u32 }),
                "{kind:?}"
            );
        }
        for count in [low, high] {
            assert!(
                check(&valid_frame(kind, count)).unwrap().is_some(),
                "{kind:?} with {count} items"
            );
        }
    }
}

#[test]
fn a_body_must_have_the_length_of_its_items() {
    for kind in all_kinds() {
        let Some(item_len) = kind.item_len() else { continue };
        for length in [0, 1, item_len - 1, item_len + 1, 2 * item_len] {
            if length > item_len && kind.texts() != TextKinds::NONE {
                // The rest of the body is read as texts.
                continue;
            }
            let frame = frame_with_checksum(kind, 1, 0, &vec![0; length]);
            let expected = DecodeError::BadLength { got: length as u32, expected: item_len as u32 };
            assert_eq!(check(&frame), Err(expected), "{kind:?} with {length} bytes");
        }
    }
}

#[test]
fn budgets_beyond_the_limit_are_refused() {
    for (budget_ms, is_valid) in
        [(0, true), (BUDGET_MS_MAX, true), (BUDGET_MS_MAX + 1, false), (u32::MAX, false)]
    {
        let result =
            check(&frame_with_checksum(Request(Operation::Confirm), 1, budget_ms, &[0; 24]));
        let refused = DecodeError::BudgetTooLong { got: budget_ms, limit: BUDGET_MS_MAX };
        assert_eq!(
            result.map(|header| header.unwrap().budget_ms),
            if is_valid { Ok(budget_ms) } else { Err(refused) }
        );
    }
}

/// The first frame fails every check. The test corrects one error after the other, from the first
/// check to the last.
#[test]
fn checks_come_in_the_documented_order() {
    let mut frame = frame_with_checksum(Request(Operation::Confirm), 0, u32::MAX, &[0; 23]);
    frame[0] = b'X';
    frame[RESERVED_AT] = 1;
    frame[KIND_AT] = 0x7f;
    frame[LENGTH_AT..KIND_AT].copy_from_slice(&u32::MAX.to_le_bytes());
    frame[CHECKSUM_AT] ^= 1;

    assert_eq!(check(&frame).unwrap_err().code(), FaultCode::BadMagic);
    frame[0] = b'S';
    assert_eq!(check(&frame).unwrap_err().code(), FaultCode::ReservedNotZero);
    frame[RESERVED_AT] = 0;
    assert_eq!(check(&frame).unwrap_err().code(), FaultCode::BadKind);
    frame[KIND_AT] = Operation::Confirm as u8;
    assert_eq!(check(&frame).unwrap_err().code(), FaultCode::BodyTooLong);
    frame[LENGTH_AT..KIND_AT].copy_from_slice(&23_u32.to_le_bytes());
    assert_eq!(check(&frame).unwrap_err().code(), FaultCode::BadChecksum);
    complete_frame(&mut frame, Request(Operation::Confirm), PROTOCOL_VERSION_MAX, 0, u32::MAX, 7);
    assert_eq!(check(&frame).unwrap_err().code(), FaultCode::BadCount);
    complete_frame(&mut frame, Request(Operation::Confirm), PROTOCOL_VERSION_MAX, 1, u32::MAX, 7);
    assert_eq!(check(&frame).unwrap_err().code(), FaultCode::BadLength);
    let mut frame = frame_with_checksum(Request(Operation::Confirm), 1, u32::MAX, &[0; 24]);
    assert_eq!(check(&frame).unwrap_err().code(), FaultCode::BudgetTooLong);
    complete_frame(
        &mut frame,
        Request(Operation::Confirm),
        PROTOCOL_VERSION_MAX,
        1,
        BUDGET_MS_MAX,
        7,
    );
    assert_eq!(check(&frame).unwrap().unwrap().frame_len(), frame.len());
}

#[test]
fn an_incomplete_frame_is_not_an_error() {
    let frame = frame_with_checksum(Request(Operation::Cancel), 5, 0, &[0; 120]);
    for arrived in 0..frame.len() {
        assert_eq!(check(&frame[..arrived]), Ok(None), "{arrived} bytes");
    }
    let mut two = frame.clone();
    two.extend_from_slice(&valid_frame(Request(Operation::Ping), 0));
    assert_eq!(
        check(&two).unwrap().unwrap().frame_len(),
        frame.len(),
        "following bytes must not matter"
    );
    assert_eq!(check(&two[frame.len()..]).unwrap().unwrap().kind, Request(Operation::Ping));
}

/// Checks that a body is rejected if it ends in the middle of an item, at any position.
fn assert_truncated_is_rejected<T: RequestItem>() {
    let len = size_of::<T>();
    let row = vec![0; 2 * len];
    for cut in (1..2 * len).filter(|cut| cut % len != 0) {
        let expected =
            DecodeError::BadLength { got: cut as u32, expected: (cut / len * len) as u32 };
        assert_eq!(request::parse_items::<T>(&row[..cut]).err(), Some(expected));
    }
    assert_eq!(request::parse_items::<T>(&row).map(<[T]>::len), Ok(2));
}

#[test]
fn truncated_items_are_refused() {
    assert_truncated_is_rejected::<ReserveItem>();
    assert_truncated_is_rejected::<ReservationIdItem>();
    assert_truncated_is_rejected::<ProductIdItem>();
    assert_truncated_is_rejected::<PutProductItem>();
    assert_truncated_is_rejected::<StockChangeItem>();
    assert_truncated_is_rejected::<ListProductsItem>();
    assert!(response::parse_items::<Answer>(&[0; 47]).is_none());
    assert!(response::parse_items::<ReservationReply>(&[0; 113]).is_none());
    assert!(response::parse_items::<ProductReply>(&[0; 127]).is_none());
}

#[test]
fn every_reserved_byte_of_every_item_must_be_zero() {
    fn refuses<T: RequestItem>(reserved: std::ops::Range<usize>) {
        consumers::assert_only_reserved_rejected::<T>(|at, _| reserved.contains(&at).then_some(at));
    }
    refuses::<ReserveItem>(37..40);
    refuses::<ReservationIdItem>(20..24);
    refuses::<ProductIdItem>(8..8);
    refuses::<StockChangeItem>(29..32);
    refuses::<ListProductsItem>(12..16);
}

#[test]
fn unknown_flags_of_a_put_are_reserved() {
    for bit in 0..32 {
        let mut row = [0; 48];
        row[40 + bit / 8] = 1 << (bit % 8);
        let expected = (bit > 7).then_some(DecodeError::ReservedNotZero { offset: 40 });
        assert_eq!(request::parse_items::<PutProductItem>(&row).err(), expected, "flag bit {bit}");
    }
    for at in 44..48 {
        let mut row = [0; 48];
        row[at] = 1;
        let expected = DecodeError::ReservedNotZero { offset: at as u32 };
        assert_eq!(request::parse_items::<PutProductItem>(&row).err(), Some(expected));
    }
}

#[test]
fn statuses_of_later_versions_are_kept_as_numbers() {
    let mut body = [0; 48];
    body[0] = 99;
    body[1] = 99;
    let answer = response::parse_items::<Answer>(&body).unwrap()[0];
    assert_eq!((answer.status(), answer.status_byte()), (None, 99));
    assert_eq!(answer.state(), response::ReservationState::None);
    assert_eq!(Status::from_byte(0), None, "0 must not be a valid status");
}

proptest! {
    #[test]
    fn arbitrary_bytes_never_panic(bytes in proptest::collection::vec(any::<u8>(), 0..512)) {
        let _ = check(&bytes);
        for kind in all_kinds() {
            let whole = bytes.len() - bytes.len() % kind.item_len().unwrap_or(1);
            let _ = read(kind, &bytes[..whole]);
        }
    }

    #[test]
    fn arbitrary_bodies_with_a_valid_header_never_panic(
        kind in proptest::sample::select(all_kinds()),
        body in proptest::collection::vec(any::<u8>(), 0..2048),
        random_count in any::<u16>(),
    ) {
        let body = &body[..body.len().min(kind.body_len_max())];
        let real_count = body.len() / kind.item_len().unwrap_or(usize::MAX);
        for count in [real_count as u16, random_count] {
            let frame = frame_with_checksum(kind, count, 0, body);
            if let Ok(Some(header)) = check(&frame)
                && let Ok((items, _)) = header.split_body(body)
            {
                let _ = read(kind, items);
            }
        }
    }

    #[test]
    fn frames_keep_their_header(
        kind in proptest::sample::select(all_kinds()),
        version in any::<u8>(),
        budget_ms in 0..=BUDGET_MS_MAX,
        correlation in any::<u64>(),
        count in 0..=ITEMS_MAX,
    ) {
        let (low, high) = kind.item_count_range();
        let count = count.clamp(low, high);
        let mut frame = valid_frame(kind, count);
        complete_frame(&mut frame, kind, version, count as u16, budget_ms, correlation);
        let header = check(&frame).unwrap().unwrap();
        prop_assert_eq!(
            (header.kind, header.version, usize::from(header.count), header.budget_ms, header.correlation),
            (kind, version, count, budget_ms, correlation)
        );
        prop_assert_eq!(frame[COUNT_AT], count as u8);
    }

    #[test]
    fn reservation_ids_round_trip_through_text(number in any::<u128>()) {
        let id = ReservationId(number);
        prop_assert_eq!(id.to_string().parse(), Ok(id));
    }
}
