//! Parses the times, durations and stream positions on the command line, and formats durations.
//! Times are printed in UTC ([`Utc`]), not in the time zone of the machine.

use std::fmt;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use sluice_client::Start;
pub use sluice_client::Utc;
use sluice_input::{InputError, check_time_ms, read_count, read_date_time, read_duration, trim};

/// A duration, formatted with its two largest units, such as `14m 3s`. With `{:#}`, the smaller
/// units follow if they are not 0, so that a setting can be read back exactly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HumanDuration {
    /// Length in milliseconds.
    pub ms: u64,
}

impl fmt::Display for HumanDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.ms / 1000;
        let days = seconds / 86_400;
        let hours = seconds / 3600 % 24;
        let minutes = seconds / 60 % 60;
        match (days, hours, minutes, seconds % 60) {
            (0, 0, 0, 0) => write!(f, "{}ms", self.ms),
            (0, 0, 0, s) => write!(f, "{s}s"),
            (0, 0, m, s) => write!(f, "{m}m {s}s"),
            (0, h, m, _) => write!(f, "{h}h {m}m"),
            (d, h, ..) => write!(f, "{d}d {h}h"),
        }?;
        let smaller = [
            (days > 0, minutes, "m"),
            (seconds >= 3600, seconds % 60, "s"),
            (seconds > 0, self.ms % 1000, "ms"),
        ];
        for (is_left_out, number, unit) in smaller {
            if f.alternate() && is_left_out && number > 0 {
                write!(f, " {number}{unit}")?;
            }
        }
        Ok(())
    }
}

/// Converts a duration for the protocol. Saturates at `u32::MAX`. The server rejects such a value,
/// and its answer contains the valid range.
pub(crate) fn millis_saturating(span: Duration) -> u32 {
    u32::try_from(span.as_millis()).unwrap_or(u32::MAX)
}

/// The time of this machine, in milliseconds since 1970.
pub(crate) fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |now| now.as_millis() as u64)
}

/// A point in time on the command line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeArg {
    /// `never`: there is no such time. A product without an opening time is open from the start,
    /// and a sale without one is not open.
    Never,
    /// A fixed time, in milliseconds since 1970.
    At(u64),
    /// A duration after the start of the command.
    After(Duration),
}

impl TimeArg {
    /// Returns the time as the protocol encodes it: milliseconds since 1970, 0 = never.
    pub fn resolve_ms(self, now_ms: u64) -> u64 {
        match self {
            Self::Never => 0,
            // The start of 1970 has passed, and 0 would mean that it never comes.
            Self::At(ms) => ms.max(1),
            Self::After(span) => {
                now_ms.saturating_add(u64::try_from(span.as_millis()).unwrap_or(u64::MAX))
            }
        }
    }
}

/// Like [`parse_time`]. A product without an opening time is open, so `never` would mislead.
pub(crate) fn parse_opening(text: &str) -> Result<TimeArg, String> {
    match parse_time(text)? {
        TimeArg::Never => {
            Err("to keep a product shut, use `sluice product close`. To open it, write `now`"
                .into())
        }
        time => Ok(time),
    }
}

/// Parses `never`, `now`, `+10m`, a date with a time, or milliseconds since 1970.
pub(crate) fn parse_time(text: &str) -> Result<TimeArg, String> {
    let rule = "a time is `never`, `+10m` for ten minutes from now, or for example \
        2026-11-27T20:00Z or 2026-11-28T04:00+08:00";
    let text = without_distance(text);
    match &text.to_lowercase()[..] {
        // Commands print a missing time in the last two ways.
        "never" | "–" | "not scheduled" => return Ok(TimeArg::Never),
        "now" => return Ok(TimeArg::After(Duration::ZERO)),
        _ => {}
    }
    if let Some(span) = text.strip_prefix('+') {
        return parse_duration(span).map(TimeArg::After);
    }
    read_absolute_ms(text).map(TimeArg::At).map_err(|error| cause_or(error, rule))
}

/// Reads a date with a time, or milliseconds since 1970.
pub(crate) fn read_absolute_ms(text: &str) -> Result<u64, InputError> {
    match read_count(text) {
        // A small number may be a year, or a duration without its unit.
        Ok(0..=999_999_999) | Err(_) => read_date_time(text),
        Ok(ms) => check_time_ms(ms),
    }
}

/// Parses a position in the event stream: `beginning`, `end`, a sequence, a time, or a duration
/// before now.
pub(crate) fn parse_start(text: &str) -> Result<Start, String> {
    let rule = "a position in the event stream is `beginning`, `end`, a sequence such as 1200, a \
        time such as 2026-11-27T20:00Z, or 10m for ten minutes ago";
    let text = without_distance(text);
    match (text, read_count(text)) {
        ("beginning", _) => return Ok(Start::Beginning),
        ("end", _) => return Ok(Start::End),
        // The given sequence is the first event to deliver.
        (_, Ok(sequence)) => return Ok(Start::After(sequence.saturating_sub(1))),
        (_, Err(InputError::Malformed)) => {}
        (_, Err(error)) => return Err(error.explain(rule)),
    }
    match read_duration(text.strip_suffix(" ago").unwrap_or(text)) {
        Ok(span) => {
            let time_ms = now_ms().saturating_sub(span.as_millis() as u64);
            // No event is from the 1970s, and the client would refuse such a time.
            Ok(Start::At(check_time_ms(time_ms).unwrap_or(0)))
        }
        Err(InputError::Malformed) => {
            read_date_time(text).map(Start::At).map_err(|error| cause_or(error, rule))
        }
        Err(error) => Err(error.explain(rule)),
    }
}

