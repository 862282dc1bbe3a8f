//! Converts the recorded data directories of the first release (cfa2960) without a server: with a
//! crash at each step, with damaged files, and for each node of a cluster.
//!
//! Deliberately not here: the answers of a node (`first_data`), and a loss of power, which needs
//! the disk of the simulator (`engine/checks/sim/tests/simulator/first_release.rs`).

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;
use std::{fs, io};

use sluice_core::hash_key::HashKey;
use sluice_core::replica::disk::{HardState, LogEntry, SnapshotMeta};
use sluice_storage::data_dir::DataDir;
use sluice_storage::events::EventRetention;
use sluice_storage::file_system::{DiskPath, FileHandle, FileSystem, OpenMode, PathKind};
use sluice_storage::older::{self, ConversionError};
use sluice_storage::recovery::{RecoveryOptions, open_stores};
use sluice_storage::wal::{LogOptions, SegmentOptions};
use sluice_testkit::{copy_dir, memory_dir};

use crate::recorded::unpack;

pub const RELEASE: &str = "cfa2960";

/// The length and the checksum of each file below `dir`, except for the lock file.
pub fn contents(dir: &Path) -> BTreeMap<PathBuf, (usize, u32)> {
    let mut files = BTreeMap::new();
    for item in fs::read_dir(dir).unwrap().map(Result::unwrap) {
        let (name, path) = (PathBuf::from(item.file_name()), item.path());
        if path.is_dir() {
            files.extend(contents(&path).into_iter().map(|(file, sum)| (name.join(file), sum)));
            files.insert(name, (0, 0));
        } else if item.file_name() != "LOCK" {
            let bytes = fs::read(path).unwrap();
            files.insert(name, (bytes.len(), crc32fast::hash(&bytes)));
        }
    }
    files
}

/// The real file system for a process that is killed before one of its changes of a name.
#[derive(Debug)]
struct KilledAfter(AtomicI64);

impl KilledAfter {
    fn change(&self, path: &Path) -> io::Result<DiskPath> {
        let is_alive = self.0.fetch_sub(1, Ordering::Relaxed) > 0;
        if is_alive { Ok(path.into()) } else { Err(io::Error::other("killed")) }
    }
}

impl FileSystem for KilledAfter {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<FileHandle> {
        match mode {
            OpenMode::Read => DiskPath::from(path).open(mode),
            // A child of another test inherits the lock until it starts its program. With a new
            // file, that child cannot make the next attempt fail.
            _ if path.ends_with("LOCK") => {
                let _ = self.change(path)?.remove_file();
                DiskPath::from(path).open(mode)
            }
            _ => self.change(path)?.open(mode),
        }
    }

