//! Finds the unpaid cart that keeps its own buyer from starting another.

use sluice_protocol::ReservationState::Held;
use sluice_protocol::{Answer, ReservationId, UserId};

use crate::borders::Ledger;
use crate::state::catalogue::NO_ROUND;
use crate::vocabulary::command::ReserveCommand;

impl Ledger {
    /// The user and the id of each portion that a purchase holds.
    pub fn held_purchases(&self) -> impl Iterator<Item = (UserId, ReservationId)> {
        let rows = (0..self.orders.rows().len()).map(|slot| (slot, self.orders.get(slot)));
        rows.filter(|(slot, row)| row.has_state(Held) && self.orders.mark(*slot).is_some())
            .map(|(_, row)| (UserId(row.user), ReservationId(row.id)))
    }

    /// The id of another cart's hold, if this item would fit its limit without the holds of its
    /// user. `refusal` is its `LimitReached`, and `held` has the portions that the user holds.
    pub fn hold_in_the_way(
        &self,
        item: &ReserveCommand,
        refusal: &Answer,
        held: impl Iterator<Item = ReservationId>,
    ) -> Option<&[u8]> {
        if refusal.refusing_draw().is_some() || refusal.is_too_many_unpaid() {
            return None;
        }
        let product = self.stock.find(item.product)?;
        let is_limit_of_drop = |sale| {
            refusal.key_kind().is_some()
                || refusal.limit() == u64::from(self.sales.existing(sale).per_user_limit())
        };
        let offer = self.stock.get(product).offer().filter(|it| is_limit_of_drop(it.sale));
        let round = offer.map_or(NO_ROUND, |it| it.round);
        let counts = |slot: &u32| {
            let portion = self.orders.portion(*slot);
            let is_of_round = round != NO_ROUND
                && !portion.is_component()
                && self.limit_check().round_of(*slot) == round;
            (portion.row.product == product || is_of_round)
                && (portion.row.has_state(Held) && portion.row.user == item.user)
                && self.orders.reference(*slot).is_some_and(|it| it.cart().0 != item.id)
        };
        let slots: Vec<u32> = held.filter_map(|id| self.orders.find(id.0)).filter(counts).collect();
        let unpaid: u64 = slots.iter().map(|slot| u64::from(self.orders.get(*slot).quantity)).sum();
        let remaining = refusal.user_units().saturating_sub(unpaid);
        let oldest = slots.into_iter().min_by_key(|slot| self.orders.get(*slot).sequence)?;
        (remaining + u64::from(item.quantity) <= refusal.limit())
            .then(|| self.orders.order_name(oldest))
    }
}
