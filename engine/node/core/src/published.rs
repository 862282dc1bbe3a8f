//! State that the replica publishes for the net threads: the gate of the current term, the applied
//! index with its ledger time, the ReadIndex numbers, the bans, and the ledger's tables of keys.
//!
//! Only the replica thread writes this state, except for the requests for a ReadIndex, the
//! buckets of rate limits, the recent refusals and the bulletins of doors, which net threads write.
//!
//! After each apply, the replica writes in this order:
//! the returned tokens of the gate, the changed bans and product states, then
//! [`PublishedState::applied`]. So a reader that has loaded `applied` = i sees the state of each
//! product at index i or later. A product state contains the index j of its last change. If j < i,
//! the product has not changed from j to i. So the state is valid at index max(i, j). The same is
//! true for a ban. An outdated product is the exception: see `replica::product_cells`.
//!
//! Deliberately not here: the decisions that net threads make from this state.

mod availability;
mod bulletin_board;
mod memory;
mod read_indexes;
mod recent_entries;
mod recent_refusals;
mod recent_visits;
mod refused_buyers;
mod unknown_rooms;
mod user_slots;

use std::hash::BuildHasher;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU8, AtomicU64, Ordering};

use arc_swap::{ArcSwap, ArcSwapOption};
use sluice_protocol::line::LineView;
pub use sluice_protocol::operation::WriteLevel;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::sale::{RateLimit, RateScope, SaleName};
use sluice_protocol::ticket::TicketKey;
use sluice_protocol::{Answer, NodeId, ProductId, ReservationId};

use crate::fault::mutant;
use crate::gate::{
    AppliedCell, AppliedPosition, BannedUsers, Gate, ProductStateCell, PublishedLine,
    PublishedLines, PublishedSale, UserBucket, UserBuckets,
};
use crate::hash_key::HashKey;
use crate::ledger::key_reader::{KeyReader, LedgerKeys};
use crate::ledger::{Ledger, LedgerSale, PaddedUsers, UnknownPayments};
use crate::stream::{EventStream, RecentEvents};
use crate::time::Moment;
use bulletin_board::BulletinBoard;
pub use memory::MemoryLevel;
pub use read_indexes::ReadIndexes;
pub use recent_entries::{AppliedEntry, EntriesGone, RECENT_ENTRY_BYTES_MAX, RecentEntries};
pub(crate) use recent_refusals::ItemBuyer;
pub use recent_refusals::REFUSAL_BYTES;
use recent_refusals::RecentRefusals;
use recent_visits::RecentVisits;
use refused_buyers::BuyerSketches;
pub(crate) use refused_buyers::RefusalCounter;
use unknown_rooms::UnknownRooms;

/// How long clients wait before they try again while the leader's gate is shut, in milliseconds.
const GATE_SHUT_RETRY_MS: u32 = 50;

