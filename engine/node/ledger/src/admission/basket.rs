//! Fills the demand of a basket, a change or an expired order from the ledger, and passes it to the
//! rule. Nothing here changes the ledger.

use std::collections::BTreeSet;

use sluice_protocol::deal::Binding;
use sluice_protocol::text::BuyerKey;

use super::LimitScope;
use super::ledger_view::LedgerView;
use super::rule::{NO_COMPONENTS, check_basket, check_units};
use super::so_far::{RequestSoFar, UnitChange};
use crate::catalogue::offer::is_of_drop;
use crate::catalogue::sales::NO_SALE;
use crate::command::{BasketCommand, TicketVerdict};
use crate::demand::{BasketDemand, ProductDemand};
use crate::fault::mutant;
use crate::formats::Rules;
use crate::outcome::Refusal;
use crate::records::order::Portion;
use crate::records::row::OutcomeRecord;
use crate::{LimitCheck, Market, ProductState};

/// A portion that a request replaces: of the hold in a change or a move, or of a paid order.
#[derive(Clone, Copy)]
pub(crate) struct OldPortion {
    pub(crate) slot: u32,
    pub(crate) product: u32,
    pub(crate) sale: u64,
    pub(crate) round: u32,
    pub(crate) is_paid: bool,
    /// The new portions may have as many without a ticket, also if the product has closed.
    pub(crate) units: u64,
    pub(crate) is_component: bool,
    pub(crate) tier: u8,
    /// Whether the units become free.
    pub(crate) frees_units: bool,
    /// Whether they count towards the limits of the request's user now, and will not afterwards.
    pub(crate) frees_limits: bool,
    /// The record that has the keys of its order.
    pub(crate) keys_slot: u32,
    /// Whether the units count for these keys now, and will not afterwards.
    pub(crate) frees_keys: bool,
    /// Whether the new portions get these keys.
    pub(crate) passes_keys: bool,
}

/// The ordered units in a sale that a ticket must cover.
pub(crate) fn ticket_units(demand: &BasketDemand, old: &[OldPortion], sale: u64) -> u32 {
    if let Some(turn) = demand.turn_in(sale) {
        return turn.covered;
    }
    let covered = units_where(old, |portion| portion.sale == sale && !portion.is_component);
    demand.ordered_in(sale).saturating_sub(covered).try_into().unwrap_or(u32::MAX)
}

