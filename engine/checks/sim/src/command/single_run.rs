//! The commands `sluice-sim replay` and `sluice-sim shrink`, which work on a single run.

use clap::Args;
use sluice_sim::campaign;
use sluice_sim::plan::{RunMode, RunScope};
use sluice_sim::shrink::Shrinker;
use sluice_sim::world::RunOutcome;

use super::{RunOptions, RunScopeArgs, commit, options};

/// The arguments of `replay`.
#[derive(Debug, Args)]
pub(crate) struct ReplayArgs {
    /// Seed of the run
    seed: u64,
    #[command(flatten)]
    run_options: RunOptions,
    #[command(flatten)]
    scope: RunScopeArgs,
    /// Print the events of the run
    #[arg(long)]
    events: bool,
}

/// The arguments of `shrink`.
#[derive(Debug, Args)]
pub(crate) struct ShrinkArgs {
    /// Seed of the run
    seed: u64,
    #[command(flatten)]
    run_options: RunOptions,
    /// Maximum number of runs to try
    #[arg(long, default_value_t = 400)]
    tries: usize,
}

/// Repeats a run. Returns whether it succeeded.
pub(crate) fn replay(args: &ReplayArgs) -> Result<bool, String> {
    args.run_options.switch_on_mutant();
    let scope = args.scope.scope()?;
    let outcome = campaign::run(
        args.seed,
        args.run_options.mode,
        args.run_options.span_us(),
        &scope,
        args.events,
    );
    for line in &outcome.lines {
        println!("{line}");
    }
    if args.events {
        print_steps(&outcome);
    }
    println!(
        "seed {}, {}, {} voters, {:.1} s, {} events, {} entries, trace {:016x}",
        args.seed,
        outcome.plan.mode,
        outcome.plan.voters,
        outcome.simulated_us as f64 / 1e6,
        outcome.events,
        outcome.check_counts.committed,
        outcome.hash
    );
    if let Some(failure) = &outcome.failure {
        println!("failed at commit {}: {failure}", commit());
    }
    Ok(outcome.failure.is_none())
}

fn print_steps(outcome: &RunOutcome) {
    for (number, step) in
        outcome.steps.iter().enumerate().filter(|(_, step)| step.at_us != u64::MAX)
    {
        let (at_s, for_s) = (step.at_us as f64 / 1e6, step.for_us as f64 / 1e6);
        println!("step {number} at {at_s:.3} s for {for_s:.3} s: {:?}", step.fault);
    }
}

/// Searches for the shortest run that still fails. Returns true if the original run does not fail.
pub(crate) fn shrink(args: &ShrinkArgs) -> Result<bool, String> {
    args.run_options.switch_on_mutant();
    let find_failure = |scope: &RunScope| {
        let outcome = campaign::run(
            args.seed,
            args.run_options.mode,
            args.run_options.span_us(),
            scope,
            false,
        );
        outcome.failure.map(|failure| (failure.checker, outcome.plan.mode))
    };
    let Some((checker, mode)) = find_failure(&RunScope::default()) else {
        println!("seed {} does not fail", args.seed);
        return Ok(true);
    };
    let outcome = campaign::run(
        args.seed,
        args.run_options.mode,
        args.run_options.span_us(),
        &RunScope::default(),
        false,
    );
    let mut shrinker = Shrinker::new(outcome.steps.len(), outcome.plan.jobs, args.tries);
    let scope = shrinker.shrink(|scope| {
        find_failure(scope).is_some_and(|(other_checker, _)| other_checker == checker)
    });
    print_shrunk(args, mode, &scope, shrinker.tries());
    Ok(false)
}

fn print_shrunk(args: &ShrinkArgs, mode: RunMode, scope: &RunScope, tries: usize) {
    let outcome =
        campaign::run(args.seed, args.run_options.mode, args.run_options.span_us(), scope, false);
    print_steps(&outcome);
    if let Some(failure) = &outcome.failure {
        println!("after {tries} tries, at commit {}: {failure}", commit());
    }
    println!(
        "  sluice-sim replay {} {} --events",
        args.seed,
        options(mode, &args.run_options, scope)
    );
}
