//! The replies to consumers and to operators of consumer groups: the header of a delivery, groups,
//! members and dead letters.

use zerocopy::FromZeros;
use zerocopy::little_endian::{U32, U64};

use crate::event::EventRecord;
use crate::group::{GroupName, GroupSettings, PutGroupItem};
use crate::response::Answer;
use crate::wire_type::layouts;

layouts! {
    /// The first row of the reply to a fetch. It has the size of the events that follow it.
    pub struct DeliveryHeader: Debug {
        /// The result of the fetch. `Done` has a = the last scanned sequence, b = the last
        /// sequence, and c = the first stored one.
        pub answer: Answer,
        /// The epoch of the group. It is set only with `Done`, `Gap` and `NotMember`.
        epoch: U64 => u64,
        /// The bit mask of the member's partitions. It is set together with the epoch.
        partitions: U64 => u64,
        /// The number of the last redrive that was delivered.
        last_redrive: U64 => u64,
        reserved: [u8; 8] as WireForm::Reserved,
    }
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

layouts! {
    /// The state of a consumer group on the wire.
    pub struct GroupRecord: Debug {
        /// The item that would create this group, with its cursor as `start_after`.
        definition: PutGroupItem,
        /// The id of the group.
        id: U32,
        /// The number of members.
        members: U32,
        epoch: U64,
        /// The number of dead letters.
        dead_letters: U32,
        reserved: [u8; 4] as WireForm::Reserved,
        /// Their number since the group was created.
        failed_deliveries: U64,
        /// The time of the oldest unacknowledged event. 0 = none, or not known.
        oldest_unacked_ms: U64,
        /// Acknowledged sequences per second, smoothed, in thousandths. Only the leader knows it.
        ack_rate_milli: U64,
        reserved_b: [u8; 8] as WireForm::Reserved,
    }

    /// One item of the reply to ListGroups.
    pub struct GroupReply: Debug {
        /// `Done` with a = the last sequence, or the reason why the group could not be read.
        /// A pool has b = 1, and c = the acknowledged events after its cursor.
        pub answer: Answer,
        /// The group. All zero unless the answer is `Done`.
        pub record: GroupRecord,
    }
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

impl From<(Answer, Option<GroupView>)> for GroupReply {
    fn from((answer, view): (Answer, Option<GroupView>)) -> Self {
        Self { answer, record: view.map_or_else(GroupRecord::new_zeroed, GroupRecord::from) }
    }
}

layouts! {
    /// One item of the reply to ListMembers.
    pub struct MemberReply: Debug {
        /// `Done` with a = the last sequence, or the reason why there is no list.
        pub answer: Answer,
        /// The id of the member.
        member_id: U64 => u64,
        /// The bit mask of the member's partitions.
        partitions: U64 => u64,
        /// The epoch in which the member joined.
        joined_epoch: U64 => u64,
        /// All events of the member's partitions up to this sequence are acknowledged.
        cursor: U64 => u64,
    }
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
}

layouts! {
    /// One item of the reply to ListDeadLetters.
    pub struct DeadLetterReply: Debug {
        /// `Done`, or the reason why there is no list.
        pub answer: Answer,
        /// The event, with its failed deliveries. It has flag bit 0 while it is being redriven.
        pub event: EventRecord,
        /// The ledger time at which the event became a dead letter, in milliseconds since 1970.
        parked_ms: U64 => u64,
        /// The code with which the consumer reported the last failed delivery.
        cause: U32 => u32,
        reserved: [u8; 4] as WireForm::Reserved,
        /// The number of its redrive, which a fetch compares with `last_redrive`. 0 while it is
        /// parked.
        redrive: U64 => u64,
    }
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
}

const _: () = assert!(DELIVERY_ROW_LEN == size_of::<EventRecord>());
