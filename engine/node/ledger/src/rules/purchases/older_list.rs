//! What a payment from a provider's list needs in an entry of format 6, which decides each alone.

use sluice_protocol::ReservationState::Held;
use sluice_protocol::payment::{PaymentText, RefundCause, UnknownCause};
use sluice_protocol::restore::payments::PaymentState;

use super::Purchases;
use super::listed::ListedPayment;
use super::settle::{NoSale, SettleRequest};
use crate::rules::admission::LostGoods;
use crate::state::records::FoundCart;
use crate::views::demand::CartDemand;
use crate::views::purchase::Purchase;
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::outcome::Refusal;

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
    /// It changes nothing.
    pub(crate) fn plan_listed(
        &self,
        listed: ListedPayment<'_>,
        cart: &FoundCart<'_>,
        needs_own_units: bool,
    ) -> ListedStep {
        let ListedPayment { head, payment, .. } = listed;
        let book = self.book();
        let purchase = Purchase::of(&book, cart);
        if let Some(answer) = purchase.earlier_answer(payment) {
            return ListedStep::Answered(answer);
        }
        let goods = purchase.goods_of(payment.reference);
        let is_lost = goods == Err(RefundCause::TooLate) && Self::has_lost_hold(purchase, listed);
        let is_undecided = self.log.unknown_payments().find(payment).is_some();
        if !Self::concerns(purchase, listed) {
            return ListedStep::Leave;
        }
        let is_paused = self.log.is_paused();
        let has_had_list = self.log.restore().has_payments_after(payment.reference.sequence());
        match head.state {
            PaymentState::GivenBack => return ListedStep::Void,
            PaymentState::Charged | PaymentState::Sold => {}
            // After the first list, the shop settles by itself, and this row may be out of date.
            PaymentState::Authorised if !is_paused && (is_undecided || !has_had_list) => {}
            _ if is_paused && is_lost && !needs_own_units && !self.has_moved_on(listed, cart) => {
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
            _ if needs_own_units => ListedStep::Leave,
            Ok(goods) => ListedStep::Sell(goods),
            Err(_) if is_lost => ListedStep::SellLost,
            Err(cause) => ListedStep::Refund(cause, cart.last_head()),
        }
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

    /// Returns a demand that has passed admission.
    pub(crate) fn admit_lost(
        &mut self,
        goods: &LostGoods,
        cart: &FoundCart<'_>,
        ends_rivals: bool,
    ) -> Result<CartDemand, NoSale> {
        loop {
            let (demand, refusal) = self.assess_lost_hold(goods, cart)?;
            let Some(refusal) = refusal else { return Ok(demand) };
            let rival = ends_rivals.then(|| self.rival_of(goods.user, &demand, cart.head_if(Held)));
            let Some(rival) = rival.flatten() else { return Err(refusal.into()) };
            self.journal().check_event_limit()?;
            let now_ms = self.log.at_ms();
            self.holds().end_hold(rival, LedgerChange::Expired, now_ms);
        }
    }

    /// The head of a hold that stands in the way of a refused demand. `None` if the end of all
    /// holds would not help.
    fn rival_of(&self, user: u64, demand: &CartDemand, own: Option<u32>) -> Option<u32> {
        let mut lacking = None;
        for (nth, item) in demand.ordered().iter().enumerate() {
            let (component, is_own_limit) = match item.refusal {
                None => continue,
                Some(Refusal::Insufficient { held: 1.., component, .. }) => (component, false),
                Some(Refusal::LimitReached { component, .. }) => (component, true),
                Some(_) => return None,
            };
            lacking = Some((demand.parts(nth).nth(component.into())?.0, is_own_limit));
        }
        let (wanted, is_own_limit) = lacking?;
        let gap_end = self.log.restore().gap_end();
        let mut rivals = self.holds_against(wanted, is_own_limit);
        rivals.retain(|slot| {
            let hold = self.orders.get(*slot);
            hold.sequence <= gap_end
                && (hold.user == user || !is_own_limit)
                && Some(self.orders.head_of(*slot)) != own
        });
        let rank = |slot: &u32| {
            let hold = self.orders.get(*slot);
            let is_other_round = self.limit_check().round_of(*slot) != wanted.round;
            (is_other_round, hold.product != wanted.known_slot(), hold.time_ms, hold.sequence)
        };
        rivals.into_iter().min_by_key(rank).map(|slot| self.orders.head_of(slot))
    }
}
