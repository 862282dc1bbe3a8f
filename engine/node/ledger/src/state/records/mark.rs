//! The *mark* of a record that belongs to a purchase: its text `payment`.
//!
//! Each portion has the reference and the id of the payment. The head of an unpaid order also has a
//! [`MarkState`], which no client sees, and that of a paid one has its `sale_notes`. Refunds and
//! returns have the time of their end there.

use sluice_protocol::ReservationState::Confirmed;
use sluice_protocol::Texts;
use sluice_protocol::basket::line_id;
use sluice_protocol::payment::{PaymentText, Reference};
use sluice_protocol::text::TextFields;

use super::table::Orders;
use crate::vocabulary::fault::mutant;
use crate::vocabulary::formats::Rules;

/// What the ledger has noted for the payments of a hold.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) struct MarkState {
    /// Only its own cart has made its expiry final, so its reference can still sell.
    pub(crate) is_superseded: bool,
    /// A cancel has named it, even if it had ended before.
    pub(crate) is_cancelled: bool,
    /// It has had a notice of a payment.
    pub(crate) is_announced: bool,
    /// A hold of its cart has waited for a slow payment.
    pub(crate) has_waited: bool,
    /// A list has offered it, so it keeps its user.
    pub(crate) is_offer: bool,
    /// Its time runs only while its winner can answer. An offer from before format 6 lacks this.
    pub(crate) awaits_answer: bool,
    /// The sequence in the reference of that payment, while the hold stands for it. Otherwise 0.
    pub(crate) awaited: u64,
    pub(crate) slow: SlowTimes,
}

/// What a slow payment needs beyond the retention time. Each is a ledger time, or 0.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) struct SlowTimes {
    /// Until when the reference of this version can sell.
    pub(crate) sells_until_ms: u64,
    /// Until when its records stay, for its own reference or an earlier one of its cart.
    pub(crate) kept_until_ms: u64,
    /// When they have last gone back to the end of the ended records.
    pub(crate) queued_ms: u64,
}

impl MarkState {
    fn from_bytes(bytes: &[u8]) -> Self {
        let Some((flags, numbers)) = bytes.split_first().filter(|it| [8, 32].contains(&it.1.len()))
        else {
            return Self::default();
        };
        let number = |nth| numbers.as_chunks().0.get(nth).map_or(0, |it| u64::from_le_bytes(*it));
        Self {
            is_superseded: flags & 1 != 0,
            is_cancelled: flags & 2 != 0,
            is_announced: flags & 4 != 0,
            has_waited: flags & 8 != 0,
            is_offer: flags & 16 != 0,
            awaits_answer: flags & 32 != 0,
            awaited: number(0),
            slow: SlowTimes {
                sells_until_ms: number(1),
                kept_until_ms: number(2),
                queued_ms: number(3),
            },
        }
    }

    fn to_bytes(self) -> Vec<u8> {
        let flags = u8::from(self.is_superseded)
            | u8::from(self.is_cancelled) << 1
            | u8::from(self.is_announced) << 2
            | u8::from(self.has_waited) << 3
            | u8::from(self.is_offer) << 4
            | u8::from(self.awaits_answer) << 5;
        let SlowTimes { sells_until_ms, kept_until_ms, queued_ms } = self.slow;
        let numbers = [self.awaited, sells_until_ms, kept_until_ms, queued_ms];
        let count = if self.slow == SlowTimes::default() { 1 } else { numbers.len() };
        let numbers = numbers.into_iter().take(count).flat_map(u64::to_le_bytes);
        std::iter::once(flags).chain(numbers).collect()
    }
}

