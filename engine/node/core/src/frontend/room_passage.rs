//! What the room of a sale says to a new order with a ticket. It is the published counterpart of
//! `find_turns` and `ticket_fault` in the ledger, and a generated test compares them.

use sluice_ledger::HolderStanding::{Ticket, Turn};
use sluice_protocol::ticket::TicketFault;

use super::access::{AccessCheck, SaleAccess};
use crate::ledger::command::TicketVerdict;
use crate::ledger::demand::ProductDemand;
use crate::ledger::outcome::Refusal;

/// The result for one ordered product.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct RoomPassage {
    /// The verdict that the rule of admission gets.
    pub(super) verdict: TicketVerdict,
    /// Why the room has no such ticket.
    pub(super) fault: Option<TicketFault>,
    doubt: RoomDoubt,
    /// Whether the tickets have changed after the position of the check, so that nothing may be
    /// refused yet.
    pub(super) is_newer: bool,
}

/// What only the ledger knows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum RoomDoubt {
    #[default]
    None,
    /// The numbers in a refusal for too few units, because some can be promised to others.
    Numbers,
    /// Whether the order needs units that are promised to others.
    Units,
    /// Which of two users has the ticket that counts.
    Holder,
}

/// What an order takes from the sale of its ticket.
#[derive(Clone, Copy)]
pub(super) struct TicketedUnits {
    pub(super) product: u64,
    pub(super) of_product: u64,
    pub(super) of_sale: u64,
    pub(super) has_components: bool,
}

impl TicketedUnits {
    /// Those of an order with one product that has no components.
    #[inline]
    pub(super) fn of_one(product: u64, units: u64) -> Self {
        Self { product, of_product: units, of_sale: units, has_components: false }
    }
}

impl RoomPassage {
    /// Whether the replica must check a product that the rule has decided in the published view.
    pub(super) fn needs_ledger(&self, wanted: &ProductDemand) -> bool {
        let has_free = wanted.offer.is_some_and(|offer| offer.state.free > 0);
        match wanted.refusal {
            _ if self.doubt == RoomDoubt::Holder => true,
            None => self.doubt == RoomDoubt::Units,
            Some(Refusal::Insufficient { .. }) => self.doubt != RoomDoubt::None && has_free,
            Some(_) => false,
        }
    }
}

impl AccessCheck<'_> {
    pub(super) fn room_passage(
        &self,
        attempt: &SaleAccess,
        verdict: TicketVerdict,
        wanted: TicketedUnits,
    ) -> RoomPassage {
        let mut passage = RoomPassage { verdict, ..RoomPassage::default() };
        let Some((sale, ticket)) = self.sale.zip(self.ticket) else { return passage };
        let is_signed = matches!(verdict, TicketVerdict::Valid(_));
        let is_judged = is_signed || verdict.fault(false) == Some(TicketFault::Expired);
        let Some(tickets) = sale.tickets.as_deref().filter(|_| is_judged) else { return passage };
        let summary = tickets.summary();
        let own = || tickets.standing(attempt.user);
        let standing =
            match attempt.borrows_ticket.then(|| tickets.standing(ticket.claims().user.0)) {
                None => own(),
                Some(lent @ Some(Ticket { .. })) if is_signed => lent,
                Some(_) if own().is_some() => {
                    return RoomPassage { doubt: RoomDoubt::Holder, ..passage };
                }
                Some(lent) => lent,
            };
        match standing {
            _ if !sale.settings.requires_ticket => {
                passage.doubt =
                    if summary.has_promises { RoomDoubt::Units } else { RoomDoubt::None };
            }
            Some(Turn { ends_ms }) if ends_ms >= summary.room_ms => {
                passage.verdict = TicketVerdict::Invalid(TicketFault::WrongReservation as u8);
            }
            _ if !is_signed => {}
            Some(Ticket { tier, units, named }) if tier == verdict.tier() => {
                let is_promised = named.0 == wanted.product
                    && wanted.of_product <= named.1.into()
                    && !wanted.has_components;
                match wanted.of_sale > units.into() {
                    true if !summary.gives_turns => passage.fault = Some(TicketFault::TooManyUnits),
                    true => passage.doubt = RoomDoubt::Units,
                    false if !summary.has_promises => {}
                    false if is_promised => passage.doubt = RoomDoubt::Numbers,
                    false => passage.doubt = RoomDoubt::Units,
                }
            }
            _ => passage.fault = Some(TicketFault::NotAdmitted),
        }
        RoomPassage { is_newer: !tickets.was_true_at(self.applied.index), ..passage }
    }
}
