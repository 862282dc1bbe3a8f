//! What the hold of a cart needs of tickets and turns.
//!
//! A single-use ticket names an id, but the orders of a cart have ids of their own. So the hold
//! that uses such a ticket leaves two tombstones. One has the ticket's id, and stops each other
//! cart and each reserve. The other is its *receipt*, which lets this order change.

use sluice_protocol::ReservationId;
use sluice_protocol::definition::TicketUse;
use sluice_protocol::ticket::TicketFault;

use super::Purchases;
use super::hold_request::HoldRequest;
use crate::rules::admission::Market;
use crate::rules::rooms::{RoomCheck, Rooms};
use crate::state::records::{FoundCart, Orders, OutcomeRecord};
use crate::views::demand::{BasketDemand, LentTicket};
use crate::vocabulary::command::{BasketCommand, CartCommand, TicketVerdict};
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

/// Makes a ticket invalid for these items if something else than their order has used it.
/// Returns whether they would be its first use.
pub(crate) fn judge_single_use(
    orders: &Orders,
    ticket_id: u128,
    basket: &mut [BasketCommand],
) -> bool {
    if !basket.iter().any(is_single_use) {
        return false;
    }
    if !may_be_used(orders, ticket_id) {
        return true;
    }
    let receipt = orders.find(receipt_id(ticket_id, basket[0].reserve.id));
    if basket[0].version == 1 || receipt.is_none() {
        for item in basket.iter_mut().filter(|item| is_single_use(item)) {
            item.reserve.ticket = TicketVerdict::Invalid(TicketFault::WrongReservation as u8);
        }
    }
    false
}

/// Gives a demand the tickets that rooms have given to other users, such as the visitor before the
/// login.
pub(super) fn add_lent_tickets(
    request: &HoldRequest<'_>,
    market: &Market<'_>,
    demand: &mut BasketDemand,
) {
    let is_signed = |item: &BasketCommand| matches!(item.reserve.ticket, TicketVerdict::Valid(_));
    let lent = |CartCommand { item, terms }: &CartCommand| {
        let holder = terms.ticket_holder;
        if holder == item.reserve.user {
            return None;
        }
        let product = market.stock.get(market.stock.find(item.reserve.product)?);
        let is_usual = product.has_usual_orders() && !terms.asks_deal();
        let sale = if is_usual { product.sale() } else { product.selling_sale() };
        let has_ticket = |user| market.rooms.ticket_tier(sale, user).is_some();
        let is_usable = is_signed(item) && has_ticket(holder);
        // Such a ticket buys nothing, but it explains the refusal.
        let is_spent =
            || market.rooms.has_given_turn(sale, holder) && !has_ticket(item.reserve.user);
        (is_usable || is_spent()).then_some(LentTicket { sale, holder })
    };
    // Only a purchase can have the tickets of several rooms.
    if request.is_purchase {
        demand.lent_tickets.extend(request.items.iter().filter_map(lent));
    } else {
        demand
            .lent_tickets
            .extend(request.items.iter().find(|it| is_signed(&it.item)).and_then(lent));
    }
}

/// Adds the end of its turn to the outcome of a purchase that is held or released.
pub(super) fn add_turn_end(
    outcome: &mut CartOutcome,
    request: &HoldRequest<'_>,
    rooms: &RoomCheck<'_>,
    cart: &FoundCart<'_>,
) {
    let is_done =
        matches!(outcome.decision, Ok(_) | Err(Refusal::Already(EarlierOutcome::Held { .. })));
    if is_done && request.is_purchase {
        outcome.turn_ends_ms = rooms.turn_ends_ms(cart.row.key);
    }
}

/// A ticket can outlast the memory of its use.
fn may_be_used(orders: &Orders, ticket_id: u128) -> bool {
    orders.find_lasting(ticket_id, |_| true).is_some()
        || ReservationId(ticket_id).created_ms().is_none_or(|ms| ms < orders.horizon().timed_ms)
}

fn is_single_use(item: &BasketCommand) -> bool {
    matches!(item.reserve.ticket, TicketVerdict::SingleUse(_))
}

/// It has the ticket's time, so forgetting it casts no doubt on ids without a time. It never equals
/// the ticket's id.
fn receipt_id(ticket_id: u128, order: u128) -> u128 {
    /// The lower random bits of a UUID of version 7.
    const RANDOM_BITS: u128 = (1 << 62) - 1;
    ticket_id ^ (order & RANDOM_BITS).max(1)
}
