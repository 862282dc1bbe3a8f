//! The requests for a cart that waits or wants to, and the hold that it gets at its turn.
//!
//! Deliberately not here: who may enter a list, and whose turn it is (`lists`).

use sluice_protocol::ReservationState::{Confirmed, Held};
use sluice_protocol::text::TextFields;
use sluice_protocol::waiting::ListStep;
use sluice_protocol::{InvalidCause, Texts};

use super::plan::{CartRequest, CartStep};
use super::search::{CartOrderId, FoundCart};
use crate::demand::BasketDemand;
use crate::lists::{UNRANKED, WaitingCart};
use crate::orders::item_without_ticket;
use crate::outcome::{CartOutcome, Outcome, Refusal, ensure};
use crate::records::cart_row::CartRow;
use crate::{Checkout, Market, OrderBook};

/// What a request does in the lists.
pub(super) enum WaitPlan {
    /// It is an ordinary request. If it succeeds, the cart no longer waits.
    Usual,
    Unchanged(CartOutcome),
    /// The cart in this slot is right. Only the stamp is new.
    Keep(u32),
    /// The demand has the keys of the cart.
    Enter(WaitingCart),
}

impl Market<'_> {
    /// `stored` is the slot that the cart has in the lists.
    pub(super) fn plan_wait(
        &self,
        book: OrderBook<'_>,
        request: CartRequest<'_>,
        cart: &FoundCart<'_>,
        stored: Option<u32>,
        demand: &mut BasketDemand,
    ) -> Result<WaitPlan, Refusal> {
        let terms = request.terms();
        let earlier = stored.filter(|slot| self.still_waits(*slot, cart));
        let before = earlier.map(|slot| self.lists.get(slot));
        if let Some(before) = before.filter(|before| self.is_newer(before, request)) {
            let CartRow { number, revision, sent_us, .. } = before.stamp_row(cart.row);
            let outdated = Err(Refusal::CartOutdated { sent_us });
            return Ok(WaitPlan::Unchanged(CartOutcome::new(outdated, number, 0, revision)));
        }
        if !terms.waits()
            || !matches!(book.plan_cart(request, cart, true)?, CartStep::Hold { version: 1, .. })
        {
            return Ok(WaitPlan::Usual);
        }
        let wanted = request.first().reserve;
        let other_user = Refusal::invalid(InvalidCause::WaitingUser, 0);
        ensure(before.is_none_or(|before| before.user == wanted.user), other_user)?;
        if let Some(slot) = earlier.filter(|slot| self.waits_with_all_of(*slot, request)) {
            let own = self.lists.get(slot);
            let is_known = own.stamp == terms.stamp && own.is_stamp_time == terms.is_time();
            return Ok(match is_known || terms.stamp == 0 {
                true => WaitPlan::Unchanged(self.waiting_outcome(slot, cart)),
                false => WaitPlan::Keep(slot),
            });
        }
        let kept = before.filter(|_| terms.stamp == 0);
        let new = WaitingCart {
            key: cart.row.key,
            list: 0,
            user: wanted.user,
            sequence: 0,
            position: UNRANKED,
            stamp: kept.map_or(terms.stamp, |it| it.stamp),
            product: self.stock.find(wanted.product).ok_or(Refusal::UnknownProduct)?,
            quantity: wanted.quantity.try_into().expect("the fields were checked"),
            key_lots: 0,
            is_stamp_time: kept.map_or(terms.is_time(), |it| it.is_stamp_time),
        };
        let TextFields { keys, note, .. } = request.own_texts();
        let new = self.check_entry(new, keys, earlier, demand)?;
        let grows = earlier.is_none_or(|slot| note.len() > self.lists.texts_of(slot).note.len());
        ensure(!(grows && terms.lacks_list_memory()), Refusal::ListFull)?;
        Ok(WaitPlan::Enter(new))
    }

    /// Whether the cart with this slot in the lists can still get an offer. A request with an id
    /// or a catch-up can have given it an order since it has entered.
    pub(crate) fn still_waits(&self, slot: u32, cart: &FoundCart<'_>) -> bool {
        let own = self.lists.get(slot);
        let has_order = cart.last.as_ref().is_some_and(|order| {
            matches!(order.state, Held | Confirmed)
                || self.orders.get(order.head).sequence > own.sequence
        });
        !has_order && !self.lists.has_list_ended(own)
    }

    fn is_newer(&self, cart: &WaitingCart, request: CartRequest<'_>) -> bool {
        let terms = request.terms();
        let is_repeat = terms.stamp == cart.stamp && self.has_items_of(cart, request);
        terms.is_time() == cart.is_stamp_time
            && (1..=cart.stamp).contains(&terms.stamp)
            && !is_repeat
    }

    fn has_items_of(&self, cart: &WaitingCart, request: CartRequest<'_>) -> bool {
        let wanted = request.first().reserve;
        request.items.len() == 1
            && wanted.product == self.stock.get(cart.product).id
            && wanted.quantity == u32::from(cart.quantity)
    }

    fn waits_with_all_of(&self, slot: u32, request: CartRequest<'_>) -> bool {
        let given = request.own_texts();
        let stored = self.lists.texts_of(slot);
        self.has_items_of(self.lists.get(slot), request)
            && given.note == stored.note
            && given.keys.iter().all(|key| stored.keys.contains(key))
    }

    fn waiting_outcome(&self, slot: u32, cart: &FoundCart<'_>) -> CartOutcome {
        let own = self.lists.get(slot);
        let waiting =
            Outcome::CartWaits { sequence: own.sequence, ahead: self.lists.ahead_of(own) };
        let next = cart.next.as_ref().expect("no order keeps the cart").number;
        CartOutcome::new(Ok(waiting), next, 0, own.stamp_row(cart.row).revision)
    }
}

