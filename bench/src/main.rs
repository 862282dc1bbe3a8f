//! The binary `sluice-bench`: parses the arguments, runs the command, and returns its exit code.

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use sluice_bench::catch_up::CatchUpArgs;
use sluice_bench::checkouts::{CheckoutsArgs, RequestCostsArgs, TicketCostsArgs};
use sluice_bench::compare::CompareCommand;
use sluice_bench::compare::goals::GoalsArgs;
use sluice_bench::connectors::{
    BacklogArgs, RelayBenchArgs, RelayRushArgs, SeckillArgs, SinkBenchArgs,
};
use sluice_bench::console::ConsoleArgs;
use sluice_bench::door::{DoorBenchCommand, DoorCrowdArgs};
use sluice_bench::failover::FailoverArgs;
use sluice_bench::idle::IdleArgs;
use sluice_bench::line::LineBenchCommand;
use sluice_bench::load::LoadArgs;
use sluice_bench::names::NamesArgs;
use sluice_bench::packages::PackagesArgs;
use sluice_bench::raffle::RaffleArgs;
use sluice_bench::restart::RestartArgs;
use sluice_bench::soak::SoakArgs;
use sluice_bench::stream::StreamArgs;
use sluice_bench::sweep::SweepArgs;
use sluice_testkit::MysqlFlavour;

/// Put load on Sluice, and compare it with other systems
#[derive(Debug, Parser)]
#[command(name = "sluice-bench", version)]
struct BenchCli {
    #[command(subcommand)]
    command: BenchCommand,
}

#[derive(Debug, Subcommand)]
enum BenchCommand {
    /// Put load on a server and report rates, latencies and resource use
    Load(LoadArgs),
    /// Measure the time from the start of a node with many reservations to its first answer
    Restart(RestartArgs),
    /// Measure the processor time and memory of a node whose clients send nothing
    Idle(IdleArgs),
    /// Run many sales in a row, and show whether memory, disk, restarts and latency stay flat
    Soak(SoakArgs),
    /// Find requests whose cost grows with the ledger, or depends on the order of its set-up
    Sweep(SweepArgs),
    /// Compare texts with numbers, and measure lookups
    Names(NamesArgs),
    /// Measure the search of the console, and what staff cost a running sale
    Console(ConsoleArgs),
    /// Kill the leader of a cluster under load, and measure how long sales are interrupted
    Failover(FailoverArgs),
    /// Measure how fast a node catches up with a cluster under load
    CatchUp(CatchUpArgs),
    /// Measure how fast events reach a consumer, and the cost of a group that lags
    Stream(StreamArgs),
    /// Measure how fast a relay is, compared with a plain producer
    Relay(RelayBenchArgs),
    /// Measure how long after a rush the last order reaches a broker
    RelayRush(RelayRushArgs),
    /// Measure how fast the PostgreSQL sink is, compared with one insert for each event
    Postgres(SinkBenchArgs),
    /// Measure the sink with MySQL in the same way
    Mysql(SinkBenchArgs),
    /// Measure the sink with MariaDB in the same way
    Mariadb(SinkBenchArgs),
    /// Measure the memory of each connector while it works through a backlog
    Backlog(BacklogArgs),
    /// Compare the example for Spring Boot on Sluice with the same service on Redis and Lua
    Seckill(SeckillArgs),
    /// Compare Sluice with Valkey and PostgreSQL, or run one detailed comparison
    #[command(args_conflicts_with_subcommands = true)]
    Compare {
        #[command(subcommand)]
        command: Option<CompareCommand>,
        #[command(flatten)]
        goals: GoalsArgs,
    },
    /// Compare the packages for Python, Node and Java with the Redis libraries
    Packages(PackagesArgs),
    /// Compare checkouts on three nodes with those on a Valkey with two replicas
    Checkouts(CheckoutsArgs),
    /// Measure the processor time and the memory that a request costs one node, and Valkey
    RequestCosts(RequestCostsArgs),
    /// Measure what the ticket of a waiting room costs the leader of three nodes
    TicketCosts(TicketCostsArgs),
    /// Compare waiting carts with holds on three nodes, and measure their draw
    Raffle(RaffleArgs),
    /// Measure the fairness and the costs of a waiting room
    #[command(subcommand)]
    Line(LineBenchCommand),
    /// Send a crowd and scripts at a shop behind two doors, or compare a door with nginx
    #[command(args_conflicts_with_subcommands = true)]
    Door {
        #[command(subcommand)]
        command: Option<DoorBenchCommand>,
        #[command(flatten)]
        crowd: DoorCrowdArgs,
    },
}

fn main() -> ExitCode {
    let result = match BenchCli::parse().command {
        BenchCommand::Load(args) => args.run(),
        BenchCommand::Restart(args) => args.run(),
        BenchCommand::Soak(args) => args.run(),
        BenchCommand::Sweep(args) => args.run(),
        BenchCommand::Names(args) => args.run(),
        BenchCommand::Console(args) => args.run(),
        BenchCommand::Idle(args) => args.run(),
        BenchCommand::Failover(args) => args.run(),
        BenchCommand::CatchUp(args) => args.run(),
        BenchCommand::Stream(args) => args.run(),
        BenchCommand::Relay(args) => args.run(),
        BenchCommand::RelayRush(args) => args.run(),
        BenchCommand::Postgres(args) => args.run(None),
        BenchCommand::Mysql(args) => args.run(Some(MysqlFlavour::Mysql)),
        BenchCommand::Mariadb(args) => args.run(Some(MysqlFlavour::Mariadb)),
        BenchCommand::Seckill(args) => args.run(),
        BenchCommand::Backlog(args) => args.run(),
        BenchCommand::Compare { command: Some(command), .. } => command.run(),
        BenchCommand::Compare { command: None, goals } => goals.run(),
        BenchCommand::Packages(args) => args.run(),
        BenchCommand::Checkouts(args) => args.run(),
        BenchCommand::RequestCosts(args) => args.run(),
        BenchCommand::TicketCosts(args) => args.run(),
        BenchCommand::Raffle(args) => args.run(),
        BenchCommand::Line(command) => command.run(),
        BenchCommand::Door { command: Some(command), .. } => command.run(),
        BenchCommand::Door { command: None, crowd } => crowd.run(),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("sluice-bench: {error}");
            ExitCode::FAILURE
        }
    }
}
