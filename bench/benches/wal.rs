//! Measures how long it takes to append one entry to the log, including the `fdatasync`. The log is
//! in the temporary directory. Set `TMPDIR` to measure another disk.
//!
//! The benchmark deletes old entries from the log, as a node does after a snapshot, so that the
//! disk does not fill up. Deliberately not here: writing several log steps at once, as the log
//! thread does under load.

use std::time::Duration;

use bytes::Bytes;
use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use sluice_core::replica::disk::{EntryKind, HardState, LogEntry, LogStep};
use sluice_storage::wal::{Backend, LogOptions};

/// Sizes of the measured entries in bytes. The first is about the size of an entry with one
/// reservation. The second is half of the maximum size of an entry.
const ENTRY_BYTES: [usize; 2] = [128, 32 * 1024];

/// Number of entries that stay in the log when older ones are deleted.
const ENTRIES_KEPT: u64 = 64;

const TERM: u64 = 1;

fn wal(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("wal");
    group
        .sample_size(10)
        .warm_up_time(Duration::from_millis(500))
        .measurement_time(Duration::from_secs(3));
    for (backend, len) in
        Backend::ALL.into_iter().flat_map(|backend| ENTRY_BYTES.map(|len| (backend, len)))
    {
        let folder = tempfile::tempdir().expect("a temporary directory can be created");
        backend.create(folder.path()).expect("a log can be created");
        let (mut store, _) =
            Backend::open(folder.path(), LogOptions::default()).expect("a new log opens");
        // The bytes have no repeated pattern, like real ids, so that a backend cannot compress
        // them.
        let data: Vec<u8> =
            (0..len as u64).map(|n| (n.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 56) as u8).collect();
        let data = Bytes::from(data);
        let mut index = 0;
        group.throughput(Throughput::Bytes(len as u64));
        group.bench_function(
            BenchmarkId::new(format!("{backend}, append and sync"), len),
            |bench| {
                bench.iter(|| {
                    index += 1;
                    let entry =
                        LogEntry { index, term: TERM, kind: EntryKind::Normal, data: data.clone() };
                    let step = LogStep {
                        hard_state: Some(HardState { term: TERM, vote: 1, commit: index - 1 }),
                        entries: vec![entry],
                        compact_to: index.saturating_sub(ENTRIES_KEPT),
                        reset: None,
                    };
                    store.append(&step).expect("the log can be written")
                });
            },
        );
        store.close().expect("the log can be closed");
    }
    group.finish();
}

criterion_group!(benches, wal);
criterion_main!(benches);
