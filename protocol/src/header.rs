//! The header of a frame, and the checks of a frame before its body is decoded.
//!
//! [`Header::parse`] checks, in this order: magic, reserved bytes, kind, and the limit of the
//! length. After the body has arrived, [`Header::check_body`] checks the checksum, the count,
//! the length against the count, and the budget.
//!
//! The caller checks that the frame has the connection's protocol version, and that a frame of this
//! kind is allowed now.

use zerocopy::little_endian::{U16, U32, U64};
use zerocopy::{FromBytes, IntoBytes};

use crate::error::DecodeError;
use crate::frame_kind::FrameType;
use crate::limits::{BUDGET_MS_MAX, TEXT_REQUEST_BODY_MAX};
use crate::text::{TextKinds, TextList};
use crate::wire_type::{WireForm, WireType, layouts};

/// The size of a frame header in bytes.
pub const HEADER_LEN: usize = 32;

/// `SLC1` as a little-endian number.
pub const MAGIC: u32 = u32::from_le_bytes(*b"SLC1");

#[doc(hidden)]
pub const HEADER_FORM: WireForm = RawHeader::FORM;

const CHECKSUM_OFFSET: usize = 28;

layouts! {
    /// The start of every frame.
    struct RawHeader: Debug {
        /// `53 4c 43 31`, "SLC1".
        magic: U32,
        /// Of the body, which follows the header.
        length: U32,
        /// That of a request, a reply, a hello, a welcome or a fault.
        kind: u8,
        /// Of the connection. 0 in hello, welcome and fault.
        version: u8,
        /// The items in the body. 0 if it does not consist of items.
        count: U16,
        /// How long the server may work on a request. 0 = its default, and 0 in replies.
        budget_ms: U32,
        /// Chosen by the client, and copied into the reply. 0 in welcome and fault.
        correlation: U64,
        reserved: U32 as WireForm::Reserved,
        /// CRC-32 of bytes 0 to 27, and then the body.
        checksum: U32,
    }
}

const _: () = assert!(size_of::<RawHeader>() == HEADER_LEN);

/// A header whose magic, reserved bytes, kind and length are valid. [`Header::check_body`]
/// checks the checksum, the count, the body length and the budget. The caller checks the version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    /// The kind of the frame.
    pub kind: FrameType,
    /// The protocol version. 0 in hello, welcome and fault.
    pub version: u8,
    /// The number of items in the body.
    pub count: u16,
    /// How long the server may work on the frame, in milliseconds. 0 means the server's default.
    pub budget_ms: u32,
    /// A number that the client chooses for a request. The reply contains the same number.
    pub correlation: u64,
    /// The length of the body in bytes.
    pub length: u32,
    checksum: u32,
    /// The texts that may follow the items.
    texts: TextKinds,
}

impl Header {
    /// Decodes the header at the start of `bytes`. Returns `None` if there are fewer than
    /// [`HEADER_LEN`] bytes.
    ///
    /// # Errors
    /// The magic, the kind, the reserved bytes or the length are invalid.
    #[inline]
    pub fn parse(bytes: &[u8]) -> Result<Option<Self>, DecodeError> {
        let Ok((raw, _)) = RawHeader::ref_from_prefix(bytes) else {
            return Ok(None);
        };
        if raw.magic.get() != MAGIC {
            return Err(DecodeError::BadMagic { got: raw.magic.get() });
        }
        if let Some(at) = raw.reserved.as_bytes().iter().position(|byte| *byte != 0) {
            return Err(DecodeError::ReservedNotZero { offset: 24 + at as u32 });
        }
        let kind = FrameType::from_byte(raw.kind)?;
        let got = raw.length.get();
        let limit = kind.body_len_max_with_texts() as u32;
        if got > limit {
            return Err(DecodeError::BodyTooLong { got, limit });
        }
        Ok(Some(Self {
            kind,
            version: raw.version,
            count: raw.count.get(),
            budget_ms: raw.budget_ms.get(),
            correlation: raw.correlation.get(),
            length: raw.length.get(),
            checksum: raw.checksum.get(),
            texts: kind.texts(),
        }))
    }

