//! `sluice-bench request-costs`: how much the processor time and the memory of one server grow for
//! each request. `redis-benchmark` sends random names in pipelines, each time to a new server.

use std::net::SocketAddr;

use clap::{Args, value_parser};
use serde::Serialize;

use super::report::format_ratio;
use super::servers::{SCRIPTS, operate, parse_count, start_valkey, valkey_version};
use super::side::wait_until_quiet;
use super::{LARGE_QUOTA, redis_benchmark};
use crate::args::ServerBenchArgs;
use crate::connection::connect;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::median;
use crate::process::ProcessStats;
use crate::protocol::redis::call;
use crate::server::sluice::{SluiceServer, binary, create_data_folder};

const CONNECTIONS: usize = 50;
const PIPELINE: u32 = 16;
const SKU: &str = "SNK-AIR-0";
const ORDER: &str = "2026-__rand_int__";
const USER: &str = "buyer-__rand_int__@example.com";

/// Measure the processor time and the memory that a request costs one node, and Valkey
#[derive(Debug, Args)]
pub struct RequestCostsArgs {
    /// Measure each request this many times
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = value_parser!(u16).range(1..))]
    rounds: u16,
    /// Send this many requests each time
    #[arg(long, value_name = "N", default_value_t = 400_000, value_parser = value_parser!(u64).range(1000..=3_000_000))]
    requests: u64,
    /// Compare with this program of Valkey or Redis
    #[arg(long, value_name = "PROGRAM", default_value = "valkey-server")]
    valkey: String,
    #[command(flatten)]
    server: ServerBenchArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CostedRequest {
    Purchase,
    Valkey,
}

#[derive(Debug, Serialize)]
struct RequestCostsReport {
    machine: Machine,
    peer: String,
    purchase: CostRounds,
    valkey: CostRounds,
}

/// Each list has a figure for each round.
#[derive(Debug, Default, Serialize)]
struct CostRounds {
    held_us: Vec<f64>,
    held_bytes: Vec<f64>,
    refused_us: Vec<f64>,
}

struct GrowthPerRequest {
    cpu_us: f64,
    bytes: f64,
}

impl RequestCostsArgs {
    /// Runs the measurement and prints the report.
    ///
    /// # Errors
    /// If a program cannot be started, or if a server does not hold what it should.
    pub fn run(&self) -> Result<(), BenchError> {
        let peer = valkey_version(&self.valkey)?;
        let requests = [CostedRequest::Purchase, CostedRequest::Valkey];
        let mut costs = requests.map(|_| CostRounds::default());
        for round in 1..=self.rounds {
            eprintln!("round {round} of {}", self.rounds);
            for (request, costs) in requests.into_iter().zip(&mut costs) {
                let held = self.measure(request, LARGE_QUOTA)?;
                costs.held_us.push(held.cpu_us);
                costs.held_bytes.push(held.bytes);
            }
            for (request, costs) in requests.into_iter().zip(&mut costs) {
                costs.refused_us.push(self.measure(request, 0)?.cpu_us);
            }
        }
        let [purchase, valkey] = costs;
        let machine = Machine::here(&self.server.bench.folder);
        let report = RequestCostsReport { machine, peer, purchase, valkey };
        self.server.bench.print_report(&report, format_report);
        Ok(())
    }

    fn measure(&self, request: CostedRequest, free: u64) -> Result<GrowthPerRequest, BenchError> {
        let (growth, held) = match request {
            CostedRequest::Purchase => self.measure_node(free)?,
            CostedRequest::Valkey => self.measure_valkey(free)?,
        };
        // A few random names occur twice.
        if held > free || held < free.min(self.requests) * 99 / 100 {
            return Err(BenchError::CheckFailed("requests were wrongly held or refused"));
        }
        Ok(growth)
    }

    /// Also returns the held units.
    fn measure_node(&self, free: u64) -> Result<(GrowthPerRequest, u64), BenchError> {
        let folder = create_data_folder(&self.server.bench.folder)?;
        let node = SluiceServer::start(folder.path(), &self.server.settings)?;
        let run = |words: &[&str]| operate(&binary()?, &node.url(), words);
        // One unit is sold before the measurement, because a quota cannot be 0.
        let quota = free + 1;
        let text = format!(
            "drop = 'costs'\nlimit = 2\nopens = '2020-01-01T00:00Z'\n\
             products.{SKU} = {{ stock = {}, quota = {quota} }}",
            2 * quota
        );
        let file = folder.path().join("drop.toml");
        std::fs::write(&file, text).map_err(BenchError::io("writing a drop's file"))?;
        run(&["apply", &file.to_string_lossy()])?;
        let hold = run(&["cart", "hold", "first", SKU, "--user", "ada"])?;
        run(&["payment", "settle", hold["reference"].as_str().unwrap_or_default(), "pay-1"])?;
        let command = format!("SLUICE.CART {ORDER} HOLD {USER} ITEM {SKU} 1");
        let growth = self.send(node.redis_address(), node.process(), &command)?;
        Ok((growth, parse_count(&run(&["product", "show", SKU])?["held"].to_string())?))
    }

    fn measure_valkey(&self, free: u64) -> Result<(GrowthPerRequest, u64), BenchError> {
        let server = start_valkey(&self.valkey, &self.server.bench.folder, &[])?;
        let mut stream = connect(server.address())?;
        let digest = call(&mut stream, &["SCRIPT", "LOAD", SCRIPTS[0]])?;
        call(&mut stream, &["SET", &format!("stock:{SKU}"), &free.to_string()])?;
        let command = format!(
            "EVALSHA {digest} 5 hold:{ORDER} stock:{SKU} buyers deadlines events \
             {ORDER} {SKU} {USER} 1800000000000"
        );
        let growth = self.send(server.address(), server.process(), &command)?;
        Ok((growth, parse_count(&call(&mut stream, &["XLEN", "events"])?)?))
    }

    fn send(
        &self,
        address: SocketAddr,
        server: ProcessStats,
        command: &str,
    ) -> Result<GrowthPerRequest, BenchError> {
        let read = || {
            wait_until_quiet(&[server]);
            let used = server.cpu_seconds().zip(server.resident_bytes());
            used.ok_or(BenchError::CheckFailed("a server has ended"))
        };
        let (seconds_before, bytes_before) = read()?;
        let words = Vec::from_iter(command.split(' '));
        redis_benchmark::run(address, CONNECTIONS, PIPELINE, self.requests, &words)?;
        let (seconds, bytes) = read()?;
        Ok(GrowthPerRequest {
            cpu_us: (seconds - seconds_before) * 1e6 / self.requests as f64,
            bytes: (bytes as f64 - bytes_before as f64) / self.requests as f64,
        })
    }
}

fn format_report(report: &RequestCostsReport) -> String {
    let RequestCostsReport { machine, peer, purchase, valkey } = report;
    let mut lines = vec![machine.summary()];
    for (name, costs) in [("purchase", purchase), (peer.as_str(), valkey)] {
        lines.push(format!(
            "{name:14} held {:5.1} µs, {:4.0} bytes  refused {:5.1} µs",
            median(&costs.held_us),
            median(&costs.held_bytes),
            median(&costs.refused_us)
        ));
    }
    let pairs = purchase.held_bytes.iter().zip(&valkey.held_bytes);
    let ratios: Vec<_> = pairs.map(|(own, peer)| own / peer).collect();
    let ratio = format_ratio(median(&ratios), &ratios, None);
    lines.push(format!("memory, purchase ÷ Valkey{ratio}"));
    lines.join("\n")
}
