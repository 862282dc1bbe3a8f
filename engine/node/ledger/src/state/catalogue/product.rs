//! Products: their terms, and the four counters that must always match.
//!
//! Only [`LedgerProduct::apply_delta`] changes the counters. After each change, it asserts that
//! `free + held + sold = stock`. This assertion guards the main promise of Sluice, so it is active
//! in all builds.

use rkyv::with::Skip;
use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::ProductId;
use sluice_protocol::folded::{FoldedSales, reservation_hash};
use sluice_protocol::request::ProductTerms;
use sluice_protocol::response::ProductView;

use super::offer::ProductOffer;
use super::product_holds::ProductHolds;
use super::product_returns::ProductReturns;
use super::tiers::ProductTiers;
use crate::state::applied_log::GracePeriod;
use crate::state::records::{OutcomeRecord, RecordList};

/// The bits of [`LedgerProduct::flags`]. Format 1 has a boolean there, which is the first bit.
const UNLIMITED: u8 = 1;
const NO_LATE_CONFIRMS: u8 = 2;
const HAS_HOLD_AGE: u8 = 4;
const POSTDATES_NAMES: u8 = 8;
const HAS_IMPORTED_BUYERS: u8 = 16;
const IS_CAPACITY: u8 = 32;
const AWAITS_LIMIT: u8 = 64;
const HAS_RETURNS: u8 = 128;

/// What only some products have. An image has it in the appendix of their section.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
pub(crate) struct ProductExtras {
    /// Empty if the product has only a number.
    pub(crate) name: Box<[u8]>,
    /// The held units that the last count has not found. While there are any, nothing is free.
    pub(crate) shortfall: u64,
    /// The moment of the last count. 0 if there was none.
    pub(crate) counted_ms: u64,
    /// No paid order from this time on is folded. Format 1 folds paid orders without setting it.
    pub(crate) unfolded_ms: u64,
    /// The sold units that have come back, and those among them whose orders are folded.
    pub(crate) returned: u64,
    pub(crate) returned_folded: u64,
    /// The slot of each component, with the units for each of its own.
    pub(crate) components: Box<[(u32, u32)]>,
    /// The sequence of the last change of its components.
    pub(crate) components_sequence: u64,
    /// The number of bundles that have it as a component.
    pub(crate) bundle_count: u32,
}

/// One product, as the ledger stores it.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
pub(crate) struct LedgerProduct {
    pub(crate) id: u64,
    stock: u64,
    free: u64,
    held: u64,
    sold: u64,
    pub(super) stock_at_creation: u64,
    opens_ms: u64,
    closes_ms: u64,
    pub(super) per_user_limit: u32,
    hold_ms: u32,
    /// The maximum age of a hold. 0 = the default. An image has it in a section of its own.
    #[rkyv(with = Skip)]
    pub(super) hold_age_setting_ms: u32,
    flags: u8,
    pub(super) sealed: bool,
    /// The held reservations of the product, in one queue for each hold time.
    pub(crate) holds: ProductHolds,
    /// Whether the product can never change again.
    pub(super) retired: bool,
    /// The sequence of the product's last event.
    pub(super) last_sequence: u64,
    /// The records of its restocks, write-offs and returns.
    pub(crate) stock_changes: RecordList,
    /// The buyer totals: one record for each user with units in folded reservations.
    pub(crate) buyer_totals: RecordList,
    /// Whether units were folded without a buyer total. If so, the ledger no longer knows how many
    /// units each user has, and refuses to set a per-user limit.
    pub(super) has_forgotten_buyers: bool,
    #[rkyv(with = StoredFoldedOrders)]
    pub(super) folded: FoldedSales,
    /// The id of its sale, or [`NO_SALE`](super::sales::NO_SALE).
    pub(super) sale: u64,
    /// Whether the limit of its sale covers it.
    #[rkyv(with = Skip)]
    pub(super) is_sale_limited: bool,
    /// Whether a component is in its limited sale. Then only the components count.
    #[rkyv(with = Skip)]
    pub(super) counts_by_components: bool,
    /// Whether the sums of its sale should have its units.
    #[rkyv(with = Skip)]
    pub(super) needs_sum: bool,
    /// The sale whose sums have its units, or 0: see `sale_sums`.
    #[rkyv(with = Skip)]
    pub(super) summed_sale: u32,
    /// The same for the units that the current pass has moved.
    #[rkyv(with = Skip)]
    pub(super) next_summed_sale: u32,
    pub(crate) tiers: ProductTiers,
    #[rkyv(with = Skip)]
    pub(super) extras: Option<Box<ProductExtras>>,
    /// An image has it in a section of its own.
    #[rkyv(with = Skip)]
    pub(super) stored_returns: Option<Box<ProductReturns>>,
    /// The offer of a drop, while it stands in for the own terms.
    #[rkyv(with = Skip)]
    pub(super) offer: Option<Box<ProductOffer>>,
    /// Whether a drop that has not ended shares it with other orders or products.
    #[rkyv(with = Skip)]
    pub(super) is_shared: bool,
}

