//! Events: committed changes of stock or terms, as consumers receive them. An event has 80 bytes.
//! All nodes store the same bytes, and send them to consumers.
//!
//! A node computes the checksum of an event when it applies the change. So each later reader can
//! detect damage, for example on a disk.

use zerocopy::IntoBytes;
use zerocopy::little_endian::{U32, U64, U128};

use crate::basket::ReturnedUnits;
use crate::ids::{ProductId, ReservationId, UserId};
use crate::payment::FAILED_PAYMENT_PREFIX;
use crate::replacement_kind::ReplacementKind;
use crate::status::byte_enum;
use crate::text::Texts;
use crate::wire_type::layouts;

/// The length of an event in bytes.
pub const EVENT_LEN: usize = size_of::<EventRecord>();

/// The number of partitions of a group. All events of a product are in the same partition, and a
/// partition belongs to one member at a time.
pub const PARTITIONS: u32 = u64::BITS;

/// In the `detail` of a `TermsChanged`, it marks a forgetting. The lower bits have a group's id.
#[doc(hidden)]
pub const FORGETTING_BIT: u64 = 1 << 32;

byte_enum! {
    /// What an event reports. The arrows show how the state of the units changes.
    #[non_exhaustive]
    EventKind {
        /// free → held.
        Reserved = 1,
        /// held → sold. If the hold had expired: free → sold.
        Confirmed = 2,
        /// held → free, because a client cancelled the reservation, or because its user was banned.
        /// The settings of a consumer group can also make the ledger cancel a hold when its
        /// `Reserved` event becomes a dead letter.
        Cancelled = 3,
        /// held → free, because the deadline has passed.
        Expired = 4,
        /// Units were added to the stock. This event also reports the stock of a new product.
        Restocked = 5,
        /// Free units were removed from the stock.
        WrittenOff = 6,
        /// The product was created, its terms or tiers were changed, or it joined or left a sale.
        TermsChanged = 7,
        /// The product was sealed: it will never be restocked.
        Sealed = 8,
        /// The product was retired. This is its last event.
        Retired = 9,
        /// A user has joined the early list of a line. The event names the lowest product of the
        /// sale that is not retired, and changes no units. With a quantity, it is about a waiting
        /// cart instead.
        Joined = 10,
        /// A hold has got a later deadline, which is in `detail`. The event has the id, the user
        /// and the quantity of the hold. No units have moved.
        Extended = 11,
        /// A count has set the unsold units. `quantity` has the counted units, `detail` their
        /// moment, and `user` the shortfall. If the free units change, a `Restocked` or
        /// `WrittenOff` with the same id follows. A `WrittenOff` without an id pays a shortfall.
        Counted = 12,
        /// Sold units have come back, and leave the sold units and the stock. The event has the id
        /// of the return. If they are sold again, a `Restocked` follows.
        Returned = 13,
    }
}

impl EventKind {
    /// Returns the bit of this kind in a bit mask of kinds.
    pub fn bit(self) -> u32 {
        1 << self as u8
    }

    /// Returns the bit mask of all kinds.
    pub fn all_bits() -> u32 {
        Self::ALL.iter().fold(0, |mask, kind| mask | kind.bit())
    }

    /// The bits of the kinds after `Joined`. The stored settings of a group can lack them, and
    /// then select them with `TermsChanged`.
    pub fn later_bits() -> u32 {
        Self::all_bits() & !(Self::Extended.bit() - 1)
    }

    /// Returns whether events of this kind name a user.
    pub fn has_user(self) -> bool {
        self.has_reservation() || matches!(self, Self::Joined | Self::Extended | Self::Returned)
    }

    /// Returns whether events of this kind change the state of a reservation.
    pub fn has_reservation(self) -> bool {
        matches!(self, Self::Reserved | Self::Confirmed | Self::Cancelled | Self::Expired)
    }
}

/// The factor of the multiplicative hash that distributes products over the partitions. With this
/// factor, consecutive product ids are spread over all partitions.
const PRODUCT_FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;

/// Returns the partition of a product's events: the top six bits of `product × 0x9e3779b97f4a7c15`
/// modulo 2^64.
pub fn partition_of(product: ProductId) -> u32 {
    (product.0.wrapping_mul(PRODUCT_FACTOR) >> (u64::BITS - PARTITIONS.ilog2())) as u32
}

/// The multiplicative inverse of [`PRODUCT_FACTOR`] modulo 2^64. It reverses the hash.
const PRODUCT_FACTOR_INVERSE: u64 = inverse(PRODUCT_FACTOR);

/// Returns the inverse of an odd number modulo 2^64, with Newton's method. The first estimate is
/// the number itself, because its lowest three bits equal those of the inverse. Each step doubles
/// the number of correct bits.
const fn inverse(odd: u64) -> u64 {
    let mut inverse = odd;
    let mut step = 0;
    while step < 5 {
        inverse = inverse.wrapping_mul(2_u64.wrapping_sub(odd.wrapping_mul(inverse)));
        step += 1;
    }
    inverse
}

