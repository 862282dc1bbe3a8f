//! Opens logs of the sled store with damaged files. The store must either recover everything that
//! was acknowledged, or refuse to open, name the damaged file, and say what to do. It must never
//! silently lose data.
//!
//! The log was opened several times before it is damaged, so it includes sled's own snapshot file.

use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use sluice_storage::wal::{Backend, LogOptions, RecoveredLog, SledStore, StoreError};
use sluice_testkit::copy_dir;
use sluice_testkit::sample_log::{close, create_store, entries, log_step, open};
use tempfile::TempDir;

/// Timeout for opening a log. It is sufficient for these small logs, and ends a test that hangs.
const OPEN_TIMEOUT: Duration = Duration::from_secs(20);

/// The undamaged files of a log, and the log that opening them must return.
struct StoreImage {
    dir: TempDir,
    expected: RecoveredLog,
}

/// How many damaged copies were opened with the complete log, and how many were refused.
#[derive(Default, Debug)]
struct DamageCounts {
    recovered: usize,
    refused: usize,
}

/// Creates a log with entries of many sizes. Its first entries are compacted, some entries were
/// replaced in a later term, and the last step is a vote without entries.
fn image() -> StoreImage {
    let dir = sluice_testkit::memory_dir();
    let mut store = create_store(dir.path(), Backend::Sled);
    let mut end = 0;
    for round in 1..=4 {
        for len in [0, 30, 700, 9000] {
            store.append(&log_step(entries(end + 1, end + 5, round, len), round, end)).unwrap();
            end += 5;
        }
        let mut step = log_step(entries(end - 2, end + 1, round + 1, 50), round + 1, end - 5);
        step.compact_to = end / 3;
        store.append(&step).unwrap();
        end += 1;
        close(store);
        store = open(dir.path()).unwrap().0;
    }
    store.append(&log_step(entries(end + 1, end + 3, 6, 400), 6, end)).unwrap();
    store.append(&log_step(vec![], 7, end)).unwrap();
    close(store);
    let (store, expected) = open(dir.path()).unwrap();
    assert_eq!(expected.hard_state.term, 7);
    close(store);
    StoreImage { dir, expected }
}

impl StoreImage {
    /// Applies `damage` to a copy of the files, opens the copy, and checks the result.
    fn check_damage(&self, what: &str, counts: &mut DamageCounts, damage: impl FnOnce(&Path)) {
        let copy = sluice_testkit::memory_dir();
        copy_dir(self.dir.path(), copy.path());
        damage(copy.path());
        let options = LogOptions { open_timeout: OPEN_TIMEOUT, ..LogOptions::default() };
        match SledStore::open(copy.path(), options) {
            Ok((store, found)) => {
                assert_eq!(
                    found, self.expected,
                    "{what}: the store was opened, but data is missing"
                );
                close(Box::new(store));
                counts.recovered += 1;
            }
            Err(error) => {
                let text = error.to_string();
                assert!(
                    text.contains(copy.path().to_str().unwrap()),
                    "{what}: the error names no file: {text}"
                );
                match error {
                    StoreError::Damaged { advice, .. }
                    | StoreError::AcknowledgedDataLost { advice, .. } => {
                        assert!(
                            advice.contains("restore the whole data directory"),
                            "{what}: {text}"
                        );
                    }
                    StoreError::NewerFormat { .. } => {}
                    other => panic!("{what}: unexpected error {other:?}"),
                }
                counts.refused += 1;
            }
        }
    }

    fn file(&self, name: &str) -> Vec<u8> {
        fs::read(self.dir.path().join(name)).unwrap()
    }

    fn sled_snapshot(&self) -> String {
        let names = fs::read_dir(self.dir.path().join("wal")).unwrap();
        let name = names
            .map(|n| n.unwrap().file_name().into_string().unwrap())
            .find(|n| n.starts_with("snap."));
        format!("wal/{}", name.expect("sled has written a snapshot"))
    }
}

fn flip(path: &Path, at: u64, bit: u32) {
    let file = OpenOptions::new().read(true).write(true).open(path).unwrap();
    let mut byte = [0];
    file.read_exact_at(&mut byte, at).unwrap();
    file.write_all_at(&[byte[0] ^ (1 << bit)], at).unwrap();
}

