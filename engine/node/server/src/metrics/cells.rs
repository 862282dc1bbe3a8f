//! The metrics for which the crate prometheus-client has no suitable type. Each type says why.
//!
//! All operations use relaxed ordering, like those of the crate. So the numbers in one scrape may
//! belong to slightly different moments.

use std::sync::atomic::{AtomicU8, AtomicU64, Ordering::Relaxed};

use parking_lot::Mutex;
use sluice_core::ledger::{BusiestProducts, HoldAges};
use sluice_protocol::operation::Operation;
use sluice_protocol::{Answer, Status};

use super::labels::{RejectionReason, Role};

/// The kinds of requests that hold units. Each item of a cart counts as one request.
pub const HOLD_KINDS: [Operation; 2] = [Operation::HoldPurchase, Operation::HoldPurchaseWithTicket];

/// The number of a request is the index of its row. `Operation::ALL` is in ascending order.
const OPERATION_ROWS: usize = Operation::ALL[Operation::ALL.len() - 1] as usize + 1;

/// The number of columns for each request kind. Each status number is smaller than this, so the
/// status number is the index of its column.
const STATUS_COLUMNS: usize = 64;

// `Status::ALL` is in ascending order.
const _: () = assert!((Status::ALL[Status::ALL.len() - 1] as usize) < STATUS_COLUMNS);

/// Answers by request kind and status. Each reply frame updates these counts, so they must be fast.
/// In this flat table, an addition takes 2 ns, or 5 ns if two threads count at the same time. With
/// the crate's `Family`, it takes 24 ns and 90 ns.
#[derive(Debug)]
pub struct AnswerCounts {
    cells: Box<[AtomicU64]>,
}

impl Default for AnswerCounts {
    fn default() -> Self {
        Self { cells: (0..OPERATION_ROWS * STATUS_COLUMNS).map(|_| AtomicU64::new(0)).collect() }
    }
}

impl AnswerCounts {
    /// Counts `n` answers with the same status to requests of `kind`.
    pub fn add(&self, kind: Operation, status: Status, n: u64) {
        // The same reads of a shop keep their label when its client learns about deals.
        let kind = if kind == Operation::QueryDeal { Operation::QueryAvailability } else { kind };
        self.cells[kind as usize * STATUS_COLUMNS + status as usize].fetch_add(n, Relaxed);
    }

    /// The number of answers with this status to requests of `kind`.
    pub fn get(&self, kind: Operation, status: Status) -> u64 {
        self.cells[kind as usize * STATUS_COLUMNS + status as usize].load(Relaxed)
    }

    /// The number of answers with this status to holds, with or without a ticket.
    pub fn of_holds(&self, status: Status) -> u64 {
        HOLD_KINDS.into_iter().map(|kind| self.get(kind, status)).sum()
    }
}

/// Rejected holds by reason. During an attack most answers are rejections, so this is a
/// flat table like [`AnswerCounts`].
#[derive(Debug, Default)]
pub struct RejectionCounts([AtomicU64; RejectionReason::ALL.len()]);

impl RejectionCounts {
    /// Counts the rejections among these answers. Consecutive answers with the same reason cost
    /// only one addition together.
    pub(super) fn count(&self, answers: &[Answer]) {
        let mut reasons = answers.iter().filter_map(RejectionReason::of).peekable();
        while let Some(reason) = reasons.next() {
            let repeats = std::iter::from_fn(|| reasons.next_if_eq(&reason)).count();
            self.0[reason as usize].fetch_add(1 + repeats as u64, Relaxed);
        }
    }

    /// The number of rejections with this reason.
    pub fn get(&self, reason: RejectionReason) -> u64 {
        self.0[reason as usize].load(Relaxed)
    }
}

/// The Raft role of this node. It is one value and not a family of gauges, so that each scrape
/// shows exactly one role.
#[derive(Debug, Default)]
pub struct RoleCell(AtomicU8);

impl RoleCell {
    /// Sets the role.
    pub fn set(&self, role: Role) {
        self.0.store(role as u8, Relaxed);
    }

    /// The current role.
    pub fn get(&self) -> Role {
        Role::ALL[usize::from(self.0.load(Relaxed))]
    }
}

/// Totals over all products at one log index.
///
/// The replica thread publishes them together, because the exported metrics include a check of
/// their sum. If each total were stored separately, a scrape could mix two states and report a
/// false error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StockTotals {
    /// The log index of these totals.
    pub index: u64,
    /// The number of products.
    pub products: u64,
    /// The number of records: reservations in any state, restocks, write-offs and tombstones.
    pub records: u64,
    /// The number of sales.
    pub sales: u64,
    /// The number of stored bans.
    pub bans: u64,
    /// Units that were ever added, minus the units written off. Products without a stock limit are
    /// not counted in any of the four unit totals.
    pub stock: u64,
    /// Units that can be reserved.
    pub free: u64,
    /// Units of held reservations.
    pub held: u64,
    /// Units of confirmed reservations.
    pub sold: u64,
    /// Held units that counts have not found.
    pub shortfall: u64,
    /// The number of limited products for which `stock = free + held + sold` is false.
    pub unbalanced_products: u64,
    /// The products that the console lists first.
    pub busiest: BusiestProducts,
    /// The holds of all products by age, up to a limit.
    pub hold_ages: HoldAges,
    /// The units of the holds that are beyond this limit.
    pub held_units_not_counted: u64,
}

impl StockTotals {
    /// `stock − free − held − sold`. Any value other than 0 means that units were created or lost.
    pub fn conservation_error(&self) -> i64 {
        let error = i128::from(self.stock)
            - i128::from(self.free)
            - i128::from(self.held)
            - i128::from(self.sold);
        error.clamp(i128::from(i64::MIN), i128::from(i64::MAX)) as i64
    }
}

/// Holds the latest sample of a value, which the replica thread replaces a few times a second. The
/// lock is held only while the value is copied.
#[derive(Debug, Default)]
pub struct LatestSample<T>(Mutex<T>);

impl<T: Clone> LatestSample<T> {
    /// Replaces the whole value at once.
    pub fn set(&self, value: T) {
        *self.0.lock() = value;
    }

    /// A copy of the value.
    pub fn get(&self) -> T {
        self.0.lock().clone()
    }
}
