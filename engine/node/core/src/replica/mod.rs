//! A replica: Raft and the ledger. The caller passes inputs with method calls, and gets outputs in
//! [`ReplicaActions`]. The caller also owns the threads.
//!
//! [`Replica`] consists of parts. Each part has one duty, keeps its fields private, and states its
//! invariants on its type. The methods of [`Replica`] call the parts in the right order, and pass
//! to each part what it needs from the others. **No part may import [`Replica`] or
//! [`ReplicaActions`]**: parts return their outputs.
//!
//! The parts, by duty:
//!
//! - *Leadership:* `leadership`: from the election to the open gate; `election_timer`: when this
//!   node may vote; `read_index`: ReadIndex requests of the leader
//! - *Time:* `ledger_clock`: the time in log entries, and outages; `voter_clocks`: the system
//!   clocks of the voters
//! - *Durability:* `durability`: log steps, and what is on the disk; `log`: the log in memory, for
//!   Raft
//! - *Requests:* `proposal_queue`: puts requests into entries; `pending_entries`: proposed entries,
//!   and the requests that wait for them; `session_timeouts`: silent members of consumer groups
//! - *Ledger:* `applied_ledger`: applies entries; `publisher`: publishes state for the net threads;
//!   `product_cells`: products that it publishes later; `digest`: compares the replicas;
//!   `unpaid_holds`: finds the cart that is in the way of a limit
//! - *Reads:* `read_queue`: waiting reads; `follower_reads`: reads on a node that does not lead;
//!   `ledger_answers`, `ledger_checks`: the answers; `lookup_pacer`: lookups yield to a sale
//! - *Snapshots:* `snapshot`: when to create one; `snapshot_transfer`: sends and receives them
//! - *Membership:* `cluster_members`: voters and learners; [`membership`]: its changes;
//!   `membership_checks`: which changes are accepted; `removed_nodes`: when a removed node may
//!   stop; `absence`: learners that never connected; `hello_sender`: introduces this node to peers
//! - *Shared:* [`disk`]: the values for the log store; [`peer`]: messages between replicas;
//!   `outbox`: collects them; `append_pacer`: which can wait; `peer_formats`: what each peer reads;
//!   `ticks`: Raft's clock
//!
//! The methods of [`Replica`], by input:
//!
//! - `startup`: creates it from the state in `recovery`
//! - `receive`: messages of peers; `tick`: time; `reports`: finished work of the caller
//! - `role_change`, `keep_time`, `answer_reads`, `propose`, `ready`, `release_entries`: the steps
//!   of [`Replica::drive`]
//! - `change_members`: commands of operators; `status`, `peer_progress`: figures for operators
//!
//! The caller has these duties:
//!
//! 1. Pass requests, ticks and reports of the disk as they arrive, then call [`Replica::drive`]
//!    once for all of them. A tick is due every [`Replica::tick_ms`].
//! 2. Write [`ReplicaActions::log_steps`] to the log store, in their order. Call
//!    [`Replica::persisted`] for a step only after its own fdatasync has returned. Return the
//!    completed requests to their net threads.
//! 3. Save each snapshot on another thread, then call [`Replica::snapshot_saved`] or
//!    [`Replica::snapshot_failed`].
//! 4. If [`ReplicaActions::applied_entries`] is not 0, wake the net threads that wait for the next
//!    applied entry.
//! 5. Send [`ReplicaActions::messages`] to their nodes, and pass received messages to
//!    [`Replica::receive`]. Messages may be lost. Log the reason if one is rejected.
//!    [`Replica::pace_messages`] saves messages and syncs, and is optional.
//! 6. Answer each of [`ReplicaActions::chunk_reads`] with [`Replica::complete_chunk_read`]. Answer
//!    each of [`ReplicaActions::chunk_writes`] with [`Replica::complete_chunk_write`], or with
//!    [`Replica::complete_incoming`] if the file is complete, or with
//!    [`Replica::fail_chunk_write`] after an error.
//! 7. Compute the digest of [`ReplicaActions::digest_image`] on another thread, with
//!    [`crate::ledger::Image::digest`]. Pass it to [`Replica::complete_digest`].
//! 8. Apply [`ReplicaActions::event_log_steps`] to the event files: see [`crate::stream`].
//! 9. During [`ClockWait::Synchronisation`], ask the kernel about its clock, and call
//!    [`Replica::clock_synchronised`]. Log each [`ReplicaActions::time_jump`].
//! 10. End the process if [`ReplicaActions::stop_reason`] is set.
//!
//! The replica panics if an invariant is violated. The caller must then end the process.

