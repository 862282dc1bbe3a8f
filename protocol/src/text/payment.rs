//! The payment that has bought an order.

use zerocopy::{FromBytes, IntoBytes};

pub(crate) use super::reference::Reference;
use crate::limits::PAYMENT_ID_MAX;

const REFERENCE_LEN: usize = size_of::<Reference>();

/// The lengths that a [`PaymentText`] can have, with what the ledger appends for itself.
pub(super) const PAYMENT_LENS: std::ops::RangeInclusive<usize> =
    REFERENCE_LEN + 1..=REFERENCE_LEN + 1 + PAYMENT_ID_MAX + 9;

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
