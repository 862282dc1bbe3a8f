//! How a restore changes the log: the pause, what a takeover notes in it, and the recording of the
//! catalogue, which prepares for it.

use sluice_protocol::ClusterId;
use sluice_protocol::restore::ResumeItem;

use super::AppliedLog;
use super::grace::GracePeriod;
use super::restore_state::{OldNode, RestoreState};
use crate::vocabulary::formats::Formats;

/// The pause consists of grace periods of this length, in milliseconds. Each of them publishes all
/// products with holds again.
const PAUSE_GRACE_MS: u64 = 60_000;

/// The pause.
/// How long after the end of its stored log a cluster can have sold, if the backup has worked.
const LAST_INSTANT_MS: u64 = 60_000;

impl AppliedLog {
    pub(crate) fn load_restores(&mut self, restore: RestoreState) {
        self.restore = restore;
    }

    pub(crate) fn mark_restored(&mut self, previous: ClusterId, resume_after: u64, now_ms: u64) {
        self.require_format(Formats::RESTORES_FROM);
        // A backup of a paused ledger still lacks what the first backup has lacked.
        if !self.is_paused() {
            self.note_backup();
        }
        self.begin_pause(previous, resume_after, now_ms);
        self.require_counts_from(self.now_ms);
    }

    pub(crate) fn mark_lossless(&mut self, previous: ClusterId, resume_after: u64, now_ms: u64) {
        self.require_format(Formats::OLD_NODES_FROM);
        self.note_backup();
        self.begin_pause(previous, resume_after, now_ms);
        self.restore.missing_from_ms = self.now_ms;
        self.restore.counts_from_ms = 0;
        self.restore.is_caught_up = true;
        self.restore.catalogue.is_complete = true;
    }

    fn note_backup(&mut self) {
        self.restore.last_known = self.sequence;
        self.restore.missing_from_ms = self.now_ms;
        self.restore.catalogue.was_recorded = self.is_recording();
        self.restore.sources.has_log = false;
    }

    pub(crate) fn note_log(&mut self) {
        self.require_format(Formats::LISTED_PAYMENTS_FROM);
        self.restore.sources.has_log = true;
    }

    /// A log that ends long before a sale counts as none: much else can be missing too.
    pub(crate) fn note_lost_sale(&mut self, time_ms: u64) {
        let state = &mut self.restore;
        state.sources.has_log &= time_ms <= state.missing_from_ms.saturating_add(LAST_INSTANT_MS);
    }

    /// Notes that no payment of the clusters that the last pause has replaced is in doubt.
    pub(crate) fn note_payments(&mut self) {
        let RestoreState { skipped, last_known, sources, .. } = &mut self.restore;
        let noted = sources.with_payments.last().map_or(*last_known, |it| *it.max(last_known));
        let gap_ends = skipped.iter().map(|(_, last)| *last);
        sources.with_payments.extend(gap_ends.filter(|gap_end| *gap_end > noted));
    }

    fn begin_pause(&mut self, previous: ClusterId, resume_after: u64, now_ms: u64) {
        assert!(resume_after > self.sequence, "a restore skips sequences");
        if self.restore.skipped.is_empty() {
            self.restore.origin = previous.0;
        }
        self.restore.previous = previous.0;
        self.restore.skipped.push((self.sequence + 1, resume_after));
        self.restore.is_paused = true;
        self.claims_mut().run = None;
        self.sequence = resume_after;
        self.now_ms = now_ms.max(self.now_ms + 1);
    }

    pub(crate) fn set_old_nodes(&mut self, nodes: Vec<OldNode>) {
        self.require_format(Formats::OLD_NODES_FROM);
        self.restore.old_nodes = nodes;
    }

    pub(crate) fn widen_gap(&mut self, sequence: u64, time_ms: u64) {
        let state = &mut self.restore;
        let (first, _) = state.skipped.last_mut().expect("the ledger was restored");
        *first = (sequence + 1).min(*first);
        state.last_known = state.last_known.min(sequence);
        state.missing_from_ms = state.missing_from_ms.min(time_ms);
    }

