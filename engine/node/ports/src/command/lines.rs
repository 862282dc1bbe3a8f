//! The inputs and the calls of the commands about the line of a waiting room.
//!
//! The public state comes from the cache of the node. So does the reply to a claim whose place is
//! not called. Therefore the load on the engine does not depend on the number of waiting users.
//! Such a reply does not check the signature of the place, because only the engine has the key.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use sluice_client::{ClaimOutcome, Client, Error, Line, UserKey, WaitEstimate, WaitStage, Wish};
use sluice_json::views::LineJson;
use sluice_protocol::limits::WISH_ITEMS_MAX;
use sluice_protocol::outcome::Outcome;
use sluice_protocol::report::{Report, ReportStatus, count, refusal};

use super::checkout::ItemInput;
use super::reply::{AdapterReply, AdapterResult};
use super::values::{
    BeaconBytesValue, FlagValue, InputValue, ListValue, LongValue, Or, PlaceValue, QuantityValue,
    SaleValue, TicketValue, TierValue, TraceValue, UserValue,
};
use crate::context::AdapterContext;

/// The longest time between two claims of a user who is not called, in milliseconds.
const POLL_MS_MAX: u32 = 1000;

/// A user who is not called claims at least this often in each wave. Otherwise the line could call
/// and pass the place between two claims.
const POLLS_PER_WAVE: u32 = 4;

/// The line of one draw of a drop.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct LineIdInput {
    pub(super) sale: SaleValue,
    /// The id from the answer to a join.
    pub(super) line_id: LongValue,
}

/// Without an id, it reads the line that admits users, or is the next to do so.
pub(super) async fn read_line(
    context: &AdapterContext,
    sale: &SaleValue,
    line_id: Option<u64>,
) -> Result<Option<Box<LineJson>>, Error> {
    let sale = sale.as_str();
    let cache = context.line_cache();
    let line = match line_id {
        Some(line_id) => cache.get_by_id(sale, line_id).await?,
        None => cache.get(sale).await?,
    };
    let state = match (line, line_id) {
        (Some(line), _) => {
            Some(LineJson::from(&*line).with_room(cache.room(sale).await?.as_deref()))
        }
        (None, Some(id)) => cache.raffle(sale, id).await?.as_deref().map(LineJson::from),
        (None, None) => None,
    };
    Ok(state.map(Box::new))
}

/// The value of the announced beacon.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct BeaconValueInput {
    pub(super) sale: SaleValue,
    pub(super) value: BeaconBytesValue,
}

/// A user who wants a place.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct JoinLineInput {
    pub(super) sale: SaleValue,
    /// The number of the user, or a name of up to 128 bytes.
    pub user: UserValue,
    pub(super) tier: Or<TierValue, 0>,
    #[schemars(skip)]
    pub(super) traceparent: TraceValue,
}

/// A user who wants a ticket.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct ClaimInput {
    sale: SaleValue,
    /// The number of the user, or a name of up to 128 bytes.
    pub user: UserValue,
    /// The signed proof of a join.
    place: Box<PlaceValue>,
    /// The wanted units of any products, if there are no items.
    quantity: Or<QuantityValue, 1>,
    /// The wanted products. The units of the ticket are the first ones of this list.
    items: Option<ListValue<ItemInput, 1, WISH_ITEMS_MAX>>,
    /// Whether the user waits until the waiting room has all items.
    all: Option<FlagValue>,
}

impl ClaimInput {
    /// The wait by the cached state. `None` if the place is of another user or of another line.
    fn estimate(&self, line: &Line) -> Option<WaitEstimate> {
        let place = self.place.get();
        let owner = place.holder();
        let padded = self.user.0.text().and_then(|text| UserKey::padded_number(text.as_bytes()));
        if owner != self.user.0.id() && Some(owner) != padded {
            return None;
        }
        line.estimate(&place)
    }

    /// The cached state can say this only for a tier that it lists.
    fn is_uncalled(&self, line: &Line, estimate: &WaitEstimate) -> bool {
        !estimate.should_claim && line.state.tier(self.place.get().claims().tier).is_some()
    }

    async fn send(&self, client: &Client, wish: Option<&Wish>) -> Result<ClaimOutcome, Error> {
        let sale = self.sale.as_str();
        let place = self.place.get();
        match wish {
            Some(wish) => client.claim_items(sale, &self.user.0, &place, wish).await,
            None => client.claim_ticket(sale, &self.user.0, &place, self.quantity.get()).await,
        }
    }

    fn to_wish(&self) -> Result<Option<Wish>, AdapterReply> {
        let invalid = |field: &'static str, detail: &'static str| {
            Err(refusal(ReportStatus::Invalid).field(field).detail(detail).into())
        };
        let needs_all = self.all.get() == Some(true);
        match &self.items {
            None if needs_all => invalid("all", "all needs items: name the products"),
            None => Ok(None),
            Some(_) if self.quantity.get() != 1 => {
                invalid("quantity", "each item has its own quantity: leave this one out")
            }
            Some(items) => {
                let items = items.0.iter().map(ItemInput::to_pair);
                let wish = items.fold(Wish::default(), |wish, (key, units)| wish.and(key, units));
                Ok(Some(if needs_all { wish.all_or_wait() } else { wish }))
            }
        }
    }
}

