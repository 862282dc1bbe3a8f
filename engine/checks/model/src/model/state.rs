//! The state of the model.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{Hash, Hasher};
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use sluice_ledger::settings::LedgerSettings;
use sluice_protocol::response::ProductView;
use sluice_protocol::sale::{NOT_SCHEDULED, SaleName};
use sluice_protocol::tier::TierView;

use super::access::{ModelAccess, ProductOffer};
use super::cart_rows::ModelCart;
use super::groups::ModelGroup;
use super::horizon::ModelHorizon;
use super::line_state::ModelLine;
use super::order_record::{BuyerTotal, ModelPurchases};
use super::payments::ModelPayments;
use super::product::{ModelProduct, StockMovement};
use super::record::{ExpiryOrder, ModelRecord};
use super::restore_state::{EventStream, ModelRestore};
use super::stored_texts::TextStore;

/// The state of the whole service at one index.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ModelState {
    /// The maximum number of records.
    pub(super) records_max: usize,
    /// The time after which an ended id may be forgotten.
    pub(super) retention_ms: u64,
    /// The ledger time.
    pub(super) now_ms: u64,
    /// The time with which deadlines are compared. It follows ledger time, but stands still during
    /// a grace period.
    pub(super) cutoff_ms: u64,
    /// The value of `cutoff_ms` when the last grace period started, and the time at which this
    /// period ends.
    pub(super) grace_ms: (u64, u64),
    /// The number of events so far.
    pub(super) sequence: u64,
    /// Whether events and retention positions are numbered. The search for an order of the
    /// calls (`checkers::search`) does not number them, because it does not know which other calls
    /// were executed in between.
    pub(super) assigns_numbers: bool,
    pub(super) tombstones: usize,
    /// The refused ids that are not pinned, the oldest first.
    pub(super) refusals: VecDeque<u128>,
    /// The confirmed ids, the oldest first.
    pub(super) confirmed: VecDeque<u128>,
    /// The buyer totals, the oldest first.
    pub(super) buyer_totals: Vec<BuyerTotal>,
    /// The buyer totals of retired products. Each entry of the log deletes some of them.
    pub(super) released_totals: VecDeque<BuyerTotal>,
    pub(super) purchases: ModelPurchases,
    /// The ids that no longer lead to their sale or change of stock, each since an index.
    pub(super) doubted_since: BTreeMap<u128, u64>,
    /// The rows of carts, by the id of their first order.
    pub(super) carts: BTreeMap<u128, ModelCart>,
    pub(super) payments: ModelPayments,
    pub(super) horizon: ModelHorizon,
    pub(super) products: BTreeMap<u64, ModelProduct>,
    pub(super) records: BTreeMap<u128, ModelRecord>,
    /// Held and confirmed units by product and user. Entries with 0 units are removed.
    pub(super) units: BTreeMap<(u64, u64), u64>,
    /// All holds: product, deadline, expiry order and id.
    pub(super) holds: BTreeSet<(u64, u64, ExpiryOrder, u128)>,
    /// The same holds, sorted by deadline: deadline, creation order of the product, expiry order
    /// and id.
    pub(super) holds_by_deadline: BTreeSet<(u64, usize, ExpiryOrder, u128)>,
    /// The order in which outcomes are forgotten: the end time and the id, by position. Outcomes
    /// are forgotten strictly in this order. So if one outcome must still be kept, all later ones
    /// are kept too.
    pub(super) retention_order: BTreeMap<u64, (u64, u128)>,
    pub(super) last_retention_position: u64,
    /// The sales and the bans. The timeline shares each version with the state.
    pub(super) access: Arc<ModelAccess>,
    /// The tiers of each product that has any, sorted by number.
    pub(super) tiers: BTreeMap<u64, Vec<TierView>>,
    /// The line of each sale that has one.
    pub(super) lines: BTreeMap<SaleName, ModelLine>,
    /// The lines of the later draws of drops, by their ids.
    pub(super) later_lines: BTreeMap<u64, ModelLine>,
    /// The id of the newest sale with each name.
    pub(super) sale_ids: BTreeMap<SaleName, u64>,
    /// The number of sales and lines that were ever created. It is the id of the newest one.
    pub(super) sales_and_lines_made: u64,
    /// The consumer groups.
    pub(super) groups: ModelGroups,
    /// The last group id that was assigned.
    pub(super) last_group: u32,
    pub(super) text_store: TextStore,
    pub(super) movements: Vec<StockMovement>,
    /// Whether the log has had an entry of format 7.
    pub(super) has_safe_defaults: bool,
    /// Whether events have definitions.
    pub(super) records_catalogue: bool,
    /// Whether tiers and moved tickets cause events. A takeover does not suspend this.
    pub(super) records_admissions: bool,
    /// Whether a ban has changed while there was no product that its event could name.
    pub(super) owes_ban_event: bool,
    pub(super) restore: ModelRestore,
    /// Each user who was forgotten, with the last event before.
    pub(super) forgettings: Vec<(u64, u64, u64)>,
}

