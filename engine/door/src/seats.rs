//! Counts the active visitors of a shop that keeps its stock elsewhere.
//!
//! Each active visitor holds one *seat*, which is a unit of an ordinary product. So the number is
//! exact for all doors, and survives them. A door extends the hold while the visitor sends
//! requests. The product is in a sale of its own, whose rate limit is the rate of admissions. The
//! only product of the door's sale draws on it, so the line calls a visitor for each free seat.
//!
//! A visitor who returns to a full shop may be paying, and so passes. This visitor holds an *extra*
//! seat of an unlimited product, until an ordinary one is free.

use std::collections::HashMap;

use futures_util::future::join_all;
use parking_lot::Mutex;
use sluice_client::{
    Client, Error, NamedReserve, Product, ProductKey, Reservation, ReservationId, ReservationState,
    ReserveOutcome, UserKey,
};
use sluice_protocol::door::SEAT_NOTE;

/// The most seats that one admission takes, one after the other.
const SEATS_PER_TURN_MAX: u128 = 64;

/// A door extends a seat this often during its hold time.
const EXTENSIONS_PER_HOLD: u64 = 4;

/// The most seats that a door extends together. With more, claims would wait for them.
const EXTENSIONS_AT_ONCE: usize = 256;

/// How long a door remembers a visitor whose seat has ended, in milliseconds.
const MEMORY_MS: u64 = 10 * 60_000;

/// The names that the seats of a sale use in the cluster.
pub(crate) struct SeatNames {
    /// The product that is in the sale, and draws on the seats.
    pub(crate) turns: String,
    pub(crate) seats: String,
    pub(crate) extra: String,
    /// The sale of the seats.
    pub(crate) entrance: String,
}

impl SeatNames {
    pub(crate) fn of(sale: &str) -> Self {
        Self {
            turns: format!("{sale}.turns"),
            seats: format!("{sale}.seats"),
            extra: format!("{sale}.extra"),
            entrance: format!("{sale}.door"),
        }
    }
}

/// Whether a visitor has a seat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Seating {
    Seated,
    /// The visitor has at most an extra seat, but has recently had another, and may be paying.
    Returning,
    /// The last seat has ended long ago, or the visitor has left.
    Lapsed,
    /// The visitor has never had one.
    Unseated,
}

/// The seat of one admission.
pub(crate) struct SeatRequest<'a> {
    pub(crate) seats: &'a Product,
    pub(crate) sale: &'a str,
    /// Whose share the first seat takes. All later ones take the same.
    pub(crate) holder: &'a str,
    pub(crate) turn: ReservationId,
    /// Whether a visitor who has never had a seat may take one.
    pub(crate) may_begin: bool,
    /// How long after its last seat a visitor may still return.
    pub(crate) stay_ms: u64,
}

impl SeatRequest<'_> {
    /// Extends the seat, or takes one.
    pub(crate) async fn send(&self, client: &Client, now_ms: u64) -> Result<Seating, Error> {
        let history = SeatHistory::read(client, self.turn).await?;
        let Some(last) = history.seats.last() else {
            let is_seated =
                self.may_begin && history.add(client, self.seats.id, self.holder.into()).await?;
            return Ok(if is_seated { Seating::Seated } else { Seating::Unseated });
        };
        if last.state == ReservationState::Held {
            extend(client, last, self.seats, now_ms).await?;
            if last.product == self.seats.id {
                return Ok(Seating::Seated);
            }
        } else if last.state == ReservationState::Cancelled
            || now_ms.saturating_sub(last.ended_ms) >= self.stay_ms
        {
            return Ok(Seating::Lapsed);
        }
        if self.seats.free > 0 && history.add(client, self.seats.id, last.user.into()).await? {
            history.cancel_held(client).await?;
            return Ok(Seating::Seated);
        }
        if last.state != ReservationState::Held {
            // A refusal can have used up the id, and another door can have found a seat.
            let history = SeatHistory::read(client, self.turn).await?;
            if history.held().next().is_none() {
                history.add(client, SeatNames::of(self.sale).extra, last.user.into()).await?;
            }
        }
        Ok(Seating::Returning)
    }
}

/// The seats that one admission has had. Their ids follow from the turn, so all doors find them.
pub(crate) struct SeatHistory {
    seats: Vec<Reservation>,
    next_id: Option<ReservationId>,
}

impl SeatHistory {
    pub(crate) async fn read(client: &Client, turn: ReservationId) -> Result<Self, Error> {
        let mut seats = Vec::new();
        for nth in 0..SEATS_PER_TURN_MAX {
            let id = ReservationId(turn.0 ^ nth);
            match client.reservation(id).await? {
                Some(seat) if seat.state.took_nothing() => {}
                Some(seat) => seats.push(seat),
                None => return Ok(Self { seats, next_id: Some(id) }),
            }
        }
        Ok(Self { seats, next_id: None })
    }

    /// Frees the seat. If no later one follows, this ends the admission.
    pub(crate) async fn cancel_held(&self, client: &Client) -> Result<(), Error> {
        for seat in self.held() {
            _ = client.cancel(seat.id, 0).await?;
        }
        Ok(())
    }

    fn held(&self) -> impl Iterator<Item = &Reservation> {
        self.seats.iter().filter(|seat| seat.state == ReservationState::Held)
    }

