//! What the demo measures: the number of answers, their latencies, and the length of the outage.
//!
//! Calls that were in flight between the kill and the first answer after it are counted separately.
//! Their latency shows the length of the outage, and not the speed of the engine.

use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use sluice_audit::OutcomeClaim;

/// Significant digits of a latency.
const SIGNIFICANT_DIGITS: u8 = 3;

/// Latencies of one kind of call, in microseconds.
#[derive(Debug)]
pub(super) struct LatencyHistogram(Histogram<u32>);

impl Default for LatencyHistogram {
    fn default() -> Self {
        Self(
            Histogram::new(SIGNIFICANT_DIGITS)
                .expect("a histogram supports three significant digits"),
        )
    }
}

impl LatencyHistogram {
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

/// All measurements of the demo.
#[derive(Debug, Default)]
pub(super) struct DemoMeasurements {
    pub(super) counts: AttemptCounts,
    pub(super) granted_latency: LatencyHistogram,
    pub(super) refused_latency: LatencyHistogram,
    pub(super) outage_latency: LatencyHistogram,
    pub(super) opened: Option<Instant>,
    /// When a buyer was first refused because no unit was free.
    first_shortage: Option<Instant>,
    /// The end of the *rush*: when the last planned attempt was answered. After this, buyers from
    /// the waiting queue buy the remaining units.
    pub(super) rush_ended: Option<Instant>,
    /// The buyers run on the thread that kills the server, so they send no request from this time
    /// until it is dead.
    pub(super) killed_at: Option<Instant>,
    /// When the first answer arrived to a request that was sent after the kill.
    first_answer: Option<Instant>,
    first_reservation: Option<Instant>,
    /// Reservations that were granted before the first refusal for lack of units.
    granted_before_shortage: u64,
    /// Refusals until the last planned attempt was answered.
    refused_in_rush: u64,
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
    /// Records the result of a reservation that was sent at `sent_at`. `None` means that it got no
    /// answer.
    pub(super) fn record_answer(&mut self, sent_at: Instant, answer: Option<OutcomeClaim>) {
        let now = Instant::now();
        let is_granted = match answer {
            Some(OutcomeClaim::NoEffect) | None => {
                self.counts.unanswered += 1;
                return;
            }
            Some(claim) => claim.claims_effect(),
        };
        if self.killed_at.is_some_and(|killed_at| sent_at >= killed_at) {
            // The killed server cannot have answered this request, so the answer comes from its
            // successor.
            self.first_answer.get_or_insert(now);
            if is_granted {
                self.first_reservation.get_or_insert(now);
            }
        }
        if is_granted {
            self.counts.granted += 1;
            if self.first_shortage.is_none() && self.rush_ended.is_none() {
                self.granted_before_shortage = self.counts.granted;
            }
        } else {
            self.counts.refused += 1;
            if self.rush_ended.is_none() {
                self.refused_in_rush = self.counts.refused;
            }
            if self.first_shortage.is_none() && answer.is_some_and(is_shortage) {
                self.first_shortage = Some(now);
            }
        }
        let met_outage = self.killed_at.is_some_and(|killed_at| now >= killed_at)
            && self.first_answer.is_none_or(|first_answer| sent_at <= first_answer);
        let histogram = match (met_outage, is_granted) {
            (true, _) => &mut self.outage_latency,
            (false, true) => &mut self.granted_latency,
            (false, false) => &mut self.refused_latency,
        };
        histogram.record(now.duration_since(sent_at));
    }

    /// The time from the kill to the first answer after it.
    pub(super) fn time_to_first_answer(&self) -> Option<Duration> {
        Some(self.first_answer?.duration_since(self.killed_at?))
    }

    /// The time from the kill to the first granted reservation that was requested after it.
    pub(super) fn time_to_first_reservation(&self) -> Option<Duration> {
        Some(self.first_reservation?.duration_since(self.killed_at?))
    }

    /// Whether the server was killed and no server has answered since.
    pub(super) fn is_in_outage(&self) -> bool {
        self.killed_at.is_some() && self.first_answer.is_none()
    }

    /// Granted reservations per second, from the opening of the sale until the first refusal for
    /// lack of units, or until the last planned attempt was answered if this was earlier. The time
    /// of the outage is not included.
    pub(super) fn granted_per_s(&self) -> f64 {
        let shortage = self.first_shortage.filter(|_| self.rush_ended > self.first_shortage);
        self.rate(self.granted_before_shortage, shortage.or(self.rush_ended))
    }

    /// Refusals per second, from the opening of the sale until the last planned attempt was
    /// answered. The time of the outage is not included.
    pub(super) fn refused_per_s(&self) -> f64 {
        self.rate(self.refused_in_rush, self.rush_ended)
    }

    fn rate(&self, count: u64, until: Option<Instant>) -> f64 {
        let (Some(opened), Some(until)) = (self.opened, until) else { return 0.0 };
        let outage = match (self.killed_at, self.first_answer) {
            (Some(killed_at), Some(first_answer)) if killed_at < until => {
                first_answer.min(until).duration_since(killed_at)
            }
            _ => Duration::ZERO,
        };
        let seconds = until.duration_since(opened).saturating_sub(outage).as_secs_f64();
        if seconds > 0.0 { count as f64 / seconds } else { 0.0 }
    }

    /// The latencies of granted reservations, of refusals, and of calls during the outage.
    pub(super) fn latencies(&self) -> [&LatencyHistogram; 3] {
        [&self.granted_latency, &self.refused_latency, &self.outage_latency]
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
        let mut measurements =
            DemoMeasurements { opened: Some(Instant::now()), ..Default::default() };
        let before = Instant::now();
        measurements.record_answer(before, Some(YES));
        measurements.killed_at = Some(Instant::now());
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
        while Instant::now() <= measurements.first_answer.unwrap() {}
        measurements.record_answer(Instant::now(), Some(NO));
        assert_eq!(measurements.latencies().map(|histogram| histogram.count()), [1, 1, 3]);
        let counts = measurements.counts;
        assert_eq!((counts.granted, counts.refused, counts.unanswered), (2, 3, 0));
    }

    #[test]
    fn the_grant_rate_ends_at_the_first_shortage() {
        let mut measurements =
            DemoMeasurements { opened: Some(Instant::now()), ..Default::default() };
        for claim in [YES, YES, NO, YES] {
            measurements.record_answer(Instant::now(), Some(claim));
        }
        measurements.rush_ended = Some(Instant::now());
        measurements.record_answer(Instant::now(), Some(NO));
        assert_eq!((measurements.granted_before_shortage, measurements.refused_in_rush), (2, 1));
        assert_eq!((measurements.counts.granted, measurements.counts.refused), (3, 2));
        assert!(measurements.granted_per_s() > 0.0 && measurements.refused_per_s() > 0.0);
    }

    #[test]
    fn a_missing_answer_is_neither_granted_nor_refused() {
        let mut measurements = DemoMeasurements::default();
        measurements.record_answer(Instant::now(), None);
        measurements.record_answer(Instant::now(), Some(OutcomeClaim::NoEffect));
        let counts = measurements.counts;
        assert_eq!((counts.granted, counts.refused, counts.unanswered), (0, 0, 2));
    }
}
