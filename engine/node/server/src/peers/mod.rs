//! Connections to the other nodes of the cluster, and requests of operators.
//!
//! - `runtime`: the thread
//! - `frame`: the format of the frames
//! - `handshake`: the first frames of a connection
//! - `secret`, [`join_token`] and `proof`: how members and new nodes prove who they are
//! - `keyring`: the secrets that a node accepts, and their reload
//! - `transport`: TCP with or without TLS
//! - `addresses`: where nodes can be reached
//! - `report`: the resources and the warnings of a node
//! - `queue`: the messages that are to be sent to one peer
//! - `connection`: sends and receives on one connection; `sender`: its sending half
//! - `dial`: maintains the connection to one peer
//! - `entrance` and `accept`: accept connections from peers and operators
//! - `inquiry`: questions to the addresses of `peers.list`; `listed_peers`: those of a member
//! - `formation`: a node without data finds its cluster; `founding`: when it creates a new one
//! - `rivals`: calls from other clusters; `lineage`: how they are related; `fence`: no more sales
//! - `old_nodes`: a restored cluster looks for the old one; `probe`: who answers at an address
//! - `handshake_limits`: what a connection may use before it has proved who it is
//! - [`operator`]: the requests of operators; [`operator_client`] sends them, and `answer` answers
//! - `rate_limiter`: limits the speed of snapshot transfers
//!
//! Each node sends its messages over connections that it opened itself. So two nodes have two
//! connections, one for each direction. Only replies to a particular process
//! ([`PeerMessage::Welcome`] and similar messages) are sent over the connection on which the
//! request arrived. So if two processes use the same node id, for example after a disk was copied,
//! each of them receives only its own replies.
//!
//! This module has its own thread, listener and file descriptors, so clients cannot use up its
//! resources. Every queue is bounded. If a message is dropped, its receiver is reported to Raft as
//! unreachable.
//!
//! Deliberately not here: the meaning of the messages.

mod accept;
mod addresses;
mod answer;
mod connection;
mod dial;
mod entrance;
mod fence;
mod formation;
mod founding;
mod frame;
mod handshake;
mod handshake_limits;
mod inquiry;
pub mod join_token;
mod keyring;
mod lineage;
mod listed_peers;
mod old_nodes;
pub mod operator;
pub mod operator_client;
mod probe;
mod proof;
mod queue;
mod rate_limiter;
mod report;
mod rivals;
mod runtime;
mod secret;
mod sender;
#[cfg(test)]
mod tests;
mod transport;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock, Weak};
use std::thread::JoinHandle;
use std::time::Duration;

use crossbeam_queue::{ArrayQueue, SegQueue};
use parking_lot::Mutex;
use sluice_access::{AUDIT_TARGET, Access};
use sluice_core::replica::peer::{Envelope, PeerIdentity, PeerMessage};
use sluice_protocol::ids::ClusterId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};

pub(crate) use self::addresses::{NodeAddresses, PeerAddresses};
pub(crate) use self::formation::{EmptyNode, NewMember};
pub(crate) use self::keyring::{Keyring, SecretSource};
pub(crate) use self::lineage::Lineage;
pub(crate) use self::old_nodes::{OldNodeFinding, OldNodeSearch, old_node_name};
use self::operator::PendingOperatorRequest;
pub(crate) use self::probe::with_cluster;
pub(crate) use self::queue::PeerQueue;
pub(crate) use self::rate_limiter::RateLimiter;
pub(crate) use self::report::{NodeReport, RedisReport};
pub(crate) use self::rivals::Rivals;
use self::runtime::spawn_with_runtime;
pub(crate) use self::secret::ClusterSecret;
pub(crate) use self::transport::node_tls_config;
use crate::metrics::Metrics;
use crate::metrics::health::NodeHealth;
use crate::thread_waker::ThreadWaker;

/// The maximum number of accepted connections from peers. This is enough for one connection from
/// each peer, and for new connections that replace broken ones.
const PEER_CONNECTIONS_MAX: usize = 40;

/// The maximum number of file descriptors of this module. The accepted connections use up to 88.
/// The others are for one connection to each peer, and for the runtime.
pub(crate) const DESCRIPTORS_MAX: usize =
    PEER_CONNECTIONS_MAX + OPERATOR_REQUESTS_MAX + handshake_limits::HANDSHAKES_MAX + 40;

/// The maximum size of received messages that the replica has not processed yet, in KiB.
const INBOX_KIB: usize = 32 * 1024;

/// The maximum number of operator requests in progress. Each request has its own connection.
const OPERATOR_REQUESTS_MAX: usize = 16;

/// The time from the end of the last connection to a removed peer until its queue and addresses are
/// deleted.
const REMOVED_PEER_RETENTION: Duration = Duration::from_secs(60);

