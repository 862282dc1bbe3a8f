//! `sluice-bench compare nodes`: the cost of replication. It measures one node and a cluster
//! alternately, on the same machine and under the same load.
//!
//! Each measurement starts a new cluster without data. At the peak load, the leader gets as many
//! full frames as it can process. So the latencies at the peak load only show how full the queues
//! are. The *equal load* is a fixed rate that overloads neither the node nor the cluster, so it
//! shows their normal latencies. The processor time of each thread is read before and after the
//! measurement. Deliberately not here: failures.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::Path;
use std::time::Duration;

use clap::Args;
use indicatif::ProgressBar;
use serde::Serialize;

use super::cell::LoadLevel;
use super::rounds::{FULL, QUICK, RoundPlan};
use crate::args::ServerBenchArgs;
use crate::connection::connect;
use crate::driver::drive;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::{LatencyPercentiles, Measurement, median};
use crate::process::ProcessStats;
use crate::protocol::sluice::SluiceAdapter;
use crate::server::cluster::{SluiceCluster, measure_with_one_leader};
use crate::workload::{Workload, WorkloadKind};

/// If a measurement of this length has no outcome, the report shows a rate of 0.
const EMPTY_MEASUREMENT_MAX: Duration = Duration::from_secs(15);

/// Compare one node with a cluster
#[derive(Debug, Args)]
pub struct NodesArgs {
    /// Start a cluster of this many nodes
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(2..=9))]
    nodes: u8,
    /// Run one short round
    #[arg(long)]
    quick: bool,
    #[command(flatten)]
    server: ServerBenchArgs,
}

/// Peak load: enough frames in flight to keep the log thread and the disk busy at the same time.
const PEAK: LoadLevel = LoadLevel::Peak { connections: 16, frame: 1024, pipeline: 2 };

/// A rate that one node and a cluster can both sustain.
const EQUAL: LoadLevel = LoadLevel::Equal { per_second: 20_000.0 };

/// The settings and results of the comparison.
#[derive(Debug, Serialize)]
struct NodesReport<'a> {
    machine: Machine,
    settings: &'a [String],
    effort: RoundPlan,
    /// Accepted reservations a second: cluster ÷ one node, median of the rounds.
    reserve_ratio: f64,
    /// The same ratio for refusals of a sold-out product.
    sold_out_ratio: f64,
    rows: Vec<NodesResult>,
}

/// The results of one load on a cluster of `nodes` nodes.
#[derive(Debug, Serialize)]
struct NodesResult {
    nodes: u8,
    kind: WorkloadKind,
    load: LoadLevel,
    /// Outcomes a second: the median of the rounds.
    rate: f64,
    /// Outcomes a second in each round.
    rates: Vec<f64>,
    /// Latencies of the median round.
    latency: Option<LatencyPercentiles>,
    /// Processor time of the leader in the median round.
    leader: Option<ProcessorUse>,
    /// Mean processor time of the followers in the median round.
    follower: Option<ProcessorUse>,
    /// Answers that neither accepted nor refused their request, such as `Busy`, in all rounds. The
    /// expected value is 0.
    no_outcome: u64,
    #[serde(skip)]
    rounds: Vec<NodesRound>,
}

/// Processor time of one node.
#[derive(Clone, Debug, Default, Serialize)]
struct ProcessorUse {
    /// Microseconds for each outcome.
    us_per_outcome: f64,
    /// The same, by thread name.
    threads_us_per_outcome: BTreeMap<String, f64>,
}

#[derive(Clone, Debug)]
struct NodesRound {
    measured: Measurement,
    leader: ProcessorUse,
    follower: Option<ProcessorUse>,
}

impl NodesArgs {
    /// Runs the comparison and prints the report.
    ///
    /// # Errors
    /// If a node cannot be started, or the connection to it is lost.
    pub fn run(self) -> Result<(), BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        let effort = if self.quick { QUICK } else { FULL };
        let mut rows = Vec::new();
        for (kind, load) in
            [(WorkloadKind::Hot, PEAK), (WorkloadKind::SoldOut, PEAK), (WorkloadKind::Hot, EQUAL)]
        {
            rows.extend([1, self.nodes].map(|nodes| NodesResult::new(nodes, kind, load)));
        }
        let bar = ProgressBar::new((rows.len() * effort.rounds) as u64);
        for _ in 0..effort.rounds {
            for row in &mut rows {
                bar.set_message(format!("{} × {:?} {:?}", row.nodes, row.kind, row.load));
                row.measure(&bench.folder, settings, &effort)?;
                bar.inc(1);
            }
        }
        bar.finish_and_clear();
        rows.iter_mut().for_each(NodesResult::compute_medians);
        let report = NodesReport {
            machine: Machine::here(&bench.folder),
            settings,
            effort,
            reserve_ratio: ratio(&rows[0], &rows[1]),
            sold_out_ratio: ratio(&rows[2], &rows[3]),
            rows,
        };
        bench.print_report(&report, format_report);
        Ok(())
    }
}

