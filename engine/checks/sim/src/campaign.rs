//! Executes a *campaign*: many simulation runs in parallel, each with its own seed. Adds up their
//! results.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use crate::coverage::Coverage;
use crate::panics;
use crate::plan::{RunMode, RunPlan, RunScope};
use crate::workload::line_sizes;
use crate::world::{RunFailure, RunOutcome, World};
use sluice_checker::checkers::CheckCounts;

/// Runs whose seed is a multiple of this number are executed twice, to check that they are
/// deterministic.
const REPEAT_EVERY_SEEDS: u64 = 16;

/// The runs to execute.
#[derive(Clone, Debug)]
pub struct Campaign {
    /// The first seed.
    pub first_seed: u64,
    /// The number of runs. Each run has its own seed.
    pub seeds: u64,
    /// The kind of the runs.
    pub mode: RunMode,
    /// The time during which faults and client jobs can start in each run, in microseconds of
    /// virtual time. If it is `None`, the seed determines it.
    pub span_us: Option<u64>,
    /// Whether to skip the seeds without a line whose users name products.
    pub only_wishes: bool,
    /// The number of runs that are executed at the same time.
    pub threads: usize,
    /// Whether to stop after the first failure.
    pub stops_at_failure: bool,
}

/// A failed run.
#[derive(Clone, Debug)]
pub struct FailedRun {
    /// The seed.
    pub seed: u64,
    /// The kind of the run.
    pub mode: RunMode,
    /// The failure.
    pub failure: RunFailure,
}

/// The results of a campaign.
#[derive(Debug, Default)]
pub struct CampaignReport {
    /// The number of completed runs.
    pub runs: u64,
    /// The total virtual time.
    pub simulated_us: u64,
    /// The total number of simulated events.
    pub events: u64,
    /// The situations that occurred in the runs.
    pub coverage: Coverage,
    /// The number of checks per checker.
    pub checks: BTreeMap<&'static str, u64>,
    /// The failed runs, sorted by seed.
    pub failed: Vec<FailedRun>,
}

/// Executes one run. `scope` says which parts of it are executed, and `with_trace` whether the
/// outcome contains a trace.
pub fn run(
    seed: u64,
    mode: RunMode,
    span_us: Option<u64>,
    scope: &RunScope,
    with_trace: bool,
) -> RunOutcome {
    panics::capture_panics();
    let plan = RunPlan::new(seed, mode, span_us, scope.clone());
    let outcome = catch_unwind(AssertUnwindSafe(|| World::new(plan.clone(), with_trace).run()));
    outcome.unwrap_or_else(|_| RunOutcome {
        failure: Some(RunFailure {
            checker: "simulator".to_owned(),
            what: format!("the simulator panicked: {}", panics::last_panic()),
            at_us: 0,
        }),
        hash: 0,
        events: 0,
        simulated_us: 0,
        coverage: Coverage::default(),
        check_counts: CheckCounts::default(),
        steps: crate::nemesis::schedule(&plan),
        lines: Vec::new(),
        plan,
    })
}

impl Campaign {
    /// Executes all runs. Calls `progress` after each run. If it returns false, no other run is
    /// started.
    pub fn run(&self, progress: &(dyn Fn(&RunOutcome) -> bool + Sync)) -> CampaignReport {
        let seeds = (self.first_seed..).filter(|seed| !self.only_wishes || self.has_wishes(*seed));
        let (seeds, stop) = (Mutex::new((0..self.seeds).zip(seeds)), AtomicBool::new(false));
        let report = Mutex::new(CampaignReport::default());
        let worker = || {
            while !stop.load(Ordering::Relaxed) {
                let next = seeds.lock().expect("no thread panics while it holds the lock").next();
                let Some((_, seed)) = next else { return };
                let outcome = self.run_one(seed);
                let continues =
                    progress(&outcome) && !(self.stops_at_failure && outcome.failure.is_some());
                stop.fetch_or(!continues, Ordering::Relaxed);
                report.lock().expect("no thread panics while it holds the lock").add(outcome);
            }
        };
        thread::scope(|scope| {
            for _ in 0..self.threads {
                scope.spawn(worker);
            }
        });
        let mut report = report.into_inner().expect("no thread panics while it holds the lock");
        report.failed.sort_by_key(|failed| failed.seed);
        report
    }

    /// A small run has no line, so its seed is judged like that of a large one.
    fn has_wishes(&self, seed: u64) -> bool {
        let plan = RunPlan::new(seed, RunMode::Liveness, self.span_us, RunScope::default());
        plan.line_users > 0 && !line_sizes(&plan).is_empty()
    }

    fn run_one(&self, seed: u64) -> RunOutcome {
        let mut outcome = run(seed, self.mode, self.span_us, &RunScope::default(), false);
        if outcome.failure.is_none() && seed.is_multiple_of(REPEAT_EVERY_SEEDS) {
            let repeated = run(seed, self.mode, self.span_us, &RunScope::default(), false);
            if repeated.hash != outcome.hash {
                let message = format!(
                    "the same seed gave {:016x} after {} events, then {:016x} after {}",
                    outcome.hash, outcome.events, repeated.hash, repeated.events
                );
                outcome.failure =
                    Some(RunFailure { checker: "determinism".to_owned(), what: message, at_us: 0 });
            }
        }
        outcome
    }
}

impl CampaignReport {
    fn add(&mut self, outcome: RunOutcome) {
        self.runs += 1;
        self.simulated_us += outcome.simulated_us;
        self.events += outcome.events;
        self.coverage.absorb(&outcome.coverage);
        for (checker, checks) in outcome.check_counts.checks {
            *self.checks.entry(checker).or_default() += checks;
        }
        if let Some(failure) = outcome.failure {
            self.failed.push(FailedRun {
                seed: outcome.plan.seed,
                mode: outcome.plan.mode,
                failure,
            });
        }
    }

    /// The total virtual time in hours.
    pub fn hours(&self) -> f64 {
        self.simulated_us as f64 / 3.6e9
    }
}
