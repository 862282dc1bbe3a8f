//! The handshake with one address: the client sends a hello, and the server answers with a welcome.
//!
//! Deliberately not here: the choice of the address, and the reaction to a server that is not the
//! leader ([`crate::leader_search`]).

use std::io;
use std::time::Duration;

use bytes::BytesMut;
use sluice_protocol::FaultCode;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use crate::connection_context::ConnectionContext;
use crate::connector::Transport;
use crate::server_failure::ServerFailure;
use crate::session::{self, ClientSession, WelcomeInfo};
use crate::url::ServerAddress;

/// The initial size of the receive buffer in bytes. The welcome and some more bytes fit into it.
const WELCOME_BYTES: usize = 4 * 1024;

/// A connection after a successful handshake.
pub(crate) struct EstablishedConnection {
    pub(crate) address: ServerAddress,
    pub(crate) transport: Transport,
    pub(crate) session: ClientSession,
    /// Bytes that were received after the welcome.
    pub(crate) inbound: BytesMut,
    pub(crate) server: WelcomeInfo,
}

/// Connects to an address and completes the handshake within `time_limit`.
pub(crate) async fn handshake(
    context: &ConnectionContext,
    address: ServerAddress,
    time_limit: Duration,
) -> Result<EstablishedConnection, ServerFailure> {
    let no_welcome =
        |_| ServerFailure::Io(format!("no welcome within {} ms", time_limit.as_millis()));
    timeout(time_limit, exchange_hello(context, address)).await.map_err(no_welcome)?
}

async fn exchange_hello(
    context: &ConnectionContext,
    address: ServerAddress,
) -> Result<EstablishedConnection, ServerFailure> {
    let io_failure = |error: io::Error| ServerFailure::Io(error.to_string());
    let mut transport =
        context.connector.connect(&address).await.map_err(|error| connect_failure(&error))?;
    let token = context.connector.token();
    let hello = session::hello(&context.client_name, token.as_ref().unwrap_or(&context.token.0));
    transport.writer.write_all(&hello).await.map_err(io_failure)?;
    transport.writer.flush().await.map_err(io_failure)?;
    let mut inbound = BytesMut::with_capacity(WELCOME_BYTES);
    loop {
        if let Some((session, welcome)) =
            ClientSession::from_welcome(&mut inbound, context.reply_grace)
                .map_err(welcome_failure)?
        {
            context.cluster.check(welcome.cluster)?;
            return Ok(EstablishedConnection {
                address,
                transport,
                session,
                inbound,
                server: welcome,
            });
        }
        if transport.reader.read_buf(&mut inbound).await.map_err(io_failure)? == 0 {
            return Err(ServerFailure::Io(
                "the server closed the connection during the handshake".to_owned(),
            ));
        }
    }
}

/// Tells the errors of TLS from those of the network. Another attempt cannot fix the former.
fn connect_failure(error: &io::Error) -> ServerFailure {
    match error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>()) {
        None => ServerFailure::Io(error.to_string()),
        Some(rustls::Error::InvalidCertificate(why)) => ServerFailure::Tls(format!(
            "the certificate of the server is not trusted ({why}): check that the client trusts \
             its certificate authority, and that the certificate names this host"
        )),
        Some(rustls::Error::InvalidMessage(_)) => ServerFailure::Tls(
            "the server does not use TLS on this port: connect without TLS".to_owned(),
        ),
        Some(other) => ServerFailure::Tls(other.to_string()),
    }
}

/// A server answers a valid hello with `BadMagic` only if it has expected a TLS handshake.
fn welcome_failure(failure: ServerFailure) -> ServerFailure {
    match failure {
        ServerFailure::Fault { code, text } if code == FaultCode::BadMagic as u16 => {
            ServerFailure::Tls(text)
        }
        other => other,
    }
}
