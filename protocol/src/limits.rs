//! The limits of the protocol. In its welcome frame, a server may announce lower limits, but never
//! higher ones.

use std::ops::RangeInclusive;

/// Defines constants, and lists them for the reference page.
macro_rules! limits {
    ($($(#[doc = $help:literal])* pub const $name:ident: $type:ty = $value:expr;)*) => {
        $($(#[doc = $help])* pub const $name: $type = $value;)*

        /// The value, the name and the help of each limit.
        #[doc(hidden)]
        pub const LIMIT_ROWS: &[(u64, &str, &str)] =
            &[$(($name as u64, stringify!($name), concat!($($help),*)),)*];
    };
}
pub(crate) use limits;

limits! {
    /// The largest number of items in one frame. Some kinds of frames have a lower limit. With
    /// these limits, the items of any frame fit into one log entry, which has at most 64 KiB.
    pub const ITEMS_MAX: usize = 1024;

    /// The largest request body in bytes. It is checked before memory is allocated.
    pub const REQUEST_BODY_MAX: usize = 64 * 1024;

    /// The largest body of a request that has texts, in bytes. So it also fits into a log entry.
    pub const TEXT_REQUEST_BODY_MAX: usize = 56 * 1024;

    /// The longest name of a product, a user or a reservation, in bytes.
    pub const NAME_MAX: usize = 128;

    /// The longest name of a cart, in bytes. The ids of its orders add `#` and a number.
    pub const CART_NAME_MAX: usize = NAME_MAX - 6;

    /// The longest id of a payment, in bytes.
    pub const PAYMENT_ID_MAX: usize = 200;

    /// The longest note of a reservation, in bytes.
    pub const NOTE_MAX: usize = 256;

    /// The most buyer keys of an order.
    pub const ORDER_KEYS_MAX: usize = 4;

    /// The most kinds of buyer keys that a sale limits.
    pub const KEY_LIMITS_MAX: usize = 4;

    /// The fewest bytes of the secret with which a shop hashes buyer keys.
    pub const KEY_SECRET_MIN: usize = 16;

    /// The most lines in the request for a cart or a return.
    pub const BASKET_LINES_MAX: usize = 100;

    /// The highest version of an order.
    pub const BASKET_VERSION_MAX: u16 = 1000;

    /// The most products on which one product can draw.
    pub const PRODUCT_DRAWS_MAX: usize = 8;

    /// The highest limit for each user that a sale can have.
    pub const SALE_USER_LIMIT_MAX: u32 = 1_000_000;

    /// The largest number of reservations in a page. The first row of the reply is none.
    pub const RESERVATIONS_PAGE_MAX: usize = ITEMS_MAX - 1;

    /// The largest reply body in bytes, without its texts. The longest reply is a full page of
    /// products, with 128 bytes for each product.
    pub const REPLY_BODY_MAX: usize = ITEMS_MAX * 128;

    /// The largest number of unanswered request frames on one connection. When it is reached, the
    /// server stops reading from the connection. Then the flow control of TCP stops the client.
    pub const FRAMES_IN_FLIGHT_MAX: usize = 256;

    /// The longest client name in a hello frame, in bytes.
    pub const CLIENT_NAME_MAX: usize = 64;

    /// The longest credentials in a hello frame, in bytes.
    pub const CREDENTIALS_MAX: usize = 4096;

    /// The longest address of a leader, in bytes.
    pub const ADDRESS_MAX: usize = 255;

    /// The longest explanation in a fault frame, in bytes.
    pub const FAULT_TEXT_MAX: usize = 512;

    /// The largest number of units in one reservation, restock or write-off.
    pub const QUANTITY_MAX: u32 = 1_000_000_000;

    /// The largest stock of one product, in units.
    pub const STOCK_MAX: u64 = 1 << 40;

    /// The longest hold time of a product, in milliseconds: seven days.
    pub const HOLD_MS_MAX: u32 = 7 * 24 * 3600 * 1000;

    /// The highest maximum age that a product can give its holds, in milliseconds.
    pub const HOLD_AGE_MS_MAX: u32 = 2 * HOLD_MS_MAX;

    /// The longest time for which a payment that is not slow keeps its units: 24 hours.
    pub const PAYMENT_HOLD_MS_MAX: u32 = 24 * 3600 * 1000;

    /// The most products of a drop with a shared quota.
    pub const SHARING_PRODUCTS_MAX: usize = 128;

    /// The longest turn of a cart: 2 hours.
    pub const TURN_MS_MAX: u32 = 2 * 3600 * 1000;

    /// The most lots that a drop can give to each address.
    pub const LOTS_PER_ADDRESS_MAX: u32 = 100;

    /// The most carts that can wait in one list.
    pub const LIST_CARTS_MAX: u32 = 10_000_000;

    /// The most products of a drop with a list. Each log entry looks at those for which carts wait.
    pub const LIST_PRODUCTS_MAX: usize = 256;

    /// The most units of a waiting cart. A list has a queue for each quantity of each product.
    pub const WAITING_UNITS_MAX: u32 = 100;

    /// The most lots that a draw counts. Each needs 16 bytes.
    pub const LINE_LOTS_MAX: usize = 1 << 20;

    /// The most addresses that staff can ban from a draw.
    pub const ADDRESS_BANS_MAX: usize = 1024;

    /// The highest value to which an operator can set the maximum number of records in the ledger.
    pub const RECORDS_MAX: u32 = 2_000_000_000;

    /// The longest retention time of outcomes, in milliseconds: ten years.
    pub const RETENTION_MS_MAX: u64 = 3650 * 24 * 3600 * 1000;

    /// The longest return period of a product, in milliseconds: ten years.
    pub const RETURN_PERIOD_MS_MAX: u64 = RETENTION_MS_MAX;

    /// The longest time budget that a request may have, in milliseconds.
    pub const BUDGET_MS_MAX: u32 = 60_000;

    /// The largest number of events in the reply to a fetch. The first item of this reply is a
    /// [`DeliveryHeader`](crate::consumer_response::DeliveryHeader), so one item less is available
    /// for events.
    pub const EVENTS_MAX: usize = ITEMS_MAX - 1;

    /// The longest name of a consumer group, in bytes.
    pub const GROUP_NAME_MAX: usize = 32;

    /// The largest number of products that a group can select. A group without a selection receives
    /// the events of all products.
    pub const GROUP_PRODUCTS_MAX: usize = 8;

    /// The largest number of consumer groups in a cluster.
    pub const GROUPS_MAX: usize = 64;

    /// The largest number of members in a group. A group has 64 partitions, so more members would
    /// get none.
    pub const GROUP_MEMBERS_MAX: usize = 64;

    /// The most events of a pool that are delivered and not acknowledged.
    pub const POOL_PENDING_MAX: usize = 20_000;

    /// The most workers of a pool. A new one replaces the longest silent one without events.
    pub const POOL_WORKERS_MAX: usize = 1000;

    /// The largest number of dead letters in the reply to a list request.
    pub const DEAD_LETTERS_PAGE_MAX: usize = 512;

    /// The longest time that a fetch may wait for an event, in milliseconds.
    pub const FETCH_WAIT_MS_MAX: u32 = 30_000;

    /// The shortest session timeout of a group, in milliseconds.
    pub const SESSION_TIMEOUT_MS_MIN: u32 = 500;
    /// The longest session timeout of a group, in milliseconds.
    pub const SESSION_TIMEOUT_MS_MAX: u32 = 3_600_000;

    /// The longest delay before a failed delivery is repeated, also in a Nak, in milliseconds: one
    /// day.
    pub const RETRY_DELAY_MS_MAX: u32 = 24 * 3600 * 1000;

    /// The longest name of a sale, in bytes.
    pub const SALE_NAME_MAX: usize = 32;

    /// The largest number of sales in a cluster.
    pub const SALES_MAX: usize = 4096;

    /// The largest number of sales in the reply to a list request.
    pub const SALES_PAGE_MAX: usize = 512;

    /// The largest number of products in a sale. A change of the sale publishes all of them again.
    pub const SALE_PRODUCTS_MAX: usize = 16_384;

    /// The largest number of products that one frame adds to sales or removes from them.
    pub const SALE_PRODUCTS_PER_FRAME_MAX: usize = 512;

    /// The largest number of ticket keys that a sale has at the same time.
    pub const SALE_KEYS_MAX: usize = 8;

    /// The largest number of tiers of a product.
    pub const PRODUCT_TIERS_MAX: usize = 16;

    /// The most tiers that the state of a line lists, including the users without a tier. The line
    /// itself takes any number.
    pub const LINE_TIERS_MAX: usize = PRODUCT_TIERS_MAX + 1;

    /// The largest number of joins or claims in one frame.
    pub const LINE_ITEMS_MAX: usize = 256;

    /// The largest number of tickets and applicants that a line has at the same time.
    pub const LINE_TICKETS_MAX: usize = 1 << 20;

    /// The largest number of users whose wishes a line keeps at the same time. It also keeps the
    /// places of as many users whose wishes it cannot grant.
    pub const LINE_WISHES_MAX: usize = 1 << 16;

    /// The largest number of items in a claim that names its products.
    pub const WISH_ITEMS_MAX: usize = 8;

    /// The shortest wave and the shortest life of a ticket in a line, in milliseconds.
    pub const LINE_PERIOD_MS_MIN: u32 = 500;

    /// The longest wave and the longest life of a ticket in a line, in milliseconds: one day.
    pub const LINE_PERIOD_MS_MAX: u32 = 24 * 3600 * 1000;

    /// How long a line keeps the place of an absent user by default, in milliseconds.
    pub const LINE_ABSENCE_MS_DEFAULT: u32 = 5 * 60 * 1000;

    /// The longest such time, in milliseconds: one hour.
    pub const LINE_ABSENCE_MS_MAX: u32 = 3600 * 1000;

    /// The longest time for which one report of an outage stops a line, in milliseconds.
    pub const OUTAGE_LEASE_MS_MAX: u32 = 60 * 1000;

    /// The most waiting places with which a line gives tickets at once.
    pub const SHORT_LINE_PLACES_MAX: u64 = 256;

    /// The shortest time from the end of the early list to the value of a beacon, in milliseconds.
    /// Observers need this time to save the root of the list.
    pub const BEACON_GAP_MS_MIN: u64 = 1000;

    /// The longest period of a rate limit, and the longest time in which its empty bucket fills, in
    /// milliseconds: one day.
    pub const RATE_PERIOD_MS_MAX: u32 = 24 * 3600 * 1000;
}

const _: () = assert!(ITEMS_MAX <= u16::MAX as usize);
const _: () = assert!((QUANTITY_MAX as u64) < STOCK_MAX);

/// The highest number of a retry. Further retries have this number too.
pub const ATTEMPT_MAX: u8 = 254;

/// The attempt of a request whose sender does not know whether it was sent before. The leader
/// treats it like a first attempt.
pub const ATTEMPT_UNMARKED: u8 = 255;

/// The numbers that a field of text can have as a time in milliseconds. The gaps are durations, the
/// present in seconds (2001 to 9999), in microseconds and in nanoseconds (2020 to 2096). The
/// smallest and the largest numbers are allowed, because programs write "always" and "never" so.
#[doc(hidden)]
pub const TIME_RANGES_MS: [RangeInclusive<u64>; 4] = [
    0..=9_999,
    300_000_000_000..=1_599_999_999_999_999,
    4_000_000_000_000_000..=1_599_999_999_999_999_999,
    4_000_000_000_000_000_000..=u64::MAX,
];

/// The shortest period after which a limit can renew.
pub(crate) const RENEWAL_MS_MIN: u32 = 1000;

/// The advice for a number that is no [time](is_time_ms).
#[doc(hidden)]
pub const TIME_UNIT_HINT: &str =
    "times are in milliseconds since 1970, not in seconds, microseconds or nanoseconds";

/// Whether a server accepts this number as a time. It refuses the present in other units.
#[doc(hidden)]
pub fn is_time_ms(ms: u64) -> bool {
    ms < 1_000_000_000 || TIME_RANGES_MS.iter().any(|range| range.contains(&ms))
}

/// The most deliveries that the ledger remembers. Each product of a delivery counts as one.
pub const DELIVERIES_MAX: usize = 1 << 20;
