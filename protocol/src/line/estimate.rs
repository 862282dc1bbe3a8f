//! Estimates the place and the waiting time of one user from the public state of a line. It needs
//! no request to a server.

use super::FULL_TURNOUT_PPM;
use super::order::{EARLY_END, late_position, places_between};
use super::place::PlaceClaims;
use super::view::{LinePhase, LineView, TierProgress};
use crate::limits::{LINE_TIERS_MAX, SHORT_LINE_PLACES_MAX};
use crate::sale::NOT_SCHEDULED;

/// The assumed time from a call until its first user comes, in milliseconds. It covers a cache and
/// the interval at which pages poll.
const REACTION_MS: u64 = 3000;

/// Where a user stands. Durations are in milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WaitEstimate {
    /// Whether a claim can succeed now: the line has called or passed the position, or its state
    /// is too old or has too many tiers to say.
    pub should_claim: bool,
    /// The estimated number of places before this one that the line has not passed. It includes
    /// all tiers, and users who have left. `None` for an early user before the draw.
    pub ahead: Option<u64>,
    /// The lowest likely value of `ahead`.
    pub ahead_min: u64,
    /// The highest likely value of `ahead`.
    pub ahead_max: u64,
    /// The user gets no ticket earlier, unless an operator changes the sale or its line.
    pub wait_ms_min: u64,
    /// The wait if as many called users come as recently. `None` if the units do not last then, or
    /// the line does not advance.
    pub wait_ms_likely: Option<u64>,
    /// The wait if all users ahead come, and each takes one unit. `None` if the units do not last
    /// then, or the line does not advance. The user may never get a ticket in that case.
    pub wait_ms_max: Option<u64>,
}

impl LineView {
    /// Estimates the wait of a place of this line. `now_ms` is the ledger time of this view.
    pub fn estimate(&self, place: &PlaceClaims, now_ms: u64) -> WaitEstimate {
        match self.draw() {
            Some(draw) => self.estimate_position(place.position(&draw), place.tier, now_ms),
            None => self.estimate_before_draw(place, now_ms),
        }
    }

    /// Estimates the wait of a position after the draw.
    pub fn estimate_position(&self, position: u64, tier: u8, now_ms: u64) -> WaitEstimate {
        // A view from a cache may be older than the first join of a tier.
        let unknown = TierProgress { tier, passed_below: self.slowest(), ..Default::default() };
        let progress = self.tier(tier).unwrap_or(&unknown);
        let front = if position < progress.passed_below { position } else { self.front(progress) };
        let (ahead, _, ahead_max) = self.places_ahead(front, position);
        // All places before the threshold of this tier may be its own, and so be passed.
        let (_, ahead_min, _) = self.places_ahead(progress.passed_below, position);
        let ahead_min = ahead_min.min(ahead);
        let is_unlisted = self.tier(tier).is_none() && self.tiers.len() >= LINE_TIERS_MAX;
        let is_called = position < progress.called_below || is_unlisted;
        let wave_ms = u64::from(self.settings.wave_ms);
        let rest_of_wave_ms = self.wave_ends_ms.saturating_sub(now_ms);
        let own_wave_ms = match (is_called, self.wave_ends_ms) {
            _ if position < progress.passed_below => 0,
            (true, 1..) => rest_of_wave_ms,
            _ => rest_of_wave_ms.saturating_add(wave_ms),
        };
        // The wait if this many users get their tickets first. They can also get the units of
        // `applicants` users, which are not spare.
        let wait_ms = |users: u64, applicants: u64, extra_waves: u64| {
            let per_wave = self.settings.tickets_per_wave();
            let wave_ms = self.settings.duration_ms(per_wave).max(wave_ms) + REACTION_MS;
            let waves = (users / per_wave).saturating_add(extra_waves);
            let units = progress.spare_units.saturating_add(applicants);
            (self.phase == LinePhase::Admitting && users < units)
                .then(|| own_wave_ms.saturating_add(waves.saturating_mul(wave_ms)))
        };
        // The users of a slower tier come first, unless this tier has units that they cannot get.
        let rivals = self.tiers.iter().filter(|other| {
            other.spare_units >= progress.spare_units
                && (other.spare_units > 0 || other.called_below > other.passed_below)
        });
        let from = rivals.map(|other| other.passed_below).fold(progress.passed_below, u64::min);
        let (rival_places, ..) = self.places_ahead(from.max(front), position);
        let advancing = self.tiers.iter().filter(|other| other.passed_below >= from);
        let turnout: u64 = advancing.map(|progress| u64::from(progress.turnout_ppm)).sum();
        let full = u64::from(FULL_TURNOUT_PPM);
        let (_, _, users_max) = self.places_ahead(self.slowest(), position);
        // If called users do not come, the line needs some waves to widen its calls.
        let widening_waves = 2 + u64::from(users_max.checked_ilog2().unwrap_or(0)) / 3;
        // The applicants of other tiers may have set-aside units, which this tier cannot get.
        let is_calling = progress.called_below > progress.passed_below;
        let likely_applicants = if is_calling { self.applicants } else { 0 };
        let certain_applicants = if self.tiers.len() == 1 { likely_applicants } else { 0 };
        // A restored line learns of an early join that its backup lacks only from the claim.
        let is_lost = self.tier(tier).is_none() && position < EARLY_END;
        WaitEstimate {
            should_claim: is_called || is_lost || self.may_have_called_newcomer(position, tier),
            ahead: Some(ahead),
            ahead_min,
            ahead_max,
            wait_ms_min: match (position >= EARLY_END, ahead_min < SHORT_LINE_PLACES_MAX) {
                // A short line gives a late place its ticket at once.
                (true, true) => 0,
                (true, false) if self.wave_ends_ms != 0 => rest_of_wave_ms,
                _ => own_wave_ms,
            },
            wait_ms_likely: wait_ms(
                rival_places.saturating_mul(turnout.min(full)) / full,
                likely_applicants,
                0,
            ),
            wait_ms_max: wait_ms(users_max, certain_applicants, widening_waves),
        }
    }

