//! The answers about sales, tickets, bans and rate limits.

use crate::ban::BanTerms;
use crate::response::{Answer, LedgerPosition, Status};
use crate::sale::RateScope;
use crate::ticket::TicketFault;

impl Answer {
    /// A command about a sale or a ban succeeded. Such a command creates no event, so the answer
    /// says whether it has changed anything.
    pub fn done_without_event(at: LedgerPosition, has_changed: bool) -> Self {
        Self::new(Status::Done, at).with_numbers(0, has_changed.into(), 0)
    }

    /// The user is banned.
    pub fn banned(at: LedgerPosition, terms: &BanTerms) -> Self {
        Self::new(Status::Banned, at).with_numbers(terms.until_ms, terms.reason.into(), 0)
    }

    /// The request has no valid ticket.
    pub fn bad_ticket(at: LedgerPosition, fault: TicketFault) -> Self {
        Self::new(Status::BadTicket, at).with_aux(fault as u32)
    }

    /// The sale cannot be removed, because this many of its products are not retired.
    pub fn sale_in_use(at: LedgerPosition, products: u64) -> Self {
        Self::new(Status::SaleInUse, at).with_numbers(products, 0, 0)
    }

    /// Nothing was done, because a rate limit is reached.
    pub fn limited(scope: RateScope, retry_after_ms: u32) -> Self {
        Self::new(Status::Limited, LedgerPosition::default()).with_aux(retry_after_ms).with_numbers(
            scope as u64,
            0,
            0,
        )
    }

    /// Whether a command about a sale or a ban has changed anything (for `Done`).
    pub fn has_changed(&self) -> bool {
        self.numbers()[1] != 0
    }

    /// When the ban ends in ledger time, in milliseconds since 1970 (for `Banned`). 0 = never.
    pub fn banned_until_ms(&self) -> u64 {
        self.numbers()[0]
    }

    /// The reason of the ban, a code that the shop defines (for `Banned`).
    pub fn ban_reason(&self) -> u32 {
        self.numbers()[1] as u32
    }

    /// What is wrong with the ticket (for `BadTicket`). `None` if this version does not know it.
    pub fn ticket_fault(&self) -> Option<TicketFault> {
        u8::try_from(self.aux()).ok().and_then(TicketFault::from_byte)
    }

    /// Which limit is reached (for `Limited`). `None` if this version does not know it.
    pub fn rate_scope(&self) -> Option<RateScope> {
        u8::try_from(self.numbers()[0]).ok().and_then(RateScope::from_byte)
    }
}
