//! The state of the model.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{Hash, Hasher};
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use sluice_ledger::settings::LedgerSettings;
use sluice_protocol::basket::DrawsItem;
use sluice_protocol::request::ProductTerms;
use sluice_protocol::response::{LedgerPosition, ProductView, ReservationView};
use sluice_protocol::sale::{NOT_SCHEDULED, SaleName};
use sluice_protocol::tier::TierView;
use sluice_protocol::{Answer, ProductId, ReservationId, ReservationState, Status, UserId};

use super::access::{ModelAccess, ProductOffer};
use super::counts::StockMovement;
use super::groups::ModelGroup;
use super::horizon::ModelHorizon;
use super::line_state::ModelLine;
use super::names::{StoredTexts, TextStore};
use super::order_record::{BuyerTotal, ModelLink, ModelPurchases};

/// A product.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ModelProduct {
    /// The stock at creation. If a later put contains a stock, it must be the same.
    pub stock_at_creation: u64,
    /// All units that were added, without those that were written off. 0 if the stock is unlimited.
    pub stock: u64,
    /// Units of holds that have not ended. A due hold ends when it is swept.
    pub held: u64,
    /// Units of confirmed reservations.
    pub sold: u64,
    /// The terms of the product.
    pub terms: ProductTerms,
    /// Whether the product is sealed, so that its stock can never grow.
    pub sealed: bool,
    /// Whether a hold that starts now can be confirmed after its expiry.
    pub late_confirms: bool,
    /// The maximum age of a hold. 0 = twice the hold time.
    pub hold_age_ms: u32,
    /// Whether the product is retired.
    pub retired: bool,
    /// Whether a reservation was folded without a buyer total. Then the model no longer knows how
    /// many units each user has, and the product cannot get a per-user limit.
    pub has_forgotten_buyers: bool,
    /// The sequence of its last event.
    pub last_sequence: u64,
    /// The number of products that were created before this one. It determines the order of holds
    /// with the same deadline.
    pub creation_order: usize,
    /// Its name, if it has one.
    pub name: StoredTexts,
    /// Whether an entry of a format without names has created it.
    pub predates_names: bool,
    /// The held units that do not exist, according to the last count.
    pub shortfall: u64,
    /// The moment of the last count. 0 if there was none.
    pub counted_ms: u64,
    /// The ledger has folded no sale from this time on.
    pub knows_sales_from_ms: u64,
    /// All units that have come back.
    pub(super) returned: u64,
    /// The folded units that have not come back.
    pub(super) folded_sold: u64,
    /// The command that has set its draws, and the sequence of its event.
    pub(super) draws: Option<DrawsItem>,
    pub(super) draws_sequence: u64,
}

impl ModelProduct {
    /// Each product on which it draws, with the units.
    pub fn draws(&self) -> impl Iterator<Item = (u64, u64)> + use<> {
        self.draws.into_iter().flat_map(|item| item.draws()).map(|(id, units)| (id.0, units.into()))
    }

    /// The longest time from a reserve to the deadline of its hold.
    pub fn longest_hold_ms(&self) -> u64 {
        match self.hold_age_ms {
            0 => 2 * u64::from(self.terms.hold_ms),
            age_ms => age_ms.into(),
        }
    }

    /// The units that exist and are not sold. The stock must be limited.
    pub(super) fn unsold(&self) -> u64 {
        self.stock - self.sold - self.shortfall
    }

    /// The number of units that can be reserved. 0 if the stock is unlimited.
    ///
    /// # Panics
    /// If the model has oversold the product, which would be a bug of the model.
    pub fn free(&self) -> u64 {
        if self.terms.unlimited {
            return 0;
        }
        self.stock.checked_sub(self.held + self.sold).expect("the model never oversells")
    }
}

impl Hash for ModelProduct {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let ProductTerms { opens_ms, closes_ms, per_user_limit, hold_ms, unlimited } = self.terms;
        (opens_ms, closes_ms, per_user_limit, hold_ms, unlimited).hash(hasher);
        (self.stock_at_creation, self.stock, self.held, self.sold, self.sealed).hash(hasher);
        (self.late_confirms, self.hold_age_ms).hash(hasher);
    }
}

