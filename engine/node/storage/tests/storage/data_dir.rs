//! The data directory: only one process can use it, its identity never changes, and a creation that
//! was interrupted by a crash can be completed.

use std::fs;
use std::path::Path;

use sluice_protocol::ids::{ClusterId, NodeId};
use sluice_storage::data_dir::{DataDir, DataDirError, DataDirIdentity};
use sluice_storage::file_system::DiskPath;
use sluice_storage::wal::{SledStore, StoreError};
use sluice_testkit::sample_log::{close, entries, log_step, open};

const IDENTITY: DataDirIdentity = DataDirIdentity {
    cluster: ClusterId(0x0123_4567_89ab_cdef_0123_4567_89ab_cdef),
    node: NodeId(3),
    incarnation: 0xabcd,
};

/// The content of the file as documented in docs/internals/storage.md.
const GOLDEN: &str =
    "format=1\ncluster=0123456789abcdef0123456789abcdef\nnode=3\nincarnation=000000000000abcd\n";

fn create_data_dir(path: &Path) {
    let mut dir = DataDir::open(path).unwrap();
    SledStore::create(path).unwrap();
    dir.complete_creation(IDENTITY).unwrap();
}

#[test]
fn the_identity_is_written_once_and_read_at_each_start() {
    let temp = tempfile::tempdir().unwrap();
    let path = temp.path().join("a/b");
    {
        let mut dir = DataDir::open(&path).unwrap();
        assert_eq!(dir.identity(), None);
        SledStore::create(&path).unwrap();
        dir.complete_creation(IDENTITY).unwrap();
        assert_eq!(dir.identity(), Some(IDENTITY));
    }
    assert_eq!(DataDir::open(&path).unwrap().identity(), Some(IDENTITY));
    let expected = format!("{GOLDEN}crc={:08x}\n", crc32fast::hash(GOLDEN.as_bytes()));
    assert_eq!(fs::read_to_string(path.join("IDENTITY")).unwrap(), expected);
    assert!(DiskPath::from(&path).free_bytes().unwrap() > 0);
}

#[test]
fn each_opening_increments_the_boot_count() {
    let temp = tempfile::tempdir().unwrap();
    let (path, file) = (temp.path(), temp.path().join("BOOT"));
    assert_eq!(DataDir::open(path).unwrap().boot_count(), 1);
    assert_eq!(DataDir::open(path).unwrap().boot_count(), 2);
    create_data_dir(path);
    assert_eq!(DataDir::open(path).unwrap().boot_count(), 4);
    let body = "format=1\nboot=4\n";
    let content = format!("{body}crc={:08x}\n", crc32fast::hash(body.as_bytes()));
    assert_eq!(fs::read_to_string(&file).unwrap(), content);
    // A refused start is not counted.
    let handle = DataDir::open(path).unwrap();
    assert!(DataDir::open(path).is_err());
    drop(handle);
    assert_eq!(DataDir::open(path).unwrap().boot_count(), 6);
    // A crash before the new file is renamed leaves the old count.
    fs::write(path.join("BOOT.tmp"), b"form").unwrap();
    assert_eq!(DataDir::open(path).unwrap().boot_count(), 7);
    assert!(!path.join("BOOT.tmp").exists());
    for at in 0..content.len() {
        let mut bytes = content.clone().into_bytes();
        bytes[at] ^= 1;
        fs::write(&file, &bytes).unwrap();
        assert!(matches!(DataDir::open(path), Err(DataDirError::Damaged { .. })), "byte {at}");
        fs::write(&file, &content[..at]).unwrap();
        assert!(matches!(DataDir::open(path), Err(DataDirError::Damaged { .. })), "cut to {at}");
    }
    let newer = "format=2\nboot=many\n";
    fs::write(&file, format!("{newer}crc={:08x}\n", crc32fast::hash(newer.as_bytes()))).unwrap();
    assert!(matches!(DataDir::open(path), Err(DataDirError::NewerFormat { found: 2, .. })));
    // Without the file, the count starts again.
    fs::remove_file(&file).unwrap();
    assert_eq!(DataDir::open(path).unwrap().boot_count(), 1);
}

#[test]
fn a_directory_is_locked_until_its_handle_is_dropped() {
    let temp = tempfile::tempdir().unwrap();
    let handle = DataDir::open(temp.path()).unwrap();
    match DataDir::open(temp.path()) {
        Err(DataDirError::Locked { pid, .. }) => assert_eq!(pid, std::process::id().to_string()),
        other => panic!("{other:?}"),
    }
    drop(handle);
    DataDir::open(temp.path()).unwrap();
}

