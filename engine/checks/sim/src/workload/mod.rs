//! The simulated clients, their requests and their retries.
//!
//! - `jobs`: the jobs, computed from the seed
//! - `sale_jobs`, `ticket_jobs`: the additional jobs in a run with sales; `gateway`: their tickets
//! - `copy_jobs`: the additional jobs in a run with unmarked requests
//! - `checkout_jobs`: the additional jobs in a run with baskets, changes and returns
//! - `extension_jobs`: the additional jobs in a run in which requests choose deadlines
//! - `line_jobs`, `line_users`: the additional jobs in a run with a line
//! - `text_jobs`: the additional jobs in a run with texts; `vocabulary`: the texts of all its jobs
//! - `access_paths`: counts which rules of sales, tiers and bans the replies have reached
//! - `exchange`: sends requests and processes replies
//! - `consumers`: members of consumer groups
//! - `consumer_requests`: which requests the consumers send
//! - `deliveries`: how the consumers process events
//!
//! A job contains all requests for one purpose. Examples are: reserve and confirm, reserve and
//! abandon, confirm too late, cancel before the reservation, or restock. If a reply is lost or
//! late, the client retries the request with the same id, resolves the id, or gives up. After all
//! faults have ended, the clients resolve all ids whose outcome was unknown at some time.
//!
//! The clients use only information that real clients have: answers, and hints about the leader.

mod access_paths;
mod checkout_jobs;
mod consumer_requests;
pub(crate) mod consumers;
mod copy_jobs;
mod deliveries;
mod exchange;
mod extension_jobs;
mod gateway;
mod jobs;
mod line_jobs;
mod line_users;
mod sale_jobs;
mod text_jobs;
mod ticket_jobs;
mod vocabulary;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use sluice_core::ledger::Ledger;
use sluice_model::history::{CallId, RecordedRequest};
use sluice_protocol::Texts;
use sluice_protocol::limits::ATTEMPT_MAX;

use self::access_paths::AccessPaths;
pub(crate) use self::consumers::ConsumerAction;
use self::consumers::SimConsumers;
pub(crate) use self::exchange::{FrameRequest, WorkloadContext};
pub(crate) use self::line_jobs::line_sizes;
use self::line_users::LineUsers;
use crate::plan::RunPlan;
use crate::random::SimRng;

/// One request of a job.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JobRequest {
    /// The delay before the request, in microseconds.
    pub(crate) after_us: u64,
    pub(crate) request: RecordedRequest,
}

/// The requests of a job, each with the delay before it in microseconds.
type JobSteps = Vec<(u64, RecordedRequest)>;

/// The state of one client job.
#[derive(Debug)]
pub(crate) struct ClientJob {
    /// The start time. `u64::MAX` if the job is in the `batched_jobs` of another one, and starts
    /// together with it, or if a reply has created the job.
    pub(crate) begins_us: u64,
    client: usize,
    requests: VecDeque<JobRequest>,
    /// Jobs whose first request is sent in the same frame.
    batched_jobs: Vec<usize>,
    /// The attempt number in the current request. Requests after the first one of a job never have
    /// attempt 0, because the server may already know the id. Unmarked requests ignore this number.
    attempt: u8,
    /// How often the current request was repeated.
    retries: u32,
    /// The frame whose reply the job waits for.
    pending_frame: Option<u64>,
    /// Whether the client gave up and does not know the outcome.
    outcome_is_unknown: bool,
    /// Whether its ids have other texts than those of all other jobs.
    is_twin: bool,
}

impl ClientJob {
    fn count_attempt(&mut self) {
        self.attempt += u8::from(self.attempt < ATTEMPT_MAX);
    }

    fn with_steps(client: usize, begins_us: u64, steps: JobSteps) -> Self {
        let requests =
            steps.into_iter().map(|(after_us, request)| JobRequest { after_us, request });
        Self::new(client, begins_us, requests.collect())
    }

