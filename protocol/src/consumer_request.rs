//! The requests of consumers: to fetch and acknowledge events, to report failed deliveries, to
//! manage dead letters, and to query the stream.

use zerocopy::little_endian::{U32, U64};

use crate::event::EventRecord;
use crate::ids::ProductId;
use crate::limits::EVENTS_MAX;
use crate::request::RequestItem;
use crate::wire_type::layouts;

layouts! {
    /// Names a member of a group. It is the item of a Leave, and the start of a Fetch, Ack or Nak.
    pub struct MemberItem: Debug, RequestItem {
        /// The id of the group, from the answer to the Join.
        group_id: U32 => u32,
        reserved: [u8; 4] as WireForm::Reserved,
        /// The id of the member.
        member_id: U64 => u64,
    }
}

impl MemberItem {
    /// Creates the item for a member.
    pub fn new(group: u32, member: u64) -> Self {
        Self { group_id: U32::new(group), reserved: [0; 4], member_id: U64::new(member) }
    }
}

layouts! {
    /// Fetches events. The server skips those that the group does not receive. The reply says how
    /// far it has scanned, and the next fetch continues there. With group 0, the fetch belongs to
    /// no group and returns all events.
    pub struct FetchItem: Debug, RequestItem {
        /// The member that fetches.
        pub member: MemberItem,
        /// The server scans after this sequence. 0 = start at the cursors of the group.
        scanned_upto: U64 => u64,
        /// The number of the last redrive that was delivered. 0 = none.
        last_redrive: U64 => u64,
        /// The maximum number of events: 1 to `EVENTS_MAX`.
        events_max: U32 => u32,
        /// How long the server may wait if there is no event. Less than the session timeout.
        wait_ms: U32 => u32,
        /// The epoch that the member knows. If the group has another, the reply comes at once,
        /// without events.
        epoch: U64 => u64,
    }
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
        self.scanned_upto = U64::new(scanned_upto);
        self.last_redrive = U64::new(last_redrive);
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
}

layouts! {
    /// Acknowledges all events up to a sequence in some partitions, or one redriven dead letter.
    pub struct AckItem: Debug, RequestItem {
        /// The member that acknowledges.
        pub member: MemberItem,
        /// The epoch in which the member received these partitions, or a later one.
        epoch: U64 => u64,
        /// The bit mask of the partitions. 0 = the item acknowledges a redriven dead letter.
        partitions: U64 => u64,
        /// The last acknowledged sequence, or the sequence of the dead letter.
        upto: U64 => u64,
        reserved: [u8; 8] as WireForm::Reserved,
    }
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
}

layouts! {
    /// Reports that a delivery failed.
    pub struct NakItem: Debug, RequestItem {
        /// The member that could not process the event.
        pub member: MemberItem,
        /// The epoch in which the member received the partition of the event, or a later one.
        epoch: U64 => u64,
        /// The delay until the next delivery. 0 = as in the settings of the group.
        delay_ms: U32 => u32,
        /// A code that the consumer defines. It is stored with a dead letter.
        cause: U32 => u32,
        flags: U32 {
            /// The event becomes a dead letter without further deliveries.
            const FLAG_PERMANENT: u32 = 1;
        },
        reserved: [u8; 12] as WireForm::Reserved,
        /// The event, as it was delivered.
        pub event: EventRecord as WireForm::Unchecked(&EventRecord::FORM),
    }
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

    /// Returns whether the event becomes a dead letter without further deliveries.
    pub fn is_permanent(&self) -> bool {
        self.flags.get() & FLAG_PERMANENT != 0
    }
}

layouts! {
    /// Redrives, drops or lists dead letters, or queries the queue position of an event.
    pub struct DeadLetterItem: Debug, RequestItem {
        /// The id of the group.
        group_id: U32 => u32,
        /// Only in ListDeadLetters: the size of the page, 1 to `DEAD_LETTERS_PAGE_MAX`.
        limit: U32 => u32,
        /// The sequence of the dead letter or the event. For a list, the smallest one to return.
        sequence: U64 => u64,
        /// Only in QueryQueuePosition: the product of the event.
        product: U64 => ProductId,
    }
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
}

layouts! {
    /// Queries the first and last event of the stream, and the first event at or after a time.
    pub struct QueryStreamItem: Debug, RequestItem {
        /// Ledger time, in milliseconds since 1970. 0 = only the first and last event.
        time_ms: U64 => u64,
        reserved: [u8; 8] as WireForm::Reserved,
    }
}

impl QueryStreamItem {
    /// Creates the item. `time_ms` is a ledger time, or 0 for only the first and last event.
    pub fn new(time_ms: u64) -> Self {
        Self { time_ms: U64::new(time_ms), reserved: [0; 8] }
    }
}
