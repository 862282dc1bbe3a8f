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
//! A request with a single-use ticket is not remembered. Its buyer cannot choose another id, so a
//! refusal must not use up the id.
//!
//! The size of this memory is limited, and other nodes get it only in an orderly hand-over. So the
//! second rule needs the time in the id in two cases:
//!
//! - The leader has evicted refusals. Then it admits no id that is as old as an evicted one.
//! - The id is older than the leadership, so an earlier leader may have refused it. The id may also
//!   belong to an honest retry after a fail-over. So the leader admits it, but only up to the age
//!   [`RefusalLimits::id_age_ms_max`].
//!
//! - `inherited`: the refusals that earlier leaders have handed over
//!
//! Deliberately not here: the decision about a request (`frontend`), and the refusals that the log
//! has stored (`ledger`).

#![expect(
    clippy::disallowed_types,
    reason = "a refusal must count the flights and add an entry in one step; a lock is held only \
              for lookups in memory"
)]

mod inherited;

use std::hash::BuildHasher;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, RwLock};

use crossbeam_utils::CachePadded;
use hashbrown::HashTable;
use sluice_protocol::ticket::Ticket;
use sluice_protocol::{ReservationId, Status};

use self::inherited::InheritedRefusals;
use crate::fault::mutant;
use crate::hash_key::HashKey;
use crate::ledger::command::{ArchivedHandedRefusals, HandedRefusals, ReserveCommand};
use crate::ledger::settings::REFUSED_ID_LEAD_MS_MAX;

/// An id is *fresh* for this many milliseconds after its creation. The refusal of a fresh id is not
/// evicted, so that the refusals of other buyers make no fresh id too old.
pub const FRESH_ID_MS: u64 = 2_000;

/// A generation of all shards may grow to this number of refusals to keep those of fresh ids, or to
/// twice its normal size if that is more.
const GROWN_GENERATION_MIN: usize = 1 << 22;

/// A refusal that was handed over is kept for this many milliseconds longer than the age limit of
/// ids. This protects ids without a time, and ids from a clock that is ahead.
const KEEP_MARGIN_MS: u64 = 60_000;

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
    /// as many, and more while it would have to evict the refusal of a fresh id.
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
}

impl CopyKey {
    fn new(hash_key: HashKey, command: &ReserveCommand, ticket: Option<&Ticket>) -> Self {
        let id_hash = hash_key.hash_one(command.id);
        let request = (id_hash, command.product, command.user, ticket.map(|t| t.to_bytes()));
        Self { id_hash, request_hash: hash_key.hash_one(request), id: ReservationId(command.id) }
    }
}

/// Why a copy may not be refused without the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RefusalObstacle {
    /// Another copy is in flight, and may take units.
    CopyInFlight,
    /// The ledger may have an outcome for the id.
    MayHaveOutcome,
    /// The leader is handing its refusals over, and the next leader would not know this one.
    Sealed,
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
///
/// All times are ledger times. The time in an id is converted by adding `lead_ms`.
#[derive(Debug)]
pub(crate) struct RefusalMemory {
    shards: Box<[CachePadded<Mutex<RefusalShard>>]>,
    /// The number of refusals in a full generation of one shard.
    generation_len: usize,
    /// The same for a generation that has grown to keep the refusals of fresh ids.
    grown_len: usize,
    id_age_ms_max: u64,
    /// The ledger clock when the gate of this node last opened.
    leader_since_ms: AtomicU64,
    /// The highest horizon for which this leadership has rejected an id because of its age. Threads
    /// read the clock at different times, but none may admit an id that another has rejected.
    aged_until_ms: AtomicU64,
    /// How far the ledger clock is ahead of the clocks of the voters, and so of those of clients.
    lead_ms: AtomicU64,
    is_sealed: AtomicBool,
    inherited: RwLock<InheritedRefusals>,
    /// When the next inherited refusals can be dropped. `u64::MAX` if there are none.
    inherited_expiry_ms: AtomicU64,
    /// The secret of `hash_key`. A hand-over writes it to the log, so no other table uses it.
    secret: u128,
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
    /// When a request in `newer` was last refused.
    newer_refused_ms: u64,
    /// The same for `older`.
    older_refused_ms: u64,
}

