//! Tests that need the feature `failpoints`. They make a server crash, or get an error, at each
//! fail point. They also switch on known bugs, and check that other tests find them.

#![allow(
    clippy::unwrap_used,
    unreachable_pub,
    reason = "a failing helper fails the test, and nothing outside uses the helpers"
)]

mod bug_bank;
mod crashes;
mod event_retention;
