//! One reservation in a stock statement, and its share of the statement's hash.

use sluice_protocol::event::Event;
use sluice_protocol::folded::reservation_hash;
use sluice_protocol::{ProductId, ReservationId, ReservationState, UserId};

/// A reservation as of the statement's sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StatementEntry {
    /// The id of the reservation.
    pub id: ReservationId,
    /// The reserved product.
    pub product: ProductId,
    /// The user who reserved the units.
    pub user: UserId,
    /// The number of units.
    pub quantity: u32,
    /// `Held`, `Confirmed`, `Cancelled` or `Expired`. After the deadline of a hold, the state stays
    /// `Held` until the ledger writes the expiry event.
    pub state: ReservationState,
    /// The sequence of the event that led to this state.
    pub sequence: u64,
    /// Depends on the state. Held: the deadline in ledger milliseconds. Confirmed: the time of the
    /// confirmation in ledger milliseconds. Cancelled: the reason. Expired: 0.
    pub detail: u64,
}

/// Product, user and quantity of a reservation.
pub(super) type ReservationParams = (ProductId, UserId, u32);

impl StatementEntry {
    /// The reservation after this event.
    pub(super) fn from_event(event: &Event, state: ReservationState, quantity: u32) -> Self {
        let detail = match state {
            ReservationState::Held | ReservationState::Cancelled => event.detail,
            ReservationState::Confirmed => event.time_ms,
            _ => 0,
        };
        Self {
            id: event.id,
            product: event.product,
            user: event.user,
            quantity,
            state,
            sequence: event.sequence,
            detail,
        }
    }

    /// Whether the reservation has units, either held or sold. The servers forget reservations
    /// without units after some time.
    pub fn is_live(&self) -> bool {
        matches!(self.state, ReservationState::Held | ReservationState::Confirmed)
    }

    /// Whether this reservation is sold, and a later reservation can use the same id. This is
    /// possible if the id contains no creation time (it is not a UUID of version 7). After the
    /// ledger has folded the sale, it has no record of such an id, and treats it as new.
    pub(super) fn is_sale_with_reusable_id(&self) -> bool {
        self.state == ReservationState::Confirmed
            && self.id.plausible_created_ms(self.detail).is_none()
    }

    /// Product, user and quantity.
    pub(super) fn params(&self) -> ReservationParams {
        (self.product, self.user, self.quantity)
    }

    /// The share of this reservation in the hash of its product: a hash of id, product, user,
    /// quantity and state. The hash of a product is the sum of the shares, so it does not depend on
    /// the order of the reservations. A reservation without units has the share 0.
    ///
    /// The hash function will never change, so an application can compute the same hash from its
    /// own table of orders. The hash detects accidental differences. It does not protect against an
    /// attacker.
    pub fn hash_share(&self) -> u128 {
        if !self.is_live() {
            return 0;
        }
        reservation_hash(self.id, self.product, self.user, self.quantity, self.state)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry() -> StatementEntry {
        StatementEntry {
            id: ReservationId(0x0199_0000_0000_7000_8000_0000_0000_00a1),
            product: ProductId(7),
            user: UserId(4242),
            quantity: 2,
            state: ReservationState::Held,
            sequence: 9,
            detail: 1_000,
        }
    }

    #[test]
    fn the_hash_share_of_a_given_entry_never_changes() {
        assert_eq!(entry().hash_share(), HASH_SHARE_OF_ENTRY);
    }

    /// Computed with the Python version of the function. See
    /// docs/internals/statements.md.
    const HASH_SHARE_OF_ENTRY: u128 = 0x2d31_3d3c_0d1c_aed7_053c_abd5_0b77_0003;

    #[test]
    fn a_hash_share_covers_only_id_product_user_quantity_and_state() {
        let base = entry();
        let variants = [
            StatementEntry { id: ReservationId(base.id.0 ^ 1 << 127), ..base },
            StatementEntry { product: ProductId(8), ..base },
            StatementEntry { user: UserId(0), ..base },
            StatementEntry { quantity: 3, ..base },
            StatementEntry { state: ReservationState::Confirmed, ..base },
        ];
        for variant in variants {
            assert_ne!(variant.hash_share(), base.hash_share(), "{variant:?}");
        }
        assert_eq!(
            StatementEntry { sequence: 10, detail: 0, ..base }.hash_share(),
            base.hash_share()
        );
        assert_eq!(StatementEntry { state: ReservationState::Expired, ..base }.hash_share(), 0);
    }
}