impl RefusalMemory {
    /// Creates an empty memory. Its tables grow with the refusals.
    pub(crate) fn new(limits: RefusalLimits, hash_key: HashKey) -> Self {
        let shards = (limits.refusals / SHARD_REFUSALS_MIN).next_power_of_two().min(SHARDS_MAX);
        let [high, low] = [0, 1].map(|half: u8| u128::from(hash_key.hash_one(("refusals", half))));
        let secret = high << 64 | low;
        Self {
            shards: (0..shards).map(|_| CachePadded::default()).collect(),
            generation_len: limits.refusals.div_ceil(shards),
            grown_len: GROWN_GENERATION_MIN.max(2 * limits.refusals).div_ceil(shards),
            id_age_ms_max: limits.id_age_ms_max,
            leader_since_ms: AtomicU64::new(0),
            aged_until_ms: AtomicU64::new(0),
            lead_ms: AtomicU64::new(0),
            is_sealed: AtomicBool::new(false),
            inherited: RwLock::default(),
            inherited_expiry_ms: AtomicU64::new(u64::MAX),
            secret,
            hash_key: HashKey::new(secret),
        }
    }

    /// Records the start of a leadership. Call it before the gate is published.
    pub(crate) fn begin_leadership(&self, clock_ms: u64) {
        self.leader_since_ms.store(clock_ms, Ordering::Relaxed);
        self.aged_until_ms.store(0, Ordering::Relaxed);
        self.unseal();
    }

    pub(crate) fn leader_since_ms(&self) -> u64 {
        self.leader_since_ms.load(Ordering::Relaxed)
    }

    /// Records how far the ledger clock is ahead of the clocks of the voters.
    pub(crate) fn set_lead(&self, lead_ms: u64) {
        mutant!(IdsAgeByLedgerTime => return);
        self.lead_ms.store(lead_ms, Ordering::Relaxed);
    }

    pub(crate) fn key(&self, command: &ReserveCommand, ticket: Option<&Ticket>) -> CopyKey {
        CopyKey::new(self.hash_key, command, ticket)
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
        if self.is_sealed.load(Ordering::Relaxed) {
            return Err(RefusalObstacle::Sealed);
        }
        // A request with a forged ticket is no copy of the honest request with the same id. It must
        // not reach the log, where its refusal could become the outcome of the id.
        let is_by_request =
            matches!(status, Status::BadTicket | Status::Banned | Status::UnknownProduct);
        let hash = if is_by_request { key.request_hash } else { key.id_hash };
        if shard.flights(hash) > own_flights {
            return Err(RefusalObstacle::CopyInFlight);
        }
        if may_have_outcome() {
            return Err(RefusalObstacle::MayHaveOutcome);
        }
        let table = if is_by_request { &mut shard.by_request } else { &mut shard.by_id };
        if table.find(hash).is_some() {
            table.newer_refused_ms = clock_ms;
            table.older_refused_ms = clock_ms;
            return Ok(());
        }
        // A client whose clock is ahead must not make the ids of all other clients too old.
        let latest_ms = clock_ms.saturating_add(REFUSED_ID_LEAD_MS_MAX);
        let created_ms = key.id.plausible_created_ms(clock_ms).filter(|_| !is_by_request);
        let lead_ms = self.lead_ms.load(Ordering::Relaxed);
        let until_ms = created_ms.map_or(0, |created_ms| (created_ms + lead_ms).min(latest_ms) + 1);
        let has_fresh_ids = table.older_until_ms + FRESH_ID_MS > clock_ms;
        mutant!(FreshRefusalEvicted => let has_fresh_ids = false);
        let len_max = if has_fresh_ids { self.grown_len } else { self.generation_len };
        mutant!(UnmarkedRefusalForgotten => return Ok(()));
        table.insert(hash, status, until_ms, len_max);
        table.newer_refused_ms = clock_ms;
        Ok(())
    }

