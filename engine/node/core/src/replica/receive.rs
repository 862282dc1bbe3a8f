//! Checks and handles the messages of peers. It also answers the messages that are not part of
//! Raft.

use raft::StateRole;
use raft::prelude::{Message, MessageType};
use sluice_protocol::NodeId;
use thiserror::Error;

use super::Replica;
use super::peer::peer_identity::SenderVerdict;
use super::peer::{
    Envelope, PeerHello, PeerIdentity, PeerMessage, PeerRefusal, Rejection, SnapshotChunk,
    SnapshotFileId,
};
use super::read_index::read_index_number;
use crate::fault::mutant;
use crate::ledger::image::DIGEST_FORMAT;

/// Maximum difference between the term of a message and the term of this node. Seventy days of
/// continuous elections would be necessary to exceed it.
const TERM_LEAP_MAX: u64 = 1 << 24;

/// Why a process must end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum StopReason {
    /// A peer has refused this process, which must not take part in the cluster.
    #[error("node {by} rejects this node: {refusal}")]
    RefusedByPeer {
        /// The node id of the peer.
        by: u64,
        /// The reason.
        refusal: PeerRefusal,
    },
    /// The log of the cluster lacks entries that this node has applied.
    #[error(
        "the cluster has lost log entries that this node had applied, and so it may have lost acknowledged requests: find out whether two processes used copies of one data directory, or whether disks have lost data. After a restart, this node continues with the state of the cluster"
    )]
    ClusterLostEntries,
    /// This node was removed, and the others no longer need its vote.
    #[error("this node was removed from the cluster")]
    Removed,
    /// A write or a sync of the log failed, so the state of the disk is unknown.
    #[error("writing or syncing the log failed")]
    DiskFailed,
}

impl StopReason {
    /// Whether it makes sense to start a new process with the same data directory. If not, the new
    /// process would end for the same reason.
    pub fn may_start_again(self) -> bool {
        matches!(self, Self::DiskFailed | Self::ClusterLostEntries)
    }
}

impl Replica {
    /// Handles a message of a peer.
    ///
    /// # Errors
    ///
    /// [`Rejection`] if a correct replica would never send this message. The message has no effect.
    pub fn receive(&mut self, envelope: Envelope) -> Result<(), Rejection> {
        if self.is_ending() || envelope.to != self.config.identity.node {
            return Ok(());
        }
        envelope.check()?;
        let Envelope { from, body, .. } = envelope;
        if receiver_nonce(&body).is_some_and(|nonce| nonce != self.config.identity.nonce) {
            // The message is for an earlier process of this node.
            return Ok(());
        }
        if !is_greeting(&body) {
            let was_removed = self.removed_nodes.is_removal_durable(from.node);
            match self.peer_identities.check_sender(&from, self.members.applied(), was_removed) {
                SenderVerdict::Accept => self.peer_identities.record_message(from.node),
                verdict => {
                    self.answer_sender(&from, verdict);
                    return Ok(());
                }
            }
        }
        self.handle_message(&from, body)
    }

    fn handle_hello(&mut self, from: &PeerIdentity, hello: PeerHello) {
        let acknowledged = self.acknowledged_index(from.node, hello);
        let was_removed = self.removed_nodes.is_removal_durable(from.node);
        let members = self.members.applied();
        let verdict =
            self.peer_identities.handle_hello(from, hello, acknowledged, members, was_removed);
        if matches!(verdict, SenderVerdict::Accept) {
            self.outbox.record_formats(from.node, hello.formats);
        }
        self.answer_sender(from, verdict);
    }

    /// The index up to which the sender of a hello must have stored the log. Only the leader knows
    /// this index. Other nodes return 0.
    fn acknowledged_index(&self, node: u64, hello: PeerHello) -> u64 {
        let raft = &self.node.raft;
        let progress = raft.prs().get(node).filter(|_| raft.state == StateRole::Leader);
        let matched = progress.map_or(0, |progress| progress.matched);
        // If the sender has stored a later term than this leader, a newer leader may have replaced
        // uncommitted entries in the sender's log. Then the sender must have only the committed
        // ones.
        if hello.term == raft.term { matched } else { matched.min(raft.raft_log.committed) }
    }

