//! Tests of real server processes under load, alone and as a cluster of three. Processes are killed
//! and paused, networks and disks fail, and nodes join and leave. Afterwards, every answer that a
//! client has received must be true on every node.

#![allow(
    clippy::unwrap_used,
    unreachable_pub,
    reason = "a failing helper fails the test, and nothing outside uses the helpers"
)]

mod backups;
mod balancers;
mod checkers;
mod checkout_audit;
mod client_access;
mod consumers;
mod customers;
mod data_dir_copy;
mod display_reads;
mod documented_setup;
mod evidence;
mod front_nodes;
mod full_disk;
mod http_port;
mod membership;
mod membership_doubt;
mod monitoring;
mod network;
mod node_faults;
mod peer_access;
mod peer_list;
mod random_kills;
mod recorded_requests;
mod recorder;
mod redis_failover;
mod redis_streams;
mod rejected_nodes;
mod rolling_restarts;
mod sales;
mod sentinel;
mod stale_answers;
mod statements;
mod thorough;
mod traces;
mod warnings;
