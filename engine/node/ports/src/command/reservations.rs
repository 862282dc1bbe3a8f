//! The inputs and the calls of the commands that name an order by its id.

use schemars::JsonSchema;
use serde::Deserialize;
use sluice_client::Client;
use sluice_json::port::ProductNumberJson;
use sluice_json::views::reservation_report;
use sluice_protocol::report::ReportStatus;

use super::reply::{AdapterReply, AdapterResult, ReplyView};
use super::values::{AnyCount, IdValue, Or, TimeValue, TraceValue};

/// An order.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct ReservationInput {
    pub id: IdValue,
}

/// A hold, and its new deadline.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct ExtendInput {
    /// The id of the order, such as `cart-7#1`.
    pub id: IdValue,
    /// When the hold expires at the earliest.
    pub(super) deadline_ms: TimeValue,
    #[schemars(skip)]
    pub(super) traceparent: TraceValue,
}

/// A hold, and why it ends.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct CancelInput {
    /// The id of the order, such as `cart-7#1`.
    pub id: IdValue,
    /// A code that your application defines.
    pub(super) reason: Or<AnyCount, 0>,
    #[schemars(skip)]
    pub(super) traceparent: TraceValue,
}

pub(super) async fn show_reservation(client: &Client, id: &IdValue) -> AdapterResult {
    let found = client.order(&id.0).await?.ok_or(ReportStatus::UnknownReservation)?;
    let number = ReplyView::ProductNumber(ProductNumberJson::from(&found));
    Ok(AdapterReply::with_view(reservation_report(&found), number))
}