    fn kind(&self, path: &Path) -> io::Result<PathKind> {
        DiskPath::from(path).kind()
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<OsString>> {
        Ok(DiskPath::from(dir).list()?.iter().map(|item| item.name().into()).collect())
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        self.change(dir)?.create_dir()
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.change(from)?.rename_to(&to.into())
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.change(path)?.remove_file()
    }

    fn remove_dir(&self, dir: &Path) -> io::Result<()> {
        self.change(dir)?.remove_dir()
    }

    fn free_bytes(&self, path: &Path) -> io::Result<u64> {
        DiskPath::from(path).free_bytes()
    }
}

fn killed_after(changes: i64, dir: &Path) -> DiskPath {
    DiskPath::new(Arc::new(KilledAfter(changes.into())), dir)
}

fn log_options() -> LogOptions {
    let segments = SegmentOptions { len_min: 128 << 10, len_max: 128 << 10, uses_thread: false };
    LogOptions { segments, ..LogOptions::default() }
}

fn convert(dir: &Path) -> Result<(), ConversionError> {
    older::convert(killed_after(i64::MAX, dir), log_options())
}

/// What a start finds in a directory. The last value is the digest of the ledger.
fn recover(dir: &Path) -> (SnapshotMeta, HardState, Vec<LogEntry>, u64) {
    let options = RecoveryOptions {
        log: log_options(),
        retention: EventRetention { max_age: Duration::MAX, max_bytes: u64::MAX },
        records_expected: 0,
        hash_key: HashKey::new(1),
    };
    let data_dir = DataDir::open(killed_after(i64::MAX, dir)).unwrap();
    let state = open_stores(&data_dir, options).unwrap().recovered;
    (state.snapshot, state.hard_state, state.entries, state.ledger.digest())
}

/// The test with the simulated disk does this for segment files.
#[test]
fn a_kill_at_any_step_leaves_the_old_files_or_a_conversion_that_continues() {
    let recorded = unpack(RELEASE, "sled.tar.gz");
    let old = recorded.path().join("stopped");
    let old_files = contents(&old);
    let (mut results, mut steps_without_fence) = (Vec::new(), 0);
    for changes in 0.. {
        let temp = memory_dir();
        let dir = temp.path().join("data");
        copy_dir(&old, &dir);
        let result = older::convert(killed_after(changes, &dir), log_options());
        // The first release starts only if this file exists.
        if dir.join("wal.fence").exists() {
            let mut files = contents(&dir);
            files.retain(|name, _| !name.to_str().unwrap().starts_with("converted"));
            assert_eq!(files, old_files, "{changes} changes");
        } else {
            steps_without_fence += 1;
        }
        convert(&dir).unwrap();
        let is_left = |name| dir.join(name).exists();
        assert!(!["wal.fence", "converted", "converted.tmp"].into_iter().any(is_left));
        results.push(recover(&dir));
        if result.is_ok() {
            break;
        }
    }
    assert!(steps_without_fence > 5 && results.len() > steps_without_fence + 5);
    assert!(results.iter().all(|result| result == results.last().unwrap()));
}

#[test]
fn the_result_of_an_interrupted_conversion_is_not_used_if_the_first_release_ran_again() {
    let recorded = unpack(RELEASE, "segments.tar.gz");
    let [earlier, dir] = ["unused", "stopped"].map(|name| recorded.path().join(name));
    convert(&earlier).unwrap();
    fs::rename(&earlier, dir.join("converted")).unwrap();
    convert(&dir).unwrap();
    assert_eq!(recover(&dir).0.index, 170);
}

#[test]
fn the_nodes_of_a_cluster_keep_their_terms_votes_and_entries() {
    let recorded = unpack(RELEASE, "cluster.tar.gz");
    let convert_member = |name: &str| {
        let dir = recorded.path().join(name);
        fs::write(dir.join("SECRET"), "5e".repeat(32)).unwrap();
        convert(&dir).map(|()| recover(&dir))
    };
    let [one, two, three] = ["node1", "node2", "node3"].map(|name| convert_member(name).unwrap());
    // Node 2 has taken over when node 1 stopped, and has not committed its first entry.
    let states = [&one, &two, &three].map(|(snapshot, hard, entries, _)| {
        let entries: Vec<_> = entries.iter().map(|entry| (entry.index, entry.term)).collect();
        ((snapshot.index, snapshot.term), (hard.term, hard.vote), entries)
    });
    let expected =
        [((75, 3), (4, 2), vec![]), ((75, 3), (4, 2), vec![(76, 4)]), ((53, 3), (3, 0), vec![])];
    assert_eq!(states, expected);
    assert_eq!(one.3, two.3, "replicas at the same index are equal");
    assert_eq!(one.0.membership, three.0.membership);
    assert_eq!((one.0.membership.voters, one.0.membership.incarnations.len()), (vec![1, 2, 3], 3));
    assert!(matches!(convert_member("killed"), Err(ConversionError::NeedsCleanStop { .. })));
}

/// Applies `damage` to a file, and checks that the conversion names the file and changes nothing.
fn assert_refused(dir: &Path, file: &str, named: &str, damage: impl FnOnce(&mut Vec<u8>)) {
    let original = fs::read(dir.join(file)).unwrap();
    let mut bytes = original.clone();
    damage(&mut bytes);
    fs::write(dir.join(file), bytes).unwrap();
    let before = contents(dir);
    let error = convert(dir).expect_err(file).to_string();
    assert!(error.contains(&format!("{named} is damaged")), "{file}: {error}");
    assert_eq!(contents(dir), before, "{file}");
    fs::write(dir.join(file), original).unwrap();
}

#[test]
fn damaged_files_are_named_and_nothing_changes() {
    let recorded = unpack(RELEASE, "segments.tar.gz");
    let dir = &recorded.path().join("stopped");
    // This segment is empty, and reading it only costs time.
    fs::remove_file(dir.join("segments/0000000000000002.segment")).unwrap();
    let (snapshot, segment) =
        ("snapshots/snapshot-00000000000000aa.sluice", "segments/0000000000000001.segment");
    // The version, the index, a list of members, a section and the trailer.
    for at in [8, 32, 50, 80, 500, 7090] {
        assert_refused(dir, snapshot, snapshot, |bytes| bytes[at] ^= 1);
    }
    assert_refused(dir, snapshot, snapshot, |bytes| bytes.truncate(3000));
    // The salt, and the hard state and an entry in a frame.
    for at in [16, 3 * 4096 + 88, 3 * 4096 + 125] {
        assert_refused(dir, segment, segment, |bytes| bytes[at] ^= 1);
    }
    assert_refused(dir, segment, "segments", |bytes| bytes[50 * 4096..].fill(0));
    assert_refused(dir, "wal.fence", "wal.fence", |bytes| (bytes[20], bytes[4116]) = (9, 9));
    let other = fs::read(recorded.path().join("unused/IDENTITY")).unwrap();
    assert_refused(dir, "IDENTITY", snapshot, |bytes| *bytes = other);

    // A write that a loss of power has interrupted is no damage.
    let mut bytes = fs::read(dir.join(segment)).unwrap();
    let end = bytes.iter().rposition(|byte| *byte != 0).unwrap();
    bytes[end + 1000] = 1;
    fs::write(dir.join(segment), bytes).unwrap();
    assert!(matches!(convert(dir), Err(ConversionError::NeedsCleanStop { .. })));

    // sled truncates its log silently at a damaged record, so that it seems to end at the snapshot.
    let recorded = unpack(RELEASE, "sled.tar.gz");
    assert_refused(&recorded.path().join("killed"), "wal/db", "wal", |bytes| bytes[100] ^= 1);
}

#[test]
fn a_locked_directory_a_mixed_one_and_one_of_a_later_release_are_not_touched() {
    let recorded = unpack(RELEASE, "segments.tar.gz");
    let dir = &recorded.path().join("stopped");
    let (before, fence) = (contents(dir), fs::read(dir.join("wal.fence")).unwrap());
    let lock = fs::File::open(dir.join("LOCK")).unwrap();
    lock.lock().unwrap();
    let error = older::convert(dir, log_options()).unwrap_err().to_string();
    assert!(error.contains("is in use by process") && contents(dir) == before, "{error}");
    lock.unlock().unwrap();

    convert(dir).unwrap();
    fs::write(dir.join("wal.fence"), fence).unwrap();
    assert!(matches!(convert(dir), Err(ConversionError::Mixed { .. })));

    let later = unpack("71fa258f", "stopped.tar.gz");
    let dir = later.path().join("n1");
    assert!(dir.join("wal.mark").exists());
    older::convert(killed_after(0, &dir), log_options()).unwrap();
}
