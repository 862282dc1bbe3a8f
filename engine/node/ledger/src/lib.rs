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
//! - `entry_applier`: the state, checks and events that all commands of an entry share
//! - [`admission`]: whether a user may have units; [`demand`]: what a request wants of each product
//! - `orders`: the requests of buyers, from a reserve to a return; `payment`: a confirm under way
//! - `carts`: makes the hold of a cart equal to its items
//! - `lifetime`: how long holds and records last, and count towards limits
//! - `management`: the commands of the staff
//! - `keys`: the cards and addresses of orders, and limits that renew
//! - `lines`: the waiting rooms of sales
//! - `drops`: sales with quotas, rounds and draws of their own
//! - [`groups`]: consumer groups and their cursors
//! - `restore`: the pause and the takeover after a restore; `lost_rounds`: the labels of its rows
//! - `lossless`: the move into a new cluster that lacks nothing
//! - `old_formats`: what only old entries run, and the step from their state to newer rules
//! - [`running_entry`]: what a panic hook can learn about the entry
//! - [`fault`]: crashes and known bugs that a test can switch on
//!
//! The state that they change:
//!
//! - `catalogue`: products, tiers and sales
//! - `records`: ids and their outcomes
//! - `buyers`: the units and the bans of users
//! - [`settings`]: limits that all replicas share
//! - `tables`: the containers of all these
//!
//! Deliberately not here: clocks, random numbers, and leadership. The hash key decides the
//! positions in hash tables, but no byte of the state depends on it.
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

pub mod admission;
mod buyers;
mod carts;
mod catalogue;
pub mod command;
pub mod demand;
mod drops;
pub mod effect;
mod entry_applier;
mod entry_steps;
pub mod fault;
pub mod formats;
pub mod groups;
pub mod image;
mod keys;
mod lifetime;
mod lines;
mod lossless;
mod lost_rounds;
mod management;
mod old_formats;
mod orders;
pub mod outcome;
mod payment;
mod reads;
mod records;
mod restore;
pub mod running_entry;
pub mod settings;
mod tables;
#[cfg(test)]
mod tests;

use std::fmt;
use std::sync::Arc;

use sluice_protocol::response::LedgerPosition;

use buyers::bans::BanTable;
use buyers::sale_sums::SaleSums;
use buyers::unit_counts::UnitCounts;
use catalogue::grace::GracePeriod;
use catalogue::product_table::ProductTable;
use catalogue::sales::SaleTable;
use command::{EntryError, EntryPayload};
use effect::EffectSink;
use entry_applier::EntryApplier;
use groups::ConsumerGroups;
use keys::KeyState;
use lifetime::expiry::DeadlineIndex;
use lifetime::purchases::PurchaseIndex;
use lines::LineTable;
use management::count::SoldHistory;
use orders::extension::EarlierHoldTimes;
use records::id_horizon::IdHorizon;
use records::table::OutcomeRecords;
use restore::state::RestoreState;
use settings::LedgerSettings;

use self::buyers::tallies::Tallies;
use self::drops::DropTable;
use crate::fault::mutant;
use crate::formats::{Formats, Rules};
use crate::records::forgotten::ForgottenOrders;
use crate::tables::hash_key::HashKey;

pub use buyers::padded_users::PaddedUsers;
pub use carts::CartCheck;
pub use catalogue::sales::{DropMarks, LedgerSale};
pub use catalogue::tiers::ProductTiers;
pub use effect::LineVisit;
pub use image::{Image, ImageError};
pub use lifetime::purchases::PURCHASE_BYTES;
pub use lines::PlaceGivers;
pub use reads::availability::ProductOnSale;
pub use reads::busiest::BusiestProducts;
pub use reads::hold_ages::{HOLD_AGE_BOUNDS_MS, HoldAges};
pub use reads::key_reader;
pub use reads::product_state::ProductState;
pub use reads::stored_outcome::IdLookup;
pub use reads::view::{LedgerMemory, LedgerTotals};
pub use restore::state::OldNode;
pub use tables::{bulk_load, hash_key, join, prefetch_batch};

