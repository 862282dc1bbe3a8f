//! The takeover: a paused ledger repeats the orders, returns, counts and changes of the lost
//! cluster.
//!
//! These are facts, so no limit, ticket or ban applies. They keep their sequences, and cause no
//! events: consumers have had the first ones, and would ship an order twice. So the usual rules run
//! with the old sequence and time, and their events are dropped. A row that is not newer than the
//! record of its id changes nothing, so any part of a takeover can be repeated.
//!
//! The lost cluster can have folded a paid order whose id the shop has then used again. A paused
//! ledger folds nothing by itself, so the takeover does it.

use sluice_protocol::ReservationState::{self, Applied, Cancelled, Confirmed, Expired, Held};
use sluice_protocol::basket::{ReturnItem, ReturnedUnits};
use sluice_protocol::limits::{BASKET_LINES_MAX, PRODUCT_DRAWS_MAX};
use sluice_protocol::payment::FAILED_PAYMENT_PREFIX;
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::stock::CountItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ProductId, RefusedField, ReservationId, UserId};

use crate::borders::EntryApplier;
use crate::borrower::with_all_parts;
use crate::rules::entry_state::EntryState;
use crate::rules::orders::RunRefusal;
use crate::rules::planning::LostRounds;
use crate::vocabulary::command::{named_portions, texts_of};
use crate::vocabulary::effect::{EffectSink, LedgerEvent};
use crate::vocabulary::outcome::{
    Decision, Outcome, Refusal, RefusedItem, ToAnswer, check_range, ensure,
};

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

    fn on_disclosure(&mut self, value: &mut [u8]) {
        self.0.on_disclosure(value);
    }
}

