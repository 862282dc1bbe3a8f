//! Measures the system clocks of the voters, and finds the time on which a majority agrees.
//!
//! Each node asks each voter once a second. A response counts only if the round trip was short. So
//! a message that has waited in a queue cannot make a clock look wrong.
//!
//! Deliberately not here: how the measured clocks change ledger time (`ledger_clock`).

use std::collections::BTreeMap;

use super::outbox::ReplicaOutbox;
use super::peer::{ClockReport, PeerIdentity, PeerMessage};
use crate::time::Moment;

/// Two clocks agree if they differ by at most this many milliseconds.
pub const CLOCK_TOLERANCE_MS: u64 = 2_000;
/// Time between two requests to a voter, in milliseconds.
const ASK_EVERY_MS: u64 = 1_000;
/// Replaces [`ASK_EVERY_MS`] while the leader waits for the responses to set the ledger clock.
const ASK_URGENTLY_EVERY_MS: u64 = 50;
/// The longest round trip of a usable response, in milliseconds. It limits the error of a sample.
const ROUND_TRIP_MS_MAX: u64 = 1_000;
/// How long a sample is used, in milliseconds.
const SAMPLE_AGE_MS_MAX: u64 = 3_000;

/// The latest samples of the other voters' clocks. The replica pushes messages as they arrive. It
/// calls [`Self::exchange`] when it knows the current time.
#[derive(Debug)]
pub(super) struct VoterClocks {
    own_node: u64,
    samples: BTreeMap<u64, ClockSample>,
    /// Requests that are not answered yet, each with the monotonic clock of its sender.
    requests: Vec<(PeerIdentity, u64)>,
    /// Responses that are not evaluated yet, each with the node id of its sender.
    reports: Vec<(u64, ClockReport)>,
    /// When the last requests were sent, by the monotonic clock.
    asked_ms: Option<u64>,
}

/// The system clock of a voter at one moment of this node's monotonic clock.
#[derive(Clone, Copy, Debug)]
struct ClockSample {
    at: Moment,
    can_sell: bool,
}

/// The current system clocks of the voters, as far as this node knows them.
#[derive(Debug)]
pub(super) struct ClockReadings {
    /// The known clocks in ascending order, in milliseconds since 1970.
    sorted_ms: Vec<u64>,
    /// The number of voters, including those whose clock is unknown.
    voters: usize,
}

impl VoterClocks {
    pub(super) fn new(own_node: u64) -> Self {
        Self {
            own_node,
            samples: BTreeMap::new(),
            requests: Vec::new(),
            reports: Vec::new(),
            asked_ms: None,
        }
    }

    pub(super) fn push_request(&mut self, from: &PeerIdentity, asked_ms: u64) {
        self.requests.push((*from, asked_ms));
    }

    pub(super) fn push_report(&mut self, from: u64, report: ClockReport) {
        self.reports.push((from, report));
    }

    /// Whether [`Self::exchange`] has work to do.
    pub(super) fn has_messages(&self) -> bool {
        !self.requests.is_empty() || !self.reports.is_empty()
    }

    /// Answers the waiting requests with `own`, the report of this node. Takes samples from the
    /// waiting responses. Passes each usable response to `on_report`.
    pub(super) fn exchange(
        &mut self,
        now: Moment,
        voters: &[u64],
        own: ClockReport,
        outbox: &mut ReplicaOutbox,
        mut on_report: impl FnMut(&ClockReport),
    ) {
        for (PeerIdentity { node, nonce, .. }, asked_ms) in self.requests.drain(..) {
            let report = ClockReport { asked_ms, ..own };
            outbox.send(node, PeerMessage::ClockResponse { nonce, report });
        }
        for (node, report) in self.reports.drain(..).filter(|(node, _)| voters.contains(node)) {
            let Some(round_trip_ms @ ..=ROUND_TRIP_MS_MAX) =
                now.mono_ms.checked_sub(report.asked_ms)
            else {
                continue;
            };
            // The voter has read its clock at some time during the round trip. So its clock now
            // shows between the reported value and this value plus the round trip. From this range,
            // take the value closest to this node's clock. So delays cause no error if the clocks
            // are synchronised.
            let system_ms = now
                .system_ms
                .clamp(report.system_ms, report.system_ms.saturating_add(round_trip_ms));
            let at = Moment { system_ms, ..now };
            self.samples.insert(node, ClockSample { at, can_sell: report.can_sell });
            on_report(&report);
        }
    }

    /// Sends requests to the other voters if they are due.
    pub(super) fn ask(
        &mut self,
        now: Moment,
        voters: &[u64],
        is_urgent: bool,
        outbox: &mut ReplicaOutbox,
    ) {
        let every_ms = if is_urgent { ASK_URGENTLY_EVERY_MS } else { ASK_EVERY_MS };
        if self.asked_ms.is_some_and(|asked_ms| now.mono_ms < asked_ms + every_ms) {
            return;
        }
        self.asked_ms = Some(now.mono_ms);
        self.samples.retain(|node, _| voters.contains(node));
        for node in voters.iter().filter(|node| **node != self.own_node) {
            outbox.send(*node, PeerMessage::ClockRequest { asked_ms: now.mono_ms });
        }
    }