/// A received message. It holds its part of the inbox capacity until it is dropped.
#[derive(Debug)]
pub(crate) struct ReceivedMessage {
    pub(crate) envelope: Envelope,
    _inbox_permit: OwnedSemaphorePermit,
}

/// Lets the peer thread run the replica.
pub(crate) trait MessageScheduler: Send + Sync {
    /// Makes sure that the replica gets the messages that have just arrived, which have this size.
    fn run_for_messages(&self, bytes: usize);
}

/// The received messages and operator requests, and the known addresses. The replica thread, the
/// net threads and the connections share it.
#[derive(Debug)]
pub(crate) struct PeerInbox {
    own_identity: PeerIdentity,
    keyring: Arc<Keyring>,
    rivals: Arc<Rivals>,
    list_warnings: Mutex<Vec<String>>,
    pub(crate) access: Arc<Access>,
    metrics: Arc<Metrics>,
    health: Arc<NodeHealth>,
    address: SocketAddr,
    data_dir: PathBuf,
    queue_bytes_max: usize,
    messages: SegQueue<ReceivedMessage>,
    inbox_capacity: Arc<Semaphore>,
    operator_requests: ArrayQueue<PendingOperatorRequest>,
    /// The queues for replies to the processes that have connected to this node. The key is the
    /// nonce of the process.
    reply_queues: Mutex<BTreeMap<u64, Arc<PeerQueue>>>,
    addresses: watch::Sender<PeerAddresses>,
    report: watch::Sender<Option<NodeReport>>,
    /// Nodes whose addresses are not taken from other nodes: this node, which knows its own
    /// addresses, and removed nodes that have disconnected.
    nodes_to_ignore: Mutex<BTreeSet<u64>>,
    replica: Arc<ThreadWaker>,
    /// It is set when the replica exists.
    pub(crate) scheduler: OnceLock<Weak<dyn MessageScheduler>>,
}

impl PeerInbox {
    /// The address of the peer port, as this machine sees it.
    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// The id of this node.
    pub(crate) fn node(&self) -> u64 {
        self.own_identity.node
    }

    /// The id of the cluster.
    pub(crate) fn cluster(&self) -> ClusterId {
        self.own_identity.cluster
    }

    /// The secret of the cluster.
    pub(crate) fn secret(&self) -> ClusterSecret {
        self.keyring.current()
    }

    /// The problems with the secret and with `peers.list`, for the operator.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let problems = self.list_warnings.lock().clone().into_iter().chain(self.keyring.warning());
        problems.map(|problem| format!("Node {}: {problem}.", self.node())).collect()
    }

    /// Removes the next received message from the inbox.
    pub(crate) fn next_message(&self) -> Option<ReceivedMessage> {
        self.messages.pop()
    }

    /// Removes the next operator request from its queue.
    pub(crate) fn next_operator_request(&self) -> Option<PendingOperatorRequest> {
        self.operator_requests.pop()
    }

    /// The addresses of a node.
    pub(crate) fn node_addresses(&self, node: u64) -> Option<NodeAddresses> {
        self.addresses.borrow().get(node).cloned()
    }

    /// All known addresses.
    pub(crate) fn addresses(&self) -> PeerAddresses {
        self.addresses.borrow().clone()
    }

    /// Sends the report of this node to its peers, if it has changed.
    pub(crate) fn set_report(&self, report: NodeReport) {
        self.report.send_if_modified(|last| last.replace(report) != *last);
    }

    fn learn_revocations(&self, report: &NodeReport) {
        if self.access.accounts.revoke(&report.revoked_tokens) {
            tracing::info!(target: AUDIT_TARGET, "another member has reported revoked tokens");
        }
    }

    /// Stores addresses that another node has sent.
    fn learn_addresses(&self, other: &PeerAddresses) {
        let ignored = self.nodes_to_ignore.lock();
        self.change_addresses(|addresses| addresses.merge(other, &ignored));
    }

    /// Changes the addresses. If `change` returns true, they are saved and sent to every peer.
    fn change_addresses(&self, change: impl FnOnce(&mut PeerAddresses) -> bool) {
        self.addresses.send_if_modified(change);
    }

    /// Passes a message of `len` bytes to the replica thread. Waits until the inbox has enough
    /// capacity.
    async fn deliver(&self, envelope: Envelope, len: usize) {
        let kib = u32::try_from(len / 1024 + 1).expect("a message is far shorter than 4 TiB");
        let permit = Arc::clone(&self.inbox_capacity)
            .acquire_many_owned(kib)
            .await
            .expect("the semaphore is never closed");
        self.messages.push(ReceivedMessage { envelope, _inbox_permit: permit });
    }

    fn run_replica(&self, received_bytes: usize) {
        if let Some(scheduler) = self.scheduler.get().and_then(Weak::upgrade) {
            scheduler.run_for_messages(received_bytes);
        }
    }

    fn wake_replica(&self) {
        self.replica.wake();
    }
}

