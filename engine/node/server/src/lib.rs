//! A node: its threads, its ports, and its configuration.
//!
//! The modules from the top down. No module uses one above it:
//! - [`node`]: starts and stops the threads, and connects them
//! - [`ops`]: the HTTP port for operators; [`statement`]: stock statements for auditors
//! - [`backup`]: takes backups, and makes a new cluster from one
//! - [`console`]: what a console is for a node, and what it may use
//! - `net`: connections of clients
//! - `shared`: the queues between the threads, and the state that they share
//! - [`events`]: the threads for the event files
//! - [`peers`]: connections of other nodes and of operators
//! - `descriptors`: how many connections the operating system allows
//! - `spare_connections`: how an operator gets in when they are used up
//! - [`config`]: the configuration
//! - `backup_key`: encrypts the secrets in a backup
//! - [`metrics`]: what a node reports about itself
//! - [`clock`], `listener`, `thread_waker`, [`http_client`], [`tls_mismatch`]: small tools
//!
//! Deliberately not here: decisions about requests (`sluice-core`), files (`sluice-storage`), and
//! the command line (`sluice-engine`).
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

pub mod backup;
mod backup_key;
pub mod clock;
pub mod config;
pub mod console;
mod descriptors;
pub mod events;
pub mod http_client;
mod listener;
pub mod metrics;
mod net;
pub mod node;
pub mod ops;
pub mod peers;
mod shared;
mod spare_connections;
pub mod statement;
mod thread_waker;
pub mod tls_mismatch;
