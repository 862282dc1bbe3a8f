//! Formats ledger times for people.

use std::fmt;

use time::OffsetDateTime;

/// Milliseconds since 1970, formatted as `2026-11-27T20:00:00.000Z`. After the year 9999, it is
/// formatted as the number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Utc(pub u64);

impl fmt::Display for Utc {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = i64::try_from(self.0 / 1000).ok();
        let time = seconds.and_then(|seconds| OffsetDateTime::from_unix_timestamp(seconds).ok());
        let Some(time) = time else { return write!(f, "{} ms after 1970", self.0) };
        let (hour, minute, second) = time.to_hms();
        let (year, month, day) = time.to_calendar_date();
        // Each event has a time, and `write!` is slow with padded numbers.
        let mut text = *b"0000-00-00T00:00:00.000Z";
        let year = year as u16;
        let ms = (self.0 % 1000) as u16;
        let pairs = [
            (year / 100) as u8,
            (year % 100) as u8,
            month.into(),
            day,
            hour,
            minute,
            second,
            (ms / 10) as u8,
        ];
        for (at, pair) in [0, 2, 5, 8, 11, 14, 17, 20].into_iter().zip(pairs) {
            text[at] += pair / 10;
            text[at + 1] += pair % 10;
        }
        text[22] += (ms % 10) as u8;
        f.write_str(str::from_utf8(&text).expect("digits are UTF-8"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_times_are_formatted() {
        let rows = [
            (0, "1970-01-01T00:00:00.000Z"),
            (951_782_400_000, "2000-02-29T00:00:00.000Z"),
            (1_709_251_199_999, "2024-02-29T23:59:59.999Z"),
            (1_709_251_200_000, "2024-03-01T00:00:00.000Z"),
            (253_402_300_799_999, "9999-12-31T23:59:59.999Z"),
            (u64::MAX, "18446744073709551615 ms after 1970"),
        ];
        for (ms, text) in rows {
            assert_eq!(Utc(ms).to_string(), text);
        }
    }
}
