//! The commands that name a stored hold by its id, and sell nothing: a move and a resolve.
//!
//! A move gives a hold to another user. Only the ban and the limits of the new owner can refuse it,
//! and a refusal is no outcome of the id. A resolve returns the outcome of an id, and makes sure
//! that it has one.

use sluice_protocol::ReservationState::{Confirmed, Held};
use sluice_protocol::replacement::MoveHoldItem;
use sluice_protocol::text::TextFields;

use super::OlderCommands;
use crate::vocabulary::outcome::{Decision, EarlierOutcome, IdDoubt, Refusal};

impl OlderCommands<'_, '_> {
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
        self.checkout().give_hold(head, user, texts.user)
    }

    pub(crate) fn resolve(&mut self, id: u128, texts: &TextFields<'_>) -> Decision {
        self.journal().check_id(id, texts)?;
        let current = self.holds().find_current(id);
        let stock_change = current.filter(|(_, record)| record.kind().is_stock_change());
        match stock_change.or_else(|| self.orders.find_folded(id)).or(current) {
            Some((slot, paid)) if paid.has_state(Confirmed) => Err(self.orders.already_sold(slot)),
            Some((slot, record)) => self.holds().pin_outcome(slot, &record),
            None => self.holds().insert_tombstone(id, texts),
        }
    }
}
