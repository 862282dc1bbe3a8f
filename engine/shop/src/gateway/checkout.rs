//! The way of a buyer to the cart: log in, choose a size, join the line, and wait for a ticket.

use std::sync::Arc;
use std::time::Duration;

use altcha::{Challenge, Payload};
use axum::Extension;
use axum::extract::State;
use axum::response::Json;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use sluice_client::{
    ClaimOutcome, JoinLineOutcome, LeaveLineOutcome, Line, LinePhase, Place, Wish, WishObstacle,
};

use super::availability::Availability;
use super::buyer_state::{BuyerRefusal, BuyerState, BuyerWait, SizeShortage};
use super::error::{ApiError, JsonBody};
use super::funnel::GatewayStage;
use super::listener::RequestSource;
use super::session::{SetCookie, ShopBuyer, set_cookie};
use super::{GatewayState, ShopGateway};
use crate::catalogue::Article;
use crate::settings::SALE;

/// The interval at which a page without a call asks for a new estimate, in milliseconds.
const ESTIMATE_INTERVAL_MS: u64 = 10_000;

/// How long a join waits for Sluice. It is long, because a user may repeat a late join only a few
/// times. It is shorter than the timeout of the page.
const JOIN_DEADLINE: Duration = Duration::from_secs(4);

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
    Extension(source): Extension<RequestSource>,
    before: Option<ShopBuyer>,
    form: JsonBody<LoginForm>,
) -> Result<(SetCookie, Json<BuyerReply>), ApiError> {
    let (buyer, session) = ShopBuyer::log_in(&form?.name, &gateway)?;
    // A repeated login keeps the place.
    let buyer = before.filter(|before| before.user == buyer.user).unwrap_or(buyer);
    let state = gateway.state_of(&buyer).await?;
    Ok((set_cookie("session", &session, source), reply(buyer, state)))
}

pub(super) async fn challenge(
    State(gateway): GatewayState,
    buyer: ShopBuyer,
) -> Result<Json<Challenge>, ApiError> {
    Ok(Json(gateway.proof_of_work.challenge(buyer.user.id())?))
}

#[deny(clippy::wildcard_enum_match_arm, reason = "a new outcome needs a decision")]
pub(super) async fn join(
    State(gateway): GatewayState,
    Extension(source): Extension<RequestSource>,
    buyer: ShopBuyer,
    proof: JsonBody<Payload>,
) -> Result<(Option<SetCookie>, Json<BuyerReply>), ApiError> {
    if !gateway.proof_of_work.is_solved(buyer.user.id(), &proof?.0) {
        return Err(ApiError::WrongWork);
    }
    gateway.funnel.count(GatewayStage::WorkVerified);
    let state = gateway.state_of(&buyer).await?;
    if !state.may_join() {
        return Ok((None, reply(buyer, state)));
    }
    // No error may follow the join, because the buyer would not get the place.
    let line = gateway.line().await?;
    let engine = gateway.engine.with_deadline(JOIN_DEADLINE);
    let outcome = engine.join_line(SALE, &buyer.user, 0).await?;
    let refusal = match outcome {
        JoinLineOutcome::Joined { place, .. } => {
            gateway.funnel.count(GatewayStage::Joined);
            let cookie = set_cookie("place", &place.to_string(), source);
            let state = gateway.waiting(&line, &place, 0, None);
            return Ok((Some(cookie), reply(buyer, state)));
        }
        JoinLineOutcome::Banned { .. } => BuyerRefusal::Banned,
        JoinLineOutcome::Closed { .. } => BuyerRefusal::Closed,
        JoinLineOutcome::Limited { retry_after, .. } => {
            return Err(ApiError::AccountLimited(retry_after));
        }
        JoinLineOutcome::UnknownLine { .. } | JoinLineOutcome::Invalid(_) => {
            return Err(ApiError::unexpected(&outcome));
        }
        other => return Err(ApiError::unexpected(&other)),
    };
    Ok((None, reply(buyer, refusal.into())))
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
    Extension(source): Extension<RequestSource>,
    mut buyer: ShopBuyer,
    form: JsonBody<SizeForm>,
) -> Result<(SetCookie, Json<BuyerReply>), ApiError> {
    let form = form?;
    buyer.shoe = Some(gateway.shoe(&form.size)?.clone());
    let state = gateway.state_of(&buyer).await?;
    Ok((set_cookie("size", &form.size, source), reply(buyer, state)))
}

