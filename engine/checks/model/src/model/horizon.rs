//! How far back the model remembers ids.

use sluice_protocol::response::LedgerPosition;
use sluice_protocol::{Answer, ReservationId, Status};

/// The id horizon. An id may contain its creation time (a UUID of version 7), so there are separate
/// times for ids with and without one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct ModelHorizon {
    /// For ids that contain a time: the ledger remembers all ids that were created from then on.
    pub(super) timed_ms: u64,
    /// For ids without a time: the ledger remembers all outcomes that ended from then on.
    pub(super) untimed_ms: u64,
    /// If an id contains an earlier time than this, the ledger may have refused the id and then
    /// evicted the refusal to make space.
    pub(super) refused_ms: u64,
    /// All forgotten reservations that had taken units have begun before this time.
    pub(super) began_ms: u64,
    /// The shortest retention time with which a record was forgotten.
    pub(super) retention_ms: u64,
    pub(super) sales: SalesHorizon,
}

/// How far back the model remembers what has sold or changed stock. 0 = it has forgotten nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct SalesHorizon {
    /// All doubted ids have had their effects before this time.
    pub(super) doubted_ms: u64,
    /// Lists lack no order that was sold from then on.
    pub(super) orders_ms: u64,
    /// An order that has given way early could come back until then.
    pub(super) early_until_ms: u64,
}

impl ModelHorizon {
    /// Whether an order is forgotten whose return period lasts at this time.
    pub(super) fn lacks_recent_sales(self, time_ms: u64) -> bool {
        time_ms < self.sales.early_until_ms
    }

    /// The answer about an id without a record, by its age alone: `TooOld` or `UnknownReservation`.
    pub(super) fn unknown_answer(self, at: LedgerPosition, id: u128) -> Answer {
        match id_time_ms(id, at.time_ms) {
            Some(ms) if ms < self.timed_ms => {
                Answer::status_only(at, Status::TooOld).with_id_horizon(self.timed_ms)
            }
            _ => Answer::status_only(at, Status::UnknownReservation)
                .with_id_horizon(self.remembered_from_ms(at, id)),
        }
    }

    /// The time before which the ledger may have forgotten an outcome of this id. 0 for an id that
    /// contains a time, because the ledger recognises a forgotten one as `TooOld`.
    pub(super) fn remembered_from_ms(self, at: LedgerPosition, id: u128) -> u64 {
        id_time_ms(id, at.time_ms).map_or(self.untimed_ms, |_| 0)
    }
}

/// The time in an id at this ledger time. It counts if it is in the year 1970, or from the year
/// 2022 until 30 days from now.
pub fn id_time_ms(id: u128, now_ms: u64) -> Option<u64> {
    const DAY_MS: u64 = 86_400_000;
    const DAYS_FROM_1970_TO_2022: u64 = 52 * 365 + 13;
    let created_ms = ReservationId(id).created_ms()?;
    let day = created_ms / DAY_MS;
    let is_far_ahead = created_ms.saturating_sub(now_ms) > 30 * DAY_MS;
    (!is_far_ahead && !(365..DAYS_FROM_1970_TO_2022).contains(&day)).then_some(created_ms)
}
