//! `sluice-bench sweep --aged`: finds the longest entry in a large ledger with old orders.
//!
//! - `steps`: fills the ledger, and sends the largest commands; `timed_ledger`: measures them
//!
//! Then a node takes the ledger over, and gets each request of the scripts.

mod steps;
mod timed_ledger;

use std::fmt::Write;
use std::time::Duration;

use clap::{Args, value_parser};
use serde::Serialize;
use sluice_protocol::limits::SALE_PRODUCTS_MAX;

pub(super) use self::timed_ledger::thread_cpu_time;
use self::timed_ledger::{TERM, TimedLedger};
use super::node::SweepNode;
use super::plan::{Dimension, SetUpOrder};
use super::scripts::SCRIPTS;
use super::set_up::set_up;
use crate::args::BenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;

#[derive(Debug, Args)]
pub(super) struct AgedArgs {
    /// Report the longest entries in one large ledger with old orders, instead of ratios
    #[arg(long = "aged")]
    #[arg(conflicts_with_all = ["dimension", "order", "size", "rounds", "ratio_max"])]
    pub(super) is_chosen: bool,
    /// With --aged, sell this many orders first
    #[arg(long, value_name = "COUNT", default_value_t = 1_000_000, requires = "is_chosen")]
    #[arg(value_parser = value_parser!(u64).range(1..=100_000_000))]
    orders: u64,
    /// With --aged, give each drop this many products
    #[arg(long, value_name = "COUNT", default_value_t = 16_384, requires = "is_chosen")]
    #[arg(value_parser = value_parser!(u64).range(1..=SALE_PRODUCTS_MAX as u64))]
    products: u64,
}

#[derive(Serialize)]
struct AgedReport {
    machine: Machine,
    /// The longest is first.
    cells: Vec<LongestEntry>,
}

#[derive(Serialize)]
struct LongestEntry {
    request: String,
    cpu_ms: f64,
}

impl AgedArgs {
    pub(super) fn run(&self, bench: &BenchArgs) -> Result<(), BenchError> {
        let mut aged = TimedLedger::new();
        steps::run_steps(&mut aged, self.orders, self.products).map_err(BenchError::Protocol)?;
        eprintln!("last: each request, through a node");
        let mut node = SweepNode::continuing(aged.ledger, TERM);
        node.pass_ms(steps::HOUR_MS);
        let slot = "begin a slot in those ten at once, and publish it".to_owned();
        aged.steps.extend(node.longest_turn.map(|turn| (slot, turn)));
        let mut shop = set_up(node, Dimension::Buyers, 1, SetUpOrder::LimitLast)?;
        SCRIPTS.iter().try_for_each(|script| script(&mut shop))?;
        let cell = |(request, time): (String, Duration)| LongestEntry {
            request,
            cpu_ms: time.as_secs_f64() * 1e3,
        };
        let mut cells: Vec<_> =
            aged.steps.into_iter().chain(shop.longest_turns).map(cell).collect();
        cells.sort_by(|cell, other| other.cpu_ms.total_cmp(&cell.cpu_ms));
        let report = AgedReport { machine: Machine::here(&bench.folder), cells };
        bench.print_report(&report, AgedReport::to_text);
        Ok(())
    }
}

impl AgedReport {
    fn to_text(&self) -> String {
        let mut text = format!("{}\n\n   CPU ms  the longest entry of\n", self.machine.summary());
        for LongestEntry { request, cpu_ms } in &self.cells {
            _ = writeln!(text, "{cpu_ms:>9.1}  {request}");
        }
        text
    }
}
