//! Handles Raft's `Ready` in the order that the documentation of the Raft library requires, and
//! applies committed entries.

use raft::prelude::{Entry, EntryType};
use raft::{Ready, Storage};
use sluice_protocol::Answer;

use super::applied_ledger::EntryChange;
use super::disk::SnapshotMeta;
use super::{Replica, ReplicaActions};
use crate::fault::{self, ApplyStage, mutant};
use crate::ledger::running_entry::RunningEntry;
use crate::time::Moment;

impl Replica {
    /// Handles one `Ready`.
    pub(super) fn handle_ready(
        &mut self,
        now: Moment,
        actions: &mut ReplicaActions,
        start_writes: &mut dyn FnMut(&mut Self, &mut ReplicaActions),
    ) {
        let mut ready = self.node.ready();
        let mut messages_after_sync = ready.take_persisted_messages();
        // A node that is the only voter becomes the leader before its new term is stored. Its
        // messages must wait until the term is stored. Otherwise it could lead the same term again
        // after a crash.
        if self.durability.is_term_durable(self.node.raft.term) {
            self.send_raft_messages(ready.take_messages());
        } else {
            messages_after_sync.extend(ready.take_messages());
        }
        let states = ready.take_read_states();
        self.record_read_states(&states);
        let entries = ready.take_entries();
        let reset = self.install_snapshot(&ready, actions);
        let committed = ready.take_committed_entries();
        // From now on, Raft reads these entries from the log in memory. The log thread writes them
        // to the disk, and the replica then reports to Raft that they are durable. There is one
        // exception: `install_snapshot` may have decided to stop this process. Then it has not
        // reset the log in memory, so the new entries cannot be appended there.
        if self.stop_after_log_step.is_none() {
            self.node.mut_store().append(&entries);
        }
        let compact_to = self.snapshots.compact_disk_to();
        actions.log_steps.extend(self.durability.write_ready(&ready, &entries, reset, compact_to));
        let messages = self.durability.delay_messages(messages_after_sync);
        self.send_raft_messages(messages);
        if self.stop_after_log_step.is_some() {
            return;
        }
        self.node.advance_append_async(ready);
        mutant!(AnswerAtAppend => self.node.on_persist_ready(u64::MAX));
        if let Some(number) = self.durability.take_unreported_ready() {
            self.node.on_persist_ready(number);
        }
        if let Some(last) = committed.last().map(Entry::get_index) {
            let backlog =
                self.leader_commit.max(last).saturating_sub(self.applied.ledger().index());
            self.patience.record_backlog(backlog);
            let may_take_long = self.prepare_for_long_entry(now);
            if (may_take_long || !entries.is_empty()) && !self.snapshots.is_installing() {
                self.drain_outbox(actions);
                start_writes(self, actions);
            }
            fault::reach_stage(ApplyStage::Committed);
            for entry in &committed {
                self.apply_entry(entry, actions);
                if self.applied.has_full_event_block() {
                    self.applied.publish(self.leadership.gate());
                    actions.event_log_steps.extend(self.applied.publish_events());
                }
            }
            fault::reach_stage(ApplyStage::Applied);
            actions.applied_entries += committed.len();
            self.applied.publish(self.leadership.gate());
            actions.event_log_steps.extend(self.applied.publish_events());
            fault::reach_stage(ApplyStage::Published);
            if committed.iter().any(|entry| entry.get_entry_type() != EntryType::EntryNormal) {
                self.removed_nodes.after_change();
            }
            self.node.advance_apply_to(last);
        }
        self.keep_time(now, !committed.is_empty());
        self.confirm_read_indexes(actions);
    }

    /// If a round of a drop is due, lets the commit leave at once, and returns `true`.
    /// `long_entries` says why.
    fn prepare_for_long_entry(&mut self, now: Moment) -> bool {
        let clock_ms = self.applied.published().ledger_clock_ms(now);
        let is_due =
            self.is_gate_open() && self.applied.ledger().advances_drops(u64::MAX, clock_ms);
        if is_due {
            self.append_pacer.release();
        }
        is_due
    }

