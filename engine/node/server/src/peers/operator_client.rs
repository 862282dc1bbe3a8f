//! Sends the requests of operators and of new nodes to the peer port. All calls block.
//!
//! Deliberately not here: the requests and the responses ([`super::operator`]).

use std::fmt;
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::thread;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use rustls::{ClientConnection, StreamOwned};
use sluice_client::ClientTls;

use super::frame::{self, PeerFrame, PeerFrameKind};
use super::handshake::{ConnectionPurpose, HANDSHAKE_TIMEOUT, PeerHandshake, expect_frame};
use super::join_token::JoinToken;
use super::operator::{OperatorRequest, OperatorResponse};
use super::proof::HandshakeTranscript;
use super::transport::{server_name, tls_binding};
use crate::http_client::connect;
use crate::tls_mismatch::{TlsMismatch, explain_tls_error};

/// The end of a refusal that may not be the whole truth.
const LOST_RESPONSE: &str = "; the response to another attempt was lost, so the change may already \
    have been made: check with `sluice node list`";

/// The credentials of an operator. Each request opens its own connection. The default is for a
/// cluster without accounts and without TLS.
#[derive(Clone, Default)]
pub struct OperatorClient {
    /// The token of the operator's account. Empty if there is none.
    pub token: String,
    /// The TLS settings, if the cluster uses TLS.
    pub tls: Option<ClientTls>,
}

impl OperatorClient {
    /// Sends a request to the node at `address`, and waits for the response until `deadline`. If
    /// the node is not the leader, it does not forward the request. If the node does not complete
    /// the handshake within 2 s, this function returns an error before the deadline. So the caller
    /// has time to try other nodes.
    ///
    /// # Errors
    /// The I/O error, or [`io::ErrorKind::InvalidData`] if the response is not from a node of this
    /// version.
    pub fn send_request(
        &self,
        address: &str,
        request: &OperatorRequest,
        deadline: Instant,
    ) -> io::Result<OperatorResponse> {
        let mut connection = BlockingPeerConnection::open(address, self.tls.as_ref(), deadline)?;
        let purpose = ConnectionPurpose::Operator { token: self.token.clone() };
        let handshake = PeerHandshake::without_identity(purpose);
        let mut frames = frame::encode_json(PeerFrameKind::Handshake, &handshake);
        frames.extend_from_slice(&frame::encode_json(PeerFrameKind::OperatorRequest, request));
        connection.send(&frames)?;
        let frame = connection.receive_response(deadline)?;
        Ok(expect_frame(frame, PeerFrameKind::OperatorResponse)?.parse_json()?)
    }

    /// Sends a request to one address after the other until the leader accepts it, or refuses it
    /// with `retryable: false`. If a node responds with the address of the leader, the request is
    /// sent to that address once. If this fails too, the next address of the list is tried, because
    /// the leader may have crashed. There is a pause of `retry_delay` between the attempts. At the
    /// deadline, the last refusal is returned, even if it is retryable.
    ///
    /// # Errors
    /// The last error, if no leader answered in time. A [`TlsMismatch`] at once, if the first
    /// attempt at each address has this error.
    pub fn send_to_leader(
        &self,
        addresses: &[String],
        request: &OperatorRequest,
        deadline: Instant,
        retry_delay: Duration,
    ) -> io::Result<OperatorResponse> {
        let send = |address: &str| self.send_request(address, request, deadline);
        repeat_until_leader_answers(addresses, deadline, retry_delay, send)
    }
}

impl fmt::Debug for OperatorClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OperatorClient").field("tls", &self.tls).finish_non_exhaustive()
    }
}

/// Asks the node at `address` to add a new node. `random` is the random number of the new node's
/// data directory. Only a node that knows the cluster secret can send a response other than a
/// refusal.
pub(crate) fn send_join_request(
    address: &str,
    tls: Option<&ClientTls>,
    token: &JoinToken,
    random: u64,
    deadline: Instant,
) -> io::Result<OperatorResponse> {
    let mut connection = BlockingPeerConnection::open(address, tls, deadline)?;
    let purpose = ConnectionPurpose::Join(token.invitation);
    let handshake = frame::to_json(&PeerHandshake::without_identity(purpose));
    connection.send(&frame::encode(PeerFrameKind::Handshake, &handshake))?;
    let challenge = expect_frame(connection.receive()?, PeerFrameKind::Challenge)?;
    let transcript = HandshakeTranscript {
        tls_binding: &connection.tls_binding,
        handshake: &handshake,
        challenge: &challenge.body,
    };
    let keys = transcript.keys(&token.key);
    connection.send(&keys.connecting.encrypt(&random))?;
    let frame = connection.receive_response(deadline)?;
    // A node cannot encrypt the refusal of an invalid token, because it has another key.
    if let Ok(refusal @ OperatorResponse::Refused { .. }) =
        frame.parse_as(PeerFrameKind::OperatorResponse)
    {
        return Ok(refusal);
    }
    keys.accepting.decrypt(&expect_frame(frame, PeerFrameKind::Proof)?).ok_or_else(|| {
        io::Error::other("the process at this address has not proved that it knows the join token")
    })
}

