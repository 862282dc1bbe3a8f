//! Checks the lists and the counters of a loaded image against its records.

use std::collections::BTreeSet;

use sluice_protocol::ReservationState;
use sluice_protocol::limits::HOLD_MS_MAX;

use crate::borders::Ledger;
use crate::containers::NO_ROW;
use crate::state::catalogue::HoldQueue;
use crate::state::records::{IdUse, OutcomeRecord, RecordList};
use crate::vocabulary::image_parts::ImageError::{self, Damaged};
use crate::vocabulary::image_parts::damaged_if;

impl Ledger {
    /// Checks that each record is in the list that belongs to its state, and in no other list. No
    /// record is valid in two lists. So each record is in exactly one list if the lengths of the
    /// lists add up to the number of rows.
    pub(crate) fn check_lists(&self) -> Result<(), ImageError> {
        use ReservationState::{Applied, Cancelled, Confirmed, Expired};
        let list_heads = *self.orders.list_heads();
        let mut free = 0;
        let mut free_slot = list_heads.free;
        while free_slot != NO_ROW {
            let row = self.checked_row(free_slot)?;
            if !row.has_state(ReservationState::None) || free == self.orders.rows().len() {
                return Err(Damaged("the list of free rows is damaged"));
            }
            free += 1;
            free_slot = row.next;
        }
        damaged_if(free != list_heads.free_len, "a list has the wrong length")?;
        let is_retired = |row: &OutcomeRecord| self.stock.get(row.product).is_retired();
        let is_stock_change = |row: &OutcomeRecord| {
            row.has_state(Applied)
                && matches!(row.kind(), IdUse::Restock | IdUse::WriteOff | IdUse::Return)
        };
        let has_ended = |row: &OutcomeRecord| {
            (matches!(row.state(), Cancelled | Expired) && row.anchored_head().is_none())
                || row.counts_as_tombstone()
                || (row.has_state(Applied) && row.kind().is_short_lived())
                || (is_stock_change(row) && is_retired(row))
        };
        let is_unlisted = |row: &&OutcomeRecord| {
            row.anchored_head().is_some()
                || row.is_refund()
                || (row.is_cart() && !row.counts_as_tombstone())
        };
        let unlisted = self.orders.rows().iter().filter(is_unlisted).count();
        let mut listed = free
            + unlisted as u32
            + self.check_list(list_heads.ended, has_ended)?
            + self.check_list(list_heads.refused, OutcomeRecord::is_evictable)?
            + self.check_list(list_heads.confirmed, |row| row.has_state(Confirmed))?
            + self.check_list(list_heads.retired_totals, |row| {
                row.is_buyer_total() && is_retired(row)
            })?;
        for (slot, product) in (0..).zip(self.stock.rows().iter()) {
            listed += self.deadlines.own_holds(slot).count() as u32;
            for queue in &product.holds.queues {
                listed += self.check_hold_queue(slot, queue)?;
            }
            let is_own = |row: &OutcomeRecord| row.product == slot && !product.is_retired();
            listed +=
                self.check_list(product.stock_changes, |row| is_own(row) && is_stock_change(row))?;
            listed +=
                self.check_list(product.buyer_totals, |row| is_own(row) && row.is_buyer_total())?;
        }
        listed += self.check_folded_queues()?;
        damaged_if(listed != self.orders.rows().len(), "a record is in no list")?;
        if self.orders.len() > self.log.settings().records_max
            || list_heads.refused.len > self.log.settings().refusals_max()
        {
            return Err(Damaged("it has more records than its settings allow"));
        }
        Ok(())
    }

    /// Checks that the queues of folded orders have whole orders, and returns the number of their
    /// rows.
    fn check_folded_queues(&self) -> Result<u32, ImageError> {
        let mut heads = BTreeSet::new();
        let mut listed = 0;
        for queue in self.stock.rows().iter().map(|product| product.returns().queue) {
            let continues_order = |row: &OutcomeRecord| {
                let before = self.checked_row(row.prev);
                before.is_ok_and(|before| (before.id, before.user) == (row.id, row.user))
            };
            listed += self.check_list(queue, |row| {
                row.is_folded() && (row.folded_portion().is_first || continues_order(row))
            })?;
            // Unlike the rows of other lists, a folded order does not name the owner of its queue.
            if queue.len > 0 && !heads.insert(queue.head) {
                return Err(Damaged("two products have the same queue of folded orders"));
            }
        }
        Ok(listed)
    }

