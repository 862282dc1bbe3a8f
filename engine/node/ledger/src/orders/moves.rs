//! Gives a hold to another user, such as a guest's cart to the account.
//!
//! A move is a change that keeps all portions and the deadline. Its new version has the other user,
//! so order systems, sinks and restores follow it like any change. The units are never free, and
//! only the ban and the limits of the new owner can refuse it. A refusal is no outcome of the id.

use std::mem::take;

use sluice_protocol::basket::line_id;
use sluice_protocol::replacement::MoveHoldItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, InvalidCause, ReservationState, Status, Texts};

use super::basket::BasketFailure;
use crate::Ledger;
use crate::command::{BasketCommand, ReserveCommand, TicketVerdict};
use crate::demand::BasketDemand;
use crate::entry_applier::EntryApplier;
use crate::orders::reservation::is_stock_change;

impl EntryApplier<'_> {
    /// The error is an answer too.
    pub(crate) fn move_hold(&mut self, item: &MoveHoldItem) -> Result<Answer, Answer> {
        let id = item.id().0;
        let user = item.user().0;
        self.check_event_limit()?;
        if let Some(answer) = self.check_id(id) {
            return Err(answer);
        }
        let Some((head, hold)) = self.find_order(id) else {
            return Err(self.ledger.unknown_answer(id));
        };
        if is_stock_change(&hold) {
            return Err(Answer::status_only(self.at, Status::IdConflict));
        }
        if !hold.has_taken_units() {
            return Err(self.ledger.outcome_answer(&hold));
        }
        if hold.user != user && hold.user != item.from().0 {
            return Err(Answer::status_only(self.at, Status::UnknownReservation));
        }
        if hold.has_state(ReservationState::Confirmed) {
            let too_late = self.ledger.too_late_answer(head);
            return Err(if hold.user == user { self.ledger.sold_answer(head) } else { too_late });
        }
        if !hold.has_state(ReservationState::Held) {
            return Err(self.ledger.outcome_answer(&hold));
        }
        if hold.user == user {
            let version = self.ledger.records.order(head).version();
            return Ok(self.ledger.outcome_answer(&hold).with_version(version));
        }
        let items = self.ledger.next_version(head, user)?;
        let mut demand = take(&mut self.demand);
        let answer = self.hold_for_new_owner(&items, &mut demand);
        self.demand = demand;
        answer
    }

    fn hold_for_new_owner(
        &mut self,
        items: &[BasketCommand],
        demand: &mut BasketDemand,
    ) -> Result<Answer, Answer> {
        let first = &items[0];
        let old = self.ledger.old_portions(first);
        self.admit_basket((items, &[]), &old, demand)?;
        if let Some((_, refusal)) = demand.first_failure() {
            return Err(refusal);
        }
        let terms = self.check_new_portions(items, &old, demand).map_err(BasketFailure::answer)?;
        let anchor = self.ledger.records.find(first.reserve.id).expect("the hold has its id");
        let stored = Texts::from(self.ledger.records.texts.get(anchor));
        let texts =
            TextFields { id: stored.fields().id, user: self.texts.user, ..TextFields::NONE };
        let head = self.replace_portions(first, texts, demand, &terms, &old);
        self.report_taken(demand, 0);
        let sequence = self.ledger.records.get(head).sequence;
        Ok(Answer::reserved(self.at, sequence, terms.deadline_ms).with_version(first.version))
    }
}

impl Ledger {
    /// The next version for the hold with this head. It skips the versions that have a refusal.
    pub(crate) fn unused_version(&self, head: u32) -> Result<u16, Answer> {
        let link = self.records.link_of(head);
        let is_unused =
            |version: &u16| self.records.find(line_id(link.order(), *version, 1).0).is_none();
        let version = (link.version()..=u16::MAX).skip(1).find(is_unused);
        version.ok_or_else(|| {
            InvalidCause::TooManyMoves.answer(self.position(), u64::from(u16::MAX) + 1)
        })
    }

    /// The items of a change that gives the portions of this head to a user.
    fn next_version(&self, head: u32, user: u64) -> Result<Vec<BasketCommand>, Answer> {
        let id = self.records.link_of(head).order();
        let version = self.unused_version(head)?;
        let ordered = self.records.order(head).ordered_portions().map(|portion| portion.slot);
        let item = |slot| {
            let portion = self.records.get(slot);
            let reserve = ReserveCommand {
                id: id.0,
                product: self.products.get(portion.product).id,
                user,
                quantity: portion.quantity,
                ticket: TicketVerdict::Absent,
                hold_ms: None,
            };
            BasketCommand { version, ..reserve.into() }
        };
        Ok(ordered.map(item).collect())
    }
}
