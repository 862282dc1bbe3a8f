//! Read access to the ledger between two entries.
//!
//! A read changes nothing, so it cannot sweep. A reservation is reported as expired from its
//! deadline on, even if it was not swept yet. Such a hold is *due*. The counters are not corrected
//! in this way. While [`Ledger::has_due_holds`] is true, the units of due holds still count as
//! held, for the product and for its users, so no refusal may be based on them.
//! [`ProductState::has_no_due_holds`] reports this for a single product.
//!
//! Deliberately not here: the binary format (`image`).

use std::collections::BTreeSet;
use std::sync::Arc;

use sluice_protocol::ban::BanView;
use sluice_protocol::folded::FoldedSales;
use sluice_protocol::response::{ProductRecord, ProductReply, ProductView};
use sluice_protocol::sale::{SaleName, SaleView};
use sluice_protocol::{Answer, ProductId, ReservationId, UserId};

use super::operators::BusiestProducts;
use crate::borders::Ledger;
use crate::state::catalogue::{
    LedgerProduct, LedgerSale, ProductOffer, ProductState, ProductTiers,
};
use crate::vocabulary::formats::Rules;

/// Totals of a ledger, for operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct LedgerTotals {
    /// The number of products.
    pub products: u64,
    /// All units of the limited products: `stock = free + held + sold`. The next three fields also
    /// exclude unlimited products.
    pub stock: u64,
    /// Units that can be reserved.
    pub free: u64,
    /// Held units.
    pub held: u64,
    /// Units of confirmed reservations.
    pub sold: u64,
    /// Held units that counts have not found.
    pub shortfall: u64,
    /// Held units of the unlimited products.
    pub held_unlimited: u64,
    /// The number of limited products for which `stock = free + held + sold` is false.
    pub unbalanced_products: u64,
    /// The number of records that count towards `records_max`.
    pub records: u64,
    /// The number of tombstones and pinned refusals among them.
    pub tombstones: u64,
    /// The number of remembered refusals that are not pinned.
    pub refusals: u64,
    /// The number of portions in folded records.
    pub folded_portions: u64,
    /// Those that this process has forgotten before the end of their return period.
    pub folded_forgotten_early: u64,
    /// The number of sales.
    pub sales: u64,
    /// The number of stored bans.
    pub bans: u64,
    /// The products that an operator should see first.
    pub busiest: BusiestProducts,
    /// The memory of the tables.
    pub memory: LedgerMemory,
}

/// The approximate memory of the ledger's tables, in bytes. The filter of forgotten orders does not
/// count: it has a fixed maximum, and no freed record could make room for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct LedgerMemory {
    /// The outcome records, with their texts, own deadlines and times of payment, and the lists.
    pub records: u64,
    /// The index from ids to records, and that of lookups.
    pub ids: u64,
    /// The table with the units of each user.
    pub quotas: u64,
    /// The products and their index.
    pub products: u64,
    /// The bans and their indexes.
    pub bans: u64,
    /// The part of `records` that was freed, and that new records use first.
    pub reusable: u64,
}

impl LedgerMemory {
    /// The sum of all tables.
    pub fn total(&self) -> u64 {
        self.records + self.ids + self.quotas + self.products + self.bans
    }
}

impl Ledger {
    /// Whether the last entry has used up the work that it may do for lists, as the next one will.
    pub fn has_list_work(&self) -> bool {
        self.lists.has_work()
    }

    /// Whether a leader that is short of memory can make it forget anything.
    pub fn can_shed(&self) -> bool {
        let sheds_refunds = Rules::of(self.format_min()).sheds_refunds;
        self.has_folded_orders() || (sheds_refunds && self.orders.has_surplus_refunds())
    }

    /// Whether records remain that can be freed now, or that the ban sweep must read, or whether
    /// a list has work. If so, the leader should propose a time entry, which continues this work.
    pub fn has_due_records(&self) -> bool {
        let lists = self.orders.list_heads();
        let last_unneeded = self.groups.last_unneeded(self.log.sequence());
        lists.retired_totals.len > 0
            || self.lists.has_work()
            || self.log.claims().run.is_some()
            || self.limits.tallies().unswept() > 0
            || self.book().has_due_folded_orders()
            || self.orders.endings().first_due(self.log.cutoff_ms()).is_some()
            || self.limit_check().is_recall_due()
            || self.limits.first_ended_total(self.log.cutoff_ms()).is_some()
            || (self.limits.bans().sweep().is_running() && !self.is_paused())
            || self.book().is_first_due(lists.ended, u64::MAX)
            || self.book().is_first_due(lists.refused, u64::MAX)
            || self.book().is_first_due(lists.confirmed, last_unneeded)
    }

    /// Returns one product.
    pub fn product(&self, product: ProductId) -> Option<ProductView> {
        self.stock.find(product.0).map(|slot| self.stock.get(slot).view(self.log.grace()))
    }

