//! The units that each line of an order can have. Nothing here changes the state.

use sluice_ledger::command::BasketCommand;
use sluice_protocol::deal::Binding;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, Status};

use super::access::{ModelSale, ProductOffer};
use super::order_plan::{OrderPlan, PlannedLine, parts, sum_units};
use super::room_debts::free_units;
use super::shop_state::ShopState;

impl OrderPlan {
    /// Adds what the item of a basket is told beyond its reason.
    pub(super) fn item_answer(&self, shop: &dyn ShopState, product: u64, reason: Answer) -> Answer {
        let part = parts(shop, product).nth(reason.refusing_draw().unwrap_or(0));
        let offer = part.and_then(|(id, _)| self.offer(shop, id));
        let answer = reason.with_free_units(self.most_units(shop, product));
        offer.map_or(answer, |offer| self.with_binding(answer, &offer))
    }

    /// The same without the log. A net thread knows no promises of a room, so the free units beside
    /// another reason can include them. `given` says which of the two numbers was named.
    pub(super) fn unlogged_answer(
        &mut self,
        shop: &dyn ShopState,
        item: &BasketCommand,
        reason: Answer,
        given: &Answer,
    ) -> Answer {
        let exact = self.item_answer(shop, item.reserve.product, reason);
        if matches!(reason.status(), Some(Status::Insufficient | Status::SoldOut)) {
            return exact;
        }
        self.ignores_promises = true;
        let with_promised = self.item_answer(shop, item.reserve.product, reason);
        self.ignores_promises = false;
        if with_promised.for_failed_line() == *given { with_promised } else { exact }
    }

    /// Only a purchase and staff are told what binds.
    pub(super) fn with_binding(&self, refusal: Answer, offer: &ProductOffer) -> Answer {
        let is_told = (self.asking.is_some() || self.staff_lacks.is_some())
            && refusal.status() == Some(Status::Insufficient);
        refusal.with_binding(is_told.then_some(offer.binds))
    }

    /// The most units that a line of this product could have alone. `None` = unlimited.
    pub(super) fn most_units(&self, shop: &dyn ShopState, product: u64) -> Option<u64> {
        let most = |(id, each): (u64, u64)| {
            let offer = self.offer(shop, id)?;
            (!offer.product.terms.unlimited).then_some(offer.free / each)
        };
        parts(shop, product).filter_map(most).min()
    }

    /// Its free units include those that the plan gives back.
    pub(super) fn offer(&self, shop: &dyn ShopState, product: u64) -> Option<ProductOffer> {
        if self.staff_lacks.is_some() {
            return self.staff_offer(shop, product);
        }
        let line = self.line(product)?;
        let mut offer = self.shared_offer(shop, line).or_else(|| {
            let offer = shop.offer_of_round(line.round, product, line.tier)?;
            Some(offer.with_free(offer.free + self.regained(shop, line)))
        })?;
        if let Some(round) = line.sale.and(line.round) {
            offer = shop.steered(offer, round, self.user);
        }
        let is_at_home =
            line.round.is_none() || self.old.lines.iter().any(|it| it.round == line.round);
        if self.old.is_after_closing && is_at_home && !offer.product.retired {
            offer.closes_ms = 0;
        }
        if self.ignores_promises || is_beside_deal(shop, line) {
            return Some(offer);
        }
        let freed = sum_units(&self.old.freed, |it| it.product == product);
        for sale in self.sales(shop, false) {
            let begun = self.turns.get(&sale.name).filter(|turn| turn.with_ticket > 0);
            let kept = shop.room_units(sale, (product, line.tier), begun.map(|turn| turn.holder));
            offer.withhold(kept.min(offer.free.saturating_sub(freed)), Binding::SetAside);
        }
        Some(offer)
    }

    /// The first line of a product. A second one has the same round and tier.
    pub(super) fn line(&self, product: u64) -> Option<&PlannedLine> {
        self.lines.iter().find(|line| line.product == product)
    }

    /// The sales of the ordered lines whose ticket the order uses without a turn, or the others.
    fn sales<'a>(&self, shop: &'a dyn ShopState, uses_ticket: bool) -> Vec<&'a ModelSale> {
        let counts = |name| {
            self.lines.iter().any(|line| line.sale == Some(name) && !line.is_drawn)
                && (self.ticket_units(Some(name)) > 0 && !self.turns.contains_key(&name))
                    == uses_ticket
        };
        shop.access().all_sales().filter(|sale| counts(sale.name)).collect()
    }

    /// The refusal if a ticket would take free units that a waiting room keeps for others.
    pub(super) fn promise_reason(&self, shop: &dyn ShopState, product: u64) -> Option<Answer> {
        for sale in self.sales(shop, true).into_iter().filter(|it| !it.is_room_off()) {
            let holder = shop.ticket_holder(Some(sale.name), self.user);
            for (id, _) in parts(shop, product) {
                let (tier, more) = (self.line(id)?.tier, self.growth(|line| line.product == id));
                let kept = shop.room_units(sale, (id, tier), Some(holder));
                if (more..more + kept).contains(&free_units(shop, id, tier))
                    && !is_beside_deal(shop, self.line(id)?)
                {
                    return Some(Answer::bad_ticket(shop.at(), TicketFault::TooManyUnits));
                }
            }
        }
        None
    }
}

/// Whether a line is a usual order beside a deal. The round itself then keeps the promised units.
fn is_beside_deal(shop: &dyn ShopState, line: &PlannedLine) -> bool {
    line.round.is_none() && shop.access().drops.must_ask(shop.present_round(line.product))
}
