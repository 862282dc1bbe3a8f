//! Checks invariant 12, the guarantees of Raft:
//!
//! - A term has at most one leader, and a node votes at most once in a term.
//! - If two logs agree on an entry, they agree on all earlier entries.
//! - A leader has all entries that were committed in earlier terms.
//! - Committed entries never change.

use std::collections::{BTreeMap, BTreeSet};

use sluice_core::replica::disk::{HardState, LogEntry, LogStep};
use sluice_model::model::{Timeline, checksum};
use sluice_model::violation::Violation;

use super::node_disks::{NodeDisk, NodeDisks};
use super::setup::violation;

/// An entry that a log contains or has contained: its term, its checksum, and the term of the
/// previous entry if it is known.
type LoggedEntry = (u64, u32, Option<u64>);

/// Compares each vote, each log step and each leader with all earlier ones. Call
/// [`Self::check_log_step`] before a log step is recorded in `NodeDisks`, and the other methods
/// when the described event happens.
#[derive(Debug, Default)]
pub struct RaftChecker {
    /// The number of elections, entries and votes that were checked.
    pub checks: u64,
    /// The leader of each term.
    leaders: BTreeMap<u64, u64>,
    /// For each term and candidate, the nodes that have ever stored a vote for it.
    votes: BTreeMap<(u64, u64), BTreeSet<u64>>,
    /// For each index, all entries that any log has ever contained.
    logged: Vec<Vec<LoggedEntry>>,
    /// For each term, the lowest index at which any log has an entry of this term.
    first_index_of_term: BTreeMap<u64, u64>,
    /// For each index from 1, the term in which the first node applied the entry. The entry was
    /// committed in this term or earlier. The term of the entry itself does not show when it was
    /// committed. A leader can commit an entry of an earlier term long after it was written, and
    /// leaders of the terms in between may not have had it (figure 8 of the Raft paper).
    first_applied_terms: Vec<u64>,
    /// The last hard state of each stopped node whose log was checked.
    last_hard_state: BTreeMap<u64, HardState>,
}

