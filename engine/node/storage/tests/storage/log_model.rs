//! Compares the log stores with a simple vector after random operations: appends, conflicts, votes,
//! compactions, resets, kills and clean stops.

use proptest::prelude::*;
use sluice_core::replica::disk::{HardState, LogEntry, LogStep};
use sluice_storage::wal::{Backend, LogStore};
use sluice_testkit::copy_dir;
use sluice_testkit::memory_store::MemoryDisk;
use sluice_testkit::sample_log::{close, create_store, entry, open};

#[derive(Clone, Debug)]
enum Op {
    /// Appends `count` new entries with `len` bytes each.
    Extend {
        count: u64,
        len: usize,
    },
    /// Replaces uncommitted entries at the end in a new term.
    Conflict {
        back: u64,
        count: u64,
        len: usize,
    },
    Vote,
    /// Compacts this percentage of the entries that may be compacted.
    Compact {
        percent: u64,
    },
    /// Installs a snapshot that is newer than the whole log.
    Install {
        ahead: u64,
    },
    /// Resets the log to a snapshot from the leader, whose index may be before or after the end of
    /// the log. Then appends entries.
    Reset {
        back: u64,
        ahead: u64,
        count: u64,
        len: usize,
    },
    Kill,
    Restart,
}

fn op() -> impl Strategy<Value = Op> {
    let len = || prop_oneof![Just(0_usize), 1..300_usize, Just(65_536_usize)];
    prop_oneof![
        6 => (1..20_u64, len()).prop_map(|(count, len)| Op::Extend { count, len }),
        2 => (1..60_u64, 1..20_u64, len()).prop_map(|(back, count, len)| Op::Conflict { back, count, len }),
        1 => Just(Op::Vote),
        3 => (0..=100_u64).prop_map(|percent| Op::Compact { percent }),
        1 => (0..50_u64).prop_map(|ahead| Op::Install { ahead }),
        2 => (0..60_u64, 0..60_u64, 0..40_u64, len())
            .prop_map(|(back, ahead, count, len)| Op::Reset { back, ahead, count, len }),
        2 => Just(Op::Kill),
        1 => Just(Op::Restart),
    ]
}

/// The expected log. `entries[i]` has index `base + i + 1`. `Op::Install` and `Op::Reset` set
/// `base` to the index of their snapshot. Compaction does not change it.
#[derive(Default)]
struct Model {
    base: u64,
    reset_index: u64,
    entries: Vec<LogEntry>,
    hard_state: HardState,
    compact_to: u64,
}

impl Model {
    fn end(&self) -> u64 {
        self.base + self.entries.len() as u64
    }

    fn step(&mut self, op: &Op) -> Option<LogStep> {
        let mut step = LogStep::default();
        match *op {
            Op::Extend { count, len } => step.entries = self.extend(count, len),
            Op::Conflict { back, count, len } => {
                let keep = self
                    .end()
                    .saturating_sub(back)
                    .max(self.hard_state.commit)
                    .max(self.compact_to);
                self.entries.truncate(usize::try_from(keep - self.base).unwrap());
                self.hard_state =
                    HardState { term: self.hard_state.term + 1, vote: 2, ..self.hard_state };
                step.entries = self.extend(count, len);
            }
            Op::Vote => {
                self.hard_state =
                    HardState { term: self.hard_state.term + 1, vote: 7, ..self.hard_state };
            }
            Op::Compact { percent } => {
                self.compact_to +=
                    (self.hard_state.commit.max(self.compact_to) - self.compact_to) * percent / 100;
                step.compact_to = self.compact_to;
            }
            Op::Install { ahead } => {
                self.base = self.end() + ahead;
                self.entries.clear();
                self.compact_to = self.base;
                self.hard_state.commit = self.base;
                step.compact_to = self.base;
            }
            Op::Reset { back, ahead, count, len } => {
                let index_min = self.hard_state.commit.max(self.compact_to).max(1);
                let index = (self.end() + ahead).saturating_sub(back).max(index_min);
                let term = self.hard_state.term + 1;
                self.entries.clear();
                (self.base, self.reset_index, self.compact_to) = (index, index, index);
                self.hard_state = HardState { term, vote: 3, commit: index };
                step.entries = self.extend(count, len);
                (step.reset, step.compact_to) = (Some((index, term)), index);
            }
            Op::Kill | Op::Restart => return None,
        }
        step.hard_state = Some(self.hard_state);
        Some(step)
    }

    fn extend(&mut self, count: u64, len: usize) -> Vec<LogEntry> {
        let from = self.end();
        self.hard_state.term = self.hard_state.term.max(1);
        let new: Vec<_> =
            (from + 1..=from + count).map(|i| entry(i, self.hard_state.term, len)).collect();
        self.entries.extend_from_slice(&new);
        // Two thirds of the new entries are committed. The others may still be replaced after a
        // conflict.
        self.hard_state.commit = self.hard_state.commit.max(from + count * 2 / 3);
        new
    }

    fn check(&self, data_dir: &std::path::Path) -> Box<dyn LogStore> {
        let (store, found) = open(data_dir).unwrap();
        assert_eq!(found.hard_state, self.hard_state);
        assert_eq!((found.compact_to, found.reset_index), (self.compact_to, self.reset_index));
        assert!(found.first_index > self.reset_index, "entries from before a reset remain");
        assert!(
            found.first_index <= self.compact_to + 1,
            "entries after the snapshot were deleted"
        );
        assert_eq!(found.first_index + found.entries.len() as u64, self.end() + 1);
        // The store may still have entries up to `base`, the index of the last installed snapshot.
        // The model does not have them, so only the later entries are compared.
        let stored: Vec<_> =
            found.entries.iter().filter(|e| e.index > self.base).cloned().collect();
        let skip = usize::try_from(found.first_index.saturating_sub(self.base + 1)).unwrap();
        assert_eq!(stored, self.entries[skip..]);
        store
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: ProptestConfig::default().cases / 6, max_shrink_iters: 200, ..ProptestConfig::default() })]

    #[test]
    fn the_log_contains_the_same_entries_as_the_model(
        backend in prop::sample::select(Backend::ALL.to_vec()),
        ops in prop::collection::vec(op(), 1..40),
    ) {
        let mut dir = sluice_testkit::memory_dir();
        let mut store = create_store(dir.path(), backend);
        let disk = MemoryDisk::default();
        let (mut memory, _) = disk.open();
        let mut model = Model::default();
        for op in ops.iter().chain([&Op::Kill, &Op::Restart]) {
            match model.step(op) {
                Some(step) => {
                    let done = store.append(&step).unwrap();
                    prop_assert_eq!(done.last_index, model.end());
                    memory.append(&step).unwrap();
                }
                None if matches!(op, Op::Kill) => {
                    let copy = sluice_testkit::memory_dir();
                    copy_dir(dir.path(), copy.path());
                    drop(store);
                    dir = copy;
                    store = model.check(dir.path());
                }
                None => {
                    close(store);
                    store = model.check(dir.path());
                }
            }
            let (_, found) = disk.open();
            prop_assert_eq!(
                (found.hard_state, found.reset_index),
                (model.hard_state, model.reset_index)
            );
            prop_assert_eq!(found.first_index + found.entries.len() as u64, model.end() + 1);
        }
    }
}
