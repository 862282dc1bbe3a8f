//! Limits that count all rounds of a drop together.
//!
//! They have a *lasting* scope, which is a period that never ends. It has the sum of the tallies of
//! all rounds that are newer than itself. The latest older rounds become lasting scopes too, so a
//! new limit counts their orders without copying a tally.

use sluice_protocol::drops::NEVER;
use sluice_protocol::text::KeyKind;

use super::table::{LedgerDrop, UsedPeriod};
use crate::admission::{OldPortion, check_limit, round_growth, units_where};
use crate::demand::BasketDemand;
use crate::outcome::Refusal;
use crate::{Drops, LimitCheck, Offering};

/// A new limit counts this many rounds beside the present one. Each costs every order a lookup.
const EARLIER_ROUNDS_MAX: usize = 63;

impl UsedPeriod {
    pub(super) fn is_lasting(&self) -> bool {
        self.start_ms == NEVER
    }
}

impl LedgerDrop {
    /// The first one has the sum.
    pub(super) fn lasting_scopes(&self) -> impl Iterator<Item = u32> {
        self.periods.iter().filter(|period| period.is_lasting()).map(|period| period.scope)
    }
}

impl Drops {
    /// The scope to which the tallies of a round are added.
    #[inline]
    fn sum_scope(&self, round: u32) -> Option<u32> {
        let scope = self.owner(round).lasting_scopes().next()?;
        (round > scope && !self.rounds[&round].name().is_trial).then_some(scope)
    }

    fn counts_in_all_slots(&self, drop: &LedgerDrop, round: u32) -> bool {
        self.round(round).is_some_and(|round| round.sale == drop.sale)
            && (self.sum_scope(round).is_some() || drop.lasting_scopes().any(|it| it == round))
    }
}

impl Offering<'_> {
    /// Begins or ends the lasting scopes. Call it after the terms of a drop have changed.
    pub(super) fn fit_lasting_scopes(&mut self, sale: u64) {
        let drop = &self.drops.drops[&sale];
        let is_needed = drop.terms.has_limit_in_all_slots();
        if is_needed == drop.lasting_scopes().next().is_some() {
            return;
        }
        if !is_needed {
            self.drops.drop_mut(sale).periods.retain(|period| !period.is_lasting());
            return self.limits.restart_tally_sweep();
        }
        let others = self.drops.rounds_from(drop.name, 0).rev();
        let others = others.filter(|it| it.number != drop.round && !it.name().is_trial);
        let mut scopes = Vec::from_iter(others.take(EARLIER_ROUNDS_MAX).map(|it| it.number));
        scopes.push(drop.round);
        scopes.insert(0, self.drops.new_scope());
        let lasting =
            |scope| UsedPeriod { kind: KeyKind::USER, start_ms: NEVER, last_ms: NEVER, scope };
        self.drops.drop_mut(sale).periods.extend(scopes.into_iter().map(lasting));
    }

    /// Call it with each change of the ordered units that a user or a key has in a round.
    #[inline]
    pub(super) fn count_in_all_slots(&mut self, round: u32, holder: u64, units: i64) {
        if self.sales.has_key_limits()
            && let Some(scope) = self.drops.sum_scope(round)
        {
            self.limits.add_to_tally(scope, holder, units);
        }
    }
}

impl LimitCheck<'_> {
    /// Refuses if a user or a key would have too many units in the drop of this round. `leaves`
    /// says which old portions no longer count. A trial counts only its own orders.
    pub(super) fn check_all_slots(
        &self,
        demand: &BasketDemand,
        round: u32,
        holder: u64,
        limit: u32,
        old: &[OldPortion],
        leaves: impl Fn(&OldPortion) -> bool,
    ) -> Result<(), Refusal> {
        let drop = self.drops.owner(round);
        let units_in = |scope| self.limits.tallies().get(scope, holder).units;
        let counts = |round| self.drops.counts_in_all_slots(drop, round);
        if !counts(round) {
            return check_limit(limit, round_growth(demand, round, old, leaves), || {
                units_in(round)
            });
        }
        let wanted = demand.products.iter().filter(|it| counts(it.round)).map(|it| it.ordered);
        let released = units_where(old, |it| counts(it.round) && !it.is_component && leaves(it));
        let growth = wanted.sum::<u64>().saturating_sub(released);
        check_limit(limit, growth, || drop.lasting_scopes().map(units_in).sum())
    }
}
