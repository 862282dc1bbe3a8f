//! Tells staff which answer a hold of one item would get. It changes nothing.

use sluice_protocol::sale::SaleName;
use sluice_protocol::staff::{PurchaseItem, PurchaseReply};
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{ProductId, RefusedField};

use crate::borders::Ledger;
use crate::rules::admission::{AdmissionView, LedgerView, check_units};
use crate::state::catalogue::NO_SALE;
use crate::views::demand::{CartDemand, ProductDemand};
use crate::vocabulary::command::TicketVerdict;
use crate::vocabulary::formats::Rules;
use crate::vocabulary::new_order::NewOrder;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, ToAnswer, check_quantity, ensure};

impl Ledger {
    /// Judges a purchase as if the user had a valid ticket. `None` if holds must expire first.
    pub fn purchase_reply(&self, item: &PurchaseItem) -> Option<PurchaseReply> {
        let at = self.position();
        let user = item.user().0;
        let product = item.product();
        let deal = self.separate_deal(product).filter(|_| item.asks_deal());
        let sale = deal.map(|it| it.sale).or(self.sale_of(product)).map_or(NO_SALE, |it| it.id);
        let ticket = match sale {
            NO_SALE => TicketVerdict::Absent,
            _ => TicketVerdict::Valid(self.rooms.ticket_tier(sale, user).unwrap_or(item.tier())),
        };
        let reply = |verdict: Decision, part: ProductId| {
            let mut reply = PurchaseReply::new(at, verdict.to_answer(at), part, ticket.tier());
            reply.sale = self.name_of_sale(sale);
            reply
        };
        let quantity = item.quantity();
        let has_product = ensure(product.0 != 0, Refusal::missing(RefusedField::Product));
        if let Err(invalid) = has_product.and_then(|()| check_quantity(quantity.into(), 1)) {
            return Some(reply(Err(invalid), product));
        }
        let mut demand = CartDemand::default();
        demand.deals.extend(item.asks_deal().then_some(product.0));
        demand.begin(std::iter::once((product.0, quantity, ticket)));
        let order = &NewOrder::new(0, 1, user);
        if let Err(whole) = self.market().assess_order(order, &[], &Rules::LATEST, &mut demand) {
            return Some(reply(Err(whole), product));
        }

        let market = self.market();
        let view = LedgerView::of_user(&market, user);
        let first = demand.products[0].refusal;
        let line_fault = match first {
            Some(Refusal::BadTicket { fault }) => Some(fault),
            Some(Refusal::UnitsPromised) => Some(TicketFault::TooManyUnits),
            _ => None,
        };
        // Staff also want to know whether a turn in the room would help.
        let refusal = match line_fault {
            Some(_) => check_units(&view, &demand.products[0], demand.components_of(0)).err(),
            None => first,
        };
        if first.into_iter().chain(refusal).any(Refusal::depends_on_holds) && self.has_due_holds() {
            return None;
        }
        let verdict = refusal.map_or_else(|| self.verdict_after_rule(&demand), Err);
        let part = demand.parts(0).nth(refusal.and_then(Refusal::component).unwrap_or(0));
        let (part, _) = part.expect("a refusal names one of the components");
        let mut reply = reply(verdict, ProductId(part.product));
        // Older releases know no binding, and no drop that shares.
        if matches!(refusal, Some(Refusal::Insufficient { .. }))
            && self.stock.get(part.known_slot()).is_shared()
        {
            reply.verdict = reply.verdict.with_binding(Some(part.known_offer().state.binds));
        }
        if refusal.is_some_and(Refusal::is_limit) && !exceeds_own_limit(&view, part) {
            reply.limiting_sale = self.name_of_sale(part.sale);
        }
        Some(reply.with_line_fault(line_fault))
    }

    /// The checks that a hold meets after it has passed the rule.
    fn verdict_after_rule(&self, demand: &CartDemand) -> Decision {
        demand.products.iter().try_for_each(|it| self.market().check_lag(it.product))?;
        if self.orders.len() as usize + demand.portions().len()
            > self.log.settings().records_max as usize
        {
            return Err(Refusal::Full);
        }
        Ok(Outcome::Done { sequence: 0 })
    }

    fn name_of_sale(&self, sale: u64) -> SaleName {
        self.sales.get(sale).map_or(SaleName::NONE, |sale| sale.name)
    }
}

fn exceeds_own_limit(view: &impl AdmissionView, part: &ProductDemand) -> bool {
    let limit = part.known_offer().state.per_user_limit;
    limit > 0 && view.product_units(part) + part.growth() > limit.into()
}
