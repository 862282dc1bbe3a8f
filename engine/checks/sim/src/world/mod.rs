//! The simulated world: hosts that run the real core, the network between them, clients, and
//! virtual time. Everything runs on one thread, and a seed determines the run.
//!
//! - `schedule`, `event`: virtual time and the scheduled events
//! - `host`, `process`: the machines and their processes
//! - `process_lifecycle`: starts, stops and crashes processes
//! - `process_inputs`: passes inputs to processes, and executes their actions
//! - `messages`: delivers messages, requests and replies
//! - `stores`: the real stores. `store_calls` calls them for `log_writes`, `snapshot_jobs`,
//!   `events` and `event_fetches`.
//! - `frames`: converts recorded requests to frames, and their replies back
//! - `consumer_calls`: the requests and replies of consumers
//! - `checking`: reports to the checkers
//! - `true_time`, `clock_checks`: compare ledger time with the true time
//! - `faults`: applies the faults of the nemesis, with `network_faults` and `disk_faults`
//! - `operator`, `membership_changes`: change the membership
//! - `convergence`: the end of a run, when all faults have ended and the cluster must recover
//!
//! The world reports everything to [`Checkers`], which check the invariants. Deliberately not here:
//! the parameters of a run (`plan`), and series of runs (`campaign`).

mod checking;
mod clock_checks;
mod consumer_calls;
mod convergence;
mod disk_faults;
mod event;
mod event_fetches;
mod events;
mod faults;
mod frames;
mod host;
mod log_writes;
mod membership_changes;
mod messages;
mod network_faults;
mod operator;
mod process;
mod process_inputs;
mod process_lifecycle;
mod schedule;
mod snapshot_jobs;
mod store_calls;
mod stores;
mod true_time;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use sluice_checker::checkers::{CheckCounts, CheckerSetup, Checkers, Violation};
use sluice_core::replica::disk::Membership;
use sluice_model::cart_request::RecordedHold;
use sluice_protocol::ids::{ClusterId, NodeId};
use sluice_storage::data_dir::DataDirIdentity;

use self::event::{ProcessInput, WorldEvent};
use self::host::Host;
use self::operator::Operator;
use self::schedule::Schedule;
use self::true_time::TrueTimeChecker;
use crate::clock::{START_MS, SimClock};
use crate::coverage::Coverage;
use crate::disk::SimDisk;
use crate::nemesis::{self, FaultStep};
use crate::net::{Endpoint, SimNet};
use crate::plan::{RunMode, RunPlan};
use crate::random::SimRng;
use crate::trace::Trace;
use crate::workload::consumers::CORRELATION_FIRST;
use crate::workload::{SimWorkload, WorkloadContext};

/// The cluster id. It is the same in all runs.
const CLUSTER: ClusterId = ClusterId(0x51u128);

/// Why a run failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunFailure {
    /// The checker that found the violation.
    pub checker: String,
    /// A description of the violation.
    pub what: String,
    /// The virtual time of the violation, in microseconds.
    pub at_us: u64,
}

impl fmt::Display for RunFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {:.6} s: {}", self.checker, self.at_us as f64 / 1e6, self.what)
    }
}

/// The result of a run.
#[derive(Debug)]
pub struct RunOutcome {
    /// The parameters of the run.
    pub plan: RunPlan,
    /// The first violation, if there was one.
    pub failure: Option<RunFailure>,
    /// A hash of all events. Two runs with the same hash were identical.
    pub hash: u64,
    /// The number of events.
    pub events: u64,
    /// The virtual duration in microseconds.
    pub simulated_us: u64,
    /// How often each path and status occurred.
    pub coverage: Coverage,
    /// How often each checker was used. Empty if the run failed.
    pub check_counts: CheckCounts,
    /// The fault steps of the run.
    pub steps: Vec<FaultStep>,
    /// A line for each event, if the trace was requested.
    pub lines: Vec<String>,
}

/// A fault step that has begun: the affected hosts and the changed links.
#[derive(Debug)]
struct ActiveFault {
    step: usize,
    hosts: Vec<usize>,
    changed_links: Vec<(Endpoint, Endpoint)>,
    /// Whether the step suspends the hosts.
    has_paused_hosts: bool,
}

/// A simulated cluster with its clients. Create it with [`Self::new`], and call [`Self::run`] to
/// execute the whole run.
pub struct World {
    plan: RunPlan,
    random: SimRng,
    schedule: Schedule<WorldEvent>,
    /// The virtual time of the last call to a store. The logs use it as their clock.
    store_clock_us: Arc<AtomicU64>,
    hosts: Vec<Host>,
    net: SimNet,
    workload: SimWorkload,
    /// The requests of each frame with carts, by its correlation.
    sent_carts: BTreeMap<u64, Vec<RecordedHold>>,
    steps: Vec<FaultStep>,
    active_faults: Vec<ActiveFault>,
    operator: Operator,
    checkers: Checkers,
    true_time: TrueTimeChecker,
    coverage: Coverage,
    trace: Trace,
    failure: Option<RunFailure>,
    /// The nodes to which clients connect: the voters of the newest membership.
    contact_nodes: Vec<u64>,
    /// The newest membership that any node has applied, and its log index.
    newest_membership: (u64, Membership),
    /// Whether all faults have ended.
    is_healed: bool,
    /// The latest ledger time of any node.
    ledger_ms: u64,
    /// How far the clocks of all hosts are ahead of virtual time after the end of the faults, in
    /// milliseconds.
    clocks_ahead_ms: u64,
}