    fn handle_message(
        &mut self,
        sender: &PeerIdentity,
        body: PeerMessage,
    ) -> Result<(), Rejection> {
        let from = sender.node;
        match body {
            PeerMessage::Hello(hello) => self.handle_hello(sender, hello),
            PeerMessage::Welcome { .. } => self.hello_sender.confirm(from),
            PeerMessage::IdentityRequest { .. } => self.hello_sender.send(from, &mut self.outbox),
            PeerMessage::Refused { refusal, quorum, .. } => {
                self.handle_refusal(sender, refusal, quorum);
            }
            PeerMessage::Raft(message) => return self.step_raft(from, *message),
            PeerMessage::SnapshotChunk(chunk) => self.handle_chunk(from, chunk),
            PeerMessage::SnapshotChunkAck { file, received_len } => {
                self.handle_chunk_ack(from, file, received_len);
            }
            PeerMessage::Digest { index, digest, format } => {
                // With another image format, the same state has other bytes.
                if format == DIGEST_FORMAT && self.members.applied().contains(from) {
                    self.digests.record_peer(index, from, digest);
                }
            }
            PeerMessage::ReadIndexRequest { request_id } => {
                self.handle_read_index_request(sender, request_id);
            }
            PeerMessage::ReadIndexResponse { request_id, index, .. } => {
                self.follower_reads.handle_response(from, request_id, index);
            }
            PeerMessage::ClockRequest { asked_ms } => {
                self.voter_clocks.push_request(sender, asked_ms);
            }
            PeerMessage::ClockResponse { report, .. } => {
                self.voter_clocks.push_report(from, report);
            }
        }
        Ok(())
    }

    fn answer_sender(&mut self, from: &PeerIdentity, verdict: SenderVerdict) {
        let nonce = from.nonce;
        match verdict {
            SenderVerdict::Accept => self.outbox.send(from.node, PeerMessage::Welcome { nonce }),
            SenderVerdict::AskIdentity => {
                self.outbox.send(from.node, PeerMessage::IdentityRequest { nonce });
            }
            SenderVerdict::Refuse(refusal) => {
                let quorum = self.removed_nodes.refusals_needed(from.node, self.members.applied());
                self.outbox.send(from.node, PeerMessage::Refused { nonce, refusal, quorum });
            }
            SenderVerdict::Ignore => {}
        }
    }

    /// Handles a message in which a peer refuses this process. The message is ignored if its sender
    /// was removed from the cluster.
    fn handle_refusal(&mut self, from: &PeerIdentity, refusal: PeerRefusal, quorum: u64) {
        let is_same_cluster = from.cluster == self.config.identity.cluster;
        // If an address is wrong, this node may reach a node of another cluster. That node must not
        // be able to stop a working member. So this node accepts `OtherCluster` only if it has not
        // joined a cluster yet.
        let is_accepted = match refusal {
            PeerRefusal::OtherCluster => self.members.applied().is_empty(),
            _ => is_same_cluster && !self.removed_nodes.is_removal_durable(from.node),
        };
        if is_accepted && refusal == PeerRefusal::Removed {
            if self.removed_nodes.add_refuser(from.node, quorum) {
                self.stop_reason = Some(StopReason::Removed);
            }
        } else if is_accepted {
            self.stop_reason = Some(StopReason::RefusedByPeer { by: from.node, refusal });
        }
    }

