//! Captures panics. A panic of the core is a valid result of a simulation: it ends the simulated
//! process, but not the simulator.

use std::cell::RefCell;
use std::panic;
use std::sync::Once;

thread_local! {
    static LAST: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Stores panic messages instead of printing them. This applies to all threads until the process
/// ends.
pub fn capture_panics() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        panic::set_hook(Box::new(|info| {
            LAST.with(|last| *last.borrow_mut() = info.to_string().replace('\n', " "));
        }));
    });
}

/// The message of the last panic in this thread.
pub fn last_panic() -> String {
    LAST.with(|last| last.borrow().clone())
}