impl Market<'_> {
    /// The portions that a basket replaces. Empty unless it is a change.
    #[inline]
    pub(crate) fn old_portions(&self, first: &BasketCommand) -> Vec<OldPortion> {
        if first.version == 1 {
            return Vec::new();
        }
        let slot = self.orders.find(first.reserve.id).expect("a change has found its hold");
        self.limit_check().held_portions(self.orders.head_of(slot), first.reserve.user)
    }

    /// Decides a basket or a change under these rules. The refusals of its items are in
    /// `demand`. The error is the answer if it fails as a whole.
    pub(super) fn assess_basket(
        &self,
        (items, keys): (&[BasketCommand], &[BuyerKey]),
        old: &[OldPortion],
        rules: &Rules,
        demand: &mut BasketDemand,
    ) -> Result<(), Refusal> {
        let limits = self.limit_check();
        let user = items[0].reserve.user;
        let reserves = items.iter().map(|item| &item.reserve);
        demand.begin(reserves.map(|reserve| (reserve.product, reserve.quantity, reserve.ticket)));
        limits.find_products(demand, true);
        self.shelf().choose_rounds(demand, old);
        demand.check_quantities()?;
        if !demand.deals.is_empty() {
            self.shelf().check_one_set_of_terms(demand)?;
        }
        if demand.cart.is_some() {
            self.find_turns(demand, user, old);
        }
        let mut key_refusals = Vec::new();
        if !keys.is_empty() || limits.uses_keys() {
            let passed = old.first().filter(|portion| portion.passes_keys);
            let earlier = passed.map_or(&[][..], |portion| self.orders.keys_of(portion.keys_slot));
            let earlier = limits.keys_to_pass(demand, old, earlier);
            limits.collect_keys(demand, user, keys, &earlier)?;
            key_refusals = limits.key_refusals(demand, user, old);
        }
        if !items[0].confirms && !old.iter().any(|portion| portion.is_paid) {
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
        let mut ticket_sales = Vec::new();
        for sale in self.sales_to_protect(demand) {
            match (ticket_units(demand, old, sale), demand.turn_in(sale).copied()) {
                (0, _) => self.withhold_promised_units(demand, sale, None),
                (_, Some(turn)) => self.withhold_promised_units(demand, sale, Some(turn.holder)),
                _ => ticket_sales.push(sale),
            }
        }
        let ticket_sales = &ticket_sales[..];
        let key_refusals = &key_refusals[..];
        let lent_tickets = &demand.lent_tickets.clone()[..];
        let view = LedgerView { market: self, user, lent_tickets, ban, ticket_sales, key_refusals };
        check_basket(&view, demand)?;
        if !demand.turns.is_empty() {
            self.protect_promises(demand);
        }
        Ok(())
    }

    /// Decides whether an expired order can have its units again. Each of its portions is an item,
    /// also a component. The refusals are in `demand`.
    pub(super) fn assess_expired_order(
        &self,
        head: u32,
        portions: &[OutcomeRecord],
        demand: &mut BasketDemand,
    ) {
        demand.begin(portions.iter().map(|portion| {
            let ticket = TicketVerdict::Valid(portion.tier());
            (self.stock.get(portion.product).id, portion.quantity, ticket)
        }));
        self.limit_check().find_products(demand, false);
        self.limit_check().keep_rounds(demand, head);
        demand.keys.extend(self.orders.keys_of(head));
        let key_refusals = &self.limit_check().key_refusals(demand, portions[0].user, &[]);
        let view = LedgerView { key_refusals, ..LedgerView::of_user(self, portions[0].user) };
        for nth in 0..demand.products.len() {
            demand.products[nth].tier = demand.products[nth].ticket.tier();
            self.add_offer(demand, nth, portions[0].user, &[]);
            let item = &mut demand.products[nth];
            item.refusal = check_units(&view, item, NO_COMPONENTS).err();
        }
    }

    /// Sets the offer of a known product, whose tier is set, and the units that it replaces.
    pub(super) fn add_offer(
        &self,
        demand: &mut BasketDemand,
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
        demand: &BasketDemand,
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
        if let Some(other) =
            product.offer.as_ref().filter(|it| it.is_shared && it.round != wanted.round)
        {
            let promised = self.promised_to_others(other.sale, (slot, 0), None);
            let held = units_where(old, |it| it.product == slot && it.frees_units);
            whole.limit(product.free_stock() - promised + held, u64::MAX, Binding::Kept);
        }
        let tiers = offer.as_ref().map_or(&product.tiers, |offer| &offer.tiers);
        let ProductState { free, held, earliest_return_ms, binds, .. } =
            whole.for_tier(tiers, wanted.tier, self.log.now_ms());
        let free = free.max(wanted.replaced.min(whole.free));
        *state = ProductState { free, held, earliest_return_ms, binds, ..*state };
    }

    /// The sales of the ordered products, unless no line can have promised any units.
    fn sales_to_protect(&self, demand: &BasketDemand) -> BTreeSet<u64> {
        if !self.rooms.has_lines() {
            return BTreeSet::new();
        }
        demand.ordered().iter().map(|wanted| wanted.sale).filter(|sale| *sale != NO_SALE).collect()
    }

    /// To a turn, and to a change without a ticket, the units that are promised count as held.
    fn withhold_promised_units(&self, demand: &mut BasketDemand, sale: u64, holder: Option<u64>) {
        for wanted in &mut demand.products {
            let ProductDemand { slot: Some(slot), offer: Some(offer), .. } = wanted else {
                continue;
            };
            // The round keeps its promised units from usual orders.
            if !is_of_drop(wanted.round) && self.stock.get(*slot).has_usual_orders() {
                continue;
            }
            let promised = self.promised_to_others(sale, (*slot, wanted.tier), holder);
            let units = promised.min(offer.state.free.saturating_sub(wanted.replaced));
            offer.state.free -= units;
            offer.state.held += units;
            if units > 0 {
                offer.state.binds = Binding::SetAside;
            }
        }
    }
}

