//! Counts the active visitors of a shop that keeps its stock elsewhere.
//!
//! Each active visitor holds one *seat*, which is a unit of an ordinary product. So the number is
//! exact for all doors, and survives them. A door extends the hold while the visitor sends
//! requests. The product is in a sale of its own, whose rate limit is the rate of admissions. The
//! only product of the door's sale draws on it, so the line calls a visitor for each free seat.

use std::collections::HashMap;

use parking_lot::Mutex;
use sluice_client::{
    Client, Error, NamedReserve, Product, ReservationId, ReservationState, ReserveOutcome,
};

/// The most seats that one admission takes, one after the other.
const SEATS_PER_TURN_MAX: u128 = 64;

/// A door extends a seat this often during its hold time.
const EXTENSIONS_PER_HOLD: u64 = 4;

/// How long a door remembers a visitor who sends nothing, in milliseconds.
const MEMORY_MS: u64 = 10 * 60_000;

/// The names that the seats of a sale use in the cluster.
pub(crate) struct SeatNames {
    /// The product that is in the sale, and draws on the seats.
    pub(crate) turns: String,
    pub(crate) seats: String,
    /// The sale of the seats.
    pub(crate) entrance: String,
}

impl SeatNames {
    pub(crate) fn of(sale: &str) -> Self {
        Self {
            turns: format!("{sale}.turns"),
            seats: format!("{sale}.seats"),
            entrance: format!("{sale}.door"),
        }
    }
}

/// Whether a visitor has a seat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Seating {
    Seated,
    /// The visitor has none now, but has had one a short time ago, and may be paying.
    Returning,
    /// The last seat has ended long ago.
    Lapsed,
    /// The visitor has never had one.
    Unseated,
}

/// The seat of one admission.
pub(crate) struct SeatRequest<'a> {
    pub(crate) seats: &'a Product,
    pub(crate) visitor: &'a str,
    pub(crate) turn: ReservationId,
    /// Whether a visitor who has never had a seat may take one.
    pub(crate) may_begin: bool,
    /// How long after its last seat a visitor may still return.
    pub(crate) stay_ms: u64,
}

impl SeatRequest<'_> {
    /// Extends the seat, or takes one. Its ids follow from the turn, so all doors find the same.
    pub(crate) async fn send(&self, client: &Client, now_ms: u64) -> Result<Seating, Error> {
        let mut without = Seating::Unseated;
        for nth in 0..SEATS_PER_TURN_MAX {
            let id = ReservationId(self.turn.0 ^ nth);
            match client.reservation(id).await? {
                Some(seat) if seat.state == ReservationState::Held => {
                    let hold_ms = u64::from(self.seats.terms.hold_ms);
                    let deadline_ms = now_ms + hold_ms + hold_ms / EXTENSIONS_PER_HOLD;
                    // If it has just expired, the next request takes another.
                    _ = client.extend(id, deadline_ms).await?;
                    return Ok(Seating::Seated);
                }
                Some(seat) if seat.state.took_nothing() => {}
                Some(seat) if now_ms.saturating_sub(seat.ended_ms) < self.stay_ms => {
                    without = Seating::Returning;
                }
                Some(_) => without = Seating::Lapsed,
                None if without == Seating::Lapsed => break,
                None if without == Seating::Unseated && !self.may_begin => break,
                None => {
                    let request = NamedReserve::new(self.seats.id, self.visitor, 1).with_new_id(id);
                    let outcome = client.reserve_order(&request).await?;
                    let is_seated = matches!(outcome, ReserveOutcome::Reserved { .. });
                    return Ok(if is_seated { Seating::Seated } else { without });
                }
            }
        }
        Ok(without)
    }
}

/// When this door has last looked after each seat. Only admitted visitors have an entry.
#[derive(Default)]
pub(crate) struct SeatKeeper(Mutex<HashMap<ReservationId, KeptSeat>>);

#[derive(Clone, Copy, Default)]
struct KeptSeat {
    due_ms: u64,
    has_lapsed: bool,
    /// Whether the last request came soon after the one before.
    is_active: bool,
}

impl SeatKeeper {
    pub(crate) fn has_lapsed(&self, turn: ReservationId) -> bool {
        self.0.lock().get(&turn).is_some_and(|seat| seat.has_lapsed)
    }

    pub(crate) fn is_active(&self, turn: ReservationId) -> bool {
        self.0.lock().get(&turn).is_some_and(|seat| seat.is_active)
    }

    /// Notes a request. Returns whether the caller must extend the seat now.
    pub(crate) fn note_request(&self, turn: ReservationId, idle_ms: u32, now_ms: u64) -> bool {
        let mut kept = self.0.lock();
        let seat = kept.entry(turn).or_default();
        let is_due = seat.due_ms <= now_ms;
        if is_due {
            let idle_ms = u64::from(idle_ms);
            seat.is_active = now_ms < seat.due_ms + idle_ms;
            seat.due_ms = now_ms + idle_ms / EXTENSIONS_PER_HOLD;
        }
        is_due
    }

    pub(crate) fn note_lapse(&self, turn: ReservationId, now_ms: u64) {
        self.0.lock().insert(turn, KeptSeat { due_ms: now_ms, has_lapsed: true, is_active: false });
    }

    pub(crate) fn forget_absent(&self, now_ms: u64) {
        self.0.lock().retain(|_, seat| now_ms < seat.due_ms + MEMORY_MS);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_visitor_is_active_until_a_pause_is_longer_than_the_idle_time() {
        let (keeper, turn) = (SeatKeeper::default(), ReservationId(7));
        let is_active_at = |now_ms: u64| {
            keeper.note_request(turn, 1000, 1_000_000 + now_ms);
            keeper.is_active(turn)
        };
        assert_eq!([0, 900, 1800, 4000, 4500].map(is_active_at), [false, true, true, false, true]);
    }
}
