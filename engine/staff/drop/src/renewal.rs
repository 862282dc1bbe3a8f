//! Turns "each day in Berlin" into the instants at which a limit renews. The log has only these, so
//! all replicas agree, whichever version of the time zones they were built with.

use std::iter::successors;
use std::time::Duration;

use sluice_client::Renewal;
use sluice_input::{quote, read_duration};
use sluice_protocol::drops::Packed;
use sluice_protocol::packed;

use crate::clock::{format_days, format_hour, read_hour, split_days, usual};
use crate::values::{DAY_MS, ShopZone, WEEK_MS, format_span};

/// The time for which instants are computed.
const AHEAD_MS: u64 = 3660 * DAY_MS;

/// Stored instants stay while they are right for this long. The ledger checks 380 days of slots.
const COMPARED_MS: u64 = 400 * DAY_MS;

packed! {
    /// When a limit renews. Unlike its instants, this does not depend on the day of reading.
    pub(crate) struct RenewalRule {
        /// Empty for a plain duration, whose periods count from 1970.
        pub(crate) zone: String,
        pub(crate) period_ms: u64,
        /// From midnight, or from Monday's midnight.
        pub(crate) offset_ms: u64,
    }
}

impl RenewalRule {
    /// Reads `day`, `week` or a duration. Days and weeks begin at `hour`, such as `06:00` or
    /// `Fri 06:00`, or else at midnight in the zone and on Monday.
    pub(crate) fn read(
        text: &str,
        hour: Option<&str>,
        zone: Option<&ShopZone>,
    ) -> Result<Self, String> {
        let period_ms = match text {
            "day" => DAY_MS,
            "week" => WEEK_MS,
            _ if hour.is_some() => return Err("only \"day\" and \"week\" begin at an hour".into()),
            _ => {
                let period_ms = read_period(text).ok_or_else(|| {
                    format!(
                        "{} must be \"day\", \"week\", or a duration from 1s to 49d",
                        quote(text)
                    )
                })?;
                return Ok(Self { zone: String::new(), period_ms, offset_ms: 0 });
            }
        };
        let zone = zone.ok_or(format!("a {text} needs a time zone, such as \"Europe/Berlin\""))?;
        let (days, hour) = split_days(hour.unwrap_or("00:00"))?;
        let day = match days[..] {
            [] => 0,
            [day] if period_ms == WEEK_MS => day,
            _ => return Err("only a week begins on a weekday, and only on one".to_owned()),
        };
        let offset_ms = (day * DAY_MS + read_hour(hour)?) % period_ms;
        Ok(Self { zone: zone.name().to_owned(), period_ms, offset_ms })
    }

    /// `None` if it has no periods.
    pub(crate) fn of(renewal: &Renewal) -> Option<Self> {
        let starts = first_starts(renewal)?;
        let period_ms = renewal.period_ms().into();
        Some(match zone_of(renewal) {
            Some(zone) => Self {
                zone: zone.name().to_owned(),
                period_ms,
                offset_ms: usual(starts.map(|ms| zone.to_clock(ms) % period_ms)),
            },
            None => Self { zone: String::new(), period_ms, offset_ms: 0 },
        })
    }

    /// Its instants from this time on.
    pub(crate) fn renewal(&self, now_ms: u64) -> Result<Renewal, String> {
        if self.zone.is_empty() {
            return new_renewal("", self.period_ms, [now_ms - now_ms % self.period_ms]);
        }
        let zone: ShopZone = self.zone.parse()?;
        let periods = clock_periods(&zone, self.period_ms, now_ms);
        let starts = periods.map(|clock_ms| zone.to_instant(clock_ms + self.offset_ms));
        new_renewal(&self.zone, self.period_ms, starts)
    }

    pub(crate) fn period_text(&self) -> String {
        match self.period_ms {
            period_ms if self.zone.is_empty() => format_span(period_ms),
            DAY_MS => "day".to_owned(),
            _ => "week".to_owned(),
        }
    }

    pub(crate) fn hour_text(&self) -> Option<String> {
        let hour = format_hour(self.offset_ms);
        match self.period_ms {
            _ if self.offset_ms == 0 => None,
            DAY_MS => Some(hour),
            _ => Some(format!("{} {hour}", format_days(&[self.offset_ms / DAY_MS]))),
        }
    }
}

