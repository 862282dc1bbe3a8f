//! Proxies between the nodes of a cluster. Each node advertises the address of a proxy to its
//! peers. The proxy forwards the data, delays it, or blocks it.
//!
//! The first frame of a connection names the sender, so each direction between two nodes can be
//! blocked separately. The proxy keeps blocked data and forwards it when the direction is
//! unblocked, like a network that retransmits lost packets. A test can also close all connections
//! at that moment. Then the blocked data is lost. Deliberately not here: clients, which do not use
//! these proxies.

use std::collections::BTreeSet;
use std::sync::{Arc, Condvar, Mutex};
use std::thread;
use std::time::Duration;

use serde_json::Value;
use sluice_launcher::cluster::NodeEndpoints;
use sluice_launcher::free_address;
use sluice_testkit::harness::ClusterHarness;
use sluice_testkit::proxy::{Proxy, ProxyAction, ProxyHooks};

use super::PeerNetwork;
use crate::evidence::start_checked_with;

/// Length of a frame header in bytes.
const HEADER_LEN: usize = 16;

/// Offset of the body's length in the frame header.
const LEN_AT: usize = 8;

/// Maximum length of a greeting, which is the first frame on a connection between nodes.
const GREETING_MAX: usize = 64 * 1024;

/// The proxies of a cluster. Dropping them ends all connections.
pub struct PeerProxies {
    endpoints: Vec<NodeEndpoints>,
    proxies: Vec<Proxy>,
    links: Arc<PeerLinks>,
}

/// The faults of all directions, and a signal for their end.
#[derive(Default)]
struct PeerLinks {
    faults: Mutex<LinkFaults>,
    healed: Condvar,
}

#[derive(Default)]
struct LinkFaults {
    /// Blocked directions, as pairs of sender and receiver.
    blocked: BTreeSet<(u64, u64)>,
    /// Delay for all data.
    delay: Duration,
}

/// One connection to a node.
struct PeerHooks {
    links: Arc<PeerLinks>,
    /// The node that has connected. `None` until its greeting has arrived.
    from: Option<u64>,
    to: u64,
}

impl PeerProxies {
    /// Like [`PeerNetwork::cluster`], with more flags for each node.
    pub async fn cluster_with(&self, seed: u64, flags: &[&str]) -> ClusterHarness {
        let flags = [&["--snapshot-every-bytes", "1GiB"], flags].concat();
        start_checked_with(seed, &flags, &self.endpoints, &[]).await
    }

    /// Starts a proxy for each of `nodes` nodes. All directions are open.
    pub fn start(nodes: u64) -> Self {
        let mut network = Self { endpoints: vec![], proxies: vec![], links: Arc::default() };
        for to in 1..=nodes {
            let listen = free_address().unwrap();
            let links = Arc::clone(&network.links);
            let new_hooks = move || PeerHooks { links: Arc::clone(&links), from: None, to };
            let proxy = Proxy::with_hooks(listen, new_hooks);
            let advertise = proxy.address();
            network.endpoints.push(NodeEndpoints { listen, advertise, client_address: None });
            network.proxies.push(proxy);
        }
        network
    }

    /// Delays all data by this time.
    pub fn delay(&self, delay: Duration) {
        self.links.faults.lock().unwrap().delay = delay;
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
        self.links.faults.lock().unwrap().blocked.insert((from, to));
    }

    fn heal(&self, drop_waiting_data: bool) {
        if drop_waiting_data {
            self.proxies.iter().for_each(Proxy::cut_connections);
        }
        *self.links.faults.lock().unwrap() = LinkFaults::default();
        self.links.healed.notify_all();
    }
}

impl Drop for PeerProxies {
    /// Lets the threads of blocked directions end.
    fn drop(&mut self) {
        self.heal(true);
    }
}

impl PeerLinks {
    /// Lets data wait while its direction is blocked, and then for the delay.
    fn pass(self: &Arc<Self>, from: u64, to: u64) -> ProxyAction {
        let links = Arc::clone(self);
        ProxyAction::Pause(Box::new(move || {
            let is_blocked = |faults: &mut LinkFaults| faults.blocked.contains(&(from, to));
            let faults = links.faults.lock().unwrap();
            let delay = links.healed.wait_while(faults, is_blocked).unwrap().delay;
            thread::sleep(delay);
        }))
    }
}

impl ProxyHooks for PeerHooks {
    const CONNECTS_WITH_FIRST_REQUEST: bool = true;

    fn message_len(&self, bytes: &[u8]) -> Option<usize> {
        // A delay for each frame would add up, so only the greeting is a message of its own.
        if self.from.is_some() {
            return Some(bytes.len());
        }
        let len = peer_frame_len(bytes)?;
        assert!(len <= HEADER_LEN + GREETING_MAX, "the first frame is a greeting");
        Some(len)
    }

    fn on_request(&mut self, request: &[u8]) -> ProxyAction {
        let from = *self.from.get_or_insert_with(|| sender(request));
        self.links.pass(from, self.to)
    }

    fn on_reply(&mut self, _: &[u8]) -> ProxyAction {
        self.links.pass(self.to, self.from.expect("the greeting has arrived"))
    }
}

/// The length of the frame between nodes at the start of `bytes`, once its header has arrived.
pub fn peer_frame_len(bytes: &[u8]) -> Option<usize> {
    let body_len = bytes.get(LEN_AT..LEN_AT + 4)?.try_into().unwrap();
    Some(HEADER_LEN + u32::from_le_bytes(body_len) as usize)
}

/// The node that sends the greeting, or 0 for an operator.
fn sender(greeting: &[u8]) -> u64 {
    let hello: Value = serde_json::from_slice(&greeting[HEADER_LEN..]).unwrap();
    hello["from"]["node"].as_u64().unwrap_or(0)
}
