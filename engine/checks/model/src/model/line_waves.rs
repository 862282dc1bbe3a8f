//! The waves of a line in the model: which positions they call, and which applicants they keep.
//!
//! How far a wave calls is a heuristic. The model must use the same numbers as the ledger, because
//! the answers depend on them. Whether the result is fair to buyers is decided by the checkers
//! `lines` and `honest buyers`.

use sluice_ledger::command::ClaimCommand;
use sluice_protocol::limits::LINE_TICKETS_MAX;
use sluice_protocol::line::order::{EARLY_END, places_between, position_after};
use sluice_protocol::line::{LineSettings, TierProgress};

use super::line_state::{MILLION, ModelLine, ModelPromise, ModelWave, REACTION_MS, millionths};
use super::line_stock::LineStock;

/// After this many periods without an applicant, a wave calls all users.
const IDLE_PERIODS_MAX: u64 = 7;

impl ModelLine {
    /// The position after that of the last user.
    pub(super) fn end(&self) -> u64 {
        EARLY_END + self.public.late_joins
    }

    /// Adds the tier of a user who is about to join.
    pub(super) fn add_tier(&mut self, tier: u8) {
        let first = if self.public.root.is_some() { self.end() } else { 0 };
        let thresholds = self.public.tiers.iter().map(|progress| progress.passed_below);
        let passed_below = thresholds.min().unwrap_or(first);
        let places = 1 + places_between(passed_below, first, self.public.crowd);
        self.public.tiers.push(TierProgress {
            tier,
            turnout_ppm: millionths(1, places).max(1),
            passed_below,
            called_below: first,
            spare_units: 0,
        });
        self.public.tiers.sort_by_key(|progress| progress.tier);
    }

    /// Adds the tier to which a place moves. It starts where the slowest tier is.
    pub(super) fn add_uncalled_tier(&mut self, tier: u8) {
        let front = self.public.tiers.iter().map(|it| it.passed_below).min().unwrap_or(0);
        let places = 1 + places_between(front, self.end(), self.public.crowd);
        self.add_tier(tier);
        let progress = self.progress_mut(tier);
        (progress.passed_below, progress.called_below) = (front, front);
        progress.turnout_ppm = millionths(1, places).max(1);
    }

    pub(super) fn change_settings(&mut self, new: LineSettings) {
        let (old, wave, from_ms) = (self.public.settings, &mut self.wave, self.stepped_ms);
        if new.wave_ms < old.wave_ms {
            let wave_ms = u64::from(new.wave_ms);
            wave.widens_ms = wave.widens_ms.min(from_ms + wave_ms);
            wave.ends_ms = wave.ends_ms.map(|ms| ms.min(from_ms + wave_ms.max(REACTION_MS)));
        }
        if new.rate_per_minute > old.rate_per_minute {
            wave.opens_ms = wave.opens_ms.min(from_ms + new.duration_ms(1));
        }
        self.public.settings = new;
    }

    pub(super) fn add_applicant(
        &mut self,
        applicant: ModelPromise,
        stock: &LineStock,
        now_ms: u64,
    ) {
        self.promises.push(applicant);
        self.keep_within_limits(stock);
        if self.applicants().next().is_some() {
            self.begin_wave(now_ms);
        }
    }

    pub(super) fn begin_wave(&mut self, now_ms: u64) {
        let wave_ms = u64::from(self.public.settings.wave_ms) * (self.wave.idle_periods + 1);
        self.wave.ends_ms.get_or_insert(now_ms + wave_ms);
    }

    pub(super) fn call_only_below(&mut self, tier: u8, position: u64) {
        let progress = self.progress_mut(tier);
        progress.called_below = progress.called_below.min(position).max(progress.passed_below);
    }