/// The layout of [`FoldedSales`] in an image.
#[derive(Archive, Serialize, Deserialize)]
#[rkyv(remote = FoldedSales)]
pub(crate) struct StoredFoldedOrders {
    reservations: u64,
    units: u64,
    hash: u128,
    first_sequence: u64,
    last_sequence: u64,
}

impl From<StoredFoldedOrders> for FoldedSales {
    fn from(stored: StoredFoldedOrders) -> Self {
        let StoredFoldedOrders { reservations, units, hash, first_sequence, last_sequence } =
            stored;
        Self { reservations, units, hash, first_sequence, last_sequence }
    }
}

/// A change of the counters of one product.
#[derive(Clone, Copy, Default)]
struct CounterDelta {
    free: i64,
    held: i64,
    sold: i64,
    stock: i64,
}

impl LedgerProduct {
    /// Creates a product.
    pub(crate) fn new(id: u64, stock: u64, terms: ProductTerms) -> Self {
        let mut product = Self {
            id,
            stock,
            free: stock,
            stock_at_creation: stock,
            flags: if terms.unlimited { UNLIMITED } else { 0 },
            ..Self::default()
        };
        product.set_terms(terms);
        product.assert_balance();
        product
    }

    pub(crate) fn terms(&self) -> ProductTerms {
        ProductTerms {
            opens_ms: self.opens_ms,
            closes_ms: self.closes_ms,
            per_user_limit: self.per_user_limit,
            hold_ms: self.hold_ms,
            unlimited: self.is_unlimited(),
        }
    }

    /// Changes the terms. `unlimited` must stay the same.
    pub(crate) fn set_terms(&mut self, terms: ProductTerms) {
        assert_eq!(
            self.is_unlimited(),
            terms.unlimited,
            "`unlimited` cannot change after a product is created"
        );
        self.opens_ms = terms.opens_ms;
        self.closes_ms = terms.closes_ms;
        self.per_user_limit = terms.per_user_limit;
        self.hold_ms = terms.hold_ms;
    }

    pub(crate) fn stock(&self) -> u64 {
        self.stock
    }

    pub(crate) fn free(&self) -> u64 {
        self.free
    }

    pub(crate) fn held(&self) -> u64 {
        self.held
    }

    pub(crate) fn sold(&self) -> u64 {
        self.sold
    }

    #[inline]
    pub(crate) fn name(&self) -> &[u8] {
        self.extras.as_ref().map_or(&[], |extras| &extras.name)
    }

    #[inline]
    pub(crate) fn shortfall(&self) -> u64 {
        self.extras.as_ref().map_or(0, |extras| extras.shortfall)
    }

    #[inline]
    pub(crate) fn returned(&self) -> u64 {
        self.extras.as_ref().map_or(0, |extras| extras.returned)
    }

    /// The sold units, with those that have come back.
    #[inline]
    pub(crate) fn ever_sold(&self) -> u64 {
        self.sold + self.returned()
    }

    /// The sold units of folded reservations that have not come back.
    pub(crate) fn folded_sold(&self) -> u64 {
        self.folded.units - self.extras.as_ref().map_or(0, |extras| extras.returned_folded)
    }

    /// Those of them whose orders have no folded record.
    pub(crate) fn unverifiable_units(&self) -> u64 {
        self.folded_sold() - self.returns().recorded_sold
    }

    /// Whether it has ever sold an order of which the ledger has no record any more.
    pub(crate) fn has_forgotten_orders(&self) -> bool {
        self.folded.units > self.returns().recorded_units
    }

    pub(crate) fn returns(&self) -> ProductReturns {
        self.stored_returns.as_deref().copied().unwrap_or_default()
    }

    pub(crate) fn returns_mut(&mut self) -> &mut ProductReturns {
        self.flags |= HAS_RETURNS;
        self.stored_returns.get_or_insert_default()
    }

    /// Whether any unit is held or was ever sold, also in another system.
    pub(crate) fn has_buyers(&self) -> bool {
        self.held > 0 || self.ever_sold() > 0 || self.flags & HAS_IMPORTED_BUYERS != 0
    }

    pub(crate) fn mark_imported_buyers(&mut self) {
        self.flags |= HAS_IMPORTED_BUYERS;
    }

