//! What the products offer to an order by staff: their units, without times, tickets, quotas and
//! limits. `docs/reference/deals.md` has the rules. Nothing here changes the ledger.

use sluice_protocol::deal::Binding;

use super::Market;
use super::ledger_view::LedgerView;
use super::rule::check_basket;
use crate::state::catalogue::{NO_ROUND, ProductState};
use crate::views::demand::{
    CartDemand, OldPortion, ProductDemand, RequestSoFar, TierOffer, units_where,
};
use crate::vocabulary::new_order::NewOrder;
use crate::vocabulary::outcome::Refusal;

impl Market<'_> {
    /// Like [`Self::assess_order`]. The order belongs to no round and no tier.
    pub(crate) fn assess_staff_order(
        &self,
        order: &NewOrder<'_>,
        old: &[OldPortion],
        demand: &mut CartDemand,
    ) -> Result<(), Refusal> {
        let limits = self.limit_check();
        let NewOrder { user, keys, .. } = *order;
        limits.find_products(demand, true);
        demand.check_quantities()?;
        limits.collect_keys(demand, user, keys, &[])?;
        for nth in 0..demand.products.len() {
            let Some(slot) = demand.products[nth].slot else { continue };
            demand.products[nth].replaced =
                units_where(old, |it| it.product == slot && it.frees_units);
            let request = RequestSoFar::before(demand, nth, old);
            demand.products[nth].offer = Some(TierOffer {
                state: self.state_for_staff(&demand.products[..=nth], &request),
                is_retired: self.stock.get(slot).is_retired(),
                is_paused: false,
                requires_ticket: false,
                sale_limit: 0,
                key_limit: 0,
            });
        }
        let ban = limits.ban_refusal(user).or_else(|| limits.key_ban(&demand.keys));
        check_basket(&LedgerView { ban, ..LedgerView::of_user(self, user) }, demand)
    }

    /// The state of the last of these products, after the others have got their units.
    fn state_for_staff(&self, products: &[ProductDemand], request: &RequestSoFar) -> ProductState {
        let (wanted, earlier) = products.split_last().expect("it is among them");
        let slot = wanted.known_slot();
        let product = self.stock.get(slot);
        let own = product.own_state(self.log.grace(), None);
        // Nobody can order a capacity alone.
        let opens_ms = if product.is_capacity() { own.opens_ms } else { 0 };
        let mut state = ProductState { opens_ms, closes_ms: 0, per_user_limit: 0, ..own };
        // Only an order of a round could count among the places of this round.
        if product.is_capacity() && self.drops.has_quota_for(slot) {
            return ProductState { free: 0, unlimited: false, sealed: false, ..state };
        }
        if state.unlimited {
            return state;
        }
        state.free += wanted.replaced;
        let stock = state.free;
        if stock < wanted.units() {
            // Only a delivery helps, so the stock must stay the cause.
            return state;
        }
        let now_ms = self.log.now_ms();
        let common = stock.saturating_sub(product.tiers.set_aside_for_others(0, now_ms));
        let kept_from = |round| self.shelf().kept_from(round, slot, request);
        let running = product.offer().filter(|offer| offer.is_running);
        let set_aside = running.map_or(0, |offer| offer.tiers.set_aside_for_others(0, now_ms));
        let unpromised = common
            .saturating_sub(kept_from(product.selling_round()))
            .saturating_sub(set_aside + self.room_check().promised_by_all_rooms(slot));
        let mut limit =
            |units: u64, binds| state.limit(units.max(wanted.replaced), u64::MAX, binds);
        limit(common, Binding::SetAside);
        limit(common.saturating_sub(kept_from(NO_ROUND)), Binding::Kept);
        limit(unpromised, Binding::SetAside);
        if let lacking @ 1.. = self.room_check().lack_of_rooms(earlier, wanted) {
            limit(wanted.units().saturating_sub(lacking), Binding::SetAside);
        }
        state
    }
}
