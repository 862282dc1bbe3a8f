//! Changes a hold without new items: gives it its next version, or extends it.
//!
//! The next version keeps all portions and the deadline, so the units are never free. Order
//! systems, sinks and restores follow it like any change.
//!
//! An extension names the deadline, and not a duration. So a repeated or delayed copy changes
//! nothing, and needs no id of its own. The age counts from the first version, so that no
//! series of extensions keeps a unit for ever.

use sluice_protocol::ReservationState::{Confirmed, Held};
use sluice_protocol::Texts;
use sluice_protocol::text::TextFields;

use super::Checkout;
use super::new_hold::OrderRefusal;
use crate::views::demand::CartDemand;
use crate::vocabulary::command::TicketVerdict;
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::new_order::NewOrder;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal};

impl Checkout<'_, '_> {
    /// Gives a hold its next version, for the user with this number and this name.
    pub(crate) fn give_hold(&mut self, head: u32, user: u64, name: &[u8]) -> Decision {
        let version = self.book().unused_version(head)?;
        let order = &NewOrder::new(self.orders.link_of(head).order().0, version, user);
        let portions = self.orders.order(head).ordered_portions();
        let items: Vec<_> = portions
            .map(|it| (self.stock.get(it.row.product).id, it.row.quantity, TicketVerdict::Absent))
            .collect();
        let demand = &mut CartDemand::default();
        let old = self.market().old_portions(order);
        self.admit_order(order, &items.iter().copied(), &old, demand)?;
        demand.first_failure().map_or(Ok(()), |(_, refusal)| Err(refusal))?;
        let terms = self.check_new_portions(order, &old, demand).map_err(OrderRefusal::refusal)?;
        let anchor = self.orders.find(order.id).expect("the hold has its id");
        let stored = Texts::from(self.orders.texts().get(anchor));
        let texts = TextFields { id: stored.fields().id, user: name, ..TextFields::NONE };
        let head = self.holds().replace_portions(order, texts, demand, &terms, &old);
        self.report_taken(demand);
        let sequence = self.orders.get(head).sequence;
        Ok(Outcome::Moved { sequence, deadline_ms: terms.deadline_ms, version })
    }

    pub(crate) fn extend(
        &mut self,
        id: u128,
        deadline_ms: u64,
        texts: &TextFields<'_>,
    ) -> Decision {
        let (slot, hold) =
            self.holds().find_order(id, texts)?.ok_or_else(|| self.book().unknown_id(id))?;
        match hold.state() {
            Held if deadline_ms > hold.time_ms => {}
            Confirmed => return Err(self.orders.already_sold(slot)),
            _ => return Err(self.book().earlier_outcome(&hold)),
        }
        let began_ms = hold.time_ms.saturating_sub(self.book().length_ms(&hold).into());
        let portions = self.orders.portions_of(slot);
        let ordered = portions.iter().filter(|it| !self.orders.portion(**it).is_component());
        let age_ms_max =
            ordered.map(|portion| self.limit_check().hold_age_of(*portion)).min().unwrap_or(0);
        let latest_ms = began_ms.saturating_add(age_ms_max.into()).max(hold.time_ms);
        if deadline_ms > latest_ms {
            let wanted_ms = deadline_ms;
            return Err(Refusal::HoldTooLong { wanted_ms, deadline_ms: hold.time_ms, latest_ms });
        }
        Ok(self.postpone_hold(slot, began_ms, deadline_ms))
    }

    /// Gives all portions of a hold a later deadline, which has passed all checks.
    pub(crate) fn postpone_hold(&mut self, head: u32, began_ms: u64, deadline_ms: u64) -> Outcome {
        for slot in self.orders.portions_of(head) {
            self.holds().reschedule_hold(slot, deadline_ms, (deadline_ms - began_ms) as u32);
            self.journal().emit_about(LedgerChange::Extended { deadline_ms }, slot);
        }
        let sequence = self.orders.get(head).sequence;
        Outcome::Reserved { sequence, deadline_ms, is_forgotten_early: false }
    }
}