impl Orders {
    #[inline]
    pub(crate) fn mark(&self, slot: u32) -> Option<PaymentText<'_>> {
        self.texts.get(slot).payment_text()
    }

    #[inline]
    pub(crate) fn reference(&self, slot: u32) -> Option<Reference> {
        self.mark(slot).map(|mark| mark.reference)
    }

    pub(crate) fn mark_state(&self, head: u32) -> MarkState {
        match PaymentText::split(self.texts.get(head).payment) {
            Some((mark, own)) if mark.id.is_empty() || !self.portion(head).is_paid() => {
                MarkState::from_bytes(own)
            }
            _ => MarkState::default(),
        }
    }

    #[inline]
    pub(crate) fn is_offer_to_other(&self, head: u32, user: u64) -> bool {
        self.get(head).user != user && self.mark_state(head).is_offer
    }

    /// Does nothing to an order without a mark.
    pub(crate) fn change_mark(&mut self, head: u32, change: impl FnOnce(&mut MarkState)) {
        let earlier = self.mark_state(head);
        let mut state = earlier;
        change(&mut state);
        if state != earlier {
            self.set_mark_appendix(head, &state.to_bytes());
        }
    }

    /// Gives each portion of an order the mark of its payment.
    pub(crate) fn mark_as_paid(&mut self, head: u32, payment: PaymentText<'_>) {
        let mut text = Vec::with_capacity(size_of::<Reference>() + 1 + payment.id.len());
        payment.append_to(&mut text);
        if self.portion(head).is_folded() || !self.get(head).is_portion() {
            return self.replace_mark(head, &text);
        }
        self.portions_of(head).into_iter().for_each(|slot| self.replace_mark(slot, &text));
    }

    /// Call it before a sold portion is forgotten, so that its payment is never refunded.
    pub(crate) fn doubt_cart_of(&mut self, sold: u32) {
        if let Some(paid) = self.reference(sold) {
            self.hide_effect(paid.cart().0, self.get(sold).time_ms);
        }
    }

    /// Whether a payment for one version can buy the other: the same goods for the same user.
    #[inline]
    pub(crate) fn stands_for(&self, head: u32, other: u32, rules: &Rules) -> bool {
        (self.get(head).user == self.get(other).user || !rules.payments_keep_users)
            && self.have_same_goods(head, other)
    }

    /// Passes the notices of a cart on to its next version or its next hold.
    pub(crate) fn inherit_notices(&mut self, from: u32, to: u32, has_other_buyer: bool) {
        let earlier = self.mark_state(from);
        if earlier == MarkState::default() {
            return;
        }
        let is_same_hold = self.order(from).id() == self.order(to).id();
        let keeps_goods = is_same_hold && !has_other_buyer && self.have_same_goods(from, to);
        self.change_mark(to, |state| {
            state.is_announced = earlier.is_announced && is_same_hold;
            state.has_waited = earlier.has_waited;
            state.is_offer = earlier.is_offer && is_same_hold;
            state.awaits_answer = earlier.awaits_answer && is_same_hold;
            state.awaited = if keeps_goods { earlier.awaited } else { 0 };
            state.slow.kept_until_ms = earlier.slow.kept_until_ms;
        });
        if is_same_hold && earlier.slow.sells_until_ms == 0 {
            self.change_mark(from, |state| state.slow = SlowTimes::default());
        }
    }

    /// The first portion of this one's version, with its times, if a slow payment has any.
    #[inline]
    pub(crate) fn kept_version(&self, slot: u32) -> Option<(u32, SlowTimes)> {
        let record = self.get(slot);
        if !record.has_taken_units() || record.has_state(Confirmed) || self.mark(slot).is_none() {
            return None;
        }
        let link = self.link_of(slot);
        let first = self.find(line_id(link.order(), link.version(), 1).0)?;
        let slow = self.mark_state(first).slow;
        (slow.kept_until_ms > 0 && self.portions_of(first).contains(&slot)).then_some((first, slow))
    }

    /// Lets the retention time of an ended version begin again. Its own times stay as they are.
    pub(crate) fn queue_again(&mut self, first: u32, now_ms: u64) {
        for slot in self.portions_of(first) {
            if self.get(slot).anchored_head().is_none() {
                self.delist(slot);
                self.push_ended(slot);
            }
        }
        self.change_mark(first, |state| state.slow.queued_ms = now_ms);
    }

    /// Whether two versions have the same note, and the same portions in the same rounds.
    pub(crate) fn have_same_goods(&self, head: u32, other: u32) -> bool {
        mutant!(PaymentBuysOtherGoods => return true);
        let goods = |head| {
            let portions = self.order(head).portions().map(|it| {
                (it.row.product, it.is_component(), it.row.quantity, self.texts.get(it.slot).round)
            });
            let mut portions: Vec<_> = portions.collect();
            portions.sort_unstable();
            (self.texts.get(head).note, portions)
        };
        head == other || goods(head) == goods(other)
    }

    pub(super) fn mark_appendix(&self, slot: u32) -> &[u8] {
        PaymentText::split(self.texts.get(slot).payment).map_or(&[], |(_, own)| own)
    }

    pub(super) fn set_mark_appendix(&mut self, slot: u32, own: &[u8]) {
        let public = self.texts.get(slot).for_clients().payment;
        if !public.is_empty() {
            self.replace_mark(slot, &[public, own].concat());
        }
    }

    fn replace_mark(&mut self, slot: u32, payment: &[u8]) {
        let texts = Texts::from(TextFields { payment, ..self.texts.get(slot) });
        self.texts.remove(slot);
        self.texts.insert(slot, texts.fields());
    }
}
