//! Accepts connections: plain HTTP on loopback, and HTTPS on any other address.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use axum::Router;
use hyper::Request;
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use sluice_access::tls::{NodeTls, TlsFiles};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

use crate::settings::{HttpsSettings, ShopError, ShopSettings};

/// The time in which a client must complete its handshake, and send the head of its next request.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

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
        let (tls, routes) = (tls.clone(), routes.clone());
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
    let routes = TowerToHyperService::new(routes);
    let service = service_fn(move |mut request: Request<_>| {
        request.extensions_mut().insert(source);
        routes.call(request)
    });
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(IDLE_TIMEOUT);
    // A broken connection concerns only its client.
    _ = http.serve_connection(TokioIo::new(stream), service).await;
}
