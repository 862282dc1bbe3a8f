//! Begins, ends and forgets the rounds of a drop by its calendar. This happens at the start of the
//! first entry that has the time, before its commands.
//!
//! Large drops that have ended also lose the offers that nobody has ordered, the oldest drop first.
//! So a shop can offer its whole catalogue in one drop after another. The latest drops stay whole,
//! because staff may open them again.

use std::collections::BTreeSet;
use std::sync::Arc;

use sluice_protocol::drops::{EditKind, NEVER};

use crate::rules::planning::Planning;
use crate::state::catalogue::NO_ROUND;
use crate::state::drops::{DropOffers, LedgerRound};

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
            for sale in self.drops.due_at(self.log.now_ms()) {
                self.advance_drop(sale);
                self.remove_due_rounds();
            }
            surplus.into_iter().for_each(|sale| self.trim_drop(sale));
        }
        self.drops.expire_drafts(self.log.now_ms());
        if self.limits.tallies().unswept() > 0 {
            let periods = self.drops.iter().flat_map(|drop| &drop.periods);
            let periods: BTreeSet<u32> = periods.map(|period| period.scope).collect();
            self.limits.sweep_tallies(|it| self.drops.round(it).is_some() || periods.contains(&it));
        }
    }

    /// Makes the rounds, the sale, the rooms and the offers of a drop follow its terms and the
    /// time. [`Self::remove_due_rounds`] follows after the command.
    pub(crate) fn advance_drop(&mut self, sale: u64) {
        let now_ms = self.log.now_ms();
        self.drops.begin_advance(sale, now_ms);
        self.drops.follow_calendar(sale, now_ms);
        self.end_trial_if_due(sale);
        let draws_ms = self.arrange_draws(sale);
        let lists_ms = self.lists.arrange(sale, self.drops, self.sales, self.log.position());
        if !self.log.rules().removes_between_commands {
            self.remove_due_rounds();
            if !self.drops.has(sale) {
                return;
            }
        }
        self.offering().mirror_sale(sale);
        self.drops.index_sharing(sale);
        for slot in Arc::clone(&self.drops.existing(sale).offers).keys() {
            self.holds().attach_offer(*slot);
        }
        self.reception().step_room_of(sale);

        let drop = self.drops.existing(sale);
        let rounds = [drop.round, drop.front_round()].map(|it| self.drops.existing_round(it));
        let of_rounds = rounds.iter().flat_map(|it| [it.begins_ms, it.opens_ms, it.closes_ms]);
        let of_draws = drop.draws.iter().map(|draw| draw.start_ms);
        let times = of_rounds.chain(of_draws).chain([draws_ms.min(lists_ms), drop.wakes_ms]);
        let wakes_ms = times.filter(|time_ms| *time_ms > now_ms).min().unwrap_or(NEVER);
        self.drops.set_wake(sale, wakes_ms);
    }

    /// Removes the unused and the old rounds of the drops that have advanced, and a drop with its
    /// last round. Call it between commands, so that none loses what it is working on.
    pub(crate) fn remove_due_rounds(&mut self) {
        for (sale, earlier) in self.drops.take_advanced() {
            earlier.into_iter().for_each(|round| self.drops.forget_if_unused(round));
            let Some(wakes_ms) = self.drops.get(sale).map(|drop| drop.wakes_ms) else {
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
        let drop = self.drops.remove(sale);
        if self.log.rules().ended_drops {
            self.drops.remember_name(&drop, self.sales.is_room_off(sale));
        }
        self.lists.arrange(sale, self.drops, self.sales, self.log.position());
        self.rooms.set_aside(sale);
        for draw in &drop.draws {
            self.rooms.end_later(draw.line_id, drop.name);
        }
        self.sales.remove(sale);
        self.limits.restart_tally_sweep();
    }

    /// Revokes the holds of a round. The ban sweep cancels them.
    pub(super) fn revoke_holds(&mut self, round: u32) {
        let round = self.drops.round_mut(round);
        round.is_called_off = true;
        if round.results.held() > 0 {
            self.limits.restart_ban_sweep();
        }
    }

    /// A trial also ends when the real round begins or ends.
    fn end_trial_if_due(&mut self, sale: u64) {
        let drop = self.drops.existing(sale);
        let Some(trial) = self.drops.round(drop.trial) else { return };
        let real = self.drops.existing_round(drop.round);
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
        let drop = self.drops.existing(sale);
        let periods = drop.offers.keys().map(|slot| self.stock.get(*slot).returns().period_ms);
        let keep_ms =
            periods.fold(drop.terms.keep_ms.max(self.log.settings().retention_ms), u64::max);
        let is_past = |round: &&LedgerRound| ![drop.round, drop.trial].contains(&round.number);
        let past = self.drops.rounds_from(drop.name, 0).find(is_past);
        let oldest = past.unwrap_or(self.drops.existing_round(drop.round));
        let due_ms = oldest.closes_ms.saturating_add(keep_ms);
        if due_ms > self.log.now_ms() {
            return Some(due_ms);
        }
        if oldest.results.held() > 0 || self.log.is_paused() {
            return Some(self.log.now_ms().saturating_add(FORGET_RETRY_MS));
        }
        self.drops.forget_round(past?.number);
        self.limits.restart_tally_sweep();
        Some(self.log.now_ms().saturating_add(1))
    }

    /// When a drop that has just advanced must wake, so that this entry need not trim one too.
    pub(super) fn trim_ms(&self, sale: u64) -> u64 {
        let round = self.drops.existing_round(self.drops.existing(sale).round);
        let is_due = self.log.rules().trims_ended_drops
            && round.closes_ms <= self.log.now_ms()
            && self.drops.first_with_surplus().is_some();
        if is_due { self.log.now_ms().saturating_add(1) } else { NEVER }
    }

    /// Call it before the drops advance.
    pub(super) fn drop_to_trim(&self) -> Option<u64> {
        self.log.rules().trims_ended_drops.then(|| self.drops.first_with_surplus())?
    }

    /// It makes a revision, so older plans are refused, and a restored ledger can repeat it.
    pub(super) fn trim_drop(&mut self, sale: u64) {
        let drops = &mut *self.drops;
        let Some(kept) = drops.get(sale).map(|drop| drops.ordered_offers(drop)) else {
            return;
        };
        let drop = drops.drop_mut(sale);
        let earlier = Arc::clone(&drop.offers);
        let terms = drop.terms.clone();
        drop.revision += 1;
        drop.memo = Arc::default();
        let removed = earlier.len() - kept.len();
        let summary = format!("\tno longer lists {removed} products that nobody has ordered");
        self.record_edit(sale, "", EditKind::Summary(summary));
        self.set_drop_terms(sale, terms, Arc::new(kept));
        self.journal().announce_revision(sale, &earlier, true);
        self.remove_due_rounds();
    }
}
