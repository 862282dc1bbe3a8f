//! Executes the commands for carts. Every check comes before the first change, and no refusal is
//! stored. So a refused request leaves the cart, its hold and its ticket as they were.

use std::mem::take;

use sluice_protocol::ReservationState::{Confirmed, Held};
use sluice_protocol::payment::REASON_RELEASED;
use sluice_protocol::text::TextFields;

use super::plan::{CartRequest, CartStep};
use super::search::{CartOrderId, FoundCart};
use super::single_use::TICKET_RECORDS;
use crate::Checkout;
use crate::command::{BasketCommand, CartCommand};
use crate::demand::BasketDemand;
use crate::fault::mutant;
use crate::orders::basket::BasketFailure;
use crate::orders::texts_of;
use crate::outcome::{CartOutcome, Outcome, Refusal, ensure};
use crate::records::cart_row::CartRow;

/// The memory that all carts of a batch reuse.
struct CartScratch {
    basket: Vec<BasketCommand>,
    demand: BasketDemand,
}

impl Checkout<'_, '_> {
    pub(crate) fn apply_carts(&mut self, items: &[CartCommand]) -> u32 {
        let mut scratch = CartScratch { basket: Vec::new(), demand: take(&mut self.entry.demand) };
        let prefetch = |checkout: &Self, next: &[CartCommand]| {
            checkout.limit_check().prefetch_baskets(next, |it| &it.item);
            if checkout.lists.has_waiting_carts() {
                checkout.market().prefetch_lists(next);
            }
        };
        self.for_each_run(items, CartCommand::shared, prefetch, |checkout, items, texts| {
            let TextFields { keys, trace, .. } = texts_of(texts, 0);
            checkout.entry.texts = TextFields { keys, trace, ..TextFields::NONE };
            let request = CartRequest { items, texts };
            match checkout.apply_cart(request, &mut scratch) {
                Ok(outcome) if request.terms().is_purchase() && checkout.drops.were_used() => {
                    checkout.answer_with_rounds(request, &outcome);
                }
                result => checkout.answer_basket(&items[0].item, result, &scratch.demand),
            }
        });
        scratch.demand.forget_cart();
        self.entry.demand = scratch.demand;
        items.len() as u32
    }

    fn answer_with_rounds(&mut self, request: CartRequest<'_>, outcome: &CartOutcome) {
        for nth in 0..request.items.len() {
            let round =
                outcome.hold.map(|head| request.round_of(nth, head, self.orders, self.stock));
            if let Some(round @ [_, ..]) = round {
                self.entry.effects.on_answer_round(round);
            }
            self.answer_items(outcome, 1);
        }
    }

    fn apply_cart(
        &mut self,
        request: CartRequest<'_>,
        scratch: &mut CartScratch,
    ) -> Result<CartOutcome, BasketFailure> {
        self.journal().check_event_limit()?;
        let place = CartCommand::checked_place(request.items, |nth| texts_of(request.texts, nth))?;
        let named_id = request.first().reserve.id;
        let mut cart = self.orders.find_cart(named_id, request.own_texts().id, place)?;
        while let Some(order) =
            cart.last.as_ref().filter(|it| self.order_check().is_ending(it.head))
        {
            self.holds().find_current(order.id.id);
            cart = self.orders.find_cart(named_id, request.own_texts().id, place)?;
        }
        if request.first().confirms {
            return Ok(self.confirm_cart(request, &cart)?);
        }
        let waiting = self.lists.find(cart.row.key);
        if (waiting.is_some() || request.terms().waits())
            && let Some(outcome) = self.apply_wait(request, &cart, waiting, &mut scratch.demand)?
        {
            return Ok(outcome);
        }
        let has_terms = self.market().has_wanted_terms(request, &cart);
        let mut outcome = match self.book().plan_cart(request, &cart, has_terms)? {
            CartStep::Unchanged(outcome) => Ok(outcome),
            CartStep::Keep(order) => {
                ensure(cart.has_row || self.book().has_capacity(), Refusal::Full)?;
                let row = self.stamped(request, &cart, order.id.number, !cart.has_row);
                self.orders.update_cart(&cart, row);
                let decision = Err(self.book().already_held(order.head));
                let version = self.orders.order(order.head).version();
                Ok(CartOutcome::new(decision, row.number, version, row.revision)
                    .with_hold(order.head))
            }
            CartStep::Empty => Ok(self.empty_cart(request, &cart)?),
            CartStep::Hold { id, version } => {
                request.write_basket(id.id, version, &mut scratch.basket);
                self.hold_cart(request, &cart, id, scratch)
            }
        }?;
        if let Some(slot) = waiting {
            self.withdraw_after(slot, &mut outcome);
        }
        Ok(self.market().with_turn_end(outcome, request, cart.row.key))
    }

