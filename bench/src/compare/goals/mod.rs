//! `sluice-bench compare` without a subcommand: all ratios that Sluice is judged by, in one run.
//!
//! - `rows`: what is compared
//! - `trial`, `database`: one server under one load
//! - `sample`: the figures of a trial
//!
//! Each round runs each trial once, and every other round runs them backwards. A ratio is the
//! median of the ratios of the rounds, because the speed of a machine drifts. Deliberately not
//! here: latencies.

mod database;
mod rows;
mod sample;
mod trial;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum, value_parser};
use serde::Serialize;
use sluice_testkit::PostgresServer;

use self::rows::{RowFigure, RowName, RowPlan};
use self::sample::TrialSample;
use self::trial::{Contender, Trial, TrialSetup};
use crate::args::ServerBenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::median;
use crate::server::redis;

/// Compare Sluice with Valkey and PostgreSQL
#[derive(Debug, Args)]
pub struct GoalsArgs {
    /// Measure only these rows, separated by commas
    #[arg(long, value_enum, value_delimiter = ',')]
    rows: Vec<RowName>,
    /// Measure each side this many times; the report shows the medians
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = value_parser!(u16).range(1..))]
    rounds: u16,
    /// Measure for this many seconds each time, after a warm-up of a fifth of them
    #[arg(long, default_value_t = 1.5)]
    seconds: f64,
    /// Make this many reservations for the row memory
    #[arg(long, value_name = "N", default_value_t = 1_000_000, value_parser = value_parser!(u64).range(1..))]
    reservations: u64,
    /// Compare with this program of Valkey or Redis
    #[arg(long, value_name = "PROGRAM", default_value = "valkey-server")]
    valkey: String,
    /// Compare three nodes with three of this other `sluice`; the goal refers to release 71fa258f
    #[arg(long, value_name = "FILE")]
    baseline: Option<PathBuf>,
    #[command(flatten)]
    server: ServerBenchArgs,
}

#[derive(Debug, Serialize)]
struct GoalsReport<'a> {
    machine: Machine,
    /// The names and versions of the other servers.
    peers: Vec<String>,
    baseline: Option<String>,
    settings: &'a [String],
    rounds: u16,
    seconds: f64,
    reservations: u64,
    rows: Vec<GoalRow>,
}

#[derive(Debug, Serialize)]
struct GoalRow {
    name: RowName,
    figure: RowFigure,
    /// The first side ÷ the second: the median, and each round.
    ratio: f64,
    ratios: Vec<f64>,
    goal: Option<f64>,
    is_met: Option<bool>,
    sides: [GoalSide; 2],
}

#[derive(Debug, Serialize)]
struct GoalSide {
    #[serde(flatten)]
    trial: Trial,
    #[serde(flatten)]
    median: TrialSample,
    rounds: Vec<TrialSample>,
}

type TrialRounds = (Trial, Vec<TrialSample>);

impl GoalsArgs {
    /// Runs the comparison and prints the report. A missed goal is no error.
    ///
    /// # Errors
    /// If a server cannot be started, or gives a wrong answer.
    ///
    /// # Panics
    /// If a row needs PostgreSQL, and it is not installed. The message says how to install it.
    pub fn run(&self) -> Result<(), BenchError> {
        if !(0.01..=600.0).contains(&self.seconds) {
            return Err(BenchError::Usage("--seconds must be between 0.01 and 600"));
        }
        if self.baseline.as_ref().is_some_and(|binary| !binary.is_file()) {
            return Err(BenchError::Usage("--baseline must be the path of a `sluice` binary"));
        }
        let names = if self.rows.is_empty() { RowName::value_variants() } else { &self.rows };
        let plans: Vec<_> = names.iter().map(|name| name.plan(self.baseline.is_some())).collect();
        let mut trials: Vec<TrialRounds> = Vec::new();
        for trial in plans.iter().flat_map(|plan| plan.sides.concat()) {
            if trials.iter().all(|(other, _)| *other != trial) {
                trials.push((trial, Vec::new()));
            }
        }
        let servers = || trials.iter().map(|(trial, _)| trial.server);
        let mut peers = Vec::new();
        if servers().any(|it| matches!(it, Contender::Valkey(_) | Contender::ValkeyFill)) {
            let missing = "cannot start Valkey: install it, or name its program with --valkey";
            peers.push(redis::version(&self.valkey).map_err(|_| BenchError::Usage(missing))?);
        }
        let is_postgres = |it| matches!(it, Contender::PostgresRow | Contender::PostgresUnits);
        // The processes of one trial may still be ending when the next one connects.
        let start = || PostgresServer::start_with(&["max_connections=200"]);
        let postgres = servers().any(is_postgres).then(start);
        let version = postgres.as_ref().map(|server| server.sql("SHOW server_version"));
        peers.extend(version.map(|version| format!("PostgreSQL {version}")));
        self.measure(postgres, &mut trials)?;
        let report = GoalsReport {
            machine: Machine::here(&self.server.bench.folder),
            peers,
            baseline: self.baseline.as_ref().map(|binary| binary.display().to_string()),
            settings: &self.server.settings,
            rounds: self.rounds,
            seconds: self.seconds,
            reservations: self.reservations,
            rows: plans.into_iter().map(|plan| GoalRow::new(plan, &trials)).collect(),
        };
        self.server.bench.print_report(&report, format_report);
        Ok(())
    }

