//! Moves a ledger into a new cluster, when it is certain that the old one has answered nothing
//! later.
//!
//! The new cluster is paused as after a restore, because the old nodes must be gone. But it needs
//! none of the precautions against lost answers: no takeover, no count, no new keys for draws, and
//! an expired hold can still be confirmed late.

use sluice_protocol::ClusterId;

use crate::Ledger;

impl Ledger {
    /// Whether this ledger still waits for what an earlier restore has lacked.
    pub fn may_lack_sales(&self) -> bool {
        self.is_paused() && !self.log.restore().status().is_lossless()
    }

    /// Like [`Self::mark_restored`], for a ledger that has all that `previous` has answered.
    ///
    /// # Panics
    /// If `resume_after` is not greater than the last sequence, or if [`Self::may_lack_sales`].
    pub fn mark_lossless(&mut self, previous: ClusterId, resume_after: u64, now_ms: u64) {
        assert!(!self.may_lack_sales(), "the earlier restore is complete");
        self.log.mark_lossless(previous, resume_after, now_ms);
        self.enter_new_cluster();
    }
}