impl RaftChecker {
    /// Checks a new leader: it must be the only leader of its term, and a quorum must have stored
    /// votes for it.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_leader(
        &mut self,
        node: u64,
        term: u64,
        disks: &NodeDisks,
    ) -> Result<(), Violation> {
        self.checks += 1;
        let leader = *self.leaders.entry(term).or_insert(node);
        if leader != node {
            return violation!("raft", "nodes {leader} and {node} both lead in term {term}");
        }
        let votes = self.votes.get(&(term, node)).cloned().unwrap_or_default();
        // A candidate may count its own vote before its disk has stored it. The votes of other
        // nodes count only after they are stored.
        if disks.is_quorum(u64::MAX, |voter| *voter == node || votes.contains(voter)) {
            return Ok(());
        }
        violation!(
            "raft",
            "node {node} leads in term {term}, but only {votes:?} have synced a vote for it"
        )
    }

    /// Checks a log step that is about to be recorded as synced. `disks` has the state before this
    /// step.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_log_step(
        &mut self,
        node: u64,
        log_step: &LogStep,
        disks: &NodeDisks,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        self.check_vote(node, log_step, disks)?;
        let Some(first) = log_step.entries.first() else { return Ok(()) };
        let disk = disks.get(node);
        let last = log_step.reset.map_or(disk.map_or(0, NodeDisk::last), |(index, _)| index);
        if first.index > last + 1 {
            return violation!(
                "raft",
                "node {node} writes entry {}, but its log ends at {last}",
                first.index
            );
        }
        if log_step.reset.is_none()
            && let Some(disk) = disk
        {
            Self::check_committed_prefix(node, log_step, disk, timeline)?;
        }
        let previous_index = first.index - 1;
        let mut previous_term = match log_step.reset {
            Some((index, term)) if index == previous_index => Some(term),
            _ => disk
                .and_then(|disk| disk.term(previous_index))
                .or((previous_index == 0).then_some(0)),
        };
        for entry in &log_step.entries {
            self.check_entry(node, entry, previous_term, timeline)?;
            previous_term = Some(entry.term);
        }
        Ok(())
    }

    /// Checks that a node does not replace or truncate committed entries that its disk contains. It
    /// may replace all other entries.
    fn check_committed_prefix(
        node: u64,
        log_step: &LogStep,
        disk: &NodeDisk,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        let committed =
            |index| timeline.applied_entry(index).map(|applied| (applied.term, applied.checksum));
        let stored_and_committed = |index| {
            let committed = committed(index)?;
            (disk.entry(index) == Some(committed)).then_some(committed)
        };
        for entry in &log_step.entries {
            if let Some(old) = stored_and_committed(entry.index)
                && old != (entry.term, checksum(entry))
            {
                return violation!(
                    "raft",
                    "node {node} replaces the committed entry {} of term {} by an entry of term {}",
                    entry.index,
                    old.0,
                    entry.term
                );
            }
        }
        let last_index = log_step.entries.last().map_or(0, |entry| entry.index);
        match stored_and_committed(last_index + 1) {
            None => Ok(()),
            Some(_) => {
                violation!(
                    "raft",
                    "node {node} truncates its log after entry {last_index}, but entry {} is committed",
                    last_index + 1
                )
            }
        }
    }

    fn check_vote(
        &mut self,
        node: u64,
        log_step: &LogStep,
        disks: &NodeDisks,
    ) -> Result<(), Violation> {
        let Some(new) = log_step.hard_state else { return Ok(()) };
        self.votes.entry((new.term, new.vote)).or_default().insert(node);
        let Some(disk) = disks.get(node) else { return Ok(()) };
        self.check_hard_state(node, disk.hard_state, new)
    }

    fn check_hard_state(
        &mut self,
        node: u64,
        old: HardState,
        new: HardState,
    ) -> Result<(), Violation> {
        self.checks += 1;
        if new.term < old.term {
            return violation!(
                "raft",
                "node {node} returns from term {} to term {}",
                old.term,
                new.term
            );
        }
        if new.term == old.term && old.vote != 0 && new.vote != old.vote {
            return violation!(
                "raft",
                "node {node} votes for {} in term {}, but it has already voted for {}",
                new.vote,
                new.term,
                old.vote
            );
        }
        Ok(())
    }

    fn check_entry(
        &mut self,
        node: u64,
        entry: &LogEntry,
        previous_term: Option<u64>,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        self.checks += 1;
        let (index, term, entry_checksum) = (entry.index, entry.term, checksum(entry));
        // If an entry was committed at `index` in `term` or earlier, the leader of `term` had that
        // entry. So no log can contain a different entry of `term` at `index`.
        if let Some(applied) = timeline.applied_entry(index)
            && (applied.term < term && self.first_applied_term(index) <= term
                || applied.term == term && applied.checksum != entry_checksum)
        {
            return violation!(
                "raft",
                "node {node} writes entry {index} of term {term}, but an entry of term {} was committed at this index",
                applied.term
            );
        }
        let first_index = self.first_index_of_term.entry(term).or_insert(index);
        *first_index = index.min(*first_index);
        let position = usize::try_from(index).expect("logs fit into memory");
        if self.logged.len() <= position {
            self.logged.resize(position + 1, Vec::new());
        }
        let Some((_, logged_checksum, logged_previous_term)) =
            self.logged[position].iter_mut().find(|(logged_term, ..)| *logged_term == term)
        else {
            self.logged[position].push((term, entry_checksum, previous_term));
            return Ok(());
        };
        if *logged_checksum != entry_checksum {
            return violation!(
                "raft",
                "there are two different entries of index {index} and term {term}, one of them on node {node}"
            );
        }
        if let (Some(other_term), Some(previous_term)) = (*logged_previous_term, previous_term)
            && other_term != previous_term
        {
            return violation!(
                "raft",
                "logs agree on entry {index} of term {term}, but not on the previous entry: on node {node} it has term {previous_term}, and in another log term {other_term}"
            );
        }
        *logged_previous_term = logged_previous_term.or(previous_term);
        Ok(())
    }

    /// Checks the log of a stopped node. Call this for each log, in the order in which the logs
    /// were read. It is not known in which steps a log was written, so its entries are only
    /// compared with those of the other logs. `timeline` is still empty at this time.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_log(
        &mut self,
        node: u64,
        hard_state: HardState,
        entries: &[LogEntry],
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        if let Some(earlier) = self.last_hard_state.insert(node, hard_state) {
            self.check_hard_state(node, earlier, hard_state)?;
        }
        let mut previous_term = entries.first().filter(|first| first.index == 1).map(|_| 0);
        for entry in entries {
            self.check_entry(node, entry, previous_term, timeline)?;
            previous_term = Some(entry.term);
        }
        Ok(())
    }

    /// Checks an entry that a node applies: it must be the same entry that the first node has
    /// applied at this index.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_applied(
        &mut self,
        node: u64,
        entry: &LogEntry,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        self.checks += 1;
        let (index, term) = (entry.index, entry.term);
        let Some(applied) = timeline.applied_entry(index) else { return Ok(()) };
        if (applied.term, applied.checksum) == (term, checksum(entry)) {
            return Ok(());
        }
        violation!(
            "raft",
            "node {node} applies entry {index} of term {term}, but another node has applied an entry of term {} there",
            applied.term
        )
    }

    /// Checks an entry when the first node applies it. `node_term` is the current term of this
    /// node. The entry was committed in `node_term` or earlier. So the leaders of `node_term` and
    /// of all later terms must have had it, and cannot have written entries of their own at or
    /// before its index. The leader that created the entry is not checked.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_committed(&mut self, entry: &LogEntry, node_term: u64) -> Result<(), Violation> {
        self.first_applied_terms.push(node_term);
        let first_term = node_term.max(entry.term + 1);
        let violating = self
            .first_index_of_term
            .range(first_term..)
            .find(|(_, first_index)| **first_index <= entry.index);
        let Some((term, first_index)) = violating else { return Ok(()) };
        violation!(
            "raft",
            "entry {} of term {} is committed, but the leader of term {term} did not have it: it began to write at index {first_index}",
            entry.index,
            entry.term
        )
    }

    /// The term in which the first node applied the entry. If this is unknown, the result is
    /// `u64::MAX`, so that the entry is not compared with entries of later terms.
    fn first_applied_term(&self, index: u64) -> u64 {
        let position = usize::try_from(index - 1).expect("logs fit into memory");
        self.first_applied_terms.get(position).copied().unwrap_or(u64::MAX)
    }
}
