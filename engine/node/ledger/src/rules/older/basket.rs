//! A basket: holds several items under an id of its own, or changes them with a higher version.
//!
//! It takes its units as a hold does. But its id has one outcome, so its refusals are stored.

use std::mem::take;

use sluice_protocol::text::{BuyerKey, TextFields};

use super::OlderCommands;
use super::repeat::{folded_outcome, order_outcome};
use crate::rules::orders::OrderRefusal;
use crate::state::records::IdPayload;
use crate::views::book::OrderBook;
use crate::views::demand::CartDemand;
use crate::vocabulary::command::{BasketCommand, ReserveCommand, named_items, texts_of};
use crate::vocabulary::fault::mutant;
use crate::vocabulary::new_order::{NewOrder, WantedItem};
use crate::vocabulary::outcome::{Decision, Outcome, Refusal};

impl OlderCommands<'_, '_> {
    /// A reserve with an unused id, that has keys, or whose product has components or is in a sale
    /// with a limit.
    pub(super) fn reserve_compound(
        &mut self,
        command: ReserveCommand,
        texts: &TextFields<'_>,
    ) -> Decision {
        let mut demand = take(&mut self.entry.demand);
        let result = self.hold_basket(&[command.into()], &[*texts], &mut demand);
        if result.is_ok() {
            // The answer to a reserve stands for the units of its first portion.
            for (wanted, units, _) in demand.portions().skip(1) {
                self.checkout().report_taken_units(wanted, units);
            }
        }
        self.entry.demand = demand;
        result.map(|(_, reserved)| reserved).map_err(OrderRefusal::refusal)
    }

    /// Decides a basket, and answers each of its items.
    pub(crate) fn reserve_basket(
        &mut self,
        items: &[BasketCommand],
        texts: &[TextFields<'_>],
        demand: &mut CartDemand,
    ) {
        match self.decide_basket(items, texts, demand) {
            Ok(outcome) => self.checkout().answer_items(&outcome, items.len()),
            Err(refusal) => self.checkout().answer_refused_order(refusal, items.len(), demand),
        }
    }

    fn decide_basket(
        &mut self,
        items: &[BasketCommand],
        texts: &[TextFields<'_>],
        demand: &mut CartDemand,
    ) -> Result<Outcome, OrderRefusal> {
        self.journal().check_event_limit()?;
        for (nth, item) in items.iter().enumerate() {
            let has_name = !texts_of(texts, nth).product.is_empty();
            item.check_fields(has_name)?;
        }
        self.check_basket_id(items, texts)?;
        self.stock.check_numbers(named_items(items.iter(), texts))?;
        let (head, reserved) = self.hold_basket(items, texts, demand)?;
        self.checkout().report_taken(demand);
        if items[0].confirms {
            let sold = self.holds().confirm_held_order(head, None);
            return Ok(self.book().with_early_warning(sold, items[0].reserve.id)?);
        }
        Ok(reserved)
    }

    /// Lets only a new basket or a new change pass. The id and the version decide all others.
    fn check_basket_id(
        &mut self,
        items: &[BasketCommand],
        texts: &[TextFields<'_>],
    ) -> Result<(), Refusal> {
        let id = items[0].reserve.id;
        if self.orders.has_folded_orders()
            && let Some(refusal) = folded_outcome(&self.book(), items, texts)
        {
            return Err(refusal);
        }
        if self.holds().find_current(id).is_some() {
            let slot = self.orders.find(id).expect("the id has a record");
            return order_outcome(&self.book(), slot, items, texts).map_or(Ok(()), Err);
        }
        if items[0].version > 1 {
            return Err(self.book().unknown_id(id));
        }
        self.book().check_id_time(id)
    }

    /// Returns the slot of the new head, and the outcome.
    fn hold_basket(
        &mut self,
        items: &[BasketCommand],
        texts: &[TextFields<'_>],
        demand: &mut CartDemand,
    ) -> Result<(u32, Outcome), OrderRefusal> {
        let order = &basket_order(&self.book(), items, texts_of(texts, 0).keys);
        let old = self.market().old_portions(order);
        self.limit_check().check_secret(order.keys)?;
        if let Err(refusal) = self.checkout().admit_order(order, &basket_items(items), &old, demand)
        {
            return Err(OrderRefusal::Whole(self.refuse_item(items, texts, 0, refusal)));
        }
        if let Some((nth, refusal)) = demand.first_failure() {
            mutant!(HalfBasket if nth > 0 => return self.hold_basket(&items[..nth], texts, demand));
            return Err(OrderRefusal::Items(self.refuse_item(items, texts, nth, refusal)));
        }
        self.checkout().check_precedence(order.user, &old, demand)?;
        if order.is_sold_at_once && self.sales.has_key_limits() {
            self.limit_check().check_required_keys(demand)?;
        }
        let terms = self.checkout().check_time_and_space(order, &old, demand)?;
        Ok(self.checkout().store_order(order, texts_of(texts, 0), demand, &terms, &old))
    }

    /// Stores the refusal of this item as the outcome of the basket, or of the version.
    fn refuse_item(
        &mut self,
        items: &[BasketCommand],
        texts: &[TextFields<'_>],
        item: usize,
        refusal: Refusal,
    ) -> Refusal {
        let is_new = items[0].version == 1;
        if is_new && items.iter().any(|item| self.spares_ticket(item.reserve.ticket, refusal)) {
            return refusal;
        }
        let own = texts_of(texts, 0);
        let product = texts_of(texts, item).product;
        let texts = TextFields { product, id: if is_new { own.id } else { &[] }, ..own };
        let payload = IdPayload { id: items[0].refusal_id(), ..(&items[item].reserve).into() };
        self.holds().refuse(&payload, refusal, &texts)
    }
}

fn basket_order<'a>(
    book: &OrderBook<'_>,
    items: &[BasketCommand],
    keys: &'a [BuyerKey],
) -> NewOrder<'a> {
    let BasketCommand { reserve, hold_ms, version, confirms, .. } = items[0];
    NewOrder {
        keys,
        // A reserve that is decided like a basket has its own field.
        hold_ms: Some(hold_ms).filter(|ms| *ms != 0).or(reserve.hold_ms),
        is_sold_at_once: confirms,
        has_single_use_ticket: items.iter().any(|item| book.is_single_use(item.reserve.ticket)),
        ..NewOrder::new(reserve.id, version, reserve.user)
    }
}

fn basket_items(items: &[BasketCommand]) -> impl Iterator<Item = WantedItem> + Clone {
    items.iter().map(|it| (it.reserve.product, it.reserve.quantity, it.reserve.ticket))
}
