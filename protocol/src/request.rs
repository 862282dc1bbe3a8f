//! The items that clients send. Each item has a fixed size and is read in place, without a copy.
//!
//! The body of a request frame consists of `count` items of the same type.
//!
//! Deliberately not here: whether the ledger accepts a request. The server answers each item with a
//! status.

use zerocopy::little_endian::{U32, U64, U128};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use crate::error::DecodeError;
use crate::ids::{ProductId, ReservationId, UserId};

mod late_confirms;

pub use self::late_confirms::{PUT_ALLOW_LATE_CONFIRMS, PUT_FORBID_LATE_CONFIRMS};
#[doc(hidden)]
pub use crate::first_release::in_request::*;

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

/// Checks that reserved bytes are zero. `offset` is the offset of the first one in its item.
pub(crate) fn check_zero(bytes: &[u8], offset: u32) -> Result<(), DecodeError> {
    match bytes.iter().position(|byte| *byte != 0) {
        None => Ok(()),
        Some(at) => Err(DecodeError::ReservedNotZero { offset: offset + at as u32 }),
    }
}

/// Reserves units of a product for a user: 40 bytes.
///
/// ```text
///  0 16 id         chosen by the client, never used for another reservation
/// 16  8 product
/// 24  8 user
/// 32  4 quantity   1 to QUANTITY_MAX
/// 36  1 attempt    0 when the client first sends this id, 1 to 254 in a retry, 255 = unmarked
/// 37  3 reserved   zero
/// ```
#[derive(
    FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy, Debug, PartialEq, Eq,
)]
#[repr(C)]
pub struct ReserveItem {
    id: U128,
    product: U64,
    user: U64,
    quantity: U32,
    /// 0 when the client first sends this id, and 1 or more in each retry. The log decides every
    /// retry, because an earlier attempt may still be in flight. So the id gets only one outcome.
    /// [`ATTEMPT_UNMARKED`](crate::limits::ATTEMPT_UNMARKED) if the client does not know.
    pub attempt: u8,
    reserved: [u8; 3],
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

    /// The id of the reservation.
    pub fn id(&self) -> ReservationId {
        ReservationId(self.id.get())
    }

    /// The product to reserve.
    pub fn product(&self) -> ProductId {
        ProductId(self.product.get())
    }

    /// The user who gets the units.
    pub fn user(&self) -> UserId {
        UserId(self.user.get())
    }

    /// The number of units.
    pub fn quantity(&self) -> u32 {
        self.quantity.get()
    }
}

impl RequestItem for ReserveItem {
    fn check(&self) -> Result<(), DecodeError> {
        check_zero(&self.reserved, 37)
    }
}

/// Confirms, cancels, resolves or queries a reservation: 24 bytes.
///
/// ```text
///  0 16 id
/// 16  4 reason     Cancel: a code that the shop defines, stored with the reservation; otherwise
///                  zero
/// 20  4 reserved   zero
/// ```
#[derive(
    FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy, Debug, PartialEq, Eq,
)]
#[repr(C)]
pub struct ReservationIdItem {
    id: U128,
    reason: U32,
    reserved: [u8; 4],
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

    /// The id of the reservation.
    pub fn id(&self) -> ReservationId {
        ReservationId(self.id.get())
    }

    /// Why the reservation is cancelled. The shop defines these codes.
    pub fn reason(&self) -> u32 {
        self.reason.get()
    }
}

impl RequestItem for ReservationIdItem {
    fn check(&self) -> Result<(), DecodeError> {
        check_zero(&self.reserved, 20)
    }
}

/// Queries, seals or retires a product: 8 bytes, the product id.
#[derive(
    FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy, Debug, PartialEq, Eq,
)]
#[repr(C)]
pub struct ProductIdItem {
    product: U64,
}

impl ProductIdItem {
    /// Creates the item for one product.
    pub fn new(product: ProductId) -> Self {
        Self { product: U64::new(product.0) }
    }

    /// The id of the product.
    pub fn product(&self) -> ProductId {
        ProductId(self.product.get())
    }
}

impl RequestItem for ProductIdItem {
    fn check(&self) -> Result<(), DecodeError> {
        Ok(())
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
        let kept = [
            (self.opens_ms.is_none(), PUT_KEEP_OPENS),
            (self.closes_ms.is_none(), PUT_KEEP_CLOSES),
            (self.per_user_limit.is_none(), PUT_KEEP_LIMIT),
            (self.hold_ms.is_none(), PUT_KEEP_HOLD),
        ];
        kept.into_iter().filter(|(is_kept, _)| *is_kept).map(|(_, bit)| bit).sum()
    }
}

