//! A simulated server that speaks the protocol. A test decides how it handles each request: answer,
//! lose, delay, or close the connection.
//!
//! The test provides a handler, which receives every request frame and returns an action. Handlers
//! that need correct answers can use [`FakeLedger`], which accepts all. `groups` is a model
//! of a consumer group, and `group_replies` answers requests about it. Deliberately not here:
//! stock, time and the terms of sales.

pub mod group_replies;
pub mod groups;
mod ledger;

use std::net::SocketAddr;
use std::ops::Deref;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use sluice_protocol::cart::{CartItem, TicketCartItem};
use sluice_protocol::handshake::{ProtocolFault, Welcome};
use sluice_protocol::header::{Header, complete_frame};
use sluice_protocol::operation::Operation;
use sluice_protocol::request::{ReservationIdItem, StockChangeItem, parse_items};
use sluice_protocol::response::{LedgerPosition, ReservationReply, ReservationView};
use sluice_protocol::{Answer, ClusterId, FrameType, HEADER_LEN, NodeId, PROTOCOL_VERSION_MAX};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use zerocopy::{Immutable, IntoBytes};

pub use self::ledger::FakeLedger;

/// The log position of all answers in these tests.
pub const AT: LedgerPosition = LedgerPosition { index: 9, time_ms: 1_000 };

/// A request frame as the server received it.
#[derive(Clone, Debug)]
pub struct ReceivedRequest {
    /// The number of the connection, starting at 0.
    pub connection: usize,
    pub header: Header,
    /// The items, without their texts.
    pub body: Vec<u8>,
}

impl ReceivedRequest {
    pub fn kind(&self) -> Operation {
        match self.header.kind {
            FrameType::Request(operation) => operation,
            other => panic!("{other:?} is no request"),
        }
    }

    /// The items of a hold, without their tickets. Other requests have none.
    pub fn holds(&self) -> Vec<CartItem> {
        match self.kind() {
            Operation::HoldPurchase => parse_items(&self.body).unwrap().to_vec(),
            Operation::HoldPurchaseWithTicket => {
                let items = parse_items::<TicketCartItem>(&self.body).unwrap();
                items.iter().map(|item| item.line).collect()
            }
            _ => Vec::new(),
        }
    }

    /// The items of a request that names reservations by id, such as a cancel.
    pub fn ids(&self) -> &[ReservationIdItem] {
        parse_items(&self.body).unwrap()
    }

    /// The items of a restock or a write-off.
    pub fn stocks(&self) -> &[StockChangeItem] {
        parse_items(&self.body).unwrap()
    }

    /// A reply frame with these items.
    pub fn reply(&self, items: &[impl IntoBytes + Immutable]) -> ServerAction {
        let body: Vec<u8> = items.iter().flat_map(|item| item.as_bytes().to_vec()).collect();
        self.reply_with_rows(items.len(), &body)
    }

    /// A reply frame whose body has this many rows.
    pub fn reply_with_rows(&self, count: usize, body: &[u8]) -> ServerAction {
        let Header { version, correlation, .. } = self.header;
        ServerAction::Write(frame(FrameType::Reply(self.kind()), version, count, correlation, body))
    }

    /// A reply frame that has the same answer for every item.
    pub fn all(&self, answer: Answer) -> ServerAction {
        self.reply(&vec![answer; usize::from(self.header.count)])
    }

    pub fn pong(&self) -> ServerAction {
        self.reply(&[0_u8; 0])
    }
}

fn frame(kind: FrameType, version: u8, count: usize, correlation: u64, body: &[u8]) -> Vec<u8> {
    let mut frame = vec![0; HEADER_LEN];
    frame.extend_from_slice(body);
    complete_frame(&mut frame, kind, version, count as u16, 0, correlation);
    frame
}

/// What the server does with a request.
#[derive(Clone, Debug)]
pub enum ServerAction {
    /// Writes these bytes.
    Write(Vec<u8>),
    /// Sends nothing: the reply is lost.
    Lose,
    /// Closes the connection.
    Close,
    /// Closes the connection with a fault.
    Fault(u16),
    /// Writes these bytes and resets the connection.
    Reset(Vec<u8>),
    /// Waits for this time.
    Pause(Duration),
    /// Performs several actions in order.
    Sequence(Vec<ServerAction>),
}

