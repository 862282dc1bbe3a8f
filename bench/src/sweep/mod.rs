//! `sluice-bench sweep`: finds requests whose cost grows with the ledger, or depends on the order
//! of its set-up.
//!
//! For each dimension and order, it sets up a small and a large ledger, and sends the same requests
//! to both in turns. The shortest time of each request counts, because a busy machine only adds
//! time.
//!
//! - `plan`: the dimensions and the orders
//! - `node`: a node in this process; `shop`: sends and times its requests; `set_up`: fills it
//! - `carts`, `drop_changes`: the requests that both the set-up and the scripts need
//! - `scripts`: the requests
//! - `expected`: the costs that grow by design
//! - `aged`: the longest entry in one large ledger
//! - `report`: the ratios and their table
//!
//! Deliberately not here: the network and the disk, whose costs would hide those of the ledger.

mod aged;
mod carts;
mod drop_changes;
mod expected;
mod node;
mod plan;
mod report;
mod scripts;
mod set_up;
mod shop;

use clap::{Args, ValueEnum, value_parser};
use indicatif::{ProgressBar, ProgressStyle};

use self::aged::AgedArgs;
use self::node::SweepNode;
use self::plan::{Dimension, SetUpOrder, flag_value};
use self::report::{SweepCell, SweepReport, compare};
use self::scripts::{SCRIPTS, UNMEASURED};
use self::set_up::set_up;
use self::shop::{SweepResult, SweepShop};
use crate::args::BenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;

/// A flagged ratio gets this many times the rounds again, because noise can last for a while.
const REPEATS_MAX: u32 = 3;

/// Arguments of `sluice-bench sweep`.
#[derive(Debug, Args)]
pub struct SweepArgs {
    /// Grow only these parts of the ledger, instead of each in turn
    #[arg(long, value_delimiter = ',')]
    dimension: Vec<Dimension>,
    /// Set the ledger up only in these orders, instead of each in turn
    #[arg(long, value_delimiter = ',')]
    order: Vec<SetUpOrder>,
    /// Give the small ledger this many products, or ten times as many users and orders
    #[arg(long, value_name = "COUNT", default_value_t = 160)]
    #[arg(value_parser = value_parser!(u64).range(1..=600))]
    size: u64,
    /// Alternate this often between the two ledgers
    #[arg(long, value_name = "COUNT", default_value_t = 4)]
    #[arg(value_parser = value_parser!(u32).range(1..=100))]
    rounds: u32,
    /// Flag a request that takes more than this many times as long in the large ledger
    #[arg(long, value_name = "RATIO", default_value_t = 3.0)]
    ratio_max: f64,
    #[command(flatten)]
    aged: AgedArgs,
    #[command(flatten)]
    bench: BenchArgs,
}

impl SweepArgs {
    /// Runs the sweep, and prints its report.
    ///
    /// # Errors
    /// A ratio is flagged, or a request has got an unexpected answer.
    pub fn run(&self) -> Result<(), BenchError> {
        if self.aged.is_chosen {
            return self.aged.run(&self.bench);
        }
        if !(0.0..).contains(&self.ratio_max) {
            return Err(BenchError::Usage("--ratio-max must be a number from 0 on, such as 3"));
        }
        let (dimensions, orders) = (or_all(&self.dimension), or_all(&self.order));
        let style = ProgressStyle::with_template("{msg:32} {wide_bar} {pos}/{len}")
            .expect("the template is valid");
        let bar = ProgressBar::new((dimensions.len() * orders.len()) as u64).with_style(style);
        let mut cells = Vec::new();
        for (dimension, order) in
            dimensions.iter().flat_map(|it| orders.iter().map(|order| (*it, *order)))
        {
            let step = format!("{}, {}", flag_value(&dimension), flag_value(&order));
            if bar.is_hidden() {
                eprintln!("{}/{}: {step}", bar.position() + 1, dimensions.len() * orders.len());
            }
            bar.set_message(step);
            cells.extend(self.measure(dimension, order)?);
            bar.inc(1);
        }
        bar.finish_and_clear();
        let report = SweepReport {
            machine: Machine::here(&self.bench.folder),
            ratio_max: self.ratio_max,
            cells,
            unmeasured: UNMEASURED.iter().map(|(it, reason)| (it.name(), *reason)).collect(),
        };
        self.bench.print_report(&report, SweepReport::to_text);
        match report.cells.iter().any(|cell| cell.flagged) {
            true => {
                Err(BenchError::CheckFailed("the flagged requests cost more in a larger ledger"))
            }
            false => Ok(()),
        }
    }

    fn measure(&self, dimension: Dimension, order: SetUpOrder) -> SweepResult<Vec<SweepCell>> {
        let [small, large] = dimension.sizes(self.size);
        let filled = |size| set_up(SweepNode::new(), dimension, size, order);
        let mut shops = [filled(small)?, filled(large)?];
        let mut cells = Vec::new();
        for _ in 0..=REPEATS_MAX {
            (0..self.rounds).try_for_each(|_| run_round(&mut shops))?;
            cells =
                compare((dimension, order), shops.each_ref().map(|it| &it.times), self.ratio_max);
            if !cells.iter().any(|cell| cell.flagged) {
                break;
            }
        }
        Ok(cells)
    }
}

/// Each shop runs a script twice in a row, because the first run finds the caches cold.
fn run_round(shops: &mut [SweepShop]) -> SweepResult {
    for script in SCRIPTS {
        for shop in &mut *shops {
            script(shop)?;
            script(shop)?;
        }
    }
    Ok(())
}

/// The chosen values, or all if there are none.
fn or_all<T: ValueEnum>(chosen: &[T]) -> &[T] {
    if chosen.is_empty() { T::value_variants() } else { chosen }
}