impl<'a> EntryApplier<'_, 'a> {
    #[cold]
    pub(crate) fn apply_takeover(
        &mut self,
        items: &[TakeOverItem],
        texts: &[TextFields<'a>],
    ) -> u32 {
        let has_payments = self.log.rules().lists_payments;
        let is_payment = |item: &TakeOverItem| has_payments && item.is_payment();
        let mut start = 0;
        for part in items.chunk_by(|item, next| is_payment(item) == is_payment(next)) {
            let texts = texts.get(start..).unwrap_or_default();
            if is_payment(&part[0]) {
                self.decide_all(part, texts);
            } else {
                self.without_events(|applier| applier.take_over_all(part, texts));
            }
            start += part.len();
        }
        items.len() as u32
    }

    pub(super) fn without_events<T>(
        &mut self,
        work: impl FnOnce(&mut EntryApplier<'_, '_>) -> T,
    ) -> T {
        let mut silent = WithoutEvents(&mut *self.entry.effects);
        // No change may cause more events than it has caused in the lost cluster.
        let is_recorded = self.log.record_catalogue(false);
        let entry = &mut EntryState::new(self.log, &mut silent);
        let result = work(&mut with_all_parts!(EntryApplier, self, entry));
        self.log.date_effects(self.log.now_ms());
        if self.log.rules().repeats_changes {
            self.entry.changed_sales.append(&mut entry.changed_sales);
        }
        if self.log.rules().lists_payments {
            self.entry.unfitted_tiers.append(&mut entry.unfitted_tiers);
        }
        self.log.record_catalogue(is_recorded);
        result
    }

    fn decide_all(&mut self, items: &[TakeOverItem], texts: &[TextFields<'_>]) {
        let mut start = 0;
        for run in items.chunk_by(TakeOverItem::is_followed_by) {
            let decision = match self.log.rules().decides_claims {
                true => self.enter_listed(run, &texts_of(texts, start)),
                false => self.decide_listed(run, &texts_of(texts, start)),
            };
            let answer = decision.to_answer(self.log.at());
            self.planning().remove_due_rounds();
            run.iter().for_each(|_| self.entry.effects.on_answer(answer));
            start += run.len();
        }
    }

    fn take_over_all(&mut self, items: &[TakeOverItem], texts: &[TextFields<'_>]) {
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
            let own = &TextFields { round: &[], ..texts_of(texts, start) };
            if self.log.rules().repeats_drops {
                rounds.begin_run(run, texts.get(start..).unwrap_or_default(), at.time_ms);
            }
            let counted = self.shelf().counted_units(run);
            // Later rows can depend on one that has found no space.
            let mut result = if is_full {
                Err(Refusal::Full.into())
            } else {
                self.take_over(run, tiers, rounds, own)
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
        texts: &TextFields<'_>,
    ) -> Result<Outcome, RefusedItem> {
        let first = &run[0];
        let portions = run[0].lines();
        let high = self.log.restore().gap_end().saturating_sub(portions.into());
        if !self.log.is_paused() {
            return Err(Refusal::NotRestoring.into());
        } else if first.is_change() && self.log.rules().repeats_changes {
            let has_changed = self.take_over_change(first, texts)?;
            return Ok(Outcome::taken_over(has_changed, false));
        } else if first.id().0 == 0 {
            return Err(Refusal::missing(RefusedField::Reservation).into());
        } else if first.is_listed() && self.log.rules().listed_orders {
            return Ok(self.take_over_listed(run, rounds, texts)?);
        }
        check_range(RefusedField::Sequence, first.sequence(), 0, high)?;
        let has_portions =
            portions <= PORTIONS_MAX && run.iter().all(|it| (1..=portions).contains(&it.line()));
        match ReservationState::from_byte(first.state()).filter(|_| has_portions) {
            Some(Applied) => {
                self.take_over_stock_change(run, texts).map(|it| Outcome::taken_over(it, false))
            }
            Some(state @ (Held | Confirmed | Cancelled | Expired)) if first.version() > 0 => {
                let outcome = self.take_over_order(run, tiers, state, rounds, texts)?;
                self.complete_purchase(first.id(), texts);
                Ok(outcome)
            }
            _ => Err(Refusal::out_of_range(RefusedField::Event, first.sequence(), 0, high).into()),
        }
    }

    fn take_over_stock_change(
        &mut self,
        run: &[TakeOverItem],
        texts: &TextFields<'_>,
    ) -> Result<bool, RefusedItem> {
        let first = &run[0];
        let id = run[0].id().0;
        if first.sequence() <= self.log.restore().last_known || self.has_seen(id, first.sequence())
        {
            return Ok(false);
        }
        ensure(run.len() >= first.lines().into(), Refusal::PortionsMissing)?;
        self.fold_earlier_order(first);
        self.free_id(id)?;
        self.go_back_to(first.sequence(), first.time_ms());
        let decision = match texts.link() {
            Some((link, _)) => self.repeat_return(run, link.order(), texts),
            None => self.repeat_count(first, texts).map_err(RefusedItem::from),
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
        texts: &TextFields<'_>,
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
        let reference = texts.payment_text().map(|it| it.reference);
        let outcome = self.checkout().take_back(&items, &[*texts], reference);
        if outcome.is_ok()
            && self.log.rules().follows_exchanges
            && texts.id.starts_with(FAILED_PAYMENT_PREFIX.as_bytes())
            && let Some(slot) = self.orders.find_lasting(order.0, |it| it.has_taken_units())
            && let Some(sold) = self.orders.sale_behind(self.orders.head_of(slot))
        {
            self.orders.mark_as_failed(sold);
        }
        outcome.map_err(|refusal| match refusal {
            RunRefusal::Whole(refusal) => refusal.into(),
            RunRefusal::Items(refused) => {
                // In every format, this refusal has the time of the entry.
                self.log.date_effects(self.log.now_ms());
                refused[0]
            }
        })
    }

    fn repeat_count(&mut self, item: &TakeOverItem, texts: &TextFields<'_>) -> Decision {
        // Within one millisecond, only the order of the takeover tells which paid orders came
        // before.
        let product = self.stock.find(item.product().0);
        let is_last =
            product.is_some_and(|it| self.stock.get(it).last_sequence() < item.sequence());
        let replaced = product.filter(|slot| self.shelf().is_counted_after(*slot, item.user().0));
        let is_at_once = item.user().0 == item.time_ms() && (is_last || replaced.is_some());
        let taken_ms = if is_at_once { 0 } else { item.user().0 };
        let count = CountItem::new(item.id(), item.product(), item.quantity(), taken_ms);
        let texts = &TextFields { id: texts.id, ..TextFields::NONE };
        match replaced {
            Some(slot) => self.warehouse().remember_count(slot, &count, texts),
            None => self.warehouse().set_count(&count, texts),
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
                Applied if record.kind().is_short_lived() => {}
                Applied | Confirmed => {
                    return Err(Refusal::IdConflict);
                }
                Held => {
                    self.end_portions(&portions, Expired, 0);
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
            match product.extras().is_some_and(|extras| extras.counted_ms > 0) {
                // A hold proves no restock here: the count may not have found its units.
                true => product.set_shortfall(product.shortfall() + lacking),
                false => self.log.note_added_units(slot, lacking),
            }
            self.entry.effects.on_available_change(product.id.into(), lacking as i64);
        }
    }

    /// Folds the paid order under the id of a row, if the row is at least a retention time newer.
    pub(super) fn fold_earlier_order(&mut self, row: &TakeOverItem) {
        let Some(slot) = self.orders.find(row.id().0) else { return };
        let head = self.orders.head_of(slot);
        let paid = self.orders.get(head);
        if self.orders.answers_for_folded_orders()
            && paid.has_state(Confirmed)
            && row.sequence() > paid.sequence.max(self.log.restore().last_known)
            && row.time_ms().saturating_sub(paid.time_ms) >= self.log.settings().retention_ms
        {
            let last = *self.orders.portions_of(head).last().expect("an order has a portion");
            self.holds().fold_sold_through(last);
        }
    }

    /// Whether a row belongs to a paid order that the takeover has folded, or is older than this
    /// paid order.
    pub(super) fn has_folded(&self, row: &TakeOverItem) -> bool {
        let Some(forgotten) = self.orders.forgotten() else { return false };
        if row.sequence() <= self.log.restore().last_known {
            return false;
        }
        let folded = self.orders.newest_folded(row.id().0);
        folded.is_some_and(|slot| self.orders.get(slot).sequence >= row.sequence())
            || (row.time_ms() < forgotten.orders_ms && forgotten.may_contain(row.id().0))
    }
}
