//! The limits that the lines of an order meet in their rounds. Nothing here changes the state.

use sluice_protocol::Answer;
use sluice_protocol::drops::NEVER;
use sluice_protocol::key_limit::KeyLimit;
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::{BuyerKey, KeyKind};

use super::state::{ModelDrops, RoundId, RoundLine};
use crate::model::order_keys::{holder, latest_start_ms};
use crate::model::order_plan::{OldUnits, OrderPlan, PlannedLine, exceeded, parts, sum_units};
use crate::model::shop_state::ShopState;

/// Whether an order comes into a round with a limit that renews. It then counts in today's period.
pub(in crate::model) fn enters_renewing_round(
    shop: &dyn ShopState,
    lines: &[PlannedLine],
    old: &OldUnits,
) -> bool {
    let rounds = lines.iter().filter(|line| !line.is_drawn).filter_map(|line| line.round);
    let new = rounds.filter(|round| old.lines.iter().all(|line| line.round != Some(*round)));
    new.flat_map(|round| &shop.access().drops.owner(round).terms.key_limits).any(KeyLimit::renews)
}

impl dyn ShopState + '_ {
    /// The sale in which old units count as a ticket. A round that does not run has none.
    pub(in crate::model) fn sale_in(
        &self,
        round: Option<RoundId>,
        product: u64,
    ) -> Option<SaleName> {
        let drops = &self.access().drops;
        match round {
            Some(round) => drops.is_running(round).then(|| drops.drop_name(round)),
            None => self.access().sale_of(product).map(|sale| sale.name),
        }
    }

    /// The units of a product that count for a user in a round, or else under its own terms.
    pub(in crate::model) fn units_in(
        &self,
        round: Option<RoundId>,
        product: u64,
        user: u64,
    ) -> u64 {
        match round {
            Some(round) => self.access().drops.user_units(round, user, Some(product)),
            None => self.units(product, user),
        }
    }
}

impl ModelDrops {
    /// The units that count towards the limit of a drop, in the round that new orders join.
    pub(in crate::model) fn ordered_units(&self, name: SaleName, user: u64) -> u64 {
        self.user_units(self.all[&name].front(), user, None)
    }

    /// The units of one product, or else the ordered units of all products.
    fn user_units(&self, round: RoundId, user: u64, product: Option<u64>) -> u64 {
        let imported = self.imported.range((round, user, 0)..=(round, user, u64::MAX));
        let imported = imported.filter(|((.., id), _)| product.is_none_or(|it| it == *id));
        self.own_units(round, user, product) + imported.map(|(_, units)| units).sum::<u64>()
    }

    pub(in crate::model) fn own_units(
        &self,
        round: RoundId,
        user: u64,
        product: Option<u64>,
    ) -> u64 {
        let counts = |line: &RoundLine| product.map_or(!line.is_drawn, |it| it == line.product);
        let own = self.lines.of_user(user).filter(|it| it.round == round && counts(it));
        own.map(|line| line.units.held + line.units.sold + line.kept).sum()
    }

    /// The real round of the drop that offers this product.
    pub(in crate::model) fn round_of_import(&self, product: u64) -> Option<RoundId> {
        Some(self.owner(*self.present.get(&product)?).round)
    }

    pub(in crate::model) fn import(&mut self, round: RoundId, user: u64, product: u64, units: u64) {
        self.imported.insert((round, user, product), units);
    }

    /// The ordered units of a user or of a key in a round.
    fn holder_units(&self, round: RoundId, kind: KeyKind, holder: u64) -> u64 {
        if kind == KeyKind::USER {
            return self.user_units(round, holder, None);
        }
        self.key_units(&[holder], |line| line.round == round)
            + self.restored_units(&[holder], |kept| kept.round == round)
    }

    fn key_units(&self, numbers: &[u64], counts: impl Fn(&RoundLine) -> bool) -> u64 {
        let all = self.lines.iter().filter(|line| counts(line)).flat_map(|line| &line.key_units);
        all.filter(|(number, _)| numbers.contains(number)).map(|(_, units)| units).sum()
    }
}

impl OrderPlan {
    /// The refusal if the user would have too many units of a round.
    pub(in crate::model) fn round_limit(
        &self,
        shop: &dyn ShopState,
        round: RoundId,
    ) -> Option<Answer> {
        let drops = &shop.access().drops;
        let units = drops.user_units(round, self.user, None);
        let more = self.ordered_beyond(&self.old.released, round);
        exceeded(shop, drops.owner(round).terms.limit, units, more)
    }

    /// The refusal if a key would have too many units, or the user too many unpaid holds.
    pub(in crate::model) fn round_key_limit(
        &self,
        shop: &dyn ShopState,
        round: RoundId,
    ) -> Option<Answer> {
        let drops = &shop.access().drops;
        let terms = &drops.owner(round).terms;
        let of_user =
            self.exceeded_in_all_slots(shop, round, KeyKind::USER, terms.added.limit_in_all_slots);
        let of_key = terms.key_limits.iter().find_map(|it| {
            match !it.renews() && terms.added.kinds_in_all_slots.contains(&it.kind.to_bits()) {
                true => self.exceeded_in_all_slots(shop, round, it.kind, it.units()),
                false => self.exceeded_key(shop, round, it),
            }
        });
        let holds = drops.rounds[&round].unpaid_holds.get(&self.user).copied().unwrap_or(0);
        let is_one_too_many = self.stays_unpaid
            && self.lines.iter().any(|line| line.round == Some(round) && !line.is_drawn)
            && self.begins_hold_in(round)
            && (1..=holds).contains(&terms.unpaid_holds.into());
        let too_many = Answer::too_many_unpaid(shop.at(), terms.unpaid_holds, holds);
        of_user.or(of_key).or(is_one_too_many.then_some(too_many))
    }

