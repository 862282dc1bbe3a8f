//! The address of a database, the login and the TLS settings, and how to connect with them.
//!
//! Deliberately not here: the session settings of the sink ([`crate::connection`]), and retries.

use std::str::FromStr;

use sluice_client::certificates::ClientCertificate;
use thiserror::Error;
use tokio::task::JoinHandle;
use tokio_postgres::config::{Host, SslMode};
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, Config};

use crate::connection_string::ConnectionString;
use crate::postgres_error::error_text;
use crate::tls::{PostgresTls, PostgresTlsError, PostgresTlsMode, TrustedAuthorities};

/// A database to connect to. Parse it from a connection string of libpq, which is a URL or a list
/// of `key=value` pairs:
///
/// ```
/// # use sluice_postgres::PostgresTarget;
/// let url = "postgres://shop@db.example/shop?sslmode=verify-full&sslrootcert=ca.pem";
/// let pairs = "host=db.example user=shop dbname=shop sslmode=verify-full sslrootcert=ca.pem";
/// assert!(url.parse::<PostgresTarget>().is_ok() && pairs.parse::<PostgresTarget>().is_ok());
/// ```
///
/// The TLS parameters are `sslmode`, `sslrootcert`, `sslcert` and `sslkey`. `docs/CONSUMERS.md`
/// describes them. [`tokio_postgres::Config`] lists all other parameters. `Debug` does not show the
/// password.
#[derive(Clone, Debug)]
pub struct PostgresTarget {
    pub(crate) config: Config,
    pub(crate) tls: PostgresTls,
}

/// Why a connection string is invalid. No message contains the password.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum PostgresTargetError {
    /// The string cannot be parsed, or has an unknown parameter.
    #[error("{0}")]
    Syntax(String),
    /// `sslmode` has a value that is not supported.
    #[error("sslmode must be disable, prefer, require, verify-ca or verify-full")]
    Mode,
    /// The mode checks the certificate of the server, but the string names no authority.
    #[error(
        "this sslmode needs sslrootcert: set it to the file of a certificate authority, or to \
         `system` for the authorities of the operating system"
    )]
    NoAuthorities,
    /// Public authorities sign a certificate for each owner of a domain. So their signature proves
    /// nothing without a check of the host name.
    #[error("sslrootcert=system needs sslmode=verify-full")]
    SystemWithoutHostCheck,
    /// The string has only one of `sslcert` and `sslkey`.
    #[error("set both sslcert and sslkey, or none of them")]
    IncompleteClientCertificate,
}

/// Why a connection attempt failed.
#[derive(Debug, Error)]
pub enum PostgresConnectError {
    /// A certificate or a TLS setting is the cause.
    #[error(transparent)]
    Tls(#[from] PostgresTlsError),
    /// PostgreSQL cannot be reached, or returned an error.
    #[error("{}", error_text(.0))]
    Postgres(tokio_postgres::Error),
}

impl PostgresTarget {
    /// Reads the certificate files and connects. A new task drives the connection until the client
    /// is dropped.
    ///
    /// # Errors
    /// See [`PostgresConnectError`].
    ///
    /// # Panics
    /// If it is called outside of a tokio runtime.
    pub async fn connect(&self) -> Result<Client, PostgresConnectError> {
        self.connect_with_task().await.map(|(client, _)| client)
    }

    /// Connects, and also returns the task that drives the connection.
    pub(crate) async fn connect_with_task(
        &self,
    ) -> Result<(Client, JoinHandle<()>), PostgresConnectError> {
        let connector = self.tls.connector().map_err(PostgresTlsError::from)?;
        let (client, connection) = match self.config.connect(connector.clone()).await {
            Ok(connected) => connected,
            Err(first) if self.may_retry_without_tls(&first) => {
                let mut plain = self.config.clone();
                let second = plain.ssl_mode(SslMode::Disable).connect(connector).await;
                // If the server allows only TLS, the first error is the useful one.
                second.map_err(|second| if is_forbidden(&second) { first } else { second })?
            }
            Err(error) => return Err(error.into()),
        };
        // The error is ignored here, because the statements on this client fail too and report it.
        Ok((client, tokio::spawn(async { drop(connection.await) })))
    }

