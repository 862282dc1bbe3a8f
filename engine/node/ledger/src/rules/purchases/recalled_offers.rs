//! Takes back the offers for which a count has found no units, such as those of a delivery with a
//! typing error. The earliest offers keep the units that exist, and the other carts wait again.
//!
//! Otherwise the first payments would win, which are not those of the first carts in the list.

use sluice_protocol::Texts;
use sluice_protocol::stock::REASON_SHORTFALL;
use sluice_protocol::text::TextFields;

use super::Purchases;
use crate::state::lists::{UNRANKED, WaitingCart};
use crate::state::records::CartOrderId;
use crate::vocabulary::settings::LIST_TURNS_PER_ENTRY;

impl Purchases<'_, '_> {
    /// Call it for a list that has not ended. Each recalled offer uses a turn of the entry.
    pub(super) fn recall_uncovered_offers(&mut self, list: u64) {
        if !self.log.rules().recalls_offers || !self.lists.list(list).is_ordered() {
            return;
        }
        let products = self.drops.existing(self.lists.list(list).state.sale).offers.keys();
        let short = products.copied().filter(|slot| self.stock.get(*slot).shortfall() > 0);
        for product in Vec::from_iter(short) {
            let existing = self.stock.get(product).held() - self.stock.get(product).shortfall();
            let mut offers = self.offered_portions(list, product);
            let units = |slot: &u32| u64::from(self.orders.get(*slot).quantity);
            let mut offered: u64 = offers.iter().map(units).sum();
            while offered > existing
                && self.entry.list_turns < LIST_TURNS_PER_ENTRY
                && let Some(slot) = offers.pop()
            {
                let head = self.orders.head_of(slot);
                if self.is_unanswered(head) {
                    offered -= u64::from(self.orders.get(slot).quantity);
                    self.recall_offer(list, head);
                    self.entry.list_turns += 1;
                }
            }
        }
    }

    /// The slots of what the offers of a list hold of a product, the earliest offer first.
    fn offered_portions(&self, list: u64, product: u32) -> Vec<u32> {
        let round = self.lists.list(list).state.round;
        let is_offered = |slot: &u32| {
            let head = self.orders.head_of(*slot);
            self.orders.mark_state(head).awaits_answer && self.limit_check().round_of(head) == round
        };
        let holds = self.deadlines.own_holds(product).map(|(_, slot)| slot);
        let mut offered = Vec::from_iter(holds.filter(is_offered));
        offered.sort_by_key(|slot| self.orders.get(*slot).sequence);
        offered
    }

    /// A winner who has changed her cart or begun to pay keeps her hold.
    fn is_unanswered(&self, head: u32) -> bool {
        self.orders.get(head).is_held_at(self.log.cutoff_ms())
            && self.orders.order(head).version() == 1
            && !self.orders.mark_state(head).is_announced
    }

    fn recall_offer(&mut self, list: u64, head: u32) {
        let hold = *self.orders.get(head);
        let key = self.orders.reference(head).expect("an offer has a reference").cart().0;
        let first_id =
            self.orders.named_cart(key, &[]).map(|it| CartOrderId::new(&it.name, 1).text.to_vec());
        let stored = Texts::from(self.orders.texts().get(head));
        self.holds().cancel_hold(head, REASON_SHORTFALL);

        let Ok(id) = first_id else { return };
        let TextFields { user, note, keys, .. } = stored.fields();
        let keys = Vec::from_iter(keys.iter().copied().filter(|it| it.period_start_ms().is_none()));
        let limits = &self.drops.existing(self.lists.list(list).state.sale).terms.key_limits;
        let limited =
            keys.iter().enumerate().filter(|(_, key)| limits.iter().any(|it| it.kind == key.kind));
        let cart = WaitingCart {
            key,
            list,
            user: hold.user,
            sequence: self.log.sequence() + 1,
            position: UNRANKED,
            stamp: 0,
            product: hold.product,
            quantity: hold.quantity.try_into().expect("an offer has the units of its entry"),
            key_lots: limited.map(|(nth, _)| 1 << nth).sum(),
            is_stamp_time: false,
        };
        self.wait_again(cart, TextFields { id: &id, user, note, keys: &keys, ..TextFields::NONE });
    }
}
