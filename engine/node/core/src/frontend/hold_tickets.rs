//! The credentials of a hold: which ticket each product uses, and what the rooms say to them.

use sluice_protocol::ticket::{Ticket, TicketFault};

use super::access::{AccessCheck, AccessRejection, SaleAccess};
use super::hold_attempt::TicketPick;
use super::hold_decision::{HoldDecider, HoldScratch};
use super::room_passage::TicketedUnits;
use crate::ledger::demand::ProductDemand;
use crate::ledger::outcome::Refusal;

impl HoldScratch {
    /// Long runs of holds have the room of the last decision.
    pub(super) fn prefetch_tickets<'a>(&self, tickets: impl Iterator<Item = &'a Ticket>) {
        let sale = self.seen.first().and_then(|it| it.as_ref()?.rules()?.sale.as_ref());
        if let Some(table) = sale.and_then(|sale| sale.tickets.as_ref()) {
            table.prefetch(tickets.map(|ticket| ticket.claims().user.0));
        }
    }
}

impl HoldDecider<'_> {
    /// Gives each product of a hold the first ticket of its sale. A sale that requires none
    /// takes only a valid one, for its tier. The log has the id of only one single-use ticket.
    #[inline(never)]
    pub(super) fn pick_tickets(&mut self) {
        let HoldScratch { demand, seen, .. } = &*self.scratch;
        let user = self.hold.user();
        let mut single_use = None;
        self.hold.picks.clear();
        for (wanted, product) in demand.ordered().iter().zip(seen) {
            let Some(product) = product else { continue };
            let own = self.hold.tickets.iter().find(|ticket| product.is_in_sale_of(ticket));
            let Some(&ticket) = own else { continue };
            let access = self.context.access_check(product.rules(), Some(&ticket));
            let lender = self.context.lender_of(&ticket, user);
            let attempt = self.hold.access_in(wanted.sale);
            attempt.borrows_ticket = lender.is_some();
            access.record_verdict(attempt);
            let fault = attempt.verdict.fault(false);
            if fault.is_some() && !access.sale.is_some_and(|sale| sale.settings.requires_ticket) {
                continue;
            }
            if ticket.claims().reservation.is_some() && *single_use.get_or_insert(ticket) != ticket
            {
                continue;
            }
            let tickets = access.sale.and_then(|sale| sale.tickets.as_deref());
            let tickets = tickets.filter(|_| matches!(fault, None | Some(TicketFault::Expired)));
            let checked =
                tickets.filter(|it| it.summary().checks_keys && !self.hold.terms().waits());
            self.hold.picks.push(TicketPick {
                product: wanted.product,
                holder: lender.unwrap_or(user),
                ticket,
                line: checked.filter(|_| fault.is_none()).map(|it| (wanted.sale, it.line_id)),
                needs_ledger: tickets.is_some() && checked.is_none(),
            });
        }
        // A command has space for the id of a ticket or for a line.
        for pick in self.hold.picks.iter_mut().filter(|_| single_use.is_some()) {
            pick.needs_ledger |= pick.line.take().is_some();
        }
        let ticket_id = single_use.and_then(|it| it.claims().reservation).map_or(0, |id| id.0);
        for command in &mut self.hold.commands {
            command.terms.ticket_id = ticket_id;
        }
    }

    /// Calls `check` for each known and ordered product that has a sale. The products of one sale
    /// share their access, so they pay its rate limits once.
    pub(super) fn for_ordered(
        &mut self,
        mut check: impl FnMut(
            &AccessCheck<'_>,
            &mut SaleAccess,
            &mut ProductDemand,
        ) -> Result<(), AccessRejection>,
    ) -> Result<(), AccessRejection> {
        let HoldScratch { demand, seen, .. } = &mut *self.scratch;
        let ordered = &seen[..demand.ordered().len()];
        for (wanted, product) in demand.products.iter_mut().zip(ordered) {
            let Some(product) = product.as_ref().filter(|_| wanted.sale != 0) else { continue };
            let pick = self.hold.picks.iter().find(|pick| pick.product == wanted.product);
            let ticket = pick.map(|pick| pick.ticket);
            let access = self.context.access_check(product.rules(), ticket.as_ref());
            check(&access, self.hold.access_in(wanted.sale), wanted)?;
        }
        Ok(())
    }

    /// Sets the verdict on the ticket of each ordered product. Returns the ban of the user.
    pub(super) fn read_credentials(&mut self) -> Result<Option<Refusal>, AccessRejection> {
        let mut ban = None;
        self.for_ordered(|access, attempt, wanted| {
            let credentials = access.read_credentials(attempt)?;
            wanted.ticket = credentials.ticket;
            ban = ban.or(credentials.ban);
            Ok(())
        })?;
        if ban.is_some() {
            return Ok(ban);
        }
        let has_bad_ticket = self.scratch.demand.products[0].ticket.fault(false).is_some();
        if has_bad_ticket && self.has_one_product() {
            return Ok(None);
        }
        Ok(self.context.access_check(None, None).ban(self.hold.user()))
    }

    pub(super) fn record_verdicts(&mut self) {
        let result = self.for_ordered(|access, attempt, wanted| {
            access.record_verdict(attempt);
            wanted.ticket = attempt.verdict;
            Ok(())
        });
        result.expect("recording a verdict rejects nothing");
        for (nth, command) in self.hold.commands.iter_mut().enumerate() {
            command.item.reserve.ticket = self.scratch.demand.of_item(nth).ticket;
        }
    }

    /// Asks the room of each ordered product that has a verdict.
    #[inline(never)]
    pub(super) fn pass_rooms(&mut self) {
        let mut passages = std::mem::take(&mut self.scratch.passages);
        let demand = &self.scratch.demand;
        let has_components = demand.products.len() > demand.ordered().len();
        // Few holds have several items.
        let several = demand.ordered().iter().filter(|_| demand.ordered().len() > 1);
        let sums: Vec<_> = several.map(|it| (it.sale, demand.ordered_in(it.sale))).collect();
        let result = self.for_ordered(|access, attempt, wanted| {
            let sum = sums.iter().find(|(sale, _)| *sale == wanted.sale);
            let units = TicketedUnits {
                product: wanted.product,
                of_product: wanted.ordered,
                of_sale: sum.map_or(wanted.ordered, |(_, units)| *units),
                has_components,
            };
            let passage = access.room_passage(attempt, wanted.ticket, units);
            wanted.ticket = passage.verdict;
            passages.push((wanted.product, passage));
            Ok(())
        });
        result.expect("a passage rejects nothing");
        self.scratch.passages = passages;
    }

    /// Whether the replica must check a cart because of the promises of a room.
    pub(super) fn has_room_doubts(&self) -> bool {
        let HoldScratch { demand, passages, .. } = &*self.scratch;
        passages.iter().any(|(product, passage)| {
            let wanted = demand.ordered().iter().find(|wanted| wanted.product == *product);
            wanted.is_some_and(|it| passage.needs_ledger(it))
        })
    }

    /// Whether no verdict needs a ReadIndex, because the log checks the key of each ticket.
    pub(super) fn has_checked_keys(&self) -> bool {
        let is_checked = |ticket: &Ticket| {
            self.hold.picks.iter().any(|pick| pick.ticket == *ticket && pick.line.is_some())
        };
        self.hold.tickets.iter().all(is_checked)
    }
}