/// Returns the rate of the cluster ÷ the rate of one node. The ratio is computed for each round,
/// because other load on the machine may differ between rounds. The result is the median.
fn ratio(single_node: &NodesResult, cluster: &NodesResult) -> f64 {
    let ratio_of_round = |(cluster, single_node): (&f64, &f64)| cluster / single_node;
    median(&cluster.rates.iter().zip(&single_node.rates).map(ratio_of_round).collect::<Vec<_>>())
}

impl NodesResult {
    fn new(nodes: u8, kind: WorkloadKind, load: LoadLevel) -> Self {
        Self {
            nodes,
            kind,
            load,
            rate: 0.0,
            rates: Vec::new(),
            latency: None,
            leader: None,
            follower: None,
            no_outcome: 0,
            rounds: Vec::new(),
        }
    }

    fn measure(
        &mut self,
        folder: &Path,
        settings: &[String],
        effort: &RoundPlan,
    ) -> Result<(), BenchError> {
        let round = measure_with_one_leader(
            || SluiceCluster::start(folder, usize::from(self.nodes), settings),
            |cluster, leader| self.measure_round(cluster, leader, effort),
        )?;
        self.rates.push(round.measured.rate);
        self.no_outcome += round.measured.answers.busy + round.measured.answers.other;
        self.rounds.push(round);
        Ok(())
    }

    fn measure_round(
        &self,
        cluster: &SluiceCluster,
        leader: u64,
        effort: &RoundPlan,
    ) -> Result<NodesRound, BenchError> {
        let address = cluster.address(leader);
        let mut adapter = SluiceAdapter::new(Workload::new(self.kind));
        adapter.prepare(&mut connect(address)?)?;
        let RoundPlan { warm_up, mut measure, .. } = *effort;
        // The warm-up is a separate load, so that the meters can start between it and the
        // measurement.
        let warm_up_only = RoundPlan { warm_up: Duration::ZERO, measure: warm_up, ..*effort };
        drive(&mut adapter, address, &self.load.plan(&warm_up_only), None, &mut |_| ())?;
        let (meters, measured) = loop {
            let meters: Vec<ProcessorMeter> = cluster
                .ids()
                .filter_map(|id| Some(ProcessorMeter::new(id, cluster.process(id)?)))
                .collect();
            let plan = self.load.plan(&RoundPlan { warm_up: Duration::ZERO, measure, ..*effort });
            let measured = drive(&mut adapter, address, &plan, None, &mut |_| ())?;
            // On a busy machine, a short measurement can end before the first answer arrives. It
            // has then measured nothing, and a longer one is needed.
            if measured.answers.outcomes() > 0 || measure >= EMPTY_MEASUREMENT_MAX {
                break (meters, measured);
            }
            measure *= 4;
        };
        let processor_use = |meter: &ProcessorMeter| meter.processor_use(&measured);
        let (leader_meters, follower_meters): (Vec<_>, Vec<_>) =
            meters.iter().partition(|meter| meter.node == leader);
        let leader = leader_meters.first().map(|meter| processor_use(meter)).unwrap_or_default();
        let follower = mean(&follower_meters.into_iter().map(processor_use).collect::<Vec<_>>());
        Ok(NodesRound { measured, leader, follower })
    }

    /// Computes the medians after the last round. The median round is the one with the median rate
    /// or, at an equal load, with the median p99 latency.
    fn compute_medians(&mut self) {
        self.rate = median(&self.rates);
        let sort_key = |round: &NodesRound| match self.load {
            LoadLevel::Peak { .. } => round.measured.rate,
            LoadLevel::Equal { .. } => round.measured.latency.p99_us,
        };
        self.rounds.sort_by(|a, b| sort_key(a).total_cmp(&sort_key(b)));
        let NodesRound { measured, leader, follower } = self.rounds[self.rounds.len() / 2].clone();
        (self.latency, self.leader, self.follower) =
            (Some(measured.latency), Some(leader), follower);
    }
}

