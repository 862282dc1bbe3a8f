//! Measures the connectors with real servers. Deliberately not here: whether each event arrives
//! once and in order. Tests check that.
//!
//! - `destination`: starts a server, and its connector as a process
//! - `events`: makes the events
//! - `sink`, `row_inserts`: the speed of the sinks, and their baseline
//! - `relay`, `producers`, `rabbitmq`: the speed of the relays, and their baselines
//! - `backlog`: the memory of all connectors

mod backlog;
mod destination;
mod events;
mod producers;
mod rabbitmq;
mod relay;
mod row_inserts;
mod sink;

pub use backlog::BacklogArgs;
pub use relay::RelayBenchArgs;
pub use sink::SinkBenchArgs;
