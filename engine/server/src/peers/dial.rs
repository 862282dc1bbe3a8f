//! Maintains the connection from this node to one peer, and opens it again whenever it is lost.
//!
//! The delay between attempts doubles up to a maximum, and contains a random part. If the address
//! of the peer changes, the next attempt follows at once. Deliberately not here: the exchange of
//! messages.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::PeerInbox;
use super::connection::{ConnectionOpener, read_frame, run_connection, set_socket_options};
use super::frame::{self, PeerFrameKind};
use super::handshake::{
    ConnectionPurpose, PeerHandshake, PeerHandshakeRejection, PeerHandshakeReply, ProcessIdentity,
};
use super::queue::PeerQueue;
use sluice_core::replica::peer::PeerIdentity;

/// Maximum time to connect and to complete the handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(1);

/// The first and the longest delay between two attempts.
const RETRY_DELAY_MIN: Duration = Duration::from_millis(20);
const RETRY_DELAY_MAX: Duration = Duration::from_millis(640);

/// Maintains the connection to the peer of `queue` until the replica thread drops the queue. The
/// task detects this when it holds the only reference to the queue.
pub(super) async fn dial_loop(inbox: Arc<PeerInbox>, queue: Arc<PeerQueue>) {
    let mut retry_delay = RETRY_DELAY_MIN;
    let mut last_error = String::new();
    let mut addresses = inbox.addresses.subscribe();
    while Arc::strong_count(&queue) > 1 {
        let address =
            addresses.borrow_and_update().get(queue.node()).map(|entry| entry.peer_address.clone());
        let error = match &address {
            None => "its address is not known yet: this node learns it when the peer connects"
                .to_owned(),
            Some(address) => {
                match timeout(
                    HANDSHAKE_TIMEOUT,
                    connect_and_handshake(&inbox, address, queue.node()),
                )
                .await
                {
                    Err(_) => format!("{address} does not respond"),
                    Ok(Err(error)) => format!("{address}: {error}"),
                    Ok(Ok((stream, receive_buffer, peer))) => {
                        tracing::info!(node = queue.node(), %address, "connected to a peer");
                        (retry_delay, last_error) = (RETRY_DELAY_MIN, String::new());
                        queue.set_connected();
                        tokio::select! {
                            error = run_connection(&inbox, stream, receive_buffer, &queue, (peer, ConnectionOpener::ThisNode)) => {
                                format!("{address}: lost the connection: {error}")
                            }
                            // The peer has restarted at another address, so the process at the old
                            // address has ended. If its machine has failed too, the connection
                            // would stay open for some time.
                            () = wait_for_new_address(&mut addresses, queue.node(), Some(address.as_str())) => {
                                format!("{address}: the node has moved to another address")
                            }
                        }
                    }
                }
            }
        };
        queue.set_disconnected(&error);
        inbox.wake_replica();
        if error != last_error {
            tracing::warn!(node = queue.node(), "cannot connect to a peer: {error}");
            last_error = error;
        }
        // A random part of up to 50 % is added. Without it, two nodes that have lost their
        // connections would try to connect at the same times.
        let random = getrandom::u32().unwrap_or(0) % 128;
        let delay = retry_delay + retry_delay * random / 256;
        retry_delay = (retry_delay * 2).min(RETRY_DELAY_MAX);
        // The delay ends early if the address changes.
        let _ =
            timeout(delay, wait_for_new_address(&mut addresses, queue.node(), address.as_deref()))
                .await;
    }
}

/// Waits until the address of the node differs from `address`.
async fn wait_for_new_address(
    addresses: &mut tokio::sync::watch::Receiver<super::PeerAddresses>,
    node: u64,
    address: Option<&str>,
) {
    let is_new = |addresses: &super::PeerAddresses| {
        addresses.get(node).map(|entry| entry.peer_address.as_str()) != address
    };
    if addresses.wait_for(is_new).await.is_err() {
        // This does not happen: the caller holds the inbox, which owns the sender of the addresses.
        std::future::pending::<()>().await;
    }
}

/// Connects, performs the handshake, and returns the identity of the peer.
async fn connect_and_handshake(
    inbox: &PeerInbox,
    address: &str,
    node: u64,
) -> io::Result<(TcpStream, BytesMut, PeerIdentity)> {
    let mut stream = TcpStream::connect(address).await?;
    set_socket_options(&stream)?;
    let handshake = PeerHandshake {
        purpose: ConnectionPurpose::Peer,
        from: Some(ProcessIdentity::of(&inbox.own_identity)),
        to_node: node,
        addresses: inbox.addresses(),
    };
    stream.write_all(&frame::encode_json(PeerFrameKind::Handshake, &handshake)).await?;
    let mut receive_buffer = BytesMut::new();
    let frame = read_frame(&mut stream, &mut receive_buffer).await?;
    match frame.kind {
        PeerFrameKind::HandshakeReply => {
            let reply: PeerHandshakeReply = frame.parse_json()?;
            inbox.learn_addresses(&reply.addresses);
            let peer = reply
                .from
                .identity()
                .filter(|peer| peer.node == node && peer.cluster == inbox.own_identity.cluster)
                .ok_or_else(|| io::Error::other("a different node responded at this address"))?;
            Ok((stream, receive_buffer, peer))
        }
        PeerFrameKind::HandshakeRejection => Err(io::Error::other(format!(
            "the peer rejected the connection: {}",
            frame.parse_json::<PeerHandshakeRejection>()?.reason
        ))),
        _ => Err(io::Error::other("the response is not a valid handshake")),
    }
}
