//! A late payment: takes the goods of a reference again, after its hold has ended or changed. Every
//! check comes before the first change.
//!
//! If that hold has only expired, and can have the same units in its own rounds, it is sold itself.
//! Otherwise the goods become the next version or the next hold of the cart, so that order systems
//! and restores see ordinary events.
//!
//! `admission::late` checks the bans of keys, the limits and the units. The notice of a slow
//! payment uses `plan_late` too.

use sluice_protocol::ReservationState::{Expired, Held};
use sluice_protocol::Texts;
use sluice_protocol::payment::RefundCause;
use sluice_protocol::text::{BuyerKey, TextFields};

use super::Purchases;
use super::settle::{NoSale, SettleRequest};
use crate::rules::admission::{LateGoods, LateRounds};
use crate::state::records::FoundCart;
use crate::views::demand::CartDemand;
use crate::views::purchase::Purchase;
use crate::vocabulary::new_order::NewOrder;
use crate::vocabulary::outcome::{Refusal, ensure};

/// Goods that have passed admission.
pub(super) struct LatePlan {
    goods: LateGoods,
    pub(super) demand: CartDemand,
}

impl Purchases<'_, '_> {
    /// Returns the head of the sold order.
    pub(super) fn sell_late(
        &mut self,
        request: SettleRequest<'_>,
        goods: u32,
        cart: &FoundCart<'_>,
    ) -> Result<u32, NoSale> {
        let SettleRequest { payment, keys, .. } = request;
        let is_listed = self.log.restore().has_payments_after(payment.reference.sequence());
        let is_anew = request.is_anew || is_listed;
        let plan = self.plan_late(goods, cart, keys, is_anew).inspect_err(|failure| {
            if let NoSale::Refund(_) = failure {
                let ended = *self.orders.get(goods);
                self.checkout()
                    .report_payment(&ended, Refusal::HoldExpired { sequence: ended.sequence });
            }
        })?;
        self.limit_check().check_required_keys(&plan.demand)?;
        let ended = plan.goods.head;
        if plan.goods.rounds == LateRounds::Own
            && cart.head_if(Expired) == Some(ended)
            && self.orders.get(ended).is_final == 0
            && self.held_units(ended).eq(admitted_units(&plan.demand))
        {
            let portions = self.orders.portions_of(ended);
            let keys = &plan.demand.keys;
            let further = keys.len().saturating_sub(self.orders.keys_of(ended).len());
            ensure(self.book().has_capacity_for(portions.len() * further), Refusal::Full)?;
            portions.into_iter().for_each(|slot| self.holds().replace_keys(slot, keys));
            self.withdraw_if_waiting(cart.row.key);
            self.orders.mark_as_paid(ended, payment);
            self.holds().sell_expired_order(ended);
            return Ok(ended);
        }
        let head = self.hold_again(&plan, cart)?;
        self.orders.mark_as_paid(head, payment);
        self.holds().confirm_held_order(head, None).expect("no product has a shortfall");
        Ok(head)
    }

    /// Decides whether the goods of the version with this head can be taken now.
    pub(super) fn plan_late(
        &mut self,
        goods: u32,
        cart: &FoundCart<'_>,
        keys: &[BuyerKey],
        is_anew: bool,
    ) -> Result<LatePlan, NoSale> {
        let book = self.book();
        let last = cart.last_head().filter(|it| self.orders.have_same_goods(*it, goods));
        let head =
            last.filter(|it| Purchase::of(&book, cart).stands_for(*it, goods)).unwrap_or(goods);
        self.check_ended_hold(head, is_anew)?;
        // A guest can have logged in to an account that is banned.
        let is_banned = last.is_some_and(|it| self.limit_check().ban_reason(it).is_some());
        ensure(!is_banned, RefundCause::Banned)?;
        let user = self.orders.get(head).user;
        let takes_offer =
            cart.head_if(Held).is_some_and(|it| self.orders.is_offer_to_other(it, user));
        ensure(!takes_offer, RefundCause::SoldOut)?;
        self.limit_check().check_secret(keys)?;
        let goods = LateGoods { head, replaced: cart.head_if(Held), rounds: LateRounds::Own };
        let mut result = Err(RefundCause::TooLate.into());
        for rounds in [LateRounds::Own, LateRounds::Present] {
            let goods = LateGoods { rounds, ..goods };
            if matches!(result, Err(NoSale::Refund(_))) && self.market().has_rounds_for(goods) {
                result = self.admit_late(goods, keys).map(|demand| LatePlan { goods, demand });
            }
        }
        result
    }

