//! Tests complete runs: a seed always gives the same run, and a few seeds of each kind succeed.

use sluice_sim::campaign::{Campaign, run};
use sluice_sim::plan::{RunMode, RunScope};

/// The virtual duration of a run in these tests.
const SPAN_US: u64 = 20_000_000;

fn hash(seed: u64, mode: RunMode) -> u64 {
    run(seed, mode, Some(SPAN_US), &RunScope::default(), false).hash
}

#[test]
fn the_same_seed_gives_the_same_run_and_another_seed_a_different_one() {
    for mode in [RunMode::Liveness, RunMode::Safety, RunMode::Small] {
        assert_eq!(hash(7, mode), hash(7, mode), "{mode}");
        assert_ne!(hash(7, mode), hash(8, mode), "{mode}");
    }
}

#[test]
fn recording_the_events_does_not_change_a_run() {
    let recorded = run(3, RunMode::Liveness, Some(SPAN_US), &RunScope::default(), true);
    assert_eq!(recorded.hash, hash(3, RunMode::Liveness));
    assert!(recorded.lines.len() > 100, "a run prints many lines");
}

#[test]
fn a_run_without_fault_steps_has_no_faults() {
    let no_steps = RunScope { steps: Some(Vec::new()), no_operator: true, ..RunScope::default() };
    let outcome = run(5, RunMode::Liveness, Some(SPAN_US), &no_steps, false);
    assert_eq!(outcome.failure, None);
    let faults: Vec<_> = outcome
        .coverage
        .rows()
        .into_iter()
        .filter(|(name, count)| name.starts_with("fault") && *count > 0)
        .collect();
    assert!(faults.is_empty(), "{faults:?}");
}

fn campaign(mode: RunMode, seeds: u64) {
    let campaign = Campaign {
        first_seed: 1,
        seeds,
        mode,
        span_us: Some(SPAN_US),
        only_wishes: false,
        threads: 2,
        stops_at_failure: true,
    };
    let report = campaign.run(&|_| true);
    for failed in &report.failed {
        println!("seed {}, {}: {}", failed.seed, failed.mode, failed.failure);
    }
    assert!(report.failed.is_empty(), "the failures are printed above");
    assert!(report.checks.values().sum::<u64>() > 1000, "the campaign checked almost nothing");
}

#[test]
fn liveness_runs_succeed() {
    campaign(RunMode::Liveness, 12);
}

#[test]
fn safety_runs_succeed() {
    campaign(RunMode::Safety, 8);
}

#[test]
fn small_runs_succeed() {
    campaign(RunMode::Small, 40);
}
