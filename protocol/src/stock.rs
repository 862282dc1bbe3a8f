//! The requests that set the count of a product, import its buyers, and list reservations. They
//! need version 2 of the protocol. The request that sets the stock needs version 4.

use zerocopy::little_endian::{U32, U64, U128};

use crate::ReservationKey;
use crate::limits::QUANTITY_MAX;
use crate::request::RequestItem;
use crate::response::LedgerPosition;
use crate::wire_type::layouts;
use crate::{Answer, ProductId, ReservationId, ReservationState, Status, UserId};

/// The reason with which the ledger cancels a hold whose units a count has not found.
pub const REASON_SHORTFALL: u32 = 4_000_000_001;

/// The reason with which the ledger cancels a hold whose drop was called off, or whose trial ended.
pub const REASON_CALLED_OFF: u32 = 4_000_000_006;

/// With the id 0, this bit of its units makes a count a preview. An older release refuses the id.
const PREVIEW_BIT: u32 = 1 << 31;

/// The bits of `aux` in the answer to a count.
const HAS_EFFECT: u32 = 1;
const LOWERS_SET_ASIDE: u32 = 2;

/// What a count does to its product.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CountEffect {
    /// The free units before the count.
    pub free_before: u64,
    /// The free units after it.
    pub free: u64,
    /// The shortfall before the count.
    pub shortfall_before: u64,
    /// The shortfall after it.
    pub shortfall: u64,
    /// Whether fewer units are free afterwards than tiers have set aside, so that they lose some.
    pub lowers_set_aside: bool,
}

impl CountEffect {
    /// The effect on a product with these held units, whose unsold units change from `before` to
    /// `after`.
    pub fn new(held: u64, before: u64, after: u64) -> Self {
        Self {
            free_before: before.saturating_sub(held),
            free: after.saturating_sub(held),
            shortfall_before: held.saturating_sub(before),
            shortfall: held.saturating_sub(after),
            lowers_set_aside: false,
        }
    }

    /// The change of the unsold units.
    pub fn change(&self) -> i64 {
        balance(self.free, self.shortfall) - balance(self.free_before, self.shortfall_before)
    }

    /// How many of the added units may be among these `sold` ones. That happens if the count
    /// includes orders that are not shipped yet, or if it is older than its moment says.
    pub fn may_be_sold(&self, sold: u64) -> u64 {
        u64::try_from(self.change()).unwrap_or(0).min(sold)
    }
}

/// One number for both, because nothing is free during a shortfall.
fn balance(free: u64, shortfall: u64) -> i64 {
    free.cast_signed() - shortfall.cast_signed()
}

layouts! {
    /// Sets the unsold units of a product.
    pub struct CountItem: Debug, RequestItem {
        /// The id of this count. 0 only in a preview.
        id: U128 => ReservationId,
        /// The counted product.
        product: U64 => ProductId,
        /// When the units were counted, in ledger time. 0 = now.
        taken_ms: U64 => u64,
        /// The free and the held units: 0 to `QUANTITY_MAX`. A preview adds 2^31.
        units: U32 => u32,
        reserved: [u8; 4] as WireForm::Reserved,
    }

    /// Sets the stock of a product with a restock or a write-off.
    pub struct SetStockItem: Debug, RequestItem {
        /// The id of this change. Not 0.
        id: U128 => ReservationId,
        /// The product.
        product: U64 => ProductId,
        /// The free, the held and the sold units together: 0 to `STOCK_MAX`.
        stock: U64 => u64,
    }

    /// Adds units to a product once. The ledger remembers the newest `DELIVERIES_MAX` such items,
    /// however old they are.
    pub struct DeliveryItem: Debug, RequestItem {
        /// The id of the delivery, which is the same for all its products. Not 0.
        delivery: U128 => ReservationId,
        /// The product.
        product: U64 => ProductId,
        /// The number of units: 1 to `QUANTITY_MAX`.
        quantity: U32 => u32,
        flags: U32 {
            /// It gets the answer of this delivery, and changes nothing.
            const FLAG_PREVIEW: u32 = 1;
        },
    }

    /// Says how many units of a product a user has bought in another system.
    pub struct BuyerItem: Debug, RequestItem {
        /// A product without unsold units.
        product: U64 => ProductId,
        /// The buyer.
        user: U64 => UserId,
        /// The ledger time at which the import has started. It is the same in all its items.
        started_ms: U64 => u64,
        /// Up to `QUANTITY_MAX`. 0 ignores the user, and removes what earlier imports have left.
        units: U32 => u32,
        reserved: [u8; 4] as WireForm::Reserved,
    }

    /// Lists a page of the reservations that have taken units. It names a user, a product, or both.
    pub struct ListReservationsItem: Debug, RequestItem {
        user: U64,
        /// 0 = all products.
        product: U64 => ProductId,
        /// 0 for the first page, and then the number a of the last reply.
        cursor: U32 => u32,
        /// The maximum number of reservations: 1 to `RESERVATIONS_PAGE_MAX`.
        limit: U32 => u32,
        /// Held, Confirmed, Cancelled or Expired. 0 = all of them. Applied = the returns of `user`.
        state: u8 => u8,
        flags: u8 {
            /// Only the reservations of `user`.
            const FLAG_BY_USER: u8 = 1;
        },
        reserved: [u8; 6] as WireForm::Reserved,
    }
}

