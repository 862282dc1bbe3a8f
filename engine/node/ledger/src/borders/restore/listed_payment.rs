//! Decides a payment from a provider's list, during the pause or after it.
//!
//! In the pause, a sale repeats what the lost cluster has probably done. So it has no events, and
//! the last sequences of the gap. Each other decision is new, and has its events.

use sluice_protocol::payment::{RefundCause, UnknownCause, is_payment_id};
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::restore::listed::ListedHead;
use sluice_protocol::restore::payments::PaymentState;
use sluice_protocol::text::TextFields;
use sluice_protocol::{InvalidCause, ReservationState};

use super::takeover::PORTIONS_MAX;
use crate::borders::EntryApplier;
use crate::rules::admission::LostGoods;
use crate::rules::purchases::{ListedPayment, ListedStep, NoSale};
use crate::state::records::FoundCart;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, ensure};

/// A sale ends a hold, makes one and confirms it, and each portion can move further units.
pub(super) const SALE_SEQUENCES: u64 = 8 * PORTIONS_MAX as u64;

const LEFT_TO_STAFF: Refusal = Refusal::PaymentUnknown { cause: UnknownCause::Lost };

impl EntryApplier<'_, '_> {
    pub(super) fn decide_listed(
        &mut self,
        run: &[TakeOverItem],
        texts: &TextFields<'_>,
    ) -> Decision {
        let listed = self.read_listed(run, texts)?;
        let ListedPayment { payment, .. } = listed;
        if listed.head.state == PaymentState::Dismissed {
            return Ok(Outcome::Stored { has_changed: self.log.dismiss_unknown(payment) });
        }
        ensure(self.log.restore().gap_end() > 0, Refusal::NotRestoring)?;
        ensure(self.log.restore().gap_end() > SALE_SEQUENCES, Refusal::GapTooSmall)?;
        let cart = self.purchases().listed_cart(listed)?;
        // The shop has had the answer `sold`, and so may have shipped the goods.
        let is_sold = listed.head.state == PaymentState::Sold;
        let decision = match self.purchases().plan_listed(listed, &cart) {
            ListedStep::Leave => Ok(Outcome::Stored { has_changed: false }),
            ListedStep::Answered(answer) => Err(answer),
            ListedStep::Void => self.purchases().void(payment, &cart),
            ListedStep::LeaveToStaff(cause) => {
                // The command shows it to them, and no list can do more.
                self.log.dismiss_unknown(payment);
                return Err(Refusal::PaymentUnknown { cause });
            }
            ListedStep::Name(sold) => {
                self.orders.mark_as_paid(sold, payment);
                Err(self.orders.already_sold(sold))
            }
            ListedStep::Refund(..) if is_sold => Err(LEFT_TO_STAFF),
            ListedStep::Refund(cause, order) => {
                self.purchases().refund_goods(payment, cause, order, &cart)
            }
            ListedStep::Sell(goods) => {
                match self.as_lost_sale(|it| it.purchases().sell_listed(payment, goods, &cart)) {
                    Ok(head) => Ok(self.sale_of(head)),
                    Err(NoSale::Undecided(refusal)) => Err(refusal),
                    // The lost cluster has sold it late, so it has had the units.
                    Err(NoSale::Refund(_)) if is_sold => self.sell_lost(listed, run),
                    Err(NoSale::Refund(cause)) => {
                        self.purchases().refund_goods(payment, cause, Some(goods), &cart)
                    }
                }
            }
            ListedStep::SellLost => self.sell_lost(listed, run),
            ListedStep::HoldLost => match self.take_lost(listed, run, false, cart) {
                Err(NoSale::Undecided(refusal)) => Err(refusal),
                held => Ok(Outcome::Stored { has_changed: held.is_ok() }),
            },
        };
        self.purchases().note_answer(payment, &decision);
        decision
    }

