//! What a line does about absent users, and when it gives tickets at once.

use sluice_ledger::command::ClaimCommand;
use sluice_protocol::line::order::{EARLY_END, places_between};
use sluice_protocol::sale::SaleName;

use super::applier::ModelApplier;
use super::line_state::{ModelLine, ModelPromise, REACTION_MS};
use super::line_stock::LineStock;

/// A line with more waiting places is never short.
const SHORT_PLACES: u64 = 256;

impl ModelLine {
    /// The time of the last step, without the times in which the line stood still.
    pub(super) fn clock_ms(&self) -> u64 {
        self.stepped_ms - self.lost_ms
    }

    pub(super) fn has_passed(&self, tier: u8, position: u64) -> bool {
        self.is_drawn() && self.public.tier(tier).is_some_and(|it| position < it.passed_below)
    }

    pub(super) fn has_ticket(&self, user: u64) -> bool {
        self.promise(user).is_some_and(|it| it.latest_ms.is_some())
    }

    pub(super) fn known_position(&self, user: u64) -> Option<u64> {
        self.promise(user).map(|it| it.position).or(self.wish(user).map(|it| it.rank().0))
    }

    pub(super) fn serve(&mut self, user: u64, below: u64) {
        self.turns.serve(user, below, self.stepped_ms);
    }

    /// Ends the tickets and the wishes of absent users, who keep their places.
    pub(super) fn look_for_absent_users(&mut self, stock: &LineStock, was_stopped: bool) {
        let (now_ms, clock_ms) = (self.stepped_ms, self.clock_ms());
        for progress in &self.public.tiers {
            self.turns.forgiven_from.entry(progress.tier).or_insert(progress.passed_below);
        }
        self.turns.forget(stock.absence_ms, clock_ms, now_ms);
        let unseen = std::mem::take(&mut self.turns.unseen);
        if stock.absence_ms == 0 {
            return;
        }
        for ModelPromise { user, position, latest_ms, .. } in self.promises.clone() {
            let Some(latest_ms) = latest_ms else { continue };
            let own = unseen.get(&user).filter(|it| it.0 == position);
            let since_ms = own.map(|it| if was_stopped { clock_ms } else { it.1 });
            let is_unfetched = since_ms.is_some_and(|ms| ms + REACTION_MS < clock_ms);
            if latest_ms < now_ms || is_unfetched {
                self.end_promise(user);
                self.turns.lapse(user, position, clock_ms, !is_unfetched);
            } else {
                self.turns.unseen.extend(since_ms.map(|ms| (user, (position, ms))));
            }
        }
        for wish in self.wishes.clone() {
            if wish.seen_ms + REACTION_MS + u64::from(self.public.settings.wave_ms) < now_ms {
                self.keep_place(wish.command.claim, wish.seen_ms);
            }
        }
    }

    pub(super) fn remember_wave(&mut self, winners: &[ModelPromise]) {
        let clock_ms = self.clock_ms();
        for winner in winners {
            self.serve(winner.user, self.end());
            self.turns.settle(|it| it.position == winner.position);
            if self.turns.lapses.iter().all(|it| it.position != winner.position) {
                self.turns.unseen.insert(winner.user, (winner.position, clock_ms));
            }
        }
        let tiers = self.public.tiers.iter();
        self.turns.passes.extend(tiers.map(|it| (clock_ms, it.tier, it.passed_below)));
        let cost_ms = self.public.settings.duration_ms(winners.len() as u64);
        self.saves_from_ms = clock_ms - self.saved_ms(clock_ms).saturating_sub(cost_ms);
    }

    /// Places count as silent after the whole line has been called for a wave without an answer.
    pub(super) fn listen(&mut self, was_stopped: bool) {
        let now = (self.end(), self.clock_ms());
        let is_idle = self.wave.ends_ms.is_none();
        let calls_all = self.public.tiers.iter().all(|it| it.called_below == now.0);
        let began = self.called_all.take().unwrap_or(now);
        if was_stopped || is_idle && !calls_all {
            self.silent_below = 0;
        } else if is_idle && began.1 + u64::from(self.public.settings.wave_ms) <= now.1 {
            (self.silent_below, self.called_all) = (began.0, Some(now));
        } else if is_idle {
            self.called_all = Some(began);
        }
    }

