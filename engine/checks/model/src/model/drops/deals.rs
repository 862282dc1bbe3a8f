//! Which round each line of an order gets (`docs/reference/deals.md`). Nothing here changes the
//! state.

use super::state::{ModelDrops, RoundId};
use crate::model::access::{ModelAccess, ModelSale};
use crate::model::order_plan::{OrderPlan, PlannedLine, parts, sum_units};
use crate::model::shop_state::ShopState;

impl ModelDrops {
    /// The round that a new item meets.
    pub(in crate::model) fn round_for(&self, product: u64, asks: bool) -> Option<RoundId> {
        let present = self.present.get(&product).copied();
        if !asks {
            return present.filter(|_| !self.must_ask(present));
        }
        let next =
            self.unended(product).min_by_key(|it| (self.rounds[&it.front()].begins_ms, it.id));
        present.or(next.map(|drop| drop.front()))
    }

    /// Whether this is a round that only the items get which ask.
    pub(in crate::model) fn must_ask(&self, round: Option<RoundId>) -> bool {
        round.is_some_and(|round| self.owner(round).terms.added.has_usual_orders)
    }

    /// Whether the item of a purchase can keep units that it has in this round.
    pub(in crate::model) fn is_wanted(&self, round: Option<RoundId>, asks: bool) -> bool {
        if asks { round.is_some() } else { !self.must_ask(round) }
    }

    fn is_offered(&self, round: Option<RoundId>, product: u64) -> bool {
        round.is_some_and(|round| self.owner(round).offers.contains_key(&product))
    }
}

impl ModelAccess {
    /// The sale whose rules a new item meets that asks for the deal, or does not.
    pub fn sale_for(&self, product: u64, asks: bool) -> Option<&ModelSale> {
        match self.drops.round_for(product, asks) {
            Some(round) => self.sale(self.drops.drop_name(round)),
            None => self.sale_of(product),
        }
    }
}

impl OrderPlan {
    /// Gives each line its round, and the sale whose ticket it needs. The ordered lines are first.
    pub(in crate::model) fn choose_rounds(&mut self, shop: &dyn ShopState) {
        let drops = &shop.access().drops;
        for nth in 0..self.lines.len() {
            let product = self.lines[nth].product;
            let grows = [false, true].into_iter().any(|is_drawn| {
                let is_same = |it: &PlannedLine| (it.product, it.is_drawn) == (product, is_drawn);
                sum_units(&self.lines, is_same) > sum_units(&self.old.lines, is_same)
            });
            let mut paid = self.old.lines.iter().filter(|_| self.old.is_paid).map(|it| it.round);
            let inherited = match self.old.lines.iter().find(|it| it.product == product) {
                Some(same) if self.wants_other_terms(shop, same) => {
                    self.switched.push(product);
                    self.old.freed.retain(|it| it.product != product);
                    None
                }
                Some(same) if same.round.is_none() && !grows => continue,
                Some(same) => same.round,
                None => paid.find(|round| drops.is_offered(*round, product)).flatten(),
            };
            if inherited.is_some() {
                self.lines[nth].round = inherited;
                self.lines[nth].sale = shop.sale_in(inherited, product);
            } else if let Some(round) = self.new_round(shop, product) {
                self.lines[nth].round = Some(round);
                self.lines[nth].sale = Some(drops.drop_name(round));
            }
        }
    }

    pub(in crate::model) fn asks(&self, product: u64) -> bool {
        self.asking.iter().flatten().any(|id| *id == product)
    }

    /// Whether a purchase needs one product both with the deal and without it.
    pub(in crate::model) fn has_mixed_terms(&self, shop: &dyn ShopState) -> bool {
        let drops = &shop.access().drops;
        let is_mixed = |part: &PlannedLine| {
            let is_deal = |round| drops.must_ask(round) && drops.is_offered(round, part.product);
            let takers = self.takers(shop, part.product);
            takers.iter().any(|it| it.round == part.round)
                && takers.iter().any(|it| is_deal(it.round) != is_deal(part.round))
        };
        self.lines.iter().any(|it| self.asks(it.product)) && self.lines.iter().any(is_mixed)
    }

    fn new_round(&self, shop: &dyn ShopState, product: u64) -> Option<RoundId> {
        let drops = &shop.access().drops;
        if !self.line(product)?.is_drawn {
            let is_retired = shop.product(product)?.retired;
            return drops.round_for(product, self.asks(product)).filter(|_| !is_retired);
        }
        let present = shop.present_round(product);
        let joins = match drops.must_ask(present) {
            true => self.takers(shop, product).iter().any(|bundle| bundle.round == present),
            // A bundle does not wait for the start of a drop that has one of its parts.
            false => {
                drops.is_running(present?)
                    || self.lines.iter().any(|it| !it.is_drawn && it.round == present)
            }
        };
        present.filter(|_| joins)
    }

    /// A part that is not ordered asks if one of its bundles does.
    fn wants_other_terms(&self, shop: &dyn ShopState, held: &PlannedLine) -> bool {
        let drops = &shop.access().drops;
        let asks_for_part = |bundle: &PlannedLine| {
            self.asks(bundle.product) && drops.is_offered(bundle.round, held.product)
        };
        let asks = match self.line(held.product).is_some_and(|line| line.is_drawn) {
            true => self.takers(shop, held.product).iter().any(asks_for_part),
            false => self.asks(held.product),
        };
        self.asking.is_some() && !drops.is_wanted(held.round, asks)
    }

    /// The ordered lines that take units of a product: its own, and those of its bundles.
    fn takers(&self, shop: &dyn ShopState, product: u64) -> Vec<PlannedLine> {
        let ordered = self.lines.iter().copied().filter(|line| !line.is_drawn);
        ordered.filter(|line| parts(shop, line.product).any(|(id, _)| id == product)).collect()
    }
}
