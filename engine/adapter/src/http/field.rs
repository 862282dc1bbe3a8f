//! The types of the fields in requests and responses. Each reads a value and has a JSON schema.
//!
//! A response has one form of each value. A request may also have the forms that other programs
//! write, such as a number in quotes. Reading converts them to the form of a response.

use std::ops::RangeInclusive;

use serde_json::{Map, Value as Json, json};
use sluice_client::{EventKind, KeySecret, Place, ReservationId, SaleName, Ticket};
use sluice_input::{
    InputError, TIME_RANGES_MS, check_written_time_ms, plain_digits, quote, read_count, read_id,
    read_millis, read_time_ms, trim,
};

use super::number_pattern::number_pattern;
use super::problem::HttpProblem;
use crate::command::{COUNT_MAX, DeliveryReceipt, event_kind_name};

/// The value of [`FieldType::Stock`] for a product without a limit.
pub(super) const UNLIMITED: &str = "unlimited";

/// The pattern of a reservation id: 32 hexadecimal digits, or a UUID.
const ID_PATTERN: &str = "[0-9a-fA-F]{32}|[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}";

/// The pattern of a place: 112 bytes in base64url. They start with the version 0x81, any tier, 0 or
/// 1, and 13 zeros.
const PLACE_PATTERN: &str = "g[Q-Za-f][AEIMQUYcgkosw048][AB]A{17}[A-P][A-Za-z0-9_-]{127}[AQgw]";

/// A member of a JSON object, a segment of a path, a query parameter or a header.
#[derive(Clone, Copy, Debug)]
pub(super) struct HttpField {
    pub(super) name: &'static str,
    pub(super) kind: FieldType,
    pub(super) help: &'static str,
    pub(super) is_required: bool,
    /// The value of a number that a request omits.
    pub(super) default: Option<u32>,
}

