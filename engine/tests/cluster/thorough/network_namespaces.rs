//! Three real processes in network namespaces, whose links fail. Their answers during the fault
//! must still be true afterwards, and the nodes must agree.
//!
//! These are the scenarios of `node_faults` with the kernel's network instead of a proxy. Packets
//! are lost, TCP retransmits them and gives up after its own timeouts, and clients can be cut off
//! like nodes. Deliberately not here: high latency between nodes.

use std::time::Duration;

use sluice_client::{ProductId, ProductTerms};
use sluice_launcher::cluster::NodeEndpoints;
use sluice_server::peers::operator::ClusterStatus;
use sluice_testkit::harness::ClusterHarness;
use sluice_testkit::isolation::{IsolatedResource, run_isolated};

use crate::network::netns::{HUB, NetnsNetwork};
use crate::network::{NetworkFaultScenario, PeerNetwork, client_of_node};

/// Entries that the leader must commit while clients do not receive its answers.
const COMMITS_MIN: u64 = 2;

/// Deadline of a call whose answer is lost.
const SHORT_DEADLINE: Duration = Duration::from_millis(500);

/// Products that no other client of the test uses.
const PRODUCTS: [ProductId; 2] = [ProductId(78), ProductId(79)];
const TERMS: ProductTerms = ProductTerms {
    opens_ms: 0,
    closes_ms: 0,
    per_user_limit: 0,
    hold_ms: 600_000,
    unlimited: false,
};

impl PeerNetwork for NetnsNetwork {
    fn endpoints(&self) -> &[NodeEndpoints] {
        &self.endpoints
    }

    async fn cluster(&self, seed: u64) -> ClusterHarness {
        let flags =
            ["--snapshot-every-bytes", "1MiB", "--insecure-plaintext", "--insecure-no-accounts"];
        ClusterHarness::start_with_binary(self.binary.clone(), seed, &flags, self.endpoints()).await
    }

    fn block(&self, from: u64, to: u64) {
        self.block(from, to);
    }

    /// Restores all links. The flag is ignored: unlike a proxy, this network cannot drop data that
    /// waits for delivery. TCP retransmits such data, unless the connection has timed out.
    fn heal(&self, _drop_waiting_data: bool) {
        self.heal();
    }
}

async fn start() -> NetworkFaultScenario<NetnsNetwork> {
    NetworkFaultScenario::start(NetnsNetwork::new(3)).await
}

#[test]
#[ignore = "creates network namespaces"]
fn an_isolated_leader_gives_no_stale_answer() {
    let test = an_isolated_leader_gives_no_stale_answer;
    run_isolated(IsolatedResource::Network, test, async { start().await.isolate_leader().await });
}

#[test]
#[ignore = "creates network namespaces"]
fn a_paused_leader_gives_no_stale_answer_when_it_resumes() {
    let test = a_paused_leader_gives_no_stale_answer_when_it_resumes;
    run_isolated(IsolatedResource::Network, test, async {
        start().await.pause_leader().await;
    });
}

#[test]
#[ignore = "creates network namespaces"]
fn a_paused_leader_that_resumes_isolated_gives_no_stale_answer() {
    let test = a_paused_leader_that_resumes_isolated_gives_no_stale_answer;
    run_isolated(IsolatedResource::Network, test, async {
        start().await.pause_and_isolate_leader().await;
    });
}

#[test]
#[ignore = "creates network namespaces"]
fn a_leader_that_can_only_send_or_only_receive_is_replaced() {
    let test = a_leader_that_can_only_send_or_only_receive_is_replaced;
    run_isolated(IsolatedResource::Network, test, async {
        start().await.block_one_direction_of_leaders().await;
    });
}

#[test]
#[ignore = "creates network namespaces"]
fn random_network_failures_cause_no_wrong_answer() {
    let test = random_network_failures_cause_no_wrong_answer;
    run_isolated(IsolatedResource::Network, test, async {
        let scenario = start().await;
        scenario.change_links_at_random().await;
        scenario.finish().await;
    });
}

#[test]
#[ignore = "creates network namespaces"]
fn an_unplugged_leader_gives_no_stale_answer_when_it_is_back() {
    let test = an_unplugged_leader_gives_no_stale_answer_when_it_is_back;
    run_isolated(IsolatedResource::Network, test, async {
        let scenario = start().await;
        let unplug = |scenario: &NetworkFaultScenario<NetnsNetwork>, leader| {
            scenario.network.disconnect(leader);
        };
        scenario.request_at_old_leader(unplug, |scenario, _| scenario.network.heal()).await;
        scenario.finish().await;
    });
}

#[test]
#[ignore = "creates network namespaces"]
fn requests_take_effect_if_only_their_answers_are_lost() {
    let test = requests_take_effect_if_only_their_answers_are_lost;
    run_isolated(IsolatedResource::Network, test, async {
        let scenario = start().await;
        let leader = scenario.harness.leader().await;
        let follower = 1 + leader % 3;
        let client = client_of_node(&scenario.harness, leader).await;
        assert!(client.put_product(PRODUCTS[0], 1, TERMS).await.unwrap().is_done());
        // The clients run on the hub. So their requests still reach the leader, but the leader's
        // answers are lost.
        scenario.network.block(leader, HUB);
        let outcome = client.with_deadline(SHORT_DEADLINE).put_product(PRODUCTS[1], 1, TERMS).await;
        assert!(outcome.is_err(), "the client received an answer: {outcome:?}");
        let before =
            scenario.harness.wait_for_status(follower, "a follower", |_| true).await.commit;
        let has_committed = |seen: &ClusterStatus| seen.commit >= before + COMMITS_MIN;
        scenario
            .harness
            .wait_for_status(follower, "the leader to commit more entries", has_committed)
            .await;
        assert_eq!(
            scenario.harness.wait_for_status(follower, "a follower", |_| true).await.leader,
            leader
        );
        scenario.heal_and_wait().await;
        assert!(
            client.product(PRODUCTS[1]).await.unwrap().is_some(),
            "{}",
            scenario.harness.log_output()
        );
        scenario.finish().await;
    });
}
