//! Gives one version of an order the state that it had in the lost cluster.
//!
//! A sink that lagged may have written only some of its portions. If the ledger has the others, all
//! change together. Otherwise the order is *split*: each known portion becomes a plain reservation,
//! so that sold units stay sold. A split hold is cancelled, because nobody may buy half a basket.

use sluice_protocol::ReservationState::{self, Cancelled, Confirmed, Expired, Held};
use sluice_protocol::basket::{OrderLink, REASON_CHANGED, line_id};
use sluice_protocol::cart::{cart_order_id, split_cart_order_id};
use sluice_protocol::limits::{HOLD_AGE_MS_MAX, QUANTITY_MAX, STOCK_MAX};
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::restore::rows::UNKNOWN_DEADLINE;
use sluice_protocol::text::TextFields;
use sluice_protocol::{RefusedField, ReservationId};

use super::listed_payment::SALE_SEQUENCES;
use crate::borders::EntryApplier;
use crate::rules::holds::OrderPayment;
use crate::rules::planning::LostRounds;
use crate::state::deadlines::remove_hold;
use crate::state::records::{CartOrderId, IdPayload, IdUse, OutcomeRecord};
use crate::views::purchase::Purchase;
use crate::vocabulary::command::CartPlace;
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, ensure};

fn id_of(item: &TakeOverItem) -> u128 {
    line_id(item.id(), item.version(), item.line()).0
}

fn sequence_of(item: &TakeOverItem) -> u64 {
    item.sequence() + u64::from(item.line()) - 1
}

impl EntryApplier<'_, '_> {
    pub(super) fn take_over_order(
        &mut self,
        run: &[TakeOverItem],
        tiers: &[TakeOverItem],
        state: ReservationState,
        rounds: &mut LostRounds,
        texts: &TextFields<'_>,
    ) -> Decision {
        let first = &run[0];
        // A list has no versions, so its paid order can have other ids than these portions.
        if self.is_sold_by_list(first.id()) || self.is_paid_by_list(texts) || self.has_folded(first)
        {
            return Ok(Outcome::taken_over(false, false));
        }
        self.fold_earlier_order(first);
        let is_outlived = !self.outlived_orders(texts).is_empty();
        let known = if is_outlived { Vec::new() } else { self.known_portions(run) };
        let known_state = known.first().map(|slot| self.orders.get(*slot).state());
        // A recovered ledger can have entries that were never committed. They hide no paid order.
        let is_unsold = |id| {
            let slot = self.orders.find(id);
            slot.is_some_and(|slot| !self.orders.get(slot).has_state(Confirmed))
        };
        let is_new = |item: &&TakeOverItem| {
            !self.has_seen(id_of(item), sequence_of(item))
                || (state == Confirmed && is_unsold(id_of(item)))
        };
        let new: Vec<TakeOverItem> = run.iter().filter(is_new).copied().collect();
        let is_in_backup = first.sequence() <= self.log.restore().last_known;
        if is_in_backup || new.is_empty() {
            let is_held = (known_state, state) == (Some(Held), Held);
            let is_split = !is_in_backup && known.is_empty() && first.lines() > 1;
            let has_changed = is_held && self.move_deadline(&known, first);
            return Ok(Outcome::taken_over(has_changed, is_split));
        }
        if let (Some(Held), Confirmed | Cancelled | Expired) | (Some(Expired), Confirmed) =
            (known_state, state)
        {
            self.end_known_portions(first, &known, state, rounds, texts)?;
            return Ok(Outcome::taken_over(true, false));
        }
        self.insert_new_portions(first, &new, tiers, state, rounds, texts)
    }

