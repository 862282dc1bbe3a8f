//! Runs a rehearsal in another process. A node runs one at a time, and keeps the result of the
//! last. It stops the process as soon as a real sale needs the machine.

use std::io::{self, BufRead, BufReader, Write};
use std::process::{Child, ChildStdin, ChildStdout};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use schemars::JsonSchema;
use serde::Serialize;
use sluice_client::Client;
use sluice_protocol::Status;
use sluice_rehearsal::{RehearsalJob, RehearsalState, start_worker};
use sluice_server::console::ConsoleNode;
use sluice_server::metrics::Metrics;

use crate::error::{ConsoleError, ConsoleResult};

/// The node must have this much memory to spare. It is more than the largest rehearsal needs.
const MEMORY_BYTES: u64 = 384 << 20;

const TIME_MAX: Duration = Duration::from_mins(5);

const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// More events and answers between two checks are a real sale. A low priority is not enough then,
/// because both processes can share a quota of processor time.
const QUIET_EVENTS_MAX: u64 = 100;

/// The last rehearsal of this node.
pub(crate) struct RehearsalStage {
    pub(crate) node: Arc<ConsoleNode>,
    last: Mutex<Option<SharedRun>>,
}

type SharedRun = Arc<Mutex<RehearsalRun>>;

#[derive(Clone, Serialize, JsonSchema)]
pub(crate) struct RehearsalRun {
    pub(crate) sale: String,
    /// What was rehearsed.
    #[serde(skip)]
    pub(crate) file: Arc<str>,
    pub(crate) started_ms: u64,
    pub(crate) progress: RehearsalState,
}

impl RehearsalStage {
    pub(crate) fn new(node: Arc<ConsoleNode>) -> Self {
        Self { node, last: Mutex::default() }
    }

    pub(crate) fn last(&self) -> Option<SharedRun> {
        self.last.lock().clone()
    }

    /// Pass the result to [`supervise`].
    pub(crate) fn start(
        &self,
        job: RehearsalJob,
        run: RehearsalRun,
    ) -> ConsoleResult<(Child, SharedRun)> {
        let mut last = self.last.lock();
        if let Some(other) = last.as_ref().filter(|it| it.lock().is_running()) {
            let name = &other.lock().sale;
            return Err(ConsoleError::refused(format_args!(
                "This server is rehearsing {name}. Wait for its end, or stop it."
            )));
        }
        if spare_memory(self.node.metrics()) < MEMORY_BYTES {
            return Err(ConsoleError::refused(
                "This server has too little memory to spare. An engineer can rehearse the file of \
                 the drop on another machine.",
            ));
        }
        let failed = |error| ConsoleError::refused(format_args!("No rehearsal can start: {error}"));
        let mut worker = start_worker().map_err(failed)?;
        sluice_os::system().mark_as_expendable(worker.id());
        let pipes = worker.stdin.take().zip(worker.stdout.take()).expect("a worker has pipes");
        let run = Arc::new(Mutex::new(run));
        let shared = Arc::clone(&run);
        let follower = std::thread::Builder::new().name("rehearsal".to_owned()).spawn(move || {
            let error = follow(pipes, &job, &shared).err().map(|error| format!(": {error}"));
            shared
                .lock()
                .stop(&format!("Its process has ended early{}.", error.unwrap_or_default()));
        });
        if let Err(error) = follower {
            run.lock().stop(&error.to_string());
        }
        Ok((worker, Arc::clone(last.insert(run))))
    }
}

impl RehearsalRun {
    pub(crate) fn is_running(&self) -> bool {
        matches!(self.progress, RehearsalState::Running { .. })
    }

    /// The first end counts.
    fn advance(&mut self, progress: RehearsalState) {
        if self.is_running() {
            self.progress = progress;
        }
    }

    pub(crate) fn stop(&mut self, cause: &str) {
        self.advance(RehearsalState::Stopped { cause: cause.to_owned() });
    }
}

fn follow(
    (mut input, output): (ChildStdin, ChildStdout),
    job: &RehearsalJob,
    run: &SharedRun,
) -> io::Result<()> {
    writeln!(input, "{}", serde_json::to_string(job)?)?;
    for line in BufReader::new(output).lines() {
        let progress = serde_json::from_str(&line?)?;
        run.lock().advance(progress);
    }
    Ok(())
}

/// `sequence` is that of the last event. Refusals have no events, so it also counts the answers.
pub(crate) async fn supervise(
    client: Client,
    node: Arc<ConsoleNode>,
    mut sequence: u64,
    mut worker: Child,
    run: SharedRun,
) {
    let started = Instant::now();
    let mut answers = answers_to_buyers(node.metrics());
    while run.lock().is_running() {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let earlier = std::mem::replace(&mut answers, answers_to_buyers(node.metrics()));
        let new_answers = answers.saturating_sub(earlier);
        match client.stream_bounds().await {
            Ok(bounds) if bounds.last + new_answers <= sequence + QUIET_EVENTS_MAX => {
                sequence = bounds.last;
            }
            _ => run
                .lock()
                .stop("The servers are busy, and real customers come first. Try again later."),
        }
        if started.elapsed() > TIME_MAX {
            run.lock().stop("It has taken too long. Choose fewer customers.");
        }
    }
    // It may have ended by itself.
    let _ = worker.kill();
    let _ = tokio::task::spawn_blocking(move || worker.wait()).await;
}

/// The bytes that the node could still use.
fn spare_memory(metrics: &Metrics) -> u64 {
    match metrics.memory_limit_bytes.get() {
        0 => u64::MAX,
        bytes => bytes.saturating_sub(metrics.memory_resident_bytes.get()),
    }
}

/// How many requests for units the node has answered, with the refused ones.
fn answers_to_buyers(metrics: &Metrics) -> u64 {
    Status::ALL.iter().map(|status| metrics.answers.of_holds(*status)).sum()
}
