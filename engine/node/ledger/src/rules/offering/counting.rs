//! Counts the portions of a round: in its results, in the offer of their product, and in the
//! tallies of their user and their keys.
//!
//! The counters stop at 0. After a restore, a round can lack the start of an order that ends.
//!
//! A limit that counts all rounds together has a *lasting* scope, which is a period that never
//! ends. It has the sum of the tallies of all rounds that are newer than itself. The latest older
//! rounds become lasting scopes too, so a new limit counts their orders without copying a tally.
//!
//! A drop can keep a part of a key's tally when its buyer is forgotten. Each forgetting announces
//! the new size of this part, and a takeover adds only what its own part lacks. So no order counts
//! twice.

use std::collections::BTreeMap;

use sluice_protocol::DropRound;
use sluice_protocol::definition::KeptTally;
use sluice_protocol::drops::{DropResults, DropUnits, NEVER};
use sluice_protocol::text::{BuyerKey, KeyKind};

use super::Offering;
use crate::state::catalogue::is_of_drop;
use crate::state::drops::UsedPeriod;
use crate::state::limits::{alias, key_holder};
use crate::state::records::Orders;

/// A drop remembers this many periods of each limit, in case the limit gets longer ones.
const PERIODS_MAX: usize = 64;

/// A new limit counts this many rounds beside the present one. Each costs every order a lookup.
const EARLIER_ROUNDS_MAX: usize = 63;

/// The subject of the alias that has this part. No product and no room has the same.
const KEPT: u64 = 1 << 31;

/// With the slot of a product, the subject of the alias that has a user's imported units.
const IMPORTED: u64 = 1 << 30;

/// A portion that belongs to a round.
#[derive(Clone, Copy)]
struct RoundPortion {
    slot: u32,
    round: u32,
    product: u32,
    user: u64,
    tier: u8,
    quantity: i64,
    is_component: bool,
}

impl RoundPortion {
    /// `None` outside drops.
    #[inline]
    fn of(orders: &Orders, slot: u32, round: u32) -> Option<Self> {
        let portion = is_of_drop(round).then(|| orders.portion(slot))?;
        Some(Self {
            slot,
            round,
            product: portion.row.product,
            user: portion.row.user,
            tier: portion.tier(),
            quantity: portion.row.quantity.into(),
            is_component: !portion.is_plain() && portion.is_component(),
        })
    }
}

/// A change of the results of a round.
#[derive(Clone, Copy)]
struct UnitsDelta {
    held: i64,
    sold: i64,
    returned: i64,
}

impl UnitsDelta {
    #[inline]
    fn apply(self, results: &mut DropResults, is_component: bool) {
        let units = if is_component { &mut results.drawn } else { &mut results.ordered };
        *units = DropUnits {
            held: units.held.saturating_add_signed(self.held),
            sold: units.sold.saturating_add_signed(self.sold),
            returned: units.returned.saturating_add_signed(self.returned),
        };
    }
}

