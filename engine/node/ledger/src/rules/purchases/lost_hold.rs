//! Takes the goods of a hold that only a lost cluster has had. Like a late payment, they need free
//! units within the quota and the limits.
//!
//! If these lack, another hold has ended in the lost cluster, and no record says which. So a hold
//! from before the restore gives way to a charged payment: the one that ends first.

use std::collections::BTreeSet;

use sluice_protocol::ReservationState::Held;
use sluice_protocol::payment::{PaymentText, RefundCause};
use sluice_protocol::text::TextFields;

use super::Purchases;
use super::listed::ListedPayment;
use super::settle::NoSale;
use crate::rules::admission::LostGoods;
use crate::state::catalogue::{NO_ROUND, NO_SALE};
use crate::state::records::{CartOrderId, FoundCart};
use crate::views::demand::{CartDemand, ProductDemand};
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::outcome::{Refusal, ensure};

impl Purchases<'_, '_> {
    /// Returns a demand that has passed admission.
    pub(crate) fn admit_lost(
        &mut self,
        goods: &LostGoods,
        cart: &FoundCart<'_>,
        ends_rivals: bool,
    ) -> Result<CartDemand, NoSale> {
        ensure(!cart.name.is_empty(), RefundCause::TooLate)?;
        let own = cart.head_if(Held);
        let tiers = self.tiers_for(goods);
        loop {
            let demand = self.assess_lost(goods, 0, own)?;
            let Some((_, refusal)) = demand.first_failure() else {
                return self.check_counters(goods.user, demand);
            };
            for tier in &tiers {
                let demand = self.assess_lost(goods, *tier, own)?;
                if demand.first_failure().is_none() {
                    return self.check_counters(goods.user, demand);
                }
            }
            let rival = ends_rivals.then(|| self.rival_of(goods.user, &demand, own)).flatten();
            let Some(rival) = rival else { return Err(refusal.into()) };
            self.journal().check_event_limit()?;
            let now_ms = self.log.at_ms();
            self.holds().end_hold(rival, LedgerChange::Expired, now_ms);
        }
    }

    /// Gives the cart a hold with the lost reference, and sells it unless the payment is still
    /// under way. Returns its head.
    pub(crate) fn take_lost(
        &mut self,
        listed: ListedPayment<'_>,
        sells: bool,
        demand: &CartDemand,
        mut cart: FoundCart<'_>,
    ) -> Result<u32, NoSale> {
        let ListedPayment { head, payment, user_text, .. } = listed;
        // The shop may know the order under the id that it had.
        if let Some(next) = &mut cart.next
            && (next.number..u16::MAX).contains(&payment.reference.number())
        {
            let lost = CartOrderId::new(&cart.name, payment.reference.number());
            if self.orders.find_lasting(lost.id, |_| true).is_none() {
                *next = lost;
            }
        }
        let user = head.user.0;
        let texts = TextFields { user: user_text, ..TextFields::NONE };
        let hold = self.hold_for(user, texts, demand, &cart)?;
        for slot in self.orders.portions_of(hold) {
            if let Some(sale) = self.limit_check().sale_of_turn(slot) {
                self.rooms.end_turn(sale, user, user, self.log.rules());
            }
        }
        if sells {
            return self.sell_to(payment, hold);
        }
        self.orders.mark_as_paid(hold, PaymentText { id: &[], ..payment });
        Ok(hold)
    }

    fn check_counters(&self, user: u64, demand: CartDemand) -> Result<CartDemand, NoSale> {
        for wanted in &demand.products {
            ensure(self.stock.get(wanted.known_slot()).shortfall() == 0, RefundCause::SoldOut)?;
            ensure(self.limit_check().can_count(user, &demand, wanted), Refusal::Full)?;
        }
        Ok(demand)
    }

    /// The list does not say whether the buyer could have set-aside units.
    fn tiers_for(&self, goods: &LostGoods) -> BTreeSet<u8> {
        let products = goods.rounds.keys().map(|slot| self.stock.get(*slot));
        products.flat_map(|product| product.selling_tiers().views()).map(|it| it.tier).collect()
    }

    fn assess_lost(
        &mut self,
        goods: &LostGoods,
        tier: u8,
        own: Option<u32>,
    ) -> Result<CartDemand, Refusal> {
        let mut demand = CartDemand::default();
        self.checkout().admit(&mut demand, |market, demand| {
            market.assess_lost_goods(goods, tier, own, demand)
        })?;
        Ok(demand)
    }

    /// The head of a hold that stands in the way of a refused demand. `None` if the end of all
    /// holds would not help.
    fn rival_of(&self, user: u64, demand: &CartDemand, own: Option<u32>) -> Option<u32> {
        let mut lacking = None;
        for (nth, item) in demand.ordered().iter().enumerate() {
            let (component, is_own_limit) = match item.refusal {
                None => continue,
                Some(Refusal::Insufficient { held: 1.., component, .. }) => (component, false),
                Some(Refusal::LimitReached { component, .. }) => (component, true),
                Some(_) => return None,
            };
            lacking = Some((demand.parts(nth).nth(component.into())?.0, is_own_limit));
        }
        let (wanted, is_own_limit) = lacking?;
        let gap_end = self.log.restore().gap_end();
        let mut rivals = self.holds_against(wanted, is_own_limit);
        rivals.retain(|slot| {
            let hold = self.orders.get(*slot);
            hold.sequence <= gap_end
                && (hold.user == user || !is_own_limit)
                && Some(self.orders.head_of(*slot)) != own
        });
        let rank = |slot: &u32| {
            let hold = self.orders.get(*slot);
            let is_other_round = self.limit_check().round_of(*slot) != wanted.round;
            (is_other_round, hold.product != wanted.known_slot(), hold.time_ms, hold.sequence)
        };
        rivals.into_iter().min_by_key(rank).map(|slot| self.orders.head_of(slot))
    }

    /// The held portions that count against the stock, the quota or the limit of a product.
    fn holds_against(&self, wanted: &ProductDemand, is_own_limit: bool) -> Vec<u32> {
        let slot = wanted.known_slot();
        let product = self.stock.get(slot);
        let has_units = product.is_unlimited() || product.free() >= wanted.growth();
        let is_joint = is_own_limit || (has_units && self.shelf().is_shared_in(wanted.round, slot));
        if !is_joint {
            return self.book().holds_of(slot);
        }
        let counts = |hold: &u32| {
            let other = self.orders.get(*hold).product;
            let is_of_sale = wanted.sale != NO_SALE && self.stock.get(other).sale() == wanted.sale;
            let is_of_round = self.limit_check().round_of(*hold) == wanted.round;
            other == slot || (is_of_round && (wanted.round != NO_ROUND || is_of_sale))
        };
        let products = self.deadlines.products_with_holds();
        products.flat_map(|it| self.book().holds_of(it)).filter(counts).collect()
    }
}
