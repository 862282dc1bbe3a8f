//! `GET`, `MGET` and their relatives on leaders, followers and front nodes.

use std::time::{Duration, Instant};

use sluice_access::role::Role;
use sluice_testkit::harness::{ClusterHarness, run, seed};
use sluice_testkit::resp_client::{RespClient, RespValue, resp_command};
use sluice_testkit::{http_request, until};

use crate::front_nodes;
use crate::network::PeerNetwork;
use crate::network::proxies::PeerProxies;
use crate::redis_failover::exchange;

/// What the docs promise.
const AGE_MAX: Duration = Duration::from_secs(1);

pub fn port(harness: &ClusterHarness, node: u64, name: &str) -> String {
    harness.cluster.node(node).process().unwrap().port_address(name).to_owned()
}

/// Repeats a command until it has an outcome.
pub async fn outcome(address: &str, line: &str) -> RespValue {
    let mut reply = None;
    until(line, async || {
        reply = RespClient::connect(address).and_then(|mut client| client.call(line)).ok();
        reply.as_ref().is_some_and(|it| !matches!(it.status(), "UNAVAILABLE" | "OUTCOME_UNKNOWN"))
    })
    .await;
    reply.unwrap()
}

/// The sum of the samples that start with this text.
fn metric(ops: &str, name: &str) -> u64 {
    let text = http_request::send(ops, None, "GET /metrics", []).text();
    let samples = text.lines().filter(|line| line.starts_with(name));
    samples.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
}

async fn start_with_front(flags: &str) -> (ClusterHarness, sluice_launcher::FrontProcess) {
    let flags = format!("--adapter-deadline 30s {flags}");
    let harness = ClusterHarness::start(seed(), &Vec::from_iter(flags.split_whitespace())).await;
    let front = front_nodes::start(harness.dir.path(), &harness.url, &flags).await.unwrap();
    (harness, front)
}

mod thorough {
    use super::*;

