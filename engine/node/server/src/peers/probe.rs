//! Finds out which cluster has the node at an address.
//!
//! A restored cluster may have another secret, other certificates and other accounts than the old
//! one. So a probe presents no secret and no token, and reads the cluster from the rejection.

use std::io;
use std::time::Duration;

use bytes::BytesMut;
use sluice_access::Access;
use sluice_client::Client;
use sluice_core::replica::peer::PeerIdentity;
use sluice_protocol::handshake::{Hello, ProtocolFault, Welcome};
use sluice_protocol::header::{HEADER_LEN, Header, complete_frame};
use sluice_protocol::{ClusterId, FrameType, PROTOCOL_VERSION_MAX};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::connection::read_frame;
use super::formation::NO_MEMBER;
use super::frame::{self, PeerFrameKind};
use super::handshake::{IdentifiedRejection, PeerHandshake};
use super::transport::PeerTransport;

/// Precedes the id of the rejecting cluster in a fault of the client port, and in the rejection
/// of a released node.
const CLUSTER_MARK: &str = "of cluster ";

/// Maximum time for a node that has answered to say from which cluster it was restored.
const ORIGIN_TIMEOUT: Duration = Duration::from_millis(800);

/// The Sluice node at an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Occupant {
    /// It belongs to this cluster. The number is the origin of the cluster, if the node says it.
    Member(ClusterId, Option<u128>),
    /// It has no data.
    Empty,
    /// It does not name its cluster.
    Unidentified,
}

/// Adds the cluster to the reason with which a client port rejects a probe.
pub(crate) fn with_cluster(reason: &str, cluster: ClusterId) -> String {
    format!("{reason} (a node {CLUSTER_MARK}{cluster})")
}

/// `own` is the identity of this node.
pub(super) async fn probe_peer_port(
    address: &str,
    own: &PeerIdentity,
    access: &Access,
) -> io::Result<Occupant> {
    let stream = TcpStream::connect(address).await?;
    let attempt =
        async { greet(PeerTransport::connect(stream, address, access).await?, own).await };
    match attempt.await {
        // The node has no TLS, or another authority. It then rejects plain text readably.
        Err(_) if access.tls().is_some() => {
            greet(PeerTransport::plaintext(TcpStream::connect(address).await?), own).await
        }
        result => result,
    }
}

pub(super) async fn probe_client_port(address: &str) -> io::Result<Occupant> {
    let mut stream = TcpStream::connect(address).await?;
    let mut bytes = vec![0; HEADER_LEN];
    let version = PROTOCOL_VERSION_MAX;
    let name = "a restored cluster that looks for old nodes";
    // A node of any release must be found.
    Hello { version_min: 1, version_max: version, name, credentials: &[] }.encode(&mut bytes);
    complete_frame(&mut bytes, FrameType::Hello, 0, 0, 0, 0);
    stream.write_all(&bytes).await?;

    let not_sluice = |_| io::Error::other("another program answers");
    let mut head = [0; HEADER_LEN];
    stream.read_exact(&mut head).await?;
    let header = Header::parse(&head).map_err(not_sluice)?.expect("the header is whole");
    let mut body = vec![0; header.length as usize];
    stream.read_exact(&mut body).await?;
    if header.kind == FrameType::Welcome {
        return Ok(Occupant::Member(Welcome::decode(&body).map_err(not_sluice)?.cluster, None));
    }
    let cluster = cluster_in(ProtocolFault::decode(&body).map_err(not_sluice)?.text);
    Ok(cluster.map_or(Occupant::Unidentified, |cluster| Occupant::Member(cluster, None)))
}

/// Asks a client port for the origin of its cluster. This fails if it demands TLS or a token.
pub(super) async fn ask_origin(address: &str) -> Option<u128> {
    let ask = async { Client::builder().connect(address).await?.restore_status().await };
    let status = tokio::time::timeout(ORIGIN_TIMEOUT, ask).await.ok()?.ok()??;
    Some(status.origin().0)
}

async fn greet(mut transport: PeerTransport, own: &PeerIdentity) -> io::Result<Occupant> {
    let handshake = PeerHandshake::of_peer(own, 0);
    transport.send(&frame::encode_json(PeerFrameKind::Handshake, &handshake)).await?;
    let reply = read_frame(&mut transport.stream, &mut BytesMut::new()).await?;
    // Only a node of the same cluster lets this handshake go on.
    if reply.kind == PeerFrameKind::Challenge {
        return Ok(Occupant::Member(own.cluster, None));
    }
    let IdentifiedRejection { reason, cluster, origin } =
        reply.parse_as(PeerFrameKind::HandshakeRejection)?;
    if reason == NO_MEMBER {
        return Ok(Occupant::Empty);
    }
    let cluster = cluster.map(ClusterId).or(cluster_in(&reason));
    Ok(cluster.map_or(Occupant::Unidentified, |cluster| Occupant::Member(cluster, origin)))
}

fn cluster_in(text: &str) -> Option<ClusterId> {
    let (_, rest) = text.rsplit_once(CLUSTER_MARK)?;
    rest.split([':', ')']).next()?.parse().ok()
}
