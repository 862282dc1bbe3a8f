//! Writes the replies that nearly each purchase gets, with the bytes of their reports but without
//! building these.

use sluice_client::Reference;
use sluice_client::shop::ShownItem;

use crate::command::{BatchReply, SOLD_MESSAGE};

/// The usual length of the reply to a hold, rounded up.
pub(super) const FREQUENT_REPLY_BYTES: usize = 384;

/// Returns `false`, and writes nothing, if the reply needs its report.
pub(super) fn write_frequent_reply(reply: &BatchReply, body: &mut String) -> bool {
    let mut digits = itoa::Buffer::new();
    match *reply {
        BatchReply::Cart(ref cart) => {
            let Some(order) = cart.order.text().filter(|it| is_plain(it)) else { return false };
            write_start("reserved", cart.sequence, Some(cart.deadline_ms), cart.repeated, body);
            body.extend([r#","order":""#, order, r#"","version":"#, digits.format(cart.version)]);
            body.extend([r#","revision":""#, digits.format(cart.revision), "\""]);
            let mut text = [0; Reference::TEXT_LEN_MAX];
            body.extend([r#","reference":""#, cart.reference.write_text(&mut text), "\""]);
            if let Some(time_ms) = cart.turn_ends_ms {
                body.extend([r#","turn_ends_ms":""#, digits.format(time_ms), "\""]);
            }
            body.push_str(r#","items":"#);
            write_items(&cart.items, body);
        }
        BatchReply::Sold { sequence, repeated, ref order } if is_plain(order) => {
            write_start("sold", sequence, None, repeated, body);
            body.extend([r#","order":""#, order, r#"","message":""#, SOLD_MESSAGE.as_str(), "\""]);
        }
        _ => return false,
    }
    body.push('}');
    true
}

/// Writes the JSON of the items in a held purchase, which the Redis port sends too.
pub(crate) fn write_items(items: &[ShownItem], json: &mut String) {
    let mut digits = itoa::Buffer::new();
    json.push('[');
    for (nth, item) in items.iter().enumerate() {
        json.push_str(if nth == 0 { r#"{"product":"# } else { r#",{"product":"# });
        match item.product.text() {
            None => json.extend(["\"", digits.format(item.product.id().0), "\""]),
            Some(name) => write_string(name, json),
        }
        json.extend([r#","quantity":"#, digits.format(item.quantity)]);
        if let Some(round) = &item.round {
            json.extend([r#","drop":""#, round.drop.as_str(), "\""]);
            if round.slot_ms != 0 {
                json.extend([r#","slot_ms":""#, digits.format(round.slot_ms), "\""]);
            }
            json.extend([r#","trial":"#, if round.is_trial { "true" } else { "false" }]);
        }
        json.push('}');
    }
    json.push(']');
}

#[inline]
fn write_start(
    status: &str,
    sequence: u64,
    deadline_ms: Option<u64>,
    repeated: bool,
    body: &mut String,
) {
    let mut digits = itoa::Buffer::new();
    body.extend([r#"{"status":""#, status, r#"","sequence":""#, digits.format(sequence)]);
    if let Some(deadline_ms) = deadline_ms {
        body.extend([r#"","deadline_ms":""#, digits.format(deadline_ms)]);
    }
    body.extend([r#"","repeated":"#, if repeated { "true" } else { "false" }]);
}

pub(super) fn write_string(text: &str, json: &mut String) {
    if is_plain(text) {
        json.push('"');
        json.push_str(text);
        json.push('"');
    } else {
        json.push_str(&sluice_json::port::to_string(&text));
    }
}

/// Whether JSON has this text without an escape.
fn is_plain(text: &str) -> bool {
    text.bytes().all(|byte| byte >= b' ' && byte != b'"' && byte != b'\\')
}
