//! The raffle and the waiting list. A cart waits in Sluice, which makes its hold at its turn. From
//! then on it is an ordinary order, which its buyer pays or gives back.
//!
//! Deliberately not here: telling the winners. A worker does that from the events of Sluice.

use axum::extract::State;
use serde::Deserialize;
use serde::de::IgnoredAny;
use sluice_client::shop::ShownCart;

use super::buyer_state::BuyerState;
use super::cart::empty_cart;
use super::checkout::{BuyerResult, reply};
use super::error::{ApiError, JsonBody};
use super::session::ShopBuyer;
use super::{GatewayState, ShopGateway};

#[derive(Deserialize)]
pub(super) struct EntryForm {
    size: String,
}

/// Enters the cart, or changes its size. Before the draw it gets a lot, and later a place.
pub(super) async fn enter(
    State(gateway): GatewayState,
    buyer: ShopBuyer,
    form: JsonBody<EntryForm>,
) -> BuyerResult {
    let shoe = gateway.shoe(&form?.size)?;
    let cart = empty_cart(&gateway.entry_name(&buyer), &buyer).item(&shoe.sku, 1).wait(true);
    if let Some(refusal) = gateway.hold(cart).await? {
        return Err(ApiError::Invalid(refusal.message));
    }
    let state = gateway.state_of(&buyer).await?;
    Ok(reply(buyer, state))
}

/// A buyer whose offer has come meanwhile sees it, and can decide again.
pub(super) async fn withdraw(
    State(gateway): GatewayState,
    buyer: ShopBuyer,
    form: JsonBody<IgnoredAny>,
) -> BuyerResult {
    _ = form?;
    if let BuyerState::Waiting { .. } = gateway.state_of(&buyer).await? {
        _ = gateway.shop.release(empty_cart(&gateway.entry_name(&buyer), &buyer)).await?;
    }
    let state = gateway.state_of(&buyer).await?;
    Ok(reply(buyer, state))
}

/// This route stands for the buyer's mail program.
pub(super) async fn mail(
    State(gateway): GatewayState,
    buyer: ShopBuyer,
) -> Result<String, ApiError> {
    let messages = gateway.database.inbox(buyer.user.id()).await?.messages;
    Ok(if messages.is_empty() { "You have no mail.".to_owned() } else { messages.join("\n\n") })
}

impl ShopGateway {
    pub(super) async fn state_in_raffle(&self, buyer: &ShopBuyer) -> Result<BuyerState, ApiError> {
        let cart = self.entry_name(buyer);
        if let ShownCart::Waiting { items, ahead, .. } = self.shop.show(&cart).await? {
            return Ok(BuyerState::Waiting { sku: items[0].product.to_string(), ahead });
        }
        match self.engine.cart_order(&cart).await? {
            Some(order) => self.state_of_order(&order).await,
            None => Ok(self.order_in_database(buyer.user.id()).await?.unwrap_or(BuyerState::New)),
        }
    }

    /// Each account has one cart, so its buyer finds it on any device.
    fn entry_name(&self, buyer: &ShopBuyer) -> String {
        format!("entry-{:032x}", self.cart_names.number(&buyer.user.to_string()))
    }
}
