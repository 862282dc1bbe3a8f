//! Reserves all lines of a basket or none, and replaces the lines of a hold. Every check comes
//! before the first change, so nothing is ever undone.

use std::mem::take;

use sluice_protocol::basket::{OrderLink, REASON_CHANGED, line_id, split_run};
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, RefusedField, ReservationState, Status, Texts};

use super::assessment::{OldLine, ticket_units};
use super::texts_of;
use crate::command::{ArchivedBasketLine, BasketLine, ReserveCommand};
use crate::demand::BasketDemand;
use crate::effect::{EffectSink, LedgerChange};
use crate::entry_applier::EntryApplier;
use crate::fault::{self, Mutant};
use crate::formats::Formats;
use crate::prefetch_batch::PREFETCH_BATCH;
use crate::record_row::{IdPayload, IdUse, OutcomeRecord};
use crate::sales::NO_SALE;

/// Why a basket has taken no units.
enum BasketFailure {
    /// The answer to all items.
    Whole(Answer),
    /// The reason of the first failed item. The demand knows the others.
    Items(Answer),
    /// The basket names a hold time that some of its products do not allow.
    HoldTime(Answer),
}

impl From<Answer> for BasketFailure {
    fn from(answer: Answer) -> Self {
        Self::Whole(answer)
    }
}

/// What all new lines of an order have in common.
struct HoldTerms {
    length_ms: u32,
    deadline_ms: u64,
    allows_late_confirm: bool,
}

impl<'a, E: EffectSink> EntryApplier<'a, E> {
    pub(crate) fn apply_baskets(&mut self, stored: &[ArchivedBasketLine]) -> u32 {
        let items: Vec<BasketLine> = stored.iter().map(BasketLine::from).collect();
        let (texts, mut demand) = (self.take_texts(items.len()), take(&mut self.demand));
        let (mut start, mut prefetched) = (0, 0);
        while start < items.len() {
            let (len, result) = match split_run(&items[start..], self.at, BasketLine::shared) {
                Ok((run, _)) => {
                    if start + run.len() > prefetched {
                        prefetched = start + PREFETCH_BATCH;
                        self.prefetch_baskets(&items[start..prefetched.min(items.len())]);
                    }
                    let texts = texts.get(start..).unwrap_or_default();
                    self.texts.trace = texts_of(texts, 0).trace;
                    (run.len(), self.reserve_basket(run, texts, &mut demand))
                }
                Err(answer) => (items.len() - start, Err(answer.into())),
            };
            match result {
                Ok(answer) | Err(BasketFailure::Whole(answer)) => {
                    (0..len).for_each(|_| self.effects.on_answer(answer));
                }
                Err(BasketFailure::Items(_)) => {
                    demand.refusals(self.at).into_iter().for_each(|it| self.effects.on_answer(it));
                }
                Err(BasketFailure::HoldTime(_)) => {
                    let hold_ms = items[start].hold_ms;
                    let refusal = |nth: usize| {
                        self.check_hold_time(demand.products[nth].known_slot(), hold_ms)
                    };
                    demand.answers(refusal).into_iter().for_each(|it| self.effects.on_answer(it));
                }
            }
            start += len;
        }
        (self.texts, self.demand) = (TextFields::NONE, demand);
        items.len() as u32
    }

    /// A reserve with an unused id, whose product draws on others or is in a sale with a limit.
    #[inline(never)]
    pub(crate) fn reserve_compound(&mut self, command: ReserveCommand) -> Answer {
        let (mut demand, texts) = (take(&mut self.demand), [self.texts]);
        let answer = match self.hold_basket(&[command.into()], &texts, &mut demand) {
            Ok((_, answer)) => {
                self.report_taken(&demand, 1);
                answer
            }
            Err(
                BasketFailure::Whole(answer)
                | BasketFailure::Items(answer)
                | BasketFailure::HoldTime(answer),
            ) => answer,
        };
        self.demand = demand;
        answer
    }

