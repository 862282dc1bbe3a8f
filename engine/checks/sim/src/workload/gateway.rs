//! The simulated shop's drops with tickets, and its gateway, which issues tickets and rotates keys.
//!
//! Everything here is computed from the plan and the virtual time. So the gateway does not know
//! whether the cluster has received a key, just as a real gateway may not.

use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::{KeySecret, Ticket, TicketClaims, TicketFault, TicketKey};
use sluice_protocol::{ProductId, ReservationId, UserId};

use crate::clock::START_MS;
use crate::plan::RunPlan;
use crate::random::SimRng;

/// The number of keys that each drop uses during a run, one after the other.
pub(super) const KEYS: u32 = 4;

/// The tiers for which products have terms. Tickets also name the next one.
pub(super) const TIERS: u64 = 2;

/// The names of the drops. The last one never opens, so that it can be removed.
pub(super) fn sale_names() -> [SaleName; 3] {
    ["main", "side", "spare"].map(|name| SaleName::new(name).expect("the name is valid"))
}

/// The drop that a ticket for this product names.
pub(super) fn usual_sale(plan: &RunPlan, product: u64) -> SaleName {
    sale_names()[usize::from(product != plan.main_product())]
}

/// The ledger time at this virtual time, if no clock is wrong.
pub(super) fn ledger_ms(at_us: u64) -> u64 {
    START_MS + at_us / 1000
}

/// The virtual time at which the gateway starts to use this key. The first key has the id 1.
pub(super) fn key_begins_us(plan: &RunPlan, key_id: u32) -> u64 {
    u64::from(key_id - 1) * plan.span_us.div_ceil(KEYS.into())
}

/// The secret of a key. Drops have different secrets for the same id.
pub(super) fn secret(sale: SaleName, key_id: u32) -> KeySecret {
    KeySecret(sale.bytes().map(|byte| byte ^ key_id as u8))
}

/// Issues a ticket for a hold that is first sent at `at_us`. Half of the tickets are for a single
/// use. Some are older than the newest key, and some expire soon.
pub(super) fn issue(
    plan: &RunPlan,
    random: &mut SimRng,
    (product, user): (ProductId, UserId),
    at_us: u64,
) -> Ticket {
    let issued_us = at_us.saturating_sub(random.log_uniform(1000, plan.span_us / 8));
    let key_id = (1..=KEYS).rfind(|id| key_begins_us(plan, *id) <= issued_us).unwrap_or(1);
    let earliest_ms = ledger_ms(issued_us) - 500;
    let id = ReservationId::with_time(earliest_ms, random.next_u64().into());
    let claims = TicketClaims {
        sale: usual_sale(plan, product.0),
        user,
        tier: random.below(TIERS + 2) as u8,
        earliest_ms,
        latest_ms: ledger_ms(at_us) + random.log_uniform(200, 120_000),
        reservation: random.chance(1, 2).then_some(id),
    };
    sign(key_id, &claims)
}

/// Chooses a fault that [`spoil`] can give to a ticket.
pub(super) fn draw_fault(random: &mut SimRng) -> TicketFault {
    let needs_no_line =
        |fault: &_| !matches!(fault, TicketFault::NotAdmitted | TicketFault::TooManyUnits);
    *random.pick(&TicketFault::ALL.iter().copied().filter(needs_no_line).collect::<Vec<_>>())
}

/// Turns a valid ticket into one with this fault. `None` stands for a request without a ticket.
pub(super) fn spoil(ticket: Ticket, fault: TicketFault, random: &mut SimRng) -> Option<Ticket> {
    let (mut claims, mut key_id) = (ticket.claims(), ticket.key_id());
    let mut bytes = ticket.to_bytes();
    match fault {
        TicketFault::Missing => return None,
        // These faults depend on earlier uses and on the state of a line, and not on the ticket.
        TicketFault::WrongReservation | TicketFault::NotAdmitted | TicketFault::TooManyUnits => {
            return Some(ticket);
        }
        TicketFault::Malformed if random.chance(1, 2) => {
            claims.reservation = Some(ReservationId::with_time(claims.earliest_ms + 1, 1));
        }
        // The first bytes are the version, the tier and two reserved bytes.
        TicketFault::Malformed => {
            bytes[*random.pick(&[0, 2, 3])] ^= 2;
            return Some(Ticket::from_bytes(bytes));
        }
        // A bot changes its tier, or guesses the signature.
        TicketFault::BadSignature => {
            bytes[*random.pick(&[1, 80, 111])] ^= 1;
            return Some(Ticket::from_bytes(bytes));
        }
        TicketFault::WrongSale => claims.sale = sale_names()[2],
        TicketFault::WrongUser => claims.user = UserId(claims.user.0 + 1),
        TicketFault::TooEarly => {
            claims.reservation = None;
            claims.earliest_ms = claims.latest_ms;
            claims.latest_ms += 60_000;
        }
        TicketFault::Expired => claims.latest_ms = claims.earliest_ms,
        TicketFault::UnknownKey => key_id += 1,
    }
    Some(sign(key_id, &claims))
}

pub(super) fn sign(key_id: u32, claims: &TicketClaims) -> Ticket {
    TicketKey::new(key_id, &secret(claims.sale, key_id)).sign(claims)
}
