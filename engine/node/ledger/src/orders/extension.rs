//! Moves the deadline of a hold to a later time, and limits the age that a hold can reach.
//!
//! A request names the deadline, and not a duration. So a repeated or delayed copy changes nothing,
//! and needs no id of its own. The age counts from the reserve, so that no series of extensions
//! keeps a unit for ever.

use std::collections::BTreeMap;

use sluice_protocol::{InvalidCause, ReservationState};

use crate::effect::LedgerChange;
use crate::lifetime::expiry;
use crate::orders::reservation::is_stock_change;
use crate::outcome::{Decision, Outcome, Refusal, ensure};
use crate::records::row::OutcomeRecord;
use crate::{Filing, Holds, OrderBook};

/// A hold in a queue knows only its deadline. This table tells when it began, if the hold time of
/// its product has changed since. For the slot of a product and a sequence, it has the hold time
/// that applied up to this sequence. It is rebuilt from the queues when an image is loaded.
pub(crate) type EarlierHoldTimes = BTreeMap<(u32, u64), u32>;

impl Holds<'_, '_> {
    pub(crate) fn extend(&mut self, id: u128, deadline_ms: u64) -> Decision {
        self.journal().check_id(id)?;
        let Some((slot, hold)) = self.find_order(id) else {
            return Err(self.book().unknown_id(id));
        };
        ensure(!is_stock_change(&hold), Refusal::IdConflict)?;
        let began_ms = match hold.state() {
            ReservationState::Held => {
                hold.time_ms.saturating_sub(self.book().length_ms(&hold).into())
            }
            ReservationState::Confirmed => return Err(self.orders.already_sold(slot)),
            _ => return Err(self.book().earlier_outcome(&hold)),
        };
        if deadline_ms <= hold.time_ms {
            return Err(self.book().earlier_outcome(&hold));
        }
        let portions = self.orders.portions_of(slot);
        let ordered = portions.iter().filter(|it| !self.orders.portion(**it).is_component());
        let age_ms_max =
            ordered.map(|portion| self.limit_check().hold_age_of(*portion)).min().unwrap_or(0);
        let latest_ms = began_ms.saturating_add(age_ms_max.into()).max(hold.time_ms);
        if deadline_ms > latest_ms {
            let wanted_ms = deadline_ms;
            return Err(Refusal::HoldTooLong { wanted_ms, deadline_ms: hold.time_ms, latest_ms });
        }
        for slot in portions {
            let product = self.stock.get_mut(self.orders.get(slot).product);
            expiry::remove_hold(self.orders, self.deadlines, product, slot);
            self.orders.get_mut(slot).time_ms = deadline_ms;
            let length_ms = (deadline_ms - began_ms) as u32;
            self.deadlines.add_own_hold(product, (self.orders.get_mut(slot), slot), length_ms);
            self.journal().emit_about(LedgerChange::Extended { deadline_ms }, slot);
        }
        Ok(Outcome::Reserved { sequence: hold.sequence, deadline_ms, is_forgotten_early: false })
    }

    /// Remembers the hold time of a product before it changes, and forgets those without holds.
    pub(crate) fn end_hold_time(&mut self, product_slot: u32) {
        let product = self.stock.get(product_slot);
        let earlier = self.deadlines.earlier_hold_times.entry((product_slot, self.log.sequence));
        earlier.or_insert(product.selling_hold_ms());
        let heads = product.holds.queues.iter().map(|queue| self.orders.get(queue.head).sequence);
        let unused = (product_slot, 0)..(product_slot, heads.min().unwrap_or(u64::MAX));
        self.deadlines.earlier_hold_times.extract_if(unused, |_, _| true).for_each(drop);
    }
}

impl Filing<'_> {
    /// Rebuilds the earlier hold times of a loaded product. Its queues must be valid.
    pub(crate) fn load_hold_times(&mut self, product_slot: u32) {
        let product = self.stock.get(product_slot);
        if product.holds.queues.iter().all(|queue| queue.hold_ms == product.selling_hold_ms()) {
            return;
        }
        let holds = self.book().queued_holds(product_slot);
        let mut holds: Vec<_> = holds
            .map(|(slot, hold_ms)| ((product_slot, self.orders.get(slot).sequence), hold_ms))
            .collect();
        holds.sort_unstable_by(|hold, other| other.cmp(hold));
        holds.dedup_by_key(|(_, hold_ms)| *hold_ms);
        self.deadlines.earlier_hold_times.extend(holds);
    }
}

impl OrderBook<'_> {
    /// Refuses if the product does not allow the hold time that a reserve names.
    pub(crate) fn check_hold_time(&self, product_slot: u32, hold_ms: u32) -> Result<(), Refusal> {
        let high = self.stock.get(product_slot).hold_age_ms_max();
        if !(1..=high).contains(&hold_ms) {
            let cause = InvalidCause::HoldTimeForProduct { high: high.into() };
            return Err(Refusal::invalid(cause, hold_ms.into()));
        }
        Ok(())
    }

    /// The time from the start of a hold to its deadline.
    pub(crate) fn length_ms(&self, hold: &OutcomeRecord) -> u32 {
        if let Some(own_ms) = hold.own_length_ms() {
            return own_ms;
        }
        let since = (hold.product, hold.sequence)..(hold.product + 1, 0);
        if let Some((_, earlier_ms)) = self.deadlines.earlier_hold_times.range(since).next() {
            return *earlier_ms;
        }
        self.stock.get(hold.product).selling_hold_ms()
    }

    /// The slot and the hold time of each hold in the queues of a product.
    pub(crate) fn queued_holds(self, product_slot: u32) -> impl Iterator<Item = (u32, u32)> {
        let queues = self.stock.get(product_slot).holds.queues.iter().rev();
        queues.flat_map(|queue| self.orders.iter_list(queue.head).map(|slot| (slot, queue.hold_ms)))
    }
}
