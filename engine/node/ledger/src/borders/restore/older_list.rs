//! Decides a payment from a provider's list in an entry of format 6: at once, and alone.

use sluice_protocol::InvalidCause;
use sluice_protocol::payment::{PaymentText, RefundCause, UnknownCause};
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::restore::payments::PaymentState;
use sluice_protocol::text::TextFields;

use super::listed_payment::SALE_SEQUENCES;
use crate::borders::EntryApplier;
use crate::rules::purchases::{ListedPayment, ListedStep, NoSale};
use crate::state::records::FoundCart;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, ensure};

/// The detail of a payment that takes no units which its cart lacks.
const DETAIL_OWN_UNITS: u32 = 1;

const LEFT_TO_STAFF: Refusal = Refusal::PaymentUnknown { cause: UnknownCause::Lost };

impl EntryApplier<'_, '_> {
    pub(super) fn decide_listed(
        &mut self,
        run: &[TakeOverItem],
        texts: &TextFields<'_>,
    ) -> Decision {
        let listed = self.read_listed(run, texts)?;
        let ListedPayment { payment, .. } = listed;
        let state = Refusal::invalid(InvalidCause::OrderState, run[0].state().into());
        ensure(listed.head.state != PaymentState::Refused, state)?;
        if listed.head.state == PaymentState::Dismissed {
            return Ok(Outcome::Stored { has_changed: self.log.dismiss_unknown(payment) });
        }
        ensure(self.log.restore().gap_end() > 0, Refusal::NotRestoring)?;
        ensure(self.log.restore().gap_end() > SALE_SEQUENCES, Refusal::GapTooSmall)?;
        let cart = self.purchases().listed_cart(listed)?;
        // The shop has had the answer `sold`, and so may have shipped the goods.
        let is_sold = listed.head.state == PaymentState::Sold;
        let needs_own_units = run[0].detail() == DETAIL_OWN_UNITS;
        let decision = match self.purchases().plan_listed(listed, &cart, needs_own_units) {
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
        let usual = self.lost_goods(listed.head, run, false).ok_or(RefundCause::TooLate)?;
        // No list shows which order had a deal. So each counts for it, as long as it has units.
        let deal = self.lost_goods(listed.head, run, true).filter(|it| it.rounds != usual.rounds);
        let demand = match deal.map(|deal| self.purchases().admit_lost(&deal, &cart, false)) {
            Some(Ok(demand)) => demand,
            _ => self.purchases().admit_lost(&usual, &cart, listed.head.state.has_money())?,
        };
        let ListedPayment { head, payment, user_text, .. } = listed;
        let buyer = (head.user.0, TextFields { user: user_text, ..TextFields::NONE });
        self.as_lost_sale(|it| {
            let hold = it.purchases().take_lost(payment.reference, buyer, &demand, cart)?;
            if sells {
                return it.purchases().sell_to(payment, hold);
            }
            it.orders.mark_as_paid(hold, PaymentText { id: &[], ..payment });
            Ok(hold)
        })
    }

    fn as_lost_sale(
        &mut self,
        sell: impl FnOnce(&mut EntryApplier<'_, '_>) -> Result<u32, NoSale>,
    ) -> Result<u32, NoSale> {
        let sale = self.as_lost_change(sell);
        if sale.is_ok() && self.log.is_paused() {
            // Whoever has counted could not know of this.
            self.log.require_counts_from(self.log.now_ms().saturating_add(1));
        }
        sale
    }
}
