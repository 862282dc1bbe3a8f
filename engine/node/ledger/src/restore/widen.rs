//! Restores a ledger whose last log entries the lost cluster may have replaced.

use crate::Ledger;

impl Ledger {
    /// Lets the gap start after `sequence`, which was committed by `time_ms`. Consumers may know
    /// other events under the later sequences. Call it after [`Self::mark_restored`].
    pub fn widen_gap(&mut self, sequence: u64, time_ms: u64) {
        let state = &mut self.log.restore;
        let (first, _) = state.skipped.last_mut().expect("the ledger was restored");
        *first = (sequence + 1).min(*first);
        state.last_known = state.last_known.min(sequence);
        state.missing_from_ms = state.missing_from_ms.min(time_ms);
        self.groups.set_skipped(&state.skipped);
    }
}
