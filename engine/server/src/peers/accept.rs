//! Accepts connections on the peer port, and checks who has opened them.
//!
//! A connection has a slot for handshakes until it has proved the cluster secret, a join token or
//! the token of an account. Before that, this node stores nothing that the connection has sent.
//!
//! Deliberately not here: the connections that this node opens to its peers, and the answers to
//! operators and new nodes (`answer`).

use std::cell::Cell;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use serde::de::DeserializeOwned;
use sluice_access::accounts::Login;
use sluice_core::replica::peer::PeerIdentity;
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::timeout;

use super::addresses::PeerAddresses;
use super::connection::{ConnectionOpener, read_frame, run_connection, set_socket_options};
use super::frame::{self, PeerFrame, PeerFrameError, PeerFrameKind};
use super::handshake::{
    ConnectionPurpose, HANDSHAKE_TIMEOUT, HandshakeNonce, PeerHandshake, PeerHandshakeRejection,
    PeerHandshakeReply, ProcessIdentity, TLS_REQUIRED, check_cluster, check_nodes,
};
use super::handshake_limits::{HandshakeSlots, TlsHandshakeQueue};
use super::join_token::JoinTokenError;
use super::operator::{JoinRequest, OperatorRequest, OperatorResponse};
use super::proof::{HandshakeTranscript, ProofKey};
use super::queue::PeerQueue;
use super::secret::random_bytes;
use super::transport::PeerTransport;
use super::{OPERATOR_REQUESTS_MAX, PEER_CONNECTIONS_MAX, PeerInbox, answer};

/// Delay after a failed accept. The usual cause is a lack of file descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);

/// Minimum interval between log messages about rejected connections.
const REJECTION_LOG_INTERVAL: Duration = Duration::from_secs(1);

/// The first byte of a TLS handshake.
const TLS_FIRST_BYTE: u8 = 0x16;

/// What the tasks of all accepted connections share.
struct PeerPort {
    inbox: Arc<PeerInbox>,
    tls_queue: TlsHandshakeQueue,
    /// Permits for connections from peers. Operators cannot use them up.
    peer_slots: Semaphore,
    /// Permits for operators and new nodes. Each holds one until it has received its response.
    operator_slots: Semaphore,
    last_rejection_logged: Cell<Option<Instant>>,
}

/// The other side of a connection, after it has proved who it is.
enum AcceptedParty {
    /// A node of this cluster, and the key for the reply to it.
    Peer(PeerIdentity, ProofKey),
    /// An operator whose account may send this request.
    Operator(Login, OperatorRequest),
    /// A node that has a join token of this cluster, and the key for the response to it.
    NewNode(JoinRequest, ProofKey),
}

/// Why a handshake has not succeeded.
enum HandshakeFailure {
    /// The connection has failed.
    Io(io::Error),
    /// The other side gets a rejection with this reason.
    Rejected(String),
    /// An operator or a new node gets this response, because it must not repeat its request.
    Refused(Box<OperatorResponse>),
}

impl From<io::Error> for HandshakeFailure {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::InvalidData => Self::Rejected(error.to_string()),
            _ => Self::Io(error),
        }
    }
}

impl From<PeerFrameError> for HandshakeFailure {
    fn from(error: PeerFrameError) -> Self {
        Self::Rejected(error.to_string())
    }
}

impl From<PeerHandshakeRejection> for HandshakeFailure {
    fn from(rejection: PeerHandshakeRejection) -> Self {
        Self::Rejected(rejection.reason)
    }
}

impl From<OperatorResponse> for HandshakeFailure {
    fn from(refusal: OperatorResponse) -> Self {
        Self::Refused(Box::new(refusal))
    }
}

/// Accepts connections as long as the node runs.
pub(super) async fn accept_loop(inbox: Arc<PeerInbox>, listener: TcpListener) {
    let listener = tokio::net::TcpListener::from_std(listener)
        .expect("the listener is non-blocking, and the runtime is running");
    let mut handshake_slots = HandshakeSlots::default();
    let port = Rc::new(PeerPort {
        inbox,
        tls_queue: TlsHandshakeQueue::default(),
        peer_slots: Semaphore::new(PEER_CONNECTIONS_MAX),
        operator_slots: Semaphore::new(OPERATOR_REQUESTS_MAX),
        last_rejection_logged: Cell::new(None),
    });
    loop {
        let (stream, source) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection on the peer port");
                tokio::time::sleep(ACCEPT_BACKOFF).await;
                continue;
            }
        };
        let (port, slot_lost) = (Rc::clone(&port), handshake_slots.take(source.ip()));
        tokio::task::spawn_local(async move {
            if let Err(error) = port.handle_connection(stream, source, slot_lost).await {
                tracing::debug!(%error, "a connection on the peer port has ended");
            }
        });
        // The other tasks now send their messages, and close the connection that has lost its slot.
        tokio::task::yield_now().await;
    }
}

