//! The limits of a drop for keys, for periods and for unpaid holds. Nothing here changes the
//! ledger. The rule of admission checks the limits of a user in a round itself.

use std::borrow::Cow;

use sluice_protocol::UserId;
use sluice_protocol::key_limit::KeyLimit;
use sluice_protocol::text::{BuyerKey, KeyKind};

use super::table::{LedgerDrop, UsedPeriod};
use crate::LimitCheck;
use crate::admission::{OldPortion, check_limit, round_growth};
use crate::catalogue::offer::NO_ROUND;
use crate::demand::{BasketDemand, ProductDemand};
use crate::limits::keys::key_holder;
use crate::outcome::Refusal;

impl LedgerDrop {
    /// The periods that can have orders from a start to an end. There are several after the limit
    /// has got longer periods.
    pub(super) fn periods_within(
        &self,
        kind: KeyKind,
        (start_ms, end_ms): (u64, u64),
    ) -> impl Iterator<Item = &UsedPeriod> + Clone {
        let periods = self.periods.iter().filter(move |period| period.kind == kind);
        periods.filter(move |period| period.start_ms < end_ms && period.last_ms >= start_ms)
    }
}

impl<'p> LimitCheck<'p> {
    /// The limits for keys that apply to a product of a demand.
    #[inline]
    pub(crate) fn key_limits_for(self, wanted: &ProductDemand) -> &'p [KeyLimit] {
        match wanted.round {
            NO_ROUND => self.sales.key_limits(wanted.sale),
            round => &self.drops.owner(round).terms.key_limits,
        }
    }

    /// The keys of an order that its next version gets. If this enters a round with a limit that
    /// renews, it is a purchase of today. An old period would be a way around that limit.
    #[inline]
    pub(crate) fn keys_to_pass<'k>(
        &self,
        demand: &BasketDemand,
        old: &[OldPortion],
        keys: &'k [BuyerKey],
    ) -> Cow<'k, [BuyerKey]> {
        let enters_round = |wanted: &ProductDemand| {
            wanted.round != NO_ROUND
                && old.iter().all(|portion| portion.round != wanted.round)
                && self.key_limits_for(wanted).iter().any(KeyLimit::renews)
        };
        if keys.is_empty() || !demand.ordered().iter().any(enters_round) {
            return keys.into();
        }
        keys.iter().copied().filter(|key| key.period_start_ms().is_none()).collect()
    }

    /// The refusal if this product begins one hold too many for its user.
    #[inline]
    pub(crate) fn unpaid_refusal(&self, wanted: &ProductDemand, user: u64) -> Option<Refusal> {
        let limit = self.drops.owner(wanted.round).terms.unpaid_holds;
        let holds =
            (limit > 0).then(|| self.limits.tallies().get(wanted.round, user).unpaid_holds)?;
        (holds >= limit.into()).then_some(Refusal::TooManyUnpaid { limit, holds, component: 0 })
    }

    /// Refuses if a key of the demand would have too many units, or its user in all slots.
    pub(crate) fn check_keys_in_round(
        &self,
        demand: &BasketDemand,
        round: u32,
        user: u64,
        old: &[OldPortion],
    ) -> Result<(), Refusal> {
        let drop = self.drops.owner(round);
        let began_ms = demand.keys.iter().filter_map(BuyerKey::period_start_ms).max();
        let old_keys = old.first().map_or(&[][..], |it| self.orders.keys_of(it.keys_slot));
        let had = |number: UserId| old_keys.iter().any(|key| key.number() == number);
        if let limit @ 1.. = drop.terms.added.limit_in_all_slots {
            self.check_all_slots(demand, round, user, limit, old, |it| it.frees_limits)
                .map_err(|refusal| refusal.of_key(KeyKind::USER, 0))?;
        }
        for limit in &drop.terms.key_limits {
            let Some(holder) = key_holder(limit.kind, user, &demand.keys) else { continue };
            if drop.terms.counts_all_slots(limit) {
                let leaves = |it: &OldPortion| had(holder) && it.frees_keys;
                self.check_all_slots(demand, round, holder.0, limit.units(), old, leaves)
                    .map_err(|refusal| refusal.of_key(limit.kind, 0))?;
                continue;
            }
            let key_of = |start_ms| BuyerKey::of_period(limit.kind, holder, start_ms).number();
            let period = limit.renewal.period_at(began_ms.unwrap_or(self.log.now_ms()));
            let (had_key, units) = match period {
                None => (had(holder), self.limits.tallies().get(round, holder.0).units),
                // A trial spends no period, so its round counts for one.
                Some((start_ms, _)) if self.drops.rounds[&round].name().is_trial => {
                    (had(key_of(start_ms)), self.limits.tallies().get(round, holder.0).units)
                }
                Some(period) => {
                    let used = drop.periods_within(limit.kind, period);
                    let units =
                        used.clone().map(|it| self.limits.tallies().get(it.scope, holder.0).units);
                    (used.map(|it| key_of(it.start_ms)).any(had), units.sum())
                }
            };
            let growth = round_growth(demand, round, old, |it| had_key && it.frees_keys);
            let renews_ms = period.map_or(0, |(_, end_ms)| end_ms);
            check_limit(limit.units(), growth, || units)
                .map_err(|refusal| refusal.of_key(limit.kind, renews_ms))?;
        }
        Ok(())
    }
}
