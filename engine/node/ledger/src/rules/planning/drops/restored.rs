//! Drops in a restored ledger. During its pause they stand still, and publish no key. A takeover
//! moves each to the times of its changes, and the end of the pause moves all to the present.
//!
//! The lost cluster had the same secrets, and has published keys of which the backup knows nothing.
//! None of them may order users who join afterwards.
//!
//! The pieces of a notice wait in a draft, so it is repeated whole or not at all. Overlaps are not
//! checked again. A portion that a takeover stores gets the round of its label. Without a label, it
//! gets the one that offered the product at the time, so that no quota is sold twice.

use std::sync::Arc;

use sluice_protocol::basket::line_id;
use sluice_protocol::drops::{
    DropCalendar, DropFault, DropNotice, DropPartItem, DropRevision, DropTerms, EditKind, NEVER,
    Packed, PieceHead, SteerAction, SteerSaleItem,
};
use sluice_protocol::limits::{SALE_PRODUCTS_MAX, SALES_MAX};
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::sale::SaleName;
use sluice_protocol::{DropRound, ReservationState};

use super::change_checks::fault_of;
use super::lost_rounds::LostRounds;
use crate::rules::planning::Planning;
use crate::state::catalogue::{LedgerSale, NO_ROUND};
use crate::state::drops::{DropOffers, LedgerDrop};
use crate::vocabulary::outcome::{Refusal, ensure};

impl Planning<'_, '_> {
    /// Whether a lost cluster may have made the draw with this start.
    pub(super) fn was_due_before_restore(&self, start_ms: u64) -> bool {
        start_ms <= self.log.now_ms() && start_ms < self.log.restore().counts_from_ms
    }

    /// Call it when the pause has ended.
    pub(crate) fn resume_drops(&mut self) {
        for sale in self.drops.sales().collect::<Vec<_>>() {
            if !self.log.restore().catalogue.is_complete {
                self.replace_coming_keys(sale);
            }
            self.record_edit(sale, "", EditKind::Restore);
            self.advance_drop(sale);
        }
        if self.drops.rounds().any(|it| it.is_called_off && it.results.held() > 0) {
            self.limits.restart_ban_sweep();
        }
    }

    /// Staff can have started these draws early in the lost cluster. Their places stay valid.
    fn replace_coming_keys(&mut self, sale: u64) {
        let drop = self.drops.existing(sale);
        let Some(secret) = drop.secret else { return };
        for draw in drop.draws.iter().filter(|draw| draw.start_ms > self.log.now_ms()) {
            let purpose = [b"again", &draw.purpose[..], &self.log.now_ms().to_packed()].concat();
            self.rooms.replace_ordering_key(sale, draw.line_id, secret.derive(&purpose));
        }
    }

    /// Changes a drop as if ledger time were this earlier one.
    fn at_earlier_time<T>(&mut self, time_ms: u64, change: impl FnOnce(&mut Self) -> T) -> T {
        let now_ms = self.log.now_ms();
        self.log.pretend_time(time_ms.min(now_ms));
        let result = change(self);
        self.remove_due_rounds();
        self.log.pretend_time(now_ms);
        result
    }

    /// Returns whether anything has changed.
    pub(crate) fn repeat_piece(&mut self, head: &PieceHead, piece: &[u8]) -> Result<bool, Refusal> {
        let Some(notice) = self.collect_piece(head, piece)? else { return Ok(false) };
        let name = head.name;
        match notice {
            DropNotice::Beginning => Ok(false),
            DropNotice::Revision(revision) => {
                self.repeat_revision(name, revision.unwrapped(self.log.rules().settings_format())?)
            }
            DropNotice::Removal => self.repeat_removal(name),
            DropNotice::Keys(kept) => Ok(self.keep_ticket_keys(name, &kept)),
            DropNotice::Steering(action) => self.repeat_steering(name, &action),
        }
    }

    /// Removes the drop with this name if it had ended by now. The lost cluster has forgotten it,
    /// because it gives the name to another. Returns whether no drop has the name.
    pub(crate) fn free_drop_name(&mut self, name: SaleName) -> bool {
        if let Some(drop) = self.drop_named(name).filter(|drop| self.is_over(drop)) {
            self.remove_drop(drop.sale);
        }
        self.drop_named(name).is_none()
    }

    fn is_over(&self, drop: &LedgerDrop) -> bool {
        let time_ms = self.log.at_ms();
        let has_ended =
            drop.called_off_ms.is_some() || drop.terms.calendar.round_at(time_ms).is_none();
        has_ended && drop.advanced_ms <= time_ms && !self.has_holds_in(drop.name)
    }

