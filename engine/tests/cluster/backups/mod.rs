//! `sluice backup`, `restore` and `recover`, with real nodes.
//!
//! Deliberately not here: the catch-up from an order table.

mod clusters;
mod doomed_shop;
mod fatal_entries;
mod files;
mod old_nodes;
mod partitions;
mod thorough;

use std::fs;

use serde_json::{Value, json};
use sluice_client::pool::{Pool, PoolError};
use sluice_client::{Client, ConsumerMessage};
use sluice_launcher::ServerProcess;
use sluice_server::http_client;
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::harness::run;
use sluice_testkit::site::OperatorSite;
use sluice_testkit::{NatsServer, TIMEOUT, until};

/// Its events have the sequences 1 to 4.
const FIRST_SALE: &str = "group create orders; product put SHOE --stock 9; \
    buy order-1 SHOE --user ann --note gift";

fn metric(node: &ServerProcess, name: &str) -> Option<u64> {
    let (_, text) = http_client::get(node.ops_address(), "/metrics", TIMEOUT).unwrap();
    text.lines().find_map(|line| {
        line.strip_prefix(name)?.strip_prefix(' ')?.trim_end_matches(".0").parse().ok()
    })
}

fn number(object: &Value, field: &str) -> u64 {
    object[field].as_u64().unwrap_or_else(|| panic!("no {field} in {object}"))
}

/// The line of `sluice tail` for the gap of a restore.
fn gap_of(restored: &Value) -> Value {
    json!({ "gap": { "from": number(restored, "last_sequence") + 1, "to": number(restored, "next_sequence") - 1 } })
}

#[test]
fn a_group_gets_its_unacknowledged_events_and_a_gap_and_no_sequence_twice() {
    run(async {
        let mut site = OperatorSite::new();
        let old = site.serve("old", "").await;
        site.ok(FIRST_SALE);
        site.ok("group seek orders --to 3 --yes");
        let (events, hash) = (site.events(), site.ok("digest")["hash"].take());
        assert_eq!(site.ok("backup all --all-events")["events"], 4);
        assert_eq!(site.ok("backup b")["events"], 2);
        let lost = site.ok("cart hold cart-bob SHOE --user bob");
        drop(old);
        let mut used = number(&lost, "sequence");
        for backend in ["segments", "sled"] {
            let restored = site.ok(&format!("restore b --data {backend} --log-backend {backend}"));
            assert_ne!(restored["cluster"], restored["old_cluster"]);
            let between = number(&events[3], "time_ms")..=number(&lost, "ledger_time_ms");
            assert!(between.contains(&number(&restored, "missing_from_ms")), "{restored}");
            let next = number(&restored, "next_sequence");
            assert!((used + 1..1 << 53).contains(&next), "{restored}");
            let node = site.serve(backend, "").await;
            assert_eq!(site.ok("digest")["hash"], hash);
            assert_eq!(site.events(), [&events[2..], &[gap_of(&restored)]].concat());
            assert_eq!(site.ok("group show orders")["lag"], 2);
            let lag = "sluice_group_lag_events{group=\"orders\"}";
            until("the lag", async || metric(&node, lag) == Some(2)).await;

            let client =
                Client::builder().deadline(TIMEOUT / 2).connect(&node.url()).await.unwrap();
            let mut consumer = client.consume("orders").open().await.unwrap();
            for expected in [(3, 3), (4, 4), (5, next - 1)] {
                match consumer.next().await.unwrap().unwrap() {
                    ConsumerMessage::Event(delivery) => {
                        assert_eq!(delivery.event().sequence, expected.1);
                        delivery.ack().unwrap();
                    }
                    ConsumerMessage::Gap { from, to } => assert_eq!((from, to), expected),
                    other => panic!("{other:?}"),
                }
            }
            consumer.close().await.unwrap();
            assert_eq!(site.ok("group show orders")["cursor"], next - 1);
            site.resume();
            used = number(&site.ok("cart hold cart-cy SHOE --user cy"), "sequence");
            assert_eq!(used, next);
            site.ok("backup again --all-events");
        }
        let restored = site.ok("restore again --data third");
        let _node = site.serve("third", "").await;
        let events = site.events();
        assert_eq!(
            (&events[2]["gap"]["from"], &events[3]["user"], &events[4]),
            (&json!(5), &json!("cy"), &gap_of(&restored))
        );
    });
}

#[test]
fn a_pool_gets_its_unacknowledged_events_and_one_gap() {
    run(async {
        let connect = async |node: &ServerProcess| {
            let client = Client::builder().deadline(TIMEOUT / 2).connect(&node.url()).await;
            client.unwrap().pool("mails").unwrap()
        };
        let read = async |pool: &Pool| -> Result<Vec<u64>, PoolError> {
            let batch = pool.read("w", 9, TIMEOUT).await?;
            batch.receipt.confirm();
            Ok(batch.events.iter().map(|event| event.record.sequence()).collect())
        };
        let mut site = OperatorSite::new();
        let old = site.serve("old", "").await;
        site.ok(&format!("{FIRST_SALE}; group remove orders --yes; group create mails --pool"));
        let pool = connect(&old).await;
        assert_eq!(read(&pool).await, Ok(vec![1, 2, 3, 4]));
        assert_eq!(pool.ack(&[1, 3]).await, Ok(2));
        let next = number(&site.ok("backup b; restore b --data new"), "next_sequence");
        drop(old);
        let node = site.serve("new", "").await;
        let pool = connect(&node).await;
        assert_eq!(read(&pool).await, Ok(vec![2, 4]));
        assert_eq!(read(&pool).await, Err(PoolError::Gap { next }));
        site.resume();
        site.ok("cart hold cart-cy SHOE --user cy");
        assert_eq!(read(&pool).await, Ok(vec![next]));
        assert_eq!(pool.ack(&[4, next]).await, Ok(2));
        assert_eq!(site.ok("group show mails")["lag"], 1);
        let lag = "sluice_group_lag_events{group=\"mails\"}";
        until("the lag", async || metric(&node, lag) == Some(1)).await;
        assert_eq!(pool.ack(&[2]).await, Ok(1));
        assert_eq!(site.ok("group show mails")["cursor"], next);
    });
}

