//! The forms that the values in a request may have, and their JSON schemas.
//!
//! A response has one form of each value. A request may also have the forms that other programs
//! write, such as a number in quotes. The schemas leave out those that only people type, such as
//! `10,000`.

use std::ops::RangeInclusive;
use std::str::FromStr;

use schemars::Schema;
use serde_json::{Value as Json, json};
use sluice_client::{EventKind, ReservationState, TextError};
use sluice_input::{
    InputError, TIME_RANGES_MS, check_written_time_ms, plain_digits, quote, read_count, read_flag,
    read_id, read_millis, read_time_ms, trim,
};
use sluice_json::event::kind_names;
use sluice_protocol::limits::{NAME_MAX, NOTE_MAX, STOCK_MAX};
use sluice_protocol::report::COUNT_MAX;

use super::arguments::Argument;
use super::number_pattern::number_pattern;

/// The schema of a value describes its usual form. This keyword lists the other forms, which the
/// OpenAPI document shows only for a body.
pub(crate) const OTHER_FORMS: &str = "x-other-forms";

/// The stock of a product without a limit.
const UNLIMITED: &str = "unlimited";

/// Reads values of the type `T`.
pub(super) trait ValueRule<T> {
    /// Whether an error may quote the value. This holds only for numbers and names: another text
    /// may be a secret.
    const MAY_QUOTE: bool = false;

    fn read(&self, argument: &Argument<'_>) -> Result<T, InputError>;

    /// Continues the words "must be".
    fn expected(&self) -> String;

    /// The schemas of all forms. The first is the usual one.
    fn forms(&self) -> Vec<Json>;

    /// As [`Self::read`]. The error continues a sentence that starts with the name of the field.
    fn read_or_explain(&self, argument: &Argument<'_>) -> Result<T, String> {
        self.read(argument).map_err(|error| {
            let rule = argument.mismatch(&self.expected());
            error.explain(&match show(argument).filter(|_| Self::MAY_QUOTE) {
                Some(value) => format!("{rule}, but is {value}"),
                None => rule,
            })
        })
    }

    fn schema(&self, description: &str) -> Schema {
        let mut forms = self.forms();
        let mut usual = forms.remove(0);
        usual["description"] = description.trim_start().into();
        usual[OTHER_FORMS] = forms.into();
        usual.try_into().expect("a form is an object")
    }
}

/// A whole number. Its usual form is a string if it can have more than 32 bits.
pub(super) enum NumberRule {
    /// An id or a sequence, from this minimum on. It has only digits.
    Id(u64),
    /// A count from the first value to the second.
    Count(u64, u64),
    /// Like `Count`, for a duration in milliseconds.
    Millis(u64, u64),
    /// A time in milliseconds since 1970.
    Time,
}

impl NumberRule {
    fn range(&self) -> RangeInclusive<u64> {
        match *self {
            Self::Id(low) => low..=u64::MAX,
            Self::Count(low, high) | Self::Millis(low, high) => low..=high,
            Self::Time => 0..=u64::MAX,
        }
    }

    #[inline]
    fn read_text(&self, text: &[u8]) -> Result<u64, InputError> {
        let reader = match self {
            Self::Id(_) => read_id,
            Self::Count(..) => read_count,
            Self::Millis(..) => read_millis,
            Self::Time => read_time_ms,
        };
        match plain_digits(text) {
            Some(number) => Ok(number),
            None => reader(&String::from_utf8_lossy(text)),
        }
    }

    fn read_json(&self, argument: &Argument<'_>) -> Result<u64, InputError> {
        let unclear = |cause: &str| Err(InputError::Unclear(cause.to_owned()));
        match argument {
            // Some programs write an octal number like this.
            Argument::Text(text) if matches!(text.as_bytes(), [b'0', b'0'..=b'9', ..]) => {
                unclear("remove the zeros at the start")
            }
            Argument::Text(text) if trim(text) != *text => unclear("remove the blanks around it"),
            Argument::Text(text) => self.read_text(text.as_bytes()),
            // JSON schema regards 1.0 as an integer.
            Argument::Number(number) => {
                match number.as_f64().filter(|number| *number >= 0.0 && number.fract() == 0.0) {
                    Some(whole) if whole <= COUNT_MAX as f64 => Ok(whole as u64),
                    Some(_) if *self.range().end() > COUNT_MAX => {
                        unclear("a JSON number from 2^53 on may have been rounded: send a string")
                    }
                    _ => Err(InputError::Malformed),
                }
            }
            _ => Err(InputError::Malformed),
        }
    }
}

impl<T: TryFrom<u64>> ValueRule<T> for NumberRule {
    const MAY_QUOTE: bool = true;

    #[inline]
    fn read(&self, argument: &Argument<'_>) -> Result<T, InputError> {
        let number = match argument {
            Argument::Word(word) => self.read_text(word)?,
            _ => self.read_json(argument)?,
        };
        if !self.range().contains(&number) {
            return Err(InputError::Malformed);
        }
        if matches!(self, Self::Time) {
            check_written_time_ms(number)?;
        }
        number.try_into().map_err(|_| InputError::TooLarge)
    }

