//! The threads of the Redis port and the HTTP port. Each thread accepts connections on both ports,
//! makes their TLS handshakes, and serves them.
//!
//! Deliberately not here: the protocols.

use std::io;
use std::net::TcpListener;
use std::sync::Arc;
use std::thread::{Builder, JoinHandle};
use std::time::Duration;

use prometheus_client::metrics::gauge::Gauge;
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use crate::context::{AdapterContext, AdapterNode};
use crate::{http, redis};

/// How long a thread waits after it could not accept a connection, usually for lack of descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);

/// TCP checks after this time without traffic whether the client still exists. Pools keep idle
/// connections for a long time, so the Redis port never closes one for being idle.
const KEEPALIVE_IDLE: Duration = Duration::from_secs(60);

/// The first byte of a TLS handshake.
const TLS_FIRST_BYTE: u8 = 0x16;

/// How many bytes a port with TLS reads and discards from a client without TLS.
const DISCARDED_BYTES_MAX: u64 = 32 * 1024;

/// A thread reads from at most this many sockets before its client sends their commands. So the
/// engine can work on the first commands while the thread reads the next ones.
const SOCKETS_PER_FRAME: usize = 16;

/// The listening sockets. They must be non-blocking. `None` if the port is off.
#[derive(Debug, Default)]
pub struct AdapterListeners {
    /// The Redis port.
    pub redis: Option<TcpListener>,
    /// The HTTP port.
    pub http: Option<TcpListener>,
}

/// The running threads. Dropping this value closes both ports and all their connections.
#[derive(Debug)]
pub struct AdapterThreads {
    stop: watch::Sender<()>,
    threads: Vec<JoinHandle<()>>,
}

/// One of the two ports.
#[derive(Clone, Copy, Debug)]
enum AdapterPort {
    Redis,
    Http,
}

/// Counts a connection in the metrics until it is dropped.
struct ConnectionSlot([Gauge; 2]);

impl AdapterThreads {
    /// Starts `count` threads, or none if both ports are off.
    ///
    /// # Errors
    /// The I/O error if a thread or its runtime cannot be created.
    pub fn start(
        listeners: &AdapterListeners,
        node: &AdapterNode,
        count: usize,
    ) -> io::Result<Self> {
        let ports = [(AdapterPort::Redis, &listeners.redis), (AdapterPort::Http, &listeners.http)];
        let ports: Vec<_> =
            ports.iter().filter_map(|(port, socket)| Some((*port, socket.as_ref()?))).collect();
        let mut running = Self { stop: watch::Sender::new(()), threads: Vec::new() };
        let line_cache = Arc::default();
        for index in 0..if ports.is_empty() { 0 } else { count } {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .max_io_events_per_tick(SOCKETS_PER_FRAME)
                .enable_all()
                .build()?;
            let context = Arc::new(AdapterContext::new(node.clone(), Arc::clone(&line_cache)));
            for (port, listener) in &ports {
                let _runtime = runtime.enter();
                let listener = tokio::net::TcpListener::from_std(listener.try_clone()?)?;
                runtime.spawn(accept_loop(*port, listener, Arc::clone(&context)));
            }
            let mut stop = running.stop.subscribe();
            let run = move || drop(runtime.block_on(stop.changed()));
            running.threads.push(Builder::new().name(format!("adapter-{index}")).spawn(run)?);
        }
        Ok(running)
    }
}

impl Drop for AdapterThreads {
    fn drop(&mut self) {
        self.stop.send_replace(());
        for thread in self.threads.drain(..) {
            // The panic hook has already reported a panic of the thread.
            let _ = thread.join();
        }
    }
}

async fn accept_loop(
    port: AdapterPort,
    listener: tokio::net::TcpListener,
    context: Arc<AdapterContext>,
) {
    let AdapterNode { metrics, limits, access, .. } = &context.node;
    let (port_connections, too_many) = match port {
        AdapterPort::Redis => (&metrics.redis_connections, redis::TOO_MANY_CONNECTIONS),
        AdapterPort::Http => (&metrics.http_connections, http::TOO_MANY_CONNECTIONS),
    };
    loop {
        let stream = match listener.accept().await {
            Ok((stream, _)) => stream,
            Err(error) => {
                tracing::warn!(%error, ?port, "cannot accept a client connection");
                tokio::time::sleep(ACCEPT_BACKOFF).await;
                continue;
            }
        };
        if metrics.connections_open.get() as usize >= limits.connections_max {
            metrics.connections_refused.inc();
            if access.tls().is_none() {
                // The client gets the reason only if its socket accepts it at once.
                let _: io::Result<usize> = SockRef::from(&stream).send(too_many);
            }
            continue;
        }
        let slot =
            ConnectionSlot::new([metrics.connections_open.clone(), port_connections.clone()]);
        let context = Arc::clone(&context);
        tokio::spawn(async move {
            if let Err(error) = serve(port, stream, context).await {
                tracing::debug!(%error, ?port, "a client connection has failed");
            }
            drop(slot);
        });
        // Established connections must not wait until a flood of new ones has ended.
        tokio::task::yield_now().await;
    }
}

async fn serve(
    port: AdapterPort,
    stream: TcpStream,
    context: Arc<AdapterContext>,
) -> io::Result<()> {
    stream.set_nodelay(true)?;
    SockRef::from(&stream).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE_IDLE))?;
    let Some(tls) = context.node.access.tls() else {
        return serve_protocol(port, stream, context).await;
    };
    // The state of TLS is large. In a box, it costs no memory for connections without TLS.
    Box::pin(async move {
        let handshake = accept_tls(port, stream, TlsAcceptor::from(Arc::clone(&tls.server)));
        let result = timeout(context.node.limits.handshake_timeout, handshake).await;
        let stream = result.unwrap_or_else(|late| Err(late.into())).inspect_err(|_| {
            context.node.metrics.handshakes_failed.inc();
        })?;
        serve_protocol(port, stream, context).await
    })
    .await
}

/// Makes the TLS handshake. A client without TLS gets an error in the protocol of the port.
async fn accept_tls(
    port: AdapterPort,
    mut stream: TcpStream,
    acceptor: TlsAcceptor,
) -> io::Result<TlsStream<TcpStream>> {
    let mut first_byte = [0];
    if stream.peek(&mut first_byte).await? == 0 || first_byte == [TLS_FIRST_BYTE] {
        return acceptor.accept(stream).await;
    }
    let reply = match port {
        AdapterPort::Redis => redis::TLS_REQUIRED,
        AdapterPort::Http => http::TLS_REQUIRED,
    };
    stream.write_all(reply).await?;
    stream.shutdown().await?;
    // If the socket were closed with unread bytes, the reset could destroy the reply.
    tokio::io::copy(&mut stream.take(DISCARDED_BYTES_MAX), &mut tokio::io::sink()).await?;
    Err(io::Error::other("the client does not use TLS"))
}

async fn serve_protocol(
    port: AdapterPort,
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    context: Arc<AdapterContext>,
) -> io::Result<()> {
    match port {
        AdapterPort::Redis => redis::serve(stream, &context).await,
        AdapterPort::Http => Box::pin(http::serve(stream, context)).await,
    }
}

impl ConnectionSlot {
    fn new(gauges: [Gauge; 2]) -> Self {
        for gauge in &gauges {
            gauge.inc();
        }
        Self(gauges)
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        for gauge in &self.0 {
            gauge.dec();
        }
    }
}
