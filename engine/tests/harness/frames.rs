//! Converts frames of clients and servers to the calls and replies that the checkers use.
//!
//! Deliberately not here: connections, and the order of the frames.

use sluice_model::history::{RecordedReply, RecordedRequest};
use sluice_protocol::FrameKind;
use sluice_protocol::request::{RequestItem, parse_items};
use sluice_protocol::response::{self, ProductReply, ReservationReply};

/// The calls in a request frame, one for each item. Empty if the frame is not a request that the
/// checkers use.
pub fn requests_in(kind: FrameKind, body: &[u8]) -> Vec<RecordedRequest> {
    match kind {
        FrameKind::Reserve => each(body, RecordedRequest::Reserve),
        FrameKind::Confirm => each(body, RecordedRequest::Confirm),
        FrameKind::Cancel => each(body, RecordedRequest::Cancel),
        FrameKind::Resolve => each(body, RecordedRequest::Resolve),
        FrameKind::QueryReservation => each(body, RecordedRequest::QueryReservation),
        FrameKind::QueryProduct => each(body, RecordedRequest::QueryProduct),
        FrameKind::PutProduct => each(body, RecordedRequest::PutProduct),
        FrameKind::Restock => each(body, RecordedRequest::Restock),
        FrameKind::WriteOff => each(body, RecordedRequest::WriteOff),
        FrameKind::Retire => each(body, RecordedRequest::Retire),
        FrameKind::Seal => each(body, RecordedRequest::Seal),
        FrameKind::ListProducts => each(body, RecordedRequest::ListProducts),
        _ => Vec::new(),
    }
}

fn each<T: RequestItem + Copy>(
    body: &[u8],
    to_request: impl Fn(T) -> RecordedRequest,
) -> Vec<RecordedRequest> {
    parse_items(body).unwrap().iter().copied().map(to_request).collect()
}

/// The replies in a reply frame, one for each item.
pub fn replies_in(kind: FrameKind, body: &[u8]) -> Vec<RecordedReply> {
    match kind {
        FrameKind::QueryReservationReply => {
            let replies = response::parse_items::<ReservationReply>(body).unwrap();
            replies.iter().copied().map(RecordedReply::Reservation).collect()
        }
        FrameKind::QueryProductReply => {
            let replies = response::parse_items::<ProductReply>(body).unwrap();
            replies.iter().copied().map(RecordedReply::Product).collect()
        }
        FrameKind::ListProductsReply => {
            vec![RecordedReply::Products(
                response::parse_items::<ProductReply>(body).unwrap().to_vec(),
            )]
        }
        _ => response::parse_items(body)
            .unwrap()
            .iter()
            .copied()
            .map(RecordedReply::Answer)
            .collect(),
    }
}
