//! Creates a replica from the state that was recovered from disk.
//!
//! Deliberately not here: the checks of the recovered log (`recovery`).

use std::collections::BTreeSet;
use std::sync::Arc;

use raft::RawNode;

use super::absence::AbsentLearners;
use super::append_pacer::AppendPacer;
use super::applied_ledger::AppliedLedger;
use super::cluster_members::ClusterMembers;
use super::digest::DigestExchange;
use super::durability::Durability;
use super::election_timer::ElectionTimer;
use super::follower_reads::FollowerReads;
use super::hello_sender::HelloSender;
use super::leadership::Leadership;
use super::ledger_clock::LedgerClock;
use super::log::LogCache;
use super::long_entries::PeerPatience;
use super::lookup_pacer::LookupPacer;
use super::membership::possible_members;
use super::outbox::ReplicaOutbox;
use super::peer::PeerHello;
use super::peer::peer_identity::PeerIdentities;
use super::pending_entries::PendingEntries;
use super::proposal_queue::ProposalQueue;
use super::read_index::LeaderReadIndexes;
use super::read_queue::ReadQueue;
use super::recovery::{RecoveredState, StartError, entries_after_snapshot};
use super::removed_nodes::RemovedNodes;
use super::return_pause::ReturnPause;
use super::session_timeouts::SessionTimeouts;
use super::snapshot::SnapshotSchedule;
use super::snapshot_transfer::SnapshotTransfers;
use super::ticks::{ELECTION_TICKS, HEARTBEAT_TICKS};
use super::voter_clocks::VoterClocks;
use super::{
    MESSAGE_BYTES_MAX, MESSAGES_IN_FLIGHT_MAX, Replica, ReplicaConfig, UNCOMMITTED_BYTES_MAX,
};
use crate::formats::Formats;
use crate::published::PublishedState;

impl Replica {
    /// Creates a replica from recovered state. A node without peers starts an election at once.
    ///
    /// # Errors
    ///
    /// [`StartError`] if the snapshot and the log do not match, or an entry cannot be decoded.
    pub fn new(
        config: ReplicaConfig,
        mut recovered: RecoveredState,
        published: Arc<PublishedState>,
    ) -> Result<Self, StartError> {
        let entries = std::mem::take(&mut recovered.entries);
        let entries =
            entries_after_snapshot(&recovered.snapshot, entries, recovered.log_reset_index)?;
        let possible_members = possible_members(&recovered.snapshot, &entries);
        let log = LogCache::new(&recovered.snapshot, recovered.hard_state, entries);
        let raft_config = raft_config(config.identity.node, recovered.snapshot.index);
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let node = RawNode::new(&raft_config, log, &logger)?;
        let mut replica =
            Self::with_raft_node(config, recovered, node, published, possible_members);
        let is_alone = replica.members.is_alone();
        replica.applied.published().read_indexes.set_only_member(is_alone);
        if is_alone {
            replica.election_timer.end_quarantine();
            replica.node.campaign()?;
        }
        replica.election_timer.pick_timeout(&mut replica.node.raft);
        Ok(replica)
    }

    /// Creates a replica that has not received any input yet. `node` contains the recovered log.
    fn with_raft_node(
        config: ReplicaConfig,
        recovered: RecoveredState,
        node: RawNode<LogCache>,
        published: Arc<PublishedState>,
        possible_members: BTreeSet<u64>,
    ) -> Self {
        let RecoveredState { snapshot, older_snapshot, ledger, hard_state, .. } = recovered;
        let last_index = node.raft.raft_log.last_index();
        Self {
            config,
            node,
            applied: AppliedLedger::new(ledger, published, config.stripes),
            leadership: Leadership::new(),
            ledger_clock: LedgerClock::new(config.outage_rules),
            voter_clocks: VoterClocks::new(config.identity.node),
            election_timer: ElectionTimer::new(config.identity.node, config.seed),
            patience: PeerPatience::default(),
            proposal_queue: ProposalQueue::default(),
            return_pause: ReturnPause::NONE,
            pending_entries: PendingEntries::default(),
            read_queue: ReadQueue::default(),
            lookups: LookupPacer::new(),
            read_indexes: LeaderReadIndexes::default(),
            follower_reads: FollowerReads::default(),
            durability: Durability::new(hard_state),
            snapshots: SnapshotSchedule::new(
                config.snapshot_every_bytes,
                snapshot.index,
                older_snapshot,
            ),
            hello_sender: HelloSender::new(
                config.identity.node,
                PeerHello { term: hard_state.term, last_index, formats: Formats::NEWEST },
                possible_members,
            ),
            removed_nodes: RemovedNodes::new(&snapshot.membership),
            absent_learners: AbsentLearners::default(),
            members: ClusterMembers::new(config.identity.node, snapshot.membership),
            peer_identities: PeerIdentities::new(config.identity),
            snapshot_transfers: SnapshotTransfers::default(),
            digests: DigestExchange::new(),
            outbox: ReplicaOutbox::new(config.identity),
            append_pacer: AppendPacer::default(),
            stop_after_log_step: None,
            stop_reason: None,
            session_timeouts: SessionTimeouts::default(),
            purchases_to_shed: 0,
            leader_commit: 0,
        }
    }
}

/// The configuration of the Raft library.
fn raft_config(node: u64, applied: u64) -> raft::Config {
    raft::Config {
        id: node,
        election_tick: ELECTION_TICKS,
        heartbeat_tick: HEARTBEAT_TICKS,
        applied,
        max_size_per_msg: MESSAGE_BYTES_MAX,
        max_inflight_msgs: MESSAGES_IN_FLIGHT_MAX,
        max_uncommitted_size: UNCOMMITTED_BYTES_MAX,
        max_committed_size_per_ready: MESSAGE_BYTES_MAX,
        check_quorum: true,
        pre_vote: true,
        ..raft::Config::default()
    }
}
