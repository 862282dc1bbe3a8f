//! Tests a peer that sends messages that no replica sends. A peer has proved the cluster secret,
//! but it may have a bug, or an attacker may control it. So these tests try each field of each
//! message. A replica must reject a bad field. No message may cause a panic, or leave a disk that
//! cannot be read again.
//!
//! Deliberately not here: false messages that a correct replica could also have sent. A node cannot
//! detect them, because Raft trusts each authenticated member.

mod arbitrary;

use bytes::Bytes;
use raft::prelude::{Entry, EntryType, Message, MessageType};
use sluice_core::formats::Formats;
use sluice_core::replica::disk::{COUNT_MAX, Membership, SnapshotMeta};
use sluice_core::replica::peer::{
    Envelope, PeerHello, PeerIdentity, PeerMessage, PeerRefusal, Rejection, SnapshotChunk,
    SnapshotFileId,
};

use crate::support::cluster::TestCluster;

/// The members and log position from which the valid messages of these tests are made.
struct ValidMessages {
    leader: PeerIdentity,
    follower: PeerIdentity,
    other: PeerIdentity,
    term: u64,
    last: u64,
}

impl ValidMessages {
    fn message(&self, kind: MessageType, from: PeerIdentity, to: PeerIdentity) -> Message {
        let mut message = Message::default();
        message.set_msg_type(kind);
        (message.from, message.to, message.term) = (from.node, to.node, self.term);
        match kind {
            MessageType::MsgAppend => {
                (message.index, message.log_term, message.commit) =
                    (self.last, self.term, self.last);
                let entry = |index| Entry { index, term: self.term, ..Entry::default() };
                message.set_entries(vec![entry(self.last + 1), entry(self.last + 2)].into());
            }
            MessageType::MsgAppendResponse => {
                (message.index, message.commit) = (self.last, self.last);
            }
            MessageType::MsgRequestVote | MessageType::MsgRequestPreVote => {
                (message.index, message.log_term, message.term) =
                    (self.last, self.term, self.term + 1);
                (message.commit, message.commit_term) = (self.last, self.term);
            }
            MessageType::MsgSnapshot => {
                let meta = message.mut_snapshot().mut_metadata();
                (meta.index, meta.term) = (self.last, self.term);
            }
            MessageType::MsgHeartbeat | MessageType::MsgHeartbeatResponse => {
                message.commit = self.last;
            }
            _ => {}
        }
        message
    }

    /// Creates a valid Raft message and applies `change` to it. Messages that only a leader sends
    /// go to the follower, all others to the leader.
    fn raft(&self, kind: MessageType, change: impl FnOnce(&mut Message)) -> Envelope {
        use MessageType::{MsgAppend, MsgHeartbeat, MsgSnapshot, MsgTimeoutNow};
        let is_from_leader = matches!(kind, MsgAppend | MsgHeartbeat | MsgSnapshot | MsgTimeoutNow);
        let (from, to) = if is_from_leader {
            (self.leader, self.follower)
        } else {
            (self.follower, self.leader)
        };
        let mut message = self.message(kind, from, to);
        let original = Envelope {
            format: 1,
            from,
            to: to.node,
            body: PeerMessage::Raft(Box::new(message.clone())),
        };
        assert_eq!(original.check(), Ok(()), "{kind:?} is valid before it is changed");
        change(&mut message);
        Envelope { format: 1, from, to: to.node, body: PeerMessage::Raft(Box::new(message)) }
    }

    fn envelope(&self, body: PeerMessage) -> Envelope {
        Envelope { format: 1, from: self.leader, to: self.follower.node, body }
    }

    fn chunk(&self, change: impl FnOnce(&mut SnapshotChunk)) -> Envelope {
        let (index, term) = (self.last + 10, self.term);
        let members = Membership { voters: vec![1, 2, 3], ..Membership::default() };
        let mut chunk = SnapshotChunk {
            file: SnapshotFileId { index, term, len: 100, digest: 1 },
            meta: SnapshotMeta { index, term, membership: members },
            offset: 0,
            bytes: Bytes::from_static(b"0123456789"),
        };
        assert_eq!(self.envelope(PeerMessage::SnapshotChunk(chunk.clone())).check(), Ok(()));
        change(&mut chunk);
        self.envelope(PeerMessage::SnapshotChunk(chunk))
    }

    fn entry(&self, change: impl FnOnce(&mut Entry)) -> Envelope {
        self.raft(MessageType::MsgAppend, |message| change(&mut message.mut_entries()[1]))
    }
}

