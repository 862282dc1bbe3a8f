//! The simulated clocks of a node. Faults can make them differ from the true time.

use sluice_core::time::Moment;

/// The system time at the start of a simulation, in milliseconds since 1970.
pub const START_MS: u64 = 1_700_000_000_000;

/// The clocks of one simulated node. Call [`Self::start`] when a process starts.
#[derive(Clone, Debug)]
pub struct SimClock {
    /// The difference between the system clock and the time that the node has counted, in
    /// milliseconds.
    skew_ms: i64,
    /// How much faster both clocks run than the true time, in parts per million.
    drift_ppm: i64,
    /// The true time of the last change of the drift, in microseconds.
    drift_since_us: u64,
    /// The time that the node had counted until this change, in microseconds.
    counted_before_us: u64,
    /// The time that the node had counted when the process started, in microseconds.
    started_us: u64,
}

impl SimClock {
    /// Creates the clocks of a node. `skew_ms` is the offset of the system clock, and `drift_ppm`
    /// the drift of both clocks.
    pub fn new(skew_ms: i64, drift_ppm: i64) -> Self {
        Self { skew_ms, drift_ppm, drift_since_us: 0, counted_before_us: 0, started_us: 0 }
    }

    /// The time that the node's oscillator has counted since the start of the simulation, in
    /// microseconds. Because of the drift, it differs from the true time.
    fn counted_us(&self, now_us: u64) -> u64 {
        let elapsed = now_us - self.drift_since_us;
        let counted = i128::from(elapsed) * i128::from(1_000_000 + self.drift_ppm) / 1_000_000;
        self.counted_before_us + counted as u64
    }

    /// The true time that passes while the node counts `counted_us`.
    pub fn true_us(&self, counted_us: u64) -> u64 {
        (i128::from(counted_us) * 1_000_000 / i128::from(1_000_000 + self.drift_ppm)) as u64
    }

    fn system_ms(&self, now_us: u64) -> u64 {
        (START_MS + self.counted_us(now_us) / 1000).saturating_add_signed(self.skew_ms)
    }

    /// Records that a process starts.
    pub fn start(&mut self, now_us: u64) {
        self.started_us = self.counted_us(now_us);
    }

    /// The current time of both clocks, as the process reads it.
    pub fn now(&self, now_us: u64) -> Moment {
        let mono_ms = (self.counted_us(now_us) - self.started_us) / 1000;
        // The start of the monotonic time is arbitrary. Here it is 1.
        Moment { mono_ms: mono_ms + 1, system_ms: self.system_ms(now_us) }
    }

    /// Whether the system clock is as exact as NTP would keep it.
    pub fn is_correct(&self, now_us: u64) -> bool {
        self.system_ms(now_us).abs_diff(START_MS + now_us / 1000) < 500 && !self.drifts()
    }

    /// Whether the clocks drift more than those of a healthy machine.
    pub fn drifts(&self) -> bool {
        self.drift_ppm.abs() > 100
    }

    /// Changes the system clock by this amount.
    pub fn jump(&mut self, by_ms: i64) {
        self.skew_ms += by_ms;
    }

    /// Changes the speed of both clocks.
    pub fn drift(&mut self, now_us: u64, ppm: i64) {
        self.counted_before_us = self.counted_us(now_us);
        self.drift_since_us = now_us;
        self.drift_ppm = ppm;
    }

    /// Sets the system clock, and ends the drift of both clocks.
    pub fn set(&mut self, now_us: u64, system_ms: u64) {
        self.drift(now_us, 0);
        self.skew_ms += system_ms as i64 - self.system_ms(now_us) as i64;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_of_the_drift_causes_no_jump() {
        let mut clock = SimClock::new(5, 100_000);
        clock.start(0);
        assert_eq!(clock.now(10_000_000).mono_ms, 11_001);
        clock.drift(10_000_000, -100_000);
        assert_eq!(clock.now(10_000_000).mono_ms, 11_001);
        assert_eq!(clock.now(20_000_000).mono_ms, 20_001);
        assert_eq!(clock.true_us(9_000_000), 10_000_000);
    }
}
