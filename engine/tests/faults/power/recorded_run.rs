//! Records complete runs of the real server under load from clients.
//!
//! A run starts with a given file tree and ends with a signal. The next run can start with the tree
//! that a simulated power loss has left, which allows several power losses in a row. Deliberately
//! not here: the choice of the moment of the power loss (see `plan`).

use std::path::{Path, PathBuf};
use std::process::Child;
use std::{env, fs};

use fastrand::Rng;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use sluice_client::{ReservationId, ReservationState};
use sluice_testkit::children;
use sluice_testkit::command::sluice_binary;
use tempfile::TempDir;
use tokio::task::LocalSet;

use super::clients::{self, ClientScript, HOLD_MS, ReceivedOutcomes};
use super::disk::DiskCall;
use super::oracle::Oracle;
use super::record::{TraceEvent, TraceResult, events};
use super::recovery::{serve, wait_for_address};
use super::trace;
use super::tree::Tree;

/// If this environment variable names a directory, its recordings are used instead of new ones.
const RECORDINGS: &str = "SLUICE_POWER_RECORDINGS";

/// The recordings of a test. They are deleted if it passes and kept if it fails, so that the
/// failure can be reproduced.
pub struct Recordings {
    dir: PathBuf,
    temporary: Option<TempDir>,
}

impl Recordings {
    pub fn open() -> Self {
        let existing = env::var_os(RECORDINGS).map(PathBuf::from);
        let temporary = existing.is_none().then(|| tempfile::tempdir().unwrap());
        let dir = existing.unwrap_or_else(|| temporary.as_ref().unwrap().path().to_owned());
        Self { dir, temporary }
    }
}

impl Drop for Recordings {
    fn drop(&mut self) {
        if std::thread::panicking()
            && let Some(temporary) = self.temporary.take()
        {
            eprintln!("{RECORDINGS}={}", temporary.keep().display());
        }
    }
}

/// Number of recorded outcomes after which a run under load is ended.
const ANSWERS_BEFORE_END: usize = 16;

/// How a run ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunEnding {
    /// SIGTERM after all requests were answered.
    Stop,
    /// SIGTERM under load.
    StopUnderLoad,
    /// SIGKILL under load.
    Kill,
}

/// A recorded run: its initial state, its events, and its final state.
pub struct RecordedRun {
    pub name: String,
    pub base: Tree,
    /// The known outcomes before the run.
    pub before: Oracle,
    pub events: Vec<TraceEvent>,
    /// The final file tree, including data that was not synced.
    pub final_tree: Tree,
    /// The known outcomes after the run.
    pub after: Oracle,
}

/// The parameters of a run.
pub struct RunScript {
    pub name: String,
    pub orders: usize,
    pub puts: usize,
    pub ending: RunEnding,
}

impl Recordings {
    /// Runs a script with a given file tree, or reads its recording if there is one.
    pub fn record(
        &self,
        script: &RunScript,
        base: Tree,
        before: Oracle,
        rng: &mut Rng,
    ) -> RecordedRun {
        let name = script.name.clone();
        let load = ClientScript {
            seed: rng.u64(..),
            ids_from: u128::from(rng.u64(..) | 1 << 63) << 64,
            orders: script.orders,
            puts: script.puts,
            hold_ms_from: HOLD_MS.max(before.hold_ms_max() + 1),
            ids_to_read: before.uncertain_ids().collect(),
        };
        let (trace, root) =
            (self.dir.join(format!("{name}.trace")), self.dir.join(format!("{name}.root")));
        let mut run_dir = None;
        if !trace.exists() {
            let dir = sluice_testkit::memory_dir();
            run_server(script, &load, &base, &before, &trace, dir.path());
            fs::write(&root, dir.path().to_str().unwrap()).unwrap();
            run_dir = Some(dir);
        }
        let (calls, moments) = trace::read(&trace);
        let root = PathBuf::from(fs::read_to_string(&root).unwrap());
        let TraceResult { events, final_tree, is_certain } = events(&calls, &moments, &root, &base);
        if let Some(dir) = run_dir.filter(|_| is_certain) {
            let found = Tree::load(dir.path());
            assert_eq!(
                final_tree.fingerprint(&[]),
                found.fingerprint(&[]),
                "{name}: the trace does not contain all changes"
            );
        }
        let after = oracle_after(&before, &events);
        RecordedRun { name, base, before, events, final_tree, after }
    }
}

/// `resume` adds this to the call numbers of the second process, so that they differ from those of
/// the first.
const SECOND_PROCESS: usize = 1 << 32;

impl Recordings {
    /// Simulates a kill of the run `killed`, at the first moment from `event` on at which no call
    /// is in progress. Then runs a script in a new process, and returns both parts as one run. Data
    /// that the killed process did not sync is still in the page cache. The new process sees it,
    /// but a later power loss may remove it.
    pub fn resume(
        &self,
        script: &RunScript,
        killed: &RecordedRun,
        event: usize,
        rng: &mut Rng,
    ) -> RecordedRun {
        let end = killed.between_calls(event);
        let events = &killed.events[..end];
        let found = killed.tree_after(end);
        let resumed = self.record(script, found, oracle_after(&killed.before, events), rng);
        let renumbered = resumed.events.into_iter().map(|event| match event {
            TraceEvent::Started(call, step) => TraceEvent::Started(call + SECOND_PROCESS, step),
            TraceEvent::Ended(call, step) => TraceEvent::Ended(call + SECOND_PROCESS, step),
            other => other,
        });
        RecordedRun {
            base: killed.base.clone(),
            before: killed.before.clone(),
            events: events.iter().cloned().chain(renumbered).collect(),
            ..resumed
        }
    }
}

