//! Reacts when this node becomes the leader, or stops leading.

use raft::StateRole;

use super::{Replica, ReplicaActions};
use crate::fault::mutant;

impl Replica {
    /// Compares Raft's role with the leadership of this node, and reacts to a change. The node may
    /// have lost the leadership and won it again since the last call. In this case, it first ends
    /// the old leadership, and then begins the new one.
    pub(super) fn handle_role_change(&mut self, actions: &mut ReplicaActions) {
        let raft = &self.node.raft;
        let term = raft.term;
        let leads = raft.state == StateRole::Leader;
        self.applied.published().set_leader(raft.leader_id);
        if self.leadership.end_if_lost(term, leads) {
            self.stop_leading(actions);
        }
        if self.leadership.begin_if_elected(term, leads) {
            self.start_leading();
        }
    }

    /// Shuts the gate, and rejects or cancels the work that only a leader can continue.
    fn stop_leading(&mut self, actions: &mut ReplicaActions) {
        self.applied.published().set_gate(None);
        self.applied.published().stream.ack_rates.reset();
        self.applied.published().stream.forget_pools();
        self.reject_unproposed(actions);
        mutant!(ProposedReportedAsNotDone => self.reject_proposed(actions));
        self.snapshot_transfers.cancel_outgoing();
        self.members.abandon_proposed();
        self.read_indexes.abandon();
        // Reject the holds that wait for a check against the ledger. Queries stay in the
        // queue, because a node that does not lead can answer them too.
        self.reject_ledger_checks(actions);
        let read_indexes = &self.applied.published().read_indexes;
        if read_indexes.last_confirmed() < read_indexes.last_started() {
            actions.read_indexes.abandoned = read_indexes.last_started();
        }
    }

    /// Rejects requests that may still be committed. Only a mutant does this.
    #[cfg(feature = "failpoints")]
    fn reject_proposed(&mut self, actions: &mut ReplicaActions) {
        for mut request in self.pending_entries.take_up_to(u64::MAX) {
            request.answer_all(self.applied.published().gate_shut_answer());
            actions.completed.push(request);
        }
    }

    /// Prepares the published state and the waiting reads for a new leader. The gate opens later.
    fn start_leading(&mut self) {
        let published = self.applied.published();
        published.read_indexes.restart();
        published.stream.member_heartbeats.reset();
        self.follower_reads.return_to(&mut self.read_queue);
    }
}
