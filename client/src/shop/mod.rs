//! The calls of a [`Shop`], and their results. `docs/reference/payments.md` has the rules.
//!
//! - `refusal`, `results`: what the calls return
//! - `offer`: what a page shows
//! - `returns`: takes units back
//! - `events`: follows sales, returns, refunds and waiting carts

mod events;
mod offer;
mod refusal;
mod results;
mod returns;

use std::sync::Arc;
use std::time::Duration;

pub use self::events::{ListedCart, OrderMovement, ShopEvent};
use self::offer::OfferCache;
pub use self::offer::OfferResult;
use self::refusal::rejection;
pub use self::refusal::{ItemRefusal, RefusalReason, ShopRefusal};
pub use self::results::{HoldResult, PayingResult, ReleaseResult, Settlement, ShownCart};
pub use self::returns::{TakeBack, TakeBackResult};
use crate::outcome::buyer_message::{
    NOT_HELD, PAID, PAYMENT_FAILED, TAKEN_BACK, sold_sentence, waiting_sentence,
};
pub use crate::outcome::cart_result::ShownItem;
use crate::outcome::{CartOutcome, CartResult, Outcome};
use crate::payments::{PayingOutcome, SettleOutcome, SettleResult};
use crate::{BuyerKey, Cart, Client, Error, PaymentState, Reference, TraceParent};

/// All that a checkout needs. Cloning it is cheap, and calls of many tasks share their frames.
///
/// [Hold](Self::hold) a cart, let your provider authorise a payment for its reference, and
/// [settle](Self::settle) this payment. Capture it after `Sold`, and ship only then. If the capture
/// fails for good, [take the order back](TakeBack::failed_payment).
///
/// # Errors
/// A call repeats itself until Sluice answers, or until its [deadline](Self::with_deadline). You
/// can safely repeat each call after an error.
#[derive(Clone, Debug)]
pub struct Shop {
    client: Client,
    cache: Arc<OfferCache>,
}

impl Shop {
    /// Connects as [`Client::connect`] does.
    pub async fn connect(url: &str) -> Result<Self, Error> {
        Client::connect(url).await.map(Self::new)
    }

    /// Uses the connections and the settings of a client, such as its token.
    pub fn new(client: Client) -> Self {
        Self { client, cache: Arc::default() }
    }

    /// Like [`Client::with_deadline`].
    #[must_use]
    pub fn with_deadline(&self, deadline: Duration) -> Self {
        Self { client: self.client.with_deadline(deadline), cache: Arc::clone(&self.cache) }
    }

    /// Like [`Client::traced`].
    #[must_use]
    pub fn traced(&self, trace: impl Into<Option<TraceParent>>) -> Self {
        Self { client: self.client.traced(trace), cache: Arc::clone(&self.cache) }
    }

    /// Holds exactly the items of this cart. A refusal changes nothing. One name is one purchase,
    /// so take a new one after each.
    ///
    /// A cart that [waits](Cart::wait) gets its hold later. Charge it on
    /// [`ShopEvent::CartOffered`], and not on the `Held` that a repeated entry can get.
    pub async fn hold(&self, cart: Cart) -> Result<HoldResult, Error> {
        if cart.items.is_empty() {
            let allowed = "1 to 100 items; `release` empties a cart";
            return Err(Error::InvalidSetting { setting: "items", got: "0".to_owned(), allowed });
        }
        match self.client.hold_cart(&cart).await {
            Err(Error::Full { .. }) => Ok(HoldResult::Refused(ShopRefusal::of_full_ledger()?)),
            result => self.hold_result(result?).await,
        }
    }

    /// Frees the units of a cart, or ends its wait. Only its name, user and revision matter.
    pub async fn release(&self, mut cart: Cart) -> Result<ReleaseResult, Error> {
        cart.items.clear();
        let result = match self.client.hold_cart(&cart).await {
            Err(Error::Full { .. }) => {
                return ShopRefusal::of_full_ledger().map(ReleaseResult::Refused);
            }
            result => result?,
        };
        if let CartOutcome::Emptied { .. } = result.outcome {
            return Ok(ReleaseResult::Released { turn_ends_ms: result.turn_ends_ms });
        }
        match self.hold_result(result).await? {
            HoldResult::Paid { message } => Ok(ReleaseResult::Paid { message }),
            HoldResult::Refused(refusal) => Ok(ReleaseResult::Refused(refusal)),
            HoldResult::Held { .. } | HoldResult::Waiting { .. } => Err(Error::Unanswered),
        }
    }

    /// Keeps the units while the buyer is on the provider's page, for the drop's `payment_hold`.
    pub async fn paying(&self, reference: Reference) -> Result<PayingResult, Error> {
        paying_result(self.client.announce_payment(reference, false).await?)
    }

    /// Keeps the units for a bank transfer or a debit, for the drop's `slow_payment_hold`.
    pub async fn paying_slowly(&self, reference: Reference) -> Result<PayingResult, Error> {
        paying_result(self.client.announce_payment(reference, true).await?)
    }