    /// The ids of the orders that a lost cluster had forgotten when it has issued the reference of
    /// a row. Their numbers are in use again, or will be.
    pub(super) fn outlived_orders(&self, texts: &TextFields<'_>) -> Vec<u128> {
        let payment = texts.payment_text().filter(|_| self.log.rules().finds_purchases);
        let reference = payment.map(|payment| payment.reference);
        let Some(reference) = reference.filter(|it| self.log.restore().has_lost(it.sequence()))
        else {
            return Vec::new();
        };
        let Ok(cart) = self.orders.named_cart(reference.cart().0, &[]) else { return Vec::new() };
        if !Purchase::of(&self.book(), &cart).has_begun_again(reference) {
            return Vec::new();
        }
        let last = cart.last.as_ref().expect("the cart has an order").id.number;
        (reference.number()..=last).map(|it| CartOrderId::new(&cart.name, it).id).collect()
    }

    /// Whether a provider's list has sold the cart of a row, perhaps under another id.
    fn is_paid_by_list(&self, texts: &TextFields<'_>) -> bool {
        let restore = self.log.restore();
        // The new order of an exchange has the payment too.
        let name = split_cart_order_id(texts.link().map_or(texts.id, |(_, name)| name));
        let own_cart = name.map(|(cart, _)| cart_order_id(cart, 1).id());
        let payment = texts.payment_text().filter(|it| Some(it.reference.cart()) == own_cart);
        let payment = payment.filter(|_| restore.status().has_payments());
        let cart = payment.and_then(|it| self.orders.named_cart(it.reference.cart().0, &[]).ok());
        let sold = cart.and_then(|cart| cart.head_if(Confirmed));
        let first = restore.gap_end().saturating_sub(SALE_SEQUENCES);
        sold.is_some_and(|head| self.orders.get(head).sequence > first)
    }

    /// Adds to an order what its row says about its payment, also if the ledger has had the order.
    pub(super) fn complete_purchase(&mut self, order: ReservationId, texts: &TextFields<'_>) {
        if texts.payment.is_empty() {
            return;
        }
        let Some(slot) = self.orders.find_lasting(order.0, |it| it.has_taken_units()) else {
            return;
        };
        let head = self.orders.head_of(slot);
        let lacks_payment = self.orders.mark(head).is_none_or(|mark| mark.id.is_empty());
        match (self.orders.portion(head).state(), texts.payment_text()) {
            (Confirmed, Some(payment)) if lacks_payment && !payment.id.is_empty() => {
                self.orders.mark_as_paid(head, payment);
            }
            (Held, Some(_)) => self.purchases().infer_notices(head),
            _ => {}
        }
        match self.orders.sale_behind(head).filter(|_| self.log.rules().follows_exchanges) {
            Some(sold) if sold != head => self.orders.add_to_sale(sold, head),
            _ if texts.payment_text().is_some() => self.orders.name_cart(head),
            _ => {}
        }
    }

    /// Gives the portions of a hold their last state, or sells those of an expired one.
    pub(super) fn end_known_portions(
        &mut self,
        first: &TakeOverItem,
        known: &[u32],
        state: ReservationState,
        rounds: &mut LostRounds,
        texts: &TextFields<'_>,
    ) -> Result<(), Refusal> {
        if self.orders.get(known[0]).has_state(Expired) {
            let portions = known.iter().map(|slot| self.orders.get(*slot));
            self.check_units(first, portions.map(|it| (it.product, it.quantity)).collect(), texts)?;
        }
        // A card can have come with the confirm.
        if state == Confirmed && !texts.keys.is_empty() {
            let records = known.len() * texts.keys.len();
            ensure(self.book().has_capacity_for(records), Refusal::Full)?;
            let keys = texts.keys;
            known.iter().for_each(|slot| self.holds().replace_keys(*slot, keys));
        }
        let mut ended_ms = first.time_ms();
        if (state, first.detail()) == (Expired, UNKNOWN_DEADLINE)
            && self.log.rules().repeats_hold_times
        {
            ended_ms = ended_ms.min(self.orders.get(known[0]).time_ms);
        }
        self.go_back_to(first.sequence(), ended_ms);
        self.settle_portions(known, state, first.detail(), &mut rounds.payment);
        Ok(())
    }

