//! Passes inputs to the running processes, and executes the actions that result: messages, replies,
//! and writes to the disk.
//!
//! Deliberately not here: how processes start and end (`process_lifecycle`).

use sluice_core::replica::{ReplicaActions, TICK_MS};

use super::World;
use super::event::ProcessInput;
use super::stores::SimSnapshotJob;

/// The number of ticks between two checks of the free disk space and of missing events.
const DISK_CHECK_TICKS: u64 = 500 / TICK_MS;
/// The longest time to compute a digest, in microseconds. It is longer than the interval between
/// digests, so the next digest can become due before the previous one is complete.
const DIGEST_US_MAX: u64 = 150_000_000;
/// How often the frontends check their deadlines, and how often they decide deferred requests
/// again.
const DEADLINE_CHECK_US: u64 = 50_000;
const RECHECK_DEFERRED_US: u64 = 2000;
/// How long after its deadline a frame may be answered, in milliseconds.
const LATE_MS_MAX: u64 = 1000;

impl World {
    /// Passes an input to the process of a host. `host_index` is the index of the host in
    /// `World::hosts`.
    pub(super) fn handle_input(&mut self, host_index: usize, input: ProcessInput) {
        let now_us = self.now_us();
        match input {
            ProcessInput::Tick => self.tick(host_index, 1),
            ProcessInput::RunReplica => {
                if let Some(process) = &mut self.hosts[host_index].process
                    && process.run_at_us == Some(now_us)
                {
                    process.run_at_us = None;
                    self.run_replica(host_index);
                }
            }
            ProcessInput::CheckDeadlines => self.check_deadlines(host_index),
            ProcessInput::LogWritten => self.finish_log_write(host_index),
            ProcessInput::EventsWritten => self.events_written(host_index),
            ProcessInput::EventFilesRead(frontend, read) => {
                self.read_event_files(host_index, frontend, read);
            }
            ProcessInput::EventsFetched(wanted, events) => {
                self.store_fetched_events(host_index, wanted, &events);
            }
            ProcessInput::SnapshotJobDone => self.finish_snapshot_job(host_index),
            ProcessInput::Digest(image) => {
                let index = image.index();
                self.catch_panic(host_index, |process| {
                    process.replica.complete_digest(index, image.digest());
                });
                self.schedule_run(host_index);
            }
            ProcessInput::Unreachable(node) => {
                self.catch_panic(host_index, |process| process.replica.report_unreachable(node));
                self.schedule_run(host_index);
            }
        }
    }

    /// Advances Raft's clock by this number of ticks at once, and checks that no reply is overdue.
    pub(super) fn tick(&mut self, host_index: usize, ticks: u64) {
        let now_us = self.now_us();
        let host = &mut self.hosts[host_index];
        let (write_level, mono_ms) =
            (host.disk_faults.write_level(), host.clock.now(now_us).mono_ms);
        let node = host.node;
        let Some(process) = &mut host.process else { return };
        let delay_us = host.clock.true_us(process.replica.tick_ms() * 1000);
        process.ticks += ticks;
        let checks_disk = process.ticks.is_multiple_of(DISK_CHECK_TICKS);
        if checks_disk {
            process.published.set_write_level(write_level);
        }
        // After a pause, the process needs some time to answer the overdue frames.
        let has_had_time = now_us > process.resumed_us + 2 * LATE_MS_MAX * 1000;
        let overdue =
            process.open_frames.iter().find(|(_, deadline)| **deadline + LATE_MS_MAX < mono_ms);
        if let Some((correlation, deadline)) = overdue.filter(|_| has_had_time) {
            let late_ms = mono_ms - deadline;
            let what = format!(
                "node {node} has not answered frame {correlation}, whose deadline was {late_ms} ms ago"
            );
            return self.fail("liveness", what);
        }
        self.catch_panic(host_index, |process| (0..ticks).for_each(|_| process.replica.tick()));
        if ticks == 1 {
            self.schedule_input(host_index, delay_us, ProcessInput::Tick);
        }
        if checks_disk {
            self.fetch_events(host_index);
        }
        self.run_replica(host_index);
    }

    /// Schedules a run of the process within 60 µs. This run also processes the inputs that arrive
    /// before it starts.
    pub(super) fn schedule_run(&mut self, host_index: usize) {
        let delay_us = 1 + self.hosts[host_index].random.below(60);
        self.schedule_run_after(host_index, delay_us);
    }

