//! What a leader remembers about unmarked requests, so that all copies of one request agree.
//!
//! A reserve request is *unmarked* if its sender does not know whether it is the first attempt.
//! Redis clients, HTTP clients and proxies repeat requests without saying so. The leader refuses
//! such a request without a log entry, like a first attempt. Two rules make this safe:
//!
//! 1. No copy is refused without the log while another copy is in flight to the log. A *flight*
//!    lasts from the decision of the net thread until the replica has returned the request.
//! 2. After one copy was refused without the log, no other copy is sent to the log.
//!
//! This memory is not replicated, and its size is limited. So the second rule needs the time in
//! the id in two cases:
//!
//! - The leader has evicted refusals. Then it admits no id that is as old as an evicted one.
//! - The id is older than the leadership, so an earlier leader may have refused it. The id may also
//!   belong to an honest retry after a fail-over. So the leader admits it, but only up to the age
//!   [`RefusalLimits::id_age_ms_max`].
//!
//! Deliberately not here: the decision about a request (`frontend`), and the refusals that the log
//! has stored (`ledger`).

#![expect(
    clippy::disallowed_types,
    reason = "a refusal must count the flights and add an entry in one step; a lock is held only \
              for lookups in memory (decision 037)"
)]

use std::hash::BuildHasher;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard};

use crossbeam_utils::CachePadded;
use hashbrown::HashTable;
use sluice_protocol::ticket::Ticket;
use sluice_protocol::{ReservationId, Status};

use crate::fault::{self, Mutant};
use crate::hash_key::HashKey;
use crate::ledger::command::ReserveCommand;
use crate::ledger::settings::REFUSED_ID_LEAD_MS_MAX;

/// The largest number of shards. The lowest byte of a hash selects the shard.
const SHARDS_MAX: usize = 256;

/// The fewest refusals for which a further shard is added.
const SHARD_REFUSALS_MIN: usize = 4096;

/// The bits of a table entry that contain the status. The other bits are those of the hash.
const STATUS_MASK: u64 = 0xFF;

/// The limits of the memory of refusals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RefusalLimits {
    /// About how many of the latest refusals are always remembered. The memory holds up to twice
    /// as many.
    pub refusals: usize,
    /// The largest age of an id that was created before the leadership began, in milliseconds.
    pub id_age_ms_max: u64,
}

impl Default for RefusalLimits {
    fn default() -> Self {
        Self { refusals: 3_000_000, id_age_ms_max: 30_000 }
    }
}

/// Identifies the copies of one unmarked request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CopyKey {
    id_hash: u64,
    /// A hash of the id, the product, the user and the ticket.
    request_hash: u64,
    id: ReservationId,
    /// Whether a ticket names the id. Then the ticket's own end limits the age of the id.
    is_named_by_ticket: bool,
}

/// Why a copy may not be refused without the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RefusalObstacle {
    /// Another copy is in flight, and may take units.
    CopyInFlight,
    /// The ledger may have an outcome for the id.
    MayHaveOutcome,
}

/// Why a copy may not be sent to the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FlightObstacle {
    /// Another copy was refused with this status.
    EarlierRefusal(Status),
    /// Another copy may have been refused, because the id was created before this time.
    IdTooOld(u64),
    /// The id has become too old while another copy is in flight. That copy may take units, so this
    /// one must wait for its outcome.
    CopyInFlight,
}

/// The refusals of unmarked requests, and the unmarked requests in flight. Each node has one, and
/// its net threads and its replica share it.
///
/// Call `begin_flight` before a request goes to the replica, and `end_flight` when the replica has
/// returned it. Call `record_refusal` before a request is refused without the log.
#[derive(Debug)]
pub(crate) struct RefusalMemory {
    shards: Box<[CachePadded<Mutex<RefusalShard>>]>,
    /// The number of refusals in a full generation of one shard.
    generation_len: usize,
    id_age_ms_max: u64,
    /// The ledger clock when the gate of this node last opened.
    leader_since_ms: AtomicU64,
    /// The highest horizon for which this leadership has rejected an id because of its age. Threads
    /// read the clock at different times, but none may admit an id that another has rejected.
    aged_until_ms: AtomicU64,
    hash_key: HashKey,
}

