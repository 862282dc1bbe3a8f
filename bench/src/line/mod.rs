//! `sluice-bench line`: two measurements of the waiting room of a sale.
//!
//! - `simulate`: millions of users and the real ledger, in virtual time
//! - `http`: a whole sale through the HTTP port of a real server
//! - `behaviour`: what the users of both measurements do
//! - `checks`: the conditions that decide the exit code
//!
//! Deliberately not here: clusters and failures. The simulator in `engine/checks/sim` tests them.

mod behaviour;
mod checks;
pub(crate) mod http;
mod simulate;

use std::time::Duration;

use clap::Subcommand;
use indicatif::ProgressBar;
use sluice_protocol::ProductId;
use sluice_protocol::sale::SaleName;

use crate::error::BenchError;
pub use http::LineHttpArgs;
pub use simulate::LineSimulateArgs;

/// The only product of the sale.
const PRODUCT: ProductId = ProductId(1);

/// The name of the sale.
const SALE: &str = "drop";

/// The smallest number of users for each unit. With it, enough users want to buy all units.
const USERS_PER_UNIT_MIN: u32 = 20;

/// The measurements of a waiting room.
#[derive(Debug, Subcommand)]
pub enum LineBenchCommand {
    /// Simulate millions of waiting users, and test that their order is fair
    Simulate(LineSimulateArgs),
    /// Run a sale with a waiting room through the HTTP port of a server
    Http(LineHttpArgs),
}

impl LineBenchCommand {
    /// Runs the measurement and prints the report.
    ///
    /// # Errors
    /// If the measurement cannot run, or one of its checks fails.
    pub fn run(self) -> Result<(), BenchError> {
        match self {
            Self::Simulate(args) => args.run(),
            Self::Http(args) => args.run(),
        }
    }
}

fn sale_name() -> SaleName {
    SaleName::new(SALE).expect("the name is valid")
}

fn check_stock_is_short(users: u32, units: u32) -> Result<(), BenchError> {
    if (1..=users / USERS_PER_UNIT_MIN).contains(&units) {
        return Ok(());
    }
    Err(BenchError::Usage("set --units to at least 1, and --users to at least 20 times --units"))
}

fn spinner() -> ProgressBar {
    let bar = ProgressBar::new_spinner();
    bar.enable_steady_tick(Duration::from_millis(500));
    bar
}

/// The share of `part` in `whole`, in percent. It is 0 if `whole` is 0.
fn percent(part: u64, whole: u64) -> f64 {
    100.0 * part as f64 / whole.max(1) as f64
}

fn mebibytes(bytes: u64) -> f64 {
    bytes as f64 / f64::from(1 << 20)
}
