//! Spaces the requests that reach the shop. A wave admits many visitors at once, so their requests
//! wait in a queue instead of failing. Each door takes an equal share of the rate.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use sluice_client::RateLimit;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};

/// A timer can be this late. The requests after it catch up by at most this time.
const TIMER_DELAY: Duration = Duration::from_millis(4);

pub(crate) struct ShopPace {
    /// The time between two requests of all doors. `None` without a limit.
    gap: Option<Duration>,
    doors: AtomicU32,
    waiting: AtomicU32,
    /// The earliest time of the next request. The lock is fair, so it is the queue.
    next: Mutex<Instant>,
}

impl ShopPace {
    pub(crate) fn new(limit: RateLimit) -> Self {
        Self {
            gap: Duration::from_millis(limit.period_ms.into()).checked_div(limit.requests),
            doors: AtomicU32::new(1),
            waiting: AtomicU32::new(0),
            next: Mutex::new(Instant::now()),
        }
    }

    pub(crate) fn doors(&self) -> u32 {
        self.doors.load(Ordering::Relaxed)
    }

    pub(crate) fn set_doors(&self, doors: u32) {
        self.doors.store(doors, Ordering::Relaxed);
    }

    /// Waits until a request may pass. Returns `false` at once if the queue is longer than this.
    pub(crate) async fn await_slot(&self, patience: Duration) -> bool {
        let Some(gap) = self.gap else { return true };
        let ahead = self.waiting.fetch_add(1, Ordering::Relaxed);
        let _waiting = QueuedRequest(&self.waiting);
        if gap.saturating_mul(self.doors()).saturating_mul(ahead) > patience {
            return false;
        }
        let mut next = self.next.lock().await;
        // Even one gap can be too long, if the rate is low or has many doors.
        if *next > Instant::now() + patience {
            return false;
        }
        if *next > Instant::now() {
            sleep_until(*next).await;
        }
        let now = Instant::now();
        *next = (*next).max(now.checked_sub(TIMER_DELAY).unwrap_or(now)) + gap * self.doors();
        true
    }
}

/// Also counts a request out whose visitor has gone.
struct QueuedRequest<'a>(&'a AtomicU32);

impl Drop for QueuedRequest<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
