//! The limits of a drop for keys, for periods and for unpaid holds. Nothing here changes the
//! ledger. The rule of admission checks the limits of a user in a round itself.

use std::borrow::Cow;

use sluice_protocol::key_limit::KeyLimit;
use sluice_protocol::text::{BuyerKey, KeyKind};
use sluice_protocol::{DropRound, UserId};

use super::LimitCheck;
use crate::state::catalogue::NO_ROUND;
use crate::state::limits::key_holder;
use crate::views::demand::{CartDemand, OldPortion, ProductDemand, round_growth, units_where};
use crate::vocabulary::outcome::{Refusal, check_limit};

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
        demand: &CartDemand,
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
        demand: &CartDemand,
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
                Some((start_ms, _)) if self.drops.existing_round(round).name().is_trial => {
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

    /// Refuses if a user or a key would have too many units in the drop of this round. `leaves`
    /// says which old portions no longer count. A trial counts only its own orders.
    pub(super) fn check_all_slots(
        &self,
        demand: &CartDemand,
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

    pub(crate) fn is_in_called_off_round(&self, slot: u32) -> bool {
        self.drops.round(self.round_of(slot)).is_some_and(|round| round.is_called_off)
    }

    /// The round that sells the product of this portion now, if anybody could buy there at once.
    /// So a late payment takes nobody's turn, and nothing of a quota.
    pub(crate) fn serving_round(&self, slot: u32) -> Option<u32> {
        let offer = self.stock.get(self.orders.get(slot).product).offer()?;
        let drop = self.drops.owner(offer.round);
        let sale = self.sales.existing(offer.sale);
        let own = DropRound::from_text(self.orders.texts().get(slot).round);
        let is_trial = offer.round == drop.trial || own.is_some_and(|round| round.is_trial);
        let now_ms = self.log.now_ms();
        let is_open = self.orders.portion(slot).is_component()
            || (offer.schedule.has_opened(now_ms) && !offer.schedule.has_closed(now_ms));
        let is_rationed = offer.has_quota()
            || offer.has_usual_orders
            || drop.terms.room.is_some()
            || sale.settings().requires_ticket;
        (offer.is_running && is_open && sale.pause.is_none() && !is_trial && !is_rationed)
            .then_some(offer.round)
    }

    /// The sale in whose present line the user of this portion has had a turn.
    pub(crate) fn sale_of_turn(&self, slot: u32) -> Option<u64> {
        match self.round_of(slot) {
            NO_ROUND => Some(self.stock.get(self.orders.get(slot).product).sale()),
            round => {
                let drop = self.drops.owner(round);
                (drop.front_round() == round).then_some(drop.sale)
            }
        }
    }

    /// Whether the terms of the portion in this slot allow a late confirm.
    pub(crate) fn terms_allow_late_confirm(&self, slot: u32) -> bool {
        let product = self.orders.get(slot).product;
        match self.round_of(slot) {
            NO_ROUND => self.stock.get(product).allows_late_confirms(),
            round => self.shelf().offer_in(round, product).allows_late_confirms,
        }
    }

    pub(crate) fn keeps_in_round(&self, round: u32, key: &BuyerKey, is_paid: bool) -> bool {
        let limits = self.drops.round(round).map(|round| self.sales.key_limits(round.sale));
        limits.into_iter().flatten().any(|limit| keeps_count_of(limit, key, is_paid))
    }
}

pub(crate) fn keeps_count_of(limit: &KeyLimit, key: &BuyerKey, is_paid: bool) -> bool {
    let counts_key = limit.kind == key.kind && limit.renews() == key.period_start_ms().is_some();
    // The payment must bring a required key again, and the units count from then on.
    let counts_later = !is_paid && limit.is_required() && limit.kind != KeyKind::USER;
    limit.keeps_count() && counts_key && !counts_later
}