    fn schedule_run_after(&mut self, host_index: usize, delay_us: u64) {
        let at_us = self.now_us() + delay_us;
        let Some(process) = &mut self.hosts[host_index].process else { return };
        if process.run_at_us.is_none_or(|scheduled_us| scheduled_us > at_us) {
            process.run_at_us = Some(at_us);
            self.schedule_input(host_index, delay_us, ProcessInput::RunReplica);
        }
    }

    fn check_deadlines(&mut self, host_index: usize) {
        let now_us = self.now_us();
        let now = self.hosts[host_index].clock.now(now_us);
        let is_due = self.hosts[host_index]
            .process
            .as_ref()
            .is_some_and(|process| process.check_at_us == Some(now_us));
        if is_due {
            self.catch_panic(host_index, |process| {
                process.check_at_us = None;
                process.frontends.iter_mut().for_each(|frontend| frontend.expire(now));
            });
            self.run_replica(host_index);
        }
    }

    /// Lets a process handle its inputs, and executes the resulting actions.
    pub(super) fn run_replica(&mut self, host_index: usize) {
        let now_us = self.now_us();
        let now = self.hosts[host_index].clock.now(now_us);
        if self.catch_panic(host_index, |process| process.run(now)).is_none() {
            return;
        }
        self.check_process(host_index);
        self.collect_events(host_index);
        let Some(process) = &mut self.hosts[host_index].process else { return };
        let actions = std::mem::take(&mut process.actions);
        let (replies, snapshots_to_pin) =
            (process.replies(), std::mem::take(&mut process.snapshots_to_pin));
        let ReplicaActions {
            snapshot,
            messages,
            chunk_reads,
            chunk_writes,
            change_results,
            digest_image,
            divergence,
            stop_reason,
            ..
        } = actions;
        for envelope in &messages {
            self.send(host_index, envelope);
        }
        self.send_replies(host_index, replies);
        let jobs = snapshots_to_pin
            .into_iter()
            .map(SimSnapshotJob::PinReceived)
            .chain(snapshot.map(|(meta, image)| SimSnapshotJob::Save(meta, Box::new(image))))
            .chain(chunk_reads.into_iter().map(SimSnapshotJob::ReadChunk))
            .chain(chunk_writes.into_iter().map(SimSnapshotJob::WriteChunk));
        jobs.for_each(|job| self.enqueue_snapshot_job(host_index, job));
        if let Some((_, image)) = digest_image {
            let is_slow = self.hosts[host_index].random.chance(1, 4);
            let delay_us = self.hosts[host_index]
                .random
                .log_uniform(1, if is_slow { DIGEST_US_MAX } else { 1000 });
            self.schedule_input(host_index, delay_us, ProcessInput::Digest(Box::new(image)));
        }
        if let Some(divergence) = divergence {
            self.handle_divergence(host_index, &divergence);
        }
        for (ticket, result) in change_results {
            self.handle_change_result(ticket, result);
        }
        if let Some(reason) = stop_reason {
            return self.handle_self_stop(host_index, reason);
        }
        self.write_next(host_index);
        self.schedule_checks(host_index);
        self.stop_if_done(host_index);
    }

    /// Schedules the work of a process that does not depend on inputs: the replica's timers, and
    /// the checks of deadlines and deferred requests.
    fn schedule_checks(&mut self, host_index: usize) {
        let now_us = self.now_us();
        let host = &self.hosts[host_index];
        let Some(process) = &host.process else { return };
        let due_us = process.replica.next_action_in_ms(host.clock.now(now_us)) * 1000;
        let check_delay_us = match (process.has_deferred(), process.is_idle()) {
            (true, _) => Some(RECHECK_DEFERRED_US),
            (_, false) => Some(DEADLINE_CHECK_US),
            _ => None,
        };
        if due_us < process.replica.tick_ms() * 1000 {
            self.schedule_run_after(host_index, due_us.max(1000));
        }
        let Some(check_delay_us) = check_delay_us else { return };
        let Some(process) = &mut self.hosts[host_index].process else { return };
        if process.check_at_us.is_none_or(|at_us| at_us > now_us + check_delay_us) {
            process.check_at_us = Some(now_us + check_delay_us);
            self.schedule_input(host_index, check_delay_us, ProcessInput::CheckDeadlines);
        }
    }
}
