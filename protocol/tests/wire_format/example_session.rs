//! Tests the binary format byte by byte, with each basic kind of frame. The frames show a
//! short sale (`example_session/sale.rs`), an order system that reads its events
//! (`example_session/consumers.rs`), a sale with tickets (`example_session/access.rs`), a line
//! (`example_session/lines.rs`), and a purchase (`example_session/purchase.rs`).
//!
//! Each frame is given three times: as values, as hexadecimal digits, and in a code block of
//! `example_session.md` with the language `hex` and the frame's name. All three must agree, so
//! neither the code nor the documentation can change alone. Deliberately not here: invalid frames
//! (`malformed.rs`).

mod access;
mod access_bytes;
mod capacity;
mod consumers;
mod lines;
mod lines_bytes;
mod purchase;
mod sale;

use sluice_protocol::FrameType::Reply;
use sluice_protocol::header::{HEADER_LEN, Header, complete_frame};
use sluice_protocol::operation::Operation;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::{FrameType, PROTOCOL_VERSION_MAX, ProductId, ReservationId, UserId};
use zerocopy::{Immutable, IntoBytes};

use crate::page;

const SHOES: ProductId = ProductId(42);
const ANNA: UserId = UserId(7);
const BEN: UserId = UserId(8);
const CLEO: UserId = UserId(9);
/// The id of Anna's reservation. `CLEOS` is that of Cleo.
const ANNAS: ReservationId = ReservationId(0x0199_0000_0000_7000_8000_0000_0000_00a1);
const CLEOS: ReservationId = ReservationId(0x0199_0000_0000_7000_8000_0000_0000_00c3);
/// The id of the restock.
const DELIVERY: ReservationId = ReservationId(0x0199_0000_0000_7000_8000_0000_0000_00d4);
/// The id of the write-off.
const DAMAGE: ReservationId = ReservationId(0x0199_0000_0000_7000_8000_0000_0000_00e5);

/// 2026-11-11 12:00:00 UTC.
const NOON: u64 = 1_794_398_400_000;
const HOLD_MS: u32 = 900_000;

/// The position of a log entry. In this example, entry N has the time N ms after noon.
fn at(index: u64) -> LedgerPosition {
    LedgerPosition { index, time_ms: NOON + index }
}

fn frame(
    kind: FrameType,
    version: u8,
    count: u16,
    budget_ms: u32,
    correlation: u64,
    body: &[u8],
) -> Vec<u8> {
    let mut frame = vec![0; HEADER_LEN];
    frame.extend_from_slice(body);
    complete_frame(&mut frame, kind, version, count, budget_ms, correlation);
    frame
}

fn encode<T: IntoBytes + Immutable>(kind: FrameType, correlation: u64, items: &[T]) -> Vec<u8> {
    frame(kind, PROTOCOL_VERSION_MAX, items.len() as u16, 0, correlation, items.as_bytes())
}

/// All frames of the example: connect, create a product, sell one unit, return two, read, change
/// the stock, and close. Then an order system reads the events, and the shop sells with tickets.
fn example_frames() -> Vec<(String, Vec<u8>)> {
    let mut frames = sale::greetings();
    frames.extend(sale::sale());
    frames.extend(sale::stock_keeping());
    frames.extend(consumers::example_frames());
    frames.extend(capacity::example_frames());
    frames.extend(purchase::example_frames());
    let frames = frames.into_iter().map(|(name, bytes)| (name.to_owned(), bytes));
    frames.chain(access::example_frames()).chain(lines::example_frames()).collect()
}

