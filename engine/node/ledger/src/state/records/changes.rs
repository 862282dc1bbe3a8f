//! The changes of a stored record: its state, its list, and single fields.

use sluice_protocol::ReservationState;

use super::list::RecordList;
use super::row::OutcomeRecord;
use super::table::Orders;
use crate::containers::NO_ROW;
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::Refusal;

impl Orders {
    /// Gives a reservation its state and its list after the hold. Only a cancel has a reason.
    #[inline]
    pub(crate) fn set_state(
        &mut self,
        slot: u32,
        (state, reason): (ReservationState, u32),
        sequence: u64,
        time_ms: u64,
    ) {
        let record = self.rows.get_mut(slot);
        let was_held = record.has_state(ReservationState::Held);
        record.set_state(state, reason);
        record.sequence = sequence;
        record.time_ms = time_ms;
        if let Some(index) = &mut self.index {
            if was_held {
                index.end_hold(slot);
            }
            index.add((&self.rows, &self.texts), slot, state);
        }
        match state {
            ReservationState::Confirmed => self.list_heads.confirmed.push(&mut self.rows, slot),
            _ => self.push_ended(slot),
        }
    }

    /// Appends a record to the list of ended records. It must be in no list.
    pub(crate) fn push_ended(&mut self, slot: u32) {
        mutant!(StateDiverges if self.ids.hash(0).is_multiple_of(2) => return self.prepend(slot));
        self.list_heads.ended.push(&mut self.rows, slot);
    }

    /// Puts an ended record at the wrong end of its list. Only a mutant does this.
    #[cfg(feature = "failpoints")]
    fn prepend(&mut self, slot: u32) {
        let ended = &mut self.list_heads.ended;
        let others = std::mem::take(ended);
        ended.push(&mut self.rows, slot);
        ended.append(&mut self.rows, others);
    }

    /// Moves an evictable refusal to the list of ended records. Its retention time starts again.
    pub(crate) fn pin_refusal(&mut self, slot: u32, now_ms: u64) {
        self.list_heads.refused.remove(&mut self.rows, slot);
        let record = self.get_mut(slot);
        record.is_final = 1;
        record.time_ms = now_ms;
        self.tombstones += 1;
        self.push_ended(slot);
    }

    pub(crate) fn push_refused(&mut self, slot: u32) {
        self.list_heads.refused.push(&mut self.rows, slot);
    }

    /// Removes a record that is in no list of a product from the list for its state.
    #[inline]
    pub(crate) fn delist(&mut self, slot: u32) {
        let list = match self.rows.get(slot) {
            row if row.has_state(ReservationState::Confirmed) => &mut self.list_heads.confirmed,
            row if row.is_evictable() => &mut self.list_heads.refused,
            row if row.is_buyer_total() => &mut self.list_heads.retired_totals,
            _ => &mut self.list_heads.ended,
        };
        list.remove(&mut self.rows, slot);
    }

    /// Takes over the lists of a retired product, whose records can now be freed.
    pub(crate) fn retire_lists(&mut self, stock_changes: RecordList, buyer_totals: RecordList) {
        self.list_heads.ended.append(&mut self.rows, stock_changes);
        self.list_heads.retired_totals.append(&mut self.rows, buyer_totals);
    }

    /// Appends a record to a list of a product.
    pub(crate) fn push_to(&mut self, list: &mut RecordList, slot: u32) {
        list.push(&mut self.rows, slot);
    }

    pub(crate) fn remove_from(&mut self, list: &mut RecordList, slot: u32) {
        list.remove(&mut self.rows, slot);
    }

    /// Links a hold after the last one of a queue, and returns its slot.
    #[inline]
    pub(crate) fn link_after(&mut self, last: u32, slot: u32) -> u32 {
        self.rows.link_after(last, slot)
    }

    /// Removes a hold from its queue, and returns its neighbours.
    #[inline]
    pub(crate) fn unlink(&mut self, slot: u32) -> (u32, u32) {
        self.rows.unlink(slot)
    }

    /// Sets the times of a hold that is in no queue. With the length 0, it can join a list again.
    #[inline]
    pub(crate) fn set_own_deadline(&mut self, slot: u32, deadline_ms: u64, length_ms: u32) {
        let hold = self.get_mut(slot);
        hold.time_ms = deadline_ms;
        hold.prev = NO_ROW - length_ms;
    }

    pub(crate) fn set_tier(&mut self, slot: u32, tier: u8, set_aside_units: u32) {
        *self.get_mut(slot) = self.get(slot).with_tier(tier, set_aside_units);
    }

    /// Lets the cancelled record with the id of an order point to its new head.
    pub(crate) fn set_anchor(&mut self, anchor: u32, head: u32) {
        if self.get(anchor).anchored_head().is_none() {
            self.delist(anchor);
        }
        self.get_mut(anchor).anchor_to(head);
    }

    /// Forbids a late confirm of one portion.
    pub(crate) fn make_final(&mut self, slot: u32) {
        self.get_mut(slot).is_final = 1;
    }

    pub(crate) fn add_returned(&mut self, slot: u32, units: u32) {
        self.get_mut(slot).add_returned(units);
    }

    /// The total of a buyer or a key. No index depends on its units.
    pub(crate) fn total_mut(&mut self, slot: u32) -> &mut OutcomeRecord {
        debug_assert!(self.get(slot).is_buyer_total());
        self.get_mut(slot)
    }

    /// Makes the expiry final, unless a confirm in a later entry may succeed.
    pub(crate) fn fail_late_confirm(&mut self, slot: u32, reason: Refusal) -> Refusal {
        if reason == Refusal::EntryExhausted {
            return reason;
        }
        self.end_late_confirms(slot)
    }

    /// Makes the expiry of a hold final.
    pub(crate) fn end_late_confirms(&mut self, slot: u32) -> Refusal {
        self.forbid_confirm(slot);
        Refusal::HoldExpired { sequence: self.get(slot).sequence }
    }

    /// Forbids a later confirmation of an expired hold.
    pub(crate) fn forbid_confirm(&mut self, slot: u32) {
        mutant!(ExpiredHoldConfirmed => return);
        self.change_mark(slot, |state| state.is_superseded = false);
        if self.get(slot).is_final == 0 {
            for portion in self.portions_of(slot) {
                self.make_final(portion);
            }
        }
    }
}
