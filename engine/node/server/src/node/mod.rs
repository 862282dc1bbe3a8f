//! A node. This module creates the threads and queues around the core, and connects them. No other
//! module knows all of them.
//!
//! - `services`: what a node needs before it reads its data
//! - `recovery`: loads a replica from the data directory
//! - `bootstrap`: creates the data directory
//! - `listed_start`, `listed_votes`: how a node of `peers.list` becomes a member, and a voter
//! - `founding`, `old_node_guard`: neither a new nor a restored cluster sells beside an old one
//! - `scheduler`: which thread runs the replica, and which one writes the log
//! - `replica_loop`: the turns of the replica
//! - `peer_port`: loads the cluster secret, and starts the peer thread
//! - `peer_driver` and `operators`: what the replica thread does for peers and operators
//! - `cluster_status`: the cluster as this node sees it
//! - `log_writer`: the writes of the log
//! - `snapshot_worker`: the thread for snapshot files; `background_pace`: it yields to a sale
//! - `event_threads`: the threads for the files of the event stream
//! - `adapters`: the Redis port and the HTTP port; `redis_topology`: what Sentinel answers
//! - `front`: a node with only these two ports
//! - `drain`: how a stopping node gives up its clients
//! - `error`: why a node did not start
//! - `draw_retention`: keeps the events for the proof of a draw
//! - `disk_space`: which requests the free disk space allows
//! - `memory`: the memory limit; `resources`, `warnings`: the state of all members
//! - `readiness`, `capacity`, `clock_monitor`: what the node reports about its condition
//! - `upkeep`: the changes that the settings ask for
//! - `upgrade`: a process that cannot read its data waits for a newer version
//!
//! A node has N net threads, one thread each for the replica, the log, snapshots, peers and the ops
//! port, and three for events. The log store has additional threads of its own. A request goes from
//! a net thread to the replica and then to the log. Only results travel in the other direction.

mod adapters;
mod background_pace;
mod bootstrap;
mod capacity;
mod clock_monitor;
mod cluster_status;
mod disk_space;
mod drain;
mod draw_retention;
mod error;
mod event_threads;
mod founding;
mod front;
mod listed_start;
mod listed_votes;
mod log_writer;
mod memory;
mod old_node_guard;
mod operators;
mod peer_driver;
mod peer_port;
mod readiness;
mod recovery;
mod redis_topology;
mod replica_loop;
mod resources;
mod scheduler;
mod services;
mod snapshot_worker;
mod upgrade;
mod upkeep;
mod warnings;

use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{self, SyncSender};
use std::thread::{Builder, JoinHandle};

use crossbeam_queue::{ArrayQueue, SegQueue};
use sluice_access::FileWatcher;
use sluice_core::frontend::FILE_READS_MAX;
use sluice_core::published::{PublishedState, RECENT_ENTRY_BYTES_MAX};
use sluice_core::replica::{CHUNK_LEN, LOG_STEPS_MAX, Replica, ReplicaConfig};
use sluice_core::session::ServerInfo;
use sluice_core::stream::RecentEvents;
use sluice_protocol::{ClusterId, NodeId};
use sluice_storage::data_dir::DataDir;
use sluice_storage::events::EventReader;
use sluice_storage::failpoint::{self, Point};
use sluice_storage::snapshot::SnapshotReader;
use sluice_storage::wal::LogStore;