/// The *golden* frames: the expected bytes of each frame, by name. They must not change.
const GOLDEN: &[(&str, &str)] = &[
    (
        "hello",
        "534c43310c00000001000000000000000000000000000000000000009858d5d4070704000000000073686f70",
    ),
    (
        "welcome",
        "534c4331380000008100000000000000000000000000000000000000f39947d507000004000001000001000000000000\
         ffeeddccbbaa998877665544332211000100000000000000010000000000000000ae7acaa1010000",
    ),
    ("ping", "534c43310000000002070000000000000100000000000000000000004b328495"),
    ("pong", "534c4331000000008207000000000000010000000000000000000000677275fe"),
    (
        "fault",
        "534c43310c000000ff0000000000000000000000000000000000000018e111f0240004000000000069646c65",
    ),
    (
        "put-product",
        "534c43313000000020070100000000000200000000000000000000009ca072cf2a000000000000000300000000000000\
         0000000000000000000000000000000003000000a0bb0d000000000000000000",
    ),
    (
        "put-product-reply",
        "534c433130000000a007010000000000020000000000000000000000c3029ac807000000000000000200000000000000\
         02ae7acaa1010000020000000000000000000000000000000000000000000000",
    ),
    (
        "confirm",
        "534c433118000000110701000000000005000000000000000000000057576bd1a1000000000000800070000000009901\
         0000000000000000",
    ),
    (
        "confirm-reply",
        "534c4331300000009107010000000000050000000000000000000000b207fe2a02020000000000000500000000000000\
         05ae7acaa1010000050000000000000000000000000000000000000000000000",
    ),
    (
        "cancel",
        "534c43311800000012070100000000000600000000000000000000007a9dd37ac3000000000000800070000000009901\
         1100000000000000",
    ),
    (
        "cancel-reply",
        "534c4331300000009207010000000000060000000000000000000000a2ccc8ee03030000000000000600000000000000\
         06ae7acaa1010000060000000000000000000000000000000000000000000000",
    ),
    (
        "give-up-attempt",
        "534c4331180000001307010000000000070000000000000000000000c07bcb2cb2000000000000000000706d65747461\
         0000000000000000",
    ),
    (
        "give-up-attempt-reply",
        "534c4331300000009307010000000000070000000000000000000000017d94c806050000000000000700000000000000\
         07ae7acaa1010000000000000000000000000000000000000000000000000000",
    ),
    (
        "query-reservation",
        "534c433118000000140701000000000008000000000000000000000091b3638ea1000000000000800070000000009901\
         0000000000000000",
    ),
    (
        "query-reservation-reply",
        "534c4331700000009407010000000000080000000000000000000000145004ea07020000000000000700000000000000\
         07ae7acaa1010000000000000000000000000000000000000000000000000000a1000000000000800070000000009901\
         2a00000000000000070000000000000001000000000000000500000000000000000000000000000005ae7acaa1010000",
    ),
    (
        "query-product",
        "534c43310800000015070100000000000900000000000000000000006b53dc5c2a00000000000000",
    ),
    (
        "query-product-reply",
        "534c43318000000095070100000000000900000000000000000000002e59fa6207000000000000000700000000000000\
         07ae7acaa10100000000000000000000000000000000000000000000000000002a000000000000000300000000000000\
         0200000000000000000000000000000001000000000000000000000000000000000000000000000003000000a0bb0d00\
         00000000000000000000000000000000",
    ),
    (
        "restock",
        "534c43312000000021070100000000000a0000000000000000000000fe5c08bbd4000000000000800070000000009901\
         2a000000000000000500000000000000",
    ),
    (
        "restock-reply",
        "534c433130000000a1070100000000000a0000000000000000000000d590f78107000000000000000800000000000000\
         08ae7acaa1010000070000000000000000000000000000000000000000000000",
    ),
    (
        "write-off",
        "534c43312000000022070100000000000b000000000000000000000067d161bfe5000000000000800070000000009901\
         2a000000000000000700000000000000",
    ),
    (
        "write-off-reply",
        "534c433130000000a2070100000000000b0000000000000000000000182ae95907000000000000000900000000000000\
         09ae7acaa1010000080000000000000000000000000000000000000000000000",
    ),
    ("seal", "534c43310800000023070100000000000c00000000000000000000004aff0a5f2a00000000000000"),
    (
        "seal-reply",
        "534c433130000000a3070100000000000c000000000000000000000044ccfb4707000000000000000a00000000000000\
         0aae7acaa1010000090000000000000000000000000000000000000000000000",
    ),
    (
        "list-products",
        "534c43311000000024070100000000000d000000000000000000000065032d3000000000000000006400000000000000",
    ),
    (
        "list-products-reply",
        "534c433180000000a4070100000000000d00000000000000000000000a220d6207000000000000000a00000000000000\
         0aae7acaa10100000000000000000000000000000000000000000000000000002a000000000000000100000000000000\
         0000000000000000000000000000000001000000000000000000000000000000000000000000000003000000a0bb0d00\
         04000000000000000000000000000000",
    ),
];

/// Names and digits of all golden frames.
fn all() -> impl Iterator<Item = (&'static str, &'static str)> {
    GOLDEN
        .iter()
        .chain(consumers::GOLDEN)
        .chain(capacity::GOLDEN)
        .chain(purchase::GOLDEN)
        .chain(access_bytes::GOLDEN)
        .chain(lines_bytes::GOLDEN)
        .copied()
}

fn golden(name: &str) -> Vec<u8> {
    let (_, digits) =
        all().find(|(golden, _)| *golden == name).unwrap_or_else(|| panic!("no frame {name}"));
    page::bytes_of(digits)
}

fn body_of(name: &str) -> Vec<u8> {
    golden(name)[HEADER_LEN..].to_vec()
}

#[test]
fn values_encode_to_the_golden_bytes() {
    let names: Vec<_> = example_frames().into_iter().map(|(name, _)| name).collect();
    assert_eq!(names, all().map(|(name, _)| name).collect::<Vec<_>>());
    for (name, bytes) in example_frames() {
        assert_eq!(page::digits_of(&bytes), page::digits_of(&golden(&name)), "{name}");
    }
}

#[test]
fn the_documentation_shows_the_golden_bytes() {
    let mut shown = page::frames();
    for (name, _) in all() {
        let bytes = shown
            .remove(name)
            .unwrap_or_else(|| panic!("example_session.md has no block `hex {name}`"));
        assert_eq!(
            page::digits_of(&bytes),
            page::digits_of(&golden(name)),
            "block `hex {name}` in example_session.md"
        );
    }
    assert!(
        shown.is_empty(),
        "blocks in example_session.md without a golden frame: {:?}",
        shown.keys()
    );
}

#[test]
fn golden_frames_pass_every_check() {
    for (name, _) in all() {
        let frame = golden(name);
        let header = Header::parse(&frame).expect(name).expect(name);
        assert_eq!(header.frame_len(), frame.len(), "{name}");
        header.check_body(&frame).expect(name);
        let handshake =
            matches!(header.kind, FrameType::Hello | FrameType::Welcome | FrameType::Fault);
        assert_eq!(header.version, if handshake { 0 } else { PROTOCOL_VERSION_MAX }, "{name}");
    }
}

#[test]
fn a_reply_has_the_correlation_and_count_of_its_request() {
    for (name, _) in all() {
        let Some(request_name) = name.strip_suffix("-reply") else { continue };
        let request = Header::parse(&golden(request_name)).unwrap().unwrap();
        let reply = Header::parse(&golden(name)).unwrap().unwrap();
        assert_eq!(reply.kind.byte(), request.kind.byte() | 0x80, "{name}");
        assert_eq!(reply.correlation, request.correlation, "{name}");
        // The reply to a fetch contains its header and all events.
        assert!(reply.count == request.count || reply.kind == Reply(Operation::Fetch), "{name}");
        assert_eq!(reply.budget_ms, 0, "{name}");
    }
}
