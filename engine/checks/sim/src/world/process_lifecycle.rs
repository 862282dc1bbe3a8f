//! The lifecycle of processes: they start, stop, crash, and resume after a pause.
//!
//! Deliberately not here: what a running process does (`process_inputs`).

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use sluice_checker::checkers::RecoveredDisk;
use sluice_core::replica::peer::{PeerIdentity, PeerRefusal};
use sluice_core::replica::{RecoveredState, StopReason, TICK_MS};
use sluice_storage::recovery::RecoveredStores;

use super::event::{ProcessInput, WorldEvent};
use super::host::DownReason;
use super::process::{ProcessConfig, SimProcess};
use super::{CLUSTER, World};
use crate::coverage::Path;
use crate::disk::Countdown;

/// The time limit for a clean stop, in microseconds.
const STOP_US_MAX: u64 = 10_000_000;

/// While there are faults, a crash is planned for one in `CRASH_IN_START_ONE_IN` starts.
const CRASH_IN_START_ONE_IN: u64 = 4;

impl World {
    /// Starts the process of a host, if this is allowed.
    pub(super) fn start(&mut self, host_index: usize) {
        let now_us = self.now_us();
        let plan_random = self.plan.random("life", host_index as u64);
        let host = &mut self.hosts[host_index];
        if host.process.is_some() || host.start_blocks > 0 || !host.can_run() {
            return;
        }
        host.process_number += 1;
        let mut random = plan_random.fork("process", host.process_number);
        let seed = random.next_u64();
        let Some((boot, stores)) = self.open_disk(host_index, seed) else { return };
        self.report_recovered_log(host_index, &stores.recovered);
        let host = &mut self.hosts[host_index];
        if !self.plan.disks_are_reliable {
            host.copies.push(host.disk.clone());
            if host.copies.len() > 3 {
                host.copies.remove(0);
            }
        }
        host.clock.start(now_us);
        let recovered = &stores.recovered;
        let last_event = recovered.ledger.sequence();
        if stores.snapshots.indexes().last() != Some(&recovered.snapshot.index) {
            self.coverage.hit(Path::OlderSnapshot);
        }
        let identity = PeerIdentity {
            cluster: CLUSTER,
            node: host.node,
            incarnation: host.disk.identity.incarnation,
            boot,
            nonce: random.next_u64(),
        };
        let config = ProcessConfig {
            identity,
            seed,
            stripes: self.plan.stripes,
            snapshot_every_bytes: self.plan.snapshot_every_bytes,
            outage_rules: self.plan.outage_rules,
            now_us,
        };
        let has_lost_data = host.disk.has_lost_synced_data;
        match catch_unwind(AssertUnwindSafe(|| SimProcess::start(&config, stores))) {
            Ok(Ok(process)) => self.handle_started(host_index, process, identity.boot, last_event),
            Ok(Err(error)) => {
                self.handle_failed_start(
                    host_index,
                    has_lost_data,
                    &format!("rejects the recovered data: {error}"),
                );
            }
            Err(_) => {
                self.handle_failed_start(
                    host_index,
                    has_lost_data,
                    &format!("panicked during its start: {}", crate::panics::last_panic()),
                );
            }
        }
    }

    /// Opens the stores of a host. The process may crash while it does this. Returns the boot count
    /// and the stores, or `None` if the process does not start.
    fn open_disk(&mut self, host_index: usize, seed: u64) -> Option<(u64, RecoveredStores)> {
        self.store_clock_us.store(self.now_us(), Ordering::Relaxed);
        let has_faults = !self.is_healed && self.steps.iter().any(|step| step.at_us != u64::MAX);
        let host = &mut self.hosts[host_index];
        host.failed_operations_at_start = host.disk.files.failed_operations();
        if has_faults && host.random.chance(1, CRASH_IN_START_ONE_IN) {
            let remaining = host.random.log_uniform(1, 200);
            host.disk.files.faults().crash_at = Some(Countdown { dir: "/", remaining });
        }
        let open = || host.disk.open(seed, Arc::clone(&self.store_clock_us));
        let Ok(result) = catch_unwind(AssertUnwindSafe(open)) else {
            self.fail("panic", format!("a store panicked: {}", crate::panics::last_panic()));
            return None;
        };
        if host.disk.files.has_crashed() || (result.is_err() && host.has_had_disk_error()) {
            self.coverage.hit(Path::StartInterrupted);
            self.release_disk(host_index);
            self.restart_soon(host_index);
            return None;
        }
        match result {
            Ok((boot, _)) if boot <= host.disk.boot_count && !host.disk.has_lost_synced_data => {
                self.handle_disk_rejection(
                    host_index,
                    "the data directory or its boot count is lost",
                );
            }
            Ok((boot, stores)) => {
                host.disk.boot_count = boot;
                return Some((boot, stores));
            }
            Err(error) => self.handle_disk_rejection(host_index, &error.to_string()),
        }
        None
    }