    fn step_raft(&mut self, from: u64, mut message: Message) -> Result<(), Rejection> {
        let kind = message.get_msg_type();
        if let Err(rejection) = self.check_against_log(&message) {
            if matches!(rejection, Rejection::BeyondLog { .. })
                && self.node.raft.state != StateRole::Leader
            {
                // The leader may be right, and this disk may have lost entries. So this node sends
                // its hello, which contains the last log index that was on the disk at the start.
                // If entries are missing, the leader refuses this process. This refusal must arrive
                // before the quarantine ends, because this node votes again after the quarantine.
                self.election_timer.start_quarantine();
                self.hello_sender.send(from, &mut self.outbox);
            }
            return Err(rejection);
        }
        use MessageType::{
            MsgAppend, MsgAppendResponse, MsgHeartbeat, MsgRequestPreVote, MsgRequestVote,
            MsgSnapshot, MsgTimeoutNow,
        };
        match kind {
            // This node has just started, or its disk may have lost entries. A node must not vote
            // for one election timeout after a heartbeat. A new process does not know when the
            // previous process received its last heartbeat, so it waits this long after its start.
            MsgRequestVote | MsgRequestPreVote | MsgTimeoutNow
                if self.election_timer.is_in_quarantine() =>
            {
                return Ok(());
            }
            MsgTimeoutNow if !self.can_campaign() => return Ok(()),
            MsgHeartbeat if message.term >= self.node.raft.term => {
                self.release_entries(message.index);
            }
            // A new node has no membership yet, and only a snapshot contains it. So the node
            // requests a snapshot instead of accepting entries.
            MsgAppend if self.members.applied().is_empty() => {
                self.request_leader_snapshot(&message);
                return Ok(());
            }
            // Raft's message does not contain the membership, but the snapshot file does.
            MsgSnapshot => {
                let snapshot = message.get_snapshot().get_metadata();
                let loaded = self.snapshot_transfers.loaded_meta(snapshot.index, snapshot.term);
                let Some(meta) = loaded else { return Ok(()) };
                let conf_state = meta.membership.to_conf_state();
                *message.mut_snapshot().mut_metadata().mut_conf_state() = conf_state;
            }
            _ => {}
        }
        self.record_stored_term(from, &message);
        if kind == MsgAppend {
            self.leader_commit = message.commit;
        }
        if kind == MessageType::MsgHeartbeatResponse {
            self.record_heartbeat_response(from, &message.context);
        }
        self.removed_nodes.record_raft_message();
        let is_rejected = message.reject;
        let is_append_response = kind == MsgAppendResponse;
        // Raft returns an error if it cannot use a message, for example from a node that is not a
        // member.
        let _ = self.node.step(message);
        if is_append_response && !is_rejected && self.node.raft.state == StateRole::Leader {
            self.record_acknowledged(from);
        }
        if matches!(kind, MsgAppend | MsgHeartbeat | MsgSnapshot) {
            self.hello_sender.record_leader_message();
        }
        self.election_timer.pick_timeout(&mut self.node.raft);
        Ok(())
    }

    /// Records the term only if the sender has certainly stored it: a later hello with a lower
    /// term counts as lost data. A pre-vote contains a future term. A new node that requests its
    /// first snapshot only repeats the leader's term, and has not stored it.
    fn record_stored_term(&mut self, from: u64, message: &Message) {
        use MessageType::{MsgRequestPreVote, MsgRequestPreVoteResponse};
        let kind = message.get_msg_type();
        let is_term_stored = !matches!(kind, MsgRequestPreVote | MsgRequestPreVoteResponse)
            && message.request_snapshot == 0;
        if is_term_stored {
            self.peer_identities.record_term(from, message.term);
        }
    }

    fn record_heartbeat_response(&mut self, from: u64, context: &[u8]) {
        let node = NodeId(self.config.identity.node);
        if let Some(number) = read_index_number(context, node, self.node.raft.term) {
            self.append_pacer.record_read_index(from, number);
        }
    }

    /// On the leader, records up to which index a peer has acknowledged committed entries.
    fn record_acknowledged(&mut self, from: u64) {
        let committed = self.node.raft.raft_log.committed;
        if let Some(progress) = self.node.raft.prs().get(from) {
            self.peer_identities.record_acknowledged(from, progress.matched.min(committed));
        }
    }

