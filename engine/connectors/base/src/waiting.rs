//! How long a connector waits before its next attempt, and how it stops while it waits.

use std::time::Duration;

/// The pauses after consecutive failures. Call [`Self::next_pause`] after each failure, and
/// [`Self::reset`] after progress.
#[derive(Debug)]
pub struct Backoff {
    min: Duration,
    max: Duration,
    next: Duration,
}

impl Backoff {
    /// The first pause is `min`. Each further one is twice as long, up to `max`.
    pub fn new(min: Duration, max: Duration) -> Self {
        Self { min, max, next: min }
    }

    /// Counts a failure, and returns the pause before the next attempt.
    pub fn next_pause(&mut self) -> Duration {
        let pause = self.next;
        self.next = (pause * 2).min(self.max);
        pause
    }

    /// Starts again with the shortest pause.
    pub fn reset(&mut self) {
        self.next = self.min;
    }
}

/// Adds a random time of up to the same length to a pause, so that two connectors which compete for
/// a group do not try at the same moment.
pub fn with_jitter(pause: Duration) -> Duration {
    // An error is harmless: they are then more likely to try at the same moment.
    let random = getrandom::u32().unwrap_or_default();
    pause + pause.mul_f64(f64::from(random) / f64::from(u32::MAX))
}

/// Runs `work` until it ends. If `stop` completes first, drops `work` and returns `None`. Busy work
/// cannot delay this, because `stop` is polled first.
pub async fn unless_stopped<T>(
    stop: impl Future<Output = ()>,
    work: impl Future<Output = T>,
) -> Option<T> {
    tokio::select! {
        biased;
        () = stop => None,
        result = work => Some(result),
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    #[test]
    fn pauses_double_up_to_the_maximum_and_start_again_after_progress() {
        let mut backoff = Backoff::new(Duration::from_millis(50), Duration::from_millis(300));
        let pauses = [(); 5].map(|()| backoff.next_pause().as_millis());
        assert_eq!(pauses, [50, 100, 200, 300, 300]);
        backoff.reset();
        assert_eq!(backoff.next_pause().as_millis(), 50);
    }

    #[test]
    fn jitter_at_most_doubles_a_pause() {
        let pauses = [(); 100].map(|()| with_jitter(Duration::from_secs(1)).as_millis());
        assert!(pauses.iter().all(|pause| (1_000..=2_000).contains(pause)), "{pauses:?}");
        assert!(pauses.iter().any(|pause| *pause != pauses[0]));
    }

    #[tokio::test]
    async fn a_stop_comes_before_work_that_is_ready() {
        assert_eq!(unless_stopped(pending(), ready(7)).await, Some(7));
        for _ in 0..100 {
            assert_eq!(unless_stopped(ready(()), ready(7)).await, None);
        }
    }
}
