//! Exchanges and transfers: one command returns sold units, and sells a new order in their place.
//!
//! The return is an ordinary one, whose id follows from that of the new order. The new order passes
//! the rule of admission like a change of the returned portions. So it needs no ticket for as many
//! units, and it can have the returned units themselves. Every check comes before the first change.
//!
//! The ledger remembers the return until its product is retired. So it recognises a repeat long
//! after the new order is folded.
//!
//! The new order keeps the payment of the old one, and belongs to the same purchase.
//!
//! An order by staff has the items of a replacement, which are all new.

use sluice_protocol::basket::ReturnItem;
use sluice_protocol::key_limit::KeyLimit;
use sluice_protocol::replacement::{ReplaceItem, ReplacementKind};
use sluice_protocol::text::{BuyerKey, ReservationKey, TextFields, is_staff_reason};
use sluice_protocol::{InvalidCause, RefusedField, Texts};

use super::Checkout;
use super::new_hold::OrderRefusal;
use super::returns::RunRefusal;
use super::sold_order::{Evidence, NamedUnits, ReturnPlan};
use crate::rules::holds::HoldTerms;
use crate::state::catalogue::is_of_drop;
use crate::state::records::IdUse;
use crate::views::demand::{CartDemand, OldPortion, ProductDemand};
use crate::vocabulary::command::{TicketVerdict, texts_of};
use crate::vocabulary::new_order::{NewOrder, WantedItem};
use crate::vocabulary::outcome::{Outcome, Refusal, RefusedItem, ensure};

/// An exchange or a transfer whose fields are valid.
struct ReplaceRequest<'a> {
    first: ReplaceItem,
    /// The texts of its first item.
    texts: TextFields<'a>,
    /// The number of items that come back. The others are new.
    old_items: usize,
    old_units: Box<NamedUnits<'a>>,
    new_units: Box<NamedUnits<'a>>,
    return_id: ReservationKey,
}

impl ReplaceRequest<'_> {
    fn id(&self) -> u128 {
        self.first.line.id().0
    }

    fn is_by_staff(&self) -> bool {
        self.texts.staff_reason().is_some()
    }

    fn return_item(&self) -> ReturnItem {
        self.first.line.with_id(self.return_id.id())
    }

    fn return_name(&self) -> &[u8] {
        self.return_id.text().expect("the id begins with a word").as_bytes()
    }

    fn owner(&self, old_owner: u64) -> u64 {
        self.first.recipient().map_or(old_owner, |user| user.0)
    }

    fn new_order<'k>(&self, plan: &ReturnPlan, keys: &'k [BuyerKey]) -> NewOrder<'k> {
        let order = NewOrder::new(self.id(), 1, self.owner(plan.order.user));
        NewOrder { keys, is_sold_at_once: true, ..order }
    }
}