/// A user who takes over the ticket of a visitor.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct BindTicketInput {
    /// The ticket of a waiting room. It names the drop.
    pub(super) ticket: Box<TicketValue>,
    /// The number of the user, or a name of up to 128 bytes.
    pub user: UserValue,
}

/// A place, and its new holder.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct MovePlaceInput {
    sale: SaleValue,
    /// The present holder, such as the session of a guest.
    user: UserValue,
    /// The signed proof of a join.
    place: Box<PlaceValue>,
    /// The new holder.
    to: UserValue,
}

impl MovePlaceInput {
    pub(super) async fn send(&self, client: &Client) -> AdapterResult {
        let Self { sale, user, place, to } = self;
        Ok(client.move_place(sale.as_str(), &place.0, &user.0, &to.0).await?.report().into())
    }
}

/// A user who gives a ticket back.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct LeaveLineInput {
    pub(super) sale: SaleValue,
    /// The number of the user, or a name of up to 128 bytes.
    pub user: UserValue,
    /// The signed proof of a join.
    pub(super) place: Box<PlaceValue>,
}

pub(super) async fn claim_ticket(context: &AdapterContext, input: &ClaimInput) -> AdapterResult {
    let wish = input.to_wish()?;
    // After an error, the claim is not sent either. Otherwise all waiting users would send requests
    // to a leader that is already overloaded.
    let line_id = input.place.get().claims().line_id;
    let line = context.line_cache().get_by_id(input.sale.as_str(), line_id).await?;
    let known = line.as_deref().and_then(|line| Some((line, input.estimate(line)?)));
    let outcome = match known {
        Some((line, estimate)) if input.is_uncalled(line, &estimate) => {
            claim_uncalled(context, input, wish.as_ref(), line).await?
        }
        Some(_) | None => input.send(context.client(), wish.as_ref()).await?,
    };
    let Some((line, mut estimate)) = known else { return Ok(outcome.report().into()) };
    Ok(match outcome {
        ClaimOutcome::Queueing { stage, retry_after, .. } => {
            // These count the units of all products.
            if wish.is_some() {
                estimate.wait_ms_likely = None;
                estimate.wait_ms_max = None;
            }
            queueing(stage, retry_after, line, estimate).into()
        }
        ClaimOutcome::Blocked { .. } => outcome.report().phase(line.state.phase).into(),
        _ => outcome.report().into(),
    })
}

/// The outcome for a place that is not called. The engine is asked only what it thinks of a wish
/// that is not in the cache.
async fn claim_uncalled(
    context: &AdapterContext,
    input: &ClaimInput,
    wish: Option<&Wish>,
    line: &Line,
) -> Result<ClaimOutcome, Error> {
    let is_drawn = line.state.ordering_key.is_some();
    let stage = if is_drawn { WaitStage::NotCalled } else { WaitStage::BeforeDraw };
    let waiting = ClaimOutcome::Queueing { stage, ahead: None, retry_after: Duration::MAX };
    let Some(wish) = wish else { return Ok(waiting) };
    let line_id = input.place.get().claims().line_id;
    if let Some(obstacle) = context.wish_cache.get(line_id, wish) {
        return Ok(obstacle.unwrap_or(waiting));
    }
    let outcome = input.send(context.client(), Some(wish)).await?;
    context.wish_cache.put(line_id, wish, outcome);
    Ok(outcome)
}

/// The report of a claim that must wait, with an estimate from the cached state of the line.
fn queueing(
    stage: WaitStage,
    mut retry_after: Duration,
    line: &Line,
    mut estimate: WaitEstimate,
) -> Report {
    if stage == WaitStage::Applicant {
        // The wave may end at the next claim. The cached state may be older than the wave.
        estimate.wait_ms_min = estimate.wait_ms_min.min(retry_after.as_millis() as u64);
    } else {
        let poll_ms = POLL_MS_MAX.min(line.state.settings.wave_ms / POLLS_PER_WAVE);
        retry_after = retry_after.min(Duration::from_millis(poll_ms.into()));
    }
    Report {
        phase: Some(line.state.phase.name()),
        ahead_min: Some(count(estimate.ahead_min)),
        ahead_max: Some(count(estimate.ahead_max)),
        wait_ms_min: Some(count(estimate.wait_ms_min)),
        wait_ms_likely: estimate.wait_ms_likely.map(count),
        wait_ms_max: estimate.wait_ms_max.map(count),
        ..ClaimOutcome::Queueing { stage, ahead: estimate.ahead, retry_after }.report()
    }
}