    /// Whether a second attempt without TLS follows this error. Only `prefer` allows that, and only
    /// if the operator has not named an authority to check.
    fn may_retry_without_tls(&self, error: &tokio_postgres::Error) -> bool {
        self.config.get_ssl_mode() == SslMode::Prefer
            && self.tls.authorities.is_none()
            && (is_forbidden(error) || PostgresTlsError::find_in(error).is_some())
    }
}

impl FromStr for PostgresTarget {
    type Err = PostgresTargetError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parts = ConnectionString::split(text);
        let parsed = parts.rest.parse::<Config>();
        let mut config = parsed.map_err(|error| PostgresTargetError::Syntax(error_text(&error)))?;
        let tls = tls_settings(parts)?;
        // tokio-postgres starts no handshake without a host name.
        if config.get_hosts().is_empty() {
            for address in config.get_hostaddrs().to_owned() {
                config.host(address.to_string());
            }
        }
        let has_tcp = config.get_hosts().iter().any(|host| matches!(host, Host::Tcp(_)));
        config.ssl_mode(match tls.mode {
            PostgresTlsMode::Prefer if has_tcp => SslMode::Prefer,
            PostgresTlsMode::Prefer | PostgresTlsMode::Disable => SslMode::Disable,
            _ => SslMode::Require,
        });
        Ok(Self { config, tls })
    }
}

impl From<tokio_postgres::Error> for PostgresConnectError {
    fn from(error: tokio_postgres::Error) -> Self {
        PostgresTlsError::find_in(&error).map_or(Self::Postgres(error), Self::Tls)
    }
}

/// Whether the server has refused the login before it checked a password. It does so if no line of
/// `pg_hba.conf` allows this kind of connection.
fn is_forbidden(error: &tokio_postgres::Error) -> bool {
    error.code() == Some(&SqlState::INVALID_AUTHORIZATION_SPECIFICATION)
}

/// Checks the TLS parameters, and applies their defaults.
fn tls_settings(parts: ConnectionString) -> Result<PostgresTls, PostgresTargetError> {
    let authorities = match parts.sslrootcert.as_str() {
        "" => None,
        "system" => Some(TrustedAuthorities::System),
        path => Some(TrustedAuthorities::File(path.into())),
    };
    let trusts_system = authorities == Some(TrustedAuthorities::System);
    let mode = match parts.sslmode.as_str() {
        "" if trusts_system => PostgresTlsMode::VerifyFull,
        "" | "prefer" => PostgresTlsMode::Prefer,
        "disable" => PostgresTlsMode::Disable,
        "require" => PostgresTlsMode::Require,
        "verify-ca" => PostgresTlsMode::VerifyCa,
        "verify-full" => PostgresTlsMode::VerifyFull,
        _ => return Err(PostgresTargetError::Mode),
    };
    if trusts_system && mode != PostgresTlsMode::VerifyFull {
        return Err(PostgresTargetError::SystemWithoutHostCheck);
    }
    let verifies = matches!(mode, PostgresTlsMode::VerifyCa | PostgresTlsMode::VerifyFull);
    if verifies && authorities.is_none() {
        return Err(PostgresTargetError::NoAuthorities);
    }
    let client = match (parts.sslcert.is_empty(), parts.sslkey.is_empty()) {
        (true, true) => None,
        (false, false) => {
            Some(ClientCertificate { certificate: parts.sslcert.into(), key: parts.sslkey.into() })
        }
        _ => return Err(PostgresTargetError::IncompleteClientCertificate),
    };
    Ok(PostgresTls { mode, authorities, client })
}