/// The id of a delivery with this name. People type it, so capitals and outer spaces do not count.
pub fn delivery_id(name: &ReservationKey) -> ReservationId {
    let folded = name.text().and_then(|text| text.trim().to_lowercase().parse().ok());
    folded.as_ref().unwrap_or(name).id()
}

impl DeliveryItem {
    /// Creates the item.
    pub fn new(delivery: ReservationId, product: ProductId, quantity: u32) -> Self {
        let delivery = delivery.0.into();
        Self { delivery, product: product.0.into(), quantity: quantity.into(), flags: 0.into() }
    }

    /// The item that gets the same answer, and changes nothing.
    #[must_use]
    pub fn preview(self) -> Self {
        Self { flags: FLAG_PREVIEW.into(), ..self }
    }

    /// Whether it changes nothing.
    pub fn is_preview(&self) -> bool {
        self.flags.get() & FLAG_PREVIEW != 0
    }
}

impl CountItem {
    /// Creates the item.
    pub fn new(id: ReservationId, product: ProductId, units: u32, taken_ms: u64) -> Self {
        let id = id.0.into();
        let product = product.0.into();
        Self { id, product, taken_ms: taken_ms.into(), units: units.into(), reserved: [0; 4] }
    }

    /// Creates an item that gets the answer of this count, and changes nothing.
    pub fn preview(product: ProductId, units: u32, taken_ms: u64) -> Self {
        Self::new(ReservationId(0), product, units | PREVIEW_BIT, taken_ms)
    }

    /// The counted units, if the item is a preview.
    pub fn previewed_units(&self) -> Option<u32> {
        let units = self.units().checked_sub(PREVIEW_BIT)?;
        (self.id().0 == 0 && units <= QUANTITY_MAX).then_some(units)
    }
}

impl SetStockItem {
    /// Creates the item.
    pub fn new(id: ReservationId, product: ProductId, stock: u64) -> Self {
        Self { id: id.0.into(), product: product.0.into(), stock: stock.into() }
    }
}

impl BuyerItem {
    /// Creates the item.
    pub fn new(product: ProductId, user: UserId, units: u32, started_ms: u64) -> Self {
        let product = product.0.into();
        let user = user.0.into();
        Self { product, user, started_ms: started_ms.into(), units: units.into(), reserved: [0; 4] }
    }
}

impl ListReservationsItem {
    /// Creates the item. [`ReservationState::None`] selects all states.
    pub fn new(
        user: Option<UserId>,
        product: ProductId,
        state: ReservationState,
        cursor: u32,
        limit: u32,
    ) -> Self {
        Self {
            user: user.unwrap_or_default().0.into(),
            product: product.0.into(),
            cursor: cursor.into(),
            limit: limit.into(),
            state: state as u8,
            flags: if user.is_some() { FLAG_BY_USER } else { 0 },
            reserved: [0; 6],
        }
    }

