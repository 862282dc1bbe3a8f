//! Statements and digests with texts, counts, shortfalls and returns. They are requested after each
//! event, and compared with what the events say.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::json;
use sluice_client::statement::encoding::read_statement;
use sluice_client::statement::{StatementDetails, StatementReturn};
use sluice_client::{
    Cart, Client, Count, Event, EventKind, PaymentState, ProductId, ProductPut, ProductTerms,
    ReservationId, RetireOutcome, Start, Texts, TraceParent,
};
use sluice_protocol::text::TextFields;
use sluice_server::node::Node;
use sluice_server::statement::digest::product_parameter;
use sluice_testkit::buying::{hold, new_cart};
use sluice_testkit::harness::run;
use sluice_testkit::sample_checkout;

use crate::statements::{
    all_events, check_statements, events_in, get, get_json, ops_address, start,
};

const SKU: &str = "-a b+&/%..\"\n\u{1b}=1+1<script>👟";

/// The requests have a trace, which no statement may have.
async fn connect(node: &Node) -> Client {
    Client::builder()
        .deadline(Duration::from_secs(60))
        .connect(&format!("sluice://{}", node.address()))
        .await
        .unwrap()
        .traced(TraceParent::from_wire([1; 25]))
}

async fn count(client: &Client, count: Count) {
    assert!(client.set_count(count).await.unwrap().is_done());
}

/// Leaves five holds and a shortfall of 3, and a name that two products share.
async fn hold_and_count(client: &Client) {
    assert!(client.put_product(SKU, 10, ProductTerms::default()).await.unwrap().is_done());
    assert!(client.put_product(7_u64, 5, ProductTerms::default()).await.unwrap().is_done());
    hold(client, &new_cart(7_u64, 1_u64, 1)).await;
    for number in 0..5 {
        let order = Cart::new(format!("2026/{number}"), format!("{number:x>128}")).item(SKU, 1);
        hold(client, &order.with_note(vec![0xff; 64 * number])).await;
    }
    // This moment is not that of its event.
    let now_ms = all_events(client).await.last().unwrap().time_ms;
    count(client, Count::new(7_u64, 9).taken_at(now_ms - 1_000)).await;
    count(client, Count::new(SKU, 2).with_id("monday")).await;
    assert!(!client.set_count(Count::new("unknown", 1)).await.unwrap().is_done());

    assert!(client.put_product("old", 1, ProductTerms::default()).await.unwrap().is_done());
    assert!(client.seal("old").await.unwrap().is_sealed());
    assert!(matches!(client.retire("old").await.unwrap(), RetireOutcome::Retired { .. }));
    let put = ProductPut::new("old", 2).reusing_name();
    assert!(client.put_product_with(put).await.unwrap().is_done());
}

/// Pays the shortfall with a cancel, a restock and a payment that is refunded. Then causes another.
async fn pay_and_count(client: &Client) {
    assert!(client.cancel_order("2026/0#1", 1).await.unwrap().is_released());
    assert!(client.restock(SKU, 1).await.unwrap().is_done());
    for (number, is_sold) in [(1, true), (2, true), (3, true), (4, false)] {
        let held = client.cart_order(&format!("2026/{number}")).await.unwrap().unwrap();
        let settled = client.settle_payment(held.reference().unwrap(), "pay", &[], false).await;
        assert_eq!(settled.unwrap().state == Some(PaymentState::Sold), is_sold, "{number}");
    }
    count(client, Count::new(SKU, 4).with_id("tuesday")).await;
    hold(client, &new_cart(SKU, 5_u64, 3).with_note("gift")).await;
    count(client, Count::new(SKU, 1)).await;
    assert!(client.write_off(7_u64, 1).await.unwrap().is_done());
}

async fn true_events(client: &Client) -> Vec<(Event, Texts)> {
    let last = client.stream_bounds().await.unwrap().last;
    let (mut tail, mut events) = (client.tail(Start::After(0)).await.unwrap(), Vec::new());
    while tail.last_sequence() < last {
        let batch = tail.next(Duration::ZERO).await.unwrap();
        events.extend(batch.with_texts().map(|(event, texts)| (*event, texts.clone())));
    }
    events
}

fn read_details(node: &Node, at: u64) -> (StatementDetails, BTreeMap<ReservationId, Texts>) {
    let (status, body) = get(&ops_address(node), &format!("/statement?at={at}"));
    assert_eq!(status, 200, "{}", String::from_utf8_lossy(&body));
    let mut texts = BTreeMap::new();
    // An order learns its payment after the event with its other texts.
    let unpaid = |it: Texts| Texts::from(TextFields { payment: &[], ..it.fields() });
    let read = read_statement(&body[..], |entry, it| drop(texts.insert(entry.id, unpaid(it))));
    (read.unwrap().2, texts)
}

