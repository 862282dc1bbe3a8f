//! Misbehaving clients. One thread drives thousands of them.

use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};

use sluice_protocol::handshake::ProtocolFault;
use sluice_protocol::header::{HEADER_LEN, Header};
use sluice_protocol::limits::{ITEMS_MAX, REQUEST_BODY_MAX};
use sluice_protocol::operation::Operation;
use sluice_protocol::request::ProductIdItem;
use sluice_protocol::{FaultCode, FrameType, PROTOCOL_VERSION_MAX, ProductId};
use sluice_testkit::raw_client::{HOLDS_MAX, RawClient, frame, hello, hold_frame, hold_item};
use zerocopy::IntoBytes;

use super::PRODUCT;

/// `connect_many` opens this many connections, and then reads their Welcome frames. The number is
/// less than the server's accept backlog, which macOS limits to 128.
const GREETED_AT_ONCE: usize = 100;

/// Opens `count` connections and completes the handshake on each.
pub(crate) fn connect_many(address: SocketAddr, count: usize) -> Vec<RawClient> {
    let mut all: Vec<RawClient> = Vec::with_capacity(count);
    while all.len() < count {
        let from = all.len();
        all.extend((from..count.min(from + GREETED_AT_ONCE)).map(|_| {
            let mut raw = RawClient::connect(address);
            raw.send(&hello());
            raw
        }));
        for raw in &mut all[from..] {
            assert_eq!(raw.receive().0.kind, FrameType::Welcome);
        }
    }
    all
}

/// Opens `count` connections that send nothing.
pub(crate) fn connect_silent(address: SocketAddr, count: usize) -> Vec<RawClient> {
    (0..count).map(|_| RawClient::connect(address)).collect()
}

/// Opens `count` connections that close their sending side without having sent anything.
pub(crate) fn connect_half_closed(address: SocketAddr, count: usize) -> Vec<RawClient> {
    let all = connect_silent(address, count);
    all.iter().for_each(|raw| raw.stream.shutdown(Shutdown::Write).unwrap());
    all
}

/// Opens `count` connections, sends part of a frame on each, and closes them.
pub(crate) fn open_and_abandon(address: SocketAddr, count: usize) {
    for raw in &mut connect_many(address, count) {
        let frame = hold_frame(1, &[hold_item(1, PRODUCT, 1, 1)]);
        raw.send(&frame[..frame.len() / 2]);
    }
}

/// Sends one more byte of a frame on each connection, and drops the connections that the server has
/// closed. The frame is large, so it takes many rounds.
pub(crate) fn send_next_byte(all: &mut Vec<RawClient>, byte: usize) {
    let frame = large_frame();
    all.retain_mut(|raw| raw.stream.write_all(&frame[byte..=byte]).is_ok());
}

/// Sends a large frame on each connection, except for its last byte.
pub(crate) fn send_all_but_last_byte(all: &mut [RawClient]) {
    let frame = large_frame();
    for raw in all {
        write_available(&mut raw.stream, &frame[..frame.len() - 1]);
    }
}

fn large_frame() -> Vec<u8> {
    let holds: Vec<_> = (0..HOLDS_MAX as u128).map(|cart| hold_item(cart, PRODUCT, 1, 1)).collect();
    hold_frame(1, &holds)
}

/// A client that repeats the request with the longest reply as often as its socket accepts it, and
/// reads no replies.
pub(crate) struct NonReadingClient {
    raw: RawClient,
    query: Vec<u8>,
    /// Number of bytes of the current request that have been sent.
    at: usize,
}

/// Opens `count` such clients. Their receive buffers are small, so the server must keep the replies
/// that they do not read.
pub(crate) fn connect_non_reading(address: SocketAddr, count: usize) -> Vec<NonReadingClient> {
    let reads: Vec<ProductIdItem> =
        (0..ITEMS_MAX).map(|_| ProductIdItem::new(ProductId(PRODUCT))).collect();
    let query =
        frame(FrameType::Request(Operation::QueryProduct), reads.len(), 9, reads.as_bytes());
    let all = (0..count).map(|_| NonReadingClient {
        raw: RawClient::connect_with_small_buffer(address),
        query: query.clone(),
        at: 0,
    });
    all.collect()
}

/// Each client sends its request `times` more times, or until its socket is full.
pub(crate) fn send_queries(all: &mut [NonReadingClient], times: usize) {
    for client in all {
        for _ in 0..times {
            client.at += write_available(&mut client.raw.stream, &client.query[client.at..]);
            if client.at < client.query.len() {
                break;
            }
            client.at = 0;
        }
    }
}

