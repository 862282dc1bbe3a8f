//! Rolling restarts and kills under load, with the default settings and the shipped timeouts. No
//! HTTP request may fail. The tests print the longest waits.

use std::time::{Duration, Instant};

use sluice_testkit::harness::{TIMEOUT, run};
use sluice_testkit::until;

use super::balancer::{BalancedCluster, BalancerKind};
use super::buyers::BalancedBuyers;

/// After this time, the other members try to reach a stopped one at their longest interval.
const DOWN_TIME: Duration = Duration::from_millis(1500);

/// HAProxy needs a probe before it uses a node again. nginx gets no time, so it avoids all nodes.
async fn wait_until_usable(site: &BalancedCluster, kind: BalancerKind, index: usize) {
    let is_usable = async || kind == BalancerKind::Nginx || site.http_requests(index) > 0;
    until("requests on the restarted node", is_usable).await;
}

async fn restart_and_kill_members(kind: BalancerKind) {
    let mut site = BalancedCluster::start(&[]).await;
    site.expose_members().await;
    let balancer = site.balancer(kind, &[]).await;
    println!("{kind:?} with members");
    let buyers = BalancedBuyers::start(&site, &balancer).await;
    for is_kill in [false, true] {
        for id in 1..=3 {
            let role = if site.harness.leader().await == id { "the leader" } else { "a follower" };
            match is_kill {
                true => site.harness.kill(id),
                false => site.harness.stop(id).await,
            }
            tokio::time::sleep(DOWN_TIME).await;
            site.harness.restart(id).await;
            site.harness.wait_until_caught_up().await;
            wait_until_usable(&site, kind, id as usize - 1).await;
            buyers.report(&format!("{} of {role}", if is_kill { "kill" } else { "restart" })).await;
        }
    }
    buyers.finish(&site, &balancer);
}

async fn restart_and_kill_front_nodes(kind: BalancerKind) {
    let mut site = BalancedCluster::start(&[]).await;
    let mut fronts = Vec::new();
    for index in 0..3 {
        fronts.push(site.start_front(index).await);
    }
    let balancer = site.balancer(kind, &[]).await;
    println!("{kind:?} with front nodes");
    let buyers = BalancedBuyers::start(&site, &balancer).await;
    for index in 0..3 {
        assert!(fronts.remove(0).terminate(TIMEOUT).unwrap().success());
        fronts.push(site.start_front(index).await);
        wait_until_usable(&site, kind, index).await;
    }
    buyers.report("restart of each front node").await;
    for id in 1..=3 {
        site.harness.stop(id).await;
        site.harness.restart(id).await;
        site.harness.wait_until_caught_up().await;
    }
    buyers.report("restart of each member").await;
    fronts.remove(0).kill().unwrap();
    buyers.report("kill of a front node").await;
    let leader = site.harness.leader().await;
    site.harness.kill(leader);
    buyers.report("kill of the leader").await;
    buyers.finish(&site, &balancer);
}

#[test]
#[ignore = "needs haproxy, and is slow"]
fn haproxy_hides_restarts_and_kills_of_members() {
    run(restart_and_kill_members(BalancerKind::Haproxy));
}

#[test]
#[ignore = "needs haproxy, and is slow"]
fn haproxy_hides_restarts_and_kills_of_front_nodes() {
    run(restart_and_kill_front_nodes(BalancerKind::Haproxy));
}

#[test]
#[ignore = "needs nginx, and is slow"]
fn nginx_hides_restarts_and_kills_of_members() {
    run(restart_and_kill_members(BalancerKind::Nginx));
}

#[test]
#[ignore = "needs nginx, and is slow"]
fn nginx_hides_restarts_and_kills_of_front_nodes() {
    run(restart_and_kill_front_nodes(BalancerKind::Nginx));
}

#[test]
#[ignore = "needs haproxy and nginx, and is slow"]
fn polls_and_streams_may_wait_but_a_frozen_node_is_avoided() {
    run(async {
        let mut site = BalancedCluster::start(&[]).await;
        site.expose_members().await;
        for kind in [BalancerKind::Haproxy, BalancerKind::Nginx] {
            let balancer = site.balancer(kind, &[]).await;
            let http = site.client(balancer.http);
            let group = format!("/v1/groups/{kind:?}").to_lowercase();
            http.done(&format!(r#"PUT {group} {{"kinds":["cancelled"]}}"#));
            http.done(&format!("POST {group}/members/1/poll?wait_ms=4000"));
            let mut stream = http.events(&format!("{group}/members/1/events?duration_ms=600000"));
            http.done(r#"PUT /v1/products/7 {"stock":"5"}"#);
            assert_eq!(stream.next_message().unwrap().0, "batch");

            let leader = site.harness.leader().await;
            let process = site.harness.cluster.node(leader).process().unwrap();
            process.pause().unwrap();
            let waits = [(); 9].map(|()| {
                let started = Instant::now();
                http.done("GET /v1/products/7");
                started.elapsed().as_millis()
            });
            println!("{kind:?} with a frozen leader: waits of {waits:?} ms");
            process.resume().unwrap();
        }
    });
}
