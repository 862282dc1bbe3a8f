//! Moves the deadline of a hold to a later time, and limits the age that a hold can reach.
//!
//! A request names the deadline, and not a duration. So a repeated or delayed copy changes nothing,
//! and needs no id of its own. The age counts from the reserve, so that no series of extensions
//! keeps a unit for ever.

use std::collections::BTreeMap;

use sluice_protocol::{InvalidCause, ReservationState};

use crate::Ledger;
use crate::effect::LedgerChange;
use crate::entry_applier::EntryApplier;
use crate::lifetime::expiry;
use crate::orders::reservation::is_stock_change;
use crate::outcome::{Decision, Outcome, Refusal, ensure};
use crate::records::row::OutcomeRecord;

/// A hold in a queue knows only its deadline. This table tells when it began, if the hold time of
/// its product has changed since. For the slot of a product and a sequence, it has the hold time
/// that applied up to this sequence. It is rebuilt from the queues when an image is loaded.
pub(crate) type EarlierHoldTimes = BTreeMap<(u32, u64), u32>;

impl EntryApplier<'_> {
    pub(crate) fn extend(&mut self, id: u128, deadline_ms: u64) -> Decision {
        self.check_id(id)?;
        let Some((slot, hold)) = self.find_order(id) else {
            return Err(self.ledger.unknown_answer(id));
        };
        ensure(!is_stock_change(&hold), Refusal::IdConflict)?;
        let began_ms = match hold.state() {
            ReservationState::Held => {
                hold.time_ms.saturating_sub(self.ledger.length_ms(&hold).into())
            }
            ReservationState::Confirmed => return Err(self.ledger.sold_answer(slot)),
            _ => return Err(self.ledger.outcome_answer(&hold)),
        };
        if deadline_ms <= hold.time_ms {
            return Err(self.ledger.outcome_answer(&hold));
        }
        let ledger = &*self.ledger;
        let portions = self.ledger.records.portions_of(slot);
        let ordered = portions.iter().filter(|it| !ledger.records.portion(**it).is_component());
        let age_ms_max = ordered.map(|portion| ledger.hold_age_of(*portion)).min().unwrap_or(0);
        let latest_ms = began_ms.saturating_add(age_ms_max.into()).max(hold.time_ms);
        if deadline_ms > latest_ms {
            let wanted_ms = deadline_ms;
            return Err(Refusal::HoldTooLong { wanted_ms, deadline_ms: hold.time_ms, latest_ms });
        }
        for slot in portions {
            let Ledger { products, records, deadlines, .. } = &mut *self.ledger;
            let product = products.get_mut(records.get(slot).product);
            expiry::remove_hold(records, deadlines, product, slot);
            records.get_mut(slot).time_ms = deadline_ms;
            let length_ms = (deadline_ms - began_ms) as u32;
            deadlines.add_own_hold(product, (records.get_mut(slot), slot), length_ms);
            self.emit_about(LedgerChange::Extended { deadline_ms }, slot);
        }
        Ok(Outcome::Reserved { sequence: hold.sequence, deadline_ms, is_forgotten_early: false })
    }

    /// Refuses if the product does not allow the hold time that a reserve names.
    pub(crate) fn check_hold_time(&self, product_slot: u32, hold_ms: u32) -> Result<(), Refusal> {
        let high = self.ledger.products.get(product_slot).hold_age_ms_max();
        if !(1..=high).contains(&hold_ms) {
            let cause = InvalidCause::HoldTimeForProduct { high: high.into() };
            return Err(Refusal::invalid(cause, hold_ms.into()));
        }
        Ok(())
    }
}

impl Ledger {
    /// The time from the start of a hold to its deadline.
    pub(crate) fn length_ms(&self, hold: &OutcomeRecord) -> u32 {
        if let Some(own_ms) = hold.own_length_ms() {
            return own_ms;
        }
        let since = (hold.product, hold.sequence)..(hold.product + 1, 0);
        if let Some((_, earlier_ms)) = self.earlier_hold_times.range(since).next() {
            return *earlier_ms;
        }
        self.products.get(hold.product).selling_hold_ms()
    }

    /// The slot and the hold time of each hold in the queues of a product.
    pub(crate) fn queued_holds(&self, product_slot: u32) -> impl Iterator<Item = (u32, u32)> {
        let queues = self.products.get(product_slot).holds.queues.iter().rev();
        queues.flat_map(|queue| self.iter_list(queue.head).map(|slot| (slot, queue.hold_ms)))
    }

    /// Remembers the hold time of a product before it changes, and forgets those without holds.
    pub(crate) fn end_hold_time(&mut self, product_slot: u32) {
        let product = self.products.get(product_slot);
        let earlier = self.earlier_hold_times.entry((product_slot, self.sequence));
        earlier.or_insert(product.selling_hold_ms());
        let heads = product.holds.queues.iter().map(|queue| self.records.get(queue.head).sequence);
        let unused = (product_slot, 0)..(product_slot, heads.min().unwrap_or(u64::MAX));
        self.earlier_hold_times.extract_if(unused, |_, _| true).for_each(drop);
    }

    /// Rebuilds the earlier hold times of a loaded product. Its queues must be valid.
    pub(crate) fn load_hold_times(&mut self, product_slot: u32) {
        let product = self.products.get(product_slot);
        if product.holds.queues.iter().all(|queue| queue.hold_ms == product.selling_hold_ms()) {
            return;
        }
        let holds = self.queued_holds(product_slot);
        let mut holds: Vec<_> = holds
            .map(|(slot, hold_ms)| ((product_slot, self.records.get(slot).sequence), hold_ms))
            .collect();
        holds.sort_unstable_by(|hold, other| other.cmp(hold));
        holds.dedup_by_key(|(_, hold_ms)| *hold_ms);
        self.earlier_hold_times.extend(holds);
    }
}
