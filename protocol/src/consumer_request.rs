//! The requests of consumers: to fetch and acknowledge events, to report failed deliveries, to
//! manage dead letters, and to query the stream.
//!
//! Deliberately not here: the management of groups ([`crate::group`]), and the replies
//! ([`crate::consumer_response`]).

use zerocopy::little_endian::{U32, U64};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use crate::error::DecodeError;
use crate::event::EventRecord;
use crate::ids::ProductId;
use crate::limits::EVENTS_MAX;
use crate::request::{RequestItem, check_zero};

/// Names a member of a group: 16 bytes. Fetch, Ack and Nak items start with it. A Leave request
/// contains only this item, and removes the member from the group.
///
/// ```text
///  0  4 group_id   from the answer to the Join
///  4  4 reserved   zero
///  8  8 member_id
/// ```
#[derive(
    FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy, Debug, PartialEq, Eq,
)]
#[repr(C)]
pub struct MemberItem {
    group_id: U32,
    reserved: [u8; 4],
    member_id: U64,
}

impl MemberItem {
    /// Creates the item for a member.
    pub fn new(group: u32, member: u64) -> Self {
        Self { group_id: U32::new(group), reserved: [0; 4], member_id: U64::new(member) }
    }

    /// The id of the group.
    pub fn group_id(&self) -> u32 {
        self.group_id.get()
    }

    /// The id of the member.
    pub fn member_id(&self) -> u64 {
        self.member_id.get()
    }
}

impl RequestItem for MemberItem {
    fn check(&self) -> Result<(), DecodeError> {
        check_zero(&self.reserved, 4)
    }
}

/// Fetches events: 48 bytes. The server scans the stream after the sequence `scanned_upto`, and
/// skips the events that the group does not receive. The reply says how far it has scanned, and the
/// next fetch continues there. With group 0, the fetch belongs to no group and returns all events.
/// The member id is then 0 or [`FetchItem::LOCAL_ONLY`].
///
/// ```text
///  0 16 member
/// 16  8 scanned_upto    the last scanned sequence; 0 = start at the cursors of the group
/// 24  8 last_redrive    the number of the last redrive that was delivered; 0 = none
/// 32  4 events_max      the maximum number of events: 1 to EVENTS_MAX
/// 36  4 wait_ms         how long the server may wait for an event if there is none
/// 40  8 epoch           the epoch that the member knows; if the group has another one,
///                       the server answers at once
/// ```
#[derive(
    FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy, Debug, PartialEq, Eq,
)]
#[repr(C)]
pub struct FetchItem {
    /// The member that fetches.
    pub member: MemberItem,
    scanned_upto: U64,
    last_redrive: U64,
    events_max: U32,
    wait_ms: U32,
    epoch: U64,
}

impl FetchItem {
    /// A special member id for a fetch with group 0. The node then answers only from the events
    /// that it has stored itself. Nodes use this when they fetch missing events from each other.
    /// Any other fetch waits until the node has received its missing events from other nodes.
    pub const LOCAL_ONLY: u64 = 1;

    /// Creates a fetch that starts at the cursors of the group, for as many events as a reply can
    /// contain. The server does not wait for new events.
    pub fn new(member: MemberItem, epoch: u64) -> Self {
        Self {
            member,
            scanned_upto: U64::ZERO,
            last_redrive: U64::ZERO,
            events_max: U32::new(EVENTS_MAX as u32),
            wait_ms: U32::ZERO,
            epoch: U64::new(epoch),
        }
    }

    /// Returns this fetch for the events after the sequence `scanned_upto`, and for the redrives
    /// after the number `last_redrive`.
    pub fn starting_after(mut self, scanned_upto: u64, last_redrive: u64) -> Self {
        (self.scanned_upto, self.last_redrive) = (U64::new(scanned_upto), U64::new(last_redrive));
        self
    }

    /// Returns this fetch with another maximum number of events.
    pub fn with_events_max(mut self, events_max: u32) -> Self {
        self.events_max = U32::new(events_max);
        self
    }

    /// Returns this fetch with a time for which the server may wait for new events.
    pub fn with_wait_ms(mut self, wait_ms: u32) -> Self {
        self.wait_ms = U32::new(wait_ms);
        self
    }

    /// The last scanned sequence. 0 = start at the cursors of the group.
    pub fn scanned_upto(&self) -> u64 {
        self.scanned_upto.get()
    }

