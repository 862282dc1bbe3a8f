//! `sluice-bench compare`: the holds of one node, beside those of Valkey and PostgreSQL.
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
pub struct CompareArgs {
    /// Measure only these rows, separated by commas
    #[arg(long, value_enum, value_delimiter = ',')]
    rows: Vec<RowName>,
    /// Measure each side this many times; the report shows the medians
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = value_parser!(u16).range(1..))]
    rounds: u16,
    /// Measure for this many seconds each time, after a warm-up of a fifth of them
    #[arg(long, default_value_t = 1.5)]
    seconds: f64,
    /// Compare with this program of Valkey or Redis
    #[arg(long, value_name = "PROGRAM", default_value = "valkey-server")]
    valkey: String,
    #[command(flatten)]
    server: ServerBenchArgs,
}

#[derive(Debug, Serialize)]
struct CompareReport<'a> {
    machine: Machine,
    /// The names and versions of the other servers.
    peers: Vec<String>,
    settings: &'a [String],
    rounds: u16,
    seconds: f64,
    rows: Vec<ComparedRow>,
}

#[derive(Debug, Serialize)]
struct ComparedRow {
    name: RowName,
    figure: RowFigure,
    /// The first side ÷ the second: the median, and each round.
    ratio: f64,
    ratios: Vec<f64>,
    sides: [ComparedSide; 2],
}

#[derive(Debug, Serialize)]
struct ComparedSide {
    #[serde(flatten)]
    trial: Trial,
    #[serde(flatten)]
    median: TrialSample,
    rounds: Vec<TrialSample>,
}

type TrialRounds = (Trial, Vec<TrialSample>);

impl CompareArgs {
    /// Runs the comparison and prints the report.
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
        let names = if self.rows.is_empty() { RowName::value_variants() } else { &self.rows };
        let plans: Vec<_> = names.iter().map(|name| name.plan()).collect();
        let mut trials: Vec<TrialRounds> = Vec::new();
        for trial in plans.iter().flat_map(|plan| plan.sides.concat()) {
            if trials.iter().all(|(other, _)| *other != trial) {
                trials.push((trial, Vec::new()));
            }
        }
        let servers = || trials.iter().map(|(trial, _)| trial.server);
        let mut peers = Vec::new();
        if servers().any(|it| it == Contender::Valkey) {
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
        let report = CompareReport {
            machine: Machine::here(&self.server.bench.folder),
            peers,
            settings: &self.server.settings,
            rounds: self.rounds,
            seconds: self.seconds,
            rows: plans.into_iter().map(|plan| ComparedRow::new(plan, &trials)).collect(),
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
            postgres,
            duration: Duration::from_secs_f64(self.seconds),
        };
        for round in 1..=self.rounds {
            for (trial, samples) in &mut *trials {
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

impl ComparedRow {
    fn new(RowPlan { name, figure, sides }: RowPlan, trials: &[TrialRounds]) -> Self {
        let sides = sides.map(|candidates| {
            let measured = trials.iter().filter(|(trial, _)| candidates.contains(trial)).cloned();
            measured
                .map(|(trial, rounds)| ComparedSide {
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
        };
        let pairs = sides[0].rounds.iter().zip(&sides[1].rounds);
        let ratios: Vec<_> = pairs.map(|(first, second)| value(first) / value(second)).collect();
        let ratio = median(&ratios);
        Self { name, figure, ratio, ratios, sides }
    }
}

fn format_report(report: &CompareReport<'_>) -> String {
    let mut lines = vec![report.machine.summary()];
    lines.extend_from_slice(&report.peers);
    lines.push(format!(
        "Medians of {} × {} s, with the range of the ratios.\n\
         A load is connections × bursts in flight × requests. CPU is the servers' for one outcome.",
        report.rounds, report.seconds
    ));
    for ComparedRow { name, ratio, ratios, sides, .. } in &report.rows {
        let name = name.to_possible_value().expect("each row has a name");
        let title = name.get_help().expect("each row has a description");
        let [min, max] = [f64::min, f64::max].map(|pick| ratios.iter().copied().fold(*ratio, pick));
        let digits = if *ratio < 0.2 { 3 } else { 2 };
        lines.push(format!("\n{}: {title}", name.get_name()));
        for side in sides {
            lines.push(format!("  {} {}", format_trial(side.trial), format_sample(&side.median)));
        }
        lines.push(format!("  ratio {ratio:.digits$} ({min:.digits$} to {max:.digits$})"));
    }
    lines.join("\n")
}

fn format_trial(Trial { server, workload, connections, pipeline, frame }: Trial) -> String {
    let (server, workload) = (server.label(), format!("{workload:?}"));
    format!("{server:20} {workload:7} {connections:3} × {pipeline} × {frame:<4}")
}

fn format_sample(TrialSample { rate, cpu_us, front_cpu_us }: &TrialSample) -> String {
    let front = front_cpu_us.map(|us| format!(", front node {us:.2} µs")).unwrap_or_default();
    format!("{rate:8.0}/s  CPU {cpu_us:7.2} µs{front}")
}