    /// Takes units from the weakest promises until the stock and the rate allow the others. An
    /// applicant who loses all units keeps the place, and the wave no longer calls it.
    pub(super) fn keep_within_limits(&mut self, stock: &LineStock) {
        while let Some((loser, units)) = self.next_loser(stock) {
            let can_shrink = !self.named.contains_key(&loser.user);
            self.end_promise(loser.user);
            if units < loser.units && can_shrink {
                self.promises.push(ModelPromise { units: loser.units - units, ..loser });
            } else if loser.latest_ms.is_none() {
                self.call_only_below(loser.tier, loser.position);
                self.wave.common_below = self.wave.common_below.min(loser.position);
            } else {
                let (ModelPromise { user, tier, position, .. }, name) = (loser, self.public.name);
                let line_id = self.public.id;
                let claim = ClaimCommand { name, line_id, user, position, quantity: 0, tier };
                self.keep_place(claim, self.stepped_ms);
            }
        }
    }

    /// The promise that must shrink next, and by how many units.
    fn next_loser(&self, stock: &LineStock) -> Option<(ModelPromise, u64)> {
        // Tickets are stronger than applications, and older tickets stronger than newer ones.
        let weakness = |it: &ModelPromise| (it.latest_ms.unwrap_or(u64::MAX), it.position);
        let weakest_of = |tier: &u8| {
            let weakest = self.promises.iter().copied().filter(|it| it.tier == *tier);
            Some((
                weakest.max_by_key(|it| (weakness(it), it.user))?,
                stock.common_need(self, *tier),
            ))
        };
        let weakest: Vec<_> = stock.common.keys().filter_map(weakest_of).collect();
        for &(promise, need) in &weakest {
            let may_share =
                promise.latest_ms.is_some() || promise.position < self.wave.common_below;
            let free = if may_share { stock.common[&promise.tier] } else { 0 };
            if need > free {
                return Some((promise, need - free));
            }
        }
        if self.applicants().count() as u64 > self.capacity() {
            let applicants = weakest.into_iter().filter(|(it, _)| it.latest_ms.is_none());
            let (last, _) = applicants.max_by_key(|(promise, need)| {
                let has_set_aside_units = *need < promise.units;
                (!has_set_aside_units, promise.position)
            })?;
            return Some((last, last.units));
        }
        let (needed, free) = stock.common_totals(self);
        let sharing = weakest.into_iter().filter(|(_, need)| *need > 0 && needed > free);
        let (last, need) = sharing.max_by_key(|(promise, _)| weakness(promise))?;
        Some((last, need.min(needed - free)))
    }

    /// The number of tickets that the wave may issue.
    fn capacity(&self) -> u64 {
        let tickets = self.promises.len() - self.applicants().count();
        self.public.settings.tickets_per_wave().min((LINE_TICKETS_MAX - tickets) as u64)
    }

    /// Ends the wave. It passes the called places up to its last applicant, or `passed_below`.
    pub(super) fn issue_tickets(&mut self, now_ms: u64, passed_below: u64) {
        let winners: Vec<_> = self.applicants().copied().collect();
        let after_last = winners.iter().map(|it| it.position + 1).fold(passed_below, u64::max);
        let (settings, crowd) = (self.public.settings, self.public.crowd);
        for progress in &mut self.public.tiers {
            let came = winners.iter().filter(|winner| winner.tier == progress.tier).count();
            let called = places_between(progress.passed_below, progress.called_below, crowd);
            if called > 0 {
                learn(progress, millionths(came as u64, called));
            }
            progress.passed_below =
                progress.passed_below.max(after_last.min(progress.called_below));
            progress.called_below = progress.passed_below;
        }
        for promise in &mut self.promises {
            promise.latest_ms.get_or_insert(now_ms + u64::from(settings.ticket_ms));
        }
        self.remember_wave(&winners);
        self.public.issued += winners.len() as u64;
        let next_tickets_ms = now_ms + settings.duration_ms(winners.len() as u64);
        let opens_ms = next_tickets_ms.saturating_sub(settings.wave_ms.into());
        self.wave = ModelWave { opens_ms, ..ModelWave::default() };
    }