impl World {
    /// Creates the world at the start of a run. `with_trace` requests a trace.
    pub fn new(plan: RunPlan, with_trace: bool) -> Self {
        let random = plan.random("world", 0);
        let voters: Vec<u64> = (1..=plan.voters).collect();
        let incarnations =
            voters.iter().map(|node| (*node, plan.random("disk", *node).next_u64())).collect();
        let members = Membership { voters: voters.clone(), incarnations, ..Membership::default() };
        let steps = nemesis::schedule(&plan);
        let fault_times_us: Vec<u64> =
            steps.iter().map(|step| step.at_us).filter(|at| *at != u64::MAX).collect();
        let setup = CheckerSetup {
            members: members.clone(),
            settings: plan.settings,
            gap_end: plan.gap_end,
            disks_are_reliable: plan.disks_are_reliable,
            searches_order: plan.mode == RunMode::Small,
            drift_ppm_max: nemesis::DRIFT_PPM_MAX,
            wait_us_max: convergence::WAIT_US_MAX,
            ..CheckerSetup::new(&voters)
        };
        let setup = CheckerSetup {
            digest_every: if plan.scope.no_digests { 0 } else { setup.digest_every },
            ..setup
        };
        let mut world = Self {
            schedule: Schedule::new(),
            store_clock_us: Arc::default(),
            hosts: Vec::new(),
            net: SimNet::new(plan.random("net", 0)),
            workload: SimWorkload::new(&plan, &fault_times_us),
            sent_carts: BTreeMap::new(),
            steps,
            active_faults: Vec::new(),
            operator: Operator::new(&plan),
            checkers: Checkers::new(setup),
            true_time: TrueTimeChecker::default(),
            coverage: Coverage::default(),
            trace: Trace::new(with_trace),
            failure: None,
            contact_nodes: voters.clone(),
            newest_membership: (0, members.clone()),
            is_healed: false,
            ledger_ms: 0,
            clocks_ahead_ms: 0,
            random,
            plan,
        };
        for node in voters {
            world.add_host(node, members.clone());
        }
        world.schedule_first_events();
        world
    }

    /// Adds a machine with an empty disk, and returns its index in `hosts`.
    fn add_host(&mut self, node: u64, members: Membership) -> usize {
        let host_index = self.hosts.len();
        let mut random = self.plan.random("host", host_index as u64);
        let disk = self.new_disk(node, members);
        let skew_ms = random.between(0, 400) as i64 - 200;
        let drift_ppm = random.between(0, 200) as i64 - 100;
        let mut clock = SimClock::new(skew_ms, drift_ppm);
        if self.is_healed {
            clock.set(self.now_us(), START_MS + self.now_us() / 1000 + self.clocks_ahead_ms);
        }
        self.hosts.push(Host::new(node, disk, clock, random));
        host_index
    }

    fn new_disk(&self, node: u64, members: Membership) -> SimDisk {
        let incarnation = self.plan.random("disk", node).next_u64();
        let identity = DataDirIdentity { cluster: CLUSTER, node: NodeId(node), incarnation };
        SimDisk::new(identity, members, self.plan.settings).with_gap_end(self.plan.gap_end)
    }

    /// Schedules the first start of each process, the faults, the client jobs and the consumers.
    fn schedule_first_events(&mut self) {
        for host in 0..self.hosts.len() {
            let at_us = self.random.below(50_000);
            self.schedule.at(at_us, WorldEvent::Start { host });
        }
        for (number, step) in
            self.steps.iter().enumerate().filter(|(_, step)| step.at_us != u64::MAX)
        {
            self.schedule.at(step.at_us, WorldEvent::BeginFault(number));
        }
        for (number, job) in self.workload.jobs.iter().enumerate() {
            if job.begins_us != u64::MAX {
                self.schedule.at(job.begins_us, WorldEvent::Job(number));
            }
        }
        for consumer in 0..self.workload.consumers.len() {
            let at_us = self.random.below(3_000_000);
            self.schedule.at(at_us, WorldEvent::Consumer(consumer));
        }
        self.schedule.at(1_000_000, WorldEvent::Operator);
    }

    fn now_us(&self) -> u64 {
        self.schedule.now_us()
    }

    /// Records the first failure. It ends the run.
    fn fail(&mut self, checker: &str, what: String) {
        if self.failure.is_none() {
            let at_us = self.now_us();
            self.trace.add_line(at_us, || format!("FAILURE {checker}: {what}"));
            self.failure = Some(RunFailure { checker: checker.to_owned(), what, at_us });
        }
    }

