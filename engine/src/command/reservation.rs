//! `sluice reserve`, `confirm`, `cancel`, `resolve`, `show`: commands for single reservations, by
//! hand or in scripts.
//!
//! Deliberately not here: many reservations at once. Use the client crate for that.

use std::time::Duration;

use clap::Args;
use sluice_client::{
    CancelOutcome, ConfirmOutcome, HoldOutcome, NOT_SCHEDULED, ProductId, RateScope, Reservation,
    ReservationId, Reserve, ReserveOutcome, Resolution, Ticket, TicketFault, UserId,
};

use super::arguments::{
    parse_product, parse_quantity, parse_reason, parse_reservation, parse_ticket, parse_user,
};
use super::command_output::FieldValue::{Flag, Named, Number, Text, Time, Units};
use super::command_output::{
    CommandOutput, insufficient_output, invalid_output, snake_case_name, unknown_outcome,
};
use super::exit::Exit;
use super::printer::CommandError;
use super::server_client::ServerArgs;
use super::time::HumanDuration;

/// Reserve units of a product for a user.
#[derive(Debug, Args)]
pub struct ReserveArgs {
    /// Id of the product, such as 42
    #[arg(value_parser = parse_product)]
    product: ProductId,
    /// Id of the user, such as 7
    #[arg(long, value_name = "USER", value_parser = parse_user)]
    user: UserId,
    /// Number of units
    #[arg(long, value_name = "UNITS", default_value = "1", value_parser = parse_quantity)]
    quantity: u32,
    /// Id of this request, 32 hexadecimal digits. If you repeat the request with the same id, it
    /// takes effect only once [default: the id of a single-use ticket, or a new id]
    #[arg(long, value_parser = parse_reservation)]
    id: Option<ReservationId>,
    /// Ticket of the user, as `sluice sale ticket` or your gateway issued it
    #[arg(long, value_name = "TICKET", value_parser = parse_ticket)]
    ticket: Option<Ticket>,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ReserveArgs {
    pub(super) fn run(&self) -> Exit {
        let request = Reserve::new(self.product, self.user, self.quantity);
        // An id from `--id` may have been sent before. So the client crate treats a request with a
        // given id as a possible retry.
        let request = self.id.map_or(request, |id| request.with_id(id));
        let request = self.ticket.map_or(request, |ticket| request.with_ticket(ticket));
        self.remote.run(async |client| match client.reserve_with(request).await? {
            ReserveOutcome::Limited { id, scope, retry_after } => {
                Err(limited_error(scope, retry_after).field("id", id.to_string()))
            }
            ReserveOutcome::Queueing { id } => Err(queueing_error(id)),
            outcome => Ok(reserve_output(&request, &outcome)),
        })
    }
}

/// Creates the error for the outcome `Queueing`. The server has done nothing, and may accept the
/// same request later. So this is an error and not a refusal.
fn queueing_error(id: ReservationId) -> CommandError {
    let message = format!(
        "an order system lags too much, so the server accepts no new reservations: nothing was done. Try \
        again later with --id {id}"
    );
    CommandError::new(Exit::Unavailable, "queueing", message)
        .field("id", id.to_string())
        .field("retryable", true)
}

/// Creates the error for the outcome `Limited`. Like `Queueing`, it is not a final answer.
pub(super) fn limited_error(scope: RateScope, retry_after: Duration) -> CommandError {
    let (scope, ms) = (snake_case_name(scope), retry_after.as_millis() as u64);
    // The text omits fractions of a second, so the time is rounded up.
    let wait = HumanDuration { ms: if ms < 1000 { ms } else { ms.next_multiple_of(1000) } };
    let message = format!(
        "the rate limit of the {scope} is reached: nothing was done. Repeat the command in {wait}"
    );
    CommandError::new(Exit::Unavailable, "limited", message)
        .field("scope", scope)
        .field("retry_after_ms", ms)
        .field("retryable", true)
}

fn bad_ticket_output(fault: TicketFault) -> CommandOutput {
    let output = CommandOutput::refusal("bad_ticket").field("fault", Text(snake_case_name(fault)));
    let note = match fault {
        TicketFault::NotAdmitted => {
            "The ticket was used, or the line has withdrawn it. The user can join the line again."
        }
        TicketFault::TooManyUnits => "The line has promised fewer units. Use a lower --quantity.",
        _ => return output,
    };
    output.note(note.into())
}

fn reserve_output(request: &Reserve, outcome: &ReserveOutcome) -> CommandOutput {
    let output = match *outcome {
        ReserveOutcome::Reserved { deadline_ms, sequence, repeated, .. } => {
            CommandOutput::success("reserved")
                .field("deadline", Time(deadline_ms))
                .field("sequence", Number(sequence))
                .field("repeated", Flag(repeated))
        }
        ReserveOutcome::HoldEnded { outcome: state, sequence, .. } => {
            ended_output(state).field("sequence", Number(sequence))
        }
        ReserveOutcome::RefusedEarlier { status, .. } => {
            CommandOutput::refusal("refused_earlier").field("status", Text(snake_case_name(status)))
        }
        ReserveOutcome::Insufficient { free, held, earliest_return_ms, .. } => {
            insufficient_output(free, held, earliest_return_ms)
        }
        ReserveOutcome::SoldOut { .. } => CommandOutput::refusal("sold_out"),
        ReserveOutcome::LimitReached { limit, user_units, .. } => {
            CommandOutput::refusal("limit_reached")
                .field("limit", Units(limit))
                .field("user_units", Units(user_units))
        }
        ReserveOutcome::NotOpen { opens_ms: NOT_SCHEDULED, .. } => {
            CommandOutput::refusal("not_open")
                .field("opens", Named(Box::new(Time(0)), "not scheduled".to_owned()))
        }
        ReserveOutcome::NotOpen { opens_ms, .. } => {
            CommandOutput::refusal("not_open").field("opens", Time(opens_ms))
        }
        ReserveOutcome::Banned { until_ms, reason, .. } => CommandOutput::refusal("banned")
            .field("until", Time(until_ms))
            .field("reason", Number(reason.into())),
        ReserveOutcome::BadTicket { fault, .. } => bad_ticket_output(fault),
        ReserveOutcome::Closed { closed_ms, .. } => {
            CommandOutput::refusal("closed").field("closed", Time(closed_ms))
        }
        ReserveOutcome::UnknownProduct { .. } => CommandOutput::refusal("unknown_product"),
        ReserveOutcome::IdConflict { .. } => CommandOutput::refusal("id_conflict"),
        ReserveOutcome::Tombstone { .. } => CommandOutput::refusal("tombstone"),
        ReserveOutcome::Invalid(refused) => invalid_output(&refused),
        _ => unknown_outcome(outcome),
    };
    let request_fields = vec![
        ("id", Text(request.reservation_id().to_string())),
        ("product", Number(request.product().0)),
        ("user", Number(request.user().0)),
        ("quantity", Units(u64::from(request.quantity()))),
    ];
    output.prepend(request_fields).at(outcome.at())
}

/// Formats a reservation that has ended. `Confirmed` is a success, because the units of this id are
/// sold.
fn ended_output(state: HoldOutcome) -> CommandOutput {
    match state {
        HoldOutcome::Confirmed => CommandOutput::success("confirmed"),
        HoldOutcome::Cancelled => CommandOutput::refusal("cancelled"),
        HoldOutcome::Expired => CommandOutput::refusal("expired"),
    }
}

/// Confirm a held reservation after payment. Its units are sold permanently.
#[derive(Debug, Args)]
pub struct ConfirmArgs {
    /// Id of the reservation, as `sluice reserve` printed it
    #[arg(value_parser = parse_reservation)]
    id: ReservationId,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ConfirmArgs {
    pub(super) fn run(&self) -> Exit {
        self.remote.run(async |client| Ok(confirm_output(self.id, &client.confirm(self.id).await?)))
    }
}

fn confirm_output(id: ReservationId, outcome: &ConfirmOutcome) -> CommandOutput {
    let output = match *outcome {
        ConfirmOutcome::Confirmed { sequence, repeated, at } => CommandOutput::success("confirmed")
            .field("sequence", Number(sequence))
            .field("repeated", Flag(repeated))
            .at(at),
        ConfirmOutcome::Expired { sequence, at } => {
            CommandOutput::refusal("expired").field("sequence", Number(sequence)).at(at)
        }
        ConfirmOutcome::Cancelled { sequence, at } => {
            CommandOutput::refusal("cancelled").field("sequence", Number(sequence)).at(at)
        }
        ConfirmOutcome::RefusedEarlier { status, at } => CommandOutput::refusal("refused_earlier")
            .field("status", Text(snake_case_name(status)))
            .at(at),
        ConfirmOutcome::Tombstone { at } => CommandOutput::refusal("tombstone").at(at),
        ConfirmOutcome::UnknownReservation { at } => {
            CommandOutput::refusal("unknown_reservation").at(at)
        }
        ConfirmOutcome::IdConflict { at } => CommandOutput::refusal("id_conflict").at(at),
        ConfirmOutcome::Invalid(refused) => invalid_output(&refused),
        _ => unknown_outcome(outcome),
    };
    output.prepend(vec![("id", Text(id.to_string()))])
}

/// Cancel a reservation, or prevent it if it does not exist yet.
#[derive(Debug, Args)]
pub struct CancelArgs {
    /// Id of the reservation, as `sluice reserve` printed it
    #[arg(value_parser = parse_reservation)]
    id: ReservationId,
    /// Reason code that your shop defines, such as 3. Order systems receive it in the event
    #[arg(long, value_name = "REASON", default_value = "0", value_parser = parse_reason)]
    reason: u32,
    #[command(flatten)]
    remote: ServerArgs,
}

impl CancelArgs {
    pub(super) fn run(&self) -> Exit {
        self.remote.run(async |client| {
            Ok(cancel_output(self.id, &client.cancel(self.id, self.reason).await?))
        })
    }
}

/// Formats the outcome of a cancel. It counts as a success if the id has no units now and can never
/// get any, for example because the hold has already expired.
fn cancel_output(id: ReservationId, outcome: &CancelOutcome) -> CommandOutput {
    let create_output =
        if outcome.is_released() { CommandOutput::success } else { CommandOutput::refusal };
    let output = match *outcome {
        CancelOutcome::Cancelled { sequence, repeated, at } => create_output("cancelled")
            .field("sequence", Number(sequence))
            .field("repeated", Flag(repeated))
            .at(at),
        CancelOutcome::Expired { sequence, at } => {
            create_output("expired").field("sequence", Number(sequence)).at(at)
        }
        CancelOutcome::AlreadyConfirmed { sequence, at } => {
            create_output("already_confirmed").field("sequence", Number(sequence)).at(at)
        }
        CancelOutcome::Tombstone { at } => create_output("tombstone").at(at),
        CancelOutcome::RefusedEarlier { status, at } => {
            create_output("refused_earlier").field("status", Text(snake_case_name(status))).at(at)
        }
        CancelOutcome::IdConflict { at } => create_output("id_conflict").at(at),
        CancelOutcome::Invalid(refused) => invalid_output(&refused),
        _ => unknown_outcome(outcome),
    };
    output.prepend(vec![("id", Text(id.to_string()))])
}

/// Show the outcome of an id. If it has none, make sure that it never gets one.
#[derive(Debug, Args)]
pub struct ResolveArgs {
    /// Id of a reservation, restock or write-off
    #[arg(value_parser = parse_reservation)]
    id: ReservationId,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ResolveArgs {
    pub(super) fn run(&self) -> Exit {
        self.remote.run(async |client| Ok(resolve_output(self.id, &client.resolve(self.id).await?)))
    }
}

/// Formats the outcome of a resolve. Even a cancelled or refused reservation counts as a success,
/// because the command only asks what the outcome is.
fn resolve_output(id: ReservationId, resolution: &Resolution) -> CommandOutput {
    let output = match *resolution {
        Resolution::Held { sequence, deadline_ms, at } => CommandOutput::success("held")
            .field("deadline", Time(deadline_ms))
            .field("sequence", Number(sequence))
            .at(at),
        Resolution::Ended { outcome: state, sequence, at } => {
            let word = match state {
                HoldOutcome::Confirmed => "confirmed",
                HoldOutcome::Cancelled => "cancelled",
                HoldOutcome::Expired => "expired",
            };
            CommandOutput::success(word).field("sequence", Number(sequence)).at(at)
        }
        Resolution::Refused { status, at } => {
            CommandOutput::success("refused").field("status", Text(snake_case_name(status))).at(at)
        }
        Resolution::Applied { sequence, at } => {
            CommandOutput::success("applied").field("sequence", Number(sequence)).at(at)
        }
        Resolution::Tombstone { at } => CommandOutput::success("tombstone").at(at),
        Resolution::Invalid(refused) => invalid_output(&refused),
        _ => unknown_outcome(resolution),
    };
    output.prepend(vec![("id", Text(id.to_string()))])
}

/// Show a reservation.
#[derive(Debug, Args)]
pub struct ShowArgs {
    /// Id of the reservation, as `sluice reserve` printed it
    #[arg(value_parser = parse_reservation)]
    id: ReservationId,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ShowArgs {
    pub(super) fn run(&self) -> Exit {
        self.remote.run(async |client| {
            Ok(match client.reservation(self.id).await? {
                Some(reservation) => reservation_output(&reservation),
                None => CommandOutput::refusal("unknown_reservation")
                    .field("id", Text(self.id.to_string())),
            })
        })
    }
}

pub(super) fn reservation_output(reservation: &Reservation) -> CommandOutput {
    CommandOutput::success("reservation")
        .field("id", Text(reservation.id.to_string()))
        .field("state", Text(snake_case_name(reservation.state)))
        .field("product", Number(reservation.product.0))
        .field("user", Number(reservation.user.0))
        .field("quantity", Units(u64::from(reservation.quantity)))
        .field("deadline", Time(reservation.deadline_ms))
        .field("ended", Time(reservation.ended_ms))
        .field("reason", Number(u64::from(reservation.reason)))
        .field("sequence", Number(reservation.sequence))
        .at(reservation.at)
}

#[cfg(test)]
mod tests {
    use sluice_client::{InvalidField, LedgerPosition, RefusedField, Status};

