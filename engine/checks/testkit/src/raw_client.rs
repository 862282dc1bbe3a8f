//! A test client that does not use the client crate. It can send arbitrary bytes. Tests use it to
//! violate the protocol or to check single frames. It speaks the newest version.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use sluice_protocol::cart::{CartItem, CartStamp, cart_order_id};
use sluice_protocol::handshake::{Hello, ProtocolFault};
use sluice_protocol::header::{self, HEADER_LEN, Header};
use sluice_protocol::operation::Operation;
use sluice_protocol::payment::{Reference, SettleItem};
use sluice_protocol::request::{ProductTerms, PutProductItem, ReserveItem};
use sluice_protocol::response::parse_items;
use sluice_protocol::text::TextFields;
use sluice_protocol::{
    Answer, FrameType, PROTOCOL_VERSION_MAX, ProductId, ReservationId, ReservationKey, Status,
};
use zerocopy::IntoBytes;

/// Timeout for tests that hang. It is longer than any test needs.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// So many holds fit into one frame with their texts.
pub const HOLDS_MAX: usize = 512;

/// Terms of a product that is open, without a limit for each user.
pub const TERMS: ProductTerms = ProductTerms {
    opens_ms: 0,
    closes_ms: 0,
    per_user_limit: 0,
    hold_ms: 600_000,
    unlimited: false,
};

/// A connection that sends and receives frames as the test requires.
pub struct RawClient {
    /// The socket.
    pub stream: TcpStream,
}

/// The request to hold a cart with one item.
#[derive(Clone, Debug)]
pub struct RawHold {
    order: ReservationKey,
    item: CartItem,
}

/// Encodes a frame with a valid header.
pub fn frame(kind: FrameType, count: usize, correlation: u64, body: &[u8]) -> Vec<u8> {
    let mut frame = vec![0; HEADER_LEN];
    frame.extend_from_slice(body);
    let version = if kind == FrameType::Hello { 0 } else { PROTOCOL_VERSION_MAX };
    header::complete_frame(&mut frame, kind, version, count as u16, 0, correlation);
    frame
}

/// Encodes a hello.
pub fn hello() -> Vec<u8> {
    let version = PROTOCOL_VERSION_MAX;
    let mut body = Vec::new();
    Hello { version_min: version, version_max: version, name: "hostile", credentials: b"" }
        .encode(&mut body);
    frame(FrameType::Hello, 0, 0, &body)
}

/// Encodes a frame with up to [`HOLDS_MAX`] holds.
pub fn hold_frame(correlation: u64, holds: &[RawHold]) -> Vec<u8> {
    let mut body = Vec::new();
    holds.iter().for_each(|hold| body.extend_from_slice(hold.item.as_bytes()));
    for hold in holds {
        let id = hold.order.text().expect("no UUID has a #").as_bytes();
        TextFields { id, ..TextFields::NONE }.encode(&mut body);
    }
    frame(FrameType::Request(Operation::HoldPurchase), holds.len(), correlation, &body)
}

/// Encodes a frame that settles one payment for each reference.
pub fn settle_frame(correlation: u64, references: &[Reference]) -> Vec<u8> {
    let items: Vec<_> = references.iter().map(|it| SettleItem::new(*it, false)).collect();
    let mut body = items.as_bytes().to_vec();
    items.iter().for_each(|_| TextFields { note: b"paid", ..TextFields::NONE }.encode(&mut body));
    frame(FrameType::Request(Operation::Settle), items.len(), correlation, &body)
}

/// Makes a hold without a revision. The cart has its number as its name.
pub fn hold_item(cart: u128, product: u64, user: u64, quantity: u32) -> RawHold {
    RawHold::new(&cart.to_string(), product, user, quantity)
}

impl RawHold {
    /// Like [`hold_item`], for a cart with any name.
    pub fn new(cart: &str, product: u64, user: u64, quantity: u32) -> Self {
        let order = cart_order_id(cart, 1);
        let units = ReserveItem::new(order.id(), product.into(), user.into(), quantity);
        Self { order, item: CartItem::new(units, 1, CartStamp::None, 0) }
    }

    /// The id of the cart's first order.
    pub fn id(&self) -> ReservationId {
        self.order.id()
    }

    /// The reference in the answer to this hold. `None` for a refusal.
    pub fn reference_in(&self, answer: &Answer) -> Option<Reference> {
        answer.reference_in(self.id())
    }

    /// Marks it as a retry, which only the log can refuse.
    #[must_use]
    pub fn into_retry(mut self) -> Self {
        self.item.reserve.attempt = 1;
        self
    }
}

impl RawClient {
    /// Connects without a handshake.
    pub fn connect(address: SocketAddr) -> Self {
        let stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        stream.set_nodelay(true).unwrap();
        Self { stream }
    }

    /// Connects with a small receive buffer and completes the handshake.
    pub fn connect_with_small_buffer(address: SocketAddr) -> Self {
        let socket =
            socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None).unwrap();
        socket.set_recv_buffer_size(4096).unwrap();
        socket.connect(&address.into()).unwrap();
        let mut raw = Self { stream: socket.into() };
        raw.stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        raw.handshake();
        raw
    }

    /// Connects and completes the handshake.
    pub fn with_handshake(address: SocketAddr) -> Self {
        let mut raw = Self::connect(address);
        raw.handshake();
        raw
    }

    /// Completes the handshake.
    pub fn handshake(&mut self) {
        self.send(&hello());
        assert_eq!(self.receive().0.kind, FrameType::Welcome);
    }

    /// Sends bytes without a change.
    pub fn send(&mut self, bytes: &[u8]) {
        self.stream.write_all(bytes).unwrap();
    }

    /// Receives one frame: its header and its body.
    pub fn receive(&mut self) -> (Header, Vec<u8>) {
        let mut frame = vec![0; HEADER_LEN];
        self.stream.read_exact(&mut frame).unwrap();
        let header = Header::parse(&frame).unwrap().unwrap();
        frame.resize(header.frame_len(), 0);
        self.stream.read_exact(&mut frame[HEADER_LEN..]).unwrap();
        (header, frame.split_off(HEADER_LEN))
    }

    /// Receives the reply to a request: its correlation number and its answers.
    pub fn receive_answers(&mut self) -> (u64, Vec<Answer>) {
        let (header, body) = self.receive();
        assert_ne!(header.kind, FrameType::Fault, "{:?}", ProtocolFault::decode(&body));
        let (answers, _) = header.split_body(&body).unwrap();
        (header.correlation, parse_items::<Answer>(answers).unwrap().to_vec())
    }

    /// Creates a product.
    pub fn put_product(&mut self, product: u64, stock: u64, terms: ProductTerms) {
        let item = PutProductItem::new(ProductId(product), Some(stock), terms);
        self.send(&frame(FrameType::Request(Operation::PutProduct), 1, 1, item.as_bytes()));
        assert_eq!(self.receive_answers().1[0].status(), Some(Status::Done));
    }

    /// Sends one hold, and returns its status.
    pub fn hold(&mut self, hold: RawHold) -> Status {
        self.send(&hold_frame(77, &[hold]));
        self.receive_answers().1[0].status().unwrap()
    }
}