/// Measures the processor time of a node. Create it when the measurement starts.
#[derive(Debug)]
struct ProcessorMeter {
    node: u64,
    process: ProcessStats,
    /// Processor time of each thread before the measurement, in seconds.
    before: BTreeMap<String, f64>,
}

impl ProcessorMeter {
    fn new(node: u64, process: ProcessStats) -> Self {
        Self { node, process, before: process.threads() }
    }

    /// Returns what the node has used since this value was created.
    fn processor_use(&self, measured: &Measurement) -> ProcessorUse {
        let outcomes = measured.answers.outcomes().max(1) as f64;
        let threads = self.process.threads().into_iter().map(|(name, seconds)| {
            let before = self.before.get(&name).copied().unwrap_or(0.0);
            (name, (seconds - before) * 1e6 / outcomes)
        });
        let threads_us_per_outcome: BTreeMap<String, f64> = threads.collect();
        ProcessorUse {
            us_per_outcome: threads_us_per_outcome.values().sum(),
            threads_us_per_outcome,
        }
    }
}

/// Returns the mean of the nodes, or `None` if there are no nodes.
fn mean(nodes: &[ProcessorUse]) -> Option<ProcessorUse> {
    let count = nodes.len() as f64;
    let mut sum = ProcessorUse::default();
    for node in nodes {
        sum.us_per_outcome += node.us_per_outcome / count;
        for (name, us) in &node.threads_us_per_outcome {
            *sum.threads_us_per_outcome.entry(name.clone()).or_default() += us / count;
        }
    }
    (!nodes.is_empty()).then_some(sum)
}

/// The report as text.
fn format_report(report: &NodesReport<'_>) -> String {
    const PER_MS: f64 = 1e3;
    let mut out = format!(
        "{}\nEach accepted request is on disk (fdatasync) on a majority of the nodes. Medians of {} rounds.\n\
        One node and the cluster are measured alternately. The load generator uses the same cores.\n\
        The peak load has 16 connections, with 2 frames of 1024 requests in flight on each.\n\n\
        {:<28} {:>6} {:>12} {:>9} {:>9}   CPU µs for each outcome\n",
        report.machine.summary(),
        report.effort.rounds,
        "load",
        "nodes",
        "outcomes/s",
        "p50 ms",
        "p99 ms",
    );
    for row in &report.rows {
        let load = match (row.kind, row.load) {
            (WorkloadKind::SoldOut, _) => "sold out, peak".to_owned(),
            (_, LoadLevel::Peak { .. }) => "accepted, peak".to_owned(),
            (_, LoadLevel::Equal { per_second }) => format!("accepted, {per_second}/s offered"),
        };
        let ms = |us: Option<f64>| us.map_or_else(String::new, |us| format!("{:.2}", us / PER_MS));
        let _ = writeln!(
            out,
            "{load:<28} {:>6} {:>12.0} {:>9} {:>9}   leader {}",
            row.nodes,
            row.rate,
            ms(row.latency.map(|latency| latency.p50_us)),
            ms(row.latency.map(|latency| latency.p99_us)),
            row.leader.as_ref().map_or_else(String::new, format_processor_use),
        );
        if let Some(follower) = &row.follower {
            let _ = writeln!(out, "{:<69} follower {}", "", format_processor_use(follower));
        }
    }
    let _ = writeln!(
        out,
        "\ncluster ÷ one node: accepted {:.2}, sold out {:.2}",
        report.reserve_ratio, report.sold_out_ratio
    );
    let no_outcome: u64 = report.rows.iter().map(|row| row.no_outcome).sum();
    if no_outcome > 0 {
        let _ = writeln!(
            out,
            "{no_outcome} answers were not outcomes (busy or unknown) and are not counted."
        );
    }
    out
}

/// Formats the processor time of a node and of its threads. The thread with the highest time is the
/// first. Threads below 1 % of the total are left out.
fn format_processor_use(node: &ProcessorUse) -> String {
    let mut threads: Vec<_> = node.threads_us_per_outcome.iter().collect();
    threads.sort_by(|a, b| b.1.total_cmp(a.1));
    let shown = threads.iter().filter(|(_, us)| **us * 100.0 >= node.us_per_outcome);
    let shown: Vec<String> = shown.map(|(name, us)| format!("{name} {us:.3}")).collect();
    format!("{:.2} ({})", node.us_per_outcome, shown.join(", "))
}