    fn repeat_revision(&mut self, name: SaleName, new: DropRevision) -> Result<bool, Refusal> {
        let earlier = self.drop_named(name).filter(|it| new.revision != 1 || !self.is_over(it));
        let is_new = earlier.is_none();
        let revision = earlier.map_or(0, |drop| drop.revision) + 1;
        ensure(new.revision <= revision, DropFault::Outdated)?;
        fault_of(&new.terms).map_or(Ok(()), Err)?;
        let offers = self.offers_after(earlier, &new)?;
        if self.sales.by_name(name).is_none() && self.sales.len() == SALES_MAX {
            return Err(DropFault::TooMany.into());
        }
        if is_new {
            self.free_drop_name(name);
        }
        let sequence = self.log.sequence();
        self.at_time_of_change(name, |planning| {
            let sale = planning.find_or_add_drop(name, &new.terms);
            planning.prepare_round(sale, &new);
            let drop = planning.drops.drop_mut(sale);
            drop.revision = revision;
            if is_new {
                drop.after_sequence = sequence;
            }
            if let Some(memo) = new.memo {
                drop.memo = Arc::new(memo);
            }
            planning.set_drop_terms(sale, new.terms, offers);
        });
        Ok(true)
    }

    /// What an operator has done since the restore stays.
    fn repeat_steering(&mut self, name: SaleName, action: &SteerAction) -> Result<bool, Refusal> {
        let time_ms = self.log.at_ms();
        let checked = SteerSaleItem::new(name, action).and_then(|item| item.action());
        let action = checked.ok_or(DropFault::Malformed)?;
        let sale = self.sales.by_name(name).ok_or(DropFault::Outdated)?;
        let id = sale.id;
        let steer = |planning: &mut Self| planning.steer(id, action.clone());
        match action {
            SteerAction::Pause { .. } | SteerAction::Resume => {
                if sale.pause.as_ref().is_some_and(|pause| pause.since_ms > time_ms) {
                    return Ok(false);
                }
                self.at_earlier_time(time_ms, steer)
            }
            SteerAction::BeginTrial { .. } if self.time_of_change(name) > time_ms => Ok(false),
            _ => self.at_time_of_change(name, steer),
        }
    }

    /// The time of a drop never goes back.
    fn time_of_change(&self, name: SaleName) -> u64 {
        self.drop_named(name).map_or(0, |drop| drop.advanced_ms).max(self.log.at_ms())
    }

    /// Lets a drop follow its calendar until a change, and then makes this change.
    fn at_time_of_change<T>(&mut self, name: SaleName, change: impl FnOnce(&mut Self) -> T) -> T {
        let time_ms = self.time_of_change(name);
        self.at_earlier_time(time_ms, |planning| {
            if let Some(drop) = planning.drop_named(name).filter(|it| it.wakes_ms <= time_ms) {
                planning.advance_drop(drop.sale);
                planning.remove_due_rounds();
            }
            change(planning)
        })
    }

    /// Returns the notice with its last piece.
    fn collect_piece(
        &mut self,
        head: &PieceHead,
        piece: &[u8],
    ) -> Result<Option<DropNotice>, Refusal> {
        ensure(head.name.is_valid(), DropFault::Malformed)?;
        if head.offset == 0 {
            self.drops.end_draft(head.notice);
        }
        self.drops
            .stage_part(&DropPartItem::new(head.notice, head.offset, piece), self.log.now_ms())?;
        if !head.is_last(piece) {
            return Ok(None);
        }
        let notice = self.drops.draft(head.notice).and_then(DropNotice::from_packed);
        self.drops.end_draft(head.notice);
        Ok(Some(notice.ok_or(DropFault::Malformed)?))
    }

    fn offers_after(
        &self,
        earlier: Option<&LedgerDrop>,
        new: &DropRevision,
    ) -> Result<Arc<DropOffers>, DropFault> {
        let mut offers = earlier.map(|drop| Arc::clone(&drop.offers)).unwrap_or_default();
        for (product, terms) in &new.offers.0 {
            let slot = self.stock.find(product.0).ok_or(DropFault::UnknownProduct)?;
            match terms {
                Some(terms) => {
                    terms.fault().map_or(Ok(()), Err)?;
                    Arc::make_mut(&mut offers).insert(slot, terms.clone())
                }
                None => Arc::make_mut(&mut offers).remove(&slot),
            };
        }
        if offers.len() > SALE_PRODUCTS_MAX { Err(DropFault::TooMany) } else { Ok(offers) }
    }

