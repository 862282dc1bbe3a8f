//! Splits the body of a reply into the results of the individual calls.
//!
//! Deliberately not here: matching replies to frames ([`super::ClientSession::receive`]), and the
//! meaning of the answers.

use sluice_protocol::consumer_response::{
    DELIVERY_ROW_LEN, DeadLetterReply, DeliveryHeader, GroupReply, MemberReply,
};
use sluice_protocol::event::EventRecord;
use sluice_protocol::response::{self, ProductReply, ReservationReply};
use sluice_protocol::{Answer, FrameKind, Status};
use tokio::time::Instant;

use super::sent_frame::SentFrame;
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
            let replies = response::parse_items::<ReservationReply>(body).ok_or_else(malformed)?;
            waiters.zip(replies).for_each(|(waiter, reply)| {
                waiter.reply_sender.send(Ok(CallReply::Reservation(*reply)));
            });
            Ok(replies.iter().map(|reply| reply.answer).find(is_not_leader))
        }
        FrameKind::QueryProductReply => {
            let replies = response::parse_items::<ProductReply>(body).ok_or_else(malformed)?;
            waiters.zip(replies).for_each(|(waiter, reply)| {
                waiter.reply_sender.send(Ok(CallReply::Product(*reply)));
            });
            Ok(replies.iter().map(|reply| reply.answer).find(is_not_leader))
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
