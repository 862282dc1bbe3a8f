//! Short scenarios for the checkers. Each gives a server the opportunity for a wrong answer that
//! only a deposed leader, a lagging follower, or a blocked disk can cause. The tests contain no
//! assertions about the answers; the checkers decide whether they are correct.
//!
//! In builds with mutants, `bug_bank` runs these scenarios to show that the checkers find the wrong
//! answers. The similar scenarios in `node_faults` cannot show this: they run under load and have
//! their own assertions and an audit, which can fail the test before the checkers run.

use std::time::Duration;

use sluice_checker::recorded_run::ClientEvent;
use sluice_client::{
    CartOutcome, Client, ProductId, ProductTerms, ReadFrom, ReservationId, UserId,
};
use sluice_model::history::RecordedCall;
use sluice_testkit::buying::{hold, new_cart};
use sluice_testkit::harness::{ClusterHarness, run, seed};
use tokio::task::spawn_local;

use crate::evidence::{check_and_report, recorded_events, stop_for_evidence};
use crate::network::PeerNetwork;
use crate::network::proxies::PeerProxies;

const PRODUCT: ProductId = ProductId(1);

const TERMS: ProductTerms = ProductTerms {
    opens_ms: 0,
    closes_ms: 0,
    per_user_limit: 0,
    hold_ms: 600_000,
    unlimited: false,
};

/// Deadline for calls that possibly get no answer because of the fault.
const SHORT_DEADLINE: Duration = Duration::from_secs(1);

/// Enough reads to reach each node twice.
const READS: usize = 6;

/// Two users. The first sends a request before the fault, and the second sends one during the
/// fault.
const FIRST_USER: UserId = UserId(2);
const SECOND_USER: UserId = UserId(3);

/// A cluster whose nodes are connected through proxies, with a product whose only unit is held.
struct ProxiedCluster {
    harness: ClusterHarness,
    proxies: PeerProxies,
    client: Client,
    held: ReservationId,
}

impl ProxiedCluster {
    async fn start() -> Self {
        let proxies = PeerProxies::start(3);
        let harness = proxies.cluster(seed()).await;
        let client = harness.client().await;
        assert!(client.put_product(PRODUCT, 1, TERMS).await.unwrap().is_done());
        let held = hold(&client, &new_cart(PRODUCT, 1, 1)).await.id;
        Self { harness, proxies, client, held }
    }

    /// A client that knows only one node.
    async fn client_of(&self, node: u64) -> Client {
        let builder = Client::builder().deadline(SHORT_DEADLINE).connections(1);
        builder.connect(&self.harness.node_url(node)).await.unwrap()
    }

    /// The calls that clients have sent so far and that match the filter.
    fn sent_calls(&self, filter: impl Fn(&RecordedCall) -> bool) -> Vec<RecordedCall> {
        let events = recorded_events(&self.harness);
        let sent = events.into_iter().filter_map(|event| match event {
            ClientEvent::Sent(call) => Some(call).filter(&filter),
            ClientEvent::Answered(..) => None,
        });
        sent.collect()
    }

    /// Restores all connections, stops the nodes, and runs the checkers.
    async fn finish(mut self) {
        // `false`: the proxies deliver the data that is waiting, and do not drop it.
        self.proxies.heal(false);
        self.harness.wait_until_caught_up().await;
        let evidence = stop_for_evidence(&mut self.harness).await;
        check_and_report(&evidence, || self.harness.log_output());
    }
}

