//! Converts recorded requests to the items of a frame, and its reply to recorded replies.
//!
//! The simulated clients have no session. So they use the newest version of the protocol: they can
//! send each request, and get each event with its true kind.

use sluice_core::request::ReplyItems;
use sluice_model::history::{RecordedDelivery, RecordedReply, RecordedRequest};
use sluice_model::request_frames::EncodedFrame;
use sluice_protocol::Answer;
use sluice_protocol::consumer_request::FetchItem;
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::text::TextList;

use crate::workload::FrameRequest;

/// The replies to one frame.
pub(super) struct SentReplies {
    pub(super) client: usize,
    pub(super) correlation: u64,
    pub(super) replies: Vec<RecordedReply>,
    pub(super) texts: TextList,
}

pub(super) fn encode_frame(frame: &FrameRequest) -> EncodedFrame {
    let fetch =
        frame.fetch.map(|item| (Operation::Fetch, RequestItems::Fetch(&item).bytes().to_vec()));
    let mut items = frame.requests.iter().map(RecordedRequest::encode).chain(fetch);
    let (operation, mut body) = items.next().expect("a frame has an item");
    for (other, item) in items {
        assert_eq!(other, operation, "all requests of a frame have the same kind");
        body.extend(item);
    }
    (operation, body)
}

/// Returns one reply for each item. A page is a single reply.
pub(super) fn split_reply(operation: Operation, reply: &ReplyItems) -> Vec<RecordedReply> {
    fn each<Row>(rows: Vec<Row>, record: fn(Row) -> RecordedReply) -> Vec<RecordedReply> {
        rows.into_iter().map(record).collect()
    }
    match operation {
        Operation::QueryReservation => each(reply.to_rows(), RecordedReply::Reservation),
        Operation::ListReservations => vec![RecordedReply::Reservations(reply.to_rows())],
        Operation::QueryProduct => each(reply.to_rows(), RecordedReply::Product),
        Operation::QueryLine => each(reply.to_rows(), |row| RecordedReply::Line(Box::new(row))),
        Operation::JoinLine
        | Operation::ClaimTicket
        | Operation::ClaimItems
        | Operation::MovePlace
        | Operation::MovePlaceToTier
        | Operation::JoinLineOnce
        | Operation::JoinAtDoor
        | Operation::BindTicket => each(reply.to_rows(), RecordedReply::Signed),
        Operation::ListProducts | Operation::ListSaleProducts | Operation::ListDraws => {
            vec![RecordedReply::Products(reply.to_rows())]
        }
        Operation::TakeEvents => vec![match reply {
            ReplyItems::Delivery(head, events, _) => {
                RecordedReply::PoolEvents(head.answer, events.clone())
            }
            without_events => RecordedReply::PoolEvents(without_events.to_rows()[0], Vec::new()),
        }],
        Operation::ListSales => vec![RecordedReply::Sales(reply.to_rows())],
        Operation::ListTiers => vec![RecordedReply::Tiers(reply.to_rows())],
        Operation::ListBans => vec![RecordedReply::Bans(reply.to_rows())],
        _ => {
            assert_eq!(operation.declaration().row_len, size_of::<Answer>(), "{operation:?}");
            each(reply.to_rows(), RecordedReply::Answer)
        }
    }
}

/// The texts of the rows, or of the events in a delivery.
pub(super) fn texts_of(reply: &ReplyItems) -> TextList {
    match reply {
        ReplyItems::Rows { texts, .. } | ReplyItems::Delivery(_, _, texts) => texts.clone(),
        ReplyItems::Answers(_) => TextList::new(),
    }
}

pub(super) fn record_delivery(item: FetchItem, reply: ReplyItems) -> RecordedReply {
    let (head, events) = match reply {
        ReplyItems::Delivery(head, events, _) => (head, events),
        refusal => (refusal.to_rows()[0], Vec::new()),
    };
    RecordedReply::Delivery(Box::new(RecordedDelivery { item, head, events }))
}