/// Writes without blocking and returns the number of accepted bytes. A closed connection is not an
/// error here.
fn write_available(stream: &mut TcpStream, bytes: &[u8]) -> usize {
    stream.set_nonblocking(true).unwrap();
    stream.write(bytes).unwrap_or_else(|error| {
        let is_closed = matches!(error.kind(), ErrorKind::BrokenPipe | ErrorKind::ConnectionReset);
        assert!(is_closed || error.kind() == ErrorKind::WouldBlock, "{error}");
        0
    })
}

/// Frames that violate the protocol in every possible way, each with the expected fault. The
/// boolean says whether the client completes a valid handshake before it sends the frame.
pub(crate) fn malformed_frames() -> Vec<(bool, Vec<u8>, FaultCode)> {
    let good = hold_frame(1, &[hold_item(1, PRODUCT, 1, 1)]);
    let changed = |at: usize, bytes: &[u8]| {
        let mut frame = good.clone();
        frame[at..at + bytes.len()].copy_from_slice(bytes);
        frame
    };
    // Adds a valid checksum to a frame with invalid fields.
    let sealed = |mut frame: Vec<u8>| {
        let mut sum = crc32fast::Hasher::new();
        sum.update(&frame[..28]);
        sum.update(&frame[HEADER_LEN..]);
        let sum = sum.finalize().to_le_bytes();
        frame[28..HEADER_LEN].copy_from_slice(&sum);
        frame
    };
    let too_long = (REQUEST_BODY_MAX as u32 + 1).to_le_bytes();
    let mut bad_name = hello();
    bad_name[HEADER_LEN + 8] = 0xff;
    let mut other_version = hello();
    other_version[HEADER_LEN] = 9;
    other_version[HEADER_LEN + 1] = 9;
    vec![
        (true, changed(0, b"GET "), FaultCode::BadMagic),
        (true, changed(4, &too_long), FaultCode::BodyTooLong),
        (true, changed(4, &u32::MAX.to_le_bytes()), FaultCode::BodyTooLong),
        (true, changed(8, &[0x7f]), FaultCode::BadKind),
        (true, changed(8, &[FrameType::Reply(Operation::HoldPurchase).byte()]), FaultCode::BadKind),
        (true, sealed(changed(9, &[PROTOCOL_VERSION_MAX - 1])), FaultCode::BadVersion),
        (true, sealed(changed(10, &0_u16.to_le_bytes())), FaultCode::BadCount),
        (true, sealed(changed(10, &u16::MAX.to_le_bytes())), FaultCode::BadCount),
        (true, sealed(changed(10, &2_u16.to_le_bytes())), FaultCode::BadLength),
        (true, sealed(changed(12, &u32::MAX.to_le_bytes())), FaultCode::BudgetTooLong),
        (true, changed(24, &[1]), FaultCode::ReservedNotZero),
        (true, changed(28, &[0; 4]), FaultCode::BadChecksum),
        (true, changed(HEADER_LEN, &[0xff]), FaultCode::BadChecksum),
        (true, sealed(changed(HEADER_LEN + 37, &[1])), FaultCode::ReservedNotZero),
        (true, hello(), FaultCode::HelloRepeated),
        (false, frame(FrameType::Request(Operation::Ping), 0, 1, &[]), FaultCode::HelloExpected),
        (
            false,
            b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03 a client that speaks TLS".to_vec(),
            FaultCode::BadMagic,
        ),
        (false, sealed(bad_name), FaultCode::BadText),
        (false, sealed(other_version), FaultCode::NoCommonVersion),
    ]
}

/// Sends one invalid frame on each of `count` connections. Each must receive the expected fault,
/// and nothing after it.
pub(crate) fn send_malformed_frames(address: SocketAddr, count: usize) -> Vec<FaultCode> {
    let kinds = malformed_frames();
    let mut codes = Vec::with_capacity(count);
    for nth in 0..count {
        let (after_hello, bytes, code) = &kinds[nth % kinds.len()];
        let mut raw = if *after_hello {
            RawClient::with_handshake(address)
        } else {
            RawClient::connect(address)
        };
        raw.send(bytes);
        let (header, body) = raw.receive();
        assert_eq!(header.kind, FrameType::Fault, "{code:?}");
        assert_eq!(ProtocolFault::decode(&body).unwrap().code, *code as u16, "{code:?}");
        assert_eq!(raw.stream.read(&mut [0; 1]).unwrap_or(0), 0, "a fault is the last frame");
        codes.push(*code);
    }
    codes
}

/// Reads everything that a client received before the connection was closed. Returns whether it
/// starts with a fault of this code.
pub(crate) fn received_fault(raw: &mut RawClient, code: FaultCode) -> bool {
    let mut bytes = Vec::new();
    let _: std::io::Result<usize> = raw.stream.read_to_end(&mut bytes);
    let Ok(Some(header)) = Header::parse(&bytes) else { return false };
    header.kind == FrameType::Fault
        && ProtocolFault::decode(&bytes[HEADER_LEN..]).is_ok_and(|fault| fault.code == code as u16)
}
