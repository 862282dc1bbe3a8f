//! The inputs and the calls of the commands about drops, and what they add to a refusal.

use schemars::JsonSchema;
use serde::Deserialize;
use sluice_client::{Client, DropPhase, DropState};
use sluice_json::refusals::{paused_product, paused_sale};
use sluice_protocol::outcome::Outcome;
use sluice_protocol::report::ReportStatus::{BadTicket, UnknownSale};
use sluice_protocol::report::{Report, refusal};

use super::AdapterCommand;
use super::available::read_figures;
use super::reply::{AdapterReply, AdapterResult, ReplyView};
use super::values::{InputValue, MessageValue, SaleValue, TimeValue, UserValue};
use crate::context::AdapterContext;

/// A drop.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct DropInput {
    /// The name of the drop.
    pub(super) drop: SaleValue,
}

impl DropInput {
    pub(super) async fn show(&self, context: &AdapterContext) -> AdapterResult<ReplyView> {
        let state = context.drop_cache().get(self.drop.as_str()).await?.ok_or(UnknownSale)?;
        Ok(ReplyView::Drop((&*state).into()))
    }
}

/// A drop, or one of its rounds.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct DropResultsInput {
    /// The name of the drop.
    drop: SaleValue,
    /// Only the round or the trial with this `slot_ms`. Default: all rounds, without the trials.
    slot_ms: Option<TimeValue>,
}

impl DropResultsInput {
    pub(super) async fn read(&self, client: &Client) -> AdapterResult<ReplyView> {
        let detail = "no drop has this name, or its results list no round with this slot_ms";
        let sales = client.drop_results(self.drop.as_str(), self.slot_ms.get()).await?;
        Ok(ReplyView::DropSales(
            (&sales.ok_or_else(|| refusal(UnknownSale).detail(detail))?).into(),
        ))
    }
}

/// A user in the waiting room of a drop.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct TurnInput {
    /// The name of the drop.
    drop: SaleValue,
    /// The user whom the ticket names. A cart can have another.
    pub(super) user: UserValue,
}

impl TurnInput {
    pub(super) async fn read(&self, client: &Client) -> AdapterResult<ReplyView> {
        Ok(ReplyView::Turn((&client.turn(self.drop.as_str(), &self.user.0).await?).into()))
    }
}

/// A pause.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct PauseInput {
    /// The name of the drop.
    drop: SaleValue,
    message: Option<MessageValue>,
}

impl PauseInput {
    pub(super) async fn send(&self, client: &Client) -> AdapterResult {
        let message = self.message.as_ref().map_or("", |message| &message.0);
        Ok(client.pause_sale(self.drop.as_str(), message).await?.report().into())
    }
}

/// Adds the message to the refusal of a paused sale, and the room to that of a cart's ticket.
/// Both come from the caches of the node, so the work of the engine does not grow with the
/// refusals. If a read fails, the refusal stays as it is.
pub(super) async fn with_message(
    context: &AdapterContext,
    command: &AdapterCommand,
    mut reply: AdapterReply,
) -> AdapterReply {
    if reply.report.paused.is_some() {
        let message = Box::pin(pause_message(context, &reply.report)).await;
        reply.report.message = message.or(reply.report.message.take());
    }
    if reply.report.status == BadTicket && matches!(command, AdapterCommand::HoldCart(_)) {
        let entrances = context.drop_cache().entrances();
        let explained = Box::pin(entrances.explain(context.client(), *reply.report));
        return explained.await.into();
    }
    reply
}

async fn pause_message(context: &AdapterContext, report: &Report) -> Option<String> {
    let found = read_figures(context, &[paused_product(report)]).await.ok()?.pop()??;
    let index = report.at?.index;
    let is_outdated =
        |state: &DropState| state.phase != DropPhase::Paused && state.at.index < index;
    let sale = paused_sale(report, &found)?;
    let state = context.drop_cache().get_unless(sale.as_str(), is_outdated).await.ok()??;
    state.pause_message.clone()
}
