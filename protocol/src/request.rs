//! The items that clients send. Each item has a fixed size and is read in place, without a copy.
//!
//! The body of a request frame consists of `count` items of the same type.

use zerocopy::little_endian::{U32, U64, U128};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use crate::error::DecodeError;
use crate::ids::{ProductId, ReservationId, UserId};
use crate::schedule::Schedule;
use crate::wire_type::{flags_where, layouts};

/// An item of a request frame.
pub trait RequestItem: FromBytes + IntoBytes + KnownLayout + Immutable + Unaligned + Copy {
    /// Checks that the reserved bytes are zero. The layout of the type cannot express this.
    ///
    /// # Errors
    /// [`DecodeError::ReservedNotZero`], with the offset of the byte in the item.
    fn check(&self) -> Result<(), DecodeError>;
}

/// Reads the items of a body without a copy.
///
/// # Errors
/// [`DecodeError::BadLength`] if the body is not a whole number of items, and the errors of
/// [`RequestItem::check`].
pub fn parse_items<T: RequestItem>(body: &[u8]) -> Result<&[T], DecodeError> {
    let items = <[T]>::ref_from_bytes(body).map_err(|_| DecodeError::BadLength {
        got: body.len() as u32,
        expected: (body.len() / size_of::<T>() * size_of::<T>()) as u32,
    })?;
    for item in items {
        item.check()?;
    }
    Ok(items)
}

layouts! {
    /// The units of a product that a user wants, in one line of a cart.
    pub struct ReserveItem: Debug, RequestItem {
        /// The id of the order. Not 0.
        id: U128 => ReservationId,
        /// The product. 0 beside its name.
        product: U64 => ProductId,
        /// The user who gets the units. Avoid 0, which means "no user" in events.
        user: U64 => UserId,
        /// The number of units: 1 to `QUANTITY_MAX`.
        quantity: U32 => u32,
        /// 0 when the client first sends this request, and 1 to 254 in a retry. 255 counts as 0.
        pub attempt: u8,
        reserved: [u8; 3] as WireForm::Reserved,
    }
}

impl ReserveItem {
    /// Creates a first attempt.
    pub fn new(id: ReservationId, product: ProductId, user: UserId, quantity: u32) -> Self {
        Self {
            id: U128::new(id.0),
            product: U64::new(product.0),
            user: U64::new(user.0),
            quantity: U32::new(quantity),
            attempt: 0,
            reserved: [0; 3],
        }
    }
}

layouts! {
    /// Names an order, or the attempt of a hold.
    pub struct ReservationIdItem: Debug, RequestItem {
        /// The id of the reservation.
        id: U128 => ReservationId,
        /// Only in a Cancel: a code that the shop defines. It is stored with the reservation.
        reason: U32 => u32,
        reserved: [u8; 4] as WireForm::Reserved,
    }
}

impl ReservationIdItem {
    /// Creates an item without a reason.
    pub fn new(id: ReservationId) -> Self {
        Self::with_reason(id, 0)
    }

    /// Creates an item to cancel a reservation. The shop defines the codes for `reason`.
    pub fn with_reason(id: ReservationId, reason: u32) -> Self {
        Self { id: U128::new(id.0), reason: U32::new(reason), reserved: [0; 4] }
    }
}

layouts! {
    /// Names a product.
    pub struct ProductIdItem: Debug, RequestItem {
        /// The id of the product.
        product: U64 => ProductId,
    }
}

impl ProductIdItem {
    /// Creates the item for one product.
    pub fn new(product: ProductId) -> Self {
        Self { product: U64::new(product.0) }
    }
}

/// The terms of a product: when it is open, how many units a user may have, and how long a hold
/// lasts.
///
/// This struct is frozen, so a literal may name all fields. Later terms go into a new
/// `#[non_exhaustive]` type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProductTerms {
    /// When the product opens, in ledger time, in milliseconds since 1970. Earlier reservations are
    /// refused. 0 = always open.
    pub opens_ms: u64,
    /// When the product closes, in ledger time, in milliseconds since 1970. Reservations from this
    /// time on are refused. 0 = never.
    pub closes_ms: u64,
    /// The maximum number of units of one user, held and confirmed together. 0 = no limit.
    pub per_user_limit: u32,
    /// How long an unconfirmed reservation is held, in milliseconds: 1 to
    /// [`crate::limits::HOLD_MS_MAX`].
    pub hold_ms: u32,
    /// Whether the product has unlimited stock. All other terms still apply.
    pub unlimited: bool,
}

impl ProductTerms {
    /// When the product is open by its own terms. Its sale must be open too.
    #[inline]
    pub fn schedule(&self) -> Schedule {
        Schedule::from_fields(self.opens_ms, self.closes_ms)
    }
}

/// The product is always open, and the number of units of a user is not limited. Units are held for
/// 15 minutes, which is enough time for a payment.
impl Default for ProductTerms {
    fn default() -> Self {
        Self {
            opens_ms: 0,
            closes_ms: 0,
            per_user_limit: 0,
            hold_ms: 15 * 60 * 1000,
            unlimited: false,
        }
    }
}

