//! TCP connections to the servers, with or without TLS.
//!
//! The trait [`Connector`] allows tests to replace the network by one in memory and to control the
//! time. A node uses it to reach itself without TCP. It is not for applications.
//!
//! Deliberately not here: the protocol, and the timeout of an attempt.

use std::fmt::Debug;
use std::io;
use std::pin::Pin;
use std::time::Duration;

use rustls::pki_types::ServerName;
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::tls::ClientTls;
use crate::url::ServerAddress;

/// TCP sends the first keepalive probe after this time without traffic. A few unanswered probes end
/// the connection.
const KEEPALIVE_IDLE: Duration = Duration::from_secs(15);

/// The time between two keepalive probes.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(5);

/// The two directions of a connection.
pub struct Transport {
    /// The bytes from the server.
    pub reader: Box<dyn AsyncRead + Send + Unpin>,
    /// The bytes to the server.
    pub writer: Box<dyn AsyncWrite + Send + Unpin>,
}

/// An attempt to connect. Dropping it cancels the attempt.
pub type ConnectFuture = Pin<Box<dyn Future<Output = io::Result<Transport>> + Send>>;

/// Opens connections to server addresses.
pub trait Connector: Debug + Send + Sync {
    /// Starts an attempt, without a timeout.
    fn connect(&self, address: &ServerAddress) -> ConnectFuture;

    /// The token for a new connection, if it can change. `None` means the token of the builder.
    fn token(&self) -> Option<String> {
        None
    }
}

/// Connects over TCP.
#[derive(Debug)]
pub struct TcpConnector {
    /// The TLS settings. `None` for connections without encryption.
    pub tls: Option<ClientTls>,
}

impl Connector for TcpConnector {
    fn connect(&self, address: &ServerAddress) -> ConnectFuture {
        Box::pin(connect_tcp(address.clone(), self.tls.clone()))
    }
}

async fn connect_tcp(address: ServerAddress, tls: Option<ClientTls>) -> io::Result<Transport> {
    let stream = TcpStream::connect((address.host(), address.port())).await?;
    stream.set_nodelay(true)?;
    let keepalive = TcpKeepalive::new().with_time(KEEPALIVE_IDLE).with_interval(KEEPALIVE_INTERVAL);
    SockRef::from(&stream).set_tcp_keepalive(&keepalive)?;
    let Some(tls) = tls else {
        let (reader, writer) = stream.into_split();
        return Ok(Transport { reader: Box::new(reader), writer: Box::new(writer) });
    };
    let name = ServerName::try_from(address.host().to_owned()).map_err(io::Error::other)?;
    let stream = TlsConnector::from(tls.config()).connect(name, stream).await?;
    let (reader, writer) = tokio::io::split(stream);
    Ok(Transport { reader: Box::new(reader), writer: Box::new(writer) })
}
