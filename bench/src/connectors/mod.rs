//! Measures the connectors with real servers. Deliberately not here: whether each event arrives
//! once and in order. Tests check that.
//!
//! - `destination`: starts a server, and its connector as a process
//! - `events`: makes the events
//! - `sink`, `row_inserts`: the speed of the sinks, and their baseline
//! - `relay`, `producers`, `java_producers`, `rabbitmq`: the relays' speed, and their baselines
//! - `rush`: the delay of a relay after a rush
//! - `seckill`: a whole service in Java, on Sluice and on Redis

mod destination;
mod events;
mod java_producers;
mod producers;
mod rabbitmq;
mod relay;
mod row_inserts;
mod rush;
mod seckill;
mod sink;

pub use relay::RelayBenchArgs;
pub use rush::RelayRushArgs;
pub use seckill::SeckillArgs;
pub use sink::SinkBenchArgs;
