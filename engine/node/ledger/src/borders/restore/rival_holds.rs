//! The holds that stand in the way of a claim.
//!
//! If units lack, another hold has ended in the lost cluster, and no record says which. So the
//! holds from before the restore give way: first the unpaid ones, and then those of weaker claims.

use std::collections::BTreeMap;

use sluice_protocol::ReservationState::Held;

use crate::borders::EntryApplier;
use crate::rules::admission::LostGoods;
use crate::rules::purchases::NoSale;
use crate::state::applied_log::{ClaimStanding, PaymentClaim};
use crate::state::records::FoundCart;
use crate::views::demand::{CartDemand, ProductDemand};
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::outcome::Refusal;

/// A claim that wants units.
#[derive(Clone, Copy)]
pub(super) struct Contender {
    pub(super) user: u64,
    pub(super) cart: u128,
    /// Holds with less give way to it.
    pub(super) strength: u8,
}

/// The holds that count against a product in a round, and whether against the limits of their
/// users. They are read once for many claims.
#[derive(Default)]
pub(super) struct RivalHolds(BTreeMap<(u32, u32, bool), RivalQueue>);

struct RivalQueue {
    /// The first to give way is the last.
    holds: Vec<RivalHold>,
    /// Whether all their claims are contested already.
    is_contested: bool,
}

#[derive(Clone, Copy)]
struct RivalHold {
    head: u32,
    /// Tells it from a later record in the same slot.
    id: u128,
    user: u64,
    cart: u128,
    /// The number of the state of the claim that keeps it. 0 if it is unpaid.
    strength: u8,
}

impl EntryApplier<'_, '_> {
    /// Ends weaker holds until the goods pass admission, or none is left. Returns the last result.
    pub(super) fn make_way(
        &mut self,
        goods: &LostGoods,
        cart: &FoundCart<'_>,
        me: Contender,
        rivals: &mut RivalHolds,
    ) -> Result<(CartDemand, Option<Refusal>), NoSale> {
        loop {
            let (demand, refusal) = self.purchases().assess_lost_hold(goods, cart)?;
            let rival = lacking(&demand).find_map(|it| self.next_rival(it, me, rivals));
            let Some(rival) = rival else { return Ok((demand, refusal)) };
            self.journal().check_event_limit()?;
            self.end_rival(rival);
        }
    }

    fn end_rival(&mut self, rival: RivalHold) {
        let now_ms = self.log.at_ms();
        self.holds().end_hold(rival.head, LedgerChange::Expired, now_ms);
        let beaten = self.log.claims().first_of_cart(rival.cart).map(PaymentClaim::key);
        if let Some(key) = beaten {
            self.log.claims_mut().set_standing(&key, ClaimStanding::LacksUnits);
        }
    }

    /// Takes the next hold that is weaker than the contender.
    fn next_rival(
        &mut self,
        lack: (&ProductDemand, bool),
        Contender { user, cart, strength }: Contender,
        rivals: &mut RivalHolds,
    ) -> Option<RivalHold> {
        let holds = &mut self.rival_queue(lack, rivals).holds;
        let is_held = |it: &RivalHold| {
            let row = self.orders.get(it.head);
            row.id == it.id && row.has_state(Held)
        };
        while holds.pop_if(|it| !is_held(it)).is_some() {}
        let weaker = holds.iter().rev().take_while(|it| it.strength < strength);
        let mut others = weaker.filter(|it| it.cart != cart && (it.user == user || !lack.1));
        others.find(|it| is_held(it)).copied()
    }

    /// Marks the claims that have what a refused demand lacks.
    pub(super) fn contest(&mut self, demand: &CartDemand, me: Contender, rivals: &mut RivalHolds) {
        for lack @ (_, is_own_limit) in lacking(demand) {
            let queue = self.rival_queue(lack, rivals);
            if !std::mem::replace(&mut queue.is_contested, !is_own_limit) {
                let holds = queue.holds.iter().filter(|it| it.user == me.user || !is_own_limit);
                holds.for_each(|hold| self.contest_cart(hold.cart));
            }
        }
    }

    pub(super) fn contest_cart(&mut self, cart: u128) {
        let first = self.log.claims().first_of_cart(cart);
        if let Some(key) =
            first.filter(|it| it.standing == ClaimStanding::Clear).map(PaymentClaim::key)
        {
            self.log.claims_mut().set_standing(&key, ClaimStanding::Contested);
        }
    }

    fn rival_queue<'r>(
        &mut self,
        (wanted, is_own_limit): (&ProductDemand, bool),
        rivals: &'r mut RivalHolds,
    ) -> &'r mut RivalQueue {
        let key = (wanted.known_slot(), wanted.round, is_own_limit);
        rivals.0.entry(key).or_insert_with(|| {
            let slots = self.purchases().holds_against(wanted, is_own_limit);
            let ranked = slots.into_iter().map(|slot| {
                let hold = self.rival_in(slot);
                let row = self.orders.get(slot);
                let is_other_round = self.limit_check().round_of(slot) != wanted.round;
                let is_other = (is_other_round, row.product != wanted.known_slot());
                ((hold.strength, is_other, row.time_ms, row.sequence, row.id), hold)
            });
            let mut ranked: Vec<_> = ranked.collect();
            // The new cluster has answered its own holds, and these answers are final.
            let gap_end = self.log.restore().gap_end();
            ranked.retain(|((.., sequence, _), hold)| hold.strength > 0 || *sequence <= gap_end);
            ranked.sort_by_key(|(rank, _)| *rank);
            let holds = ranked.into_iter().rev().map(|(_, hold)| hold).collect();
            RivalQueue { holds, is_contested: false }
        })
    }

    fn rival_in(&self, slot: u32) -> RivalHold {
        let head = self.orders.head_of(slot);
        let row = self.orders.get(head);
        let cart = self.orders.reference(head).map_or(0, |reference| reference.cart().0);
        let claim = self.log.claims().first_of_cart(cart);
        let strength = claim.map_or(0, |claim| claim.state() as u8);
        RivalHold { head, id: row.id, user: row.user, cart, strength }
    }
}

/// The products of a refused demand of which holds may have the units, and whether these are the
/// buyer's own.
fn lacking(demand: &CartDemand) -> impl Iterator<Item = (&ProductDemand, bool)> {
    demand.ordered().iter().enumerate().filter_map(|(nth, item)| {
        let (component, is_own_limit) = match item.refusal? {
            Refusal::Insufficient { held: 1.., component, .. } => (component, false),
            Refusal::LimitReached { component, .. } => (component, true),
            _ => return None,
        };
        Some((demand.parts(nth).nth(component.into())?.0, is_own_limit))
    })
}
