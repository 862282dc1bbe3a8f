//! How often and how long a comparison measures.

use std::time::Duration;

use serde::Serialize;

/// Number of rounds and their duration.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct RoundPlan {
    /// Number of rounds. Each round measures every cell once.
    pub rounds: usize,
    /// Time before the measurement starts.
    pub warm_up: Duration,
    /// Duration of the measurement.
    pub measure: Duration,
}

pub(super) const FULL: RoundPlan = RoundPlan {
    rounds: 3,
    warm_up: Duration::from_millis(400),
    measure: Duration::from_millis(1500),
};
pub(super) const QUICK: RoundPlan = RoundPlan {
    rounds: 1,
    warm_up: Duration::from_millis(200),
    measure: Duration::from_millis(700),
};
