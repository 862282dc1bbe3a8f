//! Fills the demand of a late payment. It passes only the checks of limits and units, because its
//! hold has passed the others. Nothing here changes the ledger.

use std::collections::BTreeMap;

use sluice_protocol::text::BuyerKey;

use super::Market;
use super::ledger_view::LedgerView;
use super::rule::check_units;
use crate::state::catalogue::NO_ROUND;
use crate::views::demand::{CartDemand, OldPortion};
use crate::vocabulary::command::TicketVerdict;
use crate::vocabulary::outcome::Refusal;

/// The goods of a hold that has ended.
#[derive(Clone, Copy)]
pub(crate) struct LateGoods {
    pub(crate) head: u32,
    /// The head of the hold that would give way to them.
    pub(crate) replaced: Option<u32>,
    pub(crate) rounds: LateRounds,
}

/// The goods of a hold that only a lost cluster has had. All their products exist.
pub(crate) struct LostGoods {
    pub(crate) user: u64,
    /// Each ordered product, and its units.
    pub(crate) items: Vec<(u64, u32)>,
    /// The round of each product and each component, by its slot.
    pub(crate) rounds: BTreeMap<u32, u32>,
}

/// The rounds in which a late payment takes its units.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum LateRounds {
    Own,
    /// The present round of each product where it serves others, and else the own one.
    Present,
}

impl Market<'_> {
    /// Whether all these rounds exist, and [`LateRounds::Present`] differs from the own ones.
    pub(crate) fn has_rounds_for(&self, goods: LateGoods) -> bool {
        let slots = self.orders.portions_of(goods.head);
        let is_moved =
            |slot: &u32| self.late_round(*slot, goods.rounds) != self.limit_check().round_of(*slot);
        let is_forgotten = |slot: &u32| {
            self.late_round(*slot, goods.rounds) == NO_ROUND
                && !self.orders.texts().get(*slot).round.is_empty()
        };
        !slots.iter().any(is_forgotten)
            && (goods.rounds == LateRounds::Own || slots.iter().any(is_moved))
    }

    fn late_round(&self, slot: u32, rounds: LateRounds) -> u32 {
        let present =
            self.limit_check().serving_round(slot).filter(|_| rounds == LateRounds::Present);
        present.unwrap_or_else(|| self.limit_check().round_of(slot))
    }

    /// The refusals of the items are in `demand`. `keys` are those of the payment.
    pub(crate) fn assess_late_goods(
        &self,
        goods: LateGoods,
        keys: &[BuyerKey],
        demand: &mut CartDemand,
    ) -> Result<(), Refusal> {
        let limits = self.limit_check();
        limits.key_ban(keys).map_or(Ok(()), Err)?;
        let order = self.orders.order(goods.head);
        let user = order.user();
        demand.begin(
            order.ordered_portions().map(|it| {
                (self.stock.get(it.row.product).id, it.row.quantity, TicketVerdict::Absent)
            }),
        );
        limits.find_products(demand, true);
        demand.check_quantities()?;
        let mut old = goods.replaced.map_or(Vec::new(), |hold| limits.held_portions(hold, user));
        for portion in order.portions() {
            let product = portion.row.product;
            let own = demand.products.iter_mut().find(|it| it.slot == Some(product));
            let Some(wanted) = own else { continue };
            wanted.round = self.late_round(portion.slot, goods.rounds);
            wanted.sale = self.shelf().sale_for(wanted.round, product);
            let is_own_round = wanted.round == limits.round_of(portion.slot);
            wanted.tier = if is_own_round { portion.tier() } else { 0 };
            for held in old.iter_mut().filter(|it| it.product == product) {
                if held.round == wanted.round {
                    // Set-aside units return to the tier of their hold.
                    wanted.tier = held.tier;
                } else if held.round != NO_ROUND && self.stock.get(product).sells_in(held.round) {
                    // A running round keeps its units for its own buyers.
                    held.frees_units = false;
                }
            }
        }
        limits.collect_keys(demand, user, keys, self.orders.keys_of(goods.head))?;
        self.check_late_units(demand, user, &old);
        Ok(())
    }

    /// Like [`Self::assess_late_goods`], for a hold that only a lost cluster has had.
    pub(crate) fn assess_lost_goods(
        &self,
        goods: &LostGoods,
        tier: u8,
        replaced: Option<u32>,
        demand: &mut CartDemand,
    ) -> Result<(), Refusal> {
        let limits = self.limit_check();
        demand.begin(goods.items.iter().map(|(id, units)| (*id, *units, TicketVerdict::Absent)));
        limits.find_products(demand, true);
        demand.check_quantities()?;
        for wanted in &mut demand.products {
            let slot = wanted.known_slot();
            wanted.round = goods.rounds[&slot];
            wanted.sale = self.shelf().sale_for(wanted.round, slot);
            wanted.tier = tier;
        }
        limits.collect_keys(demand, goods.user, &[], &[])?;
        let old = replaced.map_or(Vec::new(), |hold| limits.held_portions(hold, goods.user));
        self.check_late_units(demand, goods.user, &old);
        Ok(())
    }

    fn check_late_units(&self, demand: &mut CartDemand, user: u64, old: &[OldPortion]) {
        let key_refusals = &self.limit_check().key_refusals(demand, user, old);
        (0..demand.products.len()).for_each(|nth| self.add_offer(demand, nth, user, old));
        let view = LedgerView { key_refusals, ..LedgerView::of_user(self, user) };
        for nth in 0..demand.ordered().len() {
            let checked = check_units(&view, &demand.products[nth], demand.components_of(nth));
            demand.products[nth].refusal = checked.err();
        }
    }
}
