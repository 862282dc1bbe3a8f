//! Gives the cart of a claim a hold for its goods, within the stock, the quota and the limits.
//!
//! Deliberately not here: which other holds give way to it (`rival_holds`).

use sluice_protocol::ReservationState::Held;
use sluice_protocol::Texts;
use sluice_protocol::limits::BASKET_LINES_MAX;
use sluice_protocol::payment::{PaymentText, REASON_RELEASED, RefundCause, UnknownCause};
use sluice_protocol::restore::payments::{PaymentHead, PaymentState};
use sluice_protocol::text::TextFields;

use super::rival_holds::{Contender, RivalHolds};
use crate::borders::EntryApplier;
use crate::rules::admission::LostGoods;
use crate::rules::purchases::{ListedPayment, NoSale};
use crate::state::applied_log::{ClaimStanding, PaymentClaim};
use crate::state::records::FoundCart;
use crate::views::demand::CartDemand;
use crate::views::purchase::Purchase;
use crate::vocabulary::outcome::Refusal;

/// A user who has bought nothing, and so is at no limit.
const NO_BUYER: u64 = u64::MAX;

/// How hard a claim tries.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Claimant {
    /// It takes all or nothing.
    First,
    /// If it cannot have all, it takes what there is, and contests the rest.
    Persistent,
    /// Staff have chosen it, so each other claim is weaker.
    Chosen,
}

/// What a claim has paid for, and the texts of its buyer.
struct ClaimedGoods {
    goods: LostGoods,
    texts: Texts,
    /// Whether it also has what another claim of the cart has paid for.
    is_joint: bool,
}

impl EntryApplier<'_, '_> {
    /// `None` if the ledger has an answer for the payment.
    pub(super) fn take_units(
        &mut self,
        claim: &PaymentClaim,
        claimant: Claimant,
        rivals: &mut RivalHolds,
    ) -> Result<Option<ClaimStanding>, Refusal> {
        let payment = claim.payment();
        self.repeat_failure_before(payment.reference)?;
        let cart = self.purchases().listed_cart(listed(claim))?;
        if Purchase::of(&self.book(), &cart).earlier_answer(payment).is_some() {
            return Ok(None);
        }
        if let Some(obstacle) = self.obstacle_of(claim, claimant == Claimant::Chosen)? {
            let is_named = obstacle == ClaimStanding::Doubted(UnknownCause::SoldWithoutId as u8)
                && (claimant == Claimant::Chosen || self.is_alone_in_pause(claim));
            return Ok(Some(if is_named { ClaimStanding::Clear } else { obstacle }));
        }
        let first = self.log.claims().first_of_cart(cart.row.key);
        if first.is_some_and(|it| it.payment() != payment) && claimant != Claimant::Chosen {
            if claimant == Claimant::Persistent {
                self.contest_cart(cart.row.key);
            }
            return Ok(Some(ClaimStanding::SameCart));
        }
        let book = self.book();
        let purchase = Purchase::of(&book, &cart);
        let known = purchase.goods_of(payment.reference).ok();
        let is_held = known.is_some_and(|goods| purchase.hold_with(goods).is_some())
            && claim.standing != ClaimStanding::LacksUnits;
        let is_certain = claimant == Claimant::Chosen || claim.state() == PaymentState::Sold;
        let has_doubts = !is_certain && self.log.claims().of_cart(cart.row.key).count() > 1;
        if is_held && !has_doubts {
            return Ok(Some(ClaimStanding::Clear));
        }
        let Some(mut claimed) = self.goods_of_claim(claim, &cart) else {
            return Ok(Some(ClaimStanding::LacksGoods));
        };
        if has_doubts {
            self.add_goods_of_cart(&mut claimed, &cart)?;
        }
        if is_held && !claimed.is_joint {
            return Ok(Some(ClaimStanding::Clear));
        }
        if claimed.is_joint
            && claim.standing != ClaimStanding::LacksUnits
            && self.holds_items(&cart, &claimed.goods.items)
        {
            return Ok(Some(ClaimStanding::Contested));
        }
        match self.take_all(claim, &claimed, claimant, rivals) {
            Ok(standing) => Ok(Some(standing)),
            Err(NoSale::Refund(_)) => Ok(Some(ClaimStanding::LacksUnits)),
            Err(NoSale::Undecided(refusal)) => Err(refusal),
        }
    }

