//! The command `sluice-sim bugs`: switches on each known bug, and checks that the simulator detects
//! it.
//!
//! A bug is switched on for the whole process. So this program starts itself once for each bug.

use std::process::{Command, Stdio};
use std::time::Instant;

use clap::Args;
use serde_json::Value;
use sluice_core::fault::{KeptBecause, ListedMutant};
use sluice_sim::plan::RunMode;

use super::{RunOptions, known_bugs};

/// Bugs that no simulated run can detect, with the reasons.
const UNDETECTABLE: &[(&str, &str)] = &[
    ("report_before_write", "the bug is in a thread of the server"),
    ("sync_mark_not_checked", "no simulated fault removes only the end of a synced log"),
    (
        "index_before_product_states",
        "the bug has an effect only if two threads run at the same time",
    ),
    ("chunk_failure_ignored", "simulated leaders soon replace the blocked snapshot"),
    ("half_basket", "only stored logs have baskets"),
    ("refuse_before_sweep", "only stored logs have reserves"),
    ("queueing_before_stock", "only stored logs have reserves"),
    ("refusal_not_pinned", "only stored logs have refusals that the ledger remembers"),
    ("folded_order_sells_again", "only stored logs repeat an order by its id"),
    ("close_forgets_opening", "only stored logs create a sale that is no drop"),
    ("line_keeps_old_start", "only stored logs move the start of a sale that is no drop"),
    ("forgotten_drop_used", "only in an older format does a command remove an overdue drop"),
    ("list_passes_visitors", "no simulated drop has both a room and a list"),
    ("returns_never_pause", "the bug only delays answers"),
    ("pool_strands_lost_delivery", "no checker waits until a pool has delivered each event"),
    ("message_unchecked", "simulated nodes never send invalid messages"),
    (
        "new_members_not_greeted",
        "the bug has an effect only if a leader's disk is copied while a member is added and an election takes place, which is very rare",
    ),
];

/// Bugs that show only while the users of a line compete for the products that they name. One run
/// in twelve has such users, and in a long run they rarely meet. So the command searches only with
/// these runs, and makes them short, unless the user has chosen a kind of run.
const FOUND_AMONG_WISHES: &[&str] =
    &["ticket_takes_promised_units", "late_confirm_takes_promised_units"];
const WISHES_SPAN_MINUTES: f64 = 0.5;

/// The runs with which the command searches for a bug.
#[derive(Clone, Copy)]
struct BugSearch {
    mode: RunMode,
    only_wishes: bool,
}

/// The arguments of `bugs`.
#[derive(Debug, Args)]
pub(crate) struct BugsArgs {
    #[command(flatten)]
    run_options: RunOptions,
    /// Time limit for each bug in seconds
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// First seed
    #[arg(long, default_value_t = 1)]
    first_seed: u64,
}

