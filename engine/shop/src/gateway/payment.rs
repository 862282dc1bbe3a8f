//! Payments: the provider authorises, Sluice settles, and then the shop captures or voids.
//!
//! Each step can be repeated, and the gateway answers 200 only after the last one. So the
//! provider's repetitions complete a callback that a crash has interrupted.

use axum::extract::State;
use axum::response::Json;
use serde::Deserialize;
use serde_json::{Value, json};
use sluice_client::shop::Settlement;
use sluice_client::{Error, ReservationId};

use super::buyer_state::{BuyerState, OrderCart};
use super::cart::OrderForm;
use super::checkout::{BuyerResult, reply};
use super::error::{ApiError, JsonBody};
use super::session::ShopBuyer;
use super::{GatewayState, ShopGateway};
use crate::database::{PaymentId, PaymentOutcome};
use crate::provider::{PaymentBehaviour, PaymentCallback};
use crate::settings::ShopError;

/// The request of the provider's page.
#[derive(Deserialize)]
pub(super) struct ChargeForm {
    order: String,
    /// The default is the current version.
    version: Option<u16>,
    behaviour: PaymentBehaviour,
}

/// Starts the payment of the current cart. Its hold then lasts up to the product's maximum age, so
/// repeating this request cannot block a pair for ever.
pub(super) async fn start(
    State(gateway): GatewayState,
    buyer: ShopBuyer,
    form: JsonBody<OrderForm>,
) -> BuyerResult {
    let form = form?;
    if let BuyerState::Held { cart, .. } = gateway.state_of(&buyer).await?
        && cart.order == form.order
        && let Some(reference) = cart.reference
    {
        // The state below says whether the hold still lasts.
        _ = gateway.shop.paying(reference).await?;
    }
    let state = gateway.state_of(&buyer).await?;
    if let BuyerState::Held { cart, .. } = &state {
        gateway.start_payment(cart).await?;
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
    let (current, until_ms) = match gateway.engine.whole_order(order).await {
        Ok(Some(found)) => {
            gateway.start_payment(&gateway.cart_of(&found)).await?;
            (PaymentId { order: found.id.id(), version: found.version }, found.deadline_ms)
        }
        Ok(None) | Err(Error::TooOld { .. } | Error::MaybeForgotten { .. }) => (order.into(), 0),
        Err(error) => return Err(error.into()),
    };
    let payment = PaymentId { version: form.version.unwrap_or(current.version), ..current };
    gateway.provider.authorise(payment, form.behaviour, until_ms as i64).await?;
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
    let reference = callback.reference.parse().map_err(ShopError::from)?;
    let is_charged = match gateway.shop.settle(reference, &callback.order).await? {
        Settlement::Sold { .. } => {
            let is_charged = gateway.provider.capture(payment).await?;
            if !is_charged {
                gateway.take_all_back(reference).await?;
            }
            is_charged
        }
        Settlement::Refund { .. } | Settlement::Returned { .. } => {
            gateway.provider.void(payment).await?
        }
        _ => {
            tracing::error!(%payment, %reference, "staff must decide: run `sluice payment settle`");
            return Err(ApiError::Unavailable("the payment is undecided".into()));
        }
    };
    let outcome = if is_charged { PaymentOutcome::Accepted } else { PaymentOutcome::Refunded };
    Ok(gateway.database.record_payment(payment, outcome).await?)
}

impl ShopGateway {
    /// The amount and the reference come from one read, so they describe the same goods.
    async fn start_payment(&self, cart: &OrderCart) -> Result<(), ApiError> {
        let foreign = || ApiError::Invalid("This order cannot be paid here.".to_owned());
        let reference = cart.reference.ok_or_else(foreign)?;
        let payment = PaymentId { order: cart.id, version: cart.version };
        Ok(self.provider.start(payment, reference, cart.total_cents).await?)
    }
}

fn parse_order(text: &str) -> Result<ReservationId, ApiError> {
    let id = text.parse().ok().filter(|id| *id != ReservationId(0));
    id.ok_or_else(|| ApiError::Invalid("This is not the id of an order.".to_owned()))
}
