//! What the demo measures: the number of answers, their latencies, and the length of the outage.
//!
//! Calls that were in flight between the kill and the first answer after it are counted separately.
//! Their latency shows the length of the outage, and not the speed of the engine.
//!
//! Deliberately not here: whether the answers are true.

use std::cell::{Cell, RefCell};
use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use sluice_audit::OutcomeClaim;

/// Significant digits of a latency.
const SIGNIFICANT_DIGITS: u8 = 3;

/// Latencies of one kind of call, in microseconds.
#[derive(Clone, Debug)]
pub(super) struct LatencyHistogram(Histogram<u32>);

impl LatencyHistogram {
    fn new() -> Self {
        Self(
            Histogram::new(SIGNIFICANT_DIGITS)
                .expect("a histogram supports three significant digits"),
        )
    }

    fn record(&mut self, latency: Duration) {
        let us = u64::try_from(latency.as_micros())
            .expect("a latency in microseconds fits into 64 bits");
        self.0.record(us).expect("the histogram resizes itself");
    }

    pub(super) fn count(&self) -> u64 {
        self.0.len()
    }

    /// The time within which this share of the calls was answered, in milliseconds. 1 means all
    /// calls. `None` if there were no calls.
    pub(super) fn quantile_ms(&self, quantile: f64) -> Option<f64> {
        (self.count() > 0).then(|| self.0.value_at_quantile(quantile) as f64 / 1000.0)
    }
}

/// When the events of the demo happened.
#[derive(Clone, Copy, Debug, Default)]
struct DemoTimestamps {
    opened: Option<Instant>,
    /// When a buyer was first refused because no unit was free.
    first_shortage: Option<Instant>,
    /// The end of the *rush*: when the last planned attempt was answered. After this, buyers from
    /// the waiting queue buy the remaining units.
    rush_ended: Option<Instant>,
    killed_at: Option<Instant>,
    /// When the first answer arrived to a request that was sent after the kill.
    first_answer: Option<Instant>,
    first_reservation: Option<Instant>,
}

/// Collects all measurements of the demo. One thread uses it.
#[derive(Debug)]
pub(super) struct DemoMeasurements {
    timestamps: Cell<DemoTimestamps>,
    attempts: Cell<u64>,
    granted: Cell<u64>,
    refused: Cell<u64>,
    /// Reservations that were granted before the first refusal for lack of units.
    granted_before_shortage: Cell<u64>,
    /// Refusals until the last planned attempt was answered.
    refused_in_rush: Cell<u64>,
    unanswered: Cell<u64>,
    granted_latency: RefCell<LatencyHistogram>,
    refused_latency: RefCell<LatencyHistogram>,
    outage_latency: RefCell<LatencyHistogram>,
}

/// The counts so far.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct AttemptCounts {
    pub(super) attempts: u64,
    pub(super) granted: u64,
    pub(super) refused: u64,
    /// Calls that failed without an effect, or ended without a known outcome.
    pub(super) unanswered: u64,
}

impl DemoMeasurements {
    pub(super) fn new() -> Self {
        Self {
            timestamps: Cell::default(),
            attempts: Cell::default(),
            granted: Cell::default(),
            refused: Cell::default(),
            granted_before_shortage: Cell::default(),
            refused_in_rush: Cell::default(),
            unanswered: Cell::default(),
            granted_latency: RefCell::new(LatencyHistogram::new()),
            refused_latency: RefCell::new(LatencyHistogram::new()),
            outage_latency: RefCell::new(LatencyHistogram::new()),
        }
    }

    fn update_timestamps(&self, change: impl FnOnce(&mut DemoTimestamps)) {
        let mut timestamps = self.timestamps.get();
        change(&mut timestamps);
        self.timestamps.set(timestamps);
    }

    pub(super) fn record_opening(&self) {
        self.update_timestamps(|timestamps| timestamps.opened = Some(Instant::now()));
    }

