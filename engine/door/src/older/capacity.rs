//! Up to version 0.1.3, `sluice door capacity` has stored two sales in place of its two drops. They
//! have the same names and products, so doors treat both alike. Only a change of their limits
//! differs.

use sluice_client::{Client, LineChange, RateLimit, SaleChange};
use sluice_protocol::drops::RoomTerms;

use crate::error::DoorError;
use crate::staff::done;

pub(crate) async fn change_stored_rate(
    client: &Client,
    entrance: &str,
    rate: RateLimit,
) -> Result<(), DoorError> {
    let change = SaleChange { sale_rate: Some(rate), ..SaleChange::default() };
    done(&client.put_sale(entrance, change).await?)
}

/// `fit` gets the present terms of the room, and returns the new ones.
pub(crate) async fn change_stored_room(
    client: &Client,
    sale: &str,
    fit: impl FnOnce(Option<RoomTerms>) -> RoomTerms,
) -> Result<(), DoorError> {
    let stored = client.line(sale).await?.map(|line| RoomTerms {
        wave_ms: line.state.settings.wave_ms,
        ticket_ms: line.state.settings.ticket_ms,
        ..RoomTerms::default()
    });
    let room = fit(stored);
    let change = LineChange {
        rate_per_minute: Some(room.rate_per_minute),
        wave_ms: Some(room.wave_ms),
        ticket_ms: Some(room.ticket_ms),
        announcement: None,
    };
    done(&client.put_line(sale, change).await?)
}