    #[test]
    fn each_node_and_each_port_has_the_same_figures() {
        run(async {
            let (harness, front) = start_with_front(
                "--redis-stock-keys stock:{product},{{product}}:left,s*:{product}",
            )
            .await;
            let changes = "7 PUT 5,007 PUT 3,GRÜN PUT 0,HALL PUT 9,PAIR PUT UNLIMITED,KID PUT 2,\
                ANY PUT UNLIMITED,PAIR SETDRAWS ITEM HALL 2 ITEM ANY 3,KID SETDRAWS ITEM HALL 1,\
                OLD PUT 4,OLD RETIRE,OLD REUSE 6";
            for change in changes.split(',') {
                let reply =
                    outcome(front.port_address("redis"), &format!("SLUICE.PRODUCT {change}")).await;
                assert_eq!(reply.status(), "done", "{change}");
            }
            outcome(front.port_address("redis"), "SLUICE.CART A-1 HOLD ada ITEM PAIR 1").await;
            let long = "x".repeat(500);
            let keys = format!(
                "7 stock:007 {{GRÜN}}:left s*:HALL PAIR KID ANY OLD 0 8 07 stock: a\0 {long}"
            );
            let known =
                [5, 3, 0, 7, 3, 2, 1_u64 << 40, 6].map(|it| RespValue::Bulk(it.to_string()));
            let expected = [&known[..], &vec![RespValue::Null; 6]].concat();
            let ports = ["redis", "http"];
            let members = (1..=3).map(|node| ports.map(|name| port(&harness, node, name)));
            for [redis, http] in members.chain([ports.map(|name| front.port_address(name).into())])
            {
                let mut client = RespClient::connect(redis).unwrap();
                let gets = keys.split(' ').flat_map(|key| resp_command(&format!("get {key}")));
                client.send(&Vec::from_iter(gets)).unwrap();
                expected.iter().for_each(|figure| assert_eq!(&client.receive().unwrap(), figure));
                assert_eq!(client.call(&format!("MGET {keys}")).unwrap().elements(), expected);
                for line in ["GET", "GET 7 8", "MGET"] {
                    assert_eq!(client.call(line).unwrap().status(), "INVALID");
                }
                let get = |product| {
                    http_request::send(
                        &http,
                        None,
                        &format!("GET /v1/products/{product}/available"),
                        [],
                    )
                };
                assert!(get("PAIR").text().contains(r#""available":"3""#));
                assert_eq!(get("8").status, 404);
            }
            let figures = harness.client().await.available(&["PAIR".into(), "8".into()]).await;
            assert_eq!(figures.unwrap(), [Some(3), None]);
        });
    }

    #[test]
    fn the_work_of_the_cluster_does_not_grow_with_the_reads() {
        run(async {
            let (harness, front) = start_with_front("").await;
            let follower = harness.leader().await % 3 + 1;
            let ports = ["redis", "ops"];
            // The sum is right even if a busy machine causes an election.
            let work = || -> u64 {
                let names = ["sluice_frames_total", "sluice_read_index_duration_seconds_count"];
                (1..=3)
                    .flat_map(|node| names.map(|it| metric(&port(&harness, node, "ops"), it)))
                    .sum()
            };
            for ([redis, ops], products) in [
                (ports.map(|name| port(&harness, follower, name)), u64::MAX),
                (ports.map(|name| front.port_address(name).into()), 2),
            ] {
                let mut client = RespClient::connect(redis).unwrap();
                let (started, before) = (Instant::now(), work());
                for read in 0..3000 {
                    assert_eq!(
                        client.call(&format!("GET {}", read % products)).unwrap(),
                        RespValue::Null
                    );
                }
                let (work, time) = (work() - before, started.elapsed());
                println!("3000 reads in {time:?} have cost {work} frames and ReadIndexes");
                assert!((1..100 * (time.as_secs() + 1)).contains(&work), "{work}");
                assert_eq!(metric(&ops, r#"sluice_display_reads_total{result="unknown"}"#), 3000);
            }
        });
    }

    #[test]
    fn each_node_gives_the_message_of_a_pause_without_a_read_for_each_refusal() {
        run(async {
            let (harness, front) = start_with_front("").await;
            let drop = "drop = 'drop'\nopens = '2026-01-01T00:00Z'\nproducts.7.stock = 5";
            crate::sales::apply(&harness.url, None, drop);
            outcome(front.port_address("redis"), "SLUICE.DROP drop PAUSE MESSAGE Soon").await;
            let items = || -> u64 {
                (1..=3).map(|it| metric(&port(&harness, it, "ops"), "sluice_items_total")).sum()
            };
            let members = (1..=3).map(|node| port(&harness, node, "redis"));
            for redis in members.chain([front.port_address("redis").to_owned()]) {
                let (started, before) = (Instant::now(), items());
                for _ in 0..40 {
                    // After an election, a read can fail.
                    until("the message", async || {
                        let cart = sluice_client::new_reservation_id();
                        let hold = format!("SLUICE.CART {cart} HOLD 1 ITEM 7 1 JSON");
                        outcome(&redis, &hold).await.text().contains(r#""message":"Soon""#)
                    })
                    .await;
                }
                let items = items() - before;
                assert!(items < 100 + 50 * started.elapsed().as_secs(), "{items}");
                let shown = outcome(&redis, "SLUICE.PRODUCT 7 AVAILABLE JSON").await;
                for field in [r#""available":"5""#, r#""for_public":"0""#, r#""state":"paused""#] {
                    assert!(shown.text().contains(field), "{}", shown.text());
                }
            }
        });
    }

    #[test]
    fn an_isolated_node_and_its_front_node_give_no_old_figure() {
        run(async {
            let proxies = PeerProxies::start(3);
            let harness = proxies.cluster(seed()).await;
            let old = harness.leader().await;
            let [isolated, other] = [old, old % 3 + 1].map(|node| port(&harness, node, "redis"));
            let front =
                front_nodes::start(harness.dir.path(), &harness.node_url(old), "").await.unwrap();
            let readers = [&isolated[..], front.port_address("redis")];
            outcome(&other, "SLUICE.PRODUCT 7 PUT 5").await;
            for reader in readers {
                assert_eq!(outcome(reader, "GET stock:7").await.text(), "5");
            }
            proxies.isolate(old);
            assert_eq!(
                outcome(&other, "SLUICE.CART cart-1 HOLD 1 ITEM 7 1").await.status(),
                "reserved"
            );
            tokio::time::sleep(AGE_MAX).await;
            let [mut member, mut front] = readers.map(|it| RespClient::connect(it).unwrap());
            front.send(&resp_command("GET 7")).unwrap();
            assert_eq!(member.call("GET 7").unwrap().status(), "UNAVAILABLE");
            assert!(matches!(front.receive().unwrap().status(), "UNAVAILABLE" | "4"));
            // This client has not used Sentinel, so its connection stays open.
            assert_eq!(member.call("PING").unwrap().status(), "PONG");
            proxies.heal(false);
            for reader in readers {
                assert_eq!(outcome(reader, "GET 7").await.text(), "4");
            }
        });
    }

    #[test]
    fn figures_need_the_role_buy_and_sentinel_needs_a_token() {
        run(async {
            let flags = ["--adapter-deadline", "30s"];
            let (harness, security) = ClusterHarness::start_secured(seed(), &flags).await;
            let [shop, observer] = [Role::Buy, Role::Observe].map(|role| security.token(role));
            let commands = format!(
                "GET 7\nSENTINEL MASTERS\nROLE\nPSUBSCRIBE *\nAUTH {shop}\nGET 7\nAUTH {observer}\n\
                 GET 7\nQUIT\n"
            );
            let replies =
                exchange(&security.client_tls, &port(&harness, 1, "redis"), &commands).await;
            let codes: Vec<_> = replies.lines().filter_map(|line| line.split(' ').next()).collect();
            assert_eq!(codes.join(" "), "-NOAUTH -NOAUTH -NOAUTH -NOAUTH +OK $-1 +OK -NOPERM +OK");
        });
    }
}
