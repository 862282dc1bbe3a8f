//! Keys that come with a confirm. A card is known only at the payment, so the confirm first checks
//! its keys like a change that keeps all portions. A refusal leaves the hold as it was.
//!
//! The shop voids the authorisation of a refused card. So the ledger remembers the refusal of these
//! keys for this order, and a late copy of the confirm cannot sell it.

use std::mem::take;

use sluice_protocol::ban::BanTerms;
use sluice_protocol::folded::hash_words;
use sluice_protocol::text::{BuyerKey, KeyKind, TextFields};
use sluice_protocol::{ReservationState, Status, Texts};

use crate::Holds;
use crate::command::TicketVerdict;
use crate::demand::{BasketDemand, ProductDemand};
use crate::outcome::Refusal;
use crate::records::row::{IdPayload, IdUse, OutcomeRecord};

impl Holds<'_, '_> {
    /// Gives the keys of the present confirm to the order with this head, which is held or expired.
    /// The error is the answer if the order must not be sold with the keys that it would have.
    #[inline(never)]
    pub(crate) fn settle_keys(&mut self, head: u32) -> Result<(), Refusal> {
        let mut demand = take(&mut self.entry.demand);
        let result = self.check_and_store_keys(head, &mut demand);
        self.entry.demand = demand;
        result
    }

    fn check_and_store_keys(
        &mut self,
        head: u32,
        demand: &mut BasketDemand,
    ) -> Result<(), Refusal> {
        let given = self.entry.texts.keys;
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
        if let Some(refusal) = self.refusal_of_keys(head, demand)? {
            if earlier.is_none() {
                self.remember_refusal(refusal_id, demand.products[0].product, refusal);
            }
            return Err(refusal);
        }
        if let Some(earlier) = earlier.filter(|it| it.has_state(ReservationState::Refused)) {
            return Err(self.earlier_refusal(&earlier));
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
        portions.into_iter().for_each(|slot| self.replace_keys(slot, &demand.keys));
        Ok(())
    }

    /// Due holds count towards a limit, so they expire first.
    fn refusal_of_keys(
        &mut self,
        head: u32,
        demand: &BasketDemand,
    ) -> Result<Option<Refusal>, Refusal> {
        if let Some(banned) = self.limit_check().key_ban(self.entry.texts.keys) {
            return Ok(Some(banned));
        }
        let order = *self.orders.get(head);
        let is_held = order.has_state(ReservationState::Held);
        let old =
            if is_held { self.limit_check().held_portions(head, order.user) } else { Vec::new() };
        loop {
            let refusal =
                self.limit_check().key_refusals(demand, order.user, &old).first().copied();
            if refusal.is_none() || !self.order_check().has_due_holds() {
                return Ok(refusal.map(|(_, reason)| reason));
            }
            self.expire_due_for_command()?;
        }
    }

    /// The record has the kind of the key in the place of a user, and the limit as its quantity.
    fn remember_refusal(&mut self, id: u128, product: u64, refusal: Refusal) {
        let (user, quantity) = match refusal {
            Refusal::KeyLimitReached { kind, limit, .. } => (kind.to_bits(), limit),
            Refusal::Banned { key: Some(kind), .. } => (kind.to_bits(), 1),
            _ => (0, 1),
        };
        self.entry.texts = TextFields::NONE;
        self.refuse(&IdPayload { kind: IdUse::Reserve, id, product, user, quantity }, refusal);
    }

    fn earlier_refusal(&self, record: &OutcomeRecord) -> Refusal {
        let limit = record.quantity;
        let refusal = match record.refusal_status() {
            Status::Banned => Refusal::Banned { terms: BanTerms::default(), key: None },
            _ => Refusal::limit_reached(limit, limit.into()),
        };
        refusal.of_key(KeyKind::from_bits(record.user), 0)
    }

    /// Gives one portion other keys, and moves its units to them.
    pub(crate) fn replace_keys(&mut self, slot: u32, keys: &[BuyerKey]) {
        let stored = Texts::from(self.orders.texts().get(slot));
        let units = self.orders.get(slot).user_units();
        self.release_key_units(slot, units);
        self.offering().count_for_keys(slot, -units.cast_signed(), |_, _, _| true);
        self.store_texts(slot, TextFields { keys, ..stored.fields() });
        self.add_key_units(slot, units);
        self.offering().count_for_keys(slot, units.cast_signed(), |_, _, _| true);
    }
}

fn refusal_id(head: u128, keys: &[BuyerKey]) -> u128 {
    let keys = keys.iter().fold(0, |sum, key| sum ^ key.number().0);
    // A UUID of version 8 has no time.
    hash_words(&[head as u64, (head >> 64) as u64, keys, 0]) & !(0xF << 76) | 8 << 76
}