impl Checkout<'_, '_> {
    /// `None` if the request is an ordinary one.
    #[inline(never)]
    pub(super) fn apply_wait(
        &mut self,
        request: CartRequest<'_>,
        cart: &FoundCart<'_>,
        stored: Option<u32>,
        demand: &mut BasketDemand,
    ) -> Result<Option<CartOutcome>, Refusal> {
        let plan = loop {
            match self.market().plan_wait(self.book(), request, cart, stored, demand) {
                Err(refusal) if refusal.is_limit() && self.order_check().has_due_holds() => {
                    self.holds().expire_due_for_command()?;
                }
                plan => break plan?,
            }
        };
        let slot = match plan {
            WaitPlan::Usual => return Ok(None),
            WaitPlan::Unchanged(outcome) => return Ok(Some(outcome)),
            WaitPlan::Keep(slot) => {
                self.lists.set_stamp(slot, request.terms().stamp, request.terms().is_time());
                slot
            }
            WaitPlan::Enter(new) => {
                let mut earlier = stored;
                if let Some(slot) = earlier.take_if(|it| !self.market().still_waits(*it, cart)) {
                    self.end_wait(slot, ListStep::Withdrawn);
                }
                let TextFields { id, user, note, .. } = request.own_texts();
                let texts = TextFields { id, user, note, keys: &demand.keys, ..TextFields::NONE };
                self.begin_wait(new, texts, earlier)
            }
        };
        Ok(Some(self.market().waiting_outcome(slot, cart)))
    }

    /// Ends the wait of the cart in this slot, if an ordinary request has held or released it.
    #[inline(never)]
    pub(super) fn withdraw_after(&mut self, slot: u32, outcome: &mut CartOutcome) {
        if let Ok(done) = &mut outcome.decision {
            let sequence = self.end_wait(slot, ListStep::Withdrawn);
            if let Outcome::CartWasEmpty = done {
                *done = Outcome::Cancelled { sequence };
            }
        }
    }

    /// Call it when a late payment gives the cart with this key an order.
    pub(crate) fn withdraw_if_waiting(&mut self, key: u128) {
        if let Some(slot) = self.lists.find(key) {
            self.end_wait(slot, ListStep::Withdrawn);
        }
    }

