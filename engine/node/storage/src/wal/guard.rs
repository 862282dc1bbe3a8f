//! Runs code that may panic or hang on damaged files, and returns a panic or a hang as an error.
//!
//! Normally a panic must end the process at once, because a server must not continue with half of
//! its threads. [`install_abort_hook`] does this. `panic = "abort"` is not an option: sled panics
//! on damaged files, and these panics must be caught. [`run`] disables the hook for the thread that
//! it starts, and for sled's pool threads while it runs. After a timeout, the hook stays disabled
//! for sled's pool threads, because the started thread still uses sled.
//!
//! Deliberately not here: ending a thread that hangs, which is not possible. The thread continues
//! to run until the process exits with the error.

use std::any::Any;
use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use crate::fatal_entry;

thread_local! {
    /// Whether this thread runs guarded code.
    static GUARDED: Cell<bool> = const { Cell::new(false) };
}

/// The number of calls of [`run`] that have not returned, or that have timed out. While there is
/// one, a panic in a thread of sled's pool is treated as a panic in guarded code.
static GUARDS: AtomicUsize = AtomicUsize::new(0);

/// The prefix of the names of sled's writer threads.
const SLED_POOL_PREFIX: &str = "sled-io-";

/// Why guarded code returned no result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GuardError {
    /// It panicked with this message.
    Panicked(String),
    /// It did not end in time. Its thread still runs.
    TimedOut(Duration),
    /// The thread for the code could not be started.
    NoThread(String),
}

/// Makes every panic end the process, except in *guarded* code, which is code that [`run`]
/// executes, and in the replay of a recovery. Call this once, at the start of `main`.
pub fn install_abort_hook() {
    fatal_entry::load_fail_point();
    let previous_hook = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        if is_guarded() {
            tracing::error!(
                panic = %info,
                "panic while the log was opened: the node will not start"
            );
            return;
        }
        if fatal_entry::handle_panic(info) {
            return;
        }
        previous_hook(info);
        std::process::abort();
    }));
}

fn is_guarded() -> bool {
    let in_pool =
        || thread::current().name().is_some_and(|name| name.starts_with(SLED_POOL_PREFIX));
    GUARDED.get() || (GUARDS.load(Ordering::Acquire) > 0 && in_pool())
}

/// Runs `work` on a new thread, and waits for the result for at most `limit`.
///
/// # Errors
/// [`GuardError`] if `work` panicked or did not end in time. After a timeout its thread continues
/// to run with everything that `work` owns.
pub fn run<T: Send + 'static>(
    limit: Duration,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, GuardError> {
    let (sender, receiver) = mpsc::sync_channel(1);
    GUARDS.fetch_add(1, Ordering::AcqRel);
    let started = thread::Builder::new().name("log-open".to_owned()).spawn(move || {
        GUARDED.set(true);
        let result = panic::catch_unwind(AssertUnwindSafe(work));
        // After a timeout nothing receives the result. It is dropped here, which closes its files.
        let _ = sender.send(result.map_err(|payload| message_of(payload.as_ref())));
    });
    let outcome = match started {
        Err(error) => Err(GuardError::NoThread(error.to_string())),
        Ok(_) => match receiver.recv_timeout(limit) {
            Ok(Ok(value)) => Ok(value),
            Ok(Err(message)) => Err(GuardError::Panicked(message)),
            Err(_) => Err(GuardError::TimedOut(limit)),
        },
    };
    // After a timeout, the call stays counted. Its thread and sled's pool may still panic, and this
    // must not end the process before the error is reported.
    if !matches!(outcome, Err(GuardError::TimedOut(_))) {
        GUARDS.fetch_sub(1, Ordering::AcqRel);
    }
    outcome
}

fn message_of(payload: &(dyn Any + Send)) -> String {
    if let Some(text) = payload.downcast_ref::<&str>() {
        (*text).to_owned()
    } else if let Some(text) = payload.downcast_ref::<String>() {
        text.clone()
    } else {
        "a panic without a message".to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_panics_and_hangs_are_returned() {
        let long = Duration::from_secs(600);
        assert_eq!(run(long, || 7), Ok(7));
        assert_eq!(
            run(long, || -> u8 { panic!("bad {}", 1) }),
            Err(GuardError::Panicked("bad 1".to_owned()))
        );
        let (sender, receiver) = mpsc::channel::<()>();
        let short = Duration::from_millis(1);
        assert_eq!(run(short, move || receiver.recv().is_ok()), Err(GuardError::TimedOut(short)));
        drop(sender);
    }
}
