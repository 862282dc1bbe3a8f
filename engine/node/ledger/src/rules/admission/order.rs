//! Fills the demand of an order from the ledger, and passes it to the rule. Nothing here changes
//! the ledger.

use std::collections::BTreeSet;

use sluice_protocol::deal::Binding;

use super::Market;
use super::ledger_view::LedgerView;
use super::rule::check_basket;
use crate::state::catalogue::{NO_SALE, ProductState, is_of_drop};
use crate::views::demand::{
    CartDemand, LimitScope, OldPortion, ProductDemand, RequestSoFar, ticket_units, units_where,
};
use crate::vocabulary::fault::mutant;
use crate::vocabulary::formats::Rules;
use crate::vocabulary::new_order::NewOrder;
use crate::vocabulary::outcome::Refusal;

impl Market<'_> {
    /// The portions that an order replaces. Empty unless it is a change.
    #[inline]
    pub(crate) fn old_portions(&self, order: &NewOrder<'_>) -> Vec<OldPortion> {
        if order.version == 1 {
            return Vec::new();
        }
        let slot = self.orders.find(order.id).expect("a change has found its hold");
        self.limit_check().held_portions(self.orders.head_of(slot), order.user)
    }

    /// Decides an order under these rules. `demand` has begun with its items, and gets their
    /// refusals. The error is the answer if it fails as a whole.
    pub(crate) fn assess_order(
        &self,
        order: &NewOrder<'_>,
        old: &[OldPortion],
        rules: &Rules,
        demand: &mut CartDemand,
    ) -> Result<(), Refusal> {
        let limits = self.limit_check();
        let NewOrder { user, keys, .. } = *order;
        limits.find_products(demand, true);
        self.shelf().choose_rounds(demand, old);
        demand.check_quantities()?;
        if !demand.deals.is_empty() {
            self.shelf().check_one_set_of_terms(demand)?;
        }
        if demand.cart.is_some() {
            self.room_check().find_turns(demand, user, old);
        }
        let mut key_refusals = Vec::new();
        if !keys.is_empty() || limits.uses_keys() {
            let passed = old.first().filter(|portion| portion.passes_keys);
            let earlier = passed.map_or(&[][..], |portion| self.orders.keys_of(portion.keys_slot));
            let earlier = limits.keys_to_pass(demand, old, earlier);
            limits.collect_keys(demand, user, keys, &earlier)?;
            key_refusals = limits.key_refusals(demand, user, old);
        }
        if !order.is_sold_at_once {
            for wanted in demand.products.iter().filter(|wanted| wanted.begins_hold) {
                let unpaid = limits.unpaid_refusal(wanted, user);
                key_refusals.extend(unpaid.map(|it| (wanted.scope(), it)));
            }
        }
        let ban = limits.ban_refusal(user).or_else(|| limits.key_ban(&demand.keys));
        // In format 2, a ban precedes `UnknownProduct`.
        if !rules.one_admission
            && let Some(banned) = ban
        {
            return Err(banned);
        }
        for nth in 0..demand.products.len() {
            if demand.products[nth].slot.is_some() {
                demand.products[nth].tier = tier_of(demand, nth, old, rules);
                demand.products[nth].ticket_units =
                    ticket_units(demand, old, demand.products[nth].sale);
                self.add_offer(demand, nth, user, old);
            }
        }
        let has_rooms = self.rooms.has_rooms();
        let ticket_sales = &if has_rooms { self.protect_rooms(demand, old) } else { Vec::new() };
        let key_refusals = &key_refusals[..];
        let lent_tickets = &demand.lent_tickets.clone()[..];
        let view = LedgerView { market: self, user, lent_tickets, ban, ticket_sales, key_refusals };
        check_basket(&view, demand)?;
        if !demand.turns.is_empty() {
            self.room_check().protect_promises(demand);
        }
        Ok(())
    }

    /// Sets the offer of a known product, whose tier is set, and the units that it replaces.
    pub(crate) fn add_offer(
        &self,
        demand: &mut CartDemand,
        nth: usize,
        user: u64,
        old: &[OldPortion],
    ) {
        let wanted = &mut demand.products[nth];
        let slot = wanted.known_slot();
        let scope = wanted.scope();
        let is_same =
            |portion: &OldPortion| portion.product == slot && portion.round == scope.round;
        wanted.replaced = units_where(old, |it| it.product == slot && it.frees_units);
        wanted.released = units_where(old, |it| is_same(it) && it.frees_limits);
        wanted.ordered_before = units_where(old, |it| is_same(it) && !it.is_component);
        if wanted.changes_terms {
            wanted.replaced = 0;
            if !is_of_drop(scope.round) {
                // The product's own limit counts the units of deals too.
                wanted.released = units_where(old, |it| it.product == slot && it.frees_limits);
            }
        }
        let mut offer = self.limit_check().offer_for(wanted, user, old);
        if wanted.changes_terms || self.shelf().is_shared_in(scope.round, slot) {
            self.share_units(&mut offer.state, demand, nth, old);
        }
        if offer.sale_limit != 0 {
            let growth =
                self.limit_check().growth_in(scope, demand, old, |portion| portion.frees_limits);
            mutant!(BasketSlipsLimit => let growth = demand.products[nth].units());
            demand.products[nth].sale_growth = growth;
        }
        if demand.ignores_closing && !offer.is_retired && scope.reopens_for(old) {
            offer.state.closes_ms = 0;
        }
        demand.products[nth].offer = Some(offer);
    }

    /// Replaces the units of an offer with those that other rounds and products leave to it.
    #[inline(never)]
    fn share_units(
        &self,
        state: &mut ProductState,
        demand: &CartDemand,
        nth: usize,
        old: &[OldPortion],
    ) {
        let wanted = &demand.products[nth];
        let slot = wanted.known_slot();
        let product = self.stock.get(slot);
        let offer =
            is_of_drop(wanted.round).then(|| self.shelf().offer_of_round(wanted.round, slot));
        let request = RequestSoFar::before(demand, nth, old);
        let mut whole = self.shelf().shared_state(slot, offer.as_deref(), &request);
        // A shared quota needs no particular product, but its tickets can name one.
        if let Some(other) = product.offer().filter(|it| it.is_shared && it.round != wanted.round) {
            let promised = self.room_check().promised_to_others(other.sale, (slot, 0), None);
            let held = units_where(old, |it| it.product == slot && it.frees_units);
            whole.limit(product.free_stock() - promised + held, u64::MAX, Binding::Kept);
        }
        let tiers = offer.as_ref().map_or(&product.tiers, |offer| &offer.tiers);
        let ProductState { free, held, earliest_return_ms, binds, .. } =
            whole.for_tier(tiers, wanted.tier, self.log.now_ms());
        let free = free.max(wanted.replaced.min(whole.free));
        *state = ProductState { free, held, earliest_return_ms, binds, ..*state };
    }

    /// Withholds the units that the rooms of the ordered products have promised. Returns the sales
    /// in which the request uses a ticket, so that the rule checks their promises.
    #[inline(never)]
    fn protect_rooms(&self, demand: &mut CartDemand, old: &[OldPortion]) -> Vec<u64> {
        let sales: BTreeSet<u64> = demand.ordered().iter().map(|wanted| wanted.sale).collect();
        let mut ticket_sales = Vec::new();
        for sale in sales.into_iter().filter(|sale| *sale != NO_SALE) {
            match (ticket_units(demand, old, sale), demand.turn_in(sale).copied()) {
                (0, _) => self.withhold_promised_units(demand, sale, None),
                (_, Some(turn)) => self.withhold_promised_units(demand, sale, Some(turn.holder)),
                _ => ticket_sales.push(sale),
            }
        }
        ticket_sales
    }

    /// To a turn, and to a change without a ticket, the units that are promised count as held.
    fn withhold_promised_units(&self, demand: &mut CartDemand, sale: u64, holder: Option<u64>) {
        for wanted in &mut demand.products {
            let ProductDemand { slot: Some(slot), offer: Some(offer), .. } = wanted else {
                continue;
            };
            // The round keeps its promised units from usual orders.
            if !is_of_drop(wanted.round) && self.stock.get(*slot).has_usual_orders() {
                continue;
            }
            let promised = self.room_check().promised_to_others(sale, (*slot, wanted.tier), holder);
            let units = promised.min(offer.state.free.saturating_sub(wanted.replaced));
            offer.state.free -= units;
            offer.state.held += units;
            if units > 0 {
                offer.state.binds = Binding::SetAside;
            }
        }
    }
}

/// The tier in which an order takes the units of the known product at this position.
fn tier_of(demand: &CartDemand, nth: usize, old: &[OldPortion], rules: &Rules) -> u8 {
    let wanted = &demand.products[nth];
    // Set-aside units return to the tier of their hold, so only this tier can keep them.
    let mut old = old.iter().filter(|portion| portion.round == wanted.round);
    if let Some(portion) = old.clone().find(|portion| portion.product == wanted.known_slot()) {
        return portion.tier;
    }
    if wanted.scope() != LimitScope::NONE
        && let Some(portion) = old.find(|portion| portion.sale == wanted.sale)
    {
        return portion.tier;
    }
    // In format 2, a ticket gives no tier if its product has left the sale since it was verified.
    if wanted.sale == NO_SALE && !rules.one_admission {
        return 0;
    }
    demand.ticket_tier(nth)
}
