//! Takes the goods of a hold that only a lost cluster has had. Like a late payment, they need free
//! units within the quota and the limits.

use std::collections::BTreeSet;

use sluice_protocol::ReservationState::Held;
use sluice_protocol::payment::{Reference, RefundCause};
use sluice_protocol::text::TextFields;

use super::Purchases;
use super::settle::NoSale;
use crate::rules::admission::LostGoods;
use crate::state::catalogue::{NO_ROUND, NO_SALE};
use crate::state::records::{CartOrderId, FoundCart};
use crate::views::demand::{CartDemand, ProductDemand};
use crate::vocabulary::outcome::{Refusal, ensure};

impl Purchases<'_, '_> {
    /// Returns a demand that has passed admission, or else the refused one with its refusal.
    pub(crate) fn assess_lost_hold(
        &mut self,
        goods: &LostGoods,
        cart: &FoundCart<'_>,
    ) -> Result<(CartDemand, Option<Refusal>), NoSale> {
        ensure(!cart.name.is_empty(), RefundCause::TooLate)?;
        let own = cart.head_if(Held);
        let demand = self.assess_lost(goods, 0, own)?;
        let Some((_, refusal)) = demand.first_failure() else {
            return Ok((self.check_counters(goods.user, demand)?, None));
        };
        for tier in self.tiers_for(goods) {
            let demand = self.assess_lost(goods, tier, own)?;
            if demand.first_failure().is_none() {
                return Ok((self.check_counters(goods.user, demand)?, None));
            }
        }
        Ok((demand, Some(refusal)))
    }

    /// Gives the cart a hold for a lost reference, and returns its head. `texts` are those of its
    /// buyer.
    pub(crate) fn take_lost(
        &mut self,
        reference: Reference,
        (user, texts): (u64, TextFields<'_>),
        demand: &CartDemand,
        mut cart: FoundCart<'_>,
    ) -> Result<u32, NoSale> {
        // The shop may know the order under the id that it had.
        if let Some(next) = &mut cart.next
            && (next.number..u16::MAX).contains(&reference.number())
        {
            let lost = CartOrderId::new(&cart.name, reference.number());
            if self.orders.find_lasting(lost.id, |_| true).is_none() {
                *next = lost;
            }
        }
        let hold = self.hold_for(user, texts, demand, &cart)?;
        for slot in self.orders.portions_of(hold) {
            if let Some(sale) = self.limit_check().sale_of_turn(slot) {
                self.rooms.end_turn(sale, user, user, self.log.rules());
            }
        }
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

    /// The held portions that count against the stock, the quota or the limit of a product.
    pub(crate) fn holds_against(&self, wanted: &ProductDemand, is_own_limit: bool) -> Vec<u32> {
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
