//! What commands read.
//!
//! - `arguments`: ids, numbers and addresses
//! - [`time`]: times, durations and positions in the stream
//! - `file`: a file or standard input
//! - `doubts`: the answers to a doubt about a change
//! - `question`: the answer of a person
//! - `signals`: the signal to stop
//! - `trace`: the `traceparent` of a buyer

pub(super) mod arguments;
pub(crate) mod buyer_keys;
pub(super) mod doubts;
pub(super) mod file;
pub(super) mod question;
pub(super) mod signals;
pub mod time;
pub(super) mod trace;