    /// Makes the new calendar choose the same round as in the lost cluster. A round that has begun
    /// keeps its name, unless the calendar returns to another that has orders.
    fn prepare_round(&mut self, sale: u64, new: &DropRevision) {
        let Some(times) = new.terms.calendar.round_at(self.log.now_ms()) else { return };
        let drop = self.drops.existing(sale);
        let name = DropRound::new(drop.name, new.slot_ms, false);
        let present = self.drops.round_mut(drop.round);
        if times.slot_ms != new.slot_ms {
            present.has_begun |= present.name() == name;
        } else if present.has_begun && !present.is_called_off {
            self.drops.find_or_add_round(sale, name);
        }
    }

    fn repeat_removal(&mut self, name: SaleName) -> Result<bool, Refusal> {
        let Some(drop) = self.drop_named(name) else { return Ok(false) };
        ensure(!self.has_holds_in(name), DropFault::UnitsInUse)?;
        self.remove_drop(drop.sale);
        Ok(true)
    }

    fn has_holds_in(&self, drop: SaleName) -> bool {
        self.drops.rounds_from(drop, 0).any(|round| round.results.held() > 0)
    }

    /// Removes the other keys. New ones cannot come back, because they are secret.
    fn keep_ticket_keys(&mut self, name: SaleName, kept: &[(u32, u64)]) -> bool {
        let Some(stored) = self.sales.by_name(name) else { return false };
        let mut sale = LedgerSale::clone(stored);
        for removed in stored.key_views().filter(|key| !kept.contains(&(key.id, key.fingerprint))) {
            sale.keys.retain(|key| key.id != removed.id);
        }
        self.offering().publish_sale(sale)
    }

    /// The label of a new portion of the present run, or nothing. Adds its round if it is new.
    pub(crate) fn label_for(&mut self, item: &TakeOverItem, rounds: &mut LostRounds) -> Vec<u8> {
        let given = rounds.of_lines.get(&item.line()).copied();
        let Some(name) = given.or_else(|| self.guess_round(item, rounds)) else {
            return Vec::new();
        };
        if self.drop_named(name.drop).is_none() {
            self.add_stand_in(name.drop, item.sequence());
        }
        self.begin_lost_round(name, rounds.time_ms);
        name.to_text()
    }

    /// The number of the round in which a lost cluster has probably held an item at this time.
    /// `None` if the ledger has forgotten that round.
    pub(crate) fn lost_round(
        &mut self,
        item: &TakeOverItem,
        time_ms: u64,
        takes_deals: bool,
    ) -> Option<u32> {
        let Some(name) = self.likely_round(item, time_ms, takes_deals) else {
            return Some(NO_ROUND);
        };
        if self.log.is_paused() {
            self.begin_lost_round(name, time_ms);
        }
        self.drops.round_named(name)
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
        if self.check_revision(name, 0).is_ok() {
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
        let Some(drop) = self.drop_named(name.drop) else { return };
        if let Some(number) = self.drops.round_named(name) {
            self.drops.round_mut(number).has_begun = true;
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

    fn guess_round(&self, item: &TakeOverItem, rounds: &mut LostRounds) -> Option<DropRound> {
        let name = self.likely_round(item, rounds.time_ms, false)?;
        let states = [ReservationState::Held, ReservationState::Confirmed];
        rounds.has_guessed |= states.iter().any(|state| *state as u8 == item.state());
        Some(name)
    }

    /// The round of an item without a label. If its product sold nothing by itself, it had one, and
    /// its hold can have begun in a round that has ended or was postponed since.
    fn likely_round(
        &self,
        item: &TakeOverItem,
        time_ms: u64,
        takes_deals: bool,
    ) -> Option<DropRound> {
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
        let drops = || self.drops.offering(slot).filter(|drop| takes_deals || is_alone(drop));
        if let Some(running) = drops().find_map(|drop| self.round_running_at(drop, time_ms)) {
            return Some(running);
        }
        if own.is_open(time_ms) || item.knows_round() {
            return None;
        }
        let earliest_ms =
            time_ms.saturating_sub(product.hold_age_ms_max(product.selling_round()).into());
        let last_round = |drop: &LedgerDrop| {
            let present = self.drops.existing_round(drop.round);
            let has_begun = present.has_begun || present.begins_ms <= time_ms;
            let planned = drop.planned_round(earliest_ms, time_ms);
            planned.or(has_begun.then(|| (present.closes_ms, present.name())))
        };
        drops().filter_map(last_round).max().map(|(_, name)| name)
    }

    fn round_running_at(&self, drop: &LedgerDrop, time_ms: u64) -> Option<DropRound> {
        let mut stored = [drop.round, drop.trial].into_iter().filter_map(|it| self.drops.round(it));
        match stored.find(|round| round.is_running_at(time_ms)) {
            Some(round) => Some(round.name()),
            None => drop.planned_round(time_ms, time_ms).map(|(_, name)| name),
        }
    }
}
