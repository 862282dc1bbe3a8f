//! Tests that a node starts only with files that belong together.
//!
//! Deliberately not here: single damaged files, see the tests in `storage`.

use std::path::Path;

use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::effect::DiscardEffects;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::replica::disk::{HardState, LogStep, Membership, SnapshotMeta};
use sluice_core::replica::peer::SnapshotChunk;
use sluice_server::config::{Config, ConfigArgs};
use sluice_server::node::Node;
use sluice_storage::data_dir::DataDir;
use sluice_storage::snapshot::{ReceiveProgress, SnapshotStore};
use sluice_storage::wal::{Backend, LogOptions};
use sluice_testkit::copy_dir;

fn config(data: &Path, backend: Backend) -> Config {
    let args = ConfigArgs::default()
        .with("node.data", data.display())
        .with("node.listen", "127.0.0.1:0")
        .with("ops.listen", "127.0.0.1:0")
        .with("log.backend", backend.name())
        .with("log.disk_free_min", "0");
    Config::load(&args).unwrap()
}

fn single_voter() -> Membership {
    Membership { voters: vec![1], ..Membership::default() }
}

/// If the node accepted this snapshot, it would apply later entries to a ledger that has not
/// applied the earlier ones.
#[test]
fn a_snapshot_whose_index_differs_from_its_ledger_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let config = config(&data, Backend::DEFAULT);
    let node = Node::start(&config).unwrap();
    assert!(node.health().wait_until_up());
    node.stop();

    // The index of the last snapshot depends on how many entries the node had time to apply.
    let files = std::fs::read_dir(data.join("snapshots")).unwrap();
    let newest = files.map(|file| file.unwrap().path()).max().unwrap();
    let digits = newest.file_stem().unwrap().to_str().unwrap().strip_prefix("snapshot-").unwrap();
    let index = u64::from_str_radix(digits, 16).unwrap();
    std::fs::remove_file(&newest).unwrap();
    let cluster = DataDir::open(&data).unwrap().identity().unwrap().cluster;
    let meta = SnapshotMeta { index, term: 1, membership: single_voter() };
    let empty = Ledger::new(LedgerSettings::default(), HashKey::new(0)).freeze();
    SnapshotStore::open(&data, cluster).unwrap().save(&meta, empty.sections(), |_| {}).unwrap();

    let error = Node::start(&config).err().unwrap().to_string();
    assert!(
        error.contains("the index of the file differs from the index of its ledger"),
        "{error}"
    );
}

/// A follower has received a snapshot and has deleted its whole log (a *reset*). It is killed while
/// the snapshot file still has its temporary name `received-…`. The next start must continue from
/// this snapshot. If the file is missing, the node must not start, and the error must tell the
/// operator what to do.
#[test]
fn a_log_that_was_reset_continues_after_the_received_snapshot() {
    for backend in Backend::ALL {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().join("data");
        let config = config(&data, backend);
        Node::start(&config).unwrap().stop();
        let cluster = DataDir::open(&data).unwrap().identity().unwrap().cluster;

        let mut ledger = Ledger::new(LedgerSettings::default(), HashKey::new(0));
        ledger.apply(500, 7, &[], &mut DiscardEffects).unwrap();
        let meta = SnapshotMeta { index: 500, term: 7, membership: single_voter() };
        let other = tempfile::tempdir().unwrap();
        let mut sender = SnapshotStore::open(other.path(), cluster).unwrap();
        sender.save(&meta, ledger.freeze().sections(), |_| {}).unwrap();
        let (image, meta, bytes) = sender.read_chunk(500, 0, 1 << 20).unwrap();
        let mut receiver = SnapshotStore::open(&data, cluster).unwrap();
        let progress =
            receiver.receive(&SnapshotChunk { file: image, meta, offset: 0, bytes }).unwrap();
        assert!(matches!(progress, ReceiveProgress::Complete(..)));
        let (mut log, recovered) = Backend::open(&data, LogOptions::default()).unwrap();
        assert!(recovered.hard_state.term < 7 && recovered.hard_state.commit < 500);
        let hard_state = Some(HardState { term: 7, vote: 0, commit: 500 });
        log.append(&LogStep {
            hard_state,
            reset: Some((500, 7)),
            compact_to: 500,
            ..LogStep::default()
        })
        .unwrap();
        log.close().unwrap();

        // A copy of the directory without the received file.
        let incomplete = dir.path().join("lost");
        copy_dir(&data, &incomplete);
        let received =
            std::fs::read_dir(incomplete.join("snapshots")).unwrap().map(|item| item.unwrap());
        let received =
            received.filter(|item| item.file_name().to_str().unwrap().starts_with("received-"));
        received.for_each(|item| std::fs::remove_file(item.path()).unwrap());
        let error = Node::start(&self::config(&incomplete, backend)).err().unwrap().to_string();
        assert!(
            error.contains("the log continues after entry 500") && error.contains("restore"),
            "{error}"
        );

        // With the file, the node starts from the snapshot and writes new entries after index 500.
        // The second and third start check that it can also restart from this state.
        for _ in 0..3 {
            Node::start(&config).unwrap().stop();
        }
        let (log, recovered) = Backend::open(&data, LogOptions::default()).unwrap();
        assert_eq!(recovered.reset_index, 500);
        assert!(recovered.first_index > 500 && !recovered.entries.is_empty(), "{recovered:?}");
        log.close().unwrap();
        let indexes = SnapshotStore::open(&data, cluster).unwrap().indexes().to_vec();
        assert!(!indexes.is_empty() && indexes[0] >= 500, "{indexes:?}");
        assert_eq!(DataDir::open(&data).unwrap().boot_count(), 6);
    }
}
