//! Informs the operator about clocks: metrics, log messages, and the reason why a leader waits.
//!
//! Deliberately not here: decisions about time. The replica in `sluice-core` makes them.

use std::mem::{discriminant, replace};

use sluice_core::replica::{CLOCK_TOLERANCE_MS, ClockWait, Replica, TimeJump};
use sluice_core::time::Moment;

use crate::metrics::Metrics;

const DAY_MS: u64 = 24 * 3600 * 1000;

/// How long a node may need to learn the present ledger time from a new leader.
const CATCH_UP_MS: u64 = 5_000;

/// Remembers which problems were logged, so that each is logged once. The replica thread owns it.
#[derive(Debug, Default)]
pub(super) struct ClockMonitor {
    wait: Option<ClockWait>,
    is_own_clock_wrong: bool,
    is_ledger_time_wrong: bool,
    /// The leader, or 0, and the monotonic time since which it is known.
    leader_since: (u64, u64),
}

impl ClockMonitor {
    /// A new leader may wait before it sells, because it does not trust its system clock. If it
    /// waits for NTP and the kernel reports a synchronised clock, this function ends the wait.
    /// Otherwise it logs the reason for the wait once.
    pub(super) fn check_wait(&mut self, replica: &mut Replica) {
        let wait = replica.clock_wait();
        if wait == Some(ClockWait::Synchronisation) && sluice_os::system().is_clock_synchronised() {
            return replica.clock_synchronised();
        }
        let logged = replace(&mut self.wait, wait).as_ref().map(discriminant);
        if let Some(wait) = wait.filter(|wait| Some(discriminant(wait)) != logged) {
            tracing::warn!("{}", describe_wait(wait));
        }
    }

    /// Sets the metrics, and logs when a clock becomes wrong or correct.
    pub(super) fn sample(&mut self, replica: &Replica, now: Moment, metrics: &Metrics) {
        let mut status = replica.clock_status(now);
        if self.may_lag(replica, now) {
            status.ledger_lag_ms = status.ledger_lag_ms.min(0);
        }
        let offset_s = seconds(status.own_offset_ms);
        let lag_s = seconds(status.ledger_lag_ms);
        metrics.ledger_lag.set(lag_s);
        metrics.clock_offset.set(offset_s);
        metrics.grace_left.set(seconds(replica.ledger().grace_left_ms() as i64));
        let ledger = replica.ledger();
        metrics
            .pause_steps_left
            .set(u64::from(ledger.is_paused()) + u64::from(ledger.awaits_takeover()));
        metrics.unknown_payments.set(ledger.unknown_payments().iter().count() as u64);
        metrics.unread_offers.set(ledger.unread_offers());
        metrics.undrawn_raffles.set(ledger.undrawn_raffles());
        let restore = ledger.restore_status().filter(|it| !it.is_lossless());
        metrics.missing_from.set(restore.map_or(0, |it| it.missing_from_ms() / 1000));
        match update(&mut self.is_own_clock_wrong, status.own_offset_ms) {
            Some(true) => tracing::warn!(
                offset_s,
                "the system clock differs from the clocks of the other voters: check NTP"
            ),
            Some(false) => tracing::info!("the system clock no longer differs from other voters"),
            None => {}
        }
        if !replica.is_gate_open() {
            return;
        }
        match update(&mut self.is_ledger_time_wrong, status.ledger_lag_ms) {
            Some(true) => tracing::warn!(
                lag_s,
                "ledger time differs from the clocks of the voters: check NTP and the disk"
            ),
            Some(false) => tracing::info!("ledger time agrees with the clocks of the voters"),
            None => {}
        }
    }

    /// Whether a lag of ledger time is normal, because the ledger has no time yet, or because this
    /// node is still getting the entries of a new leader.
    fn may_lag(&mut self, replica: &Replica, now: Moment) -> bool {
        let leader = replica.status().leader;
        if self.leader_since.0 != leader || self.leader_since.1 == 0 {
            self.leader_since = (leader, now.mono_ms);
        }
        let is_new = now.mono_ms < self.leader_since.1 + CATCH_UP_MS;
        replica.ledger().now_ms() == 0 || is_new && !replica.is_gate_open()
    }
}

/// Says why the leader does not sell, and what the operator can do.
pub(super) fn describe_wait(wait: ClockWait) -> String {
    match wait {
        ClockWait::Synchronisation => "the system clock differs from ledger time by more than a \
            minute, and is not synchronised. This node waits for NTP, at most for --clock-sync-wait"
            .to_owned(),
        ClockWait::JumpTooLarge { jump_ms } => format!(
            "ledger time would jump forward by {:.1} days, and it can never go back. If the clock \
            is wrong, correct it. If it is right, restart the nodes with --time-jump-max {}d",
            jump_ms as f64 / DAY_MS as f64,
            jump_ms.div_ceil(DAY_MS) + 1
        ),
    }
}

/// Logs a jump of ledger time if it follows an outage.
pub(super) fn log_jump(jump: TimeJump) {
    if jump.follows_outage {
        tracing::warn!(
            jump_s = seconds((jump.to_ms - jump.from_ms) as i64),
            clock = if jump.is_agreed { "a majority of the voters" } else { "this node only" },
            "ledger time jumps forward after an outage"
        );
    }
}

/// Stores in `is_wrong` whether the difference between two clocks is too large. Returns the new
/// value if it has changed. A warning ends only at half of the tolerance, so that a difference near
/// the limit does not fill the log.
fn update(is_wrong: &mut bool, difference_ms: i64) -> Option<bool> {
    let limit_ms = if *is_wrong { CLOCK_TOLERANCE_MS / 2 } else { CLOCK_TOLERANCE_MS };
    let exceeds = difference_ms.unsigned_abs() > limit_ms;
    (replace(is_wrong, exceeds) != exceeds).then_some(exceeds)
}

fn seconds(ms: i64) -> f64 {
    ms as f64 / 1e3
}