impl Checkout<'_, '_> {
    pub(crate) fn replace_order(
        &mut self,
        items: &[ReplaceItem],
        texts: &[TextFields<'_>],
    ) -> Result<Outcome, RunRefusal> {
        self.journal().check_event_limit()?;
        if let Some(reason) = texts_of(texts, 0).staff_reason() {
            let replaces = !items[0].is_new_line();
            let is_transfer = replaces && items[0].kind() == ReplacementKind::Transfer;
            let invalid = Refusal::invalid(InvalidCause::ReplacementItems, items.len() as u64);
            ensure(is_staff_reason(reason) && !is_transfer, invalid)?;
            if !replaces {
                return self.place_staff_order(items, texts);
            }
        }
        let request = self.read_replacement(items, texts)?;
        if let Some(reason) = self.repeated_replacement(&request) {
            return Err(reason.into());
        }
        self.book().check_id_time(request.id())?;
        if let Some(group) = self.groups.first_without_consent() {
            return Err(Refusal::NoConsent { group }.into());
        }
        let own = request.texts;
        self.limit_check().check_secret(own.keys)?;
        let plan = self.plan_old_order(&request)?;
        if let Some(refusal) = plan.refusal() {
            self.refuse_return((request.id(), request.texts.id), refusal);
            let failures = plan.demand.answers(|nth| plan.failures[nth]);
            return Err(refuse_items(items, 0, request.old_units.len(), failures, refusal));
        }
        let wanted = new_items(&request, &plan);
        let mut old = self.returned_portions(&request, &plan);
        let grown_limits = self.limits_of_grown_sales(&request, &wanted, &old);
        let mut keys = own.keys.to_vec();
        if request.is_by_staff() || grown_limits.iter().any(KeyLimit::renews) {
            self.leave_old_periods(&mut old, &mut keys);
        }
        let mut demand = CartDemand::default();
        demand.ignores_closing = request.first.is_after_closing();
        let order = &request.new_order(&plan, &keys);
        let admission = match request.is_by_staff() {
            true => self.admit_staff_order(order, &wanted, &old, &mut demand),
            false => self.admit_order(order, &wanted.iter().copied(), &old, &mut demand),
        };
        if let Err(reason) = admission {
            return Err(self.refuse_return((request.id(), request.texts.id), reason).into());
        }
        if let Some((_, refusal)) = demand.first_failure() {
            self.refuse_return((request.id(), request.texts.id), refusal);
            let failures = demand.refused_items();
            let named = request.new_units.len();
            return Err(refuse_items(items, request.old_items, named, failures, refusal));
        }
        self.limit_check().check_keys_for(grown_limits.iter(), &demand.keys)?;
        let terms = self.check_new_portions(order, &[], &demand).map_err(OrderRefusal::refusal)?;
        self.book().check_portion_ids(request.return_id.id().0, 1, plan.portions().len())?;
        let records = plan.records(request.first.line.keeps_limit()) + demand.records();
        ensure(self.book().has_capacity_for(records), Refusal::Full)?;
        Ok(self.execute_replacement(&request, &plan, order, &demand, &terms))
    }

    fn plan_old_order(&mut self, request: &ReplaceRequest<'_>) -> Result<ReturnPlan, Refusal> {
        let item = &request.first.line;
        let is_exchange = request.first.kind() == ReplacementKind::Exchange;
        let adds_stock = is_exchange && !item.writes_off();
        let plan = self.choose_plan(item, request.texts, &request.old_units, adds_stock, None)?;
        ensure(plan.order.evidence != Evidence::Forgotten, Refusal::OrderForgotten)?;
        // The same bundle would take a further unit of the part that has come back earlier.
        if plan.refusal().is_none() && plan.lacks_parts && request.new_units.is_empty() {
            return Err(self.refuse_return(
                (request.id(), request.texts.id),
                Refusal::NotSold { returnable: 0 },
            ));
        }
        Ok(plan)
    }

    fn execute_replacement(
        &mut self,
        request: &ReplaceRequest<'_>,
        plan: &ReturnPlan,
        order: &NewOrder<'_>,
        demand: &CartDemand,
        terms: &HoldTerms,
    ) -> Outcome {
        let item = request.return_item();
        let kind = request.first.kind();
        let old_texts = Texts::from(self.orders.texts().get(plan.order.first_slot()));
        let TextFields { user, note, .. } = match kind {
            ReplacementKind::Transfer => TextFields { note: &[], ..request.texts },
            _ => TextFields { note: old_texts.fields().note, ..plan.order.names.fields() },
        };
        let follows = self.log.rules().follows_exchanges;
        let sale = follows.then(|| self.orders.sale_behind(plan.order.first_slot())).flatten();
        let is_whole = request.old_units.is_empty();
        let outcome = self.record_return(&item, request.return_name(), plan, is_whole, Some(kind));
        let TextFields { id, payment, .. } = request.texts;
        let texts = TextFields { id, user, note, payment, ..TextFields::NONE };
        let head = self.holds().insert_portions(order, texts, demand, terms, Some(kind));
        self.report_taken(demand);
        if let Some(sold) = sale.filter(|_| !request.is_by_staff()) {
            let sold = Texts::from(self.orders.texts().get(sold));
            self.orders.mark_as_paid(head, sold.fields().payment_text().expect("it is paid"));
        }
        self.holds().confirm_held_order(head, Some(kind)).expect("a shortfall lacks no new unit");
        sale.into_iter().for_each(|sold| self.orders.add_to_sale(sold, head));
        plan.portions().for_each(|(wanted, _, _)| self.holds().pay_shortfall(wanted.known_slot()));
        outcome
    }

    fn read_replacement<'a>(
        &self,
        items: &[ReplaceItem],
        texts: &[TextFields<'a>],
    ) -> Result<ReplaceRequest<'a>, Refusal> {
        let first = items[0];
        let old_items = items.iter().take_while(|item| !item.is_new_line()).count();
        let has_new_portions = old_items < items.len();
        let is_in_order = old_items > 0 && items[old_items..].iter().all(ReplaceItem::is_new_line);
        let has_keys = !texts_of(texts, 0).keys.is_empty() && self.log.rules().exchanges_need_keys;
        let needs_exchange = has_new_portions || first.line.writes_off() || has_keys;
        if !is_in_order || (first.kind() == ReplacementKind::Transfer && needs_exchange) {
            return Err(Refusal::invalid(InvalidCause::ReplacementItems, items.len() as u64));
        }
        let portions: Vec<ReturnItem> = items.iter().map(|item| item.line).collect();
        let old_units = self.named_units(&portions[..old_items], texts)?;
        let mut new_units = Box::<NamedUnits<'a>>::default();
        if has_new_portions {
            let new_texts = texts.get(old_items..).unwrap_or_default();
            new_units = self.named_units(&portions[old_items..], new_texts)?;
            ensure(!new_units.is_empty(), Refusal::missing(RefusedField::Product))?;
        }
        let own = if has_keys { texts_of(texts, 0) } else { texts_of(texts, 0).without_keys() };
        let return_id = first.kind().return_id(&Texts::from(own).id_key(first.line.id()));
        Ok(ReplaceRequest { first, texts: own, old_items, old_units, new_units, return_id })
    }

