//! The ledger as a view for the rule, and what its products offer.

use sluice_protocol::ProductId;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::ticket::TicketFault;

use super::Market;
use super::rule::{AdmissionView, NO_COMPONENTS, check_item, check_units};
use crate::state::catalogue::is_of_drop;
use crate::state::records::OutcomeRecord;
use crate::views::demand::{LentTicket, LimitScope, ProductDemand};
use crate::vocabulary::command::{ReserveCommand, TicketVerdict};
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::Refusal;

/// The ledger as the request of one user meets it. It knows all facts.
pub(crate) struct LedgerView<'a> {
    pub(super) market: &'a Market<'a>,
    pub(super) user: u64,
    pub(super) lent_tickets: &'a [LentTicket],
    /// It is looked up once for all items.
    pub(super) ban: Option<Refusal>,
    /// The sales in which the request uses a ticket, and so must respect the promises of a room.
    pub(super) ticket_sales: &'a [u64],
    /// The sales in which a key of the request is at its limit. They are looked up once too.
    pub(super) key_refusals: &'a [(LimitScope, Refusal)],
}

impl<'a> LedgerView<'a> {
    /// A view without bans, rooms and keys. [`check_units`] asks about no ban and no room.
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

/// Whether a check of a reserve protects the units that a room has promised.
#[derive(Clone, Copy)]
pub(crate) enum Promises {
    Checked,
    /// The caller checks them afterwards, as formats 1 and 2 do.
    Skipped,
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

    /// Decides a reserve of the product in this slot, which is not compound.
    #[inline(always)]
    pub(crate) fn check_reserve(
        &self,
        command: &ReserveCommand,
        slot: u32,
        promises: Promises,
    ) -> Result<(), Refusal> {
        let ReserveCommand { user, quantity, ticket, .. } = *command;
        let item = self.single_demand(slot, quantity, ticket);
        let own_sale = [item.sale];
        let ticket_sales: &[u64] = match promises {
            Promises::Checked => &own_sale,
            Promises::Skipped => &[],
        };
        let ban = self.limit_check().ban_refusal(user);
        let view = LedgerView { ban, ticket_sales, ..LedgerView::of_user(self, user) };
        check_item(&view, &item, NO_COMPONENTS)
    }

    /// Decides whether an expired hold of one portion can have its units again.
    pub(crate) fn check_expired_hold(&self, hold: &OutcomeRecord) -> Result<(), Refusal> {
        let ticket = TicketVerdict::Valid(hold.tier());
        let item = self.single_demand(hold.product, hold.quantity, ticket);
        check_units(&LedgerView::of_user(self, hold.user), &item, NO_COMPONENTS)
    }

    #[inline(always)]
    fn single_demand(&self, slot: u32, quantity: u32, ticket: TicketVerdict) -> ProductDemand {
        let product = self.stock.get(slot);
        let offer = self.limit_check().offer_of(product, ticket.tier());
        ProductDemand::single(slot, product.sale(), offer, quantity, ticket)
    }
}
