//! A cluster of one node, without threads, sockets or files. It has the frontend, the replica and
//! the ledger of a real node, and a real client speaks the protocol with it.

use std::sync::Arc;

use bytes::BytesMut;
use parking_lot::Mutex;
use sluice_client::connector::{ConnectFuture, Connector, Transport};
use sluice_client::{Client, Error, KeySecret, ServerAddress};
use sluice_core::frontend::{Frontend, FrontendLimits, ReplyTarget};
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::ledger::{Image, Ledger};
use sluice_core::published::PublishedState;
use sluice_core::replica::disk::{HardState, LogEntry, Membership, SnapshotMeta};
use sluice_core::replica::peer::PeerIdentity;
use sluice_core::replica::{OutageRules, RecoveredState, Replica, ReplicaActions, ReplicaConfig};
use sluice_core::session::{ServerInfo, ServerSession, SessionEvent};
use sluice_core::time::Moment;
use sluice_protocol::limits::{BUDGET_MS_MAX, FRAMES_IN_FLIGHT_MAX, ITEMS_MAX};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::{ClusterId, NodeId};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};

const NODE: NodeId = NodeId(1);

/// All drops get this secret, so that the same joins give the same draws.
const DROP_SECRET: KeySecret = KeySecret([1; 32]);

/// While a request waits for a log entry, the clock moves by this much.
const WAITING_STEP_MS: u64 = 50;

/// The node answers each frame before it reads the next.
const LIMITS: FrontendLimits = FrontendLimits {
    requests_in_flight_max: ITEMS_MAX,
    items_in_flight_max: 2 * ITEMS_MAX,
    deferred_max: 2 * ITEMS_MAX,
    budget_default_ms: BUDGET_MS_MAX,
    budget_max_ms: BUDGET_MS_MAX,
};

/// A node whose clock moves only on request. A clone is the same node.
#[derive(Clone, Debug)]
pub struct MemoryNode(Arc<Mutex<NodeState>>);

struct NodeState {
    cluster: ClusterId,
    published: Arc<PublishedState>,
    frontend: Frontend,
    replica: Replica,
    now: Moment,
    /// The entries after the last image. `None` before the first one.
    log: Option<Vec<LogEntry>>,
}

impl MemoryNode {
    /// Starts an empty node at this time.
    pub fn start(system_ms: u64) -> Self {
        // Nobody chooses the ids of this node, so its hash tables need no secret.
        let ledger = Ledger::new(LedgerSettings::default(), HashKey::new(1));
        Self::recover(ClusterId(1), ledger, Vec::new(), system_ms)
    }

    /// Starts a node from the ledger of an image, and replays the entries after it.
    ///
    /// # Panics
    /// If the entries do not follow the ledger.
    pub fn recover(
        cluster: ClusterId,
        ledger: Ledger,
        entries: Vec<LogEntry>,
        system_ms: u64,
    ) -> Self {
        let published = Arc::new(PublishedState::new(NODE, 1 << 18, HashKey::new(1)));
        let membership = Membership { voters: vec![NODE.0], ..Membership::default() };
        let index = ledger.index();
        let first_term = u64::from(index > 0);
        let term = entries.last().map_or(first_term, |entry| entry.term);
        let recovered = RecoveredState {
            snapshot: SnapshotMeta { index, term: first_term, membership },
            older_snapshot: 0,
            ledger,
            hard_state: HardState { term, vote: 0, commit: index },
            entries,
            log_reset_index: index,
        };
        let config = ReplicaConfig {
            identity: PeerIdentity { cluster, node: NODE.0, incarnation: 1, boot: 1, nonce: 1 },
            seed: 1,
            stripes: 1,
            snapshot_every_bytes: u64::MAX,
            outage_rules: OutageRules { grace_ms: 0, sync_wait_ms: 0, jump_ms_max: u64::MAX },
        };
        let replica = Replica::new(config, recovered, Arc::clone(&published));
        let mut state = NodeState {
            cluster,
            frontend: Frontend::new(0, Arc::clone(&published), LIMITS),
            published,
            replica: replica.expect("the entries follow the ledger"),
            now: Moment { mono_ms: 1, system_ms },
            log: None,
        };
        state.pass(0);
        Self(Arc::new(Mutex::new(state)))
    }

    /// Creates a client. It needs a runtime with timers.
    ///
    /// # Errors
    /// The client refuses its settings.
    pub fn client(&self) -> Result<Client, Error> {
        // A slow machine must not make a customer give up.
        let patience = std::time::Duration::from_millis(BUDGET_MS_MAX.into());
        Client::builder().deadline(patience).start_over(Arc::new(self.clone()), "rehearsal.invalid")
    }