/// A change of some terms of a product. If a field is `None`, an existing product keeps its value,
/// and a new product gets the value of [`ProductTerms::default`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TermsChange {
    /// Changes [`ProductTerms::opens_ms`].
    pub opens_ms: Option<u64>,
    /// Changes [`ProductTerms::closes_ms`].
    pub closes_ms: Option<u64>,
    /// Changes [`ProductTerms::per_user_limit`].
    pub per_user_limit: Option<u32>,
    /// Changes [`ProductTerms::hold_ms`].
    pub hold_ms: Option<u32>,
}

impl TermsChange {
    /// Creates the change from the terms in a request. `kept` is the bit mask of the terms that do
    /// not change, see [`PUT_KEEP_TERMS`].
    pub fn new(terms: &ProductTerms, kept: u32) -> Self {
        let changes = |bit: u32| kept & bit == 0;
        Self {
            opens_ms: changes(PUT_KEEP_OPENS).then_some(terms.opens_ms),
            closes_ms: changes(PUT_KEEP_CLOSES).then_some(terms.closes_ms),
            per_user_limit: changes(PUT_KEEP_LIMIT).then_some(terms.per_user_limit),
            hold_ms: changes(PUT_KEEP_HOLD).then_some(terms.hold_ms),
        }
    }

    /// Returns the terms of an existing product after this change. `old` are its terms before the
    /// change.
    pub fn terms(&self, old: &ProductTerms) -> ProductTerms {
        ProductTerms {
            opens_ms: self.opens_ms.unwrap_or(old.opens_ms),
            closes_ms: self.closes_ms.unwrap_or(old.closes_ms),
            per_user_limit: self.per_user_limit.unwrap_or(old.per_user_limit),
            hold_ms: self.hold_ms.unwrap_or(old.hold_ms),
            unlimited: old.unlimited,
        }
    }

    /// Returns the bit mask of the terms that this change does not contain.
    fn kept(&self) -> u32 {
        flags_where([
            (self.opens_ms.is_none(), PUT_KEEP_OPENS),
            (self.closes_ms.is_none(), PUT_KEEP_CLOSES),
            (self.per_user_limit.is_none(), PUT_KEEP_LIMIT),
            (self.hold_ms.is_none(), PUT_KEEP_HOLD),
        ])
    }
}

layouts! {
    /// Creates a product, or changes the terms of an existing one. The request is idempotent.
    pub struct PutProductItem: Debug, RequestItem {
        /// The id of the product. Not 0.
        product: U64 => ProductId,
        /// The units at its creation. 0 if it is unlimited.
        stock: U64,
        /// 0 = open from the start.
        opens_ms: U64,
        /// It is closed from this time on, which is after `opens_ms`. 0 = never.
        closes_ms: U64,
        /// The most units of one user, held and confirmed together. 0 = no limit.
        per_user_limit: U32,
        /// The duration of new holds: 1 to `HOLD_MS_MAX`.
        hold_ms: U32,
        flags: U32 {
            /// The product has unlimited stock.
            pub const PUT_UNLIMITED: u32 = 1;
            /// The product must exist, and only its terms change. `stock` and bit 0 are ignored.
            pub const PUT_MUST_EXIST: u32 = 2;
            /// An existing product keeps its `opens_ms`.
            pub const PUT_KEEP_OPENS: u32 = 4;
            /// An existing product keeps its `closes_ms`.
            pub const PUT_KEEP_CLOSES: u32 = 8;
            /// An existing product keeps its `per_user_limit`.
            pub const PUT_KEEP_LIMIT: u32 = 16;
            /// An existing product keeps its `hold_ms`.
            pub const PUT_KEEP_HOLD: u32 = 32;
            /// Holds that start from now on cannot be confirmed after they have expired.
            pub const PUT_FORBID_LATE_CONFIRMS: u32 = 64;
            /// Holds that start from now on can be confirmed after they have expired, unless the
            /// put also forbids this. It is the default of a new product.
            pub const PUT_ALLOW_LATE_CONFIRMS: u32 = 128;
        },
        reserved: [u8; 4] as WireForm::Reserved,
    }
}

/// The flag bits of all terms that an existing product can keep.
pub const PUT_KEEP_TERMS: u32 = PUT_KEEP_OPENS | PUT_KEEP_CLOSES | PUT_KEEP_LIMIT | PUT_KEEP_HOLD;

/// A put without these flags keeps the setting, so older clients do not undo it. A change affects
/// only new reservations. So an expiry that was reported as final stays final.
const LATE_CONFIRM_FLAGS: u32 = PUT_FORBID_LATE_CONFIRMS | PUT_ALLOW_LATE_CONFIRMS;

