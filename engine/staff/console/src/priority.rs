//! Keeps the threads of the console from taking time from a sale.

/// On a core that a sale keeps busy, a thread with this `nice` value gets about 3 % of the time.
const NICENESS: i32 = 15;

/// Lets the calling thread, and those that it starts, yield to the threads that sell.
pub(crate) fn lower_priority() {
    if let Err(error) = sluice_os::system().lower_thread_priority(NICENESS) {
        tracing::warn!(%error, "cannot lower the priority of a thread of the console");
    }
}