    use super::*;

    const AT: LedgerPosition = LedgerPosition { index: 9, time_ms: 1000 };

    #[test]
    fn reserve_succeeds_only_if_the_id_has_units() {
        let request = Reserve::new(7, 42, 2).with_id(ReservationId(1));
        let invalid =
            InvalidField { field: RefusedField::Quantity, value: 0, low: 1, high: 9, at: AT };
        let reserved = ReserveOutcome::Reserved {
            id: ReservationId(1),
            sequence: 3,
            deadline_ms: 2000,
            repeated: true,
            at: AT,
        };
        let rows = [
            (reserved, "reserved", Exit::Done),
            (
                ReserveOutcome::HoldEnded { outcome: HoldOutcome::Confirmed, sequence: 3, at: AT },
                "confirmed",
                Exit::Done,
            ),
            (
                ReserveOutcome::HoldEnded { outcome: HoldOutcome::Cancelled, sequence: 3, at: AT },
                "cancelled",
                Exit::Refused,
            ),
            (
                ReserveOutcome::HoldEnded { outcome: HoldOutcome::Expired, sequence: 3, at: AT },
                "expired",
                Exit::Refused,
            ),
            (
                ReserveOutcome::RefusedEarlier { status: Status::SoldOut, at: AT },
                "refused_earlier",
                Exit::Refused,
            ),
            (
                ReserveOutcome::Insufficient { free: 1, held: 2, earliest_return_ms: 0, at: AT },
                "insufficient",
                Exit::Refused,
            ),
            (ReserveOutcome::SoldOut { at: AT }, "sold_out", Exit::Refused),
            (
                ReserveOutcome::LimitReached { limit: 1, user_units: 1, at: AT },
                "limit_reached",
                Exit::Refused,
            ),
            (
                ReserveOutcome::NotOpen { opens_ms: 5, opens_in_ms: 1, at: AT },
                "not_open",
                Exit::Refused,
            ),
            (ReserveOutcome::Closed { closed_ms: 5, at: AT }, "closed", Exit::Refused),
            (ReserveOutcome::UnknownProduct { at: AT }, "unknown_product", Exit::Refused),
            (ReserveOutcome::IdConflict { at: AT }, "id_conflict", Exit::Refused),
            (ReserveOutcome::Tombstone { at: AT }, "tombstone", Exit::Refused),
            (ReserveOutcome::Invalid(invalid), "invalid", Exit::Refused),
        ];
        for (outcome, word, exit) in rows {
            let output = reserve_output(&request, &outcome);
            assert_eq!(
                (output.exit(), &output.json()["outcome"]),
                (exit, &word.into()),
                "{outcome:?}"
            );
            assert_eq!(output.json()["id"], format!("{:032x}", 1));
            assert_eq!(output.json()["index"], 9);
        }
    }

