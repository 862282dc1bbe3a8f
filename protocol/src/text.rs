//! A shop's own words: the texts that name a product, a user and a reservation, and the note of a
//! reservation.
//!
//! Items, rows and events keep their numbers and their fixed sizes. Texts travel beside them, so a
//! shop with numbers pays nothing. A frame, a log entry, an image and an event file all have the
//! same list, with one entry for each item:
//!
//! ```text
//! 0 3 the lengths of the product, the user and the id
//! 3 2 the length of the note; bit 15 announces the order, 14 the trace, 13 the keys, 12 the round
//! 5 … the four texts
//! … … the order: its length in one byte, an OrderLink, and the name of the order
//! … … the keys: their number in one byte, and each BuyerKey
//! … … the round: its length in one byte, the slot (8 bytes), 1 for a trial, and the drop
//! … … the payment, if bit 11 is set: its length in one byte, and a PaymentText or a staff mark
//! … … the trace: the 25 bytes of a TraceParent
//! ```
//!
//! A length of 0 means that there is no such text.

mod buyer_key;
#[doc(hidden)]
mod fields;
mod key;
#[doc(hidden)]
mod kinds;
#[doc(hidden)]
mod list;
pub(crate) mod payment;
pub(crate) mod reference;
mod round;
mod short_reference;
#[doc(hidden)]
mod staff_mark;
mod trace;

use std::fmt;

use thiserror::Error;

pub use self::buyer_key::{BuyerKey, BuyerKeyError, KeyKind};
#[doc(hidden)]
pub use self::buyer_key::{STORED_KEYS_MAX, keys_from_words, keys_to_text};
#[doc(hidden)]
pub use self::fields::{TEXTS_LEN_MAX, TextFields};
pub use self::key::{ProductKey, ReservationKey, UserKey};
#[doc(hidden)]
pub use self::kinds::TextKinds;
#[doc(hidden)]
pub use self::list::TextList;
pub use self::round::DropRound;
#[doc(hidden)]
pub use self::staff_mark::{is_staff_reason, staff_mark};
pub use self::trace::{TraceParent, TraceParentError};
use crate::limits::{NAME_MAX, NOTE_MAX};
use crate::{ProductId, ReservationId, UserId};

/// Why a text cannot be a name or a note.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum TextError {
    /// A name is empty.
    #[error("expected a number or a text of 1 to {NAME_MAX} bytes, but it is empty")]
    Empty,
    /// A name has this many bytes.
    #[error("expected at most {NAME_MAX} bytes of UTF-8, but got {0}")]
    TooLong(usize),
    /// A name contains U+0000, which a text column of PostgreSQL cannot store.
    #[error("a name cannot contain the character NUL")]
    Nul,
    /// A note has this many bytes.
    #[error("expected a note of at most {NOTE_MAX} bytes, but got {0}")]
    NoteTooLong(usize),
}

fn check_name(text: &str) -> Result<(), TextError> {
    match text.len() {
        0 => Err(TextError::Empty),
        len if len > NAME_MAX => Err(TextError::TooLong(len)),
        _ if text.as_bytes().contains(&0) => Err(TextError::Nul),
        _ => Ok(()),
    }
}

fn as_name(bytes: &[u8]) -> Option<&str> {
    str::from_utf8(bytes).ok().filter(|text| !text.is_empty())
}

/// The texts of one reservation or event. It has none if its shop uses numbers and UUIDs, and
/// sends no traces.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Texts(Box<[u8]>);

impl Texts {
    /// Whether there is no text.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The name of the product, such as its SKU.
    pub fn product(&self) -> Option<&str> {
        as_name(self.fields().product)
    }

    /// The name of the user.
    pub fn user(&self) -> Option<&str> {
        as_name(self.fields().user)
    }

    /// The name of the reservation or stock change, such as an order number.
    pub fn id(&self) -> Option<&str> {
        as_name(self.fields().id)
    }

    /// The note of the reservation. Sluice does not interpret it.
    pub fn note(&self) -> Option<&[u8]> {
        Some(self.fields().note).filter(|note| !note.is_empty())
    }

