//! Reads the reservations of a customer that have taken units.

use sluice_client::{Client, Error, Lookup, NamedReservation, REASON_CHANGED, UserKey};

/// More rows would not fit on a page. Only a script has so many.
const ROWS_MAX: u32 = 1000;

pub(crate) struct CustomerRows {
    /// In the order of their last changes, without the items that a change has replaced.
    pub(crate) rows: Vec<NamedReservation>,
    /// The items that a change or a move has replaced.
    pub(crate) replaced: Vec<NamedReservation>,
    /// Whether the customer may have further rows.
    pub(crate) is_cut: bool,
    /// Unpaid orders from before this time may be forgotten. 0 if none is.
    pub(crate) remembers_from_ms: u64,
    pub(crate) now_ms: u64,
}

impl CustomerRows {
    pub(crate) async fn read(client: &Client, user: &UserKey) -> Result<Self, Error> {
        let lookup = Lookup::of_user(user).limit(ROWS_MAX);
        let page = client.look_up(&lookup).await?.ok_or(Error::Unanswered)?;
        let mut rows = page.reservations;
        rows.sort_by_key(|row| row.sequence);
        let replaced = rows.extract_if(.., |row| row.reason == REASON_CHANGED).collect();
        Ok(Self {
            rows,
            replaced,
            is_cut: page.next.is_some(),
            remembers_from_ms: page.remembers_from_ms,
            now_ms: page.at.time_ms,
        })
    }
}
