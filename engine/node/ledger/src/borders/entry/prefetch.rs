//! Prefetches what only the next commands of a batch tell: their keys, and their lists.

use sluice_protocol::text::TextFields;

use crate::borders::EntryApplier;
use crate::containers::{PREFETCH_BATCH, prefetch_all};
use crate::vocabulary::command::{ArchivedReserveCommand, CartCommand, ReserveCommand};

impl EntryApplier<'_, '_> {
    /// Prefetches what reserve commands need.
    pub(super) fn prefetch_stored(&self, commands: &[ArchivedReserveCommand]) {
        self.limit_check().prefetch_reserves(commands.iter().map(ReserveCommand::from));
        self.prefetch_keys(commands.iter().map(|command| command.product.to_native()));
    }

    /// Prefetches the units of the buyer keys of the next commands, which have these products.
    pub(super) fn prefetch_keys(&self, products: impl Iterator<Item = u64>) {
        if self.orders.key_rows() == 0 {
            return;
        }
        let mut keys = Vec::with_capacity(2 * PREFETCH_BATCH);
        let mut later_texts = self.entry.later_texts;
        for product in products {
            let Some((texts, rest)) = TextFields::decode(later_texts) else { break };
            later_texts = rest;
            if let Some(slot) = self.stock.find(product) {
                keys.extend(texts.keys.iter().map(|key| (key.number().0, slot)));
            }
        }
        let hashes = keys.iter().map(|(key, slot)| self.limits.unit_counts().hash(*key, *slot));
        prefetch_all(hashes, |hash| self.limits.unit_counts().prefetch(hash));
        if let Some((_, slot)) = keys.last() {
            self.limit_check().prefetch_sums(*slot, keys.iter().map(|(key, _)| *key));
        }
    }

    /// Prefetches what tells whether these carts, or their users, wait in a list.
    #[inline(never)]
    pub(super) fn prefetch_lists(&self, carts: &[CartCommand]) {
        self.lists.prefetch_carts(carts.iter().map(|it| it.item.reserve.id));
        let entries = carts.iter().filter(|it| it.terms.waits()).map(|it| &it.item.reserve);
        let slot = entries.clone().next().and_then(|first| self.stock.find(first.product));
        if let Some(round) = slot.and_then(|slot| self.shelf().deal_round(slot)) {
            self.lists.prefetch_lots(round, entries.map(|it| it.user));
        }
    }
}
