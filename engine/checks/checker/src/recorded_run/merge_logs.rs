//! Reconstructs the committed log from the logs of nodes that have stopped or were killed. Each of
//! these logs may lack its first entries, because the node has deleted them.
//!
//! The committed log ends at the highest index that a cleanly stopped node has applied. The entries
//! are collected backwards from there. The entries of a node's log are accepted in two cases: if
//! the node knew that they were committed, or if its log also contains the entry directly after
//! them, and this entry was already accepted. The second case relies on a property of Raft: two
//! logs that agree on an entry agree on all earlier ones. The checker for Raft checks this property
//! ([`crate::checkers::raft`]).
//!
//! The first entries can be missing in all logs, because nodes join the cluster with a snapshot
//! before the first client connects. The ledger in such a snapshot is empty. So the missing entries
//! are replaced by entries without commands.

use sluice_core::ledger::command::EntryPayload;
use sluice_core::replica::disk::{EntryKind, HardState, LogEntry};
use sluice_protocol::response::LedgerPosition;

/// The log of a node, read while the node was not running.
#[derive(Clone, Debug)]
pub struct StoppedNodeLog {
    /// The node id.
    pub node: u64,
    /// Raft's HardState: the term, the vote and the commit index.
    pub hard_state: HardState,
    /// The index of the newest snapshot on the same disk. The node has applied this index. If it
    /// was stopped cleanly, this is the last index that it has applied, because it writes a
    /// snapshot when it stops.
    pub applied: u64,
    /// The position of the newest snapshot on the same disk that contains no products and no
    /// records. `None` if there is no such snapshot.
    pub empty_snapshot: Option<LedgerPosition>,
    /// The entries of the log, without gaps.
    pub entries: Vec<LogEntry>,
    /// Whether the node was stopped cleanly and was not started again.
    pub is_final: bool,
}

impl StoppedNodeLog {
    fn entry(&self, index: u64) -> Option<&LogEntry> {
        let first = self.entries.first()?.index;
        self.entries.get(usize::try_from(index.checked_sub(first)?).ok()?)
    }

    /// Whether the entries of this log up to `index` are committed. `next` is the committed entry
    /// after them, if it is known.
    fn is_committed_upto(&self, index: u64, next: Option<&LogEntry>) -> bool {
        let contains =
            |next: &LogEntry| self.entry(next.index).is_some_and(|entry| entry.term == next.term);
        self.hard_state.commit.max(self.applied) >= index || next.is_some_and(contains)
    }
}

/// Returns the committed log, which starts with index 1.
///
/// # Errors
/// A description of the missing part.
pub(super) fn merge_logs(logs: &[StoppedNodeLog]) -> Result<Vec<LogEntry>, String> {
    let final_indexes = logs.iter().filter(|log| log.is_final).map(|log| log.applied);
    let end = final_indexes.max().ok_or("no node stopped cleanly")?;
    let mut backwards: Vec<LogEntry> = Vec::new();
    let mut missing = end;
    while missing > 0 {
        let next = backwards.last();
        let usable = logs
            .iter()
            .filter(|log| log.entry(missing).is_some() && log.is_committed_upto(missing, next));
        let source = usable.min_by_key(|log| log.entries.first().map(|first| first.index));
        if source.is_none()
            && let Some(snapshot) = logs
                .iter()
                .filter_map(|log| log.empty_snapshot)
                .find(|snapshot| snapshot.index >= missing)
        {
            backwards.extend((1..=missing).rev().map(|index| empty_entry(index, snapshot)));
            break;
        }
        let source = source.ok_or_else(|| {
            let available = logs.iter().filter_map(|log| {
                let (first, last) = (log.entries.first()?, log.entries.last()?);
                Some(format!("node {}: {} to {}", log.node, first.index, last.index))
            });
            let available: Vec<_> = available.collect();
            format!("no log contains entry {missing} of {end} ({})", available.join(", "))
        })?;
        let entries = source.entries.iter().rev().filter(|entry| entry.index <= missing);
        backwards.extend(entries.cloned());
        missing = end - backwards.len() as u64;
    }
    backwards.reverse();
    Ok(backwards)
}

