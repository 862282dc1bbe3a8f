//! What the simulated operator wants, and what this operator waits for.
//!
//! Deliberately not here: how the operator acts (`membership_changes`).

use sluice_core::replica::membership::MembershipChange;

use crate::plan::RunPlan;
use crate::random::SimRng;

/// The goal of the operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OperatorGoal {
    /// Add a voter.
    Grow { new: u64 },
    /// Remove a voter.
    Shrink { old: u64 },
    /// Replace a voter by a new one.
    Replace { old: u64, new: u64 },
    /// Add a learner and remove it again.
    AddTemporarily { new: u64 },
}

/// The state of the operator. `World::operate` runs it at regular intervals.
#[derive(Debug)]
pub(super) struct Operator {
    pub(super) random: SimRng,
    pub(super) goal: Option<OperatorGoal>,
    /// The requested change: its ticket, the change, and the time of the request in microseconds.
    pub(super) pending_change: Option<(u64, MembershipChange, u64)>,
    /// The number of the last request. The replica returns it with the result.
    pub(super) ticket: u64,
    /// The id of the next new node.
    pub(super) next_node: u64,
}

impl Operator {
    pub(super) fn new(plan: &RunPlan) -> Self {
        let next_node = plan.voters + 1;
        Self {
            random: plan.random("operator", 0),
            goal: None,
            pending_change: None,
            ticket: 0,
            next_node,
        }
    }

    /// A description of the current state, for error messages.
    pub(super) fn describe(&self) -> String {
        format!("goal {:?}, pending change {:?}", self.goal, self.pending_change)
    }

    /// Whether the operator has no goal.
    pub(super) fn is_idle(&self) -> bool {
        self.goal.is_none()
    }
}
