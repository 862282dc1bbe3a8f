//! The ledger as a view for the rule.

use sluice_protocol::ProductId;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::ticket::TicketFault;

use super::Market;
use super::rule::AdmissionView;
use crate::state::catalogue::is_of_drop;
use crate::views::demand::{LentTicket, LimitScope, ProductDemand};
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::Refusal;

/// The ledger as the request of one user meets it. It knows all facts.
pub(crate) struct LedgerView<'a> {
    pub(crate) market: &'a Market<'a>,
    pub(crate) user: u64,
    pub(crate) lent_tickets: &'a [LentTicket],
    /// It is looked up once for all items.
    pub(crate) ban: Option<Refusal>,
    /// The sales in which the request uses a ticket, and so must respect the promises of a room.
    pub(crate) ticket_sales: &'a [u64],
    /// The sales in which a key of the request is at its limit. They are looked up once too.
    pub(crate) key_refusals: &'a [(LimitScope, Refusal)],
}

impl<'a> LedgerView<'a> {
    /// A view without bans, rooms and keys. `check_units` asks about no ban and no room.
    #[inline(always)]
    pub(crate) fn of_user(market: &'a Market<'a>, user: u64) -> Self {
        Self { market, user, lent_tickets: &[], ban: None, ticket_sales: &[], key_refusals: &[] }
    }
}

impl AdmissionView for LedgerView<'_> {
    #[inline]
    fn position(&self) -> LedgerPosition {
        self.market.log.position()
    }

    #[inline]
    fn clock_ms(&self) -> u64 {
        self.market.log.now_ms()
    }

    #[inline]
    fn ban(&self) -> Option<Refusal> {
        self.ban
    }

    #[inline]
    fn line_fault(&self, item: &ProductDemand) -> Option<TicketFault> {
        let holder = LentTicket::holder_in(self.lent_tickets, item.sale, self.user);
        let tier = item.ticket.tier();
        let fault = self.market.rooms.ticket_fault(item.sale, holder, tier, item.ticket_units);
        fault.filter(|_| !self.market.sales.is_room_off(item.sale))
    }

    #[inline(always)]
    fn takes_promised_units(&self, part: &ProductDemand) -> bool {
        if !self.market.rooms.has_rooms() {
            return false;
        }
        // The round keeps its promised units from usual orders.
        if !is_of_drop(part.round) && self.market.stock.get(part.known_slot()).has_usual_orders() {
            return false;
        }
        let product = (part.known_slot(), part.tier);
        let growth = part.growth();
        let mut sales = self.ticket_sales.iter();
        sales.any(|sale| {
            let holder = LentTicket::holder_in(self.lent_tickets, *sale, self.user);
            self.market.room_check().takes_promised(*sale, product, growth, Some(holder))
                && !self.market.sales.is_room_off(*sale)
        })
    }

    #[inline]
    fn product_units(&self, part: &ProductDemand) -> u64 {
        let round = part.round;
        mutant!(RoundKeepsBuyers => let round = crate::state::catalogue::NO_ROUND);
        self.market.limit_check().product_units_in(round, self.user, part.known_slot())
    }

    #[inline]
    fn sale_units(&self, part: &ProductDemand) -> u64 {
        self.market.limit_check().units_in(part.scope(), self.user)
    }

    #[inline]
    fn key_refusal(&self, part: &ProductDemand) -> Option<Refusal> {
        let found = self.key_refusals.iter().find(|(scope, _)| *scope == part.scope());
        found.map(|(_, refusal)| *refusal)
    }
}

impl Market<'_> {
    /// Returns `Queueing` while a consumer group of the product lags too much. It tells a buyer to
    /// try again, which is useless if any item is refused. So this check follows the rule.
    #[inline]
    pub(crate) fn check_lag(&self, product: u64) -> Result<(), Refusal> {
        if self.groups.any_exceeds_lag_limit(ProductId(product), self.log.sequence()) {
            return Err(Refusal::GroupLags);
        }
        Ok(())
    }
}
