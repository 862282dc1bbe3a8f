//! `sluice reserve`, `extend`, `confirm`, `cancel`, `resolve`, `show`: commands for single
//! reservations, by hand or in scripts.

use std::time::Duration;

use clap::Args;
use serde_json::{Value as Json, json};
use sluice_client::outcome::Outcome;
use sluice_client::{
    Client, DropRound, Error, Lookup, NamedReservation, NamedReserve, ProductKey, ReservationKey,
    ReservationState, Ticket, UserKey,
};
use sluice_json::refusals::{with_drawn_product, with_pause_message};
use sluice_json::views::{OrderItemJson, reservation_report, with_cause, with_finality};
use sluice_protocol::report::{Report, ReportStatus};

use super::bindings::with_refusal_advice;
use super::product_output::as_stored;
use super::replacement::tell_replacements;
use super::single_use::{fixes_id, warn_if_used_up};
use crate::command::input::arguments::{
    parse_note, parse_product_key, parse_quantity, parse_reason, parse_reservation_key,
    parse_ticket, parse_user_key, parse_version,
};
use crate::command::input::buyer_keys::BuyerKeyArgs;
use crate::command::input::time::{TimeArg, now_ms, parse_duration, parse_time};
use crate::command::input::trace::TraceArgs;
use crate::command::output::{
    CommandError, CommandOutput, Exit, product_json, stored_user_json, user_json,
};
use crate::command::server_client::ServerArgs;

/// After `limit_reached`, the output has at most this many holds of the user, and as many sales.
const OWN_RESERVATIONS_MAX: usize = 10;

