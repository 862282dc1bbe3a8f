//! Calls the real stores of a simulated process.
//!
//! A store does its work in one call, at the virtual time at which this work ends. If the process
//! crashes earlier, the store does a random part of the work at the time of the crash.
//!
//! Deliberately not here: the work itself (`log_writes`, `snapshot_jobs`, `events`).

use std::fmt::Display;
use std::sync::atomic::Ordering;

use sluice_core::replica::StopReason;

use super::World;
use super::event::WorldEvent;
use super::stores::SimStores;
use crate::coverage::Path;
use crate::disk::Countdown;

impl World {
    /// Returns the stores of a host, if its process is running.
    pub(super) fn stores(&mut self, host_index: usize) -> Option<&mut SimStores> {
        self.hosts[host_index].process.as_mut().map(|process| &mut process.stores)
    }

    /// Calls the stores of a process. Returns `None` if the process has crashed during the call.
    pub(super) fn call_stores<T>(
        &mut self,
        host_index: usize,
        call: impl FnOnce(&mut SimStores) -> T,
    ) -> Option<T> {
        self.store_clock_us.store(self.now_us(), Ordering::Relaxed);
        let result = self.catch_panic(host_index, |process| call(&mut process.stores));
        if !self.hosts[host_index].disk.files.has_crashed() {
            return result;
        }
        self.coverage.hit(Path::CrashInStore);
        self.kill(host_index);
        self.restart_soon(host_index);
        None
    }

    /// Like [`Self::call_stores`], for a call whose failure ends the process.
    pub(super) fn call_stores_or_stop<T, E: Display>(
        &mut self,
        host_index: usize,
        call: impl FnOnce(&mut SimStores) -> Result<T, E>,
    ) -> Option<T> {
        let result = self.call_stores(host_index, call)?;
        if let Err(error) = &result {
            self.check_store_error(host_index, error);
            self.handle_self_stop(host_index, StopReason::DiskFailed);
        }
        result.ok()
    }

    /// Fails the run if a store reports an error although no operation of this process has failed.
    pub(super) fn check_store_error(&mut self, host_index: usize, error: &dyn Display) {
        let (now_us, host) = (self.now_us(), &self.hosts[host_index]);
        let what = format!("node {}: {error}", host.node);
        self.trace.add_line(now_us, || what.clone());
        if !host.has_had_disk_error() && self.plan.disks_are_reliable {
            self.fail("disk", what);
        }
    }

    /// Crashes a process in the middle of one of its writes, if it has any in progress.
    pub(super) fn crash(&mut self, host_index: usize) {
        let host = &mut self.hosts[host_index];
        let Some(process) = &host.process else { return };
        let remaining = host.random.log_uniform(1, 8);
        host.disk.files.faults().crash_at = Some(Countdown { dir: "/", remaining });
        if process.stores.writing.is_some() {
            self.append_log_step(host_index);
        } else if process.stores.snapshot_jobs.is_empty() {
            self.write_events(host_index);
        } else {
            self.run_snapshot_job(host_index);
        }
        self.kill(host_index);
    }

    /// Starts a process again after a random delay, as a service manager would.
    pub(super) fn restart_soon(&mut self, host_index: usize) {
        let delay_us = self.hosts[host_index].random.log_uniform(10_000, 1_000_000);
        self.schedule.after(delay_us, WorldEvent::Start { host: host_index });
    }
}