mod absence;
mod actions;
mod answer_reads;
mod append_pacer;
mod applied_ledger;
mod change_members;
mod cluster_members;
mod digest;
pub mod disk;
mod durability;
mod election_timer;
mod follower_reads;
mod hello_sender;
mod keep_time;
mod leadership;
mod ledger_answers;
mod ledger_checks;
mod ledger_clock;
mod log;
mod long_entries;
mod lookup_pacer;
pub mod membership;
mod membership_checks;
mod outbox;
pub mod peer;
mod peer_formats;
mod peer_progress;
mod pending_entries;
mod product_cells;
mod proposal_queue;
mod propose;
mod publisher;
mod read_index;
mod read_queue;
mod ready;
mod receive;
mod recovery;
mod release_entries;
mod removed_nodes;
mod reports;
mod return_pause;
mod role_change;
mod session_timeouts;
mod snapshot;
mod snapshot_transfer;
mod startup;
mod status;
mod tick;
mod ticks;
mod unpaid_holds;
mod voter_clocks;

use raft::prelude::{Message, MessageType};
use raft::{RawNode, StateRole};

pub use self::absence::ABSENCE_MS_MAX;
use self::absence::AbsentLearners;
pub use self::actions::{ReadIndexProgress, ReplicaActions};
use self::applied_ledger::AppliedLedger;
use self::cluster_members::ClusterMembers;
use self::digest::DigestExchange;
pub use self::digest::{DIGEST_EVERY_MS, DigestCounts, Divergence};
use self::durability::Durability;
pub use self::durability::LOG_STEPS_MAX;
use self::election_timer::ElectionTimer;
pub use self::follower_reads::FollowerReadCounts;
use self::follower_reads::FollowerReads;
use self::hello_sender::HelloSender;
pub use self::keep_time::ClockStatus;
use self::leadership::Leadership;
use self::ledger_clock::LedgerClock;
pub use self::ledger_clock::{ClockWait, OUTAGE_MS, OutageRules, TimeJump};
use self::log::LogCache;
use self::outbox::ReplicaOutbox;
pub use self::outbox::SnapshotChunkRead;
use self::peer::peer_identity::PeerIdentities;
use self::peer::{PeerIdentity, PeerMessage};
pub use self::peer_progress::{MemberRole, PeerProgress, PeerStatus, ReplicationState};
use self::pending_entries::PendingEntries;
use self::proposal_queue::ProposalQueue;
use self::read_index::LeaderReadIndexes;
use self::read_queue::ReadQueue;
pub use self::receive::StopReason;
pub use self::recovery::{RecoveredState, StartError};
use self::removed_nodes::RemovedNodes;
use self::session_timeouts::SessionTimeouts;
use self::snapshot::SnapshotSchedule;
use self::snapshot_transfer::SnapshotTransfers;
pub use self::snapshot_transfer::{CHUNK_LEN, TransferCounts};
pub use self::status::{NodeRole, ReplicaStatus};
use self::ticks::SINGLE_NODE_TICK_MS;
pub use self::ticks::TICK_MS;
pub use self::voter_clocks::CLOCK_TOLERANCE_MS;
use self::voter_clocks::VoterClocks;
pub use crate::ledger::command::log_entry::ENTRY_BYTES_MAX;
use crate::request::{ReplicaOperation, ReplicaRequest};
use crate::time::Moment;

