//! The results of queries for the event stream: its bounds, consumer groups, members, dead letters,
//! and queue positions.

use std::time::Duration;

use sluice_protocol::consumer_response::{DeadLetterReply, GroupReply, GroupView, MemberReply};
use sluice_protocol::event::Event;
use sluice_protocol::group::{GroupName, GroupSettings};
use sluice_protocol::response::{Answer, LedgerPosition};
use sluice_protocol::text::{TextFields, Texts};

use super::position_if_done;

/// The bounds of the event stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StreamBounds {
    /// The sequence of the first event that is still stored.
    pub first: u64,
    /// The sequence of the last event.
    pub last: u64,
    /// The log index and ledger time at which this was true.
    pub at: LedgerPosition,
}

impl StreamBounds {
    pub(crate) fn from_answer(answer: &Answer) -> Option<Self> {
        let [first, last, _] = answer.numbers();
        Some(Self { first, last, at: position_if_done(answer)? })
    }
}

/// A consumer group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Group {
    /// The id of the group. It is never used again, even if another group gets the same name.
    pub id: u32,
    /// The name of the group.
    pub name: GroupName,
    /// The settings of the group, for example its session timeout.
    pub settings: GroupSettings,
    /// All events up to this sequence are acknowledged.
    pub cursor: u64,
    /// A number that grows when members join or leave, and when the group is moved to another
    /// position.
    pub epoch: u64,
    /// The number of members.
    pub members: u32,
    /// The number of dead letters.
    pub dead_letters: u32,
    /// The number of failed deliveries since the group was created.
    pub failed_deliveries: u64,
    /// The ledger time of the oldest event without an acknowledgement, in milliseconds. 0: there is
    /// no such event, or its time is unknown.
    pub oldest_unacked_ms: u64,
    /// The smoothed number of sequences that the group acknowledges per second, multiplied by 1000.
    pub rate_milli: u64,
    /// Whether the group is a [pool](crate::pool).
    pub is_pool: bool,
    /// The number of events after the cursor that a pool has acknowledged.
    pub acked_after_cursor: u64,
    /// The sequence of the last event of the stream.
    pub last: u64,
    /// The log index and ledger time at which this was true.
    pub at: LedgerPosition,
}

impl Group {
    /// Returns `None` if the group does not exist.
    pub(crate) fn from_reply(reply: &GroupReply) -> Option<Self> {
        let at = position_if_done(&reply.answer)?;
        let view = GroupView::from(reply.record);
        let [last, kind, acked_after_cursor] = reply.answer.numbers();
        Some(Self {
            id: view.id,
            name: view.name,
            settings: view.settings,
            cursor: view.cursor,
            epoch: view.epoch,
            members: view.members,
            dead_letters: view.dead_letters,
            failed_deliveries: view.failed_deliveries,
            oldest_unacked_ms: view.oldest_unacked_ms,
            rate_milli: view.ack_rate_milli,
            is_pool: kind == 1,
            acked_after_cursor,
            last,
            at,
        })
    }
}

/// A member of a consumer group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Member {
    /// The id of the member. It is a random number that the member has chosen.
    pub id: u64,
    /// The partitions of the member, as a bit mask.
    pub partitions: u64,
    /// The epoch in which the member joined.
    pub joined_epoch: u64,
    /// In the partitions of this member, all events up to this sequence are acknowledged.
    pub cursor: u64,
    /// The log index and ledger time at which this was true.
    pub at: LedgerPosition,
}

impl Member {
    pub(crate) fn from_reply(reply: &MemberReply) -> Option<Self> {
        let at = position_if_done(&reply.answer)?;
        Some(Self {
            id: reply.member_id(),
            partitions: reply.partitions(),
            joined_epoch: reply.joined_epoch(),
            cursor: reply.cursor(),
            at,
        })
    }
}

/// A dead letter: an event whose delivery failed too often, or that a consumer has rejected
/// permanently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DeadLetter {
    /// The sequence of the event. It identifies the dead letter in redrive and drop requests.
    pub sequence: u64,
    /// The event. `None` if it is damaged, or has a kind that this version does not know.
    pub event: Option<Event>,
    /// The number of failed deliveries. 255 means 255 or more.
    pub attempts: u8,
    /// When the event became a dead letter, in ledger milliseconds.
    pub parked_ms: u64,
    /// The reason code that the consumer sent with the failed delivery.
    pub cause: u32,
    /// Whether the dead letter is being delivered again.
    pub is_redriven: bool,
    /// The log index and ledger time at which this was true.
    pub at: LedgerPosition,
}

impl DeadLetter {
    pub(crate) fn from_reply(reply: &DeadLetterReply) -> Option<Self> {
        let at = position_if_done(&reply.answer)?;
        Some(Self {
            sequence: reply.event.sequence(),
            event: reply.event.event(),
            attempts: reply.event.attempts(),
            parked_ms: reply.parked_ms(),
            cause: reply.cause(),
            is_redriven: reply.redrive() != 0,
            at,
        })
    }
}

/// A dead letter with the texts of its event.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NamedDeadLetter {
    /// The dead letter, with numbers.
    pub letter: DeadLetter,
    /// The names and the note of its event.
    pub texts: Texts,
}

impl NamedDeadLetter {
    pub(crate) fn from_reply(reply: &DeadLetterReply, texts: TextFields<'_>) -> Option<Self> {
        Some(Self { letter: DeadLetter::from_reply(reply)?, texts: texts.into() })
    }
}

/// How many events a group must process before a particular one. A shop can use it for a message
/// such as "you are number 58, about two minutes left".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct QueuePosition {
    /// The number of events that the group must process before this one. 0: the event is next, or
    /// already processed.
    pub events_ahead: u64,
    /// The estimated time until the group processes the event, if its rate is known.
    pub eta: Option<Duration>,
    /// In the partition of the event, all events up to this sequence are acknowledged.
    pub cursor: u64,
    /// The log index and ledger time at which this was true.
    pub at: LedgerPosition,
}

impl QueuePosition {
    pub(crate) fn from_answer(answer: &Answer) -> Option<Self> {
        let [events_ahead, eta_ms, cursor] = answer.numbers();
        let eta = (eta_ms != 0).then(|| Duration::from_millis(eta_ms));
        Some(Self { events_ahead, eta, cursor, at: position_if_done(answer)? })
    }
}
