//! Returns: sold units come back, and are sold again or written off.
//!
//! A confirmed line keeps its quantity, and counts its returned units beside it. So the sums that
//! order systems compare do not change. Units that still count towards a limit after their return
//! move to the buyer total of their user.

use sluice_protocol::basket::{OrderLink, ReturnItem, ReturnedUnits, line_id, split_run};
use sluice_protocol::limits::QUANTITY_MAX;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, RefusedField, ReservationState, Status, Texts, UserId};

use super::texts_of;
use crate::Ledger;
use crate::command::TicketVerdict;
use crate::demand::{BasketDemand, ProductDemand};
use crate::effect::{EffectSink, LedgerChange};
use crate::entry_applier::{EntryApplier, TextSource};
use crate::fault::{self, Mutant};
use crate::record_row::{IdPayload, IdUse, OutcomeRecord};
use crate::wire_bytes::read_item;

/// The order whose units come back.
struct SoldOrder {
    user: u64,
    /// The names of the user and of the order.
    names: Texts,
    /// The slot and the link of each line. Empty if the order is folded.
    lines: Vec<(u32, OrderLink)>,
}

/// The product, its name and the quantity of each item. Empty if all units come back.
type NamedUnits<'a> = [(u64, &'a [u8], u32)];

impl<'a, E: EffectSink> EntryApplier<'a, E> {
    pub(crate) fn apply_returns(&mut self, stored: &[[u8; size_of::<ReturnItem>()]]) -> u32 {
        let items: Vec<ReturnItem> = stored.iter().map(read_item).collect();
        let (texts, mut start) = (self.take_texts(items.len()), 0);
        while start < items.len() {
            let answers = match split_run(&items[start..], self.at, ReturnItem::shared) {
                Ok((run, _)) => self
                    .take_back(run, texts.get(start..).unwrap_or_default())
                    .unwrap_or_else(|answer| vec![answer; run.len()]),
                Err(answer) => vec![answer; items.len() - start],
            };
            start += answers.len();
            answers.into_iter().for_each(|answer| self.effects.on_answer(answer));
        }
        self.texts = TextFields::NONE;
        items.len() as u32
    }

