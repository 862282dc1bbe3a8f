//! The log in segment files: the remains of the last frame after a crash, damaged files, and the
//! creation and removal of segments.
//!
//! The guarantees that both stores share are tested in `log_store`, in `log_model` and in
//! `storage_processes`.

use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Instant;

use sluice_core::replica::disk::LogStep;
use sluice_storage::wal::segments::frame::{PAGE_LEN, SECTOR_LEN};
use sluice_storage::wal::{
    Backend, ENTRY_DATA_MAX, LogOptions, LogStore, RecoveredLog, SegmentStore, StoreError,
};
use sluice_testkit::copy_dir;
use sluice_testkit::sample_log::{
    close, create_store, entries, entry, is_same_log, log_after, log_step, open, workload_step,
};
use tempfile::TempDir;

/// Length of the first segment.
const FIRST_LEN: usize = 4 << 20;

fn temp() -> TempDir {
    sluice_testkit::memory_dir()
}

fn segment(dir: &Path, number: u64) -> PathBuf {
    dir.join(format!("segments/{number:016x}.segment"))
}

/// The numbers of the existing segments.
fn segments(dir: &Path) -> Vec<u64> {
    let names = fs::read_dir(dir.join("segments")).unwrap().map(|item| item.unwrap().path());
    let mut numbers: Vec<_> = names
        .filter(|path| path.extension().unwrap() == "segment")
        .map(|path| u64::from_str_radix(path.file_stem().unwrap().to_str().unwrap(), 16).unwrap())
        .collect();
    numbers.sort_unstable();
    numbers
}

/// Copies the directory in its current state. The next segment may still be in preparation.
fn copy_of(dir: &Path) -> TempDir {
    let copy = temp();
    copy_dir(dir, copy.path());
    copy
}

/// The files of a short log as a kill leaves them. The sync mark does not cover the last append.
/// `before` and `after` are the recovered log without and with the last frame. `frame` is the
/// position of this frame in the segment.
struct UnmarkedTail {
    dir: TempDir,
    before: RecoveredLog,
    after: RecoveredLog,
    frame: std::ops::Range<usize>,
}

fn create_unmarked_tail(last: &LogStep) -> UnmarkedTail {
    let dir = temp();
    let mut store = create_store(dir.path(), Backend::Segments);
    store.append(&log_step(entries(1, 3, 1, 100), 1, 2)).unwrap();
    store.append(&log_step(entries(4, 5, 2, 3000), 2, 4)).unwrap();
    // After a clean close, the spare segment is part of the copy.
    close(store);
    // The clock stands still, so the sync mark is not written again, however slow the disk is.
    let now = Instant::now();
    let options = LogOptions { clock: Box::new(move || now), ..LogOptions::default() };
    let (mut store, before) = Backend::open(dir.path(), options).unwrap();
    let from = used_len(dir.path());
    store.append(last).unwrap();
    let copy = copy_of(dir.path());
    let frame = from..used_len(dir.path());
    drop(store);
    let (_, after) = open(dir.path()).unwrap();
    UnmarkedTail { dir: copy, before, after, frame }
}

/// End of the last page of the first segment that contains data.
fn used_len(dir: &Path) -> usize {
    let bytes = fs::read(segment(dir, 1)).unwrap();
    let last = bytes.chunks(PAGE_LEN).rposition(|page| page != [0; PAGE_LEN]).unwrap();
    (last + 1) * PAGE_LEN
}

impl UnmarkedTail {
    /// Copies the log and changes some bytes of its first segment.
    fn copy_with(&self, change: impl FnOnce(&mut [u8])) -> TempDir {
        let copy = copy_of(self.dir.path());
        let mut bytes = fs::read(segment(copy.path(), 1)).unwrap();
        change(&mut bytes);
        fs::write(segment(copy.path(), 1), bytes).unwrap();
        copy
    }
}

fn assert_refused(dir: &Path, what: &str) {
    match open(dir) {
        Err(
            StoreError::Damaged { advice, .. } | StoreError::AcknowledgedDataLost { advice, .. },
        ) => {
            assert!(advice.contains("restore the whole data directory"), "{what}");
        }
        Err(StoreError::NewerFormat { .. }) => {}
        Err(other) => panic!("{what}: unexpected error {other:?}"),
        Ok(_) => panic!("{what}: the store was opened"),
    }
}