    fn new(client: usize, begins_us: u64, requests: VecDeque<JobRequest>) -> Self {
        let (batched_jobs, pending_frame) = (Vec::new(), None);
        Self {
            begins_us,
            client,
            requests,
            batched_jobs,
            attempt: 0,
            retries: 0,
            pending_frame,
            outcome_is_unknown: false,
            is_twin: false,
        }
    }
}

/// A frame that was sent.
#[derive(Debug)]
struct ClientFrame {
    client: usize,
    node: u64,
    calls: Vec<(CallId, RecordedRequest)>,
    jobs: Vec<usize>,
    has_timed_out: bool,
}

/// All clients of a run. `World` owns the workload, sends the frames that the workload returns, and
/// passes the replies back.
#[derive(Debug)]
pub(crate) struct SimWorkload {
    random: SimRng,
    pub(crate) jobs: Vec<ClientJob>,
    /// The node that each client considers to be the leader.
    targets: Vec<u64>,
    frames: BTreeMap<u64, ClientFrame>,
    correlation: u64,
    /// Ids for which a client did not know the outcome of a request at some time.
    ids_with_unknown_outcome: BTreeSet<u128>,
    /// Whether all faults have ended.
    is_healed: bool,
    /// The index of the first probe in `jobs`, and the number of retries of all probes. A probe is
    /// a job that reserves free units after all faults have ended.
    probes_from: usize,
    pub(crate) probe_retries: usize,
    /// Maximum number of retries of one request while faults can occur. Small runs have a lower
    /// limit, so that they contain few calls.
    retries_max: u32,
    uses_texts: bool,
    access_paths: AccessPaths,
    line_users: LineUsers,
    pub(crate) consumers: SimConsumers,
}

impl SimWorkload {
    /// Creates the jobs of a run. `fault_times_us` are the start times of the faults.
    pub(crate) fn new(plan: &RunPlan, fault_times_us: &[u64]) -> Self {
        Self {
            random: plan.random("workload", 0),
            jobs: jobs::draw_jobs(plan, fault_times_us),
            targets: vec![1; plan.clients],
            frames: BTreeMap::new(),
            correlation: 0,
            ids_with_unknown_outcome: BTreeSet::new(),
            is_healed: false,
            probes_from: usize::MAX,
            probe_retries: 0,
            uses_texts: plan.uses_texts,
            access_paths: AccessPaths::default(),
            line_users: LineUsers::new(plan),
            consumers: SimConsumers::new(plan),
            retries_max: if plan.mode == crate::plan::RunMode::Small { 3 } else { 10 },
        }
    }

    /// Creates the jobs that let any new user take all free units of this ledger. Returns them.
    pub(crate) fn lift_restrictions(&mut self, ledger: &Ledger) -> Vec<usize> {
        let from = self.jobs.len();
        let requests = sale_jobs::lift_restrictions(ledger).into_iter();
        self.jobs.extend(requests.map(|request| ClientJob::with_steps(0, 0, vec![(0, request)])));
        (from..self.jobs.len()).collect()
    }

    /// The texts with which a job sends this request.
    fn texts_of(&self, job: usize, request: &RecordedRequest) -> Texts {
        match self.uses_texts {
            true => vocabulary::texts_of(request, self.jobs[job].is_twin, self.correlation),
            false => Texts::default(),
        }
    }

    /// Whether all jobs are complete and all outcomes are known.
    pub(crate) fn is_done(&self) -> bool {
        self.jobs.iter().all(|job| job.requests.is_empty() && !job.outcome_is_unknown)
    }

    /// Descriptions of incomplete jobs, for error messages.
    pub(crate) fn unfinished_jobs(&self) -> Vec<String> {
        let unfinished = self
            .jobs
            .iter()
            .enumerate()
            .filter(|(_, job)| !job.requests.is_empty() || job.outcome_is_unknown);
        unfinished
            .map(|(number, job)| format!("job {number}: {:?}", job.requests.front()))
            .take(2)
            .collect()
    }

    /// Whether any client waits for a reply.
    pub(crate) fn has_open_frames(&self) -> bool {
        self.frames.values().any(|frame| !frame.has_timed_out)
    }
}
