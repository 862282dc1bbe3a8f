//! A reference implementation of the protocol, written from docs/internals/protocol.md. The fuzz
//! targets compare the code of Sluice with it. It parses the whole stream at once, and uses no
//! types of Sluice.
//!
//! It is slow and as simple as the specification. So if the results differ, the error is probably
//! in Sluice. The constants of the protocol are written out again on purpose, so that a wrong
//! constant in Sluice is found. Deliberately not here: partial reads, the limit of frames in
//! flight, replies, and the requests that only older programs send.

mod kinds;
pub mod texts;

pub use kinds::{KINDS, KindRow, is_retired, item_flags, kind};

/// The versions of the protocol that a server speaks.
pub const VERSIONS: std::ops::RangeInclusive<u8> = 6..=7;

/// Length of a frame header, in bytes.
pub const HEADER_LEN: usize = 32;

/// The kind of a hello frame.
pub const HELLO: u8 = 0x01;

/// The kind of a ping frame.
pub const PING: u8 = 0x02;

const BAD_MAGIC: u16 = 1;
const BAD_VERSION: u16 = 2;
const BODY_TOO_LONG: u16 = 3;
const BAD_KIND: u16 = 4;
const RESERVED_NOT_ZERO: u16 = 5;
const BAD_CHECKSUM: u16 = 6;
const BAD_LENGTH: u16 = 7;
const BAD_COUNT: u16 = 8;
const BUDGET_TOO_LONG: u16 = 9;
const BAD_TEXT: u16 = 10;
const NO_COMMON_VERSION: u16 = 32;
const HELLO_EXPECTED: u16 = 33;
const HELLO_REPEATED: u16 = 34;

/// A valid header. The body is not checked yet.
#[derive(Clone, Copy, Debug)]
pub struct ReferenceHeader {
    /// The specification of its kind.
    pub row: KindRow,
    /// Length of the body, in bytes.
    pub length: usize,
    /// The protocol version.
    pub version: u8,
    /// The number of items.
    pub count: u16,
    /// The time budget in milliseconds.
    pub budget_ms: u32,
    /// The correlation id.
    pub correlation: u64,
    /// Whether texts may follow the items or rows.
    pub allows_texts: bool,
}

/// Converts little-endian bytes to a number.
pub fn number(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |sum, byte| sum << 8 | u64::from(*byte))
}

/// Parses the header at the start of `bytes`. Returns `None` if it is incomplete, and the fault
/// code if it is invalid.
pub fn parse_header(bytes: &[u8]) -> Result<Option<ReferenceHeader>, u16> {
    if bytes.len() < HEADER_LEN {
        return Ok(None);
    }
    if &bytes[0..4] != b"SLC1" {
        return Err(BAD_MAGIC);
    }
    if number(&bytes[24..28]) != 0 {
        return Err(RESERVED_NOT_ZERO);
    }
    let Some(row) = kind(bytes[8]) else { return Err(BAD_KIND) };
    let length = number(&bytes[4..8]) as usize;
    if length > row.body_max + if texts::are_in_reply(row.kind) { 1024 * 1329 } else { 0 } {
        return Err(BODY_TOO_LONG);
    }
    Ok(Some(ReferenceHeader {
        row,
        length,
        version: bytes[9],
        count: number(&bytes[10..12]) as u16,
        budget_ms: number(&bytes[12..16]) as u32,
        correlation: number(&bytes[16..24]),
        allows_texts: !texts::allowed(row.kind).is_empty() || texts::are_in_reply(row.kind),
    }))
}

/// Checks a complete frame whose header is valid: the checksum, the number of items and the budget.
/// The contents of the items are not checked.
pub fn check_body(header: &ReferenceHeader, frame: &[u8]) -> Result<(), u16> {
    let checksum = crc(&[&frame[0..28], &frame[HEADER_LEN..]].concat());
    if number(&frame[28..32]) != u64::from(checksum) {
        return Err(BAD_CHECKSUM);
    }
    if header.count < header.row.count.0 || header.count > header.row.count.1 {
        return Err(BAD_COUNT);
    }
    let items_len = header.row.item_len * usize::from(header.count);
    if header.allows_texts && header.length > items_len {
        if header.length > 57_344 && header.row.kind < 0x80 {
            return Err(BODY_TOO_LONG);
        }
    } else if header.row.item_len != 0 && header.length != items_len {
        return Err(BAD_LENGTH);
    }
    if header.budget_ms > 60_000 {
        return Err(BUDGET_TOO_LONG);
    }
    Ok(())
}

/// Checks the items of a request.
pub fn check_items(row: &KindRow, body: &[u8]) -> Result<(), u16> {
    for item in body.chunks(row.item_len) {
        let is_set = |(from, to): &(usize, usize)| item[*from..*to].iter().any(|byte| *byte != 0);
        let has_unknown_flag =
            item_flags(row.kind).iter().any(|(at, valid)| item[*at] & !valid != 0);
        // In the settings of a group, a cancel reason is valid only with the flag that cancels the
        // holds of dead letters.
        let has_unused_reason =
            matches!(row.kind, 0x30 | 0x60) && item[44] == 0 && is_set(&(48, 52));
        if has_unknown_flag || has_unused_reason || row.reserved.iter().any(is_set) {
            return Err(RESERVED_NOT_ZERO);
        }
    }
    Ok(())
}

