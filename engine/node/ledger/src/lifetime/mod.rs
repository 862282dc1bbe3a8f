//! How long holds and records last, and what remains of them.
//!
//! - `expiry`: ends holds at their deadlines; `hold_times`: when they have begun
//! - `retention`: frees old records
//! - `purchases`: what is kept of a folded order
//! - `endings`: refunds, and the returns of purchases

mod endings;
pub(crate) mod expiry;
mod hold_times;
pub(crate) mod purchases;
pub(crate) mod retention;
