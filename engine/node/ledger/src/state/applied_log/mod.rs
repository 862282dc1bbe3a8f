//! What the log has established for all parts: the position, the time, the rules and the settings.
//!
//! - `grace`: the time after an outage in which no hold expires
//! - `restore_state`: what the ledger stores about its restores; `pause` changes it
//! - `unknown_payments`: the payments that staff must decide
//! - `claims`: the payments of a provider's list that have no answer yet

mod claims;
mod grace;
mod pause;
mod restore_state;
mod unknown_payments;

use sluice_protocol::Texts;
use sluice_protocol::definition::Definition;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::text::TextFields;

use crate::vocabulary::fault::mutant;
use crate::vocabulary::formats::{Formats, Rules};
use crate::vocabulary::settings::LedgerSettings;

pub(crate) use self::claims::{ClaimGoal, ClaimKey, ClaimPass, ClaimRun};
pub(crate) use self::grace::GracePeriod;
pub(crate) use self::restore_state::RestoreState;
pub use claims::{ClaimStanding, PaymentClaim};
pub use restore_state::OldNode;
pub use unknown_payments::{UNKNOWN_PAYMENTS_MAX, UnknownPayment, UnknownPayments};

pub(crate) struct AppliedLog {
    settings: LedgerSettings,
    index: u64,
    now_ms: u64,
    grace: GracePeriod,
    /// The oldest format whose rules can continue from this state. An image keeps it as its format.
    format_min: u8,
    /// The rules of the present or the last entry, which are the same on all replicas. An image
    /// lacks them, so a loaded ledger has the oldest ones until its first entry.
    rules: Rules,
    sequence: u64,
    restore: RestoreState,
    /// The index and the time that effects get. In a takeover, it is the time of the lost change.
    at: LedgerPosition,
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

    /// Continues after the last entry of an image.
    pub(crate) fn load(&mut self, at: LedgerPosition, sequence: u64, grace: GracePeriod) {
        self.index = at.index;
        self.now_ms = at.time_ms;
        self.sequence = sequence;
        self.grace = grace;
    }

    pub(crate) fn begin_entry(&mut self, index: u64) {
        self.index = index;
    }

    pub(crate) fn adopt_rules(&mut self, rules: Rules) {
        self.rules = rules;
    }

    pub(crate) fn adopt_settings(&mut self, settings: LedgerSettings) {
        self.settings = settings;
    }

    /// Moves ledger time forward to the proposer's time, and starts a grace period unless
    /// `grace_ms` is 0. Returns whether a grace period has started.
    pub(crate) fn advance_time(&mut self, proposer_time_ms: u64, grace_ms: u32) -> bool {
        let before_ms = self.now_ms;
        mutant!(TimeGoesBack => self.now_ms = proposer_time_ms);
        if proposer_time_ms > before_ms {
            self.now_ms = proposer_time_ms;
        }
        self.at = self.position();
        if self.is_paused() {
            return self.keep_holds();
        }
        if grace_ms > 0 {
            self.grace.start(before_ms, self.now_ms.saturating_add(grace_ms.into()));
        }
        grace_ms > 0
    }

    /// Returns the sequence of a new event.
    #[inline]
    pub(crate) fn count_event(&mut self) -> u64 {
        self.sequence =
            self.sequence.checked_add(1).expect("the log cannot contain that many events");
        self.sequence
    }

    /// Records that an entry or an image of this format has contributed to the state.
    pub(crate) fn require_format(&mut self, format: u8) {
        self.format_min = self.format_min.max(format.min(Formats::LATEST_RULES));
    }

    /// The format of the images of this state. A leader writes no entry in an older one.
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

    pub(crate) fn rules(&self) -> &Rules {
        &self.rules
    }

    /// The rules of the newest entry or image so far. A loaded ledger knows them at once.
    pub(crate) fn reached_rules(&self) -> Rules {
        Rules::of(self.format_min)
    }

    pub(crate) fn grace(&self) -> GracePeriod {
        self.grace
    }

    pub(crate) fn restore(&self) -> &RestoreState {
        &self.restore
    }

    pub(crate) fn at(&self) -> LedgerPosition {
        self.at
    }

    /// The time that effects get.
    pub(crate) fn at_ms(&self) -> u64 {
        self.at.time_ms
    }

    /// Whether reads of reservations could miss what the order table knows.
    pub(crate) fn awaits_takeover(&self) -> bool {
        self.is_paused() && !self.restore.is_caught_up
    }

    /// Whether the ledger was restored, and sells nothing yet.
    #[inline]
    pub(crate) fn is_paused(&self) -> bool {
        self.restore.is_paused
    }

    /// These texts together with the definition. `None` if no event needs definitions.
    pub(crate) fn add_definition(
        &self,
        texts: TextFields<'_>,
        definition: &Definition<'_>,
    ) -> Option<Texts> {
        self.is_recording().then(|| TextFields { note: &definition.encode(), ..texts }.into())
    }
}