#[test]
fn a_paused_leader_that_was_replaced_gives_no_stale_refusal() {
    run(async {
        let scenario = ProxiedCluster::start().await;
        let leader = scenario.harness.leader().await;
        let old_client = scenario.client_of(leader).await;
        let outcome =
            old_client.hold_cart(&new_cart(PRODUCT, FIRST_USER, 1)).await.map(|it| it.outcome);
        assert!(matches!(outcome, Ok(CartOutcome::Insufficient { .. })), "{outcome:?}");
        let paused = scenario.harness.cluster.node(leader).process().unwrap();
        paused.pause().unwrap();
        // After the paused leader wakes up, it cannot learn that another node leads.
        scenario.proxies.isolate(leader);
        let other = async {
            while scenario.harness.cluster.current_leader().await.is_none_or(|now| now == leader) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        scenario.harness.wait("another leader", other).await;
        let cancelled = scenario.harness.client().await.cancel(scenario.held, 1).await;
        cancelled.unwrap_or_else(|error| panic!("{error}\n{}", scenario.harness.log_output()));
        let cart = new_cart(PRODUCT, SECOND_USER, 1);
        let request = spawn_local(async move { old_client.hold_cart(&cart).await });
        let filter =
            |call: &RecordedCall| call.request.hold().is_some_and(|it| it.user == SECOND_USER);
        let sent = || scenario.sent_calls(filter).pop();
        scenario.harness.wait_until("the request to be sent", sent).await;
        paused.resume().unwrap();
        // Any answer is recorded for the checkers, even a late one.
        drop(scenario.harness.wait("an answer or a timeout", request).await);
        scenario.finish().await;
    });
}

#[test]
fn an_isolated_follower_gives_no_stale_read() {
    run(async {
        let scenario = ProxiedCluster::start().await;
        let follower = 1 + scenario.harness.leader().await % 3;
        let builder = Client::builder().deadline(SHORT_DEADLINE).read_from(ReadFrom::Any);
        let reader = builder.connect(&scenario.harness.url).await.unwrap();
        for _ in 0..READS {
            let _ = reader.product(PRODUCT).await;
        }
        scenario.proxies.isolate(follower);
        scenario.client.cancel(scenario.held, 1).await.unwrap();
        let before = scenario.sent_calls(|call| call.node == follower).len();
        for _ in 0..READS {
            // A node that does not answer is skipped by the client.
            let _ = reader.product(PRODUCT).await;
        }
        let sent = scenario.sent_calls(|call| call.node == follower).len();
        assert!(sent > before, "no read was sent to the follower");
        scenario.finish().await;
    });
}

/// Runs only in builds with fail points.
#[cfg(feature = "failpoints")]
#[test]
fn nothing_is_answered_before_a_disk_has_stored_it() {
    use std::fs::{self, File};

    use crate::evidence::start_checked_with;

    run(async {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("hold");
        let plan = format!("log.write=block:{}", file.display());
        let variables = [(sluice_storage::failpoint::PLAN_VARIABLE, plan.as_str())];
        let mut harness =
            start_checked_with(seed(), &["--snapshot-every-bytes", "1GiB"], &[], &variables).await;
        let client = harness.client().await;
        assert!(client.put_product(PRODUCT, 1_000, TERMS).await.unwrap().is_done());
        // Each node must have stored the snapshot with which it has joined. With a mutant, it would
        // otherwise refuse to start, and no checker would run.
        harness.wait_until_caught_up().await;
        hold(&client, &new_cart(PRODUCT, FIRST_USER, 1)).await;
        harness.wait_until_caught_up().await;
        let impatient = Client::builder().deadline(SHORT_DEADLINE);
        let impatient = impatient.connections(1).connect(&harness.url).await.unwrap();
        File::create(&file).unwrap();
        let _ = impatient.hold_cart(&new_cart(PRODUCT, SECOND_USER, 1)).await;
        let ids: Vec<u64> = harness.cluster.ids().collect();
        for id in &ids {
            harness.kill(*id);
        }
        fs::remove_file(&file).unwrap();
        for id in &ids {
            harness.start_without_waiting(*id);
        }
        harness.leader().await;
        assert!(harness.client().await.product(PRODUCT).await.unwrap().is_some());
        harness.wait_until_caught_up().await;
        let evidence = stop_for_evidence(&mut harness).await;
        check_and_report(&evidence, || harness.log_output());
    });
}
