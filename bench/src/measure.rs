//! The results of a measurement: rates, latencies, and how much processor time and memory the
//! server used.
//!
//! Deliberately not here: sockets.

use std::time::Duration;

use hdrhistogram::Histogram;
use serde::Serialize;

use crate::connection::AnsweredRequests;
use crate::process::ProcessStats;
use crate::protocol::ResponseCounts;

/// Latencies are recorded with three significant digits. A latency above one minute counts as one
/// minute.
const LATENCY_NS_MAX: u64 = 60_000_000_000;
const LATENCY_DIGITS: u8 = 3;

/// Interval at which the progress shows a new rate.
const RATE_STEP: Duration = Duration::from_millis(100);

/// Collects the readings of a running measurement. The driver calls
/// [`take_due_readings`](Self::take_due_readings) often and [`record`](Self::record) for each
/// answer, and [`finish`](Self::finish) once at the end.
#[derive(Debug)]
pub struct LoadMeter {
    starts_ns: f64,
    ends_ns: f64,
    /// Which requests count. `true`, for a closed loop: those that are answered during the
    /// measurement. `false`, for an open loop: those that are due during the measurement.
    is_closed_loop: bool,
    latency: Histogram<u64>,
    /// The reading at the start of the measurement.
    first: Option<MeterReading>,
    /// The reading at the end of the measurement.
    last: Option<MeterReading>,
    /// Memory of the server before any load, in bytes.
    resident_before: Option<u64>,
    /// Number of outcomes in the latest [`RATE_STEP`].
    latest_outcomes: u64,
    /// Answers until the end of that step.
    counts_at_step: ResponseCounts,
    /// When the next step ends, in nanoseconds since the start.
    next_step_ns: f64,
}

#[derive(Clone, Copy, Debug)]
struct MeterReading {
    now_ns: f64,
    counts: ResponseCounts,
    cpu_seconds: Option<f64>,
    resident_bytes: Option<u64>,
}

impl LoadMeter {
    /// Creates a meter that measures for `measure`, after a warm-up of `warm_up`.
    ///
    /// # Panics
    /// Never: the bounds of the histogram are valid.
    pub fn new(warm_up: Duration, measure: Duration, is_closed_loop: bool) -> Self {
        let latency = Histogram::new_with_bounds(1, LATENCY_NS_MAX, LATENCY_DIGITS);
        Self {
            starts_ns: warm_up.as_nanos() as f64,
            ends_ns: (warm_up + measure).as_nanos() as f64,
            is_closed_loop,
            latency: latency.expect("1 ns is below one minute"),
            first: None,
            last: None,
            resident_before: None,
            latest_outcomes: 0,
            counts_at_step: ResponseCounts::default(),
            next_step_ns: 0.0,
        }
    }

    /// When the measurement ends, in nanoseconds since the start.
    pub fn ends_ns(&self) -> f64 {
        self.ends_ns
    }

    /// Returns the seconds since the measurement began (negative during the warm-up), and the
    /// latest rate in outcomes a second.
    pub fn progress(&self) -> (f64, u64) {
        (
            (self.next_step_ns - self.starts_ns) / 1e9,
            (self.latest_outcomes as f64 / RATE_STEP.as_secs_f64()) as u64,
        )
    }

    /// Takes the readings that are due. `counts` are all answers so far. Returns whether the
    /// progress has a new rate.
    pub fn take_due_readings(
        &mut self,
        now_ns: f64,
        counts: ResponseCounts,
        server: Option<&ProcessStats>,
    ) -> bool {
        let reading = || MeterReading {
            now_ns,
            counts,
            cpu_seconds: server.and_then(ProcessStats::cpu_seconds),
            resident_bytes: server.and_then(ProcessStats::resident_bytes),
        };
        self.resident_before =
            self.resident_before.or_else(|| server.and_then(ProcessStats::resident_bytes));
        if self.first.is_none() && now_ns >= self.starts_ns {
            self.first = Some(reading());
            (self.counts_at_step, self.next_step_ns) =
                (counts, now_ns + RATE_STEP.as_nanos() as f64);
        }
        if self.last.is_none() && now_ns >= self.ends_ns {
            self.last = Some(reading());
        }
        if now_ns < self.next_step_ns || self.last.is_some() {
            return false;
        }
        self.latest_outcomes = counts.since(self.counts_at_step).outcomes();
        self.counts_at_step = counts;
        self.next_step_ns += RATE_STEP.as_nanos() as f64;
        true
    }

    /// Records the latencies of requests that were answered at `now_ns`.
    pub fn record(&mut self, answered: AnsweredRequests, now_ns: f64) {
        if self.is_closed_loop {
            if now_ns >= self.starts_ns && now_ns < self.ends_ns {
                self.latency.saturating_record_n(
                    (now_ns - answered.due_ns) as u64,
                    u64::from(answered.items),
                );
            }
            return;
        }
        for index in 0..answered.items {
            let due_ns = answered.due_ns + f64::from(index) * answered.step_ns;
            if due_ns >= self.starts_ns && due_ns < self.ends_ns {
                self.latency.saturating_record((now_ns - due_ns) as u64);
            }
        }
    }