    #[inline]
    pub(crate) fn components(&self) -> &[(u32, u32)] {
        self.extras.as_ref().map_or(&[], |extras| &extras.components)
    }

    pub(crate) fn bundle_count(&self) -> u32 {
        self.extras.as_ref().map_or(0, |extras| extras.bundle_count)
    }

    /// The id of the sale whose limit covers it or is about to, or 0.
    pub(crate) fn limiting_sale(&self) -> u64 {
        if self.needs_sum { self.sale } else { 0 }
    }

    /// Whether the sums of any sale may have its units.
    #[inline]
    pub(crate) fn is_summed(&self) -> bool {
        self.summed_sale != 0 || self.next_summed_sale != 0
    }

    /// Whether a reserve depends on other products, or on a drop.
    #[inline]
    pub(crate) fn is_compound(&self) -> bool {
        self.offer.is_some()
            || self.is_shared
            || self.is_sale_limited
            || !self.components().is_empty()
    }

    /// Whether the product is still the one that this expired hold had.
    pub(crate) fn can_resell(&self, hold: &OutcomeRecord) -> bool {
        !self.retired
            && self.extras.as_ref().is_none_or(|it| it.components_sequence < hold.sequence)
    }

    /// Whether an entry of a format without names has created the product.
    pub(crate) fn predates_names(&self) -> bool {
        self.flags & POSTDATES_NAMES == 0
    }

    /// Records that a format with names creates the product, with this name unless it is empty.
    pub(crate) fn set_name(&mut self, name: &[u8]) {
        self.flags |= POSTDATES_NAMES;
        if !name.is_empty() {
            self.extras.get_or_insert_default().name = name.into();
        }
    }

    pub(crate) fn is_unlimited(&self) -> bool {
        self.flags & UNLIMITED != 0
    }

    /// Whether a hold that starts now can be confirmed after it has expired.
    pub(crate) fn allows_late_confirms(&self) -> bool {
        self.flags & NO_LATE_CONFIRMS == 0
    }

    pub(crate) fn set_late_confirms(&mut self, are_allowed: bool) {
        self.flags =
            self.flags & !NO_LATE_CONFIRMS | if are_allowed { 0 } else { NO_LATE_CONFIRMS };
    }

    /// Whether its units are only sold and returned as components.
    #[inline]
    pub(crate) fn is_capacity(&self) -> bool {
        self.flags & IS_CAPACITY != 0
    }

    pub(crate) fn set_capacity(&mut self, is_capacity: bool) {
        self.flags = self.flags & !IS_CAPACITY | if is_capacity { IS_CAPACITY } else { 0 };
    }

    /// Whether a limit for it has got `Busy`, so that its buyers are counted first: see `recall`.
    pub(crate) fn awaits_limit(&self) -> bool {
        self.flags & AWAITS_LIMIT != 0 && !self.retired
    }

    pub(crate) fn set_awaits_limit(&mut self, awaits: bool) {
        self.flags = self.flags & !AWAITS_LIMIT | if awaits { AWAITS_LIMIT } else { 0 };
    }

    pub(crate) fn set_hold_age(&mut self, age_ms: u32) {
        self.hold_age_setting_ms = age_ms;
        self.flags = self.flags & !HAS_HOLD_AGE | if age_ms == 0 { 0 } else { HAS_HOLD_AGE };
    }

    pub(crate) fn has_valid_flags(&self) -> bool {
        let hold_age = if self.hold_age_setting_ms == 0 { 0 } else { HAS_HOLD_AGE };
        let returns = if self.stored_returns.is_some() { HAS_RETURNS } else { 0 };
        self.flags
            & !(UNLIMITED
                | NO_LATE_CONFIRMS
                | POSTDATES_NAMES
                | HAS_IMPORTED_BUYERS
                | IS_CAPACITY
                | AWAITS_LIMIT)
            == hold_age | returns
    }

    /// Whether a user of this tier can take this many units at this ledger time.
    #[inline]
    pub(crate) fn has_free(&self, tier: u8, time_ms: u64, units: u64) -> bool {
        self.is_unlimited() || self.free >= units + self.tiers.set_aside_for_others(tier, time_ms)
    }

    /// Whether the product, its sale or one of its tiers has a per-user limit.
    pub(crate) fn is_limited_per_user(&self) -> bool {
        self.per_user_limit != 0 || self.is_sale_limited || self.tiers.has_limit()
    }

    /// Whether the units of a folded reservation go into the buyer total of its user.
    pub(crate) fn keeps_buyers(&self) -> bool {
        (!self.retired && self.is_limited_per_user()) || self.awaits_limit()
    }