    /// Stores portions that the ledger lacks.
    pub(super) fn insert_new_portions(
        &mut self,
        first: &TakeOverItem,
        new: &[TakeOverItem],
        tiers: &[TakeOverItem],
        state: ReservationState,
        rounds: &mut LostRounds,
        texts: &TextFields<'_>,
    ) -> Decision {
        let units =
            new.iter().map(|it| Ok((self.stock.find_product(it.product().0)?, it.quantity())));
        self.check_units(first, units.collect::<Result<_, Refusal>>()?, texts)?;
        let records = new.len() * (1 + texts.keys.len());
        ensure(self.book().has_capacity_for(records), Refusal::Full)?;
        self.outlived_orders(texts).into_iter().try_for_each(|id| self.free_id(id))?;
        new.iter().try_for_each(|item| self.free_id(id_of(item)))?;
        let is_whole = self.insert_order(first, new, tiers, state, rounds, texts);
        if state == Confirmed && !is_whole {
            // The id of the order may lead to none of its sold portions.
            self.orders.hide_effect(first.id().0, self.log.at_ms());
        }
        let held_ms = match state {
            _ if first.is_listed() => 0,
            Held => first.time_ms().saturating_sub(first.detail().into()),
            _ => first.time_ms(),
        };
        if let Some(place) = CartPlace::parse(texts.id) {
            let held_ms = held_ms.min(self.log.now_ms());
            self.holds().point_cart_at(place, first.sequence(), held_ms);
        }
        Ok(Outcome::taken_over(true, !is_whole))
    }

    /// Stores portions whose ids have no records. Returns whether they are a whole order.
    fn insert_order(
        &mut self,
        first: &TakeOverItem,
        items: &[TakeOverItem],
        tiers: &[TakeOverItem],
        state: ReservationState,
        rounds: &mut LostRounds,
        texts: &TextFields<'_>,
    ) -> bool {
        let anchor = self.end_earlier_version(first);
        let is_whole =
            items.len() == usize::from(first.lines()) && (first.version() == 1 || anchor.is_some());
        let portions: Vec<u32> =
            items.iter().map(|it| self.insert_hold(first, it, is_whole, rounds, texts)).collect();
        items.iter().zip(&portions).for_each(|(item, slot)| self.repeat_tier(*slot, item, tiers));
        self.planning().count_lost_holds(first, &portions, is_whole);
        let mut ordered = items.iter().zip(&portions).filter(|(item, _)| !item.is_drawn());
        if ordered.any(|(_, slot)| !self.limit_check().terms_allow_late_confirm(*slot)) {
            self.orders.forbid_confirm(portions[0]);
        }
        if let Some(anchor) = anchor
            && is_whole
        {
            self.orders.set_anchor(anchor, portions[0]);
        }
        for (item, portion) in items.iter().zip(portions) {
            match state {
                Held if is_whole => {
                    let product = self.orders.get(portion).product;
                    self.holds().balance(product);
                }
                Held => {
                    self.go_back_to(sequence_of(item), self.log.now_ms());
                    self.end_portions(&[portion], Cancelled, 0);
                }
                _ => {
                    self.go_back_to(sequence_of(item), first.time_ms());
                    self.settle_portions(&[portion], state, first.detail(), &mut rounds.payment);
                }
            }
        }
        is_whole
    }

    /// The slots of all portions, if the ledger has this version of this order. Otherwise none.
    fn known_portions(&self, run: &[TakeOverItem]) -> Vec<u32> {
        let first = &run[0];
        let head = self.orders.find(line_id(first.id(), first.version(), 1).0);
        let portions = head.map(|head| self.orders.portions_of(head)).unwrap_or_default();
        let is_same = |item: &TakeOverItem| {
            let portion = self.orders.get(portions[usize::from(item.line()) - 1]);
            portion.has_taken_units()
                && (portion.id, portion.user, portion.quantity)
                    == (id_of(item), first.user().0, item.quantity())
                && self.stock.get(portion.product).id == item.product().0
        };
        let is_known = portions.len() == usize::from(first.lines()) && run.iter().all(is_same);
        if is_known { portions } else { Vec::new() }
    }