    /// Makes the offer for the cart in this slot, or else removes the cart. The demand has its
    /// units, which are free. After an error, it is still the turn of this cart.
    pub(crate) fn give_turn(
        &mut self,
        slot: u32,
        demand: &mut BasketDemand,
    ) -> Result<(), Refusal> {
        demand.products.iter().try_for_each(|it| self.market().check_lag(it.product))?;
        let cart = self.orders.named_cart(self.lists.get(slot).key, self.lists.texts_of(slot).id);
        let Ok(cart) = cart.map(|cart| cart.found) else {
            self.end_wait(slot, ListStep::Withdrawn);
            return Ok(());
        };
        match self.check_turn(slot, &cart, demand) {
            Ok(id) => self.make_offer(slot, &cart, id, demand),
            // A hold that is due can have caused this.
            Err(ListStep::LimitReached) if self.order_check().has_due_holds() => {
                Err(Refusal::EntryExhausted)
            }
            Err(step) => {
                self.end_wait(slot, step);
                Ok(())
            }
        }
    }

    /// Returns the id for the hold.
    fn check_turn<'a>(
        &self,
        slot: u32,
        cart: &'a FoundCart<'a>,
        demand: &mut BasketDemand,
    ) -> Result<&'a CartOrderId<'a>, ListStep> {
        let user = self.lists.get(slot).user;
        let id = cart.next.as_ref().filter(|_| self.market().still_waits(slot, cart));
        let id = id.ok_or(ListStep::Withdrawn)?;
        let has_ids = self.book().check_portion_ids(id.id, 1, demand.portions().len());
        has_ids.or(Err(ListStep::Withdrawn))?;
        match self.market().assess_waiting(user, self.lists.texts_of(slot).keys, &[], demand) {
            Err(Refusal::Banned { .. }) => return Err(ListStep::Banned),
            result => result.or(Err(ListStep::LimitReached))?,
        }
        let can_count = demand.products.iter().all(|it| self.limits.can_count(user, demand, it));
        ensure(can_count, ListStep::LimitReached)?;
        Ok(id)
    }

    fn make_offer(
        &mut self,
        slot: u32,
        cart: &FoundCart<'_>,
        id: &CartOrderId<'_>,
        demand: &BasketDemand,
    ) -> Result<(), Refusal> {
        let records = demand.records() + usize::from(!cart.has_row);
        ensure(self.book().has_capacity_for(records), Refusal::Full)?;
        let own = *self.lists.get(slot);
        let now_ms = self.log.at_ms();
        let answer_ms = self.market().answer_ms(self.lists.round_of(&own), own.product);
        let first = item_without_ticket(id.id, 0, own.user, 0);
        let terms = self.order_check().new_hold_terms(&first, demand)?;
        let terms = terms.lasting(now_ms, answer_ms.expect("the cart fits"));
        let terms = terms.of_purchase(own.key, id.number);
        let stored = Texts::from(self.lists.texts_of(slot));
        let texts = TextFields { id: &id.text, ..stored.fields() };
        let head = self.holds().insert_portions(&first, texts, demand, &terms, None);
        self.report_taken(demand, 0);
        let row = CartRow {
            number: id.number,
            revision: cart.row.revision.saturating_add(1),
            changed_ms: now_ms,
            is_emptied: false,
            is_alone: false,
            ..cart.row
        };
        self.orders.update_cart(cart, own.stamp_row(row));
        self.orders.follow_in_cart(cart.last.as_ref().map(|order| order.head), head);
        self.orders.change_mark(head, |state| state.is_offer = true);
        self.end_with_offer(slot, head);
        Ok(())
    }
}

impl WaitingCart {
    fn stamp_row(&self, row: CartRow) -> CartRow {
        match self.stamp {
            0 => row,
            sent_us if self.is_stamp_time => CartRow { sent_us, ..row },
            revision => CartRow { revision, ..row },
        }
    }
}
