//! Tests the contract of the log stores: all appended entries are found again, after a clean stop
//! and after a kill.
//!
//! The tests simulate a kill by copying the files directly after an append has returned, and
//! opening the copy. So no later write and no destructor can change them. Deliberately not here:
//! damaged files, see `damaged_log`.

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use sluice_core::replica::disk::{EntryKind, HardState, LogEntry, LogStep};
use sluice_storage::wal::sync_mark::SyncMarkFile;
use sluice_storage::wal::{
    Backend, ENTRY_DATA_MAX, LogOptions, LogStore, RecoveredLog, STEP_REMOVES_MAX,
    SYNC_MARK_LAG_MAX, SledStore, StoreError,
};
use sluice_testkit::copy_dir;
use sluice_testkit::memory_store::MemoryDisk;
use sluice_testkit::sample_log::{close, create_store, entries, entry, log_step, open};
use tempfile::TempDir;

fn temp() -> TempDir {
    tempfile::tempdir().unwrap()
}

/// Opens a copy of the current files, as after a kill.
fn after_kill(data_dir: &Path) -> RecoveredLog {
    let copy = temp();
    copy_dir(data_dir, copy.path());
    let (store, recovered) = open(copy.path()).unwrap();
    close(store);
    recovered
}

fn compact_step(to: u64) -> LogStep {
    LogStep { compact_to: to, ..LogStep::default() }
}

#[test]
fn appended_entries_are_found_after_a_kill_and_after_a_clean_stop() {
    for backend in Backend::ALL {
        let dir = temp();
        let mut store = create_store(dir.path(), backend);
        let mut all = vec![entry(1, 1, 0), entry(2, 1, ENTRY_DATA_MAX), entry(3, 2, 17)];
        all[1].kind = EntryKind::Membership;
        let done = store.append(&log_step(all.clone(), 2, 1)).unwrap();
        assert_eq!((done.first_index, done.last_index), (1, 3));
        assert!(done.bytes > ENTRY_DATA_MAX as u64 && done.disk_bytes > ENTRY_DATA_MAX as u64);

        let expected = RecoveredLog {
            hard_state: HardState { term: 2, vote: 1, commit: 1 },
            entries: all,
            first_index: 1,
            compact_to: 0,
            reset_index: 0,
        };
        assert_eq!(after_kill(dir.path()), expected);
        close(store);
        let (store, recovered) = open(dir.path()).unwrap();
        assert_eq!(recovered, expected);
        close(store);
    }
}

#[test]
fn a_vote_without_entries_survives_a_kill() {
    for backend in Backend::ALL {
        let dir = temp();
        let mut store = create_store(dir.path(), backend);
        store.append(&log_step(entries(1, 3, 1, 10), 1, 2)).unwrap();
        let vote = HardState { term: 9, vote: 4, commit: 2 };
        store.append(&LogStep { hard_state: Some(vote), ..LogStep::default() }).unwrap();
        let found = after_kill(dir.path());
        assert_eq!((found.hard_state, found.entries.len()), (vote, 3));

        // This step stores a newer HardState with its entries. It overrides the vote above.
        store.append(&log_step(entries(4, 4, 9, 10), 10, 3)).unwrap();
        assert_eq!(after_kill(dir.path()).hard_state, HardState { term: 10, vote: 1, commit: 3 });
    }
}

#[test]
fn a_conflicting_suffix_is_replaced_completely() {
    for (kept, old_end, new_end) in
        [(4, 10, 5), (4, 10, 10), (4, 10, 30), (0, 10, 1), (4, 200, 5), (4, 200, 90)]
    {
        for backend in Backend::ALL {
            let dir = temp();
            let mut store = create_store(dir.path(), backend);
            store.append(&log_step(entries(1, old_end, 1, 100), 1, kept)).unwrap();
            let done = store.append(&log_step(entries(kept + 1, new_end, 2, 50), 2, kept)).unwrap();
            assert_eq!((done.first_index, done.last_index), (1, new_end));
            let mut expected = entries(1, kept, 1, 100);
            expected.extend(entries(kept + 1, new_end, 2, 50));
            assert_eq!(
                after_kill(dir.path()).entries,
                expected,
                "{kept} entries kept, end moved from {old_end} to {new_end}"
            );
            close(store);
            assert_eq!(open(dir.path()).unwrap().1.entries, expected);
        }
    }
}

