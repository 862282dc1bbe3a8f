//! Writes a page of reservations as CSV that a spreadsheet opens unharmed.
//!
//! The next cursor and the horizon are in headers, because a page can be empty. They are also in
//! each row, so that a saved file still says whether it is complete.

use axum::body::Body;
use hyper::Response;
use hyper::header::{CONTENT_DISPOSITION, HeaderValue};
use sluice_input::spreadsheet::{BYTE_ORDER_MARK, push_row};
use sluice_json::lookup::{CSV_COLUMNS, PAYMENT_COLUMNS, csv_rows};
use sluice_json::views::ReservationPageJson;

use super::problem::response;

/// The media type, without and with its parameter.
pub(super) const CSV: &str = "text/csv";
const CSV_IN_UTF8: &str = "text/csv; charset=utf-8";

/// The headers with the fields `next`, `remembers_from_ms` and `forgotten_early`.
pub(super) const NEXT_HEADER: &str = "sluice-next";
pub(super) const HORIZON_HEADER: &str = "sluice-remembers-from-ms";
pub(super) const EARLY_HEADER: &str = "sluice-forgotten-early";

pub(super) fn respond(page: &ReservationPageJson) -> Response<Body> {
    let mut csv = [BYTE_ORDER_MARK, CSV_COLUMNS, ",next,", PAYMENT_COLUMNS, "\n"].concat();
    let next = page.next.map(|next| next.to_string()).unwrap_or_default();
    for (cells, payment) in csv_rows(page) {
        push_row(&mut csv, cells.iter().chain([&next]).chain(&payment));
    }
    let mut response = response(CSV_IN_UTF8, csv);
    let headers = response.headers_mut();
    let download = HeaderValue::from_static("attachment; filename=\"reservations.csv\"");
    headers.insert(CONTENT_DISPOSITION, download);
    headers.insert(HORIZON_HEADER, page.remembers_from_ms.into());
    if page.forgotten_early.is_some() {
        headers.insert(EARLY_HEADER, HeaderValue::from_static("true"));
    }
    if let Some(next) = page.next {
        headers.insert(NEXT_HEADER, next.into());
    }
    response
}
