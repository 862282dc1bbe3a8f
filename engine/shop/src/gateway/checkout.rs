//! The way of a buyer to the cart: log in, choose a size, and come through the door with a ticket.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Json;
use serde::{Deserialize, Serialize};
use sluice_client::{BindTicketOutcome, Line};

use super::buyer_state::{BuyerRefusal, BuyerState};
use super::error::{ApiError, JsonBody};
use super::listener::RequestSource;
use super::session::{ITEM_COOKIE, LOGIN_COOKIE, SetCookie, ShopBuyer, set_cookie};
use super::{GatewayState, ShopGateway};
use crate::catalogue::Article;
use crate::settings::SALE;

/// The body of most answers.
#[derive(Default, Serialize)]
pub(super) struct BuyerReply {
    name: Option<String>,
    customer: Option<String>,
    /// The number of `customer`, as the list of the line has it.
    user: Option<u64>,
    /// The size for which the buyer waits in the line.
    size: Option<String>,
    /// The SKUs for which this request was refused. It has changed nothing.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) unavailable: Vec<String>,
    #[serde(flatten)]
    state: BuyerState,
}

pub(super) type BuyerResult = Result<Json<BuyerReply>, ApiError>;

pub(super) fn reply(buyer: ShopBuyer, state: BuyerState) -> Json<BuyerReply> {
    let customer = Some(buyer.user.to_string());
    let user = Some(buyer.user.id().0);
    let name = Some(buyer.name);
    let size = buyer.shoe.and_then(|shoe| shoe.size);
    Json(BuyerReply { name, customer, user, size, unavailable: Vec::new(), state })
}

#[derive(Deserialize)]
pub(super) struct LoginForm {
    name: String,
}

pub(super) async fn log_in(
    State(gateway): GatewayState,
    source: RequestSource,
    before: Option<ShopBuyer>,
    form: JsonBody<LoginForm>,
) -> Result<(SetCookie, SetCookie, Json<BuyerReply>), ApiError> {
    let (buyer, session) = ShopBuyer::log_in(&form?.name, &gateway)?;
    // A repeated login keeps the turn.
    let buyer = before.filter(|before| before.user == buyer.user).unwrap_or(buyer);
    let state = gateway.state_of(&buyer).await?;
    let login = set_cookie(LOGIN_COOKIE, &buyer.login_token(&gateway.settings), source);
    Ok((set_cookie("session", &session, source), login, reply(buyer, state)))
}

pub(super) async fn show(State(gateway): GatewayState, buyer: Option<ShopBuyer>) -> BuyerResult {
    let Some(buyer) = buyer else {
        return Ok(Json(BuyerReply::default()));
    };
    let state = gateway.state_of(&buyer).await?;
    Ok(reply(buyer, state))
}

#[derive(Deserialize)]
pub(super) struct SizeForm {
    size: String,
}

/// Chooses the size for which the buyer waits. The place stays.
pub(super) async fn choose_size(
    State(gateway): GatewayState,
    source: RequestSource,
    mut buyer: ShopBuyer,
    form: JsonBody<SizeForm>,
) -> Result<(SetCookie, Json<BuyerReply>), ApiError> {
    let form = form?;
    let shoe = gateway.shoe(&form.size)?;
    buyer.shoe = Some(shoe.clone());
    let state = gateway.state_of(&buyer).await?;
    Ok((set_cookie(ITEM_COOKIE, &shoe.sku, source), reply(buyer, state)))
}

impl ShopGateway {
    pub(super) fn shoe(&self, size: &str) -> Result<&Article, ApiError> {
        let unknown = || ApiError::Invalid(format!("The shop has no size {size:?}."));
        self.catalogue.shoe(size).ok_or_else(unknown)
    }

    pub(super) async fn line(&self) -> Result<Arc<Line>, ApiError> {
        let missing = || ApiError::Unavailable(format!("the sale {SALE} has no line").into());
        self.lines.get(SALE).await?.ok_or_else(missing)
    }

    /// Finds out where a buyer stands. A ticket moves to the buyer's account, so that limits and
    /// bans count the account.
    #[deny(clippy::wildcard_enum_match_arm, reason = "a new outcome needs a decision")]
    pub(super) async fn state_of(&self, buyer: &ShopBuyer) -> Result<BuyerState, ApiError> {
        if self.settings.raffle {
            return self.state_in_raffle(buyer).await;
        }
        let user = buyer.user.id();
        let Some(turn) = buyer.turn else {
            return Ok(self.order_in_database(user).await?.unwrap_or(BuyerState::New));
        };
        let cart = self.cart_name(turn.id, user);
        if let Some(order) = self.engine.cart_order(&cart).await? {
            return self.newest_order(&order).await;
        }
        let outcome = self.engine.bind_ticket(&turn.ticket, &buyer.user).await?;
        let otherwise = match outcome {
            BindTicketOutcome::Admitted { ticket, .. } => {
                return Ok(BuyerState::Admitted { until_ms: ticket.claims().latest_ms, ticket });
            }
            BindTicketOutcome::BadTicket { .. } => BuyerState::Passed,
            BindTicketOutcome::Banned { .. } => BuyerRefusal::Banned.into(),
            BindTicketOutcome::Closed { .. } => BuyerRefusal::Closed.into(),
            BindTicketOutcome::Limited { retry_after, .. } => {
                return Err(ApiError::AccountLimited(retry_after));
            }
            BindTicketOutcome::UnknownLine { .. } | BindTicketOutcome::Invalid(_) => {
                return Err(ApiError::unexpected(&outcome));
            }
            other => return Err(ApiError::unexpected(&other)),
        };
        // Another tab may have used the ticket a moment ago.
        match self.engine.cart_order(&cart).await? {
            Some(order) => self.state_of_order(&order).await,
            None => Ok(self.order_in_database(user).await?.unwrap_or(otherwise)),
        }
    }
}