    pub(crate) fn check_ended_hold(&self, head: u32, is_anew: bool) -> Result<(), RefundCause> {
        let limits = self.limit_check();
        let order = self.orders.order(head);
        ensure(
            !order.portions().any(|it| limits.is_in_called_off_round(it.slot)),
            RefundCause::Cancelled,
        )?;
        ensure(limits.ban_reason(head).is_none(), RefundCause::Banned)?;
        // A restore makes each end of a hold final, because the shop may have refunded it.
        let may_sell = order.head.row.is_final == 0
            || self.orders.mark_state(head).is_superseded
            || (is_anew
                && order.ordered_portions().all(|it| limits.terms_allow_late_confirm(it.slot)));
        ensure(may_sell, RefundCause::TooLate)?;
        let is_on_sale =
            order.portions().all(|it| self.stock.get(it.row.product).can_resell(it.row));
        ensure(is_on_sale, RefundCause::SoldOut)
    }

    fn admit_late(&mut self, goods: LateGoods, keys: &[BuyerKey]) -> Result<CartDemand, NoSale> {
        let mut demand = CartDemand::default();
        self.checkout()
            .admit(&mut demand, |it, demand| it.assess_late_goods(goods, keys, demand))?;
        ensure(self.are_paid_goods(goods.head, &demand), RefundCause::SoldOut)?;
        demand.first_failure().map_or(Ok(()), |(_, refusal)| Err(refusal))?;
        let ended = *self.orders.get(goods.head);
        let mut contested = Vec::new();
        for wanted in &demand.products {
            let product = self.stock.get(wanted.known_slot());
            ensure(product.shortfall() == 0, RefundCause::SoldOut)?;
            ensure(self.limit_check().can_count(ended.user, &demand, wanted), Refusal::Full)?;
            // No room has promised the units that a running round leaves to other orders.
            if wanted.growth() > 0 && product.sells_in(wanted.round) {
                let mut further = ended.with_tier(wanted.tier, 0);
                further.product = wanted.known_slot();
                further.quantity = wanted.growth() as u32;
                contested.push(further);
            }
        }
        self.checkout().ensure_unpromised(&contested)?;
        Ok(demand)
    }

    /// After a restore, a bundle can have other components than its hold. But with fewer places
    /// of a capacity, it is still what the buyer has paid for.
    fn are_paid_goods(&self, head: u32, demand: &CartDemand) -> bool {
        let is_good = |it: &(u32, u32)| !self.stock.get(it.0).is_capacity();
        let was_held =
            |(slot, units)| self.held_units(head).any(|it| it.0 == slot && it.1 >= units);
        self.held_units(head).filter(is_good).eq(admitted_units(demand).filter(is_good))
            && admitted_units(demand).all(was_held)
    }

    /// The product and the units of each portion of a hold.
    fn held_units(&self, head: u32) -> impl Iterator<Item = (u32, u32)> {
        self.orders.order(head).portions().map(|it| (it.row.product, it.row.quantity))
    }

    /// Makes the goods the hold of their cart, and returns its head.
    pub(super) fn hold_again(
        &mut self,
        plan: &LatePlan,
        cart: &FoundCart<'_>,
    ) -> Result<u32, NoSale> {
        let LatePlan { goods, demand } = plan;
        let user = self.orders.get(goods.head).user;
        let stored = Texts::from(self.orders.texts().get(goods.head));
        let TextFields { user: name, note, .. } = stored.fields();
        self.hold_for(user, TextFields { user: name, note, ..TextFields::NONE }, demand, cart)
    }

    /// Gives a cart its next hold, or the next version of the one that it has. Returns its head.
    pub(super) fn hold_for(
        &mut self,
        user: u64,
        texts: TextFields<'_>,
        demand: &CartDemand,
        cart: &FoundCart<'_>,
    ) -> Result<u32, NoSale> {
        // A cart that has used up its ids can take no further hold.
        let (id, version) = match &cart.next {
            Some(next) => (next, 1),
            None => {
                let last = cart.last.as_ref().expect("a hold keeps the cart");
                (&last.id, self.book().unused_version(last.head).or(Err(RefundCause::TooLate))?)
            }
        };
        let has_ids = self.book().check_portion_ids(id.id, version, demand.portions().len());
        has_ids.or(Err(RefundCause::TooLate))?;
        let records = demand.records() + usize::from(!cart.has_row);
        ensure(self.book().has_capacity_for(records), Refusal::Full)?;

        let order = &NewOrder::new(id.id, version, user);
        let terms = self.checkout().new_hold_terms(None, demand)?;
        let terms = terms.of_purchase(cart.row.key, id.number);
        let texts = TextFields { id: &id.text, ..texts };
        let head = match cart.head_if(Held) {
            Some(hold) => {
                let old = self.limit_check().held_portions(hold, user);
                self.holds().replace_portions(order, texts, demand, &terms, &old)
            }
            None => self.holds().insert_portions(order, texts, demand, &terms, None),
        };
        self.checkout().report_taken(demand);
        let row = cart.row.for_order(id.number, self.log.at_ms());
        self.orders.update_cart(cart, row);
        if version == 1 {
            self.orders.follow_in_cart(cart.last_head(), head);
            self.withdraw_if_waiting(row.key);
        }
        Ok(head)
    }
}

fn admitted_units(demand: &CartDemand) -> impl Iterator<Item = (u32, u32)> {
    demand.portions().map(|(wanted, units, _)| (wanted.known_slot(), units))
}
