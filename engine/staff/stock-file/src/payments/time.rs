//! The span in which a written time lies. Exports often lack the zone, and spreadsheets write dates
//! with two meanings. So a time is never guessed: the span covers all that it can mean.

use std::ops::RangeInclusive;

use sluice_input::{allowed_time_range, plain_digits, read_date_time};

const HOUR_MS: u64 = 3_600_000;

/// Local times are up to this far ahead of UTC, and up to this far behind it.
const ZONE_AHEAD_MS: u64 = 14 * HOUR_MS;
const ZONE_BEHIND_MS: u64 = 12 * HOUR_MS;

/// Milliseconds since 1970. `None` if the text is no time.
pub(super) fn read_span(text: &str) -> Option<RangeInclusive<u64>> {
    if let Some(number) = plain_digits(text.as_bytes()) {
        return since_1970(number);
    }
    if let Ok(ms) = read_date_time(text) {
        return Some(ms..=ms + precision_ms(text));
    }
    if let Ok(ms) = read_date_time(&format!("{text}Z")) {
        return Some(in_any_zone(ms, ms + precision_ms(text)));
    }
    let days = possible_days(text.split([' ', 'T']).next()?);
    Some(in_any_zone(*days.iter().min()?, days.iter().max()? + 24 * HOUR_MS))
}

/// Reads seconds or milliseconds. A smaller number may be a date such as 20261127.
fn since_1970(number: u64) -> Option<RangeInclusive<u64>> {
    let ms = number.saturating_mul(1000);
    if allowed_time_range().contains(&number) {
        return Some(number..=number);
    }
    allowed_time_range().contains(&ms).then(|| ms..=ms + 999)
}

/// How much later than its start a written time can be, because it is cut off.
fn precision_ms(text: &str) -> u64 {
    let clock = text.split_once(':').map_or("", |(_, minutes)| minutes);
    match (clock.as_bytes().get(2), clock.as_bytes().get(5)) {
        (Some(b':'), Some(b'.' | b',')) => 0,
        (Some(b':'), _) => 999,
        _ => 59_999,
    }
}

fn in_any_zone(first_ms: u64, last_ms: u64) -> RangeInclusive<u64> {
    first_ms.saturating_sub(ZONE_AHEAD_MS)..=last_ms + ZONE_BEHIND_MS
}

/// The start of each day in UTC that a date of three numbers can mean.
fn possible_days(date: &str) -> Vec<u64> {
    let parts = date.trim_end_matches(',').split(['-', '/', '.']);
    let numbers: Option<Vec<u64>> = parts.map(|part| plain_digits(part.as_bytes())).collect();
    let Some(&[a, b, c]) = numbers.as_deref() else { return Vec::new() };
    let start_of = |[year, month, day]: [u64; 3]| {
        let year = if year < 100 { year + 2000 } else { year };
        read_date_time(&format!("{year:04}-{month:02}-{day:02}T00:00Z")).ok()
    };
    [[a, b, c], [c, b, a], [c, a, b]].into_iter().filter_map(start_of).collect()
}
