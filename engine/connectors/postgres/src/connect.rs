//! Tries the hosts of a [`PostgresTarget`] in turn, until one gives a session of the wanted kind.
//!
//! tokio-postgres gets one address at a time. Its own loop limits only the time of the TCP
//! handshake, and cannot ask for a primary. Deliberately not here: retries ([`sluice_sink`]).

use std::error::Error;
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::time::Duration;

use tokio::net::lookup_host;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_postgres::config::{Host, LoadBalanceHosts, SslMode};
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, Config, SimpleQueryMessage};
use tokio_postgres_rustls::MakeRustlsConnect;

use crate::passfile::find_password;
use crate::postgres_error::{ConnectProblem, PostgresErrorClass, classify};
use crate::target::{PostgresConnectError, PostgresHost, PostgresTarget, WantedSession};
use crate::tls::{PostgresTlsError, PostgresTlsMode};

/// How long one address may take if `connect_timeout` is not set. libpq would wait for ever.
const CONNECT_TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);

/// The folders in which builds of libpq expect the socket. A password file calls them `localhost`.
const SOCKET_FOLDERS: [&str; 3] = ["/var/run/postgresql", "/run/postgresql", "/tmp"];

impl PostgresTarget {
    /// Reads the certificate files, and connects to the first host that answers and fits
    /// `target_session_attrs`. Each address has `connect_timeout` for this, or else 30 seconds. A
    /// new task drives the connection until the client is dropped.
    ///
    /// # Errors
    /// See [`PostgresConnectError`].
    ///
    /// # Panics
    /// If it is called outside of a tokio runtime.
    pub async fn connect(&self) -> Result<Client, PostgresConnectError> {
        self.connect_to(self.wanted).await
    }

    /// Connects as [`Self::connect`] does, but never to a standby. Use it in order to write.
    ///
    /// # Errors
    /// See [`PostgresConnectError`].
    ///
    /// # Panics
    /// If it is called outside of a tokio runtime.
    pub async fn connect_to_primary(&self) -> Result<Client, PostgresConnectError> {
        self.connect_to(self.wanted.for_writing()).await
    }

    async fn connect_to(&self, wanted: WantedSession) -> Result<Client, PostgresConnectError> {
        let search = HostSearch {
            target: self,
            wanted,
            timeout_default: CONNECT_TIMEOUT_DEFAULT,
            has_connected: false,
        };
        search.run().await.map(|(client, _)| client)
    }
}

/// A client, and the task that drives its connection.
pub(crate) type DrivenClient = (Client, JoinHandle<()>);

/// One search for a host. Call [`Self::run`].
#[derive(Clone, Copy)]
pub(crate) struct HostSearch<'a> {
    pub(crate) target: &'a PostgresTarget,
    pub(crate) wanted: WantedSession,
    /// How long one address may take if `connect_timeout` is not set.
    pub(crate) timeout_default: Duration,
    /// Whether these settings have worked before. A host that refuses the login then gives no
    /// permanent error, as long as another host may come back.
    pub(crate) has_connected: bool,
}

