//! Reserves all portions of a basket or none, and replaces the portions of a hold. Every check
//! comes before the first change, so nothing is ever undone.

use std::mem::take;

use sluice_protocol::text::TextFields;

use super::Checkout;
use super::new_hold::BasketFailure;
use crate::state::records::IdPayload;
use crate::views::demand::BasketDemand;
use crate::vocabulary::command::{BasketCommand, ReserveCommand, named_items, texts_of};
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal};

impl Checkout<'_, '_> {
    /// A reserve with an unused id, that has keys, or whose product has components or is in a sale
    /// with a limit.
    #[inline(never)]
    pub(crate) fn reserve_compound(
        &mut self,
        command: ReserveCommand,
        texts: &TextFields<'_>,
    ) -> Decision {
        let mut demand = take(&mut self.entry.demand);
        let result = self.hold_basket(&[command.into()], &[*texts], &mut demand);
        if result.is_ok() {
            self.report_taken(&demand, 1);
        }
        self.entry.demand = demand;
        result.map(|(_, reserved)| reserved).map_err(BasketFailure::refusal)
    }

    pub(crate) fn reserve_basket(
        &mut self,
        items: &[BasketCommand],
        texts: &[TextFields<'_>],
        demand: &mut BasketDemand,
    ) -> Result<Outcome, BasketFailure> {
        self.journal().check_event_limit()?;
        for (nth, item) in items.iter().enumerate() {
            let has_name = !texts_of(texts, nth).product.is_empty();
            item.check_fields(has_name)?;
        }
        self.check_basket_id(items, texts)?;
        self.stock.check_numbers(named_items(items.iter(), texts))?;
        let (head, reserved) = self.hold_basket(items, texts, demand)?;
        self.report_taken(demand, 0);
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
            && let Some(refusal) = self.book().folded_outcome(items, texts)
        {
            return Err(refusal);
        }
        if self.holds().find_current(id).is_some() {
            let slot = self.orders.find(id).expect("the id has a record");
            return self.book().order_outcome(slot, items, texts).map_or(Ok(()), Err);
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
        demand: &mut BasketDemand,
    ) -> Result<(u32, Outcome), BasketFailure> {
        let first = &items[0];
        let old = self.market().old_portions(first);
        let keys = texts_of(texts, 0).keys;
        self.limit_check().check_secret(keys)?;
        if let Err(refusal) = self.admit_basket((items, keys), &old, demand) {
            return Err(BasketFailure::Whole(self.refuse_item(items, texts, 0, refusal)));
        }
        if let Some((nth, refusal)) = demand.first_failure() {
            mutant!(HalfBasket if nth > 0 => return self.hold_basket(&items[..nth], texts, demand));
            return Err(BasketFailure::Items(self.refuse_item(items, texts, nth, refusal)));
        }
        let terms = self.check_new_portions(items, &old, demand)?;
        Ok(self.store_basket(first, texts_of(texts, 0), demand, &terms, &old))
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