    /// The outcome of a request that has sold nothing, and whose id has the record in this slot.
    pub(super) fn earlier_refusal(&self, slot: u32) -> Refusal {
        let record = self.orders.get(slot);
        let is_outcome =
            matches!(record.kind(), IdUse::None | IdUse::Return) && record.state().took_nothing();
        if is_outcome { self.book().repeated_outcome(record) } else { Refusal::IdConflict }
    }

    /// The outcome if one of the two ids of a request has a record.
    fn repeated_replacement(&self, request: &ReplaceRequest<'_>) -> Option<Refusal> {
        let conflict = Refusal::IdConflict;
        let own = self.orders.find(request.id());
        if self.orders.belongs_to_other_text(request.id(), request.texts.id) {
            return Some(conflict);
        }
        let Some(returned) = self.orders.find(request.return_id.id().0) else {
            return Some(self.earlier_refusal(own?));
        };
        if self.orders.get(returned).state().took_nothing() {
            return Some(conflict);
        }
        // A forgotten order can no longer be compared, and its id can have a late tombstone.
        let paid = self.orders.find_lasting(request.id(), |record| record.has_taken_units());
        // A catch-up can have had the return without the new order.
        if paid.is_none()
            && self.log.restore().has_skipped(self.orders.get(returned).sequence)
            && self.orders.find_folded_orders(request.id()).is_empty()
        {
            return Some(Refusal::OrderForgotten);
        }
        if let Some(head) = paid {
            let new = &request.new_units;
            let owner = request.owner(self.orders.get(returned).user);
            let has_portions =
                new.is_empty() || self.book().has_portions_for(head, &new.iter().copied());
            if self.orders.get(head).user != owner || !has_portions {
                return Some(conflict);
            }
        }
        let texts = TextFields { id: request.return_name(), ..TextFields::NONE };
        let item = request.return_item();
        Some(self.repeated_return(returned, &item, texts, &request.old_units))
    }

    /// The portions that come back, as the rule of admission sees them.
    fn returned_portions(
        &self,
        request: &ReplaceRequest<'_>,
        plan: &ReturnPlan,
    ) -> Vec<OldPortion> {
        let item = &request.first.line;
        let keeps_owner = request.owner(plan.order.user) == plan.order.user;
        let old_portion = |(wanted, units, is_component): (&ProductDemand, u32, bool)| {
            let product = wanted.known_slot();
            let sold = plan
                .order
                .portion(product, is_component || plan.is_part(wanted))
                .expect("the order has the units");
            let portion = self.orders.portion(sold.slot);
            let round = self.limit_check().round_of(sold.slot);
            let is_counted = is_of_drop(round) || portion.counts_towards_limits();
            OldPortion {
                slot: sold.slot,
                product,
                sale: self.shelf().sale_for(round, product),
                round,
                is_paid: true,
                units: units.into(),
                is_component,
                // A tier belongs to its user.
                tier: if keeps_owner { portion.tier() } else { 0 },
                frees_units: !item.writes_off(),
                frees_limits: keeps_owner && is_counted && !item.keeps_limit(),
                keys_slot: plan.order.first_slot(),
                frees_keys: is_counted && !item.keeps_limit(),
                passes_keys: request.first.kind() == ReplacementKind::Exchange,
            }
        };
        plan.demand.portions().map(old_portion).collect()
    }

    /// The limits for keys of each sale in which an exchange takes more units than come back.
    fn limits_of_grown_sales(
        &self,
        request: &ReplaceRequest<'_>,
        wanted: &[WantedItem],
        old: &[OldPortion],
    ) -> Vec<KeyLimit> {
        if !self.log.rules().exchanges_need_keys
            || request.new_units.is_empty()
            || request.is_by_staff()
        {
            return Vec::new();
        }
        let mut demand = CartDemand::default();
        demand.begin(wanted.iter().copied());
        self.limit_check().find_products(&mut demand, true);
        self.shelf().choose_rounds(&mut demand, old);
        let mut limits = Vec::new();
        for wanted in &demand.products {
            let own = self.limit_check().key_limits_for(wanted);
            if !own.is_empty()
                && self.limit_check().growth_in(wanted.scope(), &demand, old, |_| true) > 0
            {
                limits.extend_from_slice(own);
            }
        }
        limits
    }