/// The consumer groups by id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ModelGroups(BTreeMap<u32, Arc<ModelGroup>>);

/// Only the search for an order of the calls hashes states, and its states contain no groups.
impl Hash for ModelGroups {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.0.len().hash(hasher);
    }
}

impl Deref for ModelGroups {
    type Target = BTreeMap<u32, Arc<ModelGroup>>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for ModelGroups {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl ModelState {
    /// The empty state.
    pub fn new(settings: LedgerSettings) -> Self {
        Self {
            records_max: settings.records_max as usize,
            retention_ms: settings.retention_ms,
            now_ms: 0,
            cutoff_ms: 0,
            grace_ms: (0, 0),
            sequence: 0,
            assigns_numbers: true,
            tombstones: 0,
            refusals: VecDeque::new(),
            confirmed: VecDeque::new(),
            buyer_totals: Vec::new(),
            released_totals: VecDeque::new(),
            purchases: ModelPurchases::default(),
            doubted_since: BTreeMap::new(),
            carts: BTreeMap::new(),
            payments: ModelPayments::default(),
            horizon: ModelHorizon::default(),
            products: BTreeMap::new(),
            records: BTreeMap::new(),
            units: BTreeMap::new(),
            holds: BTreeSet::new(),
            holds_by_deadline: BTreeSet::new(),
            retention_order: BTreeMap::new(),
            last_retention_position: 0,
            access: Arc::default(),
            tiers: BTreeMap::new(),
            lines: BTreeMap::new(),
            later_lines: BTreeMap::new(),
            sale_ids: BTreeMap::new(),
            sales_and_lines_made: 0,
            groups: ModelGroups::default(),
            last_group: 0,
            text_store: TextStore::default(),
            movements: Vec::new(),
            has_safe_defaults: false,
            records_catalogue: false,
            records_admissions: false,
            owes_ban_event: false,
            restore: ModelRestore::default(),
            forgettings: Vec::new(),
        }
    }

    /// The empty state for the search for an order of the calls. Events are not numbered, so that
    /// different orders of the same calls can lead to equal states. It has the newest format.
    pub fn unnumbered(settings: LedgerSettings) -> Self {
        Self { assigns_numbers: false, has_safe_defaults: true, ..Self::new(settings) }
    }

    /// Adds an ended id to the order in which outcomes are forgotten. Returns its position.
    pub(super) fn add_to_retention_order(&mut self, since_ms: u64, id: u128) -> u64 {
        if !self.assigns_numbers {
            return 0;
        }
        self.last_retention_position += 1;
        self.retention_order.insert(self.last_retention_position, (since_ms, id));
        self.last_retention_position
    }

    /// Whether so many ids were refused that some may have been evicted. Pinned refusals count,
    /// because they may have filled the space before they were pinned.
    pub fn may_have_evicted(&self) -> bool {
        let refused = self.records.values().filter(|record| record.refused_with.is_some());
        refused.count() >= self.records_max.div_ceil(2)
    }

    /// The ledger time.
    pub fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// The sequence of the last event.
    pub fn sequence(&self) -> u64 {
        self.sequence
    }

    /// The sequences of all events so far.
    pub(super) fn stream(&self) -> EventStream<'_> {
        self.restore.stream_upto(self.sequence)
    }

    /// All products.
    pub fn products(&self) -> &BTreeMap<u64, ModelProduct> {
        &self.products
    }

    /// All ids with an outcome.
    pub fn records(&self) -> &BTreeMap<u128, ModelRecord> {
        &self.records
    }

    /// The units of all users who have any.
    pub fn units(&self) -> &BTreeMap<(u64, u64), u64> {
        &self.units
    }

    /// The sales and the bans.
    pub fn access(&self) -> &ModelAccess {
        &self.access
    }

    /// The tiers of a product.
    pub fn tiers(&self, product: u64) -> &[TierView] {
        self.tiers.get(&product).map_or(&[], Vec::as_slice)
    }

    /// What a product offers to the users of a tier at this ledger time.
    pub fn offer(&self, product: u64, tier: u8, time_ms: u64) -> Option<ProductOffer> {
        let (view, sale) = (self.product_view(product)?, self.access.sale_of(product));
        let offer = ProductOffer::new(view, sale, self.tiers(product), tier, time_ms);
        Some(offer.unless_capacity(&self.products[&product]))
    }

    /// The id of the due hold that expires first.
    pub(super) fn first_due(&self) -> Option<u128> {
        self.holds_by_deadline.first().filter(|hold| hold.0 <= self.cutoff_ms).map(|hold| hold.3)
    }

    /// When a hold with this deadline expires.
    fn expiry_ms(&self, deadline_ms: u64) -> u64 {
        let (start_ms, end_ms) = self.grace_ms;
        if start_ms < deadline_ms && deadline_ms < end_ms { end_ms } else { deadline_ms }
    }

    /// When the first hold of a product expires. 0 if there are none.
    pub fn earliest_return_ms(&self, product: u64) -> u64 {
        let first = (product, 0, (0, 0, 0), 0);
        let last = (product, u64::MAX, (u32::MAX, u64::MAX, u32::MAX), u128::MAX);
        self.holds
            .range(first..=last)
            .next()
            .map_or(0, |(_, deadline_ms, ..)| self.expiry_ms(*deadline_ms))
    }

    /// The next time at which the ledger needs an entry, even if there are no commands: when a hold
    /// expires, a product or a sale opens or closes, set-aside units go to all users, or a line has
    /// a deadline.
    pub fn next_time_entry_ms(&self) -> Option<u64> {
        let next_deadline_ms =
            self.holds_by_deadline.first().map(|(deadline_ms, ..)| self.expiry_ms(*deadline_ms));
        let terms = self.products.values().map(|product| product.terms);
        let product_times = terms.flat_map(|terms| [terms.opens_ms, terms.closes_ms]);
        let settings = self.access.sales.values().map(|sale| sale.settings);
        let sale_times = settings.flat_map(|settings| [settings.opens_ms, settings.closes_ms]);
        let tiers = self.tiers.iter().filter(|(product, _)| !self.products[*product].retired);
        let tier_times =
            tiers.flat_map(|(_, tiers)| tiers).map(|tier| tier.terms.set_aside_until_ms);
        let drop_times =
            self.access.drops.all.values().map(|drop| drop.wakes_ms.max(self.now_ms + 1));
        let drop_times = drop_times.filter(|_| !self.restore.is_paused);
        let times = sale_times.chain(drop_times).filter(|time_ms| *time_ms != NOT_SCHEDULED);
        let times = times.chain(product_times).chain(tier_times);
        let deadlines = self.lines.values().filter_map(ModelLine::deadline_ms);
        let deadlines = deadlines.min().filter(|it| !self.restore.is_paused || *it > self.now_ms);
        times
            .filter(|time_ms| *time_ms > self.now_ms)
            .chain(next_deadline_ms)
            .chain(deadlines)
            .min()
    }

    /// The result of reading a product.
    pub fn product_view(&self, product: u64) -> Option<ProductView> {
        let state = self.products.get(&product)?;
        Some(state.view(product, self.earliest_return_ms(product)))
    }
}
