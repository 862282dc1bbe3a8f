//! The kinds of senders in a sale with bots, and the answer that each of them must get.
//!
//! Deliberately not here: the bytes of their requests (`shop`).

use serde::Serialize;
use sluice_protocol::sale::RateScope;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, ReservationState, Status};

use crate::workload::scatter;

/// The scripts of an attack, each with its share of their requests in percent.
const ATTACK: [(SenderKind, u64); 7] = [
    (SenderKind::NoTicket, 25),
    (SenderKind::Forged, 20),
    (SenderKind::OtherUser, 10),
    (SenderKind::OtherId, 5),
    (SenderKind::Replay, 5),
    (SenderKind::Banned, 15),
    (SenderKind::TooMany, 20),
];

/// Who sends a request. The kinds whose names start with `Plain` request a product that needs no
/// ticket. They and `SoldOut` occur only in the measurement of the processor time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum SenderKind {
    /// A new user with a single-use ticket.
    Honest,
    /// A script without a ticket.
    NoTicket,
    /// A script whose ticket has the right claims and a wrong signature.
    Forged,
    /// A script with the ticket of another user.
    OtherUser,
    /// A script with a single-use ticket and a new id.
    OtherId,
    /// A script that sends an exact copy of a request that has got its unit.
    Replay,
    /// A banned user with a valid ticket.
    Banned,
    /// A user with a valid ticket who has a unit already, and sends many more requests.
    TooMany,
    /// A user with a valid ticket for a product that is sold out.
    SoldOut,
    /// A user who requests a product that is sold out and belongs to no sale.
    PlainSoldOut,
    /// A banned user.
    PlainBanned,
    /// A user who sends many requests.
    PlainTooMany,
}

impl SenderKind {
    /// The script that sends the request with this number in an attack.
    pub(super) fn script(number: u64) -> Self {
        let mut rest = scatter(number) % 100;
        for (kind, percent) in ATTACK {
            if rest < percent {
                return kind;
            }
            rest -= percent;
        }
        unreachable!("the shares add up to 100 %")
    }

    /// Whether `answer` is the right one for this sender. A user whose bucket has a token again
    /// passes the rate limit, and is refused by the next check.
    pub(super) fn expects(self, answer: &Answer) -> bool {
        let Some(status) = answer.status() else { return false };
        let has_fault = |fault| status == Status::BadTicket && answer.ticket_fault() == Some(fault);
        let is_limited = status == Status::Limited && answer.rate_scope() == Some(RateScope::User);
        match self {
            Self::Honest => status == Status::Reserved,
            Self::NoTicket => has_fault(TicketFault::Missing),
            Self::Forged => has_fault(TicketFault::BadSignature),
            Self::OtherUser => has_fault(TicketFault::WrongUser),
            Self::OtherId => has_fault(TicketFault::WrongReservation),
            Self::Replay => status == Status::Already && answer.state() == ReservationState::Held,
            Self::Banned | Self::PlainBanned => status == Status::Banned,
            Self::TooMany => is_limited || status == Status::LimitReached,
            Self::PlainTooMany => is_limited || status == Status::SoldOut,
            Self::SoldOut | Self::PlainSoldOut => status == Status::SoldOut,
        }
    }

    /// The name in the report.
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Honest => "honest buyer",
            Self::NoTicket => "no ticket",
            Self::Forged => "forged ticket",
            Self::OtherUser => "ticket of another user",
            Self::OtherId => "single-use ticket, another id",
            Self::Replay => "exact replay",
            Self::Banned => "banned, valid ticket",
            Self::TooMany => "too many, valid ticket",
            Self::SoldOut => "sold out, valid ticket",
            Self::PlainSoldOut => "sold out, no ticket needed",
            Self::PlainBanned => "banned, no ticket needed",
            Self::PlainTooMany => "too many, no ticket needed",
        }
    }
}

#[cfg(test)]
mod tests {
    use sluice_protocol::response::LedgerPosition;

    use super::*;

    #[test]
    fn each_script_has_its_share_of_the_attack() {
        for (kind, percent) in ATTACK {
            let requests = (0..100_000).filter(|n| SenderKind::script(*n) == kind).count() as u64;
            assert!(requests.abs_diff(percent * 1000) < 500, "{kind:?}: {requests}");
        }
    }

    #[test]
    fn only_an_honest_buyer_may_get_a_unit() {
        let reserved = Answer::reserved(LedgerPosition::default(), 1, 1);
        assert!(SenderKind::Honest.expects(&reserved));
        assert!(ATTACK.iter().all(|(kind, _)| !kind.expects(&reserved)));
    }
}
