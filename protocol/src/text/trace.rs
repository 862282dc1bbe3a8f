//! The header `traceparent` of W3C Trace Context, as text and as the 25 bytes that travel.

use std::fmt;
use std::str::FromStr;

use thiserror::Error;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

const TEXT_LEN: usize = 55;

/// Where the digits of the trace id, the parent id and the flags are. A dash precedes each part.
const PARTS: [(usize, usize); 3] = [(3, 35), (36, 52), (53, 55)];

/// The flags *sampled* and *random*. A later version may give the others a meaning.
const KNOWN_FLAGS: u8 = 3;

/// The span that has sent a request, such as
/// `00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01`. Sluice copies it to the events that
/// the request causes, and creates no spans of its own.
#[derive(Clone, Copy, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(transparent)]
pub struct TraceParent([u8; 25]);

/// A text is no `traceparent`. A server that receives it continues without a trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error(
    "expected a W3C traceparent in lower case whose ids are not zero, such as \
     00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
)]
#[non_exhaustive]
pub struct TraceParentError;

impl TraceParent {
    /// Reads the value of the header. `None` if it is invalid. A later version becomes version 00.
    pub fn from_header(value: &[u8]) -> Option<Self> {
        let (text, rest) = value.trim_ascii().split_first_chunk::<TEXT_LEN>()?;
        let flags = match (read_byte(&text[..2])?, rest) {
            (0, []) => u8::MAX,
            (1..=0xfe, [] | [b'-', ..]) => KNOWN_FLAGS,
            _ => return None,
        };
        let mut bytes = [0; 25];
        for (byte, at) in bytes.iter_mut().zip(digit_positions()) {
            *byte = read_byte(&text[at..at + 2])?;
        }
        bytes[24] &= flags;
        let has_dashes = PARTS.iter().all(|(start, _)| text[start - 1] == b'-');
        Some(Self(bytes)).filter(|trace| has_dashes && trace.has_ids())
    }

    /// The trace id, the parent id and the flags, unchecked.
    #[doc(hidden)]
    pub const fn from_wire(bytes: [u8; 25]) -> Self {
        Self(bytes)
    }

    pub(super) fn has_ids(&self) -> bool {
        self.0[..16] != [0; 16] && self.0[16..24] != [0; 8]
    }
}

impl FromStr for TraceParent {
    type Err = TraceParentError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::from_header(text.as_bytes()).ok_or(TraceParentError)
    }
}

impl fmt::Display for TraceParent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = [b'-'; TEXT_LEN];
        text[..2].fill(b'0');
        for (byte, at) in self.0.iter().zip(digit_positions()) {
            let digits = [byte >> 4, byte & 15].map(|half| b"0123456789abcdef"[usize::from(half)]);
            text[at..at + 2].copy_from_slice(&digits);
        }
        f.pad(str::from_utf8(&text).expect("digits and dashes are ASCII"))
    }
}

impl fmt::Debug for TraceParent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Where the two digits of each byte start.
fn digit_positions() -> impl Iterator<Item = usize> {
    PARTS.into_iter().flat_map(|(start, end)| (start..end).step_by(2))
}

fn read_byte(digits: &[u8]) -> Option<u8> {
    digits.iter().try_fold(0, |byte, digit| match digit {
        b'0'..=b'9' => Some(byte << 4 | (digit - b'0')),
        b'a'..=b'f' => Some(byte << 4 | (digit - b'a' + 10)),
        _ => None,
    })
}
