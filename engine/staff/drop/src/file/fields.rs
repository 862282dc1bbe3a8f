//! Reads the single values of a file. Each error has the line of its value.

use std::ops::{Range, RangeInclusive};

use sluice_client::{ProductKey, RateLimit, SaleName};
use sluice_input::{
    NEW_NAME_RULE, is_unprintable, is_usable_name, parse_rate, read_count, read_duration,
};
use sluice_protocol::limits::STOCK_MAX;
use sluice_protocol::limits::{LINE_ABSENCE_MS_DEFAULT, LINE_ABSENCE_MS_MAX};
use toml::{Spanned, Value};

use super::format::{FileField, FileValue};
use crate::error::DropError;
use crate::values::{ShopZone, format_span, nearest, read_time};

/// The longest early access, in milliseconds. It only keeps the sums of times small.
pub(crate) const EARLY_MS_MAX: u64 = 36_500 * 24 * 3600 * 1000;

pub(crate) const NAME_RULE: &str = "a name has 1 to 32 characters: a-z, 0-9, '-', '_' and '.'";

/// Wrong keys whose spelling does not lead to the right one.
const MISTAKEN_KEYS: [(&str, &str); 5] = [
    ("sale", "drop"),
    ("opens", "opens_after"),
    ("closes", "closes_after"),
    ("set_aside_until", "set_aside_for"),
    ("early_until", "list_closes"),
];

pub(crate) struct FieldReader<'a> {
    pub(crate) text: &'a str,
    pub(crate) zone: Option<ShopZone>,
}

impl FieldReader<'_> {
    pub(crate) fn error<T>(&self, at: &Spanned<T>, message: impl Into<String>) -> DropError {
        DropError::File { line: Some(self.line_of(&at.span())), message: message.into() }
    }

    /// The parser lists all keys after an unknown one, and the nearest is more useful.
    pub(crate) fn syntax_error(&self, error: &toml::de::Error) -> DropError {
        let mut message = error.message().to_owned();
        if message.starts_with("unknown field") {
            let mut words = error.message().split('`').skip(1).step_by(2);
            let key = words.next().unwrap_or_default();
            let meant = words.clone().find(|word| MISTAKEN_KEYS.contains(&(key, word)));
            let advice = match meant.or_else(|| nearest(key, words.clone())) {
                Some(right) => format!("did you mean {right}?"),
                None => format!("it has {}", words.collect::<Vec<_>>().join(", ")),
            };
            message = format!("this table has no key {}: {advice}", key.escape_debug());
        }
        let line = error.span().map(|span| self.line_of(&span));
        let stray = line.and_then(|line| explain_stray_mark(self.text.lines().nth(line - 1)?));
        DropError::File { line, message: stray.unwrap_or(message) }
    }

    /// A list of texts, or a single one.
    pub(crate) fn texts(&self, field: &FileField) -> Result<Vec<String>, DropError> {
        let Some(list) = field else { return Ok(Vec::new()) };
        let values =
            list.get_ref().as_array().cloned().unwrap_or_else(|| vec![list.get_ref().clone()]);
        let read = |value| self.value(&Spanned::new(list.span(), value), |it| Ok(it.to_owned()));
        values.into_iter().map(read).collect()
    }

    /// Reads a value as text. Numbers and TOML's own dates are texts too.
    pub(crate) fn value<T>(
        &self,
        value: &FileValue,
        parse: impl FnOnce(&str) -> Result<T, String>,
    ) -> Result<T, DropError> {
        let parsed = match value.get_ref() {
            Value::String(text) => parse(text),
            Value::Datetime(time) => parse(&time.to_string()),
            Value::Integer(number) => parse(&number.to_string()),
            Value::Boolean(flag) => parse(&flag.to_string()),
            other => Err(format!("expected a text or a whole number, and no {}", other.type_str())),
        };
        parsed.map_err(|message| self.error(value, message))
    }

    pub(crate) fn field<T>(
        &self,
        field: &FileField,
        parse: impl FnOnce(&str) -> Result<T, String>,
    ) -> Result<Option<T>, DropError> {
        field.as_ref().map(|value| self.value(value, parse)).transpose()
    }

    pub(crate) fn count<T>(&self, field: &FileField, max: T) -> Result<Option<T>, DropError>
    where
        T: TryFrom<u64> + Into<u64>,
    {
        self.field(field, |text| parse_count(text, 0..=max.into()))
    }

    pub(crate) fn flag(&self, field: &FileField) -> Result<Option<bool>, DropError> {
        self.field(field, |text| text.parse().map_err(|_| "expected true or false".to_owned()))
    }

    pub(crate) fn rate(&self, field: &FileField) -> Result<RateLimit, DropError> {
        Ok(self.field(field, parse_rate)?.unwrap_or(RateLimit::NONE))
    }

    /// A duration in milliseconds.
    pub(crate) fn span<T: TryFrom<u64>>(
        &self,
        field: &FileField,
        range: RangeInclusive<u64>,
    ) -> Result<Option<T>, DropError> {
        self.field(field, |text| {
            let span = read_duration(text);
            let span = span.map_err(|error| error.explain("expected a time such as \"15m\""))?;
            let ms = u64::try_from(span.as_millis()).ok().filter(|ms| range.contains(ms));
            let [low, high] = [range.start(), range.end()].map(|ms| format_span(*ms));
            let ms = ms.and_then(|ms| T::try_from(ms).ok());
            ms.ok_or_else(|| format!("expected a time from {low} to {high}"))
        })
    }

    /// The absence of a waiting room, or its default.
    pub(crate) fn absence_ms(&self, field: &FileField) -> Result<u32, DropError> {
        Ok(self.span(field, 0..=LINE_ABSENCE_MS_MAX.into())?.unwrap_or(LINE_ABSENCE_MS_DEFAULT))
    }

    /// A time in milliseconds since 1970. The word `never` gives `never_ms`.
    pub(crate) fn time(&self, field: &FileField, never_ms: u64) -> Result<Option<u64>, DropError> {
        self.field(field, |text| match text {
            "never" => Ok(never_ms),
            _ => read_time(text, self.zone.as_ref()),
        })
    }

    pub(crate) fn key(&self, name: &Spanned<String>) -> Result<ProductKey, DropError> {
        match name.get_ref().parse::<ProductKey>() {
            Ok(_) if name.get_ref() == "0" => Err(self.error(name, "no product has the number 0")),
            key => key.map_err(|error| self.error(name, format!("this is no SKU: {error}"))),
        }
    }

    pub(crate) fn name(&self, value: &FileValue) -> Result<SaleName, DropError> {
        self.value(value, |name| match SaleName::new(name) {
            Some(_) if !is_usable_name(name) => Err(NEW_NAME_RULE.to_owned()),
            sale => sale.ok_or_else(|| NAME_RULE.to_owned()),
        })
    }

    pub(crate) fn tier_number(&self, number: &Spanned<String>) -> Result<u8, DropError> {
        let why = "a tier has a number from 1 to 255, which the login or the ticket names";
        parse_count(number.get_ref(), 1..=255).map_err(|_| self.error(number, why))
    }

    /// The word `none` gives 0. People mean both "nothing" and "no limit" by the number 0.
    pub(crate) fn limit(&self, field: &FileField, max: u32) -> Result<Option<u32>, DropError> {
        self.field(field, |text| match text {
            "none" => Ok(0),
            "0" => Err("a limit is at least 1, or \"none\". To sell nothing, use quota = 0".into()),
            _ => parse_count(text, 1..=max.into()),
        })
    }

    fn line_of(&self, span: &Range<usize>) -> usize {
        self.text.bytes().take(span.start).filter(|byte| *byte == b'\n').count() + 1
    }
}

