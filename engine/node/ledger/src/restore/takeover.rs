//! The takeover: a paused ledger repeats the orders, returns, counts and changes of the lost
//! cluster.
//!
//! These are facts, so no limit, ticket or ban applies. They keep their sequences, and cause no
//! events: consumers have had the first ones, and would ship an order twice. So the usual rules run
//! with the old sequence and time, and their events are dropped. A row that is not newer than the
//! record of its id changes nothing, so any part of a takeover can be repeated.

use sluice_protocol::basket::{ReturnItem, ReturnedUnits};
use sluice_protocol::limits::{BASKET_LINES_MAX, PRODUCT_DRAWS_MAX};
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::stock::CountItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ProductId, RefusedField, ReservationId, ReservationState, UserId};

use crate::command::wire_bytes::read_item;
use crate::effect::{EffectSink, LedgerChange, LedgerEvent};
use crate::entry_state::EntryState;
use crate::lost_rounds::LostRounds;
use crate::orders::named_portions;
use crate::orders::returns::RunRefusal;
use crate::outcome::{Decision, Outcome, Refusal, RefusedItem, ToAnswer, check_range, ensure};
use crate::{EntryApplier, Holds};

/// The most portions of an order, with the components.
pub(super) const PORTIONS_MAX: u16 = (BASKET_LINES_MAX * (1 + PRODUCT_DRAWS_MAX)) as u16;

/// Passes on all effects of a takeover except its events.
struct WithoutEvents<'a>(&'a mut dyn EffectSink);

impl EffectSink for WithoutEvents<'_> {
    fn on_answer(&mut self, answer: Answer) {
        self.0.on_answer(answer);
    }

    fn on_event(&mut self, _: LedgerEvent) {}

    fn on_available_change(&mut self, product: ProductId, units: i64) {
        self.0.on_available_change(product, units);
    }

    fn on_buyer(&mut self, product: ProductId, user: UserId, has_units: bool) {
        self.0.on_buyer(product, user, has_units);
    }

    fn on_known_id(&mut self, id: ReservationId, is_known: bool) {
        self.0.on_known_id(id, is_known);
    }

    fn on_id_horizon(&mut self, time_ms: u64) {
        self.0.on_id_horizon(time_ms);
    }

    fn on_ban_change(&mut self, user: UserId) {
        self.0.on_ban_change(user);
    }
}

