//! Workers with redis-py and ioredis read through each node and a front node, while the leader is
//! killed. No order may be skipped, and no acknowledged one may come again.

use std::path::Path;

use sluice_testkit::harness::{ClusterHarness, run, seed};
use sluice_testkit::resp_client::RespValue::Integer;
use sluice_testkit::resp_client::{RespClient, resp_command};
use sluice_testkit::{ForeignProcess, installed_program, wait_for};

use super::read_ids;
use crate::redis_failover::{RedisSale, RepeatingClient};

const SOURCES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/redis_streams");

fn start_worker(number: usize, address: &str, dir: &Path) -> ForeignProcess {
    let (program, source) = match number {
        0..3 => (installed_program("python/bin/python"), "worker.py"),
        _ => ("node".into(), "worker.cjs"),
    };
    let (name, mut command) = (format!("worker-{number}"), ForeignProcess::command(program));
    command.args([&format!("{SOURCES}/{source}"), address, &name, ["2", "3"][number % 2]]);
    command.env("NODE_PATH", installed_program("node/node_modules"));
    ForeignProcess::spawn(&mut command, &dir.join(name))
}

fn deliveries(workers: &[ForeignProcess], order: usize) -> usize {
    let line = format!("order A-{order}#1\n");
    workers.iter().map(|worker| worker.log_text().matches(&line).count()).sum()
}

#[test]
#[ignore = "needs redis-py and ioredis"]
fn unchanged_workers_get_each_order_through_a_fail_over() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &[]).await;
        let dir = harness.dir.path().to_owned();
        let front = crate::front_nodes::start(&dir, &harness.url, "").await.unwrap();
        let of_node = |id| harness.cluster.node(id).process().unwrap().port_address("redis");
        let addresses = harness.cluster.ids().map(of_node).chain([front.port_address("redis")]);
        let mut workers: Vec<_> =
            addresses.enumerate().map(|(nth, it)| start_worker(nth, it, &dir)).collect();
        let sale = std::sync::Arc::<RedisSale>::default();
        sale.addresses.lock().unwrap().push(front.port_address("redis").to_owned());
        let [mut shop, mut client] = [0; 2].map(|node| RepeatingClient::new(&sale, node));
        assert_eq!(shop.call("SLUICE.PRODUCT 7 PUT 1000000 HOLD_MS 3600000").status(), "done");
        let mut orders = 0;
        let mut sell = |count| {
            for order in orders..orders + count {
                assert_eq!(
                    shop.call(&format!("SLUICE.CART A-{order} HOLD 1 ITEM 7 1")).status(),
                    "reserved"
                );
            }
            orders += count;
            orders
        };
        for worker in &mut workers {
            while !worker.log_text().contains("order A-") {
                assert!(worker.exit_code().is_none() && sell(5) < 5000, "{}", worker.log_text());
                std::thread::sleep(std::time::Duration::from_millis(50));
            }
        }
        wait_until_done(&mut client);
        let counts = |orders| (0..orders).map(|it| deliveries(&workers, it)).collect::<Vec<_>>();
        let acknowledged = counts(sell(0));

        // The leader dies while these events are pending, and a later one is acknowledged.
        workers.iter().for_each(ForeignProcess::pause);
        sell(60);
        let taken =
            read_ids(&client.call("XREADGROUP GROUP orderWorkers dead COUNT 5 STREAMS s >"));
        let is_acknowledged = client.call(&format!("XACK s orderWorkers {}", taken[4]));
        let entry = client.call(&format!("XRANGE s {0} {0}", taken[4]));
        let id = entry.elements()[0].elements()[1].field("id").text();
        let done: usize = id["A-".len()..].strip_suffix("#1").unwrap().parse().unwrap();
        let leader = harness.leader().await;
        workers.iter().for_each(ForeignProcess::resume);
        harness.kill(leader);
        let orders = sell(60);
        wait_until_done(&mut client);

        let all = counts(orders);
        assert!(all.starts_with(&acknowledged), "{acknowledged:?} became {all:?}");
        let missing: Vec<usize> = (0..orders).filter(|order| all[*order] == 0).collect();
        // After an unplanned election, a worker may have got this event too.
        assert!(missing.iter().all(|it| *it == done), "{missing:?} after {is_acknowledged:?}");
        println!(
            "{orders} orders, {} deliveries, {missing:?} only acknowledged",
            all.iter().sum::<usize>()
        );
        for worker in &mut workers {
            assert_eq!(worker.exit_code(), None, "{}", worker.log_text());
            println!("{} errors", worker.log_text().matches("error").count());
        }
    });
}

#[test]
fn a_node_without_a_majority_sends_its_blocked_workers_back_to_sentinel() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &[]).await;
        let ids = harness.running();
        let address = harness.cluster.node(ids[0]).process().unwrap().port_address("redis");
        let mut worker = RespClient::connect(address).unwrap();
        assert!(worker.call("SENTINEL CKQUORUM mymaster").is_ok());
        worker.send(&resp_command("XREAD BLOCK 0 STREAMS s $")).unwrap();
        ids[1..].iter().for_each(|id| harness.kill(*id));
        assert_ne!(worker.receive().unwrap_err().kind(), std::io::ErrorKind::WouldBlock);
    });
}

fn wait_until_done(client: &mut RepeatingClient) {
    wait_for(|| {
        let groups = client.call("XINFO GROUPS s");
        ["pending", "lag"].iter().all(|name| groups.elements()[0].field(name) == &Integer(0))
    });
}
