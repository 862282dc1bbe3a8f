//! A hold: makes the hold of a cart equal to the items of a request.
//! `docs/reference/checkout.md` has the rules.
//!
//! Every check comes before the first change, and no refusal is stored. So a refused request leaves
//! the cart, its hold and its ticket as they were.

use sluice_protocol::ReservationState::{Confirmed, Held};
use sluice_protocol::payment::REASON_RELEASED;

use super::Purchases;
use super::hold_plan::{HoldStep, already_held, plan_hold};
use super::hold_request::HoldRequest;
use super::older_carts::stamped;
use super::tags::check_tag;
use super::tickets::{
    TICKET_RECORDS, add_lent_tickets, add_turn_end, check_lines, judge_single_use,
};
use crate::rules::admission::Market;
use crate::rules::orders::BasketFailure;
use crate::state::catalogue::Stock;
use crate::state::records::{CartOrder, CartOrderId, CartRow, FoundCart, Orders};
use crate::views::demand::{BasketDemand, DemandingCart};
use crate::views::purchase::Purchase;
use crate::vocabulary::command::{BasketCommand, NamedItem};
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{CartOutcome, Outcome, Refusal, ToAnswer, ensure};

/// The memory that all holds of a batch reuse.
pub(crate) struct HoldScratch {
    pub(crate) basket: Vec<BasketCommand>,
    pub(crate) demand: BasketDemand,
}

impl Purchases<'_, '_> {
    /// Decides a hold, and answers each of its items.
    pub(crate) fn hold(&mut self, request: &HoldRequest<'_>, scratch: &mut HoldScratch) {
        match self.decide_hold(request, scratch) {
            Ok(outcome) if request.is_purchase && self.drops.were_used() => {
                let answer = outcome.to_answer(self.log.at());
                for item in request.named_items() {
                    let round = outcome.hold.map(|it| round_of(item, it, self.orders, self.stock));
                    if let Some(round @ [_, ..]) = round {
                        self.entry.effects.on_answer_round(round);
                    }
                    self.entry.effects.on_answer(answer);
                }
            }
            result => {
                self.checkout().answer_basket(&request.items[0].item, result, &scratch.demand);
            }
        }
    }

    fn decide_hold(
        &mut self,
        request: &HoldRequest<'_>,
        scratch: &mut HoldScratch,
    ) -> Result<CartOutcome, BasketFailure> {
        let cart = self.current_cart(|orders| request.find_cart(orders))?;
        if request.confirms {
            return Ok(self.confirm_cart(request, &cart)?);
        }
        if request.attempt.is_some_and(|attempt| self.orders.has_given_up(attempt)) {
            return Err(Refusal::AttemptGivenUp.into());
        }
        let waiting = self.lists.find(cart.row.key);
        check_tag(&self.market(), &self.book(), request, &cart, waiting)?;
        if (waiting.is_some() || request.waits)
            && let Some(outcome) = self.apply_wait(request, &cart, waiting, &mut scratch.demand)?
        {
            return Ok(outcome);
        }
        let mut outcome = match plan_hold(request, &self.book(), &cart)? {
            HoldStep::Unchanged(outcome) => outcome,
            HoldStep::Keep(order) => self.keep_hold(request, &cart, order)?,
            HoldStep::Release => self.release_hold(request, &cart)?,
            HoldStep::Take { id, version } => {
                request.write_basket(id.id, version, &mut scratch.basket);
                self.take_units(request, &cart, id, scratch)?
            }
        };
        if let Some(slot) = waiting {
            self.withdraw_after(slot, &mut outcome);
        }
        if self.rooms.has_rooms() {
            add_turn_end(&mut outcome, request, &self.room_check(), &cart);
        }
        Ok(outcome)
    }