/// The state that the replica thread publishes for the net threads of this node. Each node has one,
/// and all its threads share it. Net threads load [`PublishedState::applied`] before they read
/// product states.
#[derive(Debug)]
pub struct PublishedState {
    node: NodeId,
    gate: ArcSwapOption<Gate>,
    leader: AtomicU64,
    /// The ledger clock when the gate was last opened.
    leader_since_ms: AtomicU64,
    write_level: AtomicU8,
    is_paused: AtomicBool,
    is_fenced: AtomicBool,
    memory_level: AtomicU8,
    lacks_list_memory: AtomicBool,
    /// The bytes by which the ledger may still grow. `u64::MAX` without a memory limit.
    ledger_room_bytes: AtomicU64,
    applied: AppliedCell,
    complete: AppliedCell,
    /// The ledger clock minus the monotonic clock, in milliseconds. The subtraction wraps.
    clock_offset_ms: AtomicU64,
    voters_offset_ms: AtomicI64,
    /// The time at which the ledger clock has stopped, or `u64::MAX`.
    clock_stop_ms: AtomicU64,
    /// The number of frontends in which a request has waited long for its decision.
    long_waits: AtomicU64,
    /// The ReadIndex requests of the net threads, and which of them are confirmed.
    pub read_indexes: ReadIndexes,
    /// Committed events, and the consumer groups that read them.
    pub stream: EventStream,
    /// The last committed entries, if a backup can ask for them.
    pub recent_entries: RecentEntries,
    /// The payments that staff must decide.
    pub unknown_payments: ArcSwap<UnknownPayments>,
    /// The newest product with each name.
    pub(crate) product_names: papaya::HashMap<Box<[u8]>, ProductId, HashKey>,
    /// The states of all products. Unlike the gate, a follower has them too.
    pub(crate) products: papaya::HashMap<ProductId, Arc<ProductStateCell>, HashKey>,
    /// `None` unless the ledger is older than names. It is current while the gate is open.
    pub(crate) padded_users: ArcSwapOption<PaddedUsers>,
    pub(crate) bans: BannedUsers,
    /// All sales. The HTTP port signs tickets with their keys.
    pub(crate) sales: papaya::HashMap<SaleName, Arc<LedgerSale>, HashKey>,
    /// The lines of these sales.
    pub(crate) lines: PublishedLines,
    pub(crate) bulletins: BulletinBoard,
    pub(crate) unknown_rooms: UnknownRooms,
    pub(crate) recent_refusals: RecentRefusals,
    pub(crate) recent_visits: RecentVisits,
    pub(crate) refused_buyers: BuyerSketches,
    user_buckets: UserBuckets,
    keys: ArcSwapOption<LedgerKeys>,
    /// The ledger may have forgotten ids that were created before this time.
    id_horizon_ms: AtomicU64,
    /// Whether the ledger of this node keeps the index for lookups.
    pub(crate) has_lookup_index: bool,
    hash_key: HashKey,
}

impl PublishedState {
    /// Creates the published state of `node`. The rate limits have space for `capacity` users.
    pub fn new(node: NodeId, capacity: usize, hash_key: HashKey) -> Self {
        Self::with_recent_events(node, capacity, hash_key, RecentEvents::default())
    }

    /// Like [`PublishedState::new`], with another buffer for recent events.
    pub fn with_recent_events(
        node: NodeId,
        capacity: usize,
        hash_key: HashKey,
        recent_events: RecentEvents,
    ) -> Self {
        Self {
            node,
            gate: ArcSwapOption::empty(),
            leader: AtomicU64::new(0),
            leader_since_ms: AtomicU64::new(0),
            id_horizon_ms: AtomicU64::new(0),
            has_lookup_index: true,
            clock_offset_ms: AtomicU64::new(0),
            voters_offset_ms: AtomicI64::new(0),
            write_level: AtomicU8::new(WriteLevel::AllRequests as u8),
            is_paused: AtomicBool::new(false),
            is_fenced: AtomicBool::new(false),
            ledger_room_bytes: AtomicU64::new(u64::MAX),
            memory_level: AtomicU8::new(MemoryLevel::Enough as u8),
            lacks_list_memory: AtomicBool::new(false),
            clock_stop_ms: AtomicU64::new(u64::MAX),
            long_waits: AtomicU64::new(0),
            applied: AppliedCell::new(AppliedPosition::default()),
            complete: AppliedCell::new(AppliedPosition::default()),
            read_indexes: ReadIndexes::default(),
            stream: EventStream::new(recent_events, hash_key),
            recent_entries: RecentEntries::default(),
            unknown_payments: ArcSwap::default(),
            product_names: papaya::HashMap::with_hasher(hash_key),
            products: papaya::HashMap::with_hasher(hash_key),
            padded_users: ArcSwapOption::empty(),
            bans: BannedUsers::new(hash_key),
            sales: papaya::HashMap::with_hasher(hash_key),
            lines: papaya::HashMap::with_hasher(hash_key),
            bulletins: BulletinBoard::default(),
            unknown_rooms: UnknownRooms::default(),
            recent_refusals: RecentRefusals::default(),
            recent_visits: RecentVisits::default(),
            refused_buyers: BuyerSketches::default(),
            user_buckets: UserBuckets::with_capacity(capacity),
            keys: ArcSwapOption::empty(),
            hash_key,
        }
    }

