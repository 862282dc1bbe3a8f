//! The offers that a lost cluster has made after the end of its stored log. A catch-up brings their
//! holds back without events, so the winners might never hear of them.

use sluice_protocol::ReservationState::Held;
use sluice_protocol::text::TextFields;
use sluice_protocol::waiting::ListStep;
use sluice_protocol::{ReservationId, Texts, UserId};

use super::Purchases;
use crate::rules::journal::TextSource;
use crate::state::records::CartOrderId;
use crate::vocabulary::effect::LedgerChange;

impl Purchases<'_, '_> {
    /// Repeats that the wait of a cart has ended with this event. If the cart had got a hold just
    /// before, that was its offer. Returns whether it has waited here.
    pub(crate) fn repeat_end_of_wait(&mut self, key: u128, sequence: u64) -> bool {
        let restore = self.log.restore();
        if restore.sources.has_log
            && let Some(hold) =
                self.orders.named_cart(key, &[]).ok().and_then(|it| it.head_if(Held))
            && (restore.last_known + 1..sequence).contains(&self.orders.get(hold).sequence)
        {
            self.orders.change_mark(hold, |state| {
                state.is_offer = true;
                state.awaits_answer = true;
            });
        }
        self.lists.repeat_end(key, sequence)
    }

    /// Gives each of these offers its event again, with the same reference.
    pub(crate) fn announce_lost_offers(&mut self) {
        let products = self.deadlines.products_with_holds();
        let mut offers: Vec<u32> = products.flat_map(|it| self.book().holds_of(it)).collect();
        offers.retain(|slot| {
            self.log.restore().has_lost(self.orders.get(*slot).sequence)
                && self.orders.head_of(*slot) == *slot
                && self.orders.mark_state(*slot).is_offer
        });
        offers.sort_by_key(|slot| self.orders.get(*slot).sequence);
        for head in offers {
            let hold = *self.orders.get(head);
            let key = self.orders.reference(head).map(|reference| reference.cart().0);
            let Some(Ok(cart)) = key.map(|key| self.orders.named_cart(key, &[])) else { continue };
            let stored = Texts::from(self.orders.texts().get(head).for_clients());
            let id = &CartOrderId::new(&cart.name, 1).text;
            let texts = TextFields { id, order: &[], ..stored.fields() };
            let change = LedgerChange::Joined { line_id: ListStep::Offered.detail(hold.time_ms) };
            let fields = (UserId(hold.user), hold.quantity.into(), ReservationId(0));
            self.journal().emit(change, hold.product, fields, TextSource::Buyer(&texts));
        }
    }
}
