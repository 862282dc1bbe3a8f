//! Keeps the goods of a reference while its payment is under way. No notice renews a hold, so no
//! buyer keeps units for ever.

use sluice_protocol::ReservationState::Held;
use sluice_protocol::cart::{cart_order_id, split_cart_order_id};
use sluice_protocol::limits::HOLD_AGE_MS_MAX;
use sluice_protocol::payment::{PayingItem, Reference, SLOW_PAYMENT_MS};
use sluice_protocol::text::BuyerKey;

use super::Purchases;
use super::settle::NoSale;
use crate::state::records::FoundCart;
use crate::views::purchase::Purchase;
use crate::vocabulary::outcome::{Decision, IdDoubt, Refusal, ensure};

const NOT_HELD: Refusal =
    Refusal::UnknownOrder { doubt: IdDoubt { horizon_ms: 0, is_forgotten_early: false } };

impl Purchases<'_, '_> {
    pub(crate) fn announce_payment(&mut self, item: &PayingItem, keys: &[BuyerKey]) -> Decision {
        let cart = self.cart_of(item.reference)?;
        let book = self.book();
        let purchase = Purchase::of(&book, &cart);
        if let Some(sold) = purchase.sale() {
            return Err(self.orders.too_late(sold));
        }
        let goods = purchase.goods_of(item.reference).or(Err(NOT_HELD))?;
        let hold = purchase.hold_with(goods);
        if item.is_slow() && self.log.rules().awaits_slow_payments {
            self.await_slow_payment(item.reference, &cart);
        }
        let hold = match hold {
            Some(hold) => hold,
            None if item.is_slow() && cart.head_if(Held).is_none() => {
                self.hold_for_slow_payment(goods, &cart, keys)?
            }
            None => return Err(NOT_HELD),
        };
        self.keep_for_payment(hold, item)
    }

    /// Lets a reference sell for as long as a slow payment can take, whether or not units wait.
    fn await_slow_payment(&mut self, reference: Reference, cart: &FoundCart<'_>) {
        let book = self.book();
        let purchase = Purchase::of(&book, cart);
        let own = purchase.version_of(reference);
        let Some(own) = own.filter(|it| self.orders.mark_state(*it).slow.sells_until_ms == 0)
        else {
            return;
        };
        let until_ms = self.log.at_ms().saturating_add(SLOW_PAYMENT_MS);
        // The later holds find the cart, and say whether staff have cancelled it.
        for head in purchase.holds_since(reference).into_iter().chain([own]) {
            self.orders.change_mark(head, |state| state.slow.kept_until_ms = until_ms);
        }
        self.orders.change_mark(own, |state| state.slow.sells_until_ms = until_ms);
    }

    fn hold_for_slow_payment(
        &mut self,
        goods: u32,
        cart: &FoundCart<'_>,
        keys: &[BuyerKey],
    ) -> Result<u32, Refusal> {
        let last = cart.last.as_ref().expect("the goods are of this cart");
        ensure(!self.orders.mark_state(last.head).has_waited, NOT_HELD)?;
        let refusal = |failure| match failure {
            NoSale::Refund(_) => NOT_HELD,
            NoSale::Undecided(refusal) => refusal,
        };
        let plan = self.plan_late(goods, cart, keys, false).map_err(refusal)?;
        let mut rounds = plan.demand.ordered().iter().map(|wanted| wanted.round);
        ensure(rounds.all(|round| self.drops.slow_payment_hold_ms(round) > 0), NOT_HELD)?;
        self.hold_again(&plan, cart).map_err(refusal)
    }

    fn keep_for_payment(&mut self, head: u32, item: &PayingItem) -> Decision {
        let hold = *self.orders.get(head);
        let began_ms = hold.time_ms.saturating_sub(self.book().length_ms(&hold).into());
        let now_ms = self.log.at_ms();
        let mut state = self.orders.mark_state(head);
        let mut deadline_ms = 0;
        if !state.is_announced {
            state.is_announced = true;
            deadline_ms = self.payment_deadline_ms(head, began_ms, now_ms);
        }
        let slow_ms = self.slow_payment_hold_ms(head);
        if item.is_slow() && slow_ms > 0 && !state.has_waited {
            state.has_waited = true;
            state.awaited = item.reference.sequence();
            deadline_ms = deadline_ms.max(now_ms.saturating_add(slow_ms.into()));
        }
        self.orders.change_mark(head, |stored| *stored = state);
        let deadline_ms = deadline_ms.min(began_ms.saturating_add(HOLD_AGE_MS_MAX.into()));
        if deadline_ms <= hold.time_ms {
            return Err(self.book().earlier_outcome(&hold));
        }
        Ok(self.checkout().postpone_hold(head, began_ms, deadline_ms))
    }

    /// No event says that a hold has had a notice. But after a takeover, its length shows it.
    pub(crate) fn infer_notices(&mut self, head: u32) {
        let hold = self.orders.get(head);
        let length_ms = self.book().length_ms(hold);
        let is_extended = length_ms > self.stock.get(hold.product).selling_hold_ms();
        let slow_ms = self.slow_payment_hold_ms(head);
        // Only a hold that a slow notice has made lasts exactly this long.
        let is_held_again = is_extended && length_ms == slow_ms;
        let has_waited = is_extended && (1..=length_ms).contains(&slow_ms);
        let previous = if is_held_again { self.previous_reference(head) } else { None };
        let waits_for_own = has_waited && self.log.rules().awaits_slow_payments;
        let awaited = previous.or(self.orders.reference(head).filter(|_| waits_for_own));
        self.orders.change_mark(head, |state| {
            state.is_announced |= is_extended;
            state.has_waited |= has_waited;
            if state.awaited == 0 {
                state.awaited = awaited.map_or(0, |reference| reference.sequence());
            }
        });
    }

    /// The last reference of the cart's previous hold, if that had the same goods.
    fn previous_reference(&self, head: u32) -> Option<Reference> {
        let (cart, number) = split_cart_order_id(self.orders.order_name(head))?;
        let id = (number > 1).then(|| cart_order_id(cart, number - 1).id())?;
        let slot = self.orders.find(id.0).filter(|it| self.orders.get(*it).has_taken_units())?;
        let previous = self.orders.head_of(slot);
        self.orders
            .reference(previous)
            .filter(|_| self.orders.stands_for(previous, head, self.log.rules()))
    }

    fn payment_deadline_ms(&self, head: u32, began_ms: u64, now_ms: u64) -> u64 {
        let limits = self.limit_check();
        let deadline = |slot| match self.drops.payment_hold_ms(limits.round_of(slot)) {
            0 => began_ms.saturating_add(limits.hold_age_of(slot).into()),
            hold_ms => now_ms.saturating_add(hold_ms.into()),
        };
        self.orders.order(head).ordered_portions().map(|it| deadline(it.slot)).min().unwrap_or(0)
    }

    /// 0 unless each ordered product waits for a slow payment.
    fn slow_payment_hold_ms(&self, head: u32) -> u32 {
        let ordered = self.orders.order(head).ordered_portions();
        let rounds = ordered.map(|it| self.limit_check().round_of(it.slot));
        rounds.map(|round| self.drops.slow_payment_hold_ms(round)).min().unwrap_or(0)
    }
}
