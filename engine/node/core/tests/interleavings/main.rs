//! Tests of the lock-free structures through which the replica and the net threads share state.
//! For small scenarios, loom explores the thread interleavings, and the values that each load may
//! return under the memory model.
//!
//! This program compiles the source files of these structures a second time. They take their
//! atomics from `crate::sync` or `crate::table_memory`, and here these two modules have the atomics
//! of loom. So the tests run the real code, and need no build with other flags.
//!
//! Deliberately not here: the maps of the crate `papaya`, and scenarios with many operations
//! (`nodes::gate`, and `table_growth` of the ledger).

#![allow(clippy::unwrap_used, reason = "test helpers may panic, like the tests themselves")]
#![allow(dead_code, unreachable_pub, reason = "the tests use only a part of each source file")]

// The files under test.
#[path = "../../src/gate/ban_place.rs"]
mod ban_place;
#[path = "../../src/stream/event_block.rs"]
mod event_block;
#[path = "../../src/stream/event_counts.rs"]
mod event_counts;
#[path = "../../src/stream/recent_events.rs"]
mod recent_events;
#[path = "../../src/gate/seqlock.rs"]
mod seqlock;
#[path = "../../../ledger/src/containers/shard_bins.rs"]
mod shard_bins;
#[path = "../../../ledger/src/containers/sharded_table.rs"]
mod sharded_table;
#[path = "../../../ledger/src/containers/table_shard.rs"]
mod table_shard;
#[path = "../../src/gate/tokens.rs"]
mod tokens;

// What they import.
mod sync;
mod table_memory;

use sluice_core::hash_key;

use self::event_block::EventBlock;

// The tests.
mod event_ring;
mod explorer;
mod gate;
mod hash_tables;
