//! `sluice-bench checkouts`: three nodes, against a Valkey with two replicas that syncs once a
//! second. A checkout holds a cart in a drop, and confirms it. When the drop is sold out, it ends
//! with the refusal of the cart.
//!
//! - `side`: the processes of a shop, and one round
//! - `servers`: the servers of each side
//!
//! The programs are in `bench/shops`. Each row has new servers. The sides take turns in going
//! first, and a ratio is the median of the ratios of the rounds.

mod servers;
mod side;

use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum, value_parser};
use serde::Serialize;
use sluice_testkit::cluster_security::ClusterSecurity;
use tempfile::TempDir;

use self::servers::{PRODUCTS, SluiceNodes, ValkeyNodes};
use self::side::{CheckoutSample, CheckoutSide};
use crate::args::ServerBenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::median;
use crate::packages::{format_ratio, install};
use crate::server::{redis, sluice};

/// The units of each product in a drop that never sells out.
const LARGE_QUOTA: u64 = 100_000_000;
/// The same in a drop that sells out before the measurement.
const SMALL_QUOTA: u64 = 10;

/// Compare checkouts on three nodes with those on a Valkey with two replicas
#[derive(Debug, Args)]
pub struct CheckoutsArgs {
    /// Measure only these rows, separated by commas
    #[arg(long, value_enum, value_delimiter = ',')]
    rows: Vec<CheckoutRowName>,
    /// Measure each side this many times
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = value_parser!(u16).range(1..))]
    rounds: u16,
    /// Measure for this many seconds each time
    #[arg(long, default_value_t = 2.0)]
    seconds: f64,
    /// Let each side buy for this many seconds first, so that its runtime compiles its code
    #[arg(long, value_name = "SECONDS", default_value_t = 6.0)]
    warm_up: f64,
    /// Start the nodes from this binary, instead of the one beside this program
    #[arg(long, value_name = "PROGRAM")]
    sluice: Option<PathBuf>,
    /// Compare with this program of Valkey or Redis
    #[arg(long, value_name = "PROGRAM", default_value = "valkey-server")]
    valkey: String,
    /// Use the programs that `bench/shops/install FOLDER` has left, instead of installing them
    #[arg(long, value_name = "FOLDER")]
    installed: Option<PathBuf>,
    #[command(flatten)]
    server: ServerBenchArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum CheckoutRowName {
    /// One caller in Node
    #[value(name = "node-1")]
    Node1,
    /// 50 callers in one Node process
    #[value(name = "node-50")]
    Node50,
    /// 500 callers in one Node process
    #[value(name = "node-500")]
    Node500,
    /// 16 Python processes with one caller each
    #[value(name = "python-16")]
    Python16,
    /// 50 callers in one Node process, with TLS and accounts
    #[value(name = "node-50-tls")]
    Node50Tls,
    /// One caller in Node, whose carts are refused
    #[value(name = "node-1-sold-out")]
    Node1SoldOut,
    /// 50 callers in one Node process, whose carts are refused
    #[value(name = "node-50-sold-out")]
    Node50SoldOut,
    /// 500 callers in one Node process, whose carts are refused
    #[value(name = "node-500-sold-out")]
    Node500SoldOut,
    /// 16 Python processes, whose carts are refused
    #[value(name = "python-16-sold-out")]
    Python16SoldOut,
}

#[derive(Clone, Copy, Debug)]
struct CheckoutShop {
    program: &'static str,
    processes: u16,
    /// In each process.
    callers: u16,
    is_sold_out: bool,
}

#[derive(Debug, Serialize)]
struct CheckoutsReport {
    machine: Machine,
    peer: String,
    rounds: u16,
    seconds: f64,
    rows: Vec<CheckoutRow>,
}

#[derive(Debug, Serialize)]
struct CheckoutRow {
    row: String,
    /// The rate of Sluice ÷ that of Valkey: the median, and each round.
    ratio: f64,
    ratios: Vec<f64>,
    goal: Option<f64>,
    sluice: CheckoutSample,
    valkey: CheckoutSample,
}

impl CheckoutRowName {
    fn shop_and_goal(self) -> (CheckoutShop, Option<f64>) {
        let node = |callers| CheckoutShop {
            program: "checkouts-node",
            processes: 1,
            callers,
            is_sold_out: false,
        };
        let python = CheckoutShop { program: "checkouts-python", processes: 16, ..node(1) };
        let sold_out = |shop| CheckoutShop { is_sold_out: true, ..shop };
        match self {
            Self::Node1 => (node(1), Some(0.45)),
            Self::Node50 => (node(50), Some(1.5)),
            Self::Node500 => (node(500), Some(2.8)),
            Self::Python16 => (python, Some(1.0)),
            Self::Node50Tls => (node(50), None),
            Self::Node1SoldOut => (sold_out(node(1)), None),
            Self::Node50SoldOut => (sold_out(node(50)), Some(1.3)),
            Self::Node500SoldOut => (sold_out(node(500)), Some(2.0)),
            Self::Python16SoldOut => (sold_out(python), Some(1.0)),
        }
    }
}

