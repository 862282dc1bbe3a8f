//! Holds back the leader's messages for which no client waits, and sends them in batches.
//!
//! A commit needs only the fastest majority. The other followers are *spare*: with batches, they
//! sync once for many entries. An append without entries only announces a commit, and the next
//! append replaces it. A ReadIndex needs no spare follower either, so its batch has only the
//! heartbeat of the newest one, whose answer confirms all earlier ones.
//!
//! Raft allows any message to be delayed or lost, so nothing here can change an answer.

use std::cmp::Reverse;

use raft::prelude::MessageType;

use super::peer::{Envelope, PeerMessage};

/// A batch leaves this long after the previous message to its follower. If a follower of the
/// majority fails, one commit or ReadIndex takes this much longer.
const BATCH_INTERVAL_MS: u64 = 10;

/// A batch with this many bytes of entries leaves at once, so that a follower can catch up.
const BATCH_BYTES_MAX: usize = 128 * 1024;

/// A follower to which the leader sends entries without waiting for its answers.
#[derive(Clone, Copy, Debug)]
pub(super) struct SteadyFollower {
    pub(super) node: u64,
    pub(super) is_voter: bool,
    /// The last index that it has acknowledged.
    pub(super) matched: u64,
}

#[derive(Debug)]
struct FollowerBatch {
    follower: SteadyFollower,
    messages: Vec<Envelope>,
    /// The heartbeat of a ReadIndex. It leaves after `messages`.
    heartbeat: Option<Envelope>,
    /// The number of the last ReadIndex that the follower has answered.
    read_index: u64,
    bytes: usize,
    due_ms: u64,
}

impl FollowerBatch {
    fn new(follower: SteadyFollower) -> Self {
        Self { follower, messages: Vec::new(), heartbeat: None, read_index: 0, bytes: 0, due_ms: 0 }
    }

    fn is_empty(&self) -> bool {
        self.messages.is_empty() && self.heartbeat.is_none()
    }

    fn drain_into(&mut self, messages: &mut Vec<Envelope>) {
        messages.append(&mut self.messages);
        messages.extend(self.heartbeat.take());
        self.bytes = 0;
    }

    fn push(&mut self, message: Envelope, is_spare: bool) {
        if is_spare && is_for_read_index(&message) {
            self.heartbeat = Some(message);
            return;
        }
        let Some((entries, bytes)) = append_size(&message) else {
            self.due_ms = 0;
            self.messages.extend(self.heartbeat.take());
            return self.messages.push(message);
        };
        self.messages.pop_if(|last| append_size(last) == Some((0, 0)));
        self.messages.push(message);
        self.bytes += bytes;
        if (entries > 0 && !is_spare) || self.bytes >= BATCH_BYTES_MAX {
            self.due_ms = 0;
        }
    }
}

/// The messages that wait. Those to one follower keep their order, but appends pass a heartbeat.
#[derive(Debug, Default)]
pub(super) struct AppendPacer {
    /// The fastest voter is first. A spare one moves up when it acknowledges an entry first, or
    /// has the same entries and answers a ReadIndex first.
    batches: Vec<FollowerBatch>,
}

impl AppendPacer {
    /// Replaces `messages` with those that must leave now. `needed` is the number of followers that
    /// form a majority with the leader. Messages to other nodes than `followers` never wait.
    pub(super) fn pace(
        &mut self,
        messages: &mut Vec<Envelope>,
        followers: &[SteadyFollower],
        needed: usize,
        now_ms: u64,
    ) {
        let new_messages = std::mem::take(messages);
        self.rank(followers, messages);
        for message in new_messages {
            match self.batches.iter().position(|batch| batch.follower.node == message.to) {
                Some(rank) => self.batches[rank].push(message, rank >= needed),
                None => messages.push(message),
            }
        }
        for (rank, batch) in self.batches.iter_mut().enumerate() {
            let has_moved_up = rank < needed && (batch.bytes > 0 || batch.heartbeat.is_some());
            if !batch.is_empty() && (batch.due_ms <= now_ms || has_moved_up) {
                batch.drain_into(messages);
                batch.due_ms = now_ms + BATCH_INTERVAL_MS;
            }
        }
    }

    /// Records that a follower has answered the heartbeat of the ReadIndex with this number.
    pub(super) fn record_read_index(&mut self, node: u64, number: u64) {
        if let Some(batch) = self.batches.iter_mut().find(|batch| batch.follower.node == node) {
            batch.read_index = batch.read_index.max(number);
        }
    }

    /// Lets all that waits leave with the next messages.
    pub(super) fn release(&mut self) {
        self.batches.iter_mut().for_each(|batch| batch.due_ms = 0);
    }

    /// When the next batch must leave.
    pub(super) fn next_due_ms(&self) -> Option<u64> {
        let waiting = self.batches.iter().filter(|batch| !batch.is_empty());
        waiting.map(|batch| batch.due_ms).min()
    }