    /// A short line calls a place at its join, which a view from a cache does not show.
    fn may_have_called_newcomer(&self, position: u64, tier: u8) -> bool {
        let end = EARLY_END.saturating_add(self.late_joins);
        self.phase == LinePhase::Admitting
            && (end..end.saturating_add(SHORT_LINE_PLACES_MAX)).contains(&position)
            && self.tier(tier).is_none_or(|progress| progress.called_below == end)
    }

    fn estimate_before_draw(&self, place: &PlaceClaims, now_ms: u64) -> WaitEstimate {
        let position = if place.is_late { late_position(place.number) } else { EARLY_END };
        let (ahead, ahead_min, ahead_max) = self.places_ahead(0, position);
        let until_start_ms = match self.start_ms {
            NOT_SCHEDULED => 0,
            start_ms => start_ms.saturating_sub(now_ms),
        };
        let may_skip_wave = place.is_late && self.crowd == 0;
        let wave_ms = if may_skip_wave { 0 } else { self.settings.wave_ms };
        WaitEstimate {
            ahead: place.is_late.then_some(ahead),
            ahead_min: if place.is_late { ahead_min } else { 0 },
            ahead_max,
            wait_ms_min: until_start_ms.saturating_add(wave_ms.into()),
            ..WaitEstimate::default()
        }
    }

    /// The lowest threshold of all tiers.
    fn slowest(&self) -> u64 {
        self.tiers.iter().map(|progress| progress.passed_below).min().unwrap_or(0)
    }

    /// The estimated, the lowest and the highest likely number of places between two positions.
    /// The range is three standard errors of the size of the crowd, and four of the draw.
    fn places_ahead(&self, from: u64, to: u64) -> (u64, u64, u64) {
        let all = places_between(from, to, self.crowd);
        if from >= EARLY_END.min(to) {
            return (all, all, all);
        }
        let early = places_between(from, to.min(EARLY_END), self.crowd);
        let error = early / 10 + 4 * early.isqrt() + 4;
        let early_max = early.saturating_add(error).min(self.early_joins.max(early));
        (all, all - error.min(early), (all - early).saturating_add(early_max))
    }
}
