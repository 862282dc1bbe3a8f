//! The JSON of the HTTP port and the Redis port, and the views that only they have.

use std::io;

use schemars::JsonSchema;
use serde::Serialize;
use serde_json::ser::{CompactFormatter, Formatter, Serializer};
use sluice_client::{Ban, Name, NamedReservation};
use sluice_protocol::report::NumberOrText;

use crate::event::EventJson;
use crate::views::{GroupJson, ProductJson, product_number};

/// A part of a list of products.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ProductPageJson {
    /// The products, sorted by number.
    pub products: Vec<ProductJson>,
    /// The value of `from` for the next page, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<u64>,
}

/// What a read of one ordered item has besides its report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ProductNumberJson {
    /// The number that the ledger has given to a product with a name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub product_number: Option<u64>,
}

impl From<&NamedReservation> for ProductNumberJson {
    fn from(found: &NamedReservation) -> Self {
        Self { product_number: product_number(found) }
    }
}

/// A part of the list of bans.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct BanPageJson {
    /// The bans in force, sorted by the numbers of their users.
    pub bans: Vec<ListedBanJson>,
    /// The value of `from` for the next page, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<u64>,
}

/// A ban in force.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ListedBanJson {
    /// The name or the number of the user.
    pub user: NumberOrText,
    /// When the ban ends. 0 = never.
    pub until_ms: u64,
    /// A code that your application defines.
    pub reason: u32,
    /// Whether the ban cancels the holds of the user.
    pub cancels_holds: bool,
    /// When these terms took effect.
    pub since_ms: u64,
}

impl From<&Ban> for ListedBanJson {
    fn from(ban: &Ban) -> Self {
        Self {
            user: NumberOrText::new(ban.user.0, ban.name.as_ref().map(Name::as_str)),
            until_ms: ban.terms.until_ms,
            reason: ban.terms.reason,
            cancels_holds: ban.terms.cancels_holds,
            since_ms: ban.since.time_ms,
        }
    }
}

/// A ticket that a node has signed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct IssuedTicketJson {
    /// An admission ticket.
    pub ticket: String,
    /// The id of the key that has signed it.
    pub key: u32,
    /// The earliest use.
    pub earliest_ms: u64,
    /// The latest use.
    pub latest_ms: u64,
}

/// A consumer group after a read or a put.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct FoundGroupJson {
    /// The group.
    #[serde(flatten)]
    pub group: GroupJson,
    /// False if a put has found the group with other settings.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub settings_set: Option<bool>,
}

/// The events that a member of a consumer group acknowledges together.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct BatchJson {
    /// Identifies the batch.
    pub receipt: String,
    /// The events, in the order of their sequences.
    pub events: Vec<DeliveredEventJson>,
    /// The first sequence that may be lost.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gap_from: Option<u64>,
    /// The last sequence that may be lost.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gap_to: Option<u64>,
    /// True if only a restore has left this gap. Its catch-up has listed the sales in it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gap_of_restore: Option<bool>,
}

/// The events that a worker of a pool has taken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct TakenEventsJson {
    /// The events. Each needs an acknowledgement.
    pub events: Vec<DeliveredEventJson>,
}

/// An event, and the state of its delivery to a consumer group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct DeliveredEventJson {
    /// The event.
    #[serde(flatten)]
    pub event: EventJson,
    /// The failed deliveries of the event.
    pub attempts: u32,
    /// Whether this is a dead letter that is delivered again.
    pub redriven: bool,
}

/// Serialises a report or a view, with each `u64` as a string. Do not pass a
/// [`serde_json::Value`], because it stores all its positive integers as `u64`.
pub fn to_string(value: &(impl Serialize + ?Sized)) -> String {
    let mut json = Vec::with_capacity(128);
    let written = value.serialize(&mut Serializer::with_formatter(&mut json, PortFormatter));
    written.expect("the names of all fields are strings");
    String::from_utf8(json).expect("JSON is UTF-8")
}

/// As [`to_string`], for a caller that adds or selects fields.
pub fn to_value(value: &impl Serialize) -> serde_json::Value {
    serde_json::from_str(&to_string(value)).expect("serde_json reads what it has written")
}

struct PortFormatter;

impl Formatter for PortFormatter {
    fn write_u64<W: io::Write + ?Sized>(&mut self, writer: &mut W, value: u64) -> io::Result<()> {
        writer.write_all(b"\"")?;
        CompactFormatter.write_u64(writer, value)?;
        writer.write_all(b"\"")
    }
}