/// Bad values in fields that every message has, and in messages that are not Raft's. Each comes
/// with a part of the expected error text.
fn invalid_peer_messages(base: &ValidMessages) -> Vec<(&'static str, Envelope)> {
    let hello = |term, last_index| {
        PeerMessage::Hello(PeerHello { formats: Formats::NEWEST, term, last_index })
    };
    let refused = |quorum| PeerMessage::Refused { nonce: 1, refusal: PeerRefusal::Removed, quorum };
    let from = |change: fn(&mut PeerIdentity)| {
        let mut envelope = base.envelope(hello(1, 1));
        change(&mut envelope.from);
        envelope
    };
    let file = SnapshotFileId { index: 9, term: 1, len: 10, digest: 1 };
    vec![
        ("node id is missing", from(|from| from.node = 0)),
        ("node id is", from(|from| from.node = u64::MAX)),
        ("count of starts is missing", from(|from| from.boot = 0)),
        ("count of starts is", from(|from| from.boot = u64::MAX)),
        ("term is", base.envelope(hello(u64::MAX, 1))),
        ("last index is", base.envelope(hello(1, COUNT_MAX + 1))),
        ("quorum is missing", base.envelope(refused(0))),
        ("quorum is", base.envelope(refused(1_000))),
        (
            "received_len is 11",
            base.envelope(PeerMessage::SnapshotChunkAck { file, received_len: 11 }),
        ),
        ("index is missing", base.envelope(PeerMessage::Digest { index: 0, digest: 1, format: 1 })),
        ("request_id is missing", base.envelope(PeerMessage::ReadIndexRequest { request_id: 0 })),
        (
            "index is",
            base.envelope(PeerMessage::ReadIndexResponse {
                nonce: base.follower.nonce,
                request_id: 1,
                index: u64::MAX,
            }),
        ),
        ("snapshot index is missing", base.chunk(|chunk| chunk.file.index = 0)),
        ("snapshot term is missing", base.chunk(|chunk| chunk.file.term = 0)),
        ("length of the snapshot is", base.chunk(|chunk| chunk.file.len = u64::MAX)),
        ("another index or term", base.chunk(|chunk| chunk.meta.index += 1)),
        ("another index or term", base.chunk(|chunk| chunk.meta.term += 1)),
        ("members contradict", base.chunk(|chunk| chunk.meta.membership.voters.clear())),
        ("members contradict", base.chunk(|chunk| chunk.meta.membership.voters = vec![1, 1])),
        ("members contradict", base.chunk(|chunk| chunk.meta.membership.learners = vec![1])),
        ("members contradict", base.chunk(|chunk| chunk.meta.membership.learners = vec![u64::MAX])),
        (
            "members contradict",
            base.chunk(|chunk| chunk.meta.membership.learners = (4..99).collect()),
        ),
        ("members contradict", base.chunk(|chunk| chunk.meta.membership.learners_next = vec![4])),
        ("members contradict", base.chunk(|chunk| chunk.meta.membership.auto_leave = true)),
        ("members contradict", base.chunk(|chunk| chunk.meta.membership.removed = vec![2])),
        (
            "members contradict",
            base.chunk(|chunk| chunk.meta.membership.incarnations = vec![(9, 9)]),
        ),
        ("is empty", base.chunk(|chunk| chunk.bytes = Bytes::new())),
        ("length of a chunk", base.chunk(|chunk| chunk.bytes = vec![0; 70_000].into())),
        ("offset is", base.chunk(|chunk| chunk.offset = u64::MAX)),
        ("end of a chunk is 101", base.chunk(|chunk| chunk.offset = 91)),
    ]
}

