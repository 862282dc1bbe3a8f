//! Recognises the holds with which a door counts visitors. They are no orders.

use sluice_client::Texts;
use sluice_protocol::door::{self, SEAT_NOTE};
use sluice_protocol::text::TextFields;

use super::row::order_name;

/// The name of a seat's cart begins with its note. A seat of version 0.1.3 has no name.
pub(crate) fn is_seat(texts: &Texts) -> bool {
    let fields = texts.fields();
    if fields.note != SEAT_NOTE.as_bytes() {
        return false;
    }
    match order_name(texts).or(texts.id()) {
        Some(name) if name.starts_with(SEAT_NOTE) => {
            door::is_seat(TextFields { id: &[], order: &[], ..fields })
        }
        _ => door::is_seat(fields),
    }
}