    /// Discards all samples. The next call of [`Self::ask`] sends requests.
    pub(super) fn reset(&mut self) {
        self.samples.clear();
        self.asked_ms = None;
    }

    /// The current clocks of these voters.
    pub(super) fn readings(&self, now: Moment, voters: &[u64]) -> ClockReadings {
        let mut sorted_ms: Vec<u64> =
            voters.iter().filter_map(|node| self.system_ms(now, *node)).collect();
        sorted_ms.sort_unstable();
        ClockReadings { sorted_ms, voters: voters.len() }
    }

    /// Whether the clock of another voter agrees with `time_ms`, and this voter has disk space.
    pub(super) fn is_fit_to_lead(&self, now: Moment, node: u64, time_ms: u64) -> bool {
        let agrees = |system_ms: u64| system_ms.abs_diff(time_ms) <= CLOCK_TOLERANCE_MS;
        self.system_ms(now, node).is_some_and(agrees)
            && self.samples.get(&node).is_some_and(|sample| sample.can_sell)
    }

    /// Whether the last response of a voter has said that it has no space for reservations.
    pub(super) fn lacks_space(&self, node: u64) -> bool {
        self.samples.get(&node).is_some_and(|sample| !sample.can_sell)
    }

    fn system_ms(&self, now: Moment, node: u64) -> Option<u64> {
        if node == self.own_node {
            return Some(now.system_ms);
        }
        let at = self.samples.get(&node)?.at;
        let age_ms = now.mono_ms.saturating_sub(at.mono_ms);
        (age_ms <= SAMPLE_AGE_MS_MAX).then(|| at.system_ms.saturating_add(age_ms))
    }
}

impl ClockReadings {
    /// Whether the clocks of all voters are known.
    pub(super) fn is_complete(&self) -> bool {
        self.sorted_ms.len() == self.voters
    }

    /// Whether the clocks of a majority are known.
    pub(super) fn has_majority(&self) -> bool {
        self.sorted_ms.len() >= self.majority()
    }

    /// The median clock. If some clocks are unknown or the number of voters is even, the median is
    /// a range, and the result is its value closest to `near_ms`. So the result is above or below
    /// `near_ms` only if the clocks of a majority of all voters are. For example, if two of three
    /// clocks are known and show 10 and 90, the range is 10 to 90. `None` if no majority of the
    /// clocks is known.
    pub(super) fn median_ms(&self, near_ms: u64) -> Option<u64> {
        let lowest = self.sorted_ms.len().checked_sub(self.majority())?;
        Some(near_ms.clamp(self.sorted_ms[lowest], self.sorted_ms[self.majority() - 1]))
    }

    /// The time on which a majority of the voters agrees. `None` if there is none, or if there is
    /// only one voter, because no other clock confirms its clock.
    pub(super) fn agreed_ms(&self) -> Option<u64> {
        let agrees = |clocks: &[u64]| clocks[clocks.len() - 1] - clocks[0] <= CLOCK_TOLERANCE_MS;
        let clocks = self.sorted_ms.windows(self.majority()).find(|clocks| agrees(clocks))?;
        self.median_ms(clocks[0]).filter(|_| self.voters > 1)
    }

    fn majority(&self) -> usize {
        self.voters / 2 + 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn readings(sorted_ms: &[u64], voters: usize) -> ClockReadings {
        ClockReadings { sorted_ms: sorted_ms.to_vec(), voters }
    }

    #[test]
    fn only_a_majority_moves_the_median() {
        assert_eq!(readings(&[10, 20, 90], 3).median_ms(50), Some(20));
        assert_eq!(readings(&[10, 90], 3).median_ms(50), Some(50));
        assert_eq!(readings(&[10, 90], 3).median_ms(5), Some(10));
        assert_eq!(readings(&[10, 20, 80, 90], 4).median_ms(99), Some(80));
        assert_eq!(readings(&[90], 3).median_ms(50), None);
        assert_eq!(readings(&[], 0).median_ms(50), None);
    }

    #[test]
    fn agreement_needs_a_majority_of_all_voters() {
        assert_eq!(readings(&[0, 9_000, 9_100], 3).agreed_ms(), Some(9_000));
        assert_eq!(readings(&[9_000, 11_000], 3).agreed_ms(), Some(9_000));
        assert_eq!(readings(&[9_000, 11_001], 3).agreed_ms(), None);
        assert_eq!(readings(&[0, 9_000, 9_100], 5).agreed_ms(), None);
        assert_eq!(readings(&[9_000], 1).agreed_ms(), None);
    }
}
