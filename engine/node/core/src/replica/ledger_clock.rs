//! The ledger clock: the time that the leader writes into log entries.
//!
//! The clock runs on the leader's monotonic clock, and approaches the median clock of the voters
//! slowly. It jumps only after an outage, or after a restart of all nodes. So one wrong system
//! clock cannot end holds early. docs/reference/node.md has the rules.
//!
//! A new leader must know whether there was an outage, even if its system clock is wrong. So the
//! nodes pass an *anchor* to each other: the latest value of the ledger clock at which the cluster
//! could commit, and the time that has passed since then, measured with monotonic clocks.
//!
//! Deliberately not here: measuring the clocks of the voters (`voter_clocks`).

use super::peer::ClockReport;
use super::voter_clocks::{CLOCK_TOLERANCE_MS, ClockReadings};
use crate::fault::mutant;
use crate::time::Moment;

/// If the cluster cannot commit for longer than this many milliseconds, it has an outage.
pub const OUTAGE_MS: u64 = 10_000;
/// If ledger time lags the ledger clock by this many milliseconds, a time entry moves it forward.
pub(super) const TIME_ENTRY_EVERY_MS: u64 = 1_000;
/// Replaces [`TIME_ENTRY_EVERY_MS`] while the disk is nearly full.
pub(super) const TIME_ENTRY_RARELY_EVERY_MS: u64 = 60_000;
/// To *slew* is to correct a clock by running it faster or slower. A correction is at most the
/// elapsed time divided by this number, that is 10 %.
const SLEW_DIVISOR: u64 = 10;
/// Time between two corrections of the ledger clock, in milliseconds.
const SLEW_EVERY_MS: u64 = 100;
/// How long the leader waits for the remaining voters if those that have answered disagree, in
/// milliseconds.
const VOTERS_WAIT_MS: u64 = 1_000;
/// If the leader's system clock differs from the expected time by at most this many milliseconds,
/// the leader trusts it, even if neither other voters nor the kernel confirm it.
const TRUSTED_JUMP_MS_MAX: u64 = 60_000;

/// What the leader does after an outage. All values are milliseconds.
#[derive(Clone, Copy, Debug)]
pub struct OutageRules {
    /// No hold expires for this long.
    pub grace_ms: u32,
    /// How long the leader waits for the kernel to report a synchronised clock.
    pub sync_wait_ms: u64,
    /// The largest jump of ledger time. The leader does not sell while a larger one is necessary.
    pub jump_ms_max: u64,
}

/// Why the leader does not move ledger time forward, and so does not sell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClockWait {
    /// No other clock confirms the system clock, and the kernel does not report it as synchronised.
    Synchronisation,
    /// The jump would exceed [`OutageRules::jump_ms_max`], so an operator must correct the clock or
    /// raise this limit.
    JumpTooLarge {
        /// The length of the jump in milliseconds.
        jump_ms: u64,
    },
}

/// A jump of ledger time. The leader has set the ledger clock from system clocks instead of an
/// anchor, and has proposed an entry with the new time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeJump {
    /// The ledger time before the jump. 0 in a new cluster.
    pub from_ms: u64,
    /// The ledger time after the jump. It is never less than `from_ms`.
    pub to_ms: u64,
    /// Whether the clocks of a majority of the voters agreed on the new time. If not, or if there
    /// is only one voter, the leader has used its own system clock.
    pub is_agreed: bool,
    /// Whether the jump follows an outage, so that a grace period starts.
    pub follows_outage: bool,
}

/// The ledger clock. On a node that does not lead, it only keeps the anchor.
///
/// A new leader calls [`Self::start`]. While the clock is unset, the leader proposes nothing, and
/// calls [`Self::try_set`]. While it runs, the leader calls [`Self::detect_outage`] before each
/// use.
#[derive(Debug)]
pub(super) struct LedgerClock {
    rules: OutageRules,
    state: ClockState,
    anchor: Option<ClockPoint>,
}

/// Whether the ledger clock runs on this node.
#[derive(Debug)]
enum ClockState {
    /// This node does not lead.
    Stopped,
    /// This node leads, and must find the time from system clocks.
    Unset(UnsetClock),
    Running(RunningClock),
}

