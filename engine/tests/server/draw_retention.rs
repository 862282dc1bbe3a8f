//! The early list of a draw outlasts the retention of events, but not for ever.

use std::path::Path;
use std::time::{Duration, Instant};

use sluice_client::{Client, ProductPut};
use sluice_protocol::drops::{NEVER, RoomTerms};
use sluice_server::config::Config;
use sluice_server::node::Node;
use sluice_testkit::buying::{TestDrop, hold, hold_all, new_cart};
use sluice_testkit::harness::run;
use sluice_testkit::{local_config, memory_dir};

const LONG: Duration = Duration::from_secs(86_400);
const SHORT: Duration = Duration::from_millis(1);

#[test]
fn old_events_stay_from_the_first_early_join_until_the_draw_is_old_too() {
    let folder = memory_dir();
    let data = folder.path().join("data");
    let join = with_node(&data, LONG, LONG, async |client| {
        _ = client.put_product_with(ProductPut::unlimited(1)).await.unwrap();
        let room = Some(RoomTerms::default());
        let with_room = || TestDrop::new("drop").terms(|terms| terms.room = room);
        let undated = with_room().terms(|terms| terms.calendar.opens_ms = NEVER);
        undated.product("SHOE", 9).apply(client).await;
        fill_a_file(client).await;
        _ = client.join_line("drop", 7, 0).await.unwrap();
        with_room().apply(client).await;
        fill_a_file(client).await;
        client.line("drop").await.unwrap().unwrap().state.first_sequence
    });
    let first = with_node(&data, SHORT, LONG, async |client| first_after(client, 1).await);
    assert!(first <= join, "the events begin at {first}, after the join {join}");
    with_node(&data, SHORT, SHORT, async |client| first_after(client, join).await);
}

/// The settings allow neither such short times nor such small files.
fn with_node<T>(
    data: &Path,
    retention: Duration,
    draw_retention: Duration,
    work: impl AsyncFnOnce(&Client) -> T,
) -> T {
    let args = local_config(data);
    let mut config = Config::load(&args).unwrap();
    config.stream.retention = retention;
    config.stream.draw_retention = draw_retention;
    config.stream.retention_bytes = 1 << 20;
    let node = Node::start(&config).unwrap();
    let url = format!("sluice://{}", node.address());
    let result = run(async {
        work(&Client::builder().deadline(Duration::from_secs(60)).connect(&url).await.unwrap())
            .await
    });
    node.stop();
    result
}

async fn fill_a_file(client: &Client) {
    let carts: Vec<_> = (0..1000).map(|user| new_cart(1, user, 1)).collect();
    hold_all(client, &carts).await;
}

/// Waits until this event is deleted, and returns the first one that is left. Its holds wake the
/// thread that deletes events, and are too few to reach the limit of size.
async fn first_after(client: &Client, sequence: u64) -> u64 {
    let deadline = Instant::now() + Duration::from_secs(180);
    loop {
        let first = client.stream_bounds().await.unwrap().first;
        if first > sequence {
            return first;
        }
        assert!(Instant::now() < deadline, "event {sequence} is never deleted");
        hold(client, &new_cart(1, 1, 1)).await;
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}