    /// Lets the new order count in the present period: it gets the own keys of the old order as if
    /// its request had them. The total of an ended period is gone once its orders are folded.
    fn leave_old_periods(&self, old: &mut [OldPortion], keys: &mut Vec<BuyerKey>) {
        for key in self.orders.keys_of(old[0].keys_slot) {
            if key.period_start_ms().is_none() && keys.iter().all(|new| new.kind != key.kind) {
                keys.push(*key);
            }
        }
        old.iter_mut().for_each(|portion| portion.passes_keys = false);
    }

    /// The first of the texts has the mark.
    pub(super) fn place_staff_order(
        &mut self,
        items: &[ReplaceItem],
        texts: &[TextFields<'_>],
    ) -> Result<Outcome, RunRefusal> {
        let own = texts[0];
        let id = items[0].line.id().0;
        let invalid = Refusal::invalid(InvalidCause::ReplacementItems, items.len() as u64);
        let user = items[0].recipient().ok_or(invalid)?.0;
        let portions: Vec<_> = items.iter().map(|item| item.line).collect();
        let named = self.named_units(&portions, texts)?;
        let are_new = items.iter().all(ReplaceItem::is_new_line);
        ensure(are_new && !named.is_empty() && own.keys.is_empty(), invalid)?;
        self.check_staff_order_id((id, own.id), user, &named)?;
        let order = &NewOrder { is_sold_at_once: true, ..NewOrder::new(id, 1, user) };
        let mut demand = CartDemand::default();
        if let Err(refusal) =
            self.admit_staff_order(order, &without_tickets(&named), &[], &mut demand)
        {
            return Err(self.refuse_return((id, own.id), refusal).into());
        }
        if let Some((_, refusal)) = demand.first_failure() {
            self.refuse_return((id, own.id), refusal);
            return Err(RunRefusal::Items(demand.refused_items().collect()));
        }
        let terms = self.check_new_portions(order, &[], &demand).map_err(OrderRefusal::refusal)?;
        let texts =
            TextFields { id: own.id, user: own.user, payment: own.payment, ..TextFields::NONE };
        let head = self.holds().insert_portions(order, texts, &demand, &terms, None);
        self.report_taken(&demand);
        self.holds().confirm_held_order(head, None).expect("a shortfall leaves no free unit");
        Ok(Outcome::Done { sequence: self.orders.get(head).sequence })
    }

    /// Lets only an unused id pass. The order of a buyer is never taken for an earlier attempt.
    fn check_staff_order_id(
        &self,
        (id, name): (u128, &[u8]),
        user: u64,
        named: &NamedUnits<'_>,
    ) -> Result<(), Refusal> {
        ensure(!self.orders.belongs_to_other_text(id, name), Refusal::IdConflict)?;
        if let Some(slot) = self.orders.find_lasting(id, |record| record.has_taken_units()) {
            let is_repeat = self.orders.texts().get(slot).staff_reason().is_some()
                && self.orders.head_of(slot) == slot
                && self.orders.get(slot).user == user
                && self.book().has_portions_for(slot, &named.iter().copied());
            return Err(if is_repeat {
                self.orders.already_sold(slot)
            } else {
                Refusal::IdConflict
            });
        }
        self.orders
            .find(id)
            .map_or_else(|| self.book().check_id_time(id), |it| Err(self.earlier_refusal(it)))
    }

    /// Like [`Self::admit_order`], for an order or an exchange by staff.
    fn admit_staff_order(
        &mut self,
        order: &NewOrder<'_>,
        items: &[WantedItem],
        old: &[OldPortion],
        demand: &mut CartDemand,
    ) -> Result<(), Refusal> {
        demand.is_by_staff = true;
        self.admit(demand, |market, demand| {
            demand.begin(items.iter().copied());
            market.assess_staff_order(order, old, demand)
        })
    }
}

/// The items of the new order: those of the request, or else those that come back.
fn new_items(request: &ReplaceRequest<'_>, plan: &ReturnPlan) -> Vec<WantedItem> {
    if !request.new_units.is_empty() {
        return without_tickets(&request.new_units);
    }
    let named = plan.demand.portions().filter(|(_, _, is_component)| !is_component);
    named.map(|(wanted, units, _)| (wanted.product, units, TicketVerdict::Absent)).collect()
}

fn without_tickets(named: &NamedUnits<'_>) -> Vec<WantedItem> {
    named.iter().map(|(product, _, units)| (*product, *units, TicketVerdict::Absent)).collect()
}

/// The refusals of all items. The `named` items from the position `first` on have `failures`, and
/// the others get the first reason.
fn refuse_items(
    items: &[ReplaceItem],
    first: usize,
    named: usize,
    failures: impl Iterator<Item = RefusedItem>,
    reason: Refusal,
) -> RunRefusal {
    let mut refused = vec![reason.into(); items.len()];
    refused.splice(first..first + named, failures.take(named));
    RunRefusal::Items(refused)
}
