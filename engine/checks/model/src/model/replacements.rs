//! Executes moves of holds, exchanges and transfers.

use sluice_ledger::command::{BasketCommand, ReserveCommand, TicketVerdict};
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::event::EventKind;
use sluice_protocol::key_limit::KeyLimit;
use sluice_protocol::replacement::{MoveHoldItem, ReplaceItem, ReplacementKind};
use sluice_protocol::text::{ReservationKey, TextFields};
use sluice_protocol::{Answer, InvalidCause, RefusedField, ReservationState, Status, Texts};

use super::applier::ModelApplier;
use super::bundle_parts::named_lines;
use super::checkout_case::CheckoutCase;
use super::order_keys::holder;
use super::order_keys::limits_of_line;
use super::order_plan::{OldUnits, OrderPlan, PlannedLine, plan_lines, sum_units};
use super::past_order::PastLines;
use super::record::RecordKind;
use super::returns::TriedReturn;
use super::shop_state::NamedItem;
use super::shop_state::{ShopState, StoredLine, ordered};

/// The parts of an exchange or a transfer.
struct SplitRequest<'t> {
    first: ReplaceItem,
    sent: TextFields<'t>,
    old: Vec<NamedItem<'t>>,
    new: Vec<NamedItem<'t>>,
    return_id: ReservationKey,
}

impl SplitRequest<'_> {
    fn id(&self) -> u128 {
        self.first.line.id().0
    }

    fn as_return(&self) -> (ReturnItem, Texts, [bool; 3]) {
        let item = self.first.line.with_id(self.return_id.id());
        let id = self.return_id.text().unwrap_or_default().as_bytes();
        let terms = [self.old.is_empty(), item.writes_off(), item.keeps_limit()];
        (item, TextFields { id, ..TextFields::NONE }.into(), terms)
    }

    /// The answers to all items, if those of one side have these.
    fn answers(&self, is_new: bool, own: &[Option<Answer>], first: Answer) -> Vec<Answer> {
        let mut answers = vec![first; self.old.len().max(1) + self.new.len()];
        let (start, len) = match is_new {
            true => (self.old.len().max(1), self.new.len()),
            false => (0, self.old.len()),
        };
        for (answer, own) in answers[start..start + len].iter_mut().zip(own) {
            *answer = own.unwrap_or(*answer);
        }
        answers
    }
}

/// The items that give a version of an order the goods of these lines.
pub(super) fn next_items(
    lines: &[StoredLine],
    order: u128,
    user: u64,
    version: u16,
) -> Vec<BasketCommand> {
    let items = ordered(lines).map(|line| basket_item(order, user, line.product, line.quantity));
    items.map(|item| BasketCommand { version, ..item }).collect()
}

pub(super) fn basket_item(id: u128, user: u64, product: u64, quantity: u32) -> BasketCommand {
    let ticket = TicketVerdict::Absent;
    ReserveCommand { id, product, user, quantity, ticket, hold_ms: None }.into()
}

