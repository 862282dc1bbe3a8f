//! Three simulated nodes in memory. A test can stop them, disconnect them, and make one of them the
//! leader.
//!
//! The test decides which node is the leader. All nodes share one ledger, like replicas of the same
//! log. Deliberately not here: elections and terms.

use std::collections::HashMap;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use sluice_protocol::operation::Operation;
use sluice_protocol::response::{ProductReply, ProductView};
use sluice_protocol::{Answer, ProductId};
use sluice_testkit::fake::groups::FakeGroup;
use sluice_testkit::fake::{
    AT, FakeLedger, FakeServerState, ReceivedRequest, ServerAction, WelcomeSettings, group_replies,
    reservation,
};
use tokio::io::{duplex, split};
use tokio::task::AbortHandle;
use tokio::time::{Instant, sleep};

use crate::connector::{ConnectFuture, Connector, Transport};
use crate::url::ServerAddress;
use crate::{Builder, Cart, CartOutcome, Client, Error, ProductTerms};

/// The addresses of the nodes, starting with node 1.
pub(super) const ADDRESSES: [&str; 3] = ["a:7400", "b:7400", "c:7400"];

/// The maximum number of connection attempts per node in one test. Only a client that reconnects in
/// an endless loop reaches it.
const ATTEMPTS_MAX: usize = 10_000;

/// The capacity of each direction of a connection, in bytes.
const PIPE_CAPACITY: usize = 256 * 1024;

/// What happens to a connection attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NodeReachability {
    Open,
    /// The connection is refused.
    Refuses,
    /// The attempt receives no response, as if the machine were switched off.
    Unresponsive,
}

/// How a node handles requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NodeBehavior {
    /// If the node is the leader, it answers from the ledger. Otherwise it names the leader.
    Normal,
    /// Like `Normal`, but the node also answers reads if it is not the leader.
    FollowerReads,
    /// The node executes requests, but its replies are lost.
    LosesReplies,
    /// The node executes requests, but holds back the replies. When the test has set another
    /// behaviour, the node sends them with its next reply. It answers pings.
    DelaysReplies,
    /// The node answers every request with `Busy` and this retry time in milliseconds.
    Busy(u32),
    /// The node answers all requests with `NotLeader` and does not name a leader, even if its
    /// welcome named one.
    KnowsNoLeader,
    /// The node answers reads. It answers all other requests with `NotLeader`, and does not name a
    /// leader.
    OnlyReads,
}

/// One simulated node. A test can change its behaviour at any time.
#[derive(Debug)]
pub(super) struct FakeNode {
    server: Arc<FakeServerState>,
    reachability: Mutex<NodeReachability>,
    behavior: Arc<Mutex<NodeBehavior>>,
    /// The id of the node that this node considers the leader. 0 if there is none.
    leader: Arc<AtomicU64>,
    /// The tasks that serve the connections.
    connections: Mutex<Vec<AbortHandle>>,
    /// The time of each connection attempt.
    attempt_times: Mutex<Vec<Instant>>,
}

/// The simulated network and its nodes.
#[derive(Debug)]
pub(super) struct FakeCluster {
    nodes: HashMap<String, FakeNode>,
    ledger: Arc<Mutex<FakeLedger>>,
    group: Arc<Mutex<FakeGroup>>,
}

impl FakeCluster {
    /// Creates a cluster with node 1 as the leader.
    pub(super) fn new() -> Arc<Self> {
        let (ledger, group): (Arc<Mutex<FakeLedger>>, Arc<Mutex<FakeGroup>>) =
            (Arc::default(), Arc::default());
        let node = |(address, id): (&&str, u64)| {
            ((*address).to_owned(), FakeNode::new(id, Arc::clone(&ledger), Arc::clone(&group)))
        };
        let nodes = ADDRESSES.iter().zip(1..).map(node).collect();
        let cluster = Self { nodes, ledger: Arc::clone(&ledger), group: Arc::clone(&group) };
        cluster.set_leader(1);
        Arc::new(cluster)
    }

    pub(super) fn node(&self, id: u64) -> &FakeNode {
        &self.nodes[ADDRESSES[id as usize - 1]]
    }

    fn ids() -> impl Iterator<Item = u64> {
        1..=ADDRESSES.len() as u64
    }

    /// Informs all nodes that `leader` is the leader. 0 means that there is none.
    pub(super) fn set_leader(&self, leader: u64) {
        Self::ids().for_each(|id| self.announce_leader(id, leader));
    }

    /// Informs one node that `leader` is the leader. 0 means that there is none.
    pub(super) fn announce_leader(&self, node: u64, leader: u64) {
        self.node(node).leader.store(leader, Ordering::Relaxed);
        let mut welcome = self.node(node).welcome_settings();
        welcome.leader = leader;
        let is_other_node = leader != 0 && leader != node;
        welcome.leader_address =
            if is_other_node { ADDRESSES[leader as usize - 1].to_owned() } else { String::new() };
    }

