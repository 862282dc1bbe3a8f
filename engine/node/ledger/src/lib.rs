//! The ledger: the deterministic state machine that decides every reservation.
//!
//! [`Ledger::apply`] takes the log entries in order. The same entries produce the same state, byte
//! for byte, and the same [`effect`]s on every replica. After each command, each id has at most one
//! outcome, and the counters of each product match: `free + held + sold = stock`. Time enters the
//! ledger only with log entries.
//!
//! What goes in and comes out:
//!
//! - [`command`]: the entries of the log; [`formats`]: their versions
//! - [`outcome`]: what a rule decides, and the answer that this becomes
//! - [`effect`]: what an entry reports to the replica
//! - `reads`: the answers to queries
//! - [`image`]: the state as bytes
//!
//! The rules, in the order of reading:
//!
//! - `entry_steps`: applies one entry: commands in order, then sweeps
//! - `entry_state`: what all commands of an entry share; `journal`: emits their events
//! - `work_budget`: how much these commands may do
//! - [`admission`]: whether a user may have units; [`demand`]: what a request wants of each product
//! - `orders`: the requests of buyers, from a reserve to a return; `payment`: a confirm under way
//! - `carts`: makes the hold of a cart equal to its items; `payments`: sells it to one payment
//! - `lifetime`: how long holds and records last, and count towards limits
//! - `management`: the commands of the staff
//! - `lines`: the waiting rooms of sales; `lists`: the carts that wait for the units of a drop
//! - `drops`: sales with quotas, rounds and draws of their own
//! - [`groups`]: consumer groups and their cursors
//! - `restore`: the pause and the takeover after a restore; `lost_rounds`: the labels of its rows
//! - `old_formats`: what only old entries run, and the step from their state to newer rules
//! - [`running_entry`]: what a panic hook can learn about the entry
//! - [`fault`]: crashes and known bugs that a test can switch on
//!
//! The state that they change:
//!
//! - `catalogue`: products, tiers and sales
//! - `records`: ids and their outcomes
//! - `limits`: the units and the bans of users, cards and addresses
//! - `applied_log`: the position, the time and the rules of the last entry
//! - [`settings`]: limits that all replicas share
//! - `tables`: the containers of all these
//!
//! Deliberately not here: clocks, random numbers, and leadership. The hash key decides the
//! positions in hash tables, but no byte of the state depends on it.
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

pub mod admission;
mod applied_log;
mod borrower;
mod carts;
mod catalogue;
pub mod command;
pub mod demand;
mod drops;
pub mod effect;
mod entry_state;
mod entry_steps;
pub mod fault;
pub mod formats;
pub mod groups;
pub mod image;
mod journal;
mod lifetime;
mod limits;
mod lines;
mod lists;
mod lost_rounds;
mod management;
mod old_formats;
mod orders;
pub mod outcome;
mod payment;
mod payments;
mod reads;
mod records;
mod restore;
pub mod running_entry;
pub mod settings;
mod tables;
#[cfg(test)]
mod tests;
mod work_budget;

use std::fmt;

use applied_log::AppliedLog;
use borrower::{borrower, part};
use catalogue::product_table::Stock;
use catalogue::sales::Sales;
use command::{EntryError, EntryPayload};
use effect::EffectSink;
use entry_state::EntryState;
use groups::ConsumerGroups;
use lifetime::expiry::Deadlines;
use limits::Limits;
use lines::Rooms;
use lists::WaitLists;
use records::table::Orders;
use settings::LedgerSettings;

use self::drops::Drops;
use crate::formats::Rules;
use crate::tables::hash_key::HashKey;

