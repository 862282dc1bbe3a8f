//! The real stores of a simulated process, and the work that waits for them.
//!
//! Deliberately not here: how the world calls them (`store_calls`).

use std::collections::VecDeque;

use sluice_core::ledger::Image;
use sluice_core::replica::SnapshotChunkRead;
use sluice_core::replica::disk::{HardState, LogStep, SnapshotMeta};
use sluice_core::replica::peer::SnapshotChunk;
use sluice_core::stream::EventLogStep;
use sluice_storage::events::{EventReader, EventStore};
use sluice_storage::snapshot::SnapshotStore;
use sluice_storage::wal::LogStore;

/// A job for the snapshot store.
pub(super) enum SimSnapshotJob {
    /// Save a snapshot of this node.
    Save(SnapshotMeta, Box<Image>),
    /// Read a chunk for a peer.
    ReadChunk(SnapshotChunkRead),
    /// Write a chunk that a peer has sent.
    WriteChunk(SnapshotChunk),
    /// Keep the received snapshot with this index, because the log is being reset to it.
    PinReceived(u64),
    /// Use the received snapshot with this index, because the log was durably reset to it.
    PromoteReceived(u64),
}

/// The stores of one process, with the queues that the threads of a server have for them.
pub(crate) struct SimStores {
    pub(super) log: Box<dyn LogStore>,
    /// The log step that the disk is writing, with its number.
    pub(super) writing: Option<(u64, LogStep)>,
    /// The log steps that the disk will write next, with their numbers.
    pub(super) waiting: VecDeque<(u64, LogStep)>,
    /// Raft's hard state and the last log index that the log has reported as durable.
    pub(super) synced: (HardState, u64),
    /// When the sync mark must be written if the log stays idle.
    pub(super) sync_mark_due_us: Option<u64>,
    pub(super) snapshots: SnapshotStore,
    /// The jobs for the snapshot store. The first one is in progress.
    pub(super) snapshot_jobs: VecDeque<SimSnapshotJob>,
    pub(super) events: EventStore,
    pub(super) event_reader: EventReader,
    /// New events that were reported to the checkers, but were not written yet.
    pub(super) unwritten_events: VecDeque<EventLogStep>,
    /// The sequences of the events that were written, but not synced.
    pub(super) unsynced_events: Vec<u64>,
    pub(super) is_writing_events: bool,
    pub(super) is_fetching_events: bool,
}

impl SimStores {
    pub(super) fn new(
        log: Box<dyn LogStore>,
        synced: (HardState, u64),
        snapshots: SnapshotStore,
        events: EventStore,
    ) -> Self {
        Self {
            log,
            writing: None,
            waiting: VecDeque::new(),
            synced,
            sync_mark_due_us: None,
            snapshots,
            snapshot_jobs: VecDeque::new(),
            event_reader: events.reader(),
            events,
            unwritten_events: VecDeque::new(),
            unsynced_events: Vec::new(),
            is_writing_events: false,
            is_fetching_events: false,
        }
    }
}
