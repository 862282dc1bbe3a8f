//! The addresses of the NATS servers, the login and the certificate files.
//!
//! Deliberately not here: printing passwords. `Display` and `Debug` show only the hosts.

use std::fmt;
use std::iter::once;
use std::path::PathBuf;

use async_nats::ServerAddr;
use async_nats::rustls::ClientConfig;
use percent_encoding::percent_decode_str;
use sluice_client::certificates::CertificateFileError;
use thiserror::Error;

use crate::socket::DestinationTls;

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
    tls: DestinationTls,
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
    /// scheme and user. If it has no scheme, it uses that of the first address. A token can replace
    /// `user:password`. Users, passwords and tokens are percent-decoded.
    ///
    /// # Errors
    /// See [`NatsTargetError`].
    pub fn parse(text: &str) -> Result<Self, NatsTargetError> {
        let mut servers: Vec<ServerAddr> = Vec::new();
        for part in text.trim().trim_end_matches(',').split(',').map(str::trim) {
            let default_scheme = servers.first().map_or("nats", ServerAddr::scheme);
            servers.push(parse_address(part, default_scheme)?);
        }
        Ok(Self { servers, credentials: None, tls: DestinationTls::default() })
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
        self.tls = self.tls.trust(path);
        self
    }

    /// Requires TLS, and sends this certificate if the server asks for one. Both are PEM files.
    #[must_use]
    pub fn client_certificate(
        mut self,
        certificate: impl Into<PathBuf>,
        key: impl Into<PathBuf>,
    ) -> Self {
        self.tls = self.tls.client_certificate(certificate, key);
        self
    }

    pub(super) fn has_certificate_files(&self) -> bool {
        self.tls != DestinationTls::default()
    }

    /// Reads the certificate files. `async-nats` could read them too, but it panics if the program
    /// contains two crypto providers and has not chosen one.
    pub(super) fn tls_config(&self) -> Result<ClientConfig, CertificateFileError> {
        self.tls.config()
    }

    /// Returns the user and password of this server, or else those of the first address that has
    /// some.
    pub(super) fn user_and_password(&self, server: &ServerAddr) -> Option<(String, String)> {
        let server = once(server).chain(&self.servers).find(|server| server.has_user_pass())?;
        let decode = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        Some((decode(server.username()?), decode(server.password().unwrap_or_default())))
    }
}

/// Returns the address of a server without its login.
pub(super) fn host_and_port(server: &ServerAddr) -> String {
    match (server.host(), server.port()) {
        (host, port) if host.contains(':') => format!("[{host}]:{port}"),
        (host, port) => format!("{host}:{port}"),
    }
}

fn parse_address(text: &str, default_scheme: &str) -> Result<ServerAddr, NatsTargetError> {
    let invalid = |why: &str| {
        let advice = "in a password, write / ? # , and % as %2F %3F %23 %2C and %25";
        NatsTargetError::Address(format!("{why}; {advice}"))
    };
    // Text with other characters before `://` is a part of a password, and must not be shown.
    let is_scheme = |text: &str| text.chars().all(|c| c.is_ascii_alphanumeric() || c == '+');
    let split = text.split_once("://").filter(|(scheme, _)| is_scheme(scheme));
    let (scheme, rest) = split.unwrap_or((default_scheme, text));
    let scheme = scheme.to_ascii_lowercase();
    if !matches!(scheme.as_str(), "nats" | "tls") {
        return Err(NatsTargetError::Scheme { scheme: format!("{scheme}://") });
    }
    // The host ends at these characters. The user would become the host, and the digits at the
    // start of the password its port.
    if rest.rsplit_once('@').is_some_and(|(login, _)| login.contains(['/', '?', '#'])) {
        return Err(invalid("the login contains a character that is not encoded"));
    }
    let server = format!("{scheme}://{rest}").parse::<ServerAddr>();
    match server.map_err(|error| invalid(&error.to_string()))? {
        server if server.host().is_empty() => Err(invalid("missing host")),
        server => Ok(server),
    }
}

impl fmt::Display for NatsTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hosts: Vec<String> = self.servers.iter().map(host_and_port).collect();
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
    fn addresses_are_read_as_people_type_them() {
        let target = NatsTarget::parse(" NATS://a/, [::1]:4333 ,\n").unwrap();
        assert_eq!(target.to_string(), "a:4222,[::1]:4333");
    }

    #[test]
    fn each_server_gets_its_own_decoded_login_or_the_first() {
        let target = NatsTarget::parse("a,m%65:p%40ss%2C@b,you:x=^@;100%@c,t0ken@d").unwrap();
        let logins = target.servers.iter().map(|server| target.user_and_password(server).unwrap());
        let logins: Vec<String> = logins.map(|(user, word)| format!("{user} {word}")).collect();
        assert_eq!(logins, ["me p@ss,", "me p@ss,", "you x=^@;100%", "t0ken "]);
    }

    #[test]
    fn a_password_is_never_shown() {
        let target = NatsTarget::parse("nats://me:s3cret@host").unwrap();
        assert_eq!(format!("{target} {target:?}"), "host:4222 NatsTarget(host:4222)");
        for invalid in [
            "nats://me:s3cret@",
            "nats://me:s3cret@host:port",
            "nats://me:s3cret@a,,b",
            "nats://me:1/s3cret@host",
            "me:s3cret://x@host",
        ] {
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
