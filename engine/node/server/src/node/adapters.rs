//! Opens the Redis port and the HTTP port, and connects their threads with the node.
//!
//! Deliberately not here: the protocols (`sluice-adapter`).

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use sluice_access::Access;
use sluice_adapter::{
    AdapterHandle, AdapterLimits, AdapterListeners, AdapterMetrics, AdapterNode, AdapterThreads,
    AdapterUpstream, KnownLeader, LocalConnect, PortLink, RedisTopology, ReplicaStock,
    SentinelState, StockFigures,
};
use sluice_core::published::PublishedState;
use sluice_protocol::ProductKey;
use sluice_protocol::availability::ProductAvailability;
use sluice_storage::events::EventReader;

use super::redis_topology::own_address;
use super::{NodeError, upkeep};
use crate::config::{AdapterAddress, Config, LimitsConfig};
use crate::console::ConsoleNode;
use crate::listener;
use crate::metrics::Metrics;
use crate::ops::server::OpsServer;
use crate::shared::{AcceptedSocket, NodeShared};

/// The running ports.
#[derive(Debug)]
pub(super) struct AdapterPorts {
    pub(super) redis_address: Option<SocketAddr>,
    pub(super) http_address: Option<SocketAddr>,
    pub(super) threads: AdapterThreads,
    pub(super) drain_delay: Duration,
}

struct PublishedStock(Arc<PublishedState>);

impl ReplicaStock for PublishedStock {
    fn applied_index(&self) -> u64 {
        self.0.complete().index
    }

    fn availability(&self, product: &ProductKey) -> Option<ProductAvailability> {
        self.0.availability(product)
    }
}

/// Opens both ports, unless they are off.
pub(super) fn listen(config: &Config) -> Result<AdapterListeners, NodeError> {
    let (redis, http) = open_both(config, listener::listen)?;
    Ok(AdapterListeners { redis, http })
}

/// Calls `open` for the Redis port and for the HTTP port, unless the port is off.
fn open_both<T>(
    config: &Config,
    open: fn(SocketAddr) -> io::Result<T>,
) -> Result<(Option<T>, Option<T>), NodeError> {
    let open_one = |setting: AdapterAddress, default_port, flag| {
        let open =
            |address| open(address).map_err(|source| NodeError::Listen { address, flag, source });
        setting.resolve(config.node.listen, default_port).map(open).transpose()
    };
    let redis = open_one(config.adapters.redis_listen, AdapterAddress::REDIS_PORT, "redis-listen")?;
    let http = open_one(config.adapters.http_listen, AdapterAddress::HTTP_PORT, "http-listen")?;
    Ok((redis, http))
}

/// Checks the addresses before the node loads its data. The ports stay closed during the load, so
/// that a load balancer without probes tries another node at once.
pub(super) fn check_addresses(config: &Config) -> Result<(), NodeError> {
    open_both(config, listener::bind).map(drop)
}

/// Opens both ports, starts their threads, and connects the ops port and the console. Returns a
/// link for each net thread.
pub(super) fn start(
    config: &Config,
    limits: &LimitsConfig,
    shared: &Arc<NodeShared>,
    ops: &OpsServer,
    for_console: EventReader,
) -> Result<(AdapterPorts, Vec<PortLink>), NodeError> {
    let listeners = listen(config)?;
    let metrics = &shared.metrics;
    let threads = config.adapters.threads;
    let published = Arc::clone(&shared.published);
    let upstream = AdapterUpstream::Member(local_connect(Arc::clone(shared)));
    let of_member = shared.peer_inbox.is_some().then(|| Arc::clone(&published));
    let node = AdapterNode {
        leader: Arc::new(move || of_member.as_deref().and_then(known_leader)),
        stock: new_figures(Some(Box::new(PublishedStock(Arc::clone(&published)))), metrics),
        sentinel: Arc::clone(&shared.sentinel),
        ticket_key: Arc::new(move |sale, id| published.ticket_key(sale, id)),
        ..adapter_node(config, limits, &shared.access, metrics, upstream)
    };
    ops.set_adapter(AdapterHandle::new(node.clone()));
    if let Some(console) = ops.console() {
        let of_console = ConsoleNode {
            shared: Arc::clone(shared),
            adapter: AdapterHandle::new(node.clone()),
            ban_reasons: Arc::clone(&node.ban_reasons),
            index_bytes_max: config.console.index_memory,
        };
        console.connect(of_console, for_console).map_err(NodeError::Thread)?;
    }
    let address = |socket: &Option<TcpListener>| {
        socket.as_ref().map(TcpListener::local_addr).transpose().map_err(NodeError::Thread)
    };
    let redis_address = address(&listeners.redis)?;
    let http_address = address(&listeners.http)?;
    if let Some(address) = redis_address {
        let own = shared.sentinel.own_address.get_or_init(|| own_address(config, address, true));
        if shared.peer_inbox.is_none() {
            shared
                .sentinel
                .update(Some(RedisTopology::alone(shared.published.node().0, own.clone())));
        }
    }
    let wakers = shared.nets.iter().map(|net| net.waker.to_waker());
    let (running, links) =
        AdapterThreads::start(&listeners, &node, threads, wakers).map_err(NodeError::Thread)?;
    upkeep::start(config, shared, AdapterHandle::new(node)).map_err(NodeError::Thread)?;
    let drain_delay = config.adapters.drain_delay;
    Ok((AdapterPorts { redis_address, http_address, threads: running, drain_delay }, links))
}

