//! The lag of each consumer group, as the leader sees it, and whether it is above the alarm limit.
//!
//! There are at most 64 groups, so each of them has its own time series. Only the leader reports
//! groups. Other nodes would report the same lag with a delay, and they do not know how fast a
//! group acknowledges events.
//!
//! Deliberately not here: single members of a group.

use std::fmt::Result;

use prometheus_client::encoding::DescriptorEncoder;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_protocol::consumer_response::GroupView;

use super::export::series;

const MILLIS_PER_SECOND: f64 = 1e3;

/// The statistics of one consumer group.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct GroupStats {
    /// The name of the group.
    pub group: String,
    /// The cursor: all events up to this sequence are acknowledged.
    pub cursor: u64,
    /// The number of events after the cursor. A pool counts only the unacknowledged ones.
    pub lag: u64,
    /// Age of the oldest unacknowledged event, in seconds. 0 if there is none. If this event is no
    /// longer in memory, its age is unknown. In this case the value is the time since this node
    /// last saw the cursor move. This time may be shorter than the true age.
    pub oldest_unacknowledged_seconds: f64,
    /// Sequences that the group acknowledges per second, smoothed.
    pub acknowledged_per_second: f64,
    /// Deliveries that have failed since the group was created.
    pub failed_deliveries: u64,
    /// The number of dead letters.
    pub dead_letters: u64,
    /// The number of members.
    pub members: u64,
    /// Whether the oldest unacknowledged event is older than `stream.lag_alarm_age`.
    pub is_late: bool,
    /// Whether the lag has reached the limit at which buyers get the answer `Queueing`.
    pub stops_reservations: bool,
}

/// Determines the lag of all groups at each sampling of the metrics, and logs when a group starts
/// or stops lagging too far.
#[derive(Debug)]
pub(crate) struct GroupLagMonitor {
    alarm_age_ms: u64,
    /// For each lagging group: its id, its cursor, and the time at which this monitor first saw the
    /// group lag at this cursor, in milliseconds.
    lagging: Vec<(u32, u64, u64)>,
    /// The ids of the groups that lagged too far at the last update.
    reported_late: Vec<u32>,
}

impl GroupLagMonitor {
    /// Creates a monitor. A group lags too far if its oldest unacknowledged event is older than
    /// `alarm_age_ms`.
    pub(crate) fn new(alarm_age_ms: u64) -> Self {
        Self { alarm_age_ms, lagging: Vec::new(), reported_late: Vec::new() }
    }

    /// Updates the statistics of all groups, and logs each group whose alarm starts or ends.
    pub(crate) fn update(
        &mut self,
        groups: &[GroupView],
        lag_of: impl Fn(u32) -> u64,
        now_ms: u64,
    ) -> Vec<GroupStats> {
        let previous = std::mem::take(&mut self.lagging);
        let mut stats = Vec::with_capacity(groups.len());
        let mut late_groups = Vec::new();
        for view in groups {
            let lag = lag_of(view.id);
            let unchanged = previous
                .iter()
                .find(|(group, cursor, _)| (*group, *cursor) == (view.id, view.cursor));
            let since_ms = unchanged.map_or(now_ms, |(.., since_ms)| *since_ms);
            let age_ms = match (lag, view.oldest_unacked_ms) {
                (0, _) => 0,
                (_, 0) => now_ms.saturating_sub(since_ms),
                (_, oldest_ms) => now_ms.saturating_sub(oldest_ms),
            };
            if lag > 0 {
                self.lagging.push((view.id, view.cursor, since_ms));
            }
            let group = GroupStats {
                group: view.name.to_string(),
                cursor: view.cursor,
                lag,
                oldest_unacknowledged_seconds: age_ms as f64 / MILLIS_PER_SECOND,
                acknowledged_per_second: view.ack_rate_milli as f64 / MILLIS_PER_SECOND,
                failed_deliveries: view.failed_deliveries,
                dead_letters: u64::from(view.dead_letters),
                members: u64::from(view.members),
                is_late: age_ms > self.alarm_age_ms,
                stops_reservations: (1..=lag).contains(&view.settings.admission_lag_max),
            };
            if group.is_late {
                late_groups.push(view.id);
            }
            self.log_change(view.id, &group);
            stats.push(group);
        }
        self.reported_late = late_groups;
        stats
    }

