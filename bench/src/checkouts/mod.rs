//! `sluice-bench checkouts`: three nodes, against a Valkey with two replicas, run in up to three
//! ways. A checkout holds a cart in a drop, and settles it. When the drop is sold out, it ends with
//! the refusal of the cart.
//!
//! - `plan`: the rows and the peers
//! - `side`: the processes of a shop, and one round
//! - `servers`: the servers of each side
//! - `report`, `chart`: the results
//! - `costs`: `sluice-bench request-costs`, which sends such holds to a single server, through
//!   `redis_benchmark`
//! - `ticket_costs`: `sluice-bench ticket-costs`, which sends them with and without a ticket
//! - `hold_costs`: `sluice-bench hold-costs`, which sends holds of other shapes
//!
//! The programs are in `bench/shops`. Each row has new servers. Every second round reverses
//! the order of the sides. A ratio is the median of the ratios of the rounds, and is shown with the
//! figures of its round.

mod chart;
mod costs;
mod hold_costs;
mod plan;
mod redis_benchmark;
mod report;
mod servers;
mod side;
mod ticket_costs;

use std::ops::Range;
use std::path::PathBuf;

use clap::{Args, value_parser};
use tempfile::TempDir;

pub use self::costs::RequestCostsArgs;
pub use self::hold_costs::HoldCostsArgs;
use self::plan::{CheckoutJob, CheckoutPeer, CheckoutPlan, ROWS};
use self::report::{CheckoutRow, CheckoutsReport};
use self::servers::{PRODUCTS, SluiceNodes, ValkeyNodes, valkey_version};
use self::side::{CheckoutSample, CheckoutSide};
pub use self::ticket_costs::TicketCostsArgs;
use crate::args::ServerBenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::server::sluice;
use crate::shops::install;

/// The units of each product in a drop that never sells out.
const LARGE_QUOTA: u64 = 100_000_000;
/// The same in a drop that sells out before the measurement.
const SMALL_QUOTA: u64 = 10;
/// In a rush.
const BUYERS_PER_UNIT: u64 = 100;

/// Compare checkouts on three nodes with those on a Valkey with two replicas
#[derive(Debug, Args)]
pub struct CheckoutsArgs {
    /// Measure only these rows, such as node-500-rush,java-500-sold-out,python-16
    #[arg(long, value_parser = CheckoutPlan::parse, value_delimiter = ',')]
    rows: Vec<CheckoutPlan>,
    /// Measure each side this many times
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = value_parser!(u16).range(1..))]
    rounds: u16,
    /// Measure for this many seconds each time
    #[arg(long, default_value_t = 1.0)]
    seconds: f64,
    /// Let each side buy for this many seconds first, and in Java for eight times as long
    #[arg(long, value_name = "SECONDS", default_value_t = 1.5)]
    warm_up: f64,
    /// Let this many buyers come in a rush, a hundred for each unit
    #[arg(long, value_name = "N", default_value_t = 1_000_000, value_parser = value_parser!(u64).range(50_000..=100_000_000))]
    buyers: u64,
    /// Write a chart of the rows to this SVG file
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
    /// Draw the chart against this peer
    #[arg(long, value_name = "PEER", default_value = "durable", requires = "svg")]
    against: CheckoutPeer,
    /// Measure nothing, and show the report that an earlier run with --json has printed
    #[arg(long, value_name = "FILE", conflicts_with = "rows")]
    saved: Option<PathBuf>,
    /// Start the nodes from this binary, instead of the one beside this program
    #[arg(long, value_name = "PROGRAM")]
    sluice: Option<PathBuf>,
    /// Compare with this program of Valkey, or of Redis 7.2 or later
    #[arg(long, value_name = "PROGRAM", default_value = "valkey-server")]
    valkey: String,
    /// Use the programs that `bench/shops/install FOLDER` has left, instead of installing them
    #[arg(long, value_name = "FOLDER")]
    installed: Option<PathBuf>,
    #[command(flatten)]
    server: ServerBenchArgs,
}

/// What all rows share.
struct CheckoutFiles {
    binary: PathBuf,
    installed: PathBuf,
}