/// Gives the turn to the next buyer, and forgets the place.
pub(super) async fn leave(
    State(gateway): GatewayState,
    Extension(source): Extension<RequestSource>,
    buyer: ShopBuyer,
    body: JsonBody<IgnoredAny>,
) -> Result<(Option<SetCookie>, Json<BuyerReply>), ApiError> {
    _ = body?;
    let state = gateway.state_of(&buyer).await?;
    let (BuyerState::Admitted { .. }, Some(place)) = (&state, buyer.place) else {
        return Ok((None, reply(buyer, state)));
    };
    let outcome = gateway.engine.leave_line(SALE, &buyer.user, &place).await?;
    match outcome {
        LeaveLineOutcome::Done { .. } => {}
        LeaveLineOutcome::Limited { retry_after, .. } => {
            return Err(ApiError::AccountLimited(retry_after));
        }
        LeaveLineOutcome::BadPlace { .. }
        | LeaveLineOutcome::UnknownLine { .. }
        | LeaveLineOutcome::Invalid(_) => return Err(ApiError::unexpected(&outcome)),
        other => return Err(ApiError::unexpected(&other)),
    }
    Ok((Some(set_cookie("place", "", source)), reply(buyer, BuyerState::New)))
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

    /// Finds out where a buyer stands. If the line has called the buyer, it claims the ticket.
    #[deny(clippy::wildcard_enum_match_arm, reason = "a new outcome needs a decision")]
    pub(super) async fn state_of(&self, buyer: &ShopBuyer) -> Result<BuyerState, ApiError> {
        let line = self.line().await?;
        let Some((place, estimate)) =
            buyer.place.and_then(|place| Some((place, line.estimate(&place)?)))
        else {
            return Ok(self.order_in_database(buyer.user.id()).await?.unwrap_or(BuyerState::New));
        };
        // Most buyers end here, and cost Sluice nothing.
        if !estimate.should_claim {
            let shortage = self.shortage_of(buyer, None);
            return Ok(self.waiting(&line, &place, ESTIMATE_INTERVAL_MS, shortage));
        }
        if let (_, Some(order)) = self.order_of_place(&line, &place).await? {
            return self.newest_order(&order).await;
        }
        let outcome = self.claim(buyer, &place).await?;
        let otherwise = match outcome {
            ClaimOutcome::Admitted { ticket, .. } => {
                return Ok(BuyerState::Admitted { until_ms: ticket.claims().latest_ms, ticket });
            }
            ClaimOutcome::Queueing { retry_after, .. } => {
                return Ok(self.waiting(&line, &place, retry_after.as_millis() as u64, None));
            }
            ClaimOutcome::Blocked { obstacle, retry_after, .. } => {
                let shortage = self.shortage_of(buyer, Some(obstacle));
                return Ok(self.waiting(&line, &place, retry_after.as_millis() as u64, shortage));
            }
            ClaimOutcome::PlacePassed { .. } => BuyerState::Passed,
            ClaimOutcome::BadPlace { .. } => BuyerState::New,
            ClaimOutcome::LimitReached { .. } => BuyerRefusal::LimitReached.into(),
            ClaimOutcome::Banned { .. } => BuyerRefusal::Banned.into(),
            ClaimOutcome::Closed { .. } => BuyerRefusal::Closed.into(),
            ClaimOutcome::Limited { retry_after, .. } => {
                return Err(ApiError::AccountLimited(retry_after));
            }
            ClaimOutcome::UnknownLine { .. }
            | ClaimOutcome::UnknownProduct { .. }
            | ClaimOutcome::Invalid(_) => {
                return Err(ApiError::unexpected(&outcome));
            }
            other => return Err(ApiError::unexpected(&other)),
        };
        // Another tab may have used the ticket a moment ago.
        match self.order_of_place(&line, &place).await? {
            (_, Some(order)) => self.state_of_order(&order).await,
            (_, None) => Ok(self.order_in_database(buyer.user.id()).await?.unwrap_or(otherwise)),
        }
    }

    async fn claim(&self, buyer: &ShopBuyer, place: &Place) -> Result<ClaimOutcome, ApiError> {
        if let Some(shoe) = &buyer.shoe {
            let wish = Wish::new(shoe.id, 1);
            match self.engine.claim_items(SALE, &buyer.user, place, &wish).await? {
                // The turn for the earlier size has come. A claim without items returns its ticket.
                ClaimOutcome::Blocked { obstacle: WishObstacle::OtherTicket, .. } => {}
                outcome => return Ok(outcome),
            }
        }
        Ok(self.engine.claim_ticket(SALE, &buyer.user, place, 1).await?)
    }

    /// Why the buyer may wait in vain. `obstacle` is what the line has said about the size.
    fn shortage_of(
        &self,
        buyer: &ShopBuyer,
        obstacle: Option<WishObstacle>,
    ) -> Option<SizeShortage> {
        match (self.availability_of(buyer.shoe.as_ref()?), obstacle) {
            (Some(Availability::NotOpen), _) => Some(SizeShortage::NotOpen),
            (_, Some(WishObstacle::AllTaken)) => Some(SizeShortage::AllHeld),
            (_, Some(WishObstacle::Outnumbered)) => Some(SizeShortage::Outnumbered),
            (Some(Availability::SoldOut), _) => Some(SizeShortage::SoldOut),
            (Some(Availability::Closed), _) => Some(SizeShortage::Closed),
            (Some(Availability::OnSale) | None, _) => None,
        }
    }

    /// The state of a buyer who has a place and no ticket.
    fn waiting(
        &self,
        line: &Line,
        place: &Place,
        retry_after_ms: u64,
        shortage: Option<SizeShortage>,
    ) -> BuyerState {
        let shortage = match (self.phase_of(line), shortage) {
            (LinePhase::NoStock, _) => return BuyerRefusal::SoldOut.into(),
            (LinePhase::Closed, _) => return BuyerRefusal::Closed.into(),
            // A postponed sale promises no pair, although no buyer holds one.
            (LinePhase::Paused, Some(SizeShortage::AllHeld)) => None,
            _ => shortage,
        };
        let position = line.state.draw().map(|draw| place.claims().position(&draw));
        let estimate = line.estimate(place).unwrap_or_default();
        BuyerState::Waiting(BuyerWait::new(position, estimate, retry_after_ms, shortage))
    }
}
