//! Accepts connections: plain HTTP on loopback, and HTTPS on any other address.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use axum::Router;
use serde_json::json;
use sluice_access::tls::{NodeTls, TlsFiles};
use sluice_adapter::http::{RequestRules, serve_routes};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

use crate::settings::{HttpsSettings, ShopError, ShopSettings};

/// The time in which a client must complete its handshake, and send its next request.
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

/// The sender of a request. Each request has it as an extension.
#[derive(Clone, Copy, Debug)]
pub(super) struct RequestSource {
    /// If a proxy or a CDN forwards the requests, take this address from its header instead.
    pub(super) address: IpAddr,
    pub(super) is_https: bool,
}

/// Serves the routes on the ports of the settings. Returns only if it cannot open one.
pub(super) async fn serve(settings: &ShopSettings, routes: Router) -> Result<(), ShopError> {
    if let Some(HttpsSettings { listen, certificate, key }) = settings.https.clone() {
        let tls =
            TlsAcceptor::from(NodeTls::load(&TlsFiles { certificate, key, ca: None })?.server);
        tokio::spawn(accept(bind(listen).await?, Some(tls), routes.clone()));
    }
    accept(bind(settings.local).await?, None, routes).await;
    Ok(())
}

async fn bind(address: SocketAddr) -> Result<TcpListener, ShopError> {
    Ok(TcpListener::bind(address)
        .await
        .map_err(|error| format!("cannot listen on {address}: {error}"))?)
}

async fn accept(listener: TcpListener, tls: Option<TlsAcceptor>, routes: Router) {
    loop {
        let (socket, peer) = match listener.accept().await {
            Ok(connection) => connection,
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection; raise the limit of open files");
                tokio::time::sleep(Duration::from_secs(1)).await;
                continue;
            }
        };
        _ = socket.set_nodelay(true);
        let source = RequestSource { address: peer.ip().to_canonical(), is_https: tls.is_some() };
        let tls = tls.clone();
        let routes = routes.clone();
        tokio::spawn(async move {
            let Some(tls) = tls else { return serve_connection(socket, source, routes).await };
            if let Ok(Ok(stream)) = timeout(IDLE_TIMEOUT, tls.accept(socket)).await {
                serve_connection(stream, source, routes).await;
            }
        });
    }
}

async fn serve_connection(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    source: RequestSource,
    routes: Router,
) {
    serve_routes(RULES, stream, IDLE_TIMEOUT, routes, source).await;
}
