//! The expiry of holds. Each product has a queue of holds for each hold time.
//!
//! Ledger time never goes back. So the holds of a product that have the same hold time end in the
//! order in which they began, and a FIFO queue is sufficient. When the hold time of a product
//! changes, a second queue is created, and the first one becomes empty over time. The part
//! `Deadlines` contains the earliest deadline of each product with holds. So the next hold to
//! expire depends only on the state, and a ledger that was loaded from an image sweeps in the same
//! order as the original.
//!
//! A hold that was extended, or whose reserve has named another hold time, has its *own deadline*.
//! It is in no queue, but in an ordered table of the index. Among equal deadlines, these holds
//! expire last, in the order in which they began.
//!
//! A hold is *due*, and counts as expired, as soon as the ledger time reaches its deadline, even if
//! no sweep has processed it yet. A *sweep* only records this: it frees the units and creates the
//! event. So the limit of sweeps per entry does not affect correctness. Before a command is refused
//! for lack of units or for the user's limit, all due holds of its product must be swept. If this
//! would exceed the limit, the answer is `Busy`, which says nothing about the stock.
//!
//! After an outage, holds expire later than their deadline: see `GracePeriod`.

use sluice_protocol::{ProductId, ReservationState};

use super::Holds;
use crate::containers::{NO_ROW, PREFETCH_BATCH};
use crate::state::catalogue::LedgerProduct;
use crate::state::deadlines::remove_hold;
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{Refusal, ensure};

impl Holds<'_, '_> {
    /// Gives a hold another deadline, which is `length_ms` after its start.
    pub(crate) fn reschedule_hold(&mut self, slot: u32, deadline_ms: u64, length_ms: u32) {
        let product = self.stock.get_mut(self.orders.get(slot).product);
        remove_hold(self.orders, self.deadlines, product, slot);
        self.orders.set_own_deadline(slot, deadline_ms, length_ms);
        self.deadlines.add_own_hold(product, self.orders.get(slot), slot);
    }

    /// Expires due holds of all products, earliest deadline first, until this many portions have
    /// ended. Returns how many more could have.
    pub(crate) fn expire_due(&mut self, mut portions_left: usize) -> usize {
        let mut last_product_slot = NO_ROW;
        let mut prefetched = 0;
        while portions_left > 0
            && let Some((due_ms, product_slot)) = self.deadlines.first_deadline()
            && due_ms <= self.log.cutoff_ms()
        {
            let first = self.book().first_hold_of(product_slot);
            // If two holds of the same product expire in a row, more of its holds usually follow.
            // So the ledger prefetches these. `prefetched` is the number of the following holds
            // that are already prefetched.
            if product_slot != last_product_slot {
                last_product_slot = product_slot;
                prefetched = 0;
            } else if prefetched == 0 {
                self.limit_check().prefetch_holds(first);
                prefetched = PREFETCH_BATCH - 1;
            } else {
                prefetched -= 1;
            }
            portions_left = portions_left.saturating_sub(self.expire_hold(first));
        }
        portions_left
    }

    /// Expires due holds of all products, as far as the budget allows. The error is `Busy`.
    pub(crate) fn expire_due_for_command(&mut self) -> Result<(), Refusal> {
        let steps = self.entry.budget.sweep_steps()?;
        let unused = self.expire_due(steps);
        self.entry.budget.spend(steps - unused);
        Ok(())
    }

    /// Expires due holds of the product until `is_enough` returns true. Returns `false` if no
    /// further hold is due, and refuses like [`Self::expire_first_due_of`].
    pub(crate) fn sweep_until(
        &mut self,
        product_slot: u32,
        is_enough: impl Fn(&LedgerProduct) -> bool,
    ) -> Result<bool, Refusal> {
        let mut swept = 0;
        while !is_enough(self.stock.get(product_slot)) {
            if !self.expire_first_due_of(product_slot, &mut swept)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Expires the first due hold of a product for a command. `swept` is the number of holds that
    /// were already expired for this command. Returns `false` if none is due, so that the free
    /// units are exact. Refuses if more holds are due than this entry may expire.
    pub(crate) fn expire_first_due_of(
        &mut self,
        product_slot: u32,
        swept: &mut usize,
    ) -> Result<bool, Refusal> {
        let due_ms = self.stock.get(product_slot).holds.first_deadline_ms();
        if due_ms == 0 || due_ms > self.log.cutoff_ms() {
            return Ok(false);
        }
        let first = self.book().first_hold_of(product_slot);
        let fits = self.entry.budget.may_sweep_order(self.log.sequence())
            || !self.orders.get(first).is_portion();
        ensure(fits, Refusal::EntryExhausted)?;
        self.entry.budget.admit_expiry(*swept)?;
        *swept += 1;
        let portions = self.expire_hold(first);
        self.entry.budget.spend(portions - 1);
        Ok(true)
    }

    /// Ends a hold because its deadline has passed. Returns the number of its portions.
    pub(crate) fn expire_hold(&mut self, slot: u32) -> usize {
        let ended_before = self.orders.list_heads().ended.len;
        // The record keeps the deadline as its end time, independent of the time of the sweep.
        let deadline_ms = self.orders.get(slot).time_ms;
        self.end_hold(slot, LedgerChange::Expired, deadline_ms);
        (self.orders.list_heads().ended.len - ended_before) as usize
    }

    /// Ends a hold with all its portions. Returns the sequence of the first event.
    #[inline]
    pub(crate) fn end_hold(&mut self, slot: u32, change: LedgerChange, ended_ms: u64) -> u64 {
        let record = self.orders.get(slot);
        let sequence = self.log.sequence() + 1;
        if record.is_portion() {
            let portions = self.orders.portions_of(slot);
            portions.iter().for_each(|slot| self.end_portion(*slot, change, ended_ms));
            portions.iter().for_each(|slot| self.pay_shortfall(self.orders.get(*slot).product));
        } else {
            let product_slot = record.product;
            self.end_portion(slot, change, ended_ms);
            self.pay_shortfall(product_slot);
        }
        sequence
    }

    /// Makes the units of one portion free again, and moves its record to the list of ended ones.
    /// `change` is a cancellation or an expiry. The caller pays the shortfall of the product.
    pub(crate) fn end_portion(&mut self, slot: u32, change: LedgerChange, ended_ms: u64) {
        let record = *self.orders.get(slot);
        let product = self.stock.get_mut(record.product);
        let product_id = ProductId(product.id);
        remove_hold(self.orders, self.deadlines, product, slot);
        product.release(record.quantity);
        product.tiers.give_back(record.tier(), record.set_aside_units());
        let has_stock_limit = !product.is_unlimited();

        let user_units = u64::from(record.quantity);
        mutant!(LimitNotReleased => let user_units = 0);
        self.release_user_units(record.user, record.product, user_units);
        self.release_key_units(slot, record.quantity.into());
        self.offering().count_release(slot);
        let sequence = self.journal().emit_about(change, slot);
        if has_stock_limit {
            self.entry.effects.on_available_change(product_id, i64::from(record.quantity));
        }
        let state = match change {
            LedgerChange::Cancelled { reason } => (ReservationState::Cancelled, reason),
            _ => (ReservationState::Expired, 0),
        };
        self.orders.set_state(slot, state, sequence, ended_ms);
    }
}