/// The part of a [`RefusalMemory`] that one lock protects.
#[derive(Debug, Default)]
struct RefusalShard {
    /// Refusals that apply to every later request with the same id.
    by_id: RefusalGenerations,
    /// Refusals that a caller without a valid ticket can cause. They apply only to an equal
    /// request, and their eviction makes no id too old. Otherwise such a caller could make the ids
    /// of honest buyers useless.
    by_request: RefusalGenerations,
    /// The number of flights for each hash of an id, and for each hash of a request.
    in_flight: HashTable<(u64, u32)>,
}

/// Refusals in two tables. When the newer table is full, the older one is cleared and takes its
/// place.
#[derive(Debug, Default)]
struct RefusalGenerations {
    newer: HashTable<u64>,
    older: HashTable<u64>,
    /// All ids in `newer` were created before this time.
    newer_until_ms: u64,
    /// All ids in `older` were created before this time.
    older_until_ms: u64,
    /// All evicted ids were created before this time.
    evicted_until_ms: u64,
}

impl RefusalMemory {
    /// Creates an empty memory. Its tables grow with the refusals.
    pub(crate) fn new(limits: RefusalLimits, hash_key: HashKey) -> Self {
        let shards = (limits.refusals / SHARD_REFUSALS_MIN).next_power_of_two().min(SHARDS_MAX);
        Self {
            shards: (0..shards).map(|_| CachePadded::default()).collect(),
            generation_len: limits.refusals.div_ceil(shards),
            id_age_ms_max: limits.id_age_ms_max,
            leader_since_ms: AtomicU64::new(0),
            aged_until_ms: AtomicU64::new(0),
            hash_key,
        }
    }

    /// Records the start of a leadership. Call it before the gate is published.
    pub(crate) fn begin_leadership(&self, clock_ms: u64) {
        self.leader_since_ms.store(clock_ms, Ordering::Relaxed);
        self.aged_until_ms.store(0, Ordering::Relaxed);
    }

    pub(crate) fn key(&self, command: &ReserveCommand, ticket: Option<&Ticket>) -> CopyKey {
        let id = ReservationId(command.id);
        let id_hash = self.hash_key.hash_one(command.id);
        let request = (id_hash, command.product, command.user, ticket.map(|t| t.to_bytes()));
        CopyKey {
            id_hash,
            request_hash: self.hash_key.hash_one(request),
            id,
            is_named_by_ticket: ticket.is_some_and(|t| t.claims().reservation == Some(id)),
        }
    }

    /// Remembers that a request is refused without the log. `own_flights` is 1 if the request
    /// itself is in flight, and otherwise 0.
    ///
    /// `may_have_outcome` is called after the flights were counted. So it sees the outcome of each
    /// copy whose flight has ended.
    pub(crate) fn record_refusal(
        &self,
        key: CopyKey,
        status: Status,
        clock_ms: u64,
        own_flights: u32,
        may_have_outcome: impl FnOnce() -> bool,
    ) -> Result<(), RefusalObstacle> {
        let mut shard = self.shard(key);
        // A request with a forged ticket is no copy of the honest request with the same id. It must
        // not reach the log, where its refusal could become the outcome of the id.
        let is_by_request =
            matches!(status, Status::BadTicket | Status::Banned | Status::UnknownProduct);
        let hash = if is_by_request { key.request_hash } else { key.id_hash };
        if shard.flights(hash) > own_flights && !fault::is_on(Mutant::CopyInFlightIgnored) {
            return Err(RefusalObstacle::CopyInFlight);
        }
        if may_have_outcome() {
            return Err(RefusalObstacle::MayHaveOutcome);
        }
        let table = if is_by_request { &mut shard.by_request } else { &mut shard.by_id };
        if table.find(hash).is_some() || fault::is_on(Mutant::UnmarkedRefusalForgotten) {
            return Ok(());
        }
        // A client whose clock is ahead must not make the ids of all other clients too old.
        let latest_ms = clock_ms.saturating_add(REFUSED_ID_LEAD_MS_MAX);
        let created_ms = key.id.plausible_created_ms(clock_ms);
        let until_ms = created_ms.map_or(0, |created_ms| created_ms.min(latest_ms) + 1);
        table.insert(hash, status, until_ms, self.generation_len);
        Ok(())
    }