/// Calls `send` as [`OperatorClient::send_to_leader`] describes.
pub(crate) fn repeat_until_leader_answers(
    addresses: &[String],
    deadline: Instant,
    retry_delay: Duration,
    send: impl Fn(&str) -> io::Result<OperatorResponse>,
) -> io::Result<OperatorResponse> {
    let mut result = Err(io::Error::new(io::ErrorKind::InvalidInput, "no address was given"));
    // Whether the leader may have executed an earlier attempt whose response was lost.
    let mut may_be_done = false;
    let mut has_only_mismatches = true;
    for (attempt, address) in (1..).zip(addresses.iter().cycle()) {
        let earlier = std::mem::replace(&mut result, send(address));
        has_only_mismatches &= result.as_ref().is_err_and(TlsMismatch::is_cause_of);
        if has_only_mismatches && attempt == addresses.len() {
            return result;
        }
        if let Ok(OperatorResponse::NotLeader { address: Some(leader), .. }) = &result
            && leader != address
        {
            result = send(&leader.clone());
        }
        match &mut result {
            Ok(
                OperatorResponse::NotLeader { .. }
                | OperatorResponse::Refused { retryable: true, .. },
            ) => thread::sleep(retry_delay),
            Err(error) => {
                // After these two errors, the node has not received the request.
                may_be_done |= error.kind() != io::ErrorKind::ConnectionRefused
                    && !TlsMismatch::is_cause_of(error);
                thread::sleep(retry_delay);
            }
            Ok(OperatorResponse::Refused { message, .. }) if may_be_done => {
                message.push_str(LOST_RESPONSE);
                return result;
            }
            Ok(_) => return result,
        }
        if Instant::now() >= deadline {
            // The last attempt can have had almost no time, so its silence must hide no reason.
            if result.as_ref().is_err_and(is_timeout)
                && let Ok(OperatorResponse::Refused { code, message, retryable }) = earlier
            {
                let message = message + LOST_RESPONSE;
                return Ok(OperatorResponse::Refused { code, message, retryable });
            }
            break;
        }
    }
    match result {
        Ok(OperatorResponse::NotLeader { .. }) => {
            let why = "none of the nodes that answered is the leader";
            Err(io::Error::new(io::ErrorKind::ResourceBusy, why))
        }
        // Another node may work later, so the caller must not treat this error as final.
        Err(error) if TlsMismatch::is_cause_of(&error) => Err(io::Error::other(error.to_string())),
        result => result,
    }
}

fn is_timeout(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::TimedOut | io::ErrorKind::WouldBlock)
}

/// A blocking stream in both directions.
trait BlockingStream: Read + Write {}

impl<T: Read + Write> BlockingStream for T {}

/// A connection to a peer port, with or without TLS.
pub(super) struct BlockingPeerConnection {
    stream: Box<dyn BlockingStream>,
    /// The socket of `stream`, to set its timeouts.
    socket: TcpStream,
    /// The value that identifies the TLS session. Empty without TLS.
    pub(super) tls_binding: Vec<u8>,
    receive_buffer: BytesMut,
    /// The deadline of the handshake at first, and then that of the request.
    deadline: Instant,
}

impl BlockingPeerConnection {
    /// Connects, and performs the TLS handshake.
    pub(super) fn open(
        address: &str,
        tls: Option<&ClientTls>,
        deadline: Instant,
    ) -> io::Result<Self> {
        let deadline = deadline.min(Instant::now() + HANDSHAKE_TIMEOUT);
        let socket = connect(address, time_until(deadline))?;
        socket.set_nodelay(true)?;
        socket.set_write_timeout(Some(time_until(deadline)))?;
        socket.set_read_timeout(Some(time_until(deadline)))?;
        let mut tcp = socket.try_clone()?;
        let (stream, tls_binding): (Box<dyn BlockingStream>, _) = match tls {
            None => (Box::new(tcp), Vec::new()),
            Some(tls) => {
                let session = ClientConnection::new(tls.config(), server_name(address)?);
                let mut session = session.map_err(io::Error::other)?;
                session.complete_io(&mut tcp).map_err(explain_tls_error)?;
                let binding = tls_binding(&session)?;
                (Box::new(StreamOwned::new(session, tcp)), binding)
            }
        };
        Ok(Self { stream, socket, tls_binding, receive_buffer: BytesMut::new(), deadline })
    }

    pub(super) fn send(&mut self, frames: &[u8]) -> io::Result<()> {
        self.stream.write_all(frames)?;
        self.stream.flush()
    }

    pub(super) fn receive(&mut self) -> io::Result<PeerFrame> {
        let mut chunk = [0; 4096];
        loop {
            if let Some(frame) = frame::decode_in_handshake(&mut self.receive_buffer)? {
                return Ok(frame);
            }
            self.socket.set_read_timeout(Some(time_until(self.deadline)))?;
            match self.stream.read(&mut chunk)? {
                0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                len => self.receive_buffer.extend_from_slice(&chunk[..len]),
            }
        }
    }

    /// Receives the last frame. If the node confirms the handshake, it has time until `deadline`.
    fn receive_response(&mut self, deadline: Instant) -> io::Result<PeerFrame> {
        let frame = self.receive()?;
        if frame.kind != PeerFrameKind::HandshakeReply {
            return Ok(frame);
        }
        self.deadline = deadline;
        self.receive()
    }
}

/// Returns at least 1 ms, because a socket timeout must not be zero.
fn time_until(deadline: Instant) -> Duration {
    deadline.saturating_duration_since(Instant::now()).max(Duration::from_millis(1))
}
