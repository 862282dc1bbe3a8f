//! Formats ledger times for people.

use std::fmt;
use std::time::Duration;

use jiff::civil::date;

/// Milliseconds since 1970, formatted as `2026-11-27T20:00:00.000Z`. After the year 9999, it is
/// formatted as the number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Utc(pub u64);

impl fmt::Display for Utc {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match date(1970, 1, 1).at(0, 0, 0, 0).checked_add(Duration::from_millis(self.0)) {
            Ok(time) => write!(f, "{time:.3}Z"),
            Err(_) => write!(f, "{} ms after 1970", self.0),
        }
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
