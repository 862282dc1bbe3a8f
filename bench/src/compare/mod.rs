//! `sluice-bench compare`: compares Sluice with Redis, and one node with a cluster ([`nodes`]).
//! Without a subcommand, it runs [`goals`].
//!
//! Both sides are measured alternately, on the same machine and with the same load generator.
//! [`cell`] measures one system under one load, [`benchmark`] runs `redis-benchmark`, and [`table`]
//! prints the result. [`redis_port`] compares the Redis port of Sluice with Redis. `rounds` says
//! how long each comparison runs.
//!
//! The comparison favours Redis. Redis is measured with two load generators, and the higher rate
//! counts. It writes no dumps and does not rewrite its append-only file. Its script gets the time
//! as an argument, and need not call `TIME`. Sluice writes and syncs a log, remembers every id, and
//! can confirm, cancel and expire its reservations. Deliberately not here: absolute rates that hold
//! on other machines. The load generator uses the same processors as the servers, so only the
//! ratios are meaningful.

pub mod benchmark;
pub mod cell;
pub mod goals;
pub mod nodes;
pub mod redis_port;
mod rounds;
pub mod table;

use clap::{Args, Subcommand};
use indicatif::ProgressBar;

use self::cell::{CellResult, ComparisonCell, LoadLevel, System};
use self::nodes::NodesArgs;
use self::redis_port::RedisPortArgs;
pub use self::rounds::RoundPlan;
use self::rounds::{FULL, QUICK};
use self::table::RedisComparison;
use crate::args::BenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::median;
use crate::protocol::redis::{BASKET_SCRIPT, RESERVE_SCRIPT};
use crate::server::redis::{self, REDIS_SERVER, RedisDurability};
use crate::workload::WorkloadKind;

/// What to compare.
#[derive(Debug, Subcommand)]
pub enum CompareCommand {
    /// Compare with Redis, where one Lua script makes a complete reservation
    Redis(RedisArgs),
    /// Compare the Redis port with Redis, both under the load of redis-benchmark
    RedisPort(RedisPortArgs),
    /// Compare one node with a cluster of several nodes on this machine
    Nodes(NodesArgs),
}

/// Compare with Redis
#[derive(Debug, Args)]
pub struct RedisArgs {
    /// Run one short round, in about a minute
    #[arg(long)]
    quick: bool,
    /// Compare with this program of Valkey instead, such as valkey-server
    #[arg(long, value_name = "PROGRAM")]
    valkey: Option<String>,
    #[command(flatten)]
    bench: BenchArgs,
}

/// Requests a second at which latencies are compared. Both systems can sustain these rates.
const EQUAL_LOADS: [f64; 2] = [10_000.0, 20_000.0];

impl CompareCommand {
    /// Runs the comparison and prints the report.
    ///
    /// # Errors
    /// If a server cannot be started, or the connection to it is lost.
    pub fn run(self) -> Result<(), BenchError> {
        let args = match self {
            Self::Nodes(args) => return args.run(),
            Self::RedisPort(args) => return args.run(),
            Self::Redis(args) => args,
        };
        let comparison = args.compare()?;
        args.bench.print_report(&comparison, table::format_comparison);
        Ok(())
    }
}

