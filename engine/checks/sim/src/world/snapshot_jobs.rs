//! Simulates the snapshot thread of a server: it passes one job after the other to the real
//! snapshot store, and reports the results to the replica.

use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Image;
use sluice_core::replica::CHUNK_LEN;
use sluice_core::replica::disk::SnapshotMeta;
use sluice_core::replica::peer::SnapshotChunk;
use sluice_storage::recovery::load_ledger;
use sluice_storage::snapshot::ReceiveProgress;

use super::World;
use super::event::ProcessInput;
use super::stores::SimSnapshotJob;
use crate::coverage::Path;

impl World {
    pub(super) fn enqueue_snapshot_job(&mut self, host_index: usize, job: SimSnapshotJob) {
        let Some(stores) = self.stores(host_index) else { return };
        stores.snapshot_jobs.push_back(job);
        if stores.snapshot_jobs.len() == 1 {
            self.schedule_snapshot_job(host_index);
        }
    }

    /// Handles the end of the first job, and starts the next one.
    pub(super) fn finish_snapshot_job(&mut self, host_index: usize) {
        self.run_snapshot_job(host_index);
        self.schedule_snapshot_job(host_index);
        self.run_replica(host_index);
    }

    /// Runs the first job. Returns `None` if the process has ended.
    pub(super) fn run_snapshot_job(&mut self, host_index: usize) -> Option<()> {
        match self.stores(host_index)?.snapshot_jobs.pop_front()? {
            SimSnapshotJob::Save(meta, image) => self.save_snapshot(host_index, &meta, *image),
            SimSnapshotJob::ReadChunk(request) => {
                let chunk = self.call_stores(host_index, |stores| {
                    stores.snapshots.read_chunk(request.index, request.offset, CHUNK_LEN).ok()
                })?;
                self.coverage.hit(if chunk.is_some() {
                    Path::ChunkSent
                } else {
                    Path::ChunkMissing
                });
                self.catch_panic(host_index, |process| {
                    process.replica.complete_chunk_read(request, chunk);
                })
            }
            SimSnapshotJob::WriteChunk(chunk) => self.write_snapshot_chunk(host_index, &chunk),
            SimSnapshotJob::PinReceived(index) => {
                self.call_stores(host_index, |stores| stores.snapshots.pin_received(index))
            }
            SimSnapshotJob::PromoteReceived(index) => self
                .call_stores_or_stop(host_index, |stores| stores.snapshots.promote_received(index)),
        }
    }

    fn schedule_snapshot_job(&mut self, host_index: usize) {
        let (min_us, max_us) =
            match self.stores(host_index).and_then(|stores| stores.snapshot_jobs.front()) {
                None => return,
                Some(SimSnapshotJob::Save(..)) => (1000, 200_000),
                Some(SimSnapshotJob::WriteChunk(_) | SimSnapshotJob::PromoteReceived(_)) => {
                    (50, 50_000)
                }
                Some(SimSnapshotJob::ReadChunk(_) | SimSnapshotJob::PinReceived(_)) => (50, 5000),
            };
        let host = &mut self.hosts[host_index];
        let delay_us =
            host.random.log_uniform(min_us, max_us) * host.disk_faults.slowdown_factor.clamp(1, 20);
        self.schedule_input(host_index, delay_us, ProcessInput::SnapshotJobDone);
    }

    fn save_snapshot(
        &mut self,
        host_index: usize,
        meta: &SnapshotMeta,
        image: Image,
    ) -> Option<()> {
        self.sync_events(host_index)?;
        match self.call_stores(host_index, |stores| {
            stores.snapshots.save(meta, image.sections(), |_| {})
        })? {
            Ok(_) => {
                self.coverage.hit(Path::SnapshotSaved);
                self.catch_panic(host_index, |process| process.replica.snapshot_saved())
            }
            Err(error) => {
                self.check_store_error(host_index, &error);
                self.catch_panic(host_index, |process| process.replica.snapshot_failed())
            }
        }
    }

    fn write_snapshot_chunk(&mut self, host_index: usize, chunk: &SnapshotChunk) -> Option<()> {
        let result = self.call_stores(host_index, |stores| stores.snapshots.receive(chunk))?;
        if let Err(error) = &result {
            self.check_store_error(host_index, error);
        }
        let hash_key = HashKey::new(self.plan.seed.into());
        self.catch_panic(host_index, |process| match result {
            Ok(ReceiveProgress::Partial(len)) => {
                process.replica.complete_chunk_write(chunk.file, len);
            }
            Ok(ReceiveProgress::Complete(file, snapshot)) => {
                let ledger = load_ledger(&snapshot, 0, hash_key).expect("peers send valid images");
                process.replica.complete_incoming(file, snapshot.meta, ledger);
            }
            Err(_) => process.replica.fail_chunk_write(chunk.file),
        })
    }
}
