//! Compares the estimates of a line with the exact places and the real waits.
//!
//! It keeps some public states of the line. Each pair of a state and a user is one sample. Only
//! users who get a ticket have a real wait.

use serde::Serialize;
use sluice_protocol::line::LineView;

use super::crowd::DrawnUser;
use crate::line::percent;

/// The time between two states that are kept, in milliseconds. It is no multiple of a wave, so the
/// states are from all parts of a wave.
const STATE_INTERVAL_MS: u64 = 7000;

/// The number of places, spread over the whole line, that are estimated in each state.
const SPREAD_PLACES: usize = 50;

/// The numbers of samples.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct EstimateCounts {
    pub(super) places: u64,
    /// The exact number of users ahead was from `ahead_min` to `ahead_max`.
    pub(super) places_in_range: u64,
    pub(super) waits: u64,
    /// The real wait was shorter than `wait_ms_min`.
    pub(super) waits_below_min: u64,
    /// The estimate had a `wait_ms_max`.
    pub(super) waits_with_max: u64,
    /// The real wait was longer than `wait_ms_max`.
    pub(super) waits_above_max: u64,
}

/// Collects the samples of one sale.
#[derive(Debug)]
pub(super) struct EstimateAudit<'a> {
    order: &'a [DrawnUser],
    states: Vec<KeptLineState>,
    pub(super) counts: EstimateCounts,
}

#[derive(Debug)]
struct KeptLineState {
    time_ms: u64,
    view: LineView,
    /// The exact number of passed places for each tier of the view.
    passed: Vec<usize>,
}

impl<'a> EstimateAudit<'a> {
    pub(super) fn new(order: &'a [DrawnUser]) -> Self {
        Self { order, states: Vec::new(), counts: EstimateCounts::default() }
    }

    /// Keeps this state of the line if the last one is old enough.
    pub(super) fn observe(&mut self, view: &LineView, time_ms: u64) {
        if self.states.last().is_some_and(|last| time_ms < last.time_ms + STATE_INTERVAL_MS) {
            return;
        }
        let below = |position| self.order.partition_point(|user| user.position() < position);
        let passed = view.tiers.iter().map(|progress| below(progress.passed_below)).collect();
        let state = KeptLineState { time_ms, view: view.clone(), passed };
        for place in (0..self.order.len()).step_by(self.order.len().div_ceil(SPREAD_PLACES)) {
            self.counts.add(&state, self.order[place], place, None);
        }
        self.states.push(state);
    }

    /// Adds the samples of the user at this place, whose ticket the line issued at `issued_ms`.
    pub(super) fn on_ticket(&mut self, place: usize, issued_ms: u64) {
        for state in self.states.iter().take_while(|state| state.time_ms < issued_ms) {
            self.counts.add(state, self.order[place], place, Some(issued_ms - state.time_ms));
        }
    }
}

impl EstimateCounts {
    pub(super) fn text(&self) -> String {
        format!(
            "  place within its range: {:.2} % of {} estimates\n  \
             wait at least its minimum: {:.2} % of {} estimates\n  \
             wait at most its maximum: {:.2} % of the {} estimates that have one\n",
            percent(self.places_in_range, self.places),
            self.places,
            percent(self.waits - self.waits_below_min, self.waits),
            self.waits,
            percent(self.waits_with_max - self.waits_above_max, self.waits_with_max),
            self.waits_with_max,
        )
    }

    fn add(&mut self, state: &KeptLineState, user: DrawnUser, place: usize, wait_ms: Option<u64>) {
        let tier = state.view.tiers.iter().position(|progress| progress.tier == user.tier());
        let passed = state.passed[tier.expect("the line knows the tier of each user")];
        let Some(ahead) = place.checked_sub(passed) else { return };
        let estimate = state.view.estimate_position(user.position(), user.tier(), state.time_ms);
        let range = estimate.ahead_min..=estimate.ahead_max;
        self.places += 1;
        self.places_in_range += u64::from(range.contains(&(ahead as u64)));
        let Some(wait_ms) = wait_ms else { return };
        self.waits += 1;
        self.waits_below_min += u64::from(wait_ms < estimate.wait_ms_min);
        self.waits_with_max += u64::from(estimate.wait_ms_max.is_some());
        self.waits_above_max += u64::from(estimate.wait_ms_max.is_some_and(|max| wait_ms > max));
    }
}