    /// The times at which its own terms or its tiers change what users can reserve. A retired
    /// product has none.
    pub(crate) fn window_times(&self) -> impl Iterator<Item = u64> {
        let times = [self.opens_ms, self.closes_ms].into_iter().chain(self.tiers.release_times());
        times.filter(|time_ms| *time_ms != 0 && !self.retired)
    }

    /// Moves units from free to held.
    #[inline]
    pub(crate) fn hold(&mut self, units: u32) {
        let units = i64::from(units);
        self.apply_delta(CounterDelta { free: -units, held: units, ..CounterDelta::default() });
    }

    /// Moves units from held to free.
    pub(crate) fn release(&mut self, units: u32) {
        let units = i64::from(units);
        self.apply_delta(CounterDelta { free: units, held: -units, ..CounterDelta::default() });
    }

    /// Moves units from held to sold.
    pub(crate) fn sell_held(&mut self, units: u32) {
        let units = i64::from(units);
        self.apply_delta(CounterDelta { held: -units, sold: units, ..CounterDelta::default() });
    }

    /// Moves units from free to sold, for a reservation that was paid after its hold had expired.
    pub(crate) fn sell_free(&mut self, units: u32) {
        let units = i64::from(units);
        self.apply_delta(CounterDelta { free: -units, sold: units, ..CounterDelta::default() });
    }

    /// Adds a confirmed reservation to the folded sums. Its units stay sold.
    pub(crate) fn fold(&mut self, paid: &OutcomeRecord) {
        let hash = reservation_hash(
            paid.id.into(),
            self.id.into(),
            paid.user.into(),
            paid.quantity,
            paid.state(),
        );
        self.folded.add(paid.quantity, hash, paid.sequence);
        if paid.returned_units() > 0 {
            self.extras.get_or_insert_default().returned_folded += u64::from(paid.returned_units());
        }
    }

    /// Removes returned units from the sold units and the stock.
    pub(crate) fn take_back(&mut self, units: u32, are_folded: bool) {
        let extras = self.extras.get_or_insert_default();
        extras.returned += u64::from(units);
        extras.returned_folded += if are_folded { units.into() } else { 0 };
        let units = i64::from(units);
        self.apply_delta(CounterDelta { sold: -units, stock: -units, ..CounterDelta::default() });
    }

    /// Marks the product as retired, seals it, and closes it. Net threads do not know which
    /// products are retired. They refuse requests because the product is closed.
    pub(crate) fn retire(&mut self, now_ms: u64) {
        self.retired = true;
        self.sealed = true;
        if !self.schedule(None).has_closed(now_ms) {
            self.closes_ms = now_ms;
            self.opens_ms = self.opens_ms.min(now_ms.saturating_sub(1));
        }
    }

    /// Adds units to stock and free, or removes them.
    pub(crate) fn change_stock(&mut self, units: i64) {
        self.apply_delta(CounterDelta { free: units, stock: units, ..CounterDelta::default() });
    }

    /// Changes the counters. For an unlimited product, stock and free stay 0.
    #[inline]
    fn apply_delta(&mut self, delta: CounterDelta) {
        let add = |counter: u64, change: i64| {
            counter
                .checked_add_signed(change)
                .expect("a counter of a product would become negative or overflow")
        };
        self.held = add(self.held, delta.held);
        self.sold = add(self.sold, delta.sold);
        if !self.is_unlimited() {
            self.free = add(self.free, delta.free);
            self.stock = add(self.stock, delta.stock);
        }
        self.assert_balance();
    }

    #[inline]
    fn assert_balance(&self) {
        assert!(self.is_balanced(), "free + held + sold = stock is violated: {self:?}");
    }

    /// Whether `free + held + sold = stock`. For an unlimited product, whether stock and free are
    /// both 0.
    pub(crate) fn is_balanced(&self) -> bool {
        if self.is_unlimited() {
            return self.stock == 0 && self.free == 0;
        }
        let taken = self.held.checked_add(self.sold);
        taken.and_then(|taken| taken.checked_add(self.free)) == Some(self.stock)
    }

    /// The ledger time at which the first hold expires. 0 if the product has no holds.
    #[inline]
    pub(crate) fn earliest_return_ms(&self, grace: GracePeriod) -> u64 {
        grace.expiry_ms(self.holds.first_deadline_ms())
    }

    /// The fields that queries return.
    pub(crate) fn view(&self, grace: GracePeriod) -> ProductView {
        ProductView {
            product: ProductId(self.id),
            stock: self.stock,
            free: self.free,
            held: self.held,
            sold: self.sold,
            terms: self.terms(),
            sealed: self.sealed,
            retired: self.retired,
            earliest_return_ms: self.earliest_return_ms(grace),
        }
    }
}
