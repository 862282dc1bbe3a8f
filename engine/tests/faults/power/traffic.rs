//! Decodes the requests and answers in the bytes that passed through the server's sockets.
//!
//! The test uses this traffic, and not the results that the clients have seen. An answer counts as
//! soon as its bytes have left the server, even if the client never read them. Deliberately not
//! here: what the answers imply for the state of the server (see `oracle`).

use std::collections::HashMap;

use sluice_checker::recorded_run::frames::{FrameCall, calls_in, replies_in};
use sluice_model::cart_request::CartRequest;
use sluice_model::checkout_request::RunItems;
use sluice_model::history::RecordedRequest;
use sluice_protocol::header::{HEADER_LEN, Header};
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::request::{PutProductItem, ReservationIdItem, ReserveItem, StockChangeItem};
use sluice_protocol::{Answer, FrameType, PROTOCOL_VERSION_MAX};
use sluice_testkit::harness::checkout::order::{OrderContents, OrderStep};

/// One item of a request, or a whole cart, basket or return.
#[derive(Clone, Debug)]
pub enum RequestItem {
    Reserve(ReserveItem),
    Confirm(ReservationIdItem),
    Cancel(ReservationIdItem),
    Resolve(ReservationIdItem),
    Query(ReservationIdItem),
    Put(PutProductItem),
    Restock(StockChangeItem),
    WriteOff(StockChangeItem),
    /// A step of the order with this name.
    Checkout(String, OrderStep),
    /// Such as a query of products. Its answer adds nothing to the expected state.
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
    /// The calls of each unanswered request, by correlation id.
    open: HashMap<u64, Vec<FrameCall>>,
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
        while let Ok(Some(header)) = Header::parse(&all[valid_len..], PROTOCOL_VERSION_MAX) {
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
            let operation = match header.kind {
                FrameType::Request(operation) if is_recorded(operation) => operation,
                _ => continue,
            };
            let (items, texts) = header.split_body(&body).unwrap();
            let calls = calls_in(RequestItems::parse(operation, items).unwrap(), &texts);
            let calls = calls.unwrap_or_else(|| panic!("the clients do not send {operation:?}"));
            frames.push(CompletedFrame::Request(calls.iter().map(to_item).collect()));
            connection.open.insert(header.correlation, calls);
        }
        frames
    }

    pub fn sent(&mut self, connection: &str, bytes: &[u8]) -> Vec<CompletedFrame> {
        let connection = self.0.entry(connection.to_owned()).or_default();
        connection.outgoing.extend_from_slice(bytes);
        let mut frames = Vec::new();
        while let Some((header, body)) = take_frame(&mut connection.outgoing) {
            let operation = match header.kind {
                FrameType::Reply(operation) if is_recorded(operation) => operation,
                _ => continue,
            };
            let calls = connection.open.remove(&header.correlation);
            let calls = calls.unwrap_or_else(|| panic!("reply without a request: {operation:?}"));
            let requests: Vec<_> = calls.iter().map(|call| call.request).collect();
            let (rows, _) = header.split_body(&body).unwrap();
            let replies = replies_in(operation, &requests, rows);
            let answers = replies.iter().map(|reply| reply.answer().expect("no page is empty"));
            frames.push(CompletedFrame::Reply(calls.iter().map(to_item).zip(answers).collect()));
        }
        frames
    }
}

/// Before it changes a drop, a client reads the format of the ledger. That promises no units.
fn is_recorded(operation: Operation) -> bool {
    !matches!(operation, Operation::Ping | Operation::ReadDrop)
}

/// Removes and returns the first complete frame.
fn take_frame(bytes: &mut Vec<u8>) -> Option<(Header, Vec<u8>)> {
    let header = Header::parse(bytes, PROTOCOL_VERSION_MAX).unwrap()?;
    let len = header.frame_len();
    if bytes.len() < len {
        return None;
    }
    header.check_body(&bytes[..len]).unwrap();
    let body = bytes[HEADER_LEN..len].to_vec();
    bytes.drain(..len);
    Some((header, body))
}

/// Only the customers of a checkout send texts.
fn to_item(call: &FrameCall) -> RequestItem {
    if !call.texts.is_empty() {
        return to_checkout_item(call);
    }
    match call.request {
        RecordedRequest::Reserve(item) => RequestItem::Reserve(item),
        RecordedRequest::Confirm(item) => RequestItem::Confirm(item),
        RecordedRequest::Cancel(item) => RequestItem::Cancel(item),
        RecordedRequest::Resolve(item) => RequestItem::Resolve(item),
        RecordedRequest::QueryReservation(item) => RequestItem::Query(item),
        RecordedRequest::PutProduct(item) => RequestItem::Put(item),
        RecordedRequest::Restock(item) => RequestItem::Restock(item),
        RecordedRequest::WriteOff(item) => RequestItem::WriteOff(item),
        RecordedRequest::QueryProduct(_) | RecordedRequest::Access(_) => RequestItem::Other,
        other => panic!("the clients do not send {other:?} without texts"),
    }
}

fn to_checkout_item(FrameCall { request, texts }: &FrameCall) -> RequestItem {
    let id = || texts.id().expect("the id has a name").to_owned();
    let user = || texts.user().expect("the user has a name").to_owned();
    let contents = |items| {
        let note = texts.note().expect("the order has a note").to_vec();
        OrderContents { user: user(), note: String::from_utf8(note).unwrap(), items }
    };
    let of_run =
        |run: RunItems| contents(run.iter().map(|it| (it.name.to_owned(), it.quantity)).collect());
    let (order, step) = match *request {
        RecordedRequest::Cart(CartRequest { basket, stamp, .. }) => {
            let step = if basket.items.iter().all(|item| item.quantity == 0) {
                OrderStep::Empty { stamp, user: user() }
            } else if basket.shared.hold_ms() == 0 {
                OrderStep::Cart { stamp, contents: of_run(basket.items) }
            } else {
                OrderStep::Abandon { stamp, contents: of_run(basket.items) }
            };
            (id(), step)
        }
        RecordedRequest::Basket(basket) => {
            let version = basket.shared.version();
            (id(), OrderStep::Basket { version, contents: of_run(basket.items) })
        }
        RecordedRequest::Reserve(item) => {
            let product = texts.product().expect("the product has a name").to_owned();
            let contents = contents(vec![(product, item.quantity())]);
            (id(), OrderStep::Basket { version: 1, contents })
        }
        RecordedRequest::Extend(item) => {
            (id(), OrderStep::Extend { deadline_ms: item.deadline_ms() })
        }
        RecordedRequest::ConfirmVersion(item) => {
            (id(), OrderStep::Confirm { version: item.version() })
        }
        RecordedRequest::MoveHold(_) => (id(), OrderStep::Move { user: user() }),
        RecordedRequest::Cancel(_) => (id(), OrderStep::Cancel),
        RecordedRequest::Return(shared, items) => {
            let (_, order) = texts.fields().link().expect("the order has a name");
            let products = items.iter().map(|item| item.name.to_owned()).collect();
            let step = OrderStep::Return { id: id(), products, writes_off: shared.writes_off() };
            (String::from_utf8(order.to_vec()).unwrap(), step)
        }
        RecordedRequest::QueryProduct(_) | RecordedRequest::Resolve(_) => {
            return RequestItem::Other;
        }
        other => panic!("the customers do not send {other:?}"),
    };
    RequestItem::Checkout(order, step)
}