impl PutProductItem {
    /// Creates the item. `stock` is the stock of a new product. If the product exists and was
    /// created with another stock, the answer is `StockDiffers`. With `None`, the product must
    /// exist, and only its terms change.
    pub fn new(product: ProductId, stock: Option<u64>, terms: ProductTerms) -> Self {
        let unlimited = if terms.unlimited { PUT_UNLIMITED } else { 0 };
        let must_exist = if stock.is_none() { PUT_MUST_EXIST } else { 0 };
        Self {
            product: U64::new(product.0),
            stock: U64::new(stock.unwrap_or(0)),
            opens_ms: U64::new(terms.opens_ms),
            closes_ms: U64::new(terms.closes_ms),
            per_user_limit: U32::new(terms.per_user_limit),
            hold_ms: U32::new(terms.hold_ms),
            flags: U32::new(unlimited | must_exist),
            reserved: [0; 4],
        }
    }

    /// Creates an item that changes some terms. `stock` has the same meaning as in
    /// [`PutProductItem::new`]. With `None`, the argument `unlimited` has no effect.
    pub fn change(
        product: ProductId,
        stock: Option<u64>,
        unlimited: bool,
        change: TermsChange,
    ) -> Self {
        let terms = change.terms(&ProductTerms { unlimited, ..ProductTerms::default() });
        Self::new(product, stock, terms).keeping(change.kept())
    }

    /// Returns this item, changed so that an existing product also keeps these terms. `terms`
    /// consists of bits of [`PUT_KEEP_TERMS`].
    #[must_use]
    pub fn keeping(mut self, terms: u32) -> Self {
        self.flags = U32::new(self.flags.get() | terms & PUT_KEEP_TERMS);
        self
    }

    /// Returns the bit mask of the terms that an existing product keeps. It consists of bits of
    /// [`PUT_KEEP_TERMS`].
    pub fn kept(&self) -> u32 {
        self.flags.get() & PUT_KEEP_TERMS
    }

    /// The stock of a new product. `None` if the product must exist and only its terms change.
    pub fn stock(&self) -> Option<u64> {
        (self.flags.get() & PUT_MUST_EXIST == 0).then_some(self.stock.get())
    }

    /// The terms in this item. For an existing product, the terms that [`PutProductItem::kept`]
    /// selects have no effect.
    pub fn terms(&self) -> ProductTerms {
        ProductTerms {
            opens_ms: self.opens_ms.get(),
            closes_ms: self.closes_ms.get(),
            per_user_limit: self.per_user_limit.get(),
            hold_ms: self.hold_ms.get(),
            unlimited: self.flags.get() & PUT_UNLIMITED != 0,
        }
    }

    /// Returns this item, changed so that it allows or forbids late confirms.
    #[must_use]
    pub fn with_late_confirms(mut self, are_allowed: bool) -> Self {
        let flag = if are_allowed { PUT_ALLOW_LATE_CONFIRMS } else { PUT_FORBID_LATE_CONFIRMS };
        self.flags = U32::new(self.flags.get() & !LATE_CONFIRM_FLAGS | flag);
        self
    }

    /// The bits [`PUT_FORBID_LATE_CONFIRMS`] and [`PUT_ALLOW_LATE_CONFIRMS`] of the flags.
    pub fn late_confirm_flags(&self) -> u32 {
        self.flags.get() & LATE_CONFIRM_FLAGS
    }

    /// Whether the put allows late confirms. `None` if it keeps the setting.
    pub fn late_confirms(&self) -> Option<bool> {
        let flags = self.late_confirm_flags();
        (flags != 0).then_some(flags == PUT_ALLOW_LATE_CONFIRMS)
    }
}

layouts! {
    /// Restocks a product, or writes off free units. The item has an id like a reservation, so that
    /// a retry is not counted twice.
    pub struct StockChangeItem: Debug, RequestItem {
        /// The id of this change of the stock. Not 0.
        id: U128 => ReservationId,
        /// The product to change.
        product: U64 => ProductId,
        /// The number of units: 1 to `QUANTITY_MAX`.
        quantity: U32 => u32,
        /// 0 when the client first sends this id, and 1 or more in each retry.
        pub attempt: u8,
        reserved: [u8; 3] as WireForm::Reserved,
    }
}

impl StockChangeItem {
    /// Creates a first attempt.
    pub fn new(id: ReservationId, product: ProductId, quantity: u32) -> Self {
        Self {
            id: U128::new(id.0),
            product: U64::new(product.0),
            quantity: U32::new(quantity),
            attempt: 0,
            reserved: [0; 3],
        }
    }
}

layouts! {
    /// Lists a page of products in the order of their ids.
    pub struct ListProductsItem: Debug, RequestItem {
        /// The smallest id to return.
        first_id: U64 => ProductId,
        /// The maximum number of products: 1 to `ITEMS_MAX`.
        limit: U32 => u32,
        reserved: [u8; 4] as WireForm::Reserved,
    }
}

impl ListProductsItem {
    /// Creates the item that lists at most `limit` products, starting at `first_id`.
    pub fn new(first_id: ProductId, limit: u32) -> Self {
        Self { first_id: U64::new(first_id.0), limit: U32::new(limit), reserved: [0; 4] }
    }
}
