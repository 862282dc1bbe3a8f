//! Starts servers for tests and benchmarks, and contains the helpers that the tests of
//! several packages share.
//!
//! - [`TestServer`]: a Sluice server inside the test process
//! - [`site`]: a folder with a node, in which a test runs commands and further processes
//! - [`buying`]: holds and pays carts, and makes drops, with the Rust client
//! - [`older`]: makes the data that programs of earlier releases have stored
//! - `door`, with the feature of this name: a door as a process, its visitors, and a shop
//! - [`harness`]: nodes as processes, with a sale, its callers and its audit
//! - [`command`], [`command_process`], [`process`]: run `sluice` and other programs
//! - [`launch`]: the settings of nodes that keep their ports over a restart
//! - [`ports`]: the three ports of a node behind one trait; [`http_client`]: a client for one
//! - [`isolation`]: runs a test in its own Linux namespaces
//! - [`cluster_security`]: certificates and accounts for a cluster
//! - [`PostgresServer`], [`MysqlServer`], [`NatsServer`], [`RabbitmqServer`], [`KafkaCluster`],
//!   [`RocketmqCluster`], [`ForeignProcess`]: other servers as processes. They end when they are
//!   dropped
//! - [`WebhookReceiver`]: records webhooks
//! - [`proxy`]: watches or disturbs connections; [`Acceptor`]: the port of a stand-in for a server
//! - [`PgBouncer`], [`psql`]: a pooler, and the reference client of PostgreSQL
//! - [`BackgroundTask`]: runs a program in the background
//! - [`until`], [`wait_until`]: wait for a condition, in a task or in a thread
//! - [`redis_library`]: builds and runs programs that use a Redis library
//! - [`raw_client`]: a client that can violate the protocol; [`resp_client`]: one for Redis
//! - [`http_request`]: sends one HTTP request; [`shop_frame`]: the body of a shop's calls
//! - [`fake`]: a simulated server, for the tests of the client
//! - [`sample_log`]: entries and stores, for the tests of the log
//! - [`saved_forms`]: a text in each form that editors save
//! - [`sample_checkout`]: sells carts, and takes returns
//! - [`sample_events`], [`event_reader`]: write event files, and read them independently
//! - [`test_both_drivers!`]: runs tests with [`basic_driver`] and with io_uring
//! - [`copy_dir()`]: copies a data directory
//! - [`memory_dir()`]: a temporary directory in which syncs are fast
//! - [`memory_store`]: a log store without a disk
//!
//! Deliberately not here: helpers that only one test program needs, and the checkers, which most
//! tests need not build. No binary for users may depend on this package.
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

#![allow(clippy::unwrap_used, reason = "a failing helper fails the test")]

mod acceptor;
mod background_task;
pub mod buying;
pub mod cluster_security;
pub mod command;
pub mod command_process;
mod copy_dir;
#[cfg(feature = "door")]
#[allow(missing_docs, reason = "the names of most fields and steps say everything")]
pub mod door;
mod drivers;
pub mod event_reader;
#[allow(missing_docs, reason = "the names of most fields and steps say everything")]
pub mod fake;
mod fixed_port;
mod foreign_process;
#[allow(missing_docs, reason = "the names of most fields and steps say everything")]
pub mod harness;
#[allow(missing_docs, reason = "the names of most fields and steps say everything")]
pub mod http_client;
pub mod http_request;
pub mod isolation;
mod java;
mod kafka;
pub mod launch;
mod memory_dir;
pub mod memory_store;
mod mysql;
mod nats;
pub mod older;
mod pgbouncer;
#[allow(missing_docs, reason = "the names of most fields and steps say everything")]
pub mod ports;
mod postgres;
pub mod process;
pub mod proxy;
mod rabbitmq;
pub mod raw_client;
pub mod redis_library;
pub mod resp_client;
mod rocketmq;
pub mod sample_checkout;
pub mod sample_events;
pub mod sample_log;
pub mod saved_forms;
#[allow(missing_docs, reason = "the names of most fields and steps say everything")]
pub mod shop_frame;
pub mod site;
mod test_server;
mod until;
mod webhook;

pub use acceptor::Acceptor;
pub use background_task::{BackgroundTask, Shutdown};
pub use copy_dir::copy_dir;
pub use drivers::basic_driver;
pub use fixed_port::fixed_address;
pub use foreign_process::{ForeignProcess, PASSWORD, children, installed_program};
pub use java::JavaUse;
pub use kafka::KafkaCluster;
pub use memory_dir::memory_dir;
pub use mysql::{MysqlFlavour, MysqlServer};
pub use nats::NatsServer;
pub use pgbouncer::PgBouncer;
pub use postgres::{PostgresServer, psql};
pub use rabbitmq::RabbitmqServer;
pub use rocketmq::RocketmqCluster;
pub use test_server::{TestServer, local_config};
pub use until::{TIMEOUT, becomes_true, until, wait_for, wait_for_value, wait_until};
pub use webhook::{WEBHOOK_SECRET, WebhookAnswer, WebhookReceiver, WebhookRequest};
