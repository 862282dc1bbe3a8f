//! Begins, ends and forgets the rounds of a drop by its calendar. This happens at the start of the
//! first entry that has the time, before its commands.

use std::collections::BTreeSet;
use std::sync::Arc;

use sluice_protocol::DropRound;
use sluice_protocol::drops::{NEVER, RoundTimes};

use super::table::{DropOffers, LedgerRound};
use crate::Planning;
use crate::catalogue::offer::NO_ROUND;

/// How long a round waits that is due to be forgotten, but cannot be yet, in milliseconds.
const FORGET_RETRY_MS: u64 = 60_000;

impl Planning<'_, '_> {
    /// Does all for the drops that depends only on time.
    #[inline]
    pub(crate) fn advance_drops(&mut self) {
        if self.drops.next_wake_ms().is_some_and(|time_ms| time_ms <= self.log.now_ms())
            && !self.log.is_paused()
        {
            let surplus = self.drop_to_trim();
            let due = self.drops.wakes.range(..=(self.log.now_ms(), u64::MAX));
            for sale in due.map(|(_, sale)| *sale).collect::<Vec<_>>() {
                self.advance_drop(sale);
                self.remove_due_rounds();
            }
            surplus.into_iter().for_each(|sale| self.trim_drop(sale));
        }
        self.offering().expire_drafts();
        if self.limits.tallies().unswept() > 0 {
            let periods = self.drops.drops.values().flat_map(|drop| &drop.periods);
            let periods: BTreeSet<u32> = periods.map(|period| period.scope).collect();
            self.limits
                .sweep_tallies(|it| self.drops.rounds.contains_key(&it) || periods.contains(&it));
        }
    }

    /// Makes the rounds, the sale, the lines and the offers of a drop follow its terms and the
    /// time. [`Self::remove_due_rounds`] follows after the command.
    pub(crate) fn advance_drop(&mut self, sale: u64) {
        let now_ms = self.log.now_ms();
        let drop = self.drops.drop_mut(sale);
        drop.advanced_ms = now_ms;
        let earlier = [drop.round, drop.trial];
        self.drops.set_wake(sale, NEVER);
        self.drops.advanced_ms = now_ms;
        self.follow_calendar(sale);
        self.end_trial_if_due(sale);
        let lists_ms = self.arrange_draws(sale).min(self.arrange_lists(sale));
        self.drops.advanced.push((sale, earlier));
        if !self.log.rules().removes_between_commands {
            self.remove_due_rounds();
            if !self.drops.has(sale) {
                return;
            }
        }
        self.offering().mirror_sale(sale);
        self.drops.index_sharing(sale);
        for slot in Arc::clone(&self.drops.drops[&sale].offers).keys() {
            self.holds().attach_offer(*slot);
        }
        self.waves().step_line_of(sale);

        let drop = &self.drops.drops[&sale];
        let rounds = [drop.round, drop.front_round()].map(|it| &self.drops.rounds[&it]);
        let of_rounds = rounds.iter().flat_map(|it| [it.begins_ms, it.opens_ms, it.closes_ms]);
        let of_draws = drop.draws.iter().map(|draw| draw.start_ms);
        let times = of_rounds.chain(of_draws).chain([lists_ms, drop.wakes_ms]);
        let wakes_ms = times.filter(|time_ms| *time_ms > now_ms).min().unwrap_or(NEVER);
        self.drops.set_wake(sale, wakes_ms);
    }

    /// Removes the unused and the old rounds of the drops that have advanced, and a drop with its
    /// last round. Call it between commands, so that none loses what it is working on.
    pub(crate) fn remove_due_rounds(&mut self) {
        for (sale, earlier) in std::mem::take(&mut self.drops.advanced) {
            earlier.into_iter().for_each(|round| self.forget_if_unused(round));
            let Some(wakes_ms) = self.drops.drops.get(&sale).map(|drop| drop.wakes_ms) else {
                continue;
            };
            match self.forget_old_rounds(sale) {
                Some(forget_ms) => {
                    self.drops.set_wake(sale, wakes_ms.min(forget_ms).min(self.trim_ms(sale)));
                }
                None => self.remove_drop(sale),
            }
        }
    }

    /// Removes a drop with its results. Its orders keep their labels.
    pub(crate) fn remove_drop(&mut self, sale: u64) {
        self.replace_offers(sale, Arc::new(DropOffers::new()));
        let drop = self.drops.drops.remove(&sale).expect("the sale is a drop");
        if self.log.rules().ended_drops {
            let is_room_off = self.sales.is_room_off(sale);
            self.drops.ended.add(drop.name, &drop.terms, is_room_off);
        }
        self.drops.wakes.remove(&(drop.wakes_ms, sale));
        self.drops.index_sharing(sale);
        self.drops.rounds.retain(|_, round| round.sale != sale);
        self.drops.rounds_by_name.retain(|name, _| name.drop != drop.name);
        self.arrange_lists(sale);
        self.rooms.set_aside(sale);
        for draw in &drop.draws {
            self.rooms.end_later(draw.line_id, drop.name);
        }
        self.sales.remove(sale);
        self.limits.restart_tally_sweep();
    }

