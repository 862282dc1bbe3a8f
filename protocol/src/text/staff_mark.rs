//! The mark of an order by staff, with its reason.
//!
//! No payment buys such an order, so the mark takes the place of the text `payment`. No request of
//! a buyer or a shop can have that text, and it stays with the order wherever this is stored.

use super::fields::TextFields;
use super::payment::{Reference, is_payment_id};

const PREFIX_LEN: usize = size_of::<Reference>() + 1;

/// Its last byte is a length that no payment's id has, so a mark is never read as a payment.
const PREFIX: [u8; PREFIX_LEN] = [u8::MAX; PREFIX_LEN];

/// Whether staff can give this reason: up to 200 bytes without NUL, and more than white space.
pub fn is_staff_reason(reason: &str) -> bool {
    is_payment_id(reason.as_bytes()) && !reason.trim().is_empty()
}

/// The text `payment` of an order by staff.
pub fn staff_mark(reason: &str) -> Vec<u8> {
    [&PREFIX[..], reason.as_bytes()].concat()
}

impl<'a> TextFields<'a> {
    /// It is empty if the order was restored from a database that could not store its letters.
    pub fn staff_reason(&self) -> Option<&'a str> {
        let reason = self.payment.strip_prefix(&PREFIX)?;
        str::from_utf8(reason).ok().filter(|_| reason.is_empty() || is_payment_id(reason))
    }
}
