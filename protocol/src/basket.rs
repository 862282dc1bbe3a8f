//! Returns, products that draw on others, and the link of an item to its order.
//!
//! A hold and a return are runs of items in one frame, with one item and one answer for each line.
//! The ledger stores each line of an order as a reservation with the id [`line_id`].

use zerocopy::little_endian::{U16, U32, U64, U128};
use zerocopy::{FromBytes, FromZeros, IntoBytes};

use crate::folded::hash_words;
use crate::limits::{BASKET_LINES_MAX, PRODUCT_DRAWS_MAX};
use crate::replacement_kind::ReplacementKind;
use crate::request::RequestItem;
use crate::response::LedgerPosition;
use crate::sale::SaleName;
use crate::wire_type::{flags_where, layouts};
use crate::{Answer, InvalidCause, ProductId, ReservationId, ReservationState, Status, UserId};

/// The reason with which a change cancels the lines that it replaces.
pub const REASON_CHANGED: u32 = 4_000_000_002;

/// The id of a line of an order, or of a return. Versions and lines count from 1. The first line
/// of the first version has the id itself. All others are UUIDs of version 8.
pub fn line_id(id: ReservationId, version: u16, line: u16) -> ReservationId {
    if (version, line) == (1, 1) {
        return id;
    }
    let words = [id.0 as u64, (id.0 >> 64) as u64, u64::from(version) << 16 | u64::from(line)];
    ReservationId(hash_words(&words) & !(0xF << 76 | 0b11 << 62) | 8 << 76 | 0b10 << 62)
}

layouts! {
    /// One version of an order.
    pub struct VersionItem: Debug, RequestItem {
        /// The id of the order.
        id: U128 => ReservationId,
        /// The version.
        version: U16 => u16,
        reserved: [u8; 6] as WireForm::Reserved,
    }

    /// One line of a return. All lines have the same fields, except the product and the quantity.
    /// Only the first has the texts of the user, the id and the order.
    pub struct ReturnItem: Debug, RequestItem {
        /// The id of the return. Not 0.
        id: U128 => ReservationId,
        /// The id of the sold order. Not 0.
        order: U128 => ReservationId,
        /// The product. A single line with no product and no quantity returns all that is left.
        product: U64 => ProductId,
        user: U64,
        /// The units that come back.
        quantity: U32 => u32,
        /// The number of items in this return: 1 to `BASKET_LINES_MAX`.
        pub lines: u8,
        flags: u8 {
            /// The units leave the stock, and are not sold again.
            const FLAG_WRITE_OFF: u8 = 1;
            /// The units still count towards the limits of their user.
            const FLAG_KEEP_LIMIT: u8 = 2;
            /// `user` is the buyer. An unverified return needs this.
            const FLAG_HAS_USER: u8 = 4;
        },
        reserved: [u8; 2] as WireForm::Reserved,
    }

    /// Sets the products on which a product draws.
    pub struct DrawsItem: Debug, RequestItem {
        /// The product that draws.
        product: U64 => ProductId,
        /// The products of which each of its units takes some. 0 = none.
        sources: [U64; PRODUCT_DRAWS_MAX],
        /// The units that it takes of each.
        units: [U32; PRODUCT_DRAWS_MAX],
    }

    /// The most units that one user may have of all products of a sale, as old logs store it.
    pub struct SaleLimitItem: Debug, RequestItem {
        /// The sale.
        pub name: SaleName,
        /// Up to `SALE_USER_LIMIT_MAX`. 0 = no limit.
        limit: U32 => u32,
        reserved: [u8; 4] as WireForm::Reserved,
    }

    /// The start of the fifth text. The name of the order follows, if it has one.
    pub struct OrderLink: Debug {
        /// The id of the order, also in a return.
        order: U128 => ReservationId,
        /// The version of the order. 0 if it is folded, and in a request.
        version: U16 => u16,
        /// The number of this line, from 1.
        line: U16 => u16,
        /// The lines of the order or of the return, with the drawn ones.
        lines: U16 => u16,
        flags: U16 {
            /// Another line draws on this product.
            const FLAG_DRAWN: u16 = 1;
        },
    }
}

/// Splits the first hold or return off the items of a frame. `shared` gives the number of lines
/// in an item, and the other fields that all its lines must share.
///
/// # Errors
/// The answer to all these items, if they do not start with a whole hold or return.
pub fn split_run<T, Shared: PartialEq>(
    items: &[T],
    at: LedgerPosition,
    shared: impl Fn(&T) -> (u8, Shared),
) -> Result<(&[T], &[T]), Answer> {
    let first = items.first().map(&shared);
    let lines = first.as_ref().map_or(0, |(lines, _)| *lines);
    let parts = items.split_at_checked(lines.into()).filter(|(run, _)| {
        (1..=BASKET_LINES_MAX).contains(&run.len())
            && run[1..].iter().all(|item| Some(shared(item)) == first)
    });
    parts.ok_or_else(|| InvalidCause::Items.answer(at, lines.into()))
}

