//! The containers of the ledger. They know nothing about stock.
//!
//! - `chunked_table`: rows that can be frozen without copying them; `text_table`: their texts
//! - `sharded_table`: hash tables that grow in small steps; `table_shard`: one shard;
//!   `shard_bins`: the memory of all shards; `table_memory`: its pages and atomics
//! - `split_map`: the same for larger entries, without readers on other threads
//! - [`hash_key`]: the hash function of all tables
//! - [`prefetch_batch`]: loads entries into the processor cache
//! - [`bulk_load`]: fills a large hash table quickly; [`join`]: runs two jobs of a load at once

pub mod bulk_load;
mod chunked_table;
pub mod hash_key;
pub mod join;
pub mod prefetch_batch;
mod shard_bins;
mod sharded_table;
mod split_map;
mod table_memory;
mod table_shard;
#[cfg(test)]
mod tests;
mod text_table;

pub(crate) use self::bulk_load::insert_by_region;
pub(crate) use self::chunked_table::{ChunkedTable, FrozenChunk, NO_ROW};
pub(crate) use self::hash_key::{HashKey, HashMemo, id_words};
pub(crate) use self::join::{Join, in_sequence};
pub(crate) use self::prefetch_batch::{PREFETCH_BATCH, prefetch_all};
pub(crate) use self::sharded_table::{HashSlot, KeySlot, ShardedTable, TableReader, region_of};
pub(crate) use self::split_map::SplitMap;
pub(crate) use self::table_shard::{TableEntry, position_hash};
pub(crate) use self::text_table::TextTable;