/// Raft messages with fields that are out of bounds, or that must not be set in a message of this
/// type.
fn invalid_raft_messages(base: &ValidMessages) -> Vec<(&'static str, Envelope)> {
    use MessageType::{MsgAppend, MsgHeartbeat, MsgHeartbeatResponse, MsgPropose, MsgTimeoutNow};
    vec![
        ("between other nodes", base.raft(MsgHeartbeat, |message| message.from = 9)),
        ("between other nodes", base.raft(MsgHeartbeat, |message| message.to = 9)),
        (
            "never leaves its node",
            base.raft(MsgHeartbeat, |message| message.set_msg_type(MsgPropose)),
        ),
        ("term is missing", base.raft(MsgHeartbeat, |message| message.term = 0)),
        ("term is", base.raft(MsgHeartbeat, |message| message.term = u64::MAX)),
        ("index is set", base.raft(MsgHeartbeatResponse, |message| message.index = 1)),
        ("not committed", base.raft(MsgHeartbeat, |message| message.index = message.commit + 1)),
        ("log_term is set", base.raft(MsgHeartbeat, |message| message.log_term = 1)),
        ("commit_term is set", base.raft(MsgHeartbeat, |message| message.commit_term = 1)),
        ("reject is set", base.raft(MsgHeartbeat, |message| message.reject = true)),
        ("reject_hint is set", base.raft(MsgHeartbeat, |message| message.reject_hint = 1)),
        (
            "request_snapshot is set",
            base.raft(MsgHeartbeat, |message| message.request_snapshot = 1),
        ),
        (
            "snapshot index is set",
            base.raft(MsgHeartbeat, |message| {
                message.mut_snapshot().mut_metadata().index = 1;
            }),
        ),
        (
            "entries is set",
            base.raft(MsgHeartbeat, |message| {
                message.set_entries(vec![Entry::default()].into());
            }),
        ),
        (
            "context is set",
            base.raft(MsgAppend, |message| message.context = Bytes::from_static(b"1")),
        ),
        ("commit is set", base.raft(MsgTimeoutNow, |message| message.commit = 1)),
        ("context is 25", base.raft(MsgHeartbeat, |message| message.context = vec![0; 25].into())),
        (
            "context is 25",
            base.raft(MsgHeartbeatResponse, |message| message.context = vec![0; 25].into()),
        ),
        ("commit is", base.raft(MsgHeartbeat, |message| message.commit = u64::MAX)),
        ("index is", base.raft(MsgAppend, |message| message.index = u64::MAX)),
    ]
}

/// `MsgAppend` messages whose fields contradict each other.
fn invalid_appends(base: &ValidMessages) -> Vec<(&'static str, Envelope)> {
    use MessageType::MsgAppend;
    vec![
        ("together or not at all", base.raft(MsgAppend, |message| message.log_term = 0)),
        (
            "beyond the term",
            base.raft(MsgAppend, |message| {
                message.log_term += 1;
                message.entries.clear();
            }),
        ),
        ("do not follow each other", base.entry(|entry| entry.index += 1)),
        ("not in order", base.entry(|entry| entry.term = 0)),
        ("not in order", base.entry(|entry| entry.term += 1)),
        ("length of an entry", base.entry(|entry| entry.data = vec![0; 70_000].into())),
        (
            "cannot be applied",
            base.entry(|entry| entry.data = Bytes::from_static(b"no batch at all")),
        ),
        (
            "cannot be applied",
            base.entry(|entry| {
                entry.set_entry_type(EntryType::EntryConfChangeV2);
                entry.data = Bytes::from_static(b"no change at all");
            }),
        ),
    ]
}

/// Responses, vote requests and snapshot messages whose fields contradict each other.
fn invalid_responses_and_votes(base: &ValidMessages) -> Vec<(&'static str, Envelope)> {
    use MessageType::{
        MsgAppendResponse, MsgRequestPreVote, MsgRequestVote, MsgRequestVoteResponse, MsgSnapshot,
    };
    vec![
        ("together or not at all", base.raft(MsgRequestVote, |message| message.index = 0)),
        ("reason for a rejection", base.raft(MsgAppendResponse, |message| message.reject_hint = 1)),
        (
            "reason for a rejection",
            base.raft(MsgAppendResponse, |message| message.request_snapshot = 1),
        ),
        (
            "reject_hint is beyond",
            base.raft(MsgAppendResponse, |message| {
                (message.reject, message.reject_hint) = (true, message.index + 1);
            }),
        ),
        (
            "log_term is beyond",
            base.raft(MsgAppendResponse, |message| {
                (message.reject, message.log_term) = (true, message.term + 1);
            }),
        ),
        (
            "request_snapshot is 2",
            base.raft(MsgAppendResponse, |message| {
                (message.reject, message.request_snapshot) = (true, 2);
            }),
        ),
        (
            "an entry of the term",
            base.raft(MsgRequestVote, |message| message.log_term = message.term),
        ),
        (
            "more is committed",
            base.raft(MsgRequestPreVote, |message| message.commit = message.index + 1),
        ),
        (
            "commit_term is beyond",
            base.raft(MsgRequestVote, |message| message.commit_term = message.term),
        ),
        ("unknown context", base.raft(MsgRequestVote, |message| message.context = vec![1].into())),
        (
            "commit_term is beyond",
            base.raft(MsgRequestVoteResponse, |message| {
                message.commit_term = message.term + 1;
            }),
        ),
        (
            "snapshot index is missing",
            base.raft(MsgSnapshot, |message| {
                message.mut_snapshot().mut_metadata().index = 0;
            }),
        ),
        (
            "snapshot term is missing",
            base.raft(MsgSnapshot, |message| {
                message.mut_snapshot().mut_metadata().term = 0;
            }),
        ),
        (
            "beyond the leader's",
            base.raft(MsgSnapshot, |message| {
                message.mut_snapshot().mut_metadata().term = message.term + 1;
            }),
        ),
    ]
}

