//! Admission in a log entry. If due holds may have caused a refusal, the entry expires them and
//! asks the rule again. So units whose hold has expired can always be sold.
//!
//! A request for one product expires the holds of this product, one by one. Any other request
//! expires those of all products, because each of them can count towards the limit of a sale. If
//! too many are due for one entry, the answer is `Busy`.

use sluice_protocol::text::BuyerKey;

use super::basket::OldPortion;
use super::ledger_view::Promises;
use crate::admission::late::LateGoods;
use crate::command::{BasketCommand, ReserveCommand};
use crate::demand::BasketDemand;
use crate::fault::mutant;
use crate::outcome::Refusal;
use crate::records::row::OutcomeRecord;
use crate::{Checkout, Market};

impl Checkout<'_, '_> {
    /// Admits a reserve of the product in this slot, which is not compound.
    #[inline(always)]
    pub(crate) fn admit_reserve(
        &mut self,
        command: &ReserveCommand,
        slot: u32,
    ) -> Result<(), Refusal> {
        mutant!(QueueingBeforeStock => self.market().check_lag(command.product)?);
        if !self.log.rules().one_admission && self.rooms.has_lines() {
            self.admit_with_promises_last(command, slot)?;
        } else {
            self.sweep_product(slot, |it| it.check_reserve(command, slot, Promises::Checked))?;
        }
        if self.rooms.has_lines() {
            let sale = self.stock.get(slot).sale;
            let part = std::iter::once(((slot, command.ticket.tier()), command.quantity.into()));
            self.market().spare_admitted_buyers(sale, (command.user, command.quantity), part)?;
        }
        self.market().check_lag(command.product)
    }

    /// Admits the late confirm of a hold with one portion, whose product is not compound.
    pub(crate) fn admit_expired_hold(&mut self, hold: &OutcomeRecord) -> Result<(), Refusal> {
        self.sweep_product(hold.product, |market| market.check_expired_hold(hold))
    }

    /// Decides a basket or a change. The refusals of its items are in `demand`. The error is the
    /// answer if it fails as a whole.
    #[inline]
    pub(crate) fn admit_basket(
        &mut self,
        request: (&[BasketCommand], &[BuyerKey]),
        old: &[OldPortion],
        demand: &mut BasketDemand,
    ) -> Result<(), Refusal> {
        loop {
            self.market().assess_basket(request, old, self.log.rules(), demand)?;
            if !self.sweep_for(demand)? {
                return Ok(());
            }
        }
    }

    /// Like [`Self::admit_basket`], for an order or an exchange by staff.
    pub(crate) fn admit_staff_order(
        &mut self,
        request: (&[BasketCommand], &[BuyerKey]),
        old: &[OldPortion],
        demand: &mut BasketDemand,
    ) -> Result<(), Refusal> {
        demand.is_by_staff = true;
        loop {
            self.market().assess_staff_order(request, old, demand)?;
            if !self.sweep_for(demand)? {
                return Ok(());
            }
        }
    }

    /// Decides the late confirm of an order. The refusals are in `demand`.
    pub(crate) fn admit_expired_order(
        &mut self,
        head: u32,
        portions: &[OutcomeRecord],
        demand: &mut BasketDemand,
    ) -> Result<(), Refusal> {
        loop {
            self.market().assess_expired_order(head, portions, demand);
            if !self.sweep_for(demand)? {
                return Ok(());
            }
        }
    }

    /// Decides a late payment, with the keys of its request. The refusals are in `demand`.
    pub(crate) fn admit_late_goods(
        &mut self,
        goods: LateGoods,
        demand: &mut BasketDemand,
    ) -> Result<(), Refusal> {
        loop {
            self.market().assess_late_goods(goods, self.entry.texts.keys, demand)?;
            if !self.sweep_for(demand)? {
                return Ok(());
            }
        }
    }

    /// Expires due holds of one product until `check` passes, or until its refusal is certain.
    #[inline(always)]
    pub(crate) fn sweep_product(
        &mut self,
        slot: u32,
        check: impl Fn(&Market<'_>) -> Result<(), Refusal>,
    ) -> Result<(), Refusal> {
        let mut swept = 0;
        while let Err(refusal) = check(&self.market()) {
            mutant!(RefuseBeforeSweep => return Err(refusal));
            if !refusal.depends_on_holds() {
                return Err(refusal);
            }
            // The quantity alone exceeds the limit, so no expiry can help.
            if let Refusal::LimitReached { units: 0, .. } = refusal {
                return Err(refusal);
            }
            if !self.holds().expire_first_due_of(slot, &mut swept)? {
                return Err(refusal);
            }
        }
        Ok(())
    }

    /// Expires the due holds of all products, if they may have caused a refusal in the demand.
    /// Returns whether it has expired any.
    #[inline]
    fn sweep_for(&mut self, demand: &BasketDemand) -> Result<bool, Refusal> {
        let may_pass = |refusal: Refusal| match refusal {
            // In format 2, no hold expires for promised units.
            Refusal::UnitsPromised => self.log.rules().one_admission,
            _ => refusal.depends_on_holds(),
        };
        if !demand.refusals().any(may_pass) || !self.order_check().has_due_holds() {
            return Ok(false);
        }
        self.holds().expire_due_for_command()?;
        Ok(true)
    }
}