    /// Decides whether a payment buys its cart. Take the reference and the id of the payment from
    /// your provider, and never from the browser. A repeat gets the same decision.
    pub async fn settle(&self, reference: Reference, payment: &str) -> Result<Settlement, Error> {
        self.settle_with_keys(reference, payment, &[]).await
    }

    /// Like [`Self::settle`], with keys that are known only now, such as that of the card.
    pub async fn settle_with_keys(
        &self,
        reference: Reference,
        payment: &str,
        keys: &[BuyerKey],
    ) -> Result<Settlement, Error> {
        let SettleResult { outcome, order, details, state } =
            self.client.settle_payment(reference, payment, keys, false).await?;
        Ok(match outcome {
            SettleOutcome::Sold { repeated, .. } => {
                let order = order.ok_or(Error::Unanswered)?;
                if state != Some(PaymentState::Sold) {
                    let payment_failed = state == Some(PaymentState::Failed);
                    let message = if payment_failed { PAYMENT_FAILED } else { TAKEN_BACK };
                    return Ok(Settlement::Returned { order, payment_failed, message });
                }
                let returned_units = details.returned_units;
                let message = sold_sentence(returned_units);
                Settlement::Sold { order, repeated, returned_units, message }
            }
            SettleOutcome::Refund { refund_cause: reason, .. } => {
                Settlement::Refund { reason, message: reason.message() }
            }
            SettleOutcome::Unknown { unknown_cause: reason, .. } => {
                Settlement::Unknown { reason, message: reason.message() }
            }
            SettleOutcome::KeyMissing { .. }
            | SettleOutcome::SecretChanged { .. }
            | SettleOutcome::Invalid(_) => return Err(rejection(&outcome.report())),
            _ => return Err(Error::Unanswered),
        })
    }

    /// Reads a cart by its name.
    pub async fn show(&self, cart: &str) -> Result<ShownCart, Error> {
        self.client.read_cart(cart).await.map(ShownCart::new)
    }

    async fn hold_result(&self, result: CartResult) -> Result<HoldResult, Error> {
        Ok(match result.outcome {
            CartOutcome::Reserved { deadline_ms, .. } => {
                let (reference, order) =
                    result.reference.zip(result.order).ok_or(Error::Unanswered)?;
                HoldResult::Held {
                    reference,
                    order,
                    items: result.items,
                    deadline_ms,
                    turn_ends_ms: result.turn_ends_ms,
                }
            }
            CartOutcome::Confirmed { .. } | CartOutcome::AlreadyConfirmed { .. } => {
                HoldResult::Paid { message: PAID }
            }
            CartOutcome::Waiting { ahead, .. } => {
                HoldResult::Waiting { ahead, message: waiting_sentence(ahead.is_some()) }
            }
            CartOutcome::BadTicket { .. } => {
                let report = Box::pin(self.cache.entrances.explain(&self.client, result.report()));
                HoldResult::Refused(ShopRefusal::new(report.await)?)
            }
            CartOutcome::Changed { .. }
            | CartOutcome::IdConflict { .. }
            | CartOutcome::Insufficient { .. }
            | CartOutcome::SoldOut { .. }
            | CartOutcome::LimitReached { .. }
            | CartOutcome::NotOpen { .. }
            | CartOutcome::Closed { .. }
            | CartOutcome::UnknownProduct { .. }
            | CartOutcome::Banned { .. }
            | CartOutcome::AlreadyWaiting { .. }
            | CartOutcome::ListFull { .. }
            | CartOutcome::NoList { .. }
            | CartOutcome::TimePromised { .. }
            | CartOutcome::Queueing { .. }
            | CartOutcome::Limited { .. } => {
                let mut refusal = ShopRefusal::new(result.report())?;
                if refusal.reason == RefusalReason::Paused {
                    Box::pin(self.explain_pause(&mut refusal)).await;
                }
                HoldResult::Refused(refusal)
            }
            CartOutcome::SecretChanged { .. } | CartOutcome::Invalid(_) => {
                return Err(rejection(&result.report()));
            }
            CartOutcome::Emptied { .. } | CartOutcome::OtherTag { .. } => {
                return Err(Error::Unanswered);
            }
            _ => return Err(Error::Unanswered),
        })
    }
}

fn paying_result(outcome: PayingOutcome) -> Result<PayingResult, Error> {
    match outcome {
        PayingOutcome::Held { deadline_ms, .. } => Ok(PayingResult::Kept { deadline_ms }),
        PayingOutcome::Paid { .. } => Ok(PayingResult::Paid { message: PAID }),
        PayingOutcome::NotHeld { .. } => Ok(PayingResult::NotHeld { message: NOT_HELD }),
        PayingOutcome::Invalid(_) => Err(rejection(&outcome.report())),
        _ => Err(Error::Unanswered),
    }
}
