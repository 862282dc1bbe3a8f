//! Scenarios with network faults between the nodes of a cluster. They run on any implementation of
//! the network.
//!
//! Callers put load on the cluster during a scenario. Afterwards every answer is audited on every
//! node. A *stale* refusal is one that an old leader gives from outdated state. The audit cannot
//! detect it, because it does not know when a call was made. So the scenarios test for stale
//! refusals separately. Deliberately not here: the implementations of the network
//! ([`proxies`], [`netns`]).

pub mod netns;
pub mod proxies;

use std::time::Duration;

use sluice_audit::InitialTerms;
use sluice_client::{CartOutcome, Client, ProductId, ProductTerms, ReservationId};
use sluice_launcher::ServerProcess;
use sluice_launcher::cluster::NodeEndpoints;
use sluice_testkit::buying::{hold, new_cart};
use sluice_testkit::harness::{ClusterHarness, RunningSale, seed};
use tokio::task::spawn_local;

/// Number of answers that a scenario waits for before, during and after each fault.
pub const ANSWERS: usize = 500;

/// The products on sale: stock, limit, hold time.
pub const PRODUCTS: [InitialTerms; 3] = [
    InitialTerms { stock: 400, per_user_limit: 4, hold_ms: 300 },
    InitialTerms { stock: 60, per_user_limit: 0, hold_ms: 200 },
    InitialTerms { stock: 1_000_000, per_user_limit: 0, hold_ms: 600_000 },
];

/// Number of random changes of the network, and the maximum time between two of them in
/// milliseconds.
const LINK_CHANGES: u64 = 25;
const LINK_CHANGE_MS_MAX: u64 = 250;

/// Deadline of a client that knows only one node.
const SINGLE_NODE_DEADLINE: Duration = Duration::from_secs(3);

/// Interval between two checks of a condition.
const POLL: Duration = Duration::from_millis(5);

/// The network between the nodes. Node ids start at 1.
pub trait PeerNetwork {
    /// The addresses of the nodes.
    fn endpoints(&self) -> &[NodeEndpoints];

    /// Starts a new cluster on this network.
    async fn cluster(&self, seed: u64) -> ClusterHarness;

    /// Blocks all data from `from` to `to`.
    fn block(&self, from: u64, to: u64);

    /// Unblocks all directions. Waiting data arrives now, or is lost if `drop_waiting_data` is set
    /// and the network supports it.
    fn heal(&self, drop_waiting_data: bool);

    /// Blocks all data from the node to other nodes.
    fn block_outgoing(&self, node: u64) {
        self.other_nodes(node).for_each(|other| self.block(node, other));
    }

    /// Blocks all data from other nodes to the node.
    fn block_incoming(&self, node: u64) {
        self.other_nodes(node).for_each(|other| self.block(other, node));
    }

    /// Blocks both directions.
    fn isolate(&self, node: u64) {
        self.block_outgoing(node);
        self.block_incoming(node);
    }

    fn other_nodes(&self, node: u64) -> impl Iterator<Item = u64> {
        (1..=self.endpoints().len() as u64).filter(move |other| *other != node)
    }
}

/// A cluster on a network that can fail, with callers that put load on it.
pub struct NetworkFaultScenario<N> {
    pub harness: ClusterHarness,
    pub network: N,
    pub load: RunningSale,
}

impl<N: PeerNetwork> NetworkFaultScenario<N> {
    pub async fn start(network: N) -> Self {
        let harness = network.cluster(seed()).await;
        let load = harness.start_sale(&PRODUCTS).await;
        let scenario = Self { harness, network, load };
        scenario.wait_for_answers("answers").await;
        scenario
    }

    /// Waits for [`ANSWERS`] more answers. `what` describes them in the error message.
    pub async fn wait_for_answers(&self, what: &str) {
        self.harness.wait(what, self.load.callers.wait_for_answers(ANSWERS)).await;
    }

    /// Waits until another node leads and returns its id.
    async fn wait_for_successor(&self, leader: u64) -> u64 {
        let other = async {
            loop {
                match self.harness.cluster.current_leader().await {
                    Some(now) if now != leader => return now,
                    _ => tokio::time::sleep(POLL).await,
                }
            }
        };
        self.harness.wait("another leader", other).await
    }

    /// Waits until another node leads and answers the callers.
    pub async fn wait_for_answers_of_successor(&self, leader: u64) {
        self.wait_for_successor(leader).await;
        self.wait_for_answers("answers of the new leader").await;
    }

    fn process(&self, node: u64) -> &ServerProcess {
        self.harness.cluster.node(node).process().unwrap()
    }

    /// Unblocks the network and waits for answers. Waiting data is delivered or lost, at random.
    pub async fn heal_and_wait(&self) {
        self.network.heal(self.harness.rng.below(2) == 0);
        self.wait_for_answers("answers").await;
    }

    /// Ends the scenario: unblocks the network, waits for the callers, audits every answer on every
    /// node, and compares the nodes.
    pub async fn finish(self) {
        self.heal_and_wait().await;
        let Self { mut harness, load, network } = self;
        let audit_log = match harness.rng.below(2) {
            0 => harness.wait("all calls to be answered", load.finish()).await,
            _ => harness.abort_callers(load).await,
        };
        harness.audit_on_every_node(&[audit_log]).await;
        harness.stop_and_compare().await;
        drop(network);
    }

