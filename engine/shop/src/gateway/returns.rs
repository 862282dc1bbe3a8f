//! Takes a paid order back. A real shop does this when the parcel has arrived.
//!
//! Deliberately not here: the refund. A worker makes it from the event of the return.

use axum::extract::State;
use sluice_client::outcome::Outcome;
use sluice_client::{Return, ReturnOutcome, Status};

use super::buyer_state::{BuyerState, OrderCart};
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
    // The id follows from the order, so a repetition changes nothing.
    let request =
        |word| Return::new(cart.id).with_id(format!("{word}-{}", cart.id)).user(&buyer.user);
    let mut outcome = gateway.return_rest(&cart, request("return")).await?;
    if let ReturnOutcome::Sealed { .. }
    | ReturnOutcome::RefusedEarlier { status: Status::Sealed, .. } = outcome
    {
        outcome = gateway.return_rest(&cart, request("write-off").write_off(true)).await?;
    }
    if !outcome.is_done() {
        let status = outcome.report().status.name();
        tracing::warn!(order = cart.order, status, "Sluice has refused a return");
        return Err(ApiError::Invalid("We cannot take this order back here.".to_owned()));
    }
    cart.items.iter_mut().for_each(|item| item.returned = item.quantity);
    Ok(reply(buyer, BuyerState::Returned { cart }))
}

impl ShopGateway {
    /// Returns all units that are left. If Sluice has folded the order, the rows name them.
    async fn return_rest(
        &self,
        cart: &OrderCart,
        mut request: Return,
    ) -> Result<ReturnOutcome, ApiError> {
        let outcome = self.engine.return_units(&request).await?.outcome;
        if !matches!(outcome, ReturnOutcome::Folded { .. } | ReturnOutcome::IdConflict { .. }) {
            return Ok(outcome);
        }
        for item in cart.items.iter().filter(|item| item.returned < item.quantity) {
            request = request.item(&item.sku, (item.quantity - item.returned) as u32);
        }
        Ok(self.engine.return_units(&request).await?.outcome)
    }
}