/// Offset after the last byte that is not padding.
fn used_len(bytes: &[u8]) -> usize {
    let padding = *bytes.last().unwrap();
    bytes.iter().rposition(|b| *b != padding).unwrap() + 1
}

#[test]
fn a_flipped_bit_in_the_data_file_is_harmless_or_refused() {
    let image = image();
    let used = used_len(&image.file("wal/db"));
    let mut counts = DamageCounts::default();
    // All bytes of the segment header and of the first records, then samples of the rest. There are
    // more samples near the end, where sled treats damage as a torn write and truncates the log.
    let mut offsets: Vec<usize> = (0..48).collect();
    offsets.extend((48..used).step_by(used / 90));
    offsets.extend((used - 1500..used + 40).step_by(19));
    for at in offsets {
        let bit = u32::try_from(at % 8).unwrap();
        image.check_damage(&format!("db byte {at} bit {bit}"), &mut counts, |dir| {
            flip(&dir.join("wal/db"), at as u64, bit);
        });
    }
    assert!(
        counts.recovered > 0 && counts.refused > 0,
        "these offsets do not cover both results: {counts:?}"
    );
}

/// Regression test. sled silently truncates its log at a damaged record. An earlier version wrote
/// the sync mark of sled late, so a record that was acknowledged just before a crash could be lost.
#[test]
fn a_flipped_bit_in_a_new_record_is_harmless_or_refused() {
    let running = sluice_testkit::memory_dir();
    let mut store = create_store(running.path(), Backend::Sled);
    for index in 1..=6 {
        store.append(&log_step(entries(index, index, 1, 100), 1, index - 1)).unwrap();
    }
    let [killed, intact] = [(); 2].map(|()| {
        let copy = sluice_testkit::memory_dir();
        copy_dir(running.path(), copy.path());
        copy
    });
    let (other, expected) = open(intact.path()).unwrap();
    assert_eq!(expected.entries.len(), 6);
    close(other);
    let image = StoreImage { dir: killed, expected };
    let used = used_len(&image.file("wal/db"));
    let mut counts = DamageCounts::default();
    for at in (used - 250..used).step_by(5) {
        image.check_damage(&format!("db byte {at}"), &mut counts, |dir| {
            flip(&dir.join("wal/db"), at as u64, 2);
        });
    }
    assert!(counts.refused > 0, "these offsets cause no refusal: {counts:?}");
}

#[test]
fn a_truncated_data_file_is_harmless_or_refused() {
    let image = image();
    let bytes = image.file("wal/db");
    let used = used_len(&bytes);
    let mut counts = DamageCounts::default();
    let mut lengths: Vec<usize> =
        vec![0, 1, 19, 20, 21, 4096, used - 1, used, used + 1, bytes.len() - 1];
    lengths.extend((0..used).step_by(used / 60));
    lengths.extend((used - 600..used).step_by(23));
    for len in lengths {
        image.check_damage(&format!("db cut to {len}"), &mut counts, |dir| {
            OpenOptions::new()
                .write(true)
                .open(dir.join("wal/db"))
                .unwrap()
                .set_len(len as u64)
                .unwrap();
        });
    }
    assert!(counts.refused > 0, "these lengths cause no refusal: {counts:?}");
}

#[test]
fn an_overwritten_end_of_the_data_file_is_harmless_or_refused() {
    let image = image();
    let used = used_len(&image.file("wal/db"));
    let mut counts = DamageCounts::default();
    for at in (used - 6000..used).step_by(151) {
        for fill in [0x00, 0xff] {
            image.check_damage(&format!("db from {at} on {fill:#x}"), &mut counts, |dir| {
                let file = OpenOptions::new().write(true).open(dir.join("wal/db")).unwrap();
                file.write_all_at(&vec![fill; used - at], at as u64).unwrap();
            });
        }
    }
    assert!(counts.refused > 0, "these offsets cause no refusal: {counts:?}");
}

