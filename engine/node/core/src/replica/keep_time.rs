//! Runs the ledger clock, opens the gate when ledger time is current, and transfers the leadership
//! if the system clock of the leader is wrong.

use super::Replica;
use super::leadership::LeadershipState;
use super::ledger_clock::ClockWait;
use super::voter_clocks::CLOCK_TOLERANCE_MS;
use crate::published::WriteLevel;
use crate::time::Moment;

/// How the clocks differ, for operators. All values are milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockStatus {
    /// The median clock of the voters minus ledger time. It is negative if ledger time is ahead. If
    /// the median is unknown, the system clock of this node is used instead.
    pub ledger_lag_ms: i64,
    /// The system clock of this node minus the median clock of the voters. 0 if that is unknown.
    pub own_offset_ms: i64,
}

impl Replica {
    /// Why this leader does not move ledger time forward. `None` if it does, or does not lead.
    pub fn clock_wait(&self) -> Option<ClockWait> {
        self.ledger_clock.wait()
    }

    /// Ends [`ClockWait::Synchronisation`], because the kernel reports a synchronised clock.
    pub fn clock_synchronised(&mut self) {
        self.ledger_clock.record_synchronised();
    }

    /// Compares ledger time and the system clock with the clocks of the voters.
    pub fn clock_status(&self, now: Moment) -> ClockStatus {
        let readings = self.voter_clocks.readings(now, &self.members.applied().voters);
        let ledger_ms = self.applied.ledger().now_ms();
        let median_ms = readings.median_ms(ledger_ms).unwrap_or(now.system_ms);
        ClockStatus {
            ledger_lag_ms: median_ms.wrapping_sub(ledger_ms) as i64,
            own_offset_ms: now.system_ms.wrapping_sub(median_ms) as i64,
        }
    }

    /// Exchanges clock requests and responses with the voters. On the leader, it also updates the
    /// ledger clock, opens the gate, and checks the system clock. The replica must call it before
    /// it proposes entries. `has_applied` says whether entries were just applied.
    pub(super) fn keep_time(&mut self, now: Moment, has_applied: bool) {
        if self.voter_clocks.has_messages() {
            let ledger_ms = self.applied.ledger().now_ms();
            let can_sell = self.applied.published().can_sell();
            let own = self.ledger_clock.report(now, can_sell);
            let voters = &self.members.applied().voters;
            self.voter_clocks.exchange(now, voters, own, &mut self.outbox, |report| {
                self.ledger_clock.adopt_anchor(now, report, ledger_ms);
            });
        }
        if self.leadership.may_propose() {
            self.update_ledger_clock(now, has_applied);
            self.open_gate_if_current(now);
            self.transfer_if_clock_is_wrong(now);
        } else {
            self.ledger_clock.stop();
        }
        if self.members.contains_own_node() {
            let is_urgent = self.ledger_clock.is_unset() && self.clock_wait().is_none();
            self.voter_clocks.ask(now, &self.members.applied().voters, is_urgent, &mut self.outbox);
        }
    }

    /// Whether the disk has space for confirms and time entries.
    pub(super) fn accepts_confirms(&self) -> bool {
        self.applied.published().write_level() >= WriteLevel::ExistingReservations
    }

    fn update_ledger_clock(&mut self, now: Moment, has_applied: bool) {
        let ledger_ms = self.applied.ledger().now_ms();
        let is_idle = self.durability.is_idle() && self.pending_entries.is_empty();
        // A leader that has just applied entries can commit. An idle leader has no such proof. But
        // it counts as able to commit, because it would step down if it lost contact with a
        // majority.
        let can_commit = (is_idle || has_applied) && self.accepts_confirms();
        let clock = &mut self.ledger_clock;
        if clock.start(now, ledger_ms) || clock.detect_outage(now, can_commit, ledger_ms) {
            // The ledger clock is now unset. Ask the voters for their clocks again at once. Their
            // responses may also contain a later anchor than this node has.
            self.voter_clocks.reset();
        }
        let readings = || self.voter_clocks.readings(now, &self.members.applied().voters);
        if clock.is_unset() && self.pending_entries.is_empty() {
            clock.try_set(now, &readings(), ledger_ms);
        }
        clock.slew(now, readings);
        if let Some(clock_ms) = clock.read(now) {
            self.applied.published().set_ledger_clock(now, clock_ms);
            self.applied.published().set_voters_offset(clock.voters_offset_ms());
        }
    }

    /// Opens the gate of a new leader when ledger time has caught up with the ledger clock. If the
    /// disk has no space for time entries, ledger time cannot catch up. In this case the gate opens
    /// without waiting, so that operators can send the commands that free disk space.
    fn open_gate_if_current(&mut self, now: Moment) {
        if matches!(self.leadership.state(), LeadershipState::WaitingForLedgerTime)
            && !self.ledger_clock.is_unset()
            && (self.ledger_clock.is_ledger_current(self.applied.ledger().now_ms())
                || !self.accepts_confirms())
        {
            let published = self.applied.published();
            let clock_ms = published.ledger_clock_ms(now).max(self.applied.ledger().now_ms());
            published.set_leader_since(clock_ms);
            self.leadership.open(self.applied.open_gate(self.node.raft.term));
        }
    }

    /// Transfers the leadership if a majority of the voters agrees on another time than the clock
    /// of this node. The new leader must have all committed entries, a correct clock, and free disk
    /// space. While there is no such voter, this node continues to lead.
    fn transfer_if_clock_is_wrong(&mut self, now: Moment) {
        if !self.leadership.take_clock_check() {
            return;
        }
        let raft = &self.node.raft;
        let voters = &self.members.applied().voters;
        let Some(agreed_ms) = self.voter_clocks.readings(now, voters).agreed_ms() else { return };
        if now.system_ms.abs_diff(agreed_ms) <= CLOCK_TOLERANCE_MS {
            return;
        }
        let has_caught_up =
            |node| raft.prs().get(node).is_some_and(|peer| peer.matched >= raft.raft_log.committed);
        let is_fit = |node: &u64| {
            has_caught_up(*node) && self.voter_clocks.is_fit_to_lead(now, *node, agreed_ms)
        };
        if let Some(node) = voters.iter().copied().find(is_fit) {
            // If the transfer fails, the next check tries again.
            let _ = self.transfer_leadership(node);
        }
    }
}