/// Parses a duration, in the same format as in the configuration.
///
/// # Errors
/// A message that says how to write a duration.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    read_duration(text).map_err(|error| match read_count(text) {
        Ok(_) => format!("a duration needs a unit: {text}s for seconds, {text}m for minutes"),
        Err(_) => {
            error.explain("a duration is a number with a unit, for example 200ms, 15s, 1h30m or 7d")
        }
    })
}

/// Removes what the commands print after a time, such as `(in 15m 0s)`.
fn without_distance(text: &str) -> &str {
    let is_distance =
        |rest: &str| rest == "now)" || rest.starts_with("in ") || rest.ends_with(" ago)");
    trim(text)
        .split_once(" (")
        .filter(|(_, rest)| is_distance(rest))
        .map_or(trim(text), |(time, _)| time)
}

fn cause_or(error: InputError, rule: &str) -> String {
    if let InputError::Unclear(cause) = error { cause } else { rule.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS_PER_DAY: u64 = 86_400_000;

    #[test]
    fn known_dates_are_formatted_and_parsed() {
        let rows = [
            (0, "1970-01-01T00:00:00.000Z"),
            (951_782_400_000, "2000-02-29T00:00:00.000Z"),
            (1_709_251_199_999, "2024-02-29T23:59:59.999Z"),
            (1_709_251_200_000, "2024-03-01T00:00:00.000Z"),
            (1_795_816_800_000, "2026-11-27T22:00:00.000Z"),
            (253_402_300_799_999, "9999-12-31T23:59:59.999Z"),
        ];
        for (ms, text) in rows {
            assert_eq!(Utc(ms).to_string(), text);
            assert_eq!(parse_time(text), Ok(TimeArg::At(ms)), "{text}");
        }
    }

    #[test]
    fn time_zones_and_short_forms_are_parsed() {
        let noon = read_date_time("2026-11-27T12:00:00Z").unwrap();
        for text in [
            "2026-11-27T12:00Z",
            "2026-11-27 12:00Z",
            "2026-11-27T20:00+08:00",
            "2026-11-27T07:30:00-04:30",
        ] {
            assert_eq!(parse_time(text), Ok(TimeArg::At(noon)), "{text}");
        }
        assert_eq!(read_date_time("2026-11-27T12:00:00.5Z"), Ok(noon + 500));
        assert_eq!(parse_time("never").unwrap().resolve_ms(5), 0);
        assert_eq!(parse_time("+10m").unwrap().resolve_ms(5), 600_005);
    }

    #[test]
    fn stream_positions_are_parsed() {
        assert_eq!(parse_start("beginning"), Ok(Start::Beginning));
        assert_eq!(parse_start("end"), Ok(Start::End));
        assert_eq!(
            (parse_start("0"), parse_start("17")),
            (Ok(Start::After(0)), Ok(Start::After(16)))
        );
        assert_eq!(parse_start("1970-01-02T00:00Z"), Ok(Start::At(MS_PER_DAY)));
        assert!(matches!(parse_start("10m"), Ok(Start::At(ms)) if ms > MS_PER_DAY));
        assert!(
            parse_start("yesterday").is_err()
                && parse_start("-3").is_err()
                && parse_start("+3").is_err()
        );
    }

    #[test]
    fn errors_say_what_is_missing() {
        let error = parse_time("2026-11-27T20:00").unwrap_err();
        assert_eq!(
            error,
            "a time needs a time zone: 2026-11-27T20:00Z for UTC, or 2026-11-27T20:00+08:00"
        );
        assert_eq!(parse_start("2026-11-27T20:00").unwrap_err(), error);
        assert!(parse_time("tomorrow").unwrap_err().contains("for example 2026-11-27T20:00Z"));
        assert!(parse_duration("15").unwrap_err().contains("15s for seconds"));
        assert!(parse_duration("soon").unwrap_err().contains("for example 200ms"));
    }

    #[test]
    fn invalid_times_are_rejected() {
        for text in [
            "",
            "2027",
            "1800043200",
            "2026-11-27",
            "2026-11-27T12:00",
            "2026-02-29T00:00Z",
            "2026-13-01T00:00Z",
            "2026-00-01T00:00Z",
            "2026-01-00T00:00Z",
            "2026-01-01T24:00Z",
            "2026-01-01T00:60Z",
            "1969-12-31T00:00Z",
            "1970-01-01T00:00+01:00",
            "2026-01-01T00:00:00.Z",
            "2026-01-01T00:00.5Z",
            "2026-1-1T00:00Z",
            "+10",
            "2026-01-01T00:00Zulu",
            "+2026-01-01T00:00Z",
        ] {
            assert!(parse_time(text).is_err(), "{text}");
        }
    }

    #[test]
    fn durations_show_their_two_largest_units() {
        let rows = [
            (0, "0ms"),
            (999, "999ms"),
            (1000, "1s"),
            (843_999, "14m 3s"),
            (3_600_000, "1h 0m"),
            (90_000_000, "1d 1h"),
        ];
        for (ms, text) in rows {
            assert_eq!(HumanDuration { ms }.to_string(), text);
        }
    }
}