/// The server's identity and limits in its welcome.
#[derive(Clone, Debug)]
pub struct WelcomeSettings {
    pub version: u8,
    pub items_max: u16,
    pub body_max: u32,
    pub frames_in_flight_max: u32,
    pub cluster: u128,
    pub node: u64,
    /// The node that is the leader. 0 if there is none.
    pub leader: u64,
    /// The leader's address, if it is another node and its address is known.
    pub leader_address: String,
    /// The code of a fault to send instead of a welcome.
    pub fault: Option<u16>,
}

impl Default for WelcomeSettings {
    fn default() -> Self {
        Self {
            version: PROTOCOL_VERSION_MAX,
            items_max: 1024,
            body_max: 64 * 1024,
            frames_in_flight_max: 256,
            cluster: 1,
            node: 1,
            leader: 1,
            leader_address: String::new(),
            fault: None,
        }
    }
}

impl WelcomeSettings {
    /// The welcome of a follower that names the leader's address.
    pub fn naming(leader_address: String) -> Self {
        Self { leader: 2, leader_address, ..Self::default() }
    }
}

type Handler = Box<dyn FnMut(&ReceivedRequest) -> ServerAction + Send>;

/// The state that all connections of a server share.
pub struct FakeServerState {
    pub settings: Mutex<WelcomeSettings>,
    /// While this is true, the server neither processes requests nor sends replies.
    pub stopped: watch::Sender<bool>,
    seen: Mutex<Vec<ReceivedRequest>>,
    connections: AtomicUsize,
    handler: Mutex<Handler>,
}

impl std::fmt::Debug for FakeServerState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("FakeServerState")
    }
}

impl FakeServerState {
    pub fn new(
        settings: WelcomeSettings,
        handler: impl FnMut(&ReceivedRequest) -> ServerAction + Send + 'static,
    ) -> Arc<Self> {
        Arc::new(Self {
            settings: Mutex::new(settings),
            stopped: watch::Sender::new(false),
            seen: Mutex::default(),
            connections: AtomicUsize::new(0),
            handler: Mutex::new(Box::new(handler)),
        })
    }

    /// The number of accepted connections.
    pub fn connections(&self) -> usize {
        self.connections.load(Ordering::Relaxed)
    }

    /// All received requests except pings.
    pub fn seen(&self) -> Vec<ReceivedRequest> {
        self.seen.lock().unwrap().clone()
    }

    /// The kinds of all received requests except pings.
    pub fn kinds(&self) -> Vec<Operation> {
        self.seen().iter().map(ReceivedRequest::kind).collect()
    }

    /// The attempt numbers of all received holds.
    pub fn attempts(&self) -> Vec<u8> {
        let seen = self.seen();
        seen.iter().flat_map(ReceivedRequest::holds).map(|item| item.reserve.attempt).collect()
    }

    /// Serves one connection until it ends. Returns `Some` if the connection must be reset.
    pub async fn serve(&self, mut stream: impl AsyncRead + AsyncWrite + Unpin) -> Option<()> {
        let connection = self.connections.fetch_add(1, Ordering::Relaxed);
        let mut stopped = self.stopped.subscribe();
        let (hello, _) = read_frame(&mut stream).await?;
        assert_eq!(hello.kind, FrameType::Hello);
        stopped.wait_for(|stopped| !stopped).await.ok()?;
        let settings = self.settings.lock().unwrap().clone();
        if let Some(code) = settings.fault {
            write_fault(&mut stream, code).await;
            return None;
        }
        stream.write_all(&welcome(&settings)).await.ok()?;
        loop {
            let (header, body) = read_frame(&mut stream).await?;
            stopped.wait_for(|stopped| !stopped).await.ok()?;
            let request = ReceivedRequest { connection, header, body };
            let mut actions = if request.kind() == Operation::Ping {
                vec![request.pong()]
            } else {
                self.seen.lock().unwrap().push(request.clone());
                vec![self.handler.lock().unwrap()(&request)]
            };
            while !actions.is_empty() {
                match actions.remove(0) {
                    ServerAction::Write(bytes) => stream.write_all(&bytes).await.ok()?,
                    ServerAction::Lose => {}
                    ServerAction::Pause(time) => tokio::time::sleep(time).await,
                    ServerAction::Close => return None,
                    ServerAction::Fault(code) => {
                        write_fault(&mut stream, code).await;
                        return None;
                    }
                    ServerAction::Reset(bytes) => return stream.write_all(&bytes).await.ok(),
                    ServerAction::Sequence(more) => actions.splice(0..0, more).for_each(drop),
                }
            }
        }
    }
}