/// Maximum size of the entries in one message to a peer, in bytes.
const MESSAGE_BYTES_MAX: u64 = 256 * 1024;
/// Maximum number of unacknowledged messages to one peer.
const MESSAGES_IN_FLIGHT_MAX: usize = 256;
/// Maximum size of proposed entries that are not committed, in bytes. Further proposals are
/// dropped, and answered with `Busy`.
const UNCOMMITTED_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// The configuration of a replica. It does not change while the process runs.
#[derive(Clone, Copy, Debug)]
pub struct ReplicaConfig {
    /// The identity of this process.
    pub identity: PeerIdentity,
    /// Seed of the election timeouts. It should differ between the nodes of a cluster. It is not
    /// secret, because other nodes can observe the timeouts.
    pub seed: u64,
    /// Number of net threads. Each has its own stripe of the tokens of every product.
    pub stripes: usize,
    /// A snapshot is due when this many log bytes were applied since the last one.
    pub snapshot_every_bytes: u64,
    /// What this node does as the leader after an outage.
    pub outage_rules: OutageRules,
}

/// Replicates the log with Raft, and applies committed entries to the ledger. The replica thread
/// owns it, and calls [`Replica::drive`] after each group of inputs. The module documentation lists
/// all duties of the caller.
pub struct Replica {
    config: ReplicaConfig,
    /// Raft, with the log in memory.
    node: RawNode<LogCache>,

    leadership: Leadership,
    election_timer: ElectionTimer,
    patience: long_entries::PeerPatience,
    read_indexes: LeaderReadIndexes,
    /// The commit index in the last entries from a leader. A heartbeat does not have it.
    leader_commit: u64,

    ledger_clock: LedgerClock,
    voter_clocks: VoterClocks,

    durability: Durability,

    proposal_queue: ProposalQueue,
    return_pause: return_pause::ReturnPause,
    pending_entries: PendingEntries,
    session_timeouts: SessionTimeouts,
    /// The portions of purchase records that a leader still has to forget, because memory is short.
    purchases_to_shed: u32,

    applied: AppliedLedger,
    digests: DigestExchange,

    read_queue: ReadQueue,
    lookups: lookup_pacer::LookupPacer,
    follower_reads: FollowerReads,

    snapshots: SnapshotSchedule,
    snapshot_transfers: SnapshotTransfers,

    members: ClusterMembers,
    peer_identities: PeerIdentities,
    removed_nodes: RemovedNodes,
    absent_learners: AbsentLearners,
    hello_sender: HelloSender,

    outbox: ReplicaOutbox,
    append_pacer: append_pacer::AppendPacer,
    /// Set if a received snapshot shows that the cluster has lost entries that this node has
    /// applied. The process ends when the log step with this number is durable.
    stop_after_log_step: Option<u64>,
    stop_reason: Option<StopReason>,
}

impl Replica {
    /// Takes a request from a net thread. A later call of [`Replica::drive`] returns the request
    /// with its answers in [`ReplicaActions::completed`].
    pub fn submit(&mut self, request: Box<ReplicaRequest>) {
        match &request.operation {
            ReplicaOperation::Commands(_) => self.proposal_queue.push(request),
            ReplicaOperation::ListReservations(_) => self.lookups.push(request),
            _ => {
                let read_index = self.applied.published().read_indexes.request();
                self.read_queue.push(read_index, request);
            }
        }
    }

    /// Starts the shutdown. The gate is shut, requests that are not proposed are rejected, proposed
    /// ones are completed, and the leadership is transferred.
    pub fn begin_shutdown(&mut self) {
        self.applied.published().set_gate(None);
        self.transfer_to_best_voter();
        self.leadership.stop();
    }

    /// Whether this node leads and its gate is open.
    pub fn is_gate_open(&self) -> bool {
        self.leadership.gate().is_some()
    }

    /// The format of the log entries that this node writes. All members read it.
    ///
    /// It never falls below that of the state. So a member that has sent no hello yet does not
    /// bring back the rules of an older format.
    pub fn entry_format(&self) -> u8 {
        let shared = self.outbox.formats().shared_with(self.members.others());
        shared.entries.max(self.applied.ledger().format_min())
    }

    /// Time between two ticks, in milliseconds.
    pub fn tick_ms(&self) -> u64 {
        if self.members.is_alone() { SINGLE_NODE_TICK_MS } else { TICK_MS }
    }

