//! The cart: one pair of shoes and some socks, which Sluice holds together.
//!
//! The button cannot order twice, for two reasons. The name of the cart follows from the buyer's
//! turn, so each repetition gets the same hold. And the line gives a turn one ticket, which
//! reserves once.
//!
//! Deliberately not here: the order rows. A worker writes them from the events of Sluice.

use std::time::Duration;

use axum::extract::State;
use serde::Deserialize;
use sluice_client::Cart;
use sluice_client::shop::{HoldResult, OfferResult, RefusalReason, ShopRefusal};

use super::buyer_state::{BuyerRefusal, BuyerState, PaymentProgress};
use super::checkout::{BuyerResult, reply};
use super::error::{ApiError, JsonBody};
use super::session::ShopBuyer;
use super::{GatewayState, ShopGateway};
use crate::catalogue::Article;
use crate::settings::SOCKS_MAX;

#[derive(Deserialize)]
pub(super) struct CartForm {
    /// The default is the size for which the buyer has waited.
    size: Option<String>,
    #[serde(default)]
    socks: u32,
}

/// The request names the version that the buyer sees. So a late repetition undoes no newer change.
#[derive(Deserialize)]
pub(super) struct ChangeForm {
    order: String,
    version: u16,
    size: String,
    socks: u32,
}

/// The request names its order. Otherwise a late repetition could act on the next one.
#[derive(Deserialize)]
pub(super) struct OrderForm {
    pub(super) order: String,
}

/// The button. For a buyer who has named no size, it tries one size after the other.
pub(super) async fn order(
    State(gateway): GatewayState,
    buyer: ShopBuyer,
    form: JsonBody<CartForm>,
) -> BuyerResult {
    let form = form?;
    let wanted = form.size.as_ref().map(|size| gateway.shoe(size)).transpose()?;
    let shoes = match wanted.or(buyer.shoe.as_ref()) {
        Some(shoe) => vec![shoe],
        None => gateway.catalogue.shoes().collect(),
    };
    let state = gateway.state_of(&buyer).await?;
    let (BuyerState::Admitted { ticket, .. }, Some(turn)) = (&state, buyer.turn) else {
        return Ok(reply(buyer, state));
    };
    // Of two tabs with different carts, only the first gets this revision.
    let name = gateway.cart_name(turn.id, buyer.user.id());
    let cart = empty_cart(&name, &buyer).revision(1).with_ticket(*ticket);
    let mut unavailable = Vec::new();
    for shoe in shoes {
        let items = gateway.items(shoe, form.socks)?;
        let Some(refusal) = gateway.hold(cart.clone().items(items)).await? else { break };
        if let Some(reason) = refusal_of_buyer(&refusal) {
            return Ok(reply(buyer, reason.into()));
        }
        let lacking = refused_skus(&refusal);
        if !lacking.contains(&shoe.sku) {
            unavailable = lacking;
            break;
        }
        unavailable.extend(lacking);
    }
    // The state shows the order, or why the ticket no longer works.
    let state = gateway.state_of(&buyer).await?;
    if !matches!(state, BuyerState::Admitted { .. }) {
        return Ok(reply(buyer, state));
    }
    let has_choice = gateway.catalogue.shoes().any(|shoe| !unavailable.contains(&shoe.sku));
    let mut reply = reply(buyer, if has_choice { state } else { gateway.shortage().await?.into() });
    reply.unavailable = unavailable;
    Ok(reply)
}

