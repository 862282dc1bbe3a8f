//! Tests that replicas detect a difference between their states on their own. The mutant
//! `state_diverges` makes the ledgers differ without changing any answer. The checkers do not
//! compare ledgers here, so only the digests of the replicas can show the difference. The mutant
//! remains enabled for the rest of the process, so there is only one test.

use sluice_core::fault;
use sluice_sim::campaign::run;
use sluice_sim::plan::{RunMode, RunPlan, RunScope};

const SPAN_US: u64 = 180_000_000;
const SEEDS: usize = 12;

mod thorough {
    use super::*;

    /// The replicas report a difference if the mutant is enabled, and report nothing otherwise.
    #[test]
    #[ignore = "takes many seconds"]
    fn replicas_report_a_digest_mismatch_only_if_their_states_differ() {
        // The runs have no fault steps, and the checkers do not compare ledgers.
        let scope = RunScope { steps: Some(Vec::new()), no_digests: true, ..RunScope::default() };
        // Use only seeds whose ledger forgets no id during the run. The mutant changes the order in
        // which ids are forgotten, so with other seeds it would also change answers.
        let forgets_no_ids = |seed: &u64| {
            let plan = RunPlan::new(*seed, RunMode::Liveness, Some(SPAN_US), scope.clone());
            plan.settings.retention_ms > 10 * SPAN_US / 1000
        };
        let failures = || {
            let seeds: Vec<u64> = (1..).filter(forgets_no_ids).take(SEEDS).collect();
            let failed_checker = |seed| {
                let outcome = run(seed, RunMode::Liveness, Some(SPAN_US), &scope, false);
                outcome.failure.map(|failure| failure.checker)
            };
            std::thread::scope(|threads| {
                let runs = seeds.iter().map(|seed| threads.spawn(move || failed_checker(*seed)));
                let runs: Vec<_> = runs.collect();
                runs.into_iter().filter_map(|run| run.join().unwrap()).collect::<Vec<String>>()
            })
        };
        assert_eq!(failures(), Vec::<String>::new());
        assert!(fault::switch_on("state_diverges"));
        let found = failures();
        assert!(found.iter().all(|checker| checker == "digests"), "{found:?}");
        // Some clusters have only one node, and some runs never trigger the bug.
        assert!(found.len() > SEEDS / 3, "found in {} of {SEEDS} runs", found.len());
    }
}