    fn expected(&self) -> String {
        let (low, high) = self.range().into_inner();
        match self {
            Self::Id(_) | Self::Count(..) => format!("a whole number from {low} to {high}"),
            Self::Millis(..) => format!("from {low} to {high} milliseconds"),
            Self::Time => "milliseconds since 1970, or a time such as 2026-11-27T20:00:00Z".into(),
        }
    }

    fn forms(&self) -> Vec<Json> {
        if matches!(self, Self::Time) {
            let digits = text(&TIME_RANGES_MS.map(number_pattern).join("|"));
            let date =
                json!({ "type": "string", "format": "date-time", "pattern": "^(19[89]|[2-9])" });
            let numbers = TIME_RANGES_MS.into_iter().filter(|range| *range.start() <= COUNT_MAX);
            return [digits, date].into_iter().chain(numbers.map(integer)).collect();
        }
        let digits = text(&number_pattern(self.range()));
        let number = integer(self.range());
        let is_long = *self.range().end() > u32::MAX.into();
        if is_long { vec![digits, number] } else { vec![number, digits] }
    }
}

/// A product or a user: a number from this minimum on, or else a name.
pub(super) struct KeyRule(pub(super) u64);

impl<T: FromStr<Err = TextError> + From<u64>> ValueRule<T> for KeyRule {
    const MAY_QUOTE: bool = true;

    #[inline]
    fn read(&self, argument: &Argument<'_>) -> Result<T, InputError> {
        match argument {
            // The Redis port leaves the product 0 to the engine, where a read finds no product.
            Argument::Number(_) | Argument::Text("0") => {
                ValueRule::<u64>::read(&NumberRule::Id(self.0), argument).map(T::from)
            }
            _ => NameRule.read(argument),
        }
    }

    fn expected(&self) -> String {
        format!("a whole number from {}, or {}", self.0, ValueRule::<T>::expected(&NameRule))
    }

    fn forms(&self) -> Vec<Json> {
        let first = if self.0 == 0 { "" } else { "0" };
        let name = text(&format!(r"[^{first}\x00]|[^\x00]{{2,{NAME_MAX}}}"));
        vec![name, integer(self.0..=u64::MAX)]
    }
}

/// A text of a shop. It is exact: no blank is removed, and no letter is changed.
pub(super) struct NameRule;

impl<T: FromStr<Err = TextError>> ValueRule<T> for NameRule {
    #[inline]
    fn read(&self, argument: &Argument<'_>) -> Result<T, InputError> {
        let cause = match (as_text(argument).map(str::parse), argument) {
            (Some(Ok(key)), _) => return Ok(key),
            (Some(Err(TextError::Empty)), _) => "it is empty".to_owned(),
            (Some(Err(TextError::TooLong(len))), _) => format!("it has {len} bytes"),
            (Some(Err(error)), _) => error.to_string(),
            (None, Argument::Word(_)) => "it is not UTF-8".to_owned(),
            (None, _) => return Err(InputError::Malformed),
        };
        Err(InputError::Unclear(cause))
    }

    fn expected(&self) -> String {
        format!("a text of 1 to {NAME_MAX} bytes")
    }

    fn forms(&self) -> Vec<Json> {
        vec![text(&format!(r"[^\x00]{{1,{NAME_MAX}}}"))]
    }
}

/// The bytes of a string or of a word.
pub(super) struct NoteRule;

impl ValueRule<Vec<u8>> for NoteRule {
    fn read(&self, argument: &Argument<'_>) -> Result<Vec<u8>, InputError> {
        let bytes = match argument {
            Argument::Text(text) => text.as_bytes(),
            Argument::Word(word) => word,
            _ => return Err(InputError::Malformed),
        };
        match bytes.len() {
            ..=NOTE_MAX => Ok(bytes.into()),
            len => Err(InputError::Unclear(format!("it has {len} bytes"))),
        }
    }

    fn expected(&self) -> String {
        format!("a string of at most {NOTE_MAX} bytes")
    }

