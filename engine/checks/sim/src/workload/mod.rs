//! The simulated clients, their requests and their retries.
//!
//! - `client_job`: one job
//! - `jobs`: the jobs, computed from the seed; `choices`: what all kinds of jobs choose alike
//! - `sale_jobs`, `ticket_jobs`: the additional jobs in a run with sales; `gateway`: their tickets
//! - `copy_jobs`: the additional jobs in a run with unmarked requests
//! - `checkout_jobs`: the additional jobs in a run with baskets, changes and returns
//! - `drop_jobs`: the staff and the buyers of drops; `drop_paths`: the rules that they have reached
//! - `cart_jobs`: the buyers with carts, in drops and outside them; `payers`: their payments
//! - `extension_jobs`: the additional jobs in a run in which requests choose deadlines
//! - `line_jobs`, `line_users`: the additional jobs in a run with a line
//! - `text_jobs`: the additional jobs in a run with texts; `vocabulary`: the texts of all its jobs
//! - `upkeep_jobs`: the additional jobs in a run with imports, pools and connectors
//! - `access_paths`: counts which rules of sales, tiers and bans the replies have reached
//! - `exchange`: sends requests and processes replies; `outgoing_frame`: its frames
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
mod cart_jobs;
mod checkout_jobs;
mod choices;
mod client_job;
mod consumer_requests;
pub(crate) mod consumers;
mod copy_jobs;
mod deliveries;
mod drop_jobs;
mod drop_paths;
mod exchange;
mod extension_jobs;
mod gateway;
mod jobs;
mod line_jobs;
mod line_users;
mod outgoing_frame;
mod payers;
mod sale_jobs;
mod text_jobs;
mod ticket_jobs;
mod upkeep_jobs;
mod vocabulary;

use std::collections::{BTreeMap, BTreeSet};

use sluice_checker::checkers::Checkers;
use sluice_core::ledger::Ledger;
use sluice_model::cart_request::CartRequest;
use sluice_model::history::{CallId, RecordedRequest};
use sluice_protocol::Texts;
use sluice_protocol::text::TextFields;

use self::access_paths::AccessPaths;
use self::client_job::ClientJob;
pub(crate) use self::consumers::ConsumerAction;
use self::consumers::SimConsumers;
pub(crate) use self::line_jobs::line_sizes;
use self::line_users::LineUsers;
pub(crate) use self::outgoing_frame::FrameRequest;
use self::payers::CartPayers;
use self::upkeep_jobs::LOST_CARTS;
use crate::coverage::Coverage;
use crate::plan::RunPlan;
use crate::random::SimRng;

/// The information that a client may use, and the checkers and counters to which it reports.
pub(crate) struct WorkloadContext<'a> {
    pub(crate) now_us: u64,
    /// The nodes to which clients send their requests: the voters.
    pub(crate) nodes: &'a [u64],
    /// The nodes that can answer reads, including learners.
    pub(crate) readers: &'a [u64],
    /// The nodes that accept connections.
    pub(crate) running: &'a [u64],
    pub(crate) checkers: &'a mut Checkers,
    pub(crate) coverage: &'a mut Coverage,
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
    payers: CartPayers,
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
            payers: CartPayers::new(plan),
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
        let texts = match self.uses_texts {
            true => vocabulary::texts_of(request, self.jobs[job].is_twin, self.correlation),
            false => Texts::default(),
        };
        let cart = match request {
            RecordedRequest::Cart(request) => request.cart,
            RecordedRequest::TakeOver(item) if LOST_CARTS.contains(&item.user().0) => item.user().0,
            RecordedRequest::Settle(_) | RecordedRequest::ReturnPurchase(..) => {
                let payment = payers::payment_id(job, request);
                let failure = payers::failure_id(request);
                let id = failure.as_ref().map_or(texts.fields().id, String::as_bytes);
                return TextFields { id, note: payment.as_bytes(), ..texts.fields() }.into();
            }
            _ => return texts,
        };
        let order = CartRequest::first_order(cart);
        TextFields { id: order.text().unwrap_or_default().as_bytes(), ..texts.fields() }.into()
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
