//! The draws of a restored ledger, and the rounds of the orders that it takes over
//! (`docs/reference/restore.md`).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use sluice_protocol::basket::line_id;
use sluice_protocol::drops::{DropCalendar, DropTerms, DropUnits, NEVER, Packed};
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::{DropRound, ReservationState, Texts};

use super::calendar::{earlier_by, lead_ms, next_round};
use super::state::{ModelDrop, ModelDrops, RoundId, RoundLine};
use crate::model::applier::ModelApplier;
use crate::model::record::ModelRecord;
use crate::model::shop_state::StoredLine;
use crate::model::signature::signature;

/// What a row of a takeover says about its rounds.
#[derive(Debug, Default)]
pub(in crate::model) struct RowRounds {
    by_line: BTreeMap<u16, Option<DropRound>>,
    time_ms: u64,
    pub(in crate::model) is_guessed: bool,
}

impl RowRounds {
    pub(in crate::model) fn new(row: &[TakeOverItem], texts: &[Texts], now_ms: u64) -> Self {
        let rounds = texts.iter().map(|texts| DropRound::from_text(texts.fields().round));
        let is_held = row[0].state() == ReservationState::Held as u8;
        let age_ms = if is_held { row[0].detail().into() } else { 0 };
        let time_ms = Some(row[0].time_ms()).filter(|time_ms| *time_ms > 0);
        Self {
            by_line: row.iter().map(TakeOverItem::line).zip(rounds).collect(),
            time_ms: time_ms.map_or(now_ms, |it| it.saturating_sub(age_ms).min(now_ms)),
            is_guessed: false,
        }
    }
}

impl ModelDrops {
    /// No new draw may have the keys of one that the lost cluster has made.
    pub(in crate::model) fn skip_draws(&mut self, now_ms: u64) {
        self.all.values_mut().for_each(|it| it.real_draws_made = it.real_draws_made.max(now_ms));
    }
}

