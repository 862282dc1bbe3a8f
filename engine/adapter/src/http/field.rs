//! The types of the fields in requests and responses. Each type checks a value and has a JSON
//! schema, and both accept the same values.

use serde_json::{Map, Value as Json, json};
use sluice_client::{EventKind, KeySecret, Place, ReservationId, SaleName, Ticket};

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

    pub(super) fn schema(&self) -> Json {
        let mut schema = self.kind.schema();
        schema["description"] = self.help.into();
        if let Some(default) = self.default {
            schema["default"] = default.into();
        }
        schema
    }
}

impl FieldType {
    pub(super) fn schema(self) -> Json {
        let text = |pattern: &str| json!({ "type": "string", "pattern": format!("^({pattern})$") });
        match self {
            Self::Long => text(&format!("0|{}", positive_pattern(u64::MAX))),
            Self::PositiveLong => text(&positive_pattern(u64::MAX)),
            Self::Stock(high) => text(&format!("0|{}|{UNLIMITED}", positive_pattern(high))),
            Self::Number(low, high) => {
                json!({ "type": "integer", "minimum": low, "maximum": high })
            }
            Self::Count => json!({ "type": "integer", "minimum": 0, "maximum": COUNT_MAX }),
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

    /// Checks a value. The error never quotes it, because it may be a secret.
    fn check(self, name: &str, value: &Json) -> Result<(), HttpProblem> {
        let is_valid = match (self, value) {
            (Self::Object(fields), Json::Object(object)) => return check_object(fields, object),
            (Self::List(item), Json::Array(values)) => {
                return values.iter().try_for_each(|value| item.check(name, value));
            }
            // JSON schema regards 1.0 as an integer.
            (Self::Number(low, high), Json::Number(number)) => number.as_f64().is_some_and(|n| {
                n.fract() == 0.0 && (f64::from(low)..=f64::from(high)).contains(&n)
            }),
            (Self::Count, Json::Number(number)) => number.as_u64().is_some_and(|n| n <= COUNT_MAX),
            (Self::Flag, Json::Bool(_)) => true,
            (_, Json::String(text)) => self.accepts_text(text),
            _ => false,
        };
        match is_valid {
            true => Ok(()),
            false => Err(HttpProblem::invalid_field(name, format!("must be {}", self.expected()))),
        }
    }

    fn accepts_text(self, text: &str) -> bool {
        let long = || text.parse().ok().filter(|number: &u64| number.to_string() == text);
        match self {
            Self::Long => long().is_some(),
            Self::PositiveLong => long().is_some_and(|number| number > 0),
            Self::Stock(high) => text == UNLIMITED || long().is_some_and(|number| number <= high),
            Self::Text => true,
            Self::Name => SaleName::new(text).is_some_and(|name| name.as_str() == text),
            Self::Id => text.parse::<ReservationId>().is_ok(),
            Self::QuotedId => Self::Id.accepts_text(unquote(text)),
            Self::Ticket => text.parse::<Ticket>().is_ok(),
            Self::Place => text.parse::<Place>().is_ok(),
            Self::Hex => text.parse::<KeySecret>().is_ok(),
            Self::Receipt => text.parse::<DeliveryReceipt>().is_ok(),
            Self::EventKind => event_kind_names().iter().any(|name| name == text),
            Self::Number(..) | Self::Count | Self::Flag | Self::List(_) | Self::Object(_) => false,
        }
    }

    fn expected(self) -> String {
        let long = |low: u64, high: u64| {
            format!("a whole number from {low} to {high}, in JSON as a string such as \"42\"")
        };
        match self {
            Self::Long => long(0, u64::MAX),
            Self::PositiveLong => long(1, u64::MAX),
            Self::Stock(high) => format!("{}, or \"{UNLIMITED}\"", long(0, high)),
            Self::Number(low, high) => {
                format!("a whole number from {low} to {high}, without quotes")
            }
            Self::Count => format!("a whole number from 0 to {COUNT_MAX}, without quotes"),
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

/// Checks that an object has all required fields, no other fields, and only valid values.
pub(super) fn check_object(
    fields: &[HttpField],
    object: &Map<String, Json>,
) -> Result<(), HttpProblem> {
    if let Some(name) = object.keys().find(|name| fields.iter().all(|field| field.name != *name)) {
        let known: Vec<_> = fields.iter().map(|field| field.name).collect();
        let why = format!("is unknown here; allowed are [{}]", known.join(", "));
        return Err(HttpProblem::invalid_field(&format!("{name:.64}"), why));
    }
    fields.iter().try_for_each(|field| match object.get(field.name) {
        Some(value) => field.kind.check(field.name, value),
        None if field.is_required => {
            let why = format!("is missing, and must be {}", field.kind.expected());
            Err(HttpProblem::invalid_field(field.name, why))
        }
        None => Ok(()),
    })
}

/// The schema of an object that has exactly these fields.
pub(super) fn object_schema(fields: &[HttpField]) -> Json {
    let properties: Map<_, _> = fields.iter().map(|f| (f.name.to_owned(), f.schema())).collect();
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

/// A pattern for the decimal numbers from 1 to `high`, which must be at least 100.
fn positive_pattern(high: u64) -> String {
    let digits = high.to_string();
    let mut choices = vec![format!("[1-9][0-9]{{0,{}}}", digits.len() - 2)];
    // A smaller number of the same length starts like `high`, and then has a smaller digit.
    for (at, digit) in digits.bytes().map(|byte| byte - b'0').enumerate() {
        let (lowest, rest) = (u8::from(at == 0), digits.len() - at - 1);
        if digit > lowest {
            choices.push(format!("{}[{lowest}-{}][0-9]{{{rest}}}", &digits[..at], digit - 1));
        }
    }
    choices.push(digits);
    choices.join("|")
}
