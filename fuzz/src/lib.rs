//! Fuzz targets. Each target checks properties that Sluice must have for any bytes, commands or
//! files.
//!
//! A target is a function of the form `fn target(data: &[u8])`, which panics if a property does not
//! hold. libFuzzer calls it through a binary in `fuzz_targets/`. A test calls it with every
//! stored input (see the module `tests`). `targets.txt` lists all targets, and README.md says how
//! to run them.
//!
//! The targets are [`frame`], [`session`], [`ledger`], [`entry`], [`snapshot`], [`wal`],
//! [`segments`], [`peer`], [`resp`], [`http_request`], [`shop_frame`], and [`canary`], which must
//! fail. They share these modules:
//!
//! - [`reference`](mod@reference): a simple implementation of the protocol, from its documentation
//! - [`observed_ledger`]: a ledger whose output is checked after each entry
//! - [`observed_state`]: the state that follows from this output
//! - [`observed_lines`]: the early lists that follow from this output
//! - [`observed_purchases`]: the references and sales that follow from this output
//! - [`script`]: converts bytes to commands
//! - [`allocations`]: counts allocated bytes
//!
//! Deliberately not here: expected results in particular cases. The tests of each package cover
//! them.

pub mod allocations;
pub mod canary;
pub mod entry;
pub mod frame;
pub mod http_request;
pub mod ledger;
pub mod observed_ledger;
pub mod observed_lines;
pub mod observed_purchases;
pub mod observed_state;
pub mod peer;
pub mod reference;
pub mod resp;
pub mod script;
pub mod segments;
pub mod session;
pub mod shop_frame;
pub mod snapshot;
#[cfg(test)]
mod tests;
pub mod wal;

/// The function of a target. It panics if a property does not hold.
pub type TargetFunction = fn(&[u8]);

/// The functions by name. A test compares the names with `targets.txt`.
pub const TARGETS: [(&str, TargetFunction); 12] = [
    ("frame", frame::target),
    ("session", session::target),
    ("ledger", ledger::target),
    ("entry", entry::target),
    ("snapshot", snapshot::target),
    ("wal", wal::target),
    ("segments", segments::target),
    ("peer", peer::target),
    ("resp", resp::target),
    ("http_request", http_request::target),
    ("shop_frame", shop_frame::target),
    ("canary", canary::target),
];
