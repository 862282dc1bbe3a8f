//! The settings of a client, and its creation.
//!
//! Deliberately not here: the limits of frames. The server sends them when a connection starts.

use std::sync::Arc;
use std::time::Duration;

use sluice_protocol::limits::{CLIENT_NAME_MAX, CREDENTIALS_MAX};

use crate::client::{Client, TIME_MAX, TIME_MIN};
use crate::connection_context::{ConnectionContext, PinnedCluster, SecretText};
use crate::connector::{Connector, TcpConnector};
use crate::error::Error;
use crate::pauses::Jitter;
use crate::read_router::ReadFrom;
use crate::router::Router;
use crate::tls::ClientTls;
use crate::url;

/// Default of [`Builder::deadline`].
pub const DEADLINE_DEFAULT: Duration = Duration::from_secs(1);

/// Default of [`Builder::reply_grace`].
pub const REPLY_GRACE_DEFAULT: Duration = Duration::from_secs(1);

/// Default of [`Builder::connect_deadline`].
pub const CONNECT_DEADLINE_DEFAULT: Duration = Duration::from_secs(5);

/// The maximum number of connections of one client.
pub const CONNECTIONS_MAX: usize = 64;

/// Default of [`Builder::name`].
const NAME_DEFAULT: &str = concat!("sluice-client ", env!("CARGO_PKG_VERSION"));

/// The settings of a client. Create a builder with [`Client::builder`], change its settings, then
/// call [`Builder::connect`].
#[derive(Clone, Debug)]
#[must_use = "a builder does nothing until it connects"]
pub struct Builder {
    name: String,
    token: SecretText,
    tls: Option<ClientTls>,
    connections: usize,
    read_from: ReadFrom,
    deadline: Duration,
    reply_grace: Duration,
    sends_at_once: bool,
    paces_frames: bool,
    connect_deadline: Duration,
}

impl Client {
    /// Connects with the default settings of [`Client::builder`].
    ///
    /// # Errors
    /// The URL is invalid, or no leader could be reached in time. [`Builder::connect`] lists the
    /// errors.
    ///
    /// # Panics
    /// If it is called outside of a tokio runtime.
    pub async fn connect(url: &str) -> Result<Self, Error> {
        Self::builder().connect(url).await
    }

    /// Returns a builder, to create a client with other settings.
    pub fn builder() -> Builder {
        Builder::new()
    }
}

impl Builder {
    fn new() -> Self {
        Self {
            name: NAME_DEFAULT.to_owned(),
            token: SecretText::default(),
            tls: None,
            connections: 1,
            read_from: ReadFrom::Leader,
            deadline: DEADLINE_DEFAULT,
            reply_grace: REPLY_GRACE_DEFAULT,
            sends_at_once: false,
            paces_frames: false,
            connect_deadline: CONNECT_DEADLINE_DEFAULT,
        }
    }

    /// Sets the name of the client in the logs of the server. The maximum is 64 bytes.
    pub fn name(mut self, name: impl Into<String>) -> Self {
        self.name = name.into();
        self
    }

    /// Sets the token of the client's account. `sluice account add` creates accounts and tokens.
    pub fn token(mut self, token: impl Into<String>) -> Self {
        self.token = SecretText(token.into());
        self
    }

    /// Encrypts all connections with these settings. Without them, a URL that starts with
    /// `sluice+tls://` uses [`ClientTls::from_system`].
    pub fn tls(mut self, tls: ClientTls) -> Self {
        self.tls = Some(tls);
        self
    }

    /// Sets the number of connections to the leader, 1 to 64. Calls are distributed over them. With
    /// fewer connections, more calls share a frame. More connections help only if the task of one
    /// connection keeps a whole core of this machine busy.
    pub fn connections(mut self, connections: usize) -> Self {
        self.connections = connections;
        self
    }

    /// Sets which servers answer queries for reservations and products. The default is the leader.
    /// With [`ReadFrom::Any`] and several addresses, the client opens an additional connection to
    /// each server of the URL.
    pub fn read_from(mut self, servers: ReadFrom) -> Self {
        self.read_from = servers;
        self
    }

    /// Sets the deadline of a call, 1 ms to 60 s. It includes all retries. The server gets a
    /// slightly shorter budget, so that its last answer arrives in time.
    pub fn deadline(mut self, deadline: Duration) -> Self {
        self.deadline = deadline;
        self
    }

    /// Sets how long the client waits for an overdue reply before it closes the connection and
    /// opens another one. If there are several addresses, the client stops waiting for a silent
    /// server much earlier: as soon as it finds that another server is the leader.
    pub fn reply_grace(mut self, grace: Duration) -> Self {
        self.reply_grace = grace;
        self
    }