/// Returns one of the product ids in this partition. QueryQueuePosition takes a product and no
/// partition, so a client needs this function to ask about a partition.
pub fn product_in_partition(partition: u32) -> ProductId {
    // The lowest bit is set because a hash of 0 belongs to the product id 0, which is not valid.
    let hash = u64::from(partition) << (u64::BITS - PARTITIONS.ilog2()) | 1;
    ProductId(hash.wrapping_mul(PRODUCT_FACTOR_INVERSE))
}

/// The fields of an event as native numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Event {
    /// The number of the event in the stream. Sequences are 1, 2, 3, … without gaps.
    pub sequence: u64,
    /// The index of the log entry that caused the event.
    pub index: u64,
    /// Ledger time, in milliseconds since 1970.
    pub time_ms: u64,
    /// What the event reports.
    pub kind: EventKind,
    /// The product that changed.
    pub product: ProductId,
    /// The user of the reservation or of the join. 0 if the event concerns no user.
    pub user: UserId,
    /// The number of units. 0 for `TermsChanged`, `Sealed`, `Retired` and the join of a line.
    pub quantity: u64,
    /// The id of the reservation, restock or write-off. 0 for other events, including the
    /// `Restocked` event with the first stock of a product.
    pub id: ReservationId,
    /// For `Reserved`, the deadline of the hold in ledger time, in milliseconds since 1970. For
    /// `Cancelled`, the reason. For `Joined`, the id of the line. Otherwise 0.
    pub detail: u64,
}

impl Event {
    /// The deadline that this event gives to a hold, in ledger time.
    pub fn deadline_ms(&self) -> Option<u64> {
        matches!(self.kind, EventKind::Reserved | EventKind::Extended).then_some(self.detail)
    }

    /// For a count: when it was taken, in ledger time, and the held units that it has not found.
    pub fn moment_and_shortfall(&self) -> Option<(u64, u64)> {
        (self.kind == EventKind::Counted).then_some((self.detail, self.user.0))
    }

    /// For a forgetting: the id of the newest consumer group at that time. Each group that gets
    /// the names of users gets this event, whatever its kinds are.
    pub fn last_told_group(&self) -> Option<u32> {
        let is_marked = self.kind == EventKind::TermsChanged && self.detail & FORGETTING_BIT != 0;
        is_marked.then_some(self.detail as u32)
    }

    /// For a return: what happens to its units.
    pub fn returned(&self) -> Option<ReturnedUnits> {
        (self.kind == EventKind::Returned).then(|| ReturnedUnits::from_detail(self.detail))
    }

    /// Whether this is the return of units whose payment has failed. No money is due for it.
    pub fn has_failed_payment(&self, texts: &Texts) -> bool {
        // An event from before ledger format 7 says it only in the id of its first item.
        let has_id = texts.reference().is_some()
            && texts.fields().id.starts_with(FAILED_PAYMENT_PREFIX.as_bytes());
        self.returned().is_some_and(|units| units.has_failed_payment || has_id)
    }

    /// For a return or a confirm: the exchange or the transfer of which it is a part. No money is
    /// due for such an event, and after a transfer nothing must be shipped.
    pub fn part_of(&self) -> Option<ReplacementKind> {
        let has_mark = matches!(self.kind, EventKind::Returned | EventKind::Confirmed);
        ReplacementKind::from_detail(self.detail).filter(|_| has_mark)
    }
}

layouts! {
    /// An event in its binary format.
    pub struct EventRecord: Debug {
        /// The number of the event in the stream: 1, 2, 3, … without gaps.
        sequence: U64 => u64,
        /// Of the log entry.
        index: U64,
        /// Ledger time, in milliseconds since 1970.
        time_ms: U64 => u64,
        /// Of the reservation, restock, write-off or count. Otherwise 0.
        id: U128,
        /// The product that changed.
        product: U64 => ProductId,
        /// 0 = none, or user 0. `Counted`: the shortfall.
        user: U64,
        /// 0 for `TermsChanged`, `Sealed`, `Retired` and the join of a line.
        quantity: U64,
        /// `Reserved` and `Extended`: the deadline. `Cancelled`: the reason. `Joined`: the id of
        /// the line. `Counted`: its moment. `Returned`: bit 0 = written off, bit 1 = keeps the
        /// limit, bit 3 = the folded order had a purchase record, bits 16 to 31 = the line of the
        /// order, or 0 if it is folded. With neither, the return is unverified. `Returned` and
        /// `Confirmed`: bit 4 = part of an exchange, bit 5 = part of a transfer. `TermsChanged`:
        /// bit 32 = a customer is forgotten, and below it the id of the newest group. Otherwise 0.
        detail: U64,
        /// The [`EventKind`].
        kind: u8,
        /// The known failed deliveries to the group that receives the event. 255 = 255 or more.
        attempts: u8 => u8,
        flags: u8 {
            /// The event is a redriven dead letter, so it is delivered out of order.
            const FLAG_REDRIVEN: u8 = 1;
        },
        reserved: u8 as WireForm::Reserved,
        /// CRC-32 of bytes 0 to 72.
        checksum: U32,
    }
}

