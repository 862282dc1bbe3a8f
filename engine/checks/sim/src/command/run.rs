//! The command `sluice-sim run`: executes a campaign, shows its progress and prints the report.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use serde_json::{Map, Value, json};
use sluice_sim::campaign::{Campaign, CampaignReport};
use sluice_sim::plan::RunScope;
use sluice_sim::world::RunOutcome;

use super::{RunOptions, commit, options};

/// The arguments of `run`.
#[derive(Debug, Args)]
pub(crate) struct RunArgs {
    #[command(flatten)]
    run_options: RunOptions,
    /// Number of runs, each with its own seed [default: 200]
    #[arg(long, conflicts_with = "minutes")]
    seeds: Option<u64>,
    /// First seed
    #[arg(long, default_value_t = 1)]
    first_seed: u64,
    /// Skip the seeds without a line whose users name products
    #[arg(long, hide = true, requires = "json")]
    only_wishes: bool,
    /// Start new runs for this many minutes
    #[arg(long)]
    minutes: Option<f64>,
    /// Number of runs at the same time
    #[arg(long, default_value_t = 2)]
    threads: usize,
    /// Continue after a failed run
    #[arg(long)]
    keep_going: bool,
    /// Print the report as JSON
    #[arg(long)]
    json: bool,
    /// Fail if a required path or status never occurred
    #[arg(long)]
    require_coverage: bool,
}

/// Executes the runs. Returns whether all of them succeeded and the required coverage was reached.
pub(crate) fn run(args: &RunArgs) -> Result<bool, String> {
    args.run_options.switch_on_mutant();
    let start = Instant::now();
    let until = args.minutes.map(|minutes| start + Duration::from_secs_f64(minutes * 60.0));
    let seeds = args.seeds.unwrap_or(if until.is_some() { u64::MAX } else { 200 });
    let bar = progress_bar(args.seeds, until.is_none().then_some(seeds));
    let simulated_us = Mutex::new(0_u64);
    let progress = |outcome: &RunOutcome| {
        let mut sum = simulated_us.lock().expect("no thread may panic while it holds this lock");
        *sum += outcome.simulated_us;
        bar.set_message(format!("{:.1} virtual hours", *sum as f64 / 3.6e9));
        bar.inc(1);
        if let Some(failure) = &outcome.failure {
            bar.println(format!("seed {} ({}): {failure}", outcome.plan.seed, outcome.plan.mode));
        }
        until.is_none_or(|until| Instant::now() < until)
    };
    let campaign = Campaign {
        first_seed: args.first_seed,
        seeds,
        mode: args.run_options.mode,
        span_us: args.run_options.span_us(),
        only_wishes: args.only_wishes,
        threads: args.threads,
        stops_at_failure: !args.keep_going,
    };
    let report = campaign.run(&progress);
    bar.finish_and_clear();
    print_report(args, &report, start.elapsed());
    let missing = report.coverage.missing();
    if args.require_coverage && !missing.is_empty() {
        println!("never occurred: {}", missing.join(", "));
    }
    Ok(report.failed.is_empty() && (!args.require_coverage || missing.is_empty()))
}

/// Creates the progress bar. It shows the total number of runs if this number is limited.
fn progress_bar(requested: Option<u64>, limit: Option<u64>) -> ProgressBar {
    let style = "{spinner} {pos}/{len} runs, {msg}, {elapsed_precise}";
    let style_without_length = "{spinner} {pos} runs, {msg}, {elapsed_precise}";
    let (bar, style) = match requested.or(limit) {
        Some(limit) => (ProgressBar::new(limit), style),
        None => (ProgressBar::new_spinner(), style_without_length),
    };
    bar.with_style(ProgressStyle::with_template(style).expect("the template must be valid"))
}

fn print_report(args: &RunArgs, report: &CampaignReport, elapsed: Duration) {
    let commit = commit();
    let replay = |seed: u64, mode| {
        format!(
            "sluice-sim replay {seed} {}",
            options(mode, &args.run_options, &RunScope::default())
        )
    };
    if args.json {
        let failed = report.failed.iter().map(|failed| {
            json!({
                "seed": failed.seed,
                "mode": failed.mode.to_string(),
                "checker": failed.failure.checker,
                "what": failed.failure.what,
                "at_us": failed.failure.at_us,
                "replay": replay(failed.seed, failed.mode),
            })
        });
        let coverage: Map<String, Value> =
            report.coverage.rows().into_iter().map(|(name, count)| (name, count.into())).collect();
        let json_report = json!({
            "commit": commit,
            "from": args.first_seed,
            "runs": report.runs,
            "hours": report.hours(),
            "events": report.events,
            "seconds": elapsed.as_secs_f64(),
            "failed": failed.collect::<Vec<_>>(),
            "checks": report.checks,
            "coverage": coverage,
        });
        return println!("{json_report:#}");
    }
    print!("{}", report.coverage);
    println!("  checks: {:?}", report.checks);
    println!(
        "seeds {} to {}: {} runs, {:.1} virtual hours, {} events in {:.1} s; {} failed",
        args.first_seed,
        args.first_seed + report.runs.saturating_sub(1),
        report.runs,
        report.hours(),
        report.events,
        elapsed.as_secs_f64(),
        report.failed.len()
    );
    for failed in &report.failed {
        println!("seed {} at commit {commit}: {}", failed.seed, failed.failure);
        println!("  {}", replay(failed.seed, failed.mode));
    }
}