impl VersionItem {
    /// Creates the item.
    pub fn new(id: ReservationId, version: u16) -> Self {
        Self { id: id.0.into(), version: version.into(), reserved: [0; 6] }
    }
}

impl ReturnItem {
    /// Creates the only item of a return of all units that are left of an order.
    pub fn new(id: ReservationId, order: ReservationId, user: Option<UserId>) -> Self {
        let flags = if user.is_some() { FLAG_HAS_USER } else { 0 };
        let id = id.0.into();
        let order = order.0.into();
        let user = user.unwrap_or_default().0.into();
        Self { id, order, user, lines: 1, flags, ..Self::new_zeroed() }
    }

    /// Makes this one of the `lines` items of a return that names its units.
    #[must_use]
    pub fn with_line(self, product: ProductId, quantity: u32, lines: u8) -> Self {
        Self { product: product.0.into(), quantity: quantity.into(), lines, ..self }
    }

    /// Chooses what happens to the units, and to the limits of their user.
    #[must_use]
    pub fn with_terms(self, writes_off: bool, keeps_limit: bool) -> Self {
        let terms = [(writes_off, FLAG_WRITE_OFF.into()), (keeps_limit, FLAG_KEEP_LIMIT.into())];
        Self { flags: self.flags & FLAG_HAS_USER | flags_where(terms) as u8, ..self }
    }

    /// Returns this item with the id of another return.
    #[must_use]
    pub fn with_id(self, id: ReservationId) -> Self {
        Self { id: id.0.into(), ..self }
    }

    /// Returns this item with another order, whoever has bought it.
    #[must_use]
    pub fn with_order(self, order: ReservationId) -> Self {
        Self { order: order.0.into(), user: U64::ZERO, flags: self.flags & !FLAG_HAS_USER, ..self }
    }

    /// What all lines of a return have in common, for [`split_run`].
    pub fn shared(&self) -> (u8, Self) {
        (self.lines, self.with_line(ProductId(0), 0, 0))
    }

    /// The buyer, if the item names one.
    pub fn user(&self) -> Option<UserId> {
        (self.flags & FLAG_HAS_USER != 0).then_some(UserId(self.user.get()))
    }

    /// Whether the units leave the stock.
    pub fn writes_off(&self) -> bool {
        self.flags & FLAG_WRITE_OFF != 0
    }

    /// Whether the units still count towards the limits of their user.
    pub fn keeps_limit(&self) -> bool {
        self.flags & FLAG_KEEP_LIMIT != 0
    }
}

impl DrawsItem {
    /// Creates the item. `None` if there are more than `PRODUCT_DRAWS_MAX` draws.
    pub fn new(product: ProductId, draws: &[(ProductId, u32)]) -> Option<Self> {
        let mut item = Self { product: product.0.into(), ..Self::new_zeroed() };
        for (nth, (source, units)) in draws.iter().enumerate() {
            *item.sources.get_mut(nth)? = source.0.into();
            item.units[nth] = (*units).into();
        }
        Some(item)
    }

    /// Each product on which it draws, with the units.
    pub fn draws(&self) -> impl Iterator<Item = (ProductId, u32)> + use<> {
        let draws = self.sources.into_iter().zip(self.units);
        let draws = draws.map(|(source, units)| (ProductId(source.get()), units.get()));
        draws.filter(|draw| *draw != (ProductId(0), 0))
    }
}

impl SaleLimitItem {
    /// Creates the item.
    pub fn new(name: SaleName, limit: u32) -> Self {
        Self { name, limit: limit.into(), reserved: [0; 4] }
    }
}

impl OrderLink {
    /// Creates the link of one line.
    pub fn new(order: ReservationId, version: u16, line: u16, lines: u16, is_drawn: bool) -> Self {
        let [version, line, lines, flags] =
            [version, line, lines, if is_drawn { FLAG_DRAWN } else { 0 }].map(U16::new);
        Self { order: order.0.into(), version, line, lines, flags }
    }

    /// Reads the fifth text of an item: the link, and the name of the order.
    #[inline]
    pub fn split(text: &[u8]) -> Option<(Self, &[u8])> {
        Self::read_from_prefix(text).ok()
    }

    /// Replaces `out` with the fifth text of an item.
    pub fn write(&self, name: &[u8], out: &mut Vec<u8>) {
        out.clear();
        out.extend_from_slice(self.as_bytes());
        out.extend_from_slice(name);
    }

    /// Whether another line draws on this product.
    pub fn is_drawn(&self) -> bool {
        self.flags.get() & FLAG_DRAWN != 0
    }
}