    fn log_change(&self, id: u32, stats: &GroupStats) {
        let group = &stats.group;
        let lag = stats.lag;
        let seconds = stats.oldest_unacknowledged_seconds;
        match (self.reported_late.contains(&id), stats.is_late) {
            (false, true) => {
                tracing::warn!(group, lag, seconds, "consumer group lags: check its consumers");
            }
            (true, false) => tracing::info!(group, lag, "consumer group has caught up"),
            _ => {}
        }
    }
}

/// Writes the metrics of all groups.
pub(super) fn encode(groups: &[GroupStats], encoder: &mut DescriptorEncoder<'_>) -> Result {
    series! {
        encoder, for group in groups.iter() => [("group", group.group.as_str())];
        /// Events after the group's cursor. A pool counts only the unacknowledged ones.
        "sluice_group_lag_events": Gauge = group.lag as f64;
        /// Age of the oldest event that the group has not acknowledged.
        "sluice_group_oldest_unacknowledged_seconds": Gauge = group.oldest_unacknowledged_seconds;
        /// Sequences that the group acknowledges per second, smoothed.
        "sluice_group_acknowledged_per_second": Gauge = group.acknowledged_per_second;
        /// Failed deliveries to the group since its creation.
        "sluice_group_failed_deliveries": Counter = group.failed_deliveries as f64;
        /// Dead letters of the group.
        "sluice_group_dead_letters": Gauge = group.dead_letters as f64;
        /// Members of the group.
        "sluice_group_members": Gauge = group.members as f64;
        /// 1 if the oldest unacknowledged event exceeds stream.lag_alarm_age.
        "sluice_group_late": Gauge = f64::from(group.is_late);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use sluice_protocol::group::{GroupName, GroupSettings};

    use super::*;

    fn view(cursor: u64, oldest_ms: u64) -> GroupView {
        GroupView {
            id: 3,
            name: GroupName::new("orders").unwrap(),
            settings: GroupSettings::default(),
            cursor,
            epoch: 1,
            members: 2,
            dead_letters: 1,
            failed_deliveries: 4,
            oldest_unacked_ms: oldest_ms,
            ack_rate_milli: 1_500,
        }
    }

    #[test]
    fn a_group_is_late_if_its_oldest_event_is_too_old() {
        let mut monitor = GroupLagMonitor::new(10_000);
        let mut update = |cursor, oldest_ms, now_ms| {
            let stats =
                monitor.update(&[view(cursor, oldest_ms)], |_| 9 - cursor, now_ms).remove(0);
            (stats.lag, stats.oldest_unacknowledged_seconds, stats.is_late)
        };
        assert_eq!(update(9, 0, 50_000), (0, 0.0, false));
        assert_eq!(update(7, 49_000, 50_000), (2, 1.0, false));
        assert_eq!(update(7, 49_000, 59_001), (2, 10.001, true));
        assert_eq!(update(9, 0, 60_000), (0, 0.0, false));
    }

    #[test]
    fn without_an_event_time_the_age_starts_at_the_last_progress() {
        let mut monitor = GroupLagMonitor::new(10_000);
        let mut is_late = |cursor, now_ms| {
            monitor.update(&[view(cursor, 0)], |_| 9 - cursor, now_ms).remove(0).is_late
        };
        assert!(!is_late(5, 50_000) && !is_late(5, 60_000) && is_late(5, 60_001));
        assert!(!is_late(6, 60_500) && is_late(6, 70_501));
    }

    #[test]
    fn a_group_stops_reservations_if_its_lag_reaches_the_limit() {
        let stops = |lag_max| {
            let mut group = view(5, 0);
            group.settings.admission_lag_max = lag_max;
            GroupLagMonitor::new(10_000).update(&[group], |_| 9 - 5, 0)[0].stops_reservations
        };
        // The lag is 9 - 5 = 4 events. The limit 0 disables the check.
        assert_eq!([0, 3, 4, 5].map(stops), [false, true, true, false]);
    }
}
