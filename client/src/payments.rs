//! The requests about a payment, as the ports and the command line need them.
//! `docs/reference/payments.md` has their rules.
//!
//! A purchase is held with [`Client::hold_cart`], and comes back with
//! [`Return::of_purchase`](crate::Return::of_purchase). Each call can be repeated.

use sluice_protocol::cart::cart_order_id;
use sluice_protocol::operation::RequestItems;
pub use sluice_protocol::outcome::{PayingOutcome, SettleOutcome};
use sluice_protocol::payment::{CartIdItem, PayingItem, PaymentState, Reference, SettleItem};
use sluice_protocol::report::{Report, ReportStatus};
use sluice_protocol::response::ReservationReply;
use sluice_protocol::text::{BuyerKey, TextFields};
use sluice_protocol::{Answer, ReservationKey};

use crate::call::CallRequest;
use crate::client::Client;
use crate::error::Error;
pub use crate::outcome::buyer_message::for_buyer;
use crate::outcome::{Outcome, OutcomeDetails};
use crate::request::id_texts;
use crate::request::{check_cart_name, check_keys, check_payment_id};
use crate::view::{NamedReservation, WholeOrder};

/// The result of settling a payment.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "only Sold means that the shop may keep the money"]
pub struct SettleResult {
    /// The decision.
    pub outcome: SettleOutcome,
    /// The order that the payment has bought.
    pub order: Option<ReservationKey>,
    /// What has come back of it.
    pub details: OutcomeDetails,
    /// The state of the payment. `None` if nothing was decided.
    pub state: Option<PaymentState>,
}

/// What the read of a cart has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CartReading {
    /// The ledger knows no order of it.
    Empty,
    /// Its last order, which may have ended.
    Order(WholeOrder),
    /// It waits in a list.
    Waiting {
        /// What it waits for. This has no state.
        item: NamedReservation,
        /// The earlier carts for the same product. `None` before the draw.
        ahead: Option<u64>,
    },
}

impl SettleResult {
    /// Decodes a final answer with its texts.
    #[inline]
    pub fn new(answer: &Answer, texts: TextFields<'_>) -> Result<Self, Error> {
        let outcome = SettleOutcome::from_answer(answer).ok_or(Error::Unanswered)?;
        let order = str::from_utf8(texts.id).ok().filter(|id| !id.is_empty()).map(Into::into);
        let details = match outcome {
            SettleOutcome::Sold { .. } => OutcomeDetails::from_answer(answer),
            _ => OutcomeDetails::default(),
        };
        Ok(Self { outcome, order, details, state: PaymentState::of_settled(answer) })
    }

    /// The report, with the sentence for the buyer.
    pub fn report(&self) -> Report {
        let order = self.order.as_ref().map(ToString::to_string);
        let report = Report { order, ..self.details.add_to(self.outcome.report()) };
        let status = match self.state {
            Some(PaymentState::Failed) => ReportStatus::Failed,
            Some(PaymentState::Returned) => ReportStatus::Returned,
            _ => report.status,
        };
        for_buyer(Report { status, is_success: status == ReportStatus::Sold, ..report })
    }
}

#[doc(hidden)]
impl Client {
    /// Says that a payment is under way.
    pub async fn announce_payment(
        &self,
        reference: Reference,
        is_slow: bool,
    ) -> Result<PayingOutcome, Error> {
        self.decide(RequestItems::AnnouncePayment(&[PayingItem::new(reference, is_slow)])).await
    }

    /// Decides whether a payment buys its cart.
    pub async fn settle_payment(
        &self,
        reference: Reference,
        payment: &str,
        keys: &[BuyerKey],
        is_anew: bool,
    ) -> Result<SettleResult, Error> {
        check_keys(keys)?;
        check_payment_id(payment)?;
        let item = [SettleItem::new(reference, is_anew)];
        let texts = TextFields { note: payment.as_bytes(), keys, ..TextFields::NONE };
        let reply = self.send(CallRequest::new(RequestItems::Settle(&item), texts)).await?;
        SettleResult::new(&reply.answer().ok_or(Error::Unanswered)?, reply.texts(0))
    }

    /// Reads a cart by its name.
    pub async fn read_cart(&self, cart: &str) -> Result<CartReading, Error> {
        check_cart_name(cart)?;
        self.read_cart_of(&cart_order_id(cart, 1)).await
    }

    /// Reads a cart by the id of its first order, which a reference has too.
    pub async fn read_cart_of(&self, key: &ReservationKey) -> Result<CartReading, Error> {
        let item = CartIdItem::new(key.id());
        let reply =
            self.send(CallRequest::new(RequestItems::QueryCart(&item), id_texts(key)?)).await?;
        let named = |(nth, row)| {
            NamedReservation::from_reply(row, reply.texts(nth)).ok_or(Error::Unanswered)
        };
        Ok(match reply.rows::<ReservationReply>() {
            [row] if row.answer.is_waiting_cart() => {
                let mut item = named((0, row))?;
                // This answer has its sequence where others have their returned units.
                item.reservation.returned = 0;
                CartReading::Waiting { item, ahead: row.answer.carts_ahead() }
            }
            rows => {
                let items = rows.iter().enumerate().map(named).collect::<Result<_, _>>()?;
                WholeOrder::new(items).map_or(CartReading::Empty, CartReading::Order)
            }
        })
    }
}

impl Client {
    /// Returns the ordered items of a cart's last order. Unlike [`Shop::show`](crate::Shop::show),
    /// it also has one that has expired or was cancelled. A waiting cart has none.
    ///
    /// # Errors
    /// As those of a [`Shop`](crate::Shop).
    pub async fn cart_order(&self, cart: &str) -> Result<Option<WholeOrder>, Error> {
        Ok(match self.read_cart(cart).await? {
            CartReading::Order(last) => Some(last),
            CartReading::Empty | CartReading::Waiting { .. } => None,
        })
    }
}
