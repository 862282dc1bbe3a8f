//! The arguments of `stream`, and the consumer group that all its measurements use.

use clap::Args;

use crate::args::ServerBenchArgs;

/// Maximum of `--events`. The server keeps only a limited number of recent events in memory. All
/// events of a round must fit there, and the load makes a few more than requested.
const MEMORY_EVENTS_MAX: u64 = 500_000;

/// The name of the consumer group.
pub(super) const GROUP: &str = "orders";

/// Measure the event stream
#[derive(Debug, Args)]
pub struct StreamArgs {
    /// Make at least this many events in each round
    #[arg(long, default_value_t = 500_000, value_parser = clap::value_parser!(u64).range(1..=MEMORY_EVENTS_MAX))]
    pub(super) events: u64,
    /// Run this many rounds; the report shows the median
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=100))]
    pub(super) rounds: u32,
    /// Send this many holds a second while the delivery delay is measured
    #[arg(long, default_value_t = 50_000.0)]
    pub(super) rate: f64,
    /// Measure the delivery delay for this many seconds
    #[arg(long, default_value_t = 5.0)]
    pub(super) seconds: f64,
    #[command(flatten)]
    pub(super) server: ServerBenchArgs,
}