impl CheckoutsArgs {
    /// Runs the comparison and prints the report. A missed goal is no error.
    ///
    /// # Errors
    /// If a program cannot be installed or started, or if a side has not sold what was counted.
    pub fn run(&self) -> Result<(), BenchError> {
        if ![self.seconds, self.warm_up].iter().all(|seconds| (0.01..=20.0).contains(seconds)) {
            return Err(BenchError::Usage("--seconds and --warm-up must be between 0.01 and 20"));
        }
        let binary = self.sluice.clone().map_or_else(sluice::binary, Ok)?;
        let missing = "cannot start Valkey: install it, or name its program with --valkey";
        let peer = redis::version(&self.valkey).map_err(|_| BenchError::Usage(missing))?;
        let temporary = TempDir::new().map_err(BenchError::io("creating a folder"))?;
        let installed = match &self.installed {
            Some(folder) => folder,
            None => install(temporary.path())?,
        };
        let security = ClusterSecurity::create(&temporary.path().join("security"))
            .map_err(BenchError::io("creating certificates"))?;
        let names =
            if self.rows.is_empty() { CheckoutRowName::value_variants() } else { &self.rows };
        let mut rows = Vec::new();
        for &name in names {
            let security = (name == CheckoutRowName::Node50Tls).then_some(&security);
            rows.push(self.measure_row(name, &binary, installed, security)?);
        }
        let machine = Machine::here(&self.server.bench.folder);
        let report =
            CheckoutsReport { machine, peer, rounds: self.rounds, seconds: self.seconds, rows };
        self.server.bench.print_report(&report, format_report);
        Ok(())
    }

    fn measure_row(
        &self,
        name: CheckoutRowName,
        binary: &Path,
        installed: &Path,
        security: Option<&ClusterSecurity>,
    ) -> Result<CheckoutRow, BenchError> {
        let row = name.to_possible_value().expect("each row has a name").get_name().to_owned();
        eprintln!("measuring {row}");
        let (shop, goal) = name.shop_and_goal();
        let quota = if shop.is_sold_out { SMALL_QUOTA } else { LARGE_QUOTA };
        let nodes = SluiceNodes::start(binary, &self.server, security, quota)?;
        let peers = ValkeyNodes::start(&self.valkey, &self.server.bench.folder, security, quota)?;
        let ca_file = security.map(|security| security.certificates.ca.as_path());
        let mut sides = [
            CheckoutSide::start(shop, installed, &nodes, ca_file)?,
            CheckoutSide::start(shop, installed, &peers, ca_file)?,
        ];
        for side in &mut sides {
            if shop.is_sold_out {
                side.sell_out(PRODUCTS * quota)?;
            }
            side.measure(self.warm_up)?;
        }
        let mut samples = [Vec::new(), Vec::new()];
        let mut order = [0, 1];
        for _ in 0..self.rounds {
            for index in order {
                samples[index].push(sides[index].measure(self.seconds)?);
            }
            order.reverse();
        }
        sides.iter().try_for_each(CheckoutSide::check_sales)?;
        let pairs = samples[0].iter().zip(&samples[1]);
        let ratios: Vec<_> = pairs.map(|(own, peer)| own.rate / peer.rate).collect();
        let [sluice, valkey] = samples.map(|rounds| CheckoutSample::median(&rounds));
        Ok(CheckoutRow { row, ratio: median(&ratios), ratios, goal, sluice, valkey })
    }
}

fn format_report(report: &CheckoutsReport) -> String {
    let mut lines = vec![report.machine.summary()];
    lines.push(format!("Three nodes, against {} with two replicas and everysec.", report.peer));
    lines.push(format!(
        "Medians of {} × {} s, with the range of the ratios. The p50 is for a call, CPU for a checkout.",
        report.rounds, report.seconds
    ));
    for CheckoutRow { row, ratio, ratios, goal, sluice, valkey } in &report.rows {
        lines.push(format!("\n{row}"));
        for (name, sample) in [("sluice", sluice), ("valkey", valkey)] {
            let CheckoutSample { rate, p50_ms, shop_cpu_us, servers_cpu_us } = sample;
            lines.push(format!(
                "  {name} {rate:7.0}/s  p50 {p50_ms:5.2} ms  shop {shop_cpu_us:6.1} µs  \
                 servers {servers_cpu_us:6.1} µs"
            ));
        }
        lines.push(format_ratio(*ratio, ratios, *goal));
    }
    lines.join("\n")
}
