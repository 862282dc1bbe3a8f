//! The events about tiers and tickets, and what a takeover does with them. Without them, a
//! restored ledger would set sold units aside again, and accept a used ticket.

use sluice_protocol::definition::{Definition, HoldTier, TicketMove, TicketUse};
use sluice_protocol::restore::TakeOverItem;

use crate::effect::LedgerChange;
use crate::records::row::OutcomeRecord;
use crate::{EntryApplier, Journal};

impl EntryApplier<'_, '_> {
    /// Returns whether the backup had the ticket.
    pub(super) fn repeat_ticket_move(&mut self, ticket: &TicketMove) -> bool {
        let Some(sale) = self.sales.by_name(ticket.name) else { return false };
        self.rooms.end_turn(sale.id, ticket.giver().0, ticket.receiver().0, self.log.rules())
    }

    /// Gives the new hold of an item the tier that one of `tiers` names.
    pub(super) fn repeat_tier(&mut self, slot: u32, item: &TakeOverItem, tiers: &[TakeOverItem]) {
        let Some(named) = tiers.iter().find(|it| it.line() == item.line()) else { return };
        let tier = named.detail().try_into().unwrap_or(0);
        let own_tier = if self.orders.texts().get(slot).round.is_empty() { tier } else { 0 };
        let hold = self.orders.get(slot);
        let product = self.stock.get_mut(hold.product);
        // The units were set aside when the hold began, even if this time is over now.
        let units = product.tiers.take(own_tier, 0, named.quantity().min(hold.quantity));
        self.orders.set_tier(slot, tier, units);
    }
}

impl Journal<'_, '_> {
    /// Emits an event for each portion of a new hold that has a tier.
    #[inline(never)]
    pub(crate) fn announce_tiers(&mut self, head: u32) {
        if !self.log.restore().records_admissions {
            return;
        }
        for slot in self.orders.portions_of(head) {
            let hold @ OutcomeRecord { id, user, sequence, product, .. } = *self.orders.get(slot);
            if hold.tier() != 0 {
                let units = hold.set_aside_units();
                let tier = HoldTier::new(id.into(), user.into(), sequence, hold.tier(), units);
                self.announce(LedgerChange::TermsChanged, product, &Definition::HoldTier(tier));
            }
        }
    }

    /// The event names the first product of the sale.
    #[inline(never)]
    pub(crate) fn announce_ticket_move(&mut self, sale: u64, giver: u64, receiver: u64) {
        let first = self.sales.index(sale).slots().find(|slot| !self.stock.get(*slot).retired);
        let Some(slot) = first.filter(|_| self.log.restore().records_admissions) else { return };
        let name = self.sales.get(sale).expect("the sale has a product").name;
        let ticket = TicketMove::new(name, giver.into(), receiver.into());
        self.announce(LedgerChange::TermsChanged, slot, &Definition::TicketMove(ticket));
    }

    /// The event names the first product of the order, which has just got its hold.
    #[inline(never)]
    pub(crate) fn announce_ticket_use(&mut self, ticket_id: u128, order: u128) {
        if !self.log.rules().repeats_ticket_uses || !self.log.restore().records_admissions {
            return;
        }
        let head = self.orders.head_of(self.orders.find(order).expect("it is held"));
        let slot = self.orders.get(head).product;
        let used = TicketUse::new(ticket_id.into(), order.into());
        self.announce(LedgerChange::TermsChanged, slot, &Definition::TicketUse(used));
    }
}
