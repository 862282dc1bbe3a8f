//! A connection to the ops port, with or without TLS.
//!
//! The TLS handshake runs during the first read, in the task of the connection. So a slow handshake
//! does not delay other connections. TLS lies above the limits of `bounded`, so the time of the
//! handshake counts towards them.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use axum::Router;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::{Accept, TlsAcceptor};

use super::bounded::{BoundedListener, BoundedStream, spawn_connection};
use super::console;
use super::guard::OpsGuard;
use crate::console::SharedConsole;
use crate::metrics::Metrics;

/// Accepts the connections of the ops port. Each one uses the current certificate of the node.
#[derive(Debug)]
pub(super) struct OpsListener {
    pub(super) listener: BoundedListener,
    pub(super) guard: OpsGuard,
    pub(super) console: Option<SharedConsole>,
}

impl OpsListener {
    /// Serves these routes until the future is dropped.
    pub(super) async fn serve(mut self, routes: Router) {
        loop {
            let stream = self.listener.accept().await;
            let time_extension = stream.time_extension();
            let peer = stream.peer;
            let state = match self.guard.access.tls() {
                None => OpsStreamState::Open(Box::pin(stream)),
                Some(tls) => {
                    let handshake = TlsAcceptor::from(Arc::clone(&tls.server)).accept(stream);
                    OpsStreamState::Handshake(Box::pin(handshake))
                }
            };
            let stream = OpsStream { state, metrics: Arc::clone(&self.guard.metrics) };
            let guard = self.guard.clone();
            let console = self.console.clone();
            spawn_connection(stream, time_extension, &routes, move |head, time_extension| {
                if let Some(proxy) = &guard.proxy {
                    proxy.remove_forged_name(peer, &mut head.headers);
                }
                console::body_limit(&guard, console.as_deref()?, head, time_extension)
            });
        }
    }
}

/// The unencrypted bytes of one connection.
struct OpsStream {
    state: OpsStreamState,
    metrics: Arc<Metrics>,
}

enum OpsStreamState {
    Handshake(Pin<Box<Accept<BoundedStream>>>),
    Open(Pin<Box<dyn OpsIo>>),
    HandshakeFailed,
}

/// A socket, or TLS on a socket.
trait OpsIo: AsyncRead + AsyncWrite + Send {}

impl<T: AsyncRead + AsyncWrite + Send> OpsIo for T {}

impl OpsStream {
    /// Completes the handshake if there is one, and returns the stream.
    fn poll_open(&mut self, context: &mut Context<'_>) -> Poll<io::Result<Pin<&mut dyn OpsIo>>> {
        if let OpsStreamState::Handshake(handshake) = &mut self.state {
            self.state = match ready!(handshake.as_mut().poll(context)) {
                Ok(stream) => OpsStreamState::Open(Box::pin(stream)),
                Err(error) => {
                    self.metrics.handshakes_failed.inc();
                    tracing::debug!(%error, "TLS handshake on the ops port failed");
                    OpsStreamState::HandshakeFailed
                }
            };
        }
        Poll::Ready(match &mut self.state {
            OpsStreamState::Open(stream) => Ok(stream.as_mut()),
            _ => Err(io::Error::other("the TLS handshake failed")),
        })
    }
}

impl AsyncRead for OpsStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(self.poll_open(context))?.poll_read(context, buffer)
    }
}

impl AsyncWrite for OpsStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_open(context))?.poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_open(context))?.poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_open(context))?.poll_shutdown(context)
    }
}