impl HostSearch<'_> {
    /// Returns the first connection that fits.
    ///
    /// # Errors
    /// The first error that needs a person, or else a transient one with the failure of each host.
    pub(crate) async fn run(mut self) -> Result<DrivenClient, PostgresConnectError> {
        let connector = self.target.tls.connector().map_err(PostgresTlsError::from)?;
        if self.wanted == WantedSession::PreferStandby {
            self.wanted = WantedSession::Standby;
            if let Ok(connected) = self.try_hosts(&connector).await {
                return Ok(connected);
            }
            self.wanted = WantedSession::Any;
        }
        self.try_hosts(&connector).await
    }

    async fn try_hosts(
        &self,
        connector: &MakeRustlsConnect,
    ) -> Result<DrivenClient, PostgresConnectError> {
        let mut errors = Vec::new();
        let mut reasons = Vec::new();
        for host in self.in_order(self.target.hosts.clone()) {
            match self.try_host(&host, connector).await {
                Ok(connected) => return Ok(connected),
                Err(error) => {
                    reasons.push(format!("{host}: {error}"));
                    errors.push(error);
                }
            }
        }
        let may_recover = self.has_connected && !errors.iter().all(needs_person);
        let is_alone = errors.len() == 1;
        match errors.into_iter().find(|error| is_alone || (needs_person(error) && !may_recover)) {
            Some(error) => Err(error),
            None => Err(transient(reasons.join("; ")).await),
        }
    }

    /// Tries each address of a host.
    async fn try_host(
        &self,
        host: &PostgresHost,
        connector: &MakeRustlsConnect,
    ) -> Result<DrivenClient, PostgresConnectError> {
        let mut failure = None;
        for address in self.addresses(host).await? {
            let attempt = timeout(self.time_limit(), self.try_address(host, address, connector));
            let error = match attempt.await {
                Ok(Ok(connected)) => return Ok(connected),
                Ok(Err(error)) => error,
                Err(_) => transient(format!("no answer within {:?}", self.time_limit())).await,
            };
            // `localhost` can have an address that refuses the login, and one without a server.
            if !failure.as_ref().is_some_and(needs_person) {
                failure = Some(error);
            }
        }
        Err(match failure {
            Some(error) => error,
            None => transient("the host has no address".to_owned()).await,
        })
    }

    /// Returns the addresses of a host. A socket has the address `None`.
    async fn addresses(
        &self,
        host: &PostgresHost,
    ) -> Result<Vec<Option<IpAddr>>, PostgresConnectError> {
        let (Host::Tcp(name), None) = (&host.name, host.address) else {
            return Ok(vec![host.address]);
        };
        let cause = match timeout(self.time_limit(), lookup_host((name.clone(), host.port))).await {
            Ok(Ok(found)) => return Ok(self.in_order(found.map(|at| Some(at.ip())).collect())),
            Ok(Err(error)) => error.to_string(),
            Err(elapsed) => elapsed.to_string(),
        };
        Err(transient(format!("cannot find the address of {name}: {cause}")).await)
    }

    async fn try_address(
        &self,
        host: &PostgresHost,
        address: Option<IpAddr>,
        connector: &MakeRustlsConnect,
    ) -> Result<DrivenClient, PostgresConnectError> {
        let mut config = self.config(host, address);
        let mut no_password = None;
        if config.get_password().is_none() {
            match self.stored_password(host) {
                Ok(password) => _ = config.password(password),
                Err(cause) => no_password = Some(cause),
            }
        }
        let (client, driver) = match (self.log_in(config, connector).await, no_password) {
            (Ok(connected), _) => connected,
            (Err(error), Some(cause)) if lacks_password(&error) => {
                let message = format!("the server asks for a password, but {cause}");
                return Err(ConnectProblem { message, is_permanent: true }
                    .into_error()
                    .await
                    .into());
            }
            (Err(error), _) => return Err(error.into()),
        };
        match self.misfit(&client).await? {
            Some(reason) => Err(transient(reason.to_owned()).await),
            None => Ok((client, driver)),
        }
    }

    /// Returns the settings for one address.
    fn config(&self, host: &PostgresHost, address: Option<IpAddr>) -> Config {
        let mut config = self.target.config.clone();
        match &host.name {
            Host::Tcp(name) => config.host(name),
            Host::Unix(folder) => config.host_path(folder),
        };
        if let Some(address) = address {
            config.hostaddr(address);
        }
        config.port(host.port).ssl_mode(match self.target.tls.mode {
            PostgresTlsMode::Prefer if address.is_some() => SslMode::Prefer,
            PostgresTlsMode::Prefer | PostgresTlsMode::Disable => SslMode::Disable,
            _ => SslMode::Require,
        });
        config
    }

    /// Reads the password file. It does so for each attempt, so the password can change.
    fn stored_password(&self, host: &PostgresHost) -> Result<Vec<u8>, String> {
        let PostgresTarget { config, passfile, .. } = self.target;
        let (Some(file), Some(user)) = (passfile, config.get_user()) else {
            return Err("the connection string sets neither password nor passfile".to_owned());
        };
        let name = match &host.name {
            Host::Tcp(name) => name.clone(),
            Host::Unix(folder) => folder.display().to_string(),
        };
        let port = host.port.to_string();
        let dbname = config.get_dbname().unwrap_or(user);
        let find = |name: &str| find_password(file, [name, &port, dbname, user]);
        match find(&name) {
            Err(_) if SOCKET_FOLDERS.contains(&name.as_str()) => find("localhost"),
            result => result,
        }
    }

    async fn log_in(
        &self,
        mut config: Config,
        connector: &MakeRustlsConnect,
    ) -> Result<DrivenClient, tokio_postgres::Error> {
        // `prefer` allows a second attempt without TLS, unless the operator names an authority.
        let may_skip_tls =
            config.get_ssl_mode() == SslMode::Prefer && self.target.tls.authorities.is_none();
        let rejects_tls = |error: &tokio_postgres::Error| {
            is_forbidden(error) || PostgresTlsError::find_in(error).is_some()
        };
        let first = config.connect(connector.clone()).await;
        let (client, connection) = match first {
            Err(first) if may_skip_tls && rejects_tls(&first) => {
                let second = config.ssl_mode(SslMode::Disable).connect(connector.clone()).await;
                // If the server allows only TLS, the first error is the useful one.
                second.map_err(|second| if is_forbidden(&second) { first } else { second })?
            }
            result => result?,
        };
        // The error is ignored here, because the statements on this client fail too and report it.
        Ok((client, tokio::spawn(async { drop(connection.await) })))
    }

    /// Returns why this session is not of the wanted kind, or `None` if it is.
    async fn misfit(&self, client: &Client) -> Result<Option<&'static str>, tokio_postgres::Error> {
        let is_standby = "pg_catalog.pg_is_in_recovery()";
        let is_read_only = "pg_catalog.current_setting('transaction_read_only')::boolean";
        let (question, wanted_answer, reason) = match self.wanted {
            WantedSession::Any | WantedSession::PreferStandby => return Ok(None),
            WantedSession::Primary => (is_standby, "f", "the server is a standby"),
            WantedSession::Standby => (is_standby, "t", "the server is not a standby"),
            WantedSession::ReadWrite => (is_read_only, "f", "the session is read-only"),
            WantedSession::ReadOnly => (is_read_only, "t", "the session is not read-only"),
        };
        let messages = client.simple_query(&format!("SELECT {question}")).await?;
        let fits = messages.iter().any(|message| {
            matches!(message, SimpleQueryMessage::Row(row) if row.get(0) == Some(wanted_answer))
        });
        Ok((!fits).then_some(reason))
    }

    fn time_limit(&self) -> Duration {
        self.target.config.get_connect_timeout().copied().unwrap_or(self.timeout_default)
    }

    /// Shuffles hosts or addresses, if `load_balance_hosts` asks for that.
    fn in_order<T>(&self, mut items: Vec<T>) -> Vec<T> {
        if self.target.config.get_load_balance_hosts() == LoadBalanceHosts::Random {
            items.sort_by_cached_key(|_| RandomState::new().hash_one(0_u8));
        }
        items
    }
}

/// Returns whether another attempt would fail too, unless a person changes something.
pub(crate) fn needs_person(error: &PostgresConnectError) -> bool {
    match error {
        PostgresConnectError::Tls(_) => true,
        // Without a source, the server did not answer, or not with the protocol of PostgreSQL.
        PostgresConnectError::Postgres(error) => {
            error.source().is_some() && classify(error) != PostgresErrorClass::Transient
        }
    }
}

async fn transient(message: String) -> PostgresConnectError {
    let problem = ConnectProblem { message, is_permanent: false };
    PostgresConnectError::Postgres(problem.into_error().await)
}

/// Whether the server has refused the login before it checked a password. It does so if no line of
/// `pg_hba.conf` allows this kind of connection.
fn is_forbidden(error: &tokio_postgres::Error) -> bool {
    error.code() == Some(&SqlState::INVALID_AUTHORIZATION_SPECIFICATION)
}

fn lacks_password(error: &tokio_postgres::Error) -> bool {
    // tokio-postgres has no type for this error.
    error.source().is_some_and(|source| source.to_string() == "password missing")
}
