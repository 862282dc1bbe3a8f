//! Tests the simulated file system: without faults it behaves like the real one, and a power loss
//! can have each effect that the stores must expect, but no other.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::sync::Arc;

use proptest::prelude::*;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::replica::disk::Membership;
use sluice_protocol::{ClusterId, NodeId};
use sluice_sim::disk::{Countdown, SimDisk, SimFileSystem};
use sluice_storage::data_dir::DataDirIdentity;
use sluice_storage::file_system::{DiskPath, FileHandle, OpenMode, SyncScope};
use sluice_storage::files::sync_dir;

const SECTOR: usize = 512;

/// Creates a file system with the durable file `/a`, which has two sectors of ones.
fn with_file(seed: u64) -> (SimFileSystem, FileHandle) {
    let files = SimFileSystem::new(seed);
    let file = files.path("/a").open(OpenMode::Create).unwrap();
    file.write_durably_at(&[1; 2 * SECTOR], 0).unwrap();
    sync_dir(&files.path("/")).unwrap();
    (files, file)
}

/// Returns all contents that `/a` has after a change and a power loss, with many seeds.
fn outcomes(change: impl Fn(&SimFileSystem, &FileHandle) -> io::Result<()>) -> BTreeSet<Vec<u8>> {
    let outcome = |seed| {
        let (files, file) = with_file(seed);
        change(&files, &file).unwrap();
        files.lose_power();
        files.path("/a").read().unwrap()
    };
    (0..200).map(outcome).collect()
}

fn sectors(values: [u8; 2]) -> Vec<u8> {
    values.map(|value| [value; SECTOR]).concat()
}

#[test]
fn only_a_sync_prevents_a_torn_write() {
    let torn = BTreeSet::from([[1, 1], [1, 2], [2, 1], [2, 2]].map(sectors));
    let new = sectors([2, 2]);
    assert_eq!(outcomes(|_, file| file.write_all_at(&new, 0)), torn);
    assert_eq!(outcomes(|_, file| file.write_durably_at(&new, 0)), [new.clone()].into());
    let with_ignored_sync = outcomes(|files, file| {
        files.faults().ignores_syncs = true;
        file.write_durably_at(&new, 0)
    });
    assert_eq!(with_ignored_sync, torn);
    // The write succeeds and its sync fails. A second sync does not restore the lost bytes.
    let with_repeated_sync = outcomes(|files, file| {
        files.faults().error_at = Some(Countdown { dir: "/", remaining: 1 });
        file.write_durably_at(&new, 0).unwrap_err();
        file.sync(SyncScope::Data)
    });
    assert_eq!(with_repeated_sync, torn);
}

#[test]
fn an_unsynced_append_can_be_lost_or_cut_short_or_contain_zeros_or_garbage() {
    let outcomes = outcomes(|_, file| file.write_all_at(&[2; 2], 2 * SECTOR as u64));
    let ends: Vec<&[u8]> =
        outcomes.iter().map(|bytes| bytes.strip_prefix(&[1; 2 * SECTOR]).unwrap()).collect();
    for expected in [&[][..], &[2], &[2, 2], &[0, 0]] {
        assert!(ends.contains(&expected), "{expected:?}");
    }
    assert!(ends.iter().any(|end| end.first() > Some(&2)));
}

#[test]
fn a_rename_is_atomic_and_needs_a_sync_of_the_directory() {
    let replace = |files: &SimFileSystem| {
        files.path("/b").open(OpenMode::Create)?.write_durably_at(&[2], 0)?;
        files.path("/b").rename_to(&files.path("/a"))
    };
    assert_eq!(outcomes(|files, _| replace(files)), [sectors([1, 1]), vec![2]].into());
    let synced = outcomes(|files, _| replace(files).and_then(|()| sync_dir(&files.path("/"))));
    assert_eq!(synced, [vec![2]].into());
}

