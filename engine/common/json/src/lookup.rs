//! The result of a lookup as a table, for the CSV of the HTTP port and of the command line.

use sluice_client::Utc;
use sluice_protocol::report::{NumberOrText, Report};

use crate::views::{ReservationJson, ReservationPageJson};

/// The header of [`csv_rows`], without a line break.
pub const CSV_COLUMNS: &str = "id,status,product,user,quantity,sequence,deadline,ended,final,\
    reason,cause,note,note_base64,order,version,drawn,returned,remembers_from";

/// The columns that end each row, after those of the port or the command.
pub const PAYMENT_COLUMNS: &str = "reference,payment,payment_state";

/// The cells of each reservation, and those of its payment. They contain texts of users, which the
/// caller must escape.
pub fn csv_rows(page: &ReservationPageJson) -> impl Iterator<Item = ([String; 18], [String; 3])> {
    page.reservations.iter().map(|found| {
        let Report { reference, payment, payment_state, .. } = &found.report;
        let of_payment = [cell(reference.as_ref()), cell(payment.as_ref()), cell(*payment_state)];
        (cells(found, page.remembers_from_ms), of_payment)
    })
}

/// A time in UTC. It is empty for 0.
pub fn time_cell(time_ms: u64) -> String {
    cell((time_ms != 0).then_some(Utc(time_ms)))
}

fn cells(found: &ReservationJson, remembers_from_ms: u64) -> [String; 18] {
    let ReservationJson { id, report, ended_ms, .. } = found;
    let name = |key: &Option<NumberOrText>| match key {
        Some(NumberOrText::Number(number)) => number.to_string(),
        Some(NumberOrText::Text(text)) => text.clone(),
        None => String::new(),
    };
    [
        id.clone(),
        report.status.name().to_owned(),
        name(&report.product),
        name(&report.user),
        cell(report.quantity),
        cell(report.sequence),
        time_cell(report.deadline_ms.unwrap_or(0)),
        time_cell(*ended_ms),
        cell(report.is_final.map(u8::from)),
        cell(report.reason),
        cell(report.cause),
        cell(report.note.as_ref()),
        cell(report.note_base64.as_ref()),
        report.order.as_ref().unwrap_or(id).clone(),
        report.version.unwrap_or(1).to_string(),
        u8::from(report.drawn == Some(true)).to_string(),
        report.returned.unwrap_or(0).to_string(),
        time_cell(remembers_from_ms),
    ]
}

fn cell(value: Option<impl ToString>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}