    fn read_listed<'t>(
        &self,
        run: &[TakeOverItem],
        texts: &TextFields<'t>,
    ) -> Result<ListedPayment<'t>, Refusal> {
        Self::check_listed_items(run)?;
        let state = Refusal::invalid(InvalidCause::OrderState, run[0].state().into());
        let mut head = run[0].payment_head().ok_or(state)?;
        let payment = texts.payment_text().filter(|it| is_payment_id(it.id));
        let payment = payment.ok_or(Refusal::invalid(InvalidCause::PaymentId, 0))?;
        ensure(payment.reference.cart() == head.cart, Refusal::IdConflict)?;
        let user_text;
        (head.user, user_text) = self.listed_user(head.user, texts.user);
        Ok(ListedPayment { head, payment, cart_text: texts.id, user_text })
    }

    fn sell_lost(&mut self, listed: ListedPayment<'_>, run: &[TakeOverItem]) -> Decision {
        let cart = self.purchases().listed_cart(listed)?;
        let state = listed.head.state;
        match self.take_lost(listed, run, true, cart) {
            Ok(head) => {
                self.log.note_lost_sale(listed.head.time_ms);
                Ok(self.sale_of(head))
            }
            Err(NoSale::Undecided(refusal)) => Err(refusal),
            // Staff may have to repeat a lost change first, such as a restock.
            Err(NoSale::Refund(_)) if self.log.is_paused() || state == PaymentState::Sold => {
                Err(LEFT_TO_STAFF)
            }
            // The list does not say what was bought, and the shop may have shipped it.
            Err(NoSale::Refund(RefundCause::TooLate)) if state.has_money() => Err(LEFT_TO_STAFF),
            Err(NoSale::Refund(cause)) => {
                let cart = self.purchases().listed_cart(listed)?;
                self.purchases().refund_goods(listed.payment, cause, None, &cart)
            }
        }
    }

    /// Returns the head of the new order.
    fn take_lost(
        &mut self,
        listed: ListedPayment<'_>,
        run: &[TakeOverItem],
        sells: bool,
        cart: FoundCart<'_>,
    ) -> Result<u32, NoSale> {
        let usual = self.lost_goods(listed, run, false).ok_or(RefundCause::TooLate)?;
        // No list shows which order had a deal. So each counts for it, as long as it has units.
        let deal = self.lost_goods(listed, run, true).filter(|it| it.rounds != usual.rounds);
        let demand = match deal.map(|deal| self.purchases().admit_lost(&deal, &cart, false)) {
            Some(Ok(demand)) => demand,
            _ => self.purchases().admit_lost(&usual, &cart, listed.head.state.has_money())?,
        };
        self.as_lost_sale(|it| it.purchases().take_lost(listed, sells, &demand, cart))
    }

    /// `None` if the list or the ledger lacks a product, or the ledger a round.
    fn lost_goods(
        &mut self,
        listed: ListedPayment<'_>,
        run: &[TakeOverItem],
        takes_deals: bool,
    ) -> Option<LostGoods> {
        let ListedPayment { head, .. } = listed;
        let portions = self.with_components(run).ok()?;
        let time_ms = head.time_ms.max(self.log.restore().missing_from_ms).min(self.log.now_ms());
        let order = ListedHead::new(head.cart, head.user, ReservationState::Held);
        let mut goods = LostGoods {
            user: head.user.0,
            items: run.iter().map(|item| (item.product().0, item.quantity())).collect(),
            rounds: [].into(),
        };
        for item in order.items(&portions) {
            let slot = self.stock.find(item.product().0);
            let slot = slot.filter(|slot| !self.stock.get(*slot).is_retired())?;
            goods.rounds.insert(slot, self.planning().lost_round(&item, time_ms, takes_deals)?);
        }
        Some(goods)
    }

    fn as_lost_sale(
        &mut self,
        sell: impl FnOnce(&mut EntryApplier<'_, '_>) -> Result<u32, NoSale>,
    ) -> Result<u32, NoSale> {
        if !self.log.is_paused() {
            return sell(self);
        }
        let sequence = self.log.sequence();
        self.log.continue_after(self.log.restore().gap_end() - SALE_SEQUENCES);
        let sale = self.without_events(sell);
        self.log.continue_after(sequence);
        if sale.is_ok() {
            // Whoever has counted could not know of this.
            self.log.require_counts_from(self.log.now_ms().saturating_add(1));
        }
        sale
    }

    fn sale_of(&self, head: u32) -> Outcome {
        Outcome::Confirmed { sequence: self.orders.get(head).sequence, is_forgotten_early: false }
    }
}