#[test]
fn compaction_removes_a_limited_number_of_entries_in_each_step() {
    let dir = temp();
    let mut store = create_store(dir.path(), Backend::Sled);
    store.append(&log_step(entries(1, 100, 1, 10), 1, 100)).unwrap();
    let mut first = 1;
    for index in 101..=110 {
        let mut step = log_step(entries(index, index, 1, 10), 1, 100);
        step.compact_to = 90;
        let done = store.append(&step).unwrap();
        assert!(
            done.first_index <= first + STEP_REMOVES_MAX as u64,
            "{first} to {}",
            done.first_index
        );
        first = done.first_index;
        let found = after_kill(dir.path());
        assert_eq!(found.first_index, first);
        assert_eq!(found.compact_to, 90);
        assert_eq!(found.entries, entries(first, index, 1, 10));
    }
    assert_eq!(first, 91);
}

#[test]
fn a_completely_compacted_log_continues_after_the_snapshot() {
    let dir = temp();
    let mut store = create_store(dir.path(), Backend::Sled);
    store.append(&log_step(entries(1, 10, 1, 10), 1, 10)).unwrap();
    let done = store.append(&compact_step(10)).unwrap();
    assert_eq!((done.first_index, done.last_index), (11, 10));
    assert_eq!(after_kill(dir.path()).first_index, 11);
    store.append(&log_step(entries(11, 12, 1, 10), 1, 10)).unwrap();
    let found = after_kill(dir.path());
    assert_eq!((found.first_index, found.entries), (11, entries(11, 12, 1, 10)));
}

#[test]
fn a_log_can_be_compacted_beyond_its_end() {
    for backend in Backend::ALL {
        let dir = temp();
        let mut store = create_store(dir.path(), backend);
        store.append(&log_step(entries(1, 50, 1, 10), 1, 10)).unwrap();
        let done = store.append(&compact_step(1000)).unwrap();
        assert_eq!((done.first_index, done.last_index), (1001, 1000));
        let found = after_kill(dir.path());
        assert_eq!((found.first_index, found.entries.len(), found.compact_to), (1001, 0, 1000));
        for index in 1001..=1005 {
            store.append(&log_step(entries(index, index, 3, 10), 3, 1000)).unwrap();
            let found = after_kill(dir.path());
            assert_eq!((found.first_index, found.entries), (1001, entries(1001, index, 3, 10)));
        }
    }
}

/// An append that resets the log to a received snapshot of term 2, followed by entries of term 3.
fn reset(index: u64, last: u64) -> LogStep {
    let reset = Some((index, 2));
    LogStep { reset, compact_to: index, ..log_step(entries(index + 1, last, 3, 30), 3, index) }
}

/// The old log ends before, at or after the index of the snapshot. Some of the old logs are short
/// enough to be removed completely in one step, and others are not.
#[test]
fn a_reset_to_a_received_snapshot_replaces_the_whole_log() {
    for (old_end, index, last) in [
        (10, 1000, 1000),
        (10, 1000, 1002),
        (50, 50, 50),
        (50, 50, 52),
        (50, 45, 45),
        (50, 45, 48),
        (50, 45, 90),
        (200, 45, 45),
        (200, 45, 48),
        (200, 45, 210),
        (0, 45, 47),
    ] {
        let what = format!("{old_end} entries, reset to {index}, then entries up to {last}");
        let old = log_step(entries(1, old_end, 1, 100), 1, old_end.min(40));
        let expected = RecoveredLog {
            hard_state: HardState { term: 3, vote: 1, commit: index },
            entries: entries(index + 1, last, 3, 30),
            first_index: index + 1,
            compact_to: index,
            reset_index: index,
        };
        let disk = MemoryDisk::default();
        disk.open().0.append(&old).unwrap();
        disk.open().0.append(&reset(index, last)).unwrap();
        assert_eq!(disk.open().1, expected, "{what}");
        for backend in Backend::ALL {
            let dir = temp();
            let mut store = create_store(dir.path(), backend);
            store.append(&old).unwrap();
            store.flush_sync_mark().unwrap();
            let done = store.append(&reset(index, last)).unwrap();
            assert_eq!((done.first_index, done.last_index), (index + 1, last), "{what}");
            assert_eq!(after_kill(dir.path()), expected, "{what}");
            close(store);
            let (mut store, found) = open(dir.path()).unwrap();
            assert_eq!(found, expected, "{what}");
            // The store may need several steps to remove the entries of the old log. None of these
            // entries may reappear while the new log grows.
            let mut all = expected.entries.clone();
            for next in last + 1..=last + 20 {
                all.push(entry(next, 3, 10));
                store.append(&log_step(vec![entry(next, 3, 10)], 3, index)).unwrap();
            }
            assert_eq!(after_kill(dir.path()).entries, all, "{what}");
            // A second reset replaces the whole log again.
            let next_reset = last + 30;
            store.append(&reset(next_reset, next_reset)).unwrap();
            let found = after_kill(dir.path());
            assert_eq!(
                (found.reset_index, found.first_index, found.entries.len()),
                (next_reset, next_reset + 1, 0)
            );
        }
    }
}