    /// Finds a cart. Ends its hold first, if this is due or revoked.
    #[inline]
    pub(super) fn current_cart<'a>(
        &mut self,
        find: impl Fn(&Orders) -> Result<FoundCart<'a>, Refusal>,
    ) -> Result<FoundCart<'a>, Refusal> {
        loop {
            let cart = find(self.orders)?;
            let Some(id) = Purchase::of(&self.book(), &cart).ending_hold() else { return Ok(cart) };
            self.holds().find_current(id);
        }
    }

    /// Holds the items of the basket in `scratch`, in place of those that the order has.
    fn take_units(
        &mut self,
        request: &HoldRequest<'_>,
        cart: &FoundCart<'_>,
        id: &CartOrderId<'_>,
        HoldScratch { basket, demand }: &mut HoldScratch,
    ) -> Result<CartOutcome, BasketFailure> {
        let old = self.market().old_portions(&basket[0]);
        let is_change = !old.is_empty();
        self.limit_check().check_secret(request.keys)?;
        check_lines(request, self.rooms)?;
        let new_ticket = request.ticket_id.filter(|it| judge_single_use(self.orders, *it, basket));
        describe_cart(request, &self.market(), cart, demand);
        self.checkout().admit_basket((basket, request.keys), &old, demand)?;
        if let Some((_, refusal)) = demand.first_failure() {
            mutant!(RefusedCartChanged if is_change => self.holds().cancel_hold(old[0].slot, 0));
            return Err(BasketFailure::Items(refusal));
        }
        let mut terms = self.checkout().check_new_portions(basket, &old, demand)?;
        let ended = cart.last_head().filter(|_| !is_change);
        if request.is_purchase || ended.is_some_and(|it| self.orders.mark(it).is_some()) {
            terms = terms.of_purchase(cart.row.key, id.number);
        }
        let records = demand.records() + usize::from(!cart.has_row);
        let ticket_records = new_ticket.map_or(0, |_| TICKET_RECORDS);
        ensure(self.book().has_capacity_for(records + ticket_records), Refusal::Full)?;

        if let Some(sold) = cart.head_if(Confirmed) {
            self.orders.hide_effect(cart.row.key, self.orders.get(sold).time_ms);
        }
        let texts = request.texts_for(&id.text);
        let mut checkout = self.checkout();
        let (head, reserved) = checkout.store_basket(&basket[0], texts, demand, &terms, &old);
        checkout.report_taken(demand, 0);
        let row = self.next_row(request, cart, id.number, true);
        if request.is_purchase && !cart.has_row {
            self.orders.add_cart_row(head, row);
        } else {
            self.orders.update_cart(cart, row);
        }
        if id.number > 1 {
            self.orders.follow_in_cart(ended, head);
        }
        if let Some(cart) = demand.cart {
            if !cart.is_continued {
                self.rooms.end_turns_of(cart.key);
            }
            self.reception().begin_turns(cart.key, demand);
        }
        if let Some(ticket_id) = new_ticket {
            self.use_up_ticket(ticket_id, id.id);
            self.journal().announce_ticket_use(ticket_id, id.id);
        }
        Ok(CartOutcome::new(Ok(reserved), id.number, basket[0].version, row.revision)
            .with_hold(head))
    }

    fn keep_hold(
        &mut self,
        request: &HoldRequest<'_>,
        cart: &FoundCart<'_>,
        order: &CartOrder<'_>,
    ) -> Result<CartOutcome, Refusal> {
        ensure(cart.has_row || self.book().has_capacity(), Refusal::Full)?;
        let row = self.next_row(request, cart, order.id.number, !cart.has_row);
        self.orders.update_cart(cart, row);
        let held = already_held(Purchase::of(&self.book(), cart), order.head);
        Ok(CartOutcome { revision: row.revision, ..held })
    }

    fn release_hold(
        &mut self,
        request: &HoldRequest<'_>,
        cart: &FoundCart<'_>,
    ) -> Result<CartOutcome, Refusal> {
        let last = cart.last.as_ref();
        // An order that an older format has folded lacks its name, so it could not free the row.
        let owner = last.filter(|order| !self.orders.order_name(order.head).is_empty());
        let has_space = if owner.is_some() {
            self.book().has_capacity()
        } else {
            self.book().has_tombstone_capacity()
        };
        // A full ledger takes the risk of a late copy, because no cart could be released otherwise.
        let is_stored =
            cart.has_row || request.stamp.value != 0 || (request.tag.is_some() && has_space);
        ensure(!is_stored || cart.has_row || has_space, Refusal::Full)?;
        let mut outcome = Outcome::CartWasEmpty;
        match last {
            Some(order) if order.state == Held => {
                let reason = self.orders.mark(order.head).map_or(0, |_| REASON_RELEASED);
                outcome =
                    Outcome::Cancelled { sequence: self.holds().cancel_hold(order.head, reason) };
            }
            Some(order) => self.orders.supersede(order.head),
            None => {}
        }
        let next = match (&cart.next, last) {
            (Some(next), _) => next.number,
            (None, order) => order.expect("an order keeps the cart").id.number + 1,
        };
        let emptied = CartOutcome::new(Ok(outcome), next, 0, 0);
        if !is_stored {
            return Ok(emptied);
        }
        let number = last.map_or(next, |order| order.id.number);
        let row = self.next_row(request, cart, number, !cart.row.is_emptied);
        let row = CartRow { is_emptied: true, is_alone: owner.is_none(), ..row };
        self.orders.update_cart(cart, row);
        Ok(CartOutcome { revision: row.revision, ..emptied })
    }

    /// The row of a cart that has accepted a request. Its revision counts the changes.
    fn next_row(
        &self,
        request: &HoldRequest<'_>,
        cart: &FoundCart<'_>,
        number: u16,
        has_changed: bool,
    ) -> CartRow {
        let keeps_tag = request.tag.is_some() && cart.row.changed_ms == self.log.at_ms();
        let revision = cart.row.revision.saturating_add((has_changed || keeps_tag).into());
        let row = CartRow { revision, ..cart.row.for_order(number, self.log.at_ms()) };
        if request.stamp.value == 0 { row } else { stamped(row, request.stamp) }
    }
}

/// Tells a demand which items ask for the deal, and what the rooms must know about its cart.
#[inline]
pub(super) fn describe_cart(
    request: &HoldRequest<'_>,
    market: &Market<'_>,
    cart: &FoundCart<'_>,
    demand: &mut BasketDemand,
) {
    demand.forget_cart();
    demand.is_purchase = request.is_purchase;
    let asking = request.items.iter().filter(|it| it.terms.asks_deal());
    demand.deals.extend(asking.map(|it| it.item.reserve.product));
    if market.rooms.has_rooms() {
        let is_continued = cart.last.as_ref().is_some_and(|order| order.state != Confirmed);
        let user = request.items[0].item.reserve.user;
        let changes_user = cart.last_head().is_some_and(|it| market.orders.get(it).user != user);
        demand.cart = Some(DemandingCart { key: cart.row.key, is_continued, changes_user });
        add_lent_tickets(request, market, demand);
    }
}

/// The label that the hold with this head has for an item. It is empty outside drops.
pub(super) fn round_of<'o>(
    (number, name, _): NamedItem<'_>,
    head: u32,
    orders: &'o Orders,
    stock: &Stock,
) -> &'o [u8] {
    let own = orders.order(head).ordered_portions().find(|portion| {
        let product = stock.get(portion.row.product);
        product.id == number || (!name.is_empty() && product.name() == name)
    });
    own.map_or(&[], |portion| orders.texts().get(portion.slot).round)
}
