//! Tests of nodes without threads, sockets and files. One node answers requests on a disk that
//! syncs only when the test says so, and several nodes exchange their messages as bytes. No answer
//! may depend on data that a crash or a change of leader can lose. Sessions and the gate, through
//! which each request passes, are also tested alone.

#![allow(clippy::unwrap_used, reason = "test helpers may panic, like the tests themselves")]

#[path = "../../../ledger/tests/ledger/mutants.rs"]
mod mutants;
mod support;

mod access;
mod carts;
mod clocks;
mod crowds;
mod deals;
mod digests;
mod drops;
mod follower_reads;
mod full_disk;
mod gate;
mod hostile_peers;
mod large_drops;
mod membership;
mod memory;
mod names;
mod older_nodes;
mod payments;
mod peer_messages;
mod publish_order;
mod random_crashes;
mod replica_status;
mod replication;
mod requests;
mod restart;
mod returning_units;
mod room_tickets;
mod session;
mod snapshot_transfer;
mod stream;
mod upgrades;
mod waiting_carts;
