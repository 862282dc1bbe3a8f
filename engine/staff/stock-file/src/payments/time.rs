//! What a written time can mean. Exports often lack the zone, and write dates with two meanings. So
//! a time is never guessed: it has a span for each reading.

use sluice_input::{allowed_time_range, plain_digits, quote, read_date_time};

use crate::words::is_among;

const HOUR_MS: u64 = 3_600_000;

/// Local times are up to this far ahead of UTC, and up to this far behind it.
const ZONE_AHEAD_MS: u64 = 14 * HOUR_MS;
const ZONE_BEHIND_MS: u64 = 12 * HOUR_MS;

/// No payment with a reference is from before 2020.
const SHORT_YEAR_MIN: u64 = 20;

/// The usual names of zones. `CST` and `IST` are missing, because each stands for several.
const ZONE_NAMES: [(&str, &str); 14] = [
    ("-08", "PST"),
    ("-07", "PDT MST"),
    ("-06", "MDT"),
    ("-05", "EST CDT"),
    ("-04", "EDT"),
    ("Z", "UTC GMT WET"),
    ("+01", "CET BST WEST"),
    ("+02", "CEST EET"),
    ("+03", "EEST"),
    ("+08", "HKT SGT AWST"),
    ("+09", "JST KST"),
    ("+10", "AEST"),
    ("+11", "AEDT"),
    ("-03", "BRT"),
];

/// The first and the last millisecond since 1970 of its earlier reading, and of its later one. Most
/// times have the same twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WrittenTime([[u64; 2]; 2]);

/// A span of milliseconds since 1970. It can be empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListPeriod {
    /// Its first millisecond.
    pub from_ms: u64,
    /// Its last one.
    pub until_ms: u64,
}

impl Default for ListPeriod {
    fn default() -> Self {
        Self { from_ms: u64::MAX, until_ms: 0 }
    }
}

impl ListPeriod {
    /// Extends it as far as it must reach to have this time, whatever that means.
    pub fn add(&mut self, time: WrittenTime) {
        self.from_ms = self.from_ms.min(time.latest_ms());
        self.until_ms = self.until_ms.max(time.0[0][0]);
    }

    /// Whether it has this moment.
    pub fn contains(self, ms: u64) -> bool {
        (self.from_ms..=self.until_ms).contains(&ms)
    }
}

impl WrittenTime {
    fn within(first_ms: u64, last_ms: u64) -> Self {
        Self([[first_ms, last_ms]; 2])
    }

    /// The last moment that it can mean.
    pub fn latest_ms(self) -> u64 {
        self.0[1][1]
    }

    /// The moment among its meanings that is nearest to this one.
    #[must_use]
    pub fn nearest_to(self, ms: u64) -> Self {
        let [earlier, later] = self.0.map(|[first, last]| ms.clamp(first, last));
        let nearest = if earlier.abs_diff(ms) <= later.abs_diff(ms) { earlier } else { later };
        Self::within(nearest, nearest)
    }
}

/// `zone` is empty, or applies unless the text has its own.
pub(super) fn read_time(text: &str, zone: &str) -> Result<WrittenTime, String> {
    let time = match plain_digits(text.as_bytes()) {
        Some(number) => since_1970(number),
        None => read_written(text, zone),
    };
    time.ok_or_else(|| format!("{} is no time: write one like 2027-01-15T19:04Z", quote(text)))
}

/// Reads seconds or milliseconds. A smaller number may be a date such as 20261127.
fn since_1970(number: u64) -> Option<WrittenTime> {
    let ms = number.saturating_mul(1000);
    if allowed_time_range().contains(&number) {
        return Some(WrittenTime::within(number, number));
    }
    allowed_time_range().contains(&ms).then(|| WrittenTime::within(ms, ms + 999))
}

fn read_written(text: &str, zone: &str) -> Option<WrittenTime> {
    let (date, clock) = text.split_once([' ', 'T']).unwrap_or((text, ""));
    let numbers = date.trim_end_matches(',').split(['-', '/', '.']);
    let numbers: Option<Vec<u64>> = numbers.map(|part| plain_digits(part.as_bytes())).collect();
    let &[a, b, c] = numbers.as_deref()? else { return None };
    let orders: &[[u64; 3]] = match a {
        100.. => &[[a, b, c]],
        _ if c >= 100 => &[[c, b, a], [c, a, b]],
        _ => &[[a, b, c], [c, b, a], [c, a, b]],
    };
    // At most two orders are left, because no month is as high as such a year.
    let likely = orders.iter().filter(|[year, ..]| *year >= SHORT_YEAR_MIN);
    let mut readings = Vec::from_iter(likely.filter_map(|it| span_of(*it, clock, zone)));
    readings.sort_unstable();
    match readings[..] {
        [] => None,
        [only] => Some(WrittenTime([only; 2])),
        [first, .., last] => Some(WrittenTime([first, last])),
    }
}

fn span_of([year, month, day]: [u64; 3], clock: &str, zone: &str) -> Option<[u64; 2]> {
    let year = if year < 100 { year + 2000 } else { year };
    let read = |clock: &str, zone: &str| {
        read_date_time(&format!("{year:04}-{month:02}-{day:02}T{clock}{zone}")).ok()
    };
    if let Some(ms) = read(clock, offset_of(zone)).or_else(|| read(clock, "")) {
        return Some([ms, ms + precision_ms(clock)]);
    }
    let [ms, length_ms] = match read(clock, "Z") {
        Some(ms) => [ms, precision_ms(clock)],
        None => [read("00:00", "Z")?, 24 * HOUR_MS],
    };
    Some([ms.saturating_sub(ZONE_AHEAD_MS), ms + length_ms + ZONE_BEHIND_MS])
}

/// Empty if the zone is unknown.
fn offset_of(zone: &str) -> &str {
    match ZONE_NAMES.iter().find(|(_, names)| is_among(zone, names)) {
        Some((offset, _)) => offset,
        None => Some(zone.trim_start_matches("GMT")).filter(|it| it.contains(':')).unwrap_or(""),
    }
}

/// How much later than its start a time of day can be, because it is cut off.
fn precision_ms(clock: &str) -> u64 {
    let minutes = clock.split_once(':').map_or("", |(_, minutes)| minutes).as_bytes();
    match (minutes.get(2), minutes.get(5)) {
        (Some(b':'), Some(b'.' | b',')) => 0,
        (Some(b':'), _) => 999,
        _ => 59_999,
    }
}
