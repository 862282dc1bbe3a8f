//! What the net threads of a leader must know about the tickets and the turns of a room, so that
//! they can decide a new order.

use sluice_protocol::ReservationState::Confirmed;
use sluice_protocol::cart::{cart_order_id, split_cart_order_id};
use sluice_protocol::line::LinePhase;

use super::room::LedgerRoom;
use super::{RoomCheck, Rooms};
use crate::vocabulary::command::CartCommand;
use crate::vocabulary::formats::Formats;

/// What a room has for one user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HolderStanding {
    /// A valid, unused ticket.
    Ticket {
        /// The tier that it names.
        tier: u8,
        /// The units that are promised to it.
        units: u32,
        /// The first product that it names, and the units of this product. 0 units = none.
        named: (u64, u32),
    },
    /// A cart has used the ticket, and is not paid.
    Turn {
        /// The last millisecond of its turn, in room time.
        ends_ms: u64,
    },
}

/// What all tickets of a room have in common.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RoomSummary {
    /// The turns that end earlier are over.
    pub room_ms: u64,
    /// Whether a ticket begins a turn, in which its cart can exceed the units of the ticket.
    pub gives_turns: bool,
    /// Whether any ticket or applicant names products.
    pub has_promises: bool,
    /// Whether the log notices a verdict that rests on the key of another line.
    pub checks_keys: bool,
}

/// The changes of one room.
#[derive(Debug)]
pub struct HolderNews {
    /// Its present summary.
    pub summary: RoomSummary,
    /// Whether the room has nothing for any user whom the list lacks.
    pub is_complete: bool,
    /// Each user with the present standing.
    pub holders: Vec<(u64, Option<HolderStanding>)>,
}

impl Rooms {
    /// The sales whose tickets or turns can change without a change of their room.
    pub(crate) fn rooms_with_users(&self) -> impl Iterator<Item = u64> {
        self.occupied.union(&self.shopping).copied()
    }

    /// Whether any cart may have a turn.
    pub(crate) fn has_turns(&self) -> bool {
        !self.shopping.is_empty()
    }

    /// Loads what these holds will look up, so that their cache misses overlap.
    pub(crate) fn prefetch_holders(&self, holds: &[CartCommand]) {
        for hold in holds {
            let room = hold.terms.line().and_then(|(sale, _)| self.present.get(&sale));
            let Some(LedgerRoom { admissions, added, .. }) = room else { continue };
            let holder = hold.terms.ticket_holder;
            let turns = (added.carts.of_holder(holder), added.carts.of_cart(hold.item.reserve.id));
            std::hint::black_box((admissions.get(holder), turns));
        }
    }

    /// Whether the room of this sale is still that of this line.
    #[inline]
    pub(crate) fn is_present(&self, (sale, line_id): (u64, u64)) -> bool {
        self.present.get(&sale).is_some_and(|room| room.state.id == line_id)
    }

    /// Notes that an order has changed, because a payment ends the turn of its cart.
    pub(crate) fn watch_order(&mut self, id: u128, text: &[u8]) {
        let Some((name, _)) = split_cart_order_id(text) else { return };
        for sale in &self.shopping {
            let turns = &mut self.present.get_mut(sale).expect("the sale has a room").added.carts;
            // Most carts have only one order, whose id is their key.
            if !turns.watch_cart(id) {
                turns.watch_cart(cart_order_id(name, 1).id().0);
            }
        }
    }

    /// The users of a room who may have changed since the last call. `None` if any may have.
    pub(crate) fn take_changed_holders(&mut self, sale: u64) -> Option<Vec<u64>> {
        let room = self.present.get_mut(&sale)?;
        let (mut users, others) =
            room.admissions.watch.restart().zip(room.added.carts.watch.restart())?;
        users.extend(others);
        users.sort_unstable();
        users.dedup();
        Some(users)
    }
}

impl RoomCheck<'_> {
    /// Describes these users, or else all. `None` if the sale has no room.
    pub(crate) fn holder_news(&self, sale: u64, users: Option<Vec<u64>>) -> Option<HolderNews> {
        let room = self.rooms.present.get(&sale)?;
        let is_complete = users.is_none();
        let users = users.unwrap_or_else(|| {
            let admitted = room.admissions.iter().map(|admission| admission.user);
            admitted.chain(room.added.carts.holders_from(room.room_ms())).collect()
        });
        let summary = RoomSummary {
            room_ms: if room.phase() == LinePhase::Closed { u64::MAX } else { room.room_ms() },
            gives_turns: self.drops.turn_ms(sale) > 0,
            has_promises: room.admissions.promises().len() > 0,
            checks_keys: self.log.format_min() >= Formats::TICKET_LINES_FROM,
        };
        let holders =
            users.into_iter().map(|user| (user, self.holder_standing(room, user))).collect();
        Some(HolderNews { summary, is_complete, holders })
    }

    fn holder_standing(&self, room: &LedgerRoom, user: u64) -> Option<HolderStanding> {
        if let Some(ticket) = room.admissions.ticket(user) {
            let named = room.admissions.first_promise(user).map(|it| (it.product, it.units));
            let named = named.unwrap_or_default();
            return Some(HolderStanding::Ticket { tier: ticket.tier, units: ticket.units, named });
        }
        let turn = room.added.carts.of_holder(user)?;
        let cart = self.orders.named_cart(turn.cart(), &[]).ok()?;
        cart.head_if(Confirmed).is_none().then_some(HolderStanding::Turn { ends_ms: turn.ends_ms })
    }
}
