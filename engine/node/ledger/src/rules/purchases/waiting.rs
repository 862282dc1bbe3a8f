//! The requests for a cart that waits or wants to, and the hold that it gets at its turn.

use sluice_protocol::text::TextFields;
use sluice_protocol::waiting::ListStep;
use sluice_protocol::{InvalidCause, Texts};

use super::Purchases;
use super::hold_plan::{HoldPlan, HoldStep};
use super::hold_request::HoldRequest;
use super::stamps::{outdated_in_list, row_while_waiting};
use crate::rules::admission::Market;
use crate::state::lists::{UNRANKED, WaitingCart};
use crate::state::records::{CartOrderId, CartRow, FoundCart};
use crate::views::demand::CartDemand;
use crate::vocabulary::new_order::NewOrder;
use crate::vocabulary::outcome::{CartOutcome, Outcome, Refusal, ensure};

/// What a request does in the lists.
pub(crate) enum WaitPlan {
    /// It is an ordinary request. If it succeeds, the cart no longer waits.
    Usual,
    Unchanged(CartOutcome),
    /// The cart in this slot is right. Only the stamp is new.
    Keep(u32),
    /// The demand has the keys of the cart.
    Enter(WaitingCart),
}

impl Purchases<'_, '_> {
    /// `None` if the request is an ordinary one.
    #[inline(never)]
    pub(crate) fn apply_wait(
        &mut self,
        request: &HoldRequest<'_>,
        cart: &FoundCart<'_>,
        stored: Option<u32>,
        hold: &HoldPlan<'_>,
        demand: &mut CartDemand,
    ) -> Result<Option<CartOutcome>, Refusal> {
        let plan = loop {
            match plan_wait(&self.market(), request, cart, stored, hold, demand) {
                Err(refusal) if refusal.is_limit() && self.book().has_due_holds() => {
                    self.holds().expire_due_for_command()?;
                }
                plan => break plan?,
            }
        };
        let slot = match plan {
            WaitPlan::Usual => return Ok(None),
            WaitPlan::Unchanged(outcome) => return Ok(Some(outcome)),
            WaitPlan::Keep(slot) if request.tag.is_some() => {
                let WaitingCart { stamp, is_stamp_time, .. } = *self.lists.get(slot);
                self.lists.set_stamp(slot, stamp.saturating_add(1), is_stamp_time);
                slot
            }
            WaitPlan::Keep(slot) => {
                self.lists.set_stamp(slot, request.stamp.value, request.stamp.is_time);
                slot
            }
            WaitPlan::Enter(new) => {
                let mut earlier = stored;
                if let Some(slot) = earlier.take_if(|it| !self.market().still_waits(*it, cart)) {
                    self.end_wait(slot, ListStep::Withdrawn);
                }
                let HoldRequest { id_text: id, user_name: user, note, .. } = *request;
                let texts = TextFields { id, user, note, keys: &demand.keys, ..TextFields::NONE };
                self.begin_wait(new, texts, earlier)
            }
        };
        Ok(Some(waiting_outcome(&self.market(), slot, cart)))
    }

