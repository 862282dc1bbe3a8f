//! Commands for consumer groups, as log entries store them.
//!
//! A [`super::CommandBatch`] stores these commands in one array, in which each item has the size of
//! the largest kind. Most commands need only a few bytes, but a put or a failed delivery needs
//! many. So the array contains only pointers to the large commands, and each large command uses
//! only the bytes that its kind needs. For this reason, the commands of the largest possible frame
//! fit into one entry.

use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::ProductId;
use sluice_protocol::consumer_request::{AckItem, DeadLetterItem, MemberItem, NakItem};
use sluice_protocol::event::EVENT_LEN;
use sluice_protocol::group::{GroupNameItem, GroupSettings, JoinOrSeekItem, PutGroupItem};
use sluice_protocol::limits::{GROUP_NAME_MAX, GROUP_PRODUCTS_MAX};

use super::wire_bytes::native;

/// A command for one consumer group.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub enum ConsumerGroupCommand {
    /// Create a group, or change its settings.
    PutGroup(Box<PutGroupCommand>),
    /// Remove a group. `argument` is not used.
    RemoveGroup(Box<GroupByName>),
    /// Set the cursors of a group. `argument` is the last sequence that the group skips.
    SeekGroup(Box<GroupByName>),
    /// Add a member. `argument` is the member id.
    JoinGroup(Box<GroupByName>),
    /// Remove a member. `argument` is the member id.
    LeaveGroup(GroupById),
    /// Acknowledge events.
    Ack(Box<AckCommand>),
    /// Report a failed delivery.
    Nak(Box<NakCommand>),
    /// Deliver a dead letter again. `argument` is its sequence.
    Redrive(GroupById),
    /// Remove a dead letter. `argument` is its sequence.
    DropDeadLetter(GroupById),
}

/// The name of a group, and an argument.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupByName {
    /// The group's name, padded with zeros.
    pub name: [u8; GROUP_NAME_MAX],
    /// The meaning of this number depends on the command.
    pub argument: u64,
}

/// The id of a group, and an argument.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupById {
    /// The group's id.
    pub group_id: u32,
    /// The meaning of this number depends on the command.
    pub argument: u64,
}

/// Creates a group, or changes its settings.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct PutGroupCommand {
    /// The group's name, padded with zeros.
    pub name: [u8; GROUP_NAME_MAX],
    /// For a new group: the last sequence that it skips.
    pub start_after: u64,
    /// The settings of the group: which events it reads, and how failed deliveries are retried.
    pub settings: StoredGroupSettings,
    /// Which settings an existing group keeps: see [`PutGroupItem::kept`].
    pub keep: u16,
}

/// [`GroupSettings`], as entries and images store them.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredGroupSettings {
    /// Bits of the event kinds that the group reads. 0 = all.
    pub kinds: u32,
    /// Products whose events the group reads. All zero = all products.
    pub products: [u64; GROUP_PRODUCTS_MAX],
    /// Failed deliveries after which an event becomes a dead letter. 0 = never.
    pub attempts_max: u32,
    /// Delay before the first retry, in milliseconds.
    pub retry_delay_ms: u32,
    /// Longest delay before a retry, in milliseconds.
    pub retry_delay_ms_max: u32,
    /// Session timeout of the members, in milliseconds.
    pub session_timeout_ms: u32,
    /// Whether a held reservation is cancelled when its event becomes a dead letter.
    pub cancels_held: bool,
    /// The reason code of these cancellations. 0 if `cancels_held` is false.
    pub cancel_reason: u32,
    /// The largest number of unacknowledged events that are retained for the group. 0 = no limit.
    pub backlog_max: u64,
    /// While the group lags by this many events or more, new reservations are refused with
    /// `Queueing`. 0 = never.
    pub admission_lag_max: u64,
}

/// Acknowledges events.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct AckCommand {
    /// The group's id.
    pub group_id: u32,
    /// The member's id.
    pub member_id: u64,
    /// The epoch in which the member learned its partitions.
    pub epoch: u64,
    /// Bit mask of the acknowledged partitions. 0 = acknowledge the redriven dead letter with the
    /// sequence `upto`.
    pub partitions: u64,
    /// The sequence of the last acknowledged event, or of the dead letter.
    pub upto: u64,
}

/// Reports that a delivery failed.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct NakCommand {
    /// The group's id.
    pub group_id: u32,
    /// The member's id.
    pub member_id: u64,
    /// The epoch in which the member learned its partitions.
    pub epoch: u64,
    /// Delay before the next attempt, in milliseconds. 0 = according to the group's settings.
    pub delay_ms: u32,
    /// An error code that the consumer defines.
    pub cause: u32,
    /// Whether the event becomes a dead letter without further attempts.
    pub is_permanent: bool,
    /// The event, as it was delivered.
    pub event: [u8; EVENT_LEN],
}

/// Acknowledges a range of sequences in a pool. The leader extends the event of a worker by the
/// neighbours that no worker has to acknowledge. With an empty range, it only records a delivery.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PoolAckCommand {
    /// The group's id.
    pub group_id: u32,
    /// The command has no effect if a seek has ended this epoch.
    pub epoch: u64,
    /// A delivered event. The answer says whether the command has acknowledged it. 0 = none.
    pub sequence: u64,
    /// The sequence before the range.
    pub after: u64,
    /// The last sequence of the range.
    pub last: u64,
}