    /// Connects a client with all three addresses.
    pub(super) async fn connect(self: &Arc<Self>, builder: Builder) -> Client {
        self.try_connect(builder).await.unwrap()
    }

    pub(super) async fn try_connect(self: &Arc<Self>, builder: Builder) -> Result<Client, Error> {
        let connector: Arc<dyn Connector> = Arc::clone(self) as Arc<dyn Connector>;
        builder.connect_over(connector, &format!("sluice://{}", ADDRESSES.join(","))).await
    }

    /// The number of connection attempts per node.
    pub(super) fn connection_attempts(&self) -> [usize; 3] {
        [1, 2, 3].map(|id| self.node(id).attempt_times.lock().unwrap().len())
    }

    /// The number of connection attempts to all nodes in this period.
    pub(super) fn connection_attempts_between(&self, from: Instant, to: Instant) -> usize {
        let count_attempts = |node: &FakeNode| {
            node.attempt_times.lock().unwrap().iter().filter(|at| (from..to).contains(at)).count()
        };
        self.nodes.values().map(count_attempts).sum()
    }

    pub(super) fn ledger(&self) -> MutexGuard<'_, FakeLedger> {
        self.ledger.lock().unwrap()
    }

    /// The consumer group that all nodes share.
    pub(super) fn group(&self) -> MutexGuard<'_, FakeGroup> {
        self.group.lock().unwrap()
    }
}

impl Connector for FakeCluster {
    fn connect(&self, address: &ServerAddress) -> ConnectFuture {
        let node = self.nodes.get(&address.to_string());
        let reachability = node.map_or(NodeReachability::Refuses, |node| node.record_attempt());
        let (client_end, server_end) = duplex(PIPE_CAPACITY);
        match (reachability, node) {
            (NodeReachability::Open, Some(node)) => {
                let server = Arc::clone(&node.server);
                let task = tokio::spawn(async move { server.serve(server_end).await });
                node.connections.lock().unwrap().push(task.abort_handle());
            }
            (NodeReachability::Unresponsive, _) => return Box::pin(std::future::pending()),
            _ => return Box::pin(std::future::ready(Err(io::ErrorKind::ConnectionRefused.into()))),
        }
        let (reader, writer) = split(client_end);
        Box::pin(std::future::ready(Ok(Transport {
            reader: Box::new(reader),
            writer: Box::new(writer),
        })))
    }
}

impl FakeNode {
    fn new(id: u64, ledger: Arc<Mutex<FakeLedger>>, group: Arc<Mutex<FakeGroup>>) -> Self {
        let (behavior, leader) =
            (Arc::new(Mutex::new(NodeBehavior::Normal)), Arc::new(AtomicU64::new(0)));
        let mut handler = NodeHandler {
            id,
            leader: Arc::clone(&leader),
            behavior: Arc::clone(&behavior),
            ledger,
            group,
            withheld: HashMap::new(),
        };
        Self {
            server: FakeServerState::new(
                WelcomeSettings { node: id, ..WelcomeSettings::default() },
                move |request| handler.handle(request),
            ),
            reachability: Mutex::new(NodeReachability::Open),
            behavior,
            leader,
            connections: Mutex::default(),
            attempt_times: Mutex::default(),
        }
    }

    /// Records a connection attempt, and returns how the node reacts to it. If a client reconnects
    /// in an endless loop, the paused clock of the test never advances. The assertion ends such a
    /// test.
    fn record_attempt(&self) -> NodeReachability {
        let mut attempt_times = self.attempt_times.lock().unwrap();
        attempt_times.push(Instant::now());
        assert!(
            attempt_times.len() < ATTEMPTS_MAX,
            "{} connection attempts: the client does not pause between them",
            attempt_times.len()
        );
        *self.reachability.lock().unwrap()
    }

