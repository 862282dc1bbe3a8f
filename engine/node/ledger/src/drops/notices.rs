//! The events about drops and pauses, while the catalogue is recorded. `restored` repeats them.
//! Also the history of each drop.

use std::sync::Arc;

use sluice_protocol::definition::Definition;
use sluice_protocol::drops::{
    ChangedOffers, DropEdit, DropNotice, DropRevision, EditKind, NOTICE_BYTES_MAX, SteerAction,
};
use sluice_protocol::sale::SaleName;

use super::table::DropOffers;
use crate::effect::LedgerChange;
use crate::{Journal, Offering};

impl Journal<'_, '_> {
    /// Emits an event for each piece. A notice that is too long leaves only its beginning, so that
    /// a catch-up says that it lacks a change.
    pub(crate) fn announce_notice(&mut self, name: SaleName, notice: &DropNotice) {
        let Some(slot) = self.product_for_notice(name) else { return };
        let pieces = notice.pieces(name, self.log.sequence() + 1);
        if pieces[0].0.size as usize > NOTICE_BYTES_MAX {
            return self.announce_notice(name, &DropNotice::Beginning);
        }
        for (head, piece) in pieces {
            self.announce(LedgerChange::TermsChanged, slot, &Definition::DropPiece(head, &piece));
        }
    }

    /// Call it when a drop has got a new revision, with the offers of the one before.
    pub(super) fn announce_revision(
        &mut self,
        sale: u64,
        earlier: &DropOffers,
        has_new_memo: bool,
    ) {
        // In an older format, the change can have removed the drop.
        let drop = self.drops.drops.get(&sale).filter(|_| self.log.is_recording());
        let Some(drop) = drop.map(Arc::clone) else { return };
        let removed = earlier.keys().filter(|slot| !drop.offers.contains_key(slot));
        let changed = drop.offers.keys().filter(|slot| drop.offers.get(slot) != earlier.get(slot));
        let offer = |slot: &u32| (self.stock.get(*slot).id.into(), drop.offers.get(slot).cloned());
        let mut offers = ChangedOffers(removed.chain(changed).map(offer).collect());
        offers.0.sort_by_key(|(product, _)| *product);
        let memo = has_new_memo.then(|| drop.memo.to_vec());
        let slot_ms = self.drops.rounds[&drop.round].name().slot_ms;
        let revision = DropRevision {
            revision: drop.revision,
            terms: drop.terms.clone(),
            slot_ms,
            offers,
            memo,
        };
        self.announce_notice(drop.name, &DropNotice::Revision(revision.wrapped().into()));
    }

    pub(crate) fn announce_drop_keys(&mut self, id: u64) {
        let sale = self.sales.get(id).expect("each drop has a sale");
        let keys = sale.key_views().map(|key| (key.id, key.fingerprint)).collect();
        self.announce_notice(sale.name, &DropNotice::Keys(keys));
    }

    /// Call it when a sale has got its first product. Without any, its pause had no event.
    pub(crate) fn announce_earlier_pause(&mut self, id: u64) {
        let sale = self.sales.get(id).expect("the sale has a product");
        if let Some(pause) = &sale.pause {
            let action = SteerAction::Pause { message: pause.message.clone() };
            self.announce_notice(sale.name, &DropNotice::Steering(action));
        }
    }

    /// The first product of the sale, or else the newest of all. `None` if there is to be no event.
    fn product_for_notice(&self, name: SaleName) -> Option<u32> {
        if !self.log.is_recording() {
            return None;
        }
        let mut own =
            self.sales.by_name(name).into_iter().flat_map(|it| self.sales.index(it.id).slots());
        own.find(|slot| !self.stock.get(*slot).retired).or_else(|| self.stock.newest_product())
    }
}

impl Offering<'_> {
    /// Does nothing unless the sale is a drop.
    pub(crate) fn record_edit(&mut self, sale: u64, author: &str, kind: EditKind) {
        if self.drops.has(sale) {
            let edit = DropEdit { time_ms: self.log.now_ms(), author: author.to_owned(), kind };
            Arc::make_mut(&mut self.drops.drop_mut(sale).history).push(&edit);
        }
    }
}
