//! Invariant 14: a node never votes, leads or answers clients while it is stopped, or after it has
//! lost synced data.

use std::collections::{BTreeMap, BTreeSet};

use sluice_model::violation::Violation;

use super::setup::{MemberAction, violation};

/// Tracks stopped nodes and nodes that lost data, and checks each action that requires a valid
/// member.
#[derive(Debug, Default)]
pub struct ExclusionChecker {
    /// The number of checked votes, leaderships and answers.
    pub checks: u64,
    stopped: BTreeSet<u64>,
    /// Nodes that lost synced data, with a description of the lost data.
    lost_data: BTreeMap<u64, String>,
}

impl ExclusionChecker {
    /// Records that the process of a node has ended or has refused to start.
    pub fn on_node_stopped(&mut self, node: u64) {
        self.stopped.insert(node);
    }

    /// Records that a process of the node is running.
    pub fn on_node_started(&mut self, node: u64) {
        self.stopped.remove(&node);
    }

    /// Records that synced data is missing on the node's disk. From now on, no process with this
    /// node id may act as a member.
    pub fn on_data_lost(&mut self, node: u64, description: String) {
        self.lost_data.entry(node).or_insert(description);
    }

    /// Checks an action that only a valid member may perform.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_member_action(
        &mut self,
        node: u64,
        action: MemberAction,
    ) -> Result<(), Violation> {
        self.checks += 1;
        let verb = match action {
            MemberAction::Vote => "votes",
            MemberAction::Lead => "leads",
            MemberAction::Serve => "answers clients",
        };
        if self.stopped.contains(&node) {
            return violation!("exclusion", "node {node} {verb} although it is stopped");
        }
        match self.lost_data.get(&node) {
            Some(description) => {
                violation!(
                    "exclusion",
                    "node {node} {verb} although its disk has lost data: {description}"
                )
            }
            None => Ok(()),
        }
    }
}