use self::adapters::AdapterPorts;
pub use self::bootstrap::{BootstrapError, bootstrap_cluster, join_cluster};
use self::disk_space::DiskSpace;
pub use self::error::NodeError;
use self::event_threads::EventThreads;
pub use self::front::{FrontNode, FrontUpstream};
use self::log_writer::LogWriter;
pub use self::memory::MemoryLimit;
use self::memory::{fit_to_memory, part_of_memory};
use self::peer_driver::PeerDriver;
use self::peer_port::PeerPortParts;
use self::recovery::RecoveredNode;
pub use self::recovery::RecoveryError;
use self::replica_loop::ReplicaLoop;
use self::resources::ResourceMonitor;
use self::scheduler::NodeScheduler;
use self::services::NodeServices;
use self::snapshot_worker::{SnapshotFiles, SnapshotJob, SnapshotQueue};
pub use self::upgrade::report_needed_upgrade;
use crate::backup::source::BackupSource;
use crate::config::{Config, LimitsConfig};
use crate::console::SharedConsole;
use crate::descriptors;
use crate::events::read_queue::EventReadQueue;
use crate::events::writer::EventWriterHandle;
use crate::listener;
use crate::metrics::health::NodeHealth;
use crate::metrics::{Metrics, NodeIdentity};
use crate::net::ClientPort;
use crate::ops::server::{OpsScope, OpsServer};
use crate::peers::{self, PeerOutbox, PeerThread, Rivals};
use crate::shared::{NetHandle, NodeShared};
use crate::statement::StatementBuilder;
use crate::thread_waker::ThreadWaker;

/// Capacity of the queue of reports to the replica thread. The replica thread has far fewer log
/// steps and snapshot jobs in progress.
const REPORT_QUEUE_LEN: usize = 1024;

/// A running node. `start` creates it, and `stop` ends all its threads.
#[derive(Debug)]
pub struct Node {
    shared: Arc<NodeShared>,
    address: SocketAddr,
    ops: OpsServer,
    adapters: AdapterPorts,
    _file_watcher: Option<FileWatcher>,
    data_dir: PathBuf,
    identity: (ClusterId, NodeId),
    nets: Vec<JoinHandle<()>>,
    replica: JoinHandle<()>,
    log_writer: JoinHandle<()>,
    snapshots: JoinHandle<()>,
    events: EventThreads,
    peers: Option<PeerThread>,
}

impl Node {
    /// Starts a node without a console.
    ///
    /// # Errors
    ///
    /// [`NodeError`].
    pub fn start(config: &Config) -> Result<Self, NodeError> {
        Self::start_with(config, None)
    }

    /// Recovers or creates the data directory, and starts all threads. With `peers.list` and an
    /// empty directory, it first waits for the peers, without a time limit.
    ///
    /// # Errors
    ///
    /// [`NodeError`].
    pub fn start_with(config: &Config, console: Option<SharedConsole>) -> Result<Self, NodeError> {
        failpoint::load_plan();
        let config = &fit_to_memory(config);
        let (services, ops, file_watcher) = NodeServices::start(config, OpsScope::Member, console)?;
        let config = &listed_start::prepare(config, &services)?;
        let NodeServices { metrics, access, health, .. } = &services;
        let limits = effective_limits(config, metrics)?;
        let (listener, address) = listen_for_clients(config.node.listen)?;
        let client_port =
            ClientPort::new(listener, &config.node, metrics).map_err(NodeError::Driver)?;
        let peer_listener = config.peers.listen.map(listen_for_peers).transpose()?;
        adapters::check_addresses(config)?;
        let opened = recovery::open(config)?;
        access.keep_revocations_in(&config.node.data.join(services::REVOKED_FILE))?;
        check_recovered(&opened, peer_listener.is_some())?;
        let identity = (opened.identity.cluster, opened.identity.node);
        // `set` fails only if the cell has a value. The metrics are new, so it is empty.
        let _ = metrics.identity.set(NodeIdentity { cluster: identity.0, node: identity.1 });
        let published = Arc::new(new_published(config, &opened));
        metrics.lines.attach(&published);
        let replica_config = replica_config(config, &opened);
        let replica_waker = Arc::<ThreadWaker>::default();
        let rivals = &founding::load_rivals(config, &opened);
        let peer_port = PeerPortParts { access, metrics, health, rivals, waker: &replica_waker };
        let peer_parts =
            peer_listener.map(|listener| peer_port.start(config, &opened, listener, address));
        let (inbox, outbox, peer_thread) = match peer_parts.transpose()? {
            Some((inbox, outbox, thread)) => (Some(inbox), Some(outbox), Some(thread)),
            None => (None, None, None),
        };
        let event_readers = [opened.events.reader(), opened.events.reader()];
        let for_console = opened.events.reader();
        let (workers, event_queues) = event_threads::new_workers(opened.events);
        let shared = new_shared(config, Arc::clone(&published), services, rivals, event_queues);
        let shared = Arc::new(NodeShared { replica: replica_waker, peer_inbox: inbox, ..shared });
        founding::wait_for_calls(config, &shared);
        let replica = Replica::new(replica_config, opened.recovered, published)
            .map_err(|error| RecoveryError::Storage(error.into()))?;
        failpoint::reach(Point::StartReplica);
        set_log_metrics(&shared.metrics, &replica, opened.log_first);
        let data_dir = Arc::new(opened.data_dir);
        let snapshot_files =
            SnapshotFiles::new(opened.snapshots, config.limits.records_expected, opened.hash_key);
        let events = workers.start(&shared, &data_dir, identity.0, config.peers.snapshot_rate)?;
        let (jobs, snapshots) = start_snapshots(config, &shared, &data_dir, snapshot_files)?;
        let scheduler = new_scheduler(config, &shared, replica, opened.log, jobs, outbox);
        let [for_log, for_replica] = [Arc::clone(&scheduler), Arc::clone(&scheduler)];
        let log_writer = spawn("log", &data_dir, move || for_log.run_log_thread())?;
        let replica = spawn("replica", &data_dir, move || for_replica.run_replica_thread())?;
        offer_state(&ops, &shared, identity, config, address, event_readers);
        let (adapters, links) = adapters::start(config, &limits, &shared, &ops, for_console)?;
        let nets = client_port
            .start(&limits, &server_info(identity, &limits), &shared, &(scheduler as _), links)
            .map_err(NodeError::Thread)?;
        Ok(Self {
            adapters,
            _file_watcher: file_watcher,
            shared,
            address,
            ops,
            data_dir: config.node.data.clone(),
            identity,
            nets,
            replica,
            log_writer,
            snapshots,
            events,
            peers: peer_thread,
        })
    }

