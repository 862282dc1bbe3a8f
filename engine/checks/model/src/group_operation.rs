//! Operations on consumer groups. A client request and the command in the log that it leads to are
//! converted to the same operation, so that they can be compared.
//!
//! Deliberately not here: the results of the operations.

use sluice_ledger::command::{
    ArchivedConsumerGroupCommand, ArchivedGroupByName, ArchivedPutGroupCommand,
};
use sluice_protocol::binding::BindGroupItem;
use sluice_protocol::consumer_request::{AckItem, MemberItem, NakItem};
use sluice_protocol::event::EventRecord;
use sluice_protocol::group::{GroupName, GroupSettings, PutGroupItem};
use sluice_protocol::replacement::AcceptReplacementsItem;
use zerocopy::{FromBytes, IntoBytes};

use crate::log_command::{CommandKind, LogCommand, hash_of};

/// One operation on a consumer group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupOperation {
    /// Create a group or change its settings. The values are the name, the sequence after which a
    /// new group starts, the settings, and a bit mask of the settings that an existing group keeps.
    Put(GroupName, u64, GroupSettings, u32),
    /// Create a pool. The values are those of a put.
    CreatePool(GroupName, u64, GroupSettings, u32),
    /// Replace the destination of a group.
    Bind(BindGroupItem),
    /// Say whether a group understands exchanges and transfers.
    Accept(AcceptReplacementsItem),
    /// Remove a group.
    Remove(GroupName),
    /// Move the cursors of all partitions to this sequence.
    Seek(GroupName, u64),
    /// Add the member with this id to the group.
    Join(GroupName, u64),
    /// Remove a member. The values are the group id and the member id.
    Leave(u32, u64),
    /// Acknowledge events.
    Ack(AckItem),
    /// Report a failed delivery.
    Nak(NakItem),
    /// Deliver a dead letter again. The values are the group id and the sequence.
    Redrive(u32, u64),
    /// Remove a dead letter. The values are the group id and the sequence.
    Drop(u32, u64),
}

impl GroupOperation {
    /// Returns the operation as a command in the log. It contains a hash of all values.
    pub fn log_command(&self) -> LogCommand {
        let values = match self {
            Self::Put(name, after, settings, keep)
            | Self::CreatePool(name, after, settings, keep) => {
                hash_of(PutGroupItem::new(*name, *after, settings).keeping(*keep).as_bytes())
            }
            Self::Bind(item) => hash_of(item.as_bytes()),
            Self::Accept(item) => hash_of(item.as_bytes()),
            Self::Remove(name) => hash_of(name.bytes()),
            Self::Seek(name, number) | Self::Join(name, number) => hash_of((name.bytes(), number)),
            Self::Leave(group, number)
            | Self::Redrive(group, number)
            | Self::Drop(group, number) => hash_of((group, number)),
            Self::Ack(item) => hash_of(item.as_bytes()),
            Self::Nak(item) => hash_of(item.as_bytes()),
        };
        LogCommand::new(self.kind(), values.into(), [hash_of(std::mem::discriminant(self))])
    }

    pub(crate) fn kind(&self) -> CommandKind {
        if matches!(self, Self::Leave(..)) { CommandKind::LeaveGroup } else { CommandKind::Group }
    }

    pub(crate) fn create_pool(put: &ArchivedPutGroupCommand) -> Self {
        Self::with_settings(Self::CreatePool, put)
    }

    fn with_settings(
        operation: fn(GroupName, u64, GroupSettings, u32) -> Self,
        put: &ArchivedPutGroupCommand,
    ) -> Self {
        let keep = put.keep.to_native().into();
        operation(put.name.into(), put.start_after.into(), (&put.settings).into(), keep)
    }
}

impl From<&ArchivedConsumerGroupCommand> for GroupOperation {
    fn from(command: &ArchivedConsumerGroupCommand) -> Self {
        let name_and_argument = |command: &ArchivedGroupByName| {
            (GroupName::from(command.name), command.argument.to_native())
        };
        match command {
            ArchivedConsumerGroupCommand::PutGroup(put) => Self::with_settings(Self::Put, put),
            ArchivedConsumerGroupCommand::RemoveGroup(command) => {
                Self::Remove(name_and_argument(command).0)
            }
            ArchivedConsumerGroupCommand::SeekGroup(command) => {
                Self::Seek(name_and_argument(command).0, name_and_argument(command).1)
            }
            ArchivedConsumerGroupCommand::JoinGroup(command) => {
                Self::Join(name_and_argument(command).0, name_and_argument(command).1)
            }
            ArchivedConsumerGroupCommand::LeaveGroup(command) => {
                Self::Leave(command.group_id.to_native(), command.argument.to_native())
            }
            ArchivedConsumerGroupCommand::Redrive(command) => {
                Self::Redrive(command.group_id.to_native(), command.argument.to_native())
            }
            ArchivedConsumerGroupCommand::DropDeadLetter(command) => {
                Self::Drop(command.group_id.to_native(), command.argument.to_native())
            }
            ArchivedConsumerGroupCommand::Ack(command) => {
                let member =
                    MemberItem::new(command.group_id.to_native(), command.member_id.to_native());
                let (partitions, upto) = (command.partitions.to_native(), command.upto.to_native());
                Self::Ack(AckItem::new(member, command.epoch.to_native(), partitions, upto))
            }
            ArchivedConsumerGroupCommand::Nak(command) => {
                let member =
                    MemberItem::new(command.group_id.to_native(), command.member_id.to_native());
                let event = EventRecord::read_from_bytes(&command.event)
                    .expect("an event has a fixed length");
                let item = NakItem::new(
                    member,
                    command.epoch.to_native(),
                    event,
                    command.cause.to_native(),
                );
                let item = item.with_delay_ms(command.delay_ms.to_native());
                Self::Nak(if command.is_permanent { item.without_retry() } else { item })
            }
        }
    }
}