    /// Keeps the last entries in this much memory. By default, it keeps none.
    pub fn with_recent_entries(self, bytes_max: usize) -> Self {
        Self { recent_entries: RecentEntries::within(bytes_max), ..self }
    }

    /// Switches the index for lookups on, as it is by default, or off.
    pub fn with_lookup_index(self, has_lookup_index: bool) -> Self {
        Self { has_lookup_index, ..self }
    }

    /// Lets the leader keep about this many refusals for support. By default it keeps none.
    pub fn with_recent_refusals(self, refusals: usize) -> Self {
        let recent_visits = RecentVisits::new(refusals);
        Self { recent_refusals: RecentRefusals::new(refusals), recent_visits, ..self }
    }

    /// The id of this node.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// The key for hashes of values that clients choose. Other tables of this node use it too.
    pub(crate) fn hash_key(&self) -> HashKey {
        self.hash_key
    }

    /// The gate, or `None` while it is shut. It is shut on a node that does not lead, on a new
    /// leader that is not ready yet, and on a node that is stopping.
    pub fn gate(&self) -> Option<Arc<Gate>> {
        self.gate.load_full()
    }

    /// Opens the gate of a new term, or shuts the gate with `None`.
    pub fn set_gate(&self, gate: Option<Arc<Gate>>) {
        self.gate.store(gate);
    }

    /// The node id of the leader that this node knows. 0 = unknown.
    pub fn leader(&self) -> u64 {
        self.leader.load(Ordering::Relaxed)
    }

    /// Publishes the node id of the leader. 0 = unknown.
    pub fn set_leader(&self, leader: u64) {
        self.leader.store(leader, Ordering::Relaxed);
    }

    pub(crate) fn leader_since_ms(&self) -> u64 {
        self.leader_since_ms.load(Ordering::Relaxed)
    }

    pub(crate) fn set_leader_since(&self, clock_ms: u64) {
        self.leader_since_ms.store(clock_ms, Ordering::Relaxed);
    }

    /// The answer to requests while the gate is shut. It says that nothing was done. If another
    /// node leads, the answer contains its id. If this node leads, the answer is `Busy`, because
    /// the gate will open soon or the node is stopping.
    pub fn gate_shut_answer(&self) -> Answer {
        match self.leader() {
            leader if leader == self.node.0 => Answer::busy(GATE_SHUT_RETRY_MS),
            leader => Answer::not_leader(leader),
        }
    }

    /// Whether the cluster was restored, and sells nothing yet.
    #[inline]
    pub fn is_paused(&self) -> bool {
        self.is_paused.load(Ordering::Acquire)
    }

    /// Call it after the product states are published.
    pub(crate) fn set_paused(&self, is_paused: bool) {
        if self.is_paused() != is_paused {
            self.is_paused.store(is_paused, Ordering::Release);
        }
    }

    /// Whether this cluster must not sell, because another one has the same stock.
    #[inline]
    pub fn is_fenced(&self) -> bool {
        self.is_fenced.load(Ordering::Relaxed)
    }

    /// Publishes whether any member is fenced.
    pub fn set_fenced(&self, is_fenced: bool) {
        if self.is_fenced() != is_fenced {
            self.is_fenced.store(is_fenced, Ordering::Relaxed);
        }
    }

    /// Which requests the free disk space allows.
    pub fn write_level(&self) -> WriteLevel {
        WriteLevel::ALL[usize::from(self.write_level.load(Ordering::Relaxed))]
    }

