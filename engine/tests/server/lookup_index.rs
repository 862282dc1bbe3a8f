//! The setting `node.lookup_index` changes the memory of a node, and no result of a lookup.

use serde_json::Value;
use sluice_client::{Cart, Client, Lookup, ProductTerms, ReservationState};
use sluice_server::http_client;
use sluice_testkit::buying::{hold, hold_all, pay};
use sluice_testkit::{TIMEOUT, TestServer, until};

/// They fill three blocks of the index.
const ORDERS: u64 = 3 * 1024;

/// Returns the order numbers that some lookups find, and the bytes of a ledger with one order.
async fn sell_and_look_up(server: &TestServer) -> (Vec<Vec<String>>, u64) {
    let client = Client::connect(&server.url()).await.unwrap().with_deadline(TIMEOUT);
    let terms = ProductTerms { hold_ms: 3_600_000, ..ProductTerms::default() };
    assert!(client.put_product("SNK-42", ORDERS, terms).await.unwrap().is_done());
    let order = |n| Cart::new(format!("n{n}"), format!("user {}", n % 1000)).item("SNK-42", 1);
    // With more records, the size of the hash tables depends on the random key of the node.
    hold(&client, &order(0)).await;
    let ledger = || {
        let stats = http_client::get(&server.ops_address().to_string(), "/stats", TIMEOUT);
        serde_json::from_str::<Value>(&stats.unwrap().1).unwrap()["ledger"].take()
    };
    until("a sample with the hold", async || ledger()["held"] == 1).await;
    let memory = ledger()["memory_bytes"].as_u64().unwrap();
    let held = hold_all(&client, &(1..ORDERS).map(order).collect::<Vec<_>>()).await;
    pay(&client, &held[2499]).await;

    let winners = Lookup::of_product("SNK-42").state(ReservationState::Confirmed);
    let mut results = Vec::new();
    for lookup in [Lookup::of_user("user 7").limit(3), Lookup::of_user("nobody"), winners] {
        let (mut ids, mut next) = (Vec::new(), Some(0));
        while let Some(cursor) = next {
            let page = client.look_up(&lookup.clone().cursor(cursor)).await.unwrap().unwrap();
            ids.extend(page.reservations.iter().map(|found| found.id_key().to_string()));
            next = page.next;
        }
        ids.sort();
        results.push(ids);
    }
    (results, memory)
}

#[tokio::test]
async fn a_node_without_the_index_finds_the_same_and_needs_less_memory() {
    let (found, memory) = sell_and_look_up(&TestServer::start()).await;
    assert_eq!(found, [&["n1007#1", "n2007#1", "n3007#1", "n7#1"][..], &[], &["n2500#1"]]);
    let server = TestServer::start_with_config(|args| args.with("node.lookup_index", "false"));
    let (found_without, memory_without) = sell_and_look_up(&server).await;
    assert_eq!(found_without, found);
    assert!(memory_without < memory, "{memory_without} bytes without the index, {memory} with it");
}
