//! Holds and confirms carts. A refusal changes nothing, and is not stored.

use sluice_ledger::command::{BasketCommand, CartCommand, TicketVerdict};
use sluice_ledger::settings::FULL_RETRY_MS;
use sluice_protocol::ReservationState::{Cancelled, Confirmed, Expired, Held};
use sluice_protocol::cart::attempt_id;
use sluice_protocol::payment::REASON_RELEASED;
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::TextFields;
use sluice_protocol::waiting::ListStep;
use sluice_protocol::{Answer, ReservationState, Status, Texts};

use super::applier::ModelApplier;
use super::baskets::{is_about_hold_time, is_single_use};
use super::cart_plan::{CartAction, KnownCart, LastOrder, SentCart, ticket_marks};
use super::cart_rows::ModelCart;
use super::checkout_case::{CheckoutCase, PaymentCase};
use super::order_plan::OrderPlan;
use super::record::RecordKind;
use super::shop_state::named_items;

impl ModelApplier<'_> {
    /// Returns the answer to each item. `Err` contains the answer to all of them.
    pub(super) fn apply_cart(
        &mut self,
        commands: &[CartCommand],
        texts: &[Texts],
    ) -> Result<Vec<Answer>, Answer> {
        let items = commands.iter().map(|command| command.item).collect();
        let request = SentCart::new(commands, items, texts);
        let cart = self.current_cart(&request)?;
        if request.items[0].confirms {
            return Err(self.confirm_cart(&request, &cart));
        }
        if request.attempt.is_some_and(|it| self.shop().record(attempt_id(it).0).is_some()) {
            self.note_payment(PaymentCase::AttemptGivenUp, true);
            return Err(Answer::busy(FULL_RETRY_MS));
        }
        match self.shop().cart_action(&request, &cart) {
            CartAction::Answer(answer) => {
                self.note(CheckoutCase::CartOutdated, answer.status() == Some(Status::IdConflict));
                Err(answer)
            }
            CartAction::Restamp => Err(self.restamp_cart(&request, cart)),
            CartAction::Empty => Err(self.empty_cart(&request, &cart)),
            CartAction::Wait => self.enter_list(&request, &cart).map(|answer| vec![answer]),
            CartAction::Hold => {
                self.lent_tickets = self.borrowed_tickets(commands);
                let result = self.hold_cart(&request, &cart);
                self.lent_tickets.clear();
                result
            }
        }
    }

    /// Finds the cart after its due and revoked holds have ended.
    fn current_cart(&mut self, request: &SentCart<'_>) -> Result<KnownCart, Answer> {
        loop {
            let cart = self.shop().find_cart(request)?;
            let hold = cart.last.as_ref().filter(|order| order.first().state == Held);
            let Some(order) = hold else { return Ok(cart) };
            if self.update_order(order.lines[0].0) == order.lines {
                return Ok(cart);
            }
        }
    }

    /// If the visitor has no ticket, the user may have got it through a binding.
    /// Only a purchase can have the tickets of several rooms.
    fn borrowed_tickets(&self, commands: &[CartCommand]) -> Vec<(SaleName, u64)> {
        let is_signed =
            |it: &CartCommand| matches!(it.item.reserve.ticket, TicketVerdict::Valid(_));
        let borrowed = |command: &CartCommand| {
            let (item, holder) = (command.item.reserve, command.terms.ticket_holder);
            let asks =
                command.terms.asks_deal() && self.shop().present_round(item.product).is_some();
            let sale = self.state.access.sale_for(item.product, asks)?.name;
            let line = self.state.lines.get(&sale).filter(|_| holder != item.user)?;
            let counts = match line.has_ticket(holder) {
                true => is_signed(command),
                false => {
                    !line.has_ticket(item.user)
                        && line.cart_turns.iter().any(|it| it.holder == holder)
                }
            };
            counts.then_some((sale, holder))
        };
        match commands[0].terms.is_purchase() {
            true => commands.iter().filter_map(borrowed).collect(),
            false => Vec::from_iter(commands.iter().find(|it| is_signed(it)).and_then(borrowed)),
        }
    }

    /// The answers to a plan that fails even after a sweep. The error is `Busy`.
    fn refuse_cart(
        &mut self,
        plan: &OrderPlan,
        items: &[BasketCommand],
    ) -> Result<Option<Vec<Answer>>, Answer> {
        self.sweep_for(
            |it| plan.reasons(it.shop(), items),
            |it| plan.meets_promise(it.shop(), items),
        )?;
        if let Some(refusals) = plan.refusals(self.shop(), items) {
            return Ok(Some(refusals));
        }
        if self.guard_promises(plan, items).is_none() {
            return Ok(None);
        }
        self.sweep_for(|_| Vec::new(), |_| true)?;
        Ok(self.guard_promises(plan, items))
    }

    fn hold_cart(
        &mut self,
        request: &SentCart<'_>,
        cart: &KnownCart,
    ) -> Result<Vec<Answer>, Answer> {
        if named_items(&request.items, request.texts).iter().any(|it| self.is_outdated(it.0, it.1))
        {
            return Err(Answer::busy(1));
        }
        let mut items = self.shop().basket_of_cart(request, cart)?;
        let sent = request.texts[0].fields();
        self.check_secret(sent.keys)?;
        let mut plan = OrderPlan::of_cart(self.shop(), request, cart, &mut items)?
            .unless_banned(self.shop())?;
        let ended = cart.last.as_ref().filter(|_| !cart.is_kept);
        let had_reference = ended.is_some_and(|it| self.state.reference_of(it.first()).is_some());
        plan.purchase =
            (request.terms.is_purchase() || had_reference).then_some((cart.key, cart.number));
        if let Some(refusals) = self.refuse_cart(&plan, &items)? {
            self.note(CheckoutCase::CartRefused, cart.is_kept);
            let is_key_limit =
                |it: &Answer| it.status() == Some(Status::LimitReached) && it.key_kind().is_some();
            self.note(CheckoutCase::KeyLimitReached, refusals.iter().any(is_key_limit));
            return Ok(refusals);
        }
        let shared = match self.shared_record(&plan, &items) {
            Err(answer) if is_about_hold_time(&answer) => {
                return Ok(self.hold_time_answers(&plan, &items));
            }
            result => result?,
        };
        let uses_ticket =
            is_single_use(&items) && self.shop().is_unused_ticket(request.terms.ticket_id);
        let records = plan.records() + usize::from(!cart.is_stored) + 2 * usize::from(uses_ticket);
        self.check_space(records).map_or(Ok(()), Err)?;
        if let Some(order) = &cart.last {
            self.follow_order(order, cart.key, shared.user);
        }
        let name = format!("{}#{}", request.name().0, cart.number);
        let texts = TextFields { id: name.as_bytes(), ..sent }.into();
        let reserved = self.store_lines(&plan, &items, &texts, shared);
        let reserved = self.shop().with_early_warning(reserved, items[0].reserve.id);
        let row = self.stamped_row(request, cart, true);
        self.move_cart_on(cart, row, items[0].reserve.id);
        self.begin_turns(&plan, cart);
        if uses_ticket {
            self.store_marks(ticket_marks(request.terms.ticket_id, items[0].reserve.id));
            self.record_ticket_use(request.terms.ticket_id, items[0].reserve.id);
        }
        self.end_wait(cart.key, ListStep::Withdrawn);
        let reserved = reserved
            .of_cart(cart.number, items[0].version, row.revision)
            .with_short_reference(request.terms.is_purchase() && self.format >= 7);
        Ok(vec![self.shop().with_turn_end(reserved, request, cart); items.len()])
    }

    /// Stores the row of a cart that has got a new hold or a new version of this order.
    pub(super) fn move_cart_on(&mut self, cart: &KnownCart, row: ModelCart, order: u128) {
        self.store_cart(cart.key, row, false);
        if let Some(ended) = cart.last.as_ref().filter(|_| !cart.is_kept) {
            self.make_expiry_final(ended);
            self.pass_notices_on(&ended.lines, order);
        }
        self.keep_cart_name(self.shop().lines(order)[0]);
    }

    pub(super) fn store_marks(&mut self, ids: [u128; 2]) {
        let texts = std::mem::take(&mut self.texts);
        for id in ids {
            if self.shop().record(id).is_none() {
                let mut mark = self.new_record(RecordKind::Tombstone, 0, 0, 0);
                mark.state = ReservationState::Tombstone;
                self.store_record(id, mark);
            }
        }
        self.texts = texts;
    }

    /// A hold of this user is about to replace or to follow the last order of a cart.
    fn follow_order(&mut self, order: &LastOrder, key: u128, user: u64) {
        let first = order.first();
        if first.state == Confirmed {
            self.doubt(key, first.ended_ms);
        }
        self.note(CheckoutCase::CartReused, first.state == Confirmed);
        self.note(CheckoutCase::CartRenewed, first.state == Expired);
        self.note(CheckoutCase::CartChanged, first.state == Held && first.user == user);
        self.note(CheckoutCase::CartMoved, first.state == Held && first.user != user);
    }

    fn make_expiry_final(&mut self, order: &LastOrder) {
        if order.first().state == Expired && !order.first().is_final {
            self.forbid_confirm(&order.lines);
            self.record_mut(order.lines[0].0).notes.is_passed = true;
        }
    }

    fn restamp_cart(&mut self, request: &SentCart<'_>, mut cart: KnownCart) -> Answer {
        if let Some(full) = self.check_space(1).filter(|_| !cart.is_stored) {
            return full;
        }
        cart.row = self.stamped_row(request, &cart, !cart.is_stored);
        self.store_cart(cart.key, cart.row, false);
        self.note(CheckoutCase::CartRestamped, true);
        let hold = cart.last.as_ref().expect("the hold is right");
        self.shop().with_turn_end(
            cart.describe(self.shop().already_held(hold.first())),
            request,
            &cart,
        )
    }

    /// A request without a stamp or a tag leaves no row for a cart that has none.
    fn empty_cart(&mut self, request: &SentCart<'_>, cart: &KnownCart) -> Answer {
        let is_alone =
            cart.last.as_ref().is_none_or(|it| self.state.order_name(it.first()).is_empty());
        let is_full = self.check_space(1).is_some() || (is_alone && !self.has_tombstone_space());
        let gets_row =
            !cart.is_stored && (request.terms.stamp != 0 || (request.tag.is_some() && !is_full));
        if gets_row && is_full {
            return self.full_answer();
        }
        let mut answer = Answer::already(self.at, Cancelled, 0, 0);
        let mut row = self.stamped_row(request, cart, !cart.row.is_emptied);
        if let Some(order) = &cart.last {
            row.number = order.number;
            self.make_expiry_final(order);
            if cart.is_kept {
                let reason = self.state.reference_of(order.first()).map_or(0, |_| REASON_RELEASED);
                answer =
                    Answer::cancelled(self.at, self.end_hold(order.lines[0].0, Cancelled, reason));
                self.note(CheckoutCase::CartEmptied, true);
            }
        }
        if let Some(sequence) = self.end_wait(cart.key, ListStep::Withdrawn)
            && !cart.is_kept
        {
            answer = Answer::cancelled(self.at, sequence);
        }
        if cart.is_stored || gets_row {
            self.store_cart(cart.key, ModelCart { is_emptied: true, ..row }, is_alone);
        }
        let revision = self.shop().cart(cart.key).map_or(0, |row| row.revision);
        let answer = answer.of_cart(cart.number + u16::from(cart.is_kept), 0, revision);
        self.shop().with_turn_end(answer, request, cart)
    }

    fn confirm_cart(&mut self, request: &SentCart<'_>, cart: &KnownCart) -> Answer {
        let Some(order) = &cart.last else { return self.shop().unknown_answer(cart.key) };
        if !self.shop().has_user_and_items(order, request) {
            self.note(CheckoutCase::OtherCartPaid, true);
            return cart.describe(Answer::changed(self.at, order.first().state, 0));
        }
        self.texts = TextFields { keys: request.texts[0].fields().keys, ..TextFields::NONE }.into();
        let answer = self.confirm(request.order_id(order.number));
        if answer.state() == ReservationState::None { answer } else { cart.describe(answer) }
    }

    /// The row after an accepted request. Unless this names the revision, a change raises it.
    fn stamped_row(&self, request: &SentCart<'_>, cart: &KnownCart, is_change: bool) -> ModelCart {
        let would_keep_tag = request.tag.is_some() && cart.row.changed_ms == self.at.time_ms;
        let mut row = ModelCart {
            number: cart.number,
            revision: cart.row.revision.saturating_add((is_change || would_keep_tag).into()),
            sent_us: cart.row.sent_us,
            name: cart.row.name,
            changed_ms: self.at.time_ms,
            ..ModelCart::default()
        };
        match request.terms.stamp {
            0 => {}
            time_us if request.terms.is_time() => row.sent_us = time_us,
            revision => row.revision = revision,
        }
        row
    }
}
