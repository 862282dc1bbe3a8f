//! Formats a value for people. The name of its field determines the unit.

use std::fmt::Display;

use serde_json::Value as Json;
use sluice_client::{Opening, RateLimit};
use sluice_input::{format_rate, is_unprintable};

use super::command_output::OutputFields;
use super::layout::TableCell;
use crate::command::input::time::{HumanDuration, Utc};

/// The text of a value that does not apply or is not known.
const MISSING: &str = "–";

/// What a number means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FieldUnit {
    /// An id, or a count that its name explains.
    Plain,
    /// A number of units.
    Units,
    /// The most units for one user. 0 = no limit.
    Limit,
    /// Milliseconds since 1970. 0 = none.
    Time,
    /// A duration in milliseconds, which is printed exactly.
    Span,
    /// The age of the oldest waiting item in milliseconds. 0 = nothing waits.
    Age,
    Estimate,
}

fn unit_of(name: &str) -> FieldUnit {
    match name {
        "free" | "free_before" | "held" | "limit" | "may_be_sold" | "unshipped" | "quantity"
        | "quota" | "available" | "for_public" | "returnable" | "returned" | "set_aside"
        | "shortfall" | "sold" | "spare_units" | "stock" | "stock_at_creation" | "taken"
        | "units" | "user_units" => FieldUnit::Units,
        "per_user_limit" | "sale_limit" => FieldUnit::Limit,
        "early_ms" | "eta_ms" | "hold_age_ms_max" | "hold_ms" | "idle_ms" | "period_ms"
        | "retention_ms" | "retry_delay_max_ms" | "retry_delay_ms" | "session_timeout_ms"
        | "absence_ms" | "ticket_ms" | "wave_ms" => FieldUnit::Span,
        "oldest_unacknowledged_ms" => FieldUnit::Age,
        "crowd" => FieldUnit::Estimate,
        _ if name.ends_with("_took_ms") => FieldUnit::Span,
        _ if name.ends_with("_ms") => FieldUnit::Time,
        _ => FieldUnit::Plain,
    }
}

/// The word for a number that is no amount in this object.
fn word_for(object: &OutputFields, name: &str, number: u64) -> Option<&'static str> {
    match (name, number) {
        ("free" | "free_before" | "stock", _)
            if object.get("unlimited") == Some(&Json::Bool(true)) =>
        {
            Some("unlimited")
        }
        ("per_user_limit", 0) if object.contains_key("tier") => Some("as product"),
        ("per_user_limit", 0) if object.get("sale_limit").and_then(Json::as_u64) > Some(0) => {
            Some("as sale")
        }
        ("per_user_limit" | "sale_limit", 0) => Some("none"),
        ("opens_ms" | "start_ms", ms) if Opening::from_field(ms) == Opening::Unscheduled => {
            Some("not scheduled")
        }
        ("early_until_ms", 0) => Some("the start"),
        _ => None,
    }
}

/// The name of a field in the text.
pub(super) fn label(name: &str) -> String {
    match manual_word(name) {
        "hold_age_ms_max" => "max hold age".to_owned(),
        "product_count" => "products".to_owned(),
        "retention_ms" => "outcome retention".to_owned(),
        name => name.trim_end_matches("_ms").replace('_', " "),
    }
}

/// The state of an order, as the console names it too.
pub(crate) fn state_word(state: &str) -> &str {
    if state == "confirmed" { "paid" } else { state }
}

/// JSON has the names of the protocol for outcomes and fields, and the text those of the manual.
pub(super) fn manual_word(name: &str) -> &str {
    match name {
        "already_confirmed" => "already_sold",
        "confirmed" => "sold",
        "line" => "waiting_room",
        "line_id" => "draw_id",
        "lines" => "draws",
        "not_in_sale" => "not_in_drop",
        "reservation" => "order",
        "reserved" => "held",
        "sale" => "drop",
        "sale_rate" => "drop_rate",
        "unknown_line" => "no_waiting_room",
        "unknown_reservation" => "unknown_order",
        "unknown_sale" => "unknown_drop",
        _ => name,
    }
}

