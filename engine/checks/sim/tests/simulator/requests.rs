//! Each request that changes the ledger is known to the workload and to the model.

use sluice_sim::campaign::run;
use sluice_sim::coverage::Coverage;
use sluice_sim::plan::{RunMode, RunScope};

/// The list comes from the declarations of the protocol. A request counts only if the workload has
/// sent it, it has reached the log, and the model has computed the answer that the client has got.
#[test]
fn the_workload_sends_each_write_and_the_model_computes_its_answer() {
    let no_faults = RunScope { steps: Some(Vec::new()), no_operator: true, ..RunScope::default() };
    let (mut coverage, mut missing) = (Coverage::default(), Vec::new());
    for seed in 1..=60 {
        let outcome = run(seed, RunMode::Liveness, Some(20_000_000), &no_faults, false);
        assert_eq!(outcome.failure, None, "seed {seed}");
        coverage.absorb(&outcome.coverage);
        missing = coverage.writes().filter(|(_, count)| *count == 0).map(|it| it.0).collect();
        if missing.is_empty() {
            return;
        }
    }
    panic!("give {missing:?} a job in src/workload, and a rule in the model");
}
