//! A test client that does not use the client crate. It can send arbitrary bytes. Tests use it to
//! violate the protocol or to check single frames.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use sluice_protocol::handshake::{Hello, ProtocolFault};
use sluice_protocol::header::{self, FrameHeader, HEADER_LEN};
use sluice_protocol::request::{ProductTerms, PutProductItem, ReserveItem};
use sluice_protocol::response::parse_items;
use sluice_protocol::{Answer, FrameKind, PROTOCOL_VERSION, ProductId, Status};
use zerocopy::IntoBytes;

/// Timeout for tests that hang. It is longer than any test needs.
pub const TIMEOUT: Duration = Duration::from_secs(60);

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

/// Encodes a frame with a valid header.
pub fn frame(kind: FrameKind, count: usize, correlation: u64, body: &[u8]) -> Vec<u8> {
    let mut frame = vec![0; HEADER_LEN];
    frame.extend_from_slice(body);
    let version = if kind == FrameKind::Hello { 0 } else { PROTOCOL_VERSION };
    header::write_header(&mut frame, kind, version, count as u16, 0, correlation);
    frame
}

/// Encodes a hello.
pub fn hello() -> Vec<u8> {
    let mut body = Vec::new();
    Hello { version_min: 1, version_max: 1, name: "hostile", credentials: b"" }.encode(&mut body);
    frame(FrameKind::Hello, 0, 0, &body)
}

/// Encodes a frame with reserve requests.
pub fn reserve_frame(correlation: u64, items: &[ReserveItem]) -> Vec<u8> {
    frame(FrameKind::Reserve, items.len(), correlation, items.as_bytes())
}

/// Makes a reserve request.
pub fn reserve_item(id: u128, product: u64, user: u64, quantity: u32) -> ReserveItem {
    ReserveItem::new(id.into(), product.into(), user.into(), quantity)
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
        assert_eq!(self.receive().0.kind, FrameKind::Welcome);
    }

    /// Sends bytes without a change.
    pub fn send(&mut self, bytes: &[u8]) {
        self.stream.write_all(bytes).unwrap();
    }

    /// Receives one frame: its header and its body.
    pub fn receive(&mut self) -> (FrameHeader, Vec<u8>) {
        let mut frame = vec![0; HEADER_LEN];
        self.stream.read_exact(&mut frame).unwrap();
        let header = FrameHeader::parse(&frame).unwrap().unwrap();
        frame.resize(header.frame_len(), 0);
        self.stream.read_exact(&mut frame[HEADER_LEN..]).unwrap();
        (header, frame.split_off(HEADER_LEN))
    }

    /// Receives the reply to a request: its correlation number and its answers.
    pub fn receive_answers(&mut self) -> (u64, Vec<Answer>) {
        let (header, body) = self.receive();
        assert_ne!(header.kind, FrameKind::Fault, "{:?}", ProtocolFault::decode(&body));
        (header.correlation, parse_items::<Answer>(&body).unwrap().to_vec())
    }

    /// Creates a product.
    pub fn put_product(&mut self, product: u64, stock: u64, terms: ProductTerms) {
        let item = PutProductItem::new(ProductId(product), Some(stock), terms);
        self.send(&frame(FrameKind::PutProduct, 1, 1, item.as_bytes()));
        assert_eq!(self.receive_answers().1[0].status(), Some(Status::Done));
    }

    /// Sends one reservation and returns its status.
    pub fn reserve(&mut self, item: ReserveItem) -> Status {
        self.send(&reserve_frame(77, &[item]));
        self.receive_answers().1[0].status().unwrap()
    }
}