    /// Returns the answer to each item, or as an error the answer to all.
    pub(crate) fn take_back(
        &mut self,
        items: &[ReturnItem],
        texts: &[TextFields<'a>],
    ) -> Result<Vec<Answer>, Answer> {
        self.check_event_limit()?;
        let (first, own, id) = (&items[0], texts_of(texts, 0), items[0].id().0);
        let named = self.named_units(items, texts)?;
        if let Some(slot) = self.ledger.records.find(id) {
            return Err(self.ledger.repeated_return_answer(slot, first, own, &named));
        }
        self.check_id_time(id).map_or(Ok(()), Err)?;
        self.texts = TextFields { id: own.id, trace: own.trace, ..TextFields::NONE };
        let refused = IdPayload { kind: IdUse::Return, id, product: 0, user: 0, quantity: 0 };
        let order = match self.ledger.find_sold_order(first, own) {
            Some(order)
                if order.lines.is_empty() && (named.is_empty() || first.user().is_none()) =>
            {
                return Err(Answer::order_folded(self.at));
            }
            Some(order) => order,
            None => {
                let unknown = Answer::status_only(self.at, Status::UnknownReservation);
                return Err(self.refuse(&refused, unknown));
            }
        };
        let demand = self.ledger.returned_demand(&order, &named);
        demand.invalid_answer(self.at).map_or(Ok(()), Err)?;
        let failure = |nth| self.ledger.return_failure(&order, &demand, nth, first.writes_off());
        let refusal = match demand.products.len() {
            0 => Some(Answer::not_sold(self.at, 0)),
            _ => (0..demand.lines().filter(|line| !line.2).count()).find_map(failure),
        };
        if let Some(refusal) = refusal {
            let answers = if named.is_empty() { vec![refusal] } else { demand.answers(failure) };
            self.refuse(&refused, refusal);
            return Ok(answers);
        }
        self.check_line_ids(id, 1, demand.lines().len())?;
        self.check_new_record(id).map_or(Ok(()), Err)?;
        if !self.has_capacity_for(demand.lines().len() * (1 + usize::from(first.keeps_limit()))) {
            return Err(self.full_answer());
        }
        let units = demand.products.iter().map(|product| product.ordered).sum();
        let done =
            Answer::returned(self.at, self.ledger.sequence + 1, units, order.lines.is_empty());
        self.record_return(first, &order, &demand, named.is_empty());
        if !first.writes_off() {
            self.sell_again(first, &demand);
        }
        Ok(vec![done; items.len()])
    }

    fn named_units(
        &self,
        items: &[ReturnItem],
        texts: &[TextFields<'a>],
    ) -> Result<Box<NamedUnits<'a>>, Answer> {
        if items[0].id().0 == 0 || items[0].order().0 == 0 {
            return Err(self.invalid_id_answer());
        }
        let mut named = Vec::new();
        for (nth, item) in items.iter().enumerate() {
            named.push(match (item.product().0, texts_of(texts, nth).product, item.quantity()) {
                (0, [], 0) if items.len() == 1 => break,
                (0, [], _) => return Err(self.invalid_product_answer()),
                (.., units) if !(1..=QUANTITY_MAX).contains(&units) => {
                    let (value, high) = (units.into(), QUANTITY_MAX.into());
                    return Err(Answer::invalid(self.at, RefusedField::Quantity, value, 1, high));
                }
                numbered @ (_, [], _) => numbered,
                (_, name, units) => {
                    (self.ledger.find_name(name).unwrap_or_default().0, name, units)
                }
            });
        }
        Ok(named.into())
    }

    fn record_return(
        &mut self,
        item: &ReturnItem,
        order: &SoldOrder,
        demand: &BasketDemand,
        is_whole: bool,
    ) {
        let (names, mut link, user) = (order.names.fields(), Vec::new(), order.user);
        let version = order.lines.first().map_or(0, |(_, link)| link.version());
        let lines = demand.lines().len() as u16;
        for ((wanted, quantity, is_drawn), line) in demand.lines().zip(1..) {
            let (id, product_slot) = (line_id(item.id(), 1, line), wanted.known_slot());
            let sold = self.ledger.sold_line(order, product_slot, is_drawn);
            self.unsell(item, user, product_slot, quantity, sold.map(|(slot, _)| slot));
            let units = ReturnedUnits::new(item, sold.map_or(0, |(_, link)| link.line()));
            let (kind, state) = (IdUse::Return, ReservationState::Applied);
            let payload = IdPayload { kind, id: id.0, product: wanted.product, user, quantity };
            let sequence = self.ledger.sequence + 1;
            let record =
                OutcomeRecord::new(&payload, state, product_slot, sequence, self.at.time_ms);
            let records = &mut self.ledger.records;
            let slot = records.insert(record.with_return(units, is_whole));
            OrderLink::new(item.order(), version, line, lines, is_drawn).write(names.id, &mut link);
            let name = if line == 1 { self.texts.id } else { &[] };
            records.texts.insert(slot, TextFields { id: name, order: &link, ..names });
            let product = self.ledger.products.get_mut(product_slot);
            product.stock_changes.push(&mut records.rows, slot);
            self.emit_about(LedgerChange::Returned(units), slot);
            self.effects.on_known_id(id, true);
        }
    }

    /// Makes the returned units free.
    fn sell_again(&mut self, item: &ReturnItem, demand: &BasketDemand) {
        for ((wanted, quantity, _), line) in demand.lines().zip(1..) {
            let product = self.ledger.products.get_mut(wanted.known_slot());
            if !product.is_unlimited() {
                product.change_stock(quantity.into());
                self.effects.on_available_change(wanted.product.into(), quantity.into());
                let fields = (UserId(0), quantity.into(), line_id(item.id(), 1, line));
                let texts = if line == 1 { TextSource::Command } else { TextSource::None };
                self.emit(LedgerChange::Restocked, wanted.known_slot(), fields, texts);
                self.pay_shortfall(wanted.known_slot());
            }
        }
    }

    /// Takes units out of the sold ones of their product, their line and their user.
    fn unsell(
        &mut self,
        item: &ReturnItem,
        user: u64,
        product: u32,
        units: u32,
        line: Option<u32>,
    ) {
        self.ledger.products.get_mut(product).take_back(units, line.is_none());
        let counted = match line {
            Some(slot) => {
                self.ledger.records.get_mut(slot).add_returned(units);
                units
            }
            None => self.ledger.folded_units(product, user).min(units.into()) as u32,
        };
        // The units of a folded order are in the buyer total already.
        let (added, kept) = match (line, item.keeps_limit()) {
            (Some(_), true) => (i64::from(counted), counted),
            (Some(_), false) => (0, 0),
            (None, true) => (0, counted),
            (None, false) => (-i64::from(counted), 0),
        };
        self.ledger.change_buyer_total(product, user, added, kept);
        self.release_user_units(user, product, (counted - kept).into());
        if fault::is_on(Mutant::ReturnCountedTwice) && !item.writes_off() {
            self.ledger.products.get_mut(product).change_stock(units.into());
        }
    }
}

impl Ledger {
    fn repeated_return_answer(
        &self,
        slot: u32,
        item: &ReturnItem,
        texts: TextFields<'_>,
        named: &NamedUnits<'_>,
    ) -> Answer {
        let (record, link) = (self.records.get(slot), self.link_of(slot));
        let is_same_return = || {
            let order_line = ReturnedUnits::from_detail(record.return_detail()).order_line;
            // The line of a retired product may be forgotten, and then cannot be compared.
            let has_all = self.lines_of(slot).len() == usize::from(link.lines());
            *record == record.with_return(ReturnedUnits::new(item, order_line), named.is_empty())
                && (link.order(), link.line()) == (item.order(), 1)
                && item.user().is_none_or(|user| user.0 == record.user)
                && (named.is_empty()
                    || !has_all
                    || self.has_lines_for(slot, &named.iter().copied()))
        };
        let is_repeat = match (record.kind(), record.state()) {
            (IdUse::None, _) | (IdUse::Return, ReservationState::Refused) => true,
            (kind, _) => kind == IdUse::Return && is_same_return(),
        };
        match is_repeat && !self.belongs_to_other_text(record.id, texts.id) {
            true => self.outcome_answer(record),
            false => Answer::status_only(self.position(), Status::IdConflict),
        }
    }

