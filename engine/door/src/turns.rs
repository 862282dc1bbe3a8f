//! What the cluster has lately said about the badges whose tickets have run out.
//!
//! A gateway passes no cookie of the door on. So a renewed ticket stays here, and each door gets
//! its copy by presenting the same place.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use sluice_client::{ReservationId, Ticket};

/// How often the door forgets all findings, in milliseconds.
const MEMORY_MS: u64 = 60_000;

/// Whether the owner of a badge can still buy.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) enum TurnFinding {
    /// The cluster has not said. The request passes, and the ledger judges its ticket.
    #[default]
    Unknown,
    /// The old ticket is still valid, or a cart has a turn or a hold.
    Running,
    Renewed(Ticket),
    /// Only the waiting page can help.
    Lacking,
}

#[derive(Default)]
pub(crate) struct RecentFinding {
    pub(crate) finding: TurnFinding,
    pub(crate) until_ms: u64,
}

/// Whoever asks the cluster holds the lock, so the requests of one page share one question.
type SharedFinding = Arc<tokio::sync::Mutex<RecentFinding>>;

#[derive(Default)]
pub(crate) struct TurnFindings(Mutex<FindingTable>);

#[derive(Default)]
struct FindingTable {
    /// By the admission and the end of its ticket, so a newer badge meets no older finding.
    by_badge: HashMap<(ReservationId, u64), SharedFinding>,
    cleared_ms: u64,
}

impl TurnFindings {
    pub(crate) fn of(&self, turn: ReservationId, ticket: &Ticket, now_ms: u64) -> SharedFinding {
        let mut table = self.0.lock();
        if now_ms.abs_diff(table.cleared_ms) > MEMORY_MS {
            *table = FindingTable { cleared_ms: now_ms, ..FindingTable::default() };
        }
        Arc::clone(table.by_badge.entry((turn, ticket.claims().latest_ms)).or_default())
    }
}
