//! Tells the user of `sluice reserve` or `sluice basket` that a single-use ticket is used up.

use sluice_client::{Client, ReservationKey, ReservationState, Ticket};
use sluice_protocol::report::Report;

use crate::command::output::printer;

/// Whether the ticket fixes this id, so that its owner cannot try another one.
pub(super) fn fixes_id(ticket: Option<Ticket>, id: &ReservationKey) -> bool {
    ticket.is_some_and(|ticket| ticket.claims().reservation == Some(id.id()))
}

/// A refusal does not say whether it was stored, so this reads the ticket's id.
pub(super) async fn warn_if_used_up(client: &Client, id: &ReservationKey, report: &Report) {
    if report.is_success {
        return;
    }
    // The refusal is certain even if the read fails.
    let Ok(Some(stored)) = client.reservation(id.id()).await else { return };
    let advice = match stored.state {
        ReservationState::Held | ReservationState::Confirmed => return,
        ReservationState::Refused => ". With `sluice cart hold`, a refusal never costs the ticket",
        _ => "",
    };
    printer::report(&format!("warning: the single-use ticket is used up: issue a new one{advice}"));
}
