//! [`NatsDestination`]: publishes messages to a JetStream stream, and connects again after an
//! error.

use std::time::Duration;

use async_nats::ServerAddr;
use async_nats::rustls::ClientConfig;
use sluice_connector_base::DestinationIdentity;

use super::connection::NatsConnection;
use super::error::NatsError;
use super::fast_batch::IN_FLIGHT_MAX;
use super::publish_queue::PublishQueue;
use super::publisher::Publisher;
use super::settings::{
    DUPLICATE_WINDOW_DEFAULT, DUPLICATE_WINDOW_MIN, REPLICAS_MAX, STREAM_DEFAULT,
    SUBJECT_PREFIX_DEFAULT, StreamSettings, is_name,
};
use super::stream::{StreamEnd, find_end};
use super::target::{NatsTarget, host_and_port};
use super::watch::StreamWatch;
use crate::destination::{Destination, DestinationError, DestinationLoss};
use crate::message::{Message, PayloadFormat, RelayEntry};
use crate::setting::{SettingError, check_source};

/// The advice for a stream that allows no atomic batches.
const ONE_BY_ONE: &str = "the stream does not allow atomic batches, so the relay waits for NATS \
    after each event. For more speed, use NATS 2.14 or later, and set allow_atomic and \
    allow_batched on the stream";

/// The advice for a stream that allows only atomic batches.
const BATCH_BY_BATCH: &str = "the stream does not allow fast batches, so the relay waits for NATS \
    after each 1,000 events. For more speed, use NATS 2.14 or later, and set allow_batched on the \
    stream";

/// The advice for a stream with a limit.
const HAS_LIMIT: &str = "the stream has a limit of age, size or messages. At this limit, NATS deletes \
    old events even if nobody has read them, or refuses new ones";

/// A [`Destination`] that publishes to one JetStream stream.
///
/// Create it with [`Self::new`], change the settings with the builder methods, and pass it to
/// [`crate::Relay::new`].
#[derive(Debug)]
pub struct NatsDestination {
    target: NatsTarget,
    settings: StreamSettings,
    /// The open connection and its messages. `None` before the first call of `resume` and after an
    /// error.
    open: Option<(NatsConnection, PublishQueue, StreamWatch)>,
    /// The stream as the last call of `resume` has found it.
    last_seen: Option<Box<StreamEnd>>,
    /// What the relay has not reported yet.
    loss: Option<DestinationLoss>,
    /// The index of the connected server in the target, or of the server to try first.
    server_index: usize,
    /// Whether a server has ever accepted the certificates and the login.
    has_connected: bool,
}

impl NatsDestination {
    /// Publishes to the stream [`STREAM_DEFAULT`] on these servers. `source` identifies the
    /// messages of this cluster. Use the cluster id, or a name of 1 to 64 letters, digits, `-`, `_`
    /// and `.`.
    ///
    /// # Errors
    /// The source contains other characters, is empty or is too long.
    pub fn new(target: NatsTarget, source: impl Into<String>) -> Result<Self, SettingError> {
        let source = check_source(source.into())?;
        let settings = StreamSettings {
            source,
            stream: STREAM_DEFAULT.to_owned(),
            subject_prefix: SUBJECT_PREFIX_DEFAULT.to_owned(),
            payload: PayloadFormat::default(),
            duplicate_window: DUPLICATE_WINDOW_DEFAULT,
            replicas: 1,
            kinds: None,
        };
        Ok(Self {
            target,
            settings,
            open: None,
            last_seen: None,
            loss: None,
            server_index: 0,
            has_connected: false,
        })
    }

    /// Sets the name of the stream. The relay creates a missing stream, but never changes an
    /// existing one.
    ///
    /// # Errors
    /// The name is not 1 to 64 letters, digits, `-` and `_`.
    pub fn stream(mut self, name: impl Into<String>) -> Result<Self, SettingError> {
        let name = name.into();
        if !is_name(&name) {
            let allowed = "1 to 64 letters, digits, - and _";
            return Err(SettingError { setting: "stream name", got: name, allowed });
        }
        self.settings.stream = name;
        Ok(self)
    }

    /// Sets the prefix of all subjects.
    ///
    /// # Errors
    /// The prefix is not a list of names separated by dots. Each name follows the rules of stream
    /// names.
    pub fn subject_prefix(mut self, prefix: impl Into<String>) -> Result<Self, SettingError> {
        let prefix = prefix.into();
        if !prefix.split('.').all(is_name) {
            let allowed = "letters, digits, - and _, separated by dots";
            return Err(SettingError { setting: "subject prefix", got: prefix, allowed });
        }
        self.settings.subject_prefix = prefix;
        Ok(self)
    }