    /// Returns the address for clients.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the address of the Redis port, unless it is off.
    pub fn redis_address(&self) -> Option<SocketAddr> {
        self.adapters.redis_address
    }

    /// Returns the address of the HTTP port, unless it is off.
    pub fn http_address(&self) -> Option<SocketAddr> {
        self.adapters.http_address
    }

    /// Returns the address for peers, if there is one.
    pub fn peer_address(&self) -> Option<SocketAddr> {
        self.shared.peer_inbox.as_ref().map(|inbox| inbox.address())
    }

    /// Returns the address of the ops port.
    pub fn ops_address(&self) -> SocketAddr {
        self.ops.address()
    }

    /// Returns the ids of the cluster and the node.
    pub fn identity(&self) -> (ClusterId, NodeId) {
        self.identity
    }

    /// Returns the path of the data directory.
    pub fn data_dir(&self) -> &std::path::Path {
        &self.data_dir
    }

    /// Returns the health of the node.
    pub fn health(&self) -> &Arc<NodeHealth> {
        &self.shared.health
    }

    /// Stops the node. It drains its ports, finishes the requests in flight, writes a snapshot, and
    /// ends all threads.
    ///
    /// # Panics
    ///
    /// If a thread has panicked.
    pub fn stop(self) {
        failpoint::reach(Point::StopBegun);
        let AdapterPorts { threads: ports, drain_delay, .. } = &self.adapters;
        drain::drain_ports(ports, &self.shared.health, *drain_delay, || {
            self.shared.must_resign.store(true, Ordering::Release);
            self.shared.replica.wake();
        });
        self.shared.stopping.store(true, Ordering::Release);
        self.shared.replica.wake();
        let EventThreads { gap_filler, file_workers } = self.events;
        gap_filler.thread().unpark();
        let threads = self.nets.into_iter().chain([
            self.replica,
            self.log_writer,
            self.snapshots,
            gap_filler,
        ]);
        for thread in threads {
            thread.join().expect("the threads of a node end without a panic");
        }
        // The net threads need the adapter threads for their last replies.
        drop(self.adapters);
        // All threads that send jobs to the two event threads have ended.
        self.shared.event_writer.stop();
        self.shared.event_read_queue.stop();
        for thread in file_workers {
            thread.join().expect("the threads of a node end without a panic");
        }
        // The peer thread ends after the replica thread, so that it sends its last messages.
        if let Some(peers) = self.peers {
            peers.join().expect("the threads of a node end without a panic");
        }
    }
}

