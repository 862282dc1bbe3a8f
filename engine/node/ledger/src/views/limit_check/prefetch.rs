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
use crate::vocabulary::command::{ArchivedCancelCommand, BasketCommand, ReserveCommand};

impl LimitCheck<'_> {
    /// Prefetches the memory for reserve commands: the entries of their ids in the id table, and
    /// the bans and unit counts of their users.
    pub(crate) fn prefetch_reserves(&self, commands: impl Iterator<Item = ReserveCommand> + Clone) {
        self.orders.prefetch(commands.clone().map(|command| command.id));
        self.limits.bans().prefetch(commands.clone().map(|command| command.user));
        // Consecutive commands usually reserve the same product, so its slot is reused.
        let mut product = 0;
        let mut slot = NO_ROW;

        let hashes = commands.clone().map(|command| {
            if command.product != product {
                product = command.product;
                slot = self.stock.find(command.product).unwrap_or(NO_ROW);
            }
            self.limits.unit_counts().hash(command.user, slot)
        });
        prefetch_all(hashes, |hash| self.limits.unit_counts().prefetch(hash));
        // Most products of a rush are in one sale or round, so the last stands for all.
        if slot != NO_ROW {
            self.prefetch_sums(slot, commands.map(|command| command.user));
        }
    }

    /// Prefetches the units of users or keys in the sale or the round of a product.
    #[inline]
    pub(crate) fn prefetch_sums(&self, slot: u32, holders: impl Iterator<Item = u64> + Clone) {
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

    /// Prefetches for the items of baskets, of which each usually becomes one portion.
    pub(crate) fn prefetch_baskets<T>(&self, items: &[T], item_of: impl Fn(&T) -> &BasketCommand) {
        let mut commands = [item_of(&items[0]).reserve; PREFETCH_BATCH];
        let mut portion = 0;
        for (command, item) in commands.iter_mut().zip(items.iter().map(item_of)) {
            let id = line_id(item.reserve.id.into(), item.version, portion + 1).0;
            *command = ReserveCommand { id, ..item.reserve };
            portion = if portion + 1 < item.item_count.into() { portion + 1 } else { 0 };
        }
        self.prefetch_reserves(commands.iter().take(items.len()).copied());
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