/// Creates an entry without commands. It only sets the ledger time to that of the snapshot.
fn empty_entry(index: u64, snapshot: LedgerPosition) -> LogEntry {
    let payload = EntryPayload {
        proposer_term: 0,
        proposer_time_ms: snapshot.time_ms,
        grace_ms: 0,
        batches: Vec::new(),
    };
    LogEntry { index, term: 0, kind: EntryKind::Normal, data: payload.encode().into() }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use sluice_core::replica::disk::{EntryKind, HardState};

    use super::*;

    fn log(node: u64, commit: u64, first: u64, terms: &[u64]) -> StoppedNodeLog {
        let entry = |(offset, term): (usize, &u64)| LogEntry {
            index: first + offset as u64,
            term: *term,
            kind: EntryKind::Normal,
            data: Bytes::new(),
        };
        let entries = terms.iter().enumerate().map(entry).collect();
        let hard_state = HardState { term: 9, vote: 0, commit };
        StoppedNodeLog {
            node,
            hard_state,
            applied: 0,
            empty_snapshot: None,
            entries,
            is_final: false,
        }
    }

    fn stopped_cleanly(applied: u64, log: StoppedNodeLog) -> StoppedNodeLog {
        StoppedNodeLog { applied, is_final: true, ..log }
    }

    fn terms(logs: &[StoppedNodeLog]) -> Result<Vec<u64>, String> {
        merge_logs(logs).map(|log| log.iter().map(|entry| entry.term).collect())
    }

    #[test]
    fn entries_come_from_logs_that_agree_or_know_that_they_are_committed() {
        let final_log = stopped_cleanly(6, log(1, 6, 5, &[3, 3, 3]));
        // Entries 5 and 6 of node 2 were never committed. Its commit index, 4, covers exactly the
        // entries that the other log lacks.
        let committed = log(2, 4, 1, &[1, 1, 2, 2, 2, 2]);
        assert_eq!(terms(&[committed, final_log.clone()]), Ok(vec![1, 1, 2, 2, 3, 3]));
        let agreeing = log(2, 0, 1, &[1, 1, 2, 2, 3]);
        assert_eq!(terms(&[final_log.clone(), agreeing]), Ok(vec![1, 1, 2, 2, 3, 3]));
        let with_snapshot = StoppedNodeLog { applied: 4, ..log(2, 0, 1, &[1, 1, 1, 1]) };
        assert_eq!(terms(&[final_log, with_snapshot]), Ok(vec![1, 1, 1, 1, 3, 3]));
    }

    #[test]
    fn first_entries_that_no_log_has_are_replaced_if_a_snapshot_is_empty() {
        let position = |index| Some(LedgerPosition { index, time_ms: 7 });
        let final_log = stopped_cleanly(6, log(1, 6, 4, &[3, 3, 3]));
        let with_snapshot =
            |index| StoppedNodeLog { empty_snapshot: position(index), ..log(2, 0, 5, &[3]) };
        assert_eq!(terms(&[final_log.clone(), with_snapshot(3)]), Ok(vec![0, 0, 0, 3, 3, 3]));
        assert!(terms(&[final_log, with_snapshot(2)]).is_err());
    }

    #[test]
    fn entries_that_are_not_known_to_be_committed_are_rejected() {
        let final_log = stopped_cleanly(6, log(1, 6, 5, &[3, 3, 3]));
        let conflicting = log(2, 3, 1, &[1, 1, 2, 2, 2, 2]);
        assert!(terms(&[final_log.clone(), conflicting]).is_err());
        let short = log(2, 3, 1, &[1, 1, 2]);
        assert!(terms(&[final_log.clone(), short]).is_err());
        assert!(terms(&[log(1, 6, 1, &[1, 1, 1, 1, 1, 1])]).is_err(), "no node stopped cleanly");
    }
}
