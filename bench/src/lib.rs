//! Benchmarks of Sluice, alone and compared with other systems.
//!
//! The modules, from the requests to the commands:
//! - [`workload`]: defines which requests are sent
//! - [`protocol`]: writes requests and parses replies, for Sluice and for Redis
//! - [`connection`], [`driver`]: the load generator, with many connections on one thread. Its
//!   latencies include the time for which a slow server has delayed the sending of a request
//! - [`callers`]: sends the same workloads through the client crate; `runtime`: runs such a client
//! - [`bots`]: measures honest buyers while scripts attack a sale
//! - [`server`]: starts and stops servers for a measurement; [`process`]: reads how much processor
//!   time and memory they use
//! - [`measure`]: the results of a measurement; [`machine`]: the machine on which it ran;
//!   [`chart`]: draws the results
//! - [`load`], [`restart`], [`idle`], [`soak`], [`failover`], [`catch_up`], [`stream`],
//!   [`connectors`], [`compare`], [`packages`], [`line`](mod@line), [`door`], [`names`], [`sweep`],
//!   [`console`], [`checkouts`], [`raffle`]: the commands of the binary; [`args`]: their shared
//!   arguments
//!
//! Benchmarks of single stages (codec, ticket, gate, ledger, log) are in `benches/`. Deliberately
//! not here: the correctness of the answers, which other tests check. The rates of a system that
//! gives wrong answers have no value.
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

pub mod args;
pub mod bots;
pub mod callers;
pub mod catch_up;
pub mod chart;
pub mod checkouts;
pub mod compare;
pub mod connection;
pub mod connectors;
pub mod console;
pub mod door;
pub mod driver;
pub mod error;
pub mod failover;
pub mod idle;
pub mod line;
pub mod load;
pub mod machine;
pub mod measure;
pub mod names;
pub mod packages;
pub mod process;
pub mod protocol;
pub mod raffle;
pub mod restart;
mod runtime;
pub mod server;
pub mod soak;
pub mod stream;
pub mod sweep;
pub mod workload;
