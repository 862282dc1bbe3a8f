//! The answers about sales, tickets, bans, rate limits and lines.

use crate::ban::BanTerms;
use crate::line::{LinePhase, WaitStage};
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

    /// A user has joined a line.
    pub fn joined_line(at: LedgerPosition, line_id: u64, number: u64, is_late: bool) -> Self {
        Self::new(Status::Done, at).with_numbers(number, is_late.into(), line_id)
    }

    /// A line has a ticket for the user. It is valid for `units` units until `latest_ms`.
    pub fn admitted(
        at: LedgerPosition,
        line_id: u64,
        tier: u8,
        units: u32,
        latest_ms: u64,
    ) -> Self {
        let answer = Self::new(Status::Done, at).with_aux(tier.into());
        answer.with_numbers(latest_ms, units.into(), line_id)
    }

    /// A user has a place and no ticket yet. `ahead` is 0 before the draw.
    pub fn waiting_in_line(stage: WaitStage, ahead: u64, retry_after_ms: u32) -> Self {
        Self::queueing().with_aux(retry_after_ms).with_numbers(stage as u64, ahead, 0)
    }

    /// A line does not allow a change in this phase.
    pub fn wrong_phase(at: LedgerPosition, phase: LinePhase) -> Self {
        Self::new(Status::WrongPhase, at).with_aux(phase as u32)
    }

    /// The tier in the ticket (for `Done` after a claim).
    pub fn admitted_tier(&self) -> u8 {
        self.aux() as u8
    }

    /// Why the user waits (for `Queueing`). `None` if the request had no place.
    pub fn wait_stage(&self) -> Option<WaitStage> {
        u8::try_from(self.numbers()[0]).ok().and_then(WaitStage::from_byte)
    }

    /// The phase of the line (for `WrongPhase`). `None` if this version does not know it.
    pub fn line_phase(&self) -> Option<LinePhase> {
        u8::try_from(self.aux()).ok().and_then(LinePhase::from_byte)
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