impl RecordedRun {
    /// Returns the number of events up to and including the creation of the first directory.
    pub fn first_directory(&self) -> usize {
        let creates_directory = |event: &TraceEvent| match event {
            TraceEvent::Ended(_, DiskCall::Change { created, .. }) => {
                created.iter().any(|(_, is_dir)| *is_dir)
            }
            _ => false,
        };
        self.events.iter().position(creates_directory).expect("the run creates a directory") + 1
    }

    /// Returns the smallest count of events that is at least `event` and after which no call is in
    /// progress.
    fn between_calls(&self, event: usize) -> usize {
        let mut in_progress = 0;
        let is_between = |(number, event): (usize, &TraceEvent)| {
            match event {
                TraceEvent::Started(..) => in_progress += 1,
                TraceEvent::Ended(..) => in_progress -= 1,
                TraceEvent::Traffic(_) | TraceEvent::StopSignal => {}
            }
            (in_progress == 0).then_some(number + 1)
        };
        let mut between = self.events.iter().enumerate().filter_map(is_between);
        between.find(|count| *count >= event).expect("the run does not end during a call")
    }

    /// Returns the file tree that processes see after this many events.
    fn tree_after(&self, events: usize) -> Tree {
        let mut tree = self.base.clone();
        for event in &self.events[..events] {
            if let TraceEvent::Started(_, DiskCall::Change { created, ops }) = event {
                created.iter().for_each(|(ino, is_dir)| tree.make(*ino, *is_dir));
                ops.iter().for_each(|op| op.apply(&mut tree));
            }
        }
        tree
    }
}

fn oracle_after(before: &Oracle, events: &[TraceEvent]) -> Oracle {
    let mut oracle = before.clone();
    for event in events {
        if let TraceEvent::Traffic(frames) = event {
            frames.iter().for_each(|frame| oracle.record(frame));
        }
    }
    oracle
}

/// Runs the server under strace, and creates load with clients.
fn run_server(
    script: &RunScript,
    load: &ClientScript,
    base: &Tree,
    before: &Oracle,
    trace: &Path,
    root: &Path,
) {
    base.store(root);
    let mut command = trace::recorder(trace);
    command.arg(sluice_binary());
    let mut traced =
        TracedServer(serve(command, root).spawn().expect("this test needs strace: install it"));
    let url = match wait_for_address(&mut traced.0) {
        Some(address) => format!("sluice://{address}"),
        None => panic!("{}: the server did not start", script.name),
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let received = ReceivedOutcomes::new(|_| {});
    runtime.block_on(LocalSet::new().run_until(clients::run(&url, load, &received)));
    let received = if script.ending == RunEnding::Stop {
        traced.signal(Signal::TERM);
        received.take()
    } else {
        let signal = if script.ending == RunEnding::Kill { Signal::KILL } else { Signal::TERM };
        let more = runtime
            .block_on(LocalSet::new().run_until(end_under_load(&url, load, &traced, signal)));
        [received.take(), more].concat()
    };
    let code = traced.0.wait().unwrap().code();
    assert!(
        script.ending == RunEnding::Kill || code == Some(0),
        "{}: the server stopped with exit code {code:?}",
        script.name
    );
    let (calls, moments) = trace::read(trace);
    let oracle = oracle_after(before, &events(&calls, &moments, root, base).events);
    let counts = oracle.checkouts.counts;
    assert!(
        counts.has_each_kind_since(before.checkouts.counts),
        "{}: the trace lacks a kind of step: {counts:?}",
        script.name
    );
    for (id, state) in received {
        assert!(
            oracle.has_only_state(id, state),
            "{}: a client received the outcome {id} {state:?}, which the trace does not contain",
            script.name
        );
    }
}

/// Starts more clients, and sends the signal while they are working.
async fn end_under_load(
    url: &str,
    load: &ClientScript,
    traced: &TracedServer,
    signal: Signal,
) -> Vec<(ReservationId, ReservationState)> {
    let more = ClientScript {
        ids_from: load.ids_from + (1 << 48),
        hold_ms_from: load.hold_ms_from + 1_000_000,
        orders: 100_000,
        ids_to_read: Vec::new(),
        ..load.clone()
    };
    let server = traced.server();
    let received = ReceivedOutcomes::new(move |count| {
        if count == ANSWERS_BEFORE_END {
            kill_process(server, signal).unwrap();
        }
    });
    let recorder = Pid::from_child(&traced.0);
    let exited = tokio::task::spawn_blocking(move || {
        // `NOWAIT` leaves the exit code, so that the owner of the `Child` can still read it.
        waitid(WaitId::Pid(recorder), WaitIdOptions::EXITED | WaitIdOptions::NOWAIT).unwrap();
    });
    tokio::select! {
        () = clients::run(url, &more, &received) => {}
        exited = exited => exited.unwrap(),
    }
    received.take()
}

/// The process of strace, whose child is the server.
struct TracedServer(Child);

impl TracedServer {
    fn server(&self) -> Pid {
        let [server] = children(Pid::from_child(&self.0))[..] else {
            panic!("strace must have one child");
        };
        server
    }

    fn signal(&self, signal: Signal) {
        kill_process(self.server(), signal).unwrap();
    }
}

impl Drop for TracedServer {
    fn drop(&mut self) {
        if self.0.try_wait().unwrap().is_none() {
            // strace ends together with the server. Both calls fail if the server ends at the same
            // moment.
            let _ = kill_process(self.server(), Signal::KILL);
            let _ = self.0.wait();
        }
    }
}
