//! Takes the goods of a reference again, after its hold has ended or changed.

use sluice_protocol::ReservationState::{Expired, Held};
use sluice_protocol::payment::RefundCause::{Banned, Cancelled, SoldOut, TooLate};
use sluice_protocol::text::TextFields;
use sluice_protocol::waiting::ListStep;

use super::references::ReferredCart;
use super::settling::PaymentFailure::{self, Refund};
use crate::model::applier::ModelApplier;
use crate::model::cart_rows::ModelCart;
use crate::model::checkout_case::PaymentCase;
use crate::model::drops::RoundId;
use crate::model::order_keys::{key_ban, order_keys};
use crate::model::order_plan::{OldUnits, OrderPlan, PlannedLine, plan_lines};
use crate::model::record::{ModelRecord, RecordKind};
use crate::model::replacements::next_items;
use crate::model::shop_state::{StoredLine, ordered};

/// Goods that can be taken now.
pub(super) struct LateOrder {
    /// The hold whose user and texts they get.
    ended: Vec<StoredLine>,
    pub(super) plan: OrderPlan,
    is_in_own_rounds: bool,
}

impl ModelApplier<'_> {
    /// Returns the lines to sell: the cart's last hold if that has only expired, or else a new one.
    pub(super) fn ready_late_goods(
        &mut self,
        goods: &[StoredLine],
        cart: &ReferredCart,
        is_anew: bool,
    ) -> Result<Vec<StoredLine>, PaymentFailure> {
        let late = self.late_order(goods, cart, is_anew)?;
        self.check_required_keys(&late.plan)?;
        let first = late.ended[0].1;
        let paid = late.ended.iter().map(|(_, it)| (it.product, u64::from(it.quantity)));
        let is_as_held = late.is_in_own_rounds
            && paid.eq(late.plan.lines.iter().map(|it| (it.product, it.units)));
        if !is_as_held || cart.last_if(Expired) != Some(&late.ended) || first.is_final {
            return self.hold_again(&late, cart);
        }
        let further = late.plan.keys.len().saturating_sub(self.keys_of(&first).len());
        self.check_space(late.ended.len() * further).map_or(Ok(()), Err)?;
        late.ended.iter().for_each(|(id, _)| self.replace_keys(*id, &late.plan.keys));
        self.end_wait(cart.known.key, ListStep::Withdrawn);
        Ok(late.ended)
    }

    /// Tries the rounds of the goods, and then those that serve others now.
    pub(super) fn late_order(
        &mut self,
        goods: &[StoredLine],
        cart: &ReferredCart,
        is_anew: bool,
    ) -> Result<LateOrder, PaymentFailure> {
        let alike = cart.last().filter(|it| self.state.are_same_goods(it, goods));
        let ended = alike.filter(|it| self.state.stands_for(it, goods)).unwrap_or(goods);
        self.check_ended_lines(ended, is_anew)?;
        if alike.is_some_and(|it| self.is_revoked_by_ban(&it[0].1)) {
            return Err(Refund(Banned));
        }
        if cart
            .last_if(Held)
            .is_some_and(|it| it[0].1.notes.is_offer && it[0].1.user != ended[0].1.user)
        {
            return Err(Refund(SoldOut));
        }
        let sent = self.texts.clone();
        self.check_secret(sent.fields().keys)?;
        let own: Vec<_> = ended.iter().map(|(_, line)| self.drops().round_of(line)).collect();
        let serving = ended.iter().zip(&own).map(|((_, it), own)| self.serving_round(it).or(*own));
        let serving: Vec<_> = serving.collect();
        let mut cause = TooLate;
        for rounds in [&own, &serving] {
            let mut pairs = ended.iter().zip(rounds);
            if pairs.any(|((_, line), round)| line.round_line.is_some() && round.is_none()) {
                continue;
            }
            let plan = self.late_plan(ended, rounds, cart);
            match plan.and_then(|plan| self.check_late_units(&plan).map(|()| plan)) {
                Ok(plan) => {
                    return Ok(LateOrder {
                        ended: ended.to_vec(),
                        plan,
                        is_in_own_rounds: *rounds == own,
                    });
                }
                Err(Refund(other)) => cause = other,
                Err(open) => return Err(open),
            }
        }
        Err(Refund(cause))
    }

    /// Makes the goods the next version of the cart's hold, or else its next hold.
    pub(super) fn hold_again(
        &mut self,
        late: &LateOrder,
        cart: &ReferredCart,
    ) -> Result<Vec<StoredLine>, PaymentFailure> {
        let LateOrder { ended, plan, .. } = late;
        let number = cart.known.number;
        let order = cart.order_id(number);
        let version = match cart.last_if(Held) {
            Some(hold) => {
                self.shop().unused_version(order, hold[0].1.version()).or(Err(Refund(TooLate)))?
            }
            None => 1,
        };
        self.check_line_ids(order, version, plan.lines.len()).or(Err(Refund(TooLate)))?;
        self.check_space(plan.records() + usize::from(!cart.known.is_stored))
            .map_or(Ok(()), Err)?;

        let hold_ms =
            ordered(ended).map(|it| self.planned_product(plan, it.product).terms.hold_ms).min();
        let mut shared = self.new_record(RecordKind::Reservation, 0, plan.user, 0);
        shared.began_ms = self.at.time_ms;
        shared.deadline_ms = self.at.time_ms.saturating_add(hold_ms.map_or(0, u64::from));
        shared.is_final = self.forbids_late_confirms(plan);
        let name = format!("{}#{number}", cart.name);
        let TextFields { user, note, .. } = self.state.texts(ended[0].1.texts);
        let texts = TextFields { id: name.as_bytes(), user, note, ..TextFields::NONE }.into();
        self.store_lines(plan, &next_items(ended, order, plan.user, version), &texts, shared);
        let row =
            ModelCart { number, changed_ms: self.at.time_ms, is_emptied: false, ..cart.known.row };
        self.move_cart_on(&cart.known, row, order);
        if version == 1 {
            self.end_wait(cart.known.key, ListStep::Withdrawn);
        }

        self.note_payment(PaymentCase::HeldAgain, version == 1);
        self.note_payment(PaymentCase::OtherGoodsReplaced, version > 1);
        self.note_payment(PaymentCase::ServedByOtherRound, !late.is_in_own_rounds);
        self.note_payment(PaymentCase::LateBundle, plan.lines.iter().any(|line| line.is_drawn));
        self.note_payment(PaymentCase::LateInTier, plan.lines.iter().any(|line| line.tier > 0));
        self.note_payment(PaymentCase::LateWithKeys, !plan.keys.is_empty());
        Ok(self.shop().lines(order))
    }

    fn is_revoked_by_ban(&self, line: &ModelRecord) -> bool {
        self.state.access.revoking_ban(line.user, &self.keys_of(line), self.at.time_ms).is_some()
    }

    fn check_ended_lines(&self, ended: &[StoredLine], is_anew: bool) -> Result<(), PaymentFailure> {
        let drops = self.drops();
        let first = &ended[0].1;
        if ended.iter().any(|(_, line)| drops.round_of(line).is_some() && drops.is_lost(line)) {
            return Err(Refund(Cancelled));
        }
        if self.is_revoked_by_ban(first) {
            return Err(Refund(Banned));
        }
        // A restore makes expiries final, so staff are bound only by the terms of the products.
        let is_allowed =
            ordered(ended).all(|it| self.product_in(drops.round_of(it), it.product).late_confirms);
        if first.is_final && !first.notes.is_passed && !(is_anew && is_allowed) {
            return Err(Refund(TooLate));
        }
        if ended.iter().any(|(_, line)| self.shop().is_discontinued(line)) {
            return Err(Refund(SoldOut));
        }
        Ok(())
    }

    /// `rounds` has one entry for each ended line. The new lines are in no sale, because they need
    /// no ticket and ignore a pause.
    fn late_plan(
        &self,
        ended: &[StoredLine],
        rounds: &[Option<RoundId>],
        cart: &ReferredCart,
    ) -> Result<OrderPlan, PaymentFailure> {
        let shop = self.shop();
        let given = self.texts.fields().keys;
        key_ban(shop, given).map_or(Ok(()), Err)?;
        let user = ended[0].1.user;
        let mut old = OldUnits::of_hold(shop, cart.last_if(Held).unwrap_or_default(), user);
        let items: Vec<_> = ordered(ended).map(|line| (line.product, line.quantity)).collect();
        let mut lines = plan_lines(shop, &items)?;
        // After a restore, a bundle can have other parts than its hold. It may lack only places.
        let paid = ended.iter().map(|(_, it)| (it.product, u64::from(it.quantity)));
        let wanted = lines.iter().map(|it| (it.product, it.units));
        let is_good = |it: &(u64, u64)| !self.state.products[&it.0].is_capacity;
        let grows = wanted.clone().any(|new| paid.clone().all(|it| it.0 != new.0 || it.1 < new.1));
        if grows || !paid.filter(is_good).eq(wanted.filter(is_good)) {
            return Err(Refund(SoldOut));
        }
        for line in &mut lines {
            let nth = ended
                .iter()
                .position(|(_, it)| it.product == line.product)
                .expect("the products are the same");
            line.sale = None;
            line.round = rounds[nth];
            let is_own = line.round == self.drops().round_of(&ended[nth].1);
            let held = old.lines.iter().find(|it| it.is_like(line));
            line.tier = held.map_or(if is_own { ended[nth].1.tier } else { 0 }, |it| it.tier);
        }
        // A round that runs keeps its units for its own buyers.
        old.freed.retain(|it| {
            it.round.is_none()
                || !self.is_contested(it.round, it.product)
                || lines.iter().any(|new| new.is_like(it))
        });
        let keys = order_keys(shop, user, &lines, given, &self.keys_of(&ended[0].1))?;
        let purchase = Some((cart.known.key, cart.known.number));
        Ok(OrderPlan { user, lines, keys, old, is_late: true, purchase, ..OrderPlan::default() })
    }

    fn check_late_units(&mut self, plan: &OrderPlan) -> Result<(), PaymentFailure> {
        let named = plan.lines.iter().filter(|line| !line.is_drawn);
        let reasons = |it: &Self| {
            named.clone().map(|line| plan.stock_reason(it.shop(), line.product)).collect()
        };
        self.sweep_for(reasons, |_| false)?.into_iter().flatten().next().map_or(Ok(()), Err)?;
        if plan.lines.iter().any(|line| self.state.products[&line.product].shortfall > 0) {
            return Err(Refund(SoldOut));
        }
        let mut contested = Vec::new();
        for &PlannedLine { product, tier, round, .. } in &plan.lines {
            let part = (product, tier, plan.growth(|it| it.product == product));
            if part.2 > 0 && self.is_contested(round, product) && !contested.contains(&part) {
                contested.push(part);
            }
        }
        if self.stay_promised(&contested)? { Err(Refund(SoldOut)) } else { Ok(()) }
    }
}
