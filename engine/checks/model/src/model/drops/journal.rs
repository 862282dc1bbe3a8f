//! Follows each line of a round from its hold to its return. The lines of a forgotten round stay as
//! they were.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use sluice_protocol::ReservationState;
use sluice_protocol::drops::DropUnits;
use sluice_protocol::text::{BuyerKey, KeyKind};

use super::state::{RoundId, RoundLine};
use crate::model::applier::ModelApplier;
use crate::model::checkout_case::{DealCase, DropCase};
use crate::model::order_plan::{OrderPlan, PlannedLine};
use crate::model::record::ModelRecord;
use crate::model::shop_state::StoredLine;

impl ModelApplier<'_> {
    /// Adds a held line to its round, if it has one. Returns its position among all such lines.
    pub(in crate::model) fn add_round_line(
        &mut self,
        line: &PlannedLine,
        user: u64,
    ) -> Option<usize> {
        let round = line.round?;
        let new = RoundLine {
            drop_id: self.drops().owner(round).id,
            round,
            name: self.drops().rounds[&round].name,
            product: line.product,
            user,
            tier: line.tier,
            is_drawn: line.is_drawn,
            units: DropUnits { held: line.units, ..DropUnits::default() },
            kept: 0,
            key_units: BTreeMap::new(),
        };
        self.drops_mut().lines.push(Arc::new(new));
        Some(self.drops().lines.len() - 1)
    }

    /// Call it when the lines of a plan are held.
    pub(in crate::model) fn begin_unpaid_holds(&mut self, plan: &OrderPlan) {
        plan.lines.iter().for_each(|line| self.note_deal(plan, line));
        let ordered = plan.lines.iter().filter(|line| !line.is_drawn && !plan.is_late);
        for round in ordered.filter_map(|line| line.round).collect::<BTreeSet<_>>() {
            if plan.begins_hold_in(round) && self.drops().owner(round).terms.unpaid_holds > 0 {
                *self.round_mut(round).unpaid_holds.entry(plan.user).or_default() += 1;
            }
            self.note_new_lines(plan, round);
        }
    }

    /// Call it when these lines are sold.
    pub(in crate::model) fn end_unpaid_holds(&mut self, lines: &[StoredLine]) {
        let rounds = lines.iter().filter_map(|(_, line)| self.drops().round_of(line));
        for round in rounds.filter(|_| self.replacement.is_none()).collect::<BTreeSet<_>>() {
            let holds = self.round_mut(round).unpaid_holds.entry(lines[0].1.user).or_default();
            *holds = holds.saturating_sub(1);
        }
    }

    /// Call it when a stored line has taken its units, with its hold or with a late payment.
    pub(in crate::model) fn count_in_round(&mut self, id: u128) {
        let record = self.state.records[&id];
        if self.drops().round_of(&record).is_some() {
            self.add_round_keys(&record, &self.keys_of(&record));
            self.taken_by_rounds.insert(record.product);
        }
    }

    /// Gives a line that is held or has expired its next state.
    pub(in crate::model) fn end_round_line(
        &mut self,
        record: &ModelRecord,
        state: ReservationState,
    ) {
        let is_late = record.state == ReservationState::Expired;
        self.note_drop(DropCase::PaidLateAfterEnd, is_late && self.is_after_end(record));
        let Some(line) = self.round_line_mut(record) else { return };
        line.units.held = 0;
        if state == ReservationState::Confirmed {
            line.units.sold = record.quantity.into();
        } else {
            self.remove_round_keys(record, &self.keys_of(record), record.quantity.into());
        }
    }

    pub(in crate::model) fn return_to_round(
        &mut self,
        record: &ModelRecord,
        keys: &[BuyerKey],
        units: u64,
        keeps_limit: bool,
        has_failed: bool,
    ) {
        self.note_drop(DropCase::ReturnedAfterEnd, self.is_after_end(record));
        let Some(line) = self.round_line_mut(record) else { return };
        line.units.sold -= units;
        line.units.returned += if has_failed { 0 } else { units };
        if keeps_limit {
            line.kept += units;
        } else {
            self.remove_round_keys(record, keys, units);
        }
    }

    /// Gives a line other keys. Without any, its user is forgotten, and a limit may keep its count.
    pub(in crate::model) fn replace_round_keys(&mut self, record: &ModelRecord, keys: &[BuyerKey]) {
        let mut old = self.keys_of(record);
        old.retain(|key| !keys.is_empty() || !self.keeps_count_in_round(record, key));
        self.remove_round_keys(record, &old, record.counted_units());
        self.add_round_keys(record, keys);
    }

    /// Whether a line goes on counting for this key after its user is forgotten.
    pub(in crate::model) fn keeps_count_in_round(
        &self,
        record: &ModelRecord,
        key: &BuyerKey,
    ) -> bool {
        let Some(round) = self.drops().round_of(record) else { return false };
        let mut limits = self.drops().owner(round).terms.key_limits.iter();
        limits.find(|limit| limit.kind == key.kind).is_some_and(|limit| {
            let is_paid = record.state == ReservationState::Confirmed;
            let comes_again = !is_paid && limit.is_required() && key.kind != KeyKind::USER;
            limit.keeps_count() && limit.renews() == key.period_start_ms().is_some() && !comes_again
        })
    }

    /// Rounds ignore the units that a product's own tiers have set aside, so those may be gone.
    pub(in crate::model) fn fit_tiers_to_rounds(&mut self) {
        let mut products = Vec::from_iter(std::mem::take(&mut self.taken_by_rounds));
        products.sort_by_key(|id| self.state.products[id].creation_order);
        products.into_iter().for_each(|id| self.fit_tiers(id));
    }

    /// Reports a rare case, if it has occurred.
    pub(in crate::model) fn note_drop(&mut self, case: DropCase, has_occurred: bool) {
        self.changed.drop_cases.extend(has_occurred.then_some(case));
    }

    fn note_new_lines(&mut self, plan: &OrderPlan, round: RoundId) {
        let times = self.drops().rounds[&round].clone();
        let has_ended = times.closes_ms <= self.at.time_ms;
        let is_drawn = |line: &PlannedLine| line.is_drawn && line.round == Some(round);
        let is_other = |line: &PlannedLine| line.round.is_some_and(|other| other != round);
        self.note_drop(DropCase::HeldInSlot, times.name.slot_ms > 0 && !times.name.is_trial);
        self.note_drop(DropCase::HeldInTrial, times.name.is_trial);
        self.note_drop(DropCase::HeldInPresale, !has_ended && self.at.time_ms < times.opens_ms);
        self.note_drop(DropCase::PartInRound, plan.lines.iter().any(is_drawn));
        self.note_drop(DropCase::OrderInTwoRounds, plan.lines.iter().any(is_other));
        self.note_drop(DropCase::ChangedAfterEnd, has_ended && !plan.old.is_paid);
        self.note_drop(DropCase::ReplacedAfterEnd, has_ended && plan.old.is_paid);
        let has_room = self.drops().owner(round).terms.room.is_some();
        self.note_drop(DropCase::HeldAfterDraw, has_room && plan.old.lines.is_empty());
    }

    fn note_deal(&mut self, plan: &OrderPlan, line: &PlannedLine) {
        let Some(round) = line.round else { return };
        let drops = self.drops();
        let is_deal = drops.must_ask(line.round);
        let is_shared = self.shop().has_shared_quota(line.round, line.product) && !line.is_drawn;
        let others = || plan.lines.iter().filter(|it| it.product != line.product && !it.is_drawn);
        let is_usual = |it: &PlannedLine| {
            it.round.is_none() && self.shop().present_round(it.product) == line.round
        };
        let cases = [
            (DealCase::BegunToAsk, plan.switched.contains(&line.product)),
            (DealCase::BesideUsualLine, is_deal && others().any(is_usual)),
            (DealCase::PartInDeal, is_deal && line.is_drawn),
            (
                DealCase::SeveralInSharedQuota,
                is_shared && others().any(|it| it.round == line.round),
            ),
            (DealCase::SharedAfterDraw, is_shared && !plan.turns.is_empty()),
            (DealCase::HeldAgain, is_deal && plan.is_late),
            (DealCase::Replaced, is_deal && plan.old.is_paid),
            (
                DealCase::BesideKeptUnits,
                drops.is_running(round) && !drops.keepers(line.product, line.round).is_empty(),
            ),
        ];
        self.changed.deal_cases.extend(cases.iter().filter(|it| it.1).map(|it| it.0));
    }

    fn is_after_end(&self, record: &ModelRecord) -> bool {
        self.drops().round_of(record).is_some_and(|round| !self.drops().is_running(round))
    }

    fn round_line_mut(&mut self, record: &ModelRecord) -> Option<&mut RoundLine> {
        let nth = self.drops().round_of(record).and(record.round_line)?;
        Some(Arc::make_mut(&mut self.drops_mut().lines[nth]))
    }

    /// Only ordered units count for keys.
    fn add_round_keys(&mut self, record: &ModelRecord, keys: &[BuyerKey]) {
        let Some(round) = self.drops().round_of(record) else { return };
        let units = record.counted_units();
        for key in keys.iter().filter(|_| units > 0 && !record.is_drawn()) {
            if key.period_start_ms().is_none_or(|it| self.use_period(round, key.kind, it))
                && let Some(line) = self.round_line_mut(record)
            {
                *line.key_units.entry(key.number().0).or_default() += units;
            }
        }
    }

    fn remove_round_keys(&mut self, record: &ModelRecord, keys: &[BuyerKey], units: u64) {
        let Some(line) = self.round_line_mut(record) else { return };
        for key in keys {
            line.key_units.entry(key.number().0).and_modify(|counted| *counted -= units);
        }
    }

    /// Notes an order in a period. Returns whether it is or was a period of this round's drop.
    pub(super) fn use_period(&mut self, round: RoundId, kind: KeyKind, start_ms: u64) -> bool {
        let (name, now_ms) = (self.drops().rounds[&round].name, self.state.now_ms);
        if name.is_trial {
            return false;
        }
        let drop = self.drop_mut(name.drop);
        let limit = drop.terms.key_limits.iter().find(|limit| limit.kind == kind);
        if let Some((own_ms, end_ms)) = limit.and_then(|limit| limit.renewal.period_at(start_ms))
            && own_ms == start_ms
        {
            let last_ms = drop.periods.entry((kind.to_bits(), start_ms)).or_insert(start_ms);
            *last_ms = now_ms.min(end_ms - 1).max(*last_ms);
        }
        drop.periods.contains_key(&(kind.to_bits(), start_ms))
    }
}