    /// Checks a list of records that are not held, and returns its length.
    fn check_list(
        &self,
        list: RecordList,
        is_expected: impl Fn(&OutcomeRecord) -> bool,
    ) -> Result<u32, ImageError> {
        let len = self.walk_list(list.head, list.tail, |row| {
            is_expected(row) && row.time_ms <= self.log.now_ms()
        })?;
        if len == list.len { Ok(len) } else { Err(Damaged("a list has the wrong length")) }
    }

    /// Checks a queue of holds of one product, and returns the number of its holds.
    fn check_hold_queue(&self, product: u32, queue: &HoldQueue) -> Result<u32, ImageError> {
        // All holds of a queue have the same duration, and new holds are appended. So the deadlines
        // must be in ascending order. No deadline may be later than that of a hold that starts now.
        let hold_ms = u64::from(queue.hold_ms);
        damaged_if(hold_ms == 0 || queue.hold_ms > HOLD_MS_MAX, "a hold time is out of range")?;
        let deadlines = hold_ms..=self.log.now_ms().saturating_add(hold_ms);
        let mut last_ms = queue.first_deadline_ms;
        let held = self.walk_list(queue.head, queue.tail, |row| {
            let is_in_order = row.time_ms >= last_ms && deadlines.contains(&row.time_ms);
            last_ms = row.time_ms;
            row.has_state(ReservationState::Held) && row.product == product && is_in_order
        })?;
        if held == 0 || self.checked_row(queue.head)?.time_ms != queue.first_deadline_ms {
            return Err(Damaged("the holds of a product are not in the order of their deadlines"));
        }
        Ok(held)
    }

    /// Follows a doubly linked list, and returns the number of its records.
    fn walk_list(
        &self,
        head: u32,
        tail: u32,
        mut is_expected: impl FnMut(&OutcomeRecord) -> bool,
    ) -> Result<u32, ImageError> {
        let mut slot = head;
        let mut prev = NO_ROW;
        let mut len = 0;
        while slot != NO_ROW {
            let row = self.checked_row(slot)?;
            if row.prev != prev || len == self.orders.rows().len() || !is_expected(row) {
                return Err(Damaged("the links between records are damaged"));
            }
            len += 1;
            prev = slot;
            slot = row.next;
        }
        damaged_if(prev != tail, "a list has the wrong last record")?;
        Ok(len)
    }

    fn checked_row(&self, slot: u32) -> Result<&OutcomeRecord, ImageError> {
        if slot >= self.orders.rows().len() {
            return Err(Damaged("a list refers to a record that does not exist"));
        }
        Ok(self.orders.get(slot))
    }

    /// Checks that the counters of each product match its reservations.
    pub(crate) fn check_counters(&self) -> Result<(), ImageError> {
        let mut sums = vec![(0_u64, 0_u64, 0_u64); self.stock.len() as usize];
        for row in self.orders.rows().iter() {
            match row.state() {
                ReservationState::Held => sums[row.product as usize].0 += u64::from(row.quantity),
                ReservationState::Confirmed => {
                    sums[row.product as usize].1 += u64::from(row.quantity);
                    sums[row.product as usize].2 += u64::from(row.sold_units());
                }
                _ => {}
            }
        }
        let mut products = self.stock.rows().iter().zip(sums);
        if products.any(|(product, (held, confirmed, sold))| {
            product.held() != held
                || product.ever_sold().checked_sub(product.folded().units) != Some(confirmed)
                || product.sold().checked_sub(product.folded_sold()) != Some(sold)
        }) {
            return Err(Damaged("the counters of a product do not match its reservations"));
        }
        self.check_folded_sums()
    }

    fn check_folded_sums(&self) -> Result<(), ImageError> {
        let mut sums = vec![(0_u64, 0_u64); self.stock.len() as usize];
        for row in self.orders.rows().iter().filter(|row| row.is_folded()) {
            sums[row.product as usize].0 += u64::from(row.quantity);
            sums[row.product as usize].1 += u64::from(row.folded_sold_units());
        }
        let mut products = self.stock.rows().iter().zip(sums);
        if products.any(|(product, (units, sold))| {
            (product.returns().recorded_units, product.returns().recorded_sold) != (units, sold)
                || units > product.folded().units
                || sold > product.folded_sold()
        }) {
            return Err(Damaged("the counters of a product do not match its folded records"));
        }
        Ok(())
    }
}
