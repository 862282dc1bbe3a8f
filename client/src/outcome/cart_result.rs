//! The outcome of a request for a cart, with the order that the cart has.

use sluice_protocol::cart::split_cart_order_id;
use sluice_protocol::outcome::Outcome;
use sluice_protocol::payment::Reference;
use sluice_protocol::report::{CartItemReport, Report, ReportStatus};
use sluice_protocol::text::TextFields;
use sluice_protocol::{DropRound, ReservationKey};

use super::CartOutcome;
use super::buyer_message::{for_buyer, for_entrant};
use super::itemised::{FailedItem, add_failed_items, as_named};
use crate::{Cart, ProductKey};

/// The units of one product in a cart.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ShownItem {
    /// The product.
    pub product: ProductKey,
    /// The ordered units.
    pub quantity: u32,
    /// Those of them that have come back.
    pub returned: u32,
    /// The drop and the slot whose deal it has. `None` on the usual terms.
    pub round: Option<DropRound>,
}

/// The result of holding a cart.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "the request may have been refused"]
#[non_exhaustive]
pub struct CartResult {
    /// The outcome of the whole request.
    pub outcome: CartOutcome,
    /// Each item that has caused a refusal. Items without units have no number.
    pub failed_items: Vec<FailedItem<CartOutcome>>,
    /// The id of the cart's order, such as `cart-7#2`. For an empty or a waiting cart, that of
    /// its next order. `None` if the items or the keys were refused.
    pub order: Option<ReservationKey>,
    /// The version of this order. 0 if there is none.
    pub version: u16,
    /// The revision of the cart, if the result has an `order`.
    pub revision: u64,
    /// For a cart that was paid earlier, the units that have come back since.
    pub returned_units: u64,
    /// See [`OutcomeDetails`](sluice_protocol::outcome::OutcomeDetails::is_forgotten_early).
    pub is_forgotten_early: bool,
    /// The cause of a refusal, such as a pause.
    pub details: super::OutcomeDetails,
    /// That of the hold.
    #[doc(hidden)]
    pub reference: Option<Reference>,
    /// Until when a purchase can grow without a further ticket.
    #[doc(hidden)]
    pub turn_ends_ms: Option<u64>,
    /// The items of a purchase that is held.
    #[doc(hidden)]
    pub items: Vec<ShownItem>,
    /// The name of the user's other cart, if that is unpaid and in the way of a limit.
    #[doc(hidden)]
    pub unpaid_cart: Option<String>,
    pub(crate) waits: bool,
}

impl CartResult {
    /// Sets the items, or the cart that is in the way. `texts` gives those of each answer.
    #[doc(hidden)]
    #[inline]
    pub fn with_items<'a>(mut self, cart: &Cart, texts: impl Fn(usize) -> TextFields<'a>) -> Self {
        if self.reference.is_some() {
            let items = cart.items.iter().enumerate().map(|(nth, (product, quantity))| ShownItem {
                product: product.clone(),
                quantity: *quantity,
                returned: 0,
                round: DropRound::from_text(texts(nth).round),
            });
            self.items = items.collect();
        } else if !self.failed_items.is_empty() {
            self.unpaid_cart = split_cart_order_id(texts(0).id).map(|(name, _)| name.to_owned());
        }
        self
    }

    #[doc(hidden)]
    pub fn report(&self) -> Report {
        let report = self.details.explain_refusal(self.outcome.report());
        let mut report = add_failed_items(report, &self.failed_items);
        if let Some(order) = &self.order {
            report = report.order(order.to_string()).revision(self.revision);
            report.version = (self.version > 0).then_some(self.version);
        }
        if self.returned_units > 0 {
            let detail = "The cart was sold, but units have been returned since.";
            report = report.returned(self.returned_units).detail(detail);
        }
        if report.status == ReportStatus::Confirmed {
            report.status = ReportStatus::Paid;
            report.is_success = false;
        }
        if report.status == ReportStatus::Waiting {
            // The released schema requires this field, but the ledger marks no repeated entry.
            report = report.repeated(false);
        }
        report.reference = self.reference.map(|reference| reference.to_string());
        report.turn_ends_ms = self.turn_ends_ms;
        report.unpaid_cart.clone_from(&self.unpaid_cart);
        let item =
            |it: &ShownItem| CartItemReport::new(as_named(&it.product), it.quantity, it.round);
        report.items = (!self.items.is_empty()).then(|| self.items.iter().map(item).collect());
        report = if self.waits { for_entrant(report) } else { for_buyer(report) };
        if self.is_forgotten_early { report.with_forgotten_early() } else { report }
    }
}

impl std::ops::Deref for CartResult {
    type Target = CartOutcome;

    fn deref(&self) -> &CartOutcome {
        &self.outcome
    }
}
