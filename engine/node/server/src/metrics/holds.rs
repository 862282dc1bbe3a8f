//! The holds of the ledger by age, as metrics and for `/stats`.
//!
//! Deliberately not here: counting them (`Ledger::hold_ages`).

use std::fmt::Result;

use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::metrics::MetricType::Gauge;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_core::ledger::{HOLD_AGE_BOUNDS_MS, HoldAges};

use super::export::export_series;

/// The most holds that one sample reads. The replica thread decides no requests during a sample,
/// and each hold can cost one cache miss.
pub const HOLDS_COUNTED_MAX: usize = 5000;

/// The holds in one range of ages. The range starts after the end of the previous one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HoldAgeRange {
    /// The highest age, in milliseconds. `None` for the range of the oldest holds.
    pub up_to_ms: Option<u64>,
    /// The number of holds.
    pub holds: u64,
}

/// All ranges, from the youngest to the oldest.
pub(super) fn ranges(ages: &HoldAges) -> Vec<HoldAgeRange> {
    let bounds = HOLD_AGE_BOUNDS_MS.into_iter().map(Some).chain([None]);
    bounds.zip(ages.holds).map(|(up_to_ms, holds)| HoldAgeRange { up_to_ms, holds }).collect()
}

/// Writes one time series for each range, with a label such as `age="10s-30s"`.
pub(super) fn encode(ages: &HoldAges, encoder: &mut DescriptorEncoder<'_>) -> Result {
    let help = "Holds by age. See also sluice_ledger_held_not_counted_units.";
    let mut from_seconds = 0;
    let samples = ranges(ages).into_iter().map(|range| {
        let to_seconds = range.up_to_ms.map(|up_to_ms| up_to_ms / 1000);
        let age = match to_seconds {
            Some(to_seconds) => format!("{from_seconds}s-{to_seconds}s"),
            None => format!("over {from_seconds}s"),
        };
        from_seconds = to_seconds.unwrap_or(from_seconds);
        ([("age", age)], range.holds)
    });
    export_series(encoder, ("sluice_ledger_holds", Gauge, help), samples)
}
