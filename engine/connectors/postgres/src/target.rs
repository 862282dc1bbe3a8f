//! The hosts of a database, the login and the TLS settings.
//!
//! Deliberately not here: how they are parsed ([`crate::parameters`]), and how they are used
//! ([`crate::connect`]).

use std::fmt;
use std::net::IpAddr;
use std::path::PathBuf;

use thiserror::Error;
use tokio_postgres::Config;
use tokio_postgres::config::Host;

use crate::postgres_error::error_text;
use crate::tls::{PostgresTls, PostgresTlsError, PostgresTlsMode};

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
/// `docs/reference/databases.md` lists the parameters and the differences from libpq. `Debug` does
/// not show the password.
#[derive(Clone, Debug)]
pub struct PostgresTarget {
    pub(crate) hosts: Vec<PostgresHost>,
    /// The settings that all hosts share. It contains no host, port or `sslmode`.
    pub(crate) config: Config,
    pub(crate) tls: PostgresTls,
    pub(crate) wanted: WantedSession,
    pub(crate) passfile: Option<PathBuf>,
}

impl PostgresTarget {
    /// Reads the certificates, as each connection does.
    #[doc(hidden)]
    pub fn check_files(&self) -> Result<(), PostgresTlsError> {
        Ok(self.tls.connector().map(drop)?)
    }

    /// The names or addresses of the hosts to which a connection may go without TLS, although the
    /// string does not switch it off.
    #[doc(hidden)]
    pub fn hosts_with_optional_tls(&self) -> Vec<String> {
        if self.tls.mode != PostgresTlsMode::Prefer {
            return Vec::new();
        }
        let over_tcp = |host: &PostgresHost| match (host.address, &host.name) {
            (Some(address), _) => Some(address.to_string()),
            (None, Host::Tcp(name)) => Some(name.clone()),
            (None, Host::Unix(_)) => None,
        };
        self.hosts.iter().filter_map(over_tcp).collect()
    }
}

/// Why a connection string is invalid. No message contains the password.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum PostgresTargetError {
    /// The string cannot be parsed, or has a parameter or a value that is not supported.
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
    /// PostgreSQL cannot be reached or returned an error, or no host is of the wanted kind.
    #[error("{}", error_text(.0))]
    Postgres(tokio_postgres::Error),
}

impl From<tokio_postgres::Error> for PostgresConnectError {
    fn from(error: tokio_postgres::Error) -> Self {
        PostgresTlsError::find_in(&error).map_or(Self::Postgres(error), Self::Tls)
    }
}

/// One item of the lists `host`, `hostaddr` and `port`.
#[derive(Clone, Debug)]
pub(crate) struct PostgresHost {
    /// The folder of a socket, or the name for TLS and for the password file.
    pub(crate) name: Host,
    /// `None`: the name is looked up for each connection.
    pub(crate) address: Option<IpAddr>,
    pub(crate) port: u16,
}

impl fmt::Display for PostgresHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.name {
            Host::Tcp(name) => write!(f, "{name} port {}", self.port),
            Host::Unix(folder) => write!(f, "{} port {}", folder.display(), self.port),
        }
    }
}

/// The values of `target_session_attrs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WantedSession {
    Any,
    ReadWrite,
    ReadOnly,
    Primary,
    Standby,
    PreferStandby,
}

impl WantedSession {
    /// Returns the kind of session for a program that writes. It never accepts a standby.
    pub(crate) fn for_writing(self) -> Self {
        if self == Self::ReadWrite { self } else { Self::Primary }
    }
}
