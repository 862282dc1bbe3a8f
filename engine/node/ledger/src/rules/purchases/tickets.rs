//! What the hold of a cart needs of tickets and turns.
//!
//! A single-use ticket names an id, but the orders of a cart have ids of their own. So the hold
//! that uses such a ticket leaves two tombstones. One has the ticket's id, and stops each other
//! order. The other is its *receipt*, which lets this order change.

use sluice_protocol::ReservationId;
use sluice_protocol::definition::TicketUse;

use super::Purchases;
use super::hold_request::HoldRequest;
use crate::rules::admission::Market;
use crate::rules::rooms::{RoomCheck, Rooms};
use crate::state::records::{FoundCart, Orders, OutcomeRecord};
use crate::views::demand::LentTicket;
use crate::vocabulary::command::{CartCommand, TicketVerdict};
use crate::vocabulary::new_order::NewOrder;
use crate::vocabulary::outcome::{CartOutcome, EarlierOutcome, Refusal, ensure};

/// The records that the first use of a ticket adds.
pub(super) const TICKET_RECORDS: usize = 2;

impl Purchases<'_, '_> {
    /// Repeats the use of a ticket in a lost cluster. Returns whether the ledger has lacked it.
    pub(crate) fn repeat_ticket_use(&mut self, used: &TicketUse) -> Result<bool, Refusal> {
        let ticket_id = used.ticket().0;
        if may_be_used(self.orders, ticket_id) {
            return Ok(false);
        }
        ensure(self.book().has_capacity_for(TICKET_RECORDS), Refusal::Full)?;
        self.use_up_ticket(ticket_id, used.order().0);
        Ok(true)
    }

    /// The caller has checked the space for [`TICKET_RECORDS`].
    pub(super) fn use_up_ticket(&mut self, ticket_id: u128, order: u128) {
        for id in [ticket_id, receipt_id(ticket_id, order)] {
            let records = &mut self.orders;
            if records.find(id).is_none() {
                let slot = records.insert(OutcomeRecord::tombstone(id, self.log.at_ms()));
                records.push_ended(slot);
                self.entry.effects.on_known_id(ReservationId(id), true);
            }
        }
    }
}

/// A net thread verifies tickets without a ReadIndex, so another line can have replaced their key.
/// The request must then be sent again.
#[inline]
pub(super) fn check_lines(request: &HoldRequest<'_>, rooms: &Rooms) -> Result<(), Refusal> {
    let mut lines = request.items.iter().filter_map(|it| it.terms.line());
    ensure(lines.all(|line| rooms.is_present(line)), Refusal::StaleLine)
}

/// What the single-use ticket of a request means for one version of an order.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum SingleUse {
    /// The request has none, or it is that of this order.
    Nothing,
    /// The order would be the first to use the ticket with this id.
    First(u128),
    /// Something else than the order has used it.
    Spent,
}

#[inline]
pub(super) fn judge_single_use(
    request: &HoldRequest<'_>,
    orders: &Orders,
    order: &NewOrder<'_>,
) -> SingleUse {
    let is_single_use = |(_, _, ticket)| matches!(ticket, TicketVerdict::SingleUse(_));
    let ticket_id = request.ticket_id.filter(|_| request.wanted_items(false).any(is_single_use));
    let Some(ticket_id) = ticket_id else { return SingleUse::Nothing };
    if !may_be_used(orders, ticket_id) {
        return SingleUse::First(ticket_id);
    }
    let is_own = order.version > 1 && orders.find(receipt_id(ticket_id, order.id)).is_some();
    if is_own { SingleUse::Nothing } else { SingleUse::Spent }
}

/// The ticket for an item, if a room has given it to another user, such as the visitor before the
/// login.
pub(crate) fn lent_ticket(market: &Market<'_>, command: &CartCommand) -> Option<LentTicket> {
    let CartCommand { item, terms } = command;
    let holder = terms.ticket_holder;
    if holder == item.reserve.user {
        return None;
    }
    let product = market.stock.get(market.stock.find(item.reserve.product)?);
    let is_usual = product.has_usual_orders() && !terms.asks_deal();
    let sale = if is_usual { product.sale() } else { product.selling_sale() };
    let has_ticket = |user| market.rooms.ticket_tier(sale, user).is_some();
    let is_usable = matches!(item.reserve.ticket, TicketVerdict::Valid(_)) && has_ticket(holder);
    // Such a ticket buys nothing, but it explains the refusal.
    let is_spent = || market.rooms.has_given_turn(sale, holder) && !has_ticket(item.reserve.user);
    (is_usable || is_spent()).then_some(LentTicket { sale, holder })
}

/// Adds the end of its turn to the outcome of a purchase that is held or released.
pub(super) fn add_turn_end(outcome: &mut CartOutcome, rooms: &RoomCheck<'_>, cart: &FoundCart<'_>) {
    let is_done =
        matches!(outcome.decision, Ok(_) | Err(Refusal::Already(EarlierOutcome::Held { .. })));
    if is_done {
        outcome.turn_ends_ms = rooms.turn_ends_ms(cart.row.key);
    }
}

/// A ticket can outlast the memory of its use.
fn may_be_used(orders: &Orders, ticket_id: u128) -> bool {
    orders.find_lasting(ticket_id, |_| true).is_some()
        || ReservationId(ticket_id).created_ms().is_none_or(|ms| ms < orders.horizon().timed_ms)
}

/// It has the ticket's time, so forgetting it casts no doubt on ids without a time. It never equals
/// the ticket's id.
fn receipt_id(ticket_id: u128, order: u128) -> u128 {
    /// The lower random bits of a UUID of version 7.
    const RANDOM_BITS: u128 = (1 << 62) - 1;
    ticket_id ^ (order & RANDOM_BITS).max(1)
}
