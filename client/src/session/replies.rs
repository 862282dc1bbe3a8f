//! Splits the body of a reply into the results of the individual calls.
//!
//! Deliberately not here: matching replies to frames ([`super::ClientSession::receive`]), and the
//! meaning of the answers.

use sluice_protocol::consumer_response::{
    DELIVERY_ROW_LEN, DeadLetterReply, DeliveryHeader, GroupReply, MemberReply,
};
use sluice_protocol::event::EventRecord;
use sluice_protocol::response::{self, ProductReply};
use sluice_protocol::{Answer, FrameKind, Status};
use tokio::time::Instant;
use zerocopy::{FromBytes, Immutable, KnownLayout, Unaligned};

use super::sent_frame::{FrameWaiter, SentFrame};
use crate::call::CallReply;
use crate::server_failure::ServerFailure;

/// Passes the items of a reply to the waiting callers. Returns the first answer with the status
/// `NotLeader`, if there is one.
pub(super) fn deliver_reply(
    frame: &mut SentFrame,
    body: &[u8],
    now: Instant,
) -> Result<Option<Answer>, ServerFailure> {
    let malformed =
        || ServerFailure::Protocol("the body of a reply does not match its item count".to_owned());
    let mut waiters = frame.waiters.drain(..);
    match frame.kind.reply_kind() {
        FrameKind::Pong => {
            let round_trip = now.saturating_duration_since(frame.written_at);
            waiters.for_each(|waiter| waiter.reply_sender.send(Ok(CallReply::Pong(round_trip))));
            Ok(None)
        }
        FrameKind::QueryReservationReply => {
            deliver_each(waiters, body, CallReply::Reservation).ok_or_else(malformed)
        }
        FrameKind::QueryProductReply => {
            deliver_each(waiters, body, CallReply::Product).ok_or_else(malformed)
        }
        FrameKind::QueryLineReply => {
            deliver_each(waiters, body, |reply| CallReply::Line(Box::new(reply)))
                .ok_or_else(malformed)
        }
        FrameKind::JoinLineReply | FrameKind::ClaimTicketReply => {
            deliver_each(waiters, body, |reply| CallReply::Signed(Box::new(reply)))
                .ok_or_else(malformed)
        }
        kind if has_variable_rows(kind) => {
            let reply = decode_rows(kind, body).ok_or_else(malformed)?;
            let answer = reply.answer();
            // A frame of these kinds contains only one call.
            if let Some(waiter) = waiters.next() {
                waiter.reply_sender.send(Ok(reply));
            }
            Ok(answer.filter(is_not_leader))
        }
        _ => {
            let answers = response::parse_items::<Answer>(body).ok_or_else(malformed)?;
            let mut rest = answers;
            for waiter in waiters {
                let (own_answers, later_answers) =
                    rest.split_at_checked(usize::from(waiter.items)).ok_or_else(malformed)?;
                rest = later_answers;
                let reply = match own_answers {
                    [answer] if !waiter.is_batch => CallReply::Answer(*answer),
                    _ => CallReply::Answers(own_answers.to_vec()),
                };
                waiter.reply_sender.send(Ok(reply));
            }
            Ok(answers.iter().copied().find(is_not_leader))
        }
    }
}

/// Passes one item to each caller. Returns the first answer with the status `NotLeader`, if there
/// is one. The outer `None` means that the body is malformed.
fn deliver_each<T: FromBytes + KnownLayout + Immutable + Unaligned + Copy>(
    waiters: impl Iterator<Item = FrameWaiter>,
    body: &[u8],
    to_reply: impl Fn(T) -> CallReply,
) -> Option<Option<Answer>> {
    let mut not_leader = None;
    for (waiter, item) in waiters.zip(response::parse_items::<T>(body)?) {
        let reply = to_reply(*item);
        not_leader = not_leader.or(reply.answer().filter(is_not_leader));
        waiter.reply_sender.send(Ok(reply));
    }
    Some(not_leader)
}

/// Returns whether the number of items in the reply can differ from that in the request.
pub(super) fn has_variable_rows(kind: FrameKind) -> bool {
    matches!(
        kind,
        FrameKind::ListProductsReply
            | FrameKind::ListGroupsReply
            | FrameKind::ListMembersReply
            | FrameKind::ListDeadLettersReply
            | FrameKind::ListSalesReply
            | FrameKind::ListSaleProductsReply
            | FrameKind::ListTiersReply
            | FrameKind::ListBansReply
            | FrameKind::FetchReply
    )
}

/// Decodes a reply with a variable number of rows. Returns `None` if the body is malformed.
fn decode_rows(kind: FrameKind, body: &[u8]) -> Option<CallReply> {
    Some(match kind {
        FrameKind::ListProductsReply | FrameKind::ListSaleProductsReply => {
            CallReply::Products(response::parse_items::<ProductReply>(body)?.to_vec())
        }
        FrameKind::ListGroupsReply => {
            CallReply::Groups(response::parse_items::<GroupReply>(body)?.to_vec())
        }
        FrameKind::ListMembersReply => {
            CallReply::Members(response::parse_items::<MemberReply>(body)?.to_vec())
        }
        FrameKind::ListDeadLettersReply => {
            CallReply::DeadLetters(response::parse_items::<DeadLetterReply>(body)?.to_vec())
        }
        FrameKind::ListSalesReply => CallReply::Sales(response::parse_items(body)?.to_vec()),
        FrameKind::ListTiersReply => CallReply::Tiers(response::parse_items(body)?.to_vec()),
        FrameKind::ListBansReply => CallReply::Bans(response::parse_items(body)?.to_vec()),
        _ => {
            let (header, events) = body.split_at_checked(DELIVERY_ROW_LEN)?;
            let header = response::parse_items::<DeliveryHeader>(header)?.first()?;
            CallReply::Delivery(
                Box::new(*header),
                response::parse_items::<EventRecord>(events)?.to_vec(),
            )
        }
    })
}

fn is_not_leader(answer: &Answer) -> bool {
    answer.status() == Some(Status::NotLeader)
}