    /// Isolates the leader with `break_leader`, waits for a new leader, and frees a unit there.
    /// Then requests this unit from the old leader. That node still sees the unit as held, but must
    /// not refuse the request. Ends the fault with `repair`.
    pub async fn request_at_old_leader(
        &self,
        break_leader: impl FnOnce(&Self, u64),
        repair: impl FnOnce(&Self, u64),
    ) {
        let leader = self.harness.leader().await;
        let (old_client, held) = SingleNodeClient::connect(&self.harness, leader).await;
        break_leader(self, leader);
        // This must happen soon: a leader without contact to its peers steps down after a short
        // time.
        let next = self.wait_for_successor(leader).await;
        client_of_node(&self.harness, next).await.cancel(held, 1).await.unwrap();
        // If the node cannot be reached, the request waits.
        let request = spawn_local(old_client.hold_freed_unit());
        self.wait_for_answers("answers of the new leader").await;
        repair(self, leader);
        self.harness.wait("an answer of the old leader", request).await.unwrap();
    }

    /// The leader loses all contact with other nodes, but still reaches its clients.
    pub async fn isolate_leader(self) {
        self.request_at_old_leader(
            |scenario, leader| scenario.network.isolate(leader),
            |scenario, _| scenario.network.heal(false),
        )
        .await;
        self.finish().await;
    }

    /// The process of the leader is paused for a while.
    pub async fn pause_leader(self) {
        let pause = |scenario: &Self, leader| scenario.process(leader).pause().unwrap();
        self.request_at_old_leader(pause, |scenario, leader| {
            scenario.process(leader).resume().unwrap();
        })
        .await;
        self.finish().await;
    }

    /// The leader is paused, and after it resumes it reaches only clients. It cannot learn that
    /// another node leads.
    pub async fn pause_and_isolate_leader(self) {
        let pause = |scenario: &Self, leader| {
            scenario.network.isolate(leader);
            scenario.process(leader).pause().unwrap();
        };
        self.request_at_old_leader(pause, |scenario, leader| {
            scenario.process(leader).resume().unwrap();
        })
        .await;
        self.finish().await;
    }

    /// The leader can only receive from other nodes, or only send to them.
    pub async fn block_one_direction_of_leaders(self) {
        for _ in 0..2 {
            for block in [N::block_outgoing, N::block_incoming] {
                let leader = self.harness.leader().await;
                block(&self.network, leader);
                self.wait_for_answers_of_successor(leader).await;
                self.heal_and_wait().await;
            }
        }
        self.finish().await;
    }

    /// Blocks and unblocks random directions.
    pub async fn change_links_at_random(&self) {
        for _ in 0..LINK_CHANGES {
            let rng = &self.harness.rng;
            for _ in 0..rng.below(4) {
                let from = 1 + rng.below(3);
                self.network.block(from, 1 + (from + rng.below(2)) % 3);
            }
            // The test does not wait for the cluster to recover before the next change.
            tokio::time::sleep(Duration::from_millis(rng.below(LINK_CHANGE_MS_MAX))).await;
            if rng.below(2) == 0 {
                self.network.heal(rng.below(2) == 0);
            }
        }
    }
}

/// A client that knows only one node.
pub async fn client_of_node(harness: &ClusterHarness, node: u64) -> Client {
    let builder = Client::builder().deadline(SINGLE_NODE_DEADLINE).connections(1);
    builder
        .connect(&harness.node_url(node))
        .await
        .unwrap_or_else(|error| panic!("{error}\n{}", harness.log_output()))
}

/// A client that knows only one node, and a product whose only unit is held.
struct SingleNodeClient {
    client: Client,
    product: ProductId,
}

impl SingleNodeClient {
    const PRODUCT: ProductId = ProductId(77);

    /// Creates the product, holds its only unit, and checks that `node` refuses another
    /// cart. Returns a client of `node`, and the id of the hold.
    async fn connect(harness: &ClusterHarness, node: u64) -> (Self, ReservationId) {
        let client_of_all = harness.client().await;
        let terms = ProductTerms {
            opens_ms: 0,
            closes_ms: 0,
            per_user_limit: 0,
            hold_ms: 600_000,
            unlimited: false,
        };
        assert!(client_of_all.put_product(Self::PRODUCT, 1, terms).await.unwrap().is_done());
        let held = hold(&client_of_all, &new_cart(Self::PRODUCT, 1, 1)).await;
        let client = client_of_node(harness, node).await;
        let outcome = client.hold_cart(&new_cart(Self::PRODUCT, 2, 1)).await.map(|it| it.outcome);
        assert!(matches!(outcome, Ok(CartOutcome::Insufficient { .. })), "{outcome:?}");
        (Self { client, product: Self::PRODUCT }, held.id)
    }

    /// Requests a unit that became free before this request was sent. A refusal would be stale.
    async fn hold_freed_unit(self) {
        let outcome =
            self.client.hold_cart(&new_cart(self.product, 3, 1)).await.map(|it| it.outcome);
        // An error is allowed: the node may say that it does not lead, or that the outcome is
        // unknown.
        assert!(matches!(outcome, Ok(CartOutcome::Reserved { .. }) | Err(_)), "{outcome:?}");
    }
}
