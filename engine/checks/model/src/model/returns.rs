//! Executes returns, also of folded orders.

use sluice_protocol::basket::{ReturnItem, line_id};
use sluice_protocol::event::EventKind;
use sluice_protocol::limits::QUANTITY_MAX;
use sluice_protocol::payment::Reference;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, RefusedField, ReservationState, Status, Texts};

use super::applier::ModelApplier;
use super::bundle_parts::named_lines;
use super::checkout_case::{CheckoutCase, DropCase, PaymentCase};
use super::order_plan::{PlannedLine, parts, plan_lines, refusal_answers, sum_units};
use super::order_record::{ModelLink, PurchasedLine};
use super::past_order::{PastLines, PastOrder};
use super::record::{ModelRecord, RecordKind};
use super::shop_state::NamedItem;

/// The lines that a return would have for one order, and why each item fails.
pub(super) struct TriedReturn {
    pub(super) order: PastOrder,
    pub(super) lines: Vec<PlannedLine>,
    pub(super) reasons: Vec<Option<Answer>>,
    /// Whether a part of a bundle has come back earlier.
    pub(super) is_incomplete: bool,
}

impl ModelApplier<'_> {
    /// Returns the answer to each item. `Err` contains the answer to all of them.
    pub(super) fn take_back(
        &mut self,
        items: &[ReturnItem],
        texts: &[Texts],
        paid: Option<Reference>,
    ) -> Result<Vec<Answer>, Answer> {
        let (first, id, sent) = (&items[0], items[0].id().0, texts[0].fields());
        let named = self.returned_items(items, texts)?;
        self.texts = TextFields { id: sent.id, ..TextFields::NONE }.into();
        let terms = [named.is_empty(), first.writes_off(), first.keeps_limit()];
        if self.state.records.contains_key(&id) {
            return Err(self.repeated_return(first, terms, named));
        }
        self.unusable_id(id).map_or(Ok(()), Err)?;
        let unknown = Answer::status_only(self.at, Status::UnknownReservation);
        let is_old_transfer = self.state.restore.is_paused && sent.id.starts_with(b"transfer:");
        let best =
            self.best_return(first, sent, &named, !first.writes_off() && !is_old_transfer, paid)?;
        let TriedReturn { order, lines, reasons, .. } =
            best.ok_or_else(|| self.refuse_return(id, unknown))?;
        if let Some(reason) = reasons.iter().flatten().next() {
            self.note_drop(
                DropCase::CapacityStays,
                *reason == Answer::not_sold(self.at, 0).with_capacity(true),
            );
            match reason.status() {
                Some(Status::Gap) => self.note(CheckoutCase::UnverifiedForbidden, true),
                _ => _ = self.refuse_return(id, *reason),
            }
            return refusal_answers(&reasons).filter(|_| !named.is_empty()).ok_or(*reason);
        }
        self.check_line_ids(id, 1, lines.len())?;
        let records = order.records(lines.len(), first.keeps_limit());
        self.check_can_record(id, false).or(self.check_space(records)).map_or(Ok(()), Err)?;
        let done = self.return_lines(first, &order, &lines, terms);
        Ok(vec![done; items.len()])
    }

    /// The return for the order that suits it best. `Err` contains an answer that is no outcome.
    pub(super) fn best_return(
        &self,
        item: &ReturnItem,
        sent: TextFields<'_>,
        named: &[NamedItem<'_>],
        adds_stock: bool,
        paid: Option<Reference>,
    ) -> Result<Option<TriedReturn>, Answer> {
        let mut orders = self.past_orders(item, sent);
        orders.iter_mut().for_each(|order| order.keep_payment_of(paid));
        // The source of a takeover can lack the reference of the order.
        orders.retain(|order| order.texts.reference() == paid || self.state.restore.is_paused);
        let tried = orders.into_iter().map(|order| self.try_return(item, named, order, adds_stock));
        let tried: Vec<TriedReturn> = tried.collect::<Result<_, _>>()?;
        let rank =
            |it: &TriedReturn| (it.reasons.iter().any(Option::is_some), it.order.is_unpaid());
        Ok(tried.into_iter().min_by_key(rank))
    }

    /// Takes all lines back. The texts of the command must be those of the return's id.
    pub(super) fn return_lines(
        &mut self,
        first: &ReturnItem,
        order: &PastOrder,
        lines: &[PlannedLine],
        terms: [bool; 3],
    ) -> Answer {
        self.note(CheckoutCase::PartReturned, lines[0].is_drawn);
        let units = sum_units(named_lines(lines, |it| it.is_drawn), |_| true);
        let done = Answer::returned(self.at, self.state.sequence + 1, units, order.is_forgotten());
        let id_text = self.texts.clone();
        let version = match &order.lines {
            PastLines::Stored(lines) => lines[0].1.version(),
            PastLines::Purchased(nth, _) => self.named_version(*nth),
            PastLines::Forgotten => 0,
        };
        let has_failed = self.format >= 7
            && !order.texts.fields().payment.is_empty()
            && id_text.fields().id.starts_with(b"payment-failed:");
        for (line, planned) in (1..).zip(lines) {
            let (lines, is_drawn) = (lines.len() as u16, planned.is_drawn);
            let link = ModelLink { order: first.order().0, version, line, lines, is_drawn };
            let id = line_id(first.id(), 1, line).0;
            self.return_line(id, (planned, link), order, terms, has_failed);
        }
        if self.replacement.is_none() {
            self.texts = id_text;
        }
        for (line, planned) in (1..).zip(lines).filter(|_| !first.writes_off()) {
            self.restock_line(line_id(first.id(), 1, line).0, planned);
        }
        done
    }

    /// The units that a return names. Empty if it means all that are left.
    pub(super) fn returned_items<'t>(
        &self,
        items: &[ReturnItem],
        texts: &'t [Texts],
    ) -> Result<Vec<NamedItem<'t>>, Answer> {
        self.invalid_request(items[0].id().0.min(items[0].order().0), 1, 1).map_or(Ok(()), Err)?;
        let pairs = items.iter().zip(texts);
        let named =
            pairs.map(|(it, texts)| (it.product().0, texts.fields().product, it.quantity()));
        let mut named: Vec<NamedItem<'t>> = named.collect();
        if matches!(named[..], [(0, [], 0)]) {
            return Ok(Vec::new());
        }
        for (product, name, units) in &mut named {
            match name.is_empty() {
                true => self.check_range(RefusedField::Product, *product, 1..=u64::MAX)?,
                false => *product = self.state.find_name(name).unwrap_or(0),
            }
            self.check_range(RefusedField::Quantity, (*units).into(), 1..=QUANTITY_MAX.into())?;
        }
        Ok(named)
    }

    /// The answer to a return whose id has a record.
    pub(super) fn repeated_return(
        &mut self,
        item: &ReturnItem,
        terms: [bool; 3],
        named: Vec<NamedItem<'_>>,
    ) -> Answer {
        let (id, record) = (item.id().0, self.state.records[&item.id().0]);
        let is_repeat = match (record.kind, record.link) {
            (RecordKind::Tombstone | RecordKind::Return, None) => true,
            (RecordKind::Return, Some(link)) => {
                let ids = (1..=link.lines).map(|line| line_id(item.id(), 1, line).0);
                let lines: Vec<_> = ids.flat_map(|id| self.shop().lines(id)).collect();
                // The line of a retired product may be forgotten, and then cannot be compared.
                let has_all = lines.len() == usize::from(link.lines);
                // A takeover always names the items, so it does not show whether the return has.
                let is_taken_over = self.state.restore.skips(record.sequence);
                let has_terms = record.return_terms == terms
                    || is_taken_over && record.return_terms[1..] == terms[1..];
                (link.order, link.line) == (item.order().0, 1)
                    && has_terms
                    && item.user().is_none_or(|user| user.0 == record.user)
                    && (named.is_empty() || !has_all || self.shop().are_same_lines(&lines, named))
            }
            _ => false,
        };
        if !is_repeat || self.state.is_other_text(&record, self.texts.fields().id) {
            return Answer::status_only(self.at, Status::IdConflict);
        }
        self.note(CheckoutCase::ReturnRepeated, record.link.is_some());
        self.shop().repeated_outcome(id)
    }

    /// The orders of this user that have had the id, the newest first.
    pub(super) fn past_orders(&self, item: &ReturnItem, sent: TextFields<'_>) -> Vec<PastOrder> {
        let (id, name) = (item.order().0, sent.link().map_or(&[][..], |(_, name)| name));
        let (user, purchases) = (item.user().map(|user| user.0), &self.state.purchases);
        let record = self.state.records.get(&id).filter(|record| !record.state.took_nothing());
        let mut folded: Vec<_> =
            (0..).zip(&purchases.known).filter(|it| it.1.order == id).collect();
        if record.is_none() && folded.is_empty() {
            let horizon_ms = self.shop().unknown_payment_answer(id).remembers_from_ms();
            let is_possible = !purchases.with_forgotten_orders.is_empty();
            let (user, texts) =
                (user.unwrap_or(0), TextFields { id: name, keys: &[], ..sent }.into());
            let order = PastOrder { user, texts, lines: PastLines::Forgotten };
            return Vec::from_iter((horizon_ms > 0 && is_possible).then_some(order));
        }
        let stored = record.filter(|record| {
            (record.kind, record.order(id)) == (RecordKind::Reservation, id)
                && !self.state.is_other_text(record, name)
        });
        let stored = stored.map(|record| {
            let lines = self.shop().lines(id);
            let TextFields { user: owner, keys, payment, .. } = self.state.texts(lines[0].1.texts);
            let texts =
                TextFields { user: owner, keys, payment, ..self.state.texts(record.texts) }.into();
            PastOrder { user: lines[0].1.user, texts, lines: PastLines::Stored(lines) }
        });
        folded.sort_by_key(|(_, purchase)| std::cmp::Reverse(purchase.confirmed_ms));
        let folded = folded.into_iter().map(|(nth, purchase)| PastOrder {
            user: purchase.user,
            texts: match self.state.texts(purchase.texts) {
                texts @ TextFields { id: [], .. } => TextFields { id: name, ..texts }.into(),
                texts => texts.into(),
            },
            lines: PastLines::Purchased(nth, purchase.lines.clone()),
        });
        stored
            .into_iter()
            .chain(folded)
            .filter(|it| user.is_none_or(|user| user == it.user))
            .collect()
    }

    /// `Err` contains an answer that is no outcome.
    fn try_return(
        &self,
        item: &ReturnItem,
        named: &[NamedItem<'_>],
        order: PastOrder,
        adds_stock: bool,
    ) -> Result<TriedReturn, Answer> {
        if order.is_forgotten() && (named.is_empty() || item.user().is_none()) {
            return Err(Answer::order_folded(self.at));
        }
        let ordered: Vec<_> = order.units().into_iter().filter(|line| !line.1).collect();
        let bought = |name: &[u8]| {
            let has_name = |id: &u64| !name.is_empty() && self.state.product_name(*id) == name;
            ordered.iter().map(|line| line.0).find(has_name)
        };
        let wanted: Vec<(u64, u32)> = match named {
            [] => ordered.iter().filter(|line| line.2 > 0).map(|line| (line.0, line.2)).collect(),
            _ => named
                .iter()
                .map(|(id, name, units)| (bought(name).unwrap_or(*id), *units))
                .collect(),
        };
        let mut lines = plan_lines(self.shop(), &wanted)?;
        let is_incomplete = order.fit_to_parts(&mut lines);
        let reason = |(product, _): &_| {
            self.return_reason((adds_stock, is_incomplete), &order, &lines, *product)
        };
        let mut reasons: Vec<_> = wanted.iter().map(reason).collect();
        reasons.extend(wanted.is_empty().then_some(Some(Answer::not_sold(self.at, 0))));
        Ok(TriedReturn { order, lines, reasons, is_incomplete })
    }

    /// Why the ordered units of one product cannot come back with these lines.
    fn return_reason(
        &self,
        (adds_stock, is_incomplete): (bool, bool),
        order: &PastOrder,
        lines: &[PlannedLine],
        product: u64,
    ) -> Option<Answer> {
        let (products, parts) = (&self.state.products, || parts(self.shop(), product));
        let refusal = |status| Some(Answer::status_only(self.at, status));
        if !products.contains_key(&product) {
            return refusal(Status::UnknownProduct);
        }
        let forgetful = &self.state.purchases.with_forgotten_orders;
        if order.is_forgotten() && !forgetful.contains(&product) {
            let name = self.state.product_name(product);
            let had_name = |id: &u64| {
                let is_older = products[id].creation_order < products[&product].creation_order;
                is_older && !name.is_empty() && self.state.product_name(*id) == name
            };
            let may_be_older = forgetful.iter().any(had_name);
            return refusal(if may_be_older {
                Status::Retired
            } else {
                Status::UnknownReservation
            });
        }
        let is_part = lines.iter().take_while(|it| it.is_drawn).any(|it| it.product == product);
        let is_ordered = !is_part && order.position(product, false).is_some();
        if products[&product].is_capacity && !is_ordered && !self.state.restore.is_paused {
            return Some(Answer::not_sold(self.at, 0).with_capacity(true));
        }
        let is_drawn = |id: u64| id != product || is_part;
        let sold = |id: u64| match order.is_forgotten() {
            true => self.unverifiable_units(id, order.user),
            false => order.position(id, is_drawn(id)).map_or(0, |nth| order.units()[nth].2.into()),
        };
        // The ordered and the drawn units of a forgotten order count together.
        let wanted = |id: u64| {
            let is_alike = |drawn| order.is_forgotten() || drawn == is_drawn(id);
            sum_units(lines, |line| line.product == id && is_alike(line.is_drawn))
        };
        let is_fitted =
            |id: u64| is_incomplete && id != product && order.position(id, true).is_some();
        let needed = || parts().filter(|(id, _)| !is_fitted(*id));
        if needed().any(|(id, _)| wanted(id) > sold(id)) {
            return Some(Answer::not_sold(self.at, needed().map(|(id, it)| sold(id) / it).min()?));
        }
        if products[&product].retired {
            return refusal(Status::Retired);
        }
        if adds_stock && parts().any(|(id, _)| products[&id].sealed) {
            return refusal(Status::Sealed);
        }
        let is_strict = parts().any(|(id, _)| self.state.purchases.strict.contains(&id));
        // In a pause, only a takeover repeats returns, and those have happened.
        let is_checked = order.is_forgotten() && !self.state.restore.is_paused;
        (is_checked && is_strict).then(|| Answer::unverifiable(self.at))
    }

    /// The sold units of forgotten orders that this user can have.
    fn unverifiable_units(&self, id: u64, user: u64) -> u64 {
        let product = &self.state.products[&id];
        let of_all = product.folded_sold - self.state.purchases.sold(|_, line| line.product == id);
        match product.has_forgotten_buyers || product.retired {
            true => of_all,
            false => of_all.min(self.folded_units(id, user)),
        }
    }

    pub(super) fn refuse_return(&mut self, id: u128, reason: Answer) -> Answer {
        self.note(CheckoutCase::NotSold, reason.status() == Some(Status::WrongPhase));
        let record = self.new_record(RecordKind::Return, 0, 0, 0);
        self.record_refusal(id, record, reason)
    }

    /// Takes the units of one line back. Only the first line gets the texts of the command.
    fn return_line(
        &mut self,
        id: u128,
        (line, link): (&PlannedLine, ModelLink),
        order: &PastOrder,
        return_terms @ [_, writes_off, keeps_limit]: [bool; 3],
        has_failed: bool,
    ) {
        let (product, units, names) = (line.product, line.units, order.texts.fields());
        let order_line = self.unsell(line, order, keeps_limit);
        let sold = order.position(product, line.is_drawn).and_then(|nth| order.record(nth));
        if let Some(sold) = &sold {
            self.return_to_round(sold, names.keys, units, keeps_limit, has_failed);
        }
        let round = &sold.map(|it| self.drops().stamp_of(&it)).unwrap_or_default();
        let (id_text, fifth) = (std::mem::take(&mut self.texts), link.text(names.id));
        self.texts = TextFields {
            user: names.user,
            order: &fifth,
            keys: &[],
            round,
            payment: names.payment,
            ..id_text.fields()
        }
        .into();
        let is_unnamed = link.version == 0 && !order.is_forgotten();
        let bits = u64::from(writes_off) + 2 * u64::from(keeps_limit) + 8 * u64::from(is_unnamed);
        let bits = bits + 64 * u64::from(has_failed);
        let detail = bits + if link.version == 0 { 0 } else { order_line << 16 };
        let sequence =
            self.record_event(EventKind::Returned, product, (id, order.user), (units, detail));
        if !self.state.products[&product].terms.unlimited {
            self.product_mut(product).stock -= units;
        }
        let record = self.new_record(RecordKind::Return, product, order.user, units as u32);
        let (state, link) = (ReservationState::Applied, Some(link));
        let is_unverified = order.is_forgotten();
        let record = ModelRecord { state, sequence, link, return_terms, is_unverified, ..record };
        self.store_record(id, record);
        if !names.payment.is_empty() {
            self.keep_return(id, &order.stored_lines());
            self.note_payment(PaymentCase::PurchaseReturned, true);
        }
        self.texts = Texts::default();
    }

    fn restock_line(&mut self, id: u128, &PlannedLine { product, units, .. }: &PlannedLine) {
        if !self.state.products[&product].terms.unlimited {
            self.product_mut(product).stock += units;
            self.record_event(EventKind::Restocked, product, (id, 0), (units, 0));
            self.record_movement(product, units as i64);
            if self.replacement.is_none() {
                self.pay_shortfall(product);
            }
        }
        self.texts = Texts::default();
    }

    /// Lowers the sold units of the product, the order and the user. Returns the number of the line
    /// that has sold them, or 0 if it is forgotten.
    fn unsell(&mut self, line: &PlannedLine, order: &PastOrder, keeps_limit: bool) -> u64 {
        let PlannedLine { product, units, is_drawn, .. } = *line;
        let (user, nth) = (order.user, order.position(product, is_drawn).unwrap_or(0));
        self.product_mut(product).sold -= units;
        self.product_mut(product).returned += units;
        let (user_units, order_line) = match &order.lines {
            PastLines::Stored(lines) => {
                self.record_mut(lines[nth].0).returned += units as u32;
                (units, nth as u64 + 1)
            }
            PastLines::Purchased(purchase, lines) => {
                self.state.purchases.known[*purchase].lines[nth].sold -= units as u32;
                self.note(CheckoutCase::FoldedReturned, true);
                if keeps_limit && !lines[nth].is_in_total {
                    self.take_units(product, user, units);
                    self.change_total(product, user, |total| total.kept += units);
                }
                (if lines[nth].is_in_total { units } else { 0 }, nth as u64 + 1)
            }
            PastLines::Forgotten => {
                self.note(CheckoutCase::UnverifiedReturned, true);
                (units.min(self.folded_units(product, user)), 0)
            }
        };
        let is_folded = !matches!(order.lines, PastLines::Stored(_));
        self.product_mut(product).folded_sold -= if is_folded { units } else { 0 };
        self.change_total(product, user, |total| {
            total.sold -= if is_folded { user_units } else { 0 };
            total.kept += if keeps_limit { user_units } else { 0 };
        });
        self.return_units(product, user, if keeps_limit { 0 } else { user_units });
        let keys = order.texts.fields().keys;
        match (is_folded, keeps_limit) {
            (false, false) => self.return_key_units(keys, product, units),
            (false, true) => self.keep_key_units(keys, product, units),
            (true, false) => self.lower_key_totals(keys, product, user_units),
            (true, true) => {}
        }
        self.note(CheckoutCase::DrawnUnitsReturned, is_drawn);
        self.note(CheckoutCase::LimitKept, keeps_limit);
        order_line
    }

    /// The sold units in a buyer total whose orders are forgotten.
    fn folded_units(&self, product: u64, user: u64) -> u64 {
        let mut totals = self.state.buyer_totals.iter();
        let total = totals.find(|it| it.is_of_user(product, user));
        let is_known = |buyer, line: &PurchasedLine| {
            (buyer, line.product, line.is_in_total) == (user, product, true)
        };
        total.map_or(0, |total| total.sold - self.state.purchases.sold(is_known))
    }
}
