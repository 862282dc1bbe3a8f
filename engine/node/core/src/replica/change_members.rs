//! Changes the membership, and transfers the leadership.
//!
//! Deliberately not here: which changes are accepted (`membership_checks`).

use raft::StateRole;
use raft::prelude::{ConfChangeV2, Entry, EntryType};

use super::disk::Membership;
use super::membership::{MembershipChange, MembershipChangeError, read_change};
use super::membership_checks::MembershipChecks;
use super::{Replica, ReplicaActions};
use crate::time::Moment;

/// On the leader.
impl Replica {
    /// Changes the membership. `ticket` is a number that the caller chooses. The result appears
    /// with this number in a later [`ReplicaActions::change_results`].
    pub fn change_members(&mut self, ticket: u64, change: MembershipChange) {
        match self.propose_change(change) {
            Ok((index, term)) => self.members.add_proposed(ticket, index, term),
            Err(error) => self.members.reject(ticket, error),
        }
    }

    /// Proposes to remove one learner that has never connected, and whose time for its first
    /// connection is over (see `absence`). Returns its id. `has_connected` must return `true` if
    /// the transport knows that a node has connected to another member, or to an earlier process of
    /// this node.
    pub fn remove_absent_learner(
        &mut self,
        now: Moment,
        has_connected: impl Fn(u64) -> bool,
    ) -> Option<u64> {
        if !self.is_gate_open() {
            self.absent_learners.clear();
            return None;
        }
        let is_absent = |node: &u64| {
            self.peer_identities.silent_ticks(*node).is_none() && !has_connected(*node)
        };
        let learners = self.members.applied().learners.iter().copied();
        let absent: Vec<u64> = learners.filter(is_absent).collect();
        let node = self.absent_learners.update(&absent, now.mono_ms)?;
        // If the change is rejected or dropped now, a later call proposes it again.
        self.propose_change(MembershipChange::Remove { node }).is_ok().then_some(node)
    }

    /// Hands the refusals over, and then transfers the leadership to a voter. Raft abandons the
    /// transfer after an election timeout.
    ///
    /// # Errors
    ///
    /// - [`MembershipChangeError::NotLeader`] if this node does not lead.
    /// - [`MembershipChangeError::AlreadyLeads`], [`MembershipChangeError::NotVoter`],
    ///   [`MembershipChangeError::UnknownNode`] or [`MembershipChangeError::Removed`] if `to` is
    ///   not another voter.
    /// - [`MembershipChangeError::Unreachable`] if `to` does not answer. The transfer is not
    ///   started, because Raft would accept no proposals while it waits for `to`.
    pub fn transfer_leadership(&mut self, to: u64) -> Result<(), MembershipChangeError> {
        self.check_is_leader()?;
        if to == self.config.identity.node {
            return Err(MembershipChangeError::AlreadyLeads { node: to });
        }
        self.membership_checks().check_voter(to)?;
        if !self.peer_identities.is_reachable(to) {
            return Err(MembershipChangeError::Unreachable { node: to });
        }
        self.node.transfer_leader(to);
        Ok(())
    }

    /// On a leader, starts a transfer to the reachable voter whose log is the most complete.
    pub(super) fn transfer_to_best_voter(&mut self) {
        let raft = &self.node.raft;
        let voters = self.members.applied().voters.iter().copied();
        let others = voters.filter(|node| *node != self.config.identity.node);
        let matched = |node| raft.prs().get(node).map_or(0, |progress| progress.matched);
        let rank = |node: &u64| (self.peer_identities.is_reachable(*node), matched(*node));
        if let Some(node) = others.max_by_key(rank)
            && raft.state == StateRole::Leader
        {
            self.node.transfer_leader(node);
        }
    }

    /// Ends a joint membership that an earlier leader started. Raft does this automatically only
    /// for the leader that started it.
    pub(super) fn leave_joint_membership(&mut self) {
        let raft = &self.node.raft;
        let is_idle = raft.pending_conf_index <= raft.raft_log.applied;
        if raft.state == StateRole::Leader && is_idle && self.members.is_joint() {
            // If the proposal is rejected or dropped, the next tick tries again.
            let _ = self.node.propose_conf_change(Vec::new(), ConfChangeV2::default());
        }
    }

    pub(super) fn membership_checks(&self) -> MembershipChecks<'_> {
        MembershipChecks::new(&self.members, &self.peer_identities, &self.node.raft)
    }

    fn check_is_leader(&self) -> Result<(), MembershipChangeError> {
        if self.leadership.may_propose() {
            Ok(())
        } else {
            Err(MembershipChangeError::NotLeader { leader: self.node.raft.leader_id })
        }
    }

    /// Checks and proposes a change. Returns the index and the term of its entry.
    fn propose_change(
        &mut self,
        change: MembershipChange,
    ) -> Result<(u64, u64), MembershipChangeError> {
        self.check_is_leader()?;
        self.membership_checks().check_change(change)?;
        if self.node.propose_conf_change(Vec::new(), change.to_raft()).is_err() {
            return Err(MembershipChangeError::Dropped);
        }
        let raft = &self.node.raft;
        // Raft replaces a change that it rejects by an empty entry, and does not report this.
        let last = raft.raft_log.unstable_entries().last();
        if last.is_none_or(|entry| entry.get_entry_type() == EntryType::EntryNormal) {
            return Err(MembershipChangeError::ChangeInProgress);
        }
        Ok((raft.raft_log.last_index(), raft.term))
    }
}

/// On all nodes.
impl Replica {
    /// The membership at the applied index.
    pub fn membership(&self) -> &Membership {
        self.members.applied()
    }

    /// Applies a committed change of the membership. All nodes get the same result. An impossible
    /// change has no effect.
    pub(super) fn apply_membership_change(&mut self, entry: &Entry) {
        let Some(change) = read_change(&entry.data) else { return };
        let Some(new_nodes) = self.members.new_nodes(&change) else { return };
        let was_member = self.members.contains_own_node();
        let Ok(conf) = self.node.apply_conf_change(&change) else { return };
        self.removed_nodes.before_change(self.members.applied());
        self.members.apply(&change, &conf);
        self.hello_sender.add_members(new_nodes);
        // Until the followers hear of this commit, they elect by the old membership, which may have
        // no majority without this node.
        self.append_pacer.release();
        let read_indexes = &self.applied.published().read_indexes;
        read_indexes.set_only_member(self.members.is_alone());
        if was_member
            && !self.members.contains_own_node()
            && self.node.raft.state == StateRole::Leader
        {
            // This leader has removed itself. raft-rs would let it continue to lead, although it no
            // longer tracks the progress of this node. So the node steps down here. As a follower,
            // the removed node continues to vote and to answer until enough others know of its
            // removal, because they may still need its vote.
            let term = self.node.raft.term;
            self.node.raft.become_follower(term, 0);
        }
    }

    /// Stores the commit index after a change of the membership. Otherwise, a restarted node might
    /// not know that a joint membership has ended, and would need the votes of removed nodes.
    pub(super) fn persist_membership(&mut self, actions: &mut ReplicaActions) {
        if self.removed_nodes.take_must_store_commit() {
            let (number, log_step) = self.durability.write_hard_state();
            self.removed_nodes.add_pending(number, self.members.applied());
            actions.log_steps.push((number, log_step));
        }
    }
}
