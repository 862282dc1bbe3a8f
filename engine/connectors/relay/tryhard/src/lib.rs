//! The three functions of the crate `tryhard` that async-nats calls.
//!
//! That crate switches on tokio's feature `test-util`, which would put a clock for tests into every
//! thread of a node. So the manifest of the workspace puts this package in its place.
//!
//! No version avoids this. Each async-nats up to 0.53 needs `tryhard` 0.5 for JetStream, and 0.5.0,
//! 0.5.1 and 0.5.2 all name the feature. No other client does either: `nats`, the only other one of
//! the NATS project, blocks its thread and is deprecated. Delete this package when
//! `cargo tree --edges features --invert tokio` shows no `test-util` without it.

use std::time::Duration;

/// An operation that may be repeated. [`Retry::custom_backoff`] runs it.
#[derive(Debug)]
pub struct Retry<F> {
    operation: F,
    retries: u32,
}

/// Prepares one attempt of an operation.
pub fn retry_fn<F>(operation: F) -> Retry<F> {
    Retry { operation, retries: 0 }
}

impl<F> Retry<F> {
    /// Allows this many attempts after the first one.
    pub fn retries(self, retries: u32) -> Self {
        Self { retries, ..self }
    }

    /// Runs the operation until it succeeds. `pause` gets the number of failures so far and the
    /// last error, and returns how long to wait.
    ///
    /// # Errors
    /// The error of the last attempt.
    pub async fn custom_backoff<T, E, Attempt>(
        mut self,
        pause: impl Fn(u32, &E) -> Duration,
    ) -> Result<T, E>
    where
        F: FnMut() -> Attempt,
        Attempt: Future<Output = Result<T, E>>,
    {
        for failures in 1..=self.retries {
            let pause = match (self.operation)().await {
                Ok(value) => return Ok(value),
                Err(error) => pause(failures, &error),
            };
            tokio::time::sleep(pause).await;
        }
        (self.operation)().await
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_operation_is_repeated_until_it_succeeds_or_has_no_retries_left() {
        for (retries, expected, paused_s) in [(0, Err(1), 0), (1, Err(2), 11), (9, Ok(3), 33)] {
            let (start, mut results) =
                (tokio::time::Instant::now(), [Err(1), Err(2), Ok(3)].into_iter());
            let result = retry_fn(|| ready(results.next().unwrap()))
                .retries(retries)
                .custom_backoff(|failures, error| {
                    Duration::from_secs((10 * failures + error).into())
                })
                .await;
            assert_eq!((result, start.elapsed().as_secs()), (expected, paused_s));
        }
    }
}
