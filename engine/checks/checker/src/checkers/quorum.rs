//! Invariant 13: a node applies an entry only after a quorum has synced the entry to disk, and it
//! answers only from entries that it has applied.

use std::collections::BTreeMap;

use sluice_core::replica::disk::{LogEntry, LogStep};
use sluice_model::history::RecordedReply;
use sluice_model::model::checksum;
use sluice_model::violation::Violation;

use super::node_disks::NodeDisks;
use super::setup::violation;

/// Tracks the synced and the applied entries of all nodes.
#[derive(Debug, Default)]
pub struct QuorumChecker {
    /// The number of checked entries and answers.
    pub checks: u64,
    /// The highest index that each node has applied.
    applied: BTreeMap<u64, u64>,
    /// Term and checksum of entries that a quorum has synced and no node has applied yet, by index.
    /// They remain committed even if one of these disks is lost later.
    quorum_entries: BTreeMap<u64, Vec<(u64, u32)>>,
}

impl QuorumChecker {
    /// Records a log step that a disk has synced. Update `disks` first.
    pub fn on_log_synced(&mut self, log_step: &LogStep, disks: &NodeDisks) {
        for entry in &log_step.entries {
            let entry_checksum = checksum(entry);
            if disks.quorum_stores(entry.index, entry.term, entry_checksum) {
                self.quorum_entries
                    .entry(entry.index)
                    .or_default()
                    .push((entry.term, entry_checksum));
            }
        }
    }

    /// Checks an applied entry. `is_first` says whether this node is the first that applies it.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_applied(
        &mut self,
        node: u64,
        entry: &LogEntry,
        is_first: bool,
        disks: &NodeDisks,
    ) -> Result<(), Violation> {
        self.on_applied_index(node, entry.index);
        if !is_first {
            return Ok(());
        }
        self.checks += 1;
        let (index, term, checksum) = (entry.index, entry.term, checksum(entry));
        let was_synced = self
            .quorum_entries
            .get(&index)
            .is_some_and(|entries| entries.contains(&(term, checksum)));
        if was_synced || disks.quorum_stores(index, term, checksum) {
            self.quorum_entries = self.quorum_entries.split_off(&(index + 1));
            return Ok(());
        }
        violation!(
            "quorum",
            "node {node} applies entry {index} of term {term}, which only the disks of {:?} contain",
            disks.nodes_with_entry(index, term, checksum)
        )
    }

    /// Records the applied index of a node.
    pub fn on_applied_index(&mut self, node: u64, index: u64) {
        let highest = self.applied.entry(node).or_default();
        *highest = index.max(*highest);
    }

    /// Checks a reply that a client has received from a node.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_reply(&mut self, node: u64, reply: &RecordedReply) -> Result<(), Violation> {
        let highest = self.applied.get(&node).copied().unwrap_or(0);
        for answer in reply.answers() {
            self.checks += 1;
            if answer.as_of().index > highest {
                return violation!(
                    "quorum",
                    "node {node} answers {answer:?}, but has only applied index {highest}"
                );
            }
        }
        Ok(())
    }
}
