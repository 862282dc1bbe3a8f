//! The carts that came before purchases. They take the steps of a hold, with these differences:
//!
//! - Their orders have no references, and a confirm sells them.
//! - A request that names the time of its call can use a paid cart again.
//! - A request without a note keeps that of the hold, and has at most one ticket.

use sluice_protocol::ReservationState::Confirmed;
use sluice_protocol::text::TextFields;

use super::OlderCommands;
use crate::rules::orders::OrderRefusal;
use crate::rules::purchases::{
    HoldPlan, HoldRequest, HoldStep, check_tag, compare_stamp, demanding_cart, lent_ticket,
    plan_items,
};
use crate::state::records::{CartOrderId, FoundCart, OutcomeRecord};
use crate::views::book::OrderBook;
use crate::views::demand::CartDemand;
use crate::views::purchase::Purchase;
use crate::vocabulary::command::TicketVerdict;
use crate::vocabulary::outcome::{CartOutcome, Refusal};

impl OlderCommands<'_, '_> {
    /// Holds or confirms a cart, and answers each of its items.
    pub(crate) fn apply_cart(&mut self, request: &HoldRequest<'_>, demand: &mut CartDemand) {
        let count = request.items.len();
        match self.decide_cart(request, demand) {
            Ok(outcome) => self.checkout().answer_items(&outcome, count),
            Err(refusal) => self.checkout().answer_refused_order(refusal, count, demand),
        }
    }

    fn decide_cart(
        &mut self,
        request: &HoldRequest<'_>,
        demand: &mut CartDemand,
    ) -> Result<CartOutcome, OrderRefusal> {
        let cart = self.purchases().current_cart(|orders| request.find_cart(orders))?;
        if request.items[0].item.confirms {
            return Ok(self.confirm_cart(request, &cart)?);
        }
        if request.attempt.is_some_and(|attempt| self.orders.has_given_up(attempt)) {
            return Err(Refusal::AttemptGivenUp.into());
        }
        let plan = plan_cart(request, &self.book(), &cart);
        let waiting = self.lists.find(cart.row.key);
        check_tag(&self.market(), request, &cart, waiting, &plan)?;
        if let Some(outcome) =
            self.purchases().apply_wait(request, &cart, waiting, &plan, demand)?
        {
            return Ok(outcome);
        }
        let mut outcome = match plan? {
            HoldStep::Unchanged(outcome) => outcome,
            HoldStep::Keep(order) => self.purchases().keep_hold(request, &cart, order)?,
            HoldStep::Release => self.purchases().release_hold(request, &cart)?,
            HoldStep::Take { id, version } => {
                self.fill_cart(request, &cart, id, version, demand)?
            }
        };
        if let Some(slot) = waiting {
            self.purchases().withdraw_after(slot, &mut outcome);
        }
        Ok(outcome)
    }

    fn fill_cart(
        &mut self,
        request: &HoldRequest<'_>,
        cart: &FoundCart<'_>,
        id: &CartOrderId<'_>,
        version: u16,
        demand: &mut CartDemand,
    ) -> Result<CartOutcome, OrderRefusal> {
        let order = &request.new_order(id.id, version);
        let old = self.market().old_portions(order);
        demand.forget_cart();
        if self.rooms.has_rooms() {
            demand.cart = Some(demanding_cart(request, self.orders, cart));
            let mut items = request.items.iter();
            let signed = items.find(|it| matches!(it.item.reserve.ticket, TicketVerdict::Valid(_)));
            demand.lent_tickets.extend(signed.and_then(|it| lent_ticket(&self.market(), it)));
        }
        let (mut terms, ticket) =
            self.purchases().admit_hold(request, cart, order, &old, demand)?;
        let ended = cart.last_head().filter(|_| old.is_empty());
        // A payment for an earlier hold of this cart must still find its orders.
        if ended.is_some_and(|head| self.orders.mark(head).is_some()) {
            terms = terms.of_purchase(cart.row.key, id.number);
        }

        if let Some(sold) = cart.head_if(Confirmed) {
            self.orders.hide_effect(cart.row.key, self.orders.get(sold).time_ms);
        }
        let texts = request.texts_for(&id.text);
        let (head, held) = self.checkout().store_order(order, texts, demand, &terms, &old);
        self.checkout().report_taken(demand);
        let row = self.purchases().next_row(request, cart, id.number, true);
        self.orders.update_cart(cart, row);
        if id.number > 1 {
            self.orders.follow_in_cart(ended, head);
        }
        self.purchases().use_turns_and_ticket(id.id, ticket, demand);
        Ok(CartOutcome::new(Ok(held), id.number, version, row.revision).with_hold(head, false))
    }

    /// Confirms the last order of a cart, if it has the user and the items that were paid for.
    fn confirm_cart(
        &mut self,
        request: &HoldRequest<'_>,
        cart: &FoundCart<'_>,
    ) -> Result<CartOutcome, Refusal> {
        let Some(order) = &cart.last else { return Err(self.book().unknown_id(cart.row.key)) };
        let decision = if request.matches(&self.book(), order.head) {
            let texts = TextFields { keys: request.keys, ..TextFields::NONE };
            self.confirm(order.id.id, &texts)
        } else {
            Err(Refusal::OtherVersion { state: order.state, version: 0 })
        };
        match decision {
            Ok(_)
            | Err(Refusal::Already(_) | Refusal::OtherVersion { .. })
            | Err(Refusal::HoldExpired { .. }) => {
                Ok(Purchase::of(&self.book(), cart).outcome(decision))
            }
            Err(refusal) => Err(refusal),
        }
    }
}

fn plan_cart<'a>(
    request: &HoldRequest<'_>,
    book: &OrderBook<'_>,
    cart: &'a FoundCart<'a>,
) -> HoldPlan<'a> {
    let purchase = Purchase::of(book, cart);
    let unchanged = |refusal| Ok(HoldStep::Unchanged(purchase.outcome(Err(refusal))));
    if let Some(sold) = purchase.sale().filter(|sold| !may_buy_again(request, book, *sold)) {
        return unchanged(book.orders.sold_outcome(sold, request.matches(book, sold)));
    }
    let is_repeat = match compare_stamp(request, purchase) {
        Ok(is_repeat) => is_repeat,
        Err(outdated) => return unchanged(outdated),
    };
    if let Some(sold) = purchase.sale() {
        if is_repeat == Some(true) && !request.is_empty() {
            return unchanged(book.orders.already_sold(sold));
        }
        if cart.next.is_none() {
            // It is a success only if the units that are still sold are those of the request.
            let is_same =
                book.has_units_for(sold, &request.named_items(), OutcomeRecord::sold_units);
            return unchanged(book.orders.sold_outcome(sold, is_same));
        }
    }
    plan_items(request, book, cart, is_repeat.unwrap_or(cart.has_row), |head| {
        request.note.is_empty() || request.note == book.orders.texts().get(head).note
    })
}

/// Whether the time of a request may begin another order in a paid cart. It does not depend on the
/// stored stamps, because a restore loses them.
fn may_buy_again(request: &HoldRequest<'_>, book: &OrderBook<'_>, sold: u32) -> bool {
    let paid = book.orders.order(sold);
    if !request.stamp.is_time || paid.is_paid_purchase() {
        return false;
    }
    if paid.is_sold_after(request.stamp.value / 1000) {
        return false;
    }
    let would_empty_it = request.is_empty() && paid.returned_and_sold().1 > 0;
    !(would_empty_it && book.log.rules().keeps_paid_carts)
}
