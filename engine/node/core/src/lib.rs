//! The core of Sluice. It decides the answer to each client request, and does no I/O.
//!
//! A request passes through the modules of this crate in this order, which is also a good order to
//! read them:
//!
//! 1. [`session`] decodes requests, and encodes their replies.
//! 2. [`frontend`] admits, defers or refuses each request. It uses the [`gate`], which has tokens
//!    for the free units of each product, and the state that the replica has [`published`].
//! 3. [`request`] is the message that carries admitted requests to the replica, and their answers
//!    back.
//! 4. [`replica`] writes the admitted requests into log entries, and replicates the entries with
//!    Raft.
//! 5. [`ledger`] is the state machine that executes the committed requests.
//!
//! The [`stream`] contains the events of the ledger, and delivers them to consumers. [`fault`]
//! injects faults in tests, and is empty in release builds.
//!
//! Deliberately not here: sockets, files, clocks, threads and random numbers. The caller passes the
//! [`time`], seeds and bytes as arguments, so tests and the simulator can control them. The file
//! `clippy.toml` of this package enforces this.
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

#![allow(
    clippy::vec_box,
    clippy::boxed_local,
    reason = "a request passes through several queues before it returns to its frontend: each moves one pointer"
)]

pub mod frontend;
pub mod gate;
pub mod published;
pub mod replica;
pub mod request;
pub mod session;
pub mod stream;
mod sync;
pub mod time;

pub use sluice_ledger::{self as ledger, fault, formats, hash_key, join};
