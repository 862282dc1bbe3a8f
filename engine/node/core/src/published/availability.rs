//! What a page shows about a product and its deal. Any thread of any node can read it.

use sluice_protocol::availability::ProductAvailability;
use sluice_protocol::deal::DealOffer;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::{ProductId, ProductKey};

use super::PublishedState;
use crate::gate::{ProductRules, PublishedProductState};
use crate::ledger::ProductOnSale;

impl PublishedState {
    /// What a new order of a product meets, as of [`Self::complete`] or a later position. It is
    /// only for display.
    pub fn availability(&self, key: &ProductKey) -> Option<ProductAvailability> {
        self.availability_at(key, self.complete())
    }

    /// The product and its components must be published up to this position.
    pub(crate) fn availability_at(
        &self,
        key: &ProductKey,
        at: LedgerPosition,
    ) -> Option<ProductAvailability> {
        let products = self.products.pin();
        let name = key.text().map(str::as_bytes);
        let id = name.map_or(Some(key.id()), |name| self.product_names.pin().get(name).copied());
        let cell = match id {
            Some(id) => products.get(&id)?,
            None => {
                products.get(&ProductKey::padded_number(name?)?).filter(|it| it.predates_names)?
            }
        };
        let mut rules = None;
        let state = cell.read_with_rules(&mut rules);
        let id = id.unwrap_or(key.id());
        let Some(rules) = rules else { return Some(on_sale(id, &state, None).availability(at)) };
        let mut found = self.availability_under(id, &rules, at);
        found.deal = match &rules.deal {
            Some(deal) => deal_offer(deal, &self.availability_under(id, deal, at)),
            None => deal_offer(&rules, &found),
        };
        Some(found)
    }

    fn availability_under(
        &self,
        id: ProductId,
        rules: &ProductRules,
        at: LedgerPosition,
    ) -> ProductAvailability {
        let mut found = on_sale(id, &rules.state, Some(rules)).availability(at);
        for (id, units) in &rules.components {
            let mut own = None;
            let state = self.products.pin().get(id).map(|cell| cell.read_with_rules(&mut own));
            let Some(state) = state else { continue };
            let deal = own.as_ref().and_then(|own| own.deal.as_deref());
            let part = match deal.filter(|deal| deal.round == rules.round && has_usual_orders(deal))
            {
                Some(deal) => on_sale(*id, &deal.state, Some(deal)),
                None => on_sale(*id, &state, own.as_deref()),
            };
            part.limit_bundle(&mut found, *units);
        }
        found
    }
}

fn on_sale<'a>(
    id: ProductId,
    state: &PublishedProductState,
    rules: Option<&'a ProductRules>,
) -> ProductOnSale<'a> {
    let sale = rules.and_then(|rules| rules.sale.as_ref()).map(|sale| &*sale.source);
    ProductOnSale {
        state: state.to_product_state(id),
        tiers: rules.map(|rules| &rules.tiers),
        sale,
    }
}

fn has_usual_orders(rules: &ProductRules) -> bool {
    rules.marks().is_some_and(|marks| marks.deal.has_usual_orders)
}

/// `None` unless these are the rules of a drop that can still sell the product.
fn deal_offer(rules: &ProductRules, found: &ProductAvailability) -> Option<DealOffer> {
    let marks = rules.marks()?;
    let schedule = found.schedule();
    let now_ms = found.at.time_ms;
    if schedule.has_closed(now_ms) && marks.deal.following_ms.is_none() {
        return None;
    }
    let mut deal = DealOffer::new(marks.deal.round);
    deal.left = found.available;
    deal.held = found.held;
    deal.quota = rules.quota.into_iter().chain(marks.deal.shared_quota).min();
    deal.limit = [found.per_user_limit, found.sale_limit].into_iter().filter(|it| *it > 0).min();
    deal.opens_ms = schedule.opening().time_ms();
    deal.closes_ms = schedule.closing_ms();
    let awaits_slot = deal.round.slot_ms != 0 && !schedule.has_opened(now_ms);
    deal.next_slot_ms = if awaits_slot { deal.opens_ms } else { marks.deal.following_ms };
    deal.is_open = schedule.is_open(now_ms) && !found.is_paused;
    deal.is_paused = found.is_paused;
    deal.has_usual_orders = marks.deal.has_usual_orders;
    deal.has_list = marks.deal.has_list;
    deal.needs_ticket = rules.sale.as_ref()?.settings.requires_ticket;
    deal.has_room = deal.needs_ticket && marks.deal.turn_ms.is_some();
    deal.turn_ms = marks.deal.turn_ms.filter(|turn_ms| deal.has_room && *turn_ms > 0);
    Some(deal)
}
