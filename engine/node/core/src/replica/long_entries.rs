//! Keeps an entry that takes long from causing an election.
//!
//! When many large drops begin a round, each replica changes all their products, and is silent
//! meanwhile. The leader announces such a commit before it applies it, so all are silent together.
//! A node that is done then waits for the slower ones.

use super::ticks::TICK_MS;

/// Shorter work is far from any election timeout.
const WORK_MS_MIN: u64 = 100;

/// The most that this can add to a fail-over.
const WAIT_MS_MAX: u64 = 2_000;

/// A node with more committed entries to apply is catching up.
const BACKLOG_ENTRIES_MAX: u64 = 128;

/// The ticks in which the silence of other nodes does not count.
#[derive(Debug, Default)]
pub(super) struct PeerPatience {
    ticks: u64,
    /// Whether the current work is a catch-up. The others did that work long ago, so it is no
    /// reason for their silence.
    is_catching_up: bool,
}

impl PeerPatience {
    /// Notes that the node begins to apply this many entries, which the cluster has committed.
    pub(super) fn record_backlog(&mut self, entries: u64) {
        self.is_catching_up |= entries > BACKLOG_ENTRIES_MAX;
    }

    /// Notes that the node begins to install a snapshot.
    pub(super) fn record_snapshot(&mut self) {
        self.is_catching_up = true;
    }

    /// It waits longer than it has worked. A leader has more to do, because it also fills the gate.
    pub(super) fn record_work(&mut self, duration_ms: u64) {
        let was_catching_up = std::mem::take(&mut self.is_catching_up);
        if duration_ms >= WORK_MS_MIN && !was_catching_up {
            self.ticks = self.ticks.max((2 * duration_ms).min(WAIT_MS_MAX) / TICK_MS);
        }
    }

    /// Handles one tick. Returns whether the others may still be working.
    pub(super) fn tick(&mut self) -> bool {
        let is_waiting = self.ticks > 0;
        self.ticks -= u64::from(is_waiting);
        is_waiting
    }
}
