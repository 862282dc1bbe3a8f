//! Tests of a server inside the test process: its configuration, its start, its threads, what a
//! shop does through each port, the ops port, and its answers to clients that violate the protocol.
//!
//! These tests must not start child processes. Between `fork` and `exec`, a child has copies of all
//! file descriptors, including the locks of data directories. Another test that restarts its server
//! at this moment would find its directory locked.

#![allow(
    clippy::unwrap_used,
    unreachable_pub,
    reason = "a failing helper fails the test, and nothing outside uses the helpers"
)]

mod client_roles;
mod client_tls;
mod config;
mod direct_carts;
mod direct_replies;
mod draw_retention;
mod event_threads;
mod forgotten_early;
mod hostile_clients;
mod http_port;
mod lookup_index;
mod native_port;
mod one_purchase;
mod ops_access;
mod ops_port;
mod ops_reports;
mod random_bytes;
mod recovery;
mod redis_limits;
mod redis_port;
mod redis_syntax;
mod scenarios;
mod shared_frames;
mod shop_frames;
mod statement_details;
mod statements;
