//! The round of each portion that a takeover stores. It is that of its label. If the record has no
//! labels, it is the one that offered the product at the time, so that no quota is sold twice.

use sluice_protocol::basket::line_id;
use sluice_protocol::drops::{DropCalendar, DropTerms, NEVER};
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::sale::SaleName;
use sluice_protocol::{DropRound, ReservationState};

use crate::catalogue::offer::NO_ROUND;
use crate::drops::table::LedgerDrop;
use crate::lost_rounds::LostRounds;
use crate::{LimitCheck, Planning};

impl Planning<'_, '_> {
    /// The label of a new portion of the present run, or nothing. Adds its round if it is new.
    pub(crate) fn label_for(&mut self, item: &TakeOverItem, rounds: &mut LostRounds) -> Vec<u8> {
        let given = rounds.of_lines.get(&item.line()).copied();
        let Some(name) = given.or_else(|| self.limit_check().guess_round(item, rounds)) else {
            return Vec::new();
        };
        if self.shelf().drop_named(name.drop).is_none() {
            self.add_stand_in(name.drop, item.sequence());
        }
        self.begin_lost_round(name, rounds.time_ms);
        name.to_text()
    }

    /// Counts the new holds of one order, which have their texts and their tiers.
    pub(crate) fn count_lost_holds(
        &mut self,
        first: &TakeOverItem,
        portions: &[u32],
        is_whole: bool,
    ) {
        if self.drops.is_empty() {
            return;
        }
        let own = |slot: &u32| self.orders.get(*slot).user == first.user().0;
        let earlier = self.version_before(first).filter(own);
        let mut begun: Vec<u32> = earlier.map(|slot| self.limit_check().round_of(slot)).collect();
        for slot in portions.iter().copied() {
            let round = self.limit_check().round_of(slot);
            let is_first = !begun.contains(&round) && !self.orders.portion(slot).is_component();
            self.holds().count_hold(slot, round, is_first || !is_whole);
            begun.push(round);
        }
    }

    /// Adds a drop of which the record has only orders. It sells nothing, but its rounds have these
    /// orders when the operator applies its file.
    fn add_stand_in(&mut self, name: SaleName, sequence: u64) {
        if self.market().check_revision(name, 0).is_ok() {
            self.log.continue_after(sequence.saturating_sub(1));
            self.at_earlier_time(self.log.restore().missing_from_ms, |planning| {
                let terms = DropTerms::new(DropCalendar::once(NEVER, NEVER));
                let sale = planning.find_or_add_drop(name, &terms);
                planning.advance_drop(sale);
            });
        }
    }

    /// A round that the calendar no longer has lasts until the time of its order.
    fn begin_lost_round(&mut self, name: DropRound, time_ms: u64) {
        let Some(drop) = self.shelf().drop_named(name.drop) else { return };
        if let Some(number) = self.drops.rounds_by_name.get(&name) {
            self.drops.round_mut(*number).has_begun = true;
            return;
        }
        let calendar = &drop.terms.calendar;
        let mut planned = calendar.moved.into_iter().chain(calendar.round_at(name.slot_ms));
        let times = planned.find(|it| it.slot_ms == name.slot_ms && !name.is_trial);
        let lead_ms = drop.lead_ms();
        let is_called_off = name.is_trial || drop.called_off_ms.is_some();
        let number = self.drops.find_or_add_round(drop.sale, name);
        let round = self.drops.round_mut(number);
        round.opens_ms = times.map_or(name.slot_ms.min(time_ms), |it| it.opens_ms);
        round.begins_ms = times.map_or(round.opens_ms, |it| it.start_ms(lead_ms));
        round.closes_ms = times.map_or(time_ms, |it| it.closes_ms);
        round.has_begun = true;
        round.is_called_off = is_called_off;
    }

    /// The slots of the version that this one has replaced.
    fn version_before(&self, item: &TakeOverItem) -> impl Iterator<Item = u32> {
        let version = item.version().saturating_sub(1);
        let portions = (1..=u16::MAX).take_while(move |_| version > 0);
        portions.map_while(move |portion| self.orders.find(line_id(item.id(), version, portion).0))
    }
}

impl LimitCheck<'_> {
    /// The sale in whose present line the user of this portion has had a turn.
    pub(crate) fn sale_of_turn(&self, slot: u32) -> Option<u64> {
        match self.round_of(slot) {
            NO_ROUND => Some(self.stock.get(self.orders.get(slot).product).sale),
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

    fn guess_round(&self, item: &TakeOverItem, rounds: &mut LostRounds) -> Option<DropRound> {
        let name = self.likely_round(item, rounds.time_ms)?;
        let states = [ReservationState::Held, ReservationState::Confirmed];
        rounds.has_guessed |= states.iter().any(|state| *state as u8 == item.state());
        Some(name)
    }

    /// The round of an item without a label. If its product sold nothing by itself, it had one, and
    /// its hold can have begun in a round that has ended or was postponed since.
    fn likely_round(&self, item: &TakeOverItem, time_ms: u64) -> Option<DropRound> {
        let slot = self.stock.find(item.product().0)?;
        self.drops.offering(slot).next()?;
        let product = self.stock.get(slot);
        let own = product.schedule(self.shelf().sale_settings(product));
        if item.knows_round() && (item.is_drawn() || !own.is_unscheduled()) {
            return None;
        }
        // Beside usual orders, the time does not show which order had the deal.
        let is_alone =
            |drop: &&LedgerDrop| !drop.terms.added.has_usual_orders || !own.is_open(time_ms);
        let drops = || self.drops.offering(slot).filter(is_alone);
        if let Some(running) = drops().find_map(|drop| self.round_running_at(drop, time_ms)) {
            return Some(running);
        }
        if own.is_open(time_ms) || item.knows_round() {
            return None;
        }
        let earliest_ms =
            time_ms.saturating_sub(product.hold_age_ms_max(product.selling_round()).into());
        let last_round = |drop: &LedgerDrop| {
            let present = &self.drops.rounds[&drop.round];
            let has_begun = present.has_begun || present.begins_ms <= time_ms;
            let planned = drop.planned_round(earliest_ms, time_ms);
            planned.or(has_begun.then(|| (present.closes_ms, present.name())))
        };
        drops().filter_map(last_round).max().map(|(_, name)| name)
    }

    fn round_running_at(&self, drop: &LedgerDrop, time_ms: u64) -> Option<DropRound> {
        let mut stored =
            [drop.round, drop.trial].into_iter().filter_map(|it| self.drops.rounds.get(&it));
        match stored.find(|round| round.is_running_at(time_ms)) {
            Some(round) => Some(round.name()),
            None => drop.planned_round(time_ms, time_ms).map(|(_, name)| name),
        }
    }
}

impl LedgerDrop {
    /// The end and the name of the first round that the calendar has between two times.
    fn planned_round(&self, from_ms: u64, until_ms: u64) -> Option<(u64, DropRound)> {
        let times = self.terms.calendar.round_at(from_ms)?;
        let runs = times.start_ms(self.lead_ms()) <= until_ms
            && self.called_off_ms.is_none_or(|called_off_ms| until_ms < called_off_ms);
        runs.then(|| (times.closes_ms, DropRound::new(self.name, times.slot_ms, false)))
    }
}
