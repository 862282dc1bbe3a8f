//! Moves the deadline of a hold to a later time, and limits the age that a hold can reach.
//!
//! A request names the deadline, and not a duration. So a repeated or delayed copy changes nothing,
//! and needs no id of its own. The age counts from the reserve, so that no series of extensions
//! keeps a unit for ever.

use sluice_protocol::InvalidCause;
use sluice_protocol::ReservationState::{Confirmed, Held};

use crate::effect::LedgerChange;
use crate::outcome::{Decision, Outcome, Refusal, ensure};
use crate::{Holds, Stock};

impl Holds<'_, '_> {
    pub(crate) fn extend(&mut self, id: u128, deadline_ms: u64) -> Decision {
        let (slot, hold) = self.find_order(id)?.ok_or_else(|| self.book().unknown_id(id))?;
        match hold.state() {
            Held if deadline_ms > hold.time_ms => {}
            Confirmed => return Err(self.orders.already_sold(slot)),
            _ => return Err(self.book().earlier_outcome(&hold)),
        }
        let began_ms = hold.time_ms.saturating_sub(self.book().length_ms(&hold).into());
        let portions = self.orders.portions_of(slot);
        let ordered = portions.iter().filter(|it| !self.orders.portion(**it).is_component());
        let age_ms_max =
            ordered.map(|portion| self.limit_check().hold_age_of(*portion)).min().unwrap_or(0);
        let latest_ms = began_ms.saturating_add(age_ms_max.into()).max(hold.time_ms);
        if deadline_ms > latest_ms {
            let wanted_ms = deadline_ms;
            return Err(Refusal::HoldTooLong { wanted_ms, deadline_ms: hold.time_ms, latest_ms });
        }
        Ok(self.postpone_hold(slot, began_ms, deadline_ms))
    }

    /// Gives all portions of a hold a later deadline, which has passed all checks.
    pub(crate) fn postpone_hold(&mut self, head: u32, began_ms: u64, deadline_ms: u64) -> Outcome {
        for slot in self.orders.portions_of(head) {
            self.reschedule_hold(slot, deadline_ms, (deadline_ms - began_ms) as u32);
            self.journal().emit_about(LedgerChange::Extended { deadline_ms }, slot);
        }
        let sequence = self.orders.get(head).sequence;
        Outcome::Reserved { sequence, deadline_ms, is_forgotten_early: false }
    }
}

impl Stock {
    /// Refuses if the product does not allow the hold time that a reserve names.
    pub(crate) fn check_hold_time(
        &self,
        product_slot: u32,
        round: u32,
        hold_ms: u32,
    ) -> Result<(), Refusal> {
        let high = self.get(product_slot).hold_age_ms_max(round);
        let cause = InvalidCause::HoldTimeForProduct { high: high.into() };
        ensure((1..=high).contains(&hold_ms), Refusal::invalid(cause, hold_ms.into()))
    }
}
