//! Answers the requests that need no log entry: queries, and refusals of first attempts.
//!
//! The answers are based on applied state. If the cluster has other members, they also require a
//! ReadIndex that was started after the request had arrived. The leader starts one itself. Other
//! nodes ask the leader for one, and do not answer reservations.

use std::sync::Arc;

use raft::{ReadState, StateRole};
use sluice_protocol::{Answer, NodeId};

use super::leadership::LeadershipState;
use super::ledger_answers::answer_query;
use super::ledger_checks::LedgerCheck;
use super::peer::PeerIdentity;
use super::read_index::{read_index_context, read_index_number};
use super::{Replica, ReplicaActions};
use crate::fault::mutant;
use crate::frontend::BUSY_RETRY_MS;
use crate::request::ReplicaOperation;
use crate::time::Moment;

/// On the leader.
impl Replica {
    /// Moves the lookups that may run now to the queue of reads.
    pub(super) fn admit_lookups(&mut self, now: Moment, actions: &mut ReplicaActions) {
        let commands = self.pending_entries.commands();
        let rows = self.applied.ledger().lookup_rows();
        while let Some(next) = self.lookups.pop(commands, rows, now.mono_ms) {
            match next {
                Ok(lookup) => {
                    self.read_queue.push(self.applied.published().read_indexes.request(), lookup);
                }
                Err(mut lookup) => {
                    lookup.answer_all(Answer::busy(BUSY_RETRY_MS));
                    actions.completed.push(lookup);
                }
            }
        }
    }

    pub(super) fn start_read_index(&mut self, actions: &mut ReplicaActions) {
        if self.node.raft.state != StateRole::Leader || !self.node.raft.commit_to_current_term() {
            return;
        }
        if let Some(number) = self.applied.published().read_indexes.start_next() {
            actions.read_indexes.record_started(number);
            let node = NodeId(self.config.identity.node);
            let term = self.node.raft.term;
            self.node.read_index(read_index_context(node, term, number));
        }
    }

    /// Records each ReadIndex of this term that a majority has confirmed.
    pub(super) fn record_read_states(&mut self, states: &[ReadState]) {
        let node = NodeId(self.config.identity.node);
        let term = self.node.raft.term;
        for state in states {
            if let Some(number) = read_index_number(&state.request_ctx, node, term) {
                self.read_indexes.record_confirmed(number, state.index);
            }
        }
    }

    /// Publishes the number of the last ReadIndex that is confirmed and whose log index is applied.
    /// The replica calls this after it has published the state of the ledger, so a net thread that
    /// sees the confirmation also sees the state that belongs to it. The log index of a ReadIndex
    /// is the commit index at its start. The leader may not have applied this index yet, because
    /// the followers can form a majority before the leader has stored the entry. The ReadIndex is
    /// usable only after the index is applied.
    pub(super) fn confirm_read_indexes(&mut self, actions: &mut ReplicaActions) {
        let applied = self.applied.ledger().index();
        if let Some(number) = self.read_indexes.take_usable(applied, &mut self.outbox) {
            self.applied.published().read_indexes.confirm(number);
            actions.read_indexes.confirmed = number;
        }
    }

    /// Handles a ReadIndex request of a member. The ReadIndex for it must start after the request
    /// has arrived.
    pub(super) fn handle_read_index_request(&mut self, from: &PeerIdentity, request_id: u64) {
        if self.node.raft.state != StateRole::Leader
            || !self.members.applied().contains(from.node)
            || !self.read_indexes.is_new_request(from, request_id)
        {
            return;
        }
        let number = self.applied.published().read_indexes.request();
        self.read_indexes.add_requester(from, request_id, number, &mut self.outbox);
    }

    pub(super) fn answer_reads(&mut self, now: Moment, actions: &mut ReplicaActions) {
        match self.leadership.state() {
            LeadershipState::Open(_) => {}
            LeadershipState::WaitingForLedgerTime if self.clock_wait().is_some() => {
                return self.reject_reads(actions);
            }
            // The requests wait until the gate is open.
            LeadershipState::Elected | LeadershipState::WaitingForLedgerTime => return,
            LeadershipState::NotLeader => return self.answer_follower_reads(actions),
            LeadershipState::Stopping => return self.reject_reads(actions),
        }
        let confirmed = self.applied.published().read_indexes.last_confirmed();
        while let Some(mut request) = self.read_queue.pop(confirmed) {
            if !matches!(request.operation, ReplicaOperation::CheckThenPropose(_)) {
                answer_query(&mut self.applied, &mut request);
                actions.completed.push(request);
                continue;
            }
            let check = LedgerCheck {
                ledger: self.applied.ledger(),
                unpaid_holds: self.applied.unpaid_holds(),
                gate: self.leadership.gate().map(Arc::as_ref),
                clock_ms: self.applied.published().ledger_clock_ms(now),
                take_sale_token: &|product, asks_deal, user| {
                    self.take_sale_token(product, asks_deal, user, now)
                },
            };
            check.answer(&mut request);
            if request.is_empty() {
                actions.completed.push(request);
            } else {
                self.proposal_queue.push(request);
            }
        }
    }

    /// Takes a token from the rate limit of the product's sale, if it has one.
    fn take_sale_token(
        &self,
        product: u64,
        asks_deal: bool,
        user: u64,
        now: Moment,
    ) -> Result<(), Answer> {
        let Some(sale) = self.applied.published_sale(product.into(), asks_deal) else {
            return Ok(());
        };
        self.applied.published().take_sale_token(sale, user, now.mono_ms)
    }
}

/// On a node that does not lead.
impl Replica {
    /// Answers reads whose index is applied, and asks the leader for a ReadIndex for the others.
    fn answer_follower_reads(&mut self, actions: &mut ReplicaActions) {
        // A net thread may have sent reservations before it noticed that the gate is shut.
        self.reject_ledger_checks(actions);
        self.follower_reads.answer_applied(&mut self.applied, &mut actions.completed);
        // The leader answers only members.
        if !self.members.contains_own_node() {
            return self.reject_reads(actions);
        }
        let leader = self.node.raft.leader_id;
        if leader != 0 {
            self.follower_reads.ask_leader(leader, &mut self.read_queue, &mut self.outbox);
        }
    }

    /// Rejects the waiting reservations that only a leader can check against its ledger. They were
    /// not proposed, so they have had no effect.
    pub(super) fn reject_ledger_checks(&mut self, actions: &mut ReplicaActions) {
        mutant!(LedgerCheckTakenForRead => return);
        for mut request in self.read_queue.take_ledger_checks() {
            request.answer_all(self.applied.published().gate_shut_answer());
            actions.completed.push(request);
        }
    }

    /// Answers all waiting reads with `NotLeader`, or with `Busy` if this node leads.
    fn reject_reads(&mut self, actions: &mut ReplicaActions) {
        let answer = self.applied.published().gate_shut_answer();
        let mut requests = self.follower_reads.drain();
        requests.extend(self.read_queue.take_all().into_iter().map(|read| read.request));
        for mut request in requests {
            request.answer_all(answer);
            actions.completed.push(request);
        }
    }
}