/// Messages that contradict the log or the leader that the receiver knows.
fn impossible_positions(base: &ValidMessages) -> Vec<(&'static str, Envelope)> {
    use MessageType::{
        MsgAppendResponse, MsgHeartbeat, MsgHeartbeatResponse, MsgRequestPreVote, MsgTimeoutNow,
    };
    let from_other = |kind| {
        let message = base.message(kind, base.other, base.follower);
        Envelope {
            format: 1,
            from: base.other,
            to: base.follower.node,
            body: PeerMessage::Raft(Box::new(message)),
        }
    };
    vec![
        ("impossible", base.raft(MsgHeartbeat, |message| message.term += 1 << 40)),
        ("impossible", base.raft(MsgRequestPreVote, |message| message.term = COUNT_MAX)),
        ("impossible", base.raft(MsgTimeoutNow, |message| message.term += 1)),
        ("log ends at", base.raft(MsgHeartbeat, |message| message.commit += 1)),
        ("log ends at", base.raft(MsgHeartbeat, |message| message.commit = COUNT_MAX)),
        ("that is node", from_other(MsgHeartbeat)),
        ("that is node", from_other(MsgTimeoutNow)),
        ("leader does not have", base.raft(MsgAppendResponse, |message| message.index += 1)),
        ("leader does not have", base.raft(MsgAppendResponse, |message| message.commit += 1)),
        ("leader does not have", base.raft(MsgHeartbeatResponse, |message| message.commit += 1)),
    ]
}

#[test]
fn a_message_that_no_replica_sends_is_rejected_for_each_of_its_fields() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 10);
    let leader = cluster.leader();
    cluster.assert_replicas_equal();
    let others: Vec<u64> = (1..=3).filter(|node| *node != leader).collect();
    let status = cluster.node(leader).replica.status();
    let base = ValidMessages {
        leader: cluster.node(leader).identity,
        follower: cluster.node(others[0]).identity,
        other: cluster.node(others[1]).identity,
        term: status.term,
        last: status.last_index,
    };
    // Some cases come from the third node. This `PeerHello` makes sure that the follower knows it.
    let hello = PeerMessage::Hello(PeerHello {
        formats: Formats::NEWEST,
        term: base.term,
        last_index: base.last,
    });
    let introduction =
        Envelope { format: 1, from: base.other, to: base.follower.node, body: hello };
    cluster.node(base.follower.node).replica.receive(introduction).unwrap();
    let case_lists = [
        invalid_peer_messages,
        invalid_raft_messages,
        invalid_appends,
        invalid_responses_and_votes,
        impossible_positions,
    ];
    for (expected, envelope) in
        case_lists.into_iter().flat_map(|cases: fn(&ValidMessages) -> _| cases(&base))
    {
        let rejection: Result<(), Rejection> =
            cluster.node(envelope.to).replica.receive(envelope.clone());
        let error = rejection.expect_err(&format!("{expected}: {envelope:?}")).to_string();
        assert!(error.contains(expected), "the error {error:?} does not contain {expected:?}");
        cluster.run_until_idle();
        assert!(cluster.nodes.values().all(|node| node.stop_reason.is_none()), "{expected}");
    }
    // The rejected messages must have changed nothing on any node.
    cluster.assert_replicas_equal();
    assert_eq!(cluster.leader(), leader);
    assert_eq!(cluster.node(leader).replica.status().term, base.term);
    let disk = cluster.kill(base.follower.node);
    cluster.start(base.follower.node, base.follower.incarnation, disk);
    assert!(cluster.hold(leader, 1).status().is_some());
    cluster.pass_ticks(20);
    cluster.assert_replicas_equal();
}
