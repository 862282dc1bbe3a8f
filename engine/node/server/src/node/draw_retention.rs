//! Keeps the events that the proof of a draw needs beyond `stream.retention`. Event files are
//! deleted from the oldest on, so all later events stay too.

use sluice_core::ledger::Ledger;

use crate::config::Config;

/// The time between two searches, each of which reads all rounds.
const SEARCH_INTERVAL_MS: u64 = 10_000;

/// A proof must never stop a sale. It gives way below this multiple of `log.disk_free_min`.
const DISK_MARGIN: u64 = 8;

/// Belongs to the replica thread.
pub(super) struct DrawRetention {
    period_ms: u64,
    free_bytes_min: u64,
    next_search_ms: u64,
    first_needed: u64,
}

impl DrawRetention {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            period_ms: config.stream.draw_retention.as_millis() as u64,
            free_bytes_min: config.log.disk_free_min.saturating_mul(DISK_MARGIN),
            next_search_ms: 0,
            first_needed: 0,
        }
    }

    /// The first event that must not be deleted for its age.
    pub(super) fn first_needed(&mut self, ledger: &Ledger, free_bytes: u64, mono_ms: u64) -> u64 {
        if self.period_ms == 0 || free_bytes < self.free_bytes_min {
            return u64::MAX;
        }
        if mono_ms >= self.next_search_ms {
            self.next_search_ms = mono_ms + SEARCH_INTERVAL_MS;
            let first = ledger.first_early_join(ledger.now_ms().saturating_sub(self.period_ms));
            // Any event after this search may begin a list.
            self.first_needed = first.unwrap_or(ledger.sequence() + 1);
        }
        self.first_needed
    }
}
