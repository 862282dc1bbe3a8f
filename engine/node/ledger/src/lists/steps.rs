//! Adds a cart to its list, and removes it. Each step has one event.

use std::mem::take;

use sluice_protocol::definition::Definition;
use sluice_protocol::line::order::late_position;
use sluice_protocol::text::TextFields;
use sluice_protocol::waiting::ListStep;
use sluice_protocol::{ReservationId, Texts, UserId};

use super::queues::WaitingCart;
use crate::Checkout;
use crate::effect::LedgerChange;
use crate::fault::mutant;
use crate::journal::TextSource;

/// Stands for the secret that keeps users from inflating the estimate of a crowd. No rule of a
/// list reads this estimate.
const NO_SECRET: [u8; 32] = [0; 32];

impl Checkout<'_, '_> {
    /// Stores a cart that has passed its checks, in place of the one in the slot `earlier`.
    /// Returns its slot.
    pub(crate) fn begin_wait(
        &mut self,
        mut cart: WaitingCart,
        texts: TextFields<'_>,
        earlier: Option<u32>,
    ) -> u32 {
        let before = earlier.map(|slot| self.take_cart(slot)).filter(|it| it.list == cart.list);
        cart.sequence = self.log.sequence() + 1;
        let list = &mut self.lists.list_mut(cart.list).state;
        let step = match before {
            Some(_) => ListStep::Changed,
            None if list.listed_ms.is_none() => ListStep::EnteredRaffle,
            None => ListStep::Entered,
        };
        if step == ListStep::EnteredRaffle {
            list.raffle.push(UserId(cart.user), cart.sequence, &NO_SECRET);
        } else if let Some(before) = before.filter(|_| list.drawn_key.is_none()) {
            cart.position = before.position;
        } else {
            list.late_joins += 1;
            cart.position = late_position(list.late_joins);
        }
        self.limits.adopt_secret(texts.keys);
        self.emit_step(&cart, step.detail(cart.list), texts);
        self.lists.insert(cart, texts)
    }

    /// Removes a cart without an offer. Returns the sequence of its event.
    pub(crate) fn end_wait(&mut self, slot: u32, cause: ListStep) -> u64 {
        let mut texts = self.lists.texts_of(slot);
        if cause == ListStep::Forgotten {
            texts = texts.without_person();
        }
        let texts = Texts::from(texts);
        let cart = self.take_cart(slot);
        let step = self.lists.lists[&cart.list].state.last_step().unwrap_or(cause);
        self.emit_step(&cart, step.detail(cart.list), texts.fields())
    }

    /// Removes a cart that has got the hold with this head.
    pub(crate) fn end_with_offer(&mut self, slot: u32, head: u32) {
        let payment = self.orders.texts().get(head).for_clients().payment;
        let texts = TextFields { payment, ..self.lists.texts_of(slot) };
        let texts = Texts::from(texts);
        let cart = self.take_cart(slot);
        self.lists.list_mut(cart.list).state.offers += 1;
        let detail = ListStep::Offered.detail(self.orders.get(head).time_ms);
        self.emit_step(&cart, detail, texts.fields());
        mutant!(CartOfferedTwice => self.emit_step(&cart, detail, texts.fields()));
    }

    /// Returns the number of the user's carts.
    pub(crate) fn forget_waiting_carts(&mut self, user: u64) -> u64 {
        let keys: Vec<_> = self.lists.of_user(user).map(|slot| self.lists.get(slot).key).collect();
        for key in &keys {
            let slot = self.lists.find(*key).expect("each cart has its own key");
            self.end_wait(slot, ListStep::Forgotten);
        }
        keys.len() as u64
    }

    /// No sink stores a `Joined`, so a catch-up needs a definition. The end of a list needs none,
    /// because a restored ledger ends it too.
    fn take_cart(&mut self, slot: u32) -> WaitingCart {
        let cart = *self.lists.get(slot);
        self.lists.remove(slot);
        if self.log.is_recording()
            && !self.lists.has_list_ended(&cart)
            && let Some(product) = self.product_for_event(&cart)
        {
            let ended = Definition::WaitEnded(cart.key.into());
            self.journal().announce(LedgerChange::TermsChanged, product, &ended);
        }
        cart
    }

    /// Returns the sequence of the event, or 0 if all products are retired.
    fn emit_step(&mut self, cart: &WaitingCart, detail: u64, own: TextFields<'_>) -> u64 {
        let Some(product) = self.product_for_event(cart) else { return 0 };
        let fields = (UserId(cart.user), cart.quantity.into(), ReservationId(0));
        let change = LedgerChange::Joined { line_id: detail };
        let round = take(&mut self.lists.list_mut(cart.list).state.label);
        let texts = TextFields { round: &round, ..own };
        let sequence =
            self.journal().emit(change, product, fields, TextSource::WaitingCart(&texts));
        self.lists.list_mut(cart.list).state.label = round;
        sequence
    }

    /// A retired product has had its last event.
    fn product_for_event(&self, cart: &WaitingCart) -> Option<u32> {
        let own = Some(cart.product).filter(|slot| !self.stock.get(*slot).retired);
        own.or_else(|| self.stock.newest_product())
    }
}
