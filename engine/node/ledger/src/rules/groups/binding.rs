//! The destination of a group, which its connectors store so that no two of them split its events.
//!
//! Deliberately not here: which destinations are the same. The connectors decide this.

use sluice_protocol::binding::{BIND_IF_IDLE, BindGroupItem, BindingReply, DestinationRecord};
use sluice_protocol::group::GroupName;
use sluice_protocol::{Answer, Status, pool};
use zerocopy::{FromBytes, IntoBytes};

use super::ConsumerGroups;
use crate::state::applied_log::AppliedLog;
use crate::vocabulary::image_parts::IMAGE_COUNTER_MAX;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, ensure};

/// Starts the appendix of a group with a binding. No text is as long as the first byte says, and
/// the appendix of a pool starts with a letter.
const MARK: &[u8] = b"\xffbinding";

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct GroupBinding {
    /// The number of changes.
    version: u64,
    destination: DestinationRecord,
}

impl GroupBinding {
    pub(super) fn encode(&self, appendix: &mut Vec<u8>) {
        if self.version > 0 {
            appendix.extend_from_slice(MARK);
            appendix.extend_from_slice(&self.version.to_le_bytes());
            appendix.extend_from_slice(self.destination.as_bytes());
        }
    }

    /// Returns the binding and the rest of an appendix. `None` if the binding is damaged.
    pub(super) fn decode(appendix: &[u8]) -> Option<(Self, &[u8])> {
        let Some(marked) = appendix.strip_prefix(MARK) else {
            return Some((Self::default(), appendix));
        };
        let (version, rest) = marked.split_first_chunk()?;
        let version = u64::from_le_bytes(*version);
        let (destination, rest) = DestinationRecord::read_from_prefix(rest).ok()?;
        (1..=IMAGE_COUNTER_MAX).contains(&version).then_some((Self { version, destination }, rest))
    }
}

impl ConsumerGroups {
    pub(crate) fn bind_group(&mut self, item: &BindGroupItem) -> Decision {
        let group = self.by_name(item.name).ok_or(Refusal::UnknownGroup)?;
        if group.binding.destination == item.destination {
            return Ok(Outcome::Done { sequence: 0 });
        }
        ensure(group.binding.version == item.version.get(), Refusal::IdConflict)?;
        if item.flags.get() & BIND_IF_IDLE != 0 && !group.members.is_empty() {
            return Err(Refusal::GroupHasMembers);
        }
        let id = group.id();
        let version = group.binding.version + 1;
        self.get_mut(id).binding = GroupBinding { version, destination: item.destination };
        Ok(Outcome::Done { sequence: 0 })
    }

    /// The reply to QueryBinding.
    pub(crate) fn binding_reply(&self, log: &AppliedLog, name: GroupName) -> BindingReply {
        let Some(group) = self.by_name(name) else {
            let answer = Answer::status_only(log.position(), Status::UnknownGroup);
            return BindingReply { answer, destination: DestinationRecord::default() };
        };
        let GroupBinding { version, destination } = group.binding;
        let can_bind = log.reached_rules().group_bindings;
        let numbers = [version, group.members.len() as u64, can_bind.into()];
        let answer = pool::done(log.position(), numbers).with_consent(group.accepts_replacements);
        BindingReply { answer, destination }
    }
}
