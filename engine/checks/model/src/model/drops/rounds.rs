//! Begins, ends and forgets the rounds of a drop, and keeps its sale equal to the present one.

use std::collections::BTreeMap;
use std::sync::Arc;

use sluice_protocol::DropRound;
use sluice_protocol::drops::{NEVER, RoundTimes};
use sluice_protocol::sale::{SaleName, SaleSettings};

use super::calendar::{earlier_by, lead_ms, next_round};
use super::state::{ModelRound, RoundId};
use crate::model::applier::ModelApplier;
use crate::model::checkout_case::DropCase;

/// A round that cannot be forgotten yet waits this many milliseconds more.
const FORGET_RETRY_MS: u64 = 60_000;

impl ModelApplier<'_> {
    /// Call it at the start of an entry, before the lines take their steps.
    pub(in crate::model) fn advance_drops(&mut self) {
        let drops = self.drops().all.iter().filter(|(_, drop)| drop.wakes_ms <= self.at.time_ms);
        let mut due: Vec<_> = drops.map(|(name, drop)| (drop.wakes_ms, drop.id, *name)).collect();
        due.retain(|_| !self.state.restore.is_paused);
        due.sort_unstable();
        for (.., name) in due {
            self.advance_drop(name);
            self.remove_overdue_drops();
        }
        self.forget_old_drafts();
    }

    /// Makes all of a drop follow its terms and the time.
    pub(super) fn advance_drop(&mut self, name: SaleName) {
        let now_ms = self.at.time_ms;
        self.drop_mut(name).advanced_ms = now_ms;
        self.count_rounds(name);
        self.follow_calendar(name);
        self.end_due_trial(name);
        let mut times = self.arrange_draws(name);
        times.extend(self.arrange_lists(name));
        self.forget_unused_rounds(name);
        let forgets_ms = self.forget_oldest_round(name);
        if forgets_ms.is_none() {
            self.note_drop(DropCase::DropForgotten, true);
            self.overdue_drops.push(name);
        }
        times.extend(forgets_ms);
        self.copy_terms_to_sale(name);
        self.choose_offers();
        if self.state.lines.contains_key(&name) {
            self.step_line(name);
        }

        let drop = &self.drops().all[&name];
        for round in [drop.round, drop.front()].map(|round| &self.drops().rounds[&round]) {
            times.extend([round.begins_ms, round.opens_ms, round.closes_ms]);
        }
        let coming = times.into_iter().filter(|time_ms| *time_ms > now_ms);
        self.drop_mut(name).wakes_ms = coming.min().unwrap_or(NEVER);
    }

    pub(in crate::model) fn remove_overdue_drops(&mut self) {
        std::mem::take(&mut self.overdue_drops).into_iter().for_each(|name| self.remove_drop(name));
    }

    pub(super) fn remove_drop(&mut self, name: SaleName) {
        self.end_lists(name, &[]);
        let access = Arc::make_mut(&mut self.state.access);
        let terms = &access.drops.all[&name].terms;
        let was_room_on = match terms.room {
            Some(_) => Some(!access.sales[&name].is_room_off()),
            None => (!terms.needs_ticket).then_some(false),
        };
        access.drops.removed.insert(name, was_room_on);

        access.sales.remove(&name);
        access.drops.all.remove(&name);
        access.drops.rounds.retain(|_, round| round.name.drop != name);
        self.state.lines.remove(&name);
        self.state.later_lines.retain(|_, line| line.public.name != name);
        self.choose_offers();
    }

    /// The new round has no times yet.
    pub(super) fn add_round(&mut self, name: DropRound) -> RoundId {
        let round = ModelRound {
            name,
            begins_ms: NEVER,
            opens_ms: NEVER,
            closes_ms: NEVER,
            has_begun: false,
            revokes_holds: false,
            unpaid_holds: BTreeMap::new(),
            ended_draws: Vec::new(),
        };
        let drops = self.drops_mut();
        drops.rounds_made += 1;
        drops.rounds.insert(RoundId(drops.rounds_made), round);
        if let Some(drop) = drops.all.get_mut(&name.drop)
            && !drop.counted_rounds.is_empty()
            && !name.is_trial
        {
            drop.counted_rounds.push(RoundId(drops.rounds_made));
        }
        RoundId(drops.rounds_made)
    }

    pub(super) fn close_round(&mut self, round: RoundId) {
        let now_ms = self.at.time_ms;
        let round = self.round_mut(round);
        round.closes_ms = round.closes_ms.min(now_ms);
    }

    /// A new limit over all slots counts the real rounds that are not forgotten.
    fn count_rounds(&mut self, name: SaleName) {
        let mut real = self.drops().rounds_of(name);
        real.retain(|round| !self.drops().rounds[round].name.is_trial);
        let drop = self.drop_mut(name);
        if !drop.terms.has_limit_in_all_slots() {
            drop.counted_rounds.clear();
        } else if drop.counted_rounds.is_empty() {
            drop.counted_rounds = real;
        }
    }

    fn follow_calendar(&mut self, name: SaleName) {
        let now_ms = self.at.time_ms;
        let drop = &self.drops().all[&name];
        let (before, lead_ms) = (drop.round, lead_ms(&drop.offers, None));
        let (Some(times), None) = (next_round(&drop.terms.calendar, now_ms), drop.called_off_ms)
        else {
            return self.close_round(before);
        };
        let next = self.successor(before, times);
        if next != before {
            self.close_round(before);
        }
        self.drop_mut(name).round = next;
        let round = self.round_mut(next);
        round.begins_ms = earlier_by(times.opens_ms, lead_ms);
        (round.opens_ms, round.closes_ms) = (times.opens_ms, times.closes_ms);
        round.has_begun |= round.begins_ms <= now_ms;
    }

    /// The round that gets these times. Other times for a round do not make it a new one.
    fn successor(&mut self, before: RoundId, times: RoundTimes) -> RoundId {
        let old = self.drops().rounds[&before].clone();
        let name = DropRound::new(old.name.drop, times.slot_ms, false);
        if let Some(known) = self.drops().round_named(name) {
            return known;
        }
        let comes_after = (old.closes_ms..NEVER).contains(&times.opens_ms);
        if old.closes_ms <= self.at.time_ms || (old.has_begun && comes_after) {
            return self.add_round(name);
        }
        if !old.has_begun {
            self.round_mut(before).name = name;
        }
        self.note_drop(DropCase::BegunSlotMoved, old.has_begun);
        before
    }

    fn end_due_trial(&mut self, name: SaleName) {
        let drops = self.drops();
        let Some(trial) = drops.all[&name].trial else { return };
        let real = &drops.rounds[&drops.all[&name].round];
        let ends = [drops.rounds[&trial].closes_ms, real.begins_ms, real.closes_ms];
        if ends.iter().any(|end_ms| *end_ms <= self.at.time_ms) {
            self.close_round(trial);
            self.round_mut(trial).revokes_holds = true;
            self.drop_mut(name).trial = None;
            self.drop_mut(name).testers.clear();
        }
    }

    fn past_rounds(&self, name: SaleName) -> Vec<RoundId> {
        let drop = &self.drops().all[&name];
        let mut rounds = self.drops().rounds_of(name);
        rounds.retain(|round| ![drop.round, drop.front()].contains(round));
        rounds
    }

    fn forget_unused_rounds(&mut self, name: SaleName) {
        for round in self.past_rounds(name) {
            let drops = self.drops_mut();
            let has_lines = drops.lines.iter().any(|line| line.round == round);
            if !has_lines && drops.rounds[&round].ended_draws.is_empty() {
                drops.rounds.remove(&round);
            }
        }
    }

    /// Returns when to look again. `None` if the last round is due, and with it the drop.
    fn forget_oldest_round(&mut self, name: SaleName) -> Option<u64> {
        let now_ms = self.at.time_ms;
        let drop = &self.drops().all[&name];
        let past = self.past_rounds(name).first().copied();
        let oldest = past.unwrap_or(drop.round);
        let periods = drop.offers.keys().map(|product| self.state.purchases.period_ms(*product));
        let keep_ms = periods.chain([drop.terms.keep_ms]).fold(self.state.retention_ms, u64::max);
        let due_ms = self.drops().rounds[&oldest].closes_ms.saturating_add(keep_ms);
        if now_ms < due_ms {
            return Some(due_ms);
        }
        let held = self.drops().results(|line| line.round == oldest).held();
        if held > 0 || self.state.restore.is_paused {
            return Some(now_ms + FORGET_RETRY_MS);
        }
        self.drops_mut().rounds.remove(&past?);
        self.note_drop(DropCase::RoundForgotten, true);
        Some(now_ms + 1)
    }

    fn copy_terms_to_sale(&mut self, name: SaleName) {
        let drop = self.drops().all[&name].clone();
        let ModelRound { opens_ms, closes_ms, .. } = self.drops().rounds[&drop.front()];
        let sale = self.sale_mut(name);
        sale.settings = SaleSettings {
            opens_ms: if closes_ms <= opens_ms { NEVER } else { opens_ms },
            closes_ms: if closes_ms == NEVER { 0 } else { closes_ms },
            requires_ticket: drop
                .terms
                .room
                .map_or(drop.terms.needs_ticket, |_| !sale.is_room_off()),
            user_rate: drop.terms.user_rate,
            sale_rate: drop.terms.sale_rate,
        };
        sale.keeps_opening = false;
        sale.per_user_limit = drop.terms.limit;
        sale.key_limits = drop.terms.key_limits;
        sale.line_secret = drop.draws.first().map(|draw| draw.signing_key);
        sale.products = drop.offers.into_keys().collect();
    }
}
