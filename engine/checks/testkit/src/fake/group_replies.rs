//! Converts between frames and the model of a consumer group.
//!
//! Deliberately not here: the rules of the group ([`super::groups`]).

use std::time::Duration;

use sluice_protocol::consumer_request::{DeadLetterItem, FetchItem, MemberItem, QueryStreamItem};
use sluice_protocol::consumer_response::{
    DeadLetterReply, DeliveryHeader, GroupReply, MemberReply,
};
use sluice_protocol::event::EventRecord;
use sluice_protocol::group::{GroupNameItem, JoinOrSeekItem, PutGroupItem};
use sluice_protocol::operation::Operation;
use sluice_protocol::request::{RequestItem, parse_items};
use sluice_protocol::{Answer, RefusedField};
use zerocopy::IntoBytes;

use super::groups::FakeGroup;
use super::{AT, ReceivedRequest, ServerAction};

/// How long a fetch waits for new events. It is short, because the fake server handles the requests
/// of a connection one after the other.
pub const WAIT: Duration = Duration::from_millis(5);

/// Whether a request concerns the event stream or a group.
pub fn is_about_groups(kind: Operation) -> bool {
    (0x30..=0x3E).contains(&(kind as u8))
}

/// The item of a request that has exactly one.
fn only_item<T: RequestItem>(request: &ReceivedRequest) -> T {
    parse_items::<T>(&request.body).unwrap()[0]
}

fn delivery(
    request: &ReceivedRequest,
    head: &DeliveryHeader,
    events: &[EventRecord],
) -> ServerAction {
    let mut body = head.as_bytes().to_vec();
    events.iter().for_each(|event| body.extend_from_slice(event.as_bytes()));
    request.reply_with_rows(1 + events.len(), &body)
}

/// A reply of the right kind that has the same answer for every item.
pub fn refuse(request: &ReceivedRequest, answer: Answer) -> ServerAction {
    match request.kind() {
        Operation::Fetch => delivery(request, &DeliveryHeader::new(answer, 0, 0, 0), &[]),
        Operation::ListGroups => request.reply(&[GroupReply::from((answer, None))]),
        Operation::ListMembers => request.reply(&[MemberReply::new(answer, 0, 0, 0, 0)]),
        Operation::ListDeadLetters => {
            let no_event = <EventRecord as zerocopy::FromZeros>::new_zeroed();
            request.reply(&[DeadLetterReply::new(answer, no_event, 0, 0, 0)])
        }
        _ => request.all(answer),
    }
}

fn put_group(group: &mut FakeGroup, item: &PutGroupItem) -> Answer {
    let session_timeout_ms = item.settings().session_timeout_ms;
    if session_timeout_ms < 500 {
        let value = u64::from(session_timeout_ms);
        return Answer::invalid(AT, RefusedField::SessionTimeoutMs, value, 500, 3_600_000);
    }
    group.put(item.name(), item.start_after(), item.settings())
}

/// The leader's answer to a request.
pub fn answer(group: &mut FakeGroup, request: &ReceivedRequest) -> ServerAction {
    // A `QueryQueuePosition` request also contains a `DeadLetterItem`, although it does not concern
    // dead letters.
    let dead_letter = || only_item::<DeadLetterItem>(request);
    match request.kind() {
        Operation::Fetch => {
            let item: FetchItem = only_item(request);
            let (head, events) = group.fetch(&item);
            let reply = delivery(request, &head, &events);
            let waits = events.is_empty() && item.wait_ms() > 0 && head.epoch() == item.epoch();
            if waits {
                ServerAction::Sequence(vec![ServerAction::Pause(WAIT), reply])
            } else {
                reply
            }
        }
        Operation::PutGroup => request.reply(&[put_group(group, &only_item(request))]),
        Operation::RemoveGroup => {
            let answer = match group.find(only_item::<GroupNameItem>(request).name()) {
                Ok(()) => group.remove(),
                Err(answer) => answer,
            };
            request.reply(&[answer])
        }
        Operation::ListGroups => {
            request.reply(&group.list(only_item::<GroupNameItem>(request).name()))
        }
        Operation::ListMembers => match group.find(only_item::<GroupNameItem>(request).name()) {
            Ok(()) => request.reply(&group.list_members()),
            Err(answer) => refuse(request, answer),
        },
        Operation::SeekGroup | Operation::Join => {
            let item: JoinOrSeekItem = only_item(request);
            let answer = match group.find(item.name()) {
                Err(answer) => answer,
                Ok(()) if request.kind() == Operation::Join => {
                    group.join(item.member_or_sequence())
                }
                Ok(()) => group.seek(item.member_or_sequence()),
            };
            request.reply(&[answer])
        }
        Operation::QueryStream => {
            request.reply(&[group.bounds(&only_item::<QueryStreamItem>(request))])
        }
        Operation::Leave => {
            request.reply(&[group.leave(only_item::<MemberItem>(request).member_id())])
        }
        Operation::Ack => {
            let answers: Vec<Answer> =
                parse_items(&request.body).unwrap().iter().map(|item| group.ack(item)).collect();
            request.reply(&answers)
        }
        Operation::Nak => {
            let answers: Vec<Answer> =
                parse_items(&request.body).unwrap().iter().map(|item| group.nak(item)).collect();
            request.reply(&answers)
        }
        Operation::ListDeadLetters => request.reply(&group.list_dead_letters(&dead_letter())),
        Operation::Redrive => request.reply(&[group.redrive(dead_letter().sequence())]),
        Operation::DropDeadLetter => {
            request.reply(&[group.drop_dead_letter(dead_letter().sequence())])
        }
        Operation::QueryQueuePosition => request.reply(&[group.queue_position(&dead_letter())]),
        other => panic!("{other:?} does not concern groups"),
    }
}