    /// The refusal of a bundle whose part belongs to another round.
    pub(in crate::model) fn foreign_part(
        &self,
        shop: &dyn ShopState,
        bundle: &PlannedLine,
    ) -> Option<Answer> {
        let mut own = parts(shop, bundle.product).filter_map(|(id, _)| self.line(id));
        let part = own.find(|part| part.round.is_some() && part.round != bundle.round)?;
        let closes_ms = self.offer(shop, part.product)?.closes_ms;
        let opens_ms = if closes_ms > shop.at().time_ms { closes_ms } else { NEVER };
        Some(Answer::not_open(shop.at(), opens_ms))
    }

    /// The further units that a line can take, because those that it replaces go back.
    pub(in crate::model) fn regained(&self, shop: &dyn ShopState, line: &PlannedLine) -> u64 {
        let freed = sum_units(&self.old.freed, |it| it.product == line.product);
        let Some(round) = line.round else { return freed };
        let stock = shop.stock_for(line.round, line.product);
        let room = shop.access().drops.room(round, line.product);
        let own = sum_units(&self.old.lines, |it| it.is_like(line));
        (stock + freed).min(room + own) - stock.min(room)
    }

    pub(super) fn begins_hold_in(&self, round: RoundId) -> bool {
        // However often it is filled again, a turn is one unpaid hold.
        let mut sales =
            self.lines.iter().filter(|it| it.round == Some(round)).filter_map(|it| it.sale);
        !sales.any(|sale| self.turns.get(&sale).is_some_and(|turn| turn.with_ticket == 0))
            && !self.old.is_paid
            && self.old.released.iter().all(|line| line.round != Some(round))
    }

    fn ordered_beyond(&self, old: &[PlannedLine], round: RoundId) -> u64 {
        self.beyond(old, |line| line.round == Some(round) && !line.is_drawn)
    }

    /// A trial counts only itself.
    fn exceeded_in_all_slots(
        &self,
        shop: &dyn ShopState,
        round: RoundId,
        kind: KeyKind,
        limit: u32,
    ) -> Option<Answer> {
        let drops = &shop.access().drops;
        let holder = holder(kind, self.user, &self.keys).filter(|_| limit > 0)?;
        let counted = &drops.owner(round).counted_rounds;
        let rounds = if counted.contains(&round) { &counted[..] } else { &[round] };
        let units = rounds.iter().map(|it| drops.holder_units(*it, kind, holder.0)).sum();
        let released = match kind {
            KeyKind::USER => &self.old.released[..],
            _ if self.old.keys.iter().any(|key| key.number() == holder) => {
                &self.old.released_from_keys
            }
            _ => &[],
        };
        let more = self.beyond(released, |line| {
            !line.is_drawn && line.round.is_some_and(|it| rounds.contains(&it))
        });
        Some(exceeded(shop, limit, units, more)?.with_key(kind))
    }

    /// A limit that renews counts across rounds, but a trial stands for a period of its own.
    fn exceeded_key(
        &self,
        shop: &dyn ShopState,
        round: RoundId,
        limit: &KeyLimit,
    ) -> Option<Answer> {
        let drops = &shop.access().drops;
        let drop = drops.owner(round);
        let holder = holder(limit.kind, self.user, &self.keys)?;
        let in_period = |start_ms| BuyerKey::of_period(limit.kind, holder, start_ms).number().0;
        let began_ms = latest_start_ms(&self.keys).unwrap_or(shop.at().time_ms);
        let period = limit.renewal.period_at(began_ms);
        let in_round = drops.holder_units(round, limit.kind, holder.0);
        let (units, numbers) = match period {
            None => (in_round, vec![holder.0]),
            Some((start_ms, _)) if drops.rounds[&round].name.is_trial => {
                (in_round, vec![in_period(start_ms)])
            }
            Some((start_ms, end_ms)) => {
                let kind = limit.kind.to_bits();
                let used = drop.periods.range((kind, 0)..(kind, end_ms));
                let used = used.filter(|(_, last_ms)| **last_ms >= start_ms);
                let numbers: Vec<_> = used.map(|((_, own_ms), _)| in_period(*own_ms)).collect();
                let restored = drops.restored_units(&numbers, |kept| kept.drop_id == drop.id);
                (drops.key_units(&numbers, |line| line.drop_id == drop.id) + restored, numbers)
            }
        };
        let had_key = self.old.keys.iter().any(|key| numbers.contains(&key.number().0));
        let released = if had_key { &self.old.released_from_keys[..] } else { &[] };
        let refusal = exceeded(shop, limit.units(), units, self.ordered_beyond(released, round))?;
        Some(refusal.with_key(limit.kind).with_renewal(period.map_or(0, |(_, end_ms)| end_ms)))
    }
}
