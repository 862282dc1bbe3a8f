//! `sluice show`, `extend` and `cancel`: the commands for one order, by its id.

use clap::Args;
use serde_json::{Value as Json, json};
use sluice_client::outcome::Outcome;
use sluice_client::{Client, Error, NamedReservation, ReservationKey, ReservationState};
use sluice_json::views::{OrderItemJson, reservation_report};
use sluice_protocol::report::{Report, ReportStatus};

use super::replacement::tell_replacements;
use crate::command::input::arguments::{parse_reason, parse_reservation_key};
use crate::command::input::time::{TimeArg, now_ms, parse_duration, parse_time};
use crate::command::input::trace::TraceArgs;
use crate::command::output::{CommandError, CommandOutput, Exit, product_json, user_json};
use crate::command::server_client::ServerArgs;

/// One order, and the servers that have it.
#[derive(Debug, Args)]
pub struct OrderArgs {
    /// Id of the order, as `sluice cart hold` printed it
    #[arg(value_parser = parse_reservation_key)]
    id: ReservationKey,
    #[command(flatten)]
    remote: ServerArgs,
}

impl OrderArgs {
    pub(crate) fn show(&self) -> Exit {
        self.remote.run(async |client| match find_reservation(&client, &self.id).await? {
            Some(found) => {
                let notes = tell_replacements(&client, &found).await?;
                Ok(notes.into_iter().fold(order_output(&client, found).await?, CommandOutput::note))
            }
            None => Ok(unknown_reservation(&self.id)),
        })
    }

    /// Sends a request that can be repeated, and prints its outcome.
    pub(crate) fn decide(
        &self,
        command: &str,
        request: impl AsyncFnOnce(&Client, &ReservationKey) -> Result<Report, Error>,
    ) -> Exit {
        let id = &self.id;
        self.remote.run_repeatable(async |client| {
            let report = request(&client, id).await.map_err(CommandError::from);
            let output =
                report.and_then(|report| CommandOutput::of(command, id_field(id), &report));
            output.map_err(|error| error.naming_id(id))
        })
    }
}

/// Move the deadline of a hold to a later time. It never becomes earlier.
#[derive(Debug, Args)]
pub struct ExtendArgs {
    /// The new deadline, such as +20m for twenty minutes from now, or 2026-11-27T20:30Z
    #[arg(long, value_name = "WHEN", value_parser = parse_deadline)]
    until: TimeArg,
    #[command(flatten)]
    trace: TraceArgs,
    #[command(flatten)]
    order: OrderArgs,
}

fn parse_deadline(text: &str) -> Result<TimeArg, String> {
    if parse_duration(text).is_ok() && !text.trim_start().starts_with('+') {
        return Err(format!("a deadline is a time: write +{} to count from now", text.trim()));
    }
    match parse_time(text)? {
        TimeArg::Never => Err("every hold ends: give a time such as +20m".to_owned()),
        time => Ok(time),
    }
}

impl ExtendArgs {
    pub(crate) fn run(&self) -> Exit {
        self.order.decide("extend", async |client, id| {
            let client = &self.trace.apply(client);
            Ok(client.extend_order(id, self.until.resolve_ms(now_ms())).await?.report())
        })
    }
}

/// Cancel an order, or prevent it if it does not exist yet.
#[derive(Debug, Args)]
pub struct CancelArgs {
    /// Reason code that your shop defines, such as 3. Order systems receive it in the event
    #[arg(long, value_name = "REASON", default_value = "0", value_parser = parse_reason)]
    reason: u32,
    #[command(flatten)]
    trace: TraceArgs,
    #[command(flatten)]
    order: OrderArgs,
}

impl CancelArgs {
    pub(crate) fn run(&self) -> Exit {
        self.order.decide("cancel", async |client, id| {
            let client = &self.trace.apply(client);
            Ok(client.cancel_order(id, self.reason).await?.report())
        })
    }
}

pub(crate) async fn find_reservation(
    client: &Client,
    id: &ReservationKey,
) -> Result<Option<NamedReservation>, CommandError> {
    client.order(id).await.map_err(|error| CommandError::from(error).naming_id(id))
}

/// For the id of a whole order, the text has a table of all items. JSON also has the fields of the
/// first item.
async fn order_output(
    client: &Client,
    found: NamedReservation,
) -> Result<CommandOutput, CommandError> {
    if found.texts.order().is_some_and(|part| part.id.id() == found.id)
        && let Some(order) = client.order_of(found.clone()).await?
    {
        let output = reservation_output(&order.items[0])?;
        let rows = order.items.iter().map(|item| json!(OrderItemJson::from(item)));
        let of_item = ["product", "quantity", "returned", "order", "item", "item_count", "drawn"];
        let mut columns = vec!["product", "quantity", "returned", "drawn"];
        columns.extend(order.items.iter().find_map(|item| item.texts.round()).and(Some("drop")));
        return Ok(output.hide(&of_item).table("items", rows).columns(&columns));
    }
    reservation_output(&found)
}

pub(crate) fn reservation_output(found: &NamedReservation) -> Result<CommandOutput, CommandError> {
    let fields = json!({
        "id": found.id_key().to_string(),
        "state": found.state.name(),
        "final": found.is_final,
        "product": product_json(&found.product_key()),
        "user": user_json(&found.user_key()),
        "quantity": found.quantity,
        "deadline_ms": found.deadline_ms,
        "ended_ms": found.ended_ms,
        "reason": found.reason,
        "sequence": found.sequence,
    });
    let report = reservation_report(found);
    let mut output = CommandOutput::of("show", fields, &report)?.named("reservation");
    // JSON keeps these fields with the value 0, which means that they do not apply.
    for (name, applies) in [
        ("reason", found.state == ReservationState::Cancelled),
        ("product", found.product.0 != 0 || found.texts.product().is_some()),
        ("quantity", found.quantity > 0 || found.state == ReservationState::Applied),
        ("user", found.user.0 != 0 || found.texts.user().is_some()),
    ] {
        if !applies {
            output = output.hide(&[name]);
        }
    }
    if let Some(status) = found.refusal {
        output = output.note_if(true, ReportStatus::of_refusal(status).description());
    }
    Ok(match found.texts.product() {
        Some(_) => output.json_only(json!({ "product_number": found.product.0 })),
        None => output,
    })
}

pub(crate) fn unknown_reservation(id: &ReservationKey) -> CommandOutput {
    CommandOutput::missing(ReportStatus::UnknownReservation, id_field(id))
}

fn id_field(id: &ReservationKey) -> Json {
    json!({ "id": id.to_string() })
}
