//! The buyer keys of orders in their table, and the users whom a sink must forget.

use sluice_client::{Event, Texts, UserId, UserKey};
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::definition::Definition;
use sluice_protocol::text::{TextFields, keys_from_words, keys_to_text};

/// It has the keys with spaces between them. A sink adds it when the first key arrives.
pub const KEY_COLUMN: &str = "buyer_keys";

/// Whether one of these events needs [`KEY_COLUMN`].
pub fn have_keys(events: &[(Event, &Texts)]) -> bool {
    events.iter().any(|(_, texts)| !texts.fields().keys.is_empty())
}

/// The value for [`KEY_COLUMN`]. It has no character that SQL must escape.
pub fn key_text(texts: &Texts) -> Option<String> {
    Some(keys_to_text(texts.fields().keys)).filter(|text| !text.is_empty())
}

/// Adds the value of [`KEY_COLUMN`] to the other texts of a row. A value that no sink has written
/// is ignored, like a name that is too long.
pub fn with_stored_keys(texts: Texts, user: UserId, column: Option<&str>) -> Texts {
    match column.and_then(|text| keys_from_words(text.split_whitespace(), user)) {
        Some(keys) => TextFields { keys: &keys, ..texts.fields() }.into(),
        None => texts,
    }
}

/// Each user who must be forgotten, with the last event that says so.
pub fn forgotten_users(events: &[(Event, &Texts)]) -> Vec<(UserKey, Event)> {
    let mut users: Vec<(UserKey, Event)> = Vec::new();
    for (event, texts) in events {
        if let Some(user) = event.forgotten_user(texts) {
            users.retain(|(other, _)| *other != user);
            users.push((user, *event));
        }
    }
    users
}

/// The assignments that remove a person from a row of orders.
pub fn erasing_assignments(has_keys: bool) -> String {
    let keys = if has_keys { format!(", {KEY_COLUMN} = NULL") } else { String::new() };
    format!("user_text = NULL, note_bytes = NULL{keys}")
}

/// The bytes with which the definition of each ban of a user begins, in hexadecimal digits, and its
/// length without the name.
pub fn ban_definition(user: UserId) -> (String, usize) {
    let bytes = Definition::Ban(AddBanItem::new(user, BanTerms::default()), &[]).encode();
    let start = bytes[..1 + size_of::<UserId>()].iter().map(|byte| format!("{byte:02x}"));
    (start.collect(), bytes.len())
}
