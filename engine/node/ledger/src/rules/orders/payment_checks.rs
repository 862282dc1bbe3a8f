//! What a payment must pass besides admission: its keys, and the promises to other buyers.
//!
//! A card is known only at the payment. So a settle first checks its keys, like a change that keeps
//! all portions, and a refusal leaves the hold as it was. The shop voids the authorisation of a
//! refused card. So the ledger remembers this refusal, and a late copy cannot sell the order.

use std::mem::take;

use sluice_protocol::ReservationState::{self, Held};
use sluice_protocol::ban::BanTerms;
use sluice_protocol::folded::hash_words;
use sluice_protocol::text::{BuyerKey, KeyKind, TextFields};
use sluice_protocol::{Status, UserId};

use super::Checkout;
use crate::state::records::{IdPayload, IdUse, OutcomeRecord};
use crate::views::demand::{CartDemand, ProductDemand};
use crate::vocabulary::command::TicketVerdict;
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{Refusal, ToAnswer, ensure};

impl Checkout<'_, '_> {
    /// Reports the refusal of a payment, and returns it.
    #[cold]
    pub(crate) fn report_payment(&mut self, head: &OutcomeRecord, refusal: Refusal) -> Refusal {
        let told = refusal.to_answer(self.log.at());
        let product = self.stock.get(head.product).id;
        self.entry.effects.on_refused_payment(UserId(head.user), product.into(), &told);
        refusal
    }

    /// Checks that no room needs the free units that the expired holds of one order would take
    /// again. Before it refuses, it expires the due holds of their products, because these units
    /// may be enough for all. Waiting carts come before these holds too.
    pub(crate) fn ensure_unpromised(&mut self, holds: &[OutcomeRecord]) -> Result<(), Refusal> {
        mutant!(LateConfirmTakesPromisedUnits => return Ok(()));
        if !self.log.rules().protects_buyers || !self.room_check().breaks_promise(holds) {
            return self.market().spare_carts_from_late(holds);
        }
        for hold in holds {
            self.holds().sweep_until(hold.product, |_| false)?;
        }
        let expired = Refusal::HoldExpired { sequence: holds[0].sequence };
        ensure(!self.room_check().breaks_promise(holds), expired)?;
        self.market().spare_carts_from_late(holds)
    }

    /// Gives the keys of the present payment to the order with this head, which is held or expired.
    /// The error is the answer if the order must not be sold with the keys that it would have.
    #[inline(never)]
    pub(crate) fn settle_keys(&mut self, head: u32, given: &[BuyerKey]) -> Result<(), Refusal> {
        let mut demand = take(&mut self.entry.demand);
        let result = self.check_and_store_keys(head, &mut demand, given);
        self.entry.demand = demand;
        result
    }

    fn check_and_store_keys(
        &mut self,
        head: u32,
        demand: &mut CartDemand,
        given: &[BuyerKey],
    ) -> Result<(), Refusal> {
        let user = self.orders.get(head).user;
        let portions = self.orders.portions_of(head);
        self.limit_check().check_secret(given)?;
        demand.begin(portions.iter().map(|slot| {
            let portion = self.orders.get(*slot);
            (self.stock.get(portion.product).id, portion.quantity, TicketVerdict::Absent)
        }));
        self.limit_check().find_products(demand, false);
        self.limit_check().keep_rounds(demand, head);
        self.limit_check().collect_keys(demand, user, given, self.orders.keys_of(head))?;
        self.limit_check().check_required_keys(demand)?;
        if given.is_empty() {
            return Ok(());
        }

        let refusal_id = refusal_id(self.orders.get(head).id, given);
        let earlier = self.orders.find(refusal_id).map(|slot| *self.orders.get(slot));
        if let Some(refusal) = self.refusal_of_keys(head, demand, given)? {
            if earlier.is_none() {
                self.remember_refusal(refusal_id, demand.products[0].product, refusal);
            }
            return Err(refusal);
        }
        if let Some(earlier) = earlier.filter(|it| it.has_state(ReservationState::Refused)) {
            return Err(self.stored_key_refusal(&earlier));
        }
        let further = demand.keys.len().saturating_sub(self.orders.keys_of(head).len());
        let can_count = |wanted: &ProductDemand| {
            self.limits.can_add_key_units(&demand.keys, wanted.known_slot(), wanted.units())
        };
        if !self.book().has_capacity_for(portions.len() * further)
            || !demand.products.iter().all(can_count)
        {
            return Err(Refusal::Full);
        }
        portions.into_iter().for_each(|slot| self.holds().replace_keys(slot, &demand.keys));
        Ok(())
    }

    /// Due holds count towards a limit, so they expire first.
    fn refusal_of_keys(
        &mut self,
        head: u32,
        demand: &CartDemand,
        given: &[BuyerKey],
    ) -> Result<Option<Refusal>, Refusal> {
        if let Some(banned) = self.limit_check().key_ban(given) {
            return Ok(Some(banned));
        }
        let order = *self.orders.get(head);
        let is_held = order.has_state(Held);
        let old =
            if is_held { self.limit_check().held_portions(head, order.user) } else { Vec::new() };
        loop {
            let refusal =
                self.limit_check().key_refusals(demand, order.user, &old).first().copied();
            if refusal.is_none() || !self.book().has_due_holds() {
                return Ok(refusal.map(|(_, reason)| reason));
            }
            self.holds().expire_due_for_command()?;
        }
    }

    /// The record has the kind of the key in the place of a user, and the limit as its quantity.
    fn remember_refusal(&mut self, id: u128, product: u64, refusal: Refusal) {
        let (user, quantity) = match refusal {
            Refusal::KeyLimitReached { kind, limit, .. } => (kind.to_bits(), limit),
            Refusal::Banned { key: Some(kind), .. } => (kind.to_bits(), 1),
            _ => (0, 1),
        };
        self.holds().refuse(
            &IdPayload { kind: IdUse::Reserve, id, product, user, quantity },
            refusal,
            &TextFields::NONE,
        );
    }

    fn stored_key_refusal(&self, record: &OutcomeRecord) -> Refusal {
        let limit = record.quantity;
        let refusal = match record.refusal_status() {
            Status::Banned => Refusal::Banned { terms: BanTerms::default(), key: None },
            _ => Refusal::limit_reached(limit, limit.into()),
        };
        refusal.of_key(KeyKind::from_bits(record.user), 0)
    }
}

fn refusal_id(head: u128, keys: &[BuyerKey]) -> u128 {
    let keys = keys.iter().fold(0, |sum, key| sum ^ key.number().0);
    // A UUID of version 8 has no time.
    hash_words(&[head as u64, (head >> 64) as u64, keys, 0]) & !(0xF << 76) | 8 << 76
}