/// The state of a leader that does not know the time yet, and so proposes nothing.
#[derive(Debug, Default)]
struct UnsetClock {
    /// Whether this leader has observed an outage itself.
    follows_outage: bool,
    /// The monotonic time at which the leader first knew the system clocks of a majority.
    majority_since_ms: Option<u64>,
    /// Whether the kernel has reported that the system clock is synchronised.
    is_synchronised: bool,
    wait: Option<ClockWait>,
}

/// The state of a leader whose ledger clock runs.
#[derive(Debug)]
struct RunningClock {
    /// The value at the last correction.
    base: ClockPoint,
    /// The value with which the clock has started.
    first_ms: u64,
    /// The last moment at which the cluster could commit, or at which the clock was set.
    available: ClockPoint,
    /// The jump with which the clock was set. `None` after the leader has proposed it.
    jump: Option<TimeJump>,
    /// The median clock of the voters minus this clock, or 0 if they agree. `None` before the
    /// first comparison.
    voters_offset_ms: Option<i64>,
}

/// A value of the ledger clock, and the monotonic clock of this node at the same moment.
#[derive(Clone, Copy, Debug)]
struct ClockPoint {
    clock_ms: u64,
    /// Negative if the moment was before the start of this process.
    mono_ms: i64,
}

impl LedgerClock {
    pub(super) fn new(rules: OutageRules) -> Self {
        Self { rules, state: ClockState::Stopped, anchor: None }
    }

    /// The current value. `None` unless the clock runs.
    pub(super) fn read(&self, now: Moment) -> Option<u64> {
        self.running().map(|clock| clock.base.read(now))
    }

    pub(super) fn is_unset(&self) -> bool {
        matches!(self.state, ClockState::Unset(_))
    }

    /// Why the clock cannot be set. `None` if it is not unset, or if the leader only waits for the
    /// responses of the voters.
    pub(super) fn wait(&self) -> Option<ClockWait> {
        if let ClockState::Unset(unset) = &self.state { unset.wait } else { None }
    }

    /// The length of the grace period that the next entry must start, or 0.
    pub(super) fn grace_ms(&self) -> u32 {
        let jump = self.running().and_then(|clock| clock.jump);
        let is_due = jump.is_some_and(|jump| jump.follows_outage);
        if is_due { self.rules.grace_ms } else { 0 }
    }

    /// Whether ledger time has caught up with the value at which the ledger clock started on this
    /// leader. A lag of less than [`TIME_ENTRY_EVERY_MS`] counts as caught up. Returns `false`
    /// while the next entry must start a grace period.
    pub(super) fn is_ledger_current(&self, ledger_ms: u64) -> bool {
        let close_ms = ledger_ms.saturating_add(TIME_ENTRY_EVERY_MS);
        self.running().is_some_and(|clock| clock.first_ms < close_ms) && self.grace_ms() == 0
    }

    /// Records that the leader has proposed an entry, and returns the jump that this entry
    /// contains. While the disk has no space for confirms, the outage continues. In this case the
    /// clock keeps the jump, so that the next entry starts the grace period again.
    pub(super) fn record_proposal(&mut self, accepts_confirms: bool) -> Option<TimeJump> {
        let ClockState::Running(clock) = &mut self.state else { return None };
        if accepts_confirms { clock.jump.take() } else { clock.jump }
    }

    /// The response of this node to a request for its clock. The caller fills in `asked_ms`.
    pub(super) fn report(&self, now: Moment, can_sell: bool) -> ClockReport {
        let (anchor_ms, anchor_age_ms) =
            self.anchor.map_or((0, 0), |anchor| (anchor.clock_ms, anchor.age_ms(now)));
        ClockReport { asked_ms: 0, system_ms: now.system_ms, anchor_ms, anchor_age_ms, can_sell }
    }

