//! `sluice position` and `sluice watch`: show the progress of one reservation.

use clap::Args;
use serde_json::{Value as Json, json};
use sluice_client::{Client, QueuePosition, ReservationKey, ReservationState};

use super::group::unknown_group;
use crate::command::input::arguments::{parse_group, parse_reservation_key};
use crate::command::output::{CommandError, CommandOutput, Exit, printer};
use crate::command::server_client::ServerArgs;
use crate::command::stock::order::{find_reservation, reservation_output, unknown_reservation};

/// Show how many events an order system must process until it reaches an order.
#[derive(Debug, Args)]
pub struct PositionArgs {
    /// Name of the consumer group
    #[arg(value_parser = parse_group)]
    group: String,
    /// Id of the order, as `sluice cart hold` printed it
    #[arg(value_parser = parse_reservation_key)]
    id: ReservationKey,
    #[command(flatten)]
    remote: ServerArgs,
}

impl PositionArgs {
    pub(crate) fn run(&self) -> Exit {
        self.remote.run(async |client| self.position(&client).await)
    }

    async fn position(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        let Some(reservation) = find_reservation(client, &self.id).await? else {
            return Ok(unknown_reservation(&self.id));
        };
        let id = self.id.to_string();
        Ok(match client.queue_position(&self.group, &reservation).await? {
            Some(position) => {
                let request = json!({ "group": self.group, "id": id });
                position_output(request, &position, reservation.sequence)
            }
            None if reservation.sequence == 0 => {
                CommandOutput::refusal("no_event", json!({ "id": id }))
            }
            None => unknown_group(&self.group),
        })
    }
}

/// Converts a queue position into output. `events_ahead` is 0 for the next event, and also for an
/// event that was already acknowledged. In the second case, the group's cursor has reached
/// `sequence`, the order's event.
fn position_output(request: Json, position: &QueuePosition, sequence: u64) -> CommandOutput {
    let word = match position.events_ahead {
        _ if position.cursor >= sequence => "acknowledged",
        0 => "next",
        _ => "waiting",
    };
    let output = CommandOutput::success(word, request)
        .field("sequence", sequence)
        .field("events_ahead", position.events_ahead)
        .field("cursor", position.cursor)
        .at(position.at);
    match position.eta {
        Some(eta) => output.field("eta_ms", u64::try_from(eta.as_millis()).unwrap_or(u64::MAX)),
        None => output,
    }
}

/// Show the state of an order and each change until it has ended. The exit code is 0 if it was
/// sold, else 1.
#[derive(Debug, Args)]
pub struct WatchArgs {
    /// Id of the order. If it does not exist yet, the command waits for it
    #[arg(value_parser = parse_reservation_key)]
    id: ReservationKey,
    #[command(flatten)]
    remote: ServerArgs,
}

impl WatchArgs {
    pub(crate) fn run(&self) -> Exit {
        let as_json = self.remote.is_json();
        self.remote.run_lines(async |client| {
            let mut watch = client.watch(self.id.id());
            let mut exit = Exit::Refused;
            let name_id = |error| CommandError::from(error).naming_id(&self.id);
            while let Some(change) = watch.next().await.map_err(name_id)? {
                // A watch has only numbers, so the texts need their own read.
                let Some(mut named) = find_reservation(&client, &self.id).await? else {
                    return Ok(printer::print_result(Ok(unknown_reservation(&self.id)), as_json));
                };
                named.reservation = change;
                exit = if change.state == ReservationState::Confirmed {
                    Exit::Done
                } else {
                    Exit::Refused
                };
                let output = reservation_output(&named)?;
                let text =
                    if as_json { printer::json_line(output.into_json()) } else { output.text() };
                if !printer::try_print(&text)? {
                    break;
                }
            }
            Ok(exit)
        })
    }
}
