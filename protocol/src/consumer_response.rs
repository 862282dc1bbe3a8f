//! The replies to consumers and to operators of consumer groups: the header of a delivery, groups,
//! members and dead letters.
//!
//! Deliberately not here: the requests ([`crate::consumer_request`], [`crate::group`]), and events
//! ([`crate::event`]).

use zerocopy::little_endian::{U32, U64};
use zerocopy::{FromBytes, FromZeros, Immutable, IntoBytes, KnownLayout, Unaligned};

use crate::event::EventRecord;
use crate::group::{GroupName, GroupSettings, PutGroupItem};
use crate::response::Answer;

/// The first row of the reply to a fetch. It has 80 bytes, like the events that follow it.
///
/// ```text
///  0 48 answer       Done: a = the last scanned sequence, b = the sequence of the last event,
///                    c = the sequence of the oldest stored event
/// 48  8 epoch        the epoch of the group
/// 56  8 partitions   bit mask of the member's partitions
/// 64  8 last_redrive the number of the last redrive that was delivered
/// 72  8 reserved     ignore it
/// ```
#[derive(
    FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy, Debug, PartialEq, Eq,
)]
#[repr(C)]
pub struct DeliveryHeader {
    /// The result of the fetch.
    pub answer: Answer,
    epoch: U64,
    partitions: U64,
    last_redrive: U64,
    reserved: [u8; 8],
}

impl DeliveryHeader {
    /// Creates a header from its fields.
    pub fn new(answer: Answer, epoch: u64, partitions: u64, last_redrive: u64) -> Self {
        Self {
            answer,
            epoch: U64::new(epoch),
            partitions: U64::new(partitions),
            last_redrive: U64::new(last_redrive),
            reserved: [0; 8],
        }
    }

    /// The epoch of the group.
    pub fn epoch(&self) -> u64 {
        self.epoch.get()
    }

    /// The bit mask of the member's partitions.
    pub fn partitions(&self) -> u64 {
        self.partitions.get()
    }

    /// The number of the last redrive that was delivered.
    pub fn last_redrive(&self) -> u64 {
        self.last_redrive.get()
    }
}

/// The size of one row in the reply to a fetch, in bytes.
pub const DELIVERY_ROW_LEN: usize = size_of::<DeliveryHeader>();

/// The state of a consumer group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupView {
    /// The group id. It is never reused.
    pub id: u32,
    /// The name of the group.
    pub name: GroupName,
    /// The settings of the group.
    pub settings: GroupSettings,
    /// All events up to this sequence are acknowledged in every partition.
    pub cursor: u64,
    /// The epoch of the group. It increases when members join or leave, and when an operator moves
    /// the group.
    pub epoch: u64,
    /// The number of members.
    pub members: u32,
    /// The number of dead letters.
    pub dead_letters: u32,
    /// The number of failed deliveries since the group was created.
    pub failed_deliveries: u64,
    /// The ledger time of the oldest unacknowledged event. 0 if there is none or the time is
    /// unknown.
    pub oldest_unacked_ms: u64,
    /// The number of acknowledged sequences per second, smoothed and multiplied by 1,000. 0 if it
    /// is unknown: only the leader measures it.
    pub ack_rate_milli: u64,
}

/// A group in the reply to ListGroups: 224 bytes. An answer of 48 bytes precedes it, see
/// [`GroupReply`].
///
/// ```text
///   0 168 definition        a PutGroupItem that would create this group, with its cursor as
///                           start_after
/// 168   4 id                the group id
/// 172   4 members           the number of members
/// 176   8 epoch
/// 184   4 dead_letters      the number of dead letters
/// 188   4 reserved          ignore it
/// 192   8 failed_deliveries the number of failed deliveries
/// 200   8 oldest_unacked_ms ledger time of the oldest unacknowledged event
/// 208   8 ack_rate_milli    acknowledged sequences per second, smoothed, × 1,000
/// 216   8 reserved          ignore it
/// ```
#[derive(
    FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy, Debug, PartialEq, Eq,
)]
#[repr(C)]
pub struct GroupRecord {
    definition: PutGroupItem,
    id: U32,
    members: U32,
    epoch: U64,
    dead_letters: U32,
    reserved: [u8; 4],
    failed_deliveries: U64,
    oldest_unacked_ms: U64,
    ack_rate_milli: U64,
    reserved_b: [u8; 8],
}

impl From<GroupView> for GroupRecord {
    fn from(view: GroupView) -> Self {
        Self {
            definition: PutGroupItem::new(view.name, view.cursor, &view.settings),
            id: U32::new(view.id),
            members: U32::new(view.members),
            epoch: U64::new(view.epoch),
            dead_letters: U32::new(view.dead_letters),
            reserved: [0; 4],
            failed_deliveries: U64::new(view.failed_deliveries),
            oldest_unacked_ms: U64::new(view.oldest_unacked_ms),
            ack_rate_milli: U64::new(view.ack_rate_milli),
            reserved_b: [0; 8],
        }
    }
}

