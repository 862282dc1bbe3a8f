//! The outcomes of the requests about sales, bans and lines.

use std::time::Duration;

use super::declaration::{is_done, outcomes};
use super::reservations::SECRET_ADVICE;
use crate::Status::*;
use crate::line::{LinePhase, Place, WaitStage, WishObstacle};
use crate::report::ReportStatus as Is;
use crate::report::{refusal, success};
use crate::response::LedgerPosition;
use crate::sale::RateScope;
use crate::ticket::{Ticket, TicketFault};

outcomes! {
    /// The result of a request that changes the settings or the keys of a sale, or removes it.
    #[must_use = "only Done means that the drop is as requested"]
    SaleOutcome {
        /// The sale is as requested.
        Done { changed: bool, at: LedgerPosition } = (Done, _) => success(Is::Done);
        /// The sale does not exist.
        UnknownSale { at: LedgerPosition } = (UnknownSale, _) => refusal(Is::UnknownSale);
        /// The sale has a key with this id and another secret. Use a new id.
        KeyConflict { at: LedgerPosition } = (IdConflict, _) => refusal(Is::KeyConflict);
        /// The sale cannot be removed, because this many of its `products` are not retired. Retire
        /// them, or remove them from the sale.
        InUse { products: u64, at: LedgerPosition } = (SaleInUse, _) => refusal(Is::SaleInUse);
    }

    /// The result of calling a drop off.
    #[must_use = "only Done means that the drop is called off"]
    CallOffOutcome {
        /// The drop sells nothing any more, and none of its holds can be paid.
        Done { changed: bool, at: LedgerPosition } = (Done, _) => success(Is::Done);
        /// No drop and no sale has the name.
        UnknownSale { at: LedgerPosition } = (UnknownSale, _) => refusal(Is::UnknownSale);
        /// The name belongs to a sale. Nothing was done.
        NotADrop { at: LedgerPosition } = (WrongPhase, _) => refusal(Is::WrongPhase)
            .detail("Only a drop can be called off. End a stored sale with `sluice drop end`.");
    }

    /// The result of removing a product from a sale.
    #[must_use = "only Done means that the product was removed"]
    SaleProductOutcome {
        /// The product was removed. The removal of a retired product has no event.
        Done { sequence: u64, at: LedgerPosition } = (Done, _) => success(Is::Done);
        /// The sale does not exist.
        UnknownSale { at: LedgerPosition } = (UnknownSale, _) => refusal(Is::UnknownSale);
        /// The product does not exist.
        UnknownProduct { at: LedgerPosition } = (UnknownProduct, _) => refusal(Is::UnknownProduct);
        /// The product belongs to another sale.
        InOtherSale { at: LedgerPosition } = (InOtherSale, _) => refusal(Is::InOtherSale);
    }

    /// The result of adding or removing a ban.
    #[must_use = "only Done means that the ban was added or removed"]
    BanOutcome {
        /// The ban was added or removed. This applies to all later commands in the log.
        Done { changed: bool, at: LedgerPosition } = (Done, _) => success(Is::Done);
        /// The user is a buyer key of another secret than the cluster's, so its ban would stop
        /// nobody. Nothing was done.
        SecretChanged { secret_id: u32, known_secret_id: u32, at: LedgerPosition } = (InUse, _)
            => refusal(Is::SecretChanged).detail(SECRET_ADVICE);
    }

    /// The result of a request that creates, changes or removes a line.
    #[must_use = "only Done means that the waiting room is as requested"]
    LineOutcome {
        /// The line is as requested.
        Done { changed: bool, at: LedgerPosition } = (Done, _) => success(Is::Done);
        /// The sale does not exist.
        UnknownSale { at: LedgerPosition } = (UnknownSale, _) => refusal(Is::UnknownSale);
        /// The sale has no line that could take the value of a beacon.
        UnknownLine { at: LedgerPosition } = (UnknownLine, _) => refusal(Is::UnknownLine);
        /// The line does not allow this change in its `phase`.
        WrongPhase { phase: LinePhase, at: LedgerPosition } = (WrongPhase, _)
            => refusal(Is::WrongPhase).detail(
                "the announcement can change only until the early list closes, and the value of \
                 the beacon only from then until the start",
            );
    }

    /// The result of joining a line.
    #[must_use = "the user needs the place to get a ticket"]
    JoinLineOutcome {
        /// The user is in the line, and `place` proves it. A majority of the nodes has stored the
        /// join.
        Joined { place: Place, at: LedgerPosition } = (Done, _) => success(Is::Joined);
        /// The sale does not exist, or has no line.
        UnknownLine { at: LedgerPosition } = (UnknownLine, _) => refusal(Is::UnknownLine);
        /// The user is banned.
        Banned { until_ms: u64, reason: u32, at: LedgerPosition } = (Banned, _)
            => refusal(Is::Banned);
        /// The sale has closed, or has no product that is not retired.
        Closed { at: LedgerPosition } = (Closed, _) => refusal(Is::Closed)
            .detail("the drop has closed, or has no product that is not retired");
        /// The user has reached the rate limit of the sale. Nothing was done.
        Limited { retry_after: Duration } = (Limited, _)
            => refusal(Is::Limited).scope(RateScope::User);
        /// The drop lets nobody join this draw before `opens_ms`.
        NotOpen { opens_ms: u64, opens_in_ms: u64, at: LedgerPosition } = (NotOpen, _)
            => refusal(Is::NotOpen).with_schedule(opens_ms);
    }

    /// The result of presenting a place.
    #[must_use = "the user needs the ticket to hold units"]
    ClaimOutcome {
        /// It is the user's turn. The ticket allows one reservation of up to `units` units. These
        /// are fewer than the user has asked for if the stock or the user's limit allows no more.
        Admitted { ticket: Ticket, units: u32, at: LedgerPosition } = (Done, _)
            => success(Is::Admitted);
        /// The line cannot promise the products that the claim names. This is not final, and the
        /// user can name others.
        Blocked { obstacle: WishObstacle, retry_after: Duration } = (Queueing, _) if obstacle
            => success(Is::Queueing);
        /// No product has one of the names in the claim.
        UnknownProduct { at: LedgerPosition } = (UnknownProduct, _) => refusal(Is::UnknownProduct);
        /// The user keeps the place, and has no ticket yet. `stage` says why. `ahead` is the
        /// estimated number of places ahead, and `None` before the draw.
        Queueing { stage: WaitStage, ahead: Option<u64>, retry_after: Duration } = (Queueing, _)
            => success(Is::Queueing);
        /// The turn of the place is over: its ticket was used or given back, or the user was absent
        /// for longer than the line forgives. The user can join again.
        PlacePassed { at: LedgerPosition } = (PlacePassed, _) => refusal(Is::PlacePassed);
        /// The place is forged, or belongs to another user, sale or line.
        BadPlace { fault: TicketFault, at: LedgerPosition } = (BadTicket, _)
            => refusal(Is::BadPlace);
        /// The user has as many units as allowed of each product that has free units, or may not
        /// have the units that the claim names.
        LimitReached { at: LedgerPosition } = (LimitReached, _) => refusal(Is::LimitReached);
        /// The sale does not exist, or has no line.
        UnknownLine { at: LedgerPosition } = (UnknownLine, _) => refusal(Is::UnknownLine);
        /// The user is banned.
        Banned { until_ms: u64, reason: u32, at: LedgerPosition } = (Banned, _)
            => refusal(Is::Banned);
        /// The sale has closed, or has no product that is not retired.
        Closed { at: LedgerPosition } = (Closed, _) => refusal(Is::Closed);
        /// The user has reached the rate limit of the sale. Nothing was done.
        Limited { retry_after: Duration } = (Limited, _)
            => refusal(Is::Limited).scope(RateScope::User);
    }

    /// The result of binding a ticket to a user.
    #[must_use = "the user needs the new ticket to hold units"]
    BindTicketOutcome {
        /// The user has a valid ticket of the line, for one reservation of up to `units` units.
        Admitted { ticket: Ticket, units: u32, at: LedgerPosition } = (Done, _)
            => success(Is::Admitted);
        /// With `NotAdmitted`, the ticket was used, has expired, or is bound to another user. With
        /// another fault, the line has not signed it.
        BadTicket { fault: TicketFault, at: LedgerPosition } = (BadTicket, _)
            => refusal(Is::BadTicket).with_advice_for(fault);
        /// The sale does not exist, or has no line.
        UnknownLine { at: LedgerPosition } = (UnknownLine, _) => refusal(Is::UnknownLine);
        /// The user is banned.
        Banned { until_ms: u64, reason: u32, at: LedgerPosition } = (Banned, _)
            => refusal(Is::Banned);
        /// The sale has closed.
        Closed { at: LedgerPosition } = (Closed, _) => refusal(Is::Closed);
        /// The owner of the ticket has reached the rate limit of the sale. Nothing was done.
        Limited { retry_after: Duration } = (Limited, _)
            => refusal(Is::Limited).scope(RateScope::User);
    }

    /// The result of giving a ticket back.
    #[must_use = "only Done means that the waiting room promises nothing to the place"]
    LeaveLineOutcome {
        /// The place has no unused ticket and no claim any more. A reservation stays.
        Done { changed: bool, at: LedgerPosition } = (Done, _) => success(Is::Done);
        /// The place is forged, or belongs to another user, sale or line.
        BadPlace { fault: TicketFault, at: LedgerPosition } = (BadTicket, _)
            => refusal(Is::BadPlace);
        /// The sale does not exist, or has no line.
        UnknownLine { at: LedgerPosition } = (UnknownLine, _) => refusal(Is::UnknownLine);
        /// The user has reached the rate limit of the sale. Nothing was done.
        Limited { retry_after: Duration } = (Limited, _)
            => refusal(Is::Limited).scope(RateScope::User);
    }
}

is_done!(
    CallOffOutcome,
    SaleOutcome,
    SaleProductOutcome,
    BanOutcome,
    LineOutcome,
    LeaveLineOutcome
);

impl JoinLineOutcome {
    /// The place, if the user has joined.
    pub fn place(&self) -> Option<Place> {
        if let Self::Joined { place, .. } = self { Some(*place) } else { None }
    }
}

impl ClaimOutcome {
    /// The ticket, if the user is admitted.
    pub fn ticket(&self) -> Option<Ticket> {
        if let Self::Admitted { ticket, .. } = self { Some(*ticket) } else { None }
    }
}

impl BindTicketOutcome {
    /// The ticket, if the user has one.
    pub fn ticket(&self) -> Option<Ticket> {
        if let Self::Admitted { ticket, .. } = self { Some(*ticket) } else { None }
    }
}
