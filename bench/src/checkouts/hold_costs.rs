//! `sluice-bench hold-costs`: the processor time of a Node shop and three nodes for other holds
//! than the plain one.

use std::path::{Path, PathBuf};
use std::process::Command;

use clap::{Args, value_parser};
use serde::Serialize;
use serde_json::json;
use tempfile::TempDir;

use super::servers::operate;
use super::side::{cpu_seconds, wait_until_quiet};
use crate::args::ServerBenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::median;
use crate::process::ProcessStats;
use crate::server::cluster::SluiceCluster;
use crate::server::prepared::PreparedHosts;
use crate::server::sluice::binary;
use crate::shops::{ShopProgram, install};

#[derive(Clone, Copy, PartialEq)]
enum Way {
    ToLeader,
    ThroughFollower,
    /// The cluster of `sluice prepare`.
    WithTls,
}

#[derive(Clone, Copy)]
struct HoldShape {
    name: &'static str,
    items: u32,
    products: u32,
    /// The further bytes in the names of the cart, the user and the product.
    padding: usize,
    /// Further lines of the drop's file.
    terms: &'static str,
    way: Way,
}

const PLAIN: HoldShape =
    HoldShape { name: "plain", items: 1, products: 10, padding: 0, terms: "", way: Way::ToLeader };
const KEY_LIMITS: &str = "key_limits = { card.limit = 2, address.limit = 2 }";

const SHAPES: [HoldShape; 8] = [
    PLAIN,
    HoldShape { name: "five items", items: 5, ..PLAIN },
    HoldShape { name: "long names", padding: 100, ..PLAIN },
    HoldShape { name: "10,000 products", products: 10_000, ..PLAIN },
    HoldShape { name: "two buyer keys", terms: KEY_LIMITS, ..PLAIN },
    HoldShape { name: "a user's rate", terms: "user_rate = '5/s'", ..PLAIN },
    HoldShape { name: "TLS and tokens", way: Way::WithTls, ..PLAIN },
    HoldShape { name: "a follower", way: Way::ThroughFollower, ..PLAIN },
];

/// Measure what large carts, long names, options, TLS and a follower add to the cost of a hold
#[derive(Debug, Args)]
pub struct HoldCostsArgs {
    /// Measure each kind of hold this many times
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = value_parser!(u16).range(1..))]
    rounds: u16,
    /// Let this many carts be held each time, and three times as many be refused
    #[arg(long, value_name = "N", default_value_t = 50_000, value_parser = value_parser!(u32).range(1000..=200_000))]
    buyers: u32,
    /// Start the nodes from this binary, instead of the one beside this program
    #[arg(long, value_name = "PROGRAM")]
    sluice: Option<PathBuf>,
    /// Use the programs that `bench/shops/install FOLDER` has left, instead of installing them
    #[arg(long, value_name = "FOLDER")]
    installed: Option<PathBuf>,
    #[command(flatten)]
    server: ServerBenchArgs,
}

#[derive(Debug, Serialize)]
struct HoldCostsReport {
    machine: Machine,
    rows: Vec<HoldCostRow>,
}

#[derive(Debug, Serialize)]
struct HoldCostRow {
    hold: &'static str,
    refused: ItemCost,
    held: ItemCost,
}

/// The medians of the rounds, for each item.
#[derive(Debug, Serialize)]
struct ItemCost {
    shop_us: f64,
    servers_us: f64,
    /// Their sum ÷ that of the plain hold in the same round.
    ratio: f64,
}

/// The microseconds of the shop and of the servers, for a refused and for a held item.
type RoundCosts = [[f64; 2]; 2];

impl HoldCostsArgs {
    /// Runs the measurement and prints the report.
    ///
    /// # Errors
    /// If a program cannot be installed or started, or if a cart gets an unexpected answer.
    pub fn run(&self) -> Result<(), BenchError> {
        let binary = self.sluice.clone().map_or_else(binary, Ok)?;
        let temporary = TempDir::new().map_err(BenchError::io("creating a folder"))?;
        let installed = self.installed.as_deref().map_or_else(|| install(temporary.path()), Ok)?;
        let program = installed.join("holds-node");
        let mut rounds: Vec<Vec<RoundCosts>> = Vec::new();
        for round in 1..=self.rounds {
            eprintln!("round {round} of {}", self.rounds);
            let measure = |shape| self.on_new_servers(shape, &binary, &program, temporary.path());
            rounds.push(SHAPES.into_iter().map(measure).collect::<Result<_, _>>()?);
        }
        let cost = |nth: usize, job: usize| {
            let of = |figure: &dyn Fn([f64; 2], [f64; 2]) -> f64| {
                median(&Vec::from_iter(rounds.iter().map(|it| figure(it[nth][job], it[0][job]))))
            };
            let ratio = of(&|own, plain| (own[0] + own[1]) / (plain[0] + plain[1]));
            ItemCost { shop_us: of(&|own, _| own[0]), servers_us: of(&|own, _| own[1]), ratio }
        };
        let row = |nth: usize| HoldCostRow {
            hold: SHAPES[nth].name,
            refused: cost(nth, 0),
            held: cost(nth, 1),
        };
        let rows = (0..SHAPES.len()).map(row).collect();
        let report = HoldCostsReport { machine: Machine::here(&self.server.bench.folder), rows };
        self.server.bench.print_report(&report, format_report);
        Ok(())
    }