#[test]
fn any_sectors_of_the_last_frame_may_be_missing() {
    let tail = create_unmarked_tail(&log_step(entries(6, 7, 2, 2000), 2, 5));
    let sectors = tail.frame.len() / SECTOR_LEN;
    assert_eq!(sectors, 16);
    // Each case is a bit mask of missing sectors: none, all, a single one, all but one, a prefix,
    // or a suffix.
    let mut cases: Vec<u32> = vec![0, (1 << sectors) - 1];
    for n in 0..sectors {
        cases.extend([1 << n, (1 << n) - 1, !(1 << n) & 0xffff, !((1 << n) - 1) & 0xffff]);
    }
    // The entries end in the tenth sector. The rest is padding, but the frame is incomplete if any
    // of it is missing.
    for missing in cases {
        let copy = tail.copy_with(|bytes| {
            for n in (0..sectors).filter(|n| missing & 1 << n != 0) {
                bytes[tail.frame.clone()][n * SECTOR_LEN..][..SECTOR_LEN].fill(0);
            }
        });
        let (mut store, found) = open(copy.path()).unwrap_or_else(|e| panic!("{missing:b}: {e}"));
        let expected = if missing == 0 { &tail.after } else { &tail.before };
        assert_eq!(found, *expected, "{missing:b}");
        // The log accepts new entries, and the remains of the frame do not appear again.
        let next = found.entries.last().unwrap().index + 1;
        store.append(&log_step(entries(next, next, 3, 50), 3, 5)).unwrap();
        close(store);
        let (store, found) = open(copy.path()).unwrap();
        assert_eq!(found.entries.last().unwrap(), &entry(next, 3, 50), "{missing:b}");
        close(store);
    }
}

#[test]
fn a_flipped_bit_anywhere_in_the_written_part_is_refused() {
    let tail = create_unmarked_tail(&log_step(entries(6, 7, 2, 2000), 2, 5));
    // One copy is enough, because a log that is refused is not changed.
    let copy = copy_of(tail.dir.path());
    let bytes = fs::read(segment(copy.path(), 1)).unwrap();
    let file = OpenOptions::new().write(true).open(segment(copy.path(), 1)).unwrap();
    for at in (0..tail.frame.end).step_by(37) {
        file.write_all_at(&[bytes[at] ^ 1 << (at % 8)], at as u64).unwrap();
        assert_refused(copy.path(), &format!("byte {at}"));
        file.write_all_at(&bytes[at..=at], at as u64).unwrap();
    }
    assert_eq!(open(copy.path()).unwrap().1, tail.after);
    // Changes in unused space lose no data. But the store accepts only changes that an interrupted
    // write could have caused. Of the next three changes, this is only the last one: it looks like
    // a frame whose first sector is missing.
    let changed_end = tail.copy_with(|bytes| bytes[FIRST_LEN - 1] = 1);
    assert_refused(changed_end.path(), "the end of the segment");
    let next = tail.copy_with(|bytes| bytes[tail.frame.end + 9] = 1);
    assert_refused(next.path(), "at the position of the next frame header");
    let changed_unused_sector = tail.copy_with(|bytes| bytes[tail.frame.end + SECTOR_LEN] = 1);
    assert_eq!(open(changed_unused_sector.path()).unwrap().1, tail.after);
}

#[test]
fn a_missing_frame_before_another_one_is_refused() {
    let tail = create_unmarked_tail(&log_step(entries(6, 7, 2, 2000), 2, 5));
    let second = PAGE_LEN * 2..tail.frame.start;
    for part in [
        second.clone(),
        second.start..second.start + SECTOR_LEN,
        second.end - SECTOR_LEN..second.end,
    ] {
        let copy = tail.copy_with(|bytes| bytes[part.clone()].fill(0));
        assert_refused(copy.path(), &format!("{part:?}"));
    }
    // The disk wrote a frame to the wrong position.
    for to in [tail.frame.start, tail.frame.end] {
        let misplaced = tail.copy_with(|bytes| bytes.copy_within(PAGE_LEN..PAGE_LEN * 2, to));
        assert_refused(misplaced.path(), "a frame at the wrong position");
    }
}

#[test]
fn a_missing_frame_that_the_sync_mark_covers_is_refused() {
    let dir = temp();
    let mut store = create_store(dir.path(), Backend::Segments);
    store.append(&log_step(entries(1, 3, 1, 100), 1, 2)).unwrap();
    let before = used_len(dir.path());
    store.append(&log_step(entries(4, 4, 1, 100), 1, 2)).unwrap();
    close(store);
    let file = OpenOptions::new().write(true).open(segment(dir.path(), 1)).unwrap();
    file.write_all_at(&[0; PAGE_LEN], before as u64).unwrap();
    assert_refused(dir.path(), "the last frame is missing, although it was acknowledged");
}