/// What the event `Returned` says about its units.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReturnedUnits {
    /// They are not sold again. Otherwise a `Restocked` follows, unless the product is unlimited.
    pub is_written_off: bool,
    /// They still count towards the limits of their user.
    pub keeps_limit: bool,
    /// The line of the order that has sold them. 0 if the order is folded.
    pub order_line: u16,
    /// The ledger had no record of the order, and has checked only the sums of the product.
    pub is_unverified: bool,
    /// The exchange or the transfer in which they come back. No refund is due then.
    pub part_of: Option<ReplacementKind>,
    /// Their payment has failed, so they were never bought. No refund is due either.
    pub has_failed_payment: bool,
}

/// The bit in the detail of a return whose payment has failed.
const HAS_FAILED_PAYMENT: u64 = 64;

/// The bit in the detail of a return whose order was folded, but had a purchase record.
const HAD_PURCHASE_RECORD: u64 = 8;

#[doc(hidden)]
impl ReturnedUnits {
    pub fn new(item: &ReturnItem, order_line: u16) -> Self {
        Self {
            is_written_off: item.writes_off(),
            keeps_limit: item.keeps_limit(),
            order_line,
            is_unverified: order_line == 0,
            part_of: None,
            has_failed_payment: false,
        }
    }

    pub fn from_detail(detail: u64) -> Self {
        let [is_written_off, keeps_limit] = [1, 2].map(|bit| detail & bit != 0);
        let order_line = (detail >> 16) as u16;
        let is_unverified = order_line == 0 && detail & HAD_PURCHASE_RECORD == 0;
        let part_of = ReplacementKind::from_detail(detail);
        let has_failed_payment = detail & HAS_FAILED_PAYMENT != 0;
        Self { is_written_off, keeps_limit, order_line, is_unverified, part_of, has_failed_payment }
    }

    pub fn detail(self) -> u64 {
        let had_purchase_record = self.order_line == 0 && !self.is_unverified;
        u64::from(self.order_line) << 16
            | self.part_of.map_or(0, ReplacementKind::detail)
            | if had_purchase_record { HAD_PURCHASE_RECORD } else { 0 }
            | if self.has_failed_payment { HAS_FAILED_PAYMENT } else { 0 }
            | u64::from(self.keeps_limit) << 1
            | u64::from(self.is_written_off)
    }
}

impl Answer {
    /// The reservation has this other version, and this state. Nothing was done.
    pub fn changed(at: LedgerPosition, state: ReservationState, version: u16) -> Self {
        Self::new(Status::IdConflict, at).with_state(state).with_aux(version.into())
    }

    /// Adds the free units of its product to the refusal of a line. `None` = unlimited.
    #[must_use]
    pub fn with_free_units(self, free: Option<u64>) -> Self {
        let [a, b, _] = self.numbers();
        if self.has_free_units_in_c() {
            self.with_numbers(a, b, free.unwrap_or(u64::MAX))
        } else {
            self
        }
    }

    /// The free units in the refusal of a line of a hold. `None` if there is no such number.
    pub fn free_units_of_line(&self) -> Option<u64> {
        match self.status()? {
            Status::Insufficient | Status::SoldOut => Some(self.free()),
            _ => Some(self.numbers()[2]).filter(|c| self.has_free_units_in_c() && *c != u64::MAX),
        }
    }

    fn has_free_units_in_c(&self) -> bool {
        use Status::{BadTicket, Closed, LimitReached, NotOpen};
        matches!(self.status(), Some(BadTicket | Closed | LimitReached | NotOpen))
            && self.key_kind().is_none()
    }

    /// A return has taken these units back, without those that its lines draw.
    pub fn returned(at: LedgerPosition, sequence: u64, units: u64, is_unverified: bool) -> Self {
        let answer = Self::new(Status::Done, at).with_unverified(is_unverified);
        answer.with_numbers(sequence, units, is_unverified.into())
    }

    /// The order has only `returnable` sold units of the product that have not come back.
    pub fn not_sold(at: LedgerPosition, returnable: u64) -> Self {
        Self::new(Status::WrongPhase, at).with_numbers(returnable, 0, 0)
    }

    /// The ledger may have forgotten the order, so the return must name its user and its lines.
    pub fn order_folded(at: LedgerPosition) -> Self {
        Self::new(Status::Gap, at)
    }

    /// Adds the units that have come back to the answer beside a product or a reservation.
    #[must_use]
    pub fn with_returned(self, units: u64) -> Self {
        let [_, b, c] = self.numbers();
        self.with_numbers(units, b, c)
    }

    /// Adds a number to the answer beside a product: that of its draws, or in a list of draws the
    /// units that are drawn of it.
    #[must_use]
    pub fn with_draws(self, number: u32) -> Self {
        self.with_aux(number)
    }

    /// The number of [`Answer::with_draws`].
    pub fn draws(&self) -> u32 {
        self.aux()
    }

    /// The answer beside a sale, with its limit for each user.
    pub fn sale_found(at: LedgerPosition, per_user_limit: u32) -> Self {
        Self::new(Status::Done, at).with_numbers(0, per_user_limit.into(), 0)
    }
}