impl ModelApplier<'_> {
    /// `Err` contains a refusal.
    pub(super) fn move_hold(&mut self, item: &MoveHoldItem) -> Result<Answer, Answer> {
        let id = item.id().0;
        let to = item.user().0;
        let lines = match self.addressed_purchase(id) {
            Some(purchase) => purchase.unfolded(),
            None => self.addressed_lines(id)?,
        };
        let first = lines[0].1;
        let outcome = self.shop().outcome_of_lines(&lines);
        match first.state {
            state if state.took_nothing() => return Err(self.shop().with_doubt(outcome, id)),
            _ if ![to, item.from().0].contains(&first.user) => {
                return Err(Answer::status_only(self.at, Status::UnknownReservation));
            }
            ReservationState::Held if first.user == to => {
                return Ok(outcome.with_version(first.version()));
            }
            ReservationState::Held => {}
            ReservationState::Confirmed if first.user != to => {
                return Err(Answer::already_confirmed(self.at, first.sequence));
            }
            _ => return Err(outcome),
        }
        let sent = self.texts.clone();
        self.give_hold(&lines, to, sent.fields().user)
            .inspect(|_| self.note(CheckoutCase::Moved, true))
    }

    /// Gives a hold its next version, for the user with this number and this name.
    pub(super) fn give_hold(
        &mut self,
        lines: &[StoredLine],
        to: u64,
        name: &[u8],
    ) -> Result<Answer, Answer> {
        let (first_id, first) = lines[0];
        let order = first.order(first_id);
        let version = self.shop().unused_version(order, first.version())?;
        let items = next_items(lines, order, to, version);
        let plan = OrderPlan::of_basket(self.shop(), &items, &[])?;
        let reasons = self.sweep_for(|it| plan.reasons(it.shop(), &items), |_| false)?;
        reasons.into_iter().flatten().next().map_or(Ok(()), Err)?;
        let id_text = self.state.texts(self.state.records[&order].texts).id;
        let texts = TextFields { id: id_text, user: name, ..TextFields::NONE };
        let answer = self.hold_lines(&plan, &items, &texts.into())?;
        Ok(answer.with_version(version))
    }

    /// Returns the answer to each item. `Err` contains the answer to all of them.
    pub(super) fn replace_order(
        &mut self,
        items: &[ReplaceItem],
        texts: &[Texts],
    ) -> Result<Vec<Answer>, Answer> {
        let staff_reason = texts[0].staff_reason();
        if let Some(reason) = staff_reason {
            if reason.trim().is_empty()
                || (items[0].recipient().is_some() && !items[0].is_new_line())
            {
                return Err(InvalidCause::ReplacementItems.answer(self.at, items.len() as u64));
            }
            if items[0].is_new_line() {
                return self.place_staff_order(items, texts);
            }
        }
        let request = self.split_request(items, texts)?;
        let id = request.id();
        self.check_unused_ids(&request)?;
        self.check_consent()?;
        self.check_secret(request.sent.keys)?;
        self.texts = TextFields { id: request.sent.id, ..TextFields::NONE }.into();
        let tried = self.returned_side(&request)?;
        if let Some(reason) = tried.reasons.iter().flatten().next().copied() {
            self.refuse_return(id, reason);
            let own = tried.reasons.iter().map(|it| it.map(Answer::for_failed_line));
            return Ok(request.answers(false, &own.collect::<Vec<_>>(), reason));
        }
        let owner = request.first.recipient().map_or(tried.order.user, |user| user.0);
        let same = named_lines(&tried.lines, |line| line.is_drawn).iter();
        let basket: Vec<_> = match &request.new[..] {
            [] => same.map(|it| basket_item(id, owner, it.product, it.units as u32)).collect(),
            new => new.iter().map(|it| basket_item(id, owner, it.0, it.2)).collect(),
        };
        let mut old = old_units(self.shop(), &request.first, &tried, owner);
        let grown_limits = self.limits_with_growth(&request, &old)?;
        old.leaves_period = grown_limits.iter().any(KeyLimit::renews);
        let plan = match staff_reason {
            Some(_) => self.staff_plan(&basket, request.sent.keys, old)?,
            None => OrderPlan::replacing(self.shop(), (&basket, request.sent.keys), old)?,
        };
        let plan = plan.unless_banned(self.shop());
        let mut plan = plan.map_err(|banned| self.refuse_return(id, banned))?;
        if let Some(reason) = self.first_reason(&mut plan, &basket)? {
            let own = plan.refusals(self.shop(), &basket).expect("an item fails");
            self.refuse_return(id, reason);
            return Ok(request.answers(
                true,
                &own.into_iter().map(Some).collect::<Vec<_>>(),
                reason,
            ));
        }
        let mut required = grown_limits.iter().filter(|limit| limit.is_required());
        if let Some(limit) = required.find(|limit| holder(limit.kind, 0, &plan.keys).is_none()) {
            return Err(Answer::key_missing(self.at, limit.kind));
        }
        Ok(vec![self.return_and_sell(&request, &tried, &plan, &basket)?; items.len()])
    }

    /// The key limits of the sales to which an exchange adds units.
    fn limits_with_growth(
        &self,
        request: &SplitRequest<'_>,
        old: &OldUnits,
    ) -> Result<Vec<KeyLimit>, Answer> {
        let shop = self.shop();
        let items: Vec<_> = request.new.iter().map(|item| (item.0, item.2)).collect();
        let mut plan = OrderPlan {
            lines: plan_lines(shop, &items)?,
            old: old.clone(),
            ..OrderPlan::default()
        };
        plan.choose_rounds(shop);
        let lines = plan.lines;
        let mut limits = Vec::new();
        for own in lines.iter().filter(|_| request.sent.staff_reason().is_none()) {
            let sale = shop.access().sale_of(own.product);
            let counts = |line: &PlannedLine| match own.round {
                Some(_) => line.round == own.round && !line.is_drawn,
                None => sale.is_some_and(|sale| line.is_counted_in(shop, sale)),
            };
            if sum_units(&lines, counts) > sum_units(&old.lines, counts) {
                limits.extend_from_slice(limits_of_line(shop, own));
            }
        }
        Ok(limits)
    }

    fn split_request<'t>(
        &self,
        items: &[ReplaceItem],
        texts: &'t [Texts],
    ) -> Result<SplitRequest<'t>, Answer> {
        let first = items[0];
        let lines = |is_new| -> Vec<ReturnItem> {
            items.iter().filter(|it| it.is_new_line() == is_new).map(|it| it.line).collect()
        };
        let [old, new] = [false, true].map(lines);
        let sent = texts[0].fields();
        let needs_exchange = !new.is_empty() || first.line.writes_off() || !sent.keys.is_empty();
        if old.is_empty()
            || !items.is_sorted_by_key(ReplaceItem::is_new_line)
            || (first.recipient().is_some() && needs_exchange)
        {
            return Err(Answer::invalid(self.at, RefusedField::Limit, items.len() as u64, 0, 0));
        }
        let mut request = SplitRequest {
            first,
            sent,
            old: self.returned_items(&old, texts)?,
            new: Vec::new(),
            return_id: first.kind().return_id(&texts[0].id_key(first.line.id())),
        };
        if !new.is_empty() {
            request.new = self.returned_items(&new, &texts[old.len()..])?;
            self.check_range(RefusedField::Product, request.new.len() as u64, 1..=u64::MAX)?;
        }
        Ok(request)
    }

    /// `Err` contains the answer to a repeat, or to an id that cannot be used.
    fn check_unused_ids(&mut self, request: &SplitRequest<'_>) -> Result<(), Answer> {
        let id = request.id();
        let conflict = Answer::status_only(self.at, Status::IdConflict);
        let own = self.state.records.get(&id).copied();
        if own.is_some_and(|record| self.state.is_other_text(&record, request.sent.id)) {
            return Err(conflict);
        }
        let (item, id_text, terms) = request.as_return();
        let Some(returned) = self.state.records.get(&item.id().0).copied() else {
            return self.check_unsold_id(id);
        };
        let sale = match own.filter(|record| record.has_taken_units()) {
            Some(_) => Some(self.shop().lines_of_version(id)),
            None => self.shop().purchase(id).map(|purchase| purchase.unfolded()),
        };
        let owner = request.first.recipient().map_or(returned.user, |user| user.0);
        let is_other = sale.as_ref().is_some_and(|lines| {
            let has_items = self.shop().are_same_lines(lines, request.new.clone());
            lines[0].1.user != owner || !(request.new.is_empty() || has_items)
        });
        if returned.state.took_nothing() || is_other {
            return Err(conflict);
        }
        let is_purchase = self.state.purchases.known.iter().any(|it| it.order == id);
        if sale.is_none() && !is_purchase && self.state.restore.skips(returned.sequence) {
            return Err(Answer::order_folded(self.at));
        }
        self.texts = id_text;
        Err(self.repeated_return(&item, terms, request.old.clone()))
    }

    /// The same for an id under which nothing was sold.
    pub(super) fn check_unsold_id(&self, id: u128) -> Result<(), Answer> {
        match self.state.records.get(&id).map(|record| (record.kind, record.link)) {
            None => self.unusable_id(id).map_or(Ok(()), Err),
            Some((RecordKind::Tombstone | RecordKind::Return, None)) => {
                Err(self.shop().repeated_outcome(id))
            }
            Some(_) => Err(Answer::status_only(self.at, Status::IdConflict)),
        }
    }

    fn check_consent(&self) -> Result<(), Answer> {
        let kinds =
            [EventKind::Reserved, EventKind::Confirmed, EventKind::Restocked, EventKind::Returned];
        for (id, group) in self.state.groups.iter() {
            let selected = group.settings.selected_kinds();
            if !group.accepts_replacements && kinds.iter().any(|kind| selected & kind.bit() != 0) {
                return Err(Answer::not_accepted(self.at, *id));
            }
        }
        Ok(())
    }

    /// `Err` contains the answer to all items.
    fn returned_side(&mut self, request: &SplitRequest<'_>) -> Result<TriedReturn, Answer> {
        let item = &request.first.line;
        let adds_stock = request.first.recipient().is_none() && !item.writes_off();
        let unknown = Answer::status_only(self.at, Status::UnknownReservation);
        let best = self.best_return(item, request.sent, &request.old, adds_stock, None)?;
        let tried = best.ok_or_else(|| self.refuse_return(request.id(), unknown))?;
        if tried.order.is_forgotten() {
            return Err(Answer::order_folded(self.at));
        }
        let has_units = tried.reasons.iter().all(Option::is_none);
        if has_units && tried.is_incomplete && request.new.is_empty() {
            return Err(self.refuse_return(request.id(), Answer::not_sold(self.at, 0)));
        }
        Ok(tried)
    }

    /// `Err` contains an answer that is no outcome.
    fn return_and_sell(
        &mut self,
        request: &SplitRequest<'_>,
        TriedReturn { order, lines, .. }: &TriedReturn,
        plan: &OrderPlan,
        basket: &[BasketCommand],
    ) -> Result<Answer, Answer> {
        let (item, id_text, terms) = request.as_return();
        let shared = self.shared_record(plan, basket)?;
        self.check_line_ids(item.id().0, 1, lines.len())?;
        let records = order.records(lines.len(), item.keeps_limit()) + plan.records();
        self.check_space(records).map_or(Ok(()), Err)?;
        let kind = request.first.kind();
        let old_note = match &order.lines {
            PastLines::Stored(stored) => self.state.texts(stored[0].1.texts).note,
            _ => order.texts.fields().note,
        };
        let mut texts =
            TextFields { id: request.sent.id, payment: request.sent.payment, ..TextFields::NONE };
        if kind == ReplacementKind::Transfer {
            texts.user = request.sent.user;
        } else {
            texts = TextFields { user: order.texts.fields().user, note: old_note, ..texts };
        }
        let texts = Texts::from(texts);
        let sale = self.sale_behind_past(order);
        self.replacement = Some(kind);
        self.texts = id_text;
        let done = self.return_lines(&item, order, lines, terms);
        self.store_lines(plan, basket, &texts, shared);
        if let Some(sale) = sale.filter(|_| texts.fields().staff_reason().is_none()) {
            self.pass_payment_on(sale, request.id());
        }
        self.confirm(request.id());
        sale.into_iter().for_each(|sale| self.add_to_sale(sale, request.id()));
        self.replacement = None;
        lines.iter().for_each(|line| self.pay_shortfall(line.product));
        self.note(CheckoutCase::Exchanged, kind == ReplacementKind::Exchange);
        self.note(CheckoutCase::Transferred, kind == ReplacementKind::Transfer);
        Ok(done)
    }
}

