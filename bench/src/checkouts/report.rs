//! The results of the comparison, as text and as a chart.

use std::path::Path;

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use super::chart::{RatioBar, ratios_svg};
use super::plan::{CheckoutJob, CheckoutPeer, CheckoutPlan, ROWS};
use super::side::CheckoutSample;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::median;

#[derive(Debug, Deserialize, Serialize)]
pub(super) struct CheckoutsReport {
    pub(super) machine: Machine,
    pub(super) peer: String,
    pub(super) rounds: u16,
    pub(super) seconds: f64,
    /// In a rush.
    pub(super) buyers: u64,
    pub(super) rows: Vec<CheckoutRow>,
}

#[derive(Debug, Deserialize, Serialize)]
pub(super) struct CheckoutRow {
    row: String,
    goal: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    usual: Option<PeerComparison>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tuned: Option<PeerComparison>,
    #[serde(skip_serializing_if = "Option::is_none")]
    durable: Option<PeerComparison>,
}

/// The samples are those of the round with the median ratio, so their rates divide to it.
#[derive(Debug, Deserialize, Serialize)]
struct PeerComparison {
    /// The rate of Sluice ÷ that of Valkey: the median, and each round.
    ratio: f64,
    ratios: Vec<f64>,
    sluice: CheckoutSample,
    valkey: CheckoutSample,
}

impl CheckoutRow {
    /// `samples` has the rounds of Sluice, and then those of each peer of the plan.
    pub(super) fn new(plan: CheckoutPlan, samples: &[Vec<CheckoutSample>]) -> Self {
        let compare = |peer| {
            let place = plan.peers().iter().position(|&it| it == peer)?;
            Some(PeerComparison::new(&samples[0], &samples[1 + place]))
        };
        Self {
            row: plan.name(),
            goal: plan.goal,
            usual: compare(CheckoutPeer::Usual),
            tuned: compare(CheckoutPeer::Tuned),
            durable: compare(CheckoutPeer::Durable),
        }
    }

    pub(super) fn format(&self) -> String {
        let mut lines = Vec::new();
        for &peer in CheckoutPeer::value_variants() {
            let Some(comparison) = self.against(peer) else { continue };
            let goal = self.goal.filter(|_| peer == CheckoutPeer::Durable);
            lines.push(format!("{}, against the {} Valkey", self.row, peer.name()));
            lines.push(format_sample("sluice", &comparison.sluice));
            lines.push(format_sample("valkey", &comparison.valkey));
            lines.push(format_ratio(comparison.ratio, &comparison.ratios, goal));
        }
        lines.join("\n")
    }

    fn against(&self, peer: CheckoutPeer) -> Option<&PeerComparison> {
        match peer {
            CheckoutPeer::Durable => self.durable.as_ref(),
            CheckoutPeer::Tuned => self.tuned.as_ref(),
            CheckoutPeer::Usual => self.usual.as_ref(),
        }
    }
}

impl PeerComparison {
    fn new(own: &[CheckoutSample], peer: &[CheckoutSample]) -> Self {
        let ratios: Vec<_> = own.iter().zip(peer).map(|(own, peer)| own.rate / peer.rate).collect();
        let ratio = median(&ratios);
        let round = ratios.iter().position(|it| it.total_cmp(&ratio).is_eq());
        let round = round.expect("the median is one of the values");
        Self { ratio, ratios, sluice: own[round].clone(), valkey: peer[round].clone() }
    }
}

impl CheckoutsReport {
    pub(super) fn read(file: &Path) -> Result<Self, BenchError> {
        let bytes = std::fs::read(file).map_err(BenchError::io("reading the saved report"))?;
        serde_json::from_slice(&bytes).map_err(|error| {
            let file = file.display();
            BenchError::Protocol(format!("{file} is no report of `checkouts --json`: {error}"))
        })
    }

    pub(super) fn format(&self) -> String {
        let head = format!(
            "{}\nThree nodes, against {} with two replicas.\n\
             Each ratio is the median of {} rounds, and has the figures of its round.\n\
             Rates count buyers. Latencies and CPU times are for one call.",
            self.machine.summary(),
            self.peer,
            self.rounds
        );
        self.rows.iter().fold(head, |text, row| text + "\n\n" + &row.format())
    }

    pub(super) fn svg(&self, peer: CheckoutPeer) -> Result<String, BenchError> {
        let bars: Vec<_> = ROWS.into_iter().filter_map(|plan| self.bar(plan, peer)).collect();
        if bars.is_empty() {
            return Err(BenchError::Usage("no row has this peer: measure a row of Node"));
        }
        let title = format!("Speed of three Sluice nodes ÷ the {} {}", peer.name(), self.peer);
        let rounds = self.rounds;
        let note = format!("On the right: Sluice against Valkey, in the median of {rounds} rounds");
        Ok(ratios_svg(&title, &note, &bars))
    }

    fn bar(&self, plan: CheckoutPlan, peer: CheckoutPeer) -> Option<RatioBar> {
        let row = self.rows.iter().find(|row| row.row == plan.name())?.against(peer)?;
        let group = match plan.job {
            CheckoutJob::Buy => "Checkouts",
            CheckoutJob::SoldOut => "Sold out",
            CheckoutJob::Rush => "A whole rush",
        };
        let figures = [&row.sluice, &row.valkey].map(|sample| match plan.job {
            CheckoutJob::Rush => format!("{:.2} s", sample.seconds),
            _ if sample.rate < 10_000.0 => format!("{:.0}/s", sample.rate),
            _ => format!("{:.1}k/s", sample.rate / 1000.0),
        });
        let remark = figures.join(" against ");
        Some(RatioBar { group, label: plan.label(), ratio: row.ratio, remark })
    }
}

pub(super) fn format_ratio(ratio: f64, rounds: &[f64], goal: Option<f64>) -> String {
    let [min, max] = [f64::min, f64::max].map(|pick| rounds.iter().copied().fold(ratio, pick));
    let verdict = |goal: f64| if ratio >= goal { "met" } else { "missed" };
    let goal = goal.map(|it| format!("; goal at least {it}: {}", verdict(it))).unwrap_or_default();
    format!("  ratio {ratio:.2} ({min:.2} to {max:.2}){goal}")
}

fn format_sample(name: &str, sample: &CheckoutSample) -> String {
    let CheckoutSample { form, rate, seconds, p50_ms, p99_ms, .. } = sample;
    let [shop_us, servers_us] =
        [sample.shop_cpu_us, sample.servers_cpu_us].map(|us| us / sample.calls_per_checkout);
    format!(
        "  {name} {rate:7.0}/s for {seconds:4.1} s  p50 {p50_ms:6.2} ms  p99 {p99_ms:6.1} ms  \
         shop {shop_us:5.1} µs  servers {servers_us:5.1} µs  {form}"
    )
}
