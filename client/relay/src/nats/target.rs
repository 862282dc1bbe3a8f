//! The addresses of the NATS servers, the login and the certificate files.
//!
//! Deliberately not here: printing passwords. `Display` and `Debug` show only the hosts.

use std::fmt;
use std::path::PathBuf;

use async_nats::ServerAddr;
use async_nats::rustls::ClientConfig;
use sluice_client::certificates::{
    CertificateFileError, ClientCertificate, client_config, read_authorities, system_authorities,
};
use thiserror::Error;

/// The servers to connect to. Create it with [`Self::parse`], and add a credentials file with
/// [`Self::credentials`].
///
/// A connection uses TLS if its address starts with `tls://`, if the target has a certificate
/// file, or if the server requires it. The certificate of the server must name the host of the
/// address. The relay reads the files again for each connection.
#[derive(Clone)]
pub struct NatsTarget {
    pub(super) servers: Vec<ServerAddr>,
    pub(super) credentials: Option<PathBuf>,
    /// The file of the trusted authorities. `None` trusts those of the operating system.
    authorities: Option<PathBuf>,
    client_certificate: Option<ClientCertificate>,
}

/// Why a text is not a valid target.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum NatsTargetError {
    /// The relay does not support this scheme.
    #[error("cannot relay to {scheme}: supported are nats:// and tls:// (NATS JetStream)")]
    Scheme {
        /// The scheme.
        scheme: String,
    },
    /// An address cannot be parsed. The error does not repeat the address, because it may contain a
    /// password.
    #[error("invalid NATS address: write nats://[user:password@]host[:4222][,host2…] ({0})")]
    Address(String),
}

impl NatsTarget {
    /// Parses `nats://[user:password@]host[:4222][,host2…]`, or the same with `tls://`. The
    /// default scheme of the first address is `nats://`. Each further address may have its own
    /// scheme and user. If it has no scheme, it uses that of the first address.
    ///
    /// # Errors
    /// See [`NatsTargetError`].
    pub fn parse(text: &str) -> Result<Self, NatsTargetError> {
        let (scheme, rest) = text.split_once("://").unwrap_or(("nats", text));
        if !matches!(scheme, "nats" | "tls") {
            return Err(NatsTargetError::Scheme { scheme: format!("{scheme}://") });
        }
        let mut servers = Vec::new();
        for part in rest.split(',') {
            let address =
                if part.contains("://") { part.to_owned() } else { format!("{scheme}://{part}") };
            let server: ServerAddr = address
                .parse()
                .map_err(|error: std::io::Error| NatsTargetError::Address(error.to_string()))?;
            if server.host().is_empty() {
                return Err(NatsTargetError::Address("missing host".to_owned()));
            }
            if !matches!(server.scheme(), "nats" | "tls") {
                return Err(NatsTargetError::Scheme { scheme: format!("{}://", server.scheme()) });
            }
            servers.push(server);
        }
        Ok(Self { servers, credentials: None, authorities: None, client_certificate: None })
    }

    /// Logs in with this credentials file, as `nsc` generates it.
    #[must_use]
    pub fn credentials(mut self, path: impl Into<PathBuf>) -> Self {
        self.credentials = Some(path.into());
        self
    }

    /// Requires TLS, and trusts only the certificate authorities in this PEM file. The default is
    /// to trust those of the operating system.
    #[must_use]
    pub fn trust(mut self, path: impl Into<PathBuf>) -> Self {
        self.authorities = Some(path.into());
        self
    }

    /// Requires TLS, and sends this certificate if the server asks for one. Both are PEM files.
    #[must_use]
    pub fn client_certificate(
        mut self,
        certificate: impl Into<PathBuf>,
        key: impl Into<PathBuf>,
    ) -> Self {
        let (certificate, key) = (certificate.into(), key.into());
        self.client_certificate = Some(ClientCertificate { certificate, key });
        self
    }

    pub(super) fn has_certificate_files(&self) -> bool {
        self.authorities.is_some() || self.client_certificate.is_some()
    }

    /// Reads the certificate files. `async-nats` could read them too, but it panics if the program
    /// contains two crypto providers and has not chosen one.
    pub(super) fn tls_config(&self) -> Result<ClientConfig, CertificateFileError> {
        let authorities = match &self.authorities {
            Some(path) => read_authorities(path)?,
            None => system_authorities(),
        };
        client_config(authorities, self.client_certificate.as_ref())
    }

    /// Returns the user and password of the first address that has them. They are also used for
    /// servers that the client discovers later.
    pub(super) fn user_and_password(&self) -> Option<(String, String)> {
        let server = self.servers.iter().find(|server| server.has_user_pass())?;
        Some((server.username()?.to_owned(), server.password().unwrap_or_default().to_owned()))
    }
}

impl fmt::Display for NatsTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hosts: Vec<String> = self
            .servers
            .iter()
            .map(|server| format!("{}:{}", server.host(), server.port()))
            .collect();
        write!(f, "{}", hosts.join(","))
    }
}

impl fmt::Debug for NatsTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "NatsTarget({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn several_servers_share_a_scheme() {
        let target = NatsTarget::parse("tls://a,b:4333,nats://c").unwrap();
        assert_eq!(target.to_string(), "a:4222,b:4333,c:4222");
        assert!(target.servers[0].tls_required() && target.servers[1].tls_required());
        assert!(!target.servers[2].tls_required());
        assert_eq!(NatsTarget::parse("a:4333,b").unwrap().to_string(), "a:4333,b:4222");
    }

    #[test]
    fn a_password_is_never_shown() {
        let target = NatsTarget::parse("nats://me:s3cret@host").unwrap();
        assert_eq!(target.user_and_password(), Some(("me".to_owned(), "s3cret".to_owned())));
        assert_eq!(format!("{target} {target:?}"), "host:4222 NatsTarget(host:4222)");
        for invalid in ["nats://me:s3cret@", "nats://me:s3cret@host:port", "nats://me:s3cret@a,,b"]
        {
            let error = NatsTarget::parse(invalid).unwrap_err();
            assert!(!format!("{error} {error:?}").contains("s3cret"), "{error:?}");
        }
    }

    #[test]
    fn the_error_names_the_given_and_the_supported_schemes() {
        for (text, given) in [("kafka://host", "kafka://"), ("ws://h", "ws://")] {
            let message = NatsTarget::parse(text).unwrap_err().to_string();
            assert!(message.contains(given) && message.contains("nats://"), "{message}");
        }
    }
}