    /// Returns the results. `unsent` and `unanswered` are the numbers of requests that were not
    /// sent or not answered until the end.
    ///
    /// # Panics
    /// If the duration of the measurement has not passed.
    pub fn finish(self, unsent: u64, unanswered: u64) -> Measurement {
        let (Some(first), Some(last)) = (self.first, self.last) else {
            panic!("finish() was called before the measurement ended");
        };
        let answers = last.counts.since(first.counts);
        let seconds = (last.now_ns - first.now_ns) / 1e9;
        let cpu = last.cpu_seconds.zip(first.cpu_seconds).map(|(last, first)| last - first);
        let resident_after_and_before = last.resident_bytes.zip(self.resident_before);
        Measurement {
            seconds,
            rate: answers.outcomes() as f64 / seconds,
            answers,
            unsent,
            unanswered,
            latency: LatencyPercentiles::of(&self.latency),
            cpu_seconds_per_million: cpu.map(|cpu| cpu * 1e6 / answers.outcomes() as f64),
            cores_used: cpu.map(|cpu| cpu / seconds),
            bytes_per_accepted: resident_after_and_before.filter(|_| answers.accepted > 0).map(
                |(after, before)| after.saturating_sub(before) as f64 / last.counts.accepted as f64,
            ),
        }
    }
}

/// The results of a measurement.
#[derive(Clone, Debug, Serialize)]
pub struct Measurement {
    /// Duration.
    pub seconds: f64,
    /// Outcomes a second.
    pub rate: f64,
    /// Number of answers by kind.
    pub answers: ResponseCounts,
    /// Open loop: number of requests that were due but not sent, because no connection had capacity
    /// until the end.
    pub unsent: u64,
    /// Number of requests without an answer at the end. A closed loop always has some.
    pub unanswered: u64,
    /// Latency, from the time at which a request was due (open loop) or sent (closed loop) until
    /// its answer.
    pub latency: LatencyPercentiles,
    /// Processor time of the server for a million outcomes, in seconds.
    pub cpu_seconds_per_million: Option<f64>,
    /// Average number of processors that the server kept busy.
    pub cores_used: Option<f64>,
    /// Growth of the server's memory for each accepted request, in bytes. This includes the
    /// warm-up.
    pub bytes_per_accepted: Option<f64>,
}

/// Percentiles of a latency distribution, in microseconds.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct LatencyPercentiles {
    /// 50th percentile.
    pub p50_us: f64,
    /// 90th percentile.
    pub p90_us: f64,
    /// 99th percentile.
    pub p99_us: f64,
    /// 99.9th percentile.
    pub p999_us: f64,
    /// Maximum.
    pub max_us: f64,
}

impl LatencyPercentiles {
    /// Reads the percentiles from a histogram of nanoseconds.
    pub fn of(histogram: &Histogram<u64>) -> Self {
        let value_us = |quantile| histogram.value_at_quantile(quantile) as f64 / 1e3;
        Self {
            p50_us: value_us(0.5),
            p90_us: value_us(0.9),
            p99_us: value_us(0.99),
            p999_us: value_us(0.999),
            max_us: histogram.max() as f64 / 1e3,
        }
    }
}

/// Returns the median. For an even number of values, it is the higher of the two middle ones.
///
/// # Panics
/// If `values` is empty.
pub fn median(values: &[f64]) -> f64 {
    let mut values = values.to_vec();
    values.sort_by(f64::total_cmp);
    *values.get(values.len() / 2).expect("there is at least one value")
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: f64 = 1e6;

    #[test]
    fn an_open_loop_measures_requests_that_are_due_during_the_measurement() {
        let mut meter = LoadMeter::new(Duration::from_millis(10), Duration::from_millis(10), false);
        // Requests due at 8, 12, 16, 20 and 24 ms, answered at 30 ms. Two of them were due during
        // the measurement.
        meter.record(AnsweredRequests { due_ns: 8.0 * MS, step_ns: 4.0 * MS, items: 5 }, 30.0 * MS);
        assert_eq!(meter.latency.len(), 2);
        assert!(meter.latency.equivalent(meter.latency.max(), 18_000_000));
        assert!(meter.latency.equivalent(meter.latency.min(), 14_000_000));
    }

    #[test]
    fn the_rate_excludes_answers_before_and_after_the_measurement() {
        let mut meter = LoadMeter::new(Duration::from_millis(10), Duration::from_millis(10), true);
        let answers = |accepted| ResponseCounts { accepted, ..ResponseCounts::default() };
        meter.take_due_readings(5.0 * MS, answers(100), None);
        meter.take_due_readings(10.0 * MS, answers(200), None);
        meter.take_due_readings(20.0 * MS, answers(250), None);
        meter.take_due_readings(30.0 * MS, answers(999), None);
        let measured = meter.finish(0, 0);
        assert_eq!(measured.answers.accepted, 50);
        assert_eq!(measured.rate, 5000.0);
    }
}
