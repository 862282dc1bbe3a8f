//! Lets the joins and claims of a crowd leave together. Each frame costs a sync on every node, and
//! no visitor notices a few milliseconds.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};

const PERIOD: Duration = Duration::from_millis(20);

/// With fewer calls in a period, each leaves at once.
const CALLS_MIN: u32 = 32;

pub(crate) struct CallGathering(Mutex<CallPeriod>);

struct CallPeriod {
    ends: Instant,
    calls: u32,
    /// Whether the period before had a crowd.
    gathers: bool,
}

impl CallGathering {
    pub(crate) fn new() -> Self {
        Self(Mutex::new(CallPeriod { ends: Instant::now(), calls: 0, gathers: false }))
    }

    /// Call it before a request to the cluster.
    pub(crate) async fn await_departure(&self) {
        if let Some(time) = self.count_call(Instant::now()) {
            sleep_until(time).await;
        }
    }

    fn count_call(&self, now: Instant) -> Option<Instant> {
        let mut period = self.0.lock();
        if now >= period.ends {
            let gathers = period.calls >= CALLS_MIN && now < period.ends + PERIOD;
            *period = CallPeriod { ends: now + PERIOD, calls: 0, gathers };
        }
        period.calls += 1;
        period.gathers.then_some(period.ends)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_crowd_waits_and_it_leaves_together() {
        let gathering = CallGathering::new();
        let start = Instant::now();
        let calls = |period: u32, count: u32| {
            let times = (0..count).map(|nth| start + PERIOD * period + PERIOD / 100 * nth);
            Vec::from_iter(times.map(|now| gathering.count_call(now)))
        };
        assert_eq!(calls(0, CALLS_MIN), [None; CALLS_MIN as usize]);
        assert_eq!(calls(1, 3), [Some(start + PERIOD * 2); 3]);
        assert_eq!(calls(2, CALLS_MIN), [None; CALLS_MIN as usize]);
        assert_eq!(calls(5, 1), [None]);
    }
}
