//! The whole ledger, and its ways in and out. Only this floor has all parts.
//!
//! - `entry`: applies a log entry; `older`: the step from older state to newer rules
//! - `reads`: answers queries; [`image`]: the state as bytes
//! - `restore`: the pause and the takeover after a restore
//! - `payment_plan`: shows on a copy what a provider's list would do
//! - `forgetting`: forgets a customer in all parts

pub(crate) mod entry;
pub(crate) mod forgetting;
pub mod image;
pub(crate) mod older;
pub(crate) mod payment_plan;
pub(crate) mod reads;
pub(crate) mod restore;

use std::fmt;

use crate::borrower::borrower;
use crate::containers::HashKey;
use crate::rules::admission::Market;
use crate::rules::groups::{ConsumerGroups, Consumers};
use crate::rules::holds::Holds;
use crate::rules::journal::Journal;
use crate::rules::offering::Offering;
use crate::rules::older::OlderCommands;
use crate::rules::orders::Checkout;
use crate::rules::planning::Planning;
use crate::rules::purchases::Purchases;
use crate::rules::rooms::{Reception, RoomCheck, Rooms};
use crate::rules::warehouse::Warehouse;
use crate::state::applied_log::AppliedLog;
use crate::state::catalogue::{Sales, Stock};
use crate::state::deadlines::Deadlines;
use crate::state::drops::Drops;
use crate::state::limits::Limits;
use crate::state::lists::WaitLists;
use crate::state::records::Orders;
use crate::views::book::OrderBook;
use crate::views::limit_check::LimitCheck;
use crate::views::replies::Replies;
use crate::views::shelf::Shelf;
use crate::vocabulary::settings::LedgerSettings;

/// The replicated state machine. The replica thread owns it.
///
/// Create it with [`Ledger::new`] or load it with [`Ledger::from_sections`], then call
/// [`Ledger::apply`] for each committed entry. No call blocks or takes long. Tables grow in small
/// steps. If the ledger changes data that a frozen image still uses, it copies only the affected
/// chunk.
pub struct Ledger {
    log: AppliedLog,
    stock: Stock,
    orders: Orders,
    deadlines: Deadlines,
    sales: Sales,
    drops: Drops,
    limits: Limits,
    rooms: Rooms,
    lists: WaitLists,
    groups: ConsumerGroups,
}

borrower! {
    /// Applies one entry, and lends each command its parts.
    EntryApplier<'e>
        changes [log, stock, orders, deadlines, sales, drops, limits, lists, groups, rooms] reads []
        calls [Shelf, LimitCheck, OrderBook, Journal, Offering, Holds, Consumers, Reception,
            Checkout, Purchases, Warehouse, Planning, OlderCommands]
}

impl fmt::Debug for Ledger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ledger")
            .field("at", &self.position())
            .field("sequence", &self.sequence())
            .finish_non_exhaustive()
    }
}

borrower!(Ledger calls [Shelf, LimitCheck, OrderBook, Replies, Offering, RoomCheck, Market]);

impl Ledger {
    /// Creates an empty ledger. Its tables use `hash_key`.
    pub fn new(settings: LedgerSettings, hash_key: HashKey) -> Self {
        Self::with_capacity(settings, hash_key, 0)
    }

    /// Creates an empty ledger with capacity for `records` records. Its tables do not grow until
    /// there are more records than this.
    pub fn with_capacity(settings: LedgerSettings, hash_key: HashKey, records: usize) -> Self {
        Self {
            log: AppliedLog::new(settings),
            stock: Stock::new(hash_key),
            orders: Orders::with_capacity(records, hash_key),
            deadlines: Deadlines::default(),
            sales: Sales::default(),
            drops: Drops::default(),
            limits: Limits::with_capacity(records, hash_key),
            rooms: Rooms::new(hash_key),
            lists: WaitLists::new(hash_key),
            groups: ConsumerGroups::default(),
        }
    }

    /// The consumer groups.
    pub fn groups(&self) -> &ConsumerGroups {
        &self.groups
    }

    /// The last forgettings, the oldest first.
    pub fn forgettings(&self) -> &[crate::NotedForgetting] {
        self.lists.forgettings()
    }

    /// The published state of a product says when its first hold expires. A new grace period may
    /// delay this, so these products must be published again.
    fn publish_grace(&mut self) {
        self.deadlines.products_with_holds().for_each(|slot| self.stock.mark_changed(slot));
    }
}