impl<'a> EntryApplier<'_, 'a> {
    #[cold]
    pub(crate) fn apply_takeover(&mut self, stored: &[[u8; size_of::<TakeOverItem>()]]) -> u32 {
        let items: Vec<TakeOverItem> = stored.iter().map(read_item).collect();
        let texts = self.entry.take_texts(items.len());
        let mut silent = WithoutEvents(&mut *self.entry.effects);
        // No change may cause more events than it has caused in the lost cluster.
        let is_recorded = self.log.record_catalogue(false);
        let entry = &mut EntryState::new(self.log, &mut silent);
        let Self {
            log, stock, orders, deadlines, sales, drops, limits, rooms, lists, groups, ..
        } = self;
        EntryApplier {
            entry,
            log,
            stock,
            orders,
            deadlines,
            sales,
            drops,
            limits,
            rooms,
            lists,
            groups,
        }
        .take_over_all(&items, &texts);
        self.log.date_effects(self.log.now_ms());
        if self.log.rules().repeats_changes {
            self.entry.changed_sales.append(&mut entry.changed_sales);
        }
        self.log.record_catalogue(is_recorded);
        items.len() as u32
    }

    fn take_over_all(&mut self, items: &[TakeOverItem], texts: &[TextFields<'a>]) {
        let at = self.log.at();
        let sequence = self.log.sequence();
        let mut start = 0;
        let mut is_full = false;
        let rounds = &mut LostRounds::default();
        let has_tiers = self.log.rules().repeats_admissions;
        let is_tier = |item: &TakeOverItem| has_tiers && item.is_tier();
        for row in items.chunk_by(|item, next| item.is_followed_by(next) || is_tier(next)) {
            let (run, tiers) =
                row.split_at(row.iter().position(is_tier).unwrap_or(row.len()).max(1));
            self.entry.texts = texts.get(start).copied().unwrap_or_default();
            self.entry.texts.round = &[];
            if self.log.rules().repeats_drops {
                rounds.begin_run(run, texts.get(start..).unwrap_or_default(), at.time_ms);
            }
            let counted = self.shelf().counted_units(run);
            // Later rows can depend on one that has found no space.
            let mut result = if is_full {
                Err(Refusal::Full.into())
            } else {
                self.take_over(run, tiers, rounds)
            };
            self.planning().remove_due_rounds();
            let row_at = self.log.at();
            self.log.date_effects(at.time_ms);
            self.log.continue_after(sequence);
            if let Ok(Outcome::TakenOver { has_changed: true, .. }) = result {
                for (slot, unsold) in counted {
                    self.warehouse().keep_counted_units(slot, unsold);
                }
                // Whoever has counted could not know of this.
                self.log.require_counts_from(at.time_ms.saturating_add(1));
            }
            if let Ok(Outcome::TakenOver { has_guessed_round, .. }) = &mut result {
                *has_guessed_round = rounds.has_guessed;
            }
            let has_time_of_row = result.is_err() && !self.log.rules().settled_takeovers;
            let answer = result.to_answer(if has_time_of_row { row_at } else { at });
            is_full = result.is_err_and(|item| item.refusal == Refusal::Full);
            row.iter().for_each(|_| self.entry.effects.on_answer(answer));
            start += row.len();
        }
    }

    fn take_over(
        &mut self,
        run: &[TakeOverItem],
        tiers: &[TakeOverItem],
        rounds: &mut LostRounds,
    ) -> Result<Outcome, RefusedItem> {
        use ReservationState::{Applied, Cancelled, Confirmed, Expired, Held};
        let first = &run[0];
        let portions = run[0].lines();
        let high = self.log.restore().gap_end().saturating_sub(portions.into());
        if !self.log.is_paused() {
            return Err(Refusal::NotRestoring.into());
        } else if first.is_change() && self.log.rules().repeats_changes {
            let has_changed = self.take_over_change(first)?;
            return Ok(Outcome::taken_over(has_changed, false));
        } else if first.id().0 == 0 {
            return Err(Refusal::missing(RefusedField::Reservation).into());
        } else if first.is_listed() && self.log.rules().listed_orders {
            return Ok(self.take_over_listed(run, rounds)?);
        }
        check_range(RefusedField::Sequence, first.sequence(), 0, high)?;
        let has_portions =
            portions <= PORTIONS_MAX && run.iter().all(|it| (1..=portions).contains(&it.line()));
        match ReservationState::from_byte(first.state()).filter(|_| has_portions) {
            Some(Applied) => {
                self.take_over_stock_change(run).map(|it| Outcome::taken_over(it, false))
            }
            Some(state @ (Held | Confirmed | Cancelled | Expired)) if first.version() > 0 => {
                let outcome = self.take_over_order(run, tiers, state, rounds)?;
                self.complete_purchase(first.id());
                Ok(outcome)
            }
            _ => Err(Refusal::out_of_range(RefusedField::Event, first.sequence(), 0, high).into()),
        }
    }

    fn take_over_stock_change(&mut self, run: &[TakeOverItem]) -> Result<bool, RefusedItem> {
        let first = &run[0];
        let id = run[0].id().0;
        if first.sequence() <= self.log.restore().last_known || self.has_seen(id, first.sequence())
        {
            return Ok(false);
        }
        ensure(run.len() >= first.lines().into(), Refusal::PortionsMissing)?;
        self.holds().fold_earlier_order(first);
        self.free_id(id)?;
        self.go_back_to(first.sequence(), first.time_ms());
        let decision = match self.entry.texts.link() {
            Some((link, _)) => self.repeat_return(run, link.order()),
            None => self.repeat_count(first).map_err(RefusedItem::from),
        };
        if let Err(refused) = decision {
            // A stored refusal would keep the shop from sending it again.
            self.free_id(id)?;
            return Err(refused);
        }
        let head = self.orders.find(id).expect("the change has a record");
        for portion in self.orders.portions_of(head) {
            let product = self.orders.get(portion).product;
            self.holds().balance(product);
        }
        Ok(true)
    }

    fn repeat_return(
        &mut self,
        run: &[TakeOverItem],
        order: ReservationId,
    ) -> Result<Outcome, RefusedItem> {
        let first = &run[0];
        let terms = ReturnedUnits::from_detail(run[0].detail().into());
        let whole = ReturnItem::new(first.id(), order, Some(first.user()))
            .with_terms(terms.is_written_off, terms.keeps_limit);
        // A return of parts begins with components.
        let has_parts = first.is_drawn() && self.log.rules().returns_parts;
        let is_mixed = has_parts && self.log.rules().mixed_returns;
        let named = if is_mixed { named_portions(run, TakeOverItem::is_drawn) } else { run };
        let ordered = named.iter().filter(|item| is_mixed || item.is_drawn() == has_parts);
        let items: Vec<_> =
            ordered.map(|it| whole.with_line(it.product(), it.quantity(), 0)).collect();
        if !(1..=BASKET_LINES_MAX).contains(&items.len()) {
            return Err(Refusal::missing(RefusedField::Product).into());
        }
        let texts = [self.entry.texts];
        let reference = texts[0].payment_text().map(|it| it.reference);
        self.checkout().take_back(&items, &texts, reference).map_err(|refusal| match refusal {
            RunRefusal::Whole(refusal) => refusal.into(),
            RunRefusal::Items(refused) => {
                // In every format, this refusal has the time of the entry.
                self.log.date_effects(self.log.now_ms());
                refused[0]
            }
        })
    }

    fn repeat_count(&mut self, item: &TakeOverItem) -> Decision {
        // Within one millisecond, only the order of the takeover tells which paid orders came
        // before.
        let product = self.stock.find(item.product().0);
        let is_last = product.is_some_and(|it| self.stock.get(it).last_sequence < item.sequence());
        let replaced = product.filter(|slot| self.shelf().is_counted_after(*slot, item.user().0));
        let is_at_once = item.user().0 == item.time_ms() && (is_last || replaced.is_some());
        let taken_ms = if is_at_once { 0 } else { item.user().0 };
        let count = CountItem::new(item.id(), item.product(), item.quantity(), taken_ms);
        self.entry.texts = TextFields { id: self.entry.texts.id, ..TextFields::NONE };
        match replaced {
            Some(slot) => self.warehouse().remember_count(slot, &count),
            None => self.warehouse().set_count(&count),
        }
    }

    /// Gives the next event this sequence and this time.
    pub(super) fn go_back_to(&mut self, sequence: u64, time_ms: u64) {
        self.log.continue_after(sequence.saturating_sub(1));
        self.log.date_effects(time_ms.min(self.log.now_ms()));
    }

    /// Whether the record of an id comes from the event with this sequence, or from a later one.
    pub(super) fn has_seen(&self, id: u128, sequence: u64) -> bool {
        let record = self.orders.find(id).map(|slot| self.orders.get(slot));
        record.is_some_and(|it| it.product_slot().is_some() && it.sequence >= sequence)
    }

    /// Forgets an earlier use of an id, as the lost cluster has done before it was used again.
    pub(super) fn free_id(&mut self, id: u128) -> Result<(), Refusal> {
        while let Some(slot) = self.orders.find(id) {
            let head = self.orders.head_of(slot);
            let record = *self.orders.get(head);
            let portions = self.orders.portions_of(head);
            match record.state() {
                ReservationState::Applied if record.kind().is_short_lived() => {}
                ReservationState::Applied | ReservationState::Confirmed => {
                    return Err(Refusal::IdConflict);
                }
                ReservationState::Held => {
                    self.end_portions(&portions, ReservationState::Expired, 0);
                }
                _ => {}
            }
            for portion in portions {
                self.holds().forget_anchor(portion);
                let records = &mut self.orders;
                match records.get(portion).anchored_head() {
                    Some(_) => continue,
                    None => records.delist(portion),
                }
                self.entry.effects.on_known_id(records.free(portion).id.into(), false);
            }
        }
        Ok(())
    }

    /// Raises the stock of a product until these units are free.
    pub(super) fn provide(&mut self, slot: u32, units: u32) {
        let product = self.stock.get_mut(slot);
        let lacking = u64::from(units).saturating_sub(product.free());
        if lacking > 0 && !product.is_unlimited() {
            product.change_stock(lacking as i64);
            match product.extras.as_mut().filter(|extras| extras.counted_ms > 0) {
                // A hold proves no restock here: the count may not have found its units.
                Some(extras) => extras.shortfall += lacking,
                None => self.log.note_added_units(slot, lacking),
            }
            self.entry.effects.on_available_change(product.id.into(), lacking as i64);
        }
    }
}