    /// Sets how long [`Builder::connect`] waits for a leader.
    pub fn connect_deadline(mut self, deadline: Duration) -> Self {
        self.connect_deadline = deadline;
        self
    }

    /// Creates the client, and waits until it is connected to a leader. Later the client finds each
    /// new leader automatically. `url` contains the addresses of the servers, such as
    /// `sluice://host:7400,host2:7400`. The scheme is optional. `sluice+tls://` requires TLS.
    ///
    /// # Errors
    /// - [`Error::Url`], [`Error::InvalidSetting`], [`Error::Certificates`]: the arguments are
    ///   invalid.
    /// - [`Error::TokenRefused`], [`Error::Tls`]: each server refuses the token, or fails in the
    ///   TLS handshake. The client does not wait for its deadline.
    /// - [`Error::Disconnected`]: no server answers.
    /// - [`Error::NotLeader`]: the server is not the leader.
    /// - [`Error::Handshake`], [`Error::Fault`]: another program uses the address, or the server
    ///   is older than Sluice 0.1.3.
    /// - [`Error::NoServer`]: there are several addresses, and each failed with one of these
    ///   errors.
    ///
    /// # Panics
    /// If it is called outside of a tokio runtime.
    pub async fn connect(self, url: &str) -> Result<Client, Error> {
        let connector = self.tcp_connector(url)?;
        self.connect_over(connector, url).await
    }

    /// The connector that [`Builder::connect`] uses. It is not for applications.
    #[doc(hidden)]
    pub fn tcp_connector(&self, url: &str) -> Result<Arc<dyn Connector>, Error> {
        let tls = match &self.tls {
            None if url::requires_tls(url) => Some(ClientTls::from_system()?),
            tls => tls.clone(),
        };
        Ok(Arc::new(TcpConnector { tls }))
    }

    pub(crate) async fn connect_over(
        self,
        connector: Arc<dyn Connector>,
        url: &str,
    ) -> Result<Client, Error> {
        let connect_deadline = self.connect_deadline;
        let client = self.start_over(connector, url)?;
        client.with_deadline(connect_deadline).ping().await?;
        Ok(client)
    }

    /// Sends the waiting calls without letting the runtime poll for more work first. Nodes use it,
    /// because their runtimes already limit the work between two frames.
    #[doc(hidden)]
    pub fn send_at_once(mut self) -> Self {
        self.sends_at_once = true;
        self
    }

    /// Under load, delays calls by up to 5 ms, so that they share a frame. Front nodes
    /// use it.
    #[doc(hidden)]
    pub fn pace_frames(mut self) -> Self {
        self.paces_frames = true;
        self
    }

    /// Creates a client that connects with `connector`, and does not wait for a leader. Nodes use
    /// it for their Redis port and their HTTP port. It is not for applications.
    #[doc(hidden)]
    pub fn start_over(self, connector: Arc<dyn Connector>, url: &str) -> Result<Client, Error> {
        let addresses = url::parse(url)?;
        self.validate()?;
        let context = ConnectionContext {
            client_name: self.name,
            token: self.token,
            reply_grace: self.reply_grace,
            sends_at_once: self.sends_at_once,
            paces_frames: self.paces_frames,
            connector,
            router: Router::new(addresses.clone()),
            cluster: PinnedCluster::default(),
            jitter: Jitter::new(),
        };
        let read_addresses = match self.read_from {
            ReadFrom::Any if addresses.len() > 1 => addresses,
            ReadFrom::Any | ReadFrom::Leader => Vec::new(),
        };
        Ok(Client::start(context, self.connections, read_addresses, self.deadline))
    }

    fn validate(&self) -> Result<(), Error> {
        let invalid =
            |setting, got: String, allowed| Err(Error::InvalidSetting { setting, got, allowed });
        if self.name.len() > CLIENT_NAME_MAX {
            return invalid("name", format!("{} bytes long", self.name.len()), "at most 64 bytes");
        }
        if self.token.0.len() > CREDENTIALS_MAX {
            let got = format!("{} bytes long", self.token.0.len());
            return invalid("token", got, "a token from `sluice account add`");
        }
        if self.connections == 0 || self.connections > CONNECTIONS_MAX {
            return invalid("connections", self.connections.to_string(), "1 to 64");
        }
        let durations = [
            ("deadline", self.deadline),
            ("reply_grace", self.reply_grace),
            ("connect_deadline", self.connect_deadline),
        ];
        for (setting, duration) in durations {
            if !(TIME_MIN..=TIME_MAX).contains(&duration) {
                return invalid(setting, format!("{duration:?}"), "1 ms to 60 s");
            }
        }
        Ok(())
    }
}