#[test]
fn a_flipped_bit_in_the_small_files_is_harmless_or_refused() {
    let image = image();
    for name in ["wal/conf".to_owned(), image.sled_snapshot()] {
        let len = image.file(&name).len();
        let mut counts = DamageCounts::default();
        for at in (0..len).step_by((len / 60).max(1)) {
            image.check_damage(&format!("{name} byte {at}"), &mut counts, |dir| {
                flip(&dir.join(&name), at as u64, 3);
            });
        }
        // Nearly all flips must be refused. A few are harmless, because sled does not read all
        // bytes of its snapshot file.
        assert!(counts.refused > counts.recovered * 10, "{name}: {counts:?}");
    }
}

#[test]
fn the_sync_mark_tolerates_one_damaged_slot_but_not_two() {
    let image = image();
    let (mut one, mut two) = (DamageCounts::default(), DamageCounts::default());
    // Each slot uses its first 56 bytes. The second slot starts at byte 4096.
    for at in 0..56 {
        image.check_damage(&format!("mark byte {at}"), &mut one, |dir| {
            flip(&dir.join("wal.mark"), at, 1);
        });
        let other = 4096 + at;
        image.check_damage(&format!("mark byte {other}"), &mut one, |dir| {
            flip(&dir.join("wal.mark"), other, 1);
        });
        image.check_damage(&format!("mark bytes {at}, {other}"), &mut two, |dir| {
            flip(&dir.join("wal.mark"), at, 1);
            flip(&dir.join("wal.mark"), other, 1);
        });
    }
    assert_eq!((one.refused, two.recovered), (0, 0));
}

#[test]
fn missing_empty_and_older_files_are_refused() {
    let image = image();
    let mut counts = DamageCounts::default();
    for name in ["wal.mark", "wal/db", "wal/conf"] {
        image.check_damage(&format!("without {name}"), &mut counts, |dir| {
            fs::remove_file(dir.join(name)).unwrap();
        });
        image.check_damage(&format!("empty {name}"), &mut counts, |dir| {
            fs::write(dir.join(name), b"").unwrap();
        });
    }
    image.check_damage("without the log", &mut counts, |dir| {
        fs::remove_dir_all(dir.join("wal")).unwrap();
    });
    image.check_damage("with a blob file", &mut counts, |dir| {
        fs::write(dir.join("wal/blobs/77"), b"x").unwrap();
    });
    let empty = sluice_testkit::memory_dir();
    SledStore::create(empty.path()).unwrap();
    image.check_damage("with an empty log", &mut counts, |dir| {
        fs::remove_dir_all(dir.join("wal")).unwrap();
        copy_dir(&empty.path().join("wal"), &dir.join("wal"));
    });
    assert_eq!(counts.recovered, 0);
}

#[test]
fn an_unfinished_snapshot_of_sled_is_ignored() {
    let image = image();
    let mut counts = DamageCounts::default();
    let unfinished: PathBuf = "wal/snap.FFFFFFFFFFFFFFFF.generating".into();
    image.check_damage("unfinished snapshot", &mut counts, |dir| {
        fs::write(dir.join(&unfinished), b"half").unwrap();
    });
    image.check_damage("without sled's snapshot", &mut counts, |dir| {
        fs::remove_file(dir.join(image.sled_snapshot())).unwrap();
    });
    assert_eq!(counts.refused, 0);
}

/// An older copy of the log with a newer sync mark, as after restoring only part of a data
/// directory.
#[test]
fn an_older_log_with_a_newer_sync_mark_is_refused() {
    let dir = sluice_testkit::memory_dir();
    let mut store = create_store(dir.path(), Backend::Sled);
    store.append(&log_step(entries(1, 20, 1, 100), 1, 5)).unwrap();
    store.flush_sync_mark().unwrap();
    let old = sluice_testkit::memory_dir();
    copy_dir(dir.path(), old.path());
    // The newer log has the same last index as the older one. It differs by one more vote, and then
    // also by another entry at that index.
    for step in [log_step(vec![], 2, 5), log_step(entries(20, 20, 2, 100), 2, 5)] {
        store.append(&step).unwrap();
        store.flush_sync_mark().unwrap();
        let mixed = sluice_testkit::memory_dir();
        copy_dir(&old.path().join("wal"), &mixed.path().join("wal"));
        fs::copy(dir.path().join("wal.mark"), mixed.path().join("wal.mark")).unwrap();
        assert!(matches!(open(mixed.path()), Err(StoreError::AcknowledgedDataLost { .. })));
    }
}