    /// Ends a wave with wishes. If it leaves units and tickets, the next one expects fewer users.
    pub(super) fn issue_wished_tickets(&mut self, stock: &LineStock, now_ms: u64, below: u64) {
        let has_capacity = (self.applicants().count() as u64) < self.capacity();
        self.issue_tickets(now_ms, below);
        self.wishes.retain(|wish| self.promises.iter().all(|it| it.user != wish.user()));
        for tier in stock.common.keys() {
            if has_capacity && stock.spare(self, *tier) != (0, 0) {
                let divisor = if self.wishes.is_empty() { 8 } else { 64 };
                let progress = self.progress_mut(*tier);
                progress.turnout_ppm = (progress.turnout_ppm / divisor).max(1);
            }
            let passed_below = self.progress_mut(*tier).passed_below;
            for wish in self.wishes.iter_mut().filter(|wish| wish.command.claim.tier == *tier) {
                wish.is_overtaken = wish.command.claim.position < passed_below;
            }
        }
    }

    /// Sets the ranges of a wave that has no applicant.
    pub(super) fn call_users(&mut self, stock: &LineStock, is_running: bool, now_ms: u64) {
        self.count_idle_period(now_ms);
        let capacity = if is_running && self.wave.opens_ms <= now_ms { self.capacity() } else { 0 };
        let tiers = self.public.tiers.clone();
        let spare = |progress: &TierProgress| stock.spare(self, progress.tier);
        let sharing: Vec<_> = tiers.iter().filter(|progress| spare(progress).1 > 0).collect();
        let from = sharing.iter().map(|progress| progress.passed_below).min().unwrap_or(0);
        let units = sharing.iter().map(|progress| spare(progress).1).max().unwrap_or(0);
        let first = sharing.iter().filter(|progress| progress.passed_below == from);
        let turnout_ppm = first.map(|progress| u64::from(progress.turnout_ppm)).sum();
        self.wave.common_below = self.reach(from, units.min(capacity), turnout_ppm);
        for progress in tiers {
            let (own, common) = stock.spare(self, progress.tier);
            let users = own.min(capacity);
            let own_below = match users > 0 && progress.turnout_ppm == 1 {
                true => self.end(),
                false => self.reach(progress.passed_below, users, progress.turnout_ppm.into()),
            };
            let common_below = if common == 0 { 0 } else { self.wave.common_below };
            self.progress_mut(progress.tier).called_below = own_below.max(common_below);
        }
    }

    /// The end of a range that should bring this many users: twice the expected places, and 16.
    fn reach(&self, from: u64, users: u64, turnout_ppm: u64) -> u64 {
        if users == 0 {
            return from;
        }
        if self.wave.idle_periods == IDLE_PERIODS_MAX {
            return self.end();
        }
        let places = 2 * (users * MILLION / turnout_ppm) + 16;
        position_after(from, places, self.public.crowd).min(self.end())
    }

    /// If a part of the line was called for a whole period and no user came, expects fewer users.
    fn count_idle_period(&mut self, now_ms: u64) {
        let end = self.end();
        let is_partly_called =
            |it: &&mut TierProgress| it.passed_below < it.called_below && it.called_below < end;
        let tiers: Vec<_> = self.public.tiers.iter_mut().filter(is_partly_called).collect();
        if !tiers.is_empty() {
            if now_ms < self.wave.widens_ms {
                return;
            }
            tiers.into_iter().for_each(|progress| learn(progress, 0));
            self.wave.idle_periods = IDLE_PERIODS_MAX.min(self.wave.idle_periods + 1);
        }
        self.wave.widens_ms = now_ms + u64::from(self.public.settings.wave_ms);
    }
}

/// The new turnout is one eighth of the old one, and seven eighths of the observed one.
fn learn(progress: &mut TierProgress, observed_ppm: u32) {
    progress.turnout_ppm = ((progress.turnout_ppm + 7 * observed_ppm) / 8).max(1);
}