    fn hold_cart(
        &mut self,
        request: CartRequest<'_>,
        cart: &FoundCart<'_>,
        id: &CartOrderId<'_>,
        CartScratch { basket, demand }: &mut CartScratch,
    ) -> Result<CartOutcome, BasketFailure> {
        let texts = TextFields { id: &id.text, ..request.own_texts() };
        let old = self.market().old_portions(&basket[0]);
        self.limit_check().check_secret(texts.keys)?;
        let ticket_id = request.terms().ticket_id;
        let uses_ticket = self.orders.judge_single_use(ticket_id, basket);
        self.market().describe_cart(request, cart, demand);
        self.admit_basket((basket, texts.keys), &old, demand)?;
        if let Some((_, refusal)) = demand.first_failure() {
            mutant!(RefusedCartChanged if !old.is_empty() => _ = self.holds().cancel(id.id, 0));
            return Err(BasketFailure::Items(refusal));
        }
        let mut terms = self.check_new_portions(basket, &old, demand)?;
        let ended = cart.last.as_ref().map(|order| order.head).filter(|_| old.is_empty());
        if request.terms().is_purchase() || ended.is_some_and(|it| self.orders.mark(it).is_some()) {
            terms = terms.of_purchase(cart.row.key, id.number);
        }
        let records = demand.records() + usize::from(!cart.has_row);
        let ticket_records = if uses_ticket { TICKET_RECORDS } else { 0 };
        ensure(self.book().has_capacity_for(records + ticket_records), Refusal::Full)?;
        if let Some(order) = cart.last.as_ref().filter(|order| order.state == Confirmed) {
            self.orders.hide_effect(cart.row.key, self.orders.get(order.head).time_ms);
        }
        let (head, reserved) = self.store_basket(&basket[0], texts, demand, &terms, &old);
        self.report_taken(demand, 0);
        let row = self.stamped(request, cart, id.number, true);
        if request.terms().is_purchase() && !cart.has_row {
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
        if uses_ticket {
            self.holds().use_up_ticket(ticket_id, id.id);
            self.journal().announce_ticket_use(ticket_id, id.id);
        }
        let decision = Ok(reserved);
        let version = basket[0].version;
        Ok(CartOutcome::new(decision, id.number, version, row.revision).with_hold(head))
    }

    fn empty_cart(
        &mut self,
        request: CartRequest<'_>,
        cart: &FoundCart<'_>,
    ) -> Result<CartOutcome, Refusal> {
        let last = cart.last.as_ref();
        // An order that an older format has folded lacks its name, so it could not free the row.
        let owner = last.filter(|order| !self.orders.order_name(order.head).is_empty());
        let is_stored = cart.has_row || request.terms().stamp != 0;
        let has_space = if owner.is_some() {
            self.book().has_capacity()
        } else {
            self.book().has_tombstone_capacity()
        };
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
        let row = self.stamped(request, cart, number, !cart.row.is_emptied);
        let row = CartRow { is_emptied: true, is_alone: owner.is_none(), ..row };
        self.orders.update_cart(cart, row);
        Ok(CartOutcome { revision: row.revision, ..emptied })
    }

    /// Confirms the last order of a cart, if it has the user and the items that were paid for.
    fn confirm_cart(
        &mut self,
        request: CartRequest<'_>,
        cart: &FoundCart<'_>,
    ) -> Result<CartOutcome, Refusal> {
        let Some(order) = &cart.last else { return Err(self.book().unknown_id(cart.row.key)) };
        let decision = if self.book().is_order_of(order, request) {
            self.confirm(order.id.id)
        } else {
            Err(Refusal::OtherVersion { state: order.state, version: 0 })
        };
        match decision {
            Ok(_)
            | Err(Refusal::Already(_) | Refusal::OtherVersion { .. })
            | Err(Refusal::HoldExpired { .. }) => {
                Ok(self.book().outcome_about(cart, order, decision))
            }
            Err(refusal) => Err(refusal),
        }
    }

    /// The row of a cart that has accepted a request. Without a revision in the request, the ledger
    /// counts the changes itself.
    fn stamped(
        &self,
        request: CartRequest<'_>,
        cart: &FoundCart<'_>,
        number: u16,
        has_changed: bool,
    ) -> CartRow {
        let terms = request.terms();
        let counted = cart.row.revision.saturating_add(has_changed.into());
        CartRow {
            key: cart.row.key,
            number,
            revision: if terms.is_time() || terms.stamp == 0 { counted } else { terms.stamp },
            sent_us: cart.row.sent_us.max(if terms.is_time() { terms.stamp } else { 0 }),
            changed_ms: self.log.at_ms(),
            is_emptied: false,
            is_alone: false,
        }
    }
}