    /// Sets the encoding of events.
    #[must_use]
    pub fn payload(mut self, payload: PayloadFormat) -> Self {
        self.settings.payload = payload;
        self
    }

    /// Sets how long a newly created stream remembers message ids.
    ///
    /// # Errors
    /// The duration is shorter than [`DUPLICATE_WINDOW_MIN`].
    pub fn duplicate_window(mut self, window: Duration) -> Result<Self, SettingError> {
        if window < DUPLICATE_WINDOW_MIN {
            let got = format!("{window:?}");
            return Err(SettingError {
                setting: "duplicate window",
                got,
                allowed: "100 ms or more",
            });
        }
        self.settings.duplicate_window = window;
        Ok(self)
    }

    /// Sets the number of replicas of a newly created stream.
    ///
    /// # Errors
    /// The number is not in 1 to 5.
    pub fn replicas(mut self, replicas: usize) -> Result<Self, SettingError> {
        if !(1..=REPLICAS_MAX).contains(&replicas) {
            let got = replicas.to_string();
            return Err(SettingError { setting: "number of replicas", got, allowed: "1 to 5" });
        }
        self.settings.replicas = replicas;
        Ok(self)
    }
}

impl NatsDestination {
    /// Connects if necessary, and reads the end of the JetStream stream. Returns the sequence of
    /// the last Sluice event that is stored there, or `None` if there is none from this source.
    async fn read_stream_end(&mut self) -> Result<Option<u64>, NatsError> {
        if let Some((connection, ..)) = self.open.take() {
            return self.resume_on(connection).await;
        }
        let tls = self.target.tls_config()?;
        let servers = self.target.servers.clone();
        let mut errors = Vec::new();
        for _ in &servers {
            let server = &servers[self.server_index];
            let error = match self.resume_at(server, tls.clone()).await {
                Ok(stored) => return Ok(stored),
                Err(error) => error,
            };
            let Some(rank) = rank_among_servers(&error) else { return Err(error) };
            errors.push((rank, error));
            self.choose_next_server();
        }
        let first = errors.into_iter().min_by_key(|(rank, _)| *rank);
        Err(first.expect("a target has at least one server").1)
    }

    async fn resume_at(
        &mut self,
        server: &ServerAddr,
        tls: ClientConfig,
    ) -> Result<Option<u64>, NatsError> {
        let connection = NatsConnection::open(&self.target, server, tls).await?;
        self.has_connected = true;
        self.resume_on(connection).await
    }

    async fn resume_on(
        &mut self,
        mut connection: NatsConnection,
    ) -> Result<Option<u64>, NatsError> {
        let context = connection.context.clone();
        let settings = self.settings.clone();
        // A request without permission gets no answer. The connection reports the cause.
        let end = tokio::select! {
            end = find_end(&context, &settings) => end?,
            lost = connection.wait_lost() => return Err(lost),
        };
        let before = self.last_seen.as_ref().map(|seen| &seen.outline);
        let is_empty = end.stored_upto.is_none();
        if let Some(loss) = end.outline.loss_since(before, is_empty, &settings.stream) {
            self.loss = Some(loss);
        }
        let watch =
            StreamWatch::start(context.clone(), settings.stream.clone(), end.outline.clone());
        let publisher = Publisher::new(context, settings, &end);
        self.open = Some((connection, PublishQueue::new(publisher, &end), watch));
        Ok(self.last_seen.insert(end.into()).stored_upto)
    }

    fn push(&mut self, entry: RelayEntry) -> Result<(), DestinationError> {
        let not_connected = || NatsError::Lost("not connected".to_owned());
        let (_, queue, _) = self.open.as_mut().ok_or_else(not_connected)?;
        queue.push(entry);
        Ok(())
    }

    fn choose_next_server(&mut self) {
        self.server_index = (self.server_index + 1) % self.target.servers.len();
    }

    /// Drops the connection after an error. The next one goes to another server, because a server
    /// that has lost its cluster still accepts connections.
    fn disconnect(&mut self, error: NatsError) -> DestinationError {
        self.open = None;
        self.choose_next_server();
        match error {
            // The settings were right. So a file is being replaced, or the service that checks
            // logins for NATS is down. The next attempt reads the files again.
            NatsError::CertificateFile(_)
            | NatsError::Handshake { .. }
            | NatsError::Credentials { .. }
            | NatsError::NotAllowed { .. }
                if self.has_connected =>
            {
                DestinationError::Transient(Box::new(error))
            }
            _ => error.into(),
        }
    }
}