    /// Records that the server will be killed now. The buyers run on the thread that kills it, so
    /// they send no request until it is dead.
    pub(super) fn record_kill(&self) {
        self.update_timestamps(|timestamps| timestamps.killed_at = Some(Instant::now()));
    }

    pub(super) fn record_rush_end(&self) {
        self.update_timestamps(|timestamps| timestamps.rush_ended = Some(Instant::now()));
    }

    /// Records that one planned attempt is complete.
    pub(super) fn record_attempt(&self) {
        self.attempts.set(self.attempts.get() + 1);
    }

    /// Records the result of a reservation that was sent at `sent_at`. `None` means that it got no
    /// answer.
    pub(super) fn record_answer(&self, sent_at: Instant, answer: Option<OutcomeClaim>) {
        let now = Instant::now();
        let is_granted = match answer {
            Some(OutcomeClaim::NoEffect) | None => {
                self.unanswered.set(self.unanswered.get() + 1);
                return;
            }
            Some(claim) => claim.claims_effect(),
        };
        if self.timestamps.get().killed_at.is_some_and(|killed_at| sent_at >= killed_at) {
            // The killed server cannot have answered this request, so the answer comes from its
            // successor.
            self.update_timestamps(|timestamps| {
                timestamps.first_answer = timestamps.first_answer.or(Some(now));
                timestamps.first_reservation =
                    timestamps.first_reservation.or(is_granted.then_some(now));
            });
        }
        let timestamps = self.timestamps.get();
        if is_granted {
            self.granted.set(self.granted.get() + 1);
            if timestamps.first_shortage.is_none() && timestamps.rush_ended.is_none() {
                self.granted_before_shortage.set(self.granted.get());
            }
        } else {
            self.refused.set(self.refused.get() + 1);
            if timestamps.rush_ended.is_none() {
                self.refused_in_rush.set(self.refused.get());
            }
            if timestamps.first_shortage.is_none() && answer.is_some_and(is_shortage) {
                self.update_timestamps(|timestamps| timestamps.first_shortage = Some(now));
            }
        }
        let histogram = match timestamps.killed_at {
            Some(killed_at)
                if now >= killed_at
                    && timestamps
                        .first_answer
                        .is_none_or(|first_answer| sent_at <= first_answer) =>
            {
                &self.outage_latency
            }
            _ if is_granted => &self.granted_latency,
            _ => &self.refused_latency,
        };
        histogram.borrow_mut().record(now.duration_since(sent_at));
    }

    pub(super) fn counts(&self) -> AttemptCounts {
        AttemptCounts {
            attempts: self.attempts.get(),
            granted: self.granted.get(),
            refused: self.refused.get(),
            unanswered: self.unanswered.get(),
        }
    }

    /// The time from the kill to the first answer after it.
    pub(super) fn time_to_first_answer(&self) -> Option<Duration> {
        let DemoTimestamps { killed_at, first_answer, .. } = self.timestamps.get();
        Some(first_answer?.duration_since(killed_at?))
    }

    /// The time from the kill to the first granted reservation that was requested after it.
    pub(super) fn time_to_first_reservation(&self) -> Option<Duration> {
        let DemoTimestamps { killed_at, first_reservation, .. } = self.timestamps.get();
        Some(first_reservation?.duration_since(killed_at?))
    }

    /// Whether the server was killed and no server has answered since.
    pub(super) fn is_in_outage(&self) -> bool {
        let DemoTimestamps { killed_at, first_answer, .. } = self.timestamps.get();
        killed_at.is_some() && first_answer.is_none()
    }

    /// Granted reservations per second, from the opening of the sale until the first refusal for
    /// lack of units, or until the last planned attempt was answered if this was earlier. The time
    /// of the outage is not included.
    pub(super) fn granted_per_s(&self) -> f64 {
        let timestamps = self.timestamps.get();
        let shortage =
            timestamps.first_shortage.filter(|_| timestamps.rush_ended > timestamps.first_shortage);
        self.rate(self.granted_before_shortage.get(), shortage.or(timestamps.rush_ended))
    }

