//! Lets the caller run two independent jobs at the same time, because this crate starts no threads.
//! Only the loading of a ledger uses it. The loaded ledger is the same whether the jobs run at the
//! same time or one after the other.

/// Runs two jobs, and returns when both have ended.
pub type Join = fn(&mut (dyn FnMut() + Send), &mut (dyn FnMut() + Send));

/// A [`Join`] that runs one job after the other.
pub fn in_sequence(first: &mut (dyn FnMut() + Send), second: &mut (dyn FnMut() + Send)) {
    first();
    second();
}
