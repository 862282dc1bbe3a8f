//! The commands about the line of a sale: its settings, its public state, joins and claims.
//!
//! The public state comes from the cache of the node. So does the reply to a claim whose place is
//! not called. Therefore the load on the engine does not depend on the number of waiting users.
//!
//! Deliberately not here: the fields of the public state (`line_state`), and the check of a place's
//! signature. Only the engine has the key.

use std::time::Duration;

use sluice_access::role::Permission;
use sluice_client::{
    Bytes32, ClaimOutcome, Error, JoinLineOutcome, Line, LineChange, LineOutcome, Place, RateScope,
    SaleName, UserId, WaitEstimate, WaitStage,
};
use sluice_protocol::line::order::late_position;

use super::outcomes::{
    ToReply, bad_ticket, banned, limited, milliseconds, snake_case, unknown_outcome,
};
use super::{AdapterReply, ReplyStatus, ReplyValue};
use crate::context::AdapterContext;

/// The longest time between two claims of a user who is not called, in milliseconds.
const POLL_MS_MAX: u32 = 1000;

/// A user who is not called claims at least this often in each wave. Otherwise the line could call
/// and pass the place between two claims.
const POLLS_PER_WAVE: u32 = 4;

/// What a command does with the line of a sale.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineAction {
    /// Reads its public state from the cache.
    Show,
    /// Creates it, or changes its settings.
    Put(LineChange),
    /// Removes it. Its places and tickets become invalid.
    Remove,
    /// Passes the value of the announced beacon.
    PutBeaconValue(Bytes32),
    /// Adds a user with this tier.
    Join(UserId, u8),
    /// Presents the place of a user who wants this many units.
    Claim(UserId, Place, u32),
}

impl LineAction {
    pub(super) fn permission(&self) -> Permission<'static> {
        match self {
            Self::Show => Permission::Read,
            Self::Join(..) => Permission::Issue,
            Self::Claim(..) => Permission::Buy,
            Self::Put(_) | Self::Remove | Self::PutBeaconValue(_) => Permission::Operate,
        }
    }
}

pub(super) async fn call(
    context: &AdapterContext,
    sale: SaleName,
    action: LineAction,
) -> Result<AdapterReply, Error> {
    let (client, name) = (context.client(), sale.as_str());
    Ok(match action {
        LineAction::Show => {
            context.line_cache().get(name).await?.map_or_else(no_line, |line| line.to_reply())
        }
        LineAction::Put(change) => client.put_line(name, change).await?.to_reply(),
        LineAction::Remove => client.remove_line(name).await?.to_reply(),
        LineAction::PutBeaconValue(value) => client.put_beacon_value(name, value).await?.to_reply(),
        LineAction::Join(user, tier) => client.join_line(name, user, tier).await?.to_reply(),
        LineAction::Claim(user, place, quantity) => {
            claim(context, name, user, &place, quantity).await?
        }
    })
}

async fn claim(
    context: &AdapterContext,
    sale: &str,
    user: UserId,
    place: &Place,
    quantity: u32,
) -> Result<AdapterReply, Error> {
    // After an error, the claim is not sent either. Otherwise all waiting users would send requests
    // to a leader that is already overloaded.
    let line = context.line_cache().get(sale).await?;
    let claims = place.claims();
    let known = line.as_deref().filter(|_| claims.user == user);
    let known = known.and_then(|line| Some((line, line.estimate(place)?)));
    if let Some((line, estimate)) = known
        && !estimate.should_claim
        && line.state.tier(claims.tier).is_some()
    {
        let is_drawn = line.state.ordering_key.is_some();
        let stage = if is_drawn { WaitStage::NotCalled } else { WaitStage::BeforeDraw };
        return Ok(queueing_with_estimate(stage, Duration::MAX, line, estimate));
    }
    let outcome = context.client().claim_ticket(sale, user, place, quantity).await?;
    Ok(match (outcome, known) {
        (ClaimOutcome::Queueing { stage, retry_after, .. }, Some((line, estimate))) => {
            queueing_with_estimate(stage, retry_after, line, estimate)
        }
        _ => outcome.to_reply(),
    })
}

/// The reply to a claim that must wait. It is a success, because the user keeps the place.
fn queueing(stage: WaitStage, retry_after_ms: u32) -> AdapterReply {
    let reply = AdapterReply::success(ReplyStatus::Queueing).with("stage", snake_case(stage));
    reply.with("retry_after_ms", retry_after_ms)
}

