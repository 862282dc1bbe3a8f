//! `sluice-bench load`: puts load on a single server and prints a report.
//!
//! Deliberately not here: other systems.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use indicatif::ProgressBar;
use serde::Serialize;

use crate::args::ServerBenchArgs;
use crate::bots::{self, BotsPlan};
use crate::callers::{self, CallerPlan};
use crate::chart;
use crate::connection::connect;
use crate::driver::{LoadPlan, RequestPacing, drive};
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::{LoadMeter, Measurement};
use crate::protocol::sluice::SluiceAdapter;
use crate::server::sluice::{SluiceServer, resolve};
use crate::workload::{Workload, WorkloadKind};

/// Put load on a server
#[derive(Debug, Args)]
pub struct LoadArgs {
    /// Send requests of this workload
    #[arg(long, value_enum, default_value = "hot")]
    workload: LoadWorkload,
    /// Send this many requests a second in an open loop, even if the server is slow
    #[arg(long, default_value_t = 50_000.0)]
    rate: f64,
    /// Run a closed loop: send a new request as soon as an earlier one is answered
    #[arg(long, conflicts_with = "rate")]
    closed: bool,
    /// Open this many connections [default: 50, or 1 with --client]
    #[arg(long)]
    connections: Option<usize>,
    /// Put this many requests into a frame; in an open loop this is the maximum
    #[arg(long, default_value_t = 64)]
    frame: u32,
    /// Keep this many frames in flight on each connection
    #[arg(long, default_value_t = 2)]
    pipeline: usize,
    /// Call through the client crate, with this many callers that each have one call in flight
    #[arg(long, value_name = "CALLERS", conflicts_with_all = ["rate", "closed", "frame", "pipeline"])]
    client: Option<usize>,
    /// Warm up for this many seconds before the measurement
    #[arg(long, default_value_t = 1.0)]
    warm_up: f64,
    /// Measure for this many seconds
    #[arg(long, default_value_t = 5.0)]
    seconds: f64,
    /// Measure the running server at sluice://host:port instead of starting one
    #[arg(long)]
    server: Option<String>,
    /// Write a chart of latency by percentile and of the rate over time to this SVG file
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
    /// Workload bots: ban this many users [default: 1000000]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    bans: Option<u64>,
    /// Workload bots: repeat each measurement this many times [default: 5]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    rounds: Option<u32>,
    #[command(flatten)]
    started_server: ServerBenchArgs,
}

/// The values of `--workload`.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum LoadWorkload {
    /// Holds of one SKU as `Shop` sends them, under the quota and the limit of a drop
    DropCarts,
    /// One product with enough stock for all buyers
    Hot,
    /// A thousand products, with demand that follows Zipf's law
    Zipf,
    /// One product that is sold out
    SoldOut,
    /// One product; three of four reservations are confirmed, and one is cancelled
    Mixed,
    /// Baskets of three items, with one hot product
    Basket,
    /// Like hot, with a SKU, a UUID as the user, and an order number
    Texts,
    /// Like texts, with a card and an address, in a sale that limits both
    Keys,
    /// A sale with tickets, in which 95 % of the requests come from scripts
    Bots,
}

/// The result, and the settings that are necessary to interpret it.
#[derive(Debug, Serialize)]
struct LoadReport<'a> {
    machine: Machine,
    /// What is guaranteed when the server answers.
    durability: &'static str,
    server: &'a str,
    settings: &'a [String],
    workload: WorkloadKind,
    #[serde(skip_serializing_if = "Option::is_none")]
    plan: Option<LoadPlan>,
    #[serde(skip_serializing_if = "Option::is_none")]
    callers: Option<CallerPlan>,
    measured: Measurement,
}

/// Default number of connections of the load generator.
const CONNECTIONS: usize = 50;

/// The defaults of `--bans` and `--rounds`.
const BANS: u64 = 1_000_000;
const ROUNDS: u32 = 5;

/// What a single node guarantees. It has no peers, so it waits only for its own disk.
const DURABILITY: &str = "every outcome is on disk (fdatasync) before the server answers";

impl LoadArgs {
    /// Runs the measurement and prints the report.
    ///
    /// # Errors
    /// If the server cannot be started or reached, or the connection to it is lost.
    pub fn run(self) -> Result<(), BenchError> {
        let kind = match self.workload {
            LoadWorkload::Hot => WorkloadKind::Hot,
            LoadWorkload::Zipf => WorkloadKind::Zipf,
            LoadWorkload::SoldOut => WorkloadKind::SoldOut,
            LoadWorkload::Mixed => WorkloadKind::Mixed,
            LoadWorkload::DropCarts
            | LoadWorkload::Basket
            | LoadWorkload::Texts
            | LoadWorkload::Keys
                if self.client.is_some() =>
            {
                return Err(BenchError::Usage(
                    "--client cannot send the workloads drop-carts, basket, texts and keys",
                ));
            }
            LoadWorkload::DropCarts => WorkloadKind::DropCarts,
            LoadWorkload::Basket => WorkloadKind::Basket,
            LoadWorkload::Texts => WorkloadKind::Texts,
            LoadWorkload::Keys => WorkloadKind::Keys,
            LoadWorkload::Bots => return bots::run(&self.bots_plan()?, &self.started_server),
        };
        if self.bans.is_some() || self.rounds.is_some() {
            return Err(BenchError::Usage("--bans and --rounds need --workload bots"));
        }
        self.run_workload(kind)
    }