    /// Checks a message against the term and the log of this node. Raft would panic if they did not
    /// match.
    fn check_against_log(&self, message: &Message) -> Result<(), Rejection> {
        use MessageType::{
            MsgAppend, MsgAppendResponse, MsgHeartbeat, MsgHeartbeatResponse, MsgSnapshot,
            MsgTimeoutNow,
        };
        mutant!(MessageUnchecked => return Ok(()));
        let raft = &self.node.raft;
        let term = message.term;
        let own_term = raft.term;
        let last_index = raft.raft_log.last_index();
        // A new node may join a cluster with any term.
        if !self.members.applied().is_empty() && term > own_term.saturating_add(TERM_LEAP_MAX) {
            return Err(Rejection::TermLeap { term, own: own_term });
        }
        let is_beyond_log = message.commit.max(message.index) > last_index;
        let leader = raft.leader_id;
        match message.get_msg_type() {
            MsgAppend | MsgHeartbeat | MsgSnapshot | MsgTimeoutNow
                if term == own_term && leader != 0 && leader != message.from =>
            {
                Err(Rejection::OtherLeader { term, leader })
            }
            // The commit index in a heartbeat is never beyond the last entry that this node has
            // acknowledged.
            MsgHeartbeat if term >= own_term && message.commit > last_index => {
                Err(Rejection::BeyondLog { commit: message.commit, last: last_index })
            }
            MsgTimeoutNow if term > own_term => Err(Rejection::TermLeap { term, own: own_term }),
            // In one term, no node can have more entries than the leader.
            MsgAppendResponse | MsgHeartbeatResponse
                if term == own_term && raft.state == StateRole::Leader && is_beyond_log =>
            {
                Err(Rejection::Contradiction(
                    "it acknowledges entries that the leader does not have",
                ))
            }
            _ => Ok(()),
        }
    }

    /// Handles a chunk of a snapshot file.
    fn handle_chunk(&mut self, from: u64, chunk: SnapshotChunk) {
        let file = chunk.file;
        if file.index <= self.applied.ledger().index() {
            // This node has already applied all entries of this snapshot, so it answers that it has
            // the whole file. The leader then sends Raft's message, and Raft on this node answers
            // with its last index.
            let ack = PeerMessage::SnapshotChunkAck { file, received_len: file.len };
            return self.outbox.send(from, ack);
        }
        // Raft has accepted an earlier snapshot, and this node is still installing it: the ledger
        // does not use it yet, or the log on the disk does not start with it yet. Ignore the chunk,
        // because a new transfer would replace this snapshot. The peer will send the chunk again.
        if self.node.snap().is_none() && !self.snapshots.is_installing() {
            self.snapshot_transfers.receive_chunk(from, chunk, &mut self.outbox);
        }
    }

    /// Handles the answer of a peer to a chunk of a snapshot file.
    fn handle_chunk_ack(&mut self, from: u64, file: SnapshotFileId, received_len: u64) {
        let finished =
            self.snapshot_transfers.handle_ack(from, file, received_len, &mut self.outbox);
        self.finish_transfers(finished);
    }

    /// Answers an append request with a request for a snapshot.
    fn request_leader_snapshot(&mut self, append: &Message) {
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgAppendResponse);
        message.from = append.to;
        message.to = append.from;
        message.term = append.term;
        message.index = append.index;
        message.reject = true;
        message.request_snapshot = 1;
        self.outbox.send(append.from, PeerMessage::Raft(Box::new(message)));
    }
}

/// The nonce of the process that a message answers. `None` if any process may receive it.
fn receiver_nonce(body: &PeerMessage) -> Option<u64> {
    match body {
        PeerMessage::Welcome { nonce }
        | PeerMessage::IdentityRequest { nonce }
        | PeerMessage::Refused { nonce, .. }
        | PeerMessage::ReadIndexResponse { nonce, .. }
        | PeerMessage::ClockResponse { nonce, .. } => Some(*nonce),
        PeerMessage::Hello(_)
        | PeerMessage::Raft(_)
        | PeerMessage::SnapshotChunk(_)
        | PeerMessage::SnapshotChunkAck { .. }
        | PeerMessage::Digest { .. }
        | PeerMessage::ClockRequest { .. }
        | PeerMessage::ReadIndexRequest { .. } => None,
    }
}

/// Whether the message serves to identify a process. Only these may come from an unknown sender.
fn is_greeting(body: &PeerMessage) -> bool {
    matches!(
        body,
        PeerMessage::Hello(_)
            | PeerMessage::Welcome { .. }
            | PeerMessage::IdentityRequest { .. }
            | PeerMessage::Refused { .. }
    )
}
