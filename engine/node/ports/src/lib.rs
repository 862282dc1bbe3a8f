//! The Redis port and the HTTP port of a node.
//!
//! These ports translate requests, and decide nothing about the stock. The net threads serve their
//! connections, and turn the calls of shops into the items of the core. The adapter threads send
//! all others to the leader with the client crate. So the ports work on every
//! node, and a request waits for the next leader during a fail-over.
//!
//! The modules from the top down. No module uses one above it:
//! - [`ports`]: the connections of one net thread
//! - `threads`: the adapter threads, and the acceptance of connections
//! - `handle`: a client for other parts of the node
//! - [`redis`]: the Redis protocol; [`http`]: HTTP and JSON
//! - `session`: what both protocols provide; `link`: the queues between the threads
//! - [`command`]: the commands of both ports, and their replies
//! - `context`: what the connections of one thread share; `drain`: the steps of a stop
//! - `stock_figures`: the units for display; `sentinel_state`: the Redis ports of the cluster
//! - `audit_text`: a change in the words of the audit log
//! - `input_end`: tells a waiting request that its HTTP client sends nothing more
//! - `node_connector`: connections to this node and to the leader
//!
//! Deliberately not here: the native protocol, and the configuration (`sluice-server`).
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

mod audit_text;
pub mod command;
mod context;
mod drain;
mod handle;
pub mod http;
mod input_end;
mod link;
mod node_connector;
pub mod ports;
pub mod redis;
mod sentinel_state;
mod session;
mod stock_figures;
mod threads;
mod wish_cache;

pub use audit_text::audit_text;
pub use context::{
    AdapterLimits, AdapterMetrics, AdapterNode, AdapterUpstream, KnownLeader, TicketKeyLookup,
};
pub use drain::PortDrain;
pub use handle::AdapterHandle;
pub use input_end::await_input_end;
pub use link::{ConnectionSlot, PortLink};
pub use node_connector::LocalConnect;
pub use sentinel_state::{RedisAddress, RedisMember, RedisTopology, SentinelState};
pub use stock_figures::{ReplicaStock, StockFigures};
pub use threads::{AdapterListeners, AdapterThreads};
