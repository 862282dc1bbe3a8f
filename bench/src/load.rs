//! `sluice-bench load`: holds carts on one server, and prints a report.
//!
//! Deliberately not here: other systems.

use std::time::Duration;

use clap::{Args, ValueEnum, value_parser};
use indicatif::ProgressBar;
use serde::Serialize;

use crate::args::ServerBenchArgs;
use crate::driver::{LoadPlan, RequestPacing, drive};
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::{LoadMeter, Measurement};
use crate::protocol::sluice::{CARTS_MAX, SluiceAdapter};
use crate::server::sluice::{SluiceServer, resolve};
use crate::workload::WorkloadKind;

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
    /// Open this many connections
    #[arg(long, default_value_t = 50)]
    connections: usize,
    /// Put this many requests into a frame; in an open loop this is the maximum
    #[arg(long, default_value_t = 64, value_parser = value_parser!(u32).range(1..=i64::from(CARTS_MAX)))]
    frame: u32,
    /// Keep this many frames in flight on each connection
    #[arg(long, default_value_t = 2)]
    pipeline: usize,
    /// Warm up for this many seconds before the measurement
    #[arg(long, default_value_t = 1.0)]
    warm_up: f64,
    /// Measure for this many seconds
    #[arg(long, default_value_t = 5.0)]
    seconds: f64,
    /// Measure the running server at sluice://host:port instead of starting one
    #[arg(long)]
    server: Option<String>,
    #[command(flatten)]
    started_server: ServerBenchArgs,
}

/// The values of `--workload`.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum LoadWorkload {
    /// Holds of one SKU, under the quota and the limit of a drop
    Hot,
    /// The same, when the quota is used up
    SoldOut,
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
    plan: LoadPlan,
    measured: Measurement,
}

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
            LoadWorkload::SoldOut => WorkloadKind::SoldOut,
        };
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
        let mut adapter = SluiceAdapter::open_drop(kind, address)?;
        let bar = ProgressBar::new_spinner();
        let mut on_new_rate = |meter: &LoadMeter| show_progress(&bar, meter);
        let plan = self.plan();
        let measured = drive(&mut adapter, address, &plan, process.as_ref(), &mut on_new_rate)?;
        bar.finish_and_clear();
        let server = if started.is_some() { "started for this measurement" } else { &url };
        let report = LoadReport {
            machine: Machine::here(&bench.folder),
            durability: DURABILITY,
            server,
            settings,
            workload: kind,
            plan,
            measured,
        };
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
            connections: self.connections,
            frame: self.frame,
            pipeline: self.pipeline,
            warm_up: Duration::from_secs_f64(self.warm_up),
            measure: Duration::from_secs_f64(self.seconds),
        }
    }

    fn title(&self, measured: &Measurement) -> String {
        let Self { rate, connections, pipeline, frame, .. } = self;
        let load = match self.closed {
            true => {
                format!("closed loop, {connections} connections × {pipeline} frames of {frame}")
            }
            false => format!("open loop, {rate}/s offered, {connections} connections"),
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
