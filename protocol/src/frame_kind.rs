//! The kinds of frames, and the limits that depend only on the kind.
//!
//! Requests and replies take their properties from the table in [`crate::operation`].

use crate::error::DecodeError;
use crate::handshake::{FAULT_BODY_MAX, HELLO_BODY_MAX, WELCOME_BODY_MAX};
use crate::limits::{ITEMS_MAX, REPLY_BODY_MAX, REQUEST_BODY_MAX};
use crate::operation::Operation;
use crate::response::Answer;
use crate::retired::RetiredRequest;
use crate::text::{TEXTS_LEN_MAX, TextKinds};

/// The bit that distinguishes the kind of a reply from that of its request.
const REPLY_BIT: u8 = 0x80;

/// The kind of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum FrameType {
    /// The client's first frame on a connection.
    Hello,
    /// The server's first frame on a connection.
    Welcome,
    /// The reason why the server closes the connection. It is the server's last frame.
    Fault,
    /// A request.
    Request(Operation),
    /// The reply to a request.
    Reply(Operation),
    /// A request that Sluice no longer serves.
    Retired(RetiredRequest),
    /// The reply to such a request.
    RetiredReply(RetiredRequest),
}

impl FrameType {
    /// Converts a byte to its kind.
    ///
    /// # Errors
    /// [`DecodeError::BadKind`] if no kind has this number.
    #[inline]
    pub fn from_byte(byte: u8) -> Result<Self, DecodeError> {
        match Operation::from_byte(byte & !REPLY_BIT) {
            Some(operation) if byte & REPLY_BIT == 0 => Ok(Self::Request(operation)),
            Some(operation) => Ok(Self::Reply(operation)),
            None => Self::without_operation(byte).ok_or(DecodeError::BadKind { got: byte }),
        }
    }

    #[cold]
    fn without_operation(byte: u8) -> Option<Self> {
        match RetiredRequest::from_byte(byte & !REPLY_BIT) {
            Some(request) if byte & REPLY_BIT == 0 => Some(Self::Retired(request)),
            Some(request) => Some(Self::RetiredReply(request)),
            None => {
                [Self::Hello, Self::Welcome, Self::Fault].into_iter().find(|it| it.byte() == byte)
            }
        }
    }

    /// The number in the header.
    #[inline]
    pub fn byte(self) -> u8 {
        match self {
            Self::Hello => 0x01,
            Self::Welcome => 0x01 | REPLY_BIT,
            Self::Fault => 0xFF,
            Self::Request(operation) => operation as u8,
            Self::Reply(operation) => operation as u8 | REPLY_BIT,
            Self::Retired(request) => request.number,
            Self::RetiredReply(request) => request.number | REPLY_BIT,
        }
    }

    /// Whether clients send frames of this kind.
    pub fn is_request(self) -> bool {
        matches!(self, Self::Hello | Self::Request(_) | Self::Retired(_))
    }

    /// The size of one item in bytes. `None` if the body is not a list of items.
    #[inline]
    pub fn item_len(self) -> Option<usize> {
        match self {
            Self::Hello | Self::Welcome | Self::Fault => None,
            Self::Request(operation) => Some(operation.declaration().item_len),
            Self::Reply(operation) => Some(operation.declaration().row_len),
            Self::Retired(request) => Some(request.item_len.into()),
            Self::RetiredReply(_) => Some(size_of::<Answer>()),
        }
        .filter(|len| *len > 0)
    }

    /// The largest body in bytes, without the texts of a reply.
    #[inline]
    pub fn body_len_max(self) -> usize {
        match self {
            // The server must read a hello before it knows anything about the client. So this limit
            // is as low as possible.
            Self::Hello => HELLO_BODY_MAX,
            Self::Welcome => WELCOME_BODY_MAX,
            Self::Fault => FAULT_BODY_MAX,
            Self::Request(Operation::Ping) | Self::Reply(Operation::Ping) => 0,
            Self::Request(_) | Self::Retired(_) => REQUEST_BODY_MAX,
            Self::Reply(_) | Self::RetiredReply(_) => REPLY_BODY_MAX,
        }
    }

    /// The texts that can follow the items.
    #[inline]
    pub fn texts(self) -> TextKinds {
        match self {
            Self::Request(operation) => operation.declaration().item_texts,
            Self::Reply(operation) => operation.declaration().row_texts,
            Self::Retired(_) => TextKinds::ALL,
            _ => TextKinds::NONE,
        }
    }

    /// The largest body in bytes, with the texts of a reply.
    #[inline]
    pub fn body_len_max_with_texts(self) -> usize {
        let has_texts = !self.is_request() && self.texts() != TextKinds::NONE;
        self.body_len_max() + if has_texts { ITEMS_MAX * TEXTS_LEN_MAX } else { 0 }
    }

    /// The smallest and the largest number of items.
    #[inline]
    pub fn item_count_range(self) -> (usize, usize) {
        match self {
            Self::Hello | Self::Welcome | Self::Fault | Self::Request(Operation::Ping) => (0, 0),
            Self::Request(operation) => (1, operation.declaration().items_max),
            Self::Retired(_) | Self::RetiredReply(_) => (1, ITEMS_MAX),
            Self::Reply(operation) => operation.declaration().row_count_range(),
        }
    }
}
