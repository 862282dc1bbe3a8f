//! Reserves all portions of a basket or none, and replaces the portions of a hold. Every check
//! comes before the first change, so nothing is ever undone.
//!
//! Deliberately not here: whether the user may have the units (`admission`).

use std::mem::take;

use sluice_protocol::InvalidCause;
use sluice_protocol::basket::split_run;
use sluice_protocol::text::TextFields;

use super::hold_terms::HoldTerms;
use super::{named_items, texts_of};
use crate::Checkout;
use crate::admission::{OldPortion, ticket_units};
use crate::catalogue::sales::NO_SALE;
use crate::command::{ArchivedBasketCommand, BasketCommand, ReserveCommand};
use crate::demand::{BasketDemand, LentTicket, ProductDemand};
use crate::fault::mutant;
use crate::outcome::{Decision, Outcome, Refusal, ToAnswer, ensure};
use crate::records::row::IdPayload;
use crate::tables::prefetch_batch::PREFETCH_BATCH;

/// Why a basket has taken no units.
#[derive(Clone, Copy)]
pub(crate) enum BasketFailure {
    /// The refusal of all items.
    Whole(Refusal),
    /// The reason of the first failed item. The demand knows the others.
    Items(Refusal),
    /// The basket names a hold time that some of its products do not allow.
    HoldTime(Refusal),
}

impl BasketFailure {
    /// The refusal of a request that has only one.
    pub(super) fn refusal(self) -> Refusal {
        let (Self::Whole(refusal) | Self::Items(refusal) | Self::HoldTime(refusal)) = self;
        refusal
    }
}

impl From<Refusal> for BasketFailure {
    fn from(refusal: Refusal) -> Self {
        Self::Whole(refusal)
    }
}

