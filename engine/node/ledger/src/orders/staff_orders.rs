//! An order by staff that replaces no other. It has the items of a replacement, which are all new.
//!
//! Deliberately not here: which units it can have (`admission`), and exchanges (`replacements`).

use sluice_protocol::InvalidCause;
use sluice_protocol::replacement::ReplaceItem;
use sluice_protocol::text::TextFields;

use super::basket::BasketFailure;
use super::item_without_ticket;
use super::returns::RunRefusal;
use super::sold_order::NamedUnits;
use crate::demand::BasketDemand;
use crate::outcome::{Outcome, Refusal, ensure};
use crate::{Checkout, OrderBook};

impl<'a> Checkout<'_, 'a> {
    /// The first of the texts has the mark.
    pub(super) fn place_staff_order(
        &mut self,
        items: &[ReplaceItem],
        texts: &[TextFields<'a>],
    ) -> Result<Outcome, RunRefusal> {
        let own = texts[0];
        let id = items[0].line.id().0;
        let invalid = Refusal::invalid(InvalidCause::ReplacementItems, items.len() as u64);
        let user = items[0].recipient().ok_or(invalid)?.0;
        let portions: Vec<_> = items.iter().map(|item| item.line).collect();
        let named = self.book().named_units(&portions, texts)?;
        let are_new = items.iter().all(ReplaceItem::is_new_line);
        ensure(are_new && !named.is_empty() && own.keys.is_empty(), invalid)?;
        self.book().check_staff_order_id((id, own.id), user, &named)?;
        self.entry.texts = TextFields { id: own.id, trace: own.trace, ..TextFields::NONE };
        let basket: Vec<_> = named
            .iter()
            .map(|(product, _, units)| item_without_ticket(id, *product, user, *units))
            .collect();
        let mut demand = BasketDemand::default();
        if let Err(refusal) = self.admit_staff_order((&basket, &[]), &[], &mut demand) {
            return Err(self.refuse_return(id, refusal).into());
        }
        if let Some((_, refusal)) = demand.first_failure() {
            self.refuse_return(id, refusal);
            return Err(RunRefusal::Items(demand.refused_items().collect()));
        }
        let terms =
            self.check_new_portions(&basket, &[], &demand).map_err(BasketFailure::refusal)?;
        let texts =
            TextFields { id: own.id, user: own.user, payment: own.payment, ..TextFields::NONE };
        let head = self.holds().insert_portions(&basket[0], texts, &demand, &terms, None);
        self.report_taken(&demand, 0);
        self.holds().confirm_held_order(head, None).expect("a shortfall leaves no free unit");
        Ok(Outcome::Done { sequence: self.orders.get(head).sequence })
    }
}

impl OrderBook<'_> {
    /// Lets only an unused id pass. The order of a buyer is never taken for an earlier attempt.
    fn check_staff_order_id(
        &self,
        (id, name): (u128, &[u8]),
        user: u64,
        named: &NamedUnits<'_>,
    ) -> Result<(), Refusal> {
        ensure(!self.orders.belongs_to_other_text(id, name), Refusal::IdConflict)?;
        if let Some(slot) = self.orders.find_lasting(id, |record| record.has_taken_units()) {
            let is_repeat = self.orders.texts().get(slot).staff_reason().is_some()
                && self.orders.head_of(slot) == slot
                && self.orders.get(slot).user == user
                && self.has_portions_for(slot, &named.iter().copied());
            return Err(if is_repeat {
                self.orders.already_sold(slot)
            } else {
                Refusal::IdConflict
            });
        }
        self.orders
            .find(id)
            .map_or_else(|| self.check_id_time(id), |it| Err(self.earlier_refusal(it)))
    }
}