impl LimitCheck<'_> {
    /// The portions of a hold that a request of this user replaces.
    pub(crate) fn held_portions(&self, head: u32, user: u64) -> Vec<OldPortion> {
        let old_portion = |portion: Portion<'_>| {
            let Portion { slot, row, .. } = portion;
            let round = self.round_of(slot);
            OldPortion {
                slot,
                product: row.product,
                sale: self.shelf().sale_for(round, row.product),
                round,
                is_paid: false,
                units: row.quantity.into(),
                is_component: portion.is_component(),
                tier: portion.tier(),
                frees_units: true,
                frees_limits: row.user == user,
                keys_slot: head,
                frees_keys: true,
                passes_keys: true,
            }
        };
        self.orders.order(head).portions().map(old_portion).collect()
    }

    /// Sets the slot and the sale of each product, and may add its components.
    pub(crate) fn find_products(&self, demand: &mut BasketDemand, adds_components: bool) {
        let mut nth = 0;
        while let Some(wanted) = demand.products.get_mut(nth) {
            wanted.slot = self.stock.find(wanted.product);
            if let Some(product) = wanted.slot.map(|slot| self.stock.get(slot)) {
                wanted.sale = product.sale;
                let components = if adds_components { product.components() } else { &[] };
                for (source, units) in components {
                    demand.add_component(nth, self.stock.get(*source).id, *units);
                }
            }
            nth += 1;
        }
    }

    /// The further units that would count towards a limit of a sale. `leaves` says which old
    /// portions no longer count.
    pub(crate) fn sale_growth(
        &self,
        demand: &BasketDemand,
        sale: u64,
        old: &[OldPortion],
        leaves: impl Fn(&OldPortion) -> bool,
    ) -> u64 {
        // The demand of a late confirm has no components, so the products must say what counts.
        let counts = |slot| !self.stock.get(slot).counts_by_components;
        let counted = demand.all_in_sale(sale).filter(|wanted| counts(wanted.known_slot()));
        let units: u64 = counted.map(ProductDemand::units).sum();
        let is_released = |portion: &OldPortion| {
            portion.sale == sale && leaves(portion) && counts(portion.product)
        };
        units.saturating_sub(units_where(old, is_released))
    }
}

/// The tier in which a basket takes the units of the known product at this position.
fn tier_of(demand: &BasketDemand, nth: usize, old: &[OldPortion], rules: &Rules) -> u8 {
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

/// The further ordered units in a round. `leaves` says which old portions no longer count.
#[inline]
pub(crate) fn round_growth(
    demand: &BasketDemand,
    round: u32,
    old: &[OldPortion],
    leaves: impl Fn(&OldPortion) -> bool,
) -> u64 {
    let own = demand.products.iter().filter(|wanted| wanted.round == round);
    let released = units_where(old, |it| it.round == round && !it.is_component && leaves(it));
    own.map(|wanted| wanted.ordered).sum::<u64>().saturating_sub(released)
}

#[inline]
pub(crate) fn units_where(old: &[OldPortion], counts: impl Fn(&OldPortion) -> bool) -> u64 {
    old.iter().filter(|portion| counts(portion)).map(|portion| portion.units).sum()
}

impl RequestSoFar {
    /// The old portions are given back, and the earlier products are taken. The later ones have
    /// what they can always keep, so their growth is checked when their turn comes.
    pub(super) fn before(demand: &BasketDemand, nth: usize, old: &[OldPortion]) -> Self {
        let given_back = old.iter().map(|portion| {
            let units = -portion.units.cast_signed();
            UnitChange {
                slot: portion.product,
                round: portion.round,
                of_stock: if portion.frees_units || !portion.is_paid { units } else { 0 },
                of_quota: units,
                ordered: if portion.is_component { 0 } else { units },
            }
        });
        let others = demand.products.iter().enumerate().filter(|(other, _)| *other != nth);
        let taken = others.filter_map(|(other, wanted)| {
            let slot = wanted.slot?;
            let round = wanted.round;
            let had = units_where(old, |it| (it.product, it.round) == (slot, round));
            let most = if other < nth { u64::MAX } else { had };
            let units = wanted.units().min(most).cast_signed();
            let ordered = wanted.ordered.min(most).cast_signed();
            Some(UnitChange { slot, round, of_stock: units, of_quota: units, ordered })
        });
        let own = &demand.products[nth];
        Self {
            changes: given_back.chain(taken).collect(),
            replaced: own.replaced,
            ordered_before: own.ordered_before,
            as_component: own.as_component,
            is_only_component: own.ordered == 0,
            is_by_staff: demand.is_by_staff,
        }
    }
}
