//! The results of the comparison, as text and as a chart.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::plan::{CheckoutJob, CheckoutPlan, ROWS};
use super::side::CheckoutSample;
use crate::chart::{RatioBar, ratios_svg};
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::median;
use crate::packages::format_ratio;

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
    /// The rate of Sluice ÷ that of Valkey: the median, and each round.
    ratio: f64,
    ratios: Vec<f64>,
    goal: Option<f64>,
    sluice: CheckoutSample,
    valkey: CheckoutSample,
}

impl CheckoutRow {
    /// The samples of Sluice are first.
    pub(super) fn new(plan: CheckoutPlan, samples: [Vec<CheckoutSample>; 2]) -> Self {
        let pairs = samples[0].iter().zip(&samples[1]);
        let ratios: Vec<_> = pairs.map(|(own, peer)| own.rate / peer.rate).collect();
        let [sluice, valkey] = samples.map(|rounds| CheckoutSample::median(&rounds));
        Self { row: plan.name(), ratio: median(&ratios), ratios, goal: plan.goal, sluice, valkey }
    }

    pub(super) fn format(&self) -> String {
        let mut lines = vec![self.row.clone()];
        for (name, sample) in [("sluice", &self.sluice), ("valkey", &self.valkey)] {
            let CheckoutSample { form, rate, seconds, p50_ms, p99_ms, .. } = sample;
            let [shop_us, servers_us] = [sample.shop_cpu_us, sample.servers_cpu_us]
                .map(|us| us / sample.calls_per_checkout);
            lines.push(format!(
                "  {name} {rate:7.0}/s for {seconds:4.1} s  p50 {p50_ms:6.2} ms  p99 {p99_ms:6.1} ms  \
                 shop {shop_us:5.1} µs  servers {servers_us:5.1} µs  {form}"
            ));
        }
        lines.push(format_ratio(self.ratio, &self.ratios, self.goal));
        lines.join("\n")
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
            "{}\nThree nodes, against {} with two replicas and everysec.\n\
             Medians of {} rounds. Rates count buyers. Latencies and CPU times are for one call.",
            self.machine.summary(),
            self.peer,
            self.rounds
        );
        self.rows.iter().fold(head, |text, row| text + "\n\n" + &row.format())
    }

    pub(super) fn svg(&self) -> String {
        let bars: Vec<_> = ROWS.into_iter().filter_map(|plan| self.bar(plan)).collect();
        let title = format!("Speed of three Sluice nodes ÷ {} with two replicas", self.peer);
        ratios_svg(&title, &bars)
    }

    fn bar(&self, plan: CheckoutPlan) -> Option<RatioBar> {
        let row = self.rows.iter().find(|row| row.row == plan.name())?;
        let group = match plan.job {
            CheckoutJob::Buy | CheckoutJob::BuyWithTls => "Checkouts",
            CheckoutJob::SoldOut => "Sold out",
            CheckoutJob::Rush => "A whole rush",
        };
        let figures = [&row.sluice, &row.valkey].map(|sample| match plan.job {
            CheckoutJob::Rush => format!("{:.1} s", sample.seconds),
            _ => format!("{:.1}k/s", sample.rate / 1000.0),
        });
        let remark = figures.join(" against ");
        Some(RatioBar { group, label: plan.label(), ratio: row.ratio, remark })
    }
}
