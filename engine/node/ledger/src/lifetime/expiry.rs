//! The expiry of holds: an index of deadlines over all products, and the sweeps. Each product has a
//! queue of holds for each hold time (`product_holds`).
//!
//! Ledger time never goes back. So the holds of a product that have the same hold time end in the
//! order in which they began, and a FIFO queue is sufficient. When the hold time of a product
//! changes, a second queue is created, and the first one becomes empty over time. The part
//! [`Deadlines`] contains the earliest deadline of each product with holds. So the next hold to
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
//! After an outage, holds expire later than their deadline: see `grace`.

use std::collections::{BTreeMap, BTreeSet};

use sluice_protocol::{ProductId, ReservationState};

use super::purchases::PurchaseIndex;
use crate::catalogue::product::LedgerProduct;
use crate::effect::LedgerChange;
use crate::fault::mutant;
use crate::outcome::{Refusal, ensure};
use crate::records::row::OutcomeRecord;
use crate::records::table::Orders;
use crate::tables::chunked_table::NO_ROW;
use crate::tables::prefetch_batch::PREFETCH_BATCH;
use crate::{Holds, OrderBook};

/// The times at which the state changes without a command: the earliest deadline of each product,
/// its opening and closing times, and the times until which units are set aside. The time from
/// opening to closing is the *window* of a product.
#[derive(Default)]
pub(crate) struct Deadlines {
    /// The earliest deadline of each product with holds, and the slot of the product.
    hold_deadlines: BTreeSet<(u64, u32)>,
    /// The times of windows and tiers, each with the slot of its product.
    windows: BTreeSet<(u64, u32)>,
    /// The holds with their own deadlines, as [`own_deadline_key`] describes them.
    own_deadlines: BTreeSet<(u32, u64, u64, u32)>,
    /// A hold in a queue knows only its deadline. This tells when it began, if the hold time of its
    /// product has changed since: for the slot of a product and a sequence, the hold time that
    /// applied up to this sequence.
    pub(super) earlier_hold_times: BTreeMap<(u32, u64), u32>,
    pub(super) purchases: PurchaseIndex,
}

fn own_deadline_key(hold: &OutcomeRecord, slot: u32) -> (u32, u64, u64, u32) {
    (hold.product, hold.time_ms, hold.sequence, slot)
}

impl Deadlines {
    /// The earliest deadline, and the slot of its product.
    pub(crate) fn first_deadline(&self) -> Option<(u64, u32)> {
        self.hold_deadlines.first().copied()
    }

    /// The slots of all products that have holds.
    pub(crate) fn products_with_holds(&self) -> impl Iterator<Item = u32> {
        self.hold_deadlines.iter().map(|(_, slot)| *slot)
    }

    /// The deadline and the slot of each hold of a product that has its own deadline, in order.
    pub(crate) fn own_holds(&self, product_slot: u32) -> impl Iterator<Item = (u64, u32)> {
        let holds = self.own_deadlines.range((product_slot, 0, 0, 0)..(product_slot + 1, 0, 0, 0));
        holds.map(|(_, deadline_ms, _, slot)| (*deadline_ms, *slot))
    }

    /// Adds a hold that has its own deadline.
    pub(crate) fn add_own_hold(
        &mut self,
        product: &mut LedgerProduct,
        hold: &OutcomeRecord,
        slot: u32,
    ) {
        self.own_deadlines.insert(own_deadline_key(hold, slot));
        let old_deadline_ms = product.holds.first_deadline_ms();
        product.holds.first_own_deadline_ms = self.first_own_deadline_ms(hold.product);
        self.move_deadline(hold.product, old_deadline_ms, product.holds.first_deadline_ms());
    }

    /// An estimate: the nodes of a B-tree are at least half full.
    pub(crate) fn own_deadlines_bytes(&self) -> u64 {
        (2 * self.own_deadlines.len() * size_of::<(u32, u64, u64, u32)>()) as u64
    }

    fn first_own_deadline_ms(&self, product_slot: u32) -> u64 {
        self.own_holds(product_slot).next().map_or(0, |(deadline_ms, _)| deadline_ms)
    }

    /// The next time of a window or a tier after `now_ms`.
    pub(crate) fn next_window_ms(&self, now_ms: u64) -> Option<u64> {
        let after_now = (now_ms.checked_add(1)?, 0)..;
        self.windows.range(after_now).next().map(|(time_ms, _)| *time_ms)
    }

    /// Replaces the earliest deadline of a product. 0 means that it has no holds.
    #[inline]
    pub(crate) fn move_deadline(&mut self, product_slot: u32, from_ms: u64, to_ms: u64) {
        if from_ms == to_ms {
            return;
        }
        if from_ms != 0 {
            self.hold_deadlines.remove(&(from_ms, product_slot));
        }
        if to_ms != 0 {
            self.hold_deadlines.insert((to_ms, product_slot));
        }
    }

    /// Adds the opening and closing time of a product, and the times of its tiers.
    pub(crate) fn add_windows(&mut self, product_slot: u32, product: &LedgerProduct) {
        self.windows.extend(product.window_times().map(|time_ms| (time_ms, product_slot)));
    }

    /// Reverses [`Deadlines::add_windows`].
    pub(crate) fn remove_windows(&mut self, product_slot: u32, product: &LedgerProduct) {
        for time_ms in product.window_times() {
            self.windows.remove(&(time_ms, product_slot));
        }
    }

    pub(crate) fn purchases(&self) -> &PurchaseIndex {
        &self.purchases
    }
}

/// Removes a hold from its product, and updates the deadline index. `slot` is the slot of the
/// hold's record.
#[inline]
pub(crate) fn remove_hold(
    records: &mut Orders,
    deadlines: &mut Deadlines,
    product: &mut LedgerProduct,
    slot: u32,
) {
    let product_slot = records.get(slot).product;
    let old_deadline_ms = product.holds.first_deadline_ms();
    if records.get(slot).own_length_ms().is_some() {
        deadlines.own_deadlines.remove(&own_deadline_key(records.get(slot), slot));
        records.set_own_deadline(slot, records.get(slot).time_ms, 0);
        product.holds.first_own_deadline_ms = deadlines.first_own_deadline_ms(product_slot);
    } else {
        product.holds.remove(records, slot);
    }
    deadlines.move_deadline(product_slot, old_deadline_ms, product.holds.first_deadline_ms());
}

impl Holds<'_, '_> {
    /// Adds a new hold to the queue of its product, or to those with their own deadlines.
    #[inline(always)]
    pub(crate) fn schedule_hold(
        &mut self,
        product_slot: u32,
        slot: u32,
        length_ms: u32,
        is_queued: bool,
    ) {
        let product = self.stock.get_mut_quietly(product_slot);
        if is_queued {
            let previous_ms = product.holds.first_deadline_ms();
            product.holds.push(self.orders, length_ms, slot);
            self.deadlines.move_deadline(
                product_slot,
                previous_ms,
                product.holds.first_deadline_ms(),
            );
        } else {
            self.orders.set_own_deadline(slot, self.orders.get(slot).time_ms, length_ms);
            self.deadlines.add_own_hold(product, self.orders.get(slot), slot);
        }
    }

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

impl OrderBook<'_> {
    pub(crate) fn first_hold_of(&self, product_slot: u32) -> u32 {
        if let Some(slot) = self.stock.get(product_slot).holds.first_to_expire() {
            return slot;
        }
        let own = self.deadlines.own_holds(product_slot).next();
        let (_, slot) = own.expect("a product in the deadline index has a hold");
        slot
    }
}
