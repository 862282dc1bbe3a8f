//! Waits for conditions in tests, instead of a fixed time.

use std::time::Duration;

/// Maximum time of every wait. It is far above the expected time, also on a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(120);

/// Interval between two checks of a condition.
const POLL: Duration = Duration::from_millis(10);

/// Waits until the condition is true.
///
/// # Panics
/// If this takes longer than [`TIMEOUT`]. `what` names the condition in the message.
pub async fn until(what: &str, mut is_true: impl AsyncFnMut() -> bool) {
    let wait = async {
        while !is_true().await {
            tokio::time::sleep(POLL).await;
        }
    };
    if tokio::time::timeout(TIMEOUT, wait).await.is_err() {
        panic!("timed out waiting for {what}");
    }
}
