//! Moves a ledger into a new cluster, when it is certain that the old one has answered nothing
//! later.
//!
//! The new cluster is paused as after a restore, because the old nodes must be gone. But it needs
//! none of the precautions against lost answers: no takeover, no count, no new keys for draws, and
//! an expired hold can still be confirmed late.

use sluice_protocol::ClusterId;

use crate::Ledger;
use crate::formats::Formats;

impl Ledger {
    /// Whether this ledger still waits for what an earlier restore has lacked.
    pub fn may_lack_sales(&self) -> bool {
        self.is_paused() && !self.log.restore.status().is_lossless()
    }

    /// Like [`Self::mark_restored`], for a ledger that has all that `previous` has answered.
    ///
    /// # Panics
    /// If `resume_after` is not greater than the last sequence, or if [`Self::may_lack_sales`].
    pub fn mark_lossless(&mut self, previous: ClusterId, resume_after: u64, now_ms: u64) {
        assert!(resume_after > self.log.sequence, "a new cluster skips sequences");
        assert!(!self.may_lack_sales(), "the earlier restore is complete");
        self.log.require_format(Formats::OLD_NODES_FROM);
        self.log.now_ms = now_ms.max(self.log.now_ms + 1);
        let state = &mut self.log.restore;
        if state.skipped.is_empty() {
            state.origin = previous.0;
        }
        state.previous = previous.0;
        state.last_known = self.log.sequence;
        state.skipped.push((self.log.sequence + 1, resume_after));
        self.log.sequence = resume_after;
        state.missing_from_ms = self.log.now_ms;
        state.counts_from_ms = 0;
        state.is_paused = true;
        state.is_caught_up = true;
        state.catalogue.was_recorded = state.catalogue.is_recorded;
        state.catalogue.is_complete = true;
        self.groups.set_skipped(&state.skipped);
        self.groups.remove_all_members();
        self.keep_holds();
    }
}
