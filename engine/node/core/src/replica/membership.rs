//! Changes of the membership. A new node is a learner first, there is one change at a time, and
//! each change is a log entry.

use std::collections::BTreeSet;

use protobuf::Message as _;
use raft::prelude::{ConfChangeSingle, ConfChangeType, ConfChangeV2, ConfState};
use thiserror::Error;

pub use super::disk::CLUSTER_MEMBERS_MAX;
use super::disk::{COUNT_MAX, EntryKind, LogEntry, Membership, REMOVED_MAX, SnapshotMeta};
use super::recovery::RecoveredState;
use crate::fault::mutant;

/// A change of the membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MembershipChange {
    /// Add a new node, which receives the log but does not vote.
    AddLearner {
        /// The id of the node. It must never have been used before.
        node: u64,
        /// The incarnation of its data directory.
        incarnation: u64,
    },
    /// Turn a learner that has caught up into a voter.
    Promote {
        /// The learner.
        node: u64,
    },
    /// Remove a node permanently.
    Remove {
        /// The voter or learner. It must not be the leader.
        node: u64,
    },
    /// Replace one voter by another in a single step, with a joint membership.
    Replace {
        /// The voter to remove.
        node: u64,
        /// The learner that replaces it.
        replacement: u64,
    },
}

/// Why a change of the membership was rejected, or why its result is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum MembershipChangeError {
    /// Only the leader accepts changes.
    #[error("this node does not lead; ask node {leader} (0: the leader is unknown)")]
    NotLeader {
        /// The node id of the leader. 0 = unknown.
        leader: u64,
    },
    /// Another change is in progress.
    #[error("another change of the membership is in progress: wait until it has finished")]
    ChangeInProgress,
    /// A new node has the id of a member.
    #[error("node {node} is already a member")]
    AlreadyMember {
        /// The id.
        node: u64,
    },
    /// No member has this id.
    #[error("there is no node {node}: `sluice node list` shows all nodes")]
    UnknownNode {
        /// The id.
        node: u64,
    },
    /// The node was removed, and its id cannot be used again.
    #[error(
        "node {node} was removed, and its id is never used again: let its host join as a new node with \
        `sluice join` and an empty data directory"
    )]
    Removed {
        /// The removed node.
        node: u64,
    },
    /// The node is a voter, and only a learner can become one.
    #[error("node {node} already votes")]
    AlreadyVoter {
        /// The voter.
        node: u64,
    },
    /// The node is a learner, and the change requires a voter.
    #[error("node {node} is a learner and does not vote, but this command needs a voter")]
    NotVoter {
        /// The learner.
        node: u64,
    },
    /// The cluster has the maximum number of members.
    #[error(
        "the cluster already has the maximum of {CLUSTER_MEMBERS_MAX} members: remove one with `sluice node \
        remove`, or wait, because a learner that never connects is removed after ten minutes"
    )]
    Full,
    /// The learner does not have enough of the log yet.
    #[error("node {node} lags by {lag} entries: wait until it has caught up")]
    Lagging {
        /// The learner.
        node: u64,
        /// Number of missing entries.
        lag: u64,
    },
    /// The leader has not received messages from the node recently. So the node must not become a
    /// voter, because it would be a failed voter from the start. It cannot become the leader
    /// either.
    #[error(
        "node {node} does not answer: is it running, and can the nodes reach each other's peer ports?"
    )]
    Unreachable {
        /// The node.
        node: u64,
    },
    /// After the change, half or more of the voters would be unreachable, and the cluster could not
    /// commit anything.
    #[error(
        "too few of the remaining voters answer: repair them first, or remove one that does not answer"
    )]
    NoQuorum,
    /// The leader cannot be removed.
    #[error("node {node} leads: transfer the leadership first with `sluice node transfer`")]
    IsLeader {
        /// The leader.
        node: u64,
    },
    /// The leadership cannot be transferred to the node that has it.
    #[error("node {node} already leads")]
    AlreadyLeads {
        /// The leader.
        node: u64,
    },
    /// The cluster would have no voter.
    #[error("node {node} is the only voter and cannot be removed: promote another node first")]
    LastVoter {
        /// The voter.
        node: u64,
    },
    /// Raft did not accept the proposal, or a new leader has replaced it in the log. Nothing has
    /// changed.
    #[error("the change was dropped: try again")]
    Dropped,
    /// The leadership ended before the change was committed or replaced. The membership shows
    /// whether it happened.
    #[error("the leadership ended before the change was decided: check the membership")]
    Unresolved,
}