    /// The reply to a query that has found this product.
    pub fn product_reply(&self, view: ProductView) -> ProductReply {
        let product = self.stock.find(view.product.0).map(|slot| self.stock.get(slot));
        let late_confirms = product.is_none_or(LedgerProduct::allows_late_confirms);
        let hold_age_ms = product.map_or(0, |product| product.hold_age_setting_ms());
        let limited = product.filter(|product| !product.is_retired());
        let record = ProductRecord::from(view)
            .with_late_confirms(late_confirms)
            .with_hold_age_ms(hold_age_ms)
            .with_sale_limit(limited.map_or(0, |product| self.sales.sale_limit(product.sale())))
            .with_forgotten_buyers(
                product.is_some_and(|product| product.has_lost_buyers(&self.orders)),
            )
            .with_drawn_on(product.is_some_and(|product| product.bundle_count() > 0));
        let extras = product.and_then(|product| product.extras());
        let (shortfall, counted_ms) = extras.map_or((0, 0), |it| (it.shortfall, it.counted_ms));
        ProductReply {
            answer: Answer::product_found(self.position(), shortfall, counted_ms)
                .with_capacity(product.is_some_and(LedgerProduct::is_capacity))
                .with_returned(product.map_or(0, LedgerProduct::returned))
                .with_draws(product.map_or(0, |product| product.components().len() as u32)),
            record,
        }
    }

    /// The products from this id on, sorted by id.
    pub fn products_from(&self, from: ProductId) -> impl Iterator<Item = ProductView> {
        self.stock.starting_at(from.0).map(|product| product.view(self.log.grace()))
    }

    /// An id that was created before this time gets `TooOld`, unless the ledger still has its
    /// outcome.
    pub fn id_horizon_ms(&self) -> u64 {
        self.orders.horizon().timed_ms
    }

    /// The sums of the sold reservations of a product that the ledger has forgotten.
    pub fn folded(&self, product: ProductId) -> FoldedSales {
        self.stock.find(product.0).map(|slot| self.stock.get(slot).folded()).unwrap_or_default()
    }

    /// The held and confirmed units of the product that the user has.
    pub fn user_units(&self, product: ProductId, user: UserId) -> u64 {
        self.stock.find(product.0).map_or(0, |slot| self.limits.unit_counts().units(user.0, slot))
    }

    /// The tiers of a product.
    pub fn tiers(&self, product: ProductId) -> Option<&ProductTiers> {
        self.stock.find(product.0).map(|slot| &self.stock.get(slot).tiers)
    }

    /// The free stock of a product, and the units that drops allow to an item that does not ask.
    /// Each is `None` if it does not limit such orders.
    pub fn free_and_allowed(&self, product: ProductId) -> (Option<u64>, Option<u64>) {
        let Some(product) = self.stock.find(product.0).map(|it| self.stock.get(it)) else {
            return (None, None);
        };
        let offer = product.unasked_offer().filter(|offer| offer.has_quota());
        let allowed = if product.is_shared() || offer.is_some_and(|offer| offer.is_shared) {
            Some(self.shelf().state_of(product)).filter(|it| !it.unlimited).map(|it| it.free)
        } else {
            offer.map(ProductOffer::room)
        };
        ((!product.is_unlimited()).then(|| product.free()), allowed)
    }

    /// The products of [`Self::changed_slots`], unless there has never been a drop.
    pub fn changed_with_drops(&self) -> impl Iterator<Item = ProductId> {
        let slots = self.changed_slots().iter().take_while(|_| self.drops.were_used());
        slots.map(|slot| self.product_in(*slot))
    }

    /// The names of the sales that were created, changed or removed since the last call.
    pub fn take_changed_sales(&mut self) -> BTreeSet<SaleName> {
        self.sales.take_changed()
    }

    /// All sales, with their secrets.
    pub fn shared_sales(&self) -> Vec<Arc<LedgerSale>> {
        self.sales.freeze()
    }

    /// The sales from this name on, sorted by name.
    pub fn sales_from(&self, from: SaleName) -> impl Iterator<Item = SaleView> {
        self.sales.views_from(from)
    }

    /// The products of a sale from this id on, sorted by id. `None` if there is no such sale.
    pub fn sale_products_from(
        &self,
        name: SaleName,
        from: ProductId,
    ) -> Option<impl Iterator<Item = ProductView>> {
        let slots = self.sales.products(self.sales.by_name(name)?.id).range(from.0..);
        Some(slots.map(|(_, slot)| self.stock.get(*slot).view(self.log.grace())))
    }

    /// The slots of the products whose state may have changed since [`Self::forget_changes`]. After
    /// an image is loaded, these are all products.
    #[inline]
    pub fn changed_slots(&self) -> &[u32] {
        self.stock.changed_slots()
    }

    /// Empties [`Self::changed_slots`].
    pub fn forget_changes(&mut self) {
        self.stock.forget_changes();
    }