    fn reserve_basket(
        &mut self,
        items: &[BasketLine],
        texts: &[TextFields<'a>],
        demand: &mut BasketDemand,
    ) -> Result<Answer, BasketFailure> {
        self.check_event_limit()?;
        let (first, id, at) = (&items[0], items[0].reserve.id, self.at);
        let named = || (0..).zip(items).map(|(nth, item)| (item, texts_of(texts, nth).product));
        let invalid = named().find_map(|(item, name)| item.invalid_answer(!name.is_empty(), at));
        let known = invalid.or_else(|| match self.find_current(id) {
            Some(_) => self.ledger.order_answer(self.ledger.records.find(id)?, items, texts),
            None if first.version == 1 => self.check_id_time(id),
            None => Some(self.ledger.horizon.unknown_answer(at, id)),
        });
        known.map_or(Ok(()), Err)?;
        if !named().all(|(item, name)| self.ledger.is_current_number(item.reserve.product, name)) {
            return Err(Answer::busy(1).into());
        }
        let (head, reserved) = self.hold_basket(items, texts, demand)?;
        self.report_taken(demand, 0);
        Ok(if first.confirms { self.confirm_held_order(head) } else { reserved })
    }

    /// Returns the slot of the new head, and the answer.
    fn hold_basket(
        &mut self,
        items: &[BasketLine],
        texts: &[TextFields<'a>],
        demand: &mut BasketDemand,
    ) -> Result<(u32, Answer), BasketFailure> {
        let (first, old) = (&items[0], self.ledger.old_lines(&items[0]));
        if let Err(answer) =
            self.settle(demand, |ledger, demand| ledger.assess(items, &old, demand))
        {
            return Err(self.refuse_item(items, texts, 0, answer).into());
        }
        if !demand.is_met() {
            let (item, answer) = demand.failures(self.at).next().expect("an item fails");
            if fault::is_on(Mutant::HalfBasket) && item > 0 {
                return self.hold_basket(&items[..item], texts, demand);
            }
            if let Some(head) = old.first().filter(|_| fault::is_on(Mutant::ChangeLosesHold)) {
                self.cancel_hold(head.slot, REASON_CHANGED);
            }
            return Err(BasketFailure::Items(self.refuse_item(items, texts, item, answer)));
        }
        let terms = self.check_new_lines(items, &old, demand)?;
        let head = match old.is_empty() {
            true => self.insert_lines(first, texts_of(texts, 0), demand, &terms),
            false => self.replace_lines(first, texts_of(texts, 0), demand, (&terms, &old)),
        };
        for sale in demand.products.iter().map(|product| product.sale) {
            if sale != NO_SALE && ticket_units(demand, &old, sale) > 0 {
                self.ledger.lines.use_ticket(sale, first.reserve.user);
            }
        }
        let sequence = self.ledger.records.get(head).sequence;
        Ok((head, Answer::reserved(self.at, sequence, terms.deadline_ms)))
    }

    /// Stores the refusal of this item as the outcome of the basket, or of the version.
    fn refuse_item(
        &mut self,
        items: &[BasketLine],
        texts: &[TextFields<'a>],
        item: usize,
        refusal: Answer,
    ) -> Answer {
        let is_new = items[0].version == 1;
        let is_single_use = items.iter().any(|item| self.is_single_use(item.reserve.ticket));
        if is_new && is_single_use && refusal.status() == Some(Status::NotOpen) {
            return refusal;
        }
        let (own, product) = (texts_of(texts, 0), texts_of(texts, item).product);
        self.texts = TextFields { product, id: if is_new { own.id } else { &[] }, ..own };
        let ReserveCommand { product, user, quantity, .. } = items[item].reserve;
        let id = items[0].refusal_id();
        self.refuse(&IdPayload { kind: IdUse::Reserve, id, product, user, quantity }, refusal)
    }

    /// The last checks of a basket whose units are available. Their answers are no outcomes.
    fn check_new_lines(
        &self,
        items: &[BasketLine],
        old: &[OldLine],
        demand: &BasketDemand,
    ) -> Result<HoldTerms, BasketFailure> {
        let (ledger, first) = (&*self.ledger, &items[0]);
        let mut growing = demand.products.iter().filter(|it| it.units() > it.replaced);
        let lags =
            |product: u64| ledger.groups.any_exceeds_lag_limit(product.into(), ledger.sequence);
        if growing.clone().any(|wanted| lags(wanted.product)) {
            return Err(Answer::queueing().into());
        }
        let terms = self.hold_terms(first, old, demand)?;
        self.check_line_ids(first.reserve.id, first.version, demand.lines().len())?;
        if old.is_empty() && !items.iter().any(|item| self.is_single_use(item.reserve.ticket)) {
            self.check_new_record(first.reserve.id).map_or(Ok(()), Err)?;
        }
        // Only the units of an unlimited product can exceed what a quota counts.
        let can_count = growing.all(|wanted| {
            wanted.offer.as_ref().is_some_and(|offer| !offer.unlimited)
                || ledger.quotas.can_add(first.reserve.user, wanted.known_slot(), wanted.units())
        });
        match can_count && self.has_capacity_for(demand.lines().len()) {
            true => Ok(terms),
            false => Err(self.full_answer().into()),
        }
    }

    fn hold_terms(
        &self,
        first: &BasketLine,
        old: &[OldLine],
        demand: &BasketDemand,
    ) -> Result<HoldTerms, BasketFailure> {
        let slots = demand.products.iter().filter(|it| it.ordered > 0).map(|it| it.known_slot());
        let product = |slot: u32| self.ledger.products.get(slot);
        let allows_late_confirm = slots.clone().all(|slot| product(slot).allows_late_confirms());
        if let Some(head) = old.first().map(|line| self.ledger.records.get(line.slot)) {
            let (length_ms, deadline_ms) = (self.ledger.length_ms(head), head.time_ms);
            let kept = HoldTerms { length_ms, deadline_ms, allows_late_confirm };
            return Ok(self.changed_hold_terms(kept, demand)?);
        }
        let length_ms = match first.reserve.hold_ms.or(Some(first.hold_ms).filter(|ms| *ms != 0)) {
            Some(own_ms) => {
                let strictest = slots.min_by_key(|slot| product(*slot).hold_age_ms_max());
                let refusal = strictest.and_then(|slot| self.check_hold_time(slot, own_ms));
                refusal.map(BasketFailure::HoldTime).map_or(Ok(own_ms), Err)?
            }
            None => slots.map(|slot| product(slot).terms().hold_ms).fold(u32::MAX, u32::min),
        };
        let deadline_ms = self.at.time_ms.saturating_add(length_ms.into());
        Ok(HoldTerms { length_ms, deadline_ms, allows_late_confirm })
    }

    /// A change keeps the terms of its hold, unless more time is left than a growing product ever
    /// allows. Otherwise a long hold of one product would keep any other as long. The hold then
    /// ends when a new one of that product would.
    fn changed_hold_terms(
        &self,
        kept: HoldTerms,
        demand: &BasketDemand,
    ) -> Result<HoldTerms, Answer> {
        let HoldTerms { length_ms, deadline_ms, .. } = kept;
        let left_ms = deadline_ms.saturating_sub(self.at.time_ms).clamp(1, length_ms.into()) as u32;
        let growing =
            demand.products.iter().filter(|it| it.ordered > 0 && it.units() > it.replaced);
        let products = growing.map(|it| self.ledger.products.get(it.known_slot()));
        let mut too_short = products.filter(|product| product.hold_age_ms_max() < left_ms);
        let Some(first) = too_short.next() else { return Ok(kept) };
        if self.format < Formats::SHORTENING_CHANGES_FROM {
            let high = first.hold_age_ms_max().into();
            return Err(Answer::invalid(self.at, RefusedField::HoldMs, left_ms.into(), 1, high));
        }
        let hold_ms = too_short.map(|it| it.terms().hold_ms).fold(first.terms().hold_ms, u32::min);
        Ok(HoldTerms {
            length_ms: length_ms - left_ms + hold_ms,
            deadline_ms: self.at.time_ms + u64::from(hold_ms),
            ..kept
        })
    }

    /// Checks that no client has used the id of a later line. The caller has checked the first.
    pub(super) fn check_line_ids(
        &self,
        id: u128,
        version: u16,
        lines: usize,
    ) -> Result<(), Answer> {
        let mut ids = (2..=lines as u16).map(|line| line_id(id.into(), version, line).0);
        match ids.any(|id| self.ledger.records.find(id).is_some()) {
            true => Err(Answer::status_only(self.at, Status::IdConflict)),
            false => Ok(()),
        }
    }

    /// A shortfall is paid last, so that the hold can keep the units that it had.
    fn replace_lines(
        &mut self,
        first: &BasketLine,
        texts: TextFields<'_>,
        demand: &BasketDemand,
        (terms, old): (&HoldTerms, &[OldLine]),
    ) -> u32 {
        let earlier = Texts::from(self.ledger.records.texts.get(old[0].slot));
        let note = if texts.note.is_empty() { earlier.fields().note } else { texts.note };
        let change = LedgerChange::Cancelled { reason: REASON_CHANGED };
        for line in old {
            self.end_line(line.slot, ReservationState::Cancelled, change, self.at.time_ms);
        }
        let head = self.insert_lines(first, TextFields { note, ..texts }, demand, terms);
        let records = &mut self.ledger.records;
        let anchor = records.find(first.reserve.id).expect("a change has found its hold");
        if records.get(anchor).anchored_head().is_none() {
            records.remove_ended(anchor);
        }
        records.get_mut(anchor).anchor_to(head);
        old.iter().for_each(|line| self.pay_shortfall(line.product));
        head
    }

    /// Holds the units of all lines, and returns the slot of the first.
    fn insert_lines(
        &mut self,
        first: &BasketLine,
        texts: TextFields<'_>,
        demand: &BasketDemand,
        terms: &HoldTerms,
    ) -> u32 {
        let (order, user, version) = (first.reserve.id.into(), first.reserve.user, first.version);
        let (lines, deadline_ms) = (demand.lines().len() as u16, terms.deadline_ms);
        let (mut link, mut head) = (take(&mut self.link_buffer), None);
        for ((wanted, quantity, is_drawn), line) in demand.lines().zip(1..) {
            let (id, product_slot) = (line_id(order, version, line), wanted.known_slot());
            let is_counted = self.add_user_units(user, product_slot, quantity.into());
            assert!(is_counted, "the quotas were checked");
            let product = self.ledger.products.get_mut(product_slot);
            product.hold(quantity);
            let set_aside_units = product.tiers.take(wanted.tier, self.at.time_ms, quantity);
            let is_queued = version == 1 && terms.length_ms == product.terms().hold_ms;

            let (kind, state) = (IdUse::Reserve, ReservationState::Held);
            let payload = IdPayload { kind, id: id.0, product: product.id, user, quantity };
            let sequence = self.ledger.sequence + 1;
            let mut record =
                OutcomeRecord::new(&payload, state, product_slot, sequence, deadline_ms)
                    .with_tier(wanted.tier, set_aside_units);
            record.is_final = u8::from(!terms.allows_late_confirm);
            link.clear();
            if (version, lines) != (1, 1) {
                OrderLink::new(order, version, line, lines, is_drawn).write(texts.id, &mut link);
                record.mark_as_line();
            }
            let slot = self.ledger.records.insert(record);
            let name = if id == order { texts.id } else { &[] };
            let stored = TextFields { product: &[], id: name, order: &link, ..texts };
            self.ledger.records.texts.insert(slot, stored);
            self.schedule_hold(product_slot, slot, terms.length_ms, is_queued);
            self.emit_about(LedgerChange::Reserved { deadline_ms }, slot);
            self.effects.on_known_id(id, true);
            head.get_or_insert(slot);
        }
        self.link_buffer = link;
        head.expect("a basket has a line")
    }

    /// Reports the units that the lines have taken, except those of the first `skipped` lines.
    fn report_taken(&mut self, demand: &BasketDemand, skipped: usize) {
        for (wanted, units, _) in demand.lines().skip(skipped) {
            if wanted.offer.as_ref().is_some_and(|offer| !offer.unlimited) {
                self.effects.on_available_change(wanted.product.into(), -i64::from(units));
            }
        }
    }
}