    /// Records that a request goes to the replica, unless a copy of it may have been refused.
    pub(crate) fn begin_flight(
        &self,
        key: CopyKey,
        (command, ticket): (&ReserveCommand, Option<&Ticket>),
        clock_ms: u64,
    ) -> Result<(), FlightObstacle> {
        let mut inherited_refusal = None;
        let mut evicted_until_ms = 0;
        if self.inherited_expiry_ms.load(Ordering::Acquire) != u64::MAX {
            let inherited = self.inherited.read().expect("a panic ends the process");
            inherited_refusal = inherited.find(command, ticket);
            evicted_until_ms = inherited.evicted_until_ms();
        }
        let mut shard = self.shard(key);
        if let Some(status) = shard.refusal(key).or(inherited_refusal) {
            return Err(FlightObstacle::EarlierRefusal(status));
        }
        let evicted_until_ms = evicted_until_ms.max(shard.by_id.evicted_until_ms);
        if let Some(horizon_ms) = self.missed_horizon_ms(key, evicted_until_ms, clock_ms) {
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

    /// Prevents further refusals, and returns those that the next leader needs at this ledger time.
    pub(crate) fn seal(&self, ledger_ms: u64) -> Vec<HandedRefusals> {
        // Each lock below makes the seal visible to all refusals that the copy does not contain.
        self.is_sealed.store(true, Ordering::Relaxed);
        let mut own = HandedRefusals { secret: self.secret, ..HandedRefusals::default() };
        for shard in &self.shards {
            let shard = shard.lock().expect("a panic ends the process");
            own.evicted_until_ms = own.evicted_until_ms.max(shard.by_id.evicted_until_ms);
            for (table, refused_ms) in [&shard.by_id, &shard.by_request]
                .into_iter()
                .flat_map(|it| [(&it.newer, it.newer_refused_ms), (&it.older, it.older_refused_ms)])
            {
                let keep_until_ms = refused_ms + self.id_age_ms_max + KEEP_MARGIN_MS;
                if keep_until_ms >= ledger_ms {
                    own.keep_until_ms = own.keep_until_ms.max(keep_until_ms);
                    own.entries.extend(table);
                }
            }
        }
        let inherited = self.inherited.read().expect("a panic ends the process");
        // The last set is proposed first.
        let mut sets: Vec<_> = inherited.export().chain([own]).collect();
        sets.retain(|set| !set.entries.is_empty());
        sets.reverse();
        sets
    }

    /// Allows refusals again.
    pub(crate) fn unseal(&self) {
        self.is_sealed.store(false, Ordering::Relaxed);
    }

    /// Adds refusals that a leader has handed over. Only the replica thread calls it.
    pub(crate) fn inherit(&self, handed: &ArchivedHandedRefusals) {
        mutant!(HandOverIgnored => return);
        if handed.secret.to_native() != self.secret {
            self.change_inherited(|inherited| inherited.add(handed));
        }
    }

    /// Drops the inherited refusals that are no longer needed at this ledger time.
    pub(crate) fn expire_inherited(&self, ledger_ms: u64) {
        if self.inherited_expiry_ms.load(Ordering::Relaxed) < ledger_ms {
            self.change_inherited(|inherited| inherited.expire(ledger_ms));
        }
    }

    fn change_inherited(&self, change: impl FnOnce(&mut InheritedRefusals)) {
        let mut inherited = self.inherited.write().expect("a panic ends the process");
        change(&mut inherited);
        self.inherited_expiry_ms
            .store(inherited.next_expiry_ms().unwrap_or(u64::MAX), Ordering::Release);
    }

    /// Returns the time before which ids may not take units, if this id was created before it. It
    /// is a time of the clocks of the voters, like that in the id.
    fn missed_horizon_ms(&self, key: CopyKey, evicted_until_ms: u64, clock_ms: u64) -> Option<u64> {
        let lead_ms = self.lead_ms.load(Ordering::Relaxed);
        let created_ms = key.id.plausible_created_ms(clock_ms)? + lead_ms;
        if created_ms < evicted_until_ms {
            return Some(evicted_until_ms - lead_ms);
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
        Some(horizon_ms - lead_ms)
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
        find_refusal(&self.newer, hash).or_else(|| find_refusal(&self.older, hash))
    }

    fn insert(&mut self, hash: u64, status: Status, until_ms: u64, generation_len: usize) {
        if self.newer.len() >= generation_len {
            std::mem::swap(&mut self.newer, &mut self.older);
            self.newer.clear();
            self.evicted_until_ms = self.evicted_until_ms.max(self.older_until_ms);
            self.older_until_ms = std::mem::take(&mut self.newer_until_ms);
            self.older_refused_ms = self.newer_refused_ms;
        }
        self.newer_until_ms = self.newer_until_ms.max(until_ms);
        let entry = hash & !STATUS_MASK | u64::from(status as u8);
        self.newer.insert_unique(position(hash), entry, |entry| position(*entry));
    }
}

/// The status of the refusal with this hash.
fn find_refusal(table: &HashTable<u64>, hash: u64) -> Option<Status> {
    let entry = table.find(position(hash), |entry| (entry ^ hash) & !STATUS_MASK == 0)?;
    Status::from_byte(*entry as u8)
}

/// The hash for a table. It does not depend on the lowest byte, which selects the shard and is not
/// stored in a refusal.
fn position(hash: u64) -> u64 {
    (hash >> 8).wrapping_mul(0x9E37_79B9_7F4A_7C15)
}
