//! Returns: sold units come back, and are sold again or written off.
//!
//! A confirmed portion keeps its quantity, and counts its returned units beside it. So the sums
//! that order systems compare do not change. Units that still count towards a limit after their
//! return move to the buyer total of their user.
//!
//! Deliberately not here: which units of an order can come back (`sold_order`).

use sluice_protocol::basket::{OrderLink, ReturnItem, ReturnedUnits, line_id};
use sluice_protocol::payment::{FAILED_PAYMENT_PREFIX, Reference};
use sluice_protocol::replacement::ReplacementKind;
use sluice_protocol::text::{BuyerKey, TextFields};
use sluice_protocol::{RefusedField, ReservationState, UserId};

use super::Checkout;
use super::sold_order::{Evidence, NamedUnits, ReturnPlan, SoldPortion};
use crate::rules::journal::TextSource;
use crate::state::records::{IdPayload, IdUse, OutcomeRecord};
use crate::views::demand::CartDemand;
use crate::vocabulary::command::texts_of;
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::outcome::{IdDoubt, Outcome, Refusal, RefusedItem, check_quantity, ensure};

/// Why a return or a replacement is refused.
pub(crate) enum RunRefusal {
    Whole(Refusal),
    Items(Vec<RefusedItem>),
}

impl From<Refusal> for RunRefusal {
    fn from(refusal: Refusal) -> Self {
        Self::Whole(refusal)
    }
}