    /// Each number below this one is the slot of a product, for ever.
    pub fn product_slots(&self) -> u32 {
        self.stock.len()
    }

    /// The product in a slot.
    pub fn product_in(&self, slot: u32) -> ProductId {
        ProductId(self.stock.get(slot).id)
    }

    /// The published state of the product in a slot.
    #[inline]
    pub fn state_in(&self, slot: u32) -> ProductState {
        self.shelf().state_of(self.stock.get(slot))
    }

    /// The ledger time of the next change that only depends on time: a hold expires, a product or a
    /// sale opens or closes, set-aside units are released, or a room advances. `None` if there is
    /// none. The time may already have passed (see [`Self::has_due_holds`]).
    pub fn next_time_entry_ms(&self) -> Option<u64> {
        let hold =
            self.deadlines.first_deadline().map(|(due_ms, _)| self.log.grace().expiry_ms(due_ms));
        // The room of a drop waits for the end of a restored ledger's pause.
        let line =
            self.rooms.next_deadline_ms().filter(|it| !self.is_paused() || *it > self.log.now_ms());
        [hold, self.next_window_ms(), line].into_iter().flatten().min()
    }

    /// The next time at which a product or a sale opens or closes, also for a tier.
    pub fn next_window_ms(&self) -> Option<u64> {
        let product = self.deadlines.next_window_ms(self.log.now_ms());
        let drop = self.drops.next_wake_ms().filter(|_| !self.is_paused());
        let drop = drop.map(|it| it.max(self.log.now_ms().saturating_add(1)));
        [product, self.sales.next_window_ms(self.log.now_ms()), drop].into_iter().flatten().min()
    }

    /// Computes the totals of all products and tables. Reads every product, so it must not be
    /// called for each entry.
    pub fn totals(&self) -> LedgerTotals {
        let records = u64::from(self.orders.len());
        let mut totals = LedgerTotals {
            products: u64::from(self.stock.len()),
            records,
            tombstones: self.orders.tombstones().into(),
            refusals: self.orders.list_heads().refused.len.into(),
            folded_portions: self.orders.folded_portions().into(),
            folded_forgotten_early: self.deadlines.folded().forgotten_early,
            sales: self.sales.len() as u64,
            bans: self.limits.bans().rows().len().into(),
            memory: LedgerMemory {
                records: self.orders.rows().memory_bytes()
                    + self.orders.texts().memory_bytes()
                    + self.lists.memory_bytes()
                    + self.deadlines.own_deadlines_bytes()
                    + self.stock.sold_history().memory_bytes(),
                ids: self.orders.table_bytes(),
                quotas: self.limits.unit_counts().table_bytes()
                    + self.limits.sale_sums().table_bytes()
                    + self.limits.tallies().memory_bytes(),
                products: self.stock.memory_bytes() + self.drops.memory_bytes(),
                bans: self.limits.bans().memory_bytes(),
                reusable: self.orders.free_bytes(),
            },
            ..LedgerTotals::default()
        };
        for product in self.stock.rows().iter() {
            totals.busiest.offer(product);
            if product.is_unlimited() {
                totals.held_unlimited = totals.held_unlimited.saturating_add(product.held());
                continue;
            }
            totals.unbalanced_products += u64::from(!product.is_balanced());
            totals.stock = totals.stock.saturating_add(product.stock());
            totals.free = totals.free.saturating_add(product.free());
            totals.held = totals.held.saturating_add(product.held());
            totals.shortfall = totals.shortfall.saturating_add(product.shortfall());
            totals.sold = totals.sold.saturating_add(product.sold());
        }
        totals
    }

    /// The number of entries that the hash tables have moved while growing, since this ledger was
    /// created. Tests use it to check that one log entry moves only a limited number of them.
    pub fn moved_entries(&self) -> u64 {
        self.orders.ids().moved_entries()
            + self.limits.unit_counts().moved_entries()
            + self.stock.moved_entries()
    }

    /// Each user who has units of a product, with the number of units. The order is undefined.
    pub fn buyers(&self) -> impl Iterator<Item = (ProductId, UserId, u64)> + Send {
        let products = self.stock.rows();
        self.limits.unit_counts().iter().map(|(user, product, units)| {
            (ProductId(products.get(product).id), UserId(user), units)
        })
    }

    /// Each id that has an outcome.
    pub fn known_ids(&self) -> impl Iterator<Item = ReservationId> + Send {
        self.orders.rows().iter().filter(|row| row.has_id()).map(|record| ReservationId(record.id))
    }

    /// The ban of a user, if it is in force.
    pub fn ban(&self, user: UserId) -> Option<BanView> {
        self.limits.bans().in_force(user.0, self.log.now_ms())
    }

    /// The bans in force from this user on, sorted by user.
    pub fn bans_from(&self, from: UserId) -> impl Iterator<Item = BanView> {
        self.limits.bans().users_from(from.0).filter_map(|user| self.ban(UserId(user)))
    }
}