    /// Returns whether the holder has got a seat of this product.
    async fn add(
        &self,
        client: &Client,
        product: impl Into<ProductKey>,
        holder: UserKey,
    ) -> Result<bool, Error> {
        let Some(id) = self.next_id else { return Ok(false) };
        let request = NamedReserve::new(product, holder, 1).with_new_id(id).with_note(SEAT_NOTE);
        Ok(matches!(client.reserve_order(&request).await?, ReserveOutcome::Reserved { .. }))
    }
}

/// Extends the seats of these admissions, and takes no new ones.
pub(crate) async fn extend_seats(
    client: Client,
    seats: Product,
    turns: Vec<ReservationId>,
    now_ms: u64,
) {
    for batch in turns.chunks(EXTENSIONS_AT_ONCE) {
        // After an error, the next round extends the seat.
        join_all(batch.iter().map(|turn| extend_last(&client, *turn, &seats, now_ms))).await;
    }
}

async fn extend_last(
    client: &Client,
    turn: ReservationId,
    seats: &Product,
    now_ms: u64,
) -> Result<(), Error> {
    let history = SeatHistory::read(client, turn).await?;
    let Some(last) = history.seats.last() else { return Ok(()) };
    extend(client, last, seats, now_ms).await
}

async fn extend(
    client: &Client,
    seat: &Reservation,
    seats: &Product,
    now_ms: u64,
) -> Result<(), Error> {
    let hold_ms = u64::from(seats.terms.hold_ms);
    // If it has just expired, the next request takes another.
    client.extend(seat.id, now_ms + hold_ms + hold_ms / EXTENSIONS_PER_HOLD).await.map(drop)
}

/// When this door has last looked after each seat. Only admitted visitors have an entry.
#[derive(Default)]
pub(crate) struct SeatKeeper {
    kept: Mutex<HashMap<ReservationId, KeptSeat>>,
    /// While the line stands still: when this began, or the door has last extended all seats.
    still_since_ms: Mutex<Option<u64>>,
}

#[derive(Clone, Copy, Default)]
struct KeptSeat {
    due_ms: u64,
    ends_ms: u64,
    has_lapsed: bool,
    /// Whether the last request came soon after the one before.
    is_active: bool,
}

impl SeatKeeper {
    pub(crate) fn has_lapsed(&self, turn: ReservationId) -> bool {
        self.kept.lock().get(&turn).is_some_and(|seat| seat.has_lapsed)
    }

    pub(crate) fn is_active(&self, turn: ReservationId) -> bool {
        self.kept.lock().get(&turn).is_some_and(|seat| seat.is_active)
    }

    /// Notes a request. Returns whether the caller must extend the seat now.
    pub(crate) fn note_request(&self, turn: ReservationId, idle_ms: u32, now_ms: u64) -> bool {
        let mut kept = self.kept.lock();
        let seat = kept.entry(turn).or_default();
        let is_due = seat.due_ms <= now_ms;
        if is_due {
            let idle_ms = u64::from(idle_ms);
            seat.is_active = now_ms < seat.ends_ms;
            seat.due_ms = now_ms + idle_ms / EXTENSIONS_PER_HOLD;
            seat.ends_ms = seat.due_ms + idle_ms;
        }
        is_due
    }

    /// Notes whether the line stands still. Returns the admissions whose seats the caller must
    /// extend now, because nobody sends requests to a shop that is down. A short standstill extends
    /// none, or frequent ones would keep the seats of visitors who have gone.
    pub(crate) fn note_standstill(
        &self,
        stands_still: bool,
        idle_ms: u32,
        now_ms: u64,
    ) -> Vec<ReservationId> {
        let mut since_ms = self.still_since_ms.lock();
        if !stands_still {
            *since_ms = None;
            return Vec::new();
        }
        let idle_ms = u64::from(idle_ms);
        if now_ms < *since_ms.get_or_insert(now_ms) + idle_ms / EXTENSIONS_PER_HOLD {
            return Vec::new();
        }
        *since_ms = Some(now_ms);
        let mut turns = Vec::new();
        for (turn, seat) in self.kept.lock().iter_mut().filter(|(_, seat)| now_ms < seat.ends_ms) {
            seat.ends_ms = now_ms + idle_ms;
            turns.push(*turn);
        }
        turns
    }

    pub(crate) fn note_lapse(&self, turn: ReservationId, now_ms: u64) {
        let seat = KeptSeat { ends_ms: now_ms, has_lapsed: true, ..KeptSeat::default() };
        self.kept.lock().insert(turn, seat);
    }

    pub(crate) fn forget_absent(&self, now_ms: u64) {
        self.kept.lock().retain(|_, seat| now_ms < seat.ends_ms + MEMORY_MS);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_standstill_keeps_the_seats_of_silent_visitors() {
        let extensions = |stands_still: fn(u64) -> bool| {
            let keeper = SeatKeeper::default();
            keeper.note_request(ReservationId(7), 1000, 0);
            let times = (0..10_000).step_by(50);
            times.flat_map(|ms| keeper.note_standstill(stands_still(ms), 1000, ms)).count()
        };
        assert_eq!(extensions(|ms| ms >= 900), 36);
        assert_eq!(extensions(|ms| ms >= 1100), 0, "the visitor was idle before");
        assert_eq!(extensions(|ms| ms % 200 < 100), 0);
    }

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