    /// Adopts the anchor of another node if it is later than the anchor of this node. A leader
    /// writes time entries, so ledger time is never far behind its anchor. So if an anchor is far
    /// beyond `ledger_ms`, either the anchor is wrong or this node lags. This node ignores such an
    /// anchor until its ledger time is close to it.
    pub(super) fn adopt_anchor(&mut self, now: Moment, report: &ClockReport, ledger_ms: u64) {
        let own_ms = self.anchor.map_or(0, |anchor| anchor.clock_ms);
        let latest_ms = ledger_ms.saturating_add(TIME_ENTRY_RARELY_EVERY_MS + OUTAGE_MS);
        if own_ms < report.anchor_ms && report.anchor_ms <= latest_ms {
            let mono_ms = (now.mono_ms as i64).saturating_sub_unsigned(report.anchor_age_ms);
            self.anchor = Some(ClockPoint { clock_ms: report.anchor_ms, mono_ms });
        }
    }

    /// Stops the clock, because this node no longer leads.
    pub(super) fn stop(&mut self) {
        self.state = ClockState::Stopped;
    }

    /// Starts a stopped clock, and does nothing in other states. If the anchor is recent, the clock
    /// continues from it, and the result is `false`. Otherwise the clock becomes unset, and the
    /// result is `true`.
    pub(super) fn start(&mut self, now: Moment, ledger_ms: u64) -> bool {
        if !matches!(self.state, ClockState::Stopped) {
            return false;
        }
        self.state = ClockState::Unset(UnsetClock::default());
        !self.try_continue(now, ledger_ms)
    }

    /// Updates the anchor while the cluster can commit. If the cluster could not commit for longer
    /// than [`OUTAGE_MS`], makes the clock unset and returns `true`. `can_commit` says whether the
    /// leader knows at this moment that it can commit confirms.
    pub(super) fn detect_outage(&mut self, now: Moment, can_commit: bool, ledger_ms: u64) -> bool {
        let is_ledger_current = self.is_ledger_current(ledger_ms);
        let ClockState::Running(clock) = &mut self.state else { return false };
        if clock.available.age_ms(now) > OUTAGE_MS {
            self.state =
                ClockState::Unset(UnsetClock { follows_outage: true, ..UnsetClock::default() });
            return true;
        }
        // After a jump, do not move the anchor until the entry with the jump and its grace period
        // is applied. Otherwise a new leader could continue from the new time without a grace
        // period.
        if can_commit && is_ledger_current {
            clock.available = ClockPoint::new(now, clock.base.read(now));
            self.anchor = Some(clock.available);
        }
        false
    }

    /// Moves a running clock a small step towards the median clock of the voters.
    pub(super) fn slew(&mut self, now: Moment, readings: impl FnOnce() -> ClockReadings) {
        let ClockState::Running(clock) = &mut self.state else { return };
        let elapsed_ms = clock.base.age_ms(now);
        let clock_ms = clock.base.read(now);
        if elapsed_ms < SLEW_EVERY_MS && clock.voters_offset_ms.is_some() {
            return;
        }
        let median_ms = readings().median_ms(clock_ms);
        let offset_ms = median_ms.map(|median_ms| match median_ms.abs_diff(clock_ms) {
            ..=CLOCK_TOLERANCE_MS => 0,
            _ => median_ms.wrapping_sub(clock_ms) as i64,
        });
        let last_offset_ms = clock.voters_offset_ms.unwrap_or(0);
        clock.voters_offset_ms = Some(offset_ms.unwrap_or(last_offset_ms));
        if elapsed_ms >= SLEW_EVERY_MS {
            let step_ms = elapsed_ms / SLEW_DIVISOR;
            let target_ms = median_ms.unwrap_or(clock_ms);
            let next_ms = target_ms.clamp(clock_ms - step_ms, clock_ms.saturating_add(step_ms));
            clock.base = ClockPoint::new(now, next_ms);
        }
    }

    /// The median clock of the voters minus the running clock, or 0 if they agree.
    pub(super) fn voters_offset_ms(&self) -> i64 {
        self.running().and_then(|clock| clock.voters_offset_ms).unwrap_or(0)
    }

