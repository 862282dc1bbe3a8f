//! A single-use ticket names an id, but the orders of a cart have ids of their own. So the hold
//! that uses such a ticket leaves two tombstones. One has the ticket's id, and stops each other
//! cart and each reserve. The other is its *receipt*, which lets this order change.

use sluice_protocol::ReservationId;
use sluice_protocol::definition::TicketUse;
use sluice_protocol::ticket::TicketFault;

use crate::command::{BasketCommand, TicketVerdict};
use crate::outcome::{Refusal, ensure};
use crate::records::row::OutcomeRecord;
use crate::{Holds, Orders};

/// The records that the first use of a ticket adds.
pub(super) const TICKET_RECORDS: usize = 2;

impl Holds<'_, '_> {
    /// Repeats the use of a ticket in a lost cluster. Returns whether the ledger has lacked it.
    pub(crate) fn repeat_ticket_use(&mut self, used: &TicketUse) -> Result<bool, Refusal> {
        let ticket_id = used.ticket().0;
        if self.orders.may_be_used(ticket_id) {
            return Ok(false);
        }
        ensure(self.book().has_capacity_for(TICKET_RECORDS), Refusal::Full)?;
        self.use_up_ticket(ticket_id, used.order().0);
        Ok(true)
    }

    /// The caller has checked the space for [`TICKET_RECORDS`].
    pub(super) fn use_up_ticket(&mut self, ticket_id: u128, order: u128) {
        for id in [ticket_id, receipt_id(ticket_id, order)] {
            let records = &mut self.orders;
            if records.find(id).is_none() {
                let slot = records.insert(OutcomeRecord::tombstone(id, self.log.at_ms()));
                records.push_ended(slot);
                self.entry.effects.on_known_id(ReservationId(id), true);
            }
        }
    }
}

impl Orders {
    /// Makes a ticket invalid for these items if something else than their order has used it.
    /// Returns whether they would be its first use.
    #[inline]
    pub(super) fn judge_single_use(&self, ticket_id: u128, basket: &mut [BasketCommand]) -> bool {
        if ticket_id == 0 || !basket.iter().any(is_single_use) {
            return false;
        }
        if !self.may_be_used(ticket_id) {
            return true;
        }
        let receipt = self.find(receipt_id(ticket_id, basket[0].reserve.id));
        if basket[0].version == 1 || receipt.is_none() {
            for item in basket.iter_mut().filter(|item| is_single_use(item)) {
                item.reserve.ticket = TicketVerdict::Invalid(TicketFault::WrongReservation as u8);
            }
        }
        false
    }

    /// A ticket can outlast the memory of its use.
    fn may_be_used(&self, ticket_id: u128) -> bool {
        self.find_lasting(ticket_id, |_| true).is_some()
            || ReservationId(ticket_id).created_ms().is_none_or(|ms| ms < self.horizon().timed_ms)
    }
}

fn is_single_use(item: &BasketCommand) -> bool {
    matches!(item.reserve.ticket, TicketVerdict::SingleUse(_))
}

/// It has the ticket's time, so forgetting it casts no doubt on ids without a time. It never equals
/// the ticket's id.
fn receipt_id(ticket_id: u128, order: u128) -> u128 {
    /// The lower random bits of a UUID of version 7.
    const RANDOM_BITS: u128 = (1 << 62) - 1;
    ticket_id ^ (order & RANDOM_BITS).max(1)
}
