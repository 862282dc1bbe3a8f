//! Software prefetching: the cache misses of several commands overlap instead of following each
//! other.
//!
//! The ledger's tables are larger than any cache, and each command needs a random cache line of
//! several tables. Without prefetching, the processor starts the memory accesses of a command only
//! after it has finished the previous command. So before the ledger applies a batch of commands,
//! short loops request the cache lines that the batch needs. A prefetch instruction does not wait
//! for its bin, so the processor computes the next hashes while many bins are on their way.
//!
//! Deliberately not here: the execution of commands. Removing this module would not change any
//! answer.

use sluice_protocol::basket::line_id;

use super::LimitCheck;
use crate::containers::{NO_ROW, PREFETCH_BATCH, prefetch_all};
use crate::vocabulary::command::{ArchivedCancelCommand, CartCommand, ReserveCommand};

/// What the memory that a later command needs depends on.
#[derive(Clone, Copy, Default)]
pub(crate) struct ComingPortion {
    id: u128,
    product: u64,
    user: u64,
}

impl From<&ReserveCommand> for ComingPortion {
    #[inline]
    fn from(item: &ReserveCommand) -> Self {
        Self { id: item.id, product: item.product, user: item.user }
    }
}

impl LimitCheck<'_> {
    /// Prefetches the entries of their ids in the id table, and the bans and unit counts of their
    /// users.
    pub(crate) fn prefetch_portions(&self, portions: impl Iterator<Item = ComingPortion> + Clone) {
        self.orders.prefetch(portions.clone().map(|it| it.id));
        self.limits.bans().prefetch(portions.clone().map(|it| it.user));
        // Consecutive holds usually want the same product, so its slot is reused.
        let mut product = 0;
        let mut slot = NO_ROW;

        let hashes = portions.clone().map(|it| {
            if it.product != product {
                product = it.product;
                slot = self.stock.find(it.product).unwrap_or(NO_ROW);
            }
            self.limits.unit_counts().hash(it.user, slot)
        });
        prefetch_all(hashes, |hash| self.limits.unit_counts().prefetch(hash));
        // Most products of a rush are in one sale or round, so the last stands for all.
        if slot != NO_ROW {
            self.prefetch_sums(slot, portions.map(|it| it.user));
        }
    }

    /// Prefetches the units of users in the sale or the round of a product.
    #[inline]
    fn prefetch_sums(&self, slot: u32, holders: impl Iterator<Item = u64> + Clone) {
        let product = self.stock.get(slot);
        if let Some(offer) = &product.offer() {
            self.limits.tallies().prefetch(offer.round, holders.clone());
        }
        if product.is_summed() {
            let sums = self.limits.sale_sums();
            let hashes = holders.map(|holder| sums.hash(holder, product.summed_sale()));
            prefetch_all(hashes, |hash| sums.prefetch(hash));
        }
    }

    /// Prefetches the unit counts of the users of these records.
    fn prefetch_unit_counts(&self, slots: impl Iterator<Item = u32>) {
        let hashes = slots
            .map(|slot| self.orders.get(slot))
            .map(|record| self.limits.unit_counts().hash(record.user, record.product));
        prefetch_all(hashes, |hash| self.limits.unit_counts().prefetch(hash));
    }

    /// Prefetches the unit counts that change when the next holds of a product expire. `first` is
    /// the product's oldest hold.
    pub(crate) fn prefetch_holds(&self, first: u32) {
        self.prefetch_unit_counts(self.orders.iter_list(first).take(PREFETCH_BATCH));
    }

    /// Prefetches for the items of carts, of which each usually becomes one portion.
    pub(crate) fn prefetch_carts(&self, items: &[CartCommand]) {
        let mut portions = [ComingPortion::default(); PREFETCH_BATCH];
        let mut number = 0;
        for (portion, CartCommand { item, .. }) in portions.iter_mut().zip(items) {
            let id = line_id(item.reserve.id.into(), 1, number + 1).0;
            *portion = ComingPortion { id, ..(&item.reserve).into() };
            number = if number + 1 < item.item_count.into() { number + 1 } else { 0 };
        }
        self.prefetch_portions(portions.iter().take(items.len()).copied());
    }

    /// Prefetches what changes when the records from `first` on are freed.
    pub(crate) fn prefetch_freed(&self, first: u32) {
        let slots = self.orders.iter_list(first).take(PREFETCH_BATCH);
        self.orders.prefetch(slots.map(|slot| self.orders.get(slot).id));
        if self.orders.get(first).user_units() > 0 {
            self.prefetch_holds(first);
        }
    }

    /// Prefetches what cancel commands need: the records, and the unit counts of their users.
    pub(crate) fn prefetch_cancels(&self, commands: &[ArchivedCancelCommand]) {
        let ids = commands.iter().map(|command| command.id.to_native());
        self.orders.prefetch_records(ids.clone());
        self.prefetch_unit_counts(ids.filter_map(|id| self.orders.find(id)));
    }
}