fn welcome(settings: &WelcomeSettings) -> Vec<u8> {
    let mut body = Vec::new();
    Welcome {
        version: settings.version,
        items_max: settings.items_max,
        body_max: settings.body_max,
        frames_in_flight_max: settings.frames_in_flight_max,
        cluster: ClusterId(settings.cluster),
        node: NodeId(settings.node),
        leader: NodeId(settings.leader),
        leader_address: &settings.leader_address,
        time_ms: AT.time_ms,
    }
    .encode(&mut body);
    frame(FrameType::Welcome, 0, 0, 0, &body)
}

/// A running server. Dropping it closes the listener and all connections.
pub struct FakeServer {
    address: SocketAddr,
    server: Arc<FakeServerState>,
    listener: JoinHandle<()>,
}

impl Deref for FakeServer {
    type Target = FakeServerState;

    fn deref(&self) -> &FakeServerState {
        &self.server
    }
}

impl FakeServer {
    /// Starts a server with default settings. It answers pings without the handler.
    pub async fn start(
        handler: impl FnMut(&ReceivedRequest) -> ServerAction + Send + 'static,
    ) -> Self {
        Self::start_with(WelcomeSettings::default(), "127.0.0.1:0", handler).await
    }

    pub async fn start_with(
        settings: WelcomeSettings,
        address: &str,
        handler: impl FnMut(&ReceivedRequest) -> ServerAction + Send + 'static,
    ) -> Self {
        let listener = TcpListener::bind(address).await.unwrap();
        let address = listener.local_addr().unwrap();
        let server = FakeServerState::new(settings, handler);
        let listener = tokio::spawn(listen(listener, Arc::clone(&server)));
        Self { address, server, listener }
    }

    pub fn url(&self) -> String {
        format!("sluice://{}", self.address)
    }

    pub fn address(&self) -> String {
        self.address.to_string()
    }
}

impl Drop for FakeServer {
    fn drop(&mut self) {
        self.listener.abort();
    }
}

async fn listen(listener: TcpListener, server: Arc<FakeServerState>) {
    // Aborting the listener also drops this set and ends all connection tasks.
    let mut connections = tokio::task::JoinSet::new();
    loop {
        let (mut stream, _) = listener.accept().await.unwrap();
        stream.set_nodelay(true).unwrap();
        let server = Arc::clone(&server);
        connections.spawn(async move {
            if server.serve(&mut stream).await.is_some() {
                stream.set_zero_linger().unwrap();
            }
        });
    }
}

async fn read_frame(stream: &mut (impl AsyncRead + Unpin)) -> Option<(Header, Vec<u8>)> {
    let mut bytes = vec![0; HEADER_LEN];
    stream.read_exact(&mut bytes).await.ok()?;
    let header = Header::parse(&bytes).unwrap().unwrap();
    bytes.resize(header.frame_len(), 0);
    stream.read_exact(&mut bytes[HEADER_LEN..]).await.ok()?;
    header.check_body(&bytes).unwrap();
    let (items, _) = header.split_body(&bytes[HEADER_LEN..]).unwrap();
    Some((header, items.to_vec()))
}

async fn write_fault(stream: &mut (impl AsyncWrite + Unpin), code: u16) {
    let mut body = Vec::new();
    ProtocolFault { code, text: "requested by the test" }.encode(&mut body);
    // The client may already have closed the connection.
    let _ = stream.write_all(&frame(FrameType::Fault, 0, 0, 0, &body)).await;
}

/// The reply to a query of one reservation.
pub fn reservation(answer: Answer) -> ReservationReply {
    ReservationReply { answer, record: ReservationView::default().into() }
}
