//! `sluice-bench door`: what a door keeps from a shop, and how fast it is.
//!
//! - `crowd`: a sale with `visitors`, `scripts` and a small `shop`
//! - `speed`: the door beside nginx
//! - `site`: the node and the doors of both; `http`: a connection to a door

mod crowd;
mod http;
mod scripts;
mod shop;
mod site;
mod speed;
mod visitors;

use clap::Subcommand;

use crate::error::BenchError;
pub use crowd::DoorCrowdArgs;

/// The measurements beside the sale.
#[derive(Debug, Subcommand)]
pub enum DoorBenchCommand {
    /// Compare a door with nginx, each on one core. It needs nginx, wrk and taskset
    Speed(speed::DoorSpeedArgs),
}

impl DoorBenchCommand {
    /// Runs the measurement, and prints its report.
    ///
    /// # Errors
    /// A program is missing, or has answered wrongly.
    pub fn run(self) -> Result<(), BenchError> {
        let Self::Speed(args) = self;
        args.run()
    }
}
