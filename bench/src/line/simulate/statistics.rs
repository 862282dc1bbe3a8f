//! The chi-squared test of independence, and shares with their standard errors.

use std::fmt;

use serde::Serialize;

/// The number of rows and of columns in a table of counts. It is odd, so the degrees of freedom are
/// even, and the p-value is a finite sum.
pub(super) const CLASSES: usize = 11;

/// A fair order fails a chi-squared test with this probability.
const P_VALUE_MIN: f64 = 1e-4;

/// A fair share may differ from its expected value by this many standard errors.
const STANDARD_ERRORS_MAX: f64 = 4.0;

/// Pearson's test of whether the column of a count depends on its row.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct ChiSquared {
    value: f64,
    degrees_of_freedom: usize,
    /// The probability that a perfect shuffle gives this value or a higher one.
    p_value: f64,
}

impl ChiSquared {
    /// Tests a table. No row and no column may be empty.
    pub(super) fn of(table: &[[u64; CLASSES]; CLASSES]) -> Self {
        let total: u64 = table.iter().flatten().sum();
        let mut value = 0.0;
        for row in table {
            for (column, count) in row.iter().enumerate() {
                let in_column: u64 = table.iter().map(|row| row[column]).sum();
                let expected = row.iter().sum::<u64>() as f64 * in_column as f64 / total as f64;
                value += (*count as f64 - expected).powi(2) / expected;
            }
        }
        let degrees_of_freedom = (CLASSES - 1).pow(2);
        Self { value, degrees_of_freedom, p_value: p_value(value, degrees_of_freedom) }
    }

    pub(super) fn is_plausible(self) -> bool {
        self.p_value >= P_VALUE_MIN
    }
}

impl fmt::Display for ChiSquared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { value, degrees_of_freedom, p_value } = self;
        write!(f, "{value:.1} with {degrees_of_freedom} degrees of freedom, p = {p_value:.2}")
    }
}

/// A measured share, and what a perfect shuffle would give. All fields are in percent.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct MeasuredShare {
    percent: f64,
    fair_percent: f64,
    /// The standard error for independent samples. It is a little too high for places, because two
    /// users cannot have the same place.
    standard_error: f64,
}

impl MeasuredShare {
    /// The share of winners among some users. Each should win with the probability `fair`.
    pub(super) fn of_winners(winners: u64, users: u64, fair: f64) -> Self {
        Self::new(winners as f64, users, fair, fair * (1.0 - fair))
    }

    /// The mean place of some users, as a share of the length of the line.
    pub(super) fn of_places(sum_of_places: u64, users: u64, length: u64) -> Self {
        Self::new(sum_of_places as f64 / (length - 1) as f64, users, 0.5, 1.0 / 12.0)
    }

    pub(super) fn is_fair(self) -> bool {
        (self.percent - self.fair_percent).abs() <= STANDARD_ERRORS_MAX * self.standard_error
    }

    pub(super) fn is_above_fair(self) -> bool {
        !self.is_fair() && self.percent > self.fair_percent
    }

    fn new(sum: f64, samples: u64, fair: f64, variance: f64) -> Self {
        Self {
            percent: 100.0 * sum / samples as f64,
            fair_percent: 100.0 * fair,
            standard_error: 100.0 * (variance / samples as f64).sqrt(),
        }
    }
}

impl fmt::Display for MeasuredShare {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.2} ± {:.2} %", self.percent, self.standard_error)
    }
}

/// The upper tail of the chi-squared distribution. The degrees of freedom must be even.
fn p_value(value: f64, degrees_of_freedom: usize) -> f64 {
    let (mut term, mut sum) = ((-value / 2.0).exp(), 0.0);
    for index in 1..=degrees_of_freedom / 2 {
        sum += term;
        term *= value / 2.0 / index as f64;
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn p_values_match_the_printed_tables() {
        for (value, degrees, expected) in
            [(5.991, 2, 0.05), (124.342, 100, 0.05), (70.065, 100, 0.99)]
        {
            assert!((p_value(value, degrees) - expected).abs() < 1e-4, "{value}");
        }
    }

    #[test]
    fn a_table_with_a_heavy_diagonal_is_not_plausible() {
        let mut table = [[1000; CLASSES]; CLASSES];
        assert!(ChiSquared::of(&table).is_plausible());
        (0..CLASSES).for_each(|class| table[class][class] += 200);
        assert!(!ChiSquared::of(&table).is_plausible());
    }
}