/// As [`queueing`], with an estimate from the cached state of the line.
fn queueing_with_estimate(
    stage: WaitStage,
    retry_after: Duration,
    line: &Line,
    mut estimate: WaitEstimate,
) -> AdapterReply {
    let mut retry_after_ms = milliseconds(retry_after);
    if stage == WaitStage::Applicant {
        // The wave may end at the next claim. The cached state may be older than the wave.
        estimate.wait_ms_min = estimate.wait_ms_min.min(retry_after_ms.into());
    } else {
        let poll_ms = POLL_MS_MAX.min(line.state.settings.wave_ms / POLLS_PER_WAVE);
        retry_after_ms = retry_after_ms.min(poll_ms);
    }
    queueing(stage, retry_after_ms)
        .with("phase", snake_case(line.state.phase))
        .with_optional("ahead", estimate.ahead.map(ReplyValue::count))
        .with("ahead_min", ReplyValue::count(estimate.ahead_min))
        .with("ahead_max", ReplyValue::count(estimate.ahead_max))
        .with("wait_ms_min", ReplyValue::count(estimate.wait_ms_min))
        .with_optional("wait_ms_likely", estimate.wait_ms_likely.map(ReplyValue::count))
        .with_optional("wait_ms_max", estimate.wait_ms_max.map(ReplyValue::count))
}

fn no_line() -> AdapterReply {
    AdapterReply::refusal(ReplyStatus::UnknownLine)
}

impl ToReply for LineOutcome {
    fn to_reply(&self) -> AdapterReply {
        match *self {
            Self::Done { changed, .. } => {
                AdapterReply::success(ReplyStatus::Done).with("changed", changed)
            }
            Self::UnknownSale { .. } => AdapterReply::refusal(ReplyStatus::UnknownSale),
            Self::UnknownLine { .. } => no_line(),
            Self::WrongPhase { phase, .. } => {
                let detail = "the announcement can change only until the early list closes, and \
                              the value of the beacon only from then until the start";
                AdapterReply::error(ReplyStatus::WrongPhase, detail)
                    .with("phase", snake_case(phase))
            }
            Self::Invalid(field) => field.to_reply(),
            other => unknown_outcome(other),
        }
    }
}

impl ToReply for JoinLineOutcome {
    fn to_reply(&self) -> AdapterReply {
        match *self {
            Self::Joined { place, .. } => {
                let claims = place.claims();
                let position = claims.is_late.then(|| late_position(claims.number));
                AdapterReply::success(ReplyStatus::Joined)
                    .with("place", place.to_string())
                    .with("late", claims.is_late)
                    .with_optional("position", position.map(ReplyValue::count))
                    .with("line_id", claims.line_id)
                    .with("tier", u32::from(claims.tier))
                    .with("joined_ms", claims.joined_ms)
            }
            Self::UnknownLine { .. } => no_line(),
            Self::Banned { until_ms, reason, .. } => banned(until_ms, reason),
            Self::Closed { .. } => AdapterReply::refusal(ReplyStatus::Closed)
                .with_detail("the sale has closed, or has no product that is not retired"),
            Self::Limited { retry_after } => limited(RateScope::User, retry_after),
            Self::Invalid(field) => field.to_reply(),
            other => unknown_outcome(other),
        }
    }
}

impl ToReply for ClaimOutcome {
    fn to_reply(&self) -> AdapterReply {
        match *self {
            Self::Admitted { ticket, units, .. } => AdapterReply::success(ReplyStatus::Admitted)
                .with("ticket", ticket.to_string())
                .with("units", units)
                .with("latest_ms", ticket.claims().latest_ms),
            Self::Queueing { stage, ahead, retry_after } => {
                queueing(stage, milliseconds(retry_after))
                    .with_optional("ahead", ahead.map(ReplyValue::count))
            }
            Self::PlacePassed { .. } => AdapterReply::refusal(ReplyStatus::PlacePassed),
            Self::BadPlace { fault, .. } => {
                AdapterReply { status: ReplyStatus::BadPlace, ..bad_ticket(fault) }
            }
            Self::LimitReached { .. } => AdapterReply::refusal(ReplyStatus::LimitReached),
            Self::UnknownLine { .. } => no_line(),
            Self::Banned { until_ms, reason, .. } => banned(until_ms, reason),
            Self::Closed { .. } => AdapterReply::refusal(ReplyStatus::Closed),
            Self::Limited { retry_after } => limited(RateScope::User, retry_after),
            Self::Invalid(field) => field.to_reply(),
            other => unknown_outcome(other),
        }
    }
}