/// The kind of request that an id belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RecordKind {
    /// A reservation.
    Reservation,
    /// A restock.
    Restock,
    /// A write-off.
    WriteOff,
    /// A count.
    Count,
    /// A line of a return.
    Return,
    /// A cancel or resolve request that came before any other request with this id.
    Tombstone,
}

/// The outcome of an id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ModelRecord {
    /// The kind of request.
    pub kind: RecordKind,
    /// The product.
    pub product: u64,
    /// The user. For a count, the moment in its request. 0 for other stock changes.
    pub user: u64,
    /// The number of units.
    pub quantity: u32,
    /// The state. It remains `Held` until a due hold is swept.
    pub state: ReservationState,
    /// The reason of a cancellation.
    pub reason: u32,
    /// The sequence of the event that led to this state.
    pub sequence: u64,
    /// The deadline of the hold, also after it has ended.
    pub deadline_ms: u64,
    /// When the hold began.
    pub began_ms: u64,
    /// The time at which the current state began, unless it is `Held`.
    pub ended_ms: u64,
    /// Whether the reservation can never be confirmed after its expiry, or a refusal is pinned.
    pub is_final: bool,
    /// The status with which the request was refused.
    pub refused_with: Option<Status>,
    /// The position in the order in which outcomes are forgotten. 0 if the record is not in this
    /// order.
    pub retention_position: u64,
    /// Determines the order of holds with the same deadline. The values are the hold time and the
    /// number of the record. The hold time is `u32::MAX` if a request has chosen the deadline.
    pub expiry_order: (u32, u64),
    /// The tier that the ticket has named. 0 = none.
    pub tier: u8,
    /// The number of units that the hold has taken from those set aside for its tier.
    pub set_aside_units: u64,
    /// The texts of the request. Only a reservation that has taken units keeps its note.
    pub texts: StoredTexts,
    pub(super) link: Option<ModelLink>,
    /// If this id is that of a changed order, its current version.
    pub(super) changed_to: Option<u16>,
    /// The units of a confirmed line that have come back.
    pub(super) returned: u32,
    /// Whether a return has named no lines, has written its units off, and has kept the limit.
    pub(super) return_terms: [bool; 3],
    /// Whether the order of a return was forgotten.
    pub(super) is_unverified: bool,
}

impl ModelRecord {
    /// The order to which the record of this id belongs.
    pub(super) fn order(&self, id: u128) -> u128 {
        self.link.map_or(id, |link| link.order)
    }

    pub(super) fn version(&self) -> u16 {
        self.link.map_or(1, |link| link.version)
    }

    pub(super) fn is_drawn(&self) -> bool {
        self.link.is_some_and(|link| link.is_drawn)
    }

    /// The confirmed units that have not come back.
    pub(super) fn sold(&self) -> u32 {
        if self.state == ReservationState::Confirmed { self.quantity - self.returned } else { 0 }
    }

    /// Whether the deadline of the hold has passed, swept or not.
    pub fn is_due(&self, now_ms: u64) -> bool {
        self.state == ReservationState::Held && self.deadline_ms <= now_ms
    }

    /// The answer to a repeated request. `horizon_ms` is the id horizon for this id.
    /// `is_retired` says whether its product is retired, or has other draws now.
    pub(super) fn outcome(&self, at: LedgerPosition, horizon_ms: u64, is_retired: bool) -> Answer {
        match (self.state, self.refused_with) {
            (ReservationState::Tombstone, _) => Answer::tombstone(at).with_id_horizon(horizon_ms),
            (_, Some(status)) => Answer::already_refused(at, status).with_id_horizon(horizon_ms),
            (ReservationState::Held, _) => {
                Answer::already(at, self.state, self.sequence, self.deadline_ms)
            }
            (state, _) => Answer::already(at, state, self.sequence, 0)
                .with_final_expiry(self.is_final || is_retired),
        }
    }