    /// Lets no deadline count as passed, not even one before the backup: its hold may be paid.
    /// Returns whether this needed a new grace period.
    #[cold]
    pub(crate) fn keep_holds(&mut self) -> bool {
        if self.grace.after_ms == 0 && self.now_ms < self.grace.until_ms {
            return false;
        }
        let until_ms = self.now_ms.saturating_add(PAUSE_GRACE_MS);
        self.grace = GracePeriod { after_ms: 0, until_ms };
        true
    }

    /// Makes the earlier counts and takeovers insufficient for the end of the pause.
    pub(crate) fn require_counts_from(&mut self, time_ms: u64) {
        self.restore.counts_from_ms = time_ms;
        self.restore.is_caught_up = false;
        self.restore.catalogue.is_complete = false;
    }

    pub(crate) fn catch_up(&mut self, item: &ResumeItem) {
        let until_ms = item.complete_until_ms().min(self.at.time_ms);
        self.note_lost_sale(until_ms);
        let state = &mut self.restore;
        state.is_caught_up = true;
        state.catalogue.is_complete |= item.has_catalogue() && state.catalogue.was_recorded;
        state.missing_from_ms = state.missing_from_ms.max(until_ms);
    }

    /// Notes whether the restore that ends now has all answers of its lost cluster.
    pub(crate) fn note_completeness(&mut self, accepts_risk: bool) {
        let state = &mut self.restore;
        // After a log, the waiver is only about counts. A provider's list decides the payments.
        let vouches = accepts_risk && !state.sources.has_log;
        if state.status().is_lossless() {
            state.complete.lossless.push(state.gap_end());
        } else if vouches && state.is_caught_up && state.catalogue.is_complete {
            state.complete.vouched.push(state.gap_end());
        }
    }

    pub(crate) fn end_pause(&mut self) {
        self.restore.is_paused = false;
        self.restore.added_units.clear();
        self.restore.catalogue.repeated.clear();
    }

    pub(crate) fn end_grace_in(&mut self, grace_ms: u32) {
        self.grace.until_ms = self.at.time_ms.saturating_add(grace_ms.into());
    }
}

/// A takeover repeats each change with its own sequence and time, and then returns to the present.
impl AppliedLog {
    pub(crate) fn continue_after(&mut self, sequence: u64) {
        self.sequence = sequence;
    }

    pub(crate) fn date_effects(&mut self, time_ms: u64) {
        self.at.time_ms = time_ms;
    }

    pub(crate) fn pretend_time(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
    }

    pub(crate) fn note_added_units(&mut self, slot: u32, units: u64) {
        *self.restore.added_units.entry(slot).or_default() += units;
    }

    pub(crate) fn take_added_units(&mut self, slot: u32) -> Option<u64> {
        self.restore.added_units.remove(&slot)
    }

    pub(crate) fn note_repeated(&mut self, subject: (u16, u64), sequence: u64) {
        self.restore.catalogue.repeated.insert(subject, sequence);
    }
}

/// The recording of the catalogue.
impl AppliedLog {
    pub(crate) fn is_recording(&self) -> bool {
        self.restore.catalogue.is_recorded
    }

    /// Returns the previous setting.
    pub(crate) fn record_catalogue(&mut self, is_on: bool) -> bool {
        std::mem::replace(&mut self.restore.catalogue.is_recorded, is_on)
    }

    pub(crate) fn record_admissions(&mut self, is_on: bool) {
        self.restore.records_admissions = is_on;
    }

    pub(crate) fn note_omitted_bans(&mut self) {
        self.restore.catalogue.has_omitted_bans = true;
    }

    pub(crate) fn take_omitted_bans(&mut self) -> bool {
        std::mem::take(&mut self.restore.catalogue.has_omitted_bans)
    }
}
