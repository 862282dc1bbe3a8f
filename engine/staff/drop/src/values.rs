//! Times in the zone of a shop, and durations, as a file and a plan spell them.

use std::str::FromStr;

use jiff::civil::{Date, DateTime};
use jiff::tz::{AmbiguousOffset, TimeZone};
use jiff::{SignedDuration, Timestamp};
use sluice_input::{quote, read_date_time};

pub(crate) use crate::clock::DAY_MS;
use crate::clock::read_hour;
use crate::dates::split_date;

pub(crate) const WEEK_MS: u64 = 7 * DAY_MS;

/// The year 1970 began on a Thursday.
const SINCE_MONDAY_MS: u64 = 3 * DAY_MS;

pub(crate) const ZONE_RULE: &str =
    "add the shop's zone to the file, such as time_zone = \"Europe/Berlin\"";

const TIME_RULE: &str = "a time has a date and an hour, such as \"2027-01-15 20:00\"";

/// A time zone by its name, such as `Europe/Berlin`. The default is UTC.
#[derive(Clone, Debug)]
pub struct ShopZone(pub(crate) TimeZone);

impl Default for ShopZone {
    fn default() -> Self {
        Self(TimeZone::UTC)
    }
}

impl FromStr for ShopZone {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        // The database also has names such as CET and EST, which people use for other zones.
        let is_place = |name: &str| name.contains('/') && !name.to_lowercase().starts_with("etc/");
        match TimeZone::get(name) {
            Ok(zone) if is_place(name) || name.eq_ignore_ascii_case("UTC") => Ok(Self(zone)),
            _ => {
                let names: Vec<_> = jiff::tz::db().available().map(|it| it.to_string()).collect();
                let places = names.iter().map(String::as_str).filter(|it| is_place(it));
                let city = format!("/{}", name.to_lowercase().replace(' ', "_"));
                let by_city = places.clone().find(|it| it.to_lowercase().ends_with(&city));
                let example = by_city.or_else(|| nearest(name, places)).unwrap_or("Europe/Berlin");
                Err(format!("{} is no place with a time zone, such as \"{example}\"", quote(name)))
            }
        }
    }
}

impl ShopZone {
    /// Its name.
    pub fn name(&self) -> &str {
        self.0.iana_name().unwrap_or("UTC")
    }

    /// Reads a time on the clocks of this zone, or one with its own offset, as milliseconds.
    ///
    /// # Errors
    /// The text is no time, or the clocks skip or repeat it.
    pub fn read(&self, text: &str) -> Result<u64, String> {
        read_time(text, Some(self))
    }

    /// The time in whole seconds, for a sentence.
    pub fn format_seconds(&self, ms: u64) -> String {
        self.format(ms - ms % 1000)
    }

    pub(crate) fn date_at(&self, ms: u64) -> Date {
        self.0.to_datetime(timestamp(ms)).date()
    }

    /// What the clocks show at this time, in milliseconds since a Monday's midnight.
    pub(crate) fn to_clock(&self, ms: u64) -> u64 {
        let offset = self.0.to_offset(timestamp(ms));
        ms.saturating_add(SINCE_MONDAY_MS).saturating_add_signed(i64::from(offset.seconds()) * 1000)
    }

    /// When the clocks first show this value, or skip it.
    pub(crate) fn to_instant(&self, clock_ms: u64) -> u64 {
        let shown = TimeZone::UTC.to_datetime(timestamp(clock_ms.saturating_sub(SINCE_MONDAY_MS)));
        let choices = self.0.to_ambiguous_timestamp(shown);
        let mut time = choices.earlier().unwrap_or(Timestamp::MAX);
        if matches!(choices.offset(), AmbiguousOffset::Gap { .. }) {
            time = self.0.following(time).next().map_or(time, |change| change.timestamp());
        }
        time.as_millisecond().try_into().unwrap_or(0)
    }

