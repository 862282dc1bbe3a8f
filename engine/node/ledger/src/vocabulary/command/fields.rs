//! The values of a request that no state of the ledger allows. Their answer is `Invalid`.

use sluice_protocol::limits::{BASKET_VERSION_MAX, WAITING_UNITS_MAX};
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, InvalidCause, RefusedField};

use super::ReserveCommand;
use super::basket_command::BasketCommand;
use super::cart_command::{CartCommand, CartPlace};
use crate::vocabulary::outcome::{Refusal, ToAnswer, check_quantity, ensure};

impl ReserveCommand {
    /// `has_name`: a name stands for its product.
    #[inline]
    pub(crate) fn check_fields(&self, has_name: bool) -> Result<(), Refusal> {
        check_ids(self.id, self.product, has_name)?;
        check_quantity(self.quantity.into(), 1)
    }
}

impl BasketCommand {
    #[inline]
    pub(crate) fn check_fields(&self, has_name: bool) -> Result<(), Refusal> {
        ensure(self.reserve.id != 0, Refusal::missing(RefusedField::Reservation))?;
        if !(1..=BASKET_VERSION_MAX).contains(&self.version) {
            return Err(Refusal::invalid(InvalidCause::Version, self.version.into()));
        }
        if self.version > 1 && self.hold_ms != 0 {
            return Err(Refusal::invalid(InvalidCause::HoldTimeOfChange, self.hold_ms.into()));
        }
        self.reserve.check_fields(has_name)
    }
}

impl CartCommand {
    /// Checks the items of one cart. `texts` gives those of the item at a position.
    ///
    /// # Errors
    /// No state allows the cart.
    #[inline]
    pub fn check_fields<'a>(
        items: &[Self],
        texts: impl Fn(usize) -> TextFields<'a>,
        at: LedgerPosition,
    ) -> Result<(), Answer> {
        Self::checked_place(items, texts).map(drop).map_err(|invalid| invalid.to_answer(at))
    }

    /// Whether the id of a checked cart is that of its first order. Only then can the cart be new.
    #[inline]
    pub fn names_first_order(texts: TextFields<'_>) -> bool {
        texts.id.ends_with(b"#1")
    }

    /// Like [`Self::check_fields`], and returns the order that the cart names.
    #[inline]
    pub(crate) fn checked_place<'a>(
        items: &[Self],
        texts: impl Fn(usize) -> TextFields<'a>,
    ) -> Result<CartPlace<&'a str>, Refusal> {
        let first = &items[0].item;
        let own = texts(0);
        let place = CartPlace::parse(own.id).filter(|_| first.reserve.id != 0);
        let place =
            place.ok_or_else(|| Refusal::invalid(InvalidCause::CartName, own.id.len() as u64))?;
        let has_product = first.reserve.product != 0 || !own.product.is_empty();
        let is_empty_cart = items.len() == 1 && !has_product && first.reserve.quantity == 0;
        if is_empty_cart && !first.confirms {
            return Ok(place);
        }
        if items[0].terms.waits() {
            let units = first.reserve.quantity;
            let is_plain = items.len() == 1 && first.hold_ms == 0 && place.number == 1;
            let invalid = Refusal::invalid(InvalidCause::WaitingItems, units.into());
            ensure(is_plain && units <= WAITING_UNITS_MAX, invalid)?;
        }
        for (nth, command) in items.iter().enumerate() {
            command.item.check_fields(!texts(nth).product.is_empty())?;
            let is_rival = |(other, it): (usize, &Self)| {
                !it.terms.asks_deal()
                    && it.item.reserve.product == command.item.reserve.product
                    && (it.item.reserve.product != 0 || texts(other).product == texts(nth).product)
            };
            if command.terms.asks_deal()
                && (!command.terms.is_purchase() || items.iter().enumerate().any(is_rival))
            {
                return Err(Refusal::invalid(InvalidCause::MixedTerms, 2));
            }
        }
        Ok(place)
    }
}

/// Refuses if a reserve or a change of stock lacks its id or its product.
#[inline]
pub(crate) fn check_ids(id: u128, product: u64, has_name: bool) -> Result<(), Refusal> {
    ensure(id != 0, Refusal::missing(RefusedField::Reservation))?;
    ensure(product != 0 || has_name, Refusal::missing(RefusedField::Product))
}