/// What the returned lines mean for a new order of this owner.
fn old_units(
    shop: &dyn ShopState,
    first: &ReplaceItem,
    tried: &TriedReturn,
    owner: u64,
) -> OldUnits {
    let TriedReturn { order, lines, .. } = tried;
    let is_same_owner = owner == order.user;
    let mut old = OldUnits { is_after_closing: first.is_after_closing(), ..OldUnits::default() };
    old.keys = order.texts.fields().keys.to_vec();
    old.is_paid = true;
    old.is_transfer = first.recipient().is_some();
    let named = named_lines(lines, |line| line.is_drawn).len();
    for (position, line) in lines.iter().enumerate() {
        let nth = order.position(line.product, line.is_drawn).expect("the order has the line");
        let (tier, is_counted) = match &order.lines {
            PastLines::Stored(stored) => (stored[nth].1.tier, true),
            PastLines::Purchased(_, purchased) => {
                (purchased[nth].record.tier, purchased[nth].is_in_total)
            }
            PastLines::Forgotten => (0, false),
        };
        let tier = if is_same_owner { tier } else { 0 };
        let round = order.record(nth).and_then(|it| shop.access().drops.round_of(&it));
        let sale = shop.sale_in(round, line.product);
        let is_counted = is_counted || round.is_some();
        let line = PlannedLine { tier, round, sale, is_drawn: position >= named, ..*line };
        old.lines.push(line);
        if !first.line.writes_off() {
            old.freed.push(line);
        }
        if is_counted && !first.line.keeps_limit() {
            old.released_from_keys.push(line);
        }
        if is_same_owner && is_counted && !first.line.keeps_limit() {
            old.released.push(line);
        }
    }
    old
}