/// Reads a duration that periods can have, in milliseconds.
pub(crate) fn read_period(text: &str) -> Option<u64> {
    Some(Renewal::new("", read_duration(text).ok()?, [1])?.period_ms().into())
}

/// The starts of days or weeks on the clocks. They begin earlier, because a period may be running,
/// and because the clock of this machine may be ahead of the ledger.
pub(crate) fn clock_periods(
    zone: &ShopZone,
    period_ms: u64,
    from_ms: u64,
) -> impl Iterator<Item = u64> + use<> {
    let earlier_ms = zone.to_clock(from_ms).saturating_sub(2 * WEEK_MS).max(WEEK_MS);
    (0..AHEAD_MS / period_ms).map(move |nth| (earlier_ms / period_ms + nth) * period_ms)
}

pub(crate) fn new_renewal(
    zone: &str,
    period_ms: u64,
    starts_ms: impl IntoIterator<Item = u64>,
) -> Result<Renewal, String> {
    let renewal = Renewal::new(zone, Duration::from_millis(period_ms), starts_ms);
    renewal.ok_or_else(|| "these times cannot repeat: choose others".to_owned())
}

/// The zone whose days or weeks it follows.
pub(crate) fn zone_of(renewal: &Renewal) -> Option<ShopZone> {
    let follows_clocks = [DAY_MS, WEEK_MS].contains(&renewal.period_ms().into());
    Some(renewal.zone()).filter(|name| follows_clocks && !name.is_empty())?.parse().ok()
}

pub(crate) fn first_starts(renewal: &Renewal) -> Option<[u64; 3]> {
    let (first_ms, second_ms) = renewal.period_at(renewal.instants().next()?)?;
    Some([first_ms, second_ms, renewal.period_at(second_ms)?.1])
}

/// Whether two series of days or weeks have the same instants in the year after this time.
pub(crate) fn is_same_series(stored: &Renewal, new: &Renewal, from_ms: u64) -> bool {
    let periods = successors(new.period_at(from_ms), |(_, end_ms)| new.period_at(*end_ms));
    let mut compared = periods.take_while(|(start_ms, _)| *start_ms < from_ms + COMPARED_MS);
    compared.all(|period| stored.period_at(period.0) == Some(period))
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;

    use super::*;

    fn period_at(text: &str, zone: &str, time: &str) -> [String; 2] {
        let now = ShopZone::default().read("2027-01-15 12:00").unwrap();
        let rule = RenewalRule::read(text, None, Some(&zone.parse().unwrap())).unwrap();
        let renewal = rule.renewal(now).unwrap();
        let time_ms = time.parse::<Timestamp>().unwrap().as_millisecond() as u64;
        let (start_ms, end_ms) = renewal.period_at(time_ms).unwrap();
        [start_ms, end_ms].map(|ms| Timestamp::from_millisecond(ms as i64).unwrap().to_string())
    }

    #[test]
    fn days_and_weeks_follow_the_clocks_of_their_zone_for_years() {
        let short = ["2027-03-27T23:00:00Z", "2027-03-28T22:00:00Z"];
        assert_eq!(period_at("day", "Europe/Berlin", "2027-03-28T21:59:59Z"), short);
        let long = ["2034-10-28T22:00:00Z", "2034-10-29T23:00:00Z"];
        assert_eq!(period_at("day", "Europe/Berlin", "2034-10-29T22:30:00Z"), long);
        let week = ["2027-03-21T23:00:00Z", "2027-03-28T22:00:00Z"];
        assert_eq!(period_at("week", "Europe/Berlin", "2027-03-24T12:00:00Z"), week);
        let far = ["2060-01-01T16:00:00Z", "2060-01-02T16:00:00Z"];
        assert_eq!(period_at("day", "Asia/Shanghai", "2060-01-02T00:00:00Z"), far);
        // Santiago skips midnight on this day.
        let skipped = ["2027-09-05T04:00:00Z", "2027-09-06T03:00:00Z"];
        assert_eq!(period_at("day", "America/Santiago", "2027-09-05T12:00:00Z"), skipped);
    }
}