/// Enables the statements and the backups of the ops port.
fn offer_state(
    ops: &OpsServer,
    shared: &Arc<NodeShared>,
    identity: (ClusterId, NodeId),
    config: &Config,
    address: SocketAddr,
    [for_statements, for_backups]: [EventReader; 2],
) {
    let snapshots = SnapshotReader::new(&config.node.data, identity.0);
    let builder = StatementBuilder::new(Arc::clone(shared), identity, snapshots, for_statements);
    ops.set_statement_builder(builder);
    let address = peer_port::advertised_address(&config.node.advertise, address);
    ops.set_backup_source(BackupSource::new(shared, identity, config, address, for_backups));
}

/// Checks that this build can use the recovered state, and that other members can reach the node.
fn check_recovered(opened: &RecoveredNode, has_peer_port: bool) -> Result<(), NodeError> {
    opened.recovered.check_formats().map_err(|error| RecoveryError::Storage(error.into()))?;
    let is_alone = opened.recovered.is_only_member(opened.identity.node.0);
    if has_peer_port || is_alone { Ok(()) } else { Err(NodeError::NoPeerPort) }
}

/// Returns the configured limits, with fewer connections if the process has too few descriptors.
fn effective_limits(config: &Config, metrics: &Metrics) -> Result<LimitsConfig, NodeError> {
    let connections_max = descriptors::connections_max(config)?;
    metrics.connections_max.set(connections_max as u64);
    Ok(LimitsConfig { connections_max, ..config.limits.clone() })
}

/// Starts a thread that uses the data directory. The directory stays locked until the last of these
/// threads has ended.
fn spawn(
    name: &str,
    data_dir: &Arc<DataDir>,
    run: impl FnOnce() + Send + 'static,
) -> Result<JoinHandle<()>, NodeError> {
    let locked_dir = Arc::clone(data_dir);
    let run = move || {
        let _locked_dir = locked_dir;
        run();
    };
    Builder::new().name(name.into()).spawn(run).map_err(NodeError::Thread)
}

/// Starts the thread for snapshot files. Returns the queue of its jobs.
fn start_snapshots(
    config: &Config,
    shared: &Arc<NodeShared>,
    data_dir: &Arc<DataDir>,
    files: SnapshotFiles,
) -> Result<(SyncSender<SnapshotJob>, JoinHandle<()>), NodeError> {
    let (jobs, receiver) = mpsc::sync_channel(snapshot_worker::JOB_QUEUE_LEN);
    let thread_shared = Arc::clone(shared);
    let queue = SnapshotQueue::new(receiver, config.log.snapshot_every_bytes);
    let run = move || snapshot_worker::run(&thread_shared, files, queue);
    Ok((jobs, spawn("snapshots", data_dir, run)?))
}

/// Connects the replica and the log with their queues.
fn new_scheduler(
    config: &Config,
    shared: &Arc<NodeShared>,
    replica: Replica,
    log: Box<dyn LogStore>,
    snapshot_jobs: SyncSender<SnapshotJob>,
    outbox: Option<PeerOutbox>,
) -> Arc<NodeScheduler> {
    let rate_limiter = peers::RateLimiter::new(config.peers.snapshot_rate, CHUNK_LEN as u64);
    let disk_space = DiskSpace::new(&config.node.data, &config.log)
        .with_events_within(part_of_memory(config, 8));
    let replica = ReplicaLoop::new(
        Arc::clone(shared),
        replica,
        snapshot_jobs,
        ResourceMonitor::new(config, disk_space.clone()),
        PeerDriver::new(Arc::clone(shared), outbox, rate_limiter),
        config.stream.lag_alarm_age.as_millis() as u64,
    );
    let log = LogWriter::new(log, disk_space);
    NodeScheduler::new(Arc::clone(shared), replica, log, config.log.write_on_net_thread)
}