impl Checkout<'_, '_> {
    pub(crate) fn take_back(
        &mut self,
        items: &[ReturnItem],
        texts: &[TextFields<'_>],
        reference: Option<Reference>,
    ) -> Result<Outcome, RunRefusal> {
        self.journal().check_event_limit()?;
        self.take_back_at_once(items, texts, reference)
    }

    /// Whether the order of a return is certainly sold.
    pub(crate) fn knows_sale(&self, item: &ReturnItem, texts: TextFields<'_>) -> bool {
        let mut orders = self.find_sold_orders(item, texts).into_iter();
        orders.any(|order| !matches!(order.evidence, Evidence::Unpaid | Evidence::Forgotten))
    }

    /// For a return that must not wait for the next entry, because it completes another one.
    pub(crate) fn take_back_at_once(
        &mut self,
        items: &[ReturnItem],
        texts: &[TextFields<'_>],
        reference: Option<Reference>,
    ) -> Result<Outcome, RunRefusal> {
        let first = &items[0];
        let own = texts_of(texts, 0);
        let id = first.id().0;
        let named = self.named_units(items, texts)?;
        if let Some(slot) = self.orders.find(id) {
            return Err(self.repeated_return(slot, first, own, &named).into());
        }
        self.book().check_id_time(id)?;
        // A takeover repeats a transfer as a return, and then as a paid order.
        let repeats_transfer = self.log.is_paused()
            && self.log.rules().repeats_new_owners
            && ReplacementKind::of_return_id(own.id) == Some(ReplacementKind::Transfer);
        let adds_stock = !first.writes_off() && !repeats_transfer;
        let plan = self.choose_plan(first, own, &named, adds_stock, reference)?;
        if let Some(refusal) = plan.refusal() {
            // The operator may allow the return, and send it again.
            if refusal != Refusal::Unverifiable {
                self.refuse_return((id, own.id), refusal);
            }
            let failures = plan.demand.answers(|nth| plan.failures[nth]);
            let refused = if named.is_empty() { vec![refusal.into()] } else { failures.collect() };
            return Err(RunRefusal::Items(refused));
        }
        self.book().check_portion_ids(id, 1, plan.portions().len())?;
        self.book().check_new_record(id)?;
        ensure(self.book().has_capacity_for(plan.records(first.keeps_limit())), Refusal::Full)?;
        Ok(self.record_return(first, own.id, &plan, named.is_empty(), None))
    }

    /// Which of the orders of one sale a return concerns. Named items need one that has them all.
    /// Otherwise each order with units comes back, or only the first that cannot.
    pub(crate) fn orders_to_return(
        &self,
        heads: &[u32],
        items: &[ReturnItem],
        texts: &[TextFields<'_>],
    ) -> Result<Vec<u32>, Refusal> {
        let named = self.named_units(items, texts)?;
        let plan_of = |head: u32| {
            (head, self.plan_return(self.sold_order(head, &[]), &named, !items[0].writes_off()))
        };
        let has_units = |head: &u32| self.orders.order(*head).returned_and_sold().1 > 0;
        let plans: Vec<_> = heads.iter().copied().filter(has_units).map(plan_of).collect();
        let is_refused = |(_, plan): &&(u32, ReturnPlan)| plan.refusal().is_some();
        let only = match named.is_empty() {
            true => plans.iter().find(is_refused),
            false => plans.iter().find(|it| !is_refused(it)).or(plans.first()),
        };
        if only.is_some() || plans.is_empty() {
            return Ok(vec![only.map_or(heads[0], |(head, _)| *head)]);
        }
        let records = plans.iter().map(|(_, plan)| plan.records(items[0].keeps_limit())).sum();
        ensure(self.book().has_capacity_for(records), Refusal::Full)?;
        Ok(plans.into_iter().map(|(head, _)| head).collect())
    }

    /// The plan for the newest order that can take the return, or else the one that says best why
    /// none can. Of its refusals, only that for an unknown order is stored.
    pub(super) fn choose_plan(
        &mut self,
        item: &ReturnItem,
        texts: TextFields<'_>,
        named: &NamedUnits<'_>,
        adds_stock: bool,
        reference: Option<Reference>,
    ) -> Result<ReturnPlan, Refusal> {
        let mut refused = Vec::new();
        for order in self.find_sold_orders(item, texts) {
            let is_named = order.evidence == Evidence::Paid
                && self.orders.reference(order.first_slot()) == reference;
            // A source of a takeover can have the reference of a return, but not that of its order.
            if reference.is_some() && !is_named && !self.log.is_paused() {
                continue;
            }
            if order.evidence == Evidence::Forgotten && (named.is_empty() || item.user().is_none())
            {
                return Err(Refusal::OrderForgotten);
            }
            let mut plan = self.plan_return(order, named, adds_stock);
            plan.demand.check_quantities()?;
            if plan.refusal().is_none() {
                plan.reference = reference.filter(|_| is_named);
                return Ok(plan);
            }
            refused.push(plan);
        }
        let best = refused.into_iter().min_by_key(|plan| plan.order.evidence == Evidence::Unpaid);
        let unknown = Refusal::UnknownOrder { doubt: IdDoubt::default() };
        best.ok_or_else(|| self.refuse_return((item.id().0, texts.id), unknown))
    }

    /// Stores a refusal as the outcome of a return, an exchange or a transfer.
    pub(super) fn refuse_return(&mut self, (id, name): (u128, &[u8]), refusal: Refusal) -> Refusal {
        let payload = IdPayload { kind: IdUse::Return, id, product: 0, user: 0, quantity: 0 };
        let texts = TextFields { id: name, trace: self.entry.trace, ..TextFields::NONE };
        self.holds().refuse(&payload, refusal, &texts)
    }

    /// `name` is the text of the return's id.
    pub(super) fn record_return(
        &mut self,
        item: &ReturnItem,
        name: &[u8],
        plan: &ReturnPlan,
        is_whole: bool,
        part_of: Option<ReplacementKind>,
    ) -> Outcome {
        let sequence = self.log.sequence() + 1;
        let order = &plan.order;
        let names = order.names.fields();
        let user = order.user;
        let mut link = Vec::new();
        let portions = plan.portions().len() as u16;
        let purchase = plan.reference.map(|_| order.first_slot());
        let payment = &purchase
            .and_then(|head| self.orders.mark(head))
            .map_or(Vec::new(), |mark| mark.to_text());
        let end_ms = purchase.map(|head| self.book().return_end_ms(head));
        let has_failed_payment = self.log.rules().marks_failed_payments
            && purchase.is_some()
            && name.starts_with(FAILED_PAYMENT_PREFIX.as_bytes());
        for ((wanted, quantity, is_component), portion) in plan.portions().zip(1..) {
            let id = line_id(item.id(), 1, portion);
            let product_slot = wanted.known_slot();
            let sold = order.portion(product_slot, is_component);
            if let Some(sold) = sold {
                let keeps_limit = item.keeps_limit();
                self.offering().count_return(sold.slot, quantity, keeps_limit, has_failed_payment);
            }
            self.unsell(item, (user, names.keys), product_slot, quantity, sold);
            let mut units = ReturnedUnits::new(item, sold.map_or(0, |portion| portion.number));
            units.is_unverified = sold.is_none();
            let kind = IdUse::Return;
            let state = ReservationState::Applied;
            let payload = IdPayload { kind, id: id.0, product: wanted.product, user, quantity };
            let sequence = self.log.sequence() + 1;
            let record =
                OutcomeRecord::new(&payload, state, product_slot, sequence, self.log.at_ms());
            let records = &mut self.orders;
            let slot = records.insert(record.with_return(units, is_whole));
            OrderLink::new(item.order(), order.version, portion, portions, is_component)
                .write(names.id, &mut link);
            let name = if portion == 1 { name } else { &[] };
            let round = &sold.map_or(Vec::new(), |it| records.texts().get(it.slot).round.to_vec());
            let texts = TextFields { id: name, order: &link, keys: &[], round, payment, ..names };
            records.add_texts(slot, texts);
            if let Some(end_ms) = end_ms {
                records.end_at(slot, end_ms);
            }
            let product = self.stock.get_mut(product_slot);
            records.push_to(&mut product.stock_changes, slot);
            units.part_of = part_of;
            units.has_failed_payment = has_failed_payment;
            self.journal().emit_about(LedgerChange::Returned(units), slot);
            self.entry.effects.on_known_id(id, true);
        }
        if !item.writes_off() {
            self.sell_again(item, name, &plan.demand, part_of);
        }
        let units = plan.demand.products.iter().map(|product| product.ordered).sum();
        Outcome::Returned { sequence, units, is_unverified: order.evidence == Evidence::Forgotten }
    }

    /// Makes the returned units free. An exchange or a transfer pays a shortfall later, so that its
    /// new order can have them.
    fn sell_again(
        &mut self,
        item: &ReturnItem,
        name: &[u8],
        demand: &CartDemand,
        part_of: Option<ReplacementKind>,
    ) {
        for ((wanted, quantity, _), portion) in demand.portions().zip(1..) {
            let product = self.stock.get_mut(wanted.known_slot());
            if !product.is_unlimited() {
                product.change_stock(quantity.into());
                self.entry.effects.on_available_change(wanted.product.into(), quantity.into());
                let fields = (UserId(0), quantity.into(), line_id(item.id(), 1, portion));
                let has_name = portion == 1 && part_of.is_none();
                let own = TextFields { id: name, trace: self.entry.trace, ..TextFields::NONE };
                let texts = if has_name { TextSource::Command(&own) } else { TextSource::None };
                self.journal().emit(LedgerChange::Restocked, wanted.known_slot(), fields, texts);
                if part_of.is_none() {
                    self.holds().pay_shortfall(wanted.known_slot());
                }
            }
        }
    }

    /// Takes units out of the sold ones of their product, their portion, their user and their keys.
    fn unsell(
        &mut self,
        item: &ReturnItem,
        (user, keys): (u64, &[BuyerKey]),
        product: u32,
        units: u32,
        portion: Option<SoldPortion>,
    ) {
        let is_folded = portion.is_none_or(|portion| self.orders.portion(portion.slot).is_folded());
        self.stock.get_mut(product).take_back(units, is_folded);
        // The units that count towards the limits of the user.
        let counted = match portion {
            Some(portion) if is_folded => {
                self.holds().take_from_folded(portion.slot, units);
                let is_in_total = self.orders.portion(portion.slot).counts_towards_limits();
                // A later limit finds only the sold units of a folded record.
                if !is_in_total
                    && item.keeps_limit()
                    && self.orders.answers_for_folded_orders()
                    && self.holds().add_user_units(user, product, units.into())
                {
                    self.holds().change_buyer_total(product, user, units.into(), units);
                }
                if is_in_total { units } else { 0 }
            }
            Some(portion) => {
                self.orders.add_returned(portion.slot, units);
                units
            }
            None => self.folded_units(product, user).min(units.into()) as u32,
        };
        // The units of a folded order are in the buyer total already.
        let (added, kept) = match (is_folded, item.keeps_limit()) {
            (false, true) => (i64::from(counted), counted),
            (false, false) => (0, 0),
            (true, true) => (0, counted),
            (true, false) => (-i64::from(counted), 0),
        };
        self.holds().change_buyer_total(product, user, added, kept);
        self.holds().release_user_units(user, product, (counted - kept).into());
        match (is_folded, item.keeps_limit()) {
            (false, true) => self.holds().keep_key_units(keys, product, units.into()),
            (false, false) => {
                for key in keys {
                    self.holds().release_user_units(key.number().0, product, units.into());
                }
            }
            (true, true) => {}
            (true, false) => self.holds().release_from_key_totals(keys, product, counted.into()),
        }
    }

    pub(super) fn named_units<'a>(
        &self,
        items: &[ReturnItem],
        texts: &[TextFields<'a>],
    ) -> Result<Box<NamedUnits<'a>>, Refusal> {
        if items[0].id().0 == 0 || items[0].order().0 == 0 {
            return Err(Refusal::missing(RefusedField::Reservation));
        }
        let mut named = Vec::new();
        for (nth, item) in items.iter().enumerate() {
            let name = texts_of(texts, nth).product;
            let has_product = item.product().0 != 0 || !name.is_empty();
            let units = item.quantity();
            // Such an item stands for all units of the order.
            if !has_product && units == 0 && items.len() == 1 {
                break;
            }
            ensure(has_product, Refusal::missing(RefusedField::Product))?;
            check_quantity(units.into(), 1)?;
            let product = match name {
                [] => item.product(),
                _ => self.stock.find_name(name).unwrap_or_default(),
            };
            named.push((product.0, name, units));
        }
        Ok(named.into())
    }

    pub(super) fn repeated_return(
        &self,
        slot: u32,
        item: &ReturnItem,
        texts: TextFields<'_>,
        named: &NamedUnits<'_>,
    ) -> Refusal {
        let record = self.orders.get(slot);
        let link = self.orders.link_of(slot);
        let is_same_return = || {
            let stored = ReturnedUnits::from_detail(record.return_detail());
            let mut units = ReturnedUnits::new(item, stored.order_line);
            units.is_unverified = stored.is_unverified;
            // The portion of a retired product may be forgotten, and then cannot be compared.
            let has_all = self.orders.portions_of(slot).len() == usize::from(link.lines());
            // No event says whether a return has named its items.
            let may_be_whole = named.is_empty()
                && self.log.rules().repeats_changes
                && self.log.restore().has_skipped(record.sequence);
            let has_terms = *record == record.with_return(units, named.is_empty())
                || (may_be_whole && *record == record.with_return(units, false));
            has_terms
                && (link.order(), link.line()) == (item.order(), 1)
                && item.user().is_none_or(|user| user.0 == record.user)
                && (named.is_empty()
                    || !has_all
                    || self.book().has_portions_for(slot, &named.iter().copied()))
        };
        let is_repeat = match (record.kind(), record.state()) {
            (IdUse::None, _) | (IdUse::Return, ReservationState::Refused) => true,
            (kind, _) => kind == IdUse::Return && is_same_return(),
        };
        if is_repeat && !self.orders.belongs_to_other_text(record.id, texts.id) {
            self.book().repeated_outcome(record)
        } else {
            Refusal::IdConflict
        }
    }
}