impl PeerPort {
    async fn handle_connection(
        &self,
        stream: TcpStream,
        source: SocketAddr,
        slot_lost: oneshot::Receiver<()>,
    ) -> io::Result<()> {
        set_socket_options(&stream)?;
        let (inbox, mut buffer) = (&self.inbox, BytesMut::new());
        let handshake = timeout(HANDSHAKE_TIMEOUT, self.handshake(stream, source, &mut buffer));
        let accepted = tokio::select! {
            result = handshake => result.inspect_err(|_| self.count_timeout())??,
            _ = slot_lost => return Err(io::Error::other("too many handshakes are in progress")),
        };
        let Some((mut transport, party)) = accepted else { return Ok(()) };
        let is_peer = matches!(party, AcceptedParty::Peer(..));
        let slots = if is_peer { &self.peer_slots } else { &self.operator_slots };
        let Ok(_slot) = slots.try_acquire() else {
            let who = if is_peer { "nodes" } else { "operators" };
            let reason = format!("too many {who} are connected to this node: try again later");
            return self.reject(&mut transport, source, reason).await;
        };
        match party {
            AcceptedParty::Peer(sender, key) => {
                let from = ProcessIdentity::of(&inbox.own_identity);
                let reply = PeerHandshakeReply { from, addresses: inbox.addresses() };
                transport.send(&key.encrypt(&reply)).await?;
                Err(exchange_messages(inbox, transport, buffer, sender).await)
            }
            AcceptedParty::Operator(login, request) => {
                answer::answer_operator(inbox, transport, source, &login, request).await
            }
            AcceptedParty::NewNode(request, key) => {
                answer::answer_new_node(inbox, transport, source, request, key).await
            }
        }
    }

    /// Performs all handshakes of a connection. Returns `None` if it has rejected the connection.
    async fn handshake(
        &self,
        stream: TcpStream,
        source: SocketAddr,
        buffer: &mut BytesMut,
    ) -> io::Result<Option<(PeerTransport, AcceptedParty)>> {
        let mut first_byte = [0];
        if stream.peek(&mut first_byte).await? == 0 {
            return Ok(None);
        }
        let is_tls = first_byte == [TLS_FIRST_BYTE];
        let mut transport = match self.inbox.access.tls() {
            Some(tls) if is_tls => {
                self.tls_queue.wait_for_turn().await;
                PeerTransport::accept_tls(stream, &tls).await.inspect_err(|error| {
                    self.inbox.metrics.handshakes_failed.inc();
                    self.log_rejection(source, &format!("the TLS handshake failed: {error}"));
                })?
            }
            None if !is_tls => PeerTransport::plaintext(stream),
            tls => {
                self.inbox.metrics.handshakes_failed.inc();
                let mut transport = PeerTransport::plaintext(stream);
                // If a socket is closed with unread data, the other side may lose the rejection.
                let _ = read_frame(&mut transport.stream, buffer).await;
                let reason =
                    if tls.is_some() { TLS_REQUIRED } else { "this port does not use TLS" };
                return self.reject(&mut transport, source, reason.to_owned()).await.map(|()| None);
            }
        };
        match identify(&self.inbox, &mut transport, buffer).await {
            Ok(party) => return Ok(Some((transport, party))),
            Err(HandshakeFailure::Io(error)) => return Err(error),
            Err(HandshakeFailure::Rejected(reason)) => {
                self.reject(&mut transport, source, reason).await?;
            }
            Err(HandshakeFailure::Refused(response)) => {
                if let OperatorResponse::Refused { message, .. } = &*response {
                    self.log_rejection(source, message);
                }
                let frame = frame::encode_json(PeerFrameKind::OperatorResponse, &response);
                transport.send_last(&frame).await?;
            }
        }
        Ok(None)
    }

    async fn reject(
        &self,
        transport: &mut PeerTransport,
        source: SocketAddr,
        reason: String,
    ) -> io::Result<()> {
        self.log_rejection(source, &reason);
        let rejection = PeerHandshakeRejection { reason };
        let frame = frame::encode_json(PeerFrameKind::HandshakeRejection, &rejection);
        transport.send_last(&frame).await
    }

    /// Counts a handshake that took too long, if the port uses TLS.
    fn count_timeout(&self) {
        if self.inbox.access.tls().is_some() {
            self.inbox.metrics.handshakes_failed.inc();
        }
    }