#[test]
fn steps_that_violate_the_rules_of_raft_panic() {
    let base = |backend| {
        let dir = temp();
        let mut store = create_store(dir.path(), backend);
        store.append(&log_step(entries(1, 5, 3, 10), 3, 4)).unwrap();
        (dir, store)
    };
    let with_gap = vec![entry(6, 3, 1), entry(8, 3, 1)];
    let falling_terms = vec![entry(6, 3, 1), entry(7, 2, 1)];
    let steps = [
        ("a gap", log_step(entries(7, 7, 3, 1), 3, 4)),
        ("a gap within the entries", log_step(with_gap, 3, 4)),
        ("decreasing terms in the entries", log_step(falling_terms, 3, 4)),
        ("committed entries replaced", log_step(entries(4, 4, 4, 1), 4, 4)),
        ("an entry with a later term", log_step(entries(6, 6, 4, 1), 3, 4)),
        ("an entry that is too large", log_step(entries(6, 6, 3, ENTRY_DATA_MAX + 1), 3, 4)),
        ("a decreasing term", log_step(vec![], 2, 4)),
        ("a commit index after the end", log_step(vec![], 3, 6)),
        ("a reset of committed entries", LogStep { reset: Some((3, 3)), ..log_step(vec![], 3, 3) }),
        (
            "a gap after a reset",
            LogStep { reset: Some((9, 3)), ..log_step(entries(11, 11, 3, 1), 3, 9) },
        ),
        (
            "an entry that the snapshot already contains",
            LogStep { reset: Some((9, 3)), ..log_step(entries(9, 9, 3, 1), 3, 9) },
        ),
        (
            "a compaction beyond the reset",
            LogStep { reset: Some((9, 3)), compact_to: 10, ..log_step(vec![], 3, 9) },
        ),
        ("a snapshot with a later term", LogStep { reset: Some((9, 4)), ..log_step(vec![], 3, 9) }),
        (
            "a second vote in the same term",
            LogStep {
                hard_state: Some(HardState { term: 3, vote: 2, commit: 4 }),
                ..LogStep::default()
            },
        ),
    ];
    for (what, step) in steps {
        for backend in Backend::ALL {
            let (_dir, mut store) = base(backend);
            assert!(catch_unwind(AssertUnwindSafe(|| store.append(&step))).is_err(), "{what}");
        }
    }
}

#[test]
fn the_sync_mark_lags_by_at_most_its_limit() {
    for backend in Backend::ALL {
        // sled does not detect damage to its newest records, so its sync mark is written with every
        // append. The sync mark of the segment store lags. So the expected index depends on the
        // store.
        let expected_mark = |with_segments: u64, with_sled: u64| {
            if backend == Backend::Sled { with_sled } else { with_segments }
        };
        let dir = temp();
        close(create_store(dir.path(), backend));
        let ms = Arc::new(AtomicU64::new(0));
        let (clock_ms, base) = (Arc::clone(&ms), Instant::now());
        let options = LogOptions {
            clock: Box::new(move || base + Duration::from_millis(clock_ms.load(Ordering::Relaxed))),
            ..LogOptions::default()
        };
        let (mut store, _) = Backend::open(dir.path(), options).unwrap();
        let marked_index =
            || SyncMarkFile::open(&dir.path().join("wal.mark")).unwrap().unwrap().mark().index;
        let limit_ms = u64::try_from(SYNC_MARK_LAG_MAX.as_millis()).unwrap();

        store.append(&log_step(entries(1, 1, 1, 10), 1, 0)).unwrap();
        assert_eq!(marked_index(), expected_mark(0, 1));
        ms.store(limit_ms - 1, Ordering::Relaxed);
        store.append(&log_step(entries(2, 2, 1, 10), 1, 0)).unwrap();
        assert_eq!(marked_index(), expected_mark(0, 2));
        ms.store(limit_ms, Ordering::Relaxed);
        store.append(&log_step(entries(3, 3, 1, 10), 1, 0)).unwrap();
        assert_eq!(marked_index(), 3);
        store.append(&log_step(entries(4, 4, 1, 10), 1, 0)).unwrap();
        assert_eq!(marked_index(), expected_mark(3, 4));
        store.flush_sync_mark().unwrap();
        assert_eq!(marked_index(), 4);
        // If entries at the end are replaced, the sync mark of sled refers to the new ones. With
        // segment files, it still refers to the old ones, because they remain stored.
        store.append(&log_step(entries(2, 2, 2, 10), 2, 0)).unwrap();
        assert_eq!(marked_index(), expected_mark(4, 2));
        store.append(&log_step(entries(3, 9, 2, 10), 2, 0)).unwrap();
        store.flush_sync_mark().unwrap();
        assert_eq!(marked_index(), 9);
        let reset = LogStep { reset: Some((5, 3)), ..log_step(vec![], 3, 5) };
        store.append(&reset).unwrap();
        assert_eq!(marked_index(), if backend == Backend::Sled { 5 } else { 9 });
        close(store);
        assert_eq!(marked_index(), 5);
    }
}