#[test]
fn secrets_are_encrypted_or_left_out_and_can_be_put_back() {
    run(async {
        let mut site = OperatorSite::new();
        let node = site.serve("old", "").await;
        site.open_drop("drop", "needs_ticket = true\nproducts.2.stock = 9");
        site.ok("drop key add drop 1 --key-file drop.key");
        site.apply(
            "drop = 'queue'\nopens = '2037-01-15T10:00Z'\nproducts.3.stock = 9\n[waiting_room]",
        );
        let commitment = site.ok("room show queue")["commitment"].take();
        assert!(commitment.is_string());
        assert_eq!(site.ok("backup plain")["secrets"], "left_out");
        drop(node);
        let node = site.serve("old", "--backup-key-file ./backup.key").await;
        assert_eq!(site.ok("backup sealed")["secrets"], "encrypted");
        for file in ["plain", "sealed"] {
            assert!(!fs::read(site.path(file)).unwrap().windows(8).any(|bytes| bytes == [0x5a; 8]));
        }
        site.ok(&site.hold_with_ticket("drop.key"));

        assert_eq!(site.ok("restore sealed --verify")["secrets"], "not_checked");
        site.fails("restore sealed --data a", 2, "--backup-key-file");
        site.fails("restore sealed --verify --backup-key-file other.key", 2, "not the key");
        site.ok("restore sealed --data a --backup-key-file backup.key");
        fs::write(site.path("backup.key"), "short").unwrap();
        site.fails("backup sealed", 3, "at least 32");
        drop(node);
        let _node = site.serve("a", "").await;
        // A resume without a catch-up gives each coming draw a new key.
        assert_eq!(site.ok("room show queue")["commitment"], commitment);
        site.resume();
        site.ok(&site.hold_with_ticket("drop.key"));

        fs::write(site.path("placeholder.key"), "ff".repeat(32)).unwrap();
        for (source, data) in [("plain", "b"), ("sealed --without-secrets", "c")] {
            let restored = site.ok(&format!("restore {source} --data {data}"));
            assert_eq!(restored["sales_without_secrets"], json!(["drop"]));
            assert_eq!(restored["drops_with_new_secrets"], json!(["queue"]));
            let _node = site.serve(data, "").await;
            site.resume();
            site.fails(&site.hold_with_ticket("placeholder.key"), 1, "bad_ticket");
            assert_ne!(site.ok("room show queue")["commitment"], commitment);
            site.ok("room join queue --user ann");
            site.ok("drop key add drop 1 --key-file drop.key");
            site.ok(&site.hold_with_ticket("drop.key"));
        }
    });
}

#[test]
#[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
fn a_relay_continues_its_stream_with_a_gap() {
    run(async {
        let (mut site, nats) = (OperatorSite::new(), NatsServer::start());
        let relay_until = async |site: &OperatorSite, node: &ServerProcess, last: &Value| {
            let line = [
                "relay",
                "--group",
                "orders",
                "--json",
                "--nats",
                &nats.url(),
                "--server",
                &node.url(),
            ];
            let mut relay = CommandProcess::start(&line, &site.path("relay.log"));
            until("the relay", async || site.ok("group show orders")["cursor"] == last["sequence"])
                .await;
            relay.stop();
            relay.log_output()
        };
        let node = site.serve("old", "").await;
        site.ok(FIRST_SALE);
        relay_until(&site, &node, &site.ok("backup b; cart hold cart-bob SHOE --user bob")).await;
        let next = number(&site.ok("restore b --data new"), "next_sequence");
        drop(node);
        let node = site.serve("new", "").await;
        site.resume();
        let log = relay_until(&site, &node, &site.ok("cart hold cart-cy SHOE --user cy")).await;
        assert!(log.contains(&format!(r#""from":6,"to":{}"#, next - 1)), "{log}");
        let context = async_nats::jetstream::new(async_nats::connect(nats.url()).await.unwrap());
        assert_eq!(context.get_stream("SLUICE").await.unwrap().cached_info().state.messages, 7);
    });
}

#[test]
fn a_restored_cluster_checks_the_return_of_a_folded_order() {
    run(async {
        let mut site = OperatorSite::new();
        let old = site.serve("old", "--outcome-retention 1s").await;
        site.ok("product put SHOE --stock 9; product returns SHOE --period 30d");
        site.ok("buy order-1 SHOE --user ann");
        until("the folding", async || {
            // Only a log entry moves ledger time.
            site.ok("product put SOCK --stock 1");
            metric(&old, "sluice_ledger_purchase_records") == Some(1)
        })
        .await;
        site.ok("backup b; restore b --data new");
        drop(old);
        let _new = site.serve("new", "").await;
        site.resume();
        assert_eq!(site.ok("product returns SHOE")["period_ms"], 30 * 86_400_000_u64);
        let done = site.ok("return order-1#1");
        assert_eq!((&done["returned"], &done["unverified"]), (&json!(1), &Value::Null));
    });
}
