//! The figures of one trial in one round, and the stopwatch that takes them.

use std::time::{Duration, Instant};

use serde::Serialize;

use crate::measure::median;
use crate::process::ProcessStats;

/// A trial fails if a server gives no outcome for this time.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// The warm-up is the measured time divided by this number.
pub(super) const WARM_UP_DIVISOR: u32 = 5;

#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct TrialSample {
    /// Outcomes a second.
    pub(super) rate: f64,
    /// Processor time for an outcome, of all servers except the front node.
    pub(super) cpu_us: f64,
    pub(super) front_cpu_us: Option<f64>,
}

impl TrialSample {
    /// The median of each figure.
    pub(super) fn median(rounds: &[Self]) -> Self {
        let fronts: Option<Vec<_>> = rounds.iter().map(|it| it.front_cpu_us).collect();
        Self {
            rate: median(&rounds.iter().map(|it| it.rate).collect::<Vec<_>>()),
            cpu_us: median(&rounds.iter().map(|it| it.cpu_us).collect::<Vec<_>>()),
            front_cpu_us: fronts.map(|values| median(&values)),
        }
    }
}

/// Measures time and processor time between `start` and `stop`.
pub(super) struct TrialStopwatch {
    servers: Vec<(ProcessStats, f64)>,
    front: Option<(ProcessStats, f64)>,
    began: Instant,
}

impl TrialStopwatch {
    pub(super) fn start(servers: &[ProcessStats], front: Option<ProcessStats>) -> Self {
        let read = |process| (process, cpu_seconds(process));
        let servers = servers.iter().copied().map(read).collect();
        Self { servers, front: front.map(read), began: Instant::now() }
    }

    pub(super) fn stop(self, outcomes: u64) -> TrialSample {
        let us = |(process, before): (ProcessStats, f64)| {
            (cpu_seconds(process) - before).max(0.0) * 1e6 / outcomes as f64
        };
        TrialSample {
            rate: outcomes as f64 / self.began.elapsed().as_secs_f64(),
            cpu_us: self.servers.into_iter().map(us).sum(),
            front_cpu_us: self.front.map(us),
        }
    }
}

/// The threads count nanoseconds, which a nearly idle leader needs. The process counts only in
/// steps of 10 ms, but includes threads that have ended.
fn cpu_seconds(process: ProcessStats) -> f64 {
    process.threads().values().sum::<f64>().max(process.cpu_seconds().unwrap_or(0.0))
}