/// Finds what a word processor or a web page has put between the keys and the values of a line.
fn explain_stray_mark(line: &str) -> Option<String> {
    let mut open_quote = None;
    let mut marks = line.trim_start_matches('\u{feff}').chars().zip(1..);
    while let Some((mark, column)) = marks.next() {
        match (open_quote, mark) {
            (Some('"'), '\\') => _ = marks.next(),
            (Some(open), _) => open_quote = open_quote.filter(|_| mark != open),
            (None, '"' | '\'') => open_quote = Some(mark),
            (None, '#') => break,
            (None, '“' | '”' | '„' | '‘' | '’') => {
                return Some(format!("{mark} is a typographic quote: replace it with \""));
            }
            (None, _) if !mark.is_ascii() && (mark.is_whitespace() || is_unprintable(mark)) => {
                return Some(format!(
                    "character {column} is a no-break space or another invisible mark (U+{:04X}): \
                     delete it",
                    u32::from(mark)
                ));
            }
            _ => {}
        }
    }
    None
}

pub(crate) fn parse_count<T: TryFrom<u64>>(
    text: &str,
    range: RangeInclusive<u64>,
) -> Result<T, String> {
    let rule = format!("expected a number from {} to {}", range.start(), range.end());
    let number = read_count(text).map_err(|error| error.explain(&rule))?;
    T::try_from(number).ok().filter(|_| range.contains(&number)).ok_or(rule)
}

pub(crate) fn parse_supply(text: &str) -> Result<Option<u64>, String> {
    if text == "unlimited" {
        return Ok(None);
    }
    parse_count(text, 0..=STOCK_MAX).map(Some).map_err(|rule| format!("{rule}, or \"unlimited\""))
}