    /// The state and the fields that a read returns at this time.
    pub fn view(&self, id: u128, now_ms: u64) -> (ReservationState, ReservationView) {
        let is_due = self.is_due(now_ms);
        let is_held = self.state == ReservationState::Held && !is_due;
        let view = ReservationView {
            id: ReservationId(id),
            product: ProductId(self.product),
            user: UserId(if self.kind == RecordKind::Count { 0 } else { self.user }),
            quantity: self.quantity,
            reason: self.reason,
            sequence: if is_due { 0 } else { self.sequence },
            deadline_ms: if is_held { self.deadline_ms } else { 0 },
            ended_ms: match (is_held, is_due) {
                (true, _) => 0,
                (_, true) => self.deadline_ms,
                _ => self.ended_ms,
            },
        };
        (if is_due { ReservationState::Expired } else { self.state }, view)
    }
}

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
    /// Whether events, records and retention positions are numbered. The search for an order of the
    /// calls (`checkers::search`) does not number them, because it does not know which other calls
    /// were executed in between.
    pub(super) assigns_numbers: bool,
    /// The number of records that were ever created.
    pub(super) records_made: u64,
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
    pub(super) horizon: ModelHorizon,
    pub(super) products: BTreeMap<u64, ModelProduct>,
    pub(super) records: BTreeMap<u128, ModelRecord>,
    /// Held and confirmed units by product and user. Entries with 0 units are removed.
    pub(super) units: BTreeMap<(u64, u64), u64>,
    /// All holds: product, deadline, expiry order and id.
    pub(super) holds: BTreeSet<(u64, u64, (u32, u64), u128)>,
    /// The same holds, sorted by deadline: deadline, creation order of the product, expiry order
    /// and id.
    pub(super) holds_by_deadline: BTreeSet<(u64, usize, (u32, u64), u128)>,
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
    /// The number of sales and lines that were ever created. It is the id of the newest one.
    pub(super) sales_and_lines_made: u64,
    /// The consumer groups.
    pub(super) groups: ModelGroups,
    /// The last group id that was assigned.
    pub(super) last_group: u32,
    pub(super) text_store: TextStore,
    pub(super) movements: Vec<StockMovement>,
    /// Whether the log has had an entry of a format with counts.
    pub(super) allows_counts: bool,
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
            records_made: 0,
            tombstones: 0,
            refusals: VecDeque::new(),
            confirmed: VecDeque::new(),
            buyer_totals: Vec::new(),
            released_totals: VecDeque::new(),
            purchases: ModelPurchases::default(),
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
            sales_and_lines_made: 0,
            groups: ModelGroups::default(),
            last_group: 0,
            text_store: TextStore::default(),
            movements: Vec::new(),
            allows_counts: false,
        }
    }

    /// The empty state for the search for an order of the calls. Events are not numbered, so that
    /// different orders of the same calls can lead to equal states.
    pub fn unnumbered(settings: LedgerSettings) -> Self {
        Self { assigns_numbers: false, ..Self::new(settings) }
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
        Some(ProductOffer::new(view, sale, self.tiers(product), tier, time_ms))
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
        let first = (product, 0, (0, 0), 0);
        let last = (product, u64::MAX, (u32::MAX, u64::MAX), u128::MAX);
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
        let times = sale_times.filter(|time_ms| *time_ms != NOT_SCHEDULED);
        let times = times.chain(product_times).chain(tier_times);
        let deadlines = self.lines.values().filter_map(ModelLine::deadline_ms);
        times
            .filter(|time_ms| *time_ms > self.now_ms)
            .chain(next_deadline_ms)
            .chain(deadlines)
            .min()
    }

    /// The result of reading a product.
    pub fn product_view(&self, product: u64) -> Option<ProductView> {
        let state = self.products.get(&product)?;
        Some(view(product, state, self.earliest_return_ms(product)))
    }
}

/// The result of reading a product.
pub(super) fn view(id: u64, product: &ModelProduct, earliest_return_ms: u64) -> ProductView {
    ProductView {
        product: ProductId(id),
        stock: product.stock,
        free: product.free(),
        held: product.held,
        sold: product.sold,
        terms: product.terms,
        sealed: product.sealed,
        retired: product.retired,
        earliest_return_ms,
    }
}
