//! The replies and the events of Sentinel. `libraries` runs real libraries through faults.

mod libraries;

use sluice_testkit::harness::{ClusterHarness, ServerHarness, run, seed};
use sluice_testkit::resp_client::{RespClient, RespValue};
use sluice_testkit::until;

use crate::display_reads::{outcome, port};
use crate::front_nodes;
use crate::network::PeerNetwork;
use crate::network::proxies::PeerProxies;

const ASK_MASTER: &str = "SENTINEL get-master-addr-by-name mymaster";

async fn master_of(sentinel: &str) -> String {
    let reply = outcome(sentinel, ASK_MASTER).await;
    Vec::from_iter(reply.elements().iter().map(RespValue::text)).join(":")
}

/// Waits until all nodes name the leader and know each other. Returns the leader.
async fn agreed_master(harness: &ClusterHarness) -> u64 {
    let mut leader = 0;
    until("agreement", async || {
        leader = harness.leader().await;
        let mut agree = true;
        for node in 1..=3 {
            let own = port(harness, node, "redis");
            agree &= master_of(&own).await == port(harness, leader, "redis");
            agree &= (outcome(&own, "ROLE").await.status() == "master") == (node == leader);
            for (role, left_out) in [("slave", leader), ("sentinel", node)] {
                let reply = outcome(&own, &format!("SENTINEL {role}s mymaster")).await;
                let up = reply.elements().iter().filter(|it| it.field("flags").text() == role);
                let names: Vec<_> = up.map(|it| it.field("name").text().to_owned()).collect();
                let is_listed = |other| names.contains(&port(harness, other, "redis"));
                agree &= (1..=3).all(|other| is_listed(other) == (other != left_out));
            }
        }
        agree
    })
    .await;
    leader
}

#[test]
fn subscribers_learn_the_new_master_and_an_isolated_node_turns_its_clients_away() {
    run(async {
        let proxies = PeerProxies::start(3);
        let harness = proxies.cluster(seed()).await;
        let old = agreed_master(&harness).await;
        let [isolated, other] = [old, old % 3 + 1].map(|node| port(&harness, node, "redis"));
        let [mut buyer, mut plain, mut by_name, mut by_pattern] =
            [&isolated, &isolated, &other, &other].map(|at| RespClient::connect(at).unwrap());
        buyer.call("ROLE").unwrap();
        assert_eq!(by_name.call("SUBSCRIBE +switch-master").unwrap().status(), "subscribe");
        by_pattern.call("HELLO 3").unwrap();
        assert_eq!(by_pattern.call("PSUBSCRIBE [-+]s?*e").unwrap().status(), "psubscribe");
        // A busy machine may have caused an election before the subscriptions.
        harness.transfer_leadership(old).await;
        until("the old master", async || master_of(&other).await == isolated).await;
        proxies.isolate(old);
        let old_words = isolated.replace(':', " ");
        for (subscriber, channel, start) in [
            (&mut by_name, "+switch-master", format!("mymaster {old_words} 127.")),
            (&mut by_pattern, "+slave", format!("slave {isolated} {old_words} @ mymaster 127.")),
        ] {
            // On a busy machine, an election can take so long that this node is cut off too.
            let mut events = std::iter::from_fn(|| subscriber.receive().ok());
            let has_event = events.any(|event| {
                matches!(event.elements(), [.., name, text] if name.text() == channel && text.text().starts_with(&start))
            });
            assert!(
                has_event || harness.node_log(old % 3 + 1).contains("closing Redis connections")
            );
        }
        until("the end of the connection", async || buyer.call("PING").is_err()).await;
        assert_eq!(
            plain.call("SLUICE.CART cart-1 HOLD 1 ITEM 7 1").unwrap().status(),
            "UNAVAILABLE"
        );
        assert_eq!(plain.call("PING").unwrap().status(), "PONG");
        assert_eq!(outcome(&isolated, "SENTINEL CKQUORUM mymaster").await.status(), "NOQUORUM");
        assert!(RespClient::connect(&isolated).unwrap().call(ASK_MASTER).is_err());
        until("a replica that is down", async || {
            format!("{:?}", outcome(&other, "SENTINEL REPLICAS mymaster").await).contains("s_down")
        })
        .await;
        proxies.heal(false);
        agreed_master(&harness).await;
    });
}

#[test]
fn a_setting_also_turns_away_the_clients_that_have_not_used_sentinel() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &["--sentinel-closes-all=true"]).await;
        agreed_master(&harness).await;
        let mut plain = RespClient::connect(port(&harness, 1, "redis")).unwrap();
        [2, 3].into_iter().for_each(|node| harness.kill(node));
        until("the end of the connection", async || plain.call("PING").is_err()).await;
    });
}

#[test]
fn a_front_node_names_itself_and_each_refusal_says_what_to_do() {
    run(async {
        let harness = ServerHarness::start(seed(), &[]).await;
        let flags =
            "--redis-advertise [::1]:6379 --sentinel-names shop,mymaster --adapter-deadline 30s";
        let front = front_nodes::start(harness.dir.path(), &harness.url, flags).await.unwrap();
        assert_eq!(master_of(front.port_address("redis")).await, "::1:6379");
        let mut client = RespClient::connect(front.port_address("redis")).unwrap();
        assert_eq!(client.call("SENTINEL MASTERS").unwrap().elements().len(), 2);
        for (line, advice) in [
            ("SENTINEL MASTER other", "use shop, or set adapters.sentinel_names"),
            ("SENTINEL FAILOVER shop", "sluice node"),
            ("SENTINEL", "usage"),
            ("SUBSCRIBE orders", "XREAD"),
            ("PSUBSCRIBE __key*", "XREAD"),
            (&format!("SUBSCRIBE{}", " +a".repeat(65)), "at most 64"),
            ("DECR 7", "use SLUICE.CART"),
            ("decrby 7 2", "use SLUICE.CART"),
            ("HINCRBY stock 7 -1", "use SLUICE.CART"),
            ("INCR 7", "HOLD user without items"),
            ("EVAL return 0", "use SLUICE.CART"),
            ("EVALSHA abc 0", "use SLUICE.CART"),
            ("SET 7 100", "use SLUICE.PRODUCT product PUT"),
            ("SADD buyers ada", "PER_USER_LIMIT"),
            ("HGET stock 7", "use GET"),
        ] {
            let reply = client.call(line).unwrap();
            assert!(matches!(&reply, RespValue::Error(it) if it.contains(advice)), "{reply:?}");
        }
        let lines =
            ["PSUBSCRIBE *", "PING", "PUNSUBSCRIBE", "PING", "SUBSCRIBE +sdown", "RESET", "PING"];
        let replies = lines.map(|line| client.call(line).unwrap().status().to_owned());
        assert_eq!(replies.join(" "), "psubscribe pong punsubscribe PONG subscribe RESET PONG");
    });
}