/// The values that a field can have.
#[derive(Clone, Copy, Debug)]
pub(super) enum FieldType {
    /// A string with a decimal number from 0 to 2^64 - 1.
    Long,
    /// Like `Long`, but not 0.
    PositiveLong,
    /// A string with a decimal number up to this maximum, or [`UNLIMITED`].
    Stock(u64),
    /// A number from the first value to the second.
    Number(u32, u32),
    /// Like `Number`, for a duration in milliseconds.
    Millis(u32, u32),
    /// Like `Long`, for a time in milliseconds since 1970.
    Time,
    /// A number that JavaScript does not round.
    Count,
    Flag,
    Text,
    /// The name of a sale or of a consumer group.
    Name,
    Id,
    /// Like `Id`, with or without double quotes.
    QuotedId,
    Ticket,
    Place,
    /// 32 bytes as hexadecimal digits.
    Hex,
    Receipt,
    EventKind,
    List(&'static FieldType),
    Object(&'static [HttpField]),
}

impl HttpField {
    pub(super) const fn optional(self) -> Self {
        Self { is_required: false, ..self }
    }

    pub(super) const fn or(self, default: u32) -> Self {
        Self { default: Some(default), ..self.optional() }
    }

    /// The schema in a response, a path, a query or a header.
    pub(super) fn schema(&self) -> Json {
        self.describe(self.kind.schema())
    }

    /// The schema in the body of a request.
    fn body_schema(&self) -> Json {
        let mut forms = self.kind.body_forms();
        forms.extend((!self.is_required).then(|| json!({ "type": "null" })));
        self.describe(if forms.len() == 1 { forms.remove(0) } else { json!({ "anyOf": forms }) })
    }

    fn describe(&self, mut schema: Json) -> Json {
        schema["description"] = self.help.into();
        if let Some(default) = self.default {
            schema["default"] = default.into();
        }
        schema
    }
}

impl FieldType {
    pub(super) fn schema(self) -> Json {
        match self {
            Self::Long | Self::Time => text(&number_pattern(0..=u64::MAX)),
            Self::PositiveLong => text(&number_pattern(1..=u64::MAX)),
            Self::Stock(high) => text(&format!("{}|{UNLIMITED}", number_pattern(0..=high))),
            Self::Number(low, high) | Self::Millis(low, high) => integer(low.into()..=high.into()),
            Self::Count => integer(0..=COUNT_MAX),
            Self::Flag => json!({ "type": "boolean" }),
            Self::Text => json!({ "type": "string" }),
            Self::Name => text("[a-z0-9_.-]{1,32}"),
            Self::Id => text(ID_PATTERN),
            Self::QuotedId => text(&format!("{ID_PATTERN}|\"({ID_PATTERN})\"")),
            // The last character of 112 bytes in base64 has four bits that are 0.
            Self::Ticket => text("[A-Za-z0-9_-]{149}[AQgw]"),
            Self::Place => text(PLACE_PATTERN),
            Self::Hex => text("[0-9a-fA-F]{64}"),
            Self::Receipt => text(&format!("[0-9a-fA-F]{{{}}}", DeliveryReceipt::DIGITS)),
            Self::EventKind => json!({ "type": "string", "enum": event_kind_names() }),
            Self::List(item) => json!({ "type": "array", "items": item.schema() }),
            Self::Object(fields) => object_schema(fields),
        }
    }

    /// The schemas of the forms in the body of a request. The first is the usual one.
    fn body_forms(self) -> Vec<Json> {
        match (self, self.range()) {
            (Self::Object(fields), _) => vec![body_schema(fields)],
            (Self::Flag, _) => vec![self.schema(), text("true|false")],
            (Self::Time, _) => {
                let digits = text(&TIME_RANGES_MS.map(number_pattern).join("|"));
                let date = json!({ "type": "string", "format": "date-time", "pattern": "^(19[89]|[2-9])" });
                let numbers =
                    TIME_RANGES_MS.into_iter().filter(|range| *range.start() <= COUNT_MAX);
                [digits, date].into_iter().chain(numbers.map(integer)).collect()
            }
            (Self::Number(..) | Self::Millis(..), Some(range)) => {
                vec![self.schema(), text(&number_pattern(range))]
            }
            (_, Some(range)) => vec![self.schema(), integer(range)],
            (_, None) => vec![self.schema()],
        }
    }

    /// The range of a type that is a number.
    fn range(self) -> Option<RangeInclusive<u64>> {
        Some(match self {
            Self::Long | Self::Time => 0..=u64::MAX,
            Self::PositiveLong => 1..=u64::MAX,
            Self::Stock(high) => 0..=high,
            Self::Number(low, high) | Self::Millis(low, high) => low.into()..=high.into(),
            Self::Count => 0..=COUNT_MAX,
            _ => return None,
        })
    }

    /// Checks a value, and converts it to its usual form. The error quotes only numbers, because
    /// other values may be secrets.
    fn read(self, name: &str, value: &mut Json) -> Result<(), HttpProblem> {
        let rule = || format!("must be {}", self.expected());
        let is_unlimited = matches!(self, Self::Stock(_)) && *value == UNLIMITED;
        if let Some(range) = self.range().filter(|_| !is_unlimited) {
            return self.read_number(&range, value).map_err(|error| {
                let got = match &*value {
                    Json::String(text) => quote(text),
                    Json::Array(_) | Json::Object(_) => "a list or an object".to_owned(),
                    other => other.to_string(),
                };
                HttpProblem::invalid_field(
                    name,
                    error.explain(&format!("{}, but is {got}", rule())),
                )
            });
        }
        let is_valid = match (self, &mut *value) {
            (Self::Object(fields), Json::Object(object)) => return read_object(fields, object),
            (Self::List(item), Json::Array(values)) => {
                return values.iter_mut().try_for_each(|value| item.read(name, value));
            }
            (Self::Flag, Json::Bool(_)) => true,
            (Self::Flag, Json::String(text)) if matches!(&text[..], "true" | "false") => {
                *value = (text == "true").into();
                true
            }
            (_, Json::String(text)) => self.accepts_text(text),
            _ => false,
        };
        if is_valid { Ok(()) } else { Err(HttpProblem::invalid_field(name, rule())) }
    }

    fn read_number(self, range: &RangeInclusive<u64>, value: &mut Json) -> Result<(), InputError> {
        let is_usually_text = !matches!(self, Self::Number(..) | Self::Millis(..) | Self::Count);
        let (number, is_usual_form) = match &*value {
            // For the sender, "007" and "7" may be two users.
            Json::String(text) if matches!(text.as_bytes(), [b'0', b'0'..=b'9', ..]) => {
                return Err(InputError::Unclear("remove the zeros at the start".to_owned()));
            }
            Json::String(text) => match plain_digits(text.as_bytes()) {
                Some(number) => (number, is_usually_text),
                None if trim(text) != text.as_str() => {
                    return Err(InputError::Unclear("remove the blanks around it".to_owned()));
                }
                None => (self.reader()(text)?, false),
            },
            // JSON schema regards 1.0 as an integer.
            Json::Number(number) => match number.as_f64().filter(|n| *n >= 0.0 && n.fract() == 0.0)
            {
                Some(whole) if whole <= COUNT_MAX as f64 => (whole as u64, !is_usually_text),
                Some(_) if *range.end() > COUNT_MAX => {
                    let cause = "a JSON number from 2^53 on may have been rounded: send a string";
                    return Err(InputError::Unclear(cause.to_owned()));
                }
                _ => return Err(InputError::Malformed),
            },
            _ => return Err(InputError::Malformed),
        };
        if !range.contains(&number) {
            return Err(InputError::Malformed);
        }
        if matches!(self, Self::Time) {
            check_written_time_ms(number)?;
        }
        if !is_usual_form {
            *value = if is_usually_text { number.to_string().into() } else { number.into() };
        }
        Ok(())
    }

    fn reader(self) -> fn(&str) -> Result<u64, InputError> {
        match self {
            Self::Long | Self::PositiveLong => read_id,
            Self::Millis(..) => read_millis,
            Self::Time => read_time_ms,
            _ => read_count,
        }
    }

    fn accepts_text(self, text: &str) -> bool {
        match self {
            Self::Stock(_) => text == UNLIMITED,
            Self::Text => true,
            Self::Name => SaleName::new(text).is_some_and(|name| name.as_str() == text),
            Self::Id => text.parse::<ReservationId>().is_ok(),
            Self::QuotedId => Self::Id.accepts_text(unquote(text)),
            Self::Ticket => text.parse::<Ticket>().is_ok(),
            Self::Place => text.parse::<Place>().is_ok(),
            Self::Hex => text.parse::<KeySecret>().is_ok(),
            Self::Receipt => text.parse::<DeliveryReceipt>().is_ok(),
            Self::EventKind => event_kind_names().iter().any(|name| name == text),
            _ => false,
        }
    }

    fn expected(self) -> String {
        let whole = |low: u64, high: u64| format!("a whole number from {low} to {high}");
        match self {
            Self::Long => whole(0, u64::MAX),
            Self::PositiveLong => whole(1, u64::MAX),
            Self::Stock(high) => format!("{}, or \"{UNLIMITED}\"", whole(0, high)),
            Self::Number(low, high) => whole(low.into(), high.into()),
            Self::Millis(low, high) => format!("from {low} to {high} milliseconds"),
            Self::Time => "milliseconds since 1970, or a time such as 2026-11-27T20:00:00Z".into(),
            Self::Count => whole(0, COUNT_MAX),
            Self::Flag => "true or false".to_owned(),
            Self::Text => "a string".to_owned(),
            Self::Name => "1 to 32 characters: a-z, 0-9, '-', '_' and '.'".to_owned(),
            Self::Id | Self::QuotedId => "a UUID, or 32 hexadecimal digits".to_owned(),
            Self::Ticket => "150 characters of base64url, without padding".to_owned(),
            Self::Place => "the 150 characters that a join has returned".to_owned(),
            Self::Hex => "64 hexadecimal digits".to_owned(),
            Self::Receipt => "the receipt of a batch".to_owned(),
            Self::EventKind => format!("one of {}", event_kind_names().join(", ")),
            Self::List(_) => "an array".to_owned(),
            Self::Object(_) => "an object".to_owned(),
        }
    }
}

/// Checks that an object has all required fields, no other fields, and only valid values. Converts
/// the values to their usual form. An optional field that is `null` counts as omitted.
pub(super) fn read_object(
    fields: &[HttpField],
    object: &mut Map<String, Json>,
) -> Result<(), HttpProblem> {
    if let Some(name) = object.keys().find(|name| fields.iter().all(|field| field.name != *name)) {
        let known: Vec<_> = fields.iter().map(|field| field.name).collect();
        let why = format!("is unknown here; allowed are [{}]", known.join(", "));
        return Err(HttpProblem::invalid_field(&format!("{name:.64}"), why));
    }
    fields.iter().try_for_each(|field| match object.get_mut(field.name).filter(|v| !v.is_null()) {
        Some(value) => field.kind.read(field.name, value),
        None if field.is_required => {
            let why = format!("is missing, and must be {}", field.kind.expected());
            Err(HttpProblem::invalid_field(field.name, why))
        }
        None => Ok(()),
    })
}

/// The schema of an object in a response.
pub(super) fn object_schema(fields: &[HttpField]) -> Json {
    exact_object(fields, HttpField::schema)
}

/// The schema of an object in the body of a request.
pub(super) fn body_schema(fields: &[HttpField]) -> Json {
    exact_object(fields, HttpField::body_schema)
}

/// The schema of an object that has exactly these fields.
fn exact_object(fields: &[HttpField], schema: fn(&HttpField) -> Json) -> Json {
    let properties: Map<_, _> = fields.iter().map(|f| (f.name.to_owned(), schema(f))).collect();
    let required: Vec<_> = fields.iter().filter(|f| f.is_required).map(|f| f.name).collect();
    json!({
        "type": "object",
        "properties": properties,
        "required": required,
        "additionalProperties": false,
    })
}

/// Removes the double quotes around a text, if it has them.
pub(super) fn unquote(text: &str) -> &str {
    text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(text)
}

fn event_kind_names() -> Vec<String> {
    EventKind::ALL.iter().map(|kind| event_kind_name(*kind)).collect()
}

fn text(pattern: &str) -> Json {
    json!({ "type": "string", "pattern": format!("^({pattern})$") })
}

/// The schema of the numbers in a range that JavaScript does not round.
fn integer(range: RangeInclusive<u64>) -> Json {
    let (low, high) = range.into_inner();
    json!({ "type": "integer", "minimum": low, "maximum": high.min(COUNT_MAX) })
}