    /// Reports the recovered log to the checkers. The previous process may have stored a log step
    /// and crashed before the step was reported. This function reports that step first. Otherwise
    /// the checkers would count the entries that the step has replaced as lost.
    fn report_recovered_log(&mut self, host_index: usize, recovered: &RecoveredState) {
        let checker_id = self.hosts[host_index].checker_id;
        let stored_step = self.hosts[host_index].interrupted_step.take().filter(|step| {
            step.entries.last().is_some_and(|last| recovered.entries.last() == Some(last))
                || step.reset.is_some_and(|(index, _)| index == recovered.log_reset_index)
        });
        if let Some(step) = stored_step {
            let result = self.checkers.on_log_synced(checker_id, &step);
            self.record_check(result);
        }
        let snapshot = (recovered.snapshot.index, recovered.snapshot.term);
        let disk =
            RecoveredDisk { hard_state: recovered.hard_state, snapshot, log: &recovered.entries };
        self.checkers.on_disk_recovered(checker_id, &disk);
    }

    /// Prepares the disk for the next process after a process has ended, and simulates a power loss
    /// in two of three cases. Without a power loss, the next process finds the unsynced data in the
    /// page cache. A later power loss can still remove this data.
    fn release_disk(&mut self, host_index: usize) {
        let host = &mut self.hosts[host_index];
        host.disk.files.end_process();
        if host.random.chance(2, 3) && host.disk.files.lose_power() {
            self.coverage.hit(Path::UnsyncedWritesLost);
        }
    }

    fn handle_started(
        &mut self,
        host_index: usize,
        process: SimProcess,
        boot: u64,
        last_event: u64,
    ) {
        let host = &mut self.hosts[host_index];
        let (node, checker_id, now_us) = (host.node, host.checker_id, self.schedule.now_us());
        let index = process.replica.ledger().index();
        self.trace.event(now_us, crate::trace::PROCESS_STARTED, host_index as u64);
        self.trace.add_line(now_us, || {
            format!("node {node} starts from index {index}, with boot count {boot}")
        });
        self.checkers.on_node_started(checker_id);
        let result =
            self.checkers.on_snapshot_installed(checker_id, index, process.replica.ledger());
        host.process = Some(process);
        self.record_check(result);
        self.report_event_files(host_index, last_event);
        let delay_us = self.hosts[host_index].random.below(TICK_MS * 1000);
        self.schedule_input(host_index, delay_us, ProcessInput::Tick);
        self.schedule_run(host_index);
    }

    fn handle_disk_rejection(&mut self, host_index: usize, rejection: &str) {
        let now_us = self.now_us();
        let host = &mut self.hosts[host_index];
        let (node, has_lost_data) = (host.node, host.disk.has_lost_synced_data);
        host.down = DownReason::DiskRejected;
        self.checkers.on_node_stopped(host.checker_id);
        self.coverage.hit(Path::DiskRefused);
        self.trace.add_line(now_us, || format!("node {node} does not start: {rejection}"));
        if !has_lost_data {
            self.fail("disk", format!("node {node}: an undamaged disk was rejected: {rejection}"));
        }
    }

    fn handle_failed_start(&mut self, host_index: usize, has_lost_data: bool, description: &str) {
        let now_us = self.now_us();
        let host = &mut self.hosts[host_index];
        let node = host.node;
        host.down = DownReason::Unusable;
        self.trace.add_line(now_us, || format!("node {node} {description}"));
        if !has_lost_data && self.plan.disks_are_reliable {
            self.fail("start", format!("node {node} {description}"));
        }
    }

    /// Calls a method of a process. If the core panics, the process ends. The run fails, unless its
    /// disks are unreliable.
    pub(super) fn catch_panic<T>(
        &mut self,
        host_index: usize,
        action: impl FnOnce(&mut SimProcess) -> T,
    ) -> Option<T> {
        let process = self.hosts[host_index].process.as_mut()?;
        if let Ok(result) = catch_unwind(AssertUnwindSafe(|| action(process))) {
            return Some(result);
        }
        let (node, message) = (self.hosts[host_index].node, crate::panics::last_panic());
        if self.plan.disks_are_reliable {
            self.fail("panic", format!("node {node}: {message}"));
        }
        self.kill(host_index);
        self.hosts[host_index].down = DownReason::Unusable;
        None
    }