    #[test]
    fn queueing_is_not_a_refusal() {
        let json = queueing_error(ReservationId(1)).json();
        assert_eq!((&json["error"], &json["exit"]), (&"queueing".into(), &3.into()));
        assert!(json["message"].as_str().unwrap().ends_with(&format!("--id {:032x}", 1)), "{json}");
    }

    #[test]
    fn cancel_succeeds_if_the_id_has_no_units() {
        let rows = [
            (
                CancelOutcome::Cancelled { sequence: 1, repeated: false, at: AT },
                "cancelled",
                Exit::Done,
            ),
            (CancelOutcome::Expired { sequence: 1, at: AT }, "expired", Exit::Done),
            (CancelOutcome::Tombstone { at: AT }, "tombstone", Exit::Done),
            (
                CancelOutcome::RefusedEarlier { status: Status::Closed, at: AT },
                "refused_earlier",
                Exit::Done,
            ),
            (
                CancelOutcome::AlreadyConfirmed { sequence: 1, at: AT },
                "already_confirmed",
                Exit::Refused,
            ),
            (CancelOutcome::IdConflict { at: AT }, "id_conflict", Exit::Refused),
        ];
        for (outcome, word, exit) in rows {
            let output = cancel_output(ReservationId(1), &outcome);
            assert_eq!(
                (output.exit(), &output.json()["outcome"]),
                (exit, &word.into()),
                "{outcome:?}"
            );
        }
    }

