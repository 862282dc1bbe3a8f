//! The port without TLS of a door that serves HTTPS. No request to it reaches the shop.
//!
//! It redirects everything but the challenges of ACME (RFC 8555, 8.3). An authority sends those to
//! any door of the public name, so each door asks the ACME clients of all hosts.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use hyper::http::request::Parts;
use hyper::http::uri::{Authority, PathAndQuery};
use hyper::service::service_fn;
use hyper::{Method, Request, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::connection::http1_settings;
use super::occupancy::AddressSlot;
use super::responses::{DoorResponse, PRIVATE, error, redirect, with_body};
use crate::error::DoorError;
use crate::host::{HostName, host_of};
use crate::http_client::{SiteClient, SiteUrl, fetch, site_client, tls_for};

const CHALLENGES: &str = "/.well-known/acme-challenge/";

/// Common tokens have 43 characters.
const TOKEN_LEN_MAX: usize = 256;

/// The most open questions to one ACME client. Anybody can cause one, and a host that is down keeps
/// it open for seconds. Each client has its own limit, so that such a host blocks no other.
const QUESTIONS_MAX: usize = 64;

/// How long a connection can last. It has only one request.
const CONNECTION_TIME_MAX: Duration = Duration::from_secs(20);

pub(super) struct PlainPort {
    https_port: u16,
    acme_clients: Vec<AcmeClient>,
}

/// A program such as certbot. It listens only while it asks for a certificate.
struct AcmeClient {
    site: SiteUrl,
    connections: SiteClient,
    questions: Semaphore,
}

impl PlainPort {
    pub(super) fn new(https_port: u16, acme_clients: &[SiteUrl]) -> Result<Self, DoorError> {
        let acme_clients = acme_clients.iter().map(AcmeClient::new).collect::<Result<_, _>>()?;
        Ok(Self { https_port, acme_clients })
    }

    pub(super) async fn serve(self: Arc<Self>, socket: TcpStream, _slot: AddressSlot) {
        let port = &*self;
        let service = service_fn(move |request| port.answer(request.into_parts().0));
        let mut settings = http1_settings(CONNECTION_TIME_MAX);
        let connection = settings.keep_alive(false).serve_connection(TokioIo::new(socket), service);
        _ = timeout(CONNECTION_TIME_MAX, connection).await;
    }

    async fn answer(&self, request: Parts) -> Result<DoorResponse, Infallible> {
        if let Some(token) = token_of(&request) {
            return Ok(self.answer_challenge(token).await);
        }
        let Some(address) = self.secure_address(&request) else {
            let why = "A request needs a path, and a valid header Host.";
            return Ok(error(StatusCode::BAD_REQUEST, "invalid", why));
        };
        let mut response = redirect(&address);
        *response.status_mut() = StatusCode::PERMANENT_REDIRECT;
        Ok(response)
    }

    async fn answer_challenge(&self, token: &str) -> DoorResponse {
        let mut answers: FuturesUnordered<_> =
            self.acme_clients.iter().map(|client| client.ask(token)).collect();
        while let Some(answer) = answers.next().await {
            if let Some(proof) = answer {
                return with_body("application/octet-stream", PRIVATE, proof);
            }
        }
        let why = "No program of --acme-client has answered this challenge.";
        error(StatusCode::NOT_FOUND, "not_found", why)
    }

    fn secure_address(&self, request: &Parts) -> Option<String> {
        let authority: Authority = match request.uri.authority() {
            Some(authority) => authority.clone(),
            None => host_of(&request.headers, false).parse().ok()?,
        };
        let host: HostName = authority.host().parse().ok()?;
        let target = request.uri.path_and_query().map(PathAndQuery::as_str);
        let target = target.filter(|target| target.starts_with('/'))?;
        Some(match authority.port_u16() {
            // A load balancer can map the two usual ports to any ports of the door.
            None | Some(80) => format!("https://{host}{target}"),
            Some(_) => format!("https://{host}:{}{target}", self.https_port),
        })
    }
}

impl AcmeClient {
    fn new(site: &SiteUrl) -> Result<Self, DoorError> {
        let connections = site_client(tls_for(site, None)?);
        Ok(Self { site: site.clone(), connections, questions: Semaphore::new(QUESTIONS_MAX) })
    }

    async fn ask(&self, token: &str) -> Option<Bytes> {
        let _question = self.questions.try_acquire().ok()?;
        let request = Request::get(format!("{}{CHALLENGES}{token}", self.site));
        let response = fetch(&self.connections, request.body(Body::empty()).ok()?).await.ok()?;
        // A proof begins with its token (RFC 8555, 8.1). No other page becomes public.
        let is_proof = response.body().starts_with(format!("{token}.").as_bytes());
        is_proof.then(|| response.into_body())
    }
}

fn token_of(request: &Parts) -> Option<&str> {
    let token = request.uri.path().strip_prefix(CHALLENGES)?;
    let is_base64 = token.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    let is_token = is_base64 && (1..=TOKEN_LEN_MAX).contains(&token.len());
    (is_token && request.method == Method::GET).then_some(token)
}
