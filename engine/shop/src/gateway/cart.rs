//! The cart: one pair of shoes and some socks, which Sluice holds as one basket.
//!
//! The button cannot order twice, for two reasons. The order id follows from the buyer's turn, so
//! each repetition sends the same id, and Sluice returns the same reservation. And the line gives a
//! turn one ticket, which reserves once.
//!
//! Deliberately not here: the order rows. A worker writes them from the events of Sluice.

use axum::extract::State;
use serde::Deserialize;
use sluice_client::{
    Basket, Error, Itemised, ReservationId, ReserveOutcome, TicketFault, UserId, new_reservation_id,
};

use super::buyer_state::{BuyerRefusal, BuyerState, OrderCart, PaymentProgress};
use super::checkout::{BuyerResult, reply};
use super::error::{ApiError, JsonBody};
use super::session::ShopBuyer;
use super::{GatewayState, ShopGateway};
use crate::catalogue::Article;
use crate::settings::SOCKS_MAX;

/// The reason code of a hold that its buyer has given back.
const BUYER_CANCELLED: u32 = 1;

/// The last version of a cart. It limits the requests to Sluice that one change can cost.
const VERSION_MAX: u16 = 50;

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
    let mut unavailable = Vec::new();
    let mut refusal = BuyerRefusal::SoldOut;
    for shoe in shoes {
        let basket = gateway.basket(&buyer, shoe, form.socks)?.with_ticket(*ticket);
        let result = gateway.reserve(turn.id, buyer.user.id(), basket).await?;
        let lacking = lacking_skus(&result);
        if lacking.is_empty() {
            let state = gateway.state_after(&buyer, result.outcome).await?;
            return Ok(reply(buyer, state));
        }
        if !lacking.contains(&shoe.sku) {
            unavailable = lacking;
            break;
        }
        unavailable.extend(lacking);
        refusal = most_hopeful(refusal, result.outcome);
    }
    // The ticket is still valid, so the buyer can choose another cart.
    let has_choice = gateway.catalogue.shoes().any(|shoe| !unavailable.contains(&shoe.sku));
    let mut reply = reply(buyer, if has_choice { state } else { refusal.into() });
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
    let basket = gateway.basket(&buyer, gateway.shoe(&form.size)?, form.socks)?;
    let mut unavailable = Vec::new();
    if let BuyerState::Held { cart, payment, .. } = gateway.state_of(&buyer).await?
        && (&cart.order, cart.version) == (&form.order, form.version)
        && !matches!(payment, Some(PaymentProgress::Pending))
    {
        unavailable = gateway.replace(&cart, basket).await?;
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
    {
        // The payment may win the race. The state below says which has.
        _ = gateway.engine.cancel(cart.id, BUYER_CANCELLED).await?;
    }
    let state = gateway.state_of(&buyer).await?;
    Ok(reply(buyer, state))
}

impl ShopGateway {
    fn basket(&self, buyer: &ShopBuyer, shoe: &Article, socks: u32) -> Result<Basket, ApiError> {
        // The note carries the name to the workers, so the gateway writes no row.
        let basket = Basket::new(&buyer.user).with_note(buyer.name.as_str()).item(&shoe.sku, 1);
        match (socks, self.catalogue.socks()) {
            (0, _) => Ok(basket),
            (..=SOCKS_MAX, Some(article)) => Ok(basket.item(&article.sku, socks)),
            (_, Some(_)) => Err(format!("A cart takes at most {SOCKS_MAX} pairs of socks.")),
            (_, None) => Err("The shop sells no socks.".to_owned()),
        }
        .map_err(ApiError::Invalid)
    }

    async fn reserve(
        &self,
        turn: ReservationId,
        user: UserId,
        basket: Basket,
    ) -> Result<Itemised<ReserveOutcome>, ApiError> {
        let (id, _) = self.order_of_turn(turn, user).await?;
        Ok(match self.engine.reserve_basket(&basket.clone().with_id(id)).await {
            // Sluice no longer accepts ids as old as the turn. The ticket still reserves only
            // once, and later requests find the order in the database.
            Err(Error::TooOld { .. }) => {
                self.engine.reserve_basket(&basket.with_id(new_reservation_id())).await?
            }
            result => result?,
        })
    }

