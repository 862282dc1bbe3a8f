//! The texts of events reach a reader from the files of a node: after a restart, after the node has
//! lost the texts, and after it has lost all events.

use std::fs;
use std::time::Duration;

use sluice_client::{Cart, Client, ProductTerms, Start};
use sluice_testkit::buying::hold_all;
use sluice_testkit::event_reader::{events_dir, read_without_gaps, segments};
use sluice_testkit::harness::{ClusterHarness, run, seed};

const SKU: &str = "01234/\"%..\n\u{1b}=1+1<script>👟";

/// With their notes, these need several answers of another node.
const ORDERS: usize = 5_000;

/// The product, the user, the id and the note.
type OrderTexts = (String, String, String, Vec<u8>);

fn texts_of(number: usize) -> OrderTexts {
    let note = vec![number as u8; 256 - number % 7];
    (SKU.into(), format!("-{number:x>127}"), format!("2026-{number:06}#1"), note)
}

/// The texts of all holds in the stream, sorted by their ids.
async fn read_texts(client: &Client) -> Vec<OrderTexts> {
    let last = client.stream_bounds().await.unwrap().last;
    let (mut tail, mut found) = (client.tail(Start::After(0)).await.unwrap(), Vec::new());
    while tail.last_sequence() < last {
        // The node answers `Busy` until it has fetched the events.
        let Ok(batch) = tail.next(Duration::ZERO).await else { continue };
        assert_eq!(batch.gap, None);
        for (event, texts) in batch.with_texts() {
            assert_eq!(texts.product(), Some(SKU), "{event:?}");
            if let (Some(user), Some(id), Some(note)) = (texts.user(), texts.id(), texts.note()) {
                found.push((SKU.into(), user.into(), id.to_owned(), note.into()));
            }
        }
    }
    found.sort_by(|left: &OrderTexts, right| left.2.cmp(&right.2));
    found
}

#[test]
fn texts_survive_a_restart_and_come_from_other_nodes_when_they_are_lost() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &[]).await;
        let client = harness.client().await;
        let _ = client.put_product(SKU, ORDERS as u64, ProductTerms::default()).await.unwrap();
        let expected: Vec<_> = (0..ORDERS).map(texts_of).collect();
        let order = |(product, user, id, note): &OrderTexts| {
            Cart::new(id.trim_end_matches("#1"), user).item(product, 1).with_note(&**note)
        };
        for part in expected.chunks(1_000) {
            let orders: Vec<_> = part.iter().map(order).collect();
            hold_all(&client, &orders).await;
        }
        harness.wait_until_caught_up().await;
        let node = 1 + harness.leader().await % 3;
        let data = harness.cluster.node(node).launch().data.clone();
        let losses: [&dyn Fn(); 3] = [
            &|| {},
            &|| fs::remove_file(segments(&data)[0].1.with_extension("texts")).unwrap(),
            &|| fs::remove_dir_all(events_dir(&data)).unwrap(),
        ];
        for (round, lose) in losses.into_iter().enumerate() {
            // A clean stop saves a snapshot, so the log does not create the events again.
            harness.stop(node).await;
            lose();
            let log_offset = harness.node_log(node).len();
            harness.restart(node).await;
            harness.transfer_leadership(node).await;
            let client = harness.client().await;
            assert!(harness.wait("all events", read_texts(&client)).await == expected, "{round}");
            let has_fetched =
                || harness.node_log(node)[log_offset..].contains("fetched missing events");
            harness.wait_until("its log", || (has_fetched() == (round > 0)).then_some(())).await;
        }
        harness.stop(node).await;
        assert!(read_without_gaps(&data).unwrap().len() > ORDERS);
    });
}