impl Holds<'_, '_> {
    /// Writes off free units in the place of those that the takeover has added.
    pub(crate) fn replace_added_units(&mut self, slot: u32) {
        let Some(added) = self.log.take_added_units(slot) else { return };
        let product = self.stock.get_mut(slot);
        let units = added.min(product.free());
        if added > units {
            self.log.note_added_units(slot, added - units);
        }
        if units > 0 {
            product.change_stock(-(units as i64));
            self.entry.effects.on_available_change(product.id.into(), -(units as i64));
            self.journal().emit_event(
                LedgerChange::WrittenOff,
                slot,
                UserId(0),
                units,
                ReservationId(0),
            );
            self.fit_tiers(slot);
        }
    }

    /// Restores the rules for shortfalls and tiers after units of a product have moved.
    pub(super) fn balance(&mut self, slot: u32) {
        let sequence = self.log.sequence();
        let at = self.log.at();
        let last_sequence = self.stock.get(slot).last_sequence;
        self.log.date_effects(self.log.now_ms());
        self.replace_added_units(slot);
        self.pay_shortfall(slot);
        self.fit_tiers(slot);
        self.log.continue_after(sequence);
        self.log.date_effects(at.time_ms);
        let product = self.stock.get_mut(slot);
        product.last_sequence = last_sequence;
        // Only a restock can have allowed the selling of units that a count had not found.
        let found = product.shortfall().saturating_sub(product.held());
        if found > 0 {
            product.extras.get_or_insert_default().shortfall -= found;
            self.log.note_added_units(slot, found);
        }
    }
}
