//! Handles the reports of the caller: what the disk has stored, and what other threads have
//! finished.

use bytes::Bytes;
use raft::{SnapshotStatus, StateRole};

use super::disk::SnapshotMeta;
use super::outbox::SnapshotChunkRead;
use super::peer::{PeerMessage, SnapshotFileId};
use super::snapshot_transfer::FinishedTransfer;
use super::{Replica, ReplicaActions, StopReason};
use crate::ledger::image::DIGEST_FORMAT;
use crate::ledger::{Image, Ledger};

/// The log: see [`ReplicaActions::log_steps`].
impl Replica {
    /// Reports that the log step with this number, and all steps before it, are durable.
    ///
    /// # Panics
    ///
    /// If no step with this number is in progress.
    pub fn persisted(&mut self, number: u64) {
        let ready = self.durability.record_durable(number);
        if self.stop_after_log_step.is_some_and(|step| step <= number) {
            self.stop_reason = Some(StopReason::ClusterLostEntries);
            return;
        }
        self.node.on_persist_ready(ready);
        self.removed_nodes.persisted(number);
        while let Some(messages) = self.durability.pop_durable_messages() {
            self.send_raft_messages(messages);
        }
        let persisted = self.node.raft.raft_log.persisted;
        if let Some(index) = self.snapshots.finish_installing(persisted) {
            self.node.advance_apply_to(index);
        }
    }

    /// Reports that a write or a sync of the log failed. The replica sends nothing from now on.
    pub fn report_disk_failure(&mut self) {
        self.stop_reason = Some(StopReason::DiskFailed);
    }
}

/// Snapshots of this node: see [`ReplicaActions::snapshot`].
impl Replica {
    /// Requests a snapshot now, independent of the size of the log.
    pub fn request_snapshot(&mut self) {
        self.snapshots.request();
    }

    /// Reports that the last requested snapshot is durable.
    pub fn snapshot_saved(&mut self) {
        let Some(meta) = self.snapshots.finish() else { return };
        let log = self.node.mut_store();
        log.compact(self.snapshots.compact_memory_to());
        log.set_snapshot(meta);
    }

    /// Reports that the last requested snapshot could not be saved. The log is not compacted. The
    /// next attempt follows after the log has grown further.
    pub fn snapshot_failed(&mut self) {
        self.snapshots.fail();
    }

    /// Returns an image of the state after the last applied entry, for example for a stock
    /// statement. It costs as much as a snapshot, without the disk writes.
    pub fn freeze_ledger(&mut self) -> Image {
        self.applied.freeze()
    }

    /// Creates a snapshot if one is due.
    pub(super) fn start_snapshot_if_due(&mut self, actions: &mut ReplicaActions) {
        let index = self.applied.ledger().index();
        if self.node.store().take_newer_snapshot_needed() {
            self.snapshots.request();
        }
        if self.snapshots.check_due(index) {
            let meta = self.snapshot_meta(index);
            self.snapshots.start(meta.clone());
            actions.snapshot = Some((meta, self.applied.freeze()));
        }
    }
}

/// Snapshots that are sent to peers or received from them: see [`ReplicaActions::chunk_reads`] and
/// [`ReplicaActions::chunk_writes`].
impl Replica {
    /// Takes the result of a read from [`ReplicaActions::chunk_reads`]. `None` means that the
    /// snapshot no longer exists or cannot be read.
    pub fn complete_chunk_read(
        &mut self,
        request: SnapshotChunkRead,
        result: Option<(SnapshotFileId, SnapshotMeta, Bytes)>,
    ) {
        let finished = self.snapshot_transfers.send_chunk(request, result, &mut self.outbox);
        self.finish_transfers(finished);
    }

    /// Reports that the first `received_len` bytes of this file are written. They need not be
    /// durable.
    pub fn complete_chunk_write(&mut self, file: SnapshotFileId, received_len: u64) {
        self.snapshot_transfers.record_written(file, received_len, &mut self.outbox);
    }

    /// Reports that this file is complete, checked, loaded and durable. It is stored with the
    /// node's own snapshots. A restart uses it only after a [`super::disk::LogStep`] has reset the
    /// log to its index.
    pub fn complete_incoming(&mut self, file: SnapshotFileId, meta: SnapshotMeta, ledger: Ledger) {
        self.snapshot_transfers.record_loaded(file, meta, ledger, &mut self.outbox);
    }

    /// Reports that a chunk of this file could not be written. The transfer starts again.
    pub fn fail_chunk_write(&mut self, file: SnapshotFileId) {
        self.snapshot_transfers.record_failed(file);
    }

    /// Reports finished transfers to Raft. If the peer has received the whole file, this also sends
    /// Raft's snapshot message to the peer.
    pub(super) fn finish_transfers(
        &mut self,
        transfers: impl IntoIterator<Item = FinishedTransfer>,
    ) {
        for FinishedTransfer { message, status } in transfers {
            let raft = &self.node.raft;
            if raft.state != StateRole::Leader || raft.term != message.term {
                continue;
            }
            let to = message.to;
            if status == SnapshotStatus::Finish {
                self.outbox.send(to, PeerMessage::Raft(Box::new(message)));
            }
            self.node.report_snapshot(to, status);
        }
    }
}

/// Digests: see [`ReplicaActions::digest_image`].
impl Replica {
    /// Receives the digest of the last image that was returned in [`ReplicaActions::digest_image`].
    /// Compares it with the digests of the peers, and sends it to them.
    ///
    /// # Panics
    ///
    /// If the image had another index.
    pub fn complete_digest(&mut self, index: u64, digest: u64) {
        self.digests.record_own(index, digest, self.members.applied());
        for node in self.members.others() {
            self.outbox.send(node, PeerMessage::Digest { index, digest, format: DIGEST_FORMAT });
        }
    }
}

/// Peers.
impl Replica {
    /// Reports that messages to `node` cannot be delivered.
    pub fn report_unreachable(&mut self, node: u64) {
        self.node.report_unreachable(node);
    }

    /// Sends a hello to these nodes if this node has not received a membership yet. Call it
    /// regularly with the nodes whose addresses are known. If this node was removed before its
    /// first start, no leader contacts it, and only the answers to these hellos inform it.
    pub fn greet_until_joined(&mut self, nodes: impl Iterator<Item = u64>) {
        if self.members.applied().is_empty() {
            let others = nodes.filter(|node| *node != self.config.identity.node);
            others.for_each(|node| self.hello_sender.send(node, &mut self.outbox));
        }
    }
}
