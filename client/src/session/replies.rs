//! Splits the body of a reply into the results of the individual calls.

use sluice_protocol::operation::{Operation, ReplyLength};
use sluice_protocol::response::parse_items;
use sluice_protocol::text::TextList;
use sluice_protocol::{Answer, Status};
use tokio::time::Instant;
use zerocopy::FromBytes;

use super::sent_frame::SentFrame;
use crate::call::CallReply;

/// Passes the rows of a reply to the waiting callers. Returns the first answer with the status
/// `NotLeader`, if there is one. The caller has checked the number of rows and their length.
pub(super) fn deliver_reply(
    frame: &mut SentFrame,
    body: &[u8],
    texts: &TextList,
    now: Instant,
) -> Option<Answer> {
    let declared = frame.kind.declaration();
    let waiters = frame.waiters.drain(..);
    if frame.kind == Operation::Ping {
        let round_trip = now.saturating_duration_since(frame.written_at);
        waiters.for_each(|waiter| waiter.reply_sender.send(Ok(CallReply::Pong(round_trip))));
        return None;
    }
    let mut rest = body;
    for waiter in waiters {
        let own_len = match declared.reply {
            ReplyLength::Each => usize::from(waiter.items) * declared.row_len,
            // Such a frame contains only one call.
            ReplyLength::Page(_) | ReplyLength::Delivery => rest.len(),
        };
        let first_row = (body.len() - rest.len()) / declared.row_len;
        let own = rest.split_off(..own_len).expect("the reply has a row for each item");
        let has_records = declared.row_len > size_of::<Answer>();
        let answers = if has_records { None } else { parse_items(own) };
        let reply = match answers {
            Some([answer]) if !waiter.is_batch && texts.is_empty() => CallReply::Answer(*answer),
            Some(answers) if waiter.is_batch => CallReply::Answers(answers.to_vec()),
            _ if texts.is_empty() => CallReply::Rows(own.to_vec()),
            _ => {
                let rows = first_row..first_row + own_len / declared.row_len;
                CallReply::NamedRows(
                    own.to_vec(),
                    Box::new(rows.map(|row| texts.get(row)).collect()),
                )
            }
        };
        waiter.reply_sender.send(Ok(reply));
    }
    // A page or a delivery is refused in its first row.
    let rows = body.chunks_exact(declared.row_len).take(frame.count.into());
    rows.filter_map(|row| Some(Answer::ref_from_prefix(row).ok()?.0))
        .find(|answer| answer.status() == Some(Status::NotLeader))
        .copied()
}
