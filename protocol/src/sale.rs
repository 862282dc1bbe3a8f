//! Sales: their settings, the items that change them, and the replies that show them.
//!
//! A *sale* is a named set of products with a schedule, ticket keys and rate limits. A product
//! belongs to at most one sale.

use zerocopy::FromZeros;
use zerocopy::little_endian::{U32, U64};

use crate::error::DecodeError;
use crate::ids::ProductId;
pub use crate::ids::SaleName;
use crate::limits::SALE_KEYS_MAX;
use crate::request::RequestItem;
use crate::response::Answer;
pub use crate::schedule::NOT_SCHEDULED;
use crate::schedule::Schedule;
use crate::status::byte_enum;
use crate::ticket::KeySecret;
use crate::wire_type::{flags_where, layouts};

byte_enum! {
    /// The rate limit that [`Status::Limited`](crate::Status::Limited) refers to.
    RateScope {
        /// The limit for each user.
        User = 1,
        /// The limit for all users together.
        Sale = 2,
    }
}

/// A token bucket. It holds up to `burst` tokens, and gets `requests` new tokens in each period.
/// Each request takes one token. If all fields are 0, there is no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct RateLimit {
    /// The number of requests in each period.
    pub requests: u32,
    /// The length of the period, in milliseconds.
    pub period_ms: u32,
    /// The number of requests that may arrive at once.
    pub burst: u32,
}

impl RateLimit {
    /// No limit.
    pub const NONE: Self = Self { requests: 0, period_ms: 0, burst: 0 };

    /// A limit of this many requests a second, which may all arrive at once.
    pub fn per_second(requests: u32) -> Self {
        Self { requests, period_ms: 1000, burst: requests }
    }
}

/// The settings of a sale. Times are ledger time, in milliseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SaleSettings {
    /// When the sale opens, or [`NOT_SCHEDULED`]. A product is open while both its sale and its own
    /// terms are open.
    pub opens_ms: u64,
    /// When the sale closes. 0 = never.
    pub closes_ms: u64,
    /// Whether a hold without a ticket is refused.
    pub requires_ticket: bool,
    /// The limit for the holds of each user.
    pub user_rate: RateLimit,
    /// The limit for the holds of all users together.
    pub sale_rate: RateLimit,
}

impl SaleSettings {
    /// When the sale is open for users without a tier.
    #[inline]
    pub fn schedule(&self) -> Schedule {
        Schedule::from_fields(self.opens_ms, self.closes_ms)
    }
}

/// The settings of a new sale: no schedule, no tickets and no rate limits.
impl Default for SaleSettings {
    fn default() -> Self {
        Self {
            opens_ms: NOT_SCHEDULED,
            closes_ms: 0,
            requires_ticket: false,
            user_rate: RateLimit::NONE,
            sale_rate: RateLimit::NONE,
        }
    }
}

/// A change of some settings. If a field is `None`, an existing sale keeps its value, and a new
/// sale gets the value of [`SaleSettings::default`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SaleChange {
    /// Changes [`SaleSettings::opens_ms`].
    pub opens_ms: Option<u64>,
    /// Changes [`SaleSettings::closes_ms`].
    pub closes_ms: Option<u64>,
    /// Changes [`SaleSettings::requires_ticket`].
    pub requires_ticket: Option<bool>,
    /// Changes [`SaleSettings::user_rate`].
    pub user_rate: Option<RateLimit>,
    /// Changes [`SaleSettings::sale_rate`].
    pub sale_rate: Option<RateLimit>,
}

impl SaleChange {
    /// Returns the settings after this change.
    pub fn settings(&self, old: &SaleSettings) -> SaleSettings {
        SaleSettings {
            opens_ms: self.opens_ms.unwrap_or(old.opens_ms),
            closes_ms: self.closes_ms.unwrap_or(old.closes_ms),
            requires_ticket: self.requires_ticket.unwrap_or(old.requires_ticket),
            user_rate: self.user_rate.unwrap_or(old.user_rate),
            sale_rate: self.sale_rate.unwrap_or(old.sale_rate),
        }
    }
}

