//! Accepts the connections of the door, on a port that only this machine can reach. So the gateway
//! can believe the door's headers.

use std::convert::Infallible;
use std::net::IpAddr;
use std::time::Duration;

use axum::Router;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use serde_json::json;
use sluice_adapter::http::{RequestRules, serve_routes};
use tokio::net::TcpListener;

/// The time in which the door must send its next request on a connection.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

const RULES: RequestRules = RequestRules {
    // A browser also sends the cookies of other programs on the same host.
    head_bytes_max: 64 * 1024,
    body_bytes_max: 4096,
    idle_max: IDLE_TIMEOUT,
    needs_host: true,
    media_type: "application/json",
    document: |fault| json!({ "error": "invalid", "message": fault.detail }).to_string(),
};

/// The sender of a request, as the door has seen it.
#[derive(Clone, Copy, Debug)]
pub(super) struct RequestSource {
    pub(super) is_local: bool,
    pub(super) is_https: bool,
}

impl<S: Sync> FromRequestParts<S> for RequestSource {
    type Rejection = Infallible;

    async fn from_request_parts(request: &mut Parts, _: &S) -> Result<Self, Infallible> {
        let header = |name| request.headers.get(name).and_then(|value| value.to_str().ok());
        let address = header("x-forwarded-for").and_then(|text| text.parse::<IpAddr>().ok());
        Ok(Self {
            is_local: address.is_some_and(|address| address.is_loopback()),
            is_https: header("x-forwarded-proto") == Some("https"),
        })
    }
}

pub(super) async fn serve(listener: TcpListener, routes: Router) {
    loop {
        match listener.accept().await {
            Ok((socket, _)) => {
                _ = socket.set_nodelay(true);
                tokio::spawn(serve_routes(RULES, socket, IDLE_TIMEOUT, routes.clone(), |_| None));
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection; raise the limit of open files");
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        }
    }
}
