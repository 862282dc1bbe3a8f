//! One connection to the NATS servers. It is never reused after an error: the relay opens a new one
//! and reads the stream's end again.
//!
//! The `async-nats` crate would reconnect on its own, but would then wait for acknowledgements that
//! never arrive. Deliberately not here: the messages.

use std::sync::Arc;
use std::time::Duration;

use async_nats::jetstream::Context;
use async_nats::jetstream::context::ContextBuilder;
use async_nats::rustls::ClientConfig;
use async_nats::{ConnectError, ConnectErrorKind, ConnectOptions, Event, ServerAddr};
use sluice_client::certificates::{TlsSettingNames, explain_handshake};
use tokio::sync::watch;

use super::error::NatsError;
use super::target::{NatsTarget, host_and_port};

/// The timeout for connecting, for requests, and for the acknowledgement of a message.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// A connected JetStream context. [`NatsDestination`](super::NatsDestination) owns it, and drops it
/// after any error.
#[derive(Debug)]
pub(super) struct NatsConnection {
    pub(super) context: Context,
    /// The reason why the connection ended. `None` while it is usable.
    failure: watch::Receiver<Option<String>>,
}

impl NatsConnection {
    /// Connects to one server of the target, and logs in.
    pub(super) async fn open(
        target: &NatsTarget,
        server: &ServerAddr,
        tls: ClientConfig,
    ) -> Result<Self, NatsError> {
        // With these settings, `async-nats` requires TLS of each server, also of those that it
        // hears of. A plain URL without certificate files leaves the choice to the server.
        let mut options = ConnectOptions::new().tls_client_config(tls);
        if !server.tls_required() && !target.has_certificate_files() {
            options = options.tls_optional();
        }
        if let Some(path) = &target.credentials {
            let unreadable = |source| NatsError::Credentials { path: path.clone(), source };
            let text = sluice_input::read_text_file(path);
            options = text.and_then(|text| options.credentials(&text)).map_err(unreadable)?;
        }
        if let Some((user, password)) = target.user_and_password(server) {
            // A name without a password is a token for other NATS clients. It can also be a user
            // that has no password, so both are sent. A server reads only one of them.
            if password.is_empty() {
                options = options.token(user.clone());
            }
            options = options.user_and_password(user, password);
        }
        let (failure_sender, failure) = watch::channel(None);
        let failure_sender = Arc::new(failure_sender);
        // The relay wants no reconnects. But `async-nats` reads 0 as "no limit", so 1 is the lowest
        // possible limit. It also limits the first connection to one server.
        let client = options
            .name("sluice relay")
            .connection_timeout(REQUEST_TIMEOUT)
            .request_timeout(Some(REQUEST_TIMEOUT))
            .max_reconnects(1)
            .event_callback(move |event| {
                let failure_sender = Arc::clone(&failure_sender);
                async move {
                    if let Some(failure) = failure_in(&event) {
                        failure_sender.send_replace(Some(failure));
                    }
                }
            })
            .connect(server.clone())
            .await
            .map_err(|error| connect_error(server, error))?;
        let context = ContextBuilder::new().timeout(REQUEST_TIMEOUT).build(client);
        Ok(Self { context, failure })
    }

    /// Waits until the connection has ended, and returns the reason.
    pub(super) async fn wait_lost(&mut self) -> NatsError {
        let failure = self.failure.wait_for(Option::is_some).await;
        let reason = failure.ok().and_then(|failure| failure.clone());
        NatsError::Lost(reason.unwrap_or_else(|| "connection closed".to_owned()))
    }
}

/// Classifies the error of an attempt to connect to one server.
fn connect_error(server: &ServerAddr, error: ConnectError) -> NatsError {
    let target = host_and_port(server);
    let names = TlsSettingNames {
        authorities: "--nats-trust",
        client_certificate: "--nats-certificate and --nats-key",
    };
    match (error.kind(), explain_handshake(&error, names)) {
        (ConnectErrorKind::AuthorizationViolation | ConnectErrorKind::Authentication, _) => {
            NatsError::NotAllowed { target }
        }
        (_, Some(why)) => NatsError::Handshake { target, why },
        // The library's own text would name its methods.
        (ConnectErrorKind::Tls, None) if error.to_string().contains("does not offer") => {
            let why = "it does not offer TLS, but the URL or a certificate file requires it";
            NatsError::Handshake { target, why: why.to_owned() }
        }
        (ConnectErrorKind::Tls, None) => NatsError::Handshake { target, why: error.to_string() },
        (_, None) => NatsError::Unreachable { target, source: error },
    }
}

/// Returns the error that this event reports, or `None` if the connection is still usable.
fn failure_in(event: &Event) -> Option<String> {
    match event {
        Event::Disconnected | Event::Closed => Some("the server closed the connection".to_owned()),
        Event::ServerError(error) => Some(error.to_string()),
        Event::ClientError(error) => Some(error.to_string()),
        _ => None,
    }
}