    /// Ends the wait of the cart in this slot, if an ordinary request has held or released it.
    #[inline(never)]
    pub(crate) fn withdraw_after(&mut self, slot: u32, outcome: &mut CartOutcome) {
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
    pub(crate) fn give_turn(&mut self, slot: u32, demand: &mut CartDemand) -> Result<(), Refusal> {
        demand.products.iter().try_for_each(|it| self.market().check_lag(it.product))?;
        let cart = self.orders.named_cart(self.lists.get(slot).key, self.lists.texts_of(slot).id);
        let Ok(cart) = cart else {
            self.end_wait(slot, ListStep::Withdrawn);
            return Ok(());
        };
        match self.check_turn(slot, &cart, demand) {
            Ok(id) => self.make_offer(slot, &cart, id, demand),
            // A hold that is due can have caused this.
            Err(ListStep::LimitReached) if self.book().has_due_holds() => {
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
        demand: &mut CartDemand,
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
        let can_count =
            demand.products.iter().all(|it| self.limit_check().can_count(user, demand, it));
        ensure(can_count, ListStep::LimitReached)?;
        Ok(id)
    }

    fn make_offer(
        &mut self,
        slot: u32,
        cart: &FoundCart<'_>,
        id: &CartOrderId<'_>,
        demand: &CartDemand,
    ) -> Result<(), Refusal> {
        let records = demand.records() + usize::from(!cart.has_row);
        ensure(self.book().has_capacity_for(records), Refusal::Full)?;
        let own = *self.lists.get(slot);
        let now_ms = self.log.at_ms();
        let answer_ms = self.market().answer_ms(self.lists.round_of(&own), own.product);
        let order = &NewOrder::new(id.id, 1, own.user);
        let terms = self.checkout().new_hold_terms(None, demand)?;
        let terms = terms.lasting(now_ms, answer_ms.expect("the cart fits"));
        let terms = terms.of_purchase(own.key, id.number);
        let stored = Texts::from(self.lists.texts_of(slot));
        let texts = TextFields { id: &id.text, ..stored.fields() };
        let head = self.holds().insert_portions(order, texts, demand, &terms, None);
        self.checkout().report_taken(demand);
        let revision = cart.row.revision.saturating_add(1);
        let row = CartRow { revision, ..cart.row.for_order(id.number, now_ms) };
        self.orders.update_cart(cart, row_while_waiting(row, &own));
        self.orders.follow_in_cart(cart.last_head(), head);
        let awaits_answer = self.log.rules().offers_wait;
        self.orders.change_mark(head, |state| {
            state.is_offer = true;
            state.awaits_answer = awaits_answer;
        });
        self.list_among_own_deadlines(head);
        self.end_with_offer(slot, head);
        Ok(())
    }
}

/// `stored` is the slot that the cart has in the lists.
pub(crate) fn plan_wait(
    market: &Market<'_>,
    request: &HoldRequest<'_>,
    cart: &FoundCart<'_>,
    stored: Option<u32>,
    hold: &HoldPlan<'_>,
    demand: &mut CartDemand,
) -> Result<WaitPlan, Refusal> {
    let stamp = request.stamp;
    let earlier = stored.filter(|slot| market.still_waits(*slot, cart));
    let before = earlier.map(|slot| market.lists.get(slot));
    if let Some(before) = before
        && let Some(outdated) =
            outdated_in_list(request, before, has_items_of(market, before, request), cart.row)
    {
        return Ok(WaitPlan::Unchanged(outdated));
    }
    if !request.waits || cart.next.is_none() || !matches!((*hold)?, HoldStep::Take { .. }) {
        return Ok(WaitPlan::Usual);
    }
    let wanted = request.items[0].item.reserve;
    let other_user = Refusal::invalid(InvalidCause::WaitingUser, 0);
    ensure(before.is_none_or(|before| before.user == wanted.user), other_user)?;
    if let Some(slot) = earlier.filter(|slot| waits_with_all_of(market, *slot, request)) {
        let own = market.lists.get(slot);
        let is_known = own.stamp == stamp.value && own.is_stamp_time == stamp.is_time;
        return Ok(match (is_known || stamp.value == 0) && request.tag.is_none() {
            true => WaitPlan::Unchanged(waiting_outcome(market, slot, cart)),
            false => WaitPlan::Keep(slot),
        });
    }
    let kept = before.filter(|_| stamp.value == 0);
    let new = WaitingCart {
        key: cart.row.key,
        list: 0,
        user: wanted.user,
        sequence: 0,
        position: UNRANKED,
        stamp: kept.map_or(stamp.value, |it| it.stamp),
        product: market.stock.find(wanted.product).ok_or(Refusal::UnknownProduct)?,
        quantity: wanted.quantity.try_into().expect("the fields were checked"),
        key_lots: 0,
        is_stamp_time: kept.map_or(stamp.is_time, |it| it.is_stamp_time),
    };
    let HoldRequest { keys, note, .. } = *request;
    let new = market.check_entry(new, keys, earlier, demand)?;
    let grows = earlier.is_none_or(|slot| note.len() > market.lists.texts_of(slot).note.len());
    ensure(!(grows && request.lacks_list_memory), Refusal::ListFull)?;
    Ok(WaitPlan::Enter(new))
}

fn has_items_of(market: &Market<'_>, cart: &WaitingCart, request: &HoldRequest<'_>) -> bool {
    let wanted = request.items[0].item.reserve;
    request.items.len() == 1
        && wanted.product == market.stock.get(cart.product).id
        && wanted.quantity == u32::from(cart.quantity)
}

pub(super) fn waits_with_all_of(market: &Market<'_>, slot: u32, request: &HoldRequest<'_>) -> bool {
    let stored = market.lists.texts_of(slot);
    has_items_of(market, market.lists.get(slot), request)
        && request.note == stored.note
        && request.keys.iter().all(|key| stored.keys.contains(key))
}

fn waiting_outcome(market: &Market<'_>, slot: u32, cart: &FoundCart<'_>) -> CartOutcome {
    let own = market.lists.get(slot);
    let waiting = Outcome::CartWaits { sequence: own.sequence, ahead: market.lists.ahead_of(own) };
    let next = cart.next.as_ref().expect("no order keeps the cart").number;
    CartOutcome::new(Ok(waiting), next, 0, row_while_waiting(cart.row, own).revision)
}
