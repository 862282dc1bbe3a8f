//! Tests of the checkers and the model, with logs and runs that the tests write themselves. Correct
//! runs must pass, and each checker must find its kind of error: a checker that never found an
//! error proves nothing.

#![allow(clippy::unwrap_used, reason = "test helpers may panic, like the tests themselves")]

mod scripted;

mod access;
mod answers;
mod correct_runs;
mod holds;
mod lookups;
mod model;
mod nodes;
mod payments;
mod pools;
mod stock;