/// Appends about one megabyte at a time until `count` segments contain frames. Returns the last
/// index.
fn fill_segments(store: &mut dyn LogStore, dir: &Path, from: u64, count: u64) -> u64 {
    let mut next = from;
    while *segments(dir).last().unwrap() <= count {
        store.append(&log_step(entries(next, next + 14, 1, ENTRY_DATA_MAX), 1, next)).unwrap();
        next += 15;
    }
    next - 1
}

#[test]
fn segments_are_created_as_the_log_grows_and_deleted_after_a_snapshot() {
    let dir = temp();
    let mut store = create_store(dir.path(), Backend::Segments);
    let end = fill_segments(&mut *store, dir.path(), 1, 3);
    let copy = copy_of(dir.path());
    let (reopened, found) = open(copy.path()).unwrap();
    assert_eq!((found.first_index, found.entries.len() as u64), (1, end));
    close(reopened);
    let disk = |store: &mut dyn LogStore, to| {
        let done = store.append(&LogStep { compact_to: to, ..LogStep::default() }).unwrap();
        (done.first_index, done.disk_bytes >> 20)
    };
    let (first, mib) = disk(&mut *store, 1);
    assert_eq!(first, 1);
    // When a snapshot covers all entries except the last one, only the segment with this entry
    // remains.
    let (first_later, mib_later) = disk(&mut *store, end - 1);
    assert!(first_later > 1 && mib_later < mib, "{first_later} {mib_later} of {mib}");
    close(store);
    let remaining = segments(dir.path());
    assert!(remaining[0] > 1 && remaining.len() <= 3, "{remaining:?}");
    let (mut store, found) = open(dir.path()).unwrap();
    assert_eq!((found.first_index, found.compact_to), (first_later, end - 1));
    assert_eq!(found.entries, entries(first_later, end, 1, ENTRY_DATA_MAX));
    // The log continues with the spare segment.
    let end = fill_segments(&mut *store, dir.path(), end + 1, remaining.last().unwrap() + 1);
    close(store);
    assert_eq!(open(dir.path()).unwrap().1.entries.last().unwrap().index, end);
}

/// Creates a log whose second segment starts with votes without entries, followed by one entry.
/// Returns the last entry of the first segment.
fn second_segment_begins_with_votes(store: &mut dyn LogStore, dir: &Path) -> u64 {
    let mut last = 0;
    for len in [60_000, 100] {
        // Appends until no frame of this size fits into the segment.
        while used_len(dir) + (len + SECTOR_LEN).next_multiple_of(PAGE_LEN) <= FIRST_LEN {
            last += 1;
            store.append(&log_step(entries(last, last, 1, len), 1, last)).unwrap();
        }
    }
    for term in 2..5 {
        store.append(&log_step(Vec::new(), term, last)).unwrap();
    }
    store.append(&log_step(entries(last + 1, last + 1, 4, 100), 4, last)).unwrap();
    last
}

#[test]
fn a_log_whose_first_segment_begins_with_votes_can_be_opened() {
    let dir = temp();
    let mut store = create_store(dir.path(), Backend::Segments);
    let last = second_segment_begins_with_votes(&mut *store, dir.path());
    store.append(&LogStep { compact_to: last, ..LogStep::default() }).unwrap();
    close(store);
    assert_eq!(segments(dir.path())[0], 2, "a snapshot covers all entries of the first segment");
    let (store, found) = open(dir.path()).unwrap();
    assert_eq!((found.first_index, found.compact_to), (last + 1, last));
    assert_eq!(found.entries, entries(last + 1, last + 1, 4, 100));
    close(store);
}

#[test]
fn a_missing_first_segment_is_noticed_even_if_the_next_one_begins_with_votes() {
    let dir = temp();
    let mut store = create_store(dir.path(), Backend::Segments);
    let last = second_segment_begins_with_votes(&mut *store, dir.path());
    store.append(&LogStep { compact_to: last - 1, ..LogStep::default() }).unwrap();
    close(store);
    assert_eq!(segments(dir.path())[0], 1);
    fs::remove_file(segment(dir.path(), 1)).unwrap();
    assert_refused(dir.path(), "an entry is missing");
}

