//! Waits for conditions in tests, instead of a fixed time.

use std::thread;
use std::time::{Duration, Instant};

/// Maximum time of every wait. It is far above the expected time, also on a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(120);

/// Interval between two checks of a condition.
const POLL: Duration = Duration::from_millis(10);

/// A blocking wait pauses for a tenth of its time so far, within these limits. So a short wait ends
/// promptly, and a long one starts few processes for its checks.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(100);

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

/// Like [`until`], but blocks the thread.
#[track_caller]
pub fn wait_until(what: &str, mut is_true: impl FnMut() -> bool) {
    assert!(becomes_true(TIMEOUT, &mut is_true), "timed out waiting for {what}");
}

/// Like [`wait_until`], for a condition that its place in the test explains.
#[track_caller]
pub fn wait_for(is_true: impl FnMut() -> bool) {
    wait_until("the condition", is_true);
}

/// Like [`wait_until`], but waits for a value, and returns it.
#[track_caller]
pub fn wait_for_value<T>(what: &str, mut poll: impl FnMut() -> Option<T>) -> T {
    let mut value = None;
    wait_until(what, || {
        value = poll();
        value.is_some()
    });
    value.expect("the wait has ended with a value")
}

/// Whether the condition becomes true within this time. Blocks the thread.
pub fn becomes_true(limit: Duration, is_true: &mut dyn FnMut() -> bool) -> bool {
    let started = Instant::now();
    while !is_true() {
        if started.elapsed() > limit {
            return false;
        }
        thread::sleep((started.elapsed() / 10).clamp(PAUSE_MIN, PAUSE_MAX));
    }
    true
}
