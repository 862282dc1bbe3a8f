//! Changes a hold without new items: gives it to another user, or extends it.
//!
//! A move is a change that keeps all portions and the deadline. Its new version has the other user,
//! so order systems, sinks and restores follow it like any change. The units are never free, and
//! only the ban and the limits of the new owner can refuse it. A refusal is no outcome of the id.
//!
//! An extension names the deadline, and not a duration. So a repeated or delayed copy changes
//! nothing, and needs no id of its own. The age counts from the reserve, so that no series of
//! extensions keeps a unit for ever.

use sluice_protocol::ReservationState::{Confirmed, Held};
use sluice_protocol::Texts;
use sluice_protocol::replacement::MoveHoldItem;
use sluice_protocol::text::TextFields;

use super::Checkout;
use super::new_hold::BasketFailure;
use crate::state::records::OutcomeRecord;
use crate::views::demand::BasketDemand;
use crate::vocabulary::command::{BasketCommand, item_without_ticket};
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::outcome::{Decision, EarlierOutcome, IdDoubt, Outcome, Refusal};

impl Checkout<'_, '_> {
    pub(crate) fn move_hold(&mut self, item: &MoveHoldItem, texts: &TextFields<'_>) -> Decision {
        let id = item.id().0;
        let user = item.user().0;
        self.journal().check_event_limit()?;
        let (head, hold) =
            self.holds().find_order(id, texts)?.ok_or_else(|| self.book().unknown_id(id))?;
        if !hold.has_taken_units() {
            return Err(self.book().earlier_outcome(&hold));
        }
        if hold.user != user && hold.user != item.from().0 {
            return Err(Refusal::UnknownOrder { doubt: IdDoubt::default() });
        }
        if hold.has_state(Confirmed) {
            return Err(self.orders.sold_outcome(head, hold.user == user));
        }
        if !hold.has_state(Held) {
            return Err(self.book().earlier_outcome(&hold));
        }
        if hold.user == user {
            let version = self.orders.order(head).version();
            let sequence = hold.sequence;
            let moved = EarlierOutcome::Moved { sequence, deadline_ms: hold.time_ms, version };
            return Err(Refusal::Already(moved));
        }
        self.give_hold(head, user, texts.user)
    }

    /// Gives a hold its next version, for the user with this number and this name.
    pub(crate) fn give_hold(&mut self, head: u32, user: u64, name: &[u8]) -> Decision {
        let items = &self.next_version(head, user)?;
        let demand = &mut BasketDemand::default();
        let first = &items[0];
        let old = self.market().old_portions(first);
        self.admit_basket((items, &[]), &old, demand)?;
        demand.first_failure().map_or(Ok(()), |(_, refusal)| Err(refusal))?;
        let terms = self.check_new_portions(items, &old, demand).map_err(BasketFailure::refusal)?;
        let anchor = self.orders.find(first.reserve.id).expect("the hold has its id");
        let stored = Texts::from(self.orders.texts().get(anchor));
        let texts = TextFields { id: stored.fields().id, user: name, ..TextFields::NONE };
        let head = self.holds().replace_portions(first, texts, demand, &terms, &old);
        self.report_taken(demand, 0);
        let sequence = self.orders.get(head).sequence;
        Ok(Outcome::Moved { sequence, deadline_ms: terms.deadline_ms, version: first.version })
    }

    /// The items of a change that gives the portions of this head to a user.
    fn next_version(&self, head: u32, user: u64) -> Result<Vec<BasketCommand>, Refusal> {
        let id = self.orders.link_of(head).order();
        let version = self.book().unused_version(head)?;
        let ordered = self.orders.order(head).ordered_portions().map(|portion| portion.row);
        let item = |portion: &OutcomeRecord| {
            let product = self.stock.get(portion.product).id;
            BasketCommand { version, ..item_without_ticket(id.0, product, user, portion.quantity) }
        };
        Ok(ordered.map(item).collect())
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
