//! Points in time, as milliseconds since 1970.
//!
//! Deliberately not here: times relative to now. A repeated request must mean the same time, so
//! only the command line has them.

use std::ops::RangeInclusive;

use jiff::civil::{DateTime, date};
use jiff::fmt::temporal::Pieces;
use sluice_protocol::limits::is_time_ms;
pub use sluice_protocol::limits::{TIME_RANGES_MS, TIME_UNIT_HINT};
use sluice_text_file::trim;

use crate::error::InputError;
use crate::number::{is_digits, read_count};

/// The range of times from 1979 on that a refusal names.
pub fn allowed_time_range() -> RangeInclusive<u64> {
    TIME_RANGES_MS[1].clone()
}

/// Checks a number that someone has written into a field for a time, and returns it.
///
/// # Errors
/// The number looks like a duration, or is a time in another unit.
pub fn check_written_time_ms(ms: u64) -> Result<u64, InputError> {
    if ms > *TIME_RANGES_MS[0].end() && ms < *TIME_RANGES_MS[1].start() && is_time_ms(ms) {
        let cause = format!("{ms} ms after 1970 looks like a duration, or a date as a number");
        return Err(InputError::Unclear(cause));
    }
    check_time_ms(ms)
}

/// Checks that a number can be a time in milliseconds, and returns it.
///
/// # Errors
/// The number is a time in another unit.
pub fn check_time_ms(ms: u64) -> Result<u64, InputError> {
    let (unit, meant_ms) = match TIME_RANGES_MS.iter().position(|range| ms <= *range.end()) {
        _ if is_time_ms(ms) => return Ok(ms),
        Some(1) => ("seconds", ms * 1000),
        Some(2) => ("microseconds", ms / 1000),
        _ => ("nanoseconds", ms / 1_000_000),
    };
    Err(InputError::Unclear(format!(
        "{ms} looks like {unit} since 1970, and in milliseconds this time is {meant_ms}"
    )))
}

/// Reads a field whose name says that it is in milliseconds since 1970: the number, or a date.
///
/// # Errors
/// As [`check_written_time_ms`] and [`read_date_time`].
pub fn read_time_ms(text: &str) -> Result<u64, InputError> {
    match read_count(text) {
        Ok(ms) => check_written_time_ms(ms),
        Err(InputError::Malformed) => match read_date_time(text)? {
            0 => Err(InputError::unclear("the start of 1970 can mean no time: write 0 or 1")),
            ms => Ok(ms),
        },
        Err(error) => Err(error),
    }
}

/// Reads a date with a time and a time zone. It has the format of RFC 3339, or one of its usual
/// variants: without seconds, with blanks, or with the zone `+01`, `+0100` or `UTC`.
///
/// # Errors
/// A part is missing, or the date does not exist, or it is a number of seconds that a program has
/// formatted as milliseconds.
pub fn read_date_time(text: &str) -> Result<u64, InputError> {
    let text = trim(text);
    // Sluice prints a time after the year 9999 in this form.
    if let Some(number) = text.strip_suffix(" ms after 1970") {
        return read_count(number).and_then(check_time_ms);
    }
    let (date, rest) = text.split_once(['T', 't', ' ']).unwrap_or((text, ""));
    let parts: Vec<&str> = date.split(['-', '/', '.']).collect();
    if parts.len() != 3 || !parts.iter().all(|part| is_digits(part)) {
        return Err(InputError::Malformed);
    }
    if !parts.iter().map(|part| part.len()).eq([4, 2, 2]) {
        return Err(InputError::unclear("write the date as year-month-day, such as 2026-11-27"));
    }
    let date = parts.join("-");
    let rest = trim(rest);
    let is_clock = |c: char| c.is_ascii_digit() || matches!(c, ':' | '.' | ',');
    let (clock, zone) = rest.split_at(rest.find(|c| !is_clock(c)).unwrap_or(rest.len()));
    if rest.is_empty() {
        let cause = format!("the time of day and its zone are missing: {date}T00:00Z for UTC");
        return Err(InputError::Unclear(cause));
    }
    let hour_padding = if clock.find(':') == Some(1) { "0" } else { "" };
    let seconds = if clock.matches(':').count() == 1 { ":00" } else { "" };
    let local = format!("{date}T{hour_padding}{}{seconds}", clock.replace(',', "."));
    let parse = |zone: &str| {
        since_1970_ms(&format!("{local}{zone}"))
            .filter(|_| clock.contains(':'))
            .ok_or_else(|| InputError::unclear("this date, time of day or zone does not exist"))
    };
    let Some(offset) = zone_offset(trim(zone)) else {
        if ["AM", "PM"].iter().any(|half| zone.to_uppercase().replace('.', "").contains(half)) {
            return Err(InputError::unclear("write the hour from 0 to 23, without AM or PM"));
        }
        if zone.contains(['+', '-']) {
            // People and POSIX give the sign after `UTC` opposite meanings.
            return Err(InputError::unclear("write the zone as +01:00 for one hour ahead of UTC"));
        }
        parse("Z")?;
        let typed = trim(&text[..text.len() - zone.len()]);
        let cause = format!("a time needs a time zone: {typed}Z for UTC, or {typed}+08:00");
        return Err(InputError::Unclear(cause));
    };
    let ms = u64::try_from(parse(&offset)?);
    check_time_ms(ms.map_err(|_| InputError::unclear("this time is before 1970"))?).map_err(|_| {
        InputError::unclear("a date in the 1970s comes from seconds that were read as milliseconds")
    })
}

/// Unlike a `Timestamp`, this reaches to the end of the year 9999.
fn since_1970_ms(text: &str) -> Option<i128> {
    let pieces = Pieces::parse(text).ok()?;
    let local = DateTime::from_parts(pieces.date(), pieces.time()?);
    let offset_ms = i128::from(pieces.to_numeric_offset()?.seconds()) * 1000;
    let local_ms = local.duration_since(date(1970, 1, 1).into()).as_millis();
    (offset_ms.abs() < 86_400_000).then_some(local_ms - offset_ms)
}

/// Returns a zone as RFC 3339 writes it. Names such as `CST` stand for several zones.
fn zone_offset(zone: &str) -> Option<String> {
    if ["Z", "UTC", "GMT"].iter().any(|name| zone.eq_ignore_ascii_case(name)) {
        return Some("Z".to_owned());
    }
    let digits = zone.strip_prefix(['+', '-']).filter(|digits| digits.is_ascii())?;
    Some(match digits.len() {
        2 => format!("{zone}:00"),
        4 if is_digits(digits) => format!("{}:{}", &zone[..3], &zone[3..]),
        _ => zone.to_owned(),
    })
}
