//! What the shipped files for HAProxy and nginx promise, apart from their times.

use std::process::Command;
use std::time::Duration;

use sluice_access::role::Role;
use sluice_testkit::harness::run;
use sluice_testkit::http_client::HttpClient;
use sluice_testkit::until;

use super::balancer::BalancerKind::{self, Haproxy, Nginx};
use super::balancer::{BalancedCluster, BalancerProcess};
use crate::redis_failover::exchange;
use crate::sales::apply;

const PUT: &str = r#"PUT /v1/products/a%2Fb%20c {"stock":"100","hold_ms":3600000}"#;

fn hold_request(cart: &str) -> String {
    format!(r#"PUT /v1/carts/{cart} {{"user":"1","items":[{{"product":"a/b c","quantity":1}}]}}"#)
}

/// Returns the request that pays this hold.
fn hold(http: &HttpClient, cart: &str) -> String {
    let reference = &http.expect(&hold_request(cart), 200, "reserved")["reference"];
    format!(r#"POST /v1/payments/settle {{"reference":{reference},"payment":"pay-{cart}"}}"#)
}

async fn start_site() -> BalancedCluster {
    let mut site =
        BalancedCluster::start(&["--adapter-deadline", "30s", "--drain-delay", "0s"]).await;
    site.expose_members().await;
    site
}

/// Starts a balancer with timeouts that a busy machine does not reach.
async fn start_patient(
    site: &BalancedCluster,
    kind: BalancerKind,
    changes: &[(&str, &str)],
) -> BalancerProcess {
    let timeouts = match kind {
        Haproxy => {
            [("connect 1s", "connect 1m"), ("server 3s", "server 1m"), ("fall 2", "fall 60")]
        }
        Nginx => [(" 1s;", " 1m;"), (" 3s;", " 1m;"), (" 3500ms", " 1m")],
    };
    site.balancer(kind, &[&timeouts, changes].concat()).await
}

#[test]
#[ignore = "needs haproxy and nginx"]
fn both_ports_answer_each_request_after_the_leader_is_killed() {
    run(async {
        let mut site = start_site().await;
        let balancers =
            [start_patient(&site, Haproxy, &[]).await, start_patient(&site, Nginx, &[]).await];
        let clients = balancers.each_ref().map(|balancer| site.client(balancer.http));
        clients[0].done(PUT);
        let leader = site.harness.leader().await;
        site.harness.kill(leader);
        for (order, http) in clients.iter().cycle().take(12).enumerate() {
            hold(http, &format!("o-{order}"));
        }
        assert_eq!(clients[0].done("GET /v1/products/a%2Fb%20c")["held"], "12");
        let commands =
            format!("AUTH {}\nSLUICE.PRODUCT 7 PUT 1\nQUIT\n", site.security.token(Role::Operate));
        for balancer in balancers.iter().cycle().take(6) {
            let address = balancer.redis.to_string();
            let replies = exchange(&site.security.client_tls, &address, &commands).await;
            assert!(replies.contains("\ndone\r"), "{replies}");
        }
    });
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs haproxy and nginx"]
    fn buyers_pay_while_all_disks_are_nearly_full() {
        run(async {
            let mut site = start_site().await;
            let direct = site.client(site.nodes[0].http);
            direct.done(PUT);
            let payments = Vec::from_iter((0..6).map(|order| hold(&direct, &format!("o-{order}"))));
            for id in 1..=3 {
                site.harness.stop(id).await;
                let flags = &mut site.harness.cluster.node_mut(id).launch_mut().flags;
                let at = flags.iter().position(|flag| flag == "--disk-free-min").unwrap();
                flags[at + 1] = "1TiB".to_owned();
                site.harness.restart(id).await;
            }
            for node in site.nodes {
                until("the probe", async || site.send(node.ops, "GET /servez").status == 200).await;
                assert_eq!(site.send(node.ops, "GET /readyz").status, 503);
            }
            for (kind, orders) in [(Haproxy, 0..3), (Nginx, 3..6)] {
                // HAProxy must rely on its probes. It uses each node until the first one fails.
                let changes: &[_] =
                    if kind == Haproxy { &[(" backup\n", " disabled\n")] } else { &[] };
                let balancer = start_patient(&site, kind, changes).await;
                if kind == Haproxy {
                    // A probe that succeeds shows nowhere, so wait for one interval of the probes.
                    tokio::time::sleep(Duration::from_secs(1)).await;
                }
                until("a node", async || {
                    site.send(balancer.http, "GET /v1/products").status == 401
                })
                .await;
                let http = site.client(balancer.http);
                for payment in &payments[orders.clone()] {
                    http.expect(payment, 200, "sold");
                }
                assert_eq!(http.done("GET /v1/products/a%2Fb%20c")["sold"], orders.end.to_string());
            }
        });
    }

    #[test]
    #[ignore = "needs nginx and curl"]
    fn nginx_limits_each_address_and_caches_the_state_of_a_line() {
        run(async {
            let mut site = start_site().await;
            let rates = [("=10000r/s", "=1r/m"), ("burst=10000", "burst=1"), ("=10r/s", "=1r/m")];
            let balancer = start_patient(&site, Nginx, &rates).await;
            let http = site.client(balancer.http);
            http.done(PUT);
            let [payment, _] = ["a", "b"].map(|cart| hold(&http, cart));
            http.expect(&hold_request("c"), 429, "limited");
            let batch = r#"POST /v1/batch {"calls":[]}"#;
            http.expect(batch, 429, "limited");
            http.with("Sluice-Lane", "settle").done(batch);
            http.expect(&payment, 200, "sold");
            http.expect("POST /v1/reservations/b%231/cancel", 200, "cancelled");

            let path = "/v1/sales/drop/line";
            let drop = "drop = 'drop'\nproducts.8.stock = 1\n[waiting_room]\n";
            apply(&site.harness.url, Some(&site.security), drop);
            for (port, request, status) in [
                (balancer.public, format!("DELETE {path}"), 403),
                (balancer.public, format!("POST {path}/join"), 404),
                (balancer.public, "GET /v1/products".to_owned(), 404),
                (balancer.public, format!("GET {path}"), 200),
                (balancer.http, format!("GET {path}"), 401),
            ] {
                assert_eq!(site.send(port, &request).status, status, "{request}");
            }
            let received = || (0..3).map(|index| site.http_requests(index)).sum::<u64>();
            let before = received();
            let reads = (0..70).map(|n| site.send(balancer.public, &format!("GET {path}?n={n}")));
            let (passed, limited): (Vec<_>, Vec<_>) = reads.partition(|read| read.status == 200);
            assert!(!limited.is_empty() && limited.iter().all(|read| read.status == 429));
            let hits = passed.iter().filter(|read| read.head.contains("x-cache: hit")).count();
            assert!(hits > 0 && received() - before <= (passed.len() - hits) as u64, "{hits}");

            // Browsers at other addresses see each change, and the last state while no node runs.
            let (ca, mut addresses) = (site.security.certificates.ca.clone(), (2..250).cycle());
            let mut browse = || {
                let mut curl = Command::new("curl");
                curl.args([
                    "-si",
                    "--noproxy",
                    "*",
                    "-H",
                    "Origin: https://shop.example",
                    "--cacert",
                ]);
                curl.arg(&ca)
                    .args(["--interface", &format!("127.0.0.{}", addresses.next().unwrap())]);
                let output =
                    curl.arg(format!("https://{}{path}", balancer.public)).output().unwrap();
                let text = String::from_utf8(output.stdout).unwrap();
                assert!(text.starts_with("HTTP/1.1 200"), "{text}");
                text
            };
            apply(&site.harness.url, Some(&site.security), &format!("{drop}rate = '4321/min'"));
            until("the new state", async || browse().contains(":4321")).await;
            (1..=3).for_each(|id| site.harness.kill(id));
            until("the last state", async || browse().contains("X-Cache: STALE")).await;
        });
    }
}