/// The number of bytes that the checksum covers. `attempts` and `flags` are excluded, because they
/// differ between consumer groups.
const CHECKSUMMED_LEN: usize = 73;

const _: () = assert!(size_of::<EventRecord>() == 80);

impl From<Event> for EventRecord {
    #[inline]
    fn from(view: Event) -> Self {
        let mut record = Self {
            sequence: U64::new(view.sequence),
            index: U64::new(view.index),
            time_ms: U64::new(view.time_ms),
            id: U128::new(view.id.0),
            product: U64::new(view.product.0),
            user: U64::new(view.user.0),
            quantity: U64::new(view.quantity),
            detail: U64::new(view.detail),
            kind: view.kind as u8,
            attempts: 0,
            flags: 0,
            reserved: 0,
            checksum: U32::ZERO,
        };
        record.checksum = U32::new(record.compute_checksum());
        record
    }
}

impl EventRecord {
    /// Returns the fields of the event. Returns `None` if the checksum is wrong, or if this version
    /// does not know the kind.
    pub fn event(&self) -> Option<Event> {
        self.is_intact().then_some(Event {
            sequence: self.sequence(),
            index: self.index.get(),
            time_ms: self.time_ms.get(),
            kind: EventKind::from_byte(self.kind)?,
            product: self.product(),
            user: UserId(self.user.get()),
            quantity: self.quantity.get(),
            id: ReservationId(self.id.get()),
            detail: self.detail.get(),
        })
    }

    /// Returns whether the checksum is correct.
    pub fn is_intact(&self) -> bool {
        self.checksum.get() == self.compute_checksum()
    }

    fn compute_checksum(&self) -> u32 {
        crc32fast::hash(&self.as_bytes()[..CHECKSUMMED_LEN])
    }

    /// Returns the bit of this event's kind in a bit mask of kinds. Returns 0 if the kind is
    /// unknown.
    #[inline]
    pub fn kind_bit(&self) -> u32 {
        EventKind::from_byte(self.kind).map_or(0, EventKind::bit)
    }

    /// Returns whether this event says that a customer is forgotten.
    #[inline]
    pub fn is_forgetting(&self) -> bool {
        self.kind == EventKind::TermsChanged as u8 && self.detail.get() & FORGETTING_BIT != 0
    }

    /// Returns whether this event is a redriven dead letter.
    pub fn is_redriven(&self) -> bool {
        self.flags & FLAG_REDRIVEN != 0
    }

    /// Returns this event for delivery to a consumer. `attempts` is the number of failed
    /// deliveries, and `redriven` says whether the event is a redriven dead letter.
    pub fn with_delivery_state(mut self, attempts: u32, redriven: bool) -> Self {
        self.attempts = u8::try_from(attempts).unwrap_or(u8::MAX);
        self.flags = if redriven { FLAG_REDRIVEN } else { 0 };
        self
    }

    /// Returns this event as it is stored on disk: with 0 failed deliveries and without flags.
    pub fn without_delivery_state(self) -> Self {
        self.with_delivery_state(0, false)
    }
}

#[cfg(test)]
mod tests {
    use zerocopy::FromBytes;

    use super::*;

    fn view() -> Event {
        Event {
            sequence: 7,
            index: 9,
            time_ms: 1_000,
            kind: EventKind::Cancelled,
            product: ProductId(42),
            user: UserId(3),
            quantity: 2,
            id: ReservationId(0xa1),
            detail: 5,
        }
    }

    #[test]
    fn events_round_trip_and_every_flipped_bit_is_detected() {
        let record = EventRecord::from(view());
        assert_eq!(record.event(), Some(view()));
        assert_eq!(record.with_delivery_state(300, true).event(), Some(view()));
        for bit in (0..CHECKSUMMED_LEN * 8).chain(76 * 8..80 * 8) {
            let mut bytes: [u8; EVENT_LEN] =
                record.as_bytes().try_into().expect("a record has EVENT_LEN bytes");
            bytes[bit / 8] ^= 1 << (bit % 8);
            let changed =
                EventRecord::read_from_bytes(&bytes).expect("a record has EVENT_LEN bytes");
            assert_eq!(changed.event(), None, "flipped bit {bit} was not detected");
        }
    }

    #[test]
    fn product_in_partition_returns_a_valid_product() {
        for partition in 0..PARTITIONS {
            let product = product_in_partition(partition);
            assert_eq!((partition_of(product), product.0 == 0), (partition, false));
        }
    }

    #[test]
    fn consecutive_products_spread_over_all_partitions() {
        let mut partitions = 0_u64;
        for product in 1..=512 {
            partitions |= 1 << partition_of(ProductId(product));
        }
        assert_eq!(partitions, u64::MAX);
    }
}
