//! The early list of a draw outlasts the retention of events, but not for ever.

use std::path::Path;
use std::time::{Duration, Instant};

use sluice_client::{Client, LineChange, ProductId, ProductPut, Reserve, SaleChange};
use sluice_server::config::Config;
use sluice_server::node::Node;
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
        _ = client.put_sale("drop", SaleChange::default()).await.unwrap();
        _ = client.put_product_with(ProductPut::unlimited(2)).await.unwrap();
        _ = client.add_sale_products("drop", &[ProductId(2)]).await.remove(0).unwrap();
        _ = client.put_line("drop", LineChange::default()).await.unwrap();
        fill_a_file(client).await;
        _ = client.join_line("drop", 7, 0).await.unwrap();
        _ = client.open_sale("drop").await.unwrap();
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
    let requests: Vec<_> = (0..1000).map(|user| Reserve::new(1, user, 1)).collect();
    assert!(client.reserve_many(&requests).await.iter().all(Result::is_ok));
}

/// Waits until this event is deleted, and returns the first one that is left. Its reserves wake the
/// thread that deletes events, and are too few to reach the limit of size.
async fn first_after(client: &Client, sequence: u64) -> u64 {
    let deadline = Instant::now() + Duration::from_secs(180);
    loop {
        let first = client.stream_bounds().await.unwrap().first;
        if first > sequence {
            return first;
        }
        assert!(Instant::now() < deadline, "event {sequence} is never deleted");
        client.reserve_many(&[Reserve::new(1, 1, 1)]).await;
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}
