//! What the log has established for all parts: the position, the time, the rules and the settings.

use sluice_protocol::response::LedgerPosition;

use crate::catalogue::grace::GracePeriod;
use crate::formats::{Formats, Rules};
use crate::restore::state::RestoreState;
use crate::settings::LedgerSettings;

pub(crate) struct AppliedLog {
    pub(crate) settings: LedgerSettings,
    pub(crate) index: u64,
    pub(crate) now_ms: u64,
    pub(crate) grace: GracePeriod,
    /// The oldest format whose rules can continue from this state. An image keeps it as its format.
    pub(crate) format_min: u8,
    /// The rules of the present or the last entry, which are the same on all replicas. An image
    /// lacks them, so a loaded ledger has the oldest ones until its first entry.
    pub(crate) rules: Rules,
    pub(crate) sequence: u64,
    pub(crate) restore: RestoreState,
    /// The index and the time that effects get. In a takeover, it is the time of the lost change.
    pub(crate) at: LedgerPosition,
}

impl AppliedLog {
    pub(crate) fn new(settings: LedgerSettings) -> Self {
        Self {
            settings,
            index: 0,
            now_ms: 0,
            grace: GracePeriod::default(),
            format_min: Formats::OLDEST.entries,
            rules: Rules::default(),
            sequence: 0,
            restore: RestoreState::default(),
            at: LedgerPosition::default(),
        }
    }

    /// Records that an entry or an image of this format has contributed to the state.
    pub(crate) fn require_format(&mut self, format: u8) {
        self.format_min = self.format_min.max(format.min(Formats::LATEST_RULES));
    }

    /// The oldest format of entries and snapshots that a node with this state may write.
    pub(crate) fn format_min(&self) -> u8 {
        self.format_min
    }

    /// The latest deadline that counts as passed. It is the ledger time. In a grace period, it
    /// stays at the ledger time before the outage.
    #[inline]
    pub(crate) fn cutoff_ms(&self) -> u64 {
        self.grace.cutoff_ms(self.now_ms)
    }

    /// The remaining time of the grace period, in milliseconds. 0 if there is none.
    pub(crate) fn grace_left_ms(&self) -> u64 {
        self.grace.until_ms.saturating_sub(self.now_ms)
    }

    /// The index of the last applied entry.
    pub(crate) fn index(&self) -> u64 {
        self.index
    }

    /// Ledger time, milliseconds since 1970. 0 before the first entry.
    pub(crate) fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// The index and the ledger time that answers contain.
    pub(crate) fn position(&self) -> LedgerPosition {
        LedgerPosition { index: self.index, time_ms: self.now_ms }
    }

    /// The sequence of the last event. 0 if there is none.
    pub(crate) fn sequence(&self) -> u64 {
        self.sequence
    }

    /// The settings that all replicas share.
    pub(crate) fn settings(&self) -> LedgerSettings {
        self.settings
    }

    /// Whether the ledger was restored, and sells nothing yet.
    #[inline]
    pub(crate) fn is_paused(&self) -> bool {
        self.restore.is_paused
    }
}