impl CheckoutsArgs {
    /// Runs the comparison and prints the report. A missed goal is no error.
    ///
    /// # Errors
    /// If a program cannot be installed or started, or if a side has not sold what was counted.
    pub fn run(&self) -> Result<(), BenchError> {
        let report = self.saved.as_deref().map_or_else(|| self.measure(), CheckoutsReport::read)?;
        self.server.bench.print_report(&report, CheckoutsReport::format);
        if let Some(file) = &self.svg {
            std::fs::write(file, report.svg(self.against)?)
                .map_err(BenchError::io("writing the chart"))?;
        }
        Ok(())
    }

    fn measure(&self) -> Result<CheckoutsReport, BenchError> {
        if ![self.seconds, self.warm_up].iter().all(|seconds| (0.01..=20.0).contains(seconds)) {
            return Err(BenchError::Usage("--seconds and --warm-up must be between 0.01 and 20"));
        }
        let binary = self.sluice.clone().map_or_else(sluice::binary, Ok)?;
        let peer = valkey_version(&self.valkey)?;
        let temporary = TempDir::new().map_err(BenchError::io("creating a folder"))?;
        let installed = match &self.installed {
            Some(folder) => folder,
            None => install(temporary.path())?,
        };
        let files = CheckoutFiles { binary, installed: installed.to_owned() };
        let mut rows = Vec::new();
        for &plan in if self.rows.is_empty() { &ROWS[..] } else { &self.rows } {
            eprintln!("measuring {}", plan.name());
            let mut samples = vec![Vec::new(); 1 + plan.peers().len()];
            if plan.job == CheckoutJob::Rush {
                for round in 0..self.rounds {
                    eprintln!("  rush {} of {}", round + 1, self.rounds);
                    self.measure_on_new_servers(plan, &files, round..round + 1, &mut samples)?;
                }
            } else {
                self.measure_on_new_servers(plan, &files, 0..self.rounds, &mut samples)?;
            }
            let row = CheckoutRow::new(plan, &samples);
            eprintln!("{}", row.format());
            rows.push(row);
        }
        let machine = Machine::here(&self.server.bench.folder);
        let Self { rounds, seconds, buyers, .. } = *self;
        Ok(CheckoutsReport { machine, peer, rounds, seconds, buyers, rows })
    }

    /// `samples` has a list for Sluice, and then one for each peer of the row.
    fn measure_on_new_servers(
        &self,
        plan: CheckoutPlan,
        files: &CheckoutFiles,
        rounds: Range<u16>,
        samples: &mut [Vec<CheckoutSample>],
    ) -> Result<(), BenchError> {
        let quota = match plan.job {
            CheckoutJob::Buy => LARGE_QUOTA,
            CheckoutJob::SoldOut => SMALL_QUOTA,
            CheckoutJob::Rush => self.buyers / BUYERS_PER_UNIT / PRODUCTS,
        };
        let nodes = SluiceNodes::start(&files.binary, &self.server, quota)?;
        let folder = &self.server.bench.folder;
        let start = |&peer| ValkeyNodes::start(peer, &self.valkey, folder, quota);
        let peers: Vec<_> = plan.peers().iter().map(start).collect::<Result<_, _>>()?;
        let mut sides = vec![CheckoutSide::start(plan, &files.installed, &nodes)?];
        for peer in &peers {
            sides.push(CheckoutSide::start(plan, &files.installed, peer)?);
        }
        for side in &mut sides {
            if plan.job == CheckoutJob::SoldOut {
                side.sell_out(PRODUCTS * quota)?;
            }
            if plan.job != CheckoutJob::Rush {
                side.warm_up(self.warm_up)?;
            }
        }
        for round in rounds {
            let mut order = Vec::from_iter(0..sides.len());
            if !round.is_multiple_of(2) {
                order.reverse();
            }
            for index in order {
                samples[index].push(match plan.job {
                    CheckoutJob::Rush => sides[index].rush(self.buyers, PRODUCTS * quota)?,
                    _ => sides[index].measure(self.seconds)?,
                });
            }
        }
        sides.iter().try_for_each(CheckoutSide::check_sales)
    }
}