    /// Records that the kernel reports a synchronised clock.
    pub(super) fn record_synchronised(&mut self) {
        if let ClockState::Unset(unset) = &mut self.state {
            unset.is_synchronised = true;
        }
    }

    /// Sets an unset clock, unless the leader has to wait. Call it only when all proposed entries
    /// are applied, so that `ledger_ms` is the time of the last entry.
    pub(super) fn try_set(&mut self, now: Moment, readings: &ClockReadings, ledger_ms: u64) {
        // The responses of the voters may have brought a later anchor.
        if self.try_continue(now, ledger_ms) || !readings.has_majority() {
            return;
        }
        let ClockState::Unset(unset) = &mut self.state else { return };
        let waited_ms = now.mono_ms - *unset.majority_since_ms.get_or_insert(now.mono_ms);
        let agreed_ms = readings.agreed_ms();
        if agreed_ms.is_none() && !readings.is_complete() && waited_ms < VOTERS_WAIT_MS {
            return;
        }
        let time_ms = agreed_ms.unwrap_or(now.system_ms);
        // A new cluster has no time to compare with, and no holds.
        let from_ms = if ledger_ms == 0 { time_ms } else { ledger_ms };
        let jump_ms = time_ms.saturating_sub(from_ms);
        let expected_ms = self.anchor.map_or(0, |anchor| anchor.read(now)).max(from_ms);
        let is_trusted = agreed_ms.is_some()
            || unset.is_synchronised
            || time_ms.abs_diff(expected_ms) <= TRUSTED_JUMP_MS_MAX;
        if jump_ms > self.rules.jump_ms_max {
            unset.wait = Some(ClockWait::JumpTooLarge { jump_ms });
        } else if !is_trusted && waited_ms < self.rules.sync_wait_ms {
            unset.wait = Some(ClockWait::Synchronisation);
        } else {
            // If there is an anchor, `try_continue` has found it too old, which proves an outage.
            // If the system clock is behind ledger time, it cannot show how long the cluster was
            // down, so the leader assumes an outage.
            let follows_outage = unset.follows_outage
                || self.anchor.is_some()
                || jump_ms > OUTAGE_MS
                || from_ms.saturating_sub(time_ms) > CLOCK_TOLERANCE_MS;
            let to_ms = from_ms + jump_ms;
            let jump = TimeJump {
                from_ms: ledger_ms,
                to_ms,
                is_agreed: agreed_ms.is_some(),
                follows_outage,
            };
            self.run(now, to_ms, ClockPoint::new(now, to_ms), Some(jump));
        }
    }

    /// Continues from the anchor if there was no outage since. Returns whether it has done so.
    fn try_continue(&mut self, now: Moment, ledger_ms: u64) -> bool {
        let ClockState::Unset(UnsetClock { follows_outage: false, .. }) = self.state else {
            return false;
        };
        let Some(anchor) = self.anchor.filter(|anchor| anchor.age_ms(now) <= OUTAGE_MS) else {
            return false;
        };
        let clock_ms = anchor.read(now);
        mutant!(OwnClockTrusted => let clock_ms = now.system_ms);
        self.run(now, clock_ms.max(ledger_ms), anchor, None);
        true
    }

    fn run(&mut self, now: Moment, first_ms: u64, available: ClockPoint, jump: Option<TimeJump>) {
        let base = ClockPoint::new(now, first_ms);
        self.state = ClockState::Running(RunningClock {
            base,
            first_ms,
            available,
            jump,
            voters_offset_ms: None,
        });
    }

    fn running(&self) -> Option<&RunningClock> {
        if let ClockState::Running(clock) = &self.state { Some(clock) } else { None }
    }
}

impl ClockPoint {
    fn new(now: Moment, clock_ms: u64) -> Self {
        Self { clock_ms, mono_ms: now.mono_ms as i64 }
    }

    fn age_ms(self, now: Moment) -> u64 {
        now.mono_ms.saturating_sub_signed(self.mono_ms)
    }

    /// The value that the ledger clock has now, if it has run at the speed of the monotonic clock.
    fn read(self, now: Moment) -> u64 {
        self.clock_ms.saturating_add(self.age_ms(now))
    }
}