layouts! {
    /// The settings of a sale on the wire. Only a PutSale has keep bits.
    pub struct SaleSettingsRecord: Debug {
        /// 2^64 − 1 = not scheduled, so not open.
        opens_ms: U64,
        /// 0 = never. Otherwise after `opens_ms`, if that is scheduled.
        closes_ms: U64,
        /// The rate limit for each user: `requests`, `period_ms` and `burst`, 4 bytes each.
        user_rate: [U32; 3],
        /// The same for all users together.
        sale_rate: [U32; 3],
        flags: U32 {
            /// A ticket is required.
            const REQUIRES_TICKET: u32 = 1;
            /// Keep `opens_ms`.
            const KEEP_OPENS: u32 = 2;
            /// Keep `closes_ms`.
            const KEEP_CLOSES: u32 = 4;
            /// Keep bit 0.
            const KEEP_REQUIRES_TICKET: u32 = 8;
            /// Keep `user_rate`.
            const KEEP_USER_RATE: u32 = 16;
            /// Keep `sale_rate`.
            const KEEP_SALE_RATE: u32 = 32;
        },
        reserved: [u8; 4] as WireForm::Reserved,
    }
}

impl From<SaleSettings> for SaleSettingsRecord {
    fn from(settings: SaleSettings) -> Self {
        let numbers = |rate: RateLimit| [rate.requests, rate.period_ms, rate.burst].map(U32::new);
        Self {
            opens_ms: U64::new(settings.opens_ms),
            closes_ms: U64::new(settings.closes_ms),
            user_rate: numbers(settings.user_rate),
            sale_rate: numbers(settings.sale_rate),
            flags: U32::new(if settings.requires_ticket { REQUIRES_TICKET } else { 0 }),
            reserved: [0; 4],
        }
    }
}

impl From<SaleSettingsRecord> for SaleSettings {
    fn from(record: SaleSettingsRecord) -> Self {
        let rate = |numbers: [U32; 3]| {
            let [requests, period_ms, burst] = numbers.map(U32::get);
            RateLimit { requests, period_ms, burst }
        };
        Self {
            opens_ms: record.opens_ms.get(),
            closes_ms: record.closes_ms.get(),
            requires_ticket: record.flags.get() & REQUIRES_TICKET != 0,
            user_rate: rate(record.user_rate),
            sale_rate: rate(record.sale_rate),
        }
    }
}

layouts! {
    /// Creates a sale, or changes its settings.
    pub struct PutSaleItem: Debug, RequestItem {
        /// The sale.
        pub name: SaleName,
        settings: SaleSettingsRecord,
    }
}

impl PutSaleItem {
    /// Creates the item.
    pub fn new(name: SaleName, change: SaleChange) -> Self {
        let kept = flags_where([
            (change.opens_ms.is_none(), KEEP_OPENS),
            (change.closes_ms.is_none(), KEEP_CLOSES),
            (change.requires_ticket.is_none(), KEEP_REQUIRES_TICKET),
            (change.user_rate.is_none(), KEEP_USER_RATE),
            (change.sale_rate.is_none(), KEEP_SALE_RATE),
        ]);
        let mut settings = SaleSettingsRecord::from(change.settings(&SaleSettings::default()));
        settings.flags = U32::new(settings.flags.get() | kept);
        Self { name, settings }
    }

    /// The settings that the item changes.
    pub fn change(&self) -> SaleChange {
        let settings = SaleSettings::from(self.settings);
        let changes = |bit: u32| self.settings.flags.get() & bit == 0;
        SaleChange {
            opens_ms: changes(KEEP_OPENS).then_some(settings.opens_ms),
            closes_ms: changes(KEEP_CLOSES).then_some(settings.closes_ms),
            requires_ticket: changes(KEEP_REQUIRES_TICKET).then_some(settings.requires_ticket),
            user_rate: changes(KEEP_USER_RATE).then_some(settings.user_rate),
            sale_rate: changes(KEEP_SALE_RATE).then_some(settings.sale_rate),
        }
    }
}

/// A name is the item that opens, closes or removes a sale.
impl RequestItem for SaleName {
    fn check(&self) -> Result<(), DecodeError> {
        Ok(())
    }
}

layouts! {
    /// Adds a product to a sale, or removes it.
    pub struct SaleProductItem: Debug, RequestItem {
        /// The sale.
        pub name: SaleName,
        /// The product.
        product: U64 => ProductId,
    }
}

