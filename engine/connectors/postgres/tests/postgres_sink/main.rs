//! Tests of the PostgreSQL sink with a real server and a real PostgreSQL: each reservation becomes
//! one order, and each event takes effect exactly once, whatever crashes, is refused or is restored
//! from a backup.

#![allow(clippy::unwrap_used, reason = "test helpers may panic, like the tests themselves")]

mod commit_reply_dropper;
mod fixture;

mod baskets;
mod connection_strings;
mod crashes;
mod dead_letters;
mod extensions;
mod mismatched_databases;
mod orders;
mod reused_ids;
mod texts;
mod thorough;
mod tls;
