//! Values whose `Display` is an SQL literal.
//!
//! Texts are written in hexadecimal digits. So nothing needs escaping, and neither `sql_mode` nor
//! the character set of the session can change their meaning.

use std::fmt::{self, Display, Formatter};

use sluice_client::Utc;

/// The end of the year 9999, which is the last `DATETIME`. It stands for each later time too.
pub(crate) const TIME_MS_MAX: u64 = 253_402_300_799_999;

pub(crate) struct Binary<'a>(pub(crate) &'a [u8]);

impl Display for Binary<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str("X'")?;
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))?;
        f.write_str("'")
    }
}

pub(crate) struct Text<'a>(pub(crate) &'a str);

impl Display for Text<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "_utf8mb4 {}", Binary(self.0.as_bytes()))
    }
}

/// A `BINARY(16)`, with the most significant byte first.
pub(crate) struct Id(pub(crate) u128);

impl Display for Id {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "X'{:032x}'", self.0)
    }
}

/// A `DATETIME(3)` in UTC. `TIMESTAMP` would end in 2038, and depend on the session's time zone.
pub(crate) struct TimeMs(pub(crate) u64);

impl Display for TimeMs {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let time = Utc(self.0.min(TIME_MS_MAX)).to_string();
        write!(f, "'{}'", time.trim_end_matches('Z').replace('T', " "))
    }
}

pub(crate) struct Nullable<T>(pub(crate) Option<T>);

impl<T: Display> Display for Nullable<T> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Some(value) => value.fmt(f),
            None => f.write_str("NULL"),
        }
    }
}

/// Separates values with commas.
pub(crate) fn list(values: impl IntoIterator<Item = impl Display>) -> String {
    values.into_iter().map(|value| value.to_string()).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_in_utc_and_end_with_the_year_9999() {
        assert_eq!(TimeMs(1).to_string(), "'1970-01-01 00:00:00.001'");
        assert_eq!(TimeMs(2_147_483_648_050).to_string(), "'2038-01-19 03:14:08.050'");
        assert_eq!(TimeMs(u64::MAX).to_string(), "'9999-12-31 23:59:59.999'");
    }
}