impl Offering<'_> {
    /// Counts the new hold in this slot, whose texts are stored. `begins_hold` is true for one
    /// portion of each round that is new to the order.
    pub(crate) fn count_hold(&mut self, slot: u32, round: u32, begins_hold: bool) {
        let Some(portion) = RoundPortion::of(self.orders, slot, round) else { return };
        self.count_results(portion, UnitsDelta { held: portion.quantity, sold: 0, returned: 0 });
        // Without a limit, a user whose carts have all ended needs no tally.
        let counts_hold = begins_hold && self.drops.owner(round).terms.unpaid_holds > 0;
        self.count_buyer(portion, portion.quantity, counts_hold);
    }

    /// Counts that the held portion in this slot is sold. `ends_hold` is true for one portion of
    /// each round of an order that a buyer pays.
    pub(crate) fn count_sale(&mut self, slot: u32, round: u32, ends_hold: bool) {
        let Some(portion) = RoundPortion::of(self.orders, slot, round) else { return };
        let delta = UnitsDelta { held: -portion.quantity, sold: portion.quantity, returned: 0 };
        self.count_results(portion, delta);
        if ends_hold && self.limits.tallies().may_have_unpaid_holds() {
            self.limits.change_tally(round, portion.user, |tally| {
                tally.unpaid_holds = tally.unpaid_holds.saturating_sub(1);
            });
        }
    }

    /// Counts that the held portion in this slot ends unpaid.
    #[inline]
    pub(crate) fn count_release(&mut self, slot: u32) {
        let Some(portion) = self.round_portion(slot) else { return };
        self.count_results(portion, UnitsDelta { held: -portion.quantity, sold: 0, returned: 0 });
        self.count_buyer(portion, -portion.quantity, false);
    }

    /// Counts that units of the sold portion in this slot come back. Those of a failed payment are
    /// no return.
    pub(crate) fn count_return(
        &mut self,
        slot: u32,
        units: u32,
        keeps_limit: bool,
        has_failed: bool,
    ) {
        let Some(portion) = self.round_portion(slot) else { return };
        let units = i64::from(units);
        let returned = if has_failed { 0 } else { units };
        self.count_results(portion, UnitsDelta { held: 0, sold: -units, returned });
        if !keeps_limit {
            self.count_buyer(portion, -units, false);
        }
    }

    /// Adds units of the portion in this slot to those of its keys that `counts`, or subtracts.
    #[inline]
    pub(crate) fn count_for_keys(
        &mut self,
        slot: u32,
        units: i64,
        counts: impl Fn(&Self, u32, &BuyerKey) -> bool,
    ) {
        if let Some(portion) = self.round_portion(slot) {
            self.count_keys(portion, units, counts);
        }
    }

    /// The units of a product that a user has got in a round, without the imported ones.
    pub(crate) fn own_units(&self, round: u32, user: u64, product: u32) -> u64 {
        let tallies = self.limits.tallies();
        let imported = tallies.get(round, import_holder(user, product)).units;
        tallies.product_units(round, user, product).saturating_sub(imported)
    }

    /// Replaces the units of a product that a user has bought in another system.
    pub(crate) fn count_import(&mut self, round: u32, user: u64, product: u32, units: u32) {
        let holder = import_holder(user, product);
        let growth =
            i64::from(units) - self.limits.tallies().get(round, holder).units.cast_signed();
        self.limits.add_to_tally(round, holder, growth);
        self.limits.tally_product_units((round, user), product, growth, |tally| {
            tally.units = tally.units.saturating_add_signed(growth);
        });
        self.count_in_all_slots(round, user, growth);
    }

    fn count_results(&mut self, portion: RoundPortion, delta: UnitsDelta) {
        let round = self.drops.round_mut(portion.round);
        let units = round.units.entry(portion.product).or_default();
        delta.apply(&mut round.results, portion.is_component);
        delta.apply(&mut units.results, portion.is_component);
        if portion.tier != 0 {
            let taken = units.of_tiers.entry(portion.tier).or_default();
            *taken = taken.saturating_add_signed(delta.held + delta.sold);
        }
        if let Some(offer) = self.stock.get_mut(portion.product).offer_mut(portion.round) {
            offer.held = units.results.held();
            offer.sold = units.results.sold();
            if let Some(taken) = units.of_tiers.get(&portion.tier) {
                offer.tiers.set_taken(portion.tier, *taken);
            }
        }
    }

    fn count_buyer(&mut self, portion: RoundPortion, units: i64, begins_hold: bool) {
        let ordered = if portion.is_component { 0 } else { units };
        let owner = (portion.round, portion.user);
        self.limits.tally_product_units(owner, portion.product, units, |tally| {
            tally.units = tally.units.saturating_add_signed(ordered);
            tally.unpaid_holds += u64::from(begins_hold);
        });
        self.count_in_all_slots(portion.round, portion.user, ordered);
        if self.orders.may_have_keys(portion.slot) {
            self.count_keys(portion, units, |_, _, _| true);
        }
    }

    fn count_keys(
        &mut self,
        portion: RoundPortion,
        units: i64,
        counts: impl Fn(&Self, u32, &BuyerKey) -> bool,
    ) {
        let RoundPortion { slot, round, user, .. } = portion;
        if portion.is_component || units == 0 {
            return;
        }
        let keys = self.orders.portion(slot).keys().to_vec();
        for key in &keys {
            let scope = match key.period_start_ms() {
                _ if !counts(self, round, key) => None,
                Some(start_ms) => self.period_scope(round, (key.kind, start_ms), units > 0),
                None => Some(round),
            };
            if let Some((scope, holder)) = scope.zip(key_holder(key.kind, user, &keys)) {
                self.limits.add_to_tally(scope, holder.0, units);
                if scope == round {
                    self.count_in_all_slots(round, holder.0, units);
                }
            }
        }
    }

    /// The scope of the period with this kind and start. `None` if it is none of this round's drop.
    /// With `is_used`, an order takes units in it now.
    pub(super) fn period_scope(
        &mut self,
        round: u32,
        key: (KeyKind, u64),
        is_used: bool,
    ) -> Option<u32> {
        let (kind, start_ms) = key;
        if self.drops.existing_round(round).name().is_trial {
            return None;
        }
        let drop = self.drops.owner(round);
        let sale = drop.sale;
        let known = drop.periods.iter().position(|it| (it.kind, it.start_ms) == key);
        let limit = drop.terms.key_limits.iter().find(|limit| limit.kind == kind && is_used);
        let period = limit.and_then(|limit| limit.renewal.period_at(start_ms));
        let Some((_, end_ms)) = period.filter(|(own_ms, _)| *own_ms == start_ms) else {
            return known.map(|nth| drop.periods[nth].scope);
        };
        let last_ms = self.log.now_ms().min(end_ms - 1).max(start_ms);
        if let Some(nth) = known {
            let period = &mut self.drops.drop_mut(sale).periods[nth];
            period.last_ms = period.last_ms.max(last_ms);
            return Some(period.scope);
        }
        let scope = self.drops.new_scope();
        self.add_period(sale, UsedPeriod { kind, start_ms, last_ms, scope });
        Some(scope)
    }

    /// Also forgets the periods that even the longest limit cannot reach.
    fn add_period(&mut self, sale: u64, new: UsedPeriod) {
        let periods = &mut self.drops.drop_mut(sale).periods;
        let before = periods.len();
        let of_kind = periods.iter().filter(|it| it.kind == new.kind && !it.is_lasting());
        let oldest = of_kind.rev().nth(PERIODS_MAX - 1).copied();
        let earliest_ms = new.start_ms.saturating_sub(u32::MAX.into());
        periods.retain(|period| Some(*period) != oldest && period.last_ms >= earliest_ms);
        if periods.len() < before {
            self.limits.restart_tally_sweep();
        }
        periods.push(new);
        self.mirror_sale(sale);
    }

    #[inline(always)]
    fn round_portion(&self, slot: u32) -> Option<RoundPortion> {
        RoundPortion::of(self.orders, slot, self.limit_check().round_of(slot))
    }

    /// Begins or ends the lasting scopes. Call it after the terms of a drop have changed.
    pub(crate) fn fit_lasting_scopes(&mut self, sale: u64) {
        let drop = self.drops.existing(sale);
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

    /// Call it before the records in these slots lose their keys. Returns the parts that grow.
    pub(crate) fn keep_tallies(&mut self, slots: &[u32]) -> Vec<(KeptTally, DropRound)> {
        if !self.log.rules().announces_kept_tallies {
            return Vec::new();
        }
        let mut scopes = BTreeMap::new();
        for slot in slots.iter().copied() {
            let round = self.limit_check().round_of(slot);
            let portion = self.orders.portion(slot);
            let units = portion.units();
            if units == 0 || !is_of_drop(round) || portion.is_component() {
                continue;
            }
            let is_paid = portion.is_paid();
            let user = self.orders.get(slot).user;
            let keys = portion.keys().to_vec();
            for key in &keys {
                let period = key.period_start_ms().map(|start_ms| (key.kind, start_ms));
                let scope = period.map_or(Some(round), |it| self.period_scope(round, it, false));
                if let Some((scope, holder)) = scope.zip(key_holder(key.kind, user, &keys))
                    && self.limit_check().keeps_in_round(round, key, is_paid)
                {
                    self.limits.add_to_tally(scope, alias(holder.0, KEPT), units.cast_signed());
                    let name = self.drops.existing_round(round).name();
                    scopes.insert((name, key.number().0), (scope, holder, period));
                }
            }
        }
        let parts = scopes.into_iter().map(|((name, _), (scope, holder, period))| {
            let units = self.limits.tallies().get(scope, alias(holder.0, KEPT)).units;
            (KeptTally::new(holder, period, units), name)
        });
        parts.collect()
    }

    /// Returns whether anything has changed.
    pub(crate) fn repeat_kept_tally(&mut self, kept: &KeptTally, name: DropRound) -> bool {
        let Some(round) = self.drops.round_named(name) else { return false };
        let scope = kept.period().map_or(Some(round), |it| self.period_scope(round, it, true));
        let Some(scope) = scope else { return false };
        let holder = kept.holder().0;
        let known = self.limits.tallies().get(scope, alias(holder, KEPT)).units;
        let missing = u64::from(kept.units()).saturating_sub(known).cast_signed();
        self.limits.add_to_tally(scope, alias(holder, KEPT), missing);
        self.limits.add_to_tally(scope, holder, missing);
        if scope == round {
            self.count_in_all_slots(round, holder, missing);
        }
        missing > 0
    }
}

fn import_holder(user: u64, product: u32) -> u64 {
    alias(user, IMPORTED | u64::from(product))
}
