//! Tells the checker of `true_time` when entries were proposed, and how wrong the clocks have been.

use sluice_core::published::WriteLevel;
use sluice_core::replica::OUTAGE_MS;

use super::World;
use super::true_time::{BASE_ERROR_MS, TrueTimeChecker};
use crate::clock::START_MS;
use crate::coverage::Path;

/// The error that a change of the leader can add, in milliseconds: the time that the anchor needed
/// to reach the new leader, and the drift of the monotonic clock of this leader since then.
const ELECTION_ERROR_MS: u64 = 2_000;
/// Corrections of the ledger clock and drift together change ledger time by less than 1 ms in every
/// `DRIFT_ONE_IN` ms.
const DRIFT_ONE_IN: u64 = 4;

impl World {
    /// Records what a process has proposed, and checks the newly committed entries.
    pub(super) fn check_true_time(&mut self, host_index: usize) {
        let true_ms = START_MS + self.now_us() / 1000;
        let Some(process) = &mut self.hosts[host_index].process else { return };
        for entry in process.appended.drain(..) {
            self.true_time.proposed_ms.entry(entry).or_insert(true_ms);
        }
        if process.published.leader() == process.published.node().0 {
            self.inspect_clocks(host_index, true_ms);
        }
        let grace_ms = self.plan.outage_rules.grace_ms.into();
        while self.plan.disks_are_reliable
            && self.true_time.checked_index < self.checkers.timeline().last_index()
        {
            if let Err(what) = self.true_time.check_next(self.checkers.timeline(), grace_ms) {
                let TrueTimeChecker { checked_index, extra_error_ms, .. } = self.true_time;
                let error_ms = BASE_ERROR_MS + extra_error_ms;
                let what = format!("entry {checked_index}: {what}; {error_ms} ms are permitted");
                return self.fail("true time", what);
            }
        }
    }

    /// Increases the permitted error if this leader cannot know the true time.
    fn inspect_clocks(&mut self, leader: usize, true_ms: u64) {
        let (now_us, host, checker) = (self.now_us(), &self.hosts[leader], &mut self.true_time);
        let Some(process) = &host.process else { return };
        let voters = &process.members.voters;
        let wrong = self.hosts.iter().filter(|host| !host.clock.is_correct(now_us));
        if 2 * wrong.clone().filter(|host| voters.contains(&host.node)).count() >= voters.len() {
            checker.wrong_majority_ms = true_ms;
        }
        // After a voter's clock is corrected, the leader still uses its old, wrong reading for a
        // few seconds.
        let is_majority_wrong = true_ms < checker.wrong_majority_ms + OUTAGE_MS;
        let elapsed_ms =
            true_ms - std::mem::replace(&mut checker.inspected_ms, true_ms).max(START_MS);
        if is_majority_wrong || host.clock.drifts() {
            checker.extra_error_ms += elapsed_ms.div_ceil(DRIFT_ONE_IN);
        }
        if let Some(&term) = process.terms_led.last().filter(|term| **term > checker.term) {
            checker.term = term;
            checker.extra_error_ms += if wrong.count() > 0 { ELECTION_ERROR_MS } else { 0 };
        }
        if process.published.write_level() < WriteLevel::AllRequests {
            checker.low_disk_ms = true_ms;
        }
        let Some(jump) = process.actions.time_jump else { return };
        if jump.follows_outage {
            self.coverage.hit(if jump.is_agreed {
                Path::TimeJumpToVoters
            } else {
                Path::TimeJumpToLeaderClock
            });
        }
        if is_majority_wrong || !jump.is_agreed {
            checker.extra_error_ms = checker.extra_error_ms.max(jump.to_ms.abs_diff(true_ms));
        }
    }
}
