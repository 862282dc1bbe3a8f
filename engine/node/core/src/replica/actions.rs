//! The actions and reports that a replica returns to the code that drives it.

use super::StopReason;
use super::digest::Divergence;
use super::disk::{LogStep, SnapshotMeta};
use super::ledger_clock::TimeJump;
use super::membership::MembershipChangeError;
use super::outbox::SnapshotChunkRead;
use super::peer::{Envelope, SnapshotChunk};
use crate::ledger::image::Image;
use crate::request::ReplicaRequest;
use crate::stream::EventLogStep;

/// The actions that the caller must perform after each call of the replica. The caller removes the
/// actions that it has performed.
#[derive(Debug, Default)]
pub struct ReplicaActions {
    /// Log writes, in order. Each has a number, which the caller passes to
    /// [`Replica::persisted`](super::Replica::persisted) when the write is durable.
    pub log_steps: Vec<(u64, LogStep)>,
    /// Requests that have been answered.
    pub completed: Vec<Box<ReplicaRequest>>,
    /// A snapshot to save in the background.
    pub snapshot: Option<(SnapshotMeta, Image)>,
    /// The number of applied entries. A snapshot, or a part of the outdated products, counts as
    /// one. If it is not 0, the net threads must be woken to read the published state.
    pub applied_entries: usize,
    /// The number of commands and the size in bytes of each proposed entry.
    pub proposed_sizes: Vec<(usize, usize)>,
    /// Messages to send to peers immediately.
    pub messages: Vec<Envelope>,
    /// Chunks of a snapshot file to read for a peer.
    pub chunk_reads: Vec<SnapshotChunkRead>,
    /// Chunks of a snapshot file from a peer, to write to a temporary file.
    pub chunk_writes: Vec<SnapshotChunk>,
    /// The results of membership changes. Each contains the ticket that the caller passed to
    /// [`Replica::change_members`](super::Replica::change_members), and the log index at which the
    /// change took effect.
    pub change_results: Vec<(u64, Result<u64, MembershipChangeError>)>,
    /// An image for which the caller must compute a digest, and its log index. The replica returns
    /// the next image only after the caller has reported this digest.
    pub digest_image: Option<(u64, Image)>,
    /// The state of another replica differs from this one. Reported once per index and node.
    pub divergence: Option<Divergence>,
    /// Operations on the event files, in order. They must be durable before `snapshot` is saved.
    /// After a restart from this snapshot, the replica does not create these events again.
    pub event_log_steps: Vec<EventLogStep>,
    /// The ReadIndex requests that were started or completed.
    pub read_indexes: ReadIndexProgress,
    /// A jump of ledger time that this leader has proposed.
    pub time_jump: Option<TimeJump>,
    /// The reason why this process must stop. The replica performs no further work.
    pub stop_reason: Option<StopReason>,
}

/// The ReadIndex requests that were started or completed since the caller last reset this value.
/// They are numbered from 1, and complete in order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadIndexProgress {
    /// The first request that was started. 0 if none was.
    pub first_started: u64,
    /// The last request that was started. 0 if none was.
    pub last_started: u64,
    /// All requests up to this one are confirmed, except those that were abandoned earlier. 0 if
    /// nothing changed.
    pub confirmed: u64,
    /// All unconfirmed requests up to this one will never be confirmed, because the leader term in
    /// which they were started has ended. 0 if nothing changed.
    pub abandoned: u64,
}

impl ReadIndexProgress {
    /// Records that a request was started.
    pub(super) fn record_started(&mut self, number: u64) {
        if self.first_started == 0 {
            self.first_started = number;
        }
        self.last_started = number;
    }
}