    /// The buyer keys of the reservation, such as the hash of a card.
    pub fn keys(&self) -> impl Iterator<Item = BuyerKey> {
        self.fields().keys.iter().copied().filter(|key| key.period_start_ms().is_none())
    }

    /// The order to which a line or a return belongs. `None` for a reservation that has only ever
    /// had one line.
    pub fn order(&self) -> Option<OrderPart> {
        let (link, name) = self.fields().link()?;
        Some(OrderPart {
            id: ReservationKey::from_parts(link.order(), as_name(name)),
            version: link.version(),
            line: link.line(),
            lines: link.lines(),
            is_drawn: link.is_drawn(),
        })
    }

    /// The round of the drop that has sold these units. `None` outside drops.
    pub fn round(&self) -> Option<DropRound> {
        DropRound::from_text(self.fields().round)
    }

    /// The reference of a hold. In a sold order and its returns, the one that was paid.
    pub fn reference(&self) -> Option<payment::Reference> {
        Some(self.fields().payment_text()?.reference)
    }

    /// The provider's id of the payment that has bought the order.
    pub fn payment(&self) -> Option<&str> {
        as_name(self.fields().payment_text()?.id)
    }

    /// Why staff have placed this order past the rules for buyers. `None` for all other orders.
    pub fn staff_reason(&self) -> Option<&str> {
        self.fields().staff_reason()
    }

    /// The trace of the request that has caused the event. An expiry has none, and neither has a
    /// reservation that is read.
    pub fn traceparent(&self) -> Option<TraceParent> {
        self.fields().trace.copied().filter(TraceParent::has_ids)
    }

    /// The product with this number, as its shop names it.
    pub fn product_key(&self, number: ProductId) -> ProductKey {
        ProductKey::from_parts(number, self.product())
    }

    /// The user with this number, as the shop names them.
    pub fn user_key(&self, number: UserId) -> UserKey {
        UserKey::from_parts(number, self.user())
    }

    /// The reservation with this id, as its shop names it.
    pub fn id_key(&self, id: ReservationId) -> ReservationKey {
        ReservationKey::from_parts(id, self.id())
    }

    #[doc(hidden)]
    #[inline]
    pub fn fields(&self) -> TextFields<'_> {
        TextFields::decode(&self.0).unwrap_or_default().0
    }
}

#[doc(hidden)]
impl From<TextFields<'_>> for Texts {
    #[inline]
    fn from(fields: TextFields<'_>) -> Self {
        if fields.is_empty() {
            return Self::default();
        }
        let mut bytes = Vec::with_capacity(fields.encoded_len());
        fields.encode(&mut bytes);
        Self(bytes.into())
    }
}

impl fmt::Debug for Texts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.fields().fmt(f)
    }
}

/// Where a line belongs. A consumer has a whole cart or return when it has `lines` events with
/// the same difference between their sequence and their `line`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct OrderPart {
    /// The id of the order. For a return, that of the order whose units come back.
    pub id: ReservationKey,
    /// The version of the order: 1, or that of its last change. 0 if it is folded.
    pub version: u16,
    /// The number of this line in its cart or return, from 1.
    pub line: u16,
    /// The lines of the cart or the return, with the drawn ones.
    pub lines: u16,
    /// Whether the line has the units that other lines draw on.
    pub is_drawn: bool,
}

/// The name of a product or a user in a result that is `Copy`.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Name {
    len: u8,
    bytes: [u8; NAME_MAX],
}

impl Name {
    /// `None` if the bytes are empty, too long, or not UTF-8.
    #[doc(hidden)]
    pub fn from_bytes(text: &[u8]) -> Option<Self> {
        let len = as_name(text)?.len();
        let mut bytes = [0; NAME_MAX];
        bytes.get_mut(..len)?.copy_from_slice(text);
        Some(Self { len: len as u8, bytes })
    }

    /// The text.
    pub fn as_str(&self) -> &str {
        as_name(&self.bytes[..self.len.into()]).unwrap_or_default()
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl fmt::Debug for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}