    /// Checks a complete frame, header and body, against this header.
    ///
    /// # Errors
    /// The checksum, the count, the length of the body or the budget are invalid. They are checked
    /// in this order.
    ///
    /// # Panics
    /// If `frame` is not exactly this header and its body. The caller must use
    /// [`Header::frame_len`].
    pub fn check_body(&self, frame: &[u8]) -> Result<(), DecodeError> {
        assert_eq!(frame.len(), self.frame_len(), "the caller passes exactly one frame");
        let computed = checksum(&frame[..CHECKSUM_OFFSET], &frame[HEADER_LEN..]);
        if computed != self.checksum {
            return Err(DecodeError::BadChecksum { got: self.checksum, computed });
        }
        let (low, high) = self.kind.item_count_range();
        if (self.count as usize) < low || self.count as usize > high {
            return Err(DecodeError::BadCount { got: u32::from(self.count), limit: high as u32 });
        }
        if let Some(item_len) = self.kind.item_len() {
            let expected = (item_len * self.count as usize) as u32;
            let got = self.length;
            let limit = TEXT_REQUEST_BODY_MAX as u32;
            if got < expected || (got > expected && self.texts == TextKinds::NONE) {
                return Err(DecodeError::BadLength { got, expected });
            }
            if got > expected.max(limit) && self.kind.is_request() {
                return Err(DecodeError::BodyTooLong { got, limit });
            }
        }
        if self.budget_ms > BUDGET_MS_MAX {
            return Err(DecodeError::BudgetTooLong { got: self.budget_ms, limit: BUDGET_MS_MAX });
        }
        Ok(())
    }

    /// Splits a checked body into its items and their texts.
    ///
    /// # Errors
    /// The texts are invalid, or this kind of request may not have them.
    #[doc(hidden)]
    #[inline]
    pub fn split_body<'a>(&self, body: &'a [u8]) -> Result<(&'a [u8], TextList), DecodeError> {
        let count = usize::from(self.count);
        let items_len = self.kind.item_len().map_or(body.len(), |item_len| item_len * count);
        let (items, texts) = body.split_at(items_len);
        let texts = TextList::decode(texts, count)?;
        if self.kind.is_request() {
            texts.check(self.texts)?;
        }
        Ok((items, texts))
    }

    /// The length of header and body in bytes.
    #[inline]
    pub fn frame_len(&self) -> usize {
        HEADER_LEN + self.length as usize
    }
}

/// The CRC-32 of the header up to the checksum field, and of the body.
fn checksum(head: &[u8], body: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(head);
    hasher.update(body);
    hasher.finalize()
}

/// Completes a frame by writing its header. The body must already be in `frame[HEADER_LEN..]`.
///
/// `version` is the protocol version of the connection, or 0 for hello, welcome and fault.
///
/// # Panics
/// If `frame` is shorter than a header, or if the body is longer than its kind allows.
pub fn complete_frame(
    frame: &mut [u8],
    kind: FrameType,
    version: u8,
    count: u16,
    budget_ms: u32,
    correlation: u64,
) {
    let length = frame.len().checked_sub(HEADER_LEN).expect("the buffer has space for the header");
    let length_max = kind.body_len_max_with_texts();
    assert!(length <= length_max, "a body of {length} bytes is too long for {kind:?}");
    let (head, body) = frame.split_at_mut(HEADER_LEN);
    let raw = RawHeader {
        magic: U32::new(MAGIC),
        length: U32::new(length as u32),
        kind: kind.byte(),
        version,
        count: U16::new(count),
        budget_ms: U32::new(budget_ms),
        correlation: U64::new(correlation),
        reserved: U32::ZERO,
        checksum: U32::ZERO,
    };
    head.copy_from_slice(raw.as_bytes());
    let checksum = checksum(&head[..CHECKSUM_OFFSET], body);
    head[CHECKSUM_OFFSET..].copy_from_slice(&checksum.to_le_bytes());
}