#[test]
fn a_missing_segment_is_refused() {
    let dir = temp();
    let mut store = create_store(dir.path(), Backend::Segments);
    fill_segments(&mut *store, dir.path(), 1, 3);
    close(store);
    let numbers = segments(dir.path());
    let spare = *numbers.last().unwrap();
    for number in numbers {
        let copy = copy_of(dir.path());
        fs::remove_file(segment(copy.path(), number)).unwrap();
        if number == spare {
            close(open(copy.path()).unwrap().0);
        } else {
            assert_refused(copy.path(), &format!("segment {number}"));
        }
    }
    let copy = copy_of(dir.path());
    fs::remove_dir_all(copy.path().join("segments")).unwrap();
    assert_refused(copy.path(), "all segments");
    // A segment with the same number from another log.
    let other = temp();
    let mut store = create_store(other.path(), Backend::Segments);
    fill_segments(&mut *store, other.path(), 1, 3);
    close(store);
    let copy = copy_of(dir.path());
    fs::copy(segment(other.path(), 2), segment(copy.path(), 2)).unwrap();
    assert_refused(copy.path(), "another log's segment");
}

#[test]
fn a_crash_between_the_frames_of_a_large_append_keeps_the_first_ones() {
    let dir = temp();
    let mut store = create_store(dir.path(), Backend::Segments);
    store.append(&log_step(entries(1, 60, 1, 100), 1, 10)).unwrap();
    close(store);
    let (mut store, _) = open(dir.path()).unwrap();
    let sync_mark = fs::read(dir.path().join("wal.mark")).unwrap();
    let from = used_len(dir.path());
    // Replaces most of the log. The append needs three frames.
    store.append(&log_step(entries(11, 50, 2, ENTRY_DATA_MAX), 2, 50)).unwrap();
    drop(store);
    // Computes where the second frame starts. A frame has at most 1 MiB: a header of 112 bytes, and
    // as many complete entries as fit, each with a header of 16 bytes.
    let per_frame = ((1 << 20) - 112) / (ENTRY_DATA_MAX + 16);
    let first_len = (112 + per_frame * (ENTRY_DATA_MAX + 16)).next_multiple_of(PAGE_LEN);
    let bytes = fs::read(segment(dir.path(), 1)).unwrap();
    assert_eq!(bytes[from + first_len..][..4], *b"SLFR");
    let mut truncated = bytes.clone();
    truncated[from + first_len..].fill(0);
    fs::write(segment(dir.path(), 1), truncated).unwrap();
    fs::write(dir.path().join("wal.mark"), sync_mark).unwrap();
    let (store, found) = open(dir.path()).unwrap();
    let end = 10 + per_frame as u64;
    assert_eq!(
        found.entries,
        [entries(1, 10, 1, 100), entries(11, end, 2, ENTRY_DATA_MAX)].concat()
    );
    assert_eq!((found.hard_state.term, found.hard_state.commit), (2, end));
    close(store);
}

#[test]
fn entries_after_a_snapshot_in_the_same_append_are_found() {
    let dir = temp();
    let mut store = create_store(dir.path(), Backend::Segments);
    store.append(&log_step(entries(1, 50, 1, 10), 1, 10)).unwrap();
    let mut step = log_step(entries(1001, 1002, 3, 10), 3, 1000);
    step.compact_to = 1000;
    let done = store.append(&step).unwrap();
    assert_eq!((done.first_index, done.last_index), (1001, 1002));
    close(store);
    let (_, found) = open(dir.path()).unwrap();
    assert_eq!((found.first_index, found.entries), (1001, entries(1001, 1002, 3, 10)));
}

/// A reset is a single frame. If any part of it is missing, the old log is recovered unchanged;
/// otherwise, nothing of the old log remains.
#[test]
fn an_incomplete_reset_leaves_the_old_log() {
    for last in [4, 7] {
        let step = LogStep { reset: Some((4, 3)), ..log_step(entries(5, last, 3, 400), 3, 4) };
        let tail = create_unmarked_tail(&step);
        assert_eq!((tail.before.reset_index, tail.before.first_index), (0, 1));
        assert_eq!((tail.after.reset_index, tail.after.first_index), (4, 5));
        assert_eq!(tail.after.entries, entries(5, last, 3, 400));
        for sector in 0..tail.frame.len() / SECTOR_LEN {
            let copy = tail.copy_with(|bytes| {
                bytes[tail.frame.clone()][sector * SECTOR_LEN..][..SECTOR_LEN].fill(0);
            });
            assert_eq!(open(copy.path()).unwrap().1, tail.before, "sector {sector}");
        }
        assert_eq!(open(tail.dir.path()).unwrap().1, tail.after);
    }
}

