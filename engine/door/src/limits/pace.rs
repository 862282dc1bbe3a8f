//! Spaces the requests that reach the shop. A wave admits many visitors at once, so their requests
//! wait in a queue instead of failing. Each door takes an equal share of the rate.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use sluice_client::RateLimit;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};

/// A request may take an unused slot that has passed this long before its arrival.
const SLACK: Duration = Duration::from_millis(4);

/// A flooded thread checks its timers only between two batches. The requests that have waited
/// meanwhile catch up by at most this time. A longer one would send the shop larger bursts.
const CATCH_UP_MAX: Duration = Duration::from_millis(80);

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

    /// Waits until a request may pass. Returns `false` at once if the queue is longer than this,
    /// and later if the queue has moved too slowly.
    pub(crate) async fn await_slot(&self, patience: Duration) -> bool {
        let Some(gap) = self.gap else { return true };
        let ahead = self.waiting.fetch_add(1, Ordering::Relaxed);
        let _waiting = QueuedRequest(&self.waiting);
        if gap.saturating_mul(self.doors()).saturating_mul(ahead) > patience {
            return false;
        }
        let arrived = Instant::now();
        let mut next = self.next.lock().await;
        // Even one gap can be too long, if the rate is low or has many doors.
        if *next > arrived + patience {
            return false;
        }
        if *next > Instant::now() {
            sleep_until(*next).await;
        }
        let before = |time: Instant, span| time.checked_sub(span).unwrap_or(time);
        let slot = (*next).max(before(arrived, SLACK)).max(before(Instant::now(), CATCH_UP_MAX));
        *next = slot + gap * self.doors();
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

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::task::yield_now;
    use tokio::time::advance;

    use super::*;

    /// 100 requests come at once, for slots 10 ms apart. Returns the answers of the first two
    /// seconds of virtual time, in which the thread checks its timers only at this interval.
    async fn answers_with_timers_each(interval_ms: u64) -> Vec<bool> {
        let pace = Arc::new(ShopPace::new(RateLimit::per_second(100)));
        let ask =
            |pace: Arc<ShopPace>| async move { pace.await_slot(Duration::from_secs(1)).await };
        let requests: Vec<_> = (0..100).map(|_| tokio::spawn(ask(Arc::clone(&pace)))).collect();
        for _ in 0..2000 / interval_ms {
            for _ in &requests {
                yield_now().await;
            }
            advance(Duration::from_millis(interval_ms)).await;
        }
        let mut answers = Vec::new();
        for request in requests.into_iter().filter(|it| it.is_finished()) {
            answers.push(request.await.unwrap());
        }
        answers
    }

    #[tokio::test(start_paused = true)]
    async fn late_timers_do_not_lower_the_rate() {
        assert_eq!(answers_with_timers_each(50).await, [true; 100]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_queue_that_moves_too_slowly_refuses_the_rest() {
        let answers = answers_with_timers_each(400).await;
        assert_eq!(answers.len(), 100);
        assert_eq!(answers.into_iter().filter(|has_passed| *has_passed).count(), 20);
    }
}