pub use applied_log::OldNode;
pub use carts::CartCheck;
pub use catalogue::deal_marks::DealMarks;
pub use catalogue::product_state::ProductState;
pub use catalogue::sales::{DropMarks, LedgerSale};
pub use catalogue::tiers::ProductTiers;
pub use drops::JointUnits;
pub use effect::LineVisit;
pub use image::{Image, ImageError};
pub use lifetime::purchases::PURCHASE_BYTES;
pub use limits::padded_users::PaddedUsers;
pub use lines::{JoinRules, PlaceGivers};
pub use reads::availability::{ProductDeal, ProductOnSale};
pub use reads::busiest::BusiestProducts;
pub use reads::hold_ages::{HOLD_AGE_BOUNDS_MS, HoldAges};
pub use reads::key_reader;
pub use reads::stored_outcome::IdLookup;
pub use reads::view::{LedgerMemory, LedgerTotals};
pub use tables::{bulk_load, hash_key, join, prefetch_batch};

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
    /// Says what is on offer.
    Shelf reads [log, stock, sales, drops];
    fn shelf of LimitCheck<'_>, Market<'_>, Waves<'_>, Offering<'_>, Reception<'_, '_>,
        Holds<'_, '_>, Warehouse<'_, '_>, Planning<'_, '_>, Ledger,
        EntryApplier<'_, '_>
}
borrower! {
    /// Says what has become of an id, an order or a cart.
    OrderBook reads [log, stock, orders, deadlines];
    fn book of OrderCheck<'_>, Filing<'_>, Holds<'_, '_>, Warehouse<'_, '_>,
        Consumers<'_, '_>, Checkout<'_, '_>, Planning<'_, '_>, Ledger, EntryApplier<'_, '_>
}
borrower! {
    /// Says in which round an order counts, and what its buyer may still have.
    LimitCheck reads [log, stock, orders, sales, drops, limits];
    fn limit_check of OrderCheck<'_>, Market<'_>, Offering<'_>, Reception<'_, '_>,
        Holds<'_, '_>, Checkout<'_, '_>, Planning<'_, '_>, Ledger, EntryApplier<'_, '_>
}
borrower! {
    /// Says what a request may do with an order that exists.
    OrderCheck reads [log, stock, orders, deadlines, sales, drops, limits];
    fn order_check of Holds<'_, '_>, Checkout<'_, '_>, Ledger
}
borrower! {
    /// Says who may have which units now.
    Market reads [log, stock, orders, sales, drops, limits, rooms, lists, groups];
    fn market of Waves<'_>, Reception<'_, '_>, Checkout<'_, '_>, Planning<'_, '_>, Ledger
}
borrower! {
    /// Keeps records in their lists, and frees them.
    Filing changes [stock, orders, deadlines] reads [log];
    fn filing of Warehouse<'_, '_>, Holds<'_, '_>, Ledger, EntryApplier<'_, '_>
}
borrower! {
    /// Advances the lines.
    Waves changes [rooms] reads [log, stock, orders, sales, drops, limits, lists, groups];
    fn waves of Reception<'_, '_>, Planning<'_, '_>, Ledger, EntryApplier<'_, '_>
}
borrower! {
    /// Gives products their offers, and counts the results of rounds.
    Offering changes [stock, sales, drops, limits] reads [log, orders];
    fn offering of Holds<'_, '_>, Warehouse<'_, '_>, Planning<'_, '_>, Ledger,
        EntryApplier<'_, '_>
}
borrower! {
    /// Emits events.
    Journal<'e> changes [log, stock] reads [orders, sales, drops];
    fn journal of Reception, Holds, Warehouse, Checkout, Planning, EntryApplier
}
borrower! {
    /// Serves the buyers in a waiting room.
    Reception<'e> changes [log, stock, limits, rooms] reads [orders, sales, drops, lists, groups];
    fn reception of Checkout, EntryApplier
}
borrower! {
    /// Begins and ends holds, and takes sold units back.
    Holds<'e> changes [log, stock, orders, deadlines, sales, drops, limits] reads [];
    fn holds of Warehouse, Consumers, Checkout, Planning, EntryApplier
}
borrower! {
    /// Executes the commands of the staff for products and their stock.
    Warehouse<'e> changes [log, stock, orders, deadlines, sales, drops, limits] reads [groups];
    fn warehouse of Planning, EntryApplier
}
borrower! {
    /// Executes the commands of consumer groups. A dead letter can cancel its hold.
    Consumers<'e> changes [log, stock, orders, deadlines, sales, drops, limits, groups]
        reads [lists];
    fn consumers of EntryApplier
}
borrower! {
    /// Decides the requests of buyers. It cannot borrow `Planning`, which removes drops.
    Checkout<'e> changes [log, stock, orders, deadlines, sales, drops, limits, rooms, lists]
        reads [groups];
    fn checkout of EntryApplier
}
borrower! {
    /// Creates, changes and removes sales, drops and their rooms.
    Planning<'e> changes [log, stock, orders, deadlines, sales, drops, limits, rooms, lists]
        reads [groups];
    fn planning of EntryApplier
}
borrower! {
    /// Applies one entry, and lends each command its parts.
    EntryApplier<'e>
        changes [log, stock, orders, deadlines, sales, drops, limits, rooms, lists, groups]
        reads []
}

