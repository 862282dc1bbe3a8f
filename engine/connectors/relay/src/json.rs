//! The JSON of an event. `docs/reference/brokers.md` lists the fields.

use sluice_client::{Event, Texts};
use sluice_json::event::EventJson;

/// The JSON text of an event of any kind.
pub(crate) fn event_json_text(event: &Event, texts: &Texts) -> String {
    let mut json = Vec::with_capacity(512);
    write_event_json(event, texts, &mut json);
    String::from_utf8(json).expect("JSON is UTF-8")
}

/// Appends the same text to a buffer.
pub(crate) fn write_event_json(event: &Event, texts: &Texts, buffer: &mut Vec<u8>) {
    serde_json::to_writer(buffer, &EventJson::new(event, texts)).expect("an event has a JSON form");
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use sluice_client::{Event, EventKind, ProductId, ReservationId, UserId};

    use super::*;

    fn event_json(event: &Event) -> serde_json::Value {
        serde_json::from_str(&event_json_text(event, &Texts::default())).unwrap()
    }

    #[test]
    fn fields_that_do_not_apply_are_omitted() {
        let reserved = Event {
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
        assert_eq!(event_json(&Event { user: UserId(0), ..reserved })["user"], 0);
        let sealed = Event {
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
            ["sequence", "index", "time", "time_ms", "kind", "product", "product_str"]
        );
        let joined = event_json(&Event { kind: EventKind::Joined, detail: 5, ..sealed });
        assert_eq!([&joined["line_id"], &joined["user"]], [&json!(5), &json!(0)]);
        assert_eq!([&joined["line_id_str"], &joined["user_str"]], ["5", "0"]);
    }
}
