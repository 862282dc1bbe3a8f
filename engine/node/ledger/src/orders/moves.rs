//! Gives a hold to another user, such as a guest's cart to the account.
//!
//! A move is a change that keeps all portions and the deadline. Its new version has the other user,
//! so order systems, sinks and restores follow it like any change. The units are never free, and
//! only the ban and the limits of the new owner can refuse it. A refusal is no outcome of the id.

use std::mem::take;

use sluice_protocol::basket::line_id;
use sluice_protocol::replacement::MoveHoldItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{InvalidCause, ReservationState, Texts};

use super::basket::BasketFailure;
use super::item_without_ticket;
use crate::command::BasketCommand;
use crate::demand::BasketDemand;
use crate::outcome::{Decision, EarlierOutcome, IdDoubt, Outcome, Refusal};
use crate::records::row::OutcomeRecord;
use crate::{Checkout, OrderBook};

impl Checkout<'_, '_> {
    pub(crate) fn move_hold(&mut self, item: &MoveHoldItem) -> Decision {
        let id = item.id().0;
        let user = item.user().0;
        self.journal().check_event_limit()?;
        let (head, hold) =
            self.holds().find_order(id)?.ok_or_else(|| self.book().unknown_id(id))?;
        if !hold.has_taken_units() {
            return Err(self.book().earlier_outcome(&hold));
        }
        if hold.user != user && hold.user != item.from().0 {
            return Err(Refusal::UnknownOrder { doubt: IdDoubt::default() });
        }
        if hold.has_state(ReservationState::Confirmed) {
            return Err(self.orders.sold_outcome(head, hold.user == user));
        }
        if !hold.has_state(ReservationState::Held) {
            return Err(self.book().earlier_outcome(&hold));
        }
        if hold.user == user {
            let version = self.orders.order(head).version();
            let sequence = hold.sequence;
            let moved = EarlierOutcome::Moved { sequence, deadline_ms: hold.time_ms, version };
            return Err(Refusal::Already(moved));
        }
        self.give_hold(head, user, self.entry.texts.user)
    }

    /// Gives a hold its next version, for the user with this number and this name.
    pub(crate) fn give_hold(&mut self, head: u32, user: u64, name: &[u8]) -> Decision {
        let items = self.book().next_version(head, user)?;
        let mut demand = take(&mut self.entry.demand);
        let decision = self.hold_for_new_owner(&items, name, &mut demand);
        self.entry.demand = demand;
        decision
    }

    fn hold_for_new_owner(
        &mut self,
        items: &[BasketCommand],
        name: &[u8],
        demand: &mut BasketDemand,
    ) -> Decision {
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
}

impl OrderBook<'_> {
    /// The next version for the hold with this head. It skips the versions that have a refusal.
    pub(crate) fn unused_version(&self, head: u32) -> Result<u16, Refusal> {
        let link = self.orders.link_of(head);
        let is_unused =
            |version: &u16| self.orders.find(line_id(link.order(), *version, 1).0).is_none();
        let version = (link.version()..=u16::MAX).skip(1).find(is_unused);
        version.ok_or(Refusal::invalid(InvalidCause::TooManyMoves, u64::from(u16::MAX) + 1))
    }

    /// The items of a change that gives the portions of this head to a user.
    fn next_version(&self, head: u32, user: u64) -> Result<Vec<BasketCommand>, Refusal> {
        let id = self.orders.link_of(head).order();
        let version = self.unused_version(head)?;
        let ordered = self.orders.order(head).ordered_portions().map(|portion| portion.row);
        let item = |portion: &OutcomeRecord| {
            let product = self.stock.get(portion.product).id;
            BasketCommand { version, ..item_without_ticket(id.0, product, user, portion.quantity) }
        };
        Ok(ordered.map(item).collect())
    }
}
