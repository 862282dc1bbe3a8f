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

/// The bugs below were found in runs without drops. A drop would give their seeds other runs.
fn without_drops() -> RunScope {
    RunScope { no_drops: true, ..RunScope::default() }
}

/// The bug: the simulator compared the tokens with the free units while an abandoned request was
/// between a frontend and the replica. With this seed, a client sends one just before the end.
#[test]
fn a_request_at_the_end_of_a_run_is_no_lost_token() {
    let outcome = run(253, RunMode::Liveness, None, &without_drops(), false);
    assert!(outcome.failure.is_none(), "{:?}", outcome.failure);
}

/// The bug: the simulated operator wanted to remove one of five voters, although two others had
/// lost their disks. The leader was right to refuse, so the run never ended.
#[test]
fn the_operator_replaces_lost_voters_before_it_removes_a_working_one() {
    let outcome = run(1_798_306_084_417, RunMode::Liveness, None, &without_drops(), false);
    assert!(outcome.failure.is_none(), "{:?}", outcome.failure);
}

/// The bug: a request timed out after the faults had ended, and its repetition got `Queueing`. The
/// simulated client did not resolve the id.
#[test]
fn a_client_resolves_an_id_that_comes_into_doubt_after_the_faults() {
    let outcome = run(1_798_306_829_807, RunMode::Liveness, None, &without_drops(), false);
    assert!(outcome.failure.is_none(), "{:?}", outcome.failure);
}

/// The bug: two clients sent the same ticket at once, and the later one came first in the entry.
/// The search gave each call the verdict of the other, and found no order.
#[test]
fn equal_requests_in_one_entry_keep_their_own_verdicts() {
    let outcome = run(2007, RunMode::Small, None, &RunScope::default(), false);
    assert!(outcome.failure.is_none(), "{:?}", outcome.failure);
}

/// The bug: a cart changed to a product whose last unit a waiting room had promised to another
/// user. The leader refused it without the log, and the model knew no promises of the past.
#[test]
fn the_model_accepts_the_refusal_of_a_change_to_promised_units() {
    let outcome = run(13, RunMode::Liveness, None, &RunScope::default(), false);
    assert!(outcome.failure.is_none(), "{:?}", outcome.failure);
}

/// The bug: the model expired two holds from one list of orders by their ids.
#[test]
fn listed_holds_with_one_deadline_expire_in_the_order_of_their_arrival() {
    let outcome = run(107, RunMode::Liveness, None, &RunScope::default(), false);
    assert!(outcome.failure.is_none(), "{:?}", outcome.failure);
}

/// The bug: the leader refused a waiting cart for the secret of its key without the log, and the
/// model knew no secrets of the past.
#[test]
fn the_model_accepts_the_refusal_of_an_entry_with_another_secret() {
    let scope = RunScope { no_digests: true, ..RunScope::default() };
    let outcome = run(121, RunMode::Liveness, None, &scope, false);
    assert!(outcome.failure.is_none(), "{:?}", outcome.failure);
}

/// The bug: the recording of the catalogue began just after an offer. The model then waited until
/// the order system had read an event that did not exist.
#[test]
fn an_offer_from_before_the_recording_is_read_with_the_last_event() {
    let outcome = run(1_799_177_553_915, RunMode::Liveness, None, &RunScope::default(), false);
    assert!(outcome.failure.is_none(), "{:?}", outcome.failure);
}

/// The bug: a user whose wish was refused came back with a later place, and got a ticket at once
/// for the kept one. The checker knew only the later place.
#[test]
fn a_kept_place_returns_when_its_user_presents_a_later_one() {
    let outcome = run(1_799_177_553_924, RunMode::Liveness, None, &RunScope::default(), false);
    assert!(outcome.failure.is_none(), "{:?}", outcome.failure);
}