/// The replicated state machine. The replica thread owns it.
///
/// Create it with [`Ledger::new`] or load it with [`Ledger::from_sections`], then call
/// [`Ledger::apply`] for each committed entry. No call blocks or takes long. Tables grow in small
/// steps. If the ledger changes data that a frozen image still uses, it copies only the affected
/// chunk.
pub struct Ledger {
    settings: LedgerSettings,
    index: u64,
    now_ms: u64,
    grace: GracePeriod,
    horizon: IdHorizon,
    /// `None` before the first entry with [`Rules::lasting_orders`].
    forgotten: Option<ForgottenOrders>,
    /// The oldest format whose rules can continue from this state. An image keeps it as its format.
    format_min: u8,
    /// The rules of the present or the last entry, which are the same on all replicas. An image
    /// lacks them, so a loaded ledger has the oldest ones until its first entry.
    rules: Rules,
    sequence: u64,
    records: OutcomeRecords,
    products: ProductTable,
    unit_counts: UnitCounts,
    sale_sums: SaleSums,
    deadlines: DeadlineIndex,
    earlier_hold_times: EarlierHoldTimes,
    sold_history: SoldHistory,
    purchases: PurchaseIndex,
    groups: ConsumerGroups,
    sales: SaleTable,
    bans: BanTable,
    keys: KeyState,
    lines: LineTable,
    drops: DropTable,
    tallies: Tallies,
    restore: RestoreState,
    padded_users: Option<Arc<PaddedUsers>>,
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
            .field("sequence", &self.sequence)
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
            settings,
            index: 0,
            now_ms: 0,
            grace: GracePeriod::default(),
            horizon: IdHorizon::default(),
            forgotten: None,
            format_min: Formats::OLDEST.entries,
            rules: Rules::default(),
            sequence: 0,
            records: OutcomeRecords::with_capacity(records, hash_key),
            products: ProductTable::new(hash_key),
            unit_counts: UnitCounts::with_capacity(records, hash_key),
            sale_sums: SaleSums::new(hash_key),
            deadlines: DeadlineIndex::default(),
            earlier_hold_times: EarlierHoldTimes::default(),
            sold_history: SoldHistory::default(),
            purchases: PurchaseIndex::default(),
            groups: ConsumerGroups::default(),
            sales: SaleTable::default(),
            bans: BanTable::new(hash_key),
            keys: KeyState::default(),
            lines: LineTable::default(),
            drops: DropTable::default(),
            tallies: Tallies::new(hash_key),
            restore: RestoreState::default(),
            padded_users: None,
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
            index > self.index,
            "entry {index} follows entry {}, but log indexes must increase",
            self.index
        );
        if data.is_empty() {
            self.index = index;
            return Ok(ApplyResult::default());
        }
        let payload = EntryPayload::decode(data)?;
        self.index = index;
        let rules = Rules::of(data[0]);
        self.settle_padded_users(&rules);
        self.require_format(data[0]);
        if payload.proposer_term.to_native() != term {
            return Ok(ApplyResult { voided: true, commands: 0 });
        }
        self.adopt_rules(rules);
        self.advance_time(payload.proposer_time_ms.to_native(), payload.grace_ms.to_native());
        let commands = EntryApplier::new(self, effects).apply(payload);
        Ok(ApplyResult { voided: false, commands })
    }

    /// Records that an entry or an image of this format has contributed to the state.
    fn require_format(&mut self, format: u8) {
        self.format_min = self.format_min.max(format.min(Formats::LATEST_RULES));
    }

    /// The oldest format of entries and snapshots that a node with this state may write.
    pub fn format_min(&self) -> u8 {
        self.format_min
    }

    /// Moves ledger time forward to the proposer's time, and starts a grace period unless
    /// `grace_ms` is 0.
    fn advance_time(&mut self, proposer_time_ms: u64, grace_ms: u32) {
        let before_ms = self.now_ms;
        mutant!(TimeGoesBack => self.now_ms = proposer_time_ms);
        if proposer_time_ms > before_ms {
            self.now_ms = proposer_time_ms;
        }
        if self.restore.is_paused {
            self.keep_holds();
        } else if grace_ms > 0 {
            self.grace.start(before_ms, self.now_ms.saturating_add(grace_ms.into()));
            // The published state of a product says when its first hold expires. The grace period
            // may delay this, so these products must be published again.
            self.deadlines.products_with_holds().for_each(|slot| self.products.mark_changed(slot));
        }
    }

    /// The latest deadline that counts as passed. It is the ledger time. In a grace period, it
    /// stays at the ledger time before the outage.
    #[inline]
    fn cutoff_ms(&self) -> u64 {
        self.grace.cutoff_ms(self.now_ms)
    }

    /// The remaining time of the grace period, in milliseconds. 0 if there is none.
    pub fn grace_left_ms(&self) -> u64 {
        self.grace.until_ms.saturating_sub(self.now_ms)
    }

    /// The index of the last applied entry.
    pub fn index(&self) -> u64 {
        self.index
    }

    /// Ledger time, milliseconds since 1970. 0 before the first entry.
    pub fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// The index and the ledger time that answers contain.
    pub fn position(&self) -> LedgerPosition {
        LedgerPosition { index: self.index, time_ms: self.now_ms }
    }

    /// The sequence of the last event. 0 if there is none.
    pub fn sequence(&self) -> u64 {
        self.sequence
    }

    /// The consumer groups.
    pub fn groups(&self) -> &ConsumerGroups {
        &self.groups
    }

    /// The settings that all replicas share.
    pub fn settings(&self) -> LedgerSettings {
        self.settings
    }
}