impl ConsumerGroupCommand {
    /// Creates a command from a put request.
    pub fn put(item: &PutGroupItem) -> Self {
        Self::PutGroup(Box::new(item.into()))
    }

    /// Creates a command from a removal request.
    pub fn remove(item: &GroupNameItem) -> Self {
        Self::RemoveGroup(Box::new(GroupByName { name: item.name().bytes(), argument: 0 }))
    }

    /// Creates a command from a seek request.
    pub fn seek(item: &JoinOrSeekItem) -> Self {
        Self::SeekGroup(Box::new(item.into()))
    }

    /// Creates a command from a join request.
    pub fn join(item: &JoinOrSeekItem) -> Self {
        Self::JoinGroup(Box::new(item.into()))
    }

    /// Creates a command from a redrive request.
    pub fn redrive(item: &DeadLetterItem) -> Self {
        Self::Redrive(GroupById { group_id: item.group_id(), argument: item.sequence() })
    }

    /// Creates a command from a request to drop a dead letter.
    pub fn drop_dead_letter(item: &DeadLetterItem) -> Self {
        Self::DropDeadLetter(GroupById { group_id: item.group_id(), argument: item.sequence() })
    }

    /// Size of the command in an encoded entry, in bytes.
    pub fn encoded_len(&self) -> usize {
        let boxed_len = match self {
            Self::PutGroup(_) => size_of::<ArchivedPutGroupCommand>(),
            Self::RemoveGroup(_) | Self::SeekGroup(_) | Self::JoinGroup(_) => {
                size_of::<ArchivedGroupByName>()
            }
            Self::Ack(_) => size_of::<ArchivedAckCommand>(),
            Self::Nak(_) => size_of::<ArchivedNakCommand>(),
            Self::LeaveGroup(_) | Self::Redrive(_) | Self::DropDeadLetter(_) => 0,
        };
        size_of::<ArchivedConsumerGroupCommand>() + boxed_len
    }
}

impl From<&JoinOrSeekItem> for GroupByName {
    fn from(item: &JoinOrSeekItem) -> Self {
        Self { name: item.name().bytes(), argument: item.member_or_sequence() }
    }
}

impl From<&PutGroupItem> for PutGroupCommand {
    fn from(item: &PutGroupItem) -> Self {
        Self {
            name: item.name().bytes(),
            start_after: item.start_after(),
            settings: StoredGroupSettings::from(&item.settings()),
            keep: item.kept() as u16,
        }
    }
}

impl From<&MemberItem> for ConsumerGroupCommand {
    /// Creates a command from a request to leave.
    fn from(item: &MemberItem) -> Self {
        Self::LeaveGroup(GroupById { group_id: item.group_id(), argument: item.member_id() })
    }
}

impl From<&AckItem> for ConsumerGroupCommand {
    fn from(item: &AckItem) -> Self {
        Self::Ack(Box::new(AckCommand {
            group_id: item.member.group_id(),
            member_id: item.member.member_id(),
            epoch: item.epoch(),
            partitions: item.partitions(),
            upto: item.upto(),
        }))
    }
}

impl From<&NakItem> for ConsumerGroupCommand {
    fn from(item: &NakItem) -> Self {
        Self::Nak(Box::new(NakCommand {
            group_id: item.member.group_id(),
            member_id: item.member.member_id(),
            epoch: item.epoch(),
            delay_ms: item.delay_ms(),
            cause: item.cause(),
            is_permanent: item.is_permanent(),
            event: zerocopy::transmute!(item.event),
        }))
    }
}

impl From<&GroupSettings> for StoredGroupSettings {
    fn from(settings: &GroupSettings) -> Self {
        Self {
            kinds: settings.kinds,
            products: settings.products.map(|product| product.0),
            attempts_max: settings.attempts_max,
            retry_delay_ms: settings.retry_delay_ms,
            retry_delay_ms_max: settings.retry_delay_ms_max,
            session_timeout_ms: settings.session_timeout_ms,
            cancels_held: settings.dead_letter_cancel_reason.is_some(),
            cancel_reason: settings.dead_letter_cancel_reason.unwrap_or(0),
            backlog_max: settings.backlog_max,
            admission_lag_max: settings.admission_lag_max,
        }
    }
}

impl From<&StoredGroupSettings> for GroupSettings {
    fn from(settings: &StoredGroupSettings) -> Self {
        Self {
            kinds: settings.kinds,
            products: settings.products.map(ProductId),
            attempts_max: settings.attempts_max,
            retry_delay_ms: settings.retry_delay_ms,
            retry_delay_ms_max: settings.retry_delay_ms_max,
            session_timeout_ms: settings.session_timeout_ms,
            dead_letter_cancel_reason: settings.cancels_held.then_some(settings.cancel_reason),
            backlog_max: settings.backlog_max,
            admission_lag_max: settings.admission_lag_max,
        }
    }
}

impl From<&ArchivedStoredGroupSettings> for GroupSettings {
    fn from(settings: &ArchivedStoredGroupSettings) -> Self {
        Self::from(&native::<StoredGroupSettings>(settings))
    }
}