/// Describes a node that has no replica.
pub(super) fn adapter_node(
    config: &Config,
    limits: &LimitsConfig,
    access: &Arc<Access>,
    metrics: &Metrics,
    upstream: AdapterUpstream,
) -> AdapterNode {
    let requests = |port| metrics.port_requests.get_or_create(&[("port", port)]).clone();
    AdapterNode {
        drain: Arc::default(),
        access: Arc::clone(access),
        upstream,
        leader: Arc::new(|| None),
        ticket_key: Arc::new(|_, _| None),
        stock: new_figures(None, metrics),
        stock_keys: config
            .adapters
            .redis_stock_keys
            .iter()
            .filter_map(|it| sluice_input::NamePattern::of_product(it).ok())
            .collect(),
        sentinel: new_sentinel(config),
        stream_key: Some(config.adapters.stream_key.clone()).filter(|key| key != "*"),
        ban_reasons: Arc::new(config.console.ban_reasons.parse().expect("the setting was checked")),
        limits: AdapterLimits {
            connections_max: limits.connections_max,
            deadline: config.adapters.deadline,
            handshake_timeout: limits.handshake_timeout,
            request_timeout: limits.frame_timeout,
            reply_bytes_max: limits.buffer_bytes_max / config.node.net_threads,
        },
        metrics: AdapterMetrics {
            connections_open: metrics.connections_open.clone(),
            connections_refused: metrics.connections_refused.clone(),
            redis_connections: metrics.redis_connections.clone(),
            http_connections: metrics.http_connections.clone(),
            redis_requests: requests("redis"),
            http_requests: requests("http"),
            requests_direct: metrics.port_requests_direct.clone(),
            requests_unanswered: metrics.port_requests_unanswered.clone(),
            logins_refused: metrics.logins_refused.clone(),
            requests_forbidden: metrics.requests_forbidden.clone(),
            handshakes_failed: metrics.handshakes_failed.clone(),
        },
    }
}

pub(super) fn new_sentinel(config: &Config) -> Arc<SentinelState> {
    let adapters = &config.adapters;
    Arc::new(SentinelState::new(adapters.sentinel_names.clone(), adapters.sentinel_closes_all))
}

fn known_leader(published: &PublishedState) -> Option<KnownLeader> {
    match published.leader() {
        0 => None,
        id if id == published.node().0 => Some(KnownLeader::ThisNode),
        id => Some(KnownLeader::Other(id)),
    }
}

fn new_figures(replica: Option<Box<dyn ReplicaStock>>, metrics: &Metrics) -> Arc<StockFigures> {
    let counter = |result| metrics.display_reads.get_or_create(&[("result", result)]).clone();
    Arc::new(StockFigures::new(replica, ["found", "unknown"].map(counter)))
}

/// Returns a function that connects to the net threads in rotation. Such a connection is accepted
/// even if the node has the maximum number of connections.
fn local_connect(shared: Arc<NodeShared>) -> LocalConnect {
    let next_thread = AtomicUsize::new(0);
    Arc::new(move || {
        if shared.is_stopping() {
            return Err(io::Error::other("the node is shutting down"));
        }
        let (client_side, server_side) = UnixStream::pair()?;
        let net = &shared.nets[next_thread.fetch_add(1, Ordering::Relaxed) % shared.nets.len()];
        shared.metrics.connections_open.inc();
        net.add_connection(AcceptedSocket { socket: server_side.into(), tls: None, spare: None });
        Ok(client_side)
    })
}
