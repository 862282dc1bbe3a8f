//! Invariant 9: ledger time never decreases. A hold ends only once. It does not end before its
//! deadline, unless a client confirms or cancels the reservation, or a ban cancels it. Confirmed
//! reservations never expire. A deadline moves only to a later time that a client has asked for,
//! or to an earlier one when a client changes the order.
//!
//! Deliberately not here: the true time, which only the simulator knows, and how much a change
//! shortens a hold, which the model checks.

use std::collections::{BTreeMap, BTreeSet};

use sluice_core::ledger::Ledger;
use sluice_model::violation::Violation;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::{ReservationId, ReservationState};

use super::claim::Claim;
use super::setup::violation;

/// The deadline of a hold that was returned to a client.
#[derive(Clone, Copy, Debug)]
struct PromisedDeadline {
    deadline_ms: u64,
    at: LedgerPosition,
}

/// Checks the ledger time of each node, and the deadlines and expiries of holds.
#[derive(Debug, Default)]
pub struct TimeChecker {
    /// The number of checked times and holds.
    pub checks: u64,
    /// The last known position of each node's ledger.
    positions: BTreeMap<u64, LedgerPosition>,
    /// For each id, the latest deadline that an answer has contained.
    promises: BTreeMap<u128, PromisedDeadline>,
    /// The id and the deadline of each extension that a client has sent.
    extensions: BTreeSet<(u128, u64)>,
    /// The ids for which a client has sent a change.
    changed_ids: BTreeSet<u128>,
    /// For each id, the earliest ledger time at which an answer reported the hold as expired.
    expired_ms: BTreeMap<u128, u64>,
}

impl TimeChecker {
    /// Records that the node has created or loaded its ledger.
    pub fn on_restart(&mut self, node: u64) {
        self.positions.remove(&node);
    }

    /// Records that a client asks for a new deadline.
    pub fn on_extension(&mut self, id: u128, deadline_ms: u64) {
        self.extensions.insert((id, deadline_ms));
    }

    /// Records that a client changes an order. A new item can have a shorter hold.
    pub fn on_change(&mut self, id: u128) {
        self.changed_ids.insert(id);
    }

    fn may_move(&self, id: u128, from_ms: u64, to_ms: u64) -> bool {
        if self.changed_ids.contains(&id) {
            let mut not_earlier = self.extensions.range((id, to_ms)..=(id, u64::MAX));
            return to_ms <= from_ms || not_earlier.next().is_some();
        }
        from_ms == to_ms || from_ms < to_ms && self.extensions.contains(&(id, to_ms))
    }

    /// Checks the new position of a node's ledger after one or more entries.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_clock(&mut self, node: u64, at: LedgerPosition) -> Result<(), Violation> {
        self.checks += 1;
        let Some(before) = self.positions.insert(node, at) else { return Ok(()) };
        if at.time_ms < before.time_ms {
            return violation!(
                "time",
                "the ledger time of node {node} decreases: {before:?}, then {at:?}"
            );
        }
        Ok(())
    }

    /// Compares the state of an id in a node's ledger with `before`: the state and the deadline
    /// that the id had before the node applied its latest entries.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_record(
        &mut self,
        node: u64,
        id: u128,
        before: (ReservationState, u64),
        ledger: &Ledger,
    ) -> Result<(), Violation> {
        let after = ledger.reservation(ReservationId(id));
        let after =
            after.map_or((ReservationState::None, 0), |(state, view)| (state, view.deadline_ms));
        self.check_transition((node, ledger.position()), id, before, after)
    }

    /// Checks the change from one state and deadline of an id to the next.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_transition(
        &mut self,
        (node, at): (u64, LedgerPosition),
        id: u128,
        before: (ReservationState, u64),
        after: (ReservationState, u64),
    ) -> Result<(), Violation> {
        use ReservationState::{Cancelled, Confirmed, Expired, Held};
        self.checks += 1;
        let reason = match (before.0, after.0) {
            (Confirmed, Confirmed) => return Ok(()),
            (Confirmed, _) => "a confirmed reservation changed",
            (Held, Expired) if at.time_ms < before.1 && !self.changed_ids.contains(&id) => {
                "the hold expired before its deadline"
            }
            (Held, Held) if !self.may_move(id, before.1, after.1) => {
                "the deadline of the hold changed"
            }
            (Expired | Cancelled, Held) => "an ended hold is held again",
            (Cancelled, Expired | Confirmed) => "a cancelled reservation changed",
            _ => return Ok(()),
        };
        violation!(
            "time",
            "node {node}, {at:?}: id {id:032x} goes from {before:?} to {after:?}: {reason}"
        )
    }

    /// Checks a claim that a client has received. Do not call this if the ledger may have forgotten
    /// an earlier use of the id, because the claim can then belong to a new reservation.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_claim(&mut self, id: u128, claim: &Claim) -> Result<(), Violation> {
        match claim.state {
            ReservationState::Held if claim.deadline_ms != 0 => {
                self.checks += 1;
                let promise = PromisedDeadline { deadline_ms: claim.deadline_ms, at: claim.at };
                let first = *self.promises.entry(id).or_insert(promise);
                // Answers arrive in any order, and the order within an entry is unknown.
                let mut pair = [first, promise];
                pair.sort_by_key(|promise| (promise.at.index, promise.deadline_ms));
                self.promises.insert(id, pair[1]);
                let [from_ms, to_ms] = pair.map(|promise| promise.deadline_ms);
                let may_be_reversed =
                    first.at.index == promise.at.index && self.may_move(id, to_ms, from_ms);
                if !self.may_move(id, from_ms, to_ms) && !may_be_reversed {
                    return violation!(
                        "time",
                        "the deadline of {id:032x} was {} ({:?}), and then {} ({:?})",
                        first.deadline_ms,
                        first.at,
                        claim.deadline_ms,
                        claim.at
                    );
                }
            }
            ReservationState::Expired => {
                let earliest_ms = self.expired_ms.entry(id).or_insert(claim.at.time_ms);
                *earliest_ms = claim.at.time_ms.min(*earliest_ms);
            }
            _ => return Ok(()),
        }
        let (Some(promise), Some(expired_ms)) = (self.promises.get(&id), self.expired_ms.get(&id))
        else {
            return Ok(());
        };
        if *expired_ms < promise.deadline_ms && !self.changed_ids.contains(&id) {
            return violation!(
                "time",
                "the deadline of {id:032x} was {}, but it was reported as expired at {expired_ms}",
                promise.deadline_ms
            );
        }
        Ok(())
    }
}
