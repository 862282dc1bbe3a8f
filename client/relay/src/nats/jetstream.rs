//! [`NatsDestination`]: publishes messages to a JetStream stream, and connects again after an
//! error.

use std::time::Duration;

use async_nats::header::HeaderMap;
use async_nats::jetstream::message::PublishMessage;

use super::connection::NatsConnection;
use super::error::NatsError;
use super::publish_queue::{PendingPublish, PublishQueue};
use super::settings::{
    DUPLICATE_WINDOW_DEFAULT, DUPLICATE_WINDOW_MIN, NAME_LEN_MAX, REPLICAS_MAX, STREAM_DEFAULT,
    SUBJECT_PREFIX_DEFAULT, SettingError, StreamSettings, is_name, is_name_char,
};
use super::stream::{HEADER_INDEX, HEADER_SEQUENCE, HEADER_SOURCE, HEADER_TIME, find_end};
use super::target::NatsTarget;
use crate::destination::{Destination, DestinationError};
use crate::json::kind_name;
use crate::message::{Message, PayloadFormat};

/// A [`Destination`] that publishes to one JetStream stream.
///
/// Create it with [`Self::new`], change the settings with the builder methods, and pass it to
/// [`crate::Relay::new`].
#[derive(Debug)]
pub struct NatsDestination {
    target: NatsTarget,
    settings: StreamSettings,
    /// The open connection. `None` before the first call of `resume` and after an error.
    connection: Option<NatsConnection>,
    /// Whether there has ever been a connection.
    has_connected: bool,
    /// The position in the stream of the last message that was sent, or that was found by `resume`.
    /// JetStream calls this number a sequence, but it is not the sequence of a Sluice event.
    last_position: u64,
    /// The id of the last message that was sent. `None` if no message was sent since `resume`.
    last_message_id: Option<String>,
    publish_queue: PublishQueue,
}

impl NatsDestination {
    /// Publishes to the stream [`STREAM_DEFAULT`] on these servers. `source` identifies the
    /// messages of this cluster. Use the cluster id, or a name of 1 to 64 letters, digits, `-`, `_`
    /// and `.`.
    ///
    /// # Errors
    /// The source contains other characters, is empty or is too long.
    pub fn new(target: NatsTarget, source: impl Into<String>) -> Result<Self, SettingError> {
        let source = source.into();
        let is_allowed = |c: char| is_name_char(c) || c == '.';
        if source.is_empty() || source.len() > NAME_LEN_MAX || !source.chars().all(is_allowed) {
            let allowed = "1 to 64 letters, digits, -, _ and .";
            return Err(SettingError { setting: "source", got: source, allowed });
        }
        let settings = StreamSettings {
            source,
            stream: STREAM_DEFAULT.to_owned(),
            subject_prefix: SUBJECT_PREFIX_DEFAULT.to_owned(),
            payload: PayloadFormat::default(),
            duplicate_window: DUPLICATE_WINDOW_DEFAULT,
            replicas: 1,
        };
        Ok(Self {
            target,
            settings,
            connection: None,
            has_connected: false,
            last_position: 0,
            last_message_id: None,
            publish_queue: PublishQueue::default(),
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
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => NatsConnection::open(&self.target).await?,
        };
        self.has_connected = true;
        let end = find_end(&connection.context, &self.settings).await?;
        self.connection = Some(connection);
        (self.last_position, self.last_message_id) = (end.last_position, None);
        Ok(end.stored_upto)
    }

    async fn publish_message(&mut self, message: &Message) -> Result<(), NatsError> {
        let connection =
            self.connection.as_ref().ok_or(NatsError::Lost("not connected".to_owned()))?;
        let id = self.message_id(message);
        let mut publish = PublishMessage::build()
            .payload(self.settings.payload.encode(message))
            .headers(self.headers(message))
            .message_id(&id)
            .expected_stream(&self.settings.stream)
            .expected_last_sequence(self.last_position);
        if let Some(last_id) = self.last_message_id.replace(id) {
            publish = publish.expected_last_message_id(last_id);
        }
        let subject = self.subject(message);
        let ack =
            connection.context.send_publish(subject, publish).await.map_err(NatsError::Publish)?;
        self.last_position += 1;
        self.publish_queue.push(PendingPublish::new(message.sequence(), self.last_position, ack));
        Ok(())
    }

    fn subject(&self, message: &Message) -> String {
        let prefix = &self.settings.subject_prefix;
        match message {
            Message::Event(event) => {
                format!("{prefix}.{}.{}", kind_name(event.kind), event.product)
            }
            Message::Gap { .. } => format!("{prefix}.gap"),
        }
    }

    fn message_id(&self, message: &Message) -> String {
        let (source, sequence) = (&self.settings.source, message.sequence());
        match message {
            Message::Event(_) => format!("{source}-{sequence}"),
            Message::Gap { .. } => format!("{source}-gap-{sequence}"),
        }
    }

    fn headers(&self, message: &Message) -> HeaderMap {
        let mut headers = HeaderMap::new();
        headers.insert(HEADER_SOURCE, self.settings.source.as_str());
        headers.insert(HEADER_SEQUENCE, message.sequence().to_string());
        if let Message::Event(event) = message {
            headers.insert(HEADER_INDEX, event.index.to_string());
            headers.insert(HEADER_TIME, event.time_ms.to_string());
        }
        headers
    }

    /// Drops the connection after an error. So messages that it has queued and not sent yet cannot
    /// arrive later.
    fn disconnect(&mut self, error: NatsError) -> DestinationError {
        self.connection = None;
        self.publish_queue.clear();
        match error {
            // The settings were right, so a certificate has expired or is being replaced. The next
            // attempt reads the files again.
            NatsError::CertificateFile(_) | NatsError::Handshake { .. } if self.has_connected => {
                DestinationError::Transient(Box::new(error))
            }
            _ => error.into(),
        }
    }
}

impl Destination for NatsDestination {
    async fn resume(&mut self) -> Result<Option<u64>, DestinationError> {
        self.publish_queue.clear();
        self.read_stream_end().await.map_err(|error| self.disconnect(error))
    }

    async fn publish(&mut self, message: &Message) -> Result<(), DestinationError> {
        self.publish_message(message).await.map_err(|error| self.disconnect(error))
    }

    async fn wait_stored(&mut self) -> Result<u64, DestinationError> {
        let Some(connection) = &mut self.connection else { return std::future::pending().await };
        let stored = tokio::select! {
            biased;
            stored = self.publish_queue.wait_stored(&self.settings.stream) => stored,
            lost = connection.wait_lost() => Err(lost),
        };
        stored.map_err(|error| self.disconnect(error))
    }

    fn outstanding(&self) -> usize {
        self.publish_queue.len()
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