    /// Records the result of a check. A violation ends the run.
    fn record_check(&mut self, result: Result<(), Violation>) {
        if let Err(violation) = result {
            self.fail(violation.checker, violation.what);
        }
    }

    /// Handles all events up to a time, or up to the first failure.
    fn run_until(&mut self, until_us: u64) {
        while self.failure.is_none() {
            let Some(event) = self.schedule.next(until_us) else { return };
            self.handle(event);
        }
    }

    /// Executes the whole run and returns its result.
    pub fn run(mut self) -> RunOutcome {
        self.run_until(self.plan.span_us);
        if self.failure.is_none() {
            self.converge();
        }
        let simulated_us = self.now_us();
        let mut check_counts = CheckCounts::default();
        if self.failure.is_none() {
            let checkers =
                std::mem::replace(&mut self.checkers, Checkers::new(CheckerSetup::new(&[])));
            match checkers.finish() {
                Ok(counts) => check_counts = counts,
                Err(violation) => self.fail(violation.checker, violation.what),
            }
        }
        check_counts.checkout_cases.iter().for_each(|case| self.coverage.count_case(*case));
        check_counts.payment_cases.iter().for_each(|case| self.coverage.count_payment(*case));
        self.coverage.count_requests(&check_counts.logged_requests);
        RunOutcome {
            failure: self.failure,
            hash: self.trace.hash(),
            events: self.trace.events(),
            simulated_us,
            coverage: self.coverage,
            check_counts,
            steps: self.steps,
            lines: self.trace.lines().to_vec(),
            plan: self.plan,
        }
    }

    fn handle(&mut self, event: WorldEvent) {
        match event {
            WorldEvent::Process { host, process_number, input } => {
                if self.hosts[host].process_number != process_number {
                    return;
                }
                if self.hosts[host].is_paused() {
                    self.hosts[host].backlog.push(WorldEvent::Process {
                        host,
                        process_number,
                        input,
                    });
                    return;
                }
                self.trace.event(self.schedule.now_us(), crate::trace::PROCESS_INPUT, host as u64);
                self.handle_input(host, input);
            }
            WorldEvent::Peer { host, bytes } => self.deliver_message(host, bytes),
            WorldEvent::Request { host, request } => self.deliver_request(host, *request),
            WorldEvent::Replies { correlation, replies } => {
                self.trace.event(
                    self.schedule.now_us(),
                    crate::trace::REPLIES_ARRIVED,
                    correlation,
                );
                if correlation >= CORRELATION_FIRST {
                    return self.deliver_to_consumer(correlation, &replies);
                }
                self.run_workload(|workload, context| {
                    workload.handle_replies(correlation, replies, context)
                });
            }
            WorldEvent::ClientTimeout { correlation } if correlation >= CORRELATION_FIRST => {
                let next = self.workload.consumers.handle_timeout(correlation, &self.contact_nodes);
                if let Some((consumer, delay_us)) = next {
                    self.schedule.after(delay_us, WorldEvent::Consumer(consumer));
                }
            }
            WorldEvent::ClientTimeout { correlation } => {
                self.run_workload(|workload, context| {
                    Ok(workload.handle_timeout(correlation, context))
                });
            }
            WorldEvent::Job(job) => self.continue_job(job),
            WorldEvent::Consumer(consumer) => self.continue_consumer(consumer),
            WorldEvent::BeginFault(step) => self.begin_fault(step),
            WorldEvent::EndFault(step) => self.end_fault(step),
            WorldEvent::ContinueFault { step, round } => self.continue_fault(step, round),
            WorldEvent::Start { host } => self.start(host),
            WorldEvent::Operator => self.operate(),
        }
    }

    fn schedule_input(&mut self, host: usize, delay_us: u64, input: ProcessInput) {
        let process_number = self.hosts[host].process_number;
        self.schedule.after(delay_us, WorldEvent::Process { host, process_number, input });
    }

    /// Calls a method of the simulated clients, and passes to it only information that real clients
    /// have too.
    fn with_workload<T>(
        &mut self,
        action: impl FnOnce(&mut SimWorkload, &mut WorkloadContext<'_>) -> T,
    ) -> T {
        let running = self.running_nodes();
        let readers: Vec<u64> = self.newest_membership.1.nodes().collect();
        let mut context = WorkloadContext {
            now_us: self.schedule.now_us(),
            nodes: &self.contact_nodes,
            readers: &readers,
            running: &running,
            checkers: &mut self.checkers,
            coverage: &mut self.coverage,
        };
        action(&mut self.workload, &mut context)
    }

    /// Calls a method of the simulated clients, and schedules their next actions.
    fn run_workload(
        &mut self,
        action: impl FnOnce(
            &mut SimWorkload,
            &mut WorkloadContext<'_>,
        ) -> Result<Vec<(usize, u64)>, Violation>,
    ) {
        match self.with_workload(action) {
            Ok(next_jobs) => {
                for (job, delay_us) in next_jobs {
                    self.schedule.after(delay_us, WorldEvent::Job(job));
                }
            }
            Err(violation) => self.fail(violation.checker, violation.what),
        }
    }
}
