//! The members of the cluster as one node sees them. `sluice node list`, `/stats` and `/metrics`
//! show them.

use std::fmt::Result;

use prometheus_client::encoding::DescriptorEncoder;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::export::series;

/// The status of a cluster, as one of its nodes sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ClusterStatus {
    /// The id of the cluster.
    pub cluster: String,
    /// The id of the node that reports this status.
    pub node: u64,
    /// The Raft term.
    pub term: u64,
    /// The node id of the leader. 0 = unknown.
    pub leader: u64,
    /// The commit index.
    pub commit: u64,
    /// The last log index that this node has applied.
    pub applied: u64,
    /// Whether a membership change is in progress.
    pub membership_changing: bool,
    /// The members in the order of their ids.
    pub members: Vec<MemberStatus>,
    /// The ids of removed nodes. They are never used again.
    pub removed: Vec<u64>,
}

impl ClusterStatus {
    /// Whether a connected member has this peer address.
    pub(crate) fn is_connected_to(&self, address: &str) -> bool {
        self.members.iter().any(|member| member.connected && member.is_at(address))
    }
}

/// The status of one member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MemberStatus {
    /// The member's node id.
    pub node: u64,
    /// `voter` or `learner`. While a voter is being replaced, also `incoming` and `outgoing`.
    pub role: String,
    /// Whether the member is the leader.
    pub is_leader: bool,
    /// The address at which peers reach the member.
    pub peer_address: Option<String>,
    /// The address at which clients reach the member.
    pub client_address: Option<String>,
    /// Whether the reporting node is connected to the member. Always true for the reporting node
    /// itself.
    pub connected: bool,
    /// Why there is no connection. Empty if there is one.
    pub connection_error: String,
    /// Messages to this member that the reporting node has dropped since it started.
    pub dropped_messages: u64,
    /// The replication progress of the member. Only the leader knows it.
    pub progress: Option<MemberProgress>,
}

impl MemberStatus {
    pub(crate) fn is_learner(&self) -> bool {
        self.role == "learner"
    }

    pub(crate) fn is_at(&self, address: &str) -> bool {
        self.peer_address.as_ref().is_some_and(|own| own.eq_ignore_ascii_case(address))
    }
}

/// The replication progress of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MemberProgress {
    /// The last log index that is durable on the member.
    pub match_index: u64,
    /// The number of committed entries that the member does not have.
    pub lag_entries: u64,
    /// `replicate`, `probe` or `snapshot`.
    pub replication_state: String,
    /// Milliseconds since the last message from the member. `None` if there was no message.
    pub ms_since_contact: Option<u64>,
    /// How many bytes of the current snapshot transfer the member has received.
    pub snapshot_sent: u64,
    /// The size of this snapshot in bytes. 0 if no snapshot is being sent, or if its size is
    /// unknown.
    pub snapshot_len: u64,
}

/// Writes the metrics of all peers.
pub(super) fn encode(cluster: &ClusterStatus, encoder: &mut DescriptorEncoder<'_>) -> Result {
    let peers = || cluster.members.iter().filter(|member| member.node != cluster.node);
    let progresses = || peers().filter_map(|peer| Some((peer.node, peer.progress.as_ref()?)));
    series! {
        encoder, for peer in peers() => [("peer", peer.node)];
        /// Whether this node is connected to the peer.
        "sluice_peer_connected": Gauge = u64::from(peer.connected);
        /// Messages to the peer that this node dropped.
        "sluice_peer_dropped_messages": Counter = peer.dropped_messages;
    }
    series! {
        encoder, for (node, progress) in progresses() => [("peer", node)];
        /// The last log index that is durable on the peer; leader only.
        "sluice_peer_match_index": Gauge = progress.match_index;
        /// Committed entries that the peer does not have; leader only.
        "sluice_peer_lag_entries": Gauge = progress.lag_entries;
        /// Bytes of the current snapshot that the peer has received; leader only.
        "sluice_peer_snapshot_sent_bytes": Gauge = progress.snapshot_sent;
        /// Size of the snapshot being sent to the peer; leader only.
        "sluice_peer_snapshot_bytes": Gauge = progress.snapshot_len;
    }
    Ok(())
}