    /// The number of the last redrive that was delivered. 0 = none.
    pub fn last_redrive(&self) -> u64 {
        self.last_redrive.get()
    }

    /// The maximum number of events.
    pub fn events_max(&self) -> u32 {
        self.events_max.get()
    }

    /// How long the server may wait for an event, in milliseconds.
    pub fn wait_ms(&self) -> u32 {
        self.wait_ms.get()
    }

    /// The epoch of the group that the member knows.
    pub fn epoch(&self) -> u64 {
        self.epoch.get()
    }
}

impl RequestItem for FetchItem {
    fn check(&self) -> Result<(), DecodeError> {
        self.member.check()
    }
}

/// Acknowledges events: 48 bytes. The item acknowledges all events up to a sequence in some
/// partitions of the member. If `partitions` is 0, it acknowledges only the redriven dead letter
/// whose sequence is `upto`.
///
/// ```text
///  0 16 member
/// 16  8 epoch        the epoch in which the member received these partitions, or a later one
/// 24  8 partitions   bit mask; 0 = acknowledge a redriven dead letter
/// 32  8 upto         the last acknowledged sequence, or the sequence of the dead letter
/// 40  8 reserved     zero
/// ```
#[derive(
    FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy, Debug, PartialEq, Eq,
)]
#[repr(C)]
pub struct AckItem {
    /// The member that acknowledges.
    pub member: MemberItem,
    epoch: U64,
    partitions: U64,
    upto: U64,
    reserved: [u8; 8],
}

impl AckItem {
    /// Creates the item. `partitions` is a bit mask. If it is 0, `upto` is the sequence of a
    /// redriven dead letter.
    pub fn new(member: MemberItem, epoch: u64, partitions: u64, upto: u64) -> Self {
        Self {
            member,
            epoch: U64::new(epoch),
            partitions: U64::new(partitions),
            upto: U64::new(upto),
            reserved: [0; 8],
        }
    }

    /// The epoch in which the member received these partitions, or a later one.
    pub fn epoch(&self) -> u64 {
        self.epoch.get()
    }

    /// The bit mask of the acknowledged partitions. 0 = the item acknowledges a redriven dead
    /// letter.
    pub fn partitions(&self) -> u64 {
        self.partitions.get()
    }

    /// The last acknowledged sequence, or the sequence of the dead letter.
    pub fn upto(&self) -> u64 {
        self.upto.get()
    }
}

impl RequestItem for AckItem {
    fn check(&self) -> Result<(), DecodeError> {
        self.member.check()?;
        check_zero(&self.reserved, 40)
    }
}

/// Flag bit of [`NakItem`]: the event becomes a dead letter without further deliveries.
const FLAG_PERMANENT: u32 = 1;

/// Reports that a delivery failed: 128 bytes.
///
/// ```text
///  0 16 member
/// 16  8 epoch      as in an Ack
/// 24  4 delay_ms   time until the next delivery; 0 = as in the settings of the group
/// 28  4 cause      a code of the consumer, which is stored with a dead letter
/// 32  4 flags      bit 0: no further deliveries; others zero
/// 36 12 reserved   zero
/// 48 80 event      the event, as it was delivered
/// ```
#[derive(
    FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy, Debug, PartialEq, Eq,
)]
#[repr(C)]
pub struct NakItem {
    /// The member that could not process the event.
    pub member: MemberItem,
    epoch: U64,
    delay_ms: U32,
    cause: U32,
    flags: U32,
    reserved: [u8; 12],
    /// The event.
    pub event: EventRecord,
}

impl NakItem {
    /// Creates the item. The settings of the group determine when the event is delivered again, and
    /// how often.
    pub fn new(member: MemberItem, epoch: u64, event: EventRecord, cause: u32) -> Self {
        Self {
            member,
            epoch: U64::new(epoch),
            delay_ms: U32::ZERO,
            cause: U32::new(cause),
            flags: U32::ZERO,
            reserved: [0; 12],
            event,
        }
    }

    /// Returns this item with a delay until the next delivery, in milliseconds. 0 = as in the
    /// settings of the group.
    pub fn with_delay_ms(mut self, delay_ms: u32) -> Self {
        self.delay_ms = U32::new(delay_ms);
        self
    }

    /// Returns this item with the flag that makes the event a dead letter at once.
    pub fn without_retry(mut self) -> Self {
        self.flags = U32::new(FLAG_PERMANENT);
        self
    }

