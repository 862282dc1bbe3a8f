//! A front node: the Redis port and the HTTP port without a replica. For the cluster it is an
//! ordinary client with an account. It decides nothing, so it can be killed at any time.

use std::convert::Infallible;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use sluice_access::FileWatcher;
use sluice_adapter::{AdapterUpstream, RedisTopology, SentinelState};
use sluice_client::connector::Connector;
use sluice_client::{Builder, Client, Error};

use super::redis_topology::own_address;
use super::services::NodeServices;
use super::{NodeError, adapters, drain, effective_limits};
use crate::config::Config;
use crate::metrics::health::NodeHealth;
use crate::net::FrontPorts;
use crate::ops::server::{OpsScope, OpsServer};

/// The pause between two checks of the cluster. Each costs the leader one ReadIndex.
const PROBE_INTERVAL: Duration = Duration::from_millis(500);

/// The checked settings with which a front node reaches its cluster.
#[derive(Debug)]
pub struct FrontUpstream {
    url: String,
    builder: Builder,
    connector: Arc<dyn Connector>,
    probe: Client,
}

impl FrontUpstream {
    /// Checks the URL and the credentials in `builder`, without connecting.
    ///
    /// # Errors
    /// The URL, the token or the certificates of the system are invalid.
    ///
    /// # Panics
    /// If it is called outside of a tokio runtime.
    pub fn new(url: &str, builder: Builder, config: &Config) -> Result<Self, Error> {
        let builder = builder.name("sluice-front").deadline(config.adapters.deadline);
        let connector = builder.tcp_connector(url)?;
        let builder = builder.send_at_once().pace_frames();
        let probe = builder.clone().start_over(Arc::clone(&connector), url)?;
        Ok(Self { url: url.to_owned(), builder, connector, probe })
    }
}

/// A running front node. Call `start`, run `watch_cluster`, and end with `stop`.
#[derive(Debug)]
pub struct FrontNode {
    /// The address of the Redis port, unless it is off.
    pub redis_address: Option<SocketAddr>,
    /// The address of the HTTP port, unless it is off.
    pub http_address: Option<SocketAddr>,
    ports: FrontPorts,
    drain_delay: Duration,
    ops: OpsServer,
    health: Arc<NodeHealth>,
    sentinel: Arc<SentinelState>,
    /// A front node knows no other Redis port, so it names itself as the master.
    topology: RedisTopology,
    probe: Client,
    _file_watcher: Option<FileWatcher>,
}

impl FrontNode {
    /// Opens the ports. The cluster does not have to run yet.
    ///
    /// # Errors
    /// [`NodeError`].
    pub fn start(config: &Config, upstream: FrontUpstream) -> Result<Self, NodeError> {
        let (services, ops, file_watcher) = NodeServices::start(config, OpsScope::Front, None)?;
        let NodeServices { access, metrics, health, .. } = services;
        health.set_not_ready("the cluster has not answered yet");
        let FrontUpstream { url, builder, connector, probe } = upstream;
        let upstream = AdapterUpstream::Front(Arc::new(move || {
            let client = builder.clone().start_over(Arc::clone(&connector), &url);
            client.expect("the probe has started with the same settings")
        }));
        let limits = effective_limits(config, &metrics)?;
        let node = adapters::adapter_node(config, &limits, &access, &metrics, upstream);
        let listeners = adapters::listen(config)?;
        let address = |socket: &Option<TcpListener>| {
            socket.as_ref().map(TcpListener::local_addr).transpose().map_err(NodeError::Thread)
        };
        let redis_address = address(&listeners.redis)?;
        let advertised = redis_address.and_then(|address| own_address(config, address, false));
        let topology = RedisTopology::alone(0, advertised);
        node.sentinel.update(Some(topology.clone()));
        Ok(Self {
            redis_address,
            sentinel: Arc::clone(&node.sentinel),
            topology,
            http_address: address(&listeners.http)?,
            ports: FrontPorts::start(listeners, &node, config, &metrics)
                .map_err(NodeError::Thread)?,
            drain_delay: config.adapters.drain_delay,
            ops,
            health,
            probe,
            _file_watcher: file_watcher,
        })
    }

    /// Returns the address of the ops port.
    pub fn ops_address(&self) -> SocketAddr {
        self.ops.address()
    }

    /// Keeps `/readyz` and `/servez` up to date. A probe waits as long as a request does, so a
    /// short fail-over does not take all front nodes out of the load balancer.
    pub async fn watch_cluster(&self) -> Infallible {
        let mut was_ready = None;
        loop {
            // Unlike a ping, a read proves that the leader has a majority.
            let result = self.probe.product(1).await;
            self.sentinel.update(result.is_ok().then(|| self.topology.clone()));
            let has_changed = was_ready.replace(result.is_ok()) != Some(result.is_ok());
            match &result {
                Ok(_) => {
                    self.health.set_ready();
                    self.health.confirm_serving();
                }
                Err(error) => self.health.set_not_ready(format!("cannot use the cluster: {error}")),
            }
            match result {
                _ if !has_changed => {}
                Ok(_) => tracing::info!("ready: the cluster answers"),
                Err(error) => tracing::warn!(%error, "not ready: cannot use the cluster"),
            }
            tokio::time::sleep(PROBE_INTERVAL).await;
        }
    }

    /// Drains the ports, and ends all threads.
    pub fn stop(self) {
        drain::drain_ports(&self.ports.adapters, &self.health, self.drain_delay, || ());
        drop(self.ports);
    }
}
