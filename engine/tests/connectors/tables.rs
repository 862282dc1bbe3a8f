//! Writes the rows of a sink as lines of text: once in SQL, and once from the events, as the guides
//! describe the tables.

use std::collections::BTreeMap;

use serde_json::Value;

/// An upsert hides an event that is applied twice. So a trigger records each write in this table.
pub(crate) const CREATE_WRITES: &str = "CREATE TABLE writes (sequence bigint)";

/// The query for all lines. Its arguments are the expressions that differ between databases: an
/// order's id and note in lower-case hexadecimal digits, and its deadline in milliseconds.
pub(crate) fn queries(id: &str, note: &str, deadline_ms: &str) -> String {
    let shared = "sequence, coalesce(product_text, concat(product)), \
        coalesce(user_text, concat(user_id)), quantity";
    format!(
        "SELECT concat_ws('|', 'order', {shared}, coalesce(reservation_text, {id}), state, reason, \
           basket_text, basket_version, basket_item, {note}, {deadline_ms}, traceparent) \
           FROM sluice_orders; \
         SELECT concat_ws('|', 'return', {shared}, id_text, order_text, \
           CASE WHEN written_off THEN 'true' ELSE 'false' END) FROM sluice_returns; \
         SELECT concat('gap|', from_sequence) FROM sluice_gaps; \
         SELECT concat('twice|', sequence) FROM writes WHERE sequence > 0 \
           GROUP BY sequence HAVING count(*) > 1"
    )
}

pub(crate) fn expected_rows(events: &[Value]) -> Vec<String> {
    let (mut orders, mut rows) = (BTreeMap::<&str, Value>::new(), Vec::new());
    for event in events {
        let id = event["id"].as_str().unwrap_or_default();
        let state = match event["kind"].as_str().unwrap() {
            "reserved" => "held",
            "confirmed" => "sold",
            ended @ ("cancelled" | "expired") => ended,
            "extended" => {
                orders.get_mut(id).unwrap()["deadline_ms"] = event["deadline_ms"].clone();
                continue;
            }
            "returned" => {
                rows.push(line("return", event, "id order written_off"));
                continue;
            }
            _ => continue,
        };
        let order = orders.entry(id).or_insert_with(|| new_order(event));
        order["state"] = state.into();
        order["sequence"] = event["sequence"].clone();
        order["reason"] = match event["part_of"].as_str() {
            Some("exchange") => 4_000_000_004_u64.into(),
            Some(_) => 4_000_000_005_u64.into(),
            None => event["reason"].clone(),
        };
    }
    let fields = "id state reason order version item note deadline_ms traceparent";
    rows.extend(orders.values().map(|order| line("order", order, fields)));
    rows
}

fn new_order(event: &Value) -> Value {
    let mut order = event.clone();
    let digits = event["id"].as_str().unwrap().replace('-', "");
    if digits.len() == 32 {
        order["id"] = digits.into();
    }
    if let Some(note) = event["note"].as_str() {
        order["note"] = note.bytes().map(|byte| format!("{byte:02x}")).collect::<String>().into();
    }
    order
}

fn line(table: &str, row: &Value, fields: &str) -> String {
    let names = "sequence product_str user_str quantity".split(' ').chain(fields.split(' '));
    names.fold(table.to_owned(), |line, name| match &row[name] {
        Value::Null => line,
        Value::String(text) => format!("{line}|{text}"),
        other => format!("{line}|{other}"),
    })
}
