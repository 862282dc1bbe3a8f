//! Takes a paid order back. A real shop does this when the parcel has arrived.
//!
//! Deliberately not here: the refund. A worker makes it from the event of the return.

use axum::extract::State;
use sluice_client::Reference;
use sluice_client::shop::{RefusalReason, ShopRefusal, TakeBack, TakeBackResult};

use super::buyer_state::BuyerState;
use super::cart::OrderForm;
use super::checkout::{BuyerResult, reply};
use super::error::{ApiError, JsonBody};
use super::session::ShopBuyer;
use super::{GatewayState, ShopGateway};

pub(super) async fn take_back(
    State(gateway): GatewayState,
    buyer: ShopBuyer,
    form: JsonBody<OrderForm>,
) -> BuyerResult {
    let form = form?;
    let mut cart = match gateway.state_of(&buyer).await? {
        BuyerState::Paid { cart, .. } if cart.order == form.order => cart,
        state => return Ok(reply(buyer, state)),
    };
    let too_old = || ApiError::Invalid("We cannot take this order back here.".to_owned());
    let reference = cart.reference.ok_or_else(too_old)?;
    if gateway.provider.is_undecided(reference).await? {
        return Err(ApiError::Unavailable("the payment is not captured yet".into()));
    }
    gateway.take_all_back(reference).await?;
    cart.items.iter_mut().for_each(|item| item.returned = item.quantity);
    Ok(reply(buyer, BuyerState::Returned { cart }))
}

impl ShopGateway {
    /// A repetition changes nothing. The units of a sealed product are written off.
    pub(super) async fn take_all_back(&self, reference: Reference) -> Result<(), ApiError> {
        let mut result = self.shop.take_back(reference).await?;
        if let TakeBackResult::Refused(ShopRefusal { reason: RefusalReason::Sealed, .. }) = result {
            let all = TakeBack::all(reference).with_id(format!("write-off:{reference}"));
            result = self.shop.take_back(all.write_off(true)).await?;
        }
        let TakeBackResult::Refused(refusal) = result else { return Ok(()) };
        tracing::warn!(%reference, reason = %refusal.reason, "Sluice has refused a return");
        Err(ApiError::Invalid(refusal.message))
    }
}
