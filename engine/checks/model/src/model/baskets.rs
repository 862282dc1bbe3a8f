//! Executes baskets and changes, and sets draws. `order_plan` decides which lines fail.

use sluice_ledger::command::{BasketCommand, ReserveCommand, TicketVerdict};
use sluice_ledger::settings::SWEEP_RETRY_MS;
use sluice_protocol::basket::{DrawsItem, REASON_CHANGED, line_id};
use sluice_protocol::definition::Definition;
use sluice_protocol::limits::QUANTITY_MAX;
use sluice_protocol::payment::{PaymentText, Reference};
use sluice_protocol::text::TextFields;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, InvalidCause, RefusedField, ReservationState, Status, Texts};

use super::applier::ModelApplier;
use super::checkout_case::{CheckoutCase, PaymentCase};
use super::order_plan::{OrderPlan, depends_on_holds, refusal_answers};
use super::order_record::ModelLink;
use super::record::{ModelRecord, RecordKind};
use super::shop_state::{ShopState, StoredLine, named_items};

impl ModelApplier<'_> {
    /// Returns the answer to each item. `Err` contains the answer to all of them.
    pub(super) fn basket(
        &mut self,
        items: &[BasketCommand],
        texts: &[Texts],
    ) -> Result<Vec<Answer>, Answer> {
        let BasketCommand { reserve: ReserveCommand { id, .. }, version, confirms, .. } = items[0];
        self.shop().invalid_basket(items, texts).map_or(Ok(()), Err)?;
        self.repeat_folded(items, texts).map_or(Ok(()), Err)?;
        let is_older = self.update_order(id).first().is_some_and(|it| it.1.version() > version);
        self.note(CheckoutCase::OlderVersion, is_older);
        let earlier = self.shop().earlier_answer(items, texts);
        earlier.or(self.unusable_id(id).filter(|_| version == 1)).map_or(Ok(()), Err)?;
        if named_items(items, texts).iter().any(|item| self.is_outdated(item.0, item.1)) {
            return Err(Answer::busy(1));
        }
        let plan = self.decide(items, texts)?;
        if let Some(refusals) = plan.refusals(self.shop(), items) {
            return Ok(refusals);
        }
        let reserved = match self.hold_lines(&plan, items, &texts[0]) {
            Err(answer) if version == 1 && is_about_hold_time(&answer) => {
                return Ok(self.hold_time_answers(&plan, items));
            }
            result => result?,
        };
        self.note(CheckoutCase::ConfirmedAtOnce, confirms);
        let answer = if confirms { self.confirm(id) } else { reserved };
        Ok(vec![self.shop().with_early_warning(answer, id); items.len()])
    }

    /// The answer, if the items mean a folded order.
    pub(super) fn repeat_folded(
        &mut self,
        items: &[BasketCommand],
        texts: &[Texts],
    ) -> Option<Answer> {
        let answer = self.shop().folded_answer(items, texts);
        self.note(CheckoutCase::FoldedRepeated, answer.is_some());
        answer
    }

    /// The answers to a basket whose own hold time is too long for some of its products.
    pub(super) fn hold_time_answers(
        &self,
        plan: &OrderPlan,
        items: &[BasketCommand],
    ) -> Vec<Answer> {
        let reason = |item: &BasketCommand| {
            let allowed = 1..=self.planned_product(plan, item.reserve.product).longest_hold_ms();
            self.check_range(RefusedField::HoldMs, item.hold_ms.into(), allowed).err()
        };
        refusal_answers(&items.iter().map(reason).collect::<Vec<_>>()).expect("one is too long")
    }

    /// Executes a plain reserve with an unused id as a basket of one item.
    pub(super) fn reserve_as_basket(&mut self, item: &ReserveCommand) -> Result<Answer, Answer> {
        let (items, texts) = ([BasketCommand::from(*item)], [self.texts.clone()]);
        let plan = self.decide(&items, &texts)?;
        plan.reasons(self.shop(), &items)[0].map_or(Ok(()), Err)?;
        let reserved = self.hold_lines(&plan, &items, &texts[0])?;
        Ok(self.shop().with_early_warning(reserved, item.id))
    }

    /// Whether the units and the limits allow all lines of an expired order. The error is `Busy`.
    pub(super) fn can_take_again(&mut self, lines: &[StoredLine]) -> Result<bool, Answer> {
        if lines.iter().any(|(_, line)| self.shop().is_discontinued(line)) {
            return Ok(false);
        }
        let plan = OrderPlan::of_expired(self.shop(), lines);
        let reasons = |it: &Self| {
            plan.lines.iter().map(|line| plan.stock_reason(it.shop(), line.product)).collect()
        };
        let reasons = self.sweep_for(reasons, |_| false)?;
        let is_refused = reasons.iter().any(Option::is_some);
        self.note(CheckoutCase::LateConfirmRefused, is_refused);
        Ok(!is_refused)
    }

    /// Sets the products on which a product draws. `Err` contains a refusal.
    pub(super) fn set_draws(&mut self, item: &DrawsItem) -> Result<Answer, Answer> {
        let id = item.product().0;
        let (product, mut draws) = (self.changeable_product(id)?, Vec::new());
        for (source, units) in item.draws().map(|(id, units)| (id.0, u64::from(units))) {
            let is_nested = self.changeable_product(source)?.draws().count() > 0
                || source == id
                || self.is_drawn_on(id);
            self.check_range(RefusedField::Quantity, units, 1..=QUANTITY_MAX.into())?;
            if is_nested || draws.iter().any(|(other, _)| *other == source) {
                return Err(Answer::status_only(self.at, Status::IdConflict));
            }
            draws.push((source, units));
        }
        if product.draws().eq(draws) {
            return Ok(Answer::done(self.at, 0));
        }
        let is_sealed = |(source, _)| self.changeable_product(source).is_ok_and(|it| it.sealed);
        // After a restore, the orders can come back before the draws with which they were made.
        let has_orders = match self.state.restore.is_paused {
            true => product.folded_sold > 0,
            false => product.held > 0 || product.sold > 0,
        };
        let sheds = self.sheds_capacities(item);
        if (has_orders && !sheds) || product.draws().any(is_sealed) {
            return Err(Answer::in_use(self.at, product.held, product.last_sequence, 0));
        }
        let answer = self.record_terms_change(id, &Definition::Draws(*item));
        let product = self.product_mut(id);
        product.draws = Some(*item);
        if !sheds {
            product.draws_sequence = answer.sequence();
        }
        Ok(answer)
    }

    /// Whether these other draws take nothing but capacities from a product with orders.
    pub(super) fn sheds_capacities(&self, item: &DrawsItem) -> bool {
        let product = &self.state.products[&item.product().0];
        let wanted: Vec<_> = item.draws().map(|(id, units)| (id.0, u64::from(units))).collect();
        let (kept, lost): (Vec<_>, Vec<_>) = product.draws().partition(|it| wanted.contains(it));
        product.held + product.sold > 0
            && kept.len() == wanted.len()
            && !lost.is_empty()
            && lost.iter().all(|(id, _)| self.state.products[id].is_capacity)
    }

    pub(super) fn is_drawn_on(&self, id: u64) -> bool {
        self.state.products.values().any(|product| product.draws().any(|(source, _)| source == id))
    }

    /// Checks that no line would get an id that is in use.
    pub(super) fn check_line_ids(
        &self,
        id: u128,
        version: u16,
        lines: usize,
    ) -> Result<(), Answer> {
        let is_used = |line| self.state.records.contains_key(&line_id(id.into(), version, line).0);
        match (1..=lines as u16).any(is_used) {
            true => Err(Answer::status_only(self.at, Status::IdConflict)),
            false => Ok(()),
        }
    }

    /// Plans the lines, and stores the refusal if there is one.
    fn decide(&mut self, items: &[BasketCommand], texts: &[Texts]) -> Result<OrderPlan, Answer> {
        self.check_secret(texts[0].fields().keys)?;
        let plan = OrderPlan::of_basket(self.shop(), items, texts[0].fields().keys);
        let plan = plan.inspect_err(|refusal| self.store_failure(items, texts, 0, *refusal))?;
        let meets_promise = |it: &Self| plan.meets_promise(it.shop(), items);
        let reasons = self.sweep_for(|it| plan.reasons(it.shop(), items), meets_promise)?;
        if let Some((nth, reason)) = (0..).zip(reasons).find_map(|(nth, it)| Some((nth, it?))) {
            self.store_failure(items, texts, nth, reason);
            let of_sale = plan.sale_limit(self.shop(), items[nth].reserve.product);
            self.note(
                CheckoutCase::SaleLimitReached,
                of_sale == Some(reason.with_refusing_draw(0)),
            );
            self.note(CheckoutCase::KeyLimitReached, reason.key_kind().is_some());
            self.note(CheckoutCase::LaterItemFailed, nth > 0);
            self.note(CheckoutCase::ChangeRefused, items[0].version > 1);
        }
        Ok(plan)
    }

    /// Returns reasons that no due hold of any product can change. The error is `Busy`.
    pub(super) fn sweep_for(
        &mut self,
        reasons: impl Fn(&Self) -> Vec<Option<Answer>>,
        meets_promise: impl Fn(&Self) -> bool,
    ) -> Result<Vec<Option<Answer>>, Answer> {
        let is_uncertain = |it: &Self| {
            it.state.first_due().is_some()
                && (reasons(it).iter().flatten().any(depends_on_holds) || meets_promise(it))
        };
        if is_uncertain(self) {
            self.sweeps_left = self.expire_all_due(self.sweeps_left);
        }
        if is_uncertain(self) { Err(Answer::busy(SWEEP_RETRY_MS)) } else { Ok(reasons(self)) }
    }

    /// Makes the refusal of one item the outcome of the id that line 1 would have had.
    fn store_failure(
        &mut self,
        items: &[BasketCommand],
        texts: &[Texts],
        nth: usize,
        reason: Answer,
    ) {
        let BasketCommand { reserve: item, version, .. } = items[nth];
        match reason.status() {
            Some(Status::Invalid) => return,
            Some(Status::NotOpen) if version == 1 && is_single_use(items) => return,
            _ => {}
        }
        let (first, product) = (texts[0].fields(), texts[nth].fields().product);
        let id = if version == 1 { first.id } else { &[] };
        self.texts = TextFields { product, id, ..first }.into();
        let record =
            self.new_record(RecordKind::Reservation, item.product, item.user, item.quantity);
        self.record_refusal(line_id(item.id.into(), version, 1).0, record, reason);
    }

    /// Whether an order needs units that a room has promised before it was switched off.
    fn meets_admitted_users(&mut self, plan: &OrderPlan, user: u64) -> bool {
        let parts = plan
            .lines
            .iter()
            .map(|it| ((it.product, it.tier), plan.growth(|line| line.product == it.product)));
        let taken = parts.filter(|(_, units)| *units > 0).collect();
        plan.lines.iter().filter_map(|line| line.sale).any(|sale| {
            let buyer = (self.ticket_holder(Some(sale), user), plan.ticket_units(Some(sale)));
            buyer.1 > 0 && self.must_let_tickets_pass(sale, buyer, &taken)
        })
    }

    /// Returns a record with what all new lines share, or an answer that is no outcome.
    pub(super) fn shared_record(
        &mut self,
        plan: &OrderPlan,
        items: &[BasketCommand],
    ) -> Result<ModelRecord, Answer> {
        let BasketCommand { reserve, version, hold_ms, .. } = items[0];
        if self
            .shop()
            .lines(reserve.id)
            .first()
            .is_some_and(|it| it.1.notes.is_offer && it.1.user != plan.user)
        {
            return Err(InvalidCause::WaitingUser.answer(self.at, 0));
        }
        if self.takes_tier_of_other(plan, reserve.id) {
            return Err(Answer::bad_ticket(self.at, TicketFault::WrongUser));
        }
        let must_wait = |id| self.has_to_wait(id) && plan.growth(|line| line.product == id) > 0;
        if plan.lines.iter().any(|line| must_wait(line.product)) {
            return Err(Answer::queueing());
        }
        self.defer_to_lists(plan)?;
        if self.meets_admitted_users(plan, reserve.user) {
            return Err(Answer::queueing());
        }
        if items[0].confirms {
            self.check_required_keys(plan)?;
        }
        let mut record = self.new_record(RecordKind::Reservation, 0, reserve.user, 0);
        let products = items.iter().map(|item| self.planned_product(plan, item.reserve.product));
        record.is_final = self.forbids_late_confirms(plan);
        if let Some((_, old)) = self.shop().lines(reserve.id).first() {
            (record.began_ms, record.deadline_ms) = (old.began_ms, old.deadline_ms);
            let left_ms = old.deadline_ms.saturating_sub(self.at.time_ms).max(1);
            for (item, product) in items.iter().zip(products) {
                let grows = plan.growth(|line| line.product == item.reserve.product) > 0;
                if grows && left_ms > product.longest_hold_ms() {
                    let round = plan.line(item.reserve.product).and_then(|line| line.round);
                    let notice_ms = u64::from(self.payment_terms(round).payment_hold_ms);
                    if old.notes.has_had_notice && left_ms <= notice_ms {
                        continue;
                    }
                    if old.notes.is_offer || old.notes.has_had_notice {
                        self.note_payment(PaymentCase::TimePromised, true);
                        return Err(Answer::time_promised(self.at));
                    }
                    let own_end_ms = self.at.time_ms + u64::from(product.terms.hold_ms);
                    record.deadline_ms = record.deadline_ms.min(own_end_ms);
                }
            }
        } else {
            let shortest_ms = products.clone().map(|product| product.terms.hold_ms).min();
            let own_ms = reserve.hold_ms.or((hold_ms != 0).then_some(hold_ms));
            let hold_ms = own_ms.or(shortest_ms).map_or(0, u64::from);
            let age_ms = products.map(|product| product.longest_hold_ms()).min().unwrap_or(0);
            self.check_range(RefusedField::HoldMs, hold_ms, 1..=age_ms)?;
            record.deadline_ms = self.at.time_ms.saturating_add(hold_ms);
            record.began_ms = record.deadline_ms - hold_ms;
        }
        self.check_line_ids(reserve.id, version, plan.lines.len())?;
        let refusal = self.check_can_record(reserve.id, version > 1 || is_single_use(items));
        refusal.or(self.check_space(plan.records())).map_or(Ok(record), Err)
    }

    pub(super) fn forbids_late_confirms(&self, plan: &OrderPlan) -> bool {
        let mut ordered = plan.lines.iter().filter(|line| !line.is_drawn);
        ordered.any(|it| !self.product_in(it.round, it.product).late_confirms)
    }

    /// The text with the reference of the version whose events come next. Empty outside purchases.
    fn next_reference(&self, plan: &OrderPlan, old: &[StoredLine], version: u16) -> Vec<u8> {
        let earlier = old.first().and_then(|(_, line)| self.state.reference_of(line));
        let place = plan.purchase.or(earlier.map(|it| (it.cart().0, it.number())));
        let Some((cart, number)) = place else { return Vec::new() };
        let reference = Reference::new(cart.into(), self.state.sequence + 1, number, version);
        PaymentText { reference: reference.short_if(self.format >= 7), id: &[] }.to_text()
    }

    /// Cancels the old lines of an order, and reserves those of a plan of which none fails.
    pub(super) fn hold_lines(
        &mut self,
        plan: &OrderPlan,
        items: &[BasketCommand],
        texts: &Texts,
    ) -> Result<Answer, Answer> {
        let shared = self.shared_record(plan, items)?;
        Ok(self.store_lines(plan, items, texts, shared))
    }

    /// The part of [`Self::hold_lines`] that cannot fail.
    pub(super) fn store_lines(
        &mut self,
        plan: &OrderPlan,
        items: &[BasketCommand],
        texts: &Texts,
        shared: ModelRecord,
    ) -> Answer {
        let BasketCommand { reserve: ReserveCommand { id: order, user, .. }, version, .. } =
            items[0];
        let old = self.shop().lines(order);
        let (mut texts, mut old_note) = (texts.fields(), Vec::new());
        for (id, line) in &old {
            old_note = self.state.texts(line.texts).note.to_vec();
            self.end_line(*id, ReservationState::Cancelled, REASON_CHANGED, self.at.time_ms);
        }
        if texts.note.is_empty() && plan.purchase.is_none() {
            texts.note = &old_note;
        }
        let reference = self.next_reference(plan, &old, version);
        if plan.staff_lacks.is_none() {
            texts.payment = &reference;
        }
        let (sequence, lines) = (self.state.sequence + 1, plan.lines.len() as u16);
        for (line, planned) in (1..).zip(&plan.lines) {
            let (id, is_drawn) = (line_id(order.into(), version, line).0, planned.is_drawn);
            let link = ModelLink { order, version, line, lines, is_drawn };
            let link = (version > 1 || lines > 1).then_some(link);
            let fifth = link.map(|link| link.text(texts.id)).unwrap_or_default();
            let id_text = if id == order { texts.id } else { &[] };
            let (product, quantity, tier) = (planned.product, planned.units as u32, planned.tier);
            let round_line = self.add_round_line(planned, user);
            let record = ModelRecord { product, quantity, tier, link, round_line, ..shared };
            let round = &self.drops().stamp_of(&record);
            self.texts =
                TextFields { id: id_text, order: &fifth, keys: &plan.keys, round, ..texts }.into();
            self.start_hold(id, record);
            if plan.is_late
                || plan.beyond(&plan.old.lines, |it| it.is_like(planned) && !it.is_drawn) == 0
            {
                self.changed.regained.push(self.state.sequence);
            }
            let is_ordered = items.iter().any(|item| item.reserve.product == product);
            self.note(CheckoutCase::OrderedAndDrawn, is_drawn && is_ordered);
        }
        self.begin_unpaid_holds(plan);
        (1..=lines).for_each(|line| self.record_tier(line_id(order.into(), version, line).0));
        self.texts = Texts::default();
        if version > 1 {
            self.keep_record(order).changed_to = Some(version);
            self.pass_notices_on(&old, order);
            self.note(CheckoutCase::Changed, true);
            self.note(CheckoutCase::HoldShortened, shared.deadline_ms < old[0].1.deadline_ms);
        }
        old.iter().for_each(|(_, line)| self.pay_shortfall(line.product));
        let with_ticket = plan.lines.iter().filter(|line| plan.ticket_units(line.sale) > 0);
        for sale in with_ticket.filter_map(|line| line.sale) {
            let holder = self.ticket_holder(Some(sale), user);
            if holder != user {
                self.record_ticket_move(sale, holder, holder);
            }
            self.use_ticket_of(sale, holder);
        }
        Answer::reserved(self.at, sequence, shared.deadline_ms)
    }
}

pub(super) fn is_about_hold_time(answer: &Answer) -> bool {
    answer.status() == Some(Status::Invalid)
        && answer.refused_field().is_some_and(|(field, ..)| field == RefusedField::HoldMs)
}

pub(super) fn is_single_use(items: &[BasketCommand]) -> bool {
    items.iter().any(|item| matches!(item.reserve.ticket, TicketVerdict::SingleUse(_)))
}