    /// Why no units can help a claim. With `is_chosen`, staff vouch that it has had no answer.
    pub(super) fn obstacle_of(
        &mut self,
        claim: &PaymentClaim,
        is_chosen: bool,
    ) -> Result<Option<ClaimStanding>, Refusal> {
        let barred = |cause: RefundCause| Some(ClaimStanding::Barred(cause as u8));
        let doubted = |cause: UnknownCause| Some(ClaimStanding::Doubted(cause as u8));
        let payment = claim.payment();
        let cart = self.orders.named_cart(claim.head().cart.0, &claim.cart_text)?;
        let book = self.book();
        let purchase = Purchase::of(&book, &cart);
        let goods = purchase.goods_of(payment.reference);
        // This ledger has had no time to forget what only the lost one could have answered.
        let is_lost = self.log.restore().has_lost(payment.reference.sequence())
            && (self.log.is_paused() || claim.standing != ClaimStanding::Listed);
        if claim.state().has_money() && !is_lost && !is_chosen && purchase.may_have_evicted(payment)
        {
            return Ok(doubted(UnknownCause::Evicted));
        }
        if purchase.sale().is_some() {
            return Ok(match purchase.payment().is_some_and(|paid| !paid.id.is_empty()) {
                true => barred(RefundCause::PaidTwice),
                false => doubted(UnknownCause::SoldWithoutId),
            });
        }
        Ok(match goods {
            Err(RefundCause::TooLate) => None,
            Err(cause) => barred(cause),
            // The shop has noted a sale, so staff have lifted what stands against it.
            Ok(_) if claim.state() == PaymentState::Sold => None,
            Ok(goods) if purchase.hold_with(goods).is_some() => None,
            Ok(goods) => match self.purchases().check_ended_hold(goods, true) {
                Err(cause @ (RefundCause::Banned | RefundCause::Cancelled)) => barred(cause),
                // Its hold may have lasted in the lost cluster.
                _ => None,
            },
        })
    }

    /// Brings a lost hold back if its units are free, so that the shop can settle its payment.
    pub(super) fn hold_for_pending(&mut self, claim: &PaymentClaim) -> Result<(), Refusal> {
        let cart = self.purchases().listed_cart(listed(claim))?;
        let known = Purchase::of(&self.book(), &cart).goods_of(claim.payment().reference);
        if known != Err(RefundCause::TooLate)
            || self.log.claims().keep(cart.row.key)
            || self.purchases().has_moved_on(listed(claim), &cart)
        {
            return Ok(());
        }
        if let Some(claimed) = self.goods_of_claim(claim, &cart)
            && let Ok((demand, None)) = self.purchases().assess_lost_hold(&claimed.goods, &cart)
            && let Ok(hold) = self.hold_claimed(claim, &claimed, &demand, cart)
        {
            self.orders.mark_as_paid(hold, PaymentText { id: &[], ..claim.payment() });
        }
        Ok(())
    }

    /// A cart that was sold without an id can then only have had this payment.
    fn is_alone_in_pause(&self, claim: &PaymentClaim) -> bool {
        self.log.is_paused() && self.log.claims().of_cart(claim.head().cart.0).count() == 1
    }

    /// Each claim of a cart may be the one that has bought it, so its hold must cover them all.
    fn add_goods_of_cart(
        &mut self,
        claimed: &mut ClaimedGoods,
        cart: &FoundCart<'_>,
    ) -> Result<(), Refusal> {
        for other in self.log.claims().of_cart(cart.row.key).cloned().collect::<Vec<_>>() {
            let can_sell = self.obstacle_of(&other, false)?.is_none();
            let Some(more) = self.goods_of_claim(&other, cart).filter(|_| can_sell) else {
                continue;
            };
            let LostGoods { items, rounds, .. } = &mut claimed.goods;
            for (product, units) in more.goods.items {
                let has_space = items.len() < BASKET_LINES_MAX;
                match items.iter_mut().find(|item| item.0 == product) {
                    Some(item) if item.1 < units => item.1 = units,
                    None if has_space => items.push((product, units)),
                    _ => continue,
                }
                claimed.is_joint = true;
            }
            more.goods
                .rounds
                .into_iter()
                .for_each(|(slot, it)| _ = rounds.entry(slot).or_insert(it));
        }
        Ok(())
    }

    fn holds_items(&self, cart: &FoundCart<'_>, items: &[(u64, u32)]) -> bool {
        let named =
            items.iter().map(|(id, units)| (*id, self.stock.product_name((*id).into()), *units));
        cart.head_if(Held).is_some_and(|head| self.book().has_portions_for(head, &named))
    }

