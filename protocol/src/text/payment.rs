//! The reference of a hold, and the payment that has bought an order.

use std::fmt;
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use thiserror::Error;
use zerocopy::little_endian::{U16, U64, U128};
use zerocopy::{FromBytes, IntoBytes};

use crate::ReservationId;
use crate::limits::PAYMENT_ID_MAX;
use crate::wire_type::layouts;

/// A text that begins with a letter is no flag of a command, and no formula of a spreadsheet.
const PREFIX: &str = "r";
const REFERENCE_LEN: usize = size_of::<Reference>();
const CHECKED_LEN: usize = REFERENCE_LEN + size_of::<u32>();

/// The lengths that a [`PaymentText`] can have, with what the ledger appends for itself.
pub(super) const PAYMENT_LENS: std::ops::RangeInclusive<usize> =
    REFERENCE_LEN + 1..=REFERENCE_LEN + 1 + PAYMENT_ID_MAX + 9;

layouts! {
    /// What a payment is for: one version of one hold of a cart. As text, it is `r`, and then these
    /// bytes and their CRC-32 in base64url: 44 characters.
    pub struct Reference {
        /// The id of the cart's first order, `NAME#1`.
        cart: U128 => ReservationId,
        /// The sequence of the first event of this version. Not even a restore uses it again.
        sequence: U64 => u64,
        /// The number of the order in its cart.
        number: U16 => u16,
        /// The version of the order.
        version: U16 => u16,
    }
}

/// A text is no reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("expected a reference: the 44 characters that the hold of a cart has returned, unchanged")]
#[non_exhaustive]
pub struct ReferenceError;

impl Reference {
    /// The number of characters in its text.
    pub const TEXT_LEN: usize = 44;

    #[doc(hidden)]
    #[inline]
    pub fn new(cart: ReservationId, sequence: u64, number: u16, version: u16) -> Self {
        let [number, version] = [number, version].map(U16::new);
        Self { cart: cart.0.into(), sequence: sequence.into(), number, version }
    }

    /// Its text, without the cost of a formatter.
    #[doc(hidden)]
    pub fn write_text<'a>(&self, text: &'a mut [u8; Self::TEXT_LEN]) -> &'a str {
        let (prefix, rest) = text.split_at_mut(PREFIX.len());
        prefix.copy_from_slice(PREFIX.as_bytes());
        URL_SAFE_NO_PAD.encode_slice(self.with_checksum(), rest).expect("it has space");
        str::from_utf8(text).expect("base64 is ASCII")
    }

    fn with_checksum(&self) -> [u8; CHECKED_LEN] {
        let mut bytes = [0; CHECKED_LEN];
        bytes[..REFERENCE_LEN].copy_from_slice(self.as_bytes());
        bytes[REFERENCE_LEN..].copy_from_slice(&crc32fast::hash(self.as_bytes()).to_le_bytes());
        bytes
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.write_text(&mut [0; Self::TEXT_LEN]))
    }
}

impl fmt::Debug for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}v{}@{}", self.cart(), self.number, self.version, self.sequence)
    }
}

impl std::hash::Hash for Reference {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.as_bytes().hash(state);
    }
}

impl FromStr for Reference {
    type Err = ReferenceError;

    fn from_str(text: &str) -> Result<Self, ReferenceError> {
        let encoded = text.strip_prefix(PREFIX).filter(|_| text.len() == Self::TEXT_LEN);
        let mut bytes = [0; CHECKED_LEN];
        let decoded = URL_SAFE_NO_PAD.decode_slice(encoded.ok_or(ReferenceError)?, &mut bytes);
        let (reference, _) = Self::read_from_prefix(&bytes).expect("the bytes are longer");
        let is_intact = decoded.is_ok() && reference.with_checksum() == bytes;
        if is_intact { Ok(reference) } else { Err(ReferenceError) }
    }
}

/// Whether a provider's id of a payment is 1 to `PAYMENT_ID_MAX` bytes of UTF-8 without NUL.
pub fn is_payment_id(id: &[u8]) -> bool {
    (1..=PAYMENT_ID_MAX).contains(&id.len()) && !id.contains(&0) && str::from_utf8(id).is_ok()
}

/// The text `payment` of an item: a reference, the length of a payment's id in one byte, and this
/// id. Only the ledger's own records have further bytes.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PaymentText<'a> {
    /// That of the hold. Once a payment has bought the order, the one that it has named.
    pub reference: Reference,
    /// Empty unless a payment has bought the order.
    pub id: &'a [u8],
}

impl<'a> PaymentText<'a> {
    /// Returns the text at the start of these bytes, and the others.
    #[inline]
    pub fn split(bytes: &'a [u8]) -> Option<(Self, &'a [u8])> {
        let (reference, rest) = Reference::read_from_prefix(bytes).ok()?;
        let (len, rest) = rest.split_first()?;
        let (id, rest) = rest.split_at_checked((*len).into())?;
        Some((Self { reference, id }, rest))
    }

    /// `None` unless the bytes are exactly one valid text.
    pub fn checked(bytes: &'a [u8]) -> Option<Self> {
        let (text, rest) = Self::split(bytes)?;
        (rest.is_empty() && (text.id.is_empty() || is_payment_id(text.id))).then_some(text)
    }

    #[inline]
    pub fn append_to(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self.reference.as_bytes());
        out.push(self.id.len() as u8);
        out.extend_from_slice(self.id);
    }

    pub fn to_text(&self) -> Vec<u8> {
        let mut text = Vec::new();
        self.append_to(&mut text);
        text
    }
}