    /// The state of a buyer after an order for which no units were lacking.
    async fn state_after(
        &self,
        buyer: &ShopBuyer,
        outcome: ReserveOutcome,
    ) -> Result<BuyerState, ApiError> {
        match outcome {
            ReserveOutcome::Reserved { id, .. } => {
                let order = self.engine.whole_order(id).await?;
                self.state_of_order(&order.ok_or_else(|| ApiError::unexpected(&outcome))?).await
            }
            ReserveOutcome::LimitReached { .. } => Ok(BuyerRefusal::LimitReached.into()),
            ReserveOutcome::NotOpen { .. } => Ok(BuyerRefusal::NotOpen.into()),
            ReserveOutcome::Queueing { .. } => Ok(BuyerRefusal::OrderSystemBusy.into()),
            ReserveOutcome::Limited { retry_after, .. } => {
                Err(ApiError::AccountLimited(retry_after))
            }
            // The state shows an earlier order, or why the ticket no longer works.
            ReserveOutcome::Confirmed { .. }
            | ReserveOutcome::Changed { .. }
            | ReserveOutcome::AlreadyConfirmed { .. }
            | ReserveOutcome::UnknownReservation { .. }
            | ReserveOutcome::HoldEnded { .. }
            | ReserveOutcome::Insufficient { .. }
            | ReserveOutcome::SoldOut { .. }
            | ReserveOutcome::Closed { .. }
            | ReserveOutcome::UnknownProduct { .. }
            | ReserveOutcome::IdConflict { .. }
            | ReserveOutcome::Tombstone { .. }
            | ReserveOutcome::Banned { .. }
            | ReserveOutcome::BadTicket { .. }
            | ReserveOutcome::RefusedEarlier { .. }
            | ReserveOutcome::KeyMissing { .. }
            | ReserveOutcome::SecretChanged { .. }
            | ReserveOutcome::Invalid(_) => self.state_of(buyer).await,
            other => Err(ApiError::unexpected(&other)),
        }
    }

    /// Sends a change, and returns the SKUs for which it is refused.
    ///
    /// A refusal uses its version up, so this takes the first version that is not refused. Two tabs
    /// that see the same cart thus compete for the same version, and only one changes the cart.
    async fn replace(&self, cart: &OrderCart, basket: Basket) -> Result<Vec<String>, ApiError> {
        for version in cart.version + 1..=VERSION_MAX {
            let change = basket.clone().with_id(cart.id).version(version);
            let result = self.engine.reserve_basket(&change).await?;
            return match result.outcome {
                ReserveOutcome::RefusedEarlier { .. } => continue,
                ReserveOutcome::Limited { retry_after, .. } => {
                    Err(ApiError::AccountLimited(retry_after))
                }
                ReserveOutcome::Queueing { .. } => {
                    Err(ApiError::Unavailable("the order system lags".into()))
                }
                ReserveOutcome::Reserved { .. }
                | ReserveOutcome::Confirmed { .. }
                | ReserveOutcome::Changed { .. }
                | ReserveOutcome::AlreadyConfirmed { .. }
                | ReserveOutcome::UnknownReservation { .. }
                | ReserveOutcome::HoldEnded { .. }
                | ReserveOutcome::Insufficient { .. }
                | ReserveOutcome::SoldOut { .. }
                | ReserveOutcome::Closed { .. }
                | ReserveOutcome::UnknownProduct { .. }
                | ReserveOutcome::IdConflict { .. }
                | ReserveOutcome::Tombstone { .. }
                | ReserveOutcome::Banned { .. }
                | ReserveOutcome::BadTicket { .. }
                | ReserveOutcome::LimitReached { .. }
                | ReserveOutcome::NotOpen { .. }
                | ReserveOutcome::KeyMissing { .. }
                | ReserveOutcome::SecretChanged { .. }
                | ReserveOutcome::Invalid(_) => {
                    Ok(result.failed_items.iter().map(|item| item.product.to_string()).collect())
                }
                other => Err(ApiError::unexpected(&other)),
            };
        }
        Err(ApiError::Invalid("This cart cannot change again. Pay it, or give it back.".to_owned()))
    }
}

/// Why a buyer gets no pair, after one more size has been refused with this outcome.
fn most_hopeful(earlier: BuyerRefusal, outcome: ReserveOutcome) -> BuyerRefusal {
    let is_sold_out = matches!(
        outcome,
        ReserveOutcome::Insufficient { held: 0, .. } | ReserveOutcome::SoldOut { .. }
    );
    if is_sold_out || matches!(earlier, BuyerRefusal::AllHeld) {
        return earlier;
    }
    let has_closed = matches!(outcome, ReserveOutcome::Closed { .. });
    if has_closed { BuyerRefusal::Closed } else { BuyerRefusal::AllHeld }
}

/// The items of a basket that have closed, or whose units are sold, held, or promised to other
/// buyers in the line.
fn lacking_skus(result: &Itemised<ReserveOutcome>) -> Vec<String> {
    let lacking = result.failed_items.iter().filter(|item| {
        matches!(
            item.outcome,
            ReserveOutcome::Insufficient { .. }
                | ReserveOutcome::SoldOut { .. }
                | ReserveOutcome::Closed { .. }
                | ReserveOutcome::BadTicket { fault: TicketFault::TooManyUnits, .. }
        )
    });
    lacking.map(|item| item.product.to_string()).collect()
}
