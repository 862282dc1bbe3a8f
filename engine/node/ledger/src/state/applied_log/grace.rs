//! The grace period after an outage, in which no hold expires.
//!
//! Buyers pay during an outage, but the shop cannot confirm their reservations. Without a grace
//! period, their units would go to other buyers as soon as ledger time has moved forward.

use rkyv::{Archive, Deserialize, Serialize};

/// The time from the start of the latest outage to the end of its grace period. A hold whose
/// deadline is within this time expires at `until_ms`. The deadline in the record of the hold does
/// not change.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct GracePeriod {
    /// The ledger time before the outage. Holds with this deadline or an earlier one stay expired,
    /// because a client may already have seen them as expired.
    pub(crate) after_ms: u64,
    /// The ledger time at which the grace period ends. 0 if there has been no outage.
    pub(crate) until_ms: u64,
}

impl GracePeriod {
    /// Starts a grace period, or extends the current one. `before_ms` is the ledger time before the
    /// outage.
    pub(crate) fn start(&mut self, before_ms: u64, until_ms: u64) {
        *self = Self { after_ms: self.cutoff_ms(before_ms), until_ms: until_ms.max(self.until_ms) };
    }

    /// The latest deadline that counts as passed at ledger time `now_ms`. It never decreases.
    #[inline]
    pub(crate) fn cutoff_ms(&self, now_ms: u64) -> u64 {
        if now_ms < self.until_ms { self.after_ms } else { now_ms }
    }

    /// The ledger time at which a hold with this deadline expires. The deadline 0 means that there
    /// is no hold, and is returned unchanged.
    #[inline]
    pub(crate) fn expiry_ms(&self, deadline_ms: u64) -> u64 {
        if deadline_ms > self.after_ms { deadline_ms.max(self.until_ms) } else { deadline_ms }
    }
}
