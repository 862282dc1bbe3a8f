//! Sales: their settings, the items that change them, and the replies that show them.
//!
//! A *sale* is a named set of products with a schedule, ticket keys and rate limits. A product
//! belongs to at most one sale.
//!
//! Deliberately not here: tickets ([`crate::ticket`]), and the terms and tiers of a product.

use zerocopy::FromZeros;
use zerocopy::little_endian::{U32, U64};

use crate::error::DecodeError;
use crate::ids::ProductId;
pub use crate::ids::SaleName;
use crate::limits::SALE_KEYS_MAX;
use crate::request::{RequestItem, check_zero};
use crate::response::Answer;
use crate::status::byte_enum;
use crate::ticket::KeySecret;
use crate::wire_type::wire_type;

/// The opening time of a sale that has no schedule yet. Such a sale is not open.
pub const NOT_SCHEDULED: u64 = u64::MAX;

/// Flag bits of [`SaleSettingsRecord`].
const REQUIRES_TICKET: u32 = 1;
const KEEP_OPENS: u32 = 2;
const KEEP_CLOSES: u32 = 4;
const KEEP_REQUIRES_TICKET: u32 = 8;
const KEEP_USER_RATE: u32 = 16;
const KEEP_SALE_RATE: u32 = 32;
const ALL_FLAGS: u32 = 63;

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
    /// Whether a reserve request without a ticket is refused.
    pub requires_ticket: bool,
    /// The limit for the reserve requests of each user.
    pub user_rate: RateLimit,
    /// The limit for the reserve requests of all users together.
    pub sale_rate: RateLimit,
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

wire_type! {
    /// The settings of a sale on the wire: 48 bytes.
    ///
    /// ```text
    ///  0  8 opens_ms
    ///  8  8 closes_ms
    /// 16 12 user_rate   requests (4), period_ms (4), burst (4)
    /// 28 12 sale_rate
    /// 40  4 flags       bit 0: requires a ticket. Only in PutSale, bits 1 to 5: keep opens_ms,
    ///                   closes_ms, bit 0, user_rate, sale_rate
    /// 44  4 reserved    zero
    /// ```
    #[derive(Debug)]
    pub struct SaleSettingsRecord {
        opens_ms: U64,
        closes_ms: U64,
        user_rate: [U32; 3],
        sale_rate: [U32; 3],
        flags: U32,
        reserved: [u8; 4],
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

wire_type! {
    /// Creates a sale or changes its settings: 80 bytes. The name (32) is followed by a
    /// [`SaleSettingsRecord`].
    #[derive(Debug)]
    pub struct PutSaleItem {
        /// The sale.
        pub name: SaleName,
        settings: SaleSettingsRecord,
    }
}

impl PutSaleItem {
    /// Creates the item.
    pub fn new(name: SaleName, change: SaleChange) -> Self {
        let kept = [
            (change.opens_ms.is_none(), KEEP_OPENS),
            (change.closes_ms.is_none(), KEEP_CLOSES),
            (change.requires_ticket.is_none(), KEEP_REQUIRES_TICKET),
            (change.user_rate.is_none(), KEEP_USER_RATE),
            (change.sale_rate.is_none(), KEEP_SALE_RATE),
        ];
        let kept: u32 = kept.into_iter().filter(|(is_kept, _)| *is_kept).map(|(_, bit)| bit).sum();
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

impl RequestItem for PutSaleItem {
    fn check(&self) -> Result<(), DecodeError> {
        if self.settings.flags.get() & !ALL_FLAGS != 0 {
            return Err(DecodeError::ReservedNotZero { offset: 72 });
        }
        check_zero(&self.settings.reserved, 76)
    }
}

/// A name is the item that opens, closes or removes a sale.
impl RequestItem for SaleName {
    fn check(&self) -> Result<(), DecodeError> {
        Ok(())
    }
}

wire_type! {
    /// Adds a product to a sale, or removes it: 40 bytes.
    #[derive(Debug)]
    pub struct SaleProductItem {
        /// The sale.
        pub name: SaleName,
        product: U64,
    }
}

impl SaleProductItem {
    /// Creates the item.
    pub fn new(name: SaleName, product: ProductId) -> Self {
        Self { name, product: U64::new(product.0) }
    }

    /// The product.
    pub fn product(&self) -> ProductId {
        ProductId(self.product.get())
    }
}

impl RequestItem for SaleProductItem {
    fn check(&self) -> Result<(), DecodeError> {
        Ok(())
    }
}

wire_type! {
    /// Adds a ticket key to a sale, or removes it: 72 bytes.
    ///
    /// ```text
    ///  0 32 name
    /// 32  4 key_id
    /// 36  4 reserved   zero
    /// 40 32 secret     ignored if the key is removed
    /// ```
    #[derive(Debug)]
    pub struct SaleKeyItem {
        /// The sale.
        pub name: SaleName,
        key_id: U32,
        reserved: [u8; 4],
        /// The secret of the key.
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

    /// The id of the key.
    pub fn key_id(&self) -> u32 {
        self.key_id.get()
    }
}

impl RequestItem for SaleKeyItem {
    fn check(&self) -> Result<(), DecodeError> {
        check_zero(&self.reserved, 36)
    }
}

wire_type! {
    /// Lists a page of sales, or a page of the products of one sale: 48 bytes.
    ///
    /// ```text
    ///  0 32 name            ListSales: the smallest name to return, all zero for the first page;
    ///                       ListSaleProducts: the sale
    /// 32  8 first_product   ListSaleProducts: the smallest id to return; ListSales: ignored
    /// 40  4 limit           1 to SALES_PAGE_MAX sales, or 1 to ITEMS_MAX products
    /// 44  4 reserved        zero
    /// ```
    #[derive(Debug)]
    pub struct SalePageItem {
        /// The first sale of the page, or the sale whose products are listed.
        pub name: SaleName,
        first_product: U64,
        limit: U32,
        reserved: [u8; 4],
    }
}

impl SalePageItem {
    /// Creates the item.
    pub fn new(name: SaleName, first_product: ProductId, limit: u32) -> Self {
        let (first_product, limit) = (U64::new(first_product.0), U32::new(limit));
        Self { name, first_product, limit, reserved: [0; 4] }
    }

    /// The smallest product id to return.
    pub fn first_product(&self) -> ProductId {
        ProductId(self.first_product.get())
    }

    /// The maximum number of items in the page.
    pub fn limit(&self) -> u32 {
        self.limit.get()
    }
}

impl RequestItem for SalePageItem {
    fn check(&self) -> Result<(), DecodeError> {
        check_zero(&self.reserved, 44)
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

wire_type! {
    /// One item of a page of sales: 232 bytes. Everything after the answer is zero unless the
    /// answer is `Done`.
    ///
    /// ```text
    ///   0 48 answer
    ///  48 32 name
    ///  80 48 settings       see SaleSettingsRecord
    /// 128  4 products       the number of products
    /// 132  4 key_count
    /// 136 32 key_ids        8 × 4 bytes; unused ones are zero
    /// 168 64 fingerprints   8 × 8 bytes, in the same order
    /// ```
    #[derive(Debug)]
    pub struct SaleReply {
        /// `Done`, or the reason why there is no page.
        pub answer: Answer,
        name: SaleName,
        settings: SaleSettingsRecord,
        products: U32,
        key_count: U32,
        key_ids: [U32; SALE_KEYS_MAX],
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

const _: () = assert!(size_of::<PutSaleItem>() == 80 && size_of::<SaleReply>() == 232);