    pub(super) fn welcome_settings(&self) -> MutexGuard<'_, WelcomeSettings> {
        self.server.settings.lock().unwrap()
    }

    pub(super) fn set_reachability(&self, reachability: NodeReachability) {
        *self.reachability.lock().unwrap() = reachability;
    }

    pub(super) fn set_behavior(&self, behavior: NodeBehavior) {
        *self.behavior.lock().unwrap() = behavior;
    }

    /// Simulates SIGKILL: closes all connections and refuses new ones.
    pub(super) async fn kill(&self) {
        self.set_reachability(NodeReachability::Refuses);
        self.close_connections().await;
    }

    /// Closes all connections, and waits until the clients have noticed it.
    pub(super) async fn close_connections(&self) {
        self.connections.lock().unwrap().drain(..).for_each(|connection| connection.abort());
        sleep(Duration::from_millis(1)).await;
    }

    /// Simulates SIGSTOP: the node accepts connections and bytes but does not process them.
    pub(super) fn stop(&self) {
        self.server.stopped.send_replace(true);
    }

    /// Simulates SIGCONT.
    pub(super) fn resume(&self) {
        self.server.stopped.send_replace(false);
    }

    /// All requests that the node has received, except pings.
    pub(super) fn seen(&self) -> Vec<ReceivedRequest> {
        self.server.seen()
    }

    /// The kinds of all received requests, except pings.
    pub(super) fn kinds(&self) -> Vec<Operation> {
        self.server.kinds()
    }

    /// The attempt numbers of all received holds. These are not connection attempts.
    pub(super) fn attempts(&self) -> Vec<u8> {
        self.server.attempts()
    }
}

/// Answers the requests of one node according to its behaviour.
struct NodeHandler {
    id: u64,
    leader: Arc<AtomicU64>,
    behavior: Arc<Mutex<NodeBehavior>>,
    ledger: Arc<Mutex<FakeLedger>>,
    group: Arc<Mutex<FakeGroup>>,
    /// The replies that the node holds back while its behaviour is [`NodeBehavior::DelaysReplies`].
    /// Each connection has its own, because another one can use the same correlation.
    withheld: HashMap<usize, Vec<ServerAction>>,
}

impl NodeHandler {
    fn handle(&mut self, request: &ReceivedRequest) -> ServerAction {
        let behavior = *self.behavior.lock().unwrap();
        let leader = self.leader.load(Ordering::Relaxed);
        let action = match behavior {
            NodeBehavior::Busy(retry_after_ms) => {
                reply_to_all(request, Answer::busy(retry_after_ms))
            }
            NodeBehavior::KnowsNoLeader => reply_to_all(request, Answer::not_leader(0)),
            NodeBehavior::FollowerReads | NodeBehavior::OnlyReads if is_read(request.kind()) => {
                reply_to_all(request, Answer::done(AT, 0))
            }
            NodeBehavior::OnlyReads => reply_to_all(request, Answer::not_leader(0)),
            _ if leader != self.id => reply_to_all(request, Answer::not_leader(leader)),
            _ if is_read(request.kind()) => reply_to_all(request, Answer::done(AT, 0)),
            _ if group_replies::is_about_groups(request.kind()) => {
                group_replies::answer(&mut self.group.lock().unwrap(), request)
            }
            _ => request.reply(&self.ledger.lock().unwrap().answer(request)),
        };
        let withheld = self.withheld.entry(request.connection).or_default();
        match behavior {
            NodeBehavior::LosesReplies => ServerAction::Lose,
            NodeBehavior::DelaysReplies => {
                withheld.push(action);
                ServerAction::Lose
            }
            _ => {
                withheld.push(action);
                ServerAction::Sequence(std::mem::take(withheld))
            }
        }
    }
}

fn is_read(kind: Operation) -> bool {
    matches!(kind, Operation::QueryReservation | Operation::QueryProduct | Operation::ListProducts)
}

/// A reply of the right kind that has the same answer for every item.
fn reply_to_all(request: &ReceivedRequest, answer: Answer) -> ServerAction {
    let count = usize::from(request.header.count);
    match request.kind() {
        kind if group_replies::is_about_groups(kind) => group_replies::refuse(request, answer),
        Operation::QueryReservation => request.reply(&vec![reservation(answer); count]),
        Operation::QueryProduct | Operation::ListProducts => {
            request.reply(&vec![ProductReply { answer, record: some_product().into() }; count])
        }
        _ => request.all(answer),
    }
}

fn some_product() -> ProductView {
    ProductView {
        product: ProductId(7),
        stock: 0,
        free: 0,
        held: 0,
        sold: 0,
        terms: ProductTerms {
            opens_ms: 0,
            closes_ms: 0,
            per_user_limit: 0,
            hold_ms: 1,
            unlimited: false,
        },
        sealed: false,
        retired: false,
        earliest_return_ms: 0,
    }
}

/// The only cart of a user.
pub(super) fn cart(user: u64) -> Cart {
    Cart::new(format!("cart-{user}"), user).item(7, 1)
}

pub(super) async fn hold(client: &Client, user: u64) -> Result<CartOutcome, Error> {
    Ok(client.hold_cart(&cart(user)).await?.outcome)
}

/// Asserts that the cart is held. Returns whether an earlier attempt had already held it.
pub(super) fn held_by_earlier_attempt(outcome: Result<CartOutcome, Error>) -> bool {
    match outcome {
        Ok(CartOutcome::Reserved { repeated, .. }) => repeated,
        other => panic!("expected a hold, got {other:?}"),
    }
}
