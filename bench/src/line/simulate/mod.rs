//! `sluice-bench line simulate`: applies the log entries of a large sale to the real ledger, in
//! virtual time. The same seed gives the same figures, except for the resident memory.
//!
//! - `virtual_sale`: the ledger and its clock; `crowd`: the users, their joins, and their order
//! - `shuffle`: compares the order with a perfect shuffle; `statistics`: the formulas
//! - `operator`: an operator who tries to make friends win
//! - `shopping`: the users claim tickets and buy; `estimates`: how good their estimates were
//!
//! Deliberately not here: the net threads. So no place and no ticket is signed.

mod crowd;
mod estimates;
mod operator;
mod shopping;
mod shuffle;
mod statistics;
mod virtual_sale;

use clap::Args;
use indicatif::ProgressBar;
use serde::Serialize;

use self::crowd::SimulatedCrowd;
use self::operator::OperatorReport;
use self::shopping::ShoppingReport;
use self::shuffle::ShuffleReport;
use self::virtual_sale::{VirtualSale, seeded_bytes};
use super::checks::LineChecks;
use super::{check_stock_is_short, mebibytes, spinner};
use crate::args::BenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::process::ProcessStats;

/// The joins may add this many bytes to the image of the ledger.
const IMAGE_GROWTH_BYTES_MAX: u64 = 16 * 1024;

/// The joins may add this many bytes to the resident memory.
const RESIDENT_GROWTH_BYTES_MAX: u64 = 8 << 20;

/// The largest crowd of the sale with enough stock. Each of its users gets a turn.
const PLENTIFUL_USERS_MAX: u32 = 20_000;

/// Simulate a waiting room
#[derive(Debug, Args)]
pub struct LineSimulateArgs {
    /// Let this many users join before the start
    #[arg(long, default_value_t = 10_000_000)]
    #[arg(value_parser = clap::value_parser!(u32).range(2000..=1_000_000_000))]
    users: u32,
    /// Sell this many units
    #[arg(long, default_value_t = 10_000)]
    units: u32,
    /// Let the operator try this many keys, or sets of user ids, for each sale
    #[arg(long, default_value_t = 2000, value_parser = clap::value_parser!(u64).range(50..))]
    tries: u64,
    /// Derive all keys and beacon values from this number
    #[arg(long, default_value_t = 1)]
    seed: u64,
    #[command(flatten)]
    bench: BenchArgs,
}

/// The memory of the ledger before and after the joins, in bytes.
#[derive(Debug, Serialize)]
struct JoinMemory {
    image_bytes_before: u64,
    image_bytes_after: u64,
    /// The memory of this process. It has no record for a user until both values are measured.
    resident_bytes_before: u64,
    resident_bytes_after: u64,
    /// The size of the `Joined` events, which a server writes to disk.
    event_bytes: u64,
}

#[derive(Debug, Serialize)]
struct LineSimulateReport {
    machine: Machine,
    seed: u64,
    users: u32,
    joins: u64,
    memory: JoinMemory,
    shuffle: ShuffleReport,
    operator: OperatorReport,
    short_stock: ShoppingReport,
    plentiful_stock: ShoppingReport,
    checks: LineChecks,
}

impl LineSimulateArgs {
    pub(super) fn run(self) -> Result<(), BenchError> {
        check_stock_is_short(self.users, self.units)?;
        let bar = spinner();
        let crowd = SimulatedCrowd::new(self.users);
        let mut sale = VirtualSale::new(self.units, seeded_bytes(self.seed, 0))?;
        let memory = measure_joins(&mut sale, crowd, &bar)?;
        let draw = sale.start(Some(seeded_bytes(self.seed, 1)))?;
        let (view, order) = (sale.view(), crowd.order(&draw, &bar));
        bar.set_message("comparing the order with a perfect shuffle");
        let mut report = LineSimulateReport {
            machine: Machine::here(&self.bench.folder),
            seed: self.seed,
            users: self.users,
            joins: view.early_joins,
            memory,
            shuffle: ShuffleReport::new(crowd, &order, view.crowd),
            operator: OperatorReport::measure(self.seed, self.tries, &bar)?,
            short_stock: shopping::run(sale, &order, &bar)?,
            plentiful_stock: self.sell_plentiful_stock(&bar)?,
            checks: LineChecks::default(),
        };
        bar.finish_and_clear();
        report.checks = report.check();
        self.bench.print_report(&report, LineSimulateReport::text);
        report.checks.result()
    }

    /// Runs a sale in which only the rate limits the line.
    fn sell_plentiful_stock(&self, bar: &ProgressBar) -> Result<ShoppingReport, BenchError> {
        let crowd = SimulatedCrowd::new(self.users.min(PLENTIFUL_USERS_MAX));
        let mut sale = VirtualSale::new(2 * crowd.users, seeded_bytes(self.seed, 2))?;
        crowd.join(&mut sale, bar)?;
        let draw = sale.start(Some(seeded_bytes(self.seed, 3)))?;
        shopping::run(sale, &crowd.order(&draw, bar), bar)
    }
}

fn measure_joins(
    sale: &mut VirtualSale,
    crowd: SimulatedCrowd,
    bar: &ProgressBar,
) -> Result<JoinMemory, BenchError> {
    let resident_bytes = || {
        let bytes = ProcessStats::new(std::process::id()).resident_bytes();
        bytes.ok_or(BenchError::Usage("cannot read the memory of this process: mount /proc"))
    };
    let (image_bytes_before, event_bytes_before) = (sale.image_bytes(), sale.event_bytes());
    let resident_bytes_before = resident_bytes()?;
    crowd.join(sale, bar)?;
    Ok(JoinMemory {
        resident_bytes_before,
        resident_bytes_after: resident_bytes()?,
        image_bytes_before,
        image_bytes_after: sale.image_bytes(),
        event_bytes: sale.event_bytes() - event_bytes_before,
    })
}

impl LineSimulateReport {
    fn check(&self) -> LineChecks {
        let (mut checks, memory) = (LineChecks::default(), &self.memory);
        checks.add(
            "the joins add at most 16 KiB to the image, and 8 MiB to the process",
            memory.image_bytes_after <= memory.image_bytes_before + IMAGE_GROWTH_BYTES_MAX
                && memory.resident_bytes_after
                    <= memory.resident_bytes_before + RESIDENT_GROWTH_BYTES_MAX,
        );
        self.shuffle.check(&mut checks);
        self.operator.check(&mut checks);
        checks.add("the short stock is sold out", self.short_stock.unsold == 0);
        shopping::check([&self.short_stock, &self.plentiful_stock], &mut checks);
        checks
    }

    fn text(&self) -> String {
        let Self { seed, users, joins, memory, .. } = self;
        let memory = format!(
            "Memory for {users} users with {joins} joins (seed {seed})\n  \
             image of the ledger: {} bytes before the joins, {} after them\n  \
             resident memory: {:.1} MiB before the joins, {:.1} after them\n  \
             events for the disk: {:.1} MiB\n",
            memory.image_bytes_before,
            memory.image_bytes_after,
            mebibytes(memory.resident_bytes_before),
            mebibytes(memory.resident_bytes_after),
            mebibytes(memory.event_bytes),
        );
        let parts = [
            self.machine.summary() + "\n",
            memory,
            self.shuffle.text(),
            self.operator.text(),
            self.short_stock.text("Short stock"),
            self.plentiful_stock.text("Plentiful stock"),
            self.checks.text(),
        ];
        parts.join("\n")
    }
}