    /// The epoch in which the member received the partition of the event, or a later one.
    pub fn epoch(&self) -> u64 {
        self.epoch.get()
    }

    /// The delay until the next delivery, in milliseconds. 0 = as in the settings of the group.
    pub fn delay_ms(&self) -> u32 {
        self.delay_ms.get()
    }

    /// Why the delivery failed. The consumer defines these codes.
    pub fn cause(&self) -> u32 {
        self.cause.get()
    }

    /// Returns whether the event becomes a dead letter without further deliveries.
    pub fn is_permanent(&self) -> bool {
        self.flags.get() & FLAG_PERMANENT != 0
    }
}

impl RequestItem for NakItem {
    fn check(&self) -> Result<(), DecodeError> {
        self.member.check()?;
        if self.flags.get() & !FLAG_PERMANENT != 0 {
            return Err(DecodeError::ReservedNotZero { offset: 32 });
        }
        check_zero(&self.reserved, 36)
    }
}

/// Redrives, drops or lists dead letters, or queries the queue position of an event: 24 bytes.
///
/// ```text
///  0  4 group_id
///  4  4 limit      ListDeadLetters: the maximum number of dead letters, 1 to
///                  DEAD_LETTERS_PAGE_MAX; otherwise zero
///  8  8 sequence   Redrive, DropDeadLetter: of the dead letter; ListDeadLetters: the smallest
///                  sequence to return; QueryQueuePosition: of the event
/// 16  8 product    QueryQueuePosition: the product of the reservation; otherwise zero
/// ```
#[derive(
    FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy, Debug, PartialEq, Eq,
)]
#[repr(C)]
pub struct DeadLetterItem {
    group_id: U32,
    limit: U32,
    sequence: U64,
    product: U64,
}

impl DeadLetterItem {
    /// Creates the item that redrives or drops one dead letter.
    pub fn new(group: u32, sequence: u64) -> Self {
        Self {
            group_id: U32::new(group),
            limit: U32::ZERO,
            sequence: U64::new(sequence),
            product: U64::ZERO,
        }
    }

    /// Creates the item that lists at most `limit` dead letters, starting at `sequence`.
    pub fn page(group: u32, sequence: u64, limit: u32) -> Self {
        Self { limit: U32::new(limit), ..Self::new(group, sequence) }
    }

    /// Creates the item that queries the queue position of the event with this sequence.
    pub fn queue_position(group: u32, sequence: u64, product: ProductId) -> Self {
        Self { product: U64::new(product.0), ..Self::new(group, sequence) }
    }

    /// The id of the group.
    pub fn group_id(&self) -> u32 {
        self.group_id.get()
    }

    /// The maximum number of listed dead letters.
    pub fn limit(&self) -> u32 {
        self.limit.get()
    }

    /// The sequence of the dead letter or of the event. For a list, the smallest sequence to
    /// return.
    pub fn sequence(&self) -> u64 {
        self.sequence.get()
    }

    /// The product of the reservation whose queue position is queried.
    pub fn product(&self) -> ProductId {
        ProductId(self.product.get())
    }
}

impl RequestItem for DeadLetterItem {
    fn check(&self) -> Result<(), DecodeError> {
        Ok(())
    }
}

/// Queries the first and last event of the stream, and the first event at or after a time: 16
/// bytes.
///
/// ```text
///  0  8 time_ms    ledger time; 0 = only the first and last event
///  8  8 reserved   zero
/// ```
#[derive(
    FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy, Debug, PartialEq, Eq,
)]
#[repr(C)]
pub struct QueryStreamItem {
    time_ms: U64,
    reserved: [u8; 8],
}

impl QueryStreamItem {
    /// Creates the item. `time_ms` is a ledger time, or 0 for only the first and last event.
    pub fn new(time_ms: u64) -> Self {
        Self { time_ms: U64::new(time_ms), reserved: [0; 8] }
    }

    /// Ledger time, in milliseconds since 1970. 0 = only the first and last event.
    pub fn time_ms(&self) -> u64 {
        self.time_ms.get()
    }
}

impl RequestItem for QueryStreamItem {
    fn check(&self) -> Result<(), DecodeError> {
        check_zero(&self.reserved, 8)
    }
}

const _: () = assert!(size_of::<NakItem>() == 128);