    /// A version that the ledger knows says more than a list can.
    fn goods_of_claim(
        &mut self,
        claim: &PaymentClaim,
        cart: &FoundCart<'_>,
    ) -> Option<ClaimedGoods> {
        if let Ok(head) = Purchase::of(&self.book(), cart).goods_of(claim.payment().reference) {
            let order = self.orders.order(head);
            let item = |product, units| (self.stock.get(product).id, units);
            let ordered = order.ordered_portions().map(|it| item(it.row.product, it.row.quantity));
            let items: Vec<_> = ordered.collect();
            let own =
                order.portions().map(|it| (it.row.product, self.limit_check().round_of(it.slot)));
            let own: Vec<_> = own.collect();
            let TextFields { user, note, .. } = self.orders.texts().get(head);
            let texts = TextFields { user, note, ..TextFields::NONE }.into();
            let payment = PaymentHead { user: order.user().into(), ..claim.head() };
            let named: Vec<_> = items.iter().map(|(id, units)| ((*id).into(), *units)).collect();
            let mut goods = self.lost_goods(payment, &payment.items(&named), false)?;
            goods.rounds.extend(own);
            return Some(ClaimedGoods { goods, texts, is_joint: false });
        }
        let texts = TextFields { user: &claim.user_text, ..TextFields::NONE }.into();
        let usual = self.lost_goods(claim.head(), &claim.items(), false)?;
        // No list shows which order had a deal. So each counts for it, as long as it has units.
        let deal = self.lost_goods(claim.head(), &claim.items(), true).filter(|deal| {
            deal.rounds != usual.rounds
                && matches!(self.purchases().assess_lost_hold(deal, cart), Ok((_, None)))
        });
        Some(ClaimedGoods { goods: deal.unwrap_or(usual), texts, is_joint: false })
    }

    fn take_all(
        &mut self,
        claim: &PaymentClaim,
        claimed: &ClaimedGoods,
        claimant: Claimant,
        rivals: &mut RivalHolds,
    ) -> Result<ClaimStanding, NoSale> {
        let cart = self.purchases().listed_cart(listed(claim))?;
        let strength = if claimant == Claimant::Chosen { u8::MAX } else { claim.state() as u8 };
        let me = Contender { user: claimed.goods.user, cart: cart.row.key, strength };
        let (mut demand, mut refusal) = self.make_way(&claimed.goods, &cart, me, rivals)?;
        if refusal.is_none() {
            let hold = self.hold_claimed(claim, claimed, &demand, cart)?;
            if claimant == Claimant::Persistent {
                // The next claim may have to contest this hold.
                *rivals = RivalHolds::default();
            }
            if claimed.is_joint {
                return Ok(ClaimStanding::Contested);
            }
            self.orders.mark_as_paid(hold, PaymentText { id: &[], ..claim.payment() });
            return Ok(ClaimStanding::Clear);
        }
        if claimant == Claimant::Persistent {
            self.contest(&demand, me, rivals);
        }
        // It may be shipped, so no limit of its buyer leaves its units to others.
        let LostGoods { items, rounds, .. } = &claimed.goods;
        let unlimited = LostGoods { user: NO_BUYER, items: items.clone(), rounds: rounds.clone() };
        (demand, refusal) = self.make_way(&unlimited, &cart, me, rivals)?;
        if claimant == Claimant::Persistent {
            self.contest(&demand, me, rivals);
        }
        if claimant == Claimant::Persistent || refusal.is_none() {
            self.take_part(claim, claimed, unlimited, cart)?;
        } else if let Some(hold) = cart.head_if(Held)
            && (claimant, claim.standing) == (Claimant::First, ClaimStanding::Listed)
        {
            // What else the buyer has chosen since must not stand in the way of other claims.
            self.holds().cancel_hold(hold, REASON_RELEASED);
        }
        Ok(ClaimStanding::LacksUnits)
    }

    /// Holds as much of the goods as there is. Such a hold has a reference that nobody has paid.
    fn take_part(
        &mut self,
        claim: &PaymentClaim,
        claimed: &ClaimedGoods,
        mut part: LostGoods,
        cart: FoundCart<'_>,
    ) -> Result<(), NoSale> {
        while !part.items.is_empty() {
            let (demand, _) = self.purchases().assess_lost_hold(&part, &cart)?;
            let Some((nth, refusal)) = demand.first_failure() else {
                if !self.holds_items(&cart, &part.items) {
                    self.hold_claimed(claim, claimed, &demand, cart)?;
                }
                return Ok(());
            };
            let units = &mut part.items[nth].1;
            *units = match refusal {
                Refusal::Insufficient { free, .. } => free.min((*units - 1).into()) as u32,
                _ => 0,
            };
            part.items.retain(|(_, units)| *units > 0);
        }
        Ok(())
    }

    fn hold_claimed(
        &mut self,
        claim: &PaymentClaim,
        claimed: &ClaimedGoods,
        demand: &CartDemand,
        cart: FoundCart<'_>,
    ) -> Result<u32, NoSale> {
        let buyer = (claimed.goods.user, claimed.texts.fields());
        let reference = claim.payment().reference;
        self.as_lost_change(|it| it.purchases().take_lost(reference, buyer, demand, cart))
    }
}

fn listed(claim: &PaymentClaim) -> ListedPayment<'_> {
    let PaymentClaim { cart_text, user_text, .. } = claim;
    ListedPayment { head: claim.head(), payment: claim.payment(), cart_text, user_text }
}