/// Sends messages to the peers. The replica thread owns it. It calls [`PeerOutbox::send`] for each
/// message, and then [`PeerOutbox::flush`] once.
#[derive(Debug)]
pub(crate) struct PeerOutbox {
    inbox: Arc<PeerInbox>,
    queues: BTreeMap<u64, Arc<PeerQueue>>,
    addresses: watch::Receiver<PeerAddresses>,
    /// Queues that have received messages since the last flush.
    unflushed: Vec<Arc<PeerQueue>>,
    queues_to_dial: mpsc::UnboundedSender<Arc<PeerQueue>>,
}

impl PeerOutbox {
    /// Queues a message for its receiver.
    pub(crate) fn send(&mut self, envelope: Envelope) {
        let reply_queue = match &envelope.body {
            PeerMessage::Welcome { nonce }
            | PeerMessage::IdentityRequest { nonce }
            | PeerMessage::Refused { nonce, .. } => {
                self.inbox.reply_queues.lock().get(nonce).cloned()
            }
            _ => None,
        };
        let queue = reply_queue.unwrap_or_else(|| self.queue_to(envelope.to));
        queue.push(envelope);
        if !self.unflushed.iter().any(|unflushed| Arc::ptr_eq(unflushed, &queue)) {
            self.unflushed.push(queue);
        }
    }

    /// Sends the queued messages.
    pub(crate) fn flush(&mut self) {
        self.unflushed.drain(..).for_each(|queue| queue.flush());
    }

    /// The peers to which messages may have been lost since the last call.
    pub(crate) fn take_failed_peers(&self) -> impl Iterator<Item = u64> + '_ {
        self.queues.values().filter(|queue| queue.take_failed()).map(|queue| queue.node())
    }

    /// Connects to every node whose addresses have become known. In this way, each of these nodes
    /// learns the addresses of this node, and an election does not have to wait for new
    /// connections.
    pub(crate) fn connect_new_peers(&mut self) {
        if !self.addresses.has_changed().unwrap_or(false) {
            return;
        }
        self.addresses.mark_unchanged();
        let nodes: Vec<u64> = self
            .inbox
            .addresses()
            .nodes()
            .filter(|node| *node != self.inbox.own_identity.node)
            .collect();
        for node in nodes {
            self.queue_to(node);
        }
    }

    /// Deletes the queues and addresses of removed nodes that are no longer connected.
    pub(crate) fn remove_peers(&mut self, removed: &[u64]) {
        for node in removed {
            let has_left = |queue: &Arc<PeerQueue>| {
                let status = queue.status();
                !status.is_connected && status.since.elapsed() >= REMOVED_PEER_RETENTION
            };
            if self.queues.get(node).is_some_and(has_left) {
                self.queues.remove(node);
                self.inbox.nodes_to_ignore.lock().insert(*node);
                self.inbox.change_addresses(|addresses| addresses.remove(*node));
            }
        }
    }

    /// The status of the connection to a peer.
    pub(crate) fn connection_status(&self, node: u64) -> Option<queue::PeerConnectionStatus> {
        self.queues.get(&node).map(|queue| queue.status())
    }

    /// The number of messages to a peer that were dropped so far.
    pub(crate) fn dropped_messages(&self, node: u64) -> u64 {
        self.queues.get(&node).map_or(0, |queue| queue.dropped())
    }

    /// Returns the queue to a node. If there is none yet, creates it and connects to the node.
    fn queue_to(&mut self, node: u64) -> Arc<PeerQueue> {
        let inbox = &self.inbox;
        let queues_to_dial = &self.queues_to_dial;
        let queue = self.queues.entry(node).or_insert_with(|| {
            let queue = Arc::new(PeerQueue::new(node, inbox.queue_bytes_max));
            // This fails only if the peer thread has ended, but that thread outlives the replica
            // thread.
            let _ = queues_to_dial.send(Arc::clone(&queue));
            queue
        });
        Arc::clone(queue)
    }
}

/// The arguments of [`start`].
pub(crate) struct PeerThreadConfig {
    pub(crate) listener: TcpListener,
    pub(crate) own_identity: PeerIdentity,
    pub(crate) keyring: Arc<Keyring>,
    pub(crate) rivals: Arc<Rivals>,
    /// `peers.list`.
    pub(crate) list: Vec<String>,
    pub(crate) access: Arc<Access>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) health: Arc<NodeHealth>,
    /// The addresses that this node announces to others.
    pub(crate) own_addresses: NodeAddresses,
    pub(crate) data_dir: PathBuf,
    pub(crate) queue_bytes_max: usize,
    pub(crate) replica: Arc<ThreadWaker>,
}

