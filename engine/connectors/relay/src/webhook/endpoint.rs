//! Signs a request, posts it with HTTP/1.1, and returns the answer. It never follows a redirect.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HOST, RETRY_AFTER, USER_AGENT};
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use sluice_client::certificates::TlsSettingNames;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};
use tokio_rustls::rustls::ClientConfig;

use super::payload::{WebhookPayload, time_since_1970};
use super::secrets::WebhookSecrets;
use super::target::WebhookTarget;
use crate::socket::{DestinationSocket, DestinationTls, SocketError};

const TLS_FLAGS: TlsSettingNames = TlsSettingNames {
    authorities: "--webhook-trust",
    client_certificate: "--webhook-certificate and --webhook-key",
};

/// An unused connection is closed after this time, before a server or a firewall forgets it.
const IDLE_MAX: Duration = Duration::from_secs(1);

/// A relay without events notices within this time that its webhook is down.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// The body of an answer is read only to reuse the connection. This limits its length and its time.
const ANSWER_BODY_MAX: (usize, Duration) = (64 << 10, Duration::from_millis(200));

/// The longest pause for which an endpoint can ask. A wrong date must not stop the relay for years.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(3_600);

#[derive(Clone, Copy)]
pub(super) struct EndpointAnswer {
    pub(super) status: StatusCode,
    pub(super) retry_after: Duration,
}

#[derive(Debug)]
struct EndpointConnection {
    sender: SendRequest<Full<Bytes>>,
    /// Dropping it closes the socket.
    _task: JoinSet<hyper::Result<()>>,
}

#[derive(Debug)]
pub(super) struct WebhookEndpoint {
    pub(super) target: WebhookTarget,
    pub(super) timeout: Duration,
    secrets: WebhookSecrets,
    tls: Option<Arc<ClientConfig>>,
    /// The connection of the last request, and the time of its answer.
    idle: Option<(EndpointConnection, Instant)>,
    /// When the last connection was made. `None` if it has failed.
    reached: Option<Instant>,
}

impl WebhookEndpoint {
    pub(super) fn new(target: WebhookTarget, secrets: WebhookSecrets, timeout: Duration) -> Self {
        Self { target, timeout, secrets, tls: None, idle: None, reached: None }
    }

    /// Tries a connection, unless the last one has succeeded lately. It is closed at once, as it
    /// would occupy a server with one thread.
    pub(super) async fn check(&mut self) -> Result<(), SocketError> {
        self.idle.take_if(|(_, since)| since.elapsed() > IDLE_MAX);
        let is_due = |reached: Instant| self.idle.is_none() && reached.elapsed() > CHECK_INTERVAL;
        if self.reached.is_none_or(is_due) {
            self.connect().await?;
        }
        Ok(())
    }

    /// Makes the next request read the certificate files, and connect again.
    pub(super) fn disconnect(&mut self) {
        self.idle = None;
        self.tls = None;
    }

    pub(super) async fn post(
        &mut self,
        payload: &WebhookPayload,
    ) -> Result<EndpointAnswer, SocketError> {
        let request = self.signed_request(payload)?;
        if let Some((connection, _)) = self.idle.take() {
            match self.exchange(connection, request.clone()).await {
                // A server may close a used connection at any time.
                Err(SocketError::Network(_)) => {}
                result => return result,
            }
        }
        let handshake = http1::handshake(TokioIo::new(self.connect().await?)).await;
        let (sender, driver) = handshake.map_err(|error| SocketError::new(&error, TLS_FLAGS))?;
        let connection = EndpointConnection { sender, _task: JoinSet::from_iter([driver]) };
        self.exchange(connection, request).await
    }

    async fn connect(&mut self) -> Result<Box<dyn DestinationSocket>, SocketError> {
        self.reached = None;
        if self.tls.is_none() {
            self.tls = self.target.tls.as_ref().map(DestinationTls::read).transpose()?;
        }
        let socket = self.target.host.connect(self.tls.clone(), TLS_FLAGS).await?;
        self.reached = Some(Instant::now());
        Ok(socket)
    }

    async fn exchange(
        &mut self,
        mut connection: EndpointConnection,
        request: Request<Full<Bytes>>,
    ) -> Result<EndpointAnswer, SocketError> {
        let sending = async {
            connection.sender.ready().await?;
            connection.sender.send_request(request).await
        };
        let response = timeout(self.timeout, sending).await;
        let response = response.map_err(|_| SocketError::Timeout(self.timeout))?;
        let response = response.map_err(|error| SocketError::new(&error, TLS_FLAGS))?;
        let retry_after = retry_after(&response).unwrap_or_default().min(RETRY_AFTER_MAX);
        let answer = EndpointAnswer { status: response.status(), retry_after };
        let (len_max, time_max) = ANSWER_BODY_MAX;
        let body = Limited::new(response.into_body(), len_max).collect();
        if let Ok(Ok(_)) = timeout(time_max, body).await {
            self.idle = Some((connection, Instant::now()));
        }
        Ok(answer)
    }

    fn signed_request(
        &mut self,
        payload: &WebhookPayload,
    ) -> Result<Request<Full<Bytes>>, SocketError> {
        let timestamp = time_since_1970().as_secs();
        // The file of secrets was valid at the start. So it is being replaced, which is transient.
        let signature = self.secrets.sign(&payload.id, timestamp, &payload.body);
        let mut request = Request::post(&self.target.path_and_query)
            .header(HOST, &self.target.host_header)
            .header(USER_AGENT, concat!("sluice/", env!("CARGO_PKG_VERSION")))
            .header(CONTENT_TYPE, "application/json")
            .header("webhook-id", &payload.id)
            .header("webhook-timestamp", timestamp)
            .header("webhook-signature", signature.map_err(|error| SocketError::Network(error.0))?);
        if let Some(login) = &self.target.authorization {
            request = request.header(AUTHORIZATION, login);
        }
        if let Some(trace) = payload.trace {
            request = request.header("traceparent", trace.to_string());
        }
        Ok(request.body(Full::new(payload.body.clone())).expect("URL and source were checked"))
    }
}

/// Reads `Retry-After`, which is a number of seconds or a date (RFC 9110, 10.2.3).
fn retry_after(response: &Response<Incoming>) -> Option<Duration> {
    let text = response.headers().get(RETRY_AFTER)?.to_str().ok()?;
    match text.parse() {
        Ok(seconds) => Some(Duration::from_secs(seconds)),
        Err(_) => httpdate::parse_http_date(text).ok()?.duration_since(SystemTime::now()).ok(),
    }
}
