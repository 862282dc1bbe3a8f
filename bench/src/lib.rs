//! Benchmarks of Sluice, alone and compared with other systems.
//!
//! The modules, from the requests to the commands:
//! - [`workload`]: defines the drop, and which carts are held in it
//! - [`protocol`]: writes requests and parses replies, for Sluice and for Redis
//! - [`connection`], [`driver`]: the load generator, with many connections on one thread. Its
//!   latencies include the time for which a slow server has delayed the sending of a request
//! - `purchases`: holds and settles through the client crate; `runtime`: runs such a client
//! - `shops`: installs and runs the shops in Node, Java and Python
//! - [`server`]: starts and stops servers for a measurement; [`process`]: reads how much processor
//!   time and memory they use
//! - [`measure`]: the results of a measurement; [`machine`]: the machine on which it ran
//! - [`load`], [`restart`], [`failover`], [`stream`], [`connectors`], [`compare`], [`door`],
//!   [`sweep`], [`console`], [`checkouts`]: the commands of the binary; [`args`]: their shared
//!   arguments
//!
//! `docs/internals/performance.md` has the figures. Deliberately not here: the correctness of the
//! answers, which other tests check. The rates of a system that gives wrong answers have no value.
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

pub mod args;
pub mod checkouts;
pub mod compare;
pub mod connection;
pub mod connectors;
pub mod console;
pub mod door;
pub mod driver;
pub mod error;
pub mod failover;
pub mod load;
pub mod machine;
pub mod measure;
pub mod process;
pub mod protocol;
mod purchases;
pub mod restart;
mod runtime;
pub mod server;
mod shops;
pub mod stream;
pub mod sweep;
pub mod workload;