    /// The text that [`Self::read`] reads as this time.
    pub fn format(&self, ms: u64) -> String {
        let time = i64::try_from(ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
        let Some(time) = time else { return format!("{ms} ms after 1970") };
        let local = self.0.to_datetime(time);
        if self.0.to_ambiguous_timestamp(local).unambiguous().is_err() {
            return time.to_string();
        }
        let text = local.to_string().replace('T', " ");
        text.strip_suffix(":00").unwrap_or(&text).to_owned()
    }
}

/// Reads a time with its own offset, or one in the zone. Returns milliseconds since 1970.
pub(crate) fn read_time(text: &str, zone: Option<&ShopZone>) -> Result<u64, String> {
    let split = split_date(text).filter(|_| !text.ends_with(" ms after 1970"));
    let Some((date, hour)) = split.transpose()? else {
        return read_date_time(text).map_err(|error| error.explain(TIME_RULE));
    };
    if hour.is_empty() {
        return Err(format!("the hour is missing: write a time such as \"{date} 20:00\""));
    }
    if !hour.chars().all(|c| c.is_ascii_digit() || ":.".contains(c)) {
        if hour.contains(char::is_alphabetic) && !has_known_suffix(hour) {
            return Err(format!("{} is no hour such as \"20:00\" or \"20:00+01:00\"", quote(hour)));
        }
        return read_date_time(&format!("{date} {hour}")).map_err(|it| it.explain(TIME_RULE));
    }
    let since_midnight = SignedDuration::from_millis(read_hour(hour)?.cast_signed());
    let local = DateTime::from(date).checked_add(since_midnight).map_err(|_| TIME_RULE)?;
    let zone = zone.ok_or(ZONE_RULE)?;
    let time = zone.0.to_ambiguous_timestamp(local).unambiguous().map_err(|_| {
        format!(
            "the clocks of {} skip or repeat this time: choose another, or add an offset such as \
             +01:00",
            zone.name()
        )
    })?;
    u64::try_from(time.as_millisecond()).ok().filter(|ms| *ms > 0).ok_or_else(|| TIME_RULE.into())
}

/// Whether [`read_date_time`] reads or explains the word after an hour. For any other, it would
/// ask for a zone, which the file may have.
fn has_known_suffix(hour: &str) -> bool {
    let word: String = hour.chars().filter(|c| c.is_alphabetic()).collect();
    ["Z", "UTC", "GMT", "AM", "PM"].contains(&word.to_uppercase().as_str())
}

/// The exact duration in its largest unit.
pub(crate) fn format_span(ms: u64) -> String {
    if ms == 0 {
        return "0s".to_owned();
    }
    let units = [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1000)];
    let exact = units.into_iter().find(|(_, length)| ms.is_multiple_of(*length));
    let (unit, length) = exact.unwrap_or(("ms", 1));
    format!("{}{unit}", ms / length)
}

/// The choice that is most like a misspelt word, unless all are far from it.
pub(crate) fn nearest<'a>(word: &str, choices: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let word = word.to_lowercase();
    let likeness = |choice: &str| {
        let choice = choice.to_lowercase();
        let floor = if word.contains(&choice) { 0.75 } else { 0.0 };
        strsim::jaro(&word, &choice).max(floor)
    };
    let rated = choices.map(|choice| (likeness(choice), choice)).filter(|(rate, _)| *rate > 0.7);
    rated.max_by(|a, b| a.0.total_cmp(&b.0)).map(|(_, choice)| choice)
}

fn timestamp(ms: u64) -> Timestamp {
    Timestamp::from_millisecond(ms.try_into().unwrap_or(i64::MAX)).unwrap_or(Timestamp::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_time_is_read_as_it_was_written_also_when_the_clocks_change() {
        let berlin: ShopZone = "Europe/Berlin".parse().unwrap();
        let from_ms = read_time("2027-10-31 00:00", Some(&berlin)).unwrap();
        assert_eq!(from_ms, read_time("2027-10-30T22:00Z", None).unwrap());
        let steps = (0..30).flat_map(|nth| [0, 1000, 1].map(|odd| from_ms + nth * 600_000 + odd));
        for ms in steps {
            assert_eq!(read_time(&berlin.format(ms), Some(&berlin)), Ok(ms));
        }
        for unclear in ["2027-10-31 02:30", "2027-03-28 02:30"] {
            assert!(read_time(unclear, Some(&berlin)).unwrap_err().contains("skip or repeat"));
        }
        for wrong in ["2027-01-15", "+10m", "2027-02-30 20:00", "2027-01-15 20:00[Asia/Tokyo]"] {
            assert!(read_time(wrong, Some(&berlin)).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_wrong_zone_names_the_nearest_place() {
        for (name, place) in [("Europe/Berln", "Europe/Berlin"), ("New York", "America/New_York")] {
            assert!(name.parse::<ShopZone>().unwrap_err().contains(place), "{name}");
        }
        assert!("EST".parse::<ShopZone>().is_err());
    }
}
