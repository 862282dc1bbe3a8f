//! Accepts connections, and serves each on one of the door's threads.
//!
//! Each thread has its own runtime and its own connections to the shop, so a request never moves
//! between cores.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use arc_swap::ArcSwap;
use futures_util::future::{BoxFuture, join_all};
use hyper::StatusCode;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use rustls::ServerConfig;
use sluice_access::tls::{NodeTls, TlsFiles};
use sluice_client::{Client, RateLimit};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use super::batching::BATCH_STEPS_MAX;
use super::connection::{DoorThread, IDLE_TIMEOUT, PROTOCOLS, VisitorConnection, http1_settings};
use super::occupancy::AddressOccupancy;
use super::plain_port::PlainPort;
use super::proxy::ShopProxy;
use super::responses::personal;
use super::upload::UploadMemory;
use crate::address::DoorPeer;
use crate::cluster::{EXCHANGE_INTERVAL, exchange_bulletins, follow_rooms};
use crate::door::Door;
use crate::error::DoorError;
use crate::health::{DoorHealth, ShopCondition};
use crate::http_client::tls_for;
use crate::metrics::{DoorFunnel, room_gauge};
use crate::outage::{ShopProbe, report_outages};
use crate::reload::follow_rules;
use crate::settings::DoorSettings;
use crate::shop_health::ShopVerdict;

/// The time limit of a request to the cluster. It covers an election.
const CLUSTER_DEADLINE: Duration = Duration::from_secs(3);

/// How often the door reads its certificate again.
const CERTIFICATE_INTERVAL: Duration = Duration::from_secs(10);

/// How long a stopping door waits for requests that are already on their way to it.
const ARRIVAL_TIME: Duration = Duration::from_millis(500);

/// A door that serves. Dropping it ends all its connections.
pub struct RunningDoor {
    /// The address on which it listens.
    pub address: SocketAddr,
    /// The address on which it redirects to HTTPS.
    pub http_address: Option<SocketAddr>,
    /// The address of its metrics.
    pub metrics_address: Option<SocketAddr>,
    door: Arc<Door>,
    tasks: JoinSet<()>,
    threads: Vec<ThreadHandle>,
}

struct ThreadHandle {
    shared: Arc<DoorThread>,
    runtime: Handle,
    /// The thread ends when this is dropped.
    _alive: oneshot::Sender<()>,
}

impl RunningDoor {
    /// Starts a door. It also starts if the cluster is away, and then keeps protected paths closed.
    ///
    /// # Errors
    /// A setting or a file is wrong, or a port is in use.
    pub fn start(
        settings: DoorSettings,
        client: &Client,
    ) -> BoxFuture<'_, Result<Self, DoorError>> {
        // An `async fn` is compiled in each crate that awaits it, with all tasks that it spawns.
        Box::pin(Self::start_tasks(settings, client))
    }

    /// Reads all files as [`Self::start`] does, and opens no port.
    ///
    /// # Errors
    /// A setting or a file is wrong.
    pub fn check(settings: DoorSettings, client: Client) -> Result<(), DoorError> {
        settings.tls.as_ref().map(load_certificate).transpose()?;
        if let Some(shop) = &settings.upstream {
            tls_for(shop, settings.upstream_trust.as_deref())?;
        }
        ShopProbe::new(&settings)?;
        Door::new(settings, client).map(drop)
    }

    async fn start_tasks(settings: DoorSettings, client: &Client) -> Result<Self, DoorError> {
        let tls = settings.tls.as_ref().map(load_certificate).transpose()?;
        let door = Door::new(settings, client.with_deadline(CLUSTER_DEADLINE))?;
        if let Some(tls) = &tls {
            door.health.lock().set_certificate(tls);
        }
        let tls = tls.map(|loaded| Arc::new(ArcSwap::new(loaded.server)));
        let settings = &door.settings;
        let probe = ShopProbe::new(settings)?;
        let (listener, address) = bind(settings.listen)?;
        let metrics = settings.metrics_listen.map(bind).transpose()?;
        let http = settings.http_listen.map(bind).transpose()?;
        let plain_port = Arc::new(PlainPort::new(address.port(), &settings.acme_clients)?);
        let threads = start_threads(&door)?;

        let mut tasks = JoinSet::new();
        tasks.spawn(follow_rooms(Arc::clone(&door)));
        tasks.spawn(exchange_bulletins(Arc::clone(&door)));
        tasks.spawn(follow_rules(Arc::clone(&door)));
        await_first_news(&door).await;
        if let Some(probe) = probe {
            tasks.spawn(probe.run(Arc::clone(&door)));
            tasks.spawn(report_outages(Arc::clone(&door)));
        } else {
            door.health.lock().shop = ShopCondition::NotWatched;
        }
        if let Some((config, files)) = tls.clone().zip(settings.tls.clone()) {
            tasks.spawn(follow_certificate(Arc::clone(&door), config, files));
        }
        let metrics_address = metrics.map(|(listener, address)| {
            tasks.spawn(serve_metrics(listener, Arc::clone(&door)));
            address
        });
        let targets = threads.iter().map(|it| (Arc::clone(&it.shared), it.runtime.clone()));
        let http_address = http.map(|(listener, address)| {
            tasks.spawn(accept_plain(listener, plain_port, targets.clone().collect()));
            address
        });
        tasks.spawn(accept(listener, tls, targets.collect()));
        Ok(Self { address, http_address, metrics_address, door, tasks, threads })
    }

    /// Returns a function that reads its present health, also while it stops.
    pub fn health_reader(&self) -> impl Fn() -> DoorHealth + use<> {
        let door = Arc::clone(&self.door);
        move || *door.health.lock()
    }

    /// What it has done with its requests so far.
    pub fn funnel(&self) -> DoorFunnel {
        self.door.metrics.funnel()
    }

    /// Fails its health check for the time `delay`. Then it accepts no further connection, and
    /// waits up to the time `limit` until it has sent its responses to their ends.
    pub async fn stop(mut self, delay: Duration, limit: Duration) {
        self.door.is_stopping.store(true, Ordering::Relaxed);
        sleep(delay).await;
        self.tasks.shutdown().await;
        let signals = || self.threads.iter().map(|thread| &thread.shared.closing);
        let ended = || join_all(signals().map(watch::Sender::closed));
        _ = timeout(ARRIVAL_TIME, ended()).await;
        for signal in signals() {
            signal.send_replace(());
        }
        if timeout(limit, ended()).await.is_err() {
            let connections: usize = signals().map(watch::Sender::receiver_count).sum();
            tracing::warn!(connections, "closing the connections that outlast --stop-timeout");
        }
    }
}