#[test]
fn sled_never_writes_a_blob_file() {
    let dir = temp();
    let mut store = create_store(dir.path(), Backend::Sled);
    let mut next = 1;
    for _ in 0..12 {
        let mut step = log_step(entries(next, next + 23, 1, ENTRY_DATA_MAX), 1, next - 1);
        step.compact_to = next.saturating_sub(10);
        next += 24;
        store.append(&step).unwrap();
        assert_eq!(fs::read_dir(dir.path().join("wal/blobs")).unwrap().count(), 0);
    }
    close(store);
    let (_, found) = open(dir.path()).unwrap();
    assert_eq!(found.entries, entries(found.first_index, next - 1, 1, ENTRY_DATA_MAX));
}

#[test]
fn an_open_store_cannot_be_opened_again() {
    for backend in Backend::ALL {
        let dir = temp();
        let store = create_store(dir.path(), backend);
        assert!(matches!(open(dir.path()), Err(StoreError::Locked { .. })));
        close(store);
        close(open(dir.path()).unwrap().0);
    }
}

#[test]
fn an_interrupted_creation_is_completed() {
    let complete = temp();
    SledStore::create(complete.path()).unwrap();
    // The stages of a creation: nothing; the temporary sync mark; the final sync mark; a part of
    // the temporary sled directory; the whole temporary sled directory.
    let stages: [&[(&str, &str)]; 5] = [
        &[],
        &[("wal.mark", "wal.mark.tmp")],
        &[("wal.mark", "wal.mark")],
        &[("wal.mark", "wal.mark"), ("wal/conf", "wal.tmp/conf")],
        &[("wal.mark", "wal.mark"), ("wal/conf", "wal.tmp/conf"), ("wal/db", "wal.tmp/db")],
    ];
    for stage in stages {
        let dir = temp();
        for (from, to) in stage {
            let to = dir.path().join(to);
            fs::create_dir_all(to.parent().unwrap()).unwrap();
            fs::copy(complete.path().join(from), to).unwrap();
        }
        close(create_store(dir.path(), Backend::Sled));
    }
    // A second creation of an unused log changes nothing. If the log was used, the creation fails.
    let mut store = create_store(complete.path(), Backend::Sled);
    store.append(&log_step(entries(1, 1, 1, 10), 1, 0)).unwrap();
    close(store);
    assert!(matches!(SledStore::create(complete.path()), Err(StoreError::Damaged { .. })));
}

#[test]
fn the_store_in_memory_behaves_like_the_others_and_fails_on_request() {
    let disk = MemoryDisk::default();
    let (mut store, _) = disk.open();
    store.append(&log_step(entries(1, 10, 1, 10), 1, 3)).unwrap();
    store.append(&log_step(entries(5, 6, 2, 10), 2, 3)).unwrap();
    disk.fill_after(1);
    store.append(&compact_step(2)).unwrap();
    assert!(matches!(store.append(&compact_step(3)), Err(StoreError::DiskFull { .. })));
    assert!(matches!(store.append(&compact_step(3)), Err(StoreError::Poisoned { .. })));
    let (_, found) = disk.open();
    let expected: Vec<LogEntry> = [entries(3, 4, 1, 10), entries(5, 6, 2, 10)].concat();
    assert_eq!((found.entries, found.first_index, found.compact_to), (expected, 3, 2));
}