#[test]
fn any_damage_of_the_identity_file_is_noticed() {
    let temp = tempfile::tempdir().unwrap();
    create_data_dir(temp.path());
    let file = temp.path().join("IDENTITY");
    let content = fs::read(&file).unwrap();
    for at in 0..content.len() {
        for bit in 0..8 {
            let mut bytes = content.clone();
            bytes[at] ^= 1 << bit;
            fs::write(&file, &bytes).unwrap();
            let result = DataDir::open(temp.path());
            assert!(
                matches!(result, Err(DataDirError::Damaged { .. })),
                "byte {at} bit {bit}: {result:?}"
            );
        }
        fs::write(&file, &content[..at]).unwrap();
        assert!(
            matches!(DataDir::open(temp.path()), Err(DataDirError::Damaged { .. })),
            "cut to {at}"
        );
    }
}

#[test]
fn a_newer_format_is_reported_as_such() {
    let temp = tempfile::tempdir().unwrap();
    create_data_dir(temp.path());
    let body = "format=2\nshape=round\n";
    let text = format!("{body}crc={:08x}\n", crc32fast::hash(body.as_bytes()));
    fs::write(temp.path().join("IDENTITY"), text).unwrap();
    assert!(matches!(DataDir::open(temp.path()), Err(DataDirError::NewerFormat { found: 2, .. })));
}

#[test]
fn an_interrupted_creation_is_completed() {
    let temp = tempfile::tempdir().unwrap();
    let path = temp.path();
    // First only the lock exists, then also the log, then an identity file that was not renamed
    // yet.
    drop(DataDir::open(path).unwrap());
    assert_eq!(DataDir::open(path).unwrap().identity(), None);
    SledStore::create(path).unwrap();
    assert_eq!(DataDir::open(path).unwrap().identity(), None);
    fs::write(path.join("IDENTITY.tmp"), b"format").unwrap();
    create_data_dir(path);
    assert_eq!(DataDir::open(path).unwrap().identity(), Some(IDENTITY));
    assert!(!path.join("IDENTITY.tmp").exists());
}

#[test]
fn a_missing_identity_is_not_replaced() {
    let temp = tempfile::tempdir().unwrap();
    create_data_dir(temp.path());
    let (mut store, _) = open(temp.path()).unwrap();
    store.append(&log_step(entries(1, 1, 1, 10), 1, 0)).unwrap();
    close(store);
    fs::remove_file(temp.path().join("IDENTITY")).unwrap();
    assert!(matches!(DataDir::open(temp.path()), Err(DataDirError::Damaged { .. })));
}

#[test]
fn a_directory_with_other_files_is_not_changed() {
    let temp = tempfile::tempdir().unwrap();
    fs::write(temp.path().join("thesis.tex"), b"x").unwrap();
    match DataDir::open(temp.path()) {
        Err(DataDirError::NotADataDir { found, .. }) => assert_eq!(found, "thesis.tex"),
        other => panic!("{other:?}"),
    }
    assert_eq!(
        fs::read_dir(temp.path()).unwrap().count(),
        1,
        "no file is created, not even the lock"
    );
}

#[test]
fn a_complete_directory_opens_without_its_lock_file() {
    let temp = tempfile::tempdir().unwrap();
    create_data_dir(temp.path());
    // A node creates this directory after its identity.
    fs::create_dir(temp.path().join("events")).unwrap();
    fs::remove_file(temp.path().join("LOCK")).unwrap();
    let handle = DataDir::open(temp.path()).unwrap();
    assert_eq!(handle.identity(), Some(IDENTITY));
    assert!(matches!(DataDir::open(temp.path()), Err(DataDirError::Locked { .. })));
}

#[test]
fn an_identity_file_of_another_program_is_not_changed() {
    let temp = tempfile::tempdir().unwrap();
    fs::write(temp.path().join("IDENTITY"), b"x").unwrap();
    assert!(matches!(DataDir::open(temp.path()), Err(DataDirError::Damaged { .. })));
    assert_eq!(fs::read_dir(temp.path()).unwrap().count(), 1, "no file is created");
}

#[test]
fn a_missing_log_is_not_replaced() {
    let temp = tempfile::tempdir().unwrap();
    create_data_dir(temp.path());
    fs::remove_dir_all(temp.path().join("wal")).unwrap();
    fs::remove_file(temp.path().join("wal.mark")).unwrap();
    assert!(matches!(open(temp.path()), Err(StoreError::AcknowledgedDataLost { .. })));
    assert!(matches!(SledStore::create(temp.path()), Err(StoreError::AcknowledgedDataLost { .. })));
}