    /// Checks that the counters can take these units of the products in these slots.
    fn check_units(
        &self,
        first: &TakeOverItem,
        mut portions: Vec<(u32, u32)>,
        texts: &TextFields<'_>,
    ) -> Result<(), Refusal> {
        portions.sort_unstable();
        for same in portions.chunk_by(|portion, next| portion.0 == next.0) {
            let slot = same[0].0;
            let units = same.iter().map(|it| u64::from(it.1)).sum::<u64>();
            let product = self.stock.get(slot);
            ensure(!product.is_retired(), Refusal::Retired)?;
            if same.iter().any(|portion| !(1..=QUANTITY_MAX).contains(&portion.1))
                || product.stock() + units.saturating_sub(product.free()) > STOCK_MAX
                || !self.limits.unit_counts().can_add(first.user().0, slot, units)
                || !self.limits.can_add_key_units(texts.keys, slot, units)
            {
                let high = QUANTITY_MAX.into();
                return Err(Refusal::out_of_range(RefusedField::Quantity, units, 1, high));
            }
        }
        Ok(())
    }

    /// Returns the record that can point to this version, if it replaces another one.
    fn end_earlier_version(&mut self, first: &TakeOverItem) -> Option<u32> {
        let anchor = self.orders.find(first.id().0)?;
        let head = self.orders.head_of(anchor);
        let earlier = *self.orders.get(head);
        let link = self.orders.link_of(head);
        // A move gives the next version another user.
        let may_follow = earlier.user == first.user().0 || self.log.rules().repeats_new_owners;
        if !may_follow
            || link.order() != first.id()
            || link.version() >= first.version()
            || earlier.sequence >= first.sequence()
        {
            return None;
        }
        if earlier.has_state(Held) {
            let sequence = first.sequence().saturating_sub(link.lines().into());
            self.go_back_to(sequence.max(earlier.sequence), first.time_ms());
            self.end_portions(&self.orders.portions_of(head), Cancelled, REASON_CHANGED);
        }
        (self.orders.get(head).reason() == REASON_CHANGED).then_some(anchor)
    }

    /// The deadline and the length of a hold, within the limits of the ledger.
    fn hold_time(&self, first: &TakeOverItem) -> (u64, u32) {
        let now_ms = self.log.now_ms();
        let age_ms_max = u64::from(HOLD_AGE_MS_MAX);
        let deadline_ms = first.time_ms().clamp(1, now_ms.saturating_add(age_ms_max));
        let length_ms = deadline_ms.saturating_sub(now_ms).max(first.detail().into());
        (deadline_ms, length_ms.clamp(1, age_ms_max.min(deadline_ms)) as u32)
    }

    fn insert_hold(
        &mut self,
        first: &TakeOverItem,
        item: &TakeOverItem,
        is_whole: bool,
        rounds: &mut LostRounds,
        texts: &TextFields<'_>,
    ) -> u32 {
        let id = id_of(item);
        let user = first.user().0;
        let quantity = item.quantity();
        let product_slot = self.stock.find(item.product().0).expect("it was checked");
        let (deadline_ms, length_ms) = self.hold_time(first);
        // An order by staff has had no round and no turn.
        let is_by_buyer = texts.staff_reason().is_none();
        let round = &if is_by_buyer { self.planning().label_for(item, rounds) } else { Vec::new() };
        self.provide(product_slot, quantity);
        let is_counted = self.holds().add_user_units(user, product_slot, quantity.into());
        assert!(is_counted, "unit counts were checked");
        let product = self.stock.get_mut(product_slot);
        product.hold(quantity);
        if !product.is_unlimited() {
            self.entry.effects.on_available_change(item.product(), -i64::from(quantity));
        }
        let payload = IdPayload { kind: IdUse::Reserve, id, product: product.id, user, quantity };
        let mut record =
            OutcomeRecord::new(&payload, Held, product_slot, sequence_of(item), deadline_ms);
        let mut link = Vec::new();
        if is_whole && (item.version(), item.lines()) != (1, 1) {
            OrderLink::new(item.id(), item.version(), item.line(), item.lines(), item.is_drawn())
                .write(texts.id, &mut link);
            record.mark_as_portion();
        }
        let slot = self.orders.insert(record);
        let name = if id == item.id().0 { texts.id } else { &[] };
        // No reference may sell half a basket.
        let is_marked = is_whole || first.state() == Confirmed as u8;
        let payment = if is_marked { texts.payment } else { &[] };
        let texts = TextFields { product: &[], id: name, order: &link, round, payment, ..*texts };
        self.holds().store_texts(slot, texts);
        if is_by_buyer && let Some(sale) = self.limit_check().sale_of_turn(slot) {
            if self.log.rules().repeats_admissions {
                self.rooms.end_turn(sale, user, user, self.log.rules());
            } else {
                self.rooms.use_ticket(sale, user);
            }
        }
        self.holds().add_key_units(slot, quantity.into());
        self.holds().schedule_hold(product_slot, slot, length_ms, false);
        self.entry.effects.on_known_id(id.into(), true);
        slot
    }