    fn run_workload(&self, kind: WorkloadKind) -> Result<(), BenchError> {
        let ServerBenchArgs { bench, settings } = &self.started_server;
        let started = match &self.server {
            Some(_) => None,
            None => Some(SluiceServer::start(&bench.folder, settings)?),
        };
        let url = match (&self.server, &started) {
            (Some(url), _) => url.clone(),
            (None, started) => {
                started.as_ref().map(SluiceServer::url).expect("a server was started")
            }
        };
        let process = started.as_ref().map(SluiceServer::process);
        let address = resolve(&url)?;
        let workload = Workload::new(kind);
        let mut adapter = SluiceAdapter::new(workload.clone());
        adapter.prepare(&mut connect(address)?)?;
        let bar = ProgressBar::new_spinner();
        let mut on_new_rate = |meter: &LoadMeter| show_progress(&bar, meter);
        let (plan, caller_plan, measured) = match self.client {
            Some(caller_count) => {
                let caller_plan = self.caller_plan(caller_count);
                let measured = callers::run_callers(
                    &url,
                    workload,
                    &caller_plan,
                    process.as_ref(),
                    &mut on_new_rate,
                )?;
                (None, Some(caller_plan), measured)
            }
            None => {
                let plan = self.plan();
                let measured =
                    drive(&mut adapter, address, &plan, process.as_ref(), &mut on_new_rate)?;
                (Some(plan), None, measured)
            }
        };
        bar.finish_and_clear();
        let server = if started.is_some() { "started for this measurement" } else { &url };
        let report = LoadReport {
            machine: Machine::here(&bench.folder),
            durability: DURABILITY,
            server,
            settings,
            workload: kind,
            plan,
            callers: caller_plan,
            measured,
        };
        if let Some(file) = &self.svg {
            let svg = chart::svg(&self.title(&report.measured), &report.measured);
            fs::write(file, svg).map_err(BenchError::io("writing the SVG file"))?;
        }
        bench.print_report(&report, |LoadReport { machine, durability, measured, .. }| {
            format!(
                "{}\n{durability}\n{}\n{}",
                machine.summary(),
                self.title(measured),
                format_measurement(measured)
            )
        });
        Ok(())
    }

    fn plan(&self) -> LoadPlan {
        LoadPlan {
            pacing: if self.closed {
                RequestPacing::Closed
            } else {
                RequestPacing::Open { per_second: self.rate }
            },
            connections: self.connections.unwrap_or(CONNECTIONS),
            frame: self.frame,
            pipeline: self.pipeline,
            warm_up: Duration::from_secs_f64(self.warm_up),
            measure: Duration::from_secs_f64(self.seconds),
        }
    }

    fn bots_plan(&self) -> Result<BotsPlan, BenchError> {
        if self.closed || self.client.is_some() || self.server.is_some() || self.svg.is_some() {
            return Err(BenchError::Usage(
                "--workload bots starts its own servers and runs several measurements: \
                 remove --closed, --client, --server and --svg",
            ));
        }
        let (bans, rounds) = (self.bans.unwrap_or(BANS), self.rounds.unwrap_or(ROUNDS));
        BotsPlan::new(self.plan(), self.rate, bans, rounds)
    }

    fn caller_plan(&self, callers: usize) -> CallerPlan {
        let LoadPlan { warm_up, measure, .. } = self.plan();
        // The client crate packs the calls of all callers into frames, so the callers can share one
        // connection.
        CallerPlan { callers, connections: self.connections.unwrap_or(1), warm_up, measure }
    }

    fn title(&self, measured: &Measurement) -> String {
        let load = match (self.client, self.closed) {
            (Some(callers), _) => format!("{callers} callers of the client crate"),
            (None, true) => format!(
                "closed loop, {} connections × {} frames of {}",
                self.plan().connections,
                self.pipeline,
                self.frame
            ),
            (None, false) => {
                format!(
                    "open loop, {}/s offered, {} connections",
                    self.rate,
                    self.plan().connections
                )
            }
        };
        let workload = self.workload.to_possible_value().expect("all kinds have a name");
        format!("{}, {load}: {:.0} outcomes a second", workload.get_name(), measured.rate)
    }
}

fn show_progress(bar: &ProgressBar, meter: &LoadMeter) {
    let (seconds, rate) = meter.progress();
    let phase = if seconds < 0.0 { "warming up" } else { "measuring" };
    bar.set_message(format!("{phase} {:.1} s  {rate}/s", seconds.abs()));
    bar.tick();
}

/// Returns a measurement as text.
fn format_measurement(measured: &Measurement) -> String {
    let Measurement { answers, latency, .. } = measured;
    let format_optional = |value: Option<f64>, digits: usize| {
        value.map_or_else(|| "unknown".to_owned(), |value| format!("{value:.digits$}"))
    };
    format!(
        "  outcomes  {:.0}/s over {:.1} s: {} accepted, {} refused; \
         {} busy, {} other; {} unsent, {} unanswered\n\
         \x20 latency   p50 {:.0} µs, p90 {:.0} µs, p99 {:.0} µs, p99.9 {:.0} µs, max {:.0} µs\n\
         \x20 server    {} CPU s per million outcomes, {} cores busy, \
         {} bytes of memory per accepted request\n",
        measured.rate,
        measured.seconds,
        answers.accepted,
        answers.refused,
        answers.busy,
        answers.other,
        measured.unsent,
        measured.unanswered,
        latency.p50_us,
        latency.p90_us,
        latency.p99_us,
        latency.p999_us,
        latency.max_us,
        format_optional(measured.cpu_seconds_per_million, 2),
        format_optional(measured.cores_used, 2),
        format_optional(measured.bytes_per_accepted, 0),
    )
}