impl SaleProductItem {
    /// Creates the item.
    pub fn new(name: SaleName, product: ProductId) -> Self {
        Self { name, product: U64::new(product.0) }
    }
}

layouts! {
    /// Adds a ticket key to a sale, or removes it.
    pub struct SaleKeyItem: Debug, RequestItem {
        /// The sale.
        pub name: SaleName,
        /// The id of the key. It can be any number.
        key_id: U32 => u32,
        reserved: [u8; 4] as WireForm::Reserved,
        /// Random bytes. They are ignored if the key is removed.
        pub secret: KeySecret,
    }
}

impl SaleKeyItem {
    /// Creates the item that adds a key.
    pub fn new(name: SaleName, key_id: u32, secret: KeySecret) -> Self {
        Self { name, key_id: U32::new(key_id), reserved: [0; 4], secret }
    }

    /// Creates the item that removes a key.
    pub fn without_secret(name: SaleName, key_id: u32) -> Self {
        Self::new(name, key_id, KeySecret::new_zeroed())
    }
}

layouts! {
    /// Lists a page of sales, or a page of the products of one sale.
    pub struct SalePageItem: Debug, RequestItem {
        /// ListSales: the smallest name to return. ListSaleProducts: the sale.
        pub name: SaleName,
        /// The smallest product id to return. ListSales ignores it.
        first_product: U64 => ProductId,
        /// The size of the page: 1 to `SALES_PAGE_MAX` sales, or 1 to `ITEMS_MAX` products.
        limit: U32 => u32,
        reserved: [u8; 4] as WireForm::Reserved,
    }
}

impl SalePageItem {
    /// Creates the item.
    pub fn new(name: SaleName, first_product: ProductId, limit: u32) -> Self {
        let first_product = U64::new(first_product.0);
        let limit = U32::new(limit);
        Self { name, first_product, limit, reserved: [0; 4] }
    }
}

/// A ticket key of a sale, without its secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyView {
    /// The id of the key.
    pub id: u32,
    /// See [`TicketKey::fingerprint`](crate::ticket::TicketKey::fingerprint).
    pub fingerprint: u64,
}

/// The decoded fields of a [`SaleReply`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SaleView {
    /// The name of the sale.
    pub name: SaleName,
    /// Its settings.
    pub settings: SaleSettings,
    /// The number of its products.
    pub products: u32,
    /// Its ticket keys, sorted by id.
    pub keys: Vec<KeyView>,
}

layouts! {
    /// One item of a page of sales. Everything after the answer is zero unless the answer is
    /// `Done`.
    pub struct SaleReply: Debug {
        /// `Done`, or the reason why there is no page.
        pub answer: Answer,
        name: SaleName,
        settings: SaleSettingsRecord,
        /// The number of its products.
        products: U32,
        /// The number of its keys.
        key_count: U32,
        /// Eight ids of 4 bytes, in ascending order. Unused ones are zero.
        key_ids: [U32; SALE_KEYS_MAX],
        /// Their fingerprints, 8 bytes each.
        fingerprints: [U64; SALE_KEYS_MAX],
    }
}

impl SaleReply {
    /// Creates the reply.
    pub fn new(answer: Answer, view: Option<&SaleView>) -> Self {
        let empty = Self { answer, ..Self::new_zeroed() };
        let Some(view) = view else { return empty };
        let key = |at: usize| view.keys.get(at);
        Self {
            answer,
            name: view.name,
            settings: view.settings.into(),
            products: U32::new(view.products),
            key_count: U32::new(view.keys.len() as u32),
            key_ids: std::array::from_fn(|at| key(at).map_or(0, |key| key.id).into()),
            fingerprints: std::array::from_fn(|at| key(at).map_or(0, |key| key.fingerprint).into()),
        }
    }

    /// The sale.
    pub fn view(&self) -> SaleView {
        let keys = self.key_ids.iter().zip(self.fingerprints).take(self.key_count.get() as usize);
        let keys =
            keys.map(|(id, fingerprint)| KeyView { id: id.get(), fingerprint: fingerprint.get() });
        SaleView {
            name: self.name,
            settings: self.settings.into(),
            products: self.products.get(),
            keys: keys.collect(),
        }
    }
}