    /// Refusals per second, from the opening of the sale until the last planned attempt was
    /// answered. The time of the outage is not included.
    pub(super) fn refused_per_s(&self) -> f64 {
        self.rate(self.refused_in_rush.get(), self.timestamps.get().rush_ended)
    }

    fn rate(&self, count: u64, until: Option<Instant>) -> f64 {
        let DemoTimestamps { opened, killed_at, first_answer, .. } = self.timestamps.get();
        let (Some(opened), Some(until)) = (opened, until) else { return 0.0 };
        let outage = match (killed_at, first_answer) {
            (Some(killed_at), Some(first_answer)) if killed_at < until => {
                first_answer.min(until).duration_since(killed_at)
            }
            _ => Duration::ZERO,
        };
        let seconds = until.duration_since(opened).saturating_sub(outage).as_secs_f64();
        if seconds > 0.0 { count as f64 / seconds } else { 0.0 }
    }

    /// The latencies of granted reservations, of refusals, and of calls during the outage.
    pub(super) fn latencies(&self) -> [LatencyHistogram; 3] {
        [&self.granted_latency, &self.refused_latency, &self.outage_latency]
            .map(|histogram| histogram.borrow().clone())
    }
}

fn is_shortage(claim: OutcomeClaim) -> bool {
    use sluice_client::Status::{Insufficient, SoldOut};
    matches!(claim, OutcomeClaim::Refused { status: Insufficient | SoldOut, .. })
}

#[cfg(test)]
mod tests {
    use sluice_client::Status;

    use super::*;

    const YES: OutcomeClaim = OutcomeClaim::Held { sequence: 1, deadline_ms: 1, first: true };
    const NO: OutcomeClaim =
        OutcomeClaim::Refused { status: Status::Insufficient, figures: Some((0, 1)) };

    #[test]
    fn calls_during_the_outage_are_counted_separately() {
        let measurements = DemoMeasurements::new();
        measurements.record_opening();
        let before = Instant::now();
        measurements.record_answer(before, Some(YES));
        measurements.record_kill();
        assert!(measurements.is_in_outage());
        // The killed server gave this answer, so the outage continues.
        measurements.record_answer(before, Some(YES));
        assert!(measurements.is_in_outage() && measurements.time_to_first_answer().is_none());
        measurements.record_answer(Instant::now(), Some(NO));
        assert!(
            !measurements.is_in_outage()
                && measurements.time_to_first_answer().is_some()
                && measurements.time_to_first_reservation().is_none()
        );
        measurements.record_answer(before, Some(NO));
        // This call starts after the first answer of the new leader.
        while Instant::now() <= measurements.timestamps.get().first_answer.unwrap() {}
        measurements.record_answer(Instant::now(), Some(NO));
        assert_eq!(measurements.latencies().map(|histogram| histogram.count()), [1, 1, 3]);
        let counts = measurements.counts();
        assert_eq!((counts.granted, counts.refused, counts.unanswered), (2, 3, 0));
    }

    #[test]
    fn the_grant_rate_ends_at_the_first_shortage() {
        let measurements = DemoMeasurements::new();
        measurements.record_opening();
        for claim in [YES, YES, NO, YES] {
            measurements.record_answer(Instant::now(), Some(claim));
        }
        measurements.record_rush_end();
        measurements.record_answer(Instant::now(), Some(NO));
        assert_eq!(
            (measurements.granted_before_shortage.get(), measurements.refused_in_rush.get()),
            (2, 1)
        );
        assert_eq!((measurements.counts().granted, measurements.counts().refused), (3, 2));
        assert!(measurements.granted_per_s() > 0.0 && measurements.refused_per_s() > 0.0);
    }

    #[test]
    fn a_missing_answer_is_neither_granted_nor_refused() {
        let measurements = DemoMeasurements::new();
        measurements.record_answer(Instant::now(), None);
        measurements.record_answer(Instant::now(), Some(OutcomeClaim::NoEffect));
        let counts = measurements.counts();
        assert_eq!((counts.granted, counts.refused, counts.unanswered), (0, 0, 2));
    }
}
