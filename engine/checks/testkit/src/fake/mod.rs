//! A simulated server that speaks the protocol. A test decides how it handles each request: answer,
//! lose, delay, or close the connection.
//!
//! The test provides a handler, which receives every request frame and returns an action. Handlers
//! that need correct answers can use [`FakeLedger`], a ledger of one product. `groups` is a model
//! of a consumer group, and `group_replies` answers requests about it. Deliberately not here:
//! stock, time and the terms of sales.

pub mod group_replies;
pub mod groups;

use std::collections::HashMap;
use std::net::SocketAddr;
use std::ops::Deref;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use sluice_protocol::handshake::{ProtocolFault, Welcome};
use sluice_protocol::header::write_header;
use sluice_protocol::request::{ReservationIdItem, ReserveItem, StockChangeItem, parse_items};
use sluice_protocol::response::{LedgerPosition, ReservationReply, ReservationView};
use sluice_protocol::{
    Answer, ClusterId, FrameHeader, FrameKind, HEADER_LEN, NodeId, PROTOCOL_VERSION, ReservationId,
    ReservationState,
};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use zerocopy::{Immutable, IntoBytes};

/// The log position of all answers in these tests.
pub const AT: LedgerPosition = LedgerPosition { index: 9, time_ms: 1_000 };

/// A request frame as the server received it.
#[derive(Clone, Debug)]
pub struct ReceivedRequest {
    /// The number of the connection, starting at 0.
    pub connection: usize,
    pub header: FrameHeader,
    pub body: Vec<u8>,
}

impl ReceivedRequest {
    pub fn kind(&self) -> FrameKind {
        self.header.kind
    }

    /// The items of a reserve request.
    pub fn reserves(&self) -> &[ReserveItem] {
        parse_items(&self.body).unwrap()
    }

    /// The items of a request that names reservations by id, such as a confirm.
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
        ServerAction::Write(frame(
            self.kind().reply_kind(),
            PROTOCOL_VERSION,
            items.len(),
            self.header.correlation,
            &body,
        ))
    }

    /// A reply frame that has the same answer for every item.
    pub fn all(&self, answer: Answer) -> ServerAction {
        self.reply(&vec![answer; usize::from(self.header.count)])
    }

    pub fn pong(&self) -> ServerAction {
        self.reply(&[0_u8; 0])
    }
}

/// Encodes a frame with this body.
pub fn frame(kind: FrameKind, version: u8, count: usize, correlation: u64, body: &[u8]) -> Vec<u8> {
    let mut frame = vec![0; HEADER_LEN];
    frame.extend_from_slice(body);
    write_header(&mut frame, kind, version, count as u16, 0, correlation);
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
    pub fn kinds(&self) -> Vec<FrameKind> {
        self.seen().iter().map(ReceivedRequest::kind).collect()
    }

    /// The attempt numbers of all received reserve items.
    pub fn attempts(&self) -> Vec<u8> {
        let seen = self.seen();
        let reserves = seen.iter().filter(|request| request.kind() == FrameKind::Reserve);
        reserves.flat_map(|request| request.reserves().to_vec()).map(|item| item.attempt).collect()
    }

    /// Serves one connection until it ends. Returns `Some` if the connection must be reset.
    pub async fn serve(&self, mut stream: impl AsyncRead + AsyncWrite + Unpin) -> Option<()> {
        let connection = self.connections.fetch_add(1, Ordering::Relaxed);
        let mut stopped = self.stopped.subscribe();
        let (hello, _) = read_frame(&mut stream).await?;
        assert_eq!(hello.kind, FrameKind::Hello);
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
            let mut actions = if header.kind == FrameKind::Ping {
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
        version: PROTOCOL_VERSION,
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
    frame(FrameKind::Welcome, 0, 0, 0, &body)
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

async fn read_frame(stream: &mut (impl AsyncRead + Unpin)) -> Option<(FrameHeader, Vec<u8>)> {
    let mut bytes = vec![0; HEADER_LEN];
    stream.read_exact(&mut bytes).await.ok()?;
    let header = FrameHeader::parse(&bytes).unwrap().unwrap();
    bytes.resize(header.frame_len(), 0);
    stream.read_exact(&mut bytes[HEADER_LEN..]).await.ok()?;
    header.check_body(&bytes).unwrap();
    Some((header, bytes.split_off(HEADER_LEN)))
}

async fn write_fault(stream: &mut (impl AsyncWrite + Unpin), code: u16) {
    let mut body = Vec::new();
    ProtocolFault { code, text: "requested by the test" }.encode(&mut body);
    // The client may already have closed the connection.
    let _ = stream.write_all(&frame(FrameKind::Fault, 0, 0, 0, &body)).await;
}

/// The reply to a query of one reservation.
pub fn reservation(answer: Answer) -> ReservationReply {
    ReservationReply { answer, record: ReservationView::default().into() }
}

/// A ledger with one outcome per id. Every reserve succeeds.
#[derive(Debug, Default)]
pub struct FakeLedger {
    entries: HashMap<ReservationId, (ReservationState, ReserveItem)>,
}

impl FakeLedger {
    pub fn state(&self, id: ReservationId) -> ReservationState {
        self.entries.get(&id).map_or(ReservationState::None, |entry| entry.0)
    }

    pub fn held(&self) -> usize {
        self.entries.values().filter(|entry| entry.0 == ReservationState::Held).count()
    }

    /// The answers to a reserve, resolve, confirm or cancel request.
    pub fn answer(&mut self, request: &ReceivedRequest) -> Vec<Answer> {
        match request.kind() {
            FrameKind::Reserve => {
                request.reserves().to_vec().iter().map(|item| self.reserve(item)).collect()
            }
            kind => request
                .ids()
                .to_vec()
                .iter()
                .map(|item| self.answer_by_id(kind, item.id()))
                .collect(),
        }
    }

    fn reserve(&mut self, item: &ReserveItem) -> Answer {
        let Some((state, first_item)) = self.entries.get(&item.id()) else {
            self.entries.insert(item.id(), (ReservationState::Held, *item));
            return Answer::reserved(AT, self.entries.len() as u64, 5_000);
        };
        let has_same_params = (first_item.product(), first_item.user(), first_item.quantity())
            == (item.product(), item.user(), item.quantity());
        match state {
            ReservationState::Tombstone => Answer::tombstone(AT),
            _ if !has_same_params => Answer::status_only(AT, sluice_protocol::Status::IdConflict),
            state => Answer::already(AT, *state, 1, 5_000),
        }
    }

    /// Answers a resolve, a confirm or a cancel. An unknown id becomes a tombstone.
    fn answer_by_id(&mut self, kind: FrameKind, id: ReservationId) -> Answer {
        let unknown = ReserveItem::new(id, 0.into(), 0.into(), 0);
        let entry = self.entries.entry(id);
        let known = matches!(entry, std::collections::hash_map::Entry::Occupied(_));
        let (state, _) = entry.or_insert((ReservationState::Tombstone, unknown));
        if !known || *state == ReservationState::Tombstone {
            return Answer::tombstone(AT);
        }
        match (kind, *state) {
            (FrameKind::Confirm, ReservationState::Held) => {
                *state = ReservationState::Confirmed;
                Answer::confirmed(AT, 2)
            }
            (FrameKind::Cancel, ReservationState::Held) => {
                *state = ReservationState::Cancelled;
                Answer::cancelled(AT, 2)
            }
            (_, state) => Answer::already(AT, state, 1, 5_000),
        }
    }
}