    /// Gives a hold the later deadline and the earlier start, because the event of an extension
    /// or a change does not say when the hold began. Returns whether either has moved.
    fn move_deadline(&mut self, portions: &[u32], first: &TakeOverItem) -> bool {
        let (deadline_ms, mut length_ms) = self.hold_time(first);
        let hold = self.orders.get(portions[0]);
        let Some(added_ms) = deadline_ms.checked_sub(hold.time_ms) else { return false };
        let mut starts_earlier = false;
        if self.log.rules().repeats_hold_times {
            let known_ms = added_ms.saturating_add(self.book().length_ms(hold).into());
            let known_ms = known_ms.min(HOLD_AGE_MS_MAX.into()) as u32;
            starts_earlier = length_ms > known_ms;
            length_ms = length_ms.max(known_ms);
        }
        if added_ms == 0 && !starts_earlier {
            return false;
        }
        for slot in portions.iter().copied() {
            self.holds().reschedule_hold(slot, deadline_ms, length_ms);
        }
        true
    }

    /// Ends held portions that nobody has paid.
    pub(super) fn end_portions(&mut self, portions: &[u32], state: ReservationState, reason: u32) {
        self.settle_portions(portions, state, reason, &mut OrderPayment::default());
    }

    /// Gives held portions their last state, or sells expired ones.
    fn settle_portions(
        &mut self,
        portions: &[u32],
        state: ReservationState,
        reason: u32,
        payment: &mut OrderPayment,
    ) {
        for slot in portions.iter().copied() {
            let portion = *self.orders.get(slot);
            if state == Confirmed {
                self.sell_portion(slot, &portion, payment);
            } else {
                let change = match state {
                    Cancelled => LedgerChange::Cancelled { reason },
                    _ => LedgerChange::Expired,
                };
                let ended_ms = self.log.at_ms();
                self.holds().end_portion(slot, change, ended_ms);
                // The lost cluster may have told the shop to refund it.
                self.orders.make_final(slot);
            }
            self.holds().balance(portion.product);
        }
    }

    fn sell_portion(&mut self, slot: u32, portion: &OutcomeRecord, payment: &mut OrderPayment) {
        // Counts rely on paid orders in the order of their times.
        let orders = self.orders.list_heads().confirmed;
        if orders.len > 0 {
            self.log.date_effects(self.log.at_ms().max(self.orders.get(orders.tail).time_ms));
        }
        if portion.has_state(Held) {
            let product = self.stock.get_mut(portion.product);
            remove_hold(self.orders, self.deadlines, product, slot);
            product.sell_held(portion.quantity);
            self.holds().record_confirmation(slot, portion, payment);
        } else {
            self.provide(portion.product, portion.quantity);
            let is_counted =
                self.holds().add_user_units(portion.user, portion.product, portion.quantity.into());
            assert!(is_counted, "unit counts were checked");
            self.holds().sell_expired(slot, portion, payment);
        }
    }
}
