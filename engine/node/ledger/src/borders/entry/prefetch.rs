//! Prefetches what the next holds of a batch need of each part.

use crate::borders::EntryApplier;
use crate::vocabulary::command::CartCommand;

impl EntryApplier<'_, '_> {
    pub(super) fn prefetch_holds(&self, next: &[CartCommand]) {
        self.limit_check().prefetch_carts(next);
        if self.lists.has_waiting_carts() {
            self.prefetch_lists(next);
        }
        if next.first().is_some_and(|it| it.terms.names_lines()) {
            self.rooms.prefetch_holders(next);
        }
    }

    /// Prefetches what tells whether these carts, or their users, wait in a list.
    #[inline(never)]
    fn prefetch_lists(&self, carts: &[CartCommand]) {
        self.lists.prefetch_carts(carts.iter().map(|it| it.item.reserve.id));
        let entries = carts.iter().filter(|it| it.terms.waits()).map(|it| &it.item.reserve);
        let slot = entries.clone().next().and_then(|first| self.stock.find(first.product));
        if let Some(round) = slot.and_then(|slot| self.shelf().deal_round(slot)) {
            self.lists.prefetch_lots(round, entries.map(|it| it.user));
        }
    }
}
