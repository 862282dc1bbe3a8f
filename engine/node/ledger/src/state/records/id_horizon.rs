//! How far back the ledger remembers ids. A forgotten id must never look unused.
//!
//! An id may contain its creation time (a UUID of version 7). After the ledger has forgotten such
//! an id, it sees from this time that the id is old, and answers `TooOld`. A forgotten id without a
//! time cannot be recognised. So an answer which says that such an id took no units also contains
//! the time since which the ledger remembers all outcomes. An id whose time is not plausible
//! consists of random bits, and counts as an id without a time.

use rkyv::{Archive, Deserialize, Serialize};

use super::row::OutcomeRecord;
use crate::vocabulary::outcome::{IdDoubt, Refusal, ensure};
use crate::vocabulary::settings::REFUSED_ID_LEAD_MS_MAX;

/// The ledger remembers all ids that are newer than these times, in milliseconds since 1970. Each
/// time is 0 until the first id of its kind is forgotten, and never decreases.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct IdHorizon {
    /// For ids with a time: the ledger may have forgotten an id that was created before this time.
    pub(crate) timed_ms: u64,
    /// For ids without a time: the ledger may have forgotten an outcome that it stored before this
    /// ledger time.
    pub(crate) untimed_ms: u64,
    /// For ids with a time whose refusal was evicted: the ledger forgot it before the end of the
    /// retention time, because there were too many refusals. These ids never had units, so the
    /// ledger only has to prevent them from taking units later.
    refused_ms: u64,
}

impl IdHorizon {
    /// Moves the horizon beyond a record whose retention time has passed. `created_ms` is the time
    /// in its id.
    #[inline]
    pub(crate) fn record_forgotten(&mut self, record: &OutcomeRecord, created_ms: Option<u64>) {
        match created_ms {
            Some(created_ms) => self.timed_ms = self.timed_ms.max(created_ms + 1),
            None => self.untimed_ms = self.untimed_ms.max(record.time_ms.saturating_add(1)),
        }
    }

    /// The ledger remembers all reservations that have taken units and began at this time or later.
    /// An id can be much older than its reservation, so this is not before `retained_ms`, from
    /// which on the retention time covers them.
    pub(crate) fn all_ms(&self, retained_ms: u64) -> u64 {
        match self.timed_ms.max(self.untimed_ms) {
            0 => 0,
            forgotten_ms => forgotten_ms.max(retained_ms),
        }
    }

    /// Moves the horizon beyond an evicted refusal. `created_ms` is the time in its id.
    pub(crate) fn record_evicted(&mut self, record: &OutcomeRecord, created_ms: Option<u64>) {
        if let Some(created_ms) = created_ms {
            let latest_ms = record.time_ms.saturating_add(REFUSED_ID_LEAD_MS_MAX);
            self.refused_ms = self.refused_ms.max(created_ms.min(latest_ms) + 1);
        }
    }

    /// Refuses an id with this time and without a record, if the ledger may have forgotten it.
    #[inline]
    pub(crate) fn check_age(&self, created_ms: u64) -> Result<(), Refusal> {
        check_horizon(created_ms, self.timed_ms)
    }

    /// Refuses an id with this time and without a record, if its refusal may have been evicted.
    #[inline]
    pub(crate) fn check_evicted(&self, created_ms: u64) -> Result<(), Refusal> {
        check_horizon(created_ms, self.refused_ms)
    }
}

#[inline]
fn check_horizon(created_ms: u64, horizon_ms: u64) -> Result<(), Refusal> {
    let doubt = IdDoubt { horizon_ms, is_forgotten_early: false };
    ensure(created_ms >= horizon_ms, Refusal::TooOld { doubt })
}