/// Returns the information about this node that the handshake sends to clients.
fn server_info((cluster, node): (ClusterId, NodeId), limits: &LimitsConfig) -> ServerInfo {
    ServerInfo { cluster, node, frames_in_flight_max: limits.frames_in_flight_max as usize }
}

/// Opens the port for clients. Returns its address too, because the system may choose the port.
fn listen_for_clients(address: SocketAddr) -> Result<(TcpListener, SocketAddr), NodeError> {
    let to_error = |source| NodeError::Listen { address, flag: "listen", source };
    let listener = listener::listen(address).map_err(to_error)?;
    let local_address = listener.local_addr().map_err(to_error)?;
    Ok((listener, local_address))
}

fn listen_for_peers(address: SocketAddr) -> Result<TcpListener, NodeError> {
    listener::listen(address).map_err(|source| NodeError::ListenForPeers { address, source })
}

/// Creates the empty published state. The rate limits get space for all existing users.
fn new_published(config: &Config, opened: &RecoveredNode) -> PublishedState {
    let records = opened.recovered.ledger.totals().records as usize;
    let keys = config.limits.records_expected.max(records + records / 4);
    let events = RecentEvents::within(part_of_memory(config, 32) as usize);
    let entry_bytes = part_of_memory(config, 32);
    PublishedState::with_recent_events(opened.identity.node, keys, opened.hash_key, events)
        .with_recent_entries(RECENT_ENTRY_BYTES_MAX.min(entry_bytes as usize))
        .with_lookup_index(config.node.lookup_index)
        .with_recent_refusals(config.console.refusals_kept)
}

/// Sets the metrics of the log to the recovered state.
fn set_log_metrics(metrics: &Metrics, replica: &Replica, first_index: u64) {
    let status = replica.status();
    metrics.snapshot_index.set(status.snapshot_index);
    metrics.log_first_index.set(first_index);
    metrics.log_last_index.set(status.last_index);
}

/// Returns the configuration of the replica.
fn replica_config(config: &Config, opened: &RecoveredNode) -> ReplicaConfig {
    ReplicaConfig {
        identity: peer_port::peer_identity(opened),
        seed: opened.nonce,
        stripes: config.node.net_threads,
        snapshot_every_bytes: config.log.snapshot_every_bytes,
        outage_rules: config.time.outage_rules(),
    }
}

fn new_shared(
    config: &Config,
    published: Arc<PublishedState>,
    NodeServices { access, clock, metrics, health }: NodeServices,
    rivals: &Arc<Rivals>,
    (event_writer, event_read_queue): (EventWriterHandle, EventReadQueue),
) -> NodeShared {
    let limits = &config.limits;
    // A frontend never has more than `replica_frames_max` requests in flight. The queue has two
    // slots more, so a push never fails.
    let requests_max = limits.replica_frames_max + 2;
    let nets = (0..config.node.net_threads).map(|_| NetHandle {
        completed: ArrayQueue::new(requests_max),
        event_read_results: ArrayQueue::new(FILE_READS_MAX),
        accepted: SegQueue::new(),
        waker: Arc::default(),
        needs_recheck: AtomicBool::new(false),
    });
    NodeShared {
        published,
        access,
        clock,
        metrics,
        health,
        sentinel: adapters::new_sentinel(config),
        // The queue holds the requests of all frontends, so a push never fails.
        replica_requests: ArrayQueue::new(requests_max * config.node.net_threads),
        replica_items: AtomicU64::new(0),
        nets: nets.collect(),
        // The queue must hold every step in progress, because a failed push panics.
        log_steps: ArrayQueue::new(limits.log_queue_max.max(LOG_STEPS_MAX)),
        reports: ArrayQueue::new(REPORT_QUEUE_LEN),
        freeze_requests: ArrayQueue::new(3),
        replica: Arc::default(),
        event_writer,
        event_read_queue,
        peer_inbox: None,
        rivals: Arc::clone(rivals),
        log_writer: ThreadWaker::default(),
        must_resign: AtomicBool::new(false),
        stopping: AtomicBool::new(false),
        all_answered: AtomicBool::new(false),
        log_done: AtomicBool::new(false),
    }
}