    fn on_new_servers(
        &self,
        shape: HoldShape,
        binary: &Path,
        program: &Path,
        folder: &Path,
    ) -> Result<RoundCosts, BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        let mut shop = Command::new(program);
        if shape.way == Way::WithTls {
            let hosts =
                PreparedHosts::start(binary, &bench.folder, &["--upstream", "http://127.0.0.1:1"])?;
            shape.open_drops(folder, |words| {
                hosts.operate(&[words, &["--deadline=60s"]].concat()).map(drop)
            })?;
            shop.arg(hosts.urls("https://", 7380));
            shop.args(["certificates/ca.pem", "tokens/shop.token"].map(|name| hosts.path(name)));
            let nodes = Vec::from_iter(hosts.named_nodes()?.into_iter().map(|(_, node)| node));
            return self.measure(shape, &mut shop, &nodes);
        }
        let cluster = SluiceCluster::start_binary(binary, &bench.folder, 3, settings)?;
        shape.open_drops(folder, |words| operate(binary, &cluster.url(), words).map(drop))?;
        let leader = cluster.leader()?;
        let node = if shape.way == Way::ToLeader { leader } else { leader % 3 + 1 };
        shop.args(cluster.http_address(node).map(|address| format!("http://{address}")));
        let nodes = Vec::from_iter(cluster.ids().filter_map(|id| cluster.process(id)));
        self.measure(shape, &mut shop, &nodes)
    }

    fn measure(
        &self,
        shape: HoldShape,
        shop: &mut Command,
        nodes: &[ProcessStats],
    ) -> Result<RoundCosts, BenchError> {
        let mut shop = ShopProgram::start(shop)?;
        let sides = [&[shop.process()], nodes];
        let mut cost = |drop: &str, carts: u32| {
            let job = json!({
                "carts": carts,
                "items": shape.items,
                "products": Vec::from_iter(shape.products(drop)),
                "padding": "x".repeat(shape.padding),
                "hasKeys": shape.terms == KEY_LIMITS,
            });
            wait_until_quiet(nodes);
            let before = sides.map(cpu_seconds);
            shop.send(&format!("{job}\n"))?;
            if shop.receive::<2>()?[usize::from(drop == "gone")] != f64::from(carts) {
                return Err(BenchError::CheckFailed("a cart was wrongly held or refused"));
            }
            let micros = |side: usize| (cpu_seconds(sides[side]) - before[side]) * 1e6;
            Ok([0, 1].map(|side| micros(side) / f64::from(carts * shape.items)))
        };
        // Node compiles its code.
        cost("open", self.buyers / 5)?;
        cost("gone", self.buyers)?;
        Ok([cost("gone", 3 * self.buyers)?, cost("open", self.buyers)?])
    }
}

impl HoldShape {
    fn products(self, drop: &str) -> impl Iterator<Item = String> {
        let padding = "x".repeat(self.padding);
        (0..self.products).map(move |number| format!("{padding}SNK-{drop}-{number}"))
    }

    fn open_drops(
        self,
        folder: &Path,
        operate: impl Fn(&[&str]) -> Result<(), BenchError>,
    ) -> Result<(), BenchError> {
        for (drop, stock) in [("gone", 0), ("open", 1_000_000)] {
            let mut text = format!("drop = '{drop}'\nlimit = 10\n{}\n", self.terms);
            text.extend(self.products(drop).map(|it| format!("products.{it}.stock = {stock}\n")));
            let file = folder.join("drop.toml");
            std::fs::write(&file, text).map_err(BenchError::io("writing a drop's file"))?;
            operate(&["apply", &file.to_string_lossy()])?;
            operate(&["drop", "start", drop, "--yes"])?;
        }
        Ok(())
    }
}

fn format_report(report: &HoldCostsReport) -> String {
    let mut text = report.machine.summary();
    text += "\nµs for each item  refused: shop servers  ratio  held: shop servers  ratio";
    for HoldCostRow { hold, refused, held } in &report.rows {
        text += &format!("\n{hold:19}");
        for ItemCost { shop_us, servers_us, ratio } in [refused, held] {
            text += &format!("{shop_us:12.1}{servers_us:8.1}{ratio:7.2}");
        }
    }
    text
}
