//! Sends and receives messages on one peer connection after the handshake.
//!
//! Long received messages are slices of the receive buffer. Deliberately not here: opening
//! connections.

use std::io;
use std::os::fd::AsFd;
use std::time::Duration;

use bytes::BytesMut;
use sluice_core::replica::peer::{Envelope, PeerIdentity, PeerMessage};
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::net::TcpStream;

use super::PeerInbox;
use super::addresses::PeerAddresses;
use super::frame::{self, PeerFrame, PeerFrameError, PeerFrameKind};
use super::queue::PeerQueue;
use super::secret::ClusterSecret;
use super::transport::PeerTransport;

/// Minimum free space in the receive buffer before a read during the handshake, in bytes. The
/// frames of a handshake are short.
const HANDSHAKE_READ_SPACE: usize = 4096;

/// Minimum free space in the receive buffer before a read after the handshake, in bytes.
const MESSAGE_READ_SPACE: usize = 64 * 1024;

/// If the peer does not acknowledge sent data for this long, the operating system closes the
/// connection.
const TCP_USER_TIMEOUT: Duration = Duration::from_secs(3);

/// Idle time before the first TCP keepalive probe, and the interval between probes.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(1);

/// Sets the options of a socket on the peer port: data is sent without delay, and the connection is
/// closed if the other side no longer responds.
pub(super) fn set_socket_options(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let socket = SockRef::from(stream);
    socket.set_tcp_keepalive(
        &TcpKeepalive::new()
            .with_time(KEEPALIVE_INTERVAL)
            .with_interval(KEEPALIVE_INTERVAL)
            .with_retries(3),
    )?;
    sluice_os::system().limit_unacknowledged_time(stream.as_fd(), TCP_USER_TIMEOUT)
}

/// Waits for the next frame of a handshake.
pub(super) async fn read_frame(
    stream: &mut (impl AsyncReadExt + Unpin),
    receive_buffer: &mut BytesMut,
) -> io::Result<PeerFrame> {
    loop {
        if let Some(frame) = frame::decode_in_handshake(receive_buffer)? {
            return Ok(frame);
        }
        receive_buffer.reserve(HANDSHAKE_READ_SPACE);
        if stream.read_buf(receive_buffer).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
}

/// The side that opened a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ConnectionOpener {
    /// This node, which connected to the known address of the other one.
    ThisNode,
    /// The other node.
    Peer { wants_reports: bool },
}

/// Sends and receives messages until the connection ends. Returns the error that ended it.
/// `secret` is the one that the handshake has proved.
pub(super) async fn run_connection(
    inbox: &PeerInbox,
    transport: PeerTransport,
    receive_buffer: BytesMut,
    queue: &PeerQueue,
    (peer, opener): (PeerIdentity, ConnectionOpener),
    secret: &ClusterSecret,
) -> io::Error {
    let (read_half, write_half) = tokio::io::split(transport.stream);
    let result = tokio::select! {
        // The sender must exist before anything is announced.
        biased;
        error = queue.send_over(write_half) => Err(error),
        result = announce(inbox, queue, opener) => result,
        () = inbox.keyring.await_removal(secret) => Err(io::Error::other("its secret was replaced")),
        result = receive(inbox, read_half, receive_buffer, queue, (peer, opener)) => result,
    };
    result.expect_err("both directions end only with an error")
}

async fn receive(
    inbox: &PeerInbox,
    mut stream: impl AsyncRead + Unpin,
    mut receive_buffer: BytesMut,
    queue: &PeerQueue,
    (peer, opener): (PeerIdentity, ConnectionOpener),
) -> io::Result<()> {
    loop {
        let mut delivered_bytes = 0;
        while let Some(frame) = frame::decode(&mut receive_buffer)? {
            match frame.kind {
                PeerFrameKind::Message => {
                    let len = frame.body.len();
                    let envelope = Envelope::decode(frame.body).map_err(invalid_data)?;
                    if envelope.from != peer {
                        return Err(PeerFrameError::Damaged(
                            "the message names a different sender than the handshake",
                        )
                        .into());
                    }
                    // `Refused` says that the cluster does not accept this node, and it ends this
                    // process. So it must come from the real peer. It is accepted only on a
                    // connection that this node opened to the known address of the peer. On other
                    // connections, the sender could claim to be any node.
                    if opener != ConnectionOpener::ThisNode
                        && matches!(envelope.body, PeerMessage::Refused { .. })
                    {
                        tracing::warn!(
                            node = peer.node,
                            "peer message rejected: it contains a refusal, but this node did not open the \
                            connection"
                        );
                        continue;
                    }
                    inbox.deliver(envelope, len).await;
                    delivered_bytes += len;
                }
                PeerFrameKind::Report => {
                    let report = frame.parse_json()?;
                    inbox.learn_revocations(&report);
                    queue.set_report(report);
                }
                PeerFrameKind::Addresses => {
                    inbox.learn_addresses(&frame.parse_json::<PeerAddresses>()?);
                }
                _ => {
                    return Err(
                        PeerFrameError::Damaged("unexpected frame after the handshake").into()
                    );
                }
            }
        }
        if delivered_bytes > 0 {
            inbox.run_replica(delivered_bytes);
        }
        receive_buffer.reserve(MESSAGE_READ_SPACE);
        if stream.read_buf(&mut receive_buffer).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
}

fn invalid_data(error: impl std::error::Error + Send + Sync + 'static) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

/// Sends the report and the known addresses whenever they change.
async fn announce(
    inbox: &PeerInbox,
    queue: &PeerQueue,
    opener: ConnectionOpener,
) -> io::Result<()> {
    let sends_reports = opener == ConnectionOpener::Peer { wants_reports: true };
    let mut reports = inbox.report.subscribe();
    reports.mark_changed();
    let mut addresses = inbox.addresses.subscribe();
    // The addresses may have changed since the handshake, so they are sent again.
    addresses.mark_changed();
    loop {
        tokio::select! {
            changed = reports.changed(), if sends_reports => {
                changed.map_err(invalid_data)?;
                let report = reports.borrow_and_update().clone();
                if let Some(report) = report {
                    queue.send_frame(frame::encode_json(PeerFrameKind::Report, &report));
                }
            }
            changed = addresses.changed() => {
                changed.map_err(invalid_data)?;
                let frame =
                    frame::encode_json(PeerFrameKind::Addresses, &*addresses.borrow_and_update());
                queue.send_frame(frame);
            }
        }
    }
}