/// Returns `None` if no other server can have a better result. If all servers fail, the relay
/// reports the error with the lowest rank. So it is a TLS error only if each server has one.
fn rank_among_servers(error: &NatsError) -> Option<u8> {
    match error {
        NatsError::Query(_) | NatsError::Lost(_) | NatsError::CreateDelayed { .. } => Some(0),
        NatsError::NotAllowed { .. } => Some(1),
        NatsError::Unreachable { .. } => Some(2),
        NatsError::Handshake { .. } => Some(3),
        _ => None,
    }
}

impl Destination for NatsDestination {
    async fn resume(&mut self) -> Result<Option<u64>, DestinationError> {
        self.read_stream_end().await.map_err(|error| self.disconnect(error))
    }

    async fn publish(&mut self, message: &Message) -> Result<(), DestinationError> {
        self.push(RelayEntry::Message(message.clone()))
    }

    async fn publish_left_out(&mut self, from: u64, to: u64) -> Result<(), DestinationError> {
        self.push(RelayEntry::LeftOut(from..=to))
    }

    async fn wait_stored(&mut self) -> Result<u64, DestinationError> {
        let Some((connection, queue, watch)) = &mut self.open else {
            return std::future::pending().await;
        };
        let stored = tokio::select! {
            biased;
            change = watch.await_change() => Err(change),
            stored = queue.wait_stored() => stored,
            lost = connection.wait_lost() => Err(lost),
        };
        stored.map_err(|error| self.disconnect(error))
    }

    fn outstanding(&self) -> usize {
        self.open.as_ref().map_or(0, |(_, queue, _)| queue.len())
    }

    fn outstanding_max(&self) -> usize {
        // A fast batch ends when no message waits.
        let is_fast = self.last_seen.as_ref().is_some_and(|seen| seen.allows_fast_batches);
        if is_fast { 4 * IN_FLIGHT_MAX } else { IN_FLIGHT_MAX }
    }

    fn advice(&self) -> Option<&'static str> {
        let seen = self.last_seen.as_ref()?;
        if seen.outline.has_limit() {
            return Some(HAS_LIMIT);
        }
        if seen.allows_fast_batches {
            return None;
        }
        Some(if seen.allows_batches { BATCH_BY_BATCH } else { ONE_BY_ONE })
    }

    fn select_kinds(&mut self, names: Option<String>) {
        self.settings.kinds = names;
    }

    fn has_other_kinds(&self) -> bool {
        self.last_seen.as_ref().is_some_and(|seen| seen.kinds != self.settings.kinds)
    }

    fn identity(&self) -> Option<DestinationIdentity> {
        let name = format!("NATS stream {}", self.settings.stream);
        let seen = self.last_seen.as_ref();
        Some(DestinationIdentity {
            label: name.clone(),
            name,
            hosts: self.target.servers.iter().map(host_and_port).collect(),
            server: seen.map(|seen| seen.outline.created.clone()),
            // A stream with events of this source may be a restored copy. The relay continues after
            // its last event, so it misses none.
            is_server_unique: seen.is_some_and(|seen| seen.stored_upto.is_none()),
            ..DestinationIdentity::default()
        })
    }

    fn take_loss(&mut self) -> Option<DestinationLoss> {
        self.loss.take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_settings_are_refused() {
        let nats = |source: &str| {
            NatsDestination::new(NatsTarget::parse("nats://localhost").unwrap(), source)
        };
        for invalid in ["", "a b", "a\r\nb", "ü", &"x".repeat(65)] {
            assert!(nats(invalid).is_err(), "{invalid:?}");
        }
        for invalid in ["", "a.b", "a b", "*", ">"] {
            assert!(nats("a.b-1").unwrap().stream(invalid).is_err(), "{invalid:?}");
        }
        for invalid in ["", ".a", "a.", "a..b", "a.*", ">", "$JS API"] {
            assert!(nats("x").unwrap().subject_prefix(invalid).is_err(), "{invalid:?}");
        }
        assert!(nats("x").unwrap().subject_prefix("shop.sluice").is_ok());
        assert!(nats("x").unwrap().duplicate_window(Duration::from_millis(99)).is_err());
        assert!(nats("x").unwrap().replicas(0).is_err() && nats("x").unwrap().replicas(6).is_err());
    }
}