/// Switches on each bug and executes runs until one fails. Then executes runs with the same seeds
/// without a bug. Returns whether all bugs were detected and no run without a bug failed.
pub(crate) fn bugs(args: &BugsArgs) -> Result<bool, String> {
    let is_selected = |name: &str| match args.run_options.mutant {
        Some(only) => only == name,
        None => UNDETECTABLE.iter().all(|(other, _)| *other != name),
    };
    let mutants = known_bugs()?.iter().filter(|mutant| is_selected(mutant.name));
    let (mut times, mut missed) = (Vec::new(), Vec::new());
    // The kinds of runs, each with the highest number of runs that a bug has needed.
    let mut searches = [(args.run_options.mode, false), (RunMode::Liveness, true)]
        .map(|(mode, only_wishes)| (BugSearch { mode, only_wishes }, 1));
    for mutant in mutants {
        let name = mutant.name;
        let start = Instant::now();
        let (search, runs_max) = match args.run_options.mode {
            RunMode::Mixed if FOUND_AMONG_WISHES.contains(&name) => &mut searches[1],
            _ => &mut searches[0],
        };
        let report = run_with_mutant(args, *search, Some(name), None)?;
        let seconds = start.elapsed().as_secs_f64();
        let runs = report["runs"].as_u64().unwrap_or(0);
        match report["failed"].get(0) {
            Some(failed) => {
                let finding = describe_finding(mutant, failed);
                println!("{name:<33} {seconds:>7.1} s {runs:>5} runs  {finding}");
                times.push(seconds);
                *runs_max = runs.max(*runs_max);
            }
            None => {
                println!("{name:<33} {seconds:>7.1} s {runs:>5} runs  NOT DETECTED");
                missed.push(name);
            }
        }
    }
    times.sort_by(f64::total_cmp);
    if let Some(median) = times.get(times.len() / 2) {
        println!(
            "detected {} of {} bugs; median time {median:.1} s",
            times.len(),
            times.len() + missed.len()
        );
    }
    let mut failed = 0;
    for (search, runs) in searches {
        let report = run_with_mutant(args, search, None, Some(runs))?;
        for run in report["failed"].as_array().into_iter().flatten() {
            println!("FAILED without a bug: {}", run["replay"]);
            failed += 1;
        }
    }
    println!("without a bug, {failed} runs with the same seeds failed");
    for (name, reason) in UNDETECTABLE {
        println!("{name:<33} skipped: {reason}");
    }
    if !missed.is_empty() {
        println!("not detected: {}", missed.join(", "));
    }
    Ok(missed.is_empty() && failed == 0)
}

/// Names the run that has failed, and its checker. The first violation ends a run, so this may be
/// another checker than the one that the mutant is meant to prove. The text then names both.
fn describe_finding(mutant: &ListedMutant, failed: &Value) -> String {
    let mode = failed["mode"].as_str().unwrap_or_default();
    let checker = failed["checker"].as_str().unwrap_or_default();
    let mut text = format!("seed {} {mode}: {checker}", failed["seed"]);
    for reason in mutant.reasons {
        if let KeptBecause::Proves(listed) = reason
            && !listed.contains("::")
            && *listed != checker
        {
            text += &format!(" (listed for {listed})");
        }
    }
    text
}

/// Starts a simulator process, and returns its report. `mutant` is the bug that it switches on. The
/// process ends after the first failed run, after `seeds` runs, or at the time limit.
fn run_with_mutant(
    args: &BugsArgs,
    BugSearch { mode, only_wishes }: BugSearch,
    mutant: Option<&str>,
    seeds: Option<u64>,
) -> Result<Value, String> {
    let program =
        std::env::current_exe().map_err(|error| format!("cannot find this program: {error}"))?;
    let mut command = Command::new(program);
    command.args(["run", "--json", "--mode", &mode.to_string()]);
    command.args(["--first-seed", &args.first_seed.to_string()]);
    command.args(only_wishes.then_some("--only-wishes"));
    if let Some(minutes) =
        args.run_options.span_minutes.or(only_wishes.then_some(WISHES_SPAN_MINUTES))
    {
        command.args(["--span-minutes", &minutes.to_string()]);
    }
    match seeds {
        Some(seeds) => command.args(["--seeds", &seeds.to_string()]),
        None => command.args(["--minutes", &(args.seconds as f64 / 60.0).to_string()]),
    };
    if let Some(mutant) = mutant {
        command.args(["--mutant", mutant]);
    }
    let output = command.stderr(Stdio::null()).output();
    let output = output.map_err(|error| format!("cannot start a simulator process: {error}"))?;
    serde_json::from_slice(&output.stdout)
        .map_err(|error| format!("the simulator process printed no valid JSON: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_exceptions_name_existing_bugs() {
        let undetectable = UNDETECTABLE.iter().map(|(name, _)| name);
        for name in undetectable.chain(FOUND_AMONG_WISHES) {
            assert!(known_bugs().unwrap().iter().any(|mutant| mutant.name == *name), "{name}");
        }
    }
}
