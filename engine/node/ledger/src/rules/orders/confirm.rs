//! Confirms all portions of an order in one step.
//!
//! An expired hold can still be confirmed if the payment arrives late. This is no longer possible
//! after a client has cancelled the hold, or has received the answer that the confirmation failed.
//! The shop may have refunded the payment by then, so a later retry must not sell the units. It
//! is never possible if the product forbade late confirms when the hold started.
//!
//! A card is known only at the payment. So a confirm or a settle first checks its keys, like a
//! change that keeps all portions, and a refusal leaves the hold as it was. The shop voids the
//! authorisation of a refused card. So the ledger remembers this refusal, and a late copy cannot
//! sell the order.

use std::mem::take;

use sluice_protocol::ReservationState::{self, Confirmed, Expired, Held};
use sluice_protocol::ban::BanTerms;
use sluice_protocol::folded::hash_words;
use sluice_protocol::text::{BuyerKey, KeyKind, TextFields};
use sluice_protocol::{Status, UserId};

use super::Checkout;
use crate::rules::holds::OrderPayment;
use crate::state::catalogue::is_of_drop;
use crate::state::records::{IdPayload, IdUse, OutcomeRecord};
use crate::views::demand::{BasketDemand, ProductDemand};
use crate::vocabulary::command::TicketVerdict;
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{Decision, Refusal, ToAnswer, ensure};

impl Checkout<'_, '_> {
    pub(crate) fn confirm(&mut self, id: u128, texts: &TextFields<'_>) -> Decision {
        let Some((slot, record)) = self.holds().find_order(id, texts)? else {
            return Err(self.book().unknown_payment(id));
        };
        if (self.limit_check().uses_keys() || !texts.keys.is_empty())
            && self.can_be_sold(slot)
            && let Err(refusal) = self.settle_keys(slot, texts.keys)
        {
            return Err(self.report_payment(&record, refusal));
        }
        match record.state() {
            Held if record.is_portion() => self.holds().confirm_held_order(slot, None),
            Held => self.holds().confirm_hold(slot, &record, &mut OrderPayment::default()),
            Expired if record.is_final == 0 => {
                self.confirm_expired(slot, &record).map_err(|it| self.report_payment(&record, it))
            }
            Expired => {
                Err(self
                    .report_payment(&record, Refusal::HoldExpired { sequence: record.sequence }))
            }
            Confirmed => Err(self.orders.already_sold(slot)),
            _ => Err(self.book().earlier_outcome(&record)),
        }
    }

    pub(crate) fn confirm_version(
        &mut self,
        id: u128,
        version: u16,
        texts: &TextFields<'_>,
    ) -> Decision {
        if let Some((head, _)) = self.holds().find_order(id, texts)?
            && let order = self.orders.order(head)
            && order.head.has_taken_units()
            && !order.may_have_version(version)
        {
            let state = order.head.state();
            return Err(Refusal::OtherVersion { state, version: order.version() });
        }
        self.confirm(id, texts)
    }

    /// Confirms all portions of an expired order, or makes its expiry final.
    #[inline(never)]
    fn confirm_expired_order(&mut self, head: u32) -> Decision {
        let portions: Vec<_> = self.orders.order(head).portions().map(|it| *it.row).collect();
        if let Err(reason) = self.check_expired_order(head, &portions) {
            return Err(self.orders.fail_late_confirm(head, reason));
        }
        Ok(self.holds().sell_expired_order(head))
    }

    /// The error is the reason for which the portions cannot have their units again.
    fn check_expired_order(
        &mut self,
        head: u32,
        portions: &[OutcomeRecord],
    ) -> Result<(), Refusal> {
        if portions.iter().any(|portion| !self.stock.get(portion.product).can_resell(portion)) {
            return Err(Refusal::Retired);
        }
        let demand = &mut BasketDemand::default();
        self.admit(demand, |market, demand| {
            market.assess_expired_order(head, portions, demand);
            Ok(())
        })?;
        demand.first_failure().map_or(Ok(()), |(_, refusal)| Err(refusal))?;
        for wanted in &demand.products {
            ensure(self.limit_check().can_count(portions[0].user, demand, wanted), Refusal::Full)?;
        }
        // No room has promised the units that a running round leaves to other orders.
        let is_contested = |portion: &&OutcomeRecord| {
            let own = demand.products.iter().find(|it| it.slot == Some(portion.product));
            own.is_none_or(|own| self.stock.get(portion.product).sells_in(own.round))
        };
        let contested: Vec<_> = portions.iter().filter(is_contested).copied().collect();
        self.ensure_unpromised(&contested)
    }

    /// Confirms an expired hold (expired → confirmed), if the units are still available for this
    /// user, and no ban revokes the user's holds. Otherwise the hold can no longer be confirmed.
    fn confirm_expired(&mut self, slot: u32, record: &OutcomeRecord) -> Decision {
        if self.limit_check().revocation_reason(slot).is_some()
            || self.limit_check().has_lost_round(slot)
        {
            return Err(self.orders.end_late_confirms(slot));
        }
        let has_keys = !self.orders.keys_of(slot).is_empty();
        if record.is_portion()
            || has_keys
            || is_of_drop(self.limit_check().round_of(slot))
            || self.stock.get(record.product).is_compound()
        {
            return self.confirm_expired_order(slot);
        }
        let admission = self.sweep_product(record.product, |it| it.check_expired_hold(record));
        if let Err(reason) = admission.and_then(|()| self.ensure_unpromised(&[*record])) {
            return Err(self.orders.fail_late_confirm(slot, reason));
        }
        if !self.stock.get(record.product).can_resell(record)
            || !self.holds().add_user_units(record.user, record.product, record.quantity.into())
        {
            return Err(self.orders.end_late_confirms(slot));
        }
        Ok(self.holds().sell_expired(slot, record, &mut OrderPayment::default()))
    }

    /// Whether the reservation with this head is held, or has expired and may be paid late.
    fn can_be_sold(&self, head: u32) -> bool {
        let record = self.orders.get(head);
        match record.state() {
            Held => true,
            Expired => {
                !self.book().forbids_late_confirm(record)
                    && self.limit_check().revocation_reason(head).is_none()
                    && !self.limit_check().has_lost_round(head)
            }
            _ => false,
        }
    }

    /// Reports the refusal of a confirm, and returns it.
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

    /// Gives the keys of the present confirm to the order with this head, which is held or expired.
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
        demand: &mut BasketDemand,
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
        demand: &BasketDemand,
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
