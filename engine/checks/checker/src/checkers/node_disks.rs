//! The synced data on each node's disk, as the test has reported it. Several checkers use it.
//!
//! Deliberately not here: the checks of invariants.

use std::collections::{BTreeMap, VecDeque};

use sluice_core::replica::disk::{HardState, LogStep, Membership};
use sluice_model::model::checksum;

use super::setup::RecoveredDisk;

/// The synced log of one node.
#[derive(Clone, Debug, Default)]
pub struct NodeDisk {
    /// Index and term of the snapshot that replaces the start of the log.
    base: (u64, u64),
    /// Term and checksum of each entry after the snapshot.
    entries: VecDeque<(u64, u32)>,
    /// Raft's hard state.
    pub hard_state: HardState,
}

impl NodeDisk {
    /// The last stored index.
    pub fn last(&self) -> u64 {
        self.base.0 + self.entries.len() as u64
    }

    /// The term of an entry that is stored, or that is the last one in the snapshot.
    pub fn term(&self, index: u64) -> Option<u64> {
        if index == self.base.0 {
            return Some(self.base.1);
        }
        self.entry(index).map(|(term, _)| term)
    }

    /// Term and checksum of an entry. `None` if it is missing or is part of the snapshot.
    pub fn entry(&self, index: u64) -> Option<(u64, u32)> {
        let position = index.checked_sub(self.base.0 + 1)?;
        self.entries.get(usize::try_from(position).ok()?).copied()
    }

    /// Whether the disk contains exactly this entry, or a snapshot that includes its index.
    pub fn stores(&self, index: u64, term: u64, checksum: u32) -> bool {
        index <= self.base.0 || self.entry(index) == Some((term, checksum))
    }

    fn write(&mut self, log_step: &LogStep) {
        if let Some(hard_state) = log_step.hard_state {
            self.hard_state = hard_state;
        }
        if let Some(reset) = log_step.reset {
            self.base = reset;
            self.entries.clear();
        }
        if let Some(first) = log_step.entries.first() {
            let kept_entries = first.index.saturating_sub(self.base.0 + 1);
            self.entries.truncate(usize::try_from(kept_entries).unwrap_or(usize::MAX));
            let new_entries = log_step.entries.iter().filter(|entry| entry.index > self.base.0);
            self.entries.extend(new_entries.map(|entry| (entry.term, checksum(entry))));
        }
        while self.base.0 < log_step.compact_to {
            let Some((term, _)) = self.entries.pop_front() else { break };
            self.base = (self.base.0 + 1, term);
        }
    }

    fn from_recovered(recovered: &RecoveredDisk<'_>) -> Self {
        let log = recovered.log.iter().filter(|entry| entry.index > recovered.snapshot.0);
        let entries = log.map(|entry| (entry.term, checksum(entry))).collect();
        Self { base: recovered.snapshot, entries, hard_state: recovered.hard_state }
    }

    /// Returns a description of data that `before` contained and that this disk lacks. `None` if
    /// nothing is missing.
    fn missing_since(&self, before: &Self) -> Option<String> {
        if self.hard_state.term < before.hard_state.term {
            return Some(format!(
                "it has stored term {}, but now its term is {}",
                before.hard_state.term, self.hard_state.term
            ));
        }
        let old_vote = before.hard_state.vote;
        if self.hard_state.term == before.hard_state.term
            && old_vote != 0
            && self.hard_state.vote != old_vote
        {
            return Some(format!(
                "its vote for {old_vote} in term {} is missing",
                before.hard_state.term
            ));
        }
        let mut indexes = before.base.0 + 1..=before.last();
        let missing_index = indexes.find(|index| {
            before
                .entry(*index)
                .is_some_and(|(term, checksum)| !self.stores(*index, term, checksum))
        });
        if let Some(index) = missing_index {
            return Some(format!("entry {index} is missing"));
        }
        (self.last() < before.base.0)
            .then(|| format!("its snapshot of index {} is missing", before.base.0))
    }
}

/// The disks of all nodes, and all committed memberships.
#[derive(Debug)]
pub struct NodeDisks {
    disks: BTreeMap<u64, NodeDisk>,
    /// The memberships by the index of their entry.
    members: BTreeMap<u64, Membership>,
}

/// A leader may have counted a quorum with any of the last three memberships. It uses the last
/// membership that it has applied, and up to two later changes can be in progress.
const RECENT_MEMBERSHIPS: usize = 3;

impl NodeDisks {
    /// Creates empty disks and records the initial membership.
    pub fn new(members: &Membership) -> Self {
        Self { disks: BTreeMap::new(), members: BTreeMap::from([(0, members.clone())]) }
    }

    /// The disk of a node. `None` if nothing was written to it.
    pub fn get(&self, node: u64) -> Option<&NodeDisk> {
        self.disks.get(&node)
    }

    /// Records a log step that the disk of a node has synced.
    pub fn on_log_synced(&mut self, node: u64, log_step: &LogStep) {
        self.disks.entry(node).or_default().write(log_step);
    }

    /// Replaces the content of a disk by the data that the node recovers from it. Returns a
    /// description if synced data is missing.
    pub fn on_disk_recovered(
        &mut self,
        node: u64,
        recovered: &RecoveredDisk<'_>,
    ) -> Option<String> {
        let disk = NodeDisk::from_recovered(recovered);
        let missing = self.disks.get(&node).and_then(|before| disk.missing_since(before));
        self.disks.insert(node, disk);
        missing
    }

    /// Records a committed membership.
    pub fn on_membership(&mut self, index: u64, members: &Membership) {
        self.members.insert(index, members.clone());
    }

    /// Whether a quorum stores this entry. A quorum of any of the last `RECENT_MEMBERSHIPS`
    /// memberships is sufficient.
    pub fn quorum_stores(&self, index: u64, term: u64, checksum: u32) -> bool {
        self.is_quorum(index, |node| {
            self.disks.get(node).is_some_and(|disk| disk.stores(index, term, checksum))
        })
    }

    /// Whether the nodes for which `agrees` returns true are a quorum of any membership that may be
    /// in use at this index.
    pub fn is_quorum(&self, index: u64, agrees: impl Fn(&u64) -> bool) -> bool {
        let majority = |voters: &[u64]| {
            voters.is_empty()
                || 2 * voters.iter().filter(|node| agrees(node)).count() > voters.len()
        };
        let recent = self.members.range(..=index).rev().take(RECENT_MEMBERSHIPS);
        recent.into_iter().any(|(_, members)| {
            !members.voters.is_empty() && majority(&members.voters) && majority(&members.outgoing)
        })
    }

    /// The nodes that store an entry, for error messages.
    pub fn nodes_with_entry(&self, index: u64, term: u64, checksum: u32) -> Vec<u64> {
        let holders = self.disks.iter().filter(|(_, disk)| disk.stores(index, term, checksum));
        holders.map(|(node, _)| *node).collect()
    }
}
