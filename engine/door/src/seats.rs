//! Counts the active visitors of a shop that keeps its stock elsewhere.
//!
//! Each active visitor holds one *seat*, which is a unit of an ordinary product. So the number is
//! exact for all doors, and survives them. A door extends the hold while the visitor sends
//! requests. The product is in a drop of its own, whose rate limit is the rate of admissions. The
//! only product of the door's drop contains it, so the room calls a visitor for each free seat.
//!
//! A visitor who returns to a full shop may be paying, and so passes. This visitor holds an *extra*
//! seat of an unlimited product, until an ordinary one is free.

use std::collections::HashMap;

use futures_util::future::join_all;
use parking_lot::Mutex;
use sluice_client::shop::HoldResult;
use sluice_client::{
    Cart, Client, Error, Product, ProductKey, Reservation, ReservationId, ReservationState, Shop,
    UserKey,
};
use sluice_protocol::cart::split_cart_order_id;
use sluice_protocol::door::SEAT_NOTE;

/// The revision of a cart whose visitor has left. That of each hold is lower.
const LAST_REVISION: u64 = 1 << 32;

/// A door extends a seat this often during its hold time.
const EXTENSIONS_PER_HOLD: u64 = 4;

/// The most seats that a door extends together. With more, claims would wait for them.
const EXTENSIONS_AT_ONCE: usize = 256;

/// How long a door remembers a visitor whose seat has ended, in milliseconds.
const MEMORY_MS: u64 = 10 * 60_000;

/// The names that the seats of a room use in the cluster.
pub(crate) struct SeatNames {
    /// The product that is in the drop of the room, and contains a seat.
    pub(crate) turns: String,
    pub(crate) seats: String,
    pub(crate) extra: String,
    /// The drop of the seats.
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

/// What the visitor shows. It decides if the cluster knows no seat of the admission.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SeatClaim {
    /// The right to a first seat.
    Admission,
    /// A place that the line has passed. It takes no first seat.
    PassedPlace,
    /// A badge. Its owner is in the shop, and must be counted even if no seat is free.
    Badge,
}

/// The seat of one admission.
pub(crate) struct SeatRequest<'a> {
    pub(crate) seats: &'a Product,
    pub(crate) sale: &'a str,
    /// Whose share the first seat takes. All later ones take the same.
    pub(crate) holder: &'a str,
    pub(crate) turn: ReservationId,
    pub(crate) claim: SeatClaim,
    /// How long after its last seat a visitor may still return.
    pub(crate) stay_ms: u64,
}

impl SeatRequest<'_> {
    /// Extends the seat, or takes one.
    pub(crate) async fn send(&self, client: &Client, now_ms: u64) -> Result<Seating, Error> {
        let cart = SeatCart::read(client, self.turn).await?;
        let Some(last) = &cart.last else { return self.take_first(client, &cart).await };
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
        self.take_any(client, &cart, last.user.into()).await
    }

    async fn take_first(&self, client: &Client, cart: &SeatCart) -> Result<Seating, Error> {
        let holder = UserKey::from(self.holder);
        let is_seated = match self.claim {
            SeatClaim::Admission => cart.hold(client, self.seats.id, holder).await?,
            SeatClaim::PassedPlace => false,
            SeatClaim::Badge => return self.take_any(client, cart, holder).await,
        };
        Ok(if is_seated { Seating::Seated } else { Seating::Unseated })
    }

    /// Takes an ordinary seat, which replaces an extra one. Failing that, it takes an extra seat.
    async fn take_any(
        &self,
        client: &Client,
        cart: &SeatCart,
        holder: UserKey,
    ) -> Result<Seating, Error> {
        if self.seats.free > 0 && cart.hold(client, self.seats.id, holder.clone()).await? {
            return Ok(Seating::Seated);
        }
        if cart.held().is_none() {
            cart.hold(client, SeatNames::of(self.sale).extra, holder).await?;
        }
        Ok(Seating::Returning)
    }
}

/// The cart that holds the seat of one admission. Its name follows from the turn, so all doors find
/// it, and an admission never has two seats.
pub(crate) struct SeatCart {
    name: String,
    /// Its last seat, which may have ended.
    last: Option<Reservation>,
    /// All doors that have read the same seat send the same revision. So only the first of them
    /// changes the cart, and a late request undoes nothing.
    next_revision: u64,
}

impl SeatCart {
    pub(crate) async fn read(client: &Client, turn: ReservationId) -> Result<Self, Error> {
        let name = format!("{SEAT_NOTE}:{turn}");
        let Some(order) = client.cart_order(&name).await? else {
            return Ok(Self { name, last: None, next_revision: 1 });
        };
        let parts = order.id.text().and_then(|id| split_cart_order_id(id.as_bytes()));
        let (_, number) = parts.ok_or(Error::Unanswered)?;
        let next_revision = u64::from(number) << u16::BITS | u64::from(order.version);
        Ok(Self { name, last: order.items.first().map(|it| it.reservation), next_revision })
    }

    /// Frees the seat, and ends the admission.
    pub(crate) async fn release(&self, client: &Client) -> Result<(), Error> {
        let Some(seat) = self.held() else { return Ok(()) };
        let cart = Cart::new(&self.name, seat.user).revision(LAST_REVISION);
        Shop::new(client.clone()).release(cart).await.map(drop)
    }

    fn held(&self) -> Option<&Reservation> {
        self.last.as_ref().filter(|seat| seat.state == ReservationState::Held)
    }

    /// Returns whether the holder has got a seat of this product.
    async fn hold(
        &self,
        client: &Client,
        product: impl Into<ProductKey>,
        holder: UserKey,
    ) -> Result<bool, Error> {
        let cart = Cart::new(&self.name, holder).item(product, 1).with_note(SEAT_NOTE);
        let result = Shop::new(client.clone()).hold(cart.revision(self.next_revision)).await?;
        Ok(matches!(result, HoldResult::Held { .. }))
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
    let cart = SeatCart::read(client, turn).await?;
    let Some(seat) = cart.held() else { return Ok(()) };
    extend(client, seat, seats, now_ms).await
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
