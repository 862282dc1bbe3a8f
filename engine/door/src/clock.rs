//! The time of a door. It follows the cluster, so doors agree even if their machines do not.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

/// A smaller difference from the cluster may be the delay of its reply, in milliseconds.
const ERROR_MS_MAX: u64 = 300;

pub(crate) struct DoorClock {
    started: Instant,
    /// The cluster's time at `started`.
    started_ms: AtomicU64,
}

/// One reading of the clock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DoorTime {
    /// Microseconds since the start of the process. It never jumps.
    pub(crate) steady_us: u64,
    /// Milliseconds since 1970.
    pub(crate) ms: u64,
}

impl DoorClock {
    pub(crate) fn new() -> Self {
        let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Self { started: Instant::now(), started_ms: AtomicU64::new(since_1970.as_millis() as u64) }
    }

    pub(crate) fn now(&self) -> DoorTime {
        let steady_us = self.started.elapsed().as_micros() as u64;
        DoorTime { steady_us, ms: self.started_ms.load(Ordering::Relaxed) + steady_us / 1000 }
    }

    pub(crate) fn follow(&self, cluster_ms: u64) {
        let now = self.now();
        if now.ms.abs_diff(cluster_ms) > ERROR_MS_MAX {
            let started_ms = cluster_ms.saturating_sub(now.steady_us / 1000);
            self.started_ms.store(started_ms, Ordering::Relaxed);
        }
    }
}