    /// The user, if the item selects one.
    pub fn user(&self) -> Option<UserId> {
        (self.flags & FLAG_BY_USER != 0).then_some(UserId(self.user.get()))
    }
}

/// How a ledger reads a user with leading zeros, such as `007`. A lookup of this user says so.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UserSpelling {
    /// Whether the text means its number.
    pub is_number: bool,
    /// Whether another such text can have another answer.
    pub has_exceptions: bool,
}

impl UserSpelling {
    /// Reads the first row of a page of reservations.
    pub fn of_page(head: &Answer) -> Self {
        let [_, bits, _] = head.numbers();
        Self { is_number: bits & 1 != 0, has_exceptions: bits & 2 != 0 }
    }

    /// Writes it into the first row of a page of reservations.
    pub fn add_to_page(self, head: Answer) -> Answer {
        let [cursor, _, remembers_from_ms] = head.numbers();
        let bits = u64::from(self.is_number) | u64::from(self.has_exceptions) << 1;
        head.with_numbers(cursor, bits, remembers_from_ms)
    }
}

impl Answer {
    /// A count has this effect. `sequence` is 0 for a preview.
    pub fn counted(at: LedgerPosition, sequence: u64, effect: CountEffect) -> Self {
        let before = balance(effect.free_before, effect.shortfall_before).cast_unsigned();
        let after = balance(effect.free, effect.shortfall).cast_unsigned();
        let bits = HAS_EFFECT | if effect.lowers_set_aside { LOWERS_SET_ASIDE } else { 0 };
        Self::new(Status::Done, at).with_aux(bits).with_numbers(sequence, before, after)
    }

    /// The effect in the answer to a count. A repeat has none, and an older release reports none.
    pub fn count_effect(&self) -> Option<CountEffect> {
        let [_, before, after] = self.numbers().map(u64::cast_signed);
        (self.status() == Some(Status::Done) && self.aux() & HAS_EFFECT != 0).then(|| CountEffect {
            free_before: before.max(0).unsigned_abs(),
            free: after.max(0).unsigned_abs(),
            shortfall_before: before.min(0).unsigned_abs(),
            shortfall: after.min(0).unsigned_abs(),
            lowers_set_aside: self.aux() & LOWERS_SET_ASIDE != 0,
        })
    }

    /// The answer to a SetStock that was executed, now or earlier. `stock` is the present one, and
    /// `sequence` is 0 if nothing has changed.
    pub fn stock_set(at: LedgerPosition, status: Status, sequence: u64, stock: u64) -> Self {
        Self::new(status, at).with_state(ReservationState::Applied).with_numbers(sequence, stock, 0)
    }

    /// The moment of a count is not from `earliest_ms` to `latest_ms`.
    pub fn bad_moment(at: LedgerPosition, earliest_ms: u64, latest_ms: u64) -> Self {
        Self::new(Status::WrongPhase, at).with_numbers(earliest_ms, 0, latest_ms)
    }

    /// The answer to a [`BuyerItem`] without units. With `has_more`, the client must repeat it.
    /// `is_in_drop` says that the limits of the product's drop count its imported buyers.
    pub fn import_swept(at: LedgerPosition, is_in_drop: bool, has_more: bool) -> Self {
        Self::new(Status::Done, at).with_numbers(0, is_in_drop.into(), has_more.into())
    }

    /// The answer beside a product: its shortfall, and the moment of its last count or 0.
    pub fn product_found(at: LedgerPosition, shortfall: u64, counted_ms: u64) -> Self {
        Self::new(Status::Done, at).with_numbers(0, shortfall, counted_ms)
    }

    /// The first row of a page of reservations. `cursor` is 0 after the last page. The ledger may
    /// have forgotten reservations that began before `remembers_from_ms`.
    pub fn reservation_page(at: LedgerPosition, cursor: u32, remembers_from_ms: u64) -> Self {
        Self::new(Status::Done, at).with_numbers(cursor.into(), 0, remembers_from_ms)
    }
}
