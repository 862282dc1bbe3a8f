//! Confirms, cancels, expires and forgets all portions of an order in one step.

use std::mem::take;

use sluice_protocol::ReservationState;
use sluice_protocol::replacement::ReplacementKind;
use sluice_protocol::stock::REASON_SHORTFALL;

use crate::demand::BasketDemand;
use crate::effect::LedgerChange;
use crate::outcome::{Decision, Outcome, Refusal, ensure};
use crate::payment::OrderPayment;
use crate::records::row::OutcomeRecord;
use crate::{Checkout, Holds};

impl Checkout<'_, '_> {
    pub(crate) fn confirm_version(&mut self, id: u128, version: u16) -> Decision {
        self.journal().check_id(id)?;
        if let Some((head, _)) = self.holds().find_order(id)
            && let order = self.orders.order(head)
            && order.head.has_taken_units()
            && !order.may_have_version(version)
        {
            let state = order.head.state();
            return Err(Refusal::OtherVersion { state, version: order.version() });
        }
        self.confirm(id)
    }

    /// Confirms all portions, or cancels them if a count has not found the units of one.
    #[inline(never)]
    pub(crate) fn confirm_held_order(
        &mut self,
        head: u32,
        part_of: Option<ReplacementKind>,
    ) -> Decision {
        let portions = self.portion_records(head);
        let lacks_units = |(_, portion): &(u32, OutcomeRecord)| {
            let product = self.stock.get(portion.product);
            let own = portions.iter().filter(|(_, other)| other.product == portion.product);
            product.shortfall() > 0
                && own.map(|(_, it)| u64::from(it.quantity)).sum::<u64>() + product.shortfall()
                    > product.held()
        };
        if portions.iter().any(lacks_units) {
            self.holds().cancel_hold(head, REASON_SHORTFALL);
            return Err(self.book().earlier_outcome(self.orders.get(head)));
        }
        let sequence = self.log.sequence() + 1;
        let mut payment = OrderPayment::new(part_of);
        for (slot, portion) in &portions {
            _ = self.confirm_hold(*slot, portion, &mut payment);
        }
        Ok(Outcome::Confirmed { sequence, is_forgotten_early: false })
    }

    /// Confirms all portions of an expired order, or makes its expiry final.
    #[inline(never)]
    pub(crate) fn confirm_expired_order(&mut self, head: u32) -> Decision {
        let (slots, portions): (Vec<_>, Vec<_>) = self.portion_records(head).into_iter().unzip();
        let mut demand = take(&mut self.entry.demand);
        let result = self.check_expired_order(head, &portions, &mut demand);
        self.entry.demand = demand;
        if let Err(reason) = result {
            return Err(self.orders.fail_late_confirm(head, reason));
        }
        let sequence = self.log.sequence() + 1;
        let mut payment = OrderPayment::default();
        for (slot, portion) in slots.into_iter().zip(&portions) {
            let is_counted =
                self.holds().add_user_units(portion.user, portion.product, portion.quantity.into());
            assert!(is_counted, "the unit counts were checked");
            self.sell_expired(slot, portion, &mut payment);
        }
        Ok(Outcome::Confirmed { sequence, is_forgotten_early: false })
    }

    /// The error is the reason for which the portions cannot have their units again.
    fn check_expired_order(
        &mut self,
        head: u32,
        portions: &[OutcomeRecord],
        demand: &mut BasketDemand,
    ) -> Result<(), Refusal> {
        if portions.iter().any(|portion| !self.stock.get(portion.product).can_resell(portion)) {
            return Err(Refusal::Retired);
        }
        self.admit_expired_order(head, portions, demand)?;
        demand.first_failure().map_or(Ok(()), |(_, refusal)| Err(refusal))?;
        for wanted in &demand.products {
            ensure(self.limits.can_count(portions[0].user, demand, wanted), Refusal::Full)?;
        }
        // No line has promised the units that a running round leaves to other orders.
        let is_contested = |portion: &&OutcomeRecord| {
            let own = demand.products.iter().find(|it| it.slot == Some(portion.product));
            own.is_none_or(|own| self.stock.get(portion.product).sells_in(own.round))
        };
        let contested: Vec<_> = portions.iter().filter(is_contested).copied().collect();
        self.ensure_unpromised(&contested)
    }

    fn portion_records(&self, head: u32) -> Vec<(u32, OutcomeRecord)> {
        self.orders.order(head).portions().map(|it| (it.slot, *it.row)).collect()
    }
}

impl Holds<'_, '_> {
    /// Ends the hold of the order to which this portion belongs. Returns the sequence of portion 1.
    #[inline(never)]
    pub(crate) fn end_order(
        &mut self,
        portion: u32,
        state: ReservationState,
        change: LedgerChange,
        ended_ms: u64,
    ) -> u64 {
        let portions = self.orders.portions_of(portion);
        let sequence = self.log.sequence() + 1;
        for slot in &portions {
            self.end_portion(*slot, state, change, ended_ms);
        }
        portions.iter().for_each(|slot| self.pay_shortfall(self.orders.get(*slot).product));
        sequence
    }

    /// Forgets the anchor of a portion that is about to be forgotten, if it has one.
    pub(crate) fn forget_anchor(&mut self, portion: u32) {
        if let Some(slot) = self.orders.anchor_of(portion) {
            let mut anchor = *self.orders.get(slot);
            anchor.time_ms = anchor.time_ms.max(self.orders.get(portion).time_ms);
            self.report_forgotten(&anchor);
            self.orders.free(slot);
        }
    }
}