    fn forms(&self) -> Vec<Json> {
        vec![json!({ "type": "string", "maxLength": NOTE_MAX })]
    }
}

/// One of these words. A Redis command may have it in upper case.
pub(super) struct ChoiceRule<T: 'static>(pub(super) &'static [(&'static str, T)]);

/// The states that a lookup can select. A reply calls a hold `reserved`.
pub(super) const STATE_RULE: ChoiceRule<ReservationState> = ChoiceRule(&[
    ("held", ReservationState::Held),
    ("reserved", ReservationState::Held),
    ("confirmed", ReservationState::Confirmed),
    ("cancelled", ReservationState::Cancelled),
    ("expired", ReservationState::Expired),
]);

impl<T> ChoiceRule<T> {
    fn names(&self) -> Vec<&str> {
        self.0.iter().map(|(name, _)| *name).collect()
    }
}

impl<T: Copy> ValueRule<T> for ChoiceRule<T> {
    fn read(&self, argument: &Argument<'_>) -> Result<T, InputError> {
        let found = self.0.iter().find(|(name, _)| match argument {
            Argument::Word(word) => word.eq_ignore_ascii_case(name.as_bytes()),
            _ => as_text(argument) == Some(name),
        });
        found.map(|(_, value)| *value).ok_or(InputError::Malformed)
    }

    fn expected(&self) -> String {
        format!("one of {}", self.names().join(", "))
    }

    fn forms(&self) -> Vec<Json> {
        vec![json!({ "type": "string", "enum": self.names() })]
    }
}

/// A number of units, or `None` for [`UNLIMITED`].
pub(super) struct StockRule;

impl ValueRule<Option<u64>> for StockRule {
    const MAY_QUOTE: bool = true;

    fn read(&self, argument: &Argument<'_>) -> Result<Option<u64>, InputError> {
        match argument {
            Argument::Text(UNLIMITED) => Ok(None),
            Argument::Word(word) if word.eq_ignore_ascii_case(UNLIMITED.as_bytes()) => Ok(None),
            _ => NumberRule::Count(0, STOCK_MAX).read(argument).map(Some),
        }
    }

    fn expected(&self) -> String {
        format!("a whole number from 0 to {STOCK_MAX}, or \"{UNLIMITED}\"")
    }

    fn forms(&self) -> Vec<Json> {
        let digits = number_pattern(0..=STOCK_MAX);
        vec![text(&format!("{digits}|{UNLIMITED}")), integer(0..=STOCK_MAX)]
    }
}

/// Yes or no.
pub(super) struct FlagRule;

impl ValueRule<bool> for FlagRule {
    fn read(&self, argument: &Argument<'_>) -> Result<bool, InputError> {
        match argument {
            Argument::Flag(flag) => Ok(*flag),
            Argument::Text(text) => text.parse().map_err(|_| InputError::Malformed),
            Argument::Word(word) => read_flag(&String::from_utf8_lossy(word)),
            _ => Err(InputError::Malformed),
        }
    }

    fn expected(&self) -> String {
        "true or false".to_owned()
    }

    fn forms(&self) -> Vec<Json> {
        vec![json!({ "type": "boolean" }), text("true|false")]
    }
}

/// A text that has only one form.
pub(super) struct TextRule<T> {
    pub(super) pattern: &'static str,
    pub(super) expected: &'static str,
    pub(super) parse: fn(&str) -> Option<T>,
}

impl<T> ValueRule<T> for TextRule<T> {
    #[inline]
    fn read(&self, argument: &Argument<'_>) -> Result<T, InputError> {
        // A stored name is padded with zeros, so `parse` would ignore zeros at the end.
        let text = as_text(argument).filter(|text| !text.ends_with('\0'));
        text.and_then(self.parse).ok_or(InputError::Malformed)
    }

    fn expected(&self) -> String {
        self.expected.to_owned()
    }

    fn forms(&self) -> Vec<Json> {
        vec![text(self.pattern)]
    }
}

/// The name of a kind of events.
pub(super) struct EventTypeRule;

impl ValueRule<EventKind> for EventTypeRule {
    fn read(&self, argument: &Argument<'_>) -> Result<EventKind, InputError> {
        let found = EventKind::ALL.iter().find(|kind| as_text(argument) == Some(kind.name()));
        found.copied().ok_or(InputError::Malformed)
    }

    fn expected(&self) -> String {
        format!("one of {}", kind_names().join(", "))
    }

    fn forms(&self) -> Vec<Json> {
        vec![json!({ "type": "string", "enum": kind_names() })]
    }
}

fn as_text<'a>(argument: &Argument<'a>) -> Option<&'a str> {
    match argument {
        Argument::Text(text) => Some(text),
        Argument::Word(word) => str::from_utf8(word).ok(),
        _ => None,
    }
}

/// The value for an error. `quote` leaves out a secret that was sent in place of a number.
fn show(argument: &Argument<'_>) -> Option<String> {
    Some(match argument {
        Argument::Missing => return None,
        Argument::Word(word) => quote(&String::from_utf8_lossy(word)).replace('"', "'"),
        Argument::Text(text) => quote(text),
        Argument::Number(number) => number.to_string(),
        Argument::Flag(flag) => flag.to_string(),
        Argument::List(_) | Argument::Object(_) => "a list or an object".to_owned(),
    })
}

fn text(pattern: &str) -> Json {
    json!({ "type": "string", "pattern": format!("^({pattern})$") })
}

/// The schema of the numbers in a range that JavaScript does not round.
fn integer(range: RangeInclusive<u64>) -> Json {
    let (low, high) = range.into_inner();
    json!({ "type": "integer", "minimum": low, "maximum": high.min(COUNT_MAX) })
}
