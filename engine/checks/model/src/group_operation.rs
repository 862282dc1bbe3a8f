//! Operations on consumer groups. A client request and the command in the log that it leads to are
//! converted to the same operation, so that they can be compared.
//!
//! Deliberately not here: the results of the operations.

use sluice_ledger::command::{ArchivedConsumerGroupCommand, ArchivedGroupByName};
use sluice_protocol::consumer_request::{AckItem, MemberItem, NakItem};
use sluice_protocol::event::EventRecord;
use sluice_protocol::group::{GroupName, GroupSettings, PutGroupItem};
use zerocopy::{FromBytes, IntoBytes};

use crate::log_command::{CommandKind, LogCommand};

/// One operation on a consumer group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupOperation {
    /// Create a group or change its settings. The values are the name, the sequence after which a
    /// new group starts, the settings, and a bit mask of the settings that an existing group keeps.
    Put(GroupName, u64, GroupSettings, u32),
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

/// Mixes a word into a hash. The factor is odd, so the multiplication can be reversed and loses no
/// information.
fn mix_word(hash: u128, word: u64) -> u128 {
    let mixed = (hash ^ u128::from(word)).wrapping_mul(0x0000_0000_0100_0000_0000_0000_0000_013b);
    mixed ^ mixed >> 61
}

impl GroupOperation {
    /// Returns the operation as a command in the log. It contains a hash of all values.
    pub fn log_command(&self) -> LogCommand {
        let mut words: Vec<u64> = Vec::new();
        let push_bytes = |words: &mut Vec<u64>, bytes: &[u8]| {
            words.extend(
                bytes
                    .chunks(8)
                    .map(|chunk| chunk.iter().fold(0, |word, byte| word << 8 | u64::from(*byte))),
            );
        };
        let (tag, group) = match self {
            Self::Put(name, after, settings, keep) => {
                push_bytes(
                    &mut words,
                    PutGroupItem::new(*name, *after, settings).keeping(*keep).as_bytes(),
                );
                (0, 0)
            }
            Self::Remove(name) => {
                push_bytes(&mut words, &name.bytes());
                (1, 0)
            }
            Self::Seek(name, argument) | Self::Join(name, argument) => {
                push_bytes(&mut words, &name.bytes());
                words.push(*argument);
                (if matches!(self, Self::Seek(..)) { 2 } else { 3 }, 0)
            }
            Self::Leave(group, argument)
            | Self::Redrive(group, argument)
            | Self::Drop(group, argument) => {
                words.push(*argument);
                // The tag is 4 for `Leave`, 5 for `Redrive` and 6 for `Drop`.
                let tags =
                    [matches!(self, Self::Leave(..)), matches!(self, Self::Redrive(..)), true];
                (4 + tags.iter().position(|is_match| *is_match).unwrap_or(0) as u64, *group)
            }
            Self::Ack(item) => {
                push_bytes(&mut words, item.as_bytes());
                (7, item.member.group_id())
            }
            Self::Nak(item) => {
                push_bytes(&mut words, item.as_bytes());
                (8, item.member.group_id())
            }
        };
        let kind = if tag == 4 { CommandKind::LeaveGroup } else { CommandKind::Group };
        let hash = words.into_iter().fold(u128::from(tag), mix_word);
        LogCommand::new(kind, hash, [tag, u64::from(group)])
    }
}

impl From<&ArchivedConsumerGroupCommand> for GroupOperation {
    fn from(command: &ArchivedConsumerGroupCommand) -> Self {
        let name_and_argument = |command: &ArchivedGroupByName| {
            (GroupName::from(command.name), command.argument.to_native())
        };
        match command {
            ArchivedConsumerGroupCommand::PutGroup(put) => {
                let (name, keep) = (GroupName::from(put.name), u32::from(put.keep.to_native()));
                Self::Put(
                    name,
                    put.start_after.to_native(),
                    GroupSettings::from(&put.settings),
                    keep,
                )
            }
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
