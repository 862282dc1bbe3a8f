//! Which keys an order gets, and whether they allow its units. Nothing here changes the ledger.

use sluice_protocol::key_limit::KeyLimit;
use sluice_protocol::limits::ORDER_KEYS_MAX;
use sluice_protocol::text::{BuyerKey, KeyKind, STORED_KEYS_MAX};
use sluice_protocol::{InvalidCause, UserId};

use crate::LimitCheck;
use crate::admission::{LimitScope, OldPortion, check_limit};
use crate::demand::BasketDemand;
use crate::outcome::{Refusal, ensure};

impl LimitCheck<'_> {
    /// Whether an order without keys in its request can have any, or lack a required one.
    #[inline]
    pub(crate) fn uses_keys(&self) -> bool {
        self.limits.keys.secret_id != 0 || self.orders.key_rows() > 0 || self.sales.has_key_limits()
    }

    /// Refuses if a key was made with another secret than the earlier ones. All limits
    /// and bans would miss it.
    #[inline]
    pub(crate) fn check_secret(&self, given: &[BuyerKey]) -> Result<(), Refusal> {
        let Some(first) = given.first() else { return Ok(()) };
        let stored = self.limits.keys.secret_id;
        let known = if stored == 0 { first.secret_id() } else { stored };
        for key in given {
            let given = key.secret_id();
            ensure(given == known, Refusal::SecretDiffers { kind: key.kind, given, known })?;
        }
        Ok(())
    }

    /// Sets the keys of a demand whose products are found: those of the request, those of other
    /// kinds that the order had `earlier`, and those of periods.
    pub(crate) fn collect_keys(
        &self,
        demand: &mut BasketDemand,
        user: u64,
        given: &[BuyerKey],
        earlier: &[BuyerKey],
    ) -> Result<(), Refusal> {
        let BasketDemand { keys, products, .. } = demand;
        let is_kept = |key: &&BuyerKey| {
            key.period_start_ms().is_none() && given.iter().all(|new| new.kind != key.kind)
        };
        keys.extend(given.iter().chain(earlier.iter().filter(is_kept)));
        let own = keys.len();
        // This time lies in each period in which the first hold of the order began.
        let began_ms = earlier.iter().filter_map(BuyerKey::period_start_ms).max();
        let began_ms = began_ms.unwrap_or(self.log.now_ms());
        for limit in products.iter().flat_map(|wanted| self.key_limits_for(wanted)) {
            if let Some((start_ms, _)) = limit.renewal.period_at(began_ms)
                && let Some(holder) = key_holder(limit.kind, user, keys)
            {
                let key = BuyerKey::of_period(limit.kind, holder, start_ms);
                if !keys.contains(&key) {
                    keys.push(key);
                }
            }
        }
        ensure(own <= ORDER_KEYS_MAX, Refusal::invalid(InvalidCause::KeyKinds, own as u64))?;
        if keys.len() > STORED_KEYS_MAX {
            return Err(Refusal::invalid(InvalidCause::KeysWithRenewals, keys.len() as u64));
        }
        Ok(())
    }

    /// The refusal `Banned`, if one of these keys has a ban.
    #[inline]
    pub(crate) fn key_ban(&self, keys: &[BuyerKey]) -> Option<Refusal> {
        keys.iter().find_map(|key| Some(self.ban_refusal(key.number().0)?.of_key(key.kind, 0)))
    }

    /// The refusal for each sale and round of a demand in which its keys would have too many units.
    pub(crate) fn key_refusals(
        &self,
        demand: &BasketDemand,
        user: u64,
        old: &[OldPortion],
    ) -> Vec<(LimitScope, Refusal)> {
        let mut refusals = Vec::new();
        for (nth, wanted) in demand.products.iter().enumerate() {
            let scope = wanted.scope();
            if demand.products[..nth].iter().all(|it| it.scope() != scope) {
                let result = self.check_keys_in(scope, demand, user, old);
                refusals.extend(result.err().map(|refusal| (scope, refusal)));
            }
        }
        refusals
    }

    pub(crate) fn check_keys(
        &self,
        demand: &BasketDemand,
        sale: u64,
        user: u64,
        old: &[OldPortion],
    ) -> Result<(), Refusal> {
        let began_ms = demand.keys.iter().filter_map(BuyerKey::period_start_ms).max();
        let old_keys =
            old.first().map_or(&[][..], |portion| self.orders.keys_of(portion.keys_slot));
        for limit in self.sales.key_limits(sale) {
            let Some(mut number) = key_holder(limit.kind, user, &demand.keys) else { continue };
            let period = began_ms.and_then(|it| limit.renewal.period_at(it));
            if let Some((start_ms, _)) = period {
                number = BuyerKey::of_period(limit.kind, number, start_ms).number();
            } else if limit.renews() {
                continue;
            }
            let had_key = old_keys.iter().any(|key| key.number() == number);
            let growth =
                self.sale_growth(demand, sale, old, |portion| had_key && portion.frees_keys);
            let told = period.filter(|_| self.orders.lasting_rules().tells_renewals);
            let renews_ms = told.map_or(0, |(_, end_ms)| end_ms);
            check_limit(limit.units(), growth, || self.sale_units(sale, number.0))
                .map_err(|refusal| refusal.of_key(limit.kind, renews_ms))?;
        }
        Ok(())
    }

    /// Refuses if a sale of the demand requires a kind of key that it lacks.
    pub(crate) fn check_required_keys(&self, demand: &BasketDemand) -> Result<(), Refusal> {
        let limits = demand.products.iter().flat_map(|wanted| self.key_limits_for(wanted));
        self.check_keys_for(limits, &demand.keys)
    }

    /// Refuses if one of these limits requires a kind of key that is missing.
    pub(crate) fn check_keys_for<'a>(
        &self,
        mut limits: impl Iterator<Item = &'a KeyLimit>,
        keys: &[BuyerKey],
    ) -> Result<(), Refusal> {
        let missing = limits.find(|it| it.is_required() && key_holder(it.kind, 0, keys).is_none());
        missing.map_or(Ok(()), |limit| Err(Refusal::KeyMissing { kind: limit.kind }))
    }

    /// Whether a limit of a sale of this demand renews between ledger time and the ledger clock.
    pub(crate) fn renews_until(&self, demand: &BasketDemand, clock_ms: u64) -> bool {
        let limits = demand.products.iter().flat_map(|wanted| self.key_limits_for(wanted));
        let mut periods = limits.filter_map(|limit| limit.renewal.period_at(self.log.now_ms()));
        periods.any(|(_, end_ms)| end_ms <= clock_ms)
    }
}

/// Whose units a limit counts. `None` if the order has no such key.
pub(crate) fn key_holder(kind: KeyKind, user: u64, keys: &[BuyerKey]) -> Option<UserId> {
    if kind == KeyKind::USER {
        return Some(UserId(user));
    }
    let own = keys.iter().find(|key| key.kind == kind && key.period_start_ms().is_none());
    own.map(BuyerKey::number)
}
