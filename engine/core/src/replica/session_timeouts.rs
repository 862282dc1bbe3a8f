//! Finds members of consumer groups whose session has timed out, so that the leader can remove
//! them.
//!
//! Deliberately not here: when each member last sent a request. The net threads record this time
//! (`stream`).

use sluice_protocol::consumer_request::MemberItem;

use crate::ledger::Ledger;
use crate::ledger::command::{CommandBatch, ConsumerGroupCommand};
use crate::stream::EventStream;

/// The interval between checks in milliseconds.
const SESSION_CHECK_MS: u64 = 100;

/// The schedule of the checks. Only a leader with an open gate makes them.
#[derive(Debug, Default)]
pub(super) struct SessionTimeouts {
    /// Time of the next check, monotonic milliseconds.
    next_check_ms: u64,
}

impl SessionTimeouts {
    /// If a check is due, returns the commands that remove the members that have sent no request
    /// for longer than the session timeout of their group. Also measures how fast each group
    /// acknowledges events.
    pub(super) fn check(
        &mut self,
        now_ms: u64,
        ledger: &Ledger,
        stream: &EventStream,
    ) -> Option<CommandBatch> {
        if now_ms < self.next_check_ms {
            return None;
        }
        self.next_check_ms = now_ms + SESSION_CHECK_MS;
        let groups = ledger.groups();
        stream.ack_rates.sample(
            groups.iter().map(|group| (group.id(), groups.events_between(0, group.min_cursor()))),
            now_ms,
        );
        let members = groups.iter().flat_map(|group| {
            let timeout_ms = u64::from(group.settings().session_timeout_ms);
            group.members().map(move |member| (group.id(), member.id, timeout_ms))
        });
        let expired = stream.member_heartbeats.expired_members(members, now_ms);
        let leave_command =
            |(group, member)| ConsumerGroupCommand::from(&MemberItem::new(group, member));
        (!expired.is_empty())
            .then(|| CommandBatch::ConsumerGroups(expired.into_iter().map(leave_command).collect()))
    }
}
