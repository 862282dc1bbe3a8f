//! Decides when this node creates a snapshot, and which part of the log it keeps.
//!
//! Deliberately not here: the transfer of snapshots (`snapshot_transfer`), and files.

use super::disk::SnapshotMeta;
use crate::fault::mutant;

/// If a snapshot cannot be saved, the node tries again after the log has grown by `every_bytes`
/// divided by this number.
const RETRY_DIVISOR: u64 = 16;

/// The durable snapshots of this node, and the one that is being saved. At most one is being saved,
/// and none is started while a snapshot of the leader is being installed.
///
/// The node retains two durable snapshots, and the log entries after the older one. So it can start
/// from either of them. The index of the newest one never decreases.
#[derive(Debug)]
pub(super) struct SnapshotSchedule {
    /// A snapshot is due when this many log bytes were applied since the last one.
    every_bytes: u64,
    /// Indexes of the last two durable snapshots, newest first.
    durable: [u64; 2],
    /// Log bytes that were applied after the newest durable snapshot.
    log_bytes: u64,
    /// The snapshot that is being saved, and the log bytes that it covers.
    in_progress: Option<(SnapshotMeta, u64)>,
    /// The next snapshot is due at this number of log bytes.
    due_at_bytes: u64,
    is_requested: bool,
    /// The index of a received snapshot that is being installed. The ledger already uses this
    /// snapshot, but the log on the disk has not been reset to it yet.
    installing: Option<u64>,
}

impl SnapshotSchedule {
    /// Creates the schedule of a node that has started from the snapshot at `newest`, and also has
    /// one at `older`.
    pub(super) fn new(every_bytes: u64, newest: u64, older: u64) -> Self {
        Self {
            every_bytes,
            durable: [newest, older],
            log_bytes: 0,
            in_progress: None,
            due_at_bytes: every_bytes,
            is_requested: false,
            installing: None,
        }
    }

    /// The last index of the newest durable snapshot.
    pub(super) fn newest_index(&self) -> u64 {
        self.durable[0]
    }

    /// The log on the disk is retained after this index.
    pub(super) fn compact_disk_to(&self) -> u64 {
        mutant!(CompactToNewest => return self.newest_index());
        self.durable[1]
    }

    /// The entries up to this index are removed from memory, even if a member lacks them. It is the
    /// index of the older snapshot. So a follower that lags a little receives entries and needs no
    /// snapshot.
    pub(super) fn compact_memory_to(&self) -> u64 {
        self.durable[1]
    }

    pub(super) fn log_bytes(&self) -> u64 {
        self.log_bytes
    }

    /// Whether a snapshot is being saved.
    pub(super) fn is_saving(&self) -> bool {
        self.in_progress.is_some()
    }

    /// Records that an entry of this size was applied.
    pub(super) fn record_applied(&mut self, bytes: u64) {
        self.log_bytes += bytes;
    }

    /// Requests a snapshot, independent of the size of the log.
    pub(super) fn request(&mut self) {
        self.is_requested = true;
    }

    /// Whether a snapshot at the applied index must be created now. None is needed if the newest
    /// one already ends there.
    pub(super) fn check_due(&mut self, applied: u64) -> bool {
        let is_new = applied != self.newest_index();
        self.is_requested &= is_new;
        let is_due = self.is_requested || self.log_bytes >= self.due_at_bytes;
        is_due && is_new && !self.is_saving() && !self.is_installing()
    }

    /// Records that the snapshot with this metadata is being saved.
    pub(super) fn start(&mut self, meta: SnapshotMeta) {
        debug_assert!(!self.is_saving() && !self.is_installing(), "`check_due` excludes this");
        self.is_requested = false;
        self.in_progress = Some((meta, self.log_bytes));
    }

    /// Records that the snapshot is durable. Returns its metadata, or `None` if a newer snapshot of
    /// the leader was installed in the meantime.
    pub(super) fn finish(&mut self) -> Option<SnapshotMeta> {
        let (meta, covered_bytes) = self.in_progress.take().expect("a snapshot was requested");
        self.due_at_bytes = self.every_bytes;
        if meta.index <= self.newest_index() {
            return None;
        }
        self.durable = [meta.index, self.newest_index()];
        self.log_bytes -= covered_bytes;
        Some(meta)
    }

    /// Records that the snapshot could not be saved. The next attempt follows after the log has
    /// grown further, because an immediate retry would probably fail too.
    pub(super) fn fail(&mut self) {
        self.in_progress = None;
        let additional_bytes = self.every_bytes / RETRY_DIVISOR;
        self.due_at_bytes = self.log_bytes.saturating_add(additional_bytes.max(1));
    }

    /// Records that a snapshot of the leader has replaced the ledger. Its file is durable.
    pub(super) fn install(&mut self, index: u64) {
        debug_assert!(index >= self.newest_index(), "Raft accepts only newer snapshots");
        self.durable = [index; 2];
        self.log_bytes = 0;
        self.installing = Some(index);
    }

    /// Whether the log on the disk must still be reset to a received snapshot.
    pub(super) fn is_installing(&self) -> bool {
        self.installing.is_some()
    }

    /// Ends the installation if the log is persisted up to the snapshot. Returns the index of the
    /// snapshot if this call has ended the installation.
    pub(super) fn finish_installing(&mut self, persisted: u64) -> Option<u64> {
        self.installing.take_if(|index| *index <= persisted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn meta(index: u64) -> SnapshotMeta {
        SnapshotMeta { index, ..SnapshotMeta::default() }
    }

    #[test]
    fn a_snapshot_of_the_leader_replaces_one_that_is_being_saved() {
        let mut schedule = SnapshotSchedule::new(100, 5, 3);
        schedule.record_applied(100);
        assert!(schedule.check_due(9));
        schedule.start(meta(9));
        assert!(!schedule.check_due(10), "one snapshot is saved at a time");
        schedule.install(20);
        assert_eq!(schedule.finish(), None);
        assert_eq!((schedule.newest_index(), schedule.compact_disk_to()), (20, 20));
        schedule.request();
        assert!(!schedule.check_due(21), "the received snapshot is being installed");
        assert_eq!(schedule.finish_installing(19), None);
        assert_eq!(schedule.finish_installing(20), Some(20));
        assert!(schedule.check_due(21) && !schedule.check_due(20));
    }

    #[test]
    fn after_a_failure_the_log_must_grow_before_the_next_attempt() {
        let mut schedule = SnapshotSchedule::new(160, 0, 0);
        schedule.record_applied(160);
        schedule.start(meta(1));
        schedule.fail();
        assert!(!schedule.check_due(1));
        schedule.record_applied(10);
        assert!(schedule.check_due(2));
        schedule.start(meta(2));
        schedule.record_applied(7);
        assert_eq!(schedule.finish(), Some(meta(2)));
        assert_eq!((schedule.log_bytes(), schedule.compact_disk_to()), (7, 0));
    }
}
