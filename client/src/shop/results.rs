//! The results of the calls about a cart and its payment. Each can gain variants and fields.

use super::refusal::ShopRefusal;
use crate::outcome::cart_result::ShownItem;
use crate::payments::CartReading;
use crate::{
    NamedReservation, Reference, RefundCause, ReservationKey, ReservationState, UnknownCause,
    UserKey, WholeOrder,
};

/// The result of [`Shop::hold`](super::Shop::hold).
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "start a payment only after Held"]
#[non_exhaustive]
pub enum HoldResult {
    /// The user holds exactly these items.
    #[non_exhaustive]
    Held {
        /// What a payment is for. Give it to your provider, also as the idempotency key.
        reference: Reference,
        /// The id of the order, such as `cart-1#1`.
        order: ReservationKey,
        /// The items of the cart. Give those with a round the price of its drop.
        items: Vec<ShownItem>,
        /// When the hold expires, in milliseconds since 1970.
        deadline_ms: u64,
        /// Until when the cart can grow without a further ticket, if it has a turn.
        turn_ends_ms: Option<u64>,
    },
    /// The cart is paid already. Take no further payment for it.
    #[non_exhaustive]
    Paid {
        /// A sentence for the buyer.
        message: &'static str,
    },
    /// Nothing has changed.
    Refused(ShopRefusal),
    /// The cart [waits](crate::Cart::wait), and holds nothing. Take no payment before its offer.
    #[non_exhaustive]
    Waiting {
        /// The earlier carts for the same product. `None` before the draw.
        ahead: Option<u64>,
        /// A sentence for the buyer.
        message: &'static str,
    },
}

/// The result of [`Shop::release`](super::Shop::release).
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "the cart may be paid"]
#[non_exhaustive]
pub enum ReleaseResult {
    /// The cart holds nothing.
    #[non_exhaustive]
    Released {
        /// Until when the cart can grow without a further ticket, if it has a turn.
        turn_ends_ms: Option<u64>,
    },
    /// The cart is paid already. Take no further payment for it.
    #[non_exhaustive]
    Paid {
        /// A sentence for the buyer.
        message: &'static str,
    },
    /// Nothing has changed.
    Refused(ShopRefusal),
}

/// The result of [`Shop::paying`](super::Shop::paying).
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "only Kept means that units wait for the payment"]
#[non_exhaustive]
pub enum PayingResult {
    /// The units wait for the payment.
    #[non_exhaustive]
    Kept {
        /// When the hold expires, in milliseconds since 1970.
        deadline_ms: u64,
    },
    /// The cart is paid already. Take no further payment for it.
    #[non_exhaustive]
    Paid {
        /// A sentence for the buyer.
        message: &'static str,
    },
    /// Nothing is held for this reference. Settle its payment all the same.
    #[non_exhaustive]
    NotHeld {
        /// A sentence for the buyer.
        message: &'static str,
    },
}

/// The result of [`Shop::settle`](super::Shop::settle).
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "only Sold means that the shop may take the money"]
#[non_exhaustive]
pub enum Settlement {
    /// This payment has bought the cart. Capture it.
    #[non_exhaustive]
    Sold {
        /// The id of the order, such as `cart-1#1`.
        order: ReservationKey,
        /// Whether an earlier call has got this decision.
        repeated: bool,
        /// The units that have come back since.
        returned_units: u64,
        /// A sentence for the buyer.
        message: &'static str,
    },
    /// It has bought the cart, but all units have come back since, or it has failed. Do not
    /// capture it.
    #[non_exhaustive]
    Returned {
        /// The id of the order, such as `cart-1#1`.
        order: ReservationKey,
        /// Whether the payment has failed, so that the buyer gets no money back.
        payment_failed: bool,
        /// A sentence for the buyer.
        message: &'static str,
    },
    /// It has bought nothing, and never will. Void it, or give the money back.
    #[non_exhaustive]
    Refund {
        /// Why.
        reason: RefundCause,
        /// A sentence for the buyer.
        message: &'static str,
    },
    /// Sluice cannot tell. Neither ship nor refund, and tell your staff.
    #[non_exhaustive]
    Unknown {
        /// Why.
        reason: UnknownCause,
        /// A sentence for the buyer.
        message: &'static str,
    },
}

/// The result of [`Shop::show`](super::Shop::show).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ShownCart {
    /// The cart holds these items.
    #[non_exhaustive]
    Held {
        /// What a payment is for, if a `Shop` has made the hold.
        reference: Option<Reference>,
        /// The id of the order, such as `cart-1#1`.
        order: ReservationKey,
        /// The buyer.
        user: UserKey,
        /// The ordered items.
        items: Vec<ShownItem>,
        /// The note of the cart.
        note: Option<Vec<u8>>,
        /// When the hold expires, in milliseconds since 1970.
        deadline_ms: u64,
    },
    /// These items were sold.
    #[non_exhaustive]
    Paid {
        /// What was paid for, if a `Shop` has made the hold.
        reference: Option<Reference>,
        /// The provider's id of the payment, if it was settled.
        payment: Option<String>,
        /// The id of the order, such as `cart-1#1`.
        order: ReservationKey,
        /// The buyer.
        user: UserKey,
        /// The ordered items.
        items: Vec<ShownItem>,
        /// The note of the cart.
        note: Option<Vec<u8>>,
    },
    /// The cart holds nothing, does not wait, and is not paid.
    #[non_exhaustive]
    Empty {},
    /// The cart waits for its units, and holds nothing.
    #[non_exhaustive]
    Waiting {
        /// The buyer.
        user: UserKey,
        /// Its one item.
        items: Vec<ShownItem>,
        /// The note of the cart.
        note: Option<Vec<u8>>,
        /// The earlier carts for the same product. `None` before the draw.
        ahead: Option<u64>,
    },
}

impl ShownCart {
    pub(super) fn new(found: CartReading) -> Self {
        match found {
            CartReading::Empty => Self::Empty {},
            CartReading::Order(last) => Self::of_order(last),
            CartReading::Waiting { item, ahead } => Self::Waiting {
                user: item.user_key(),
                items: vec![shown_item(&item)],
                note: item.texts.note().map(<[u8]>::to_vec),
                ahead,
            },
        }
    }

    fn of_order(last: WholeOrder) -> Self {
        let reference = last.reference();
        let payment = last.payment().map(str::to_owned);
        let WholeOrder { id: order, user, state, deadline_ms, items, .. } = last;
        let note = items[0].texts.note().map(<[u8]>::to_vec);
        let items = items.iter().map(shown_item).collect();
        match state {
            ReservationState::Held => {
                Self::Held { reference, order, user, items, note, deadline_ms }
            }
            ReservationState::Confirmed => {
                Self::Paid { reference, payment, order, user, items, note }
            }
            _ => Self::Empty {},
        }
    }
}

fn shown_item(item: &NamedReservation) -> ShownItem {
    ShownItem {
        product: item.product_key(),
        quantity: item.quantity,
        returned: item.returned,
        round: item.texts.round(),
    }
}