/// Creates a product, or changes the terms of an existing one: 48 bytes. The request is idempotent.
///
/// ```text
///  0  8 product
///  8  8 stock            units of a new product; must be 0 with flag bit 0
/// 16  8 opens_ms         0 = always open
/// 24  8 closes_ms        0 = never closes
/// 32  4 per_user_limit   0 = no limit
/// 36  4 hold_ms
/// 40  4 flags            bit 0: unlimited stock; bit 1: the product must exist, only its terms
///                        change; bits 2 to 5: an existing product keeps its opens_ms, closes_ms,
///                        per_user_limit, hold_ms; bits 6, 7: forbid, allow late confirms
/// 44  4 reserved         zero
/// ```
#[derive(
    FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy, Debug, PartialEq, Eq,
)]
#[repr(C)]
pub struct PutProductItem {
    product: U64,
    stock: U64,
    opens_ms: U64,
    closes_ms: U64,
    per_user_limit: U32,
    hold_ms: U32,
    flags: U32,
    reserved: [u8; 4],
}

/// Flag bit of [`PutProductItem`]: the product has unlimited stock.
pub const PUT_UNLIMITED: u32 = 1;
/// Flag bit of [`PutProductItem`]: the product must exist. The request changes only its terms, and
/// ignores the stock in the item.
pub const PUT_MUST_EXIST: u32 = 2;
/// Flag bit of [`PutProductItem`]: an existing product keeps its `opens_ms`.
pub const PUT_KEEP_OPENS: u32 = 4;
/// Flag bit of [`PutProductItem`]: an existing product keeps its `closes_ms`.
pub const PUT_KEEP_CLOSES: u32 = 8;
/// Flag bit of [`PutProductItem`]: an existing product keeps its `per_user_limit`.
pub const PUT_KEEP_LIMIT: u32 = 16;
/// Flag bit of [`PutProductItem`]: an existing product keeps its `hold_ms`.
pub const PUT_KEEP_HOLD: u32 = 32;
/// The flag bits of all terms that an existing product can keep.
pub const PUT_KEEP_TERMS: u32 = PUT_KEEP_OPENS | PUT_KEEP_CLOSES | PUT_KEEP_LIMIT | PUT_KEEP_HOLD;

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

    /// The id of the product.
    pub fn product(&self) -> ProductId {
        ProductId(self.product.get())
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
}

impl RequestItem for PutProductItem {
    fn check(&self) -> Result<(), DecodeError> {
        if self.flags.get() > u8::MAX.into() {
            return Err(DecodeError::ReservedNotZero { offset: 40 });
        }
        check_zero(&self.reserved, 44)
    }
}

/// Restocks a product, or writes off free units: 32 bytes. The item has an id like a reservation,
/// so that a retry is not counted twice.
///
/// ```text
///  0 16 id
/// 16  8 product
/// 24  4 quantity   1 to QUANTITY_MAX
/// 28  1 attempt    0 when the client first sends this id, 1 or more in each retry
/// 29  3 reserved   zero
/// ```
#[derive(
    FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy, Debug, PartialEq, Eq,
)]
#[repr(C)]
pub struct StockChangeItem {
    id: U128,
    product: U64,
    quantity: U32,
    /// 0 when the client first sends this id, and 1 or more in each retry.
    pub attempt: u8,
    reserved: [u8; 3],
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

    /// The id of this change of the stock.
    pub fn id(&self) -> ReservationId {
        ReservationId(self.id.get())
    }

    /// The product to change.
    pub fn product(&self) -> ProductId {
        ProductId(self.product.get())
    }

    /// The number of units.
    pub fn quantity(&self) -> u32 {
        self.quantity.get()
    }
}

impl RequestItem for StockChangeItem {
    fn check(&self) -> Result<(), DecodeError> {
        check_zero(&self.reserved, 29)
    }
}

/// Lists a page of products in the order of their ids: 16 bytes.
///
/// ```text
///  0  8 first_id   the smallest id to return; 0 for the first page, then the last received id + 1
///  8  4 limit      the maximum number of products: 1 to ITEMS_MAX
/// 12  4 reserved   zero
/// ```
#[derive(
    FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy, Debug, PartialEq, Eq,
)]
#[repr(C)]
pub struct ListProductsItem {
    first_id: U64,
    limit: U32,
    reserved: [u8; 4],
}

impl ListProductsItem {
    /// Creates the item that lists at most `limit` products, starting at `first_id`.
    pub fn new(first_id: ProductId, limit: u32) -> Self {
        Self { first_id: U64::new(first_id.0), limit: U32::new(limit), reserved: [0; 4] }
    }

    /// The smallest id to return.
    pub fn first_id(&self) -> ProductId {
        ProductId(self.first_id.get())
    }

    /// The maximum number of products.
    pub fn limit(&self) -> u32 {
        self.limit.get()
    }
}

impl RequestItem for ListProductsItem {
    fn check(&self) -> Result<(), DecodeError> {
        check_zero(&self.reserved, 12)
    }
}