fn bind(address: SocketAddr) -> Result<(TcpListener, SocketAddr), DoorError> {
    let open = || {
        let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        let bound = socket.local_addr()?;
        Ok((socket.listen(u16::MAX.into())?, bound))
    };
    open().map_err(|error: std::io::Error| {
        DoorError::Setting(format!("cannot listen on {address}: {error}"))
    })
}

fn start_threads(door: &Arc<Door>) -> Result<Vec<ThreadHandle>, DoorError> {
    let DoorSettings { upstream, upstream_trust, threads, .. } = &door.settings;
    let tls = upstream.as_ref().map(|shop| tls_for(shop, upstream_trust.as_deref())).transpose()?;
    let uploads = UploadMemory::new();
    let start = |nth: usize| -> std::io::Result<_> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .event_interval(BATCH_STEPS_MAX)
            .enable_all()
            .build()?;
        let shop = upstream.as_ref().zip(tls.clone());
        let shared = Arc::new(DoorThread {
            door: Arc::clone(door),
            proxy: shop.map(|(shop, tls)| ShopProxy::new(shop, tls, uploads.clone())),
            closing: watch::Sender::new(()),
        });
        let handle = runtime.handle().clone();
        let (alive, ended) = oneshot::channel();
        std::thread::Builder::new()
            .name(format!("door-{nth}"))
            .spawn(move || runtime.block_on(ended))?;
        Ok(ThreadHandle { shared, runtime: handle, _alive: alive })
    };
    let threads: std::io::Result<_> = (0..*threads).map(start).collect();
    threads.map_err(|error| DoorError::Setting(format!("cannot start the threads: {error}")))
}

/// A door without its keys would send admitted visitors to the waiting page. And the other doors
/// must lower their shares of the shop's rate before this one takes its own.
async fn await_first_news(door: &Door) {
    let news = async {
        while !door.is_informed() {
            sleep(Duration::from_millis(5)).await;
        }
    };
    _ = timeout(CLUSTER_DEADLINE, news).await;
    if door.settings.limits.shop != RateLimit::NONE {
        sleep(3 * EXCHANGE_INTERVAL).await;
    }
}

fn load_certificate(files: &TlsFiles) -> Result<NodeTls, DoorError> {
    let loaded = NodeTls::load(files).map_err(|error| DoorError::Setting(error.to_string()))?;
    let mut config = Arc::unwrap_or_clone(loaded.server);
    config.alpn_protocols = PROTOCOLS.map(<[u8]>::to_vec).into();
    Ok(NodeTls { server: Arc::new(config), ..loaded })
}

