//! The address of a server and the connection to it, perhaps with TLS, for each push destination.

use std::error::Error;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use sluice_client::certificates::{
    CertificateFileError, ClientCertificate, TlsSettingNames, client_config, explain_handshake,
    read_authorities, system_authorities,
};
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::ServerName;

/// The limit for the connection to one IP address, and for a TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// An address or a secret is invalid. The message does not repeat it.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{0}")]
pub struct TargetSyntaxError(pub(crate) String);

/// The PEM files for TLS to a destination. The relay reads them again after each failure.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DestinationTls {
    authorities: Option<PathBuf>,
    client_certificate: Option<ClientCertificate>,
}

impl DestinationTls {
    /// Trusts only the certificate authorities in this file, and not those of the operating system.
    #[must_use]
    pub fn trust(mut self, path: impl Into<PathBuf>) -> Self {
        self.authorities = Some(path.into());
        self
    }

    /// Sends this certificate if the server asks for one.
    #[must_use]
    pub fn client_certificate(
        mut self,
        certificate: impl Into<PathBuf>,
        key: impl Into<PathBuf>,
    ) -> Self {
        let certificate = certificate.into();
        let key = key.into();
        self.client_certificate = Some(ClientCertificate { certificate, key });
        self
    }

    /// Replaces the files of a target, whose address must have the scheme for TLS if there are any.
    pub(crate) fn assign_to(
        self,
        tls: &mut Option<Self>,
        scheme: &str,
    ) -> Result<(), TargetSyntaxError> {
        match tls {
            Some(files) => *files = self,
            None if self == Self::default() => {}
            None => {
                let why = format!("certificates need TLS: start the address with {scheme}://");
                return Err(TargetSyntaxError(why));
            }
        }
        Ok(())
    }

    pub(crate) fn read(&self) -> Result<Arc<ClientConfig>, SocketError> {
        Ok(Arc::new(self.config()?))
    }

    pub(crate) fn config(&self) -> Result<ClientConfig, CertificateFileError> {
        let authorities = match &self.authorities {
            Some(path) => read_authorities(path)?,
            None => system_authorities(),
        };
        client_config(authorities, self.client_certificate.as_ref())
    }
}

pub(crate) trait DestinationSocket:
    AsyncRead + AsyncWrite + fmt::Debug + Send + Sync + Unpin
{
}

impl<T: AsyncRead + AsyncWrite + fmt::Debug + Send + Sync + Unpin> DestinationSocket for T {}

#[derive(Debug, Error)]
pub(crate) enum SocketError {
    #[error(transparent)]
    File(#[from] CertificateFileError),
    #[error("TLS failed: {0}")]
    Tls(String),
    #[error("{0}")]
    Network(String),
    #[error("no answer within {0:?}")]
    Timeout(Duration),
}

impl SocketError {
    /// With TLS 1.3, only the first read shows that the server refuses the client's certificate.
    /// So each error of a connection can be one of the handshake.
    pub(crate) fn new(error: &(dyn Error + 'static), names: TlsSettingNames) -> Self {
        match (explain_handshake(error, names), error.source()) {
            (Some(why), _) => Self::Tls(why),
            (None, Some(cause)) => Self::Network(format!("{error}: {cause}")),
            (None, None) => Self::Network(error.to_string()),
        }
    }

    pub(crate) fn is_about_settings(&self) -> bool {
        matches!(self, Self::File(_) | Self::Tls(_))
    }
}

#[derive(Clone, Debug)]
pub(crate) struct DestinationHost {
    name: ServerName<'static>,
    /// Whether a dot ends the name, so that no search domain is tried. `name` lacks it.
    is_absolute: bool,
    port: u16,
}

impl DestinationHost {
    /// Parses `host`, `host:port` or `[IPv6]:port`.
    pub(crate) fn parse(text: &str, default_port: u16) -> Result<Self, &'static str> {
        let (host, port) = match text.rsplit_once(':').filter(|_| !text.ends_with(']')) {
            Some((host, port)) => (host, port.parse().unwrap_or(0)),
            None => (text, default_port),
        };
        if port == 0 {
            return Err("the port is not a number from 1 to 65535");
        }
        let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
        let name = name.map_err(|_| "the host is missing or invalid")?;
        Ok(Self { name, is_absolute: host.ends_with('.'), port })
    }

    pub(crate) async fn connect(
        &self,
        tls: Option<Arc<ClientConfig>>,
        names: TlsSettingNames,
    ) -> Result<Box<dyn DestinationSocket>, SocketError> {
        let failed = |error| SocketError::Network(format!("cannot connect: {error}"));
        let socket = self.connect_tcp().await.map_err(failed)?;
        socket.set_nodelay(true).map_err(failed)?;
        let Some(tls) = tls else { return Ok(Box::new(socket)) };
        let handshake = TlsConnector::from(tls).connect(self.name.clone(), socket);
        match timeout(CONNECT_TIMEOUT, handshake).await {
            Ok(Ok(socket)) => Ok(Box::new(socket)),
            Ok(Err(error)) => Err(SocketError::new(&error, names)),
            Err(elapsed) => Err(failed(elapsed.into())),
        }
    }

    /// Each IP address has its own time limit, so that a silent one does not hide the others.
    async fn connect_tcp(&self) -> std::io::Result<TcpStream> {
        let mut last_error = std::io::ErrorKind::AddrNotAvailable.into();
        for address in lookup_host(self.to_string()).await? {
            last_error = match timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await {
                Ok(Ok(socket)) => return Ok(socket),
                Ok(Err(error)) => error,
                Err(elapsed) => elapsed.into(),
            };
        }
        Err(last_error)
    }
}

impl fmt::Display for DestinationHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.name.to_str() {
            host if host.contains(':') => write!(f, "[{host}]:{}", self.port),
            host if self.is_absolute => write!(f, "{host}.:{}", self.port),
            host => write!(f, "{host}:{}", self.port),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// This text is looked up, and a group is bound to its hash.
    #[test]
    fn a_host_is_written_as_it_was_given() {
        for text in ["mq.shop.svc.:5672", "mq.shop.svc:5672", "192.0.2.1:80", "[::1]:80"] {
            assert_eq!(DestinationHost::parse(text, 1).unwrap().to_string(), text);
        }
    }
}
