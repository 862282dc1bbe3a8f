//! Entries that this node has proposed and not yet applied, with the requests that wait for them.
//!
//! Each entry is identified by its index *and* term. After a change of leader another entry can be
//! applied at the same index. Then the proposed entry will never be applied.

use std::collections::VecDeque;

use crate::fault::mutant;
use crate::request::ReplicaRequest;

/// A proposed entry with its requests.
#[derive(Debug)]
struct PendingEntry {
    index: u64,
    term: u64,
    requests: Vec<Box<ReplicaRequest>>,
}

/// All proposed entries, in the order of their proposal. The replica adds each one with
/// [`Self::push`], and calls [`Self::resolve`] for each applied entry.
#[derive(Debug, Default)]
pub(super) struct PendingEntries {
    entries: VecDeque<PendingEntry>,
}

/// The requests whose result is known after an entry was applied.
#[derive(Debug, Default)]
pub(super) struct ResolvedRequests {
    /// The requests whose commands are in the applied entry. The ledger's answers are in the order
    /// of these requests.
    pub(super) applied: Vec<Box<ReplicaRequest>>,
    /// The requests whose entry will never be applied.
    pub(super) not_applied: Vec<Box<ReplicaRequest>>,
}

impl PendingEntries {
    /// Adds an entry that was just proposed.
    pub(super) fn push(&mut self, index: u64, term: u64, requests: Vec<Box<ReplicaRequest>>) {
        self.entries.push_back(PendingEntry { index, term, requests });
    }

    /// The number of commands in all entries.
    pub(super) fn commands(&self) -> usize {
        self.entries.iter().flat_map(|entry| &entry.requests).map(|request| request.len()).sum()
    }

    /// Call it after an entry of `term` was applied at `index`. Removes the pending entries whose
    /// result is now known, and returns their requests. These are the entries up to `index`, and
    /// all entries of earlier terms.
    pub(super) fn resolve(&mut self, index: u64, term: u64) -> ResolvedRequests {
        mutant!(IndexWithoutTerm => let term = self.entries.front().map_or(term, |it| it.term));
        let mut resolved = ResolvedRequests::default();
        if let Some(first) = self.entries.pop_front_if(|it| it.index == index && it.term == term) {
            resolved.applied = first.requests;
            return resolved;
        }
        // Check all entries: they can belong to several terms, and a later proposal can have a
        // lower index than an earlier one. Terms never decrease along the log. So after an entry of
        // a later term is applied, no pending entry of an earlier term can be committed, and its
        // requests are resolved now. Waiting until its index is applied could take forever. It
        // would also block time entries, which the leader proposes only when no entry is pending. A
        // new leader may need time entries to open its gate.
        for entry in std::mem::take(&mut self.entries) {
            let is_outdated = entry.term < term;
            if entry.index > index && !is_outdated {
                self.entries.push_back(entry);
            } else if entry.index == index && entry.term == term {
                resolved.applied = entry.requests;
            } else {
                resolved.not_applied.extend(entry.requests);
            }
        }
        resolved
    }

    /// Removes and returns the requests that waited for an index up to `index`, after a snapshot
    /// has replaced that part of the log.
    pub(super) fn take_up_to(&mut self, index: u64) -> Vec<Box<ReplicaRequest>> {
        let (covered, later) =
            self.entries.drain(..).partition(|entry: &PendingEntry| entry.index <= index);
        self.entries = later;
        let covered: VecDeque<PendingEntry> = covered;
        covered.into_iter().flat_map(|entry| entry.requests).collect()
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }
}