impl RedisArgs {
    fn compare(&self) -> Result<RedisComparison, BenchError> {
        let program = self.valkey.as_deref().unwrap_or(REDIS_SERVER);
        let redis_version = redis::version(program)?;
        let effort = if self.quick { QUICK } else { FULL };
        let mut cells = peak_cells();
        cells.extend(equal_load_cells());
        let bar = ProgressBar::new((cells.len() * effort.rounds) as u64);
        let mut rows: Vec<CellResult> = cells.iter().map(|cell| CellResult::new(*cell)).collect();
        for _ in 0..effort.rounds {
            for row in &mut rows {
                bar.set_message(row.name());
                row.measure(program, &self.bench.folder, &effort)?;
                bar.inc(1);
            }
        }
        bar.finish_and_clear();
        rows.iter_mut().for_each(CellResult::compute_medians);
        let ratio = |kind, durability, burst_size| {
            let ratio_of_round = |round| {
                let rate = |system| best_rate(&rows, round, system, kind, burst_size);
                rate(System::Sluice) / rate(System::Redis(durability))
            };
            // The ratio is computed for each round, because other load on the machine may differ
            // between rounds.
            median(&(0..effort.rounds).map(ratio_of_round).collect::<Vec<_>>())
        };
        let ratios = |durability| {
            (
                ratio(WorkloadKind::Hot, durability, None),
                ratio(WorkloadKind::SoldOut, durability, None),
                ratio(WorkloadKind::Hot, durability, Some(1)),
            )
        };
        let (reserve_ratio, sold_out_ratio, single_call_ratio) = ratios(RedisDurability::Always);
        let (reserve_ratio_memory, sold_out_ratio_memory, single_call_ratio_memory) =
            ratios(RedisDurability::Memory);
        Ok(RedisComparison {
            machine: Machine::here(&self.bench.folder),
            redis_version,
            script: RESERVE_SCRIPT,
            basket_script: BASKET_SCRIPT,
            effort,
            reserve_ratio,
            sold_out_ratio,
            single_call_ratio,
            reserve_ratio_memory,
            sold_out_ratio_memory,
            single_call_ratio_memory,
            basket_ratio: ratio(WorkloadKind::Basket, RedisDurability::Always, None),
            basket_ratio_memory: ratio(WorkloadKind::Basket, RedisDurability::Memory, None),
            rows,
        })
    }
}

/// Returns the peak loads: every system with every number of requests in a burst, for a product
/// with enough stock, for one that is sold out, and for baskets. A frame has at most 341 baskets.
fn peak_cells() -> Vec<ComparisonCell> {
    const CONNECTIONS: usize = 50;
    let common_loads =
        [1, 16, 64].map(|frame| LoadLevel::Peak { connections: CONNECTIONS, frame, pipeline: 1 });
    // Sluice is also measured with larger frames. The second load has enough frames in flight to
    // keep the log thread and the disk busy at the same time.
    let sluice_loads = [
        LoadLevel::Peak { connections: CONNECTIONS, frame: 256, pipeline: 1 },
        LoadLevel::Peak { connections: 16, frame: 1024, pipeline: 2 },
    ];
    let mut cells = Vec::new();
    for kind in [WorkloadKind::Hot, WorkloadKind::SoldOut, WorkloadKind::Basket] {
        for load in common_loads {
            for system in [
                System::Sluice,
                System::Redis(RedisDurability::Memory),
                System::Redis(RedisDurability::Always),
            ] {
                cells.push(ComparisonCell { system, kind, load });
            }
        }
        cells.extend(sluice_loads.map(|load| ComparisonCell {
            system: System::Sluice,
            kind,
            load,
        }));
    }
    cells
}

/// Returns the cells in which Sluice and the durable Redis get the same fixed rate.
fn equal_load_cells() -> Vec<ComparisonCell> {
    let systems = [System::Sluice, System::Redis(RedisDurability::Always)];
    let loads = EQUAL_LOADS.map(|per_second| LoadLevel::Equal { per_second });
    let cell =
        |load| systems.map(|system| ComparisonCell { system, kind: WorkloadKind::Hot, load });
    loads.into_iter().flat_map(cell).collect()
}

/// Returns the best rate of a system in a round, with `burst_size` requests in a burst or, with
/// `None`, with any number.
fn best_rate(
    rows: &[CellResult],
    round: usize,
    system: System,
    kind: WorkloadKind,
    burst_size: Option<u32>,
) -> f64 {
    let matches = |row: &&CellResult| {
        row.cell.system == system && row.cell.kind == kind && row.cell.load.is_peak(burst_size)
    };
    rows.iter().filter(matches).map(|row| row.rates[round]).fold(0.0, f64::max)
}