    #[test]
    fn confirm_succeeds_only_if_units_are_sold() {
        let rows = [
            (
                ConfirmOutcome::Confirmed { sequence: 1, repeated: true, at: AT },
                "confirmed",
                Exit::Done,
            ),
            (ConfirmOutcome::Expired { sequence: 1, at: AT }, "expired", Exit::Refused),
            (ConfirmOutcome::Cancelled { sequence: 1, at: AT }, "cancelled", Exit::Refused),
            (ConfirmOutcome::Tombstone { at: AT }, "tombstone", Exit::Refused),
            (ConfirmOutcome::UnknownReservation { at: AT }, "unknown_reservation", Exit::Refused),
        ];
        for (outcome, word, exit) in rows {
            let output = confirm_output(ReservationId(1), &outcome);
            assert_eq!(
                (output.exit(), &output.json()["outcome"]),
                (exit, &word.into()),
                "{outcome:?}"
            );
        }
    }

    #[test]
    fn resolve_always_succeeds() {
        let rows = [
            (Resolution::Held { sequence: 1, deadline_ms: 5, at: AT }, "held"),
            (Resolution::Ended { outcome: HoldOutcome::Expired, sequence: 1, at: AT }, "expired"),
            (Resolution::Refused { status: Status::SoldOut, at: AT }, "refused"),
            (Resolution::Applied { sequence: 1, at: AT }, "applied"),
            (Resolution::Tombstone { at: AT }, "tombstone"),
        ];
        for (resolution, word) in rows {
            let output = resolve_output(ReservationId(1), &resolution);
            assert_eq!(
                (output.exit(), &output.json()["outcome"]),
                (Exit::Done, &word.into()),
                "{resolution:?}"
            );
        }
    }
}
