//! Verifies tickets. It reads their bytes at the documented offsets and computes the signature
//! itself, so it shares no code with the server's check.
//!
//! Deliberately not here: the order in which the server checks the faults. Any true fault is a
//! correct answer.

use std::ops::RangeInclusive;

use sluice_ledger::command::TicketVerdict;
use sluice_protocol::ticket::{Ticket, TicketFault};
use sluice_protocol::{Answer, Status, UserId};

use super::access::ModelSale;
use super::horizon::id_time_ms;
use super::signature::signature;

/// The faults that depend on the state of a line, and not on the bytes of a ticket.
pub(super) const LINE_FAULTS: [TicketFault; 2] =
    [TicketFault::NotAdmitted, TicketFault::TooManyUnits];

/// Whether a verdict on the ticket of a request is true at one of these ledger times. `sale` is the
/// sale of the requested product.
pub(super) fn is_verdict_true(
    verdict: TicketVerdict,
    (ticket, user): (&Ticket, UserId),
    order: u128,
    sale: Option<&ModelSale>,
    times_ms: &RangeInclusive<u64>,
) -> bool {
    let bytes = ticket.to_bytes();
    let number = |from: usize, to: usize| {
        bytes[from..to].iter().rev().fold(0, |number, byte| number << 8 | u128::from(*byte))
    };
    let (earliest_ms, latest_ms, id) =
        (number(48, 56) as u64, number(56, 64) as u64, number(64, 80));
    // A sale with a line accepts only the key of the line, which has the highest id.
    let (key_id, line_secret) =
        (number(4, 8) as u32, sale.and_then(|sale| sale.line_secret.as_ref()));
    let presale = sale.iter().flat_map(|sale| &sale.presale_secrets).find(|(own, heir)| {
        Some(heir) == line_secret && signature(own, &bytes[..80]) == bytes[80..]
    });
    let secret = match line_secret {
        Some(secret) => (key_id == u32::MAX).then_some(presale.map_or(secret, |it| &it.0)),
        None => sale.and_then(|sale| sale.keys.get(&key_id)),
    };
    let has_fault = |fault: TicketFault| match fault {
        TicketFault::Missing => false,
        // The checker `lines` decides whether the line has a ticket.
        TicketFault::NotAdmitted | TicketFault::TooManyUnits => line_secret.is_some(),
        TicketFault::Malformed => {
            (bytes[0], number(2, 4)) != (1, 0)
                || id != 0 && id_time_ms(id, earliest_ms) != Some(earliest_ms)
        }
        TicketFault::WrongSale => sale.is_none_or(|sale| sale.name.bytes() != bytes[8..40]),
        TicketFault::WrongUser => number(40, 48) != u128::from(user.0),
        TicketFault::WrongReservation => id != 0 && id != order,
        TicketFault::TooEarly => *times_ms.start() < earliest_ms,
        TicketFault::Expired => *times_ms.end() > latest_ms,
        TicketFault::UnknownKey => secret.is_none(),
        TicketFault::BadSignature => {
            secret.is_some_and(|secret| signature(secret, &bytes[..80]) != bytes[80..])
        }
    };
    match verdict {
        TicketVerdict::Absent => false,
        TicketVerdict::Invalid(fault) => TicketFault::from_byte(fault).is_some_and(has_fault),
        TicketVerdict::SingleUse(_) if id == 0 => false,
        TicketVerdict::Valid(tier) | TicketVerdict::SingleUse(tier) => {
            let is_timeless = |fault: &_| {
                !matches!(fault, TicketFault::TooEarly | TicketFault::Expired)
                    && !LINE_FAULTS.contains(fault)
            };
            // The line decides about the end of its tickets, because a standstill moves it.
            let latest_ms = if line_secret.is_some() { u64::MAX } else { latest_ms };
            tier == bytes[1]
                && earliest_ms.max(*times_ms.start()) <= latest_ms.min(*times_ms.end())
                && !TicketFault::ALL.iter().copied().filter(is_timeless).any(has_fault)
        }
    }
}

/// Whether an answer refuses a reservation because of the state of a line.
pub fn is_line_refusal(answer: &Answer) -> bool {
    answer.status() == Some(Status::BadTicket)
        && answer.ticket_fault().is_some_and(|fault| LINE_FAULTS.contains(&fault))
}
