//! The binary `sluice-bench`: parses the arguments, runs the command, and returns its exit code.

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use sluice_bench::checkouts::{CheckoutsArgs, HoldCostsArgs, RequestCostsArgs, TicketCostsArgs};
use sluice_bench::compare::CompareArgs;
use sluice_bench::connectors::{RelayBenchArgs, RelayRushArgs, SeckillArgs, SinkBenchArgs};
use sluice_bench::console::ConsoleArgs;
use sluice_bench::door::{DoorBenchCommand, DoorCrowdArgs};
use sluice_bench::failover::FailoverArgs;
use sluice_bench::load::LoadArgs;
use sluice_bench::restart::RestartArgs;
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
    /// Measure the time from the start of a node with many holds to its first answer
    Restart(RestartArgs),
    /// Find requests whose cost grows with the ledger, or depends on the order of its set-up
    Sweep(SweepArgs),
    /// Measure the search of the console, and what staff cost a running sale
    Console(ConsoleArgs),
    /// Kill the leader of a cluster under load, and measure how long sales are interrupted
    Failover(FailoverArgs),
    /// Measure how fast events reach a consumer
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
    /// Compare the example for Spring Boot on Sluice with the same service on Redis and Lua
    Seckill(SeckillArgs),
    /// Compare the holds of one node with those of Valkey and PostgreSQL
    Compare(CompareArgs),
    /// Compare checkouts on three nodes with those on a Valkey with two replicas
    Checkouts(CheckoutsArgs),
    /// Measure the processor time and the memory that a request costs one node, and Valkey
    RequestCosts(RequestCostsArgs),
    /// Measure what the ticket of a waiting room costs the leader of three nodes
    TicketCosts(TicketCostsArgs),
    /// Measure what large carts, long names, options, TLS and a follower add to the cost of a hold
    HoldCosts(HoldCostsArgs),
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
        BenchCommand::Sweep(args) => args.run(),
        BenchCommand::Console(args) => args.run(),
        BenchCommand::Failover(args) => args.run(),
        BenchCommand::Stream(args) => args.run(),
        BenchCommand::Relay(args) => args.run(),
        BenchCommand::RelayRush(args) => args.run(),
        BenchCommand::Postgres(args) => args.run(None),
        BenchCommand::Mysql(args) => args.run(Some(MysqlFlavour::Mysql)),
        BenchCommand::Mariadb(args) => args.run(Some(MysqlFlavour::Mariadb)),
        BenchCommand::Seckill(args) => args.run(),
        BenchCommand::Compare(args) => args.run(),
        BenchCommand::Checkouts(args) => args.run(),
        BenchCommand::RequestCosts(args) => args.run(),
        BenchCommand::TicketCosts(args) => args.run(),
        BenchCommand::HoldCosts(args) => args.run(),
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