    fn measure(
        &self,
        postgres: Option<PostgresServer>,
        trials: &mut [TrialRounds],
    ) -> Result<(), BenchError> {
        let setup = TrialSetup {
            folder: &self.server.bench.folder,
            settings: &self.server.settings,
            valkey: &self.valkey,
            baseline: self.baseline.as_deref(),
            postgres,
            duration: Duration::from_secs_f64(self.seconds),
            reservations: self.reservations,
        };
        for round in 1..=self.rounds {
            // A fill takes long, and memory does not depend on the speed of the machine.
            let due = trials.iter_mut().filter(|(trial, _)| round == 1 || !trial.server.is_fill());
            for (trial, samples) in due {
                eprint!("round {round} of {}: {} ", self.rounds, format_trial(*trial));
                let sample = setup.run(*trial)?;
                eprintln!("{}", format_sample(&sample));
                samples.push(sample);
            }
            trials.reverse();
        }
        Ok(())
    }
}

impl GoalRow {
    fn new(RowPlan { name, figure, goal, sides }: RowPlan, trials: &[TrialRounds]) -> Self {
        let sides = sides.map(|candidates| {
            let measured = trials.iter().filter(|(trial, _)| candidates.contains(trial)).cloned();
            measured
                .map(|(trial, rounds)| GoalSide {
                    trial,
                    median: TrialSample::median(&rounds),
                    rounds,
                })
                .max_by(|a, b| a.median.rate.total_cmp(&b.median.rate))
                .expect("each side has a trial")
        });
        let value = |sample: &TrialSample| match figure {
            RowFigure::Rate => sample.rate,
            RowFigure::Cpu => sample.cpu_us,
            RowFigure::Bytes => sample.bytes.expect("a fill measures memory"),
        };
        let pairs = sides[0].rounds.iter().zip(&sides[1].rounds);
        let ratios: Vec<_> = pairs.map(|(first, second)| value(first) / value(second)).collect();
        let ratio = median(&ratios);
        let is_met =
            goal.map(|goal| if figure == RowFigure::Rate { ratio >= goal } else { ratio <= goal });
        Self { name, figure, ratio, ratios, goal, is_met, sides }
    }
}

fn format_report(report: &GoalsReport<'_>) -> String {
    let mut lines = vec![report.machine.summary()];
    lines.extend_from_slice(&report.peers);
    lines.push(format!(
        "Medians of {} × {} s, with the range of the ratios. Memory is for {} reservations.\n\
         A load is connections × bursts in flight × requests. CPU is the servers' for one outcome.",
        report.rounds, report.seconds, report.reservations
    ));
    for GoalRow { name, figure, ratio, ratios, goal, is_met, sides } in &report.rows {
        let name = name.to_possible_value().expect("each row has a name");
        let title = name.get_help().expect("each row has a description");
        let [min, max] = [f64::min, f64::max].map(|pick| ratios.iter().copied().fold(*ratio, pick));
        let bound = if *figure == RowFigure::Rate { "at least" } else { "at most" };
        let verdict = if *is_met == Some(true) { "met" } else { "missed" };
        let goal = goal.map(|goal| format!("; goal {bound} {goal}: {verdict}")).unwrap_or_default();
        let digits = if *ratio < 0.2 { 3 } else { 2 };
        lines.push(format!("\n{}: {title}", name.get_name()));
        for side in sides {
            lines.push(format!("  {} {}", format_trial(side.trial), format_sample(&side.median)));
        }
        lines.push(format!("  ratio {ratio:.digits$} ({min:.digits$} to {max:.digits$}){goal}"));
    }
    lines.join("\n")
}

fn format_trial(Trial { server, workload, connections, pipeline, frame }: Trial) -> String {
    let (server, workload) = (server.label(), format!("{workload:?}"));
    format!("{server:20} {workload:7} {connections:3} × {pipeline} × {frame:<4}")
}

fn format_sample(TrialSample { rate, cpu_us, front_cpu_us, bytes }: &TrialSample) -> String {
    let front = front_cpu_us.map(|us| format!(", front node {us:.2} µs")).unwrap_or_default();
    let bytes = bytes.map(|bytes| format!(", {bytes:.1} bytes")).unwrap_or_default();
    format!("{rate:8.0}/s  CPU {cpu_us:7.2} µs{front}{bytes}")
}