    /// Handles a process that stops itself. The run fails, unless a fault or a removal explains the
    /// stop.
    pub(super) fn handle_self_stop(&mut self, host_index: usize, reason: StopReason) {
        let now_us = self.now_us();
        self.kill(host_index);
        let host = &mut self.hosts[host_index];
        let (node, peers_may_refuse_node) =
            (host.node, host.peers_may_refuse_node || host.disk.has_lost_synced_data);
        host.down = DownReason::StoppedItself(reason);
        self.trace.add_line(now_us, || format!("node {node} stops itself: {reason}"));
        let was_removed = self.newest_membership.1.removed.contains(&node)
            || !self.newest_membership.1.contains(node);
        let (path, is_expected) = match reason {
            StopReason::RefusedByPeer { refusal, .. } => match refusal {
                PeerRefusal::OtherCluster => (Path::RefusedOtherCluster, false),
                PeerRefusal::Removed => (Path::StoppedAfterRemoval, was_removed),
                PeerRefusal::OtherIncarnation => (Path::RefusedIncarnation, peers_may_refuse_node),
                PeerRefusal::Superseded => (Path::RefusedSuperseded, peers_may_refuse_node),
                PeerRefusal::LostState => (Path::RefusedLostState, peers_may_refuse_node),
            },
            StopReason::ClusterLostEntries => (Path::Contradicted, false),
            StopReason::Removed => (Path::StoppedAfterRemoval, was_removed),
            StopReason::DiskFailed => (Path::StoppedAfterDiskFailure, true),
        };
        self.coverage.hit(path);
        if !is_expected && self.plan.disks_are_reliable {
            self.fail(
                "quarantine",
                format!("node {node} has lost no data, but stops itself: {reason}"),
            );
        }
        if reason.may_start_again() {
            let delay_us = self.hosts[host_index].random.between(500_000, 5_000_000);
            self.schedule.after(delay_us, WorldEvent::Start { host: host_index });
        }
    }

    /// Ends a process at once. The disk may lose unsynced data.
    pub(super) fn kill(&mut self, host_index: usize) {
        let now_us = self.now_us();
        let host = &mut self.hosts[host_index];
        let Some(process) = host.process.take() else { return };
        host.interrupted_step = process.stores.writing.map(|(_, step)| step);
        host.process_number += 1;
        host.down = DownReason::Stopped;
        host.backlog.clear();
        let (node, checker_id) = (host.node, host.checker_id);
        self.release_disk(host_index);
        self.trace.event(now_us, crate::trace::PROCESS_ENDED, host_index as u64);
        self.trace.add_line(now_us, || format!("node {node} is down"));
        self.checkers.on_node_stopped(checker_id);
    }

    /// Starts a clean stop of a process.
    pub(super) fn stop(&mut self, host_index: usize) {
        let now_us = self.now_us();
        self.catch_panic(host_index, |process| {
            if process.stopping_since_us.is_none() {
                process.stopping_since_us = Some(now_us);
                process.replica.begin_shutdown();
                process.replica.request_snapshot();
            }
        });
        self.schedule_run(host_index);
    }

    /// Ends the process if a clean stop was requested, and the process has completed its work or
    /// has exceeded the time limit.
    pub(super) fn stop_if_done(&mut self, host_index: usize) {
        let now_us = self.now_us();
        let host = &mut self.hosts[host_index];
        let Some(process) = &host.process else { return };
        let Some(since_us) = process.stopping_since_us else { return };
        let is_idle = process.has_nothing_in_flight()
            && process.stores.writing.is_none()
            && process.stores.waiting.is_empty();
        if is_idle {
            self.call_stores_or_stop(host_index, |stores| stores.log.flush_sync_mark());
            self.sync_events(host_index);
        }
        if is_idle || now_us > since_us + STOP_US_MAX {
            self.kill(host_index);
        }
    }

    /// Resumes a suspended process. All inputs that arrived during the pause are delivered at once.
    pub(super) fn resume(&mut self, host_index: usize) {
        let now_us = self.now_us();
        let host = &mut self.hosts[host_index];
        let backlog = std::mem::take(&mut host.backlog);
        if let Some(process) = &mut host.process {
            process.resumed_us = now_us;
            // Work that was scheduled for a time during the pause is done now.
            process.run_at_us = process.run_at_us.map(|at_us| at_us.max(now_us));
            process.check_at_us = process.check_at_us.map(|at_us| at_us.max(now_us));
        }
        for event in backlog {
            self.schedule.at(now_us, event);
        }
    }
}
