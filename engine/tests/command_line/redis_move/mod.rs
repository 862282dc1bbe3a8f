//! `sluice product import-redis`, with a real Redis.
//!
//! - `fixture`: both servers, and a proxy that stops an import at a chosen command
//! - `guide`: the documented way there and back, under load
//! - `inputs`: layouts, wrong values and wrong servers
//! - `interruptions`: changed keys, kills and repeats
//! - `thorough`: a million buyers

mod dry_runs;
mod fixture;
mod guide;
mod inputs;
mod interruptions;
mod thorough;
