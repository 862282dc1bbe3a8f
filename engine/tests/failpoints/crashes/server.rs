//! A server that fails at a fail point while clients use it. The harness checks the event files
//! after each crash. It checks all answers after each recovery.
//!
//! Deliberately not here: which fail points are tested, and how often.

use std::os::unix::process::ExitStatusExt;
use std::time::Duration;

use sluice_server::http_client;
use sluice_server::metrics::stats::{EventStats, Stats};
use sluice_storage::failpoint::{PLAN_VARIABLE, PointPhase};
use sluice_testkit::event_reader::{Events, read_complete};
use sluice_testkit::harness::{RunningSale, SaleLog, ServerHarness, TIMEOUT};

use super::{ANSWERS, PRODUCTS, max_hit, points_in};

/// In `crash_late_at`, the process ends this many milliseconds after it has hit the fail point. In
/// this time, an answer that was sent too early can reach a client, and the audit finds it.
const LATE_MS: u64 = 40;

/// The signal that ends the process.
const SIGKILL: i32 = 9;

/// Interval between two checks of files that the server writes.
const POLL: Duration = Duration::from_millis(2);

/// Crashes the server of a test harness and checks its answers and events.
pub(crate) struct CrashHarness {
    pub harness: ServerHarness,
    /// The answers that clients received, one log for each sale.
    audit_logs: Vec<SaleLog>,
    /// All events that were in the event files after any crash.
    events: Events,
    crash_count: u64,
}

impl CrashHarness {
    pub(crate) fn new(harness: ServerHarness) -> Self {
        Self { harness, audit_logs: Vec::new(), events: Events::new(), crash_count: 0 }
    }

    /// Starts the server so that it performs `action` at `point`, which has the form `name@hit`.
    /// Returns the offset in the log file at which the output of this process begins.
    pub(crate) fn start_failing(&mut self, point: &str, action: &str) -> usize {
        let (name, hit) = point.split_once('@').unwrap();
        let output_start = self.harness.log_output().len();
        self.harness.restart_with(&[(PLAN_VARIABLE, &format!("{name}={action}@{hit}"))]);
        output_start
    }

    /// Starts the server and waits until it has killed itself at `point` (`name@hit`).
    pub(crate) async fn crash_at(&mut self, point: &str) {
        let output_start = self.start_failing(point, "kill");
        self.wait_for_crash(point, output_start).await;
    }

    /// Like `crash_at`, but the other threads continue for [`LATE_MS`] before the process ends.
    pub(crate) async fn crash_late_at(&mut self, point: &str) {
        let output_start = self.start_failing(point, &format!("kill:{LATE_MS}"));
        self.wait_for_crash(point, output_start).await;
    }

    /// Waits until the server has killed itself at `point`. Its log output begins at the offset
    /// `output_start`.
    pub(crate) async fn wait_for_crash(&mut self, point: &str, output_start: usize) {
        let exit = self.harness.server.take().unwrap().wait_for_exit(TIMEOUT).await;
        let output = self.harness.log_output();
        let status = exit.unwrap_or_else(|_| panic!("{point} was never hit\n{output}"));
        let (name, hit) = point.split_once('@').unwrap();
        let report = format!("fail point {name}, hit {hit}: killed");
        let has_killed_itself = output[output_start..].contains(&report);
        assert!(
            status.signal() == Some(SIGKILL) && has_killed_itself,
            "{point}: {status}\n{output}"
        );
        self.crash_count += 1;
        self.check_events();
    }

    /// Checks the event files of the dead server. They must have no gaps, and must contain all
    /// events up to the newest snapshot. An event that was there after an earlier crash must be
    /// unchanged.
    pub(crate) fn check_events(&mut self) {
        let data = &self.harness.launch.data;
        if !data.join("events").exists() {
            return;
        }
        let found = read_complete(data)
            .unwrap_or_else(|error| panic!("{error}\n{}", self.harness.log_output()));
        for (sequence, event) in found {
            let previous = self.events.insert(sequence, event);
            assert!(
                previous.is_none_or(|previous| previous == event),
                "event {sequence} has changed"
            );
        }
    }

    /// Starts a sale on a server that has no fail point set, and then kills the server. The caller
    /// can then restart it with a fail point.
    pub(crate) async fn start_sale_and_kill(&mut self) -> RunningSale {
        let load = self.harness.start_sale(&PRODUCTS).await;
        load.callers.wait_for_answers(ANSWERS).await;
        self.harness.kill();
        load
    }

    /// Restarts the server and checks all answers of the sale.
    pub(crate) async fn recover(&mut self, load: RunningSale) {
        self.harness.restart();
        self.harness.wait_until_ready().await;
        self.check_answers(load).await;
    }

    /// Chooses at random whether the clients of a sale continue or are aborted. Then compares all
    /// answers that they received with the state of the server.
    pub(crate) async fn check_answers(&mut self, load: RunningSale) {
        let audit_log = if self.harness.rng.below(2) == 0 {
            load.callers.wait_for_answers(ANSWERS).await;
            load.finish().await
        } else {
            self.harness.abort_callers(load).await
        };
        self.harness.audit(&audit_log).await;
        self.audit_logs.push(audit_log);
    }

    /// Returns a random fail point that is hit under load, in the form `name@hit`.
    pub(crate) fn random_point_under_load(&self) -> String {
        let points = points_in(|phase| {
            matches!(
                phase,
                PointPhase::Serving(_) | PointPhase::Logging(_) | PointPhase::Snapshotting(_)
            )
        });
        let point = points[self.harness.rng.below(points.len() as u64) as usize];
        format!("{}@{}", point.name, 1 + self.harness.rng.below(max_hit(point.when)))
    }

    /// Checks all answers of all sales again at the end.
    pub(crate) async fn finish(mut self) {
        let mut answers = 0;
        for audit_log in &self.audit_logs {
            answers += self.harness.audit(audit_log).await.answers;
        }
        let last = wait_until_events_written(&self.harness).await;
        self.harness.server.take().unwrap().terminate(TIMEOUT).unwrap();
        self.check_events();
        assert!(self.events.keys().next_back().copied() >= Some(last));
        eprintln!(
            "{} crashes, {answers} answers and {} events checked",
            self.crash_count,
            self.events.len()
        );
    }
}

/// Waits until `condition` returns true. `what` describes the condition in the error message.
pub(crate) async fn wait_until(
    harness: &ServerHarness,
    what: &str,
    mut condition: impl FnMut() -> bool,
) {
    let wait = async {
        while !condition() {
            tokio::time::sleep(POLL).await;
        }
    };
    assert!(
        tokio::time::timeout(TIMEOUT, wait).await.is_ok(),
        "timed out waiting for {what}\n{}",
        harness.log_output()
    );
}

/// Waits until the event files contain all events of the ledger without gaps. Returns the sequence
/// of the last event.
async fn wait_until_events_written(harness: &ServerHarness) -> u64 {
    let output = harness.log_output();
    let (_, ops) = output.rsplit_once("ops=http://").unwrap();
    let ops = ops.split_whitespace().next().unwrap();
    let mut last = 0;
    wait_until(harness, "the last event", || {
        let (_, stats) = http_client::get(ops, "/stats", TIMEOUT).unwrap();
        let EventStats {
            last_ledger_sequence: in_ledger,
            last_sequence: written,
            missing_events: missing,
            ..
        } = serde_json::from_str::<Stats>(&stats).unwrap().events;
        assert_eq!(missing, 0);
        last = written;
        in_ledger == written
    })
    .await;
    last
}