impl Membership {
    /// Converts the membership to Raft's type.
    pub(super) fn to_conf_state(&self) -> ConfState {
        let mut conf = ConfState::default();
        conf.set_voters(self.voters.clone());
        conf.set_learners(self.learners.clone());
        conf.set_voters_outgoing(self.outgoing.clone());
        conf.set_learners_next(self.learners_next.clone());
        conf.set_auto_leave(self.auto_leave);
        conf
    }

    /// Updates the membership from Raft's state after a change.
    pub(super) fn update_from_conf_state(&mut self, conf: &ConfState) {
        let before = std::mem::take(self);
        let sorted = |nodes: &[u64]| {
            let mut nodes = nodes.to_vec();
            nodes.sort_unstable();
            nodes
        };
        self.voters = sorted(&conf.voters);
        self.learners = sorted(&conf.learners);
        self.outgoing = sorted(&conf.voters_outgoing);
        self.learners_next = sorted(&conf.learners_next);
        self.auto_leave = conf.auto_leave;
        let newly_removed = before.nodes().filter(|node| !self.contains(*node));
        self.removed = before.removed.iter().copied().chain(newly_removed).collect();
        self.removed.sort_unstable();
        self.removed.drain(..self.removed.len().saturating_sub(REMOVED_MAX));
        self.incarnations =
            before.incarnations.into_iter().filter(|(node, _)| self.contains(*node)).collect();
    }

    /// All members, each once.
    pub fn nodes(&self) -> impl Iterator<Item = u64> + '_ {
        let old_voters = self.outgoing.iter().filter(|node| !self.voters.contains(node));
        let learners = self.learners.iter().chain(&self.learners_next);
        let learners =
            learners.filter(|node| !self.voters.contains(node) && !self.outgoing.contains(node));
        self.voters.iter().chain(old_voters).chain(learners).copied()
    }
}

impl MembershipChange {
    pub(super) fn to_raft(self) -> ConfChangeV2 {
        let single = |kind, node| {
            let mut change = ConfChangeSingle::default();
            change.set_change_type(kind);
            change.node_id = node;
            change
        };
        let (changes, context) = match self {
            Self::AddLearner { node, incarnation } => (
                vec![single(ConfChangeType::AddLearnerNode, node)],
                incarnation.to_le_bytes().to_vec(),
            ),
            Self::Promote { node } => (vec![single(ConfChangeType::AddNode, node)], Vec::new()),
            Self::Remove { node } => (vec![single(ConfChangeType::RemoveNode, node)], Vec::new()),
            Self::Replace { node, replacement } => (
                vec![
                    single(ConfChangeType::AddNode, replacement),
                    single(ConfChangeType::RemoveNode, node),
                ],
                Vec::new(),
            ),
        };
        let mut change = ConfChangeV2::default();
        change.set_changes(changes.into());
        change.context = context.into();
        change
    }
}

/// Decodes a change of the membership from a log entry. Returns `None` if the data is not a change
/// that a correct leader could have proposed. All nodes then treat the entry as empty.
pub(super) fn read_change(data: &[u8]) -> Option<ConfChangeV2> {
    // A valid change needs less than 64 bytes. The limit bounds the recursion of the decoder.
    const ENCODED_LEN_MAX: usize = 128;
    if data.len() > ENCODED_LEN_MAX {
        return None;
    }
    let mut change = ConfChangeV2::default();
    change.merge_from_bytes(data).ok()?;
    let nodes = change.changes.iter().map(|single| single.node_id);
    let is_possible = change.changes.len() <= 2
        && nodes.into_iter().all(|node| (1..=COUNT_MAX).contains(&node))
        && matches!(change.context.len(), 0 | 8);
    is_possible.then_some(change)
}

