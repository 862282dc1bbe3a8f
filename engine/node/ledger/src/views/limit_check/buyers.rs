//! Who a buyer is: the bans, the keys that an order gets, and whether they allow its units.

use std::sync::Arc;

use sluice_protocol::key_limit::KeyLimit;
use sluice_protocol::limits::ORDER_KEYS_MAX;
use sluice_protocol::stock::{REASON_CALLED_OFF, UserSpelling};
use sluice_protocol::text::{BuyerKey, STORED_KEYS_MAX};
use sluice_protocol::{InvalidCause, ReservationState, UserId, UserKey};

use super::LimitCheck;
use crate::state::limits::{HASH_MIN, PaddedUsers, key_holder};
use crate::state::records::IdUse;
use crate::views::demand::{CartDemand, LimitScope, OldPortion, ProductDemand};
use crate::vocabulary::outcome::{Refusal, check_limit, ensure};

impl LimitCheck<'_> {
    /// Whether an order without keys in its request can have any, or lack a required one.
    #[inline]
    pub(crate) fn uses_keys(&self) -> bool {
        self.limits.secret_id() != 0 || self.orders.key_rows() > 0 || self.sales.has_key_limits()
    }

    /// Refuses if a key was made with another secret than the earlier ones. All limits
    /// and bans would miss it.
    #[inline]
    pub(crate) fn check_secret(&self, given: &[BuyerKey]) -> Result<(), Refusal> {
        let Some(first) = given.first() else { return Ok(()) };
        let stored = self.limits.secret_id();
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
        demand: &mut CartDemand,
        user: u64,
        given: &[BuyerKey],
        earlier: &[BuyerKey],
    ) -> Result<(), Refusal> {
        let CartDemand { keys, products, .. } = demand;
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
        demand: &CartDemand,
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
        demand: &CartDemand,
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
    pub(crate) fn check_required_keys(&self, demand: &CartDemand) -> Result<(), Refusal> {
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
    pub(crate) fn renews_until(&self, demand: &CartDemand, clock_ms: u64) -> bool {
        let limits = demand.products.iter().flat_map(|wanted| self.key_limits_for(wanted));
        let mut periods = limits.filter_map(|limit| limit.renewal.period_at(self.log.now_ms()));
        periods.any(|(_, end_ms)| end_ms <= clock_ms)
    }

    /// The refusal `Banned`, if the user has a ban.
    #[inline]
    pub(crate) fn ban_refusal(&self, user: u64) -> Option<Refusal> {
        let ban = self.limits.bans().in_force(user, self.log.now_ms())?;
        Some(Refusal::Banned { terms: ban.terms, key: None })
    }

    /// The reason, if a ban of its user or of a key has revoked the hold in this slot, or the end
    /// of its drop has. A round that was called off has holds only until the sweep has ended.
    #[inline(always)]
    pub(crate) fn revocation_reason(&self, slot: u32) -> Option<u32> {
        if self.limits.bans().sweep().is_running() && self.has_lost_round(slot) {
            return Some(REASON_CALLED_OFF);
        }
        self.ban_reason(slot)
    }

    /// The reason, if a ban of its user or of a key has revoked the hold in this slot.
    #[inline]
    pub(crate) fn ban_reason(&self, slot: u32) -> Option<u32> {
        if self.limits.bans().is_empty() {
            return None;
        }
        let keys = self.orders.keys_of(slot).iter().map(|key| key.number().0);
        let numbers = std::iter::once(self.orders.get(slot).user).chain(keys);
        let in_force = |number| self.limits.bans().in_force(number, self.log.now_ms());
        let mut bans = numbers.filter_map(in_force).filter(|ban| ban.terms.cancels_holds);
        bans.find(|ban| !self.may_follow_lost_sale(ban.since.time_ms)).map(|ban| ban.terms.reason)
    }

    /// The lost cluster may have sold a hold before its buyer was banned. So a ban that staff
    /// repeat in the pause ends holds only when the payments are decided.
    fn may_follow_lost_sale(&self, banned_ms: u64) -> bool {
        self.log.is_paused()
            && self.log.rules().decides_claims
            && banned_ms > self.log.restore().missing_from_ms
    }

    /// Whether the unit counts of a user and of the keys of a demand can count one of its products.
    pub(crate) fn can_count(&self, user: u64, demand: &CartDemand, wanted: &ProductDemand) -> bool {
        self.limits.unit_counts().can_add(user, wanted.known_slot(), wanted.units())
            && self.limits.can_add_key_units(&demand.keys, wanted.known_slot(), wanted.units())
    }

    /// Whether this is a hold that is due or revoked.
    pub(crate) fn is_ending(&self, slot: u32) -> bool {
        let record = self.orders.get(slot);
        record.has_state(ReservationState::Held)
            && (!record.is_held_at(self.log.cutoff_ms()) || self.revocation_reason(slot).is_some())
    }

    /// Whether the pass has rows to read, and can go on. Its totals must not push out the folded
    /// records that are still to be counted.
    pub(crate) fn is_recall_due(&self) -> bool {
        let Some(next) = self.limits.unrecalled().checked_sub(1) else { return false };
        let used = self.orders.len() as usize + self.orders.folded_portions() as usize;
        let has_space = used + STORED_KEYS_MAX < self.log.settings().records_max as usize;
        !self.log.is_paused() && (has_space || self.product_to_recall(next).is_none())
    }

    /// The product of the row in this slot, if the pass must count its buyer.
    pub(crate) fn product_to_recall(&self, slot: u32) -> Option<u32> {
        let product = self.orders.get(slot).product;
        let is_uncounted = !self.orders.portion(slot).counts_towards_limits();
        (is_uncounted && self.stock.get(product).awaits_limit()).then_some(product)
    }

    /// `None` if the ledger is not older than names. Until an entry of format 3 has settled the
    /// names, each call may read all records.
    pub(crate) fn padded_users(&self) -> Option<Arc<PaddedUsers>> {
        if let Some(padded) = self.limits.settled_padded_users() {
            return Some(Arc::clone(padded));
        }
        self.stock.is_older_than_names().then(|| Arc::new(self.find_padded_users()))
    }

    /// How the ledger reads the text of a user.
    pub(crate) fn spelling_of(&self, text: &[u8], hash: UserId) -> UserSpelling {
        if UserKey::padded_number(text).is_none() {
            return UserSpelling::default();
        }
        let Some(padded) = self.padded_users() else { return UserSpelling::default() };
        UserSpelling { is_number: !padded.is_name(hash), has_exceptions: padded.has_names() }
    }

    #[cold]
    fn find_padded_users(&self) -> PaddedUsers {
        let mut names = Vec::new();
        if !self.log.reached_rules().texts {
            return PaddedUsers::new(names);
        }
        let is_padded = |text| UserKey::padded_number(text).is_some();
        for (record, slot) in self.orders.rows().iter().zip(0..) {
            // A buyer total has no text, so each hash may be that of such a name.
            let may_be_name = record.kind() == IdUse::BuyerTotal && record.user >= HASH_MIN;
            if may_be_name || is_padded(self.orders.texts().get(slot).user) {
                names.push(record.user);
            }
        }
        let banned = self.limits.stored_bans().map(|ban| ban.user);
        names.extend(
            banned.filter(|user| is_padded(self.limits.banned_name(*user))).map(|user| user.0),
        );
        PaddedUsers::new(names)
    }
}