impl<'a> Checkout<'_, 'a> {
    pub(crate) fn apply_baskets(&mut self, stored: &[ArchivedBasketCommand]) -> u32 {
        let items: Vec<BasketCommand> = stored.iter().map(BasketCommand::from).collect();
        let mut demand = take(&mut self.entry.demand);
        let prefetch = |it: &Self, next: &[_]| it.limit_check().prefetch_baskets(next, |item| item);
        self.for_each_run(&items, BasketCommand::shared, prefetch, |checkout, run, texts| {
            checkout.entry.texts.trace = texts_of(texts, 0).trace;
            let result = checkout.reserve_basket(run, texts, &mut demand);
            checkout.answer_basket(&run[0], result, &demand);
        });
        self.entry.demand = demand;
        items.len() as u32
    }

    /// Executes each run of items as one request. An invalid run refuses the rest of the batch.
    #[inline]
    pub(crate) fn for_each_run<T, Shared: PartialEq>(
        &mut self,
        items: &[T],
        shared: impl Fn(&T) -> (u8, Shared),
        prefetch: impl Fn(&Self, &[T]),
        mut execute: impl FnMut(&mut Self, &[T], &[TextFields<'a>]),
    ) {
        let texts = self.entry.take_texts(items.len());
        let mut start = 0;
        let mut prefetched = 0;
        while start < items.len() {
            let run = match split_run(&items[start..], self.log.at(), &shared) {
                Ok((run, _)) => run,
                Err(invalid) => {
                    (start..items.len()).for_each(|_| self.entry.effects.on_answer(invalid));
                    break;
                }
            };
            if start + run.len() > prefetched {
                prefetched = start + PREFETCH_BATCH;
                prefetch(self, &items[start..prefetched.min(items.len())]);
            }
            execute(self, run, texts.get(start..).unwrap_or_default());
            start += run.len();
        }
        self.entry.texts = TextFields::NONE;
    }

    /// A reserve with an unused id, that has keys, or whose product has components or is in a sale
    /// with a limit.
    #[inline(never)]
    pub(crate) fn reserve_compound(&mut self, command: ReserveCommand) -> Decision {
        let mut demand = take(&mut self.entry.demand);
        let texts = [self.entry.texts];
        let result = self.hold_basket(&[command.into()], &texts, &mut demand);
        if result.is_ok() {
            self.report_taken(&demand, 1);
        }
        self.entry.demand = demand;
        result.map(|(_, reserved)| reserved).map_err(BasketFailure::refusal)
    }

    /// Answers each item of the basket or the cart with this first item.
    #[inline]
    pub(crate) fn answer_basket(
        &mut self,
        first: &BasketCommand,
        result: Result<impl ToAnswer, BasketFailure>,
        demand: &BasketDemand,
    ) {
        let count = first.item_count.into();
        match result {
            Ok(outcome) => self.answer_items(&outcome, count),
            Err(BasketFailure::Whole(refusal)) => self.answer_items(&refusal, count),
            Err(BasketFailure::Items(_)) => {
                demand.refused_items().for_each(|item| self.answer_items(&item, 1));
            }
            Err(BasketFailure::HoldTime(_)) => {
                let items = demand.answers(|nth| {
                    let wanted = &demand.products[nth];
                    self.stock
                        .check_hold_time(wanted.known_slot(), wanted.round, first.hold_ms)
                        .err()
                });
                items.collect::<Vec<_>>().iter().for_each(|item| self.answer_items(item, 1));
            }
        }
    }

    pub(crate) fn answer_items(&mut self, result: &impl ToAnswer, count: usize) {
        let answer = result.to_answer(self.log.at());
        (0..count).for_each(|_| self.entry.effects.on_answer(answer));
    }

    fn reserve_basket(
        &mut self,
        items: &[BasketCommand],
        texts: &[TextFields<'a>],
        demand: &mut BasketDemand,
    ) -> Result<Outcome, BasketFailure> {
        self.journal().check_event_limit()?;
        for (nth, item) in items.iter().enumerate() {
            let has_name = !texts_of(texts, nth).product.is_empty();
            item.check_fields(has_name)?;
        }
        self.check_basket_id(items, texts)?;
        self.stock.check_numbers(named_items(items.iter(), texts))?;
        let (head, reserved) = self.hold_basket(items, texts, demand)?;
        self.report_taken(demand, 0);
        if items[0].confirms {
            let sold = self.holds().confirm_held_order(head, None);
            return Ok(self.book().with_early_warning(sold, items[0].reserve.id)?);
        }
        Ok(reserved)
    }

    /// Lets only a new basket or a new change pass. The id and the version decide all others.
    fn check_basket_id(
        &mut self,
        items: &[BasketCommand],
        texts: &[TextFields<'a>],
    ) -> Result<(), Refusal> {
        let id = items[0].reserve.id;
        if self.orders.has_purchases()
            && let Some(refusal) = self.book().folded_outcome(items, texts)
        {
            return Err(refusal);
        }
        if self.holds().find_current(id).is_some() {
            let slot = self.orders.find(id).expect("the id has a record");
            return self.book().order_outcome(slot, items, texts).map_or(Ok(()), Err);
        }
        if items[0].version > 1 {
            return Err(self.book().unknown_id(id));
        }
        self.book().check_id_time(id)
    }

    /// Returns the slot of the new head, and the outcome.
    fn hold_basket(
        &mut self,
        items: &[BasketCommand],
        texts: &[TextFields<'a>],
        demand: &mut BasketDemand,
    ) -> Result<(u32, Outcome), BasketFailure> {
        let first = &items[0];
        let old = self.market().old_portions(first);
        let keys = texts_of(texts, 0).keys;
        self.limit_check().check_secret(keys)?;
        if let Err(refusal) = self.admit_basket((items, keys), &old, demand) {
            return Err(BasketFailure::Whole(self.refuse_item(items, texts, 0, refusal)));
        }
        if let Some((nth, refusal)) = demand.first_failure() {
            mutant!(HalfBasket if nth > 0 => return self.hold_basket(&items[..nth], texts, demand));
            return Err(BasketFailure::Items(self.refuse_item(items, texts, nth, refusal)));
        }
        let terms = self.check_new_portions(items, &old, demand)?;
        Ok(self.store_basket(first, texts_of(texts, 0), demand, &terms, &old))
    }

    /// Holds a basket that has passed all checks, and uses its tickets. Returns the slot of the new
    /// head, and the outcome.
    pub(crate) fn store_basket(
        &mut self,
        first: &BasketCommand,
        texts: TextFields<'_>,
        demand: &BasketDemand,
        terms: &HoldTerms,
        old: &[OldPortion],
    ) -> (u32, Outcome) {
        let head = if old.is_empty() {
            self.holds().insert_portions(first, texts, demand, terms, None)
        } else {
            self.holds().replace_portions(first, texts, demand, terms, old)
        };
        for sale in demand.products.iter().map(|product| product.sale) {
            if sale != NO_SALE && ticket_units(demand, old, sale) > 0 {
                let holder = LentTicket::holder_in(&demand.lent_tickets, sale, first.reserve.user);
                if holder != first.reserve.user && self.rooms.ticket_tier(sale, holder).is_some() {
                    self.journal().announce_ticket_move(sale, holder, holder);
                }
                if self.rooms.use_ticket(sale, holder) {
                    self.reception().report_used_ticket(sale, holder);
                    self.reception().report_used_ticket(sale, first.reserve.user);
                }
            }
        }
        let sequence = self.orders.get(head).sequence;
        let is_forgotten_early = self.book().may_be_forgotten_early(first.reserve.id);
        (head, Outcome::Reserved { sequence, deadline_ms: terms.deadline_ms, is_forgotten_early })
    }

    /// Stores the refusal of this item as the outcome of the basket, or of the version.
    fn refuse_item(
        &mut self,
        items: &[BasketCommand],
        texts: &[TextFields<'a>],
        item: usize,
        refusal: Refusal,
    ) -> Refusal {
        let is_new = items[0].version == 1;
        if is_new && items.iter().any(|item| self.spares_ticket(item.reserve.ticket, refusal)) {
            return refusal;
        }
        let own = texts_of(texts, 0);
        let product = texts_of(texts, item).product;
        self.entry.texts = TextFields { product, id: if is_new { own.id } else { &[] }, ..own };
        let payload = IdPayload { id: items[0].refusal_id(), ..items[item].reserve.payload() };
        self.holds().refuse(&payload, refusal)
    }

    /// The last checks of a basket whose units are available. Their refusals are not stored.
    pub(crate) fn check_new_portions(
        &self,
        items: &[BasketCommand],
        old: &[OldPortion],
        demand: &BasketDemand,
    ) -> Result<HoldTerms, BasketFailure> {
        let first = &items[0];
        if old.first().is_some_and(|it| self.orders.is_offer_to_other(it.slot, first.reserve.user))
        {
            return Err(Refusal::invalid(InvalidCause::WaitingUser, 0).into());
        }
        for wanted in demand.products.iter().filter(|wanted| wanted.growth() > 0) {
            self.market().check_lag(wanted.product)?;
        }
        if self.lists.has_waiting_carts() {
            self.market().spare_waiting_carts(demand)?;
        }
        for item in demand.ordered().iter().filter(|it| self.rooms.has_lines() && it.needs_ticket())
        {
            let holder = LentTicket::holder_in(&demand.lent_tickets, item.sale, first.reserve.user);
            let parts = demand.products.iter().map(|it| ((it.known_slot(), it.tier), it.growth()));
            self.market().spare_admitted_buyers(item.sale, (holder, item.ticket_units), parts)?;
        }
        if first.confirms && self.sales.has_key_limits() {
            self.limit_check().check_required_keys(demand)?;
        }
        let terms = match old.first() {
            None => {
                self.order_check().new_hold_terms(first, demand).map_err(BasketFailure::HoldTime)?
            }
            Some(head) => self.order_check().changed_hold_terms(head.slot, demand)?,
        };
        self.book().check_portion_ids(first.reserve.id, first.version, demand.portions().len())?;
        let is_single_use = items.iter().any(|item| self.book().is_single_use(item.reserve.ticket));
        if old.is_empty() {
            self.book().check_new_hold(first.reserve.id, is_single_use)?;
        }
        // Only the units of an unlimited product can exceed what a unit count can have.
        let has_keys = !demand.keys.is_empty();
        let growing = demand.products.iter().filter(|wanted| wanted.user_growth() > 0 || has_keys);
        for wanted in growing.filter(|wanted| self.is_unlimited(wanted)) {
            ensure(self.limits.can_count(first.reserve.user, demand, wanted), Refusal::Full)?;
        }
        ensure(self.book().has_capacity_for(demand.records()), Refusal::Full)?;
        Ok(terms)
    }

    #[inline]
    fn is_unlimited(&self, wanted: &ProductDemand) -> bool {
        self.stock.get(wanted.known_slot()).is_unlimited()
    }

    /// Reports the units that the portions have taken, except those of the first `skipped`
    /// portions.
    pub(crate) fn report_taken(&mut self, demand: &BasketDemand, skipped: usize) {
        for (wanted, units, _) in demand.portions().skip(skipped) {
            if !self.is_unlimited(wanted) {
                self.entry.effects.on_available_change(wanted.product.into(), -i64::from(units));
            }
        }
    }
}
