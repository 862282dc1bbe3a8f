//! The flags with which a put forbids or allows late confirms.
//!
//! A put without these flags keeps the setting, so older clients do not undo it. A change affects
//! only new reservations. So an expiry that was reported as final stays final.

use zerocopy::little_endian::U32;

use super::PutProductItem;

/// Flag bit of [`PutProductItem`]: a hold that starts from now on cannot be confirmed after it has
/// expired. It takes precedence over [`PUT_ALLOW_LATE_CONFIRMS`].
pub const PUT_FORBID_LATE_CONFIRMS: u32 = 64;
/// Flag bit of [`PutProductItem`]: a hold that starts from now on can be confirmed after it has
/// expired. This is the default of a new product.
pub const PUT_ALLOW_LATE_CONFIRMS: u32 = 128;

const BOTH_FLAGS: u32 = PUT_FORBID_LATE_CONFIRMS | PUT_ALLOW_LATE_CONFIRMS;

impl PutProductItem {
    /// Returns this item, changed so that it allows or forbids late confirms.
    #[must_use]
    pub fn with_late_confirms(mut self, are_allowed: bool) -> Self {
        let flag = if are_allowed { PUT_ALLOW_LATE_CONFIRMS } else { PUT_FORBID_LATE_CONFIRMS };
        self.flags = U32::new(self.flags.get() & !BOTH_FLAGS | flag);
        self
    }

    /// The bits [`PUT_FORBID_LATE_CONFIRMS`] and [`PUT_ALLOW_LATE_CONFIRMS`] of the flags.
    pub fn late_confirm_flags(&self) -> u32 {
        self.flags.get() & BOTH_FLAGS
    }

    /// Whether the put allows late confirms. `None` if it keeps the setting.
    pub fn late_confirms(&self) -> Option<bool> {
        let flags = self.late_confirm_flags();
        (flags != 0).then_some(flags == PUT_ALLOW_LATE_CONFIRMS)
    }
}
