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
use super::stamps::stamped;
use super::tags::check_tag;
use super::tickets::{
    SingleUse, TICKET_RECORDS, add_turn_end, check_lines, judge_single_use, lent_ticket,
};
use crate::rules::admission::Market;
use crate::rules::holds::HoldTerms;
use crate::rules::orders::OrderRefusal;
use crate::state::catalogue::Stock;
use crate::state::records::{CartOrder, CartOrderId, CartRow, FoundCart, Orders};
use crate::views::demand::{CartDemand, DemandingCart, OldPortion};
use crate::views::purchase::Purchase;
use crate::vocabulary::command::NamedItem;
use crate::vocabulary::fault::mutant;
use crate::vocabulary::new_order::NewOrder;
use crate::vocabulary::outcome::{CartOutcome, Outcome, Refusal, ToAnswer, ensure};

impl Purchases<'_, '_> {
    /// Decides a hold, and answers each of its items. All holds of a batch reuse `demand`.
    pub(crate) fn hold(&mut self, request: &HoldRequest<'_>, demand: &mut CartDemand) {
        match self.decide_hold(request, demand) {
            Ok(outcome) => self.answer_hold(request, &outcome),
            Err(refusal) => {
                self.checkout().answer_refused_order(refusal, request.items.len(), demand);
            }
        }
    }

    fn decide_hold(
        &mut self,
        request: &HoldRequest<'_>,
        demand: &mut CartDemand,
    ) -> Result<CartOutcome, OrderRefusal> {
        let cart = self.current_cart(|orders| request.find_cart(orders))?;
        if request.attempt.is_some_and(|attempt| self.orders.has_given_up(attempt)) {
            return Err(Refusal::AttemptGivenUp.into());
        }
        let plan = plan_hold(request, &self.book(), &cart);
        let waiting = self.lists.find(cart.row.key);
        check_tag(&self.market(), request, &cart, waiting, &plan)?;
        if (waiting.is_some() || request.waits)
            && let Some(outcome) = self.apply_wait(request, &cart, waiting, &plan, demand)?
        {
            return Ok(outcome);
        }
        let mut outcome = match plan? {
            HoldStep::Unchanged(outcome) => outcome,
            HoldStep::Keep(order) => self.keep_hold(request, &cart, order)?,
            HoldStep::Release => self.release_hold(request, &cart)?,
            HoldStep::Take { id, version } => {
                self.take_units(request, &cart, id, version, demand)?
            }
        };
        if let Some(slot) = waiting {
            self.withdraw_after(slot, &mut outcome);
        }
        if self.rooms.has_rooms() {
            add_turn_end(&mut outcome, &self.room_check(), &cart);
        }
        Ok(outcome)
    }

    /// Makes the items this version of an order, in place of the one that is held.
    fn take_units(
        &mut self,
        request: &HoldRequest<'_>,
        cart: &FoundCart<'_>,
        id: &CartOrderId<'_>,
        version: u16,
        demand: &mut CartDemand,
    ) -> Result<CartOutcome, OrderRefusal> {
        let order = &request.new_order(id.id, version);
        let old = self.market().old_portions(order);
        describe_purchase(request, &self.market(), cart, demand);
        let (terms, ticket) = self.admit_hold(request, cart, order, &old, demand)?;
        let terms = terms.of_purchase(cart.row.key, id.number);

        let texts = request.texts_for(&id.text);
        let (head, held) = self.checkout().store_order(order, texts, demand, &terms, &old);
        self.checkout().report_taken(demand);
        let row = self.next_row(request, cart, id.number, true);
        if cart.has_row {
            self.orders.update_cart(cart, row);
        } else {
            self.orders.add_cart_row(head, row);
        }
        if id.number > 1 {
            self.orders.follow_in_cart(cart.last_head().filter(|_| old.is_empty()), head);
        }
        self.use_turns_and_ticket(id.id, ticket, demand);
        let outcome = CartOutcome::new(Ok(held), id.number, version, row.revision);
        Ok(outcome.with_hold(head, self.log.rules().short_references))
    }