    /// Records that a request goes to the replica, unless a copy of it may have been refused.
    pub(crate) fn begin_flight(&self, key: CopyKey, clock_ms: u64) -> Result<(), FlightObstacle> {
        let mut shard = self.shard(key);
        if let Some(status) = shard.refusal(key) {
            return Err(FlightObstacle::EarlierRefusal(status));
        }
        if let Some(horizon_ms) = self.missed_horizon_ms(&shard, key, clock_ms) {
            return Err(match shard.flights(key.id_hash) {
                0 => FlightObstacle::IdTooOld(horizon_ms),
                _ => FlightObstacle::CopyInFlight,
            });
        }
        for hash in [key.id_hash, key.request_hash] {
            let entry =
                shard.in_flight.entry(position(hash), |(h, _)| *h == hash, |(h, _)| position(*h));
            entry.or_insert((hash, 0)).into_mut().1 += 1;
        }
        Ok(())
    }

    /// Records that the replica has returned a request.
    pub(crate) fn end_flight(&self, key: CopyKey) {
        let mut shard = self.shard(key);
        for hash in [key.id_hash, key.request_hash] {
            let entry = shard.in_flight.find_entry(position(hash), |(other, _)| *other == hash);
            let mut entry = entry.expect("each flight has begun before it ends");
            entry.get_mut().1 -= 1;
            if entry.get().1 == 0 {
                entry.remove();
            }
        }
    }

    /// Returns the time before which ids may not take units, if this id was created before it.
    fn missed_horizon_ms(&self, shard: &RefusalShard, key: CopyKey, clock_ms: u64) -> Option<u64> {
        let created_ms = key.id.plausible_created_ms(clock_ms)?;
        if created_ms < shard.by_id.evicted_until_ms && !fault::is_on(Mutant::EvictedCopyAdmitted) {
            return Some(shard.by_id.evicted_until_ms);
        }
        if key.is_named_by_ticket || fault::is_on(Mutant::OldCopyAdmitted) {
            return None;
        }
        // The clock of the client may be ahead, so a slightly newer id counts as older too.
        let since_ms = self.leader_since_ms.load(Ordering::Relaxed) + REFUSED_ID_LEAD_MS_MAX;
        let horizon_ms = since_ms.min(clock_ms.saturating_sub(self.id_age_ms_max));
        let horizon_ms = horizon_ms.max(self.aged_until_ms.load(Ordering::Relaxed));
        if created_ms >= horizon_ms {
            return None;
        }
        // All copies use the same shard, so its lock makes this value visible to them.
        self.aged_until_ms.fetch_max(horizon_ms, Ordering::Relaxed);
        Some(horizon_ms)
    }

    fn shard(&self, key: CopyKey) -> MutexGuard<'_, RefusalShard> {
        let shard = &self.shards[key.id_hash as usize % self.shards.len()];
        shard.lock().expect("a panic ends the process")
    }
}

impl RefusalShard {
    fn refusal(&self, key: CopyKey) -> Option<Status> {
        self.by_id.find(key.id_hash).or_else(|| self.by_request.find(key.request_hash))
    }

    fn flights(&self, hash: u64) -> u32 {
        let entry = self.in_flight.find(position(hash), |(other, _)| *other == hash);
        entry.map_or(0, |(_, count)| *count)
    }
}

impl RefusalGenerations {
    fn find(&self, hash: u64) -> Option<Status> {
        let is_same = |entry: &u64| (entry ^ hash) & !STATUS_MASK == 0;
        let entry = self.newer.find(position(hash), is_same);
        Status::from_byte(*entry.or_else(|| self.older.find(position(hash), is_same))? as u8)
    }

    fn insert(&mut self, hash: u64, status: Status, until_ms: u64, generation_len: usize) {
        if self.newer.len() >= generation_len {
            std::mem::swap(&mut self.newer, &mut self.older);
            self.newer.clear();
            self.evicted_until_ms = self.evicted_until_ms.max(self.older_until_ms);
            self.older_until_ms = std::mem::take(&mut self.newer_until_ms);
        }
        self.newer_until_ms = self.newer_until_ms.max(until_ms);
        let entry = hash & !STATUS_MASK | u64::from(status as u8);
        self.newer.insert_unique(position(hash), entry, |entry| position(*entry));
    }
}

/// The hash for a table. It does not depend on the lowest byte, which selects the shard and is not
/// stored in a refusal.
fn position(hash: u64) -> u64 {
    (hash >> 8).wrapping_mul(0x9E37_79B9_7F4A_7C15)
}
