//! The causes of `Invalid` that have no [`RefusedField`] of their own.
//!
//! Released clients know a fixed list of fields. So these causes borrow a field, and each has a
//! range that no other user of this field has. One table gives this *code*: a server names the
//! cause and sends its code, and a client looks the code up. Both work with all released versions.

use crate::limits::{
    ADDRESS_BANS_MAX, BASKET_LINES_MAX, BASKET_VERSION_MAX, CART_NAME_MAX, HOLD_AGE_MS_MAX,
    HOLD_MS_MAX, KEY_LIMITS_MAX, LINE_ABSENCE_MS_MAX, ORDER_KEYS_MAX, OUTAGE_LEASE_MS_MAX,
    PAYMENT_ID_MAX, RENEWAL_MS_MIN, RETURN_PERIOD_MS_MAX, SALE_NAME_MAX, SALE_USER_LIMIT_MAX,
    TIME_RANGES_MS, WAITING_UNITS_MAX,
};
use crate::response::LedgerPosition;
use crate::{Answer, RefusedField};

// Both limits have the code of `KeyKinds`.
const _: () = assert!(ORDER_KEYS_MAX == KEY_LIMITS_MAX);

/// Declares each cause as `Name = (field, low, high);`. A cause whose range depends on the request
/// has the varying bound as its field.
macro_rules! causes {
    ($($(#[$doc:meta])* $name:ident $({ $bound:ident })? = ($field:ident, $low:expr, $high:expr);)*) => {
        /// Why a request is invalid, where [`RefusedField`] alone does not say it.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        #[allow(missing_docs, reason = "the variant explains its field")]
        pub enum InvalidCause {
            $($(#[$doc])* $name $({ $bound: u64 })?,)*
        }

        impl InvalidCause {
            fn code(self) -> CauseCode {
                match self {
                    $(Self::$name $({ $bound })? => {
                        CauseCode { field: RefusedField::$field, low: $low, high: $high }
                    })*
                }
            }

            /// The first cause in the table that has this code.
            pub(crate) fn from_code(code: CauseCode) -> Option<Self> {
                let causes = [$(Self::$name $({ $bound: code.$bound })?,)*];
                causes.into_iter().find(|cause| cause.code() == code)
            }
        }
    };
}

causes! {
    /// A cart or a return has no items or too many, or its items do not belong together.
    Items = (Limit, 1, BASKET_LINES_MAX as u64);
    /// The version of an order is out of range.
    Version = (Limit, 1, BASKET_VERSION_MAX.into());
    /// The items of an exchange or a transfer do not have the form that it needs.
    ReplacementItems = (Limit, 0, 0);
    /// A sale's limit for each user is too high.
    SaleUserLimit = (Limit, 0, SALE_USER_LIMIT_MAX.into());
    /// An order or a sale has too many kinds of keys.
    KeyKinds = (Limit, 0, KEY_LIMITS_MAX as u64);
    /// An order has too many keys, with those of the limits that renew.
    KeysWithRenewals = (Limit, 0, 2 * ORDER_KEYS_MAX as u64);
    /// A limit for keys names no kind.
    MissingKeyKind = (Limit, 1, KEY_LIMITS_MAX as u64);
    /// The change of a pool has an unknown number.
    UnknownPoolChange = (Limit, 1, 5);
    /// A limit for keys is too high.
    KeyLimitUnits = (Quantity, 0, SALE_USER_LIMIT_MAX.into());
    /// A limit for keys cannot renew in this way.
    Renewal = (RatePeriodMs, RENEWAL_MS_MIN.into(), u32::MAX.into());
    /// A deadline is no time in milliseconds.
    Deadline = (HoldMs, *TIME_RANGES_MS[1].start(), *TIME_RANGES_MS[1].end());
    /// The change of a hold names a hold time.
    HoldTimeOfChange = (HoldMs, 0, 0);
    /// No product can have this hold time.
    HoldTime = (HoldMs, 1, HOLD_MS_MAX.into());
    /// No hold can reach this age. It must be at least `low` milliseconds.
    HoldAge { low } = (HoldMs, low, HOLD_AGE_MS_MAX.into());
    /// The hold time does not fit the product's maximum age of a hold, `high` milliseconds.
    HoldTimeForProduct { high } = (HoldMs, 1, high);
    /// The return period is too long.
    ReturnPeriod = (RetentionMs, 0, RETURN_PERIOD_MS_MAX);
    /// A hold has used up its versions, and cannot move again.
    TooManyMoves = (Sequence, 1, u16::MAX.into());
    /// A list of reservations asks for an unknown state.
    StateFilter = (Reservation, 0, 4);
    /// An order of a catch-up has an unknown state.
    OrderState = (Reservation, 1, 4);
    /// A member wants to join a pool.
    MemberOfPool = (Member, 0, 0);
    /// The name of a sale is empty, or has other characters than a name can have.
    SaleNameForm = (SaleName, 1, SALE_NAME_MAX as u64);
    /// A catch-up would give a sale invalid settings.
    RestoredSale = (SaleName, 1, 1);
    /// The sale is a drop, and only a change of the drop can do this.
    SaleIsDrop = (SaleName, 0, 1);
    /// The name of a cart is empty or too long, or the id in its request lacks the number.
    CartName = (Reservation, 1, CART_NAME_MAX as u64);
    /// A cart has used up the numbers for its orders.
    CartOrders = (Reservation, 1, (u16::MAX - 1).into());
    /// The id of a payment is empty, too long, or no text.
    PaymentId = (Reservation, 1, PAYMENT_ID_MAX as u64);
    /// The id of a return begins with `payment-failed:`, and no payment has failed, or the reverse.
    FailedPaymentId = (Reservation, 15, 15);
    /// The absence that a line should forgive is too long.
    Absence = (TicketMs, 0, LINE_ABSENCE_MS_MAX.into());
    /// The join can come from a door that is too old for the settings of the drop.
    OlderDoor = (SaleName, 5, 5);
    /// A line has too many banned addresses.
    AddressBans = (SaleName, 0, ADDRESS_BANS_MAX as u64);
    /// The report of an outage would last too long.
    OutageLease = (WaveMs, 0, OUTAGE_LEASE_MS_MAX.into());
    /// A cart wants one product both with the deal and without it, or asks and is no purchase.
    MixedTerms = (Product, 1, 1);
    /// A waiting cart has several items, too many units, a hold time, or the id of a later order.
    WaitingItems = (Quantity, 1, WAITING_UNITS_MAX.into());
    /// The cart waits for another user.
    WaitingUser = (Member, 1, 1);
}

/// What an answer contains in the place of a cause.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct CauseCode {
    pub(crate) field: RefusedField,
    pub(crate) low: u64,
    pub(crate) high: u64,
}

impl InvalidCause {
    /// The answer to a request that has this value.
    #[cold]
    pub fn answer(self, at: LedgerPosition, value: u64) -> Answer {
        let CauseCode { field, low, high } = self.code();
        Answer::invalid(at, field, value, low, high)
    }
}
