//! Payments: the start extends the hold. The callback of the provider confirms the version that was
//! paid, or leads to a refund.
//!
//! Each step can be repeated, and the gateway answers 200 only after the last one. So the
//! provider's repetitions complete a callback that a crash has interrupted.

use axum::extract::State;
use axum::response::Json;
use serde::Deserialize;
use serde_json::{Value, json};
use sluice_client::{CancelOutcome, ConfirmOutcome, Error, ExtendOutcome, ReservationId};

use super::buyer_state::BuyerState;
use super::cart::OrderForm;
use super::checkout::{BuyerResult, reply};
use super::error::{ApiError, JsonBody};
use super::session::ShopBuyer;
use super::{GatewayState, ShopGateway};
use crate::database::{PaymentId, PaymentOutcome};
use crate::provider::{PaymentBehaviour, PaymentCallback};
use crate::settings::{PRICE_CENTS, now_ms};

/// The reason code of a hold whose payment is refunded.
const PAYMENT_REFUNDED: u32 = 2;

/// The request of the provider's page.
#[derive(Deserialize)]
pub(super) struct ChargeForm {
    order: String,
    /// The default is the current version.
    version: Option<u16>,
    behaviour: PaymentBehaviour,
}

/// Starts the payment of the current cart. The buyer gets the whole hold time again, up to the
/// product's maximum age of a hold. So repeating this request cannot block a pair for ever.
pub(super) async fn start(
    State(gateway): GatewayState,
    buyer: ShopBuyer,
    form: JsonBody<OrderForm>,
) -> BuyerResult {
    let form = form?;
    let engine = &gateway.engine;
    if let BuyerState::Held { cart, .. } = gateway.state_of(&buyer).await?
        && cart.order == form.order
        && let Some(shoe) = engine.product(&cart.items[0].sku).await?
    {
        let outcome = engine.extend(cart.id, now_ms() + u64::from(shoe.terms.hold_ms)).await?;
        if let ExtendOutcome::TooLong { latest_ms, .. } = outcome {
            _ = engine.extend(cart.id, latest_ms).await?;
        }
    }
    let state = gateway.state_of(&buyer).await?;
    if let BuyerState::Held { cart, .. } = &state {
        let payment = PaymentId { order: cart.id, version: cart.version };
        gateway.provider.start(payment, cart.total_cents).await?;
    }
    Ok(reply(buyer, state))
}

/// This route belongs to the pretend provider. A real provider serves it on its own site.
pub(super) async fn charge(
    State(gateway): GatewayState,
    form: JsonBody<ChargeForm>,
) -> Result<Json<Value>, ApiError> {
    let form = form?;
    let order = parse_order(&form.order)?;
    // The browser must not choose the amount, or the time of the callback. A callback that never
    // comes would keep the money.
    let (order, version, cents, until_ms) = match gateway.engine.whole_order(order).await {
        Ok(Some(it)) => (it.id.id(), it.version, gateway.cart_of(&it).total_cents, it.deadline_ms),
        Ok(None) | Err(Error::TooOld { .. } | Error::MaybeForgotten { .. }) => {
            (order, 1, PRICE_CENTS, 0)
        }
        Err(error) => return Err(error.into()),
    };
    let payment = PaymentId { order, version: form.version.unwrap_or(version) };
    if payment.version == version {
        gateway.provider.start(payment, cents).await?;
    }
    gateway.provider.charge(payment, form.behaviour, until_ms as i64).await?;
    let unknown = || ApiError::Invalid("The shop has started no such payment.".to_owned());
    Ok(Json(json!({ "state": gateway.provider.state(payment).await?.ok_or_else(unknown)? })))
}

pub(super) async fn callback(
    State(gateway): GatewayState,
    callback: JsonBody<PaymentCallback>,
) -> Result<(), ApiError> {
    let callback = callback?;
    if !gateway.provider.has_signed(&callback) {
        return Err(ApiError::WrongSignature);
    }
    let payment: PaymentId = callback.order.parse()?;
    let outcome = gateway.confirm_or_cancel(payment, callback.cents).await?;
    if outcome == PaymentOutcome::Refunded {
        gateway.provider.refund(payment).await?;
    }
    Ok(gateway.database.record_payment(payment, outcome).await?)
}

impl ShopGateway {
    /// Lets Sluice decide whether the buyer gets the cart or the money. The decision is final.
    #[deny(clippy::wildcard_enum_match_arm, reason = "a new outcome needs a decision")]
    async fn confirm_or_cancel(
        &self,
        PaymentId { order, version }: PaymentId,
        cents: i64,
    ) -> Result<PaymentOutcome, ApiError> {
        let cart = match self.engine.whole_order(order).await {
            Ok(Some(order)) => self.cart_of(&order),
            Ok(None) => return Ok(PaymentOutcome::Refunded),
            // Sluice forgets an order after its retention time. It forgets a sold one only after
            // the workers have written its row.
            Err(Error::TooOld { .. } | Error::MaybeForgotten { .. }) => {
                return Ok(match self.database.paid_items(order).await?.first() {
                    Some(row) if row.version == version => PaymentOutcome::Accepted,
                    _ => PaymentOutcome::Refunded,
                });
            }
            Err(error) => return Err(error.into()),
        };
        if cart.version != version || cart.total_cents == cents {
            // Sluice also confirms an expired hold, if its units are free and the line has not
            // promised them to another buyer.
            let outcome = self.engine.confirm_version(order, version).await?;
            if outcome.is_confirmed() {
                return Ok(PaymentOutcome::Accepted);
            }
            // The paid version never comes back, so the buyer keeps the hold of the new one.
            if matches!(outcome, ConfirmOutcome::Changed { .. }) {
                return Ok(PaymentOutcome::Refunded);
            }
        }
        // After the cancel, no delayed confirm can sell the units whose price is refunded.
        Ok(match self.engine.cancel(order, PAYMENT_REFUNDED).await? {
            CancelOutcome::AlreadyConfirmed { .. } => PaymentOutcome::Accepted,
            CancelOutcome::Cancelled { .. }
            | CancelOutcome::Expired { .. }
            | CancelOutcome::Tombstone { .. }
            | CancelOutcome::RefusedEarlier { .. }
            | CancelOutcome::IdConflict { .. }
            | CancelOutcome::Invalid(_) => PaymentOutcome::Refunded,
            other => return Err(ApiError::unexpected(&other)),
        })
    }
}

fn parse_order(text: &str) -> Result<ReservationId, ApiError> {
    let id = text.parse().ok().filter(|id| *id != ReservationId(0));
    id.ok_or_else(|| ApiError::Invalid("This is not the id of an order.".to_owned()))
}