/// Reserve units of a product for a user.
#[derive(Debug, Args)]
pub struct ReserveArgs {
    /// Number or name of the product, such as 42 or SNK-42
    #[arg(value_parser = parse_product_key)]
    product: ProductKey,
    /// Number or name of the user, such as 7 or ann@example.com
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    user: UserKey,
    /// Number of units
    #[arg(long, value_name = "UNITS", default_value = "1", value_parser = parse_quantity)]
    quantity: u32,
    /// Id of this request: a UUID, or a text such as an order number. If you repeat the request
    /// with the same id, it takes effect only once [default: the id of a single-use ticket, or a
    /// new id]
    #[arg(long, value_parser = parse_reservation_key)]
    id: Option<ReservationKey>,
    /// Add this text of up to 256 bytes to each event of the reservation
    #[arg(long, value_name = "TEXT", value_parser = parse_note)]
    note: Option<String>,
    #[command(flatten)]
    buyer: BuyerKeyArgs,
    /// Ticket of the user, as `sluice sale ticket` or your gateway issued it
    #[arg(long, value_name = "TICKET", value_parser = parse_ticket)]
    ticket: Option<Ticket>,
    /// How long the units are held, such as 20m [default: the hold time of the product]
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    hold: Option<Duration>,
    #[command(flatten)]
    trace: TraceArgs,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ReserveArgs {
    pub(crate) fn run(&self) -> Exit {
        let mut order = NamedReserve::new(&self.product, &self.user, self.quantity)
            .hold_for(self.hold)
            .with_keys(self.buyer.keys.clone())
            .with_note(self.note.clone().unwrap_or_default());
        // An id from `--id` may have been sent before. So the client crate treats a request with a
        // given id as a possible retry.
        if let Some(id) = &self.id {
            order = order.with_id(id);
        }
        if let Some(ticket) = self.ticket {
            order = order.with_ticket(ticket);
        }
        self.remote.run(async |client| {
            let client = self.trace.apply(&client);
            self.reserve(&client, &order).await.map_err(|error| error.naming_id(&order.key()))
        })
    }

    async fn reserve(
        &self,
        client: &Client,
        order: &NamedReserve,
    ) -> Result<CommandOutput, CommandError> {
        let id = order.key();
        let report = client.reserve_with_details(order).await?.report();
        if fixes_id(self.ticket, &id) {
            warn_if_used_up(client, &id, &report).await;
        }
        let fields = json!({
            "id": id.to_string(),
            "product": product_json(&as_stored(client, &self.product).await),
            "user": stored_user_json(client, &self.user).await,
            "quantity": self.quantity,
        });
        let report = with_details(client, &id, report).await;
        let report = with_drawn_product(client, &self.product, report).await;
        let report = with_pause_message(client, Some(self.product.clone()), report).await;
        let output = CommandOutput::of("reserve", fields, &report)?;
        let mut output = with_refusal_advice(client, Some(&self.product), &report, output).await;
        if report.status == ReportStatus::LimitReached && report.unpaid_holds.is_none() {
            output = self.with_own_reservations(client, output, &report).await;
        }
        let note = "This id keeps its outcome. To try the order again, use another id, such as the \
            same text with /2 at its end.";
        Ok(output.note_if(id.text().is_some() && is_used_up(&report), note))
    }

    /// Under a drop, only the orders of its present round count.
    /// Also says whether the limit for this kind of key counts all slots.
    async fn limiting_round(
        &self,
        client: &Client,
        kind: Option<&str>,
    ) -> Option<(DropRound, bool)> {
        let offer =
            client.availability(std::slice::from_ref(&self.product)).await.ok()?.pop()??;
        let (status, _) = client.drop_calls(offer.sale?.as_str()).ok()?.status().await.ok()??;
        let terms = status.terms?;
        let limit = terms.key_limits.iter().find(|limit| Some(limit.kind.as_str()) == kind);
        let counts_all = kind == Some("user") || limit.is_some_and(|it| terms.counts_all_slots(it));
        Some((status.trial.or(status.round)?.round, counts_all))
    }

    /// Adds what counts towards the limit. The refusal is certain even if this read fails.
    async fn with_own_reservations(
        &self,
        client: &Client,
        output: CommandOutput,
        report: &Report,
    ) -> CommandOutput {
        let kind = report.key_name.as_deref();
        let lookup = match self.buyer.keys.iter().find(|key| Some(key.kind.as_str()) == kind) {
            Some(key) => Lookup::of_user(key.to_string()),
            None if kind.is_some() => Lookup::of_user(&self.user),
            None => Lookup::of_user(&self.user).limit_of(&self.product),
        };

        let mut rows = Vec::new();
        let mut units = 0;
        let round = self.limiting_round(client, kind).await;
        let counts = |found: &NamedReservation| {
            round.is_none_or(|(round, counts_all)| match found.texts.round() {
                Some(own) if counts_all || report.renews_ms.is_some() => own.drop == round.drop,
                own => own == Some(round),
            })
        };
        for state in [ReservationState::Held, ReservationState::Confirmed] {
            let Ok(Some(mut page)) = client.look_up(&lookup.clone().state(state)).await else {
                break;
            };
            page.reservations.retain(counts);
            page.reservations.truncate(OWN_RESERVATIONS_MAX);
            units += page.reservations.iter().map(|found| u64::from(found.quantity)).sum::<u64>();
            rows.extend(page.reservations.iter().map(|found| {
                json!({
                    "id": found.id_key().to_string(), "state": found.state.name(),
                    "product": product_json(&found.product_key()),
                    "quantity": found.quantity, "deadline_ms": found.deadline_ms,
                })
            }));
        }
        let note = "Purchases that were imported from Redis count too, and so do those whose \
                    return period has ended.";
        let output = output.note_if(Some(units) < report.user_units, note);
        if rows.is_empty() { output } else { output.table("reservations", rows) }
    }
}

/// Whether a reserve has found that its id can never hold units again.
fn is_used_up(report: &Report) -> bool {
    use ReportStatus::{Cancelled, Expired, Tombstone};
    report.refusal.is_some() || matches!(report.status, Cancelled | Expired | Tombstone)
}

/// One reservation, and the servers that have it.
#[derive(Debug, Args)]
pub struct ReservationArgs {
    /// Id of the order, as `sluice cart hold` printed it
    #[arg(value_parser = parse_reservation_key)]
    id: ReservationKey,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ReservationArgs {
    pub(crate) fn show(&self) -> Exit {
        self.remote.run(async |client| match find_reservation(&client, &self.id).await? {
            Some(found) => {
                let notes = tell_replacements(&client, &found).await?;
                Ok(notes.into_iter().fold(order_output(&client, found).await?, CommandOutput::note))
            }
            None => Ok(unknown_reservation(&self.id)),
        })
    }
}

/// Confirm a reservation after the payment.
#[derive(Debug, Args)]
pub struct ConfirmArgs {
    /// Confirm only if the order still has this version, which was paid [default: any]
    #[arg(long = "order-version", value_name = "N", value_parser = parse_version::<1>)]
    version: Option<u16>,
    #[command(flatten)]
    buyer: BuyerKeyArgs,
    #[command(flatten)]
    trace: TraceArgs,
    #[command(flatten)]
    reservation: ReservationArgs,
}

impl ConfirmArgs {
    pub(crate) fn run(&self) -> Exit {
        let ReservationArgs { id, remote } = &self.reservation;
        decide(remote, id, "confirm", async |client, id| {
            let client = &self.trace.apply(client);
            let outcome = client.confirm_with_keys(id, self.version, &self.buyer.keys).await?;
            Ok(with_cause(client, id.id(), outcome.report()).await)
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
    reservation: ReservationArgs,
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
        let ReservationArgs { id, remote } = &self.reservation;
        decide(remote, id, "extend", async |client, id| {
            let client = &self.trace.apply(client);
            Ok(client.extend_order(id, self.until.resolve_ms(now_ms())).await?.report())
        })
    }
}

/// Cancel a reservation, or prevent it if it does not exist yet.
#[derive(Debug, Args)]
pub struct CancelArgs {
    /// Reason code that your shop defines, such as 3. Order systems receive it in the event
    #[arg(long, value_name = "REASON", default_value = "0", value_parser = parse_reason)]
    reason: u32,
    #[command(flatten)]
    trace: TraceArgs,
    #[command(flatten)]
    reservation: ReservationArgs,
}

impl CancelArgs {
    pub(crate) fn run(&self) -> Exit {
        let ReservationArgs { id, remote } = &self.reservation;
        decide(remote, id, "cancel", async |client, id| {
            let client = &self.trace.apply(client);
            Ok(client.cancel_order(id, self.reason).await?.report())
        })
    }
}

/// Show the outcome of an id. If it has none, make sure that it never gets one.
#[derive(Debug, Args)]
pub struct ResolveArgs {
    /// Id of a reservation, restock, write-off, count or return
    #[arg(value_parser = parse_reservation_key)]
    id: ReservationKey,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ResolveArgs {
    pub(crate) fn run(&self) -> Exit {
        decide(&self.remote, &self.id, "resolve", async |client, id| {
            Ok(with_details(client, id, client.resolve_with_details(id).await?.report()).await)
        })
    }
}

/// Sends a request that can be repeated, and prints its outcome.
fn decide(
    remote: &ServerArgs,
    id: &ReservationKey,
    command: &str,
    request: impl AsyncFnOnce(&Client, &ReservationKey) -> Result<Report, Error>,
) -> Exit {
    remote.run_repeatable(async |client| {
        let report = request(&client, id).await.map_err(CommandError::from);
        let output = report.and_then(|report| CommandOutput::of(command, id_field(id), &report));
        output.map_err(|error| error.naming_id(id))
    })
}

/// Reads why a hold was cancelled, or whether its expiry is final.
async fn with_details(client: &Client, id: &ReservationKey, report: Report) -> Report {
    with_cause(client, id.id(), with_finality(client, id.id(), report).await).await
}

pub(crate) async fn find_reservation(
    client: &Client,
    id: &ReservationKey,
) -> Result<Option<NamedReservation>, CommandError> {
    client.order(id).await.map_err(|error| CommandError::from(error).naming_id(id))
}

/// For the id of a basket, the text has a table of all items. JSON also keeps the fields of the
/// first item, so that a script for single reservations can read it.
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