    fn forget_if_unused(&mut self, number: u32) {
        let Some(round) = self.drops.rounds.get(&number) else { return };
        let drop = self.drops.owner(number);
        let is_unused = round.units.is_empty() && round.draws.is_empty();
        if is_unused && ![drop.round, drop.trial].contains(&number) {
            self.drops.rounds_by_name.remove(&round.name());
            self.drops.rounds.remove(&number);
        }
    }

    /// Revokes the holds of a round. The ban sweep cancels them.
    pub(super) fn revoke_holds(&mut self, round: u32) {
        let round = self.drops.round_mut(round);
        round.is_called_off = true;
        if round.results.held() > 0 {
            self.limits.restart_ban_sweep();
        }
    }

    fn follow_calendar(&mut self, sale: u64) {
        let now_ms = self.log.now_ms();
        let drop = &self.drops.drops[&sale];
        let present = drop.round;
        let lead_ms = drop.lead_ms();
        let times = drop.terms.calendar.round_at(now_ms).filter(|_| drop.called_off_ms.is_none());
        let next = times.map(|times| self.round_for(sale, times));
        if next != Some(present) {
            let ended = self.drops.round_mut(present);
            ended.closes_ms = ended.closes_ms.min(now_ms);
        }
        let Some((times, next)) = times.zip(next) else { return };
        self.drops.drop_mut(sale).round = next;
        let round = self.drops.round_mut(next);
        round.begins_ms = times.start_ms(lead_ms);
        round.opens_ms = times.opens_ms;
        round.closes_ms = times.closes_ms;
        round.has_begun |= round.begins_ms <= now_ms;
    }

    /// The round that gets these times. A change of the calendar must neither give a round that has
    /// begun a second quota, nor take the waiting users from one that has not.
    fn round_for(&mut self, sale: u64, times: RoundTimes) -> u32 {
        let drop = &self.drops.drops[&sale];
        let name = DropRound::new(drop.name, times.slot_ms, false);
        let present = &self.drops.rounds[&drop.round];
        let number = present.number;
        let earlier_name = present.name();
        if present.closes_ms > self.log.now_ms() && !self.drops.rounds_by_name.contains_key(&name) {
            if !present.has_begun {
                self.drops.rounds_by_name.remove(&earlier_name);
                self.drops.rounds_by_name.insert(name, number);
                self.drops.round_mut(number).label = name.to_text();
            } else if times.opens_ms < present.closes_ms || times.opens_ms == NEVER {
                return number;
            }
        }
        self.drops.find_or_add_round(sale, name)
    }

    /// A trial also ends when the real round begins or ends.
    fn end_trial_if_due(&mut self, sale: u64) {
        let drop = &self.drops.drops[&sale];
        let Some(trial) = self.drops.rounds.get(&drop.trial) else { return };
        let real = &self.drops.rounds[&drop.round];
        let ends_ms = trial.closes_ms.min(real.begins_ms).min(real.closes_ms);
        if ends_ms <= self.log.now_ms() {
            let drop = self.drops.drop_mut(sale);
            let trial = std::mem::replace(&mut drop.trial, NO_ROUND);
            drop.testers.clear();
            self.revoke_holds(trial);
            let trial = self.drops.round_mut(trial);
            trial.closes_ms = trial.closes_ms.min(self.log.now_ms());
        }
    }

    /// Forgets the oldest round if it is due, and returns when to look again. `None` if the whole
    /// drop is due.
    fn forget_old_rounds(&mut self, sale: u64) -> Option<u64> {
        let drop = &self.drops.drops[&sale];
        let periods = drop.offers.keys().map(|slot| self.stock.get(*slot).returns().period_ms);
        let keep_ms =
            periods.fold(drop.terms.keep_ms.max(self.log.settings().retention_ms), u64::max);
        let is_past = |round: &&LedgerRound| ![drop.round, drop.trial].contains(&round.number);
        let past = self.drops.rounds_from(drop.name, 0).find(is_past);
        let oldest = past.unwrap_or(&self.drops.rounds[&drop.round]);
        let due_ms = oldest.closes_ms.saturating_add(keep_ms);
        if due_ms > self.log.now_ms() {
            return Some(due_ms);
        }
        if oldest.results.held() > 0 || self.log.is_paused() {
            return Some(self.log.now_ms().saturating_add(FORGET_RETRY_MS));
        }
        self.forget_round(past?.number);
        Some(self.log.now_ms().saturating_add(1))
    }

    fn forget_round(&mut self, number: u32) {
        let round = self.drops.rounds.remove(&number).expect("the round was found");
        self.drops.rounds_by_name.remove(&round.name());
        self.limits.restart_tally_sweep();
        if !round.name().is_trial {
            let sums = Arc::make_mut(&mut self.drops.drop_mut(round.sale).earlier_results);
            for (slot, units) in &round.units {
                *sums.entry(*slot).or_default() += units.results;
            }
        }
    }
}
