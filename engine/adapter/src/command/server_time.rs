//! Adds the time of the server to a reply that rejects the time in an id. A client with a wrong
//! clock can then correct its ids.

use sluice_client::last_server_time_ms;

use super::{AdapterReply, ReplyStatus, ReplyValue};

/// The field of a reply that names an id whose time is too far ahead.
const ID_TIME_FIELD: &str = "id_time_ms";

/// Adds the field `server_time_ms` if the reply rejects the time in an id. An error of the Redis
/// port has no fields, so the explanation ends with the same name and number.
#[inline]
pub(super) fn with_server_time(mut reply: AdapterReply) -> AdapterReply {
    let names_id_time = |(name, value): &(&str, ReplyValue)| {
        *name == "field" && matches!(value, ReplyValue::Text(field) if field == ID_TIME_FIELD)
    };
    let rejects_time = reply.status == ReplyStatus::TooOld
        || reply.status == ReplyStatus::Invalid && reply.fields.iter().any(names_id_time);
    let Some(time_ms) = rejects_time.then(last_server_time_ms).flatten() else { return reply };
    let detail = format!("{}; server_time_ms={time_ms}", reply.detail());
    reply.fields.retain(|(name, _)| *name != "detail");
    reply.with("detail", detail).with("server_time_ms", time_ms)
}
