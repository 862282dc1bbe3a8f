//! A payment from a provider's list, which a lost cluster may have answered. The list says what has
//! become of it. `docs/reference/restore.md` has the rules.
//!
//! A list can also have payments that are long forgotten, or of another shop. These must neither
//! sell nor be refunded, so a payment needs a sign that it concerns this ledger.

use sluice_protocol::ReservationState::Held;
use sluice_protocol::payment::{PaymentText, RefundCause, RefundHead};
use sluice_protocol::restore::payments::{PaymentHead, PaymentState};

use super::Purchases;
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

impl Purchases<'_, '_> {
    /// The cart of a listed payment. Its hold is not due.
    pub(crate) fn listed_cart(
        &mut self,
        listed: ListedPayment<'_>,
    ) -> Result<FoundCart<'static>, Refusal> {
        self.journal().check_event_limit()?;
        self.current_cart(|orders| orders.named_cart(listed.head.cart.0, listed.cart_text))
    }

    /// Whether a payment without an answer concerns this ledger.
    pub(crate) fn concerns(purchase: Purchase<'_>, listed: ListedPayment<'_>) -> bool {
        let ListedPayment { payment, .. } = listed;
        let log = purchase.book.log;
        let is_known = purchase.goods_of(payment.reference) != Err(RefundCause::TooLate);
        let may_sell = match is_known {
            true => payment.reference.sequence() <= log.restore().gap_end(),
            false => Self::has_lost_hold(purchase, listed),
        };
        may_sell || log.unknown_payments().find(payment).is_some()
    }

    /// The shop has given the money back, so no event asks for it.
    pub(crate) fn void(&mut self, payment: PaymentText<'_>, cart: &FoundCart<'_>) -> Decision {
        let cause = RefundCause::Cancelled;
        self.holds().store_refund(&RefundHead::new(payment.reference, 0, cause), payment.id, 0)?;
        self.renew_reference(payment.reference, cart);
        Ok(Outcome::Refund { sequence: 0, cause })
    }

    /// The gap of a restore covers the sequences of most other clusters too, so the time must fit.
    pub(crate) fn has_lost_hold(purchase: Purchase<'_>, listed: ListedPayment<'_>) -> bool {
        let log = purchase.book.log;
        let restore = log.restore();
        let reference = listed.payment.reference;
        let was_never_known =
            restore.has_lost(reference.sequence()) && purchase.version_of(reference).is_none();
        // After the pause, the time of a hold can run out although the lost cluster has sold it.
        let has_run_out = listed.head.state == PaymentState::Sold
            && !log.is_paused()
            && reference.sequence() <= restore.last_known;
        (was_never_known || has_run_out)
            && listed.head.time_ms.saturating_add(CLOCK_MARGIN_MS) >= restore.missing_from_ms
    }

    /// Whether the cart is sold, or holds something that the buyer has chosen later.
    pub(crate) fn has_moved_on(&self, listed: ListedPayment<'_>, cart: &FoundCart<'_>) -> bool {
        let held = cart.head_if(Held).and_then(|hold| self.orders.reference(hold));
        Purchase::of(&self.book(), cart).sale().is_some()
            || held.is_some_and(|it| it.sequence() > listed.payment.reference.sequence())
    }
}