/// Only a changed file replaces the settings, because they also keep the sessions for resumption.
async fn follow_certificate(door: Arc<Door>, config: Arc<ArcSwap<ServerConfig>>, files: TlsFiles) {
    let read = || [&files.certificate, &files.key].map(|path| std::fs::read(path).ok());
    let mut loaded = read();
    loop {
        sleep(CERTIFICATE_INTERVAL).await;
        let current = read();
        if current == loaded {
            door.health.lock().has_stale_certificate = false;
            continue;
        }
        let result = load_certificate(&files);
        door.health.lock().has_stale_certificate = result.is_err();
        match result {
            Ok(new) => {
                tracing::info!("loaded a new certificate");
                door.health.lock().set_certificate(&new);
                config.store(new.server);
                loaded = current;
            }
            Err(error) => tracing::warn!("keeping the old certificate: {error}"),
        }
    }
}

async fn await_connection(listener: &TcpListener) -> (TcpStream, SocketAddr) {
    loop {
        match listener.accept().await {
            Ok(connection) => return connection,
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection; raise the limit of open files");
                sleep(Duration::from_millis(200)).await;
            }
        }
    }
}

async fn accept(
    listener: TcpListener,
    tls: Option<Arc<ArcSwap<ServerConfig>>>,
    threads: Vec<(Arc<DoorThread>, Handle)>,
) {
    let occupancy = AddressOccupancy::default();
    for (thread, runtime) in threads.iter().cycle() {
        let (socket, address) = await_connection(&listener).await;
        let peer =
            DoorPeer::new(address.ip(), tls.is_some(), &thread.door.settings.trusted_proxies);
        let Some(slot) = occupancy.for_connection(peer) else { continue };
        _ = socket.set_nodelay(true);
        let Ok(socket) = socket.into_std() else { continue };
        let tls = tls.as_ref().map(|config| TlsAcceptor::from(config.load_full()));
        let connection = VisitorConnection::new(thread, peer, slot);
        runtime.spawn(async move {
            if let Ok(socket) = TcpStream::from_std(socket) {
                connection.serve(socket, tls).await;
            }
        });
    }
}

async fn accept_plain(
    listener: TcpListener,
    port: Arc<PlainPort>,
    threads: Vec<(Arc<DoorThread>, Handle)>,
) {
    let occupancy = AddressOccupancy::default();
    for (thread, runtime) in threads.iter().cycle() {
        let (socket, address) = await_connection(&listener).await;
        let peer = DoorPeer::new(address.ip(), false, &thread.door.settings.trusted_proxies);
        let Some(slot) = occupancy.for_connection(peer) else { continue };
        runtime.spawn(Arc::clone(&port).serve(socket, slot));
    }
}

async fn serve_metrics(listener: TcpListener, door: Arc<Door>) {
    loop {
        let (socket, _) = await_connection(&listener).await;
        let door = Arc::clone(&door);
        let service = service_fn(move |_| {
            let response = personal(StatusCode::OK, "text/plain; version=0.0.4", metrics_of(&door));
            std::future::ready(Ok::<_, Infallible>(response))
        });
        tokio::spawn(http1_settings(IDLE_TIMEOUT).serve_connection(TokioIo::new(socket), service));
    }
}

fn metrics_of(door: &Door) -> String {
    let now_ms = door.clock.now().ms;
    let banned = door.limits.bans.all().iter().filter(|ban| now_ms < ban.until_ms).count();
    let rules = door.rules.load();
    let is_away = rules.rooms.iter().any(|room| room.is_cluster_away.load(Ordering::Relaxed));
    let is_shop_down = matches!(*door.shop.lock(), ShopVerdict::Down { .. });
    let is_stale = door.health.lock().has_stale_rules;
    let guarding = rules.rooms.iter().map(|room| (&*room.sale, room.is_guarding(now_ms)));
    let rooms = room_gauge("room_guarding", "1 if the rules of the room need a badge.", guarding);
    door.metrics.to_text(&[
        ("doors", "The doors of the drop that this one knows.", door.pace.doors().into()),
        ("banned_addresses", "The addresses that have a ban now.", banned as u64),
        ("cluster_away", "1 if the last read of the drop has failed.", is_away.into()),
        ("shop_down", "1 if the probes of this door find the shop down.", is_shop_down.into()),
        ("rules_stale", "1 if the door cannot use the changed rules.", is_stale.into()),
    ]) + &rooms
}