#[test]
fn a_crash_during_a_reset_in_several_frames_keeps_the_first_entries() {
    let step =
        LogStep { reset: Some((4, 3)), ..log_step(entries(5, 40, 3, ENTRY_DATA_MAX), 3, 40) };
    let tail = create_unmarked_tail(&step);
    let per_frame = ((1 << 20) - 112) / (ENTRY_DATA_MAX + 16);
    let first_len = (112 + per_frame * (ENTRY_DATA_MAX + 16)).next_multiple_of(PAGE_LEN);
    let copy = tail.copy_with(|bytes| bytes[tail.frame.start + first_len..].fill(0));
    let (store, found) = open(copy.path()).unwrap();
    let end = 4 + per_frame as u64;
    assert_eq!((found.reset_index, found.hard_state.commit), (4, end));
    assert_eq!(found.entries, entries(5, end, 3, ENTRY_DATA_MAX));
    close(store);
}

#[test]
fn a_reset_deletes_the_old_segments_at_once() {
    let dir = temp();
    let mut store = create_store(dir.path(), Backend::Segments);
    let end = fill_segments(&mut *store, dir.path(), 1, 3);
    // The last append has 15 entries, and its first one is at the commit index. This is the lowest
    // index to which the log may be reset.
    let index = end - 14;
    store.append(&LogStep { reset: Some((index, 2)), ..log_step(vec![], 2, index) }).unwrap();
    let killed = copy_of(dir.path());
    close(store);
    assert!(
        segments(dir.path()).len() <= 2,
        "the current segment and a spare one: {:?}",
        segments(dir.path())
    );
    for path in [dir.path(), killed.path()] {
        let (mut store, found) = open(path).unwrap();
        assert_eq!(
            (found.reset_index, found.first_index, found.entries.len()),
            (index, index + 1, 0)
        );
        let done = store.append(&log_step(entries(index + 1, index + 1, 2, 10), 2, index)).unwrap();
        assert_eq!((done.first_index, done.last_index), (index + 1, index + 1));
        close(store);
        assert!(segments(path).len() <= 2, "{:?}", segments(path));
        assert_eq!(open(path).unwrap().1.entries, entries(index + 1, index + 1, 2, 10));
    }
}

#[test]
fn an_interrupted_creation_is_completed_with_the_same_backend() {
    let complete = temp();
    SegmentStore::create(complete.path()).unwrap();
    let name = segment(complete.path(), 1);
    let file = name.file_name().unwrap().to_str().unwrap();
    let stages: [&[(&str, String)]; 4] = [
        &[("wal.mark", "wal.mark.tmp".to_owned())],
        &[("wal.mark", "wal.mark".to_owned())],
        &[("wal.mark", "wal.mark".to_owned()), (file, format!("segments.tmp/{file}"))],
        &[
            ("wal.mark", "wal.mark".to_owned()),
            (file, "segments.tmp/0000000000000001.tmp".to_owned()),
        ],
    ];
    for stage in stages {
        let dir = temp();
        for (from, to) in stage {
            let to = dir.path().join(to);
            fs::create_dir_all(to.parent().unwrap()).unwrap();
            let from = if *from == file { name.clone() } else { complete.path().join(from) };
            fs::copy(from, to).unwrap();
        }
        close(create_store(dir.path(), Backend::Segments));
    }
    // A creation with segments was interrupted. A later creation with sled keeps the segments.
    Backend::Sled.create(complete.path()).unwrap();
    assert_eq!(Backend::detect(complete.path()).unwrap(), Some(Backend::Segments));
    let mut store = create_store(complete.path(), Backend::Segments);
    store.append(&log_step(entries(1, 1, 1, 10), 1, 0)).unwrap();
    close(store);
    assert!(matches!(SegmentStore::create(complete.path()), Err(StoreError::Damaged { .. })));
    // A directory with two logs is refused.
    fs::create_dir(complete.path().join("wal")).unwrap();
    assert_refused(complete.path(), "two logs");
}

#[test]
fn a_clean_stop_and_a_kill_leave_the_same_log() {
    let dir = temp();
    let mut store = create_store(dir.path(), Backend::Segments);
    for number in 0..60 {
        store.append(&workload_step(number, 5000)).unwrap();
    }
    let killed = copy_of(dir.path());
    close(store);
    for path in [dir.path(), killed.path()] {
        let (store, found) = open(path).unwrap();
        assert!(is_same_log(&found, &log_after(60, 5000)));
        close(store);
    }
}
