//! Tests of the reference shop.

#![allow(clippy::unwrap_used)]

mod crowd_audit;
mod crowd_faults;
