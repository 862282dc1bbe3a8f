//! A payment from a provider's list, which a lost cluster may have answered. The list says what has
//! become of it. `docs/reference/restore.md` has the rules.
//!
//! A list can also have payments that are long forgotten, or of another shop. These must neither
//! sell nor be refunded, so a payment needs a sign that it concerns this ledger.

use sluice_protocol::ReservationState::Held;
use sluice_protocol::payment::{PaymentText, RefundCause, RefundHead, UnknownCause};
use sluice_protocol::restore::payments::{PaymentHead, PaymentState};

use super::Purchases;
use super::settle::{NoSale, SettleRequest};
use crate::state::records::FoundCart;
use crate::views::purchase::Purchase;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal};

/// How far the clock of a provider may be behind ledger time.
const CLOCK_MARGIN_MS: u64 = 3_600_000;

/// One payment of the list.
#[derive(Clone, Copy)]
pub(crate) struct ListedPayment<'a> {
    pub(crate) head: PaymentHead,
    pub(crate) payment: PaymentText<'a>,
    /// The id of the cart's first order. Empty if the list does not name the cart.
    pub(crate) cart_text: &'a [u8],
    /// Empty if the user is a number.
    pub(crate) user_text: &'a [u8],
}

/// What a listed payment needs.
pub(crate) enum ListedStep {
    /// Nothing, or nothing yet.
    Leave,
    /// It has had this answer.
    Answered(Refusal),
    /// It must never sell.
    Void,
    /// The ledger may have sold it, and cannot tell.
    LeaveToStaff(UnknownCause),
    /// The sold order with this head lacks the id of its payment.
    Name(u32),
    /// A refund, which is about the order with this head.
    Refund(RefundCause, Option<u32>),
    /// The sale of the goods with this head.
    Sell(u32),
    /// The sale of goods that only the list knows.
    SellLost,
    /// A hold for such goods, so that the shop can settle after the pause.
    HoldLost,
}

impl Purchases<'_, '_> {
    /// The cart of a listed payment. Its hold is not due.
    pub(crate) fn listed_cart(
        &mut self,
        listed: ListedPayment<'_>,
    ) -> Result<FoundCart<'static>, Refusal> {
        self.journal().check_event_limit()?;
        self.current_cart(|orders| orders.named_cart(listed.head.cart.0, listed.cart_text))
    }

    /// It changes nothing.
    pub(crate) fn plan_listed(
        &self,
        listed: ListedPayment<'_>,
        cart: &FoundCart<'_>,
    ) -> ListedStep {
        let ListedPayment { head, payment, .. } = listed;
        let book = self.book();
        let purchase = Purchase::of(&book, cart);
        if let Some(answer) = purchase.earlier_answer(payment) {
            return ListedStep::Answered(answer);
        }
        let goods = purchase.goods_of(payment.reference);
        let is_lost = goods == Err(RefundCause::TooLate) && self.has_lost_hold(listed, purchase);
        let can_sell = goods != Err(RefundCause::TooLate)
            && payment.reference.sequence() <= self.log.restore().gap_end();
        let is_undecided = self.log.unknown_payments().find(payment).is_some();
        if !(is_lost || can_sell || is_undecided) {
            return ListedStep::Leave;
        }
        let is_paused = self.log.is_paused();
        let has_had_list = self.log.restore().has_payments_after(payment.reference.sequence());
        match head.state {
            PaymentState::GivenBack => return ListedStep::Void,
            PaymentState::Charged | PaymentState::Sold => {}
            // After the first list, the shop settles by itself, and this row may be out of date.
            PaymentState::Authorised if !is_paused && (is_undecided || !has_had_list) => {}
            _ if is_paused
                && is_lost
                && !head.needs_own_units
                && !self.has_moved_on(listed, cart) =>
            {
                return ListedStep::HoldLost;
            }
            _ => return ListedStep::Leave,
        }
        // A paused ledger forgets nothing. And no shop ships before it has the money.
        let may_be_shipped = head.state.has_money() && !(is_paused && is_lost);
        if may_be_shipped && purchase.may_have_evicted(payment) {
            return ListedStep::LeaveToStaff(UnknownCause::Evicted);
        }
        if let Some(sold) = purchase.sale() {
            return match purchase.payment().is_some_and(|paid| !paid.id.is_empty()) {
                true => ListedStep::Refund(RefundCause::PaidTwice, Some(sold)),
                false if is_paused => ListedStep::Name(sold),
                false => ListedStep::LeaveToStaff(UnknownCause::SoldWithoutId),
            };
        }
        match goods {
            Ok(goods) if purchase.hold_with(goods).is_some() => ListedStep::Sell(goods),
            _ if head.needs_own_units => ListedStep::Leave,
            Ok(goods) => ListedStep::Sell(goods),
            Err(_) if is_lost => ListedStep::SellLost,
            Err(cause) => ListedStep::Refund(cause, cart.last_head()),
        }
    }

    /// The shop has given the money back, so no event asks for it.
    pub(crate) fn void(&mut self, payment: PaymentText<'_>, cart: &FoundCart<'_>) -> Decision {
        let cause = RefundCause::Cancelled;
        self.holds().store_refund(&RefundHead::new(payment.reference, 0, cause), payment.id, 0)?;
        if let Some(hold) = Purchase::of(&self.book(), cart).hold_of(payment.reference) {
            self.renew_reference(hold);
        }
        Ok(Outcome::Refund { sequence: 0, cause })
    }

    /// Sells the goods with this head. A list has no keys. Returns the head of the sold order.
    pub(crate) fn sell_listed(
        &mut self,
        payment: PaymentText<'_>,
        goods: u32,
        cart: &FoundCart<'_>,
    ) -> Result<u32, NoSale> {
        match Purchase::of(&self.book(), cart).hold_with(goods) {
            Some(hold) => self.sell_to(payment, hold),
            None => {
                self.sell_late(SettleRequest { payment, keys: &[], is_anew: true }, goods, cart)
            }
        }
    }

    /// The gap of a restore covers the sequences of most other clusters too, so the time must fit.
    fn has_lost_hold(&self, listed: ListedPayment<'_>, purchase: Purchase<'_>) -> bool {
        let restore = self.log.restore();
        let reference = listed.payment.reference;
        let was_never_known =
            restore.has_lost(reference.sequence()) && purchase.version_of(reference).is_none();
        // After the pause, the time of a hold can run out although the lost cluster has sold it.
        let has_run_out = listed.head.state == PaymentState::Sold
            && !self.log.is_paused()
            && reference.sequence() <= restore.last_known;
        (was_never_known || has_run_out)
            && listed.head.time_ms.saturating_add(CLOCK_MARGIN_MS) >= restore.missing_from_ms
    }

    /// Whether the cart is sold, or holds something that the buyer has chosen later.
    fn has_moved_on(&self, listed: ListedPayment<'_>, cart: &FoundCart<'_>) -> bool {
        let held = cart.head_if(Held).and_then(|hold| self.orders.reference(hold));
        Purchase::of(&self.book(), cart).sale().is_some()
            || held.is_some_and(|it| it.sequence() > listed.payment.reference.sequence())
    }
}
