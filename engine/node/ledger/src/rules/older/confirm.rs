//! A confirm: sells all portions of an order by its id, without a payment. Staff still send it for
//! a stored hold that has no reference.
//!
//! An expired hold can still be confirmed if the payment arrives late. This is no longer possible
//! after a client has cancelled the hold, or has received the answer that the confirmation failed.
//! The shop may have refunded the payment by then, so a later retry must not sell the units. It
//! is never possible if the product forbade late confirms when the hold started.

use sluice_protocol::ReservationState::{Confirmed, Expired, Held};
use sluice_protocol::text::TextFields;

use super::OlderCommands;
use super::admission::{assess_expired_order, check_expired_hold};
use crate::rules::holds::OrderPayment;
use crate::state::catalogue::is_of_drop;
use crate::state::records::OutcomeRecord;
use crate::views::demand::CartDemand;
use crate::vocabulary::outcome::{Decision, Refusal, ensure};

impl OlderCommands<'_, '_> {
    pub(crate) fn confirm(&mut self, id: u128, texts: &TextFields<'_>) -> Decision {
        let Some((slot, record)) = self.holds().find_order(id, texts)? else {
            return Err(self.book().unknown_payment(id));
        };
        if (self.limit_check().uses_keys() || !texts.keys.is_empty())
            && self.can_be_sold(slot)
            && let Err(refusal) = self.checkout().settle_keys(slot, texts.keys)
        {
            return Err(self.checkout().report_payment(&record, refusal));
        }
        match record.state() {
            Held if record.is_portion() => self.holds().confirm_held_order(slot, None),
            Held => self.holds().confirm_hold(slot, &record, &mut OrderPayment::default()),
            Expired if record.is_final == 0 => {
                let sale = self.confirm_expired(slot, &record);
                sale.map_err(|it| self.checkout().report_payment(&record, it))
            }
            Expired => {
                let expired = Refusal::HoldExpired { sequence: record.sequence };
                Err(self.checkout().report_payment(&record, expired))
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
        let demand = &mut CartDemand::default();
        self.checkout().admit(demand, |market, demand| {
            assess_expired_order(market, head, portions, demand);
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
        self.checkout().ensure_unpromised(&contested)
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
        let admission = self.sweep_product(record.product, |it| check_expired_hold(it, record));
        if let Err(reason) = admission.and_then(|()| self.checkout().ensure_unpromised(&[*record]))
        {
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
}
