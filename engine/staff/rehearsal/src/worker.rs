//! A rehearsal in a process of its own, for the console. So neither its memory nor a panic in it is
//! that of a node. It reads a job as one line of JSON, and writes its states in the same way.

use std::cmp::Reverse;
use std::io::{self, Write};
use std::process::{self, Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::{env, thread};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_drop::{PlanSubject, SaleReadiness, read_drop_text};

use crate::{
    CrowdSettings, GroupResult, ProductResult, RehearsalReport, RehearsalResult, RoundResult,
    rehearse,
};

/// The only argument of a worker.
const ARGUMENT: &str = "rehearse-for-console";

/// Another program that contains a node would not know the argument.
static CAN_WORK: AtomicBool = AtomicBool::new(false);

/// What a worker rehearses.
#[derive(Debug, Serialize, Deserialize)]
pub struct RehearsalJob {
    /// The file of a drop.
    pub file: String,
    /// Who comes.
    pub crowd: CrowdSettings,
    /// The start of a drop that has none.
    pub default_ms: u64,
}

/// How far a worker has come.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "state", rename_all = "snake_case")]
pub enum RehearsalState {
    /// The crowd is buying.
    Running {
        /// The simulated time since the start.
        minutes: u64,
        /// The customers who have nothing left to do.
        finished: usize,
    },
    /// The crowd has gone.
    Finished(RehearsalDigest),
    /// It has ended without a result.
    Stopped {
        /// Why.
        cause: String,
    },
}

/// A report as a page shows it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RehearsalDigest {
    /// The code and the message of each.
    findings: Vec<(String, String)>,
    notes: Vec<String>,
    groups: Vec<GroupResult>,
    rounds: Vec<RoundResult>,
    products: Vec<ProductResult>,
    without_purchase: Vec<(String, u64)>,
}

/// Call it first in `main`. It does not return in a process that [`start_worker`] has started.
pub fn work_if_asked() {
    CAN_WORK.store(true, Ordering::Relaxed);
    if env::args_os().skip(1).eq([ARGUMENT]) {
        tell(&work().unwrap_or_else(|cause| RehearsalState::Stopped { cause: cause.to_string() }));
        process::exit(0);
    }
}

/// Starts this program as a worker, which ends when its input is closed. On Linux, it has the
/// priority of the calling thread.
///
/// # Errors
/// This program cannot be a worker, or the system refuses a process.
pub fn start_worker() -> io::Result<Child> {
    if !CAN_WORK.load(Ordering::Relaxed) {
        return Err(io::Error::other("this server is not the program `sluice`"));
    }
    let program = env::current_exe()?;
    if !program.exists() {
        return Err(io::Error::other("the program of this server was replaced, so restart it"));
    }
    Command::new(program).arg(ARGUMENT).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()
}

fn work() -> Result<RehearsalState, Box<dyn std::error::Error>> {
    let mut line = String::new();
    io::stdin().read_line(&mut line)?;
    let job: RehearsalJob = serde_json::from_str(&line)?;
    thread::spawn(move || {
        let _ = io::stdin().read_line(&mut line);
        process::exit(1)
    });
    let file = read_drop_text(&job.file)?;
    let progress = |minutes, finished| tell(&RehearsalState::Running { minutes, finished });
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
    match runtime.block_on(rehearse(file, &job.crowd, job.default_ms, progress))? {
        RehearsalResult::Finished(report, readiness) => {
            Ok(RehearsalState::Finished(digest(*report, &readiness)))
        }
        RehearsalResult::Refused(obstacles) => Err(match &obstacles[0].subject {
            PlanSubject::Product(key) => format!("{key}: {}", obstacles[0].text).into(),
            _ => obstacles[0].text.clone().into(),
        }),
    }
}

fn digest(mut report: RehearsalReport, readiness: &SaleReadiness) -> RehearsalDigest {
    let findings = report.findings(readiness).into_iter();
    report.products.sort_by_key(|product| Reverse(product.left));
    let causes = report.without_purchase.iter();
    RehearsalDigest {
        findings: findings.map(|it| (it.code.to_owned(), it.message)).collect(),
        notes: report.notes(),
        without_purchase: causes.map(|(cause, count)| (cause.words().to_owned(), *count)).collect(),
        groups: report.groups,
        rounds: report.rounds,
        products: report.products,
    }
}

fn tell(state: &RehearsalState) {
    // Without a reader, the input is closed too.
    let _ = writeln!(io::stdout(), "{}", serde_json::json!(state));
}