fn adds(single: &ConfChangeSingle) -> bool {
    single.get_change_type() != ConfChangeType::RemoveNode
}

/// The nodes that a change adds, or whose role it changes.
pub(super) fn added_nodes(change: &ConfChangeV2) -> impl Iterator<Item = u64> + '_ {
    change.changes.iter().filter(|single| adds(single)).map(|single| single.node_id)
}

/// The changes of the membership in the log after a snapshot, committed or not.
fn changes_after(
    snapshot: &SnapshotMeta,
    entries: &[LogEntry],
) -> impl Iterator<Item = ConfChangeSingle> {
    let after = snapshot.index;
    let entries = entries
        .iter()
        .filter(move |entry| entry.index > after && entry.kind == EntryKind::Membership);
    entries
        .filter_map(|entry| read_change(&entry.data))
        .flat_map(|change| change.changes.into_vec())
}

/// The members in a snapshot, and all nodes that the log adds after it. Nodes that the log removes
/// are included, because the removal may not be committed.
pub(super) fn possible_members(snapshot: &SnapshotMeta, entries: &[LogEntry]) -> BTreeSet<u64> {
    let added = changes_after(snapshot, entries).filter(adds).map(|single| single.node_id);
    mutant!(NewMembersNotGreeted => return snapshot.membership.nodes().collect());
    snapshot.membership.nodes().chain(added).collect()
}

impl RecoveredState {
    /// Whether `node` is the only member at the end of the log. If it is not, the node cannot work
    /// without connections to peers.
    pub fn is_only_member(&self, node: u64) -> bool {
        self.last_members() == BTreeSet::from([node])
    }

    /// The voters and learners at the end of the log.
    pub fn last_members(&self) -> BTreeSet<u64> {
        let mut nodes: BTreeSet<u64> = self.snapshot.membership.nodes().collect();
        for single in changes_after(&self.snapshot, &self.entries) {
            if adds(&single) {
                nodes.insert(single.node_id);
            } else {
                nodes.remove(&single.node_id);
            }
        }
        nodes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hash_key::HashKey;
    use crate::ledger::Ledger;
    use crate::ledger::settings::LedgerSettings;
    use crate::replica::disk::HardState;

    fn recovered(voters: &[u64], changes: &[MembershipChange]) -> RecoveredState {
        let entry = |(change, index): (&MembershipChange, u64)| {
            let data = change
                .to_raft()
                .write_to_bytes()
                .expect("serialising to memory cannot fail")
                .into();
            LogEntry { index, term: 1, kind: EntryKind::Membership, data }
        };
        let members = Membership { voters: voters.to_vec(), ..Membership::default() };
        RecoveredState {
            snapshot: SnapshotMeta { index: 4, term: 1, membership: members },
            older_snapshot: 4,
            ledger: Ledger::new(LedgerSettings::default(), HashKey::new(1)),
            hard_state: HardState::default(),
            entries: changes.iter().zip(5..).map(entry).collect(),
            log_reset_index: 0,
        }
    }

    #[test]
    fn all_changes_in_the_log_decide_which_nodes_are_members() {
        let (add, remove) = (
            MembershipChange::AddLearner { node: 2, incarnation: 7 },
            MembershipChange::Remove { node: 2 },
        );
        for (voters, changes, is_alone) in [
            (&[1][..], &[][..], true),
            (&[1], &[add], false),
            (&[1], &[add, remove], true),
            (&[1, 2], &[], false),
            (&[1, 2], &[remove], true),
            // A new node that waits to be added to a cluster.
            (&[], &[], false),
        ] {
            let recovered = recovered(voters, changes);
            assert_eq!(recovered.is_only_member(1), is_alone, "{voters:?} {changes:?}");
            // A removed node may still be a member, because the removal may not be committed.
            let other_may_be_member = voters.contains(&2) || changes.contains(&add);
            assert_eq!(
                possible_members(&recovered.snapshot, &recovered.entries).contains(&2),
                other_may_be_member
            );
        }
    }
}