    /// All checks of a hold that takes units. `demand` knows its cart, and gets its items.
    #[inline]
    pub(crate) fn admit_hold(
        &mut self,
        request: &HoldRequest<'_>,
        cart: &FoundCart<'_>,
        order: &NewOrder<'_>,
        old: &[OldPortion],
        demand: &mut CartDemand,
    ) -> Result<(HoldTerms, SingleUse), OrderRefusal> {
        self.limit_check().check_secret(request.keys)?;
        check_lines(request, self.rooms)?;
        let ticket = judge_single_use(request, self.orders, order);
        let items = request.wanted_items(ticket == SingleUse::Spent);
        self.checkout().admit_order(order, &items, old, demand)?;
        if let Some((_, refusal)) = demand.first_failure() {
            mutant!(RefusalEndsHold if !old.is_empty() => self.holds().cancel_hold(old[0].slot, 0));
            return Err(OrderRefusal::Items(refusal));
        }
        let has_single_use_ticket = items.clone().any(|(_, _, it)| self.book().is_single_use(it));
        let order = &NewOrder { has_single_use_ticket, ..*order };
        let terms = self.checkout().check_new_portions(order, old, demand)?;
        let ticket_records = if let SingleUse::First(_) = ticket { TICKET_RECORDS } else { 0 };
        let records = demand.records() + usize::from(!cart.has_row) + ticket_records;
        ensure(self.book().has_capacity_for(records), Refusal::Full)?;
        Ok((terms, ticket))
    }

    /// Call it when the order with this id has got its hold, and its cart the new row.
    #[inline]
    pub(crate) fn use_turns_and_ticket(
        &mut self,
        id: u128,
        ticket: SingleUse,
        demand: &CartDemand,
    ) {
        if let Some(cart) = demand.cart {
            if !cart.is_continued {
                self.rooms.end_turns_of(cart.key);
            }
            self.reception().begin_turns(cart.key, demand);
        }
        if let SingleUse::First(ticket_id) = ticket {
            self.use_up_ticket(ticket_id, id);
            self.journal().announce_ticket_use(ticket_id, id);
        }
    }

    /// In a drop, the answer to each held item names its round.
    fn answer_hold(&mut self, request: &HoldRequest<'_>, outcome: &CartOutcome) {
        let answer = outcome.to_answer(self.log.at());
        let head = outcome.hold.filter(|_| self.drops.were_used());
        for item in request.named_items() {
            let round = head.map(|head| round_of(item, head, self.orders, self.stock));
            if let Some(round @ [_, ..]) = round {
                self.entry.effects.on_answer_round(round);
            }
            self.entry.effects.on_answer(answer);
        }
    }

    /// Finds a cart. Ends its hold first, if this is due or revoked.
    #[inline]
    pub(crate) fn current_cart<'a>(
        &mut self,
        find: impl Fn(&Orders) -> Result<FoundCart<'a>, Refusal>,
    ) -> Result<FoundCart<'a>, Refusal> {
        loop {
            let cart = find(self.orders)?;
            let Some(id) = Purchase::of(&self.book(), &cart).ending_hold() else { return Ok(cart) };
            self.holds().find_current(id);
        }
    }

    pub(crate) fn keep_hold(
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

    pub(crate) fn release_hold(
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
    pub(crate) fn next_row(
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
pub(super) fn describe_purchase(
    request: &HoldRequest<'_>,
    market: &Market<'_>,
    cart: &FoundCart<'_>,
    demand: &mut CartDemand,
) {
    demand.forget_cart();
    demand.is_purchase = true;
    let asking = request.items.iter().filter(|it| it.terms.asks_deal());
    demand.deals.extend(asking.map(|it| it.item.reserve.product));
    if market.rooms.has_rooms() {
        demand.cart = Some(demanding_cart(request, market.orders, cart));
        demand.lent_tickets.extend(request.items.iter().filter_map(|it| lent_ticket(market, it)));
    }
}

pub(crate) fn demanding_cart(
    request: &HoldRequest<'_>,
    orders: &Orders,
    cart: &FoundCart<'_>,
) -> DemandingCart {
    let is_continued = cart.last.as_ref().is_some_and(|order| order.state != Confirmed);
    let changes_user = cart.last_head().is_some_and(|it| orders.get(it).user != request.user);
    DemandingCart { key: cart.row.key, is_continued, changes_user }
}

/// The label that the hold with this head has for an item. It is empty outside drops.
pub(super) fn round_of<'o>(
    (number, name, _): NamedItem<'_>,
    head: u32,
    orders: &'o Orders,
    stock: &Stock,
) -> &'o [u8] {
    if orders.portion(head).is_plain() {
        return orders.texts().get(head).round;
    }
    let own = orders.order(head).ordered_portions().find(|portion| {
        let product = stock.get(portion.row.product);
        product.id == number || (!name.is_empty() && product.name() == name)
    });
    own.map_or(&[], |portion| orders.texts().get(portion.slot).round)
}