/// Formats a field of an object. `now_ms` is ledger time, because holds expire by this clock.
pub(super) fn format_value(object: &OutputFields, name: &str, now_ms: Option<u64>) -> String {
    let value = object.get(name).unwrap_or(&Json::Null);
    if let Some(state) = value.as_str().filter(|_| name == "state") {
        return printable(state_word(state));
    }
    let Some(number) = value.as_u64() else { return format_other(value) };
    if let Some(word) = word_for(object, name, number) {
        return word.to_owned();
    }
    match (unit_of(name), number) {
        (FieldUnit::Plain, _) => number.to_string(),
        (FieldUnit::Units | FieldUnit::Limit, 1) => "1 unit".to_owned(),
        (FieldUnit::Units | FieldUnit::Limit, units) => format!("{} units", grouped(units)),
        (FieldUnit::Time | FieldUnit::Age, 0) => MISSING.to_owned(),
        (FieldUnit::Time, ms) => format_time(ms, now_ms),
        (FieldUnit::Span, ms) => format!("{:#}", HumanDuration { ms }),
        (FieldUnit::Age, ms) => HumanDuration { ms }.to_string(),
        (FieldUnit::Estimate, _) => format!("about {number}"),
    }
}

/// Formats a field of a row. "units" is omitted, because the header says what is counted.
pub(super) fn format_cell(row: &OutputFields, name: &str) -> TableCell {
    let value = row.get(name).unwrap_or(&Json::Null);
    let is_word = value.as_u64().is_some_and(|number| word_for(row, name, number).is_some());
    let text = match value.as_u64() {
        Some(units) if !is_word && unit_of(name) == FieldUnit::Units => grouped(units),
        _ => format_value(row, name, None),
    };
    TableCell { text, is_number: value.is_number() && !is_word }
}

/// Formats `1234567` as `1,234,567`.
pub(crate) fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut grouped = String::with_capacity(digits.len() + digits.len() / 3);
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    grouped
}

/// Formats a number with a noun in the singular or the plural: "1 event", "2 events".
pub(crate) fn count_of(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Makes a user's text safe for a terminal: it writes `\n` or `\u{1b}` for such a character.
pub(crate) fn printable(text: impl Display) -> String {
    let mut safe = String::new();
    for c in text.to_string().chars() {
        if is_unprintable(c) { safe.extend(c.escape_default()) } else { safe.push(c) }
    }
    safe
}

fn format_time(ms: u64, now_ms: Option<u64>) -> String {
    let time = Utc(ms);
    match now_ms {
        None => time.to_string(),
        Some(now_ms) if ms == now_ms => format!("{time} (now)"),
        Some(now_ms) if ms > now_ms => format!("{time} (in {})", HumanDuration { ms: ms - now_ms }),
        Some(now_ms) => format!("{time} ({} ago)", HumanDuration { ms: now_ms - ms }),
    }
}

/// The only fractions that a text shows are rates, and the only objects are rate limits.
fn format_other(value: &Json) -> String {
    match value {
        Json::Null => MISSING.to_owned(),
        Json::Bool(flag) => if *flag { "yes" } else { "no" }.to_owned(),
        Json::String(text) => printable(text),
        Json::Number(rate) if rate.is_f64() => format!("{:.1}/s", rate.as_f64().unwrap_or(0.0)),
        Json::Number(number) => number.to_string(),
        Json::Array(values) if values.is_empty() => MISSING.to_owned(),
        Json::Array(values) => values.iter().map(format_other).collect::<Vec<_>>().join(", "),
        Json::Object(_) => rate_limit(value).map_or_else(|| value.to_string(), format_rate),
    }
}

fn rate_limit(value: &Json) -> Option<RateLimit> {
    let [requests, period_ms, burst] =
        ["requests", "period_ms", "burst"].map(|name| u32::try_from(value[name].as_u64()?).ok());
    Some(RateLimit { requests: requests?, period_ms: period_ms?, burst: burst? })
}
