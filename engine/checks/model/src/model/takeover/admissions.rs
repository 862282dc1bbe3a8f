//! The events about the tiers of holds and about tickets, and how a takeover repeats them
//! (`docs/reference/events.md`).

use sluice_protocol::Answer;
use sluice_protocol::definition::{Definition, HoldTier, TicketMove, TicketUse};
use sluice_protocol::event::EventKind;
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::sale::SaleName;

use super::row::id_of;
use crate::model::applier::ModelApplier;
use crate::model::cart_plan::ticket_marks;

impl ModelApplier<'_> {
    /// Call it for each line of a new hold, after the events of all lines.
    pub(in crate::model) fn record_tier(&mut self, id: u128) {
        let line = self.state.records[&id];
        if self.state.records_admissions && line.tier != 0 {
            let units = line.set_aside_units as u32;
            let tier = HoldTier::new(id.into(), line.user.into(), line.sequence, line.tier, units);
            self.record_change(EventKind::TermsChanged, line.product, &Definition::HoldTier(tier));
        }
    }

    /// Call it before a ticket leaves its user. Nothing is recorded if the user has none.
    pub(in crate::model) fn record_ticket_move(
        &mut self,
        name: SaleName,
        giver: u64,
        receiver: u64,
    ) {
        let mut products = self.state.access.sales[&name].products.iter().copied();
        if let Some(product) = products.find(|id| !self.state.products[id].retired)
            && self.state.records_admissions
            && self.owns_ticket(name, giver)
        {
            let ticket = TicketMove::new(name, giver.into(), receiver.into());
            self.record_change(EventKind::TermsChanged, product, &Definition::TicketMove(ticket));
        }
    }

    /// Call it after all other events of the hold that has used a single-use ticket.
    pub(in crate::model) fn record_ticket_use(&mut self, ticket_id: u128, order: u128) {
        if self.state.records_admissions {
            let product = self.shop().lines(order)[0].1.product;
            let used = TicketUse::new(ticket_id.into(), order.into());
            self.record_change(EventKind::TermsChanged, product, &Definition::TicketUse(used));
        }
    }

    /// Returns whether the ticket was unused.
    pub(super) fn repeat_ticket_use(&mut self, used: &TicketUse) -> Result<bool, Answer> {
        let is_unused = self.shop().is_unused_ticket(used.ticket().0);
        if is_unused {
            self.check_space(2).map_or(Ok(()), Err)?;
            self.store_marks(ticket_marks(used.ticket().0, used.order().0));
        }
        Ok(is_unused)
    }

    /// Returns whether the giver had the ticket.
    pub(super) fn repeat_ticket_move(&mut self, ticket: &TicketMove) -> bool {
        let (giver, receiver) = (ticket.giver().0, ticket.receiver().0);
        let had_ticket = self.owns_ticket(ticket.name, giver);
        if !self.state.lines.contains_key(&ticket.name) {
            return false;
        }
        self.spend_lost_places(ticket.name, giver);
        let line = self.line_mut(ticket.name);
        if giver == receiver {
            line.public.used += u64::from(had_ticket);
        } else if had_ticket {
            line.withdraw(receiver);
            line.promises
                .iter_mut()
                .filter(|it| it.user == giver)
                .for_each(|it| it.user = receiver);
            let named = line.named.remove(&giver);
            line.named.extend(named.map(|units| (receiver, units)));
        }
        line.withdraw(giver);
        had_ticket
    }

    /// Gives a line that was just stored as a hold its tier, if the row has one for it.
    pub(super) fn repeat_tier(&mut self, line: &TakeOverItem, tiers: &[TakeOverItem]) {
        let Some(item) = tiers.iter().find(|item| item.line() == line.line()) else { return };
        let Ok(tier) = u8::try_from(item.detail()) else { return };
        // It does not matter whether the units are still set aside now.
        let time_ms = std::mem::take(&mut self.at.time_ms);
        let wanted = item.quantity().min(line.quantity()).into();
        let own_tier = self.state.records[&id_of(line)].round_line.map_or(tier, |_| 0);
        let units = self.take_set_aside(line.product().0, own_tier, wanted);
        self.at.time_ms = time_ms;
        let record = self.record_mut(id_of(line));
        record.tier = tier;
        record.set_aside_units = units;
    }

    fn owns_ticket(&self, name: SaleName, user: u64) -> bool {
        let promise = self.state.lines.get(&name).and_then(|line| line.promise(user));
        promise.is_some_and(|it| it.latest_ms.is_some())
    }
}