/// The result of applying one entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct ApplyResult {
    /// Whether the entry was ignored, because its term is not the one in which it was proposed.
    /// Then only the index has changed, and there are no answers.
    pub voided: bool,
    /// The number of executed commands. There is one answer for each.
    pub commands: u32,
}

impl fmt::Debug for Ledger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ledger")
            .field("at", &self.position())
            .field("sequence", &self.sequence())
            .finish_non_exhaustive()
    }
}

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
            rooms: Rooms::default(),
            lists: WaitLists::new(hash_key),
            groups: ConsumerGroups::default(),
        }
    }

    /// Applies the committed log entry with this index and term. `data` is empty for the first
    /// entry of a new leader and for a change of the membership. Such an entry only changes the
    /// index.
    ///
    /// First, ledger time moves forward, and the lines advance. Then the commands are executed in
    /// order. At the end, a limited number of holds expire and a limited number of old outcomes are
    /// forgotten.
    ///
    /// # Errors
    ///
    /// [`EntryError`] if the data cannot be decoded. Then nothing has changed, and the replica must
    /// stop.
    ///
    /// # Panics
    ///
    /// If `index` is not greater than the last one, or an invariant is violated. The process must
    /// end.
    pub fn apply(
        &mut self,
        index: u64,
        term: u64,
        data: &[u8],
        effects: &mut dyn EffectSink,
    ) -> Result<ApplyResult, EntryError> {
        assert!(
            index > self.log.index(),
            "entry {index} follows entry {}, but log indexes must increase",
            self.log.index()
        );
        if data.is_empty() {
            self.log.begin_entry(index);
            return Ok(ApplyResult::default());
        }
        let payload = EntryPayload::decode(data)?;
        self.log.begin_entry(index);
        let rules = Rules::of(data[0]);
        self.settle_padded_users(&rules);
        self.log.require_format(data[0]);
        if payload.proposer_term.to_native() != term {
            return Ok(ApplyResult { voided: true, commands: 0 });
        }
        self.adopt_rules(rules);
        if self.log.advance_time(payload.proposer_time_ms.into(), payload.grace_ms.into()) {
            self.publish_grace();
        }
        let commands =
            self.with_entry(&mut EntryState::new(&self.log, effects)).apply_entry(payload);
        Ok(ApplyResult { voided: false, commands })
    }

    fn with_entry<'p, 'e>(&'p mut self, entry: &'p mut EntryState<'e>) -> EntryApplier<'p, 'e> {
        let Self { log, stock, orders, deadlines, sales, drops, limits, rooms, lists, groups } =
            self;
        EntryApplier {
            entry,
            log,
            stock,
            orders,
            deadlines,
            sales,
            drops,
            limits,
            rooms,
            lists,
            groups,
        }
    }

    /// The published state of a product says when its first hold expires. A new grace period may
    /// delay this, so these products must be published again.
    fn publish_grace(&mut self) {
        self.deadlines.products_with_holds().for_each(|slot| self.stock.mark_changed(slot));
    }

    /// The consumer groups.
    pub fn groups(&self) -> &ConsumerGroups {
        &self.groups
    }
}