#[test]
fn operations_after_a_crash_fail_and_earlier_writes_stay_in_the_page_cache() {
    let (files, file) = with_file(1);
    files.faults().crash_at = Some(Countdown { dir: "/", remaining: 1 });
    file.write_all_at(&[2; SECTOR], 0).unwrap();
    file.write_all_at(&[3; SECTOR], 0).unwrap_err();
    files.path("/a").remove_file().unwrap_err();
    assert!(files.has_crashed());
    files.end_process();
    assert_eq!(files.path("/a").read().unwrap(), sectors([2, 1]));
}

#[test]
fn a_full_disk_allows_overwrites_but_no_new_blocks() {
    let (files, file) = with_file(1);
    files.faults().is_full = true;
    file.write_durably_at(&[2; SECTOR], 0).unwrap();
    assert_eq!(file.write_all_at(&[2; 5000], 0).unwrap_err().kind(), ErrorKind::StorageFull);
    // The write has filled the one block that the file already had.
    assert_eq!(file.size().unwrap(), 4096);
}

#[test]
fn a_data_directory_is_durable_after_a_crash_at_any_operation_of_its_creation() {
    for remaining in 0.. {
        // The incarnation is also the seed that determines which unsynced data is lost.
        for incarnation in 0..16 {
            let identity = DataDirIdentity { cluster: ClusterId(1), node: NodeId(1), incarnation };
            let disk = SimDisk::new(identity, Membership::default(), LedgerSettings::default());
            let start = || disk.open(0, Arc::default()).map(|(boot_count, _)| boot_count);
            disk.files.faults().crash_at = Some(Countdown { dir: "/", remaining });
            if start().is_ok() && !disk.files.has_crashed() {
                assert!(remaining > 40, "a creation has many operations");
                return;
            }
            disk.files.end_process();
            if incarnation % 2 == 0 {
                disk.files.lose_power();
            }
            let boot_count = start().unwrap();
            disk.files.lose_power();
            assert_eq!(start().unwrap(), boot_count + 1, "crash before operation {remaining}");
        }
    }
}

/// An operation on a file.
#[derive(Clone, Debug)]
enum FileAction {
    Write(OpenMode, u64, Vec<u8>),
    SetSize(u64),
    RenameTo(&'static str),
    Remove,
}

fn named_action() -> impl Strategy<Value = (&'static str, FileAction)> {
    let name = || prop::sample::select(&["a", "b", "c"]);
    let mode = prop::sample::select(&[OpenMode::Write, OpenMode::Create, OpenMode::Truncate]);
    let write = (mode, 0..2000_u64, prop::collection::vec(any::<u8>(), 1..20));
    let action = prop_oneof![
        3 => write.prop_map(|(mode, offset, bytes)| FileAction::Write(mode, offset, bytes)),
        1 => (0..2000_u64).prop_map(FileAction::SetSize),
        1 => name().prop_map(FileAction::RenameTo),
        1 => Just(FileAction::Remove),
    ];
    (name(), action)
}

fn apply(path: &DiskPath, action: &FileAction) -> io::Result<()> {
    match action {
        FileAction::Write(mode, offset, bytes) => path.open(*mode)?.write_all_at(bytes, *offset),
        FileAction::SetSize(size) => path.open(OpenMode::Write)?.set_size(*size),
        FileAction::RenameTo(name) => path.rename_to(&path.parent().join(name)),
        FileAction::Remove => path.remove_file(),
    }
}

fn contents(dir: &DiskPath) -> BTreeSet<(String, Vec<u8>)> {
    dir.list().unwrap().iter().map(|path| (path.name().to_owned(), path.read().unwrap())).collect()
}

proptest! {
    #[test]
    fn synced_files_equal_real_files(actions in prop::collection::vec(named_action(), 1..30)) {
        let (temp, files) = (tempfile::tempdir().unwrap(), SimFileSystem::new(1));
        let (real, simulated) = (DiskPath::from(temp.path()), files.path("/"));
        for batch in actions.chunks(5) {
            for (name, action) in batch {
                let result = |dir: &DiskPath| apply(&dir.join(name), action).map_err(|e| e.kind());
                prop_assert_eq!(result(&real), result(&simulated));
            }
            sluice_storage::files::sync_tree(&simulated).unwrap();
            files.lose_power();
            prop_assert_eq!(contents(&real), contents(&simulated));
        }
    }
}