    /// Publishes which requests the free disk space allows. Returns whether the level has changed.
    pub fn set_write_level(&self, level: WriteLevel) -> bool {
        self.write_level.swap(level as u8, Ordering::Relaxed) != level as u8
    }

    /// Whether the disk and the memory allow reservations.
    pub(crate) fn can_sell(&self) -> bool {
        self.write_level() == WriteLevel::AllRequests && self.memory_level() == MemoryLevel::Enough
    }

    /// The last applied index and its ledger time. Load it BEFORE the product states that are read
    /// with it.
    pub fn applied(&self) -> LedgerPosition {
        let AppliedPosition { index, time_ms } = self.applied.read();
        LedgerPosition { index, time_ms }
    }

    /// Publishes the applied index. Call it AFTER the product states are published.
    pub fn set_applied(&self, at: LedgerPosition) {
        self.applied.publish(AppliedPosition { index: at.index, time_ms: at.time_ms });
    }

    /// The last applied position at which no product was outdated.
    pub fn complete(&self) -> LedgerPosition {
        let AppliedPosition { index, time_ms } = self.complete.read();
        LedgerPosition { index, time_ms }
    }

    pub(crate) fn set_complete(&self, at: LedgerPosition) {
        self.complete.publish(AppliedPosition { index: at.index, time_ms: at.time_ms });
    }

    /// The time that a log entry would get now. It is valid only while the gate is open.
    pub fn ledger_clock_ms(&self, now: Moment) -> u64 {
        let running_ms = now.mono_ms.wrapping_add(self.clock_offset_ms.load(Ordering::Relaxed));
        running_ms.min(self.clock_stop_ms.load(Ordering::Relaxed))
    }

    /// Stops the ledger clock at this time, or lets it run again.
    pub(crate) fn stop_ledger_clock(&self, at_ms: Option<u64>) {
        self.clock_stop_ms.store(at_ms.unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// Whether a request has waited long for its decision in any frontend.
    pub(crate) fn has_long_waits(&self) -> bool {
        self.long_waits.load(Ordering::Relaxed) > 0
    }

    /// Records that a frontend now has such a request, or no longer has one.
    pub(crate) fn count_long_wait(&self, has_begun: bool) {
        if has_begun {
            self.long_waits.fetch_add(1, Ordering::Relaxed);
        } else {
            self.long_waits.fetch_sub(1, Ordering::Relaxed);
        };
    }

    /// Publishes the current value of the ledger clock.
    pub(crate) fn set_ledger_clock(&self, now: Moment, clock_ms: u64) {
        // The offset rarely changes. Store it only if it has changed, because each write removes it
        // from the processor caches of the net threads.
        if self.ledger_clock_ms(now) != clock_ms {
            self.clock_offset_ms.store(clock_ms.wrapping_sub(now.mono_ms), Ordering::Relaxed);
        }
    }

    /// The median clock of the voters minus the ledger clock, in milliseconds, or 0 if they agree.
    /// Clients date their ids and tickets by clocks like those of the voters.
    pub fn voters_offset_ms(&self) -> i64 {
        self.voters_offset_ms.load(Ordering::Relaxed)
    }

    pub(crate) fn set_voters_offset(&self, offset_ms: i64) {
        if self.voters_offset_ms() != offset_ms {
            self.voters_offset_ms.store(offset_ms, Ordering::Relaxed);
        }
    }

    /// Each sale and drop that has not closed as of the applied index, and whether it is paused.
    pub fn pauses(&self) -> Vec<(SaleName, bool)> {
        let now_ms = self.applied().time_ms;
        let sales = self.sales.pin();
        let unclosed = sales.values().filter(|sale| !sale.settings().schedule().has_closed(now_ms));
        unclosed.map(|sale| (sale.name, sale.pause.is_some())).collect()
    }

    /// A key of a sale, as of the applied index of this node.
    pub fn ticket_key(&self, sale: SaleName, key_id: u32) -> Option<TicketKey> {
        self.sales.pin().get(&sale)?.issuing_key(sale, key_id)
    }

    /// All sales in any order, as of the applied index of this node.
    pub fn all_sales(&self) -> Vec<Arc<LedgerSale>> {
        self.sales.pin().values().cloned().collect()
    }

    /// The public state of all lines, as of the applied index of this node.
    pub fn line_views(&self) -> Vec<LineView> {
        let mut views: Vec<_> = self.lines.pin().values().map(|line| line.view.clone()).collect();
        views.sort_unstable_by_key(|view| view.name);
        views
    }

    /// The line of a sale, as of the applied index of this node.
    pub(crate) fn line(&self, name: SaleName) -> Option<Arc<PublishedLine>> {
        self.lines.pin().get(&name).cloned()
    }

    /// The bucket of a user, if the sale has a limit for users.
    #[inline]
    pub(crate) fn user_bucket(
        &self,
        sale: &PublishedSale,
        user: u64,
        mono_ms: u64,
    ) -> Option<UserBucket<'_>> {
        let limit = sale.settings.user_rate;
        if limit == RateLimit::NONE {
            return None;
        }
        let hash = self.hash_key.hash_one((sale.user_limit_id, user));
        Some(self.user_buckets.bucket(hash, limit, mono_ms))
    }

    /// The bucket of a user for one of the limits of a line.
    pub(crate) fn line_bucket(
        &self,
        line_id: u64,
        limit: RateLimit,
        user: u64,
        mono_ms: u64,
    ) -> UserBucket<'_> {
        self.user_buckets.bucket(self.hash_key.hash_one((line_id, limit, user)), limit, mono_ms)
    }

