//! Proxies between the nodes of a cluster. Each node advertises the address of a proxy to its
//! peers. The proxy forwards the data, delays it, or blocks it.
//!
//! The first frame of a connection names the sender, so each direction between two nodes can be
//! blocked separately. The proxy keeps blocked data and forwards it when the direction is
//! unblocked, like a network that retransmits lost packets. A test can also close all connections
//! at that moment. Then the blocked data is lost. Deliberately not here: clients, which do not use
//! these proxies.

use std::collections::BTreeSet;
use std::net::TcpListener;
use std::thread;
use std::time::Duration;

use serde_json::Value;
use sluice_launcher::cluster::NodeEndpoints;
use sluice_launcher::free_address;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::watch;
use tokio::task::LocalSet;

use super::ClusterHarness;
use super::network_faults::PeerNetwork;

/// Length of a frame header in bytes.
const HEADER_LEN: usize = 16;

/// Offset of the body's length in the frame header.
const LEN_AT: usize = 8;

/// Maximum length of a greeting, which is the first frame on a connection between nodes.
const GREETING_MAX: usize = 64 * 1024;

/// The current state of all proxies.
#[derive(Clone, Debug, Default)]
struct ProxyState {
    /// Blocked directions, as pairs of sender and receiver.
    blocked: BTreeSet<(u64, u64)>,
    /// Delay for all data.
    delay: Duration,
    /// How often all connections were closed. When this number changes, the proxies close their
    /// connections.
    resets: u64,
}

/// The proxies of a cluster. Dropping them ends all connections.
pub struct PeerProxies {
    endpoints: Vec<NodeEndpoints>,
    state: watch::Sender<ProxyState>,
}

impl PeerProxies {
    /// Like [`PeerNetwork::cluster`], with more flags for each node.
    pub async fn cluster_with(&self, seed: u64, flags: &[&str]) -> ClusterHarness {
        let flags = [&["--snapshot-every-bytes", "1GiB"], flags].concat();
        ClusterHarness::start_checked(seed, &flags, &self.endpoints).await
    }

    /// Starts a proxy for each of `nodes` nodes. All directions are open.
    pub fn start(nodes: u64) -> Self {
        let (state, receiver) = watch::channel(ProxyState::default());
        let mut endpoints = Vec::new();
        let mut listeners = Vec::new();
        for node in 1..=nodes {
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            let (listen, advertise) = (free_address().unwrap(), listener.local_addr().unwrap());
            let endpoint = NodeEndpoints { listen, advertise, client_address: None };
            endpoints.push(endpoint);
            listeners.push((node, listener, endpoint));
        }
        thread::spawn(move || {
            let runtime =
                tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            LocalSet::new().block_on(&runtime, async move {
                for (node, listener, endpoint) in listeners {
                    tokio::task::spawn_local(accept_connections(
                        node,
                        listener,
                        endpoint,
                        receiver.clone(),
                    ));
                }
                let mut receiver = receiver;
                while receiver.changed().await.is_ok() {}
            });
        });
        Self { endpoints, state }
    }

    /// Delays all data by this time.
    pub fn delay(&self, delay: Duration) {
        self.state.send_modify(|state| state.delay = delay);
    }
}

impl PeerNetwork for PeerProxies {
    fn endpoints(&self) -> &[NodeEndpoints] {
        &self.endpoints
    }

    /// Starts a cluster whose run is checked at the end. The checkers need the whole log, and a
    /// snapshot allows a node to delete old log entries. So the snapshot threshold is too high to
    /// be reached during a test.
    async fn cluster(&self, seed: u64) -> ClusterHarness {
        self.cluster_with(seed, &[]).await
    }

    fn block(&self, from: u64, to: u64) {
        self.state.send_modify(|state| {
            state.blocked.insert((from, to));
        });
    }

    fn heal(&self, drop_waiting_data: bool) {
        self.state.send_modify(|state| {
            *state = ProxyState {
                resets: state.resets + u64::from(drop_waiting_data),
                ..ProxyState::default()
            };
        });
    }
}

async fn accept_connections(
    node: u64,
    listener: TcpListener,
    endpoint: NodeEndpoints,
    state: watch::Receiver<ProxyState>,
) {
    listener.set_nonblocking(true).unwrap();
    let listener = tokio::net::TcpListener::from_std(listener).unwrap();
    loop {
        let (stream, _) = listener.accept().await.unwrap();
        let state = state.clone();
        tokio::task::spawn_local(async move {
            // The error can be ignored: both connections are closed now, so both nodes notice it.
            let _ = forward_connection(node, stream, endpoint, state).await;
        });
    }
}

async fn forward_connection(
    to: u64,
    mut stream: TcpStream,
    endpoint: NodeEndpoints,
    mut state: watch::Receiver<ProxyState>,
) -> std::io::Result<()> {
    stream.set_nodelay(true)?;
    let greeting = read_greeting(&mut stream).await?;
    let from = sender(&greeting);
    let resets = state.borrow().resets;
    wait_until_open(&mut state, from, to).await;
    let mut node = TcpStream::connect(endpoint.listen).await?;
    node.set_nodelay(true)?;
    node.write_all(&greeting).await?;
    let (from_read, from_write) = stream.into_split();
    let (to_read, to_write) = node.into_split();
    tokio::select! {
        ended = forward(from_read, to_write, (from, to), state.clone()) => ended,
        ended = forward(to_read, from_write, (to, from), state.clone()) => ended,
        _ = state.wait_for(|state| state.resets != resets) => Ok(()),
    }
}

async fn forward(
    mut read: OwnedReadHalf,
    mut write: OwnedWriteHalf,
    (from, to): (u64, u64),
    mut state: watch::Receiver<ProxyState>,
) -> std::io::Result<()> {
    let mut bytes = vec![0; 64 * 1024];
    loop {
        let len = read.read(&mut bytes).await?;
        if len == 0 {
            return Ok(());
        }
        wait_until_open(&mut state, from, to).await;
        let delay = state.borrow().delay;
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
        write.write_all(&bytes[..len]).await?;
    }
}

/// Waits until the direction from `from` to `to` is open.
async fn wait_until_open(state: &mut watch::Receiver<ProxyState>, from: u64, to: u64) {
    if state.wait_for(|state| !state.blocked.contains(&(from, to))).await.is_err() {
        // The test has ended.
        std::future::pending::<()>().await;
    }
}

async fn read_greeting(stream: &mut TcpStream) -> std::io::Result<Vec<u8>> {
    let mut frame = vec![0; HEADER_LEN];
    stream.read_exact(&mut frame).await?;
    let len = u32::from_le_bytes(frame[LEN_AT..LEN_AT + 4].try_into().unwrap()) as usize;
    assert!(len <= GREETING_MAX, "the first frame is a greeting");
    frame.resize(HEADER_LEN + len, 0);
    stream.read_exact(&mut frame[HEADER_LEN..]).await?;
    Ok(frame)
}

/// The node that sends the greeting, or 0 for an operator.
fn sender(greeting: &[u8]) -> u64 {
    let hello: Value = serde_json::from_slice(&greeting[HEADER_LEN..]).unwrap();
    hello["from"]["node"].as_u64().unwrap_or(0)
}
