//! Tracks ReadIndex requests on the leader. It records the requests that a majority has confirmed,
//! and the other nodes that wait for a response.
//!
//! Deliberately not here: the counters that tell net threads when a ReadIndex is usable
//! (`published`), and the Raft messages that confirm a ReadIndex.

use std::collections::BTreeMap;

use sluice_protocol::NodeId;

use super::outbox::ReplicaOutbox;
use super::peer::{PeerIdentity, PeerMessage};

/// The context that identifies a ReadIndex in Raft's messages. It consists of node, term and
/// number. It is never reused, because the number only increases, and a node leads each term at
/// most once. So a late response cannot confirm another ReadIndex.
pub(super) fn read_index_context(node: NodeId, term: u64, number: u64) -> Vec<u8> {
    let mut context = Vec::with_capacity(24);
    for part in [node.0, term, number] {
        context.extend_from_slice(&part.to_le_bytes());
    }
    context
}

/// The number of the ReadIndex in a context from [`read_index_context`]. `None` if another node or
/// another term created the context.
pub(super) fn read_index_number(context: &[u8], node: NodeId, term: u64) -> Option<u64> {
    let mut parts = context.as_chunks().0.iter().copied().map(u64::from_le_bytes);
    if parts.next()? != node.0 || parts.next()? != term {
        return None;
    }
    parts.next()
}

/// A request from another node, which this node must answer as the leader.
#[derive(Debug)]
struct ReadIndexRequester {
    /// The nonce of the process that sent the request.
    nonce: u64,
    request_id: u64,
    /// The number of the ReadIndex that must be confirmed before the response is sent.
    read_index: u64,
}

/// The ReadIndex requests that this node has started as the leader.
///
/// A ReadIndex is *usable* when a majority has confirmed it *and* this node has applied its log
/// index. A ReadIndex with a higher number never has a lower log index, so they become usable in
/// the order of their numbers. When the leadership ends, those that are not usable yet are dropped,
/// and are never confirmed.
#[derive(Debug, Default)]
pub(super) struct LeaderReadIndexes {
    /// Confirmed by a majority, but not applied yet: number and log index.
    awaiting_apply: Vec<(u64, u64)>,
    /// The number of the last usable ReadIndex, and its log index.
    last_usable: (u64, u64),
    /// The requests of other nodes, by node id.
    requesters: BTreeMap<u64, ReadIndexRequester>,
    served_to_followers: u64,
}

impl LeaderReadIndexes {
    /// Records that a majority has confirmed a ReadIndex of this term.
    pub(super) fn record_confirmed(&mut self, number: u64, index: u64) {
        debug_assert!(
            self.awaiting_apply.last().is_none_or(|last| last.0 <= number && last.1 <= index),
            "Raft confirms them in order"
        );
        self.awaiting_apply.push((number, index));
    }

    /// Removes each confirmed ReadIndex whose log index is applied, and responds to the nodes that
    /// wait for it. Returns the highest removed number.
    pub(super) fn take_usable(&mut self, applied: u64, outbox: &mut ReplicaOutbox) -> Option<u64> {
        let count = self.awaiting_apply.partition_point(|(_, index)| *index <= applied);
        self.last_usable = self.awaiting_apply.drain(..count).next_back()?;
        self.respond(outbox);
        Some(self.last_usable.0)
    }

    /// Whether this request is newer than the waiting request of the same process. Also `true` if
    /// this process has no waiting request.
    pub(super) fn is_new_request(&self, from: &PeerIdentity, request_id: u64) -> bool {
        self.requesters
            .get(&from.node)
            .is_none_or(|known| known.nonce != from.nonce || known.request_id < request_id)
    }

    /// Adds the request of another node. It gets a response when the ReadIndex with the number
    /// `read_index` is usable.
    pub(super) fn add_requester(
        &mut self,
        from: &PeerIdentity,
        request_id: u64,
        read_index: u64,
        outbox: &mut ReplicaOutbox,
    ) {
        let requester = ReadIndexRequester { nonce: from.nonce, request_id, read_index };
        self.requesters.insert(from.node, requester);
        // Normally this sends nothing, because the leader has not started `read_index` yet. Only
        // the number 0, which stands for no ReadIndex, is usable at once.
        self.respond(outbox);
    }

    /// Sends a response to all nodes whose ReadIndex is usable.
    fn respond(&mut self, outbox: &mut ReplicaOutbox) {
        let (number, index) = self.last_usable;
        let usable = self.requesters.extract_if(.., |_, requester| requester.read_index <= number);
        for (node, ReadIndexRequester { nonce, request_id, .. }) in usable {
            self.served_to_followers += 1;
            outbox.send(node, PeerMessage::ReadIndexResponse { nonce, request_id, index });
        }
    }

    /// Drops all requests, because this node no longer leads.
    pub(super) fn abandon(&mut self) {
        self.awaiting_apply.clear();
        self.requesters.clear();
    }

    /// The requests of other nodes that were answered since the start of the process.
    pub(super) fn served_to_followers(&self) -> u64 {
        self.served_to_followers
    }
}

#[cfg(test)]
mod tests {
    use sluice_protocol::ids::ClusterId;

    use super::*;

    #[test]
    fn a_read_index_is_usable_once_its_log_index_is_applied() {
        let own =
            PeerIdentity { cluster: ClusterId(1), node: 1, incarnation: 1, boot: 1, nonce: 1 };
        let follower = PeerIdentity { node: 2, ..own };
        let mut outbox = ReplicaOutbox::new(own);
        let mut read_indexes = LeaderReadIndexes::default();
        read_indexes.add_requester(&follower, 1, 2, &mut outbox);
        assert!(!read_indexes.is_new_request(&follower, 1));
        read_indexes.record_confirmed(1, 10);
        read_indexes.record_confirmed(2, 12);
        assert_eq!(read_indexes.take_usable(9, &mut outbox), None);
        assert_eq!(read_indexes.take_usable(11, &mut outbox), Some(1));
        assert_eq!(read_indexes.served_to_followers(), 0, "the follower waits for the second one");
        assert_eq!(read_indexes.take_usable(12, &mut outbox), Some(2));
        assert_eq!(read_indexes.served_to_followers(), 1);
    }
}
