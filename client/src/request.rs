//! The requests that an application builds: carts, and the changes that have an id. The ledger
//! executes such a change at most once, however often it is sent.

mod cart;
pub(crate) mod hold;
mod replacement;
mod returns;
mod stock;

use std::time::Duration;

use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::text::{BuyerKey, TextFields};
use sluice_protocol::{ProductKey, ReservationId, ReservationKey, TextError, UserKey};

pub use self::cart::Cart;
pub(crate) use self::cart::{HoldCall, check_cart_name};
pub use self::replacement::Replacement;
pub use self::returns::Return;
pub(crate) use self::returns::check_payment_id;
pub use self::stock::{Count, ProductPut, StockChange, StockTarget};
pub(crate) use self::stock::{StockChangeKind, StockChangeRequest};
use crate::call::CallRequest;
use crate::error::Error;
use crate::retry_policy::{Attempts, Idempotency};

/// Rounds up, so that only zero becomes zero. The server refuses `u32::MAX`.
fn milliseconds(time: Duration) -> u32 {
    u32::try_from(time.as_nanos().div_ceil(1_000_000)).unwrap_or(u32::MAX)
}

/// Converts the error in the text of this field.
fn invalid_text(setting: &'static str) -> impl Fn(TextError) -> Error {
    move |error| {
        let name = "1 to 128 bytes of UTF-8, without NUL";
        let (got, allowed) = match error {
            TextError::NoteTooLong(len) => (format!("{len} bytes"), "at most 256 bytes"),
            TextError::TooLong(len) => (format!("{len} bytes"), name),
            TextError::Empty => ("an empty text".into(), name),
            _ => ("a text with NUL".into(), name),
        };
        Error::InvalidSetting { setting, got, allowed }
    }
}

pub(crate) fn check_keys(keys: &[BuyerKey]) -> Result<(), Error> {
    if BuyerKey::are_of_one_order(keys) {
        return Ok(());
    }
    let kinds: Vec<_> = keys.iter().map(|key| key.kind.as_str()).collect();
    let allowed = "at most 4 keys, and one of each kind";
    Err(Error::InvalidSetting { setting: "keys", got: kinds.join(", "), allowed })
}

pub(crate) fn product_texts(key: &ProductKey) -> Result<TextFields<'_>, Error> {
    Ok(TextFields {
        product: key.checked_bytes().map_err(invalid_text("product"))?,
        ..TextFields::NONE
    })
}

pub(crate) fn user_texts(key: &UserKey) -> Result<TextFields<'_>, Error> {
    Ok(TextFields { user: key.checked_bytes().map_err(invalid_text("user"))?, ..TextFields::NONE })
}

pub(crate) fn id_texts(key: &ReservationKey) -> Result<TextFields<'_>, Error> {
    Ok(TextFields { id: key.checked_bytes().map_err(invalid_text("id"))?, ..TextFields::NONE })
}

/// A change with an id. If its reply is lost, the client sends it again.
pub(crate) trait IdempotentRequest {
    fn id(&self) -> ReservationId;

    /// Returns whether the id was never sent before this call.
    fn has_new_id(&self) -> bool;

    /// The texts of its first item. The caller has checked them.
    fn texts(&self) -> TextFields<'_>;

    /// Passes the items for one attempt to `visit`.
    fn with_item<T>(&self, attempt: u8, visit: impl FnOnce(RequestItems<'_>) -> T) -> T;

    /// Returns the record of attempts before the first one.
    fn new_attempts(&self) -> Attempts {
        Attempts::new(Idempotency::ById, u8::from(!self.has_new_id()))
    }

    fn operation(&self) -> Operation {
        self.with_item(0, |item| item.operation())
    }

    fn to_request(&self, attempt: u8) -> CallRequest {
        self.with_item(attempt, |item| CallRequest::new(item, self.texts()))
    }
}
