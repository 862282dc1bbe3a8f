//! Decodes the requests and answers in the bytes that passed through the server's sockets.
//!
//! The test uses this traffic, and not the results that the clients have seen. An answer counts as
//! soon as its bytes have left the server, even if the client never read them. Deliberately not
//! here: what the answers imply for the state of the server (see `oracle`).

use std::collections::HashMap;

use sluice_protocol::basket::ReturnItem;
use sluice_protocol::cart::{CartItem, CartStamp, split_cart_order_id};
use sluice_protocol::header::{HEADER_LEN, Header};
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::payment::Reference;
use sluice_protocol::request::{PutProductItem, StockChangeItem};
use sluice_protocol::text::TextList;
use sluice_protocol::{Answer, FrameType, ProductId, ReservationId};
use sluice_testkit::harness::checkout::order::{EditStamp, OrderContents, OrderStep};
use zerocopy::FromBytes;

/// One item of a request, or a whole cart or return. A cart outside of the drop has the id of its
/// first order.
#[derive(Clone, Debug)]
pub enum RequestItem {
    /// `name` and `buyer` are the numbers in the names of the cart and of its user.
    Hold {
        id: ReservationId,
        name: u64,
        buyer: u64,
        product: ProductId,
        quantity: u32,
    },
    Empty(ReservationId),
    Pay(ReservationId),
    Query(ReservationId),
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
    /// The items of each unanswered request, with their positions, by correlation id.
    open: HashMap<u64, Vec<(usize, RequestItem)>>,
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
        while let Ok(Some(header)) = Header::parse(&all[valid_len..]) {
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
            let items = RequestItems::parse(operation, items).unwrap();
            let mut found = Vec::new();
            let mut position = 0;
            while position < usize::from(header.count) {
                let (item, lines) = item_at(items, &texts, position);
                found.push((position, item));
                position += lines;
            }
            frames.push(CompletedFrame::Request(found.iter().map(|(_, it)| it.clone()).collect()));
            connection.open.insert(header.correlation, found);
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
            let items = connection.open.remove(&header.correlation);
            let items = items.unwrap_or_else(|| panic!("reply without a request: {operation:?}"));
            // Each row begins with its answer.
            let with_answer = |(position, item): (usize, RequestItem)| {
                let row = &body[position * operation.declaration().row_len..];
                (item, Answer::read_from_prefix(row).unwrap().0)
            };
            frames.push(CompletedFrame::Reply(items.into_iter().map(with_answer).collect()));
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
    let header = Header::parse(bytes).unwrap()?;
    let len = header.frame_len();
    if bytes.len() < len {
        return None;
    }
    header.check_body(&bytes[..len]).unwrap();
    let body = bytes[HEADER_LEN..len].to_vec();
    bytes.drain(..len);
    Some((header, body))
}

/// The request that begins at this position of a frame, and the number of its lines.
fn item_at(items: RequestItems<'_>, texts: &TextList, at: usize) -> (RequestItem, usize) {
    let id = || text(texts.get(at).id);
    let item = match items {
        RequestItems::HoldPurchase(items) => {
            let lines = &items[at..][..items[at].lines.into()];
            return (cart_in(lines, texts, at), lines.len());
        }
        RequestItems::Return(items) => return return_in(&items[at], None, texts, at),
        RequestItems::ReturnPurchase(items) => {
            return return_in(&items[at].line, Some(items[at].reference), texts, at);
        }
        RequestItems::Settle(items) => {
            let reference = items[at].reference;
            match text(texts.get(at).note).strip_prefix("pay-") {
                Some(order) => RequestItem::Checkout(order.into(), OrderStep::Pay { reference }),
                None => RequestItem::Pay(reference.cart()),
            }
        }
        RequestItems::Extend(items) => {
            RequestItem::Checkout(id(), OrderStep::Extend { deadline_ms: items[at].deadline_ms() })
        }
        RequestItems::Cancel(_) => RequestItem::Checkout(id(), OrderStep::Cancel),
        RequestItems::QueryReservation(items) => RequestItem::Query(items[at].id()),
        RequestItems::PutProduct(items) => RequestItem::Put(items[at]),
        RequestItems::Restock(items) => RequestItem::Restock(items[at]),
        RequestItems::WriteOff(items) => RequestItem::WriteOff(items[at]),
        _ => RequestItem::Other,
    };
    (item, 1)
}

/// The users outside of the drop have the names of the audit.
fn cart_in(lines: &[CartItem], texts: &TextList, at: usize) -> RequestItem {
    let first = lines[0];
    let order = text(texts.get(at).id);
    let user = text(texts.get(at).user);
    let id = first.reserve.id();
    let quantity = first.reserve.quantity();
    if let Some(buyer) = user.strip_prefix("buyer-") {
        if quantity == 0 {
            return RequestItem::Empty(id);
        }
        let (cart, _) = split_cart_order_id(order.as_bytes()).unwrap();
        let name = cart.trim_start_matches("cart-").parse().unwrap();
        let product = first.reserve.product();
        return RequestItem::Hold { id, name, buyer: buyer.parse().unwrap(), product, quantity };
    }
    let stamp = match first.stamp() {
        CartStamp::Revision(revision) => EditStamp::Revision(revision),
        CartStamp::Tagged { attempt, tag } => EditStamp::Tagged(CartStamp::pack(attempt, tag)),
        other => panic!("the customers do not send {other:?}"),
    };
    if quantity == 0 {
        return RequestItem::Checkout(order, OrderStep::Empty { stamp, user });
    }
    let item =
        |(line, nth): (&CartItem, _)| (text(texts.get(nth).product), line.reserve.quantity());
    let items = lines.iter().zip(at..).map(item).collect();
    let contents = OrderContents { user, note: text(texts.get(at).note), items };
    let step = match first.hold_ms() {
        0 => OrderStep::Cart { stamp, contents },
        _ => OrderStep::Abandon { stamp, contents },
    };
    RequestItem::Checkout(order, step)
}

fn return_in(
    first: &ReturnItem,
    reference: Option<Reference>,
    texts: &TextList,
    at: usize,
) -> (RequestItem, usize) {
    let lines = usize::from(first.lines);
    let id = text(texts.get(at).id);
    let order = id.rsplit_once("-return-").expect("its id begins with the order").0.to_owned();
    let products = (at..at + lines).map(|nth| text(texts.get(nth).product)).collect();
    let step = OrderStep::Return { id, reference, products, writes_off: first.writes_off() };
    (RequestItem::Checkout(order, step), lines)
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).unwrap()
}