impl ModelApplier<'_> {
    pub(in crate::model) fn resume_drops(&mut self) {
        let now_ms = self.at.time_ms;
        let mut drops = Vec::from_iter(self.drops().all.clone());
        drops.sort_by_key(|(_, drop)| drop.id);
        for (name, drop) in drops {
            for draw in drop.draws.iter().filter(|draw| draw.start_ms > now_ms) {
                if let Some(secret) = drop.secret
                    && !self.state.restore.has_catalogue
                {
                    let purpose = [b"again".to_vec(), draw.purpose.clone(), now_ms.to_packed()];
                    let key = signature(&secret, &purpose.concat());
                    self.state.line_with_id_mut(draw.line_id).set_ordering_key(key);
                }
            }
            self.advance_drop(name);
        }
    }

    /// Like [`Self::add_round_line`], for a line of a takeover.
    pub(in crate::model) fn add_lost_line(
        &mut self,
        item: &TakeOverItem,
        user: u64,
        is_drawn: bool,
    ) -> Option<usize> {
        self.choose_offers();
        if self.texts.staff_reason().is_some() {
            return None;
        }
        let given = self.row_rounds.by_line.get(&item.line()).copied().flatten();
        let name = given.or_else(|| self.guessed_round(item))?;
        self.row_rounds.is_guessed |=
            given.is_none() && item.state() <= ReservationState::Confirmed as u8;
        if !self.drops().all.contains_key(&name.drop) && self.check_revision(name.drop, 0).is_ok() {
            self.state.sequence = item.sequence().saturating_sub(1);
            self.with_clock(self.state.restore.missing_from_ms, |applier| {
                applier.add_drop(name.drop, &DropTerms::new(DropCalendar::once(NEVER, NEVER)));
                applier.advance_drop(name.drop);
            });
        }
        let line = RoundLine {
            drop_id: self.drops().all.get(&name.drop).map_or(0, |drop| drop.id),
            round: self.begun_round(name).unwrap_or(RoundId(0)),
            name,
            product: item.product().0,
            user,
            tier: 0,
            is_drawn,
            units: DropUnits { held: item.quantity().into(), ..DropUnits::default() },
            kept: 0,
            key_units: BTreeMap::new(),
        };
        self.drops_mut().lines.push(Arc::new(line));
        Some(self.drops().lines.len() - 1)
    }

    /// Counts the new lines of one order, which are stored with their tiers.
    pub(in crate::model) fn count_lost_lines(
        &mut self,
        first: &TakeOverItem,
        lines: &[StoredLine],
        is_whole: bool,
    ) {
        let user = first.user().0;
        let replaced = (1..=u16::MAX).take_while(|_| is_whole && first.version() > 1);
        let replaced = replaced.map_while(|line| {
            self.state.records.get(&line_id(first.id(), first.version() - 1, line).0)
        });
        let own = replaced.filter(|line| line.user == user);
        let mut begun: BTreeSet<_> = own.filter_map(|line| self.drops().round_of(line)).collect();
        for (id, _) in lines {
            let record = self.state.records[id];
            if self.texts.staff_reason().is_none() {
                self.end_lost_turn(&record);
            }
            let Some((round, nth)) = self.drops().round_of(&record).zip(record.round_line) else {
                continue;
            };
            Arc::make_mut(&mut self.drops_mut().lines[nth]).tier = record.tier;
            self.count_in_round(*id);
            let begins = !is_whole || (begun.insert(round) && !record.is_drawn());
            if begins && self.drops().owner(round).terms.unpaid_holds > 0 {
                *self.round_mut(round).unpaid_holds.entry(user).or_default() += 1;
            }
        }
    }

    pub(super) fn with_clock<T>(&mut self, time_ms: u64, work: impl FnOnce(&mut Self) -> T) -> T {
        let clocks = (self.at.time_ms, self.state.now_ms);
        (self.at.time_ms, self.state.now_ms) = (time_ms, time_ms);
        let result = work(self);
        (self.at.time_ms, self.state.now_ms) = clocks;
        result
    }

    /// An order of another round ends no turn in the present line.
    fn end_lost_turn(&mut self, record: &ModelRecord) {
        let drops = self.drops();
        let sale = match drops.round_of(record) {
            Some(round) => (drops.owner(round).front() == round).then(|| drops.drop_name(round)),
            None => self.state.access.sale_of(record.product).map(|sale| sale.name),
        };
        if let Some(sale) = sale.filter(|sale| self.state.lines.contains_key(sale)) {
            self.spend_lost_places(sale, record.user);
            self.use_ticket_of(sale, record.user);
            self.line_mut(sale).end_wish(record.user);
        }
    }

    fn begun_round(&mut self, name: DropRound) -> Option<RoundId> {
        let drop = self.drops().all.get(&name.drop)?.clone();
        let known = self.drops().round_named(name);
        let id = known.unwrap_or_else(|| self.add_round(name));
        let time_ms = self.row_rounds.time_ms;
        let round = self.round_mut(id);
        round.has_begun = true;
        if known.is_none() {
            let calendar = &drop.terms.calendar;
            let mut planned =
                [calendar.moved, next_round(calendar, name.slot_ms)].into_iter().flatten();
            (round.begins_ms, round.opens_ms, round.closes_ms) =
                match planned.find(|it| !name.is_trial && it.slot_ms == name.slot_ms) {
                    Some(it) => (
                        earlier_by(it.opens_ms, lead_ms(&drop.offers, None)),
                        it.opens_ms,
                        it.closes_ms,
                    ),
                    None => (name.slot_ms.min(time_ms), name.slot_ms.min(time_ms), time_ms),
                };
            round.revokes_holds = name.is_trial || drop.called_off_ms.is_some();
        }
        Some(id)
    }

    /// The round that ran at the time of the row. If the product itself was not on sale then, the
    /// last one in which its hold can have begun.
    fn guessed_round(&self, item: &TakeOverItem) -> Option<DropRound> {
        let (drops, product, time_ms) = (self.drops(), item.product().0, self.row_rounds.time_ms);
        let mut offering: Vec<_> =
            drops.all.values().filter(|it| it.offers.contains_key(&product)).collect();
        offering.sort_by_key(|drop| drop.id);
        let own = self.offer(product, 0);
        let is_on_sale = own.opens_ms <= time_ms && !(1..=time_ms).contains(&own.closes_ms);
        offering.retain(|drop| !(is_on_sale && drop.terms.added.has_usual_orders));
        let planned = |drop: &ModelDrop, from_ms| {
            let times = next_round(&drop.terms.calendar, from_ms)?;
            let begins_ms = earlier_by(times.opens_ms, lead_ms(&drop.offers, None));
            let name = DropRound::new(drops.drop_name(drop.round), times.slot_ms, false);
            (begins_ms..drop.called_off_ms.unwrap_or(NEVER))
                .contains(&time_ms)
                .then_some((times.closes_ms, name))
        };
        let running = offering.iter().find_map(|drop| {
            let stored = [drop.round, drop.front()].map(|round| &drops.rounds[&round]);
            let stored = stored.iter().find(|round| round.is_running(time_ms));
            stored.map(|round| round.name).or(planned(drop, time_ms).map(|(_, name)| name))
        });
        if item.knows_round() {
            return running.filter(|_| own.opens_ms == NEVER && !item.is_drawn());
        }
        let selling = self.selling_product(product);
        let age_ms = match selling.hold_age_ms {
            0 => 2 * selling.terms.hold_ms,
            age_ms => age_ms.max(selling.terms.hold_ms),
        };
        let earlier = offering.iter().filter(|_| !is_on_sale).filter_map(|drop| {
            let present = Some(&drops.rounds[&drop.round])
                .filter(|it| it.has_begun || it.begins_ms <= time_ms);
            planned(drop, time_ms.saturating_sub(age_ms.into()))
                .or(present.map(|it| (it.closes_ms, it.name)))
        });
        running.or(earlier.max().map(|(_, name)| name))
    }
}