/// Replaces the items of a hold. If one is not available, the buyer keeps the old ones.
pub(super) async fn change(
    State(gateway): GatewayState,
    buyer: ShopBuyer,
    form: JsonBody<ChangeForm>,
) -> BuyerResult {
    let form = form?;
    let items = gateway.items(gateway.shoe(&form.size)?, form.socks)?;
    let mut unavailable = Vec::new();
    if let BuyerState::Held { cart, payment, .. } = gateway.state_of(&buyer).await?
        && (&cart.order, cart.version) == (&form.order, form.version)
        && !matches!(payment, Some(PaymentProgress::Pending))
        && !cart
            .items
            .iter()
            .map(|item| (item.sku.as_str(), item.quantity as u32))
            .eq(items.clone())
        && let Some(name) = &cart.name
    {
        // Two tabs that see the same version compete for one revision.
        let next = empty_cart(name, &buyer).items(items).revision(u64::from(cart.version) + 1);
        match gateway.hold(next).await? {
            Some(ShopRefusal { reason: RefusalReason::Queueing, .. }) => {
                return Err(ApiError::Unavailable("the order system lags".into()));
            }
            Some(refusal) => unavailable = refused_skus(&refusal),
            None => {}
        }
    }
    let state = gateway.state_of(&buyer).await?;
    let mut reply = reply(buyer, state);
    reply.unavailable = unavailable;
    Ok(reply)
}

pub(super) async fn cancel(
    State(gateway): GatewayState,
    buyer: ShopBuyer,
    form: JsonBody<OrderForm>,
) -> BuyerResult {
    let form = form?;
    if let BuyerState::Held { cart, .. } = gateway.state_of(&buyer).await?
        && cart.order == form.order
        && let Some(name) = &cart.name
    {
        // The payment may win the race. The state below says which has.
        _ = gateway.shop.release(empty_cart(name, &buyer)).await?;
    }
    let state = gateway.state_of(&buyer).await?;
    Ok(reply(buyer, state))
}

impl ShopGateway {
    fn items<'a>(&'a self, shoe: &'a Article, socks: u32) -> Result<Vec<(&'a str, u32)>, ApiError> {
        let pair = (shoe.sku.as_str(), 1);
        match (socks, self.catalogue.socks()) {
            (0, _) => Ok(vec![pair]),
            (..=SOCKS_MAX, Some(article)) => Ok(vec![pair, (article.sku.as_str(), socks)]),
            (_, Some(_)) => Err(format!("A cart takes at most {SOCKS_MAX} pairs of socks.")),
            (_, None) => Err("The shop sells no socks.".to_owned()),
        }
        .map_err(ApiError::Invalid)
    }

    /// Returns the refusal, if there is one.
    pub(super) async fn hold(&self, cart: Cart) -> Result<Option<ShopRefusal>, ApiError> {
        let HoldResult::Refused(refusal) = self.shop.hold(cart).await? else { return Ok(None) };
        match refusal.retry_after_ms {
            Some(ms) => Err(ApiError::AccountLimited(Duration::from_millis(ms.into()))),
            None => Ok(Some(refusal)),
        }
    }

    /// The most hopeful reason why a buyer has got no size.
    async fn shortage(&self) -> Result<BuyerRefusal, ApiError> {
        let mut refusal = BuyerRefusal::SoldOut;
        for shoe in self.catalogue.shoes() {
            match self.shop.offer(&shoe.sku).await? {
                OfferResult::NotOnSale { reason: RefusalReason::SoldOut, .. } => {}
                OfferResult::NotOnSale { reason: RefusalReason::Closed, .. } => {
                    refusal = BuyerRefusal::Closed;
                }
                // Free units are promised to other buyers in the line.
                _ => return Ok(BuyerRefusal::AllHeld),
            }
        }
        Ok(refusal)
    }
}

/// The note carries the buyer's name to the workers, so the gateway writes no row.
pub(super) fn empty_cart(name: &str, buyer: &ShopBuyer) -> Cart {
    Cart::new(name, &buyer.user).with_note(buyer.name.as_str())
}

/// A reason that another size would not change.
fn refusal_of_buyer(refusal: &ShopRefusal) -> Option<BuyerRefusal> {
    match refusal.reason {
        RefusalReason::LimitReached => Some(BuyerRefusal::LimitReached),
        RefusalReason::NotOpen => Some(BuyerRefusal::NotOpen),
        RefusalReason::Paused => Some(BuyerRefusal::Paused),
        RefusalReason::Queueing => Some(BuyerRefusal::OrderSystemBusy),
        _ => None,
    }
}

fn refused_skus(refusal: &ShopRefusal) -> Vec<String> {
    refusal.items.iter().map(|item| item.product.to_string()).collect()
}
