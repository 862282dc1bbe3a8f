//! Decodes the requests and answers in the bytes that passed through the server's sockets.
//!
//! The test uses this traffic, and not the results that the clients have seen. An answer counts as
//! soon as its bytes have left the server, even if the client never read them. Deliberately not
//! here: what the answers imply for the state of the server (see `oracle`).

use std::collections::HashMap;

use sluice_protocol::request::{
    self, PutProductItem, ReservationIdItem, ReserveItem, StockChangeItem,
};
use sluice_protocol::response::{self, ProductReply, ReservationReply};
use sluice_protocol::{Answer, FrameHeader, FrameKind};

/// One item of a request.
#[derive(Clone, Copy, Debug)]
pub enum RequestItem {
    Reserve(ReserveItem),
    Confirm(ReservationIdItem),
    Cancel(ReservationIdItem),
    Resolve(ReservationIdItem),
    Query(ReservationIdItem),
    Put(PutProductItem),
    Restock(StockChangeItem),
    WriteOff(StockChangeItem),
    /// A query of products. Its answer adds nothing to the expected state.
    Other,
}

/// A complete request or reply.
#[derive(Clone, Debug)]
pub enum CompletedFrame {
    Request(Vec<RequestItem>),
    Reply(Vec<(RequestItem, Answer)>),
}

impl CompletedFrame {
    pub fn is_answer(&self) -> bool {
        matches!(self, Self::Reply(_))
    }
}

#[derive(Default)]
struct RecordedConnection {
    incoming: Vec<u8>,
    outgoing: Vec<u8>,
    /// The items of each unanswered request, by correlation id.
    open: HashMap<u64, Vec<RequestItem>>,
}

/// Collects the bytes of each connection and splits them into frames.
#[derive(Default)]
pub struct TrafficReader(HashMap<String, RecordedConnection>);

impl TrafficReader {
    /// Adds received bytes when the number of received bytes is unknown. Only complete, valid
    /// frames at the front of the buffer are accepted; the rest is old content of the buffer.
    pub fn received_at_most(&mut self, connection: &str, bytes: &[u8]) -> Vec<CompletedFrame> {
        let mut all = self
            .0
            .get(connection)
            .map_or_else(Vec::new, |open_connection| open_connection.incoming.clone());
        let known_len = all.len();
        all.extend_from_slice(bytes);
        let mut valid_len = 0;
        while let Ok(Some(header)) = FrameHeader::parse(&all[valid_len..]) {
            let frame = all.get(valid_len..valid_len + header.frame_len());
            let Some(frame) = frame.filter(|frame| header.check_body(frame).is_ok()) else { break };
            valid_len += frame.len();
        }
        self.received(connection, &bytes[..valid_len.saturating_sub(known_len)])
    }

    pub fn received(&mut self, connection: &str, bytes: &[u8]) -> Vec<CompletedFrame> {
        let connection = self.0.entry(connection.to_owned()).or_default();
        connection.incoming.extend_from_slice(bytes);
        let mut frames = Vec::new();
        while let Some((header, body)) = take_frame(&mut connection.incoming) {
            if !header.kind.is_request()
                || matches!(header.kind, FrameKind::Hello | FrameKind::Ping)
            {
                continue;
            }
            let items = read_request(header.kind, header.count, &body);
            connection.open.insert(header.correlation, items.clone());
            frames.push(CompletedFrame::Request(items));
        }
        frames
    }

    pub fn sent(&mut self, connection: &str, bytes: &[u8]) -> Vec<CompletedFrame> {
        let connection = self.0.entry(connection.to_owned()).or_default();
        connection.outgoing.extend_from_slice(bytes);
        let mut frames = Vec::new();
        while let Some((header, body)) = take_frame(&mut connection.outgoing) {
            let Some(items) = connection.open.remove(&header.correlation) else {
                assert!(
                    matches!(header.kind, FrameKind::Welcome | FrameKind::Pong | FrameKind::Fault),
                    "reply without a request: {:?}",
                    header.kind
                );
                continue;
            };
            let answers = read_reply(header.kind, &body);
            if !matches!(header.kind, FrameKind::ListProductsReply) {
                assert_eq!(items.len(), answers.len(), "each item has an answer");
            }
            frames.push(CompletedFrame::Reply(items.into_iter().zip(answers).collect()));
        }
        frames
    }
}

/// Removes and returns the first complete frame.
pub fn take_frame(bytes: &mut Vec<u8>) -> Option<(FrameHeader, Vec<u8>)> {
    let header = FrameHeader::parse(bytes).unwrap()?;
    let len = header.frame_len();
    if bytes.len() < len {
        return None;
    }
    header.check_body(&bytes[..len]).unwrap();
    let body = bytes[len - header.length as usize..len].to_vec();
    bytes.drain(..len);
    Some((header, body))
}

fn read_request(kind: FrameKind, count: u16, body: &[u8]) -> Vec<RequestItem> {
    fn each<T: request::RequestItem>(
        body: &[u8],
        to_item: impl Fn(T) -> RequestItem,
    ) -> Vec<RequestItem> {
        request::parse_items::<T>(body).unwrap().iter().map(|item| to_item(*item)).collect()
    }
    match kind {
        FrameKind::Reserve => each(body, RequestItem::Reserve),
        FrameKind::Confirm => each(body, RequestItem::Confirm),
        FrameKind::Cancel => each(body, RequestItem::Cancel),
        FrameKind::Resolve => each(body, RequestItem::Resolve),
        FrameKind::QueryReservation => each(body, RequestItem::Query),
        FrameKind::PutProduct => each(body, RequestItem::Put),
        FrameKind::Restock => each(body, RequestItem::Restock),
        FrameKind::WriteOff => each(body, RequestItem::WriteOff),
        FrameKind::QueryProduct | FrameKind::ListProducts => {
            vec![RequestItem::Other; usize::from(count)]
        }
        other => panic!("the clients of this test do not send {other:?}"),
    }
}

fn read_reply(kind: FrameKind, body: &[u8]) -> Vec<Answer> {
    match kind {
        FrameKind::QueryReservationReply => response::parse_items::<ReservationReply>(body)
            .unwrap()
            .iter()
            .map(|reply| reply.answer)
            .collect(),
        FrameKind::QueryProductReply | FrameKind::ListProductsReply => {
            response::parse_items::<ProductReply>(body)
                .unwrap()
                .iter()
                .map(|reply| reply.answer)
                .collect()
        }
        _ => response::parse_items::<Answer>(body).unwrap().to_vec(),
    }
}