impl From<GroupRecord> for GroupView {
    fn from(record: GroupRecord) -> Self {
        Self {
            id: record.id.get(),
            name: record.definition.name(),
            settings: record.definition.settings(),
            cursor: record.definition.start_after(),
            epoch: record.epoch.get(),
            members: record.members.get(),
            dead_letters: record.dead_letters.get(),
            failed_deliveries: record.failed_deliveries.get(),
            oldest_unacked_ms: record.oldest_unacked_ms.get(),
            ack_rate_milli: record.ack_rate_milli.get(),
        }
    }
}

/// One item of the reply to ListGroups.
#[derive(
    FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy, Debug, PartialEq, Eq,
)]
#[repr(C)]
pub struct GroupReply {
    /// `Done`, with the log index at which the reply is true. Otherwise the reason why the group
    /// could not be read.
    pub answer: Answer,
    /// The group. All zero unless the answer is `Done`.
    pub record: GroupRecord,
}

impl From<(Answer, Option<GroupView>)> for GroupReply {
    fn from((answer, view): (Answer, Option<GroupView>)) -> Self {
        Self { answer, record: view.map_or_else(GroupRecord::new_zeroed, GroupRecord::from) }
    }
}

/// One item of the reply to ListMembers: 80 bytes.
///
/// ```text
///  0 48 answer
/// 48  8 member_id    the id of the member
/// 56  8 partitions   bit mask of the member's partitions
/// 64  8 joined_epoch the epoch in which it joined
/// 72  8 cursor       all events of its partitions up to this sequence are acknowledged
/// ```
#[derive(
    FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy, Debug, PartialEq, Eq,
)]
#[repr(C)]
pub struct MemberReply {
    /// `Done`, with the log index at which the reply is true. If the list could not be read, the
    /// reply has a single item, and its answer contains the reason.
    pub answer: Answer,
    member_id: U64,
    partitions: U64,
    joined_epoch: U64,
    cursor: U64,
}

impl MemberReply {
    /// Creates an item from its fields.
    pub fn new(
        answer: Answer,
        member_id: u64,
        partitions: u64,
        joined_epoch: u64,
        cursor: u64,
    ) -> Self {
        Self {
            answer,
            member_id: U64::new(member_id),
            partitions: U64::new(partitions),
            joined_epoch: U64::new(joined_epoch),
            cursor: U64::new(cursor),
        }
    }

    /// The id of the member.
    pub fn member_id(&self) -> u64 {
        self.member_id.get()
    }

    /// The bit mask of the member's partitions.
    pub fn partitions(&self) -> u64 {
        self.partitions.get()
    }

    /// The epoch in which the member joined.
    pub fn joined_epoch(&self) -> u64 {
        self.joined_epoch.get()
    }

    /// All events of the member's partitions up to this sequence are acknowledged.
    pub fn cursor(&self) -> u64 {
        self.cursor.get()
    }
}

/// One item of the reply to ListDeadLetters: 152 bytes.
///
/// ```text
///   0 48 answer
///  48 80 event     attempts = failed deliveries; flag bit 0: it is being redriven
/// 128  8 parked_ms ledger time at which it became a dead letter
/// 136  4 cause     the code with which the consumer reported the last failed delivery
/// 140  4 reserved  ignore it
/// 144  8 redrive   the number of its redrive; 0 = it is parked
/// ```
#[derive(
    FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy, Debug, PartialEq, Eq,
)]
#[repr(C)]
pub struct DeadLetterReply {
    /// `Done`, with the log index at which the reply is true. If the list could not be read, the
    /// reply has a single item, and its answer contains the reason.
    pub answer: Answer,
    /// The event.
    pub event: EventRecord,
    parked_ms: U64,
    cause: U32,
    reserved: [u8; 4],
    redrive: U64,
}

impl DeadLetterReply {
    /// Creates an item from its fields.
    pub fn new(
        answer: Answer,
        event: EventRecord,
        parked_ms: u64,
        cause: u32,
        redrive: u64,
    ) -> Self {
        Self {
            answer,
            event,
            parked_ms: U64::new(parked_ms),
            cause: U32::new(cause),
            reserved: [0; 4],
            redrive: U64::new(redrive),
        }
    }

    /// The ledger time at which the event became a dead letter, in milliseconds since 1970.
    pub fn parked_ms(&self) -> u64 {
        self.parked_ms.get()
    }

    /// The code with which the consumer reported the last failed delivery.
    pub fn cause(&self) -> u32 {
        self.cause.get()
    }

    /// The number that the redrive of this dead letter has got. A fetch compares it with
    /// `last_redrive`. 0 if the dead letter is not being redriven.
    pub fn redrive(&self) -> u64 {
        self.redrive.get()
    }
}

const _: () = assert!(DELIVERY_ROW_LEN == size_of::<EventRecord>());
const _: () = assert!(size_of::<GroupRecord>() == 224);
const _: () = assert!(size_of::<MemberReply>() == 80);
const _: () = assert!(size_of::<DeadLetterReply>() == 152);