    /// `None` if this user has certainly never had such an order.
    fn find_sold_order(&self, item: &ReturnItem, texts: TextFields<'_>) -> Option<SoldOrder> {
        let (id, name) = (item.order().0, texts.link().map_or(&[][..], |(_, name)| name));
        let names = |user, id| Texts::from(TextFields { user, id, ..TextFields::NONE });
        // A late cancel or reserve can have left a tombstone or a refusal for a folded order.
        let found =
            self.records.find(id).filter(|it| !self.records.get(*it).state().took_nothing());
        let Some(slot) = found else {
            let user = item.user().unwrap_or_default().0;
            let may_be_folded =
                self.horizon.unknown_answer(self.position(), id).remembers_from_ms() > 0;
            return may_be_folded.then(|| SoldOrder {
                user,
                names: names(texts.user, name),
                lines: Vec::new(),
            });
        };
        let (record, stored) = (self.records.get(slot), self.records.texts.get(slot));
        let is_own = record.has_taken_units()
            && self.link_of(slot).order().0 == id
            && !self.belongs_to_other_text(id, name)
            && item.user().is_none_or(|user| user.0 == record.user);
        is_own.then(|| {
            let lines = self.lines_of(self.head_of(slot)).into_iter();
            let lines = lines.map(|slot| (slot, self.link_of(slot))).collect();
            SoldOrder { user: record.user, names: names(stored.user, stored.id), lines }
        })
    }

    fn returned_demand(&self, order: &SoldOrder, named: &NamedUnits<'_>) -> BasketDemand {
        let ordered = order.lines.iter().filter(|(_, link)| named.is_empty() && !link.is_drawn());
        let left = ordered.map(|(slot, _)| self.records.get(*slot));
        let left = left.map(|line| (self.products.get(line.product).id, line.sold_units()));
        let items = named.iter().map(|(product, _, units)| (*product, *units)).chain(left);
        let mut demand = BasketDemand::default();
        demand.begin(items.filter(|it| it.1 > 0).map(|it| (it.0, it.1, TicketVerdict::Absent)));
        self.find_products(&mut demand, true);
        demand
    }

    /// Why the units of the ordered product at this position cannot come back.
    fn return_failure(
        &self,
        order: &SoldOrder,
        demand: &BasketDemand,
        nth: usize,
        writes_off: bool,
    ) -> Option<Answer> {
        let (own, at) = (&demand.products[nth], self.position());
        if own.slot.is_none() {
            return Some(Answer::status_only(at, Status::UnknownProduct));
        }
        let (mut returnable, mut is_sold) = (u64::MAX, true);
        for (part, units) in demand.parts(nth) {
            let (wanted, sold) = self.wanted_and_sold(order, part, part.product != own.product);
            (returnable, is_sold) = (returnable.min(sold / units), is_sold && wanted <= sold);
        }
        let products = || demand.parts(nth).map(|(part, _)| self.products.get(part.known_slot()));
        if !is_sold {
            Some(Answer::not_sold(at, returnable))
        } else if products().any(|product| product.retired) {
            Some(Answer::status_only(at, Status::Retired))
        } else {
            let is_sealed = !writes_off && products().any(|product| product.sealed);
            is_sealed.then(|| Answer::status_only(at, Status::Sealed))
        }
    }

    /// The units of one line that should come back, and those that can. A folded order has lost the
    /// difference between ordered and drawn units.
    fn wanted_and_sold(
        &self,
        order: &SoldOrder,
        part: &ProductDemand,
        is_drawn: bool,
    ) -> (u64, u64) {
        let slot = part.known_slot();
        let product = self.products.get(slot);
        if !order.lines.is_empty() {
            let line = self.sold_line(order, slot, is_drawn);
            let sold = line.map_or(0, |(slot, _)| self.records.get(slot).sold_units());
            (if is_drawn { part.drawn } else { part.ordered }, sold.into())
        } else if product.has_forgotten_buyers || product.retired {
            (part.units(), product.folded_sold())
        } else {
            (part.units(), product.folded_sold().min(self.folded_units(slot, order.user)))
        }
    }

    fn sold_line(
        &self,
        order: &SoldOrder,
        product: u32,
        is_drawn: bool,
    ) -> Option<(u32, OrderLink)> {
        order.lines.iter().copied().find(|(slot, link)| {
            link.is_drawn() == is_drawn && self.records.get(*slot).product == product
        })
    }

    /// The units in the buyer total of a user that were sold here, and have not come back.
    fn folded_units(&self, product: u32, user: u64) -> u64 {
        let slot = self.records.find_key(OutcomeRecord::buyer_total(product, user).id, true);
        let total = slot.map(|slot| self.records.get(slot));
        total.map_or(0, |it| it.sequence - u64::from(it.quantity) - u64::from(it.imported_units()))
    }
}
