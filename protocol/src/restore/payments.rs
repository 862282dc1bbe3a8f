//! Payments from a provider's list. The provider knows what has become of each, and the shop has
//! stored the cart, the user and the goods there. So a restored ledger can decide a payment even if
//! it has lost its hold.

use super::{FLAG_PAYMENT, TakeOverItem};
use crate::status::byte_enum;
use crate::{ProductId, ReservationId, UserId};

byte_enum! {
    /// What a provider says about a payment. It can only move on to a later one of these.
    PaymentState {
        /// It may still succeed, so no shop has settled it.
        Pending = 1,
        /// The money is set aside, and the shop can still capture it or let it go.
        Authorised = 2,
        /// The shop has the money, and may have had any answer or none.
        Charged = 3,
        /// The shop has noted that the answer was `sold`.
        Sold = 4,
        /// It was voided or refunded.
        GivenBack = 5,
        /// Staff have dealt with a payment that has got `unknown`. This needs no restore.
        Dismissed = 6,
        /// Staff have decided that such a payment must be refunded.
        Refused = 7,
    }
}

/// What all items of a listed payment share. Their first has its reference, its id and its cart as
/// texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PaymentHead {
    /// The id of the cart's first order.
    pub cart: ReservationId,
    pub user: UserId,
    pub state: PaymentState,
    /// When the provider has created the payment.
    pub time_ms: u64,
}

impl PaymentState {
    /// Whether the shop has the money, and so may have shipped the goods.
    pub fn has_money(self) -> bool {
        matches!(self, Self::Charged | Self::Sold)
    }

    /// Whether a shop can have settled it, and has not given it back.
    pub fn is_live(self) -> bool {
        self == Self::Authorised || self.has_money()
    }
}

impl PaymentHead {
    /// One item for each product and its units. Unknown goods get one without a product.
    pub fn items(&self, goods: &[(ProductId, u32)]) -> Vec<TakeOverItem> {
        let goods = if goods.is_empty() { &[(ProductId(0), 0)] } else { goods };
        let item = |(&(product, units), line): (&(ProductId, u32), u16)| TakeOverItem {
            id: self.cart.0.into(),
            product: product.0.into(),
            user: self.user.0.into(),
            sequence: 0.into(),
            time_ms: self.time_ms.into(),
            quantity: units.into(),
            detail: 0.into(),
            version: 0.into(),
            line: line.into(),
            lines: (goods.len() as u16).into(),
            state: self.state as u8,
            flags: FLAG_PAYMENT,
        };
        goods.iter().zip(1..).map(item).collect()
    }
}

impl TakeOverItem {
    /// Whether the item is from a provider's list.
    pub fn is_payment(&self) -> bool {
        self.flags & FLAG_PAYMENT != 0
    }

    /// The head of such an item. `None` if its state is unknown.
    pub fn payment_head(&self) -> Option<PaymentHead> {
        Some(PaymentHead {
            cart: self.id(),
            user: self.user(),
            state: PaymentState::from_byte(self.state)?,
            time_ms: self.time_ms(),
        })
    }
}