/// Returns the name in a hello frame, or its fault code.
pub fn parse_hello(body: &[u8]) -> Result<String, u16> {
    if body.len() < 8 {
        return Err(BAD_LENGTH);
    }
    if body[3] != 0 || body[6] != 0 || body[7] != 0 {
        return Err(RESERVED_NOT_ZERO);
    }
    let name_len = usize::from(body[2]);
    let credentials_len = number(&body[4..6]) as usize;
    if name_len > 64 || credentials_len > 4096 || body.len() != 8 + name_len + credentials_len {
        return Err(BAD_LENGTH);
    }
    let name = String::from_utf8(body[8..8 + name_len].to_vec()).map_err(|_| BAD_TEXT)?;
    if !(body[0]..=body[1]).any(|version| VERSIONS.contains(&version)) {
        return Err(NO_COMMON_VERSION);
    }
    Ok(name)
}

/// A message from a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientMessage {
    /// A hello frame with the name of the client.
    Hello(String),
    /// A ping with its correlation id.
    Ping(u64),
    /// A frame with requests.
    Request {
        /// The kind of the requests.
        kind: u8,
        /// The correlation id.
        correlation: u64,
        /// The time budget in milliseconds.
        budget_ms: u32,
        /// The encoded items.
        body: Vec<u8>,
        /// The texts of each item.
        texts: Vec<texts::ItemTexts>,
    },
    /// An error: the fault code with which the server closes the connection.
    Fault(u16),
}

/// Parses a whole stream. Returns each message with the number of bytes after which a server must
/// report it.
pub fn parse_stream(bytes: &[u8]) -> Vec<(usize, ClientMessage)> {
    let mut messages = Vec::new();
    let mut version = 0;
    let mut at = 0;
    loop {
        match first_message(&bytes[at..], version) {
            Ok(None) => return messages,
            Ok(Some((len, message))) => {
                if version == 0 {
                    // The message is a hello. Its second byte is the client's highest version.
                    version = bytes[at + HEADER_LEN + 1].min(*VERSIONS.end());
                }
                at += len;
                messages.push((at, message));
            }
            Err((len, fault)) => {
                messages.push((at + len, ClientMessage::Fault(fault)));
                return messages;
            }
        }
    }
}

/// Returns the first message and its length. If there is a fault, returns its code and the number
/// of bytes that are needed to detect it. `version` is that of the connection, or 0 before the
/// hello.
fn first_message(
    bytes: &[u8],
    version: u8,
) -> Result<Option<(usize, ClientMessage)>, (usize, u16)> {
    let Some(header) = parse_header(bytes).map_err(|fault| (HEADER_LEN, fault))? else {
        return Ok(None);
    };
    let kind = header.row.kind;
    let has_hello = version != 0;
    let header_fault = |fault| Err((HEADER_LEN, fault));
    if kind >= 0x80 {
        return header_fault(BAD_KIND);
    }
    if kind == HELLO && has_hello {
        return header_fault(HELLO_REPEATED);
    }
    if kind != HELLO && !has_hello {
        return header_fault(HELLO_EXPECTED);
    }
    if header.version != version {
        return header_fault(BAD_VERSION);
    }
    let end = HEADER_LEN + header.length;
    if bytes.len() < end {
        return Ok(None);
    }
    let body_fault = |fault| (end, fault);
    check_body(&header, &bytes[..end]).map_err(body_fault)?;
    let body = &bytes[HEADER_LEN..end];
    let message = match kind {
        HELLO => ClientMessage::Hello(parse_hello(body).map_err(body_fault)?),
        PING => ClientMessage::Ping(header.correlation),
        _ => {
            let (body, rest) = body.split_at(header.row.item_len * usize::from(header.count));
            let texts = texts::parse(kind, header.count, rest).ok_or(body_fault(BAD_TEXT))?;
            check_items(&header.row, body).map_err(body_fault)?;
            let correlation = header.correlation;
            let budget_ms = header.budget_ms;
            ClientMessage::Request { kind, correlation, budget_ms, body: body.to_vec(), texts }
        }
    };
    Ok(Some((end, message)))
}

/// Computes the CRC-32 of Ethernet, bit by bit.
pub fn crc(bytes: &[u8]) -> u32 {
    let mut remainder = u32::MAX;
    for byte in bytes {
        remainder ^= u32::from(*byte);
        for _ in 0..8 {
            let carry = remainder & 1;
            remainder >>= 1;
            if carry == 1 {
                remainder ^= 0xedb8_8320;
            }
        }
    }
    !remainder
}

/// Corrects the header at the start of `bytes`: writes the magic, the length, the reserved bytes
/// and the checksum. The other fields are not changed.
pub fn correct_header(bytes: &mut [u8]) {
    if bytes.len() < HEADER_LEN {
        return;
    }
    let length = (bytes.len() - HEADER_LEN) as u32;
    bytes[0..4].copy_from_slice(b"SLC1");
    bytes[4..8].copy_from_slice(&length.to_le_bytes());
    bytes[24..28].fill(0);
    let checksum = crc(&[&bytes[0..28], &bytes[HEADER_LEN..]].concat());
    bytes[28..32].copy_from_slice(&checksum.to_le_bytes());
}

#[test]
fn the_checksum_matches_the_specification() {
    assert_eq!(crc(b"123456789"), 0xcbf4_3926);
}
