//! Whether this node leads, and whether it accepts requests.
//!
//! A new leader accepts requests only after three steps. First, it is elected. Second, it applies
//! the first entry of its term, so its ledger contains everything that earlier leaders have
//! committed. Third, it moves ledger time close to the ledger clock, and opens the gate.
//!
//! Deliberately not here: elections, which Raft decides, and the reactions to a change of the
//! leadership (`role_change`).

use std::sync::Arc;

use super::ticks::ticks_for_ms;
use crate::gate::Gate;

/// Ticks between two checks of the leader's system clock. A check can start a transfer of the
/// leadership, which interrupts the sale for a moment.
const CLOCK_CHECK_TICKS: u32 = ticks_for_ms(5_000);

/// The steps from an election to an open gate.
#[derive(Debug)]
pub(super) enum LeadershipState {
    /// Another node leads, or the leader is unknown.
    NotLeader,
    /// Elected. The first entry of this term is not applied here yet, so nothing may be answered.
    Elected,
    /// Leading, but ledger time lags the clock too much to decide whether a sale is open. Time
    /// entries must be applied first.
    WaitingForLedgerTime,
    /// Leading, and the gate is open.
    Open(Arc<Gate>),
    /// Shutting down. Requests in flight are completed, and no new ones are accepted.
    Stopping,
}

/// The leadership of this node. Raft's role can change during each call of Raft. So the replica
/// first passes the new role to [`Self::end_if_lost`] and then to [`Self::begin_if_elected`], and
/// only then calls [`Self::state`].
///
/// The gate opens at most once in each term, and only after the first entry of this term was
/// applied here. After [`Self::stop`], it never opens again.
#[derive(Debug)]
pub(super) struct Leadership {
    state: LeadershipState,
    /// The last term in which this node led. It may be the current one.
    last_led_term: u64,
    /// The terms that it has led before, as long as their entries may still be applied here.
    earlier_led_terms: Vec<u64>,
    /// Ticks since this node last led.
    ticks_since_leading: u32,
    /// Ticks with an open gate since the leader last checked its system clock.
    ticks_since_clock_check: u32,
}

impl Leadership {
    /// A node that has just started does not lead.
    pub(super) fn new() -> Self {
        Self {
            state: LeadershipState::NotLeader,
            last_led_term: 0,
            earlier_led_terms: Vec::new(),
            ticks_since_leading: 0,
            ticks_since_clock_check: 0,
        }
    }

    pub(super) fn state(&self) -> &LeadershipState {
        &self.state
    }

    /// The gate, if it is open.
    pub(super) fn gate(&self) -> Option<&Arc<Gate>> {
        match &self.state {
            LeadershipState::Open(gate) => Some(gate),
            _ => None,
        }
    }

    /// Whether this node may propose entries: it leads, has applied the first entry of its term,
    /// and is not shutting down.
    pub(super) fn may_propose(&self) -> bool {
        matches!(self.state, LeadershipState::WaitingForLedgerTime | LeadershipState::Open(_))
    }

    /// Whether this process has led the term of an entry that it is about to apply.
    pub(super) fn has_led(&self, term: u64) -> bool {
        self.last_led_term == term || self.earlier_led_terms.contains(&term)
    }

    /// Ends the leadership if this node no longer leads its term. Returns whether it has ended now.
    /// It compares terms and not only roles: between two calls, the node can lose the leadership
    /// and win it again in a later term.
    pub(super) fn end_if_lost(&mut self, term: u64, leads: bool) -> bool {
        let leads_same_term = leads && term == self.last_led_term;
        let is_lost = !leads_same_term
            && !matches!(self.state, LeadershipState::NotLeader | LeadershipState::Stopping);
        if is_lost {
            self.state = LeadershipState::NotLeader;
        }
        is_lost
    }

    /// Begins the leadership if this node was elected. Returns whether it has begun now.
    pub(super) fn begin_if_elected(&mut self, term: u64, leads: bool) -> bool {
        let is_elected = leads && matches!(self.state, LeadershipState::NotLeader);
        if is_elected {
            debug_assert!(term > self.last_led_term, "a node leads each term at most once");
            self.state = LeadershipState::Elected;
            self.earlier_led_terms.push(self.last_led_term);
            self.last_led_term = term;
            self.ticks_since_leading = 0;
        }
        is_elected
    }

    /// Records that the first entry of this term was applied here.
    pub(super) fn record_first_entry_applied(&mut self) {
        self.earlier_led_terms.clear();
        if matches!(self.state, LeadershipState::Elected) {
            self.state = LeadershipState::WaitingForLedgerTime;
        }
    }

    /// Records that the gate was opened.
    pub(super) fn open(&mut self, gate: Arc<Gate>) {
        debug_assert!(
            matches!(self.state, LeadershipState::WaitingForLedgerTime),
            "the gate opens once, after the first entry of the term was applied"
        );
        self.state = LeadershipState::Open(gate);
    }

    /// Starts the shutdown.
    pub(super) fn stop(&mut self) {
        self.state = LeadershipState::Stopping;
    }

    /// Handles one tick. `leads` is true if Raft's role is leader.
    pub(super) fn tick(&mut self, leads: bool) {
        self.ticks_since_leading =
            if leads { 0 } else { self.ticks_since_leading.saturating_add(1) };
        self.ticks_since_clock_check =
            if self.gate().is_some() { self.ticks_since_clock_check.saturating_add(1) } else { 0 };
    }

    /// Returns `true` once in [`CLOCK_CHECK_TICKS`] while the gate is open.
    pub(super) fn take_clock_check(&mut self) -> bool {
        let is_due = self.ticks_since_clock_check >= CLOCK_CHECK_TICKS;
        if is_due {
            self.ticks_since_clock_check = 0;
        }
        is_due
    }

    pub(super) fn ticks_since_leading(&self) -> u32 {
        self.ticks_since_leading
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hash_key::HashKey;

    #[test]
    fn a_leadership_that_was_lost_and_won_during_a_pause_starts_again() {
        let mut leadership = Leadership::new();
        assert!(!leadership.end_if_lost(3, true) && leadership.begin_if_elected(3, true));
        assert!(!leadership.may_propose(), "the first entry of the term is not applied");
        leadership.record_first_entry_applied();
        leadership.open(Arc::new(Gate::new(3, 1, HashKey::new(1))));
        assert!(!leadership.end_if_lost(3, true) && leadership.gate().is_some());
        assert!(leadership.end_if_lost(5, true), "the gate belongs to an earlier term");
        assert!(leadership.begin_if_elected(5, true) && leadership.gate().is_none());
        leadership.stop();
        assert!(!leadership.end_if_lost(6, false) && !leadership.begin_if_elected(7, true));
    }

    #[test]
    fn a_leader_that_is_elected_again_still_knows_its_entries() {
        let mut leadership = Leadership::new();
        for term in [3, 5, 6] {
            leadership.end_if_lost(term, true);
            assert!(leadership.begin_if_elected(term, true));
        }
        let own: Vec<_> = (1..=7).filter(|term| leadership.has_led(*term)).collect();
        assert_eq!(own, [3, 5, 6]);
    }
}