    /// Moves the messages of nodes that are no longer among the `followers` to `released`.
    fn rank(&mut self, followers: &[SteadyFollower], released: &mut Vec<Envelope>) {
        let has_left =
            |batch: &mut FollowerBatch| followers.iter().all(|it| it.node != batch.follower.node);
        self.batches.extract_if(.., has_left).for_each(|mut batch| batch.drain_into(released));
        for follower in followers.iter().copied() {
            match self.batches.iter_mut().find(|batch| batch.follower.node == follower.node) {
                Some(batch) => batch.follower = follower,
                None => self.batches.push(FollowerBatch::new(follower)),
            }
        }
        // The sort is stable, so a follower that only catches up stays spare.
        self.batches.sort_by_key(|batch| {
            Reverse((batch.follower.is_voter, batch.follower.matched, batch.read_index))
        });
    }
}

fn is_for_read_index(envelope: &Envelope) -> bool {
    let PeerMessage::Raft(message) = &envelope.body else { return false };
    message.get_msg_type() == MessageType::MsgHeartbeat && !message.context.is_empty()
}

/// The entries of an append, and their bytes. `None` for other messages.
fn append_size(envelope: &Envelope) -> Option<(usize, usize)> {
    let PeerMessage::Raft(message) = &envelope.body else { return None };
    let bytes = message.entries.iter().map(|entry| entry.data.len()).sum();
    (message.get_msg_type() == MessageType::MsgAppend).then_some((message.entries.len(), bytes))
}

#[cfg(test)]
mod tests {
    use raft::prelude::{Entry, Message};
    use sluice_protocol::ids::ClusterId;

    use super::super::peer::PeerIdentity;
    use super::*;

    fn envelope(to: u64, body: PeerMessage) -> Envelope {
        let from =
            PeerIdentity { cluster: ClusterId(1), node: 1, incarnation: 1, boot: 1, nonce: 1 };
        Envelope { format: 1, from, to, body }
    }

    /// An append with one entry of this size, or without any.
    fn append(to: u64, bytes: usize) -> Envelope {
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgAppend);
        if bytes > 0 {
            message.entries.push(Entry { data: vec![0; bytes].into(), ..Entry::default() });
        }
        envelope(to, PeerMessage::Raft(Box::new(message)))
    }

    fn to_both(bytes: usize) -> Vec<Envelope> {
        vec![append(2, bytes), append(3, bytes)]
    }

    /// `matched` has the indexes of the nodes from 2 on.
    fn pace(
        pacer: &mut AppendPacer,
        now_ms: u64,
        matched: &[u64],
        mut messages: Vec<Envelope>,
    ) -> Vec<Envelope> {
        let voter = |(node, matched)| SteadyFollower { node, is_voter: true, matched };
        let followers: Vec<_> = (2..).zip(matched.iter().copied()).map(voter).collect();
        pacer.pace(&mut messages, &followers, 1, now_ms);
        messages
    }

    /// Node 3 is spare, and an entry of two bytes waits for it.
    fn busy_pacer() -> AppendPacer {
        let mut pacer = AppendPacer::default();
        assert_eq!(pace(&mut pacer, 100, &[0, 0], to_both(1)), to_both(1), "after a pause");
        assert_eq!(pace(&mut pacer, 100, &[1, 1], to_both(0)), []);
        assert_eq!(pace(&mut pacer, 101, &[1, 1], to_both(2)), [append(2, 2)]);
        pacer
    }

    #[test]
    fn each_follower_gets_all_entries_and_the_last_commit() {
        let mut pacer = busy_pacer();
        assert_eq!(pace(&mut pacer, 102, &[2, 1], to_both(0)), []);
        assert_eq!(pacer.next_due_ms(), Some(110));
        assert_eq!(pace(&mut pacer, 110, &[2, 1], vec![]), [append(3, 2), append(3, 0)]);
        assert_eq!(pace(&mut pacer, 111, &[2, 2], vec![]), [append(2, 0)]);
        assert_eq!(pacer.next_due_ms(), None);
    }

    #[test]
    fn a_spare_follower_takes_the_place_of_a_silent_one() {
        let mut pacer = busy_pacer();
        assert_eq!(pace(&mut pacer, 110, &[1, 1], vec![]), [append(3, 2)]);
        assert_eq!(pace(&mut pacer, 110, &[1, 1], to_both(3)), [append(2, 3)]);
        assert_eq!(pace(&mut pacer, 111, &[1, 2], vec![]), [append(3, 3)]);
        assert_eq!(pace(&mut pacer, 111, &[1, 3], to_both(4)), [append(3, 4)]);
    }

    #[test]
    fn other_messages_large_batches_and_the_end_of_a_leadership_do_not_wait() {
        let other = envelope(3, PeerMessage::ClockRequest { asked_ms: 1 });
        for (matched, message) in
            [(&[1, 1][..], other), (&[1, 1], append(3, BATCH_BYTES_MAX)), (&[], append(3, 3))]
        {
            let sent = pace(&mut busy_pacer(), 101, matched, vec![message.clone()]);
            assert_eq!(sent, [append(3, 2), message]);
        }
    }
}
