//! Simulates the log thread of a server: it merges log steps, appends them to the real log store,
//! and reports them to the replica.

use sluice_storage::wal::{AppendResult, SYNC_MARK_LAG_MAX, StoreError, merge_steps};

use super::World;
use super::event::ProcessInput;
use super::stores::SimSnapshotJob;
use crate::coverage::Path;

impl World {
    /// Passes the next log step to the disk, unless the disk is still writing. If the log is idle,
    /// writes the sync mark when it is due.
    pub(super) fn write_next(&mut self, host_index: usize) {
        let now_us = self.now_us();
        let Some(stores) = self.stores(host_index).filter(|stores| stores.writing.is_none()) else {
            return;
        };
        let Some((first, step)) = stores.waiting.pop_front() else {
            if stores.sync_mark_due_us.take_if(|due_us| *due_us <= now_us).is_some() {
                self.call_stores_or_stop(host_index, |stores| stores.log.flush_sync_mark());
            }
            return;
        };
        let (last, step, next) = merge_steps(first, step, || stores.waiting.pop_front());
        if let Some(next) = next {
            stores.waiting.push_front(next);
        }
        let bytes = step.entries.iter().map(|entry| entry.data.len()).sum();
        stores.writing = Some((last, step));
        if last > first {
            self.coverage.hit(Path::LogStepsMerged);
        }
        let delay_us = self.hosts[host_index].write_us(now_us, bytes);
        self.schedule_input(host_index, delay_us, ProcessInput::LogWritten);
    }

    /// Appends the current log step to the store. Returns `None` if the process has crashed.
    pub(super) fn append_log_step(
        &mut self,
        host_index: usize,
    ) -> Option<Result<AppendResult, StoreError>> {
        self.call_stores(host_index, |stores| {
            let (_, step) = stores.writing.as_ref().expect("a log step is in progress");
            stores.log.append(step)
        })
    }

    /// Handles the end of a log write: the store has synced the step or has failed.
    pub(super) fn finish_log_write(&mut self, host_index: usize) {
        let now_us = self.now_us();
        let stalled_until_us = self.hosts[host_index].disk_faults.stalled_until_us;
        if now_us < stalled_until_us {
            return self.schedule_input(
                host_index,
                stalled_until_us - now_us,
                ProcessInput::LogWritten,
            );
        }
        match self.append_log_step(host_index) {
            None => return,
            Some(Ok(result)) => self.report_persisted(host_index, result.last_index),
            Some(Err(error)) => {
                self.check_store_error(host_index, &error);
                self.catch_panic(host_index, |process| process.replica.report_disk_failure());
            }
        }
        self.run_replica(host_index);
    }

    fn report_persisted(&mut self, host_index: usize, last_index: u64) {
        let now_us = self.now_us();
        let host = &mut self.hosts[host_index];
        let Some(process) = &mut host.process else { return };
        let stores = &mut process.stores;
        let Some((step_number, step)) = stores.writing.take() else { return };
        stores.synced = (step.hard_state.unwrap_or(stores.synced.0), last_index);
        stores.sync_mark_due_us = Some(now_us + SYNC_MARK_LAG_MAX.as_micros() as u64);
        process.published.set_write_level(host.disk_faults.write_level());
        let result = self.checkers.on_log_synced(host.checker_id, &step);
        self.record_check(result);
        if let Some((index, _)) = step.reset {
            self.enqueue_snapshot_job(host_index, SimSnapshotJob::PromoteReceived(index));
        }
        self.catch_panic(host_index, |process| process.replica.persisted(step_number));
    }
}
