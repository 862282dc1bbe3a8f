//! The simulated clients, their requests and their retries.
//!
//! - `client_job`: one job
//! - `jobs`: the jobs, computed from the seed; `choices`: what all kinds of jobs choose alike
//! - `staff_jobs`, `ticket_jobs`: the additional jobs in a run with tickets; `gateway`: the tickets
//! - `checkout_jobs`: the additional jobs in a run with large carts, returns and exchanges
//! - `drop_jobs`: the staff and the buyers of slots; `drop_paths`: the rules that they have reached
//! - `cart_jobs`: the buyers who edit their carts; `payers`: the payments of all buyers
//! - `extension_jobs`: the additional jobs in a run in which requests choose deadlines
//! - `line_jobs`, `line_users`: the additional jobs in a run with a line
//! - `text_jobs`: the additional jobs in a run with texts; `vocabulary`: the texts of all its jobs
//! - `upkeep_jobs`: the additional jobs in a run with imports, pools and connectors
//! - `access_paths`: counts which rules of tickets, tiers and bans the replies have reached
//! - `exchange`: sends requests and processes replies; `outgoing_frame`: its frames
//! - `consumers`: members of consumer groups
//! - `consumer_requests`: which requests the consumers send
//! - `deliveries`: how the consumers process events
//!
//! A job contains all requests for one purpose. Examples are: hold and pay, hold and abandon,
//! pay too late, or restock. If a reply is lost or late, the client repeats the request or gives
//! up. After all faults have ended, the clients repeat a request for each id and each cart whose
//! outcome was unknown at some time.
//!
//! The clients use only information that real clients have: answers, and hints about the leader.
//! Only staff take the revision of a drop from the model, instead of reading it.

mod access_paths;
mod cart_jobs;
mod checkout_jobs;
mod choices;
mod client_job;
mod consumer_requests;
pub(crate) mod consumers;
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
mod staff_jobs;
mod text_jobs;
mod ticket_jobs;
mod upkeep_jobs;
mod vocabulary;

use std::collections::BTreeMap;

use sluice_checker::checkers::Checkers;
use sluice_model::cart_request::RecordedHold;
use sluice_model::history::{CallId, RecordedRequest};
use sluice_protocol::basket::OrderLink;
use sluice_protocol::text::TextFields;
use sluice_protocol::{ReservationId, Texts};

use self::access_paths::AccessPaths;
use self::client_job::ClientJob;
pub(crate) use self::consumers::ConsumerAction;
use self::consumers::SimConsumers;
pub(crate) use self::line_jobs::line_sizes;
use self::line_users::LineUsers;
pub(crate) use self::outgoing_frame::FrameRequest;
use self::payers::CartPayers;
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
    /// For each id and cart, the first request whose outcome was unknown, with its job.
    requests_in_doubt: BTreeMap<u128, (usize, RecordedRequest)>,
    /// The number of each cart, by the id of its first order.
    carts: BTreeMap<ReservationId, u64>,
    /// Whether all faults have ended.
    is_healed: bool,
    /// The index of the first probe in `jobs`, and the number of retries of all probes. A probe is
    /// a job that holds free units after all faults have ended.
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
        let jobs = jobs::draw_jobs(plan, fault_times_us);
        let holds = jobs.iter().flat_map(|job| &job.requests).filter_map(|it| it.request.hold());
        Self {
            carts: holds.map(|hold| (hold.id, hold.cart)).collect(),
            random: plan.random("workload", 0),
            jobs,
            targets: vec![1; plan.clients],
            frames: BTreeMap::new(),
            correlation: 0,
            requests_in_doubt: BTreeMap::new(),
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

    /// Creates the jobs that put the ordinary products on their own terms again. Returns them.
    pub(crate) fn end_ticket_drops(&mut self) -> Vec<usize> {
        let from = self.jobs.len();
        let requests = staff_jobs::end_drops();
        self.jobs.extend(requests.map(|request| ClientJob::with_steps(0, 0, vec![(0, request)])));
        (from..self.jobs.len()).collect()
    }

    /// The texts with which a job sends this request.
    fn texts_of(&self, job: usize, request: &RecordedRequest) -> Texts {
        let ClientJob { is_twin, payer, .. } = self.jobs[job];
        let texts = match self.uses_texts {
            true => vocabulary::texts_of(request, is_twin, self.correlation),
            false => Texts::default(),
        };
        let returned = match request {
            RecordedRequest::Settle(_) | RecordedRequest::ReturnPurchase(..) => {
                let payment = payers::payment_id(payer.unwrap_or(job), request);
                let failure = payers::failure_id(request);
                let id = failure.as_ref().map_or(texts.fields().id, String::as_bytes);
                return TextFields { id, note: payment.as_bytes(), ..texts.fields() }.into();
            }
            RecordedRequest::Return(item, _) => item.order(),
            RecordedRequest::Replace(request) => request.shared.line.order(),
            _ => {
                let id = match request {
                    RecordedRequest::Hold(hold) => Some(hold.id),
                    RecordedRequest::TakeOver(item) => Some(item.id()),
                    _ => request.id().map(ReservationId),
                };
                let Some(name) = id.and_then(|id| self.order_name(id)) else { return texts };
                let name = if is_twin { name.to_uppercase() } else { name };
                return TextFields { id: name.as_bytes(), ..texts.fields() }.into();
            }
        };
        let name = self.order_name(returned).expect("staff take back only the units of carts");
        let mut order = Vec::new();
        OrderLink::new(returned, 0, 0, 0, false).write(name.as_bytes(), &mut order);
        TextFields { order: &order, ..texts.fields() }.into()
    }

    /// The text of an id, if it is that of the first order of a cart.
    fn order_name(&self, id: ReservationId) -> Option<String> {
        RecordedHold::order_key(*self.carts.get(&id)?, 1).text().map(str::to_owned)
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