    /// Replaces the ledger with a snapshot that Raft has accepted. Returns the index and term of
    /// the snapshot. The next log step deletes the whole log, and the new log starts after this
    /// index.
    fn install_snapshot(
        &mut self,
        ready: &Ready,
        actions: &mut ReplicaActions,
    ) -> Option<(u64, u64)> {
        if ready.snapshot().is_empty() {
            return None;
        }
        let (meta, ledger) =
            self.snapshot_transfers.take_loaded().expect("Raft accepts only loaded snapshots");
        let accepted = ready.snapshot().get_metadata();
        assert_eq!(
            (meta.index, meta.term),
            (accepted.index, accepted.term),
            "Raft accepts only the loaded snapshot"
        );
        if ledger.sequence() < self.applied.ledger().sequence() {
            // The snapshot has a higher log index than this ledger, but fewer events. So the
            // cluster has lost entries that this node had applied. Either too many disks have lost
            // data, or two processes used copies of one disk. Consumers may have read the events of
            // these entries from this node. So this process ends, and the next one starts from the
            // snapshot.
            self.stop_after_log_step = Some(self.durability.next_step());
            return Some((meta.index, meta.term));
        }
        self.patience.record_snapshot();
        actions.event_log_steps.push(self.applied.replace(ledger));
        actions.applied_entries += 1;
        self.node.mut_store().reset(&meta);
        self.snapshots.install(meta.index);
        for mut request in self.pending_entries.take_up_to(meta.index) {
            request.answer_all(Answer::outcome_unknown());
            actions.completed.push(request);
        }
        let reset = (meta.index, meta.term);
        self.members.replace(meta.membership);
        self.applied.published().read_indexes.set_only_member(self.members.is_alone());
        self.hello_sender.add_members(self.members.others());
        // The snapshot file is durable, but the log step that refers to it is not. The membership
        // in the snapshot may list newly removed nodes. This node must not inform them of their
        // removal until that step is durable.
        self.removed_nodes.add_pending(self.durability.next_step(), self.members.applied());
        Some(reset)
    }

    /// Applies a committed entry, and answers the requests that waited for it.
    fn apply_entry(&mut self, entry: &Entry, actions: &mut ReplicaActions) {
        let gate = self.leadership.gate();
        let was_paused = self.applied.ledger().is_paused();
        let is_own = self.leadership.has_led(entry.term);
        let _scope = RunningEntry { index: entry.index, term: entry.term, is_own }.begin();
        let applied = self.applied.apply(entry, gate);
        if was_paused && !self.applied.ledger().is_paused() {
            // A takeover has no events, so statements of earlier events need a snapshot after it.
            self.snapshots.request();
        }
        let resolved = self.pending_entries.resolve(entry.index, entry.term);
        self.applied.answer_requests(resolved.applied, gate, &mut actions.completed);
        for mut request in resolved.not_applied {
            request.answer_all(self.applied.published().gate_shut_answer());
            actions.completed.push(request);
        }
        self.snapshots.record_applied(entry.data.len() as u64);
        self.freeze_for_digest(&applied, actions);
        let is_membership_change = entry.get_entry_type() != EntryType::EntryNormal;
        if is_membership_change {
            self.apply_membership_change(entry);
        }
        self.members.resolve_proposed(entry.index, entry.term);
        let is_own_no_op =
            !is_membership_change && entry.data.is_empty() && entry.term == self.node.raft.term;
        if is_own_no_op {
            self.leadership.record_first_entry_applied();
        }
    }

    /// Puts an image into [`ReplicaActions::digest_image`] if a digest is due after this entry and
    /// there are other members.
    fn freeze_for_digest(&mut self, applied: &EntryChange, actions: &mut ReplicaActions) {
        let ledger = self.applied.ledger();
        let index = ledger.index();
        let now_ms = ledger.now_ms();
        if self.digests.update_and_check_due(applied.previous_ms, now_ms, applied.has_changed)
            && self.members.others().next().is_some()
        {
            self.digests.start(index);
            actions.digest_image = Some((index, self.applied.freeze()));
        }
    }

    /// Index, term and membership of a snapshot. `index` must be the last applied index, because
    /// the current membership is used.
    pub(super) fn snapshot_meta(&self, index: u64) -> SnapshotMeta {
        let term = self
            .node
            .store()
            .term(index)
            .expect("the log contains the term of each applied entry that is not compacted");
        SnapshotMeta { index, term, membership: self.members.applied().clone() }
    }
}
