//! Each request that changes the ledger is known to the workload and to the model.

use sluice_sim::campaign::run;
use sluice_sim::coverage::Coverage;
use sluice_sim::plan::{RunMode, RunPlan, RunScope};

const SPAN_US: Option<u64> = Some(20_000_000);

const CALM: RunScope =
    RunScope { steps: Some(Vec::new()), jobs: None, no_operator: true, no_digests: true };

/// Seeds whose runs have as many kinds of jobs as a run can have. A run has tickets or a line, and
/// the rarest requests are those of a line.
fn seeds_with_many_kinds_of_jobs() -> impl Iterator<Item = u64> {
    let plans = (1..).map(|seed| RunPlan::new(seed, RunMode::Liveness, SPAN_US, CALM));
    let plans = plans.filter(|it| it.uses_texts && it.checkout_jobs > 0 && it.upkeep_jobs > 0);
    let mut with_tickets = plans.clone().filter(|plan| plan.ticket_buyers > 0);
    let with_line = plans.filter(|plan| plan.line_users > 0).take(12);
    with_tickets.next().into_iter().chain(with_line).chain(with_tickets).map(|plan| plan.seed)
}

/// Seeds whose runs have slots: in turn one with a waiting room, and one with a restored cluster.
fn seeds_with_drops() -> impl Iterator<Item = u64> {
    let plans = (1..).map(|seed| RunPlan::new(seed, RunMode::Liveness, SPAN_US, CALM));
    let plans = plans.filter(|plan| plan.has_slots);
    let with_room = plans.clone().filter(|plan| plan.line_users > 0);
    let restored = plans.filter(|plan| plan.gap_end.is_some());
    with_room.zip(restored).flat_map(|(first, second)| [first.seed, second.seed])
}

#[test]
fn runs_with_faults_reach_each_path_of_drops_and_payments() {
    let (mut coverage, mut missing) = (Coverage::default(), Vec::new());
    for seed in seeds_with_drops().take(16) {
        let outcome = run(seed, RunMode::Liveness, SPAN_US, &RunScope::default(), false);
        println!("seed {seed}: {:?}", outcome.failure);
        assert_eq!(outcome.failure, None);
        coverage.absorb(&outcome.coverage);
        missing = coverage.missing();
        missing.retain(|path| path.starts_with("drop:") || path.starts_with("payment:"));
        println!("these are missing: {missing:?}");
        if missing.is_empty() {
            return;
        }
    }
    panic!("no run has reached {missing:?}");
}

/// The list comes from the declarations of the protocol. A request counts only if the workload has
/// sent it, it has reached the log, and the model has computed the answer that the client has got.
#[test]
fn the_workload_sends_each_write_and_the_model_computes_its_answer() {
    let (mut coverage, mut missing) = (Coverage::default(), Vec::new());
    for seed in seeds_with_many_kinds_of_jobs().take(16) {
        let outcome = run(seed, RunMode::Liveness, SPAN_US, &CALM, false);
        // The simulator's hook hides the message of a panic.
        println!("seed {seed}: {:?}", outcome.failure);
        assert_eq!(outcome.failure, None);
        coverage.absorb(&outcome.coverage);
        missing = coverage.writes().filter(|(_, count)| *count == 0).map(|it| it.0).collect();
        println!("after seed {seed}, these are missing: {missing:?}");
        if missing.is_empty() {
            return;
        }
    }
    panic!("give {missing:?} a job in src/workload, and a rule in the model");
}