    /// Whether there is no work in progress, in memory or on the disk.
    pub fn is_idle(&self) -> bool {
        self.has_no_waiters() && self.durability.is_idle()
    }

    /// Whether no request waits for this replica, and no snapshot is being saved. Log steps may
    /// still be in progress: a busy follower always has some, and a shutdown does not have to wait
    /// for them.
    pub fn has_no_waiters(&self) -> bool {
        self.proposal_queue.is_empty()
            && self.pending_entries.is_empty()
            && self.read_queue.is_empty()
            && self.lookups.is_empty()
            && self.follower_reads.is_empty()
            && !self.snapshots.is_saving()
    }

    /// Whether the process must end, now or as soon as a log step is durable.
    fn is_ending(&self) -> bool {
        self.stop_reason.is_some() || self.stop_after_log_step.is_some()
    }

    /// Does all work that is possible now, and puts its outputs into `actions`.
    pub fn drive(&mut self, now: Moment, actions: &mut ReplicaActions) {
        self.drive_with(now, actions, &mut |_, _| ());
    }

    /// Like [`Self::drive`]. If new entries wait for the disk while earlier ones are to be applied,
    /// it first calls `start_writes`. This function may take the log steps and the messages, so
    /// that the disks work meanwhile. It must pass no input to the replica. The same happens before
    /// an entry that can take long.
    pub fn drive_with(
        &mut self,
        now: Moment,
        actions: &mut ReplicaActions,
        start_writes: &mut dyn FnMut(&mut Self, &mut ReplicaActions),
    ) {
        if self.is_ending() {
            return self.drain_outbox(actions);
        }
        if self.applied.has_outdated() {
            self.applied.publish_part();
            actions.applied_entries += 1;
        }
        loop {
            self.handle_role_change(actions);
            self.keep_time(now, false);
            if !self.lookups.is_empty() {
                self.admit_lookups(now, actions);
            }
            self.start_read_index(actions);
            self.answer_reads(now, actions);
            self.expire_sessions(now, actions);
            self.fail_undecided(actions);
            self.propose(now, actions);
            if !self.node.has_ready()
                || self.is_log_queue_full()
                || self.stop_after_log_step.is_some()
            {
                break;
            }
            self.handle_ready(now, actions, start_writes);
        }
        self.persist_membership(actions);
        self.start_snapshot_if_due(actions);
        self.release_replicated_entries();
        self.drain_outbox(actions);
    }

    /// Whether the queue of log steps is full, so that the next `Ready` must wait. This happens
    /// only to followers, because a leader limits its proposals. The wait does not slow a follower
    /// down: it may acknowledge entries only after the disk has stored them anyway.
    fn is_log_queue_full(&self) -> bool {
        self.node.raft.state != StateRole::Leader && self.durability.is_queue_full()
    }

    /// Moves messages, snapshot chunks and results into `actions`.
    fn drain_outbox(&mut self, actions: &mut ReplicaActions) {
        actions.stop_reason = self.stop_reason;
        if self.stop_reason.is_none() {
            self.outbox.drain_into(
                &mut actions.messages,
                &mut actions.chunk_reads,
                &mut actions.chunk_writes,
            );
        }
        self.members.drain_results(&mut actions.change_results);
        if actions.divergence.is_none() {
            actions.divergence = self.digests.next_divergence();
        }
    }

    /// Sends Raft's messages. A message with a snapshot waits until the snapshot file has arrived.
    fn send_raft_messages(&mut self, messages: Vec<Message>) {
        for mut message in messages {
            if message.get_msg_type() == MessageType::MsgHeartbeat {
                self.add_replicated_index(&mut message);
            }
            match message.get_msg_type() {
                MessageType::MsgSnapshot => {
                    self.snapshot_transfers.start(message, &mut self.outbox);
                }
                kind if peer::is_sent_to_peers(kind) => {
                    self.outbox.send(message.to, PeerMessage::Raft(Box::new(message)));
                }
                // Messages of other types are not sent. An example is a forwarded proposal: clients
                // send their requests to the leader themselves.
                _ => {}
            }
        }
    }
}