    /// Logs a rejection, but at a limited rate, so that a flood cannot fill the log.
    fn log_rejection(&self, source: SocketAddr, reason: &str) {
        let last = self.last_rejection_logged.get();
        if last.is_none_or(|time| time.elapsed() >= REJECTION_LOG_INTERVAL) {
            self.last_rejection_logged.set(Some(Instant::now()));
            tracing::warn!(%source, "rejected a connection on the peer port: {reason}");
        }
    }
}

/// Reads the handshake, and checks the token or the proof of the other side.
async fn identify(
    inbox: &PeerInbox,
    transport: &mut PeerTransport,
    buffer: &mut BytesMut,
) -> Result<AcceptedParty, HandshakeFailure> {
    let first = read_frame(&mut transport.stream, buffer).await?;
    let handshake: PeerHandshake = first.parse_as(PeerFrameKind::Handshake)?;
    match &handshake.purpose {
        ConnectionPurpose::Operator { token } => {
            let frame = read_frame(&mut transport.stream, buffer).await?;
            let request = frame.parse_as(PeerFrameKind::OperatorRequest)?;
            Ok(AcceptedParty::Operator(answer::authorize(inbox, token, request)?, request))
        }
        _ if transport.lacks_certificate => Err(HandshakeFailure::Rejected(
            "a node must present a certificate: set tls.ca on both nodes".to_owned(),
        )),
        ConnectionPurpose::Peer => {
            let sender = check_cluster(&handshake, &inbox.own_identity)?;
            let proof = request_proof(transport, buffer, &first, &inbox.secret.peer_key()).await?;
            let Some::<(PeerAddresses, _)>((addresses, key)) = proof else {
                inbox.metrics.logins_refused.inc();
                return Err(HandshakeFailure::Rejected(format!(
                    "node {} has not proved the cluster secret: all members need the same file \
                     SECRET in their data directories",
                    sender.node
                )));
            };
            // The addresses are stored even if the connection is rejected below. For example, the
            // sender may have expected another node at this address, and this node may need the
            // sender's new address.
            inbox.learn_addresses(&addresses);
            check_nodes(&sender, handshake.to_node, &inbox.own_identity)?;
            Ok(AcceptedParty::Peer(sender, key))
        }
        ConnectionPurpose::Join(invitation) => {
            let token_key = invitation.key(&inbox.secret);
            let Some((random, key)) = request_proof(transport, buffer, &first, &token_key).await?
            else {
                inbox.metrics.logins_refused.inc();
                return Err(OperatorResponse::from(JoinTokenError::Invalid).into());
            };
            Ok(AcceptedParty::NewNode(JoinRequest { invitation: *invitation, random }, key))
        }
    }
}

/// Sends a challenge. If the other side proves `shared_key`, returns the content of its proof, and
/// the key for the proof of this node.
async fn request_proof<T: DeserializeOwned>(
    transport: &mut PeerTransport,
    buffer: &mut BytesMut,
    handshake: &PeerFrame,
    shared_key: &[u8],
) -> io::Result<Option<(T, ProofKey)>> {
    let challenge: HandshakeNonce = random_bytes();
    transport.send(&frame::encode(PeerFrameKind::Challenge, &challenge)).await?;
    let proof = read_frame(&mut transport.stream, buffer).await?;
    let transcript = HandshakeTranscript {
        tls_binding: &transport.tls_binding,
        handshake: &handshake.body,
        challenge: &challenge,
    };
    let keys = transcript.keys(shared_key);
    Ok(keys.connecting.decrypt(&proof).map(|content| (content, keys.accepting)))
}

/// Exchanges messages with a peer. Replies to the process that opened this connection are sent over
/// this connection.
async fn exchange_messages(
    inbox: &PeerInbox,
    transport: PeerTransport,
    receive_buffer: BytesMut,
    sender: PeerIdentity,
) -> io::Error {
    let reply_queue = Arc::new(PeerQueue::new(sender.node, inbox.queue_bytes_max));
    reply_queue.set_connected();
    inbox.reply_queues.lock().insert(sender.nonce, Arc::clone(&reply_queue));
    let peer = (sender, ConnectionOpener::Peer);
    let error = run_connection(inbox, transport, receive_buffer, &reply_queue, peer).await;
    let mut reply_queues = inbox.reply_queues.lock();
    if reply_queues.get(&sender.nonce).is_some_and(|current| Arc::ptr_eq(current, &reply_queue)) {
        reply_queues.remove(&sender.nonce);
    }
    error
}