/// The peer thread. It ends when [`PeerThread::join`] is called or this value is dropped.
#[derive(Debug)]
pub(crate) struct PeerThread {
    _shutdown: mpsc::Sender<()>,
    thread: JoinHandle<()>,
}

impl PeerThread {
    /// Ends the thread and waits for it.
    pub(crate) fn join(self) -> std::thread::Result<()> {
        drop(self._shutdown);
        self.thread.join()
    }
}

/// Starts the peer thread, which accepts connections and connects to the peers.
///
/// # Errors
/// The I/O error if the addresses cannot be saved or the thread cannot be started.
pub(crate) fn start(
    config: PeerThreadConfig,
) -> io::Result<(Arc<PeerInbox>, PeerOutbox, PeerThread)> {
    let PeerThreadConfig { listener, own_identity, own_addresses, data_dir, list, .. } = config;
    let address = listener.local_addr()?;
    let mut addresses = PeerAddresses::load(&data_dir);
    // The current addresses of this node must replace those in the file. `update` does this only if
    // the boot count has grown, so the old entry is removed first. In an older copy of the data
    // directory, the boot counts may be the same.
    addresses.remove(own_identity.node);
    addresses.update(own_identity.node, own_addresses);
    let inbox = Arc::new(PeerInbox {
        own_identity,
        keyring: config.keyring,
        rivals: config.rivals,
        list_warnings: Mutex::default(),
        access: config.access,
        metrics: config.metrics,
        health: config.health,
        address,
        data_dir,
        queue_bytes_max: config.queue_bytes_max,
        messages: SegQueue::new(),
        inbox_capacity: Arc::new(Semaphore::new(INBOX_KIB)),
        operator_requests: ArrayQueue::new(OPERATOR_REQUESTS_MAX),
        reply_queues: Mutex::new(BTreeMap::new()),
        addresses: watch::Sender::new(addresses),
        report: watch::Sender::new(None),
        nodes_to_ignore: Mutex::new(BTreeSet::from([own_identity.node])),
        replica: config.replica,
        scheduler: OnceLock::new(),
    });
    inbox.addresses().save(&inbox.data_dir)?;
    let addresses_to_save = inbox.addresses.subscribe();
    let (queue_sender, queues_to_dial) = mpsc::unbounded_channel();
    let (shutdown_sender, shutdown) = mpsc::channel(1);
    let thread_inbox = Arc::clone(&inbox);
    let thread = spawn_with_runtime(async move || {
        let data_dir = thread_inbox.data_dir.clone();
        tokio::task::spawn_local(save_addresses_loop(data_dir, addresses_to_save));
        tokio::task::spawn_local(Arc::clone(&thread_inbox.keyring).reload_loop());
        if !list.is_empty() {
            tokio::task::spawn_local(listed_peers::follow_list(Arc::clone(&thread_inbox), list));
        }
        serve(thread_inbox, listener, queues_to_dial, shutdown).await;
    })?;
    let mut addresses = inbox.addresses.subscribe();
    // This makes the first call of `connect_new_peers` connect to the nodes from the file.
    addresses.mark_changed();
    let outbox = PeerOutbox {
        inbox: Arc::clone(&inbox),
        queues: BTreeMap::new(),
        addresses,
        unflushed: Vec::new(),
        queues_to_dial: queue_sender,
    };
    Ok((inbox, outbox, PeerThread { _shutdown: shutdown_sender, thread }))
}

/// Saves the addresses whenever they have changed. This is a separate task, so heartbeats and the
/// replica do not wait for the disk.
async fn save_addresses_loop(data_dir: PathBuf, mut receiver: watch::Receiver<PeerAddresses>) {
    while receiver.changed().await.is_ok() {
        let addresses = receiver.borrow_and_update().clone();
        let data_dir = data_dir.clone();
        let result = tokio::task::spawn_blocking(move || addresses.save(&data_dir)).await;
        if let Err(error) = result.map_err(io::Error::from).flatten() {
            tracing::warn!(%error, "cannot save the addresses of the other nodes");
        }
    }
}

/// Accepts connections, and starts a task for each new queue that connects to the peer. Returns
/// when the sender of `shutdown` is dropped.
async fn serve(
    inbox: Arc<PeerInbox>,
    listener: TcpListener,
    mut queues_to_dial: mpsc::UnboundedReceiver<Arc<PeerQueue>>,
    mut shutdown: mpsc::Receiver<()>,
) {
    tokio::task::spawn_local(accept::accept_loop(Arc::clone(&inbox), listener));
    loop {
        tokio::select! {
            Some(queue) = queues_to_dial.recv() => {
                tokio::task::spawn_local(dial::dial_loop(Arc::clone(&inbox), queue));
            }
            _ = shutdown.recv() => return,
        }
    }
}
