//! The JSON form of an event. The command line prints it, and destinations store it.
//!
//! | field | value | events that have it |
//! |---|---|---|
//! | `sequence`, `index` | numbers | all |
//! | `time`, `time_ms` | ledger time: UTC text, and milliseconds since 1970 | all |
//! | `kind` | [`kind_name`] | all |
//! | `product` | number | all |
//! | `user` | number | those that concern a user |
//! | `id` | 32 hexadecimal digits | reservations, restocks, write-offs; not a new product's stock |
//! | `quantity` | units | all except changes of terms, seals, retirements and joins |
//! | `deadline_ms` | end of the hold | reserved |
//! | `reason` | number | cancelled |
//! | `line_id` | number | joined |
//! | `product_str`, `user_str`, `line_id_str` | the same ids as strings | those with the number |
//!
//! JavaScript and many other readers of JSON round numbers above 2^53. So use the strings.
//!
//! Deliberately not here: the human-readable form, and the binary form
//! ([`crate::PayloadFormat::Binary`]).

use serde_json::{Value as Json, json};
use sluice_client::{EventKind, EventView, Utc};

/// Returns the name of an event kind, as it is written in JSON and in the subjects of NATS.
pub fn kind_name(kind: EventKind) -> &'static str {
    match kind {
        EventKind::Reserved => "reserved",
        EventKind::Confirmed => "confirmed",
        EventKind::Cancelled => "cancelled",
        EventKind::Expired => "expired",
        EventKind::Restocked => "restocked",
        EventKind::WrittenOff => "written_off",
        EventKind::TermsChanged => "terms_changed",
        EventKind::Sealed => "sealed",
        EventKind::Retired => "retired",
        EventKind::Joined => "joined",
    }
}

/// Converts an event to a JSON object with the fields that the module documentation lists. Fields
/// that do not apply to the event's kind are omitted.
pub fn event_json(event: &EventView) -> Json {
    let mut object = json!({
        "sequence": event.sequence,
        "index": event.index,
        "time": Utc(event.time_ms).to_string(),
        "time_ms": event.time_ms,
        "kind": kind_name(event.kind),
        "product": event.product.0,
        "product_str": event.product.0.to_string(),
    });
    if event.kind.has_user() {
        object["user"] = json!(event.user.0);
        object["user_str"] = json!(event.user.0.to_string());
    }
    if event.id.0 != 0 {
        object["id"] = json!(event.id.to_string());
    }
    if event.quantity != 0 {
        object["quantity"] = json!(event.quantity);
    }
    match event.kind {
        EventKind::Reserved => object["deadline_ms"] = json!(event.detail),
        EventKind::Cancelled => object["reason"] = json!(event.detail),
        EventKind::Joined => {
            object["line_id"] = json!(event.detail);
            object["line_id_str"] = json!(event.detail.to_string());
        }
        _ => {}
    }
    object
}

#[cfg(test)]
mod tests {
    use sluice_client::{ProductId, ReservationId, UserId};

    use super::*;

    #[test]
    fn fields_that_do_not_apply_are_omitted() {
        let reserved = EventView {
            sequence: 17,
            index: 9,
            time_ms: 1_000_000_000,
            kind: EventKind::Reserved,
            product: ProductId(7),
            user: UserId(42),
            quantity: 2,
            id: ReservationId(0xab),
            detail: 3,
        };
        let object = event_json(&reserved);
        assert_eq!((&object["deadline_ms"], object.get("reason")), (&json!(3), None));
        assert_eq!(object["id"], format!("{:032x}", 0xab));
        assert_eq!(event_json(&EventView { user: UserId(0), ..reserved })["user"], 0);
        let sealed = EventView {
            kind: EventKind::Sealed,
            user: UserId(0),
            quantity: 0,
            id: ReservationId(0),
            detail: 0,
            ..reserved
        };
        let keys: Vec<String> = event_json(&sealed).as_object().unwrap().keys().cloned().collect();
        assert_eq!(
            keys,
            ["index", "kind", "product", "product_str", "sequence", "time", "time_ms"]
        );
        let joined = event_json(&EventView { kind: EventKind::Joined, detail: 5, ..sealed });
        assert_eq!([&joined["line_id"], &joined["user"]], [&json!(5), &json!(0)]);
        assert_eq!([&joined["line_id_str"], &joined["user_str"]], ["5", "0"]);
    }
}
