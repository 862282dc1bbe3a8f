//! The credentials of a basket: which ticket each product uses, and what the rooms say to them.

use sluice_protocol::ticket::{Ticket, TicketFault};

use super::access::{AccessCheck, AccessRejection, ReserveAttempt};
use super::basket_attempt::TicketPick;
use super::basket_decision::{BasketDecision, BasketScratch};
use super::reserve_decision::DecisionContext;
use super::room_passage::TicketedUnits;
use crate::ledger::demand::ProductDemand;
use crate::ledger::outcome::Refusal;

impl BasketScratch {
    /// Long runs of purchases have the room of the last decision.
    pub(super) fn prefetch_tickets<'a>(&self, tickets: impl Iterator<Item = &'a Ticket>) {
        let sale = self.seen.first().and_then(|it| it.as_ref()?.rules()?.sale.as_ref());
        if let Some(table) = sale.and_then(|sale| sale.tickets.as_ref()) {
            table.prefetch(tickets.map(|ticket| ticket.claims().user.0));
        }
    }
}

impl BasketDecision<'_> {
    /// Gives each product of a purchase the first ticket of its sale. A sale that requires none
    /// takes only a valid one, for its tier. The log has the id of only one single-use ticket.
    #[inline(never)]
    pub(super) fn pick_tickets(&mut self) {
        let BasketScratch { demand, seen, .. } = &*self.scratch;
        let DecisionContext { published, applied, .. } = self.context;
        let user = self.whole.command.user;
        let mut single_use = None;
        self.basket.picks.clear();
        for (wanted, product) in demand.ordered().iter().zip(seen) {
            let Some(product) = product else { continue };
            let own = self.basket.tickets.iter().find(|ticket| product.is_in_sale_of(ticket));
            let Some(&ticket) = own else { continue };
            let access = self.context.access_check(product.rules(), Some(&ticket), applied);
            let lender = published.lender_of(&ticket, user);
            let attempt = self.basket.attempt_in(wanted.sale, self.whole);
            attempt.borrows_ticket = lender.is_some();
            access.record_verdict(attempt);
            let fault = attempt.command.ticket.fault(false);
            if fault.is_some() && !access.sale.is_some_and(|sale| sale.settings.requires_ticket) {
                continue;
            }
            if ticket.claims().reservation.is_some() && *single_use.get_or_insert(ticket) != ticket
            {
                continue;
            }
            let tickets = access.sale.and_then(|sale| sale.tickets.as_deref());
            let tickets = tickets.filter(|_| matches!(fault, None | Some(TicketFault::Expired)));
            let checked = tickets.filter(|it| it.summary().checks_keys && !self.basket.waits());
            self.basket.picks.push(TicketPick {
                product: wanted.product,
                holder: lender.unwrap_or(user),
                ticket,
                line: checked.filter(|_| fault.is_none()).map(|it| (wanted.sale, it.line_id)),
                needs_ledger: tickets.is_some() && checked.is_none(),
            });
        }
        // A command has space for the id of a ticket or for a line.
        for pick in self.basket.picks.iter_mut().filter(|_| single_use.is_some()) {
            pick.needs_ledger |= pick.line.take().is_some();
        }
        let cart = self.basket.cart.as_mut().expect("a purchase is a cart");
        cart.terms.ticket_id =
            single_use.and_then(|it| it.claims().reservation).map_or(0, |id| id.0);
    }

    /// Calls `check` for each known and ordered product that has a sale, or to which the ticket
    /// applies. The products of one sale share their attempt, so they pay its rate limits once.
    pub(super) fn for_ordered(
        &mut self,
        mut check: impl FnMut(
            &AccessCheck<'_>,
            &mut ReserveAttempt,
            &mut ProductDemand,
        ) -> Result<(), AccessRejection>,
    ) -> Result<(), AccessRejection> {
        let BasketScratch { demand, seen, .. } = &mut *self.scratch;
        let ordered = &seen[..demand.ordered().len()];
        // Outside purchases, a ticket applies to the products in its sale, or else to all.
        let single = self.ticket.filter(|_| self.basket.tickets.is_empty());
        let applies_to_all = single.is_some_and(|ticket| {
            !ordered.iter().flatten().any(|product| product.is_in_sale_of(ticket))
        });
        for (wanted, product) in demand.products.iter_mut().zip(ordered) {
            let Some(product) = product else { continue };
            if wanted.sale == 0 && !applies_to_all {
                continue;
            }
            let pick =
                self.basket.picks.iter().find(|pick| pick.product == wanted.product).copied();
            let ticket = match &pick {
                Some(pick) => Some(&pick.ticket),
                None => single.filter(|it| applies_to_all || product.is_in_sale_of(it)),
            };
            let access = self.context.access_check(product.rules(), ticket, self.context.applied);
            check(&access, self.basket.attempt_in(wanted.sale, self.whole), wanted)?;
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
        if has_bad_ticket && self.is_like_reserve() {
            return Ok(None);
        }
        Ok(self.context.access_check(None, None, self.context.applied).ban(self.whole))
    }

    pub(super) fn record_verdicts(&mut self) {
        let result = self.for_ordered(|access, attempt, wanted| {
            access.record_verdict(attempt);
            wanted.ticket = attempt.command.ticket;
            Ok(())
        });
        result.expect("recording a verdict rejects nothing");
        for (nth, item) in self.basket.items.iter_mut().enumerate() {
            item.reserve.ticket = self.scratch.demand.of_item(nth).ticket;
        }
    }

    /// Asks the room of each ordered product that has a verdict.
    #[inline(never)]
    pub(super) fn pass_rooms(&mut self) {
        let mut passages = std::mem::take(&mut self.scratch.passages);
        let demand = &self.scratch.demand;
        let has_components = demand.products.len() > demand.ordered().len();
        // Few baskets have several items.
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
        let BasketScratch { demand, passages, .. } = &*self.scratch;
        passages.iter().any(|(product, passage)| {
            let wanted = demand.ordered().iter().find(|wanted| wanted.product == *product);
            self.basket.cart.is_some() && wanted.is_some_and(|it| passage.needs_ledger(it))
        })
    }

    /// Whether no verdict needs a ReadIndex, because the log checks the key of each ticket.
    pub(super) fn has_checked_keys(&self) -> bool {
        let is_checked = |ticket: &Ticket| {
            self.basket.picks.iter().any(|pick| pick.ticket == *ticket && pick.line.is_some())
        };
        let tickets = &self.basket.tickets;
        !tickets.is_empty() && tickets.iter().all(is_checked)
    }
}
