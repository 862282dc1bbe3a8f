//! `sluice-bench door`: what a door keeps from a shop, and how fast it is.
//!
//! - `crowd`: a sale with `members` of the line, their browsers (`visitors`), `scripts` and a small
//!   `shop`; `progress` and `crowd_report` have its figures
//! - `rush`: the whole way from the buyer to PostgreSQL, on the output of `sluice prepare`
//! - `speed`: the door beside nginx, for the visitors of a `filled_room`
//! - `puzzles`: what many places cost a script with the `solver`
//! - `site`: a node and its doors; `http`: a connection to a door; `threads`: many at once

mod crowd;
mod crowd_report;
mod filled_room;
mod http;
mod members;
mod progress;
mod puzzles;
mod rush;
mod scripts;
mod shop;
mod site;
mod solver;
mod speed;
mod threads;
mod visitors;

use clap::Subcommand;

use crate::error::BenchError;
pub use crowd::DoorCrowdArgs;

/// The measurements beside the sale.
#[derive(Debug, Subcommand)]
pub enum DoorBenchCommand {
    /// Send a rush through a door, a shop, three nodes and a sink. It needs PostgreSQL and Node
    Rush(rush::DoorRushArgs),
    /// Compare a door with nginx, each on one core. It needs nginx, wrk and taskset
    Speed(speed::DoorSpeedArgs),
    /// Measure what the puzzles cost a script that wants many places
    Puzzles(puzzles::DoorPuzzleArgs),
}

impl DoorBenchCommand {
    /// Runs the measurement, and prints its report.
    ///
    /// # Errors
    /// A program is missing, or has answered wrongly.
    pub fn run(self) -> Result<(), BenchError> {
        match self {
            Self::Rush(args) => args.run(),
            Self::Speed(args) => args.run(),
            Self::Puzzles(args) => args.run(),
        }
    }
}