/// Checks the statement as of every sequence. Returns the shortfalls that occur, in their order.
async fn check_every_sequence(node: &Node, client: &Client) -> Vec<u64> {
    let events = true_events(client).await;
    check_statements(&ops_address(node), &events.iter().map(|it| it.0).collect::<Vec<_>>());
    let (mut names, mut reservations, mut counts) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
    let (mut shortfalls, mut returns, mut returned) = (Vec::new(), Vec::new(), BTreeMap::new());
    for (event, texts) in events {
        let texts = Texts::from(texts.fields().without_trace());
        let Event { id, product, sequence, quantity, .. } = event;
        names.extend(texts.product().map(|name| (product, name.to_owned())));
        if let Some((taken_ms, shortfall)) = event.moment_and_shortfall() {
            counts.push((id, product, sequence, taken_ms, quantity, Some(shortfall), texts));
        } else if event.kind == EventKind::Reserved {
            reservations.insert(id, Texts::from(TextFields { payment: &[], ..texts.fields() }));
        } else if let Some(line) = StatementReturn::from_event(&event, &texts) {
            returns.push(line);
            *returned.entry(product).or_default() += quantity;
        }
        let (details, texts) = read_details(node, sequence);
        assert_eq!((&details.names, &texts), (&names, &reservations), "as of {sequence}");
        assert_eq!((&details.returns, &details.returned), (&returns, &returned));
        let listed = details.counts.into_iter().map(|it| {
            (it.id, it.product, it.sequence, it.taken_ms, it.units.into(), it.shortfall, it.texts)
        });
        assert_eq!(listed.collect::<Vec<_>>(), counts, "as of {sequence}");
        shortfalls.push(details.shortfalls.values().sum());
    }
    shortfalls.dedup();
    shortfalls
}

#[test]
fn a_statement_has_the_texts_counts_and_shortfalls_of_its_sequence() {
    let dir = tempfile::tempdir().unwrap();
    let node = start(dir.path(), &[]);
    run(async {
        let client = connect(&node).await;
        hold_and_count(&client).await;
        assert_eq!(check_every_sequence(&node, &client).await, [0, 3]);
    });
    // The stop writes a snapshot, from which the later statements start.
    node.stop();
    let node = start(dir.path(), &[]);
    let last = run(async {
        let client = connect(&node).await;
        pay_and_count(&client).await;
        assert_eq!(check_every_sequence(&node, &client).await, [0, 3, 2, 1, 0, 2]);
        assert_eq!(client.product(SKU).await.unwrap().unwrap().shortfall, 2);
        client.stream_bounds().await.unwrap().last
    });
    let (mut expected, texts) = read_details(&node, last);
    node.stop();

    // Only the event of a count has its shortfall.
    events_in(dir.path()).into_iter().for_each(|file| std::fs::remove_file(file).unwrap());
    let node = start(dir.path(), &[]);
    expected.counts.iter_mut().for_each(|count| count.shortfall = None);
    assert_eq!(read_details(&node, last), (expected, texts));
    node.stop();
}

#[test]
fn a_digest_finds_a_product_by_its_name_and_lists_counts_on_request() {
    let dir = tempfile::tempdir().unwrap();
    let node = start(dir.path(), &[]);
    let number: ProductId = run(async {
        let client = connect(&node).await;
        hold_and_count(&client).await;
        client.product(SKU).await.unwrap().unwrap().id
    });
    let digest = |query: &str| get_json(&ops_address(&node), &format!("/digest?{query}")).1;
    let all = digest("");
    assert_eq!((&all["shortfall"], all.get("counts")), (&json!(3), None));
    for product in [product_parameter(&SKU.into()), number.to_string()] {
        let found = digest(&format!("product={product}&counts=true"));
        let ([product], [count]) =
            (&found["products"].as_array().unwrap()[..], &found["counts"].as_array().unwrap()[..])
        else {
            panic!("{found}")
        };
        let fields = ["product", "product_str", "free", "shortfall"].map(|name| &product[name]);
        assert_eq!(json!(fields), json!([number.0, SKU, 0, 3]));
        let fields = ["id", "product_str", "quantity", "shortfall"].map(|name| &count[name]);
        assert_eq!(json!(fields), json!(["monday", SKU, 2, 3]));
    }
    for (product, len) in [("7", 1), ("007", 0), ("old", 2), ("OLD", 0)] {
        let found = digest(&format!("product={product}"));
        assert_eq!(found["products"].as_array().unwrap().len(), len, "{product}");
    }
    node.stop();
}

#[test]
fn the_statement_and_the_digest_know_the_returns() {
    let dir = tempfile::tempdir().unwrap();
    let node = start(dir.path(), &[]);
    run(async {
        let client = connect(&node).await;
        sample_checkout::sell(&client).await;
        sample_checkout::write_one_off(&client).await;
    });
    // Now the earlier events come from the files, and one return from the snapshot.
    node.stop();
    let node = start(dir.path(), &[]);
    run(async {
        let client = connect(&node).await;
        sample_checkout::return_the_rest(&client).await;
        check_every_sequence(&node, &client).await;
    });
    for (product, units) in [("SHOE-43", [9, 9, 0, 2]), ("9", [10, 9, 0, 2]), ("33", [0, 0, 0, 1])]
    {
        let digest = get_json(&ops_address(&node), &format!("/digest?product={product}")).1;
        let found = ["stock", "free", "sold", "returned"].map(|name| &digest["products"][0][name]);
        assert_eq!(json!([found, digest["returned"]]), json!([units, 6]), "{product}");
    }
    node.stop();
}
