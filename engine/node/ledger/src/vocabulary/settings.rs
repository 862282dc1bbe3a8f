//! Settings and limits that must be the same on all replicas. The settings are part of the ledger's
//! first image, which is created once per cluster, and only log entries change them.

use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::line::LineSettings;

/// The largest number of due holds that the sweep at the end of an entry expires. A hold is *due*
/// if its deadline has passed and no sweep has ended it yet. Holds that the commands expire do not
/// count. An entry creates fewer holds than this, so the sweeps keep up.
pub const TIME_SWEEPS_PER_ENTRY_MAX: usize = 2048;

/// The largest number of due holds that one entry expires for its commands, in addition to
/// [`SWEEPS_PER_COMMAND_MIN`] for each. All due holds of a product must be swept before a command
/// is refused, and after a large sale there can be millions of them. If this limit is not
/// sufficient, the command is answered with `Busy`. This answer says nothing about the stock.
pub const COMMAND_SWEEPS_PER_ENTRY_MAX: usize = 4096;

/// The number of due holds that each command may always expire. Each hold has at least one unit. So
/// a request for at most this many units always gets the units of due holds, independent of the
/// other commands in the entry.
pub const SWEEPS_PER_COMMAND_MIN: usize = 4;

/// The retry delay in a `Busy` answer that was caused by [`COMMAND_SWEEPS_PER_ENTRY_MAX`], in
/// milliseconds. Sweeping 100,000 holds takes tens of entries.
pub const SWEEP_RETRY_MS: u32 = 20;

/// After this many events, an entry answers `Busy` to commands about orders of several portions.
/// Each of them has a few bytes, and can create 1,800 events.
pub const ORDER_EVENTS_PER_ENTRY_MAX: u64 = 16_384;

/// What a search of records or calendars takes from [`COMMAND_SWEEPS_PER_ENTRY_MAX`]. It is more
/// than half, so an entry forgets one user or changes one drop.
pub const SEARCH_STEPS: usize = 3072;

/// The rows that one entry reads to count buyers for a new limit. A ledger with no more rows counts
/// them within the command.
pub const RECALLED_ROWS_PER_ENTRY: u32 = 8192;

/// The carts that get their positions in one entry after the draw of a raffle. Each costs an HMAC.
pub const RANKED_CARTS_PER_ENTRY: usize = 4096;

/// The waiting carts that have their turns in one entry. Each costs about as much as two holds.
pub const LIST_TURNS_PER_ENTRY: usize = 512;

/// The waiting carts to which one wave of a room leaves units.
pub const CARTS_PER_WAVE_MAX: usize = 4096;

/// How often the ledger looks for offers that nobody can answer, in milliseconds.
pub const OFFER_CHECK_MS: u64 = 250;

/// The portions of such offers that get more time in one entry.
pub const PROLONGED_PORTIONS_PER_ENTRY: usize = 512;

/// The longest time for which an offer waits until its event is read, in milliseconds.
pub const UNREAD_OFFER_MS_MAX: u64 = 24 * 3_600_000;

/// The carts of ended lists that get their events in one entry.
pub const ENDED_CARTS_PER_ENTRY: usize = 1024;

/// The ledger notes this many forgettings. The customers of earlier ones are no longer hidden in
/// the events that a node still stores.
pub const NOTED_FORGETTINGS_MAX: usize = 1 << 20;

/// The most offers without orders that large drops keep after their ends, all together.
pub const UNSOLD_OFFERS_MAX: usize = 2 * sluice_protocol::limits::SALE_PRODUCTS_MAX;

/// How long a user who waits in a line should wait before the next claim, in milliseconds.
pub fn line_poll_ms(settings: &LineSettings) -> u32 {
    (settings.wave_ms / 4).min(1000)
}

/// The same for a user whose products the line cannot promise. These claims can reach the log.
pub fn blocked_poll_ms(settings: &LineSettings) -> u32 {
    (settings.wave_ms / 4).min(LINE_REACTION_MS / 2)
}

/// The longest time for which a line lets an applicant wait before the next claim, in milliseconds.
/// So each user who is still there claims within this time.
pub(crate) const LINE_REACTION_MS: u32 = 10_000;

/// The largest number of outcomes that one entry forgets. An entry creates fewer records than this,
/// so forgetting keeps up.
pub const FORGOTTEN_PER_ENTRY_MAX: usize = 4096;

/// The number of record rows that the ban sweep reads in one entry, to find the holds of banned
/// users. An entry adds fewer rows than this, so the sweep reaches the last row.
pub const BAN_SWEEP_ROWS_PER_ENTRY: u32 = 4096;

/// The retry delay in a `Full` answer, in milliseconds. Records are forgotten as ledger time
/// advances.
pub const FULL_RETRY_MS: u32 = 1000;

/// When the ledger evicts a refusal, the refused id must still never take units. So from then on,
/// no new id with the same or an earlier creation time can take units. If a client's clock is
/// ahead, its evicted id would block the new ids of all other clients. To prevent this, the
/// creation time counts as at most this many milliseconds after the refusal.
pub const REFUSED_ID_LEAD_MS_MAX: u64 = 2_000;

/// A count may name a moment that is this far ahead of ledger time, in milliseconds. It then counts
/// as taken now, so that a warehouse with a slightly wrong clock is not refused.
pub const COUNT_LEAD_MS_MAX: u64 = 2_000;

/// The largest number of products, including retired ones.
pub const PRODUCTS_MAX: usize = 1 << 20;

/// The settings of a ledger, which all replicas share.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct LedgerSettings {
    /// The largest number of records: reservations, restocks, write-offs, tombstones and buyer
    /// totals. If there are this many, a request that needs a new one is answered with `Full`.
    /// Refusals count only if a cancel or a resolve has pinned them. The ledger also stores at
    /// most this many bans. Folded records use the space that remains.
    pub records_max: u32,
    /// How long the outcome of an id is remembered, in ledger milliseconds. The time starts when a
    /// reservation is confirmed, cancelled, expired or refused, or when the id becomes a tombstone.
    pub retention_ms: u64,
}

impl LedgerSettings {
    /// The largest number of tombstones and pinned refusals. It is half of `records_max`. Clients
    /// can create any number of them without buying anything, so the other half is kept for
    /// requests that take units.
    pub fn tombstones_max(&self) -> u32 {
        self.records_max.div_ceil(2)
    }

    /// The largest number of refusals that are not pinned. A further one evicts the oldest.
    pub fn refusals_max(&self) -> u32 {
        self.records_max.div_ceil(2).max(1)
    }

    /// The largest number of rows. Folded records give way to other records only at the end of
    /// an entry, so for a moment both can have `records_max`.
    pub fn rows_max(&self) -> u32 {
        self.records_max.saturating_mul(2).saturating_add(self.refusals_max())
    }

    /// How far the time in a new id may be ahead of ledger time, in milliseconds. When the ledger
    /// forgets an id, it answers `TooOld` to all unknown ids with the same or an earlier time. So
    /// an id from the far future would later block the ids of all other clients.
    pub fn id_lead_ms_max(&self) -> u64 {
        self.retention_ms / 2
    }
}

impl Default for LedgerSettings {
    fn default() -> Self {
        Self { records_max: 16_000_000, retention_ms: 24 * 3600 * 1000 }
    }
}