    /// Takes a token of the whole sale for a request of this user, if the sale has such a limit.
    /// Returns an error with the answer `Limited` if its bucket is empty.
    #[inline]
    pub(crate) fn take_sale_token(
        &self,
        sale: &PublishedSale,
        user: u64,
        mono_ms: u64,
    ) -> Result<(), Answer> {
        mutant!(SaleRateIgnored => return Ok(()));
        let bucket = sale.bucket.as_ref();
        bucket.map_or(Ok(()), |bucket| bucket.take(mono_ms)).map_err(|empty| {
            // The retry also needs a token of its user, and this request may have taken the last
            // one. So the client must wait for both buckets.
            let user =
                self.user_bucket(sale, user, mono_ms).and_then(|bucket| bucket.check().err());
            let wait_ms = user.map_or(0, |empty| empty.wait_ms).max(empty.wait_ms);
            Answer::limited(RateScope::Sale, wait_ms)
        })
    }

    /// Publishes that ids with an earlier time may be forgotten. Only the replica thread calls it.
    pub(crate) fn set_id_horizon(&self, time_ms: u64) {
        if self.id_horizon_ms.load(Ordering::Relaxed) != time_ms {
            self.id_horizon_ms.store(time_ms, Ordering::Release);
        }
    }

    /// Publishes the tables of a loaded ledger. The gate must be shut.
    pub(crate) fn set_keys(&self, ledger: &Ledger) {
        self.set_id_horizon(ledger.id_horizon_ms());
        self.keys.store(Some(Arc::new(ledger.keys())));
    }

    /// A reader of the ledger's tables. Create it after the gate is loaded.
    pub(crate) fn key_reader(&self) -> Option<KeyReader> {
        self.keys.load().as_deref().map(LedgerKeys::reader)
    }

    /// Whether the id may have an outcome. `false` means that the id has none, as of the last
    /// published index or a later one.
    #[inline]
    pub(crate) fn may_know_id(&self, keys: &KeyReader, id: ReservationId) -> bool {
        // The replica moves the id horizon first, and then removes a forgotten id from its table.
        // This method reads in the opposite order, so at least one of the two checks finds the id.
        keys.may_contain_id(id.0)
            || id.created_ms().is_some_and(|ms| ms < self.id_horizon_ms.load(Ordering::Acquire))
    }
}