    /// The time of the rate that no ticket has used. It is enough for one wave at most.
    fn saved_ms(&self, clock_ms: u64) -> u64 {
        let settings = self.public.settings;
        (clock_ms - self.saves_from_ms).min(settings.duration_ms(settings.tickets_per_wave()))
    }

    fn first_rival(&self) -> u64 {
        let tiers = self.public.tiers.iter();
        let active = tiers.filter(|it| it.spare_units > 0 || it.passed_below < it.called_below);
        let first = active.map(|it| it.passed_below).min().unwrap_or(self.end());
        first.max(if self.public.early_joins == 0 { EARLY_END } else { 0 })
    }

    fn is_short(&self) -> bool {
        let places = places_between(self.first_rival(), self.end(), self.public.crowd);
        let unserved = places.saturating_sub(self.applicants().count() as u64);
        places <= SHORT_PLACES && self.public.tiers.iter().any(|it| unserved <= it.spare_units)
    }

    /// Whether an applicant is of the early crowd, or a claim comes after a place without one.
    fn awaits_somebody(&self) -> bool {
        let first = self.first_rival().max(self.silent_below);
        let wished = self.wishes.iter().chain(&self.kept).map(|it| it.rank().0);
        let claimed: Vec<u64> = self.applicants().map(|it| it.position).chain(wished).collect();
        self.applicants().any(|it| it.position < EARLY_END)
            || claimed.iter().any(|it| *it > first && !claimed.contains(&(it - 1)))
    }
}

impl ModelApplier<'_> {
    pub(super) fn absence_ms(&self, line: &ModelLine) -> u64 {
        let room = self.drops().all.get(&line.public.name).and_then(|drop| drop.terms.room);
        room.map_or(line.absence_ms, |room| room.absence_ms).into()
    }

    /// Whether a place can get no ticket, unless the line has a record of it.
    pub(super) fn is_turn_over(
        &self,
        line: &ModelLine,
        user: u64,
        tier: u8,
        position: u64,
    ) -> bool {
        let is_forgiven = self.absence_ms(line) > 0 && line.turns.is_forgiven(tier, position);
        line.turns.is_spent(user, position) || line.has_passed(tier, position) && !is_forgiven
    }

    /// A short line that has called all places also calls the one that has just joined.
    pub(super) fn call_last_place(&mut self, name: SaleName, tier: u8, is_new_tier: bool) {
        let line = &self.state.lines[&name];
        let last = line.end() - 1;
        if line.is_paused || self.absence_ms(line) == 0 {
            return;
        }
        if is_new_tier {
            self.step_line(name);
        } else if line.is_short()
            && line.wave.opens_ms <= line.stepped_ms
            && line.public.tier(tier).is_some_and(|it| it.called_below == last)
        {
            let line = self.line_mut(name);
            for progress in &mut line.public.tiers {
                if progress.spare_units > 0 && progress.called_below == last {
                    progress.called_below += 1;
                }
            }
            if line.wave.common_below == last {
                line.wave.common_below += 1;
            }
        }
    }

    pub(super) fn can_skip_wave(&self, line: &ModelLine, claim: &ClaimCommand) -> bool {
        let is_in_draw = claim.position < EARLY_END && !line.has_passed(claim.tier, claim.position);
        self.absence_ms(line) > 0 && line.is_short() && !line.is_paused && !is_in_draw
    }

    /// Ends a wave that waits for nobody. Returns whether the line has taken a step.
    pub(super) fn skip_wave(&mut self, claim: &ClaimCommand) -> bool {
        let (line, now_ms) = (&self.state.lines[&claim.name], self.at.time_ms);
        let Some(ends_ms) = line.wave.ends_ms else { return false };
        let settings = line.public.settings;
        let users = (line.applicants().count() + line.wishes.len()) as u64;
        let cost_ms = settings.duration_ms(users.min(settings.tickets_per_wave()));
        if !self.can_skip_wave(line, claim)
            || line.awaits_somebody()
            || line.saved_ms(now_ms - line.lost_ms) < cost_ms
        {
            return false;
        }
        let is_small = line.last_stock.shortlists.is_empty()
            && (line.wishes.len() + line.kept.len()) as u64 <= SHORT_PLACES;
        let wait_ms = if is_small { 0 } else { 250 };
        self.line_mut(claim.name).wave.ends_ms = Some(ends_ms.min(now_ms + wait_ms));
        if is_small {
            self.step_line(claim.name);
        }
        is_small
    }
}
