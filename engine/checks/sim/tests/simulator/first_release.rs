//! Converts a recorded data directory of the first release (cfa2960) on the simulated disk, with a
//! loss of power or an I/O error at each operation.
//!
//! Deliberately not here: sled, which cannot use this disk, and the contents of the result. The
//! program `releases` of the engine tests both.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use sluice_core::hash_key::HashKey;
use sluice_core::replica::disk::HardState;
use sluice_sim::disk::{Countdown, DATA_DIR, SimFileSystem};
use sluice_storage::data_dir::DataDir;
use sluice_storage::events::EventRetention;
use sluice_storage::file_system::{DiskPath, OpenMode, PathKind};
use sluice_storage::files::{sync_path, sync_tree};
use sluice_storage::older::{self, ConversionError};
use sluice_storage::recovery::{RecoveryOptions, open_stores};
use sluice_storage::wal::{LogOptions, SegmentOptions};

/// The number of different losses of power at each operation.
const LOSSES: usize = 4;

/// The paths of all files below `dir`.
fn files_in(dir: &DiskPath) -> Vec<DiskPath> {
    let expand = |item: DiskPath| match item.kind().unwrap() {
        PathKind::Dir => files_in(&item),
        _ => vec![item],
    };
    dir.list().unwrap().into_iter().flat_map(expand).collect()
}

/// A disk with the directory of a stopped node.
fn recorded_disk() -> SimFileSystem {
    let archive = "../../tests/releases/data/cfa2960/segments.tar.gz";
    let temp = tempfile::tempdir().unwrap();
    let mut tar = Command::new("tar");
    tar.arg("-xzf").arg(Path::new(env!("CARGO_MANIFEST_DIR")).join(archive));
    // The second segment is still empty.
    tar.args(["--no-same-owner", "--exclude", "*2.segment", "-C"]).arg(temp.path());
    assert!(tar.status().unwrap().success());
    let (source, disk) = (temp.path().join("stopped"), SimFileSystem::new(1));
    let dir = disk.path(DATA_DIR);
    for file in files_in(&DiskPath::from(&source)) {
        let target = dir.join(file.as_path().strip_prefix(&source).unwrap());
        target.parent().create_dir().unwrap();
        target.open(OpenMode::Create).unwrap().write_all_at(&file.read().unwrap(), 0).unwrap();
    }
    sync_tree(&dir).and_then(|()| sync_path(&dir)).unwrap();
    disk
}

fn log_options() -> LogOptions {
    let segments = SegmentOptions { len_min: 128 << 10, len_max: 128 << 10, uses_thread: false };
    LogOptions { segments, ..LogOptions::default() }
}

fn convert(disk: &SimFileSystem) -> Result<(), ConversionError> {
    older::convert(disk.path(DATA_DIR), log_options())
}

/// Converts the directory and loses power. Returns the hard state and the digest that remain.
fn convert_and_recover(disk: &SimFileSystem) -> (HardState, u64) {
    convert(disk).unwrap();
    disk.lose_power();
    let options = RecoveryOptions {
        log: log_options(),
        retention: EventRetention { max_age: Duration::MAX, max_bytes: u64::MAX },
        records_expected: 0,
        hash_key: HashKey::new(1),
    };
    let data_dir = DataDir::open(disk.path(DATA_DIR)).unwrap();
    let state = open_stores(&data_dir, options).unwrap().recovered;
    (state.hard_state, state.ledger.digest())
}

#[test]
fn the_conversion_survives_a_loss_of_power_or_an_error_at_each_operation() {
    let old = recorded_disk();
    let mut old_files = files_in(&old.path(DATA_DIR));
    old_files.retain(|file| file.name() != "LOCK");
    let expected = convert_and_recover(&old.clone());
    let check = |disk: &SimFileSystem, step| {
        let dir = disk.path(DATA_DIR);
        // The first release starts if, and only if, this file exists.
        if dir.join("wal.fence").exists() {
            for file in &old_files {
                let found = dir.join(file.as_path()).read().unwrap();
                assert!(found == file.read().unwrap(), "{} at {step}", file.display());
            }
        }
        assert_eq!(convert_and_recover(disk), expected, "operation {step}");
    };
    for remaining in 0.. {
        let (crashed, failed) = (old.clone(), old.clone());
        let countdown = Some(Countdown { dir: "/", remaining });
        (crashed.faults().crash_at, failed.faults().error_at) = (countdown, countdown);
        if convert(&crashed).is_ok() {
            assert!(remaining > 50, "only {remaining} operations were interrupted");
            break;
        }
        for _ in 0..LOSSES {
            let disk = crashed.clone();
            disk.lose_power();
            check(&disk, remaining);
        }
        // An error while a spare segment is created does not stop the conversion.
        let _ = convert(&failed);
        assert_eq!(failed.failed_operations(), 1);
        check(&failed, remaining);
    }
}