    /// The time of its clock.
    pub fn now_ms(&self) -> u64 {
        self.0.lock().now.system_ms
    }

    /// Moves the clock to this time, unless it is there already, and returns the new time. A line
    /// takes a step of more than a second for an outage, in which its own time stands still.
    pub fn advance_to(&self, time_ms: u64) -> u64 {
        let mut state = self.0.lock();
        if let step_ms @ 1.. = time_ms.saturating_sub(state.now.system_ms) {
            state.pass(step_ms);
        }
        state.now.system_ms
    }

    /// Reads the ledger without a request.
    pub fn read<T>(&self, read: impl FnOnce(&Ledger) -> T) -> T {
        read(self.0.lock().replica.ledger())
    }

    /// Returns an image of the ledger, and keeps the log from here on.
    pub fn take_image(&self) -> Image {
        let mut state = self.0.lock();
        state.log = Some(Vec::new());
        state.replica.freeze_ledger()
    }

    /// The entries after the last image.
    pub fn log(&self) -> Vec<LogEntry> {
        self.0.lock().log.clone().unwrap_or_default()
    }

    async fn serve(self, mut stream: DuplexStream) -> std::io::Result<()> {
        let frames_in_flight_max = FRAMES_IN_FLIGHT_MAX;
        let cluster = self.0.lock().cluster;
        let info = ServerInfo { cluster, node: NODE, frames_in_flight_max };
        let mut session = ServerSession::new(info);
        let mut received = BytesMut::with_capacity(1 << 16);
        while stream.read_buf(&mut received).await? > 0 {
            session.read_buffer().extend_from_slice(&received);
            received.clear();
            self.0.lock().answer(&mut session);
            stream.write_all(session.outgoing()).await?;
            session.mark_written(session.outgoing().len());
        }
        Ok(())
    }
}

impl Connector for MemoryNode {
    fn connect(&self, _: &ServerAddress) -> ConnectFuture {
        let (near, far) = tokio::io::duplex(1 << 20);
        tokio::spawn(self.clone().serve(far));
        let (reader, writer) = tokio::io::split(near);
        Box::pin(async { Ok(Transport { reader: Box::new(reader), writer: Box::new(writer) }) })
    }
}

impl NodeState {
    fn answer(&mut self, session: &mut ServerSession) {
        loop {
            match session.next_event().expect("the client keeps to the protocol") {
                SessionEvent::Hello { .. } => session.send_welcome(NODE, "", self.now.system_ms),
                SessionEvent::Ping | SessionEvent::Retired { .. } => {}
                SessionEvent::NeedsInput | SessionEvent::AtFrameLimit => return,
                SessionEvent::Request { correlation, budget_ms, items, texts } => {
                    let mut commit;
                    let items = if let RequestItems::CommitDrop(item) = items {
                        commit = *item;
                        commit.secret = DROP_SECRET;
                        RequestItems::CommitDrop(&commit)
                    } else {
                        items
                    };
                    let operation = items.operation();
                    let target =
                        ReplyTarget { connection: 1, correlation, operation, arrived_us: 0 };
                    self.frontend.submit_with_texts(target, (items, texts), budget_ms, self.now);
                    self.pass(0);
                    while !self.frontend.is_drained() {
                        self.pass(WAITING_STEP_MS);
                        self.frontend.expire(self.now);
                    }
                    for reply in self.frontend.drain_replies() {
                        session.send_reply(operation, correlation, &reply.items);
                    }
                }
            }
        }
    }

    /// Lets time pass, and returns when the node has no work left.
    fn pass(&mut self, ms: u64) {
        self.now.mono_ms += ms;
        self.now.system_ms += ms;
        loop {
            self.frontend.drain_outgoing().for_each(|request| self.replica.submit(request));
            let mut actions = ReplicaActions::default();
            self.replica.drive(self.now, &mut actions);
            let is_idle = actions.applied_entries == 0
                && actions.completed.is_empty()
                && actions.log_steps.is_empty();
            actions.completed.into_iter().for_each(|request| self.frontend.complete(request));
            for (number, step) in actions.log_steps {
                self.replica.persisted(number);
                if let Some(log) = &mut self.log {
                    log.extend(step.entries);
                }
            }
            self.frontend.recheck(self.now);
            // The ring may drop only events that are in files.
            let events = &self.published.stream.recent;
            events.set_stored_upto(events.last());
            if is_idle {
                return;
            }
        }
    }
}

impl std::fmt::Debug for NodeState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NodeState").field("now", &self.now).finish_non_exhaustive()
    }
}
