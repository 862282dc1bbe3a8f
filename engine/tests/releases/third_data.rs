//! Opens the data directories of the third release (856d6e24). Their ledger has format 2.
//!
//! `stopped` has their orders in its snapshot, and `killed` in its log. In each directory, the
//! release has folded these paid orders:
//!
//! | order | user | items | limit for each user |
//! |---|---|---|---|
//! | `OLD-1` | `ann` | 2 `LIMITED` | 2 |
//! | `OLD-2` | `bob` | 2 `PLAIN` | none |
//! | `OLD-3` | `cy` | 1 `LIMITED`, 1 `PLAIN` | of the first item |
//! | `OLD-4` | `dan` | 3 `PLAIN`, of which `OLD-RETURN` has brought one back | none |
//! | `OLD-6` | `fay` | 1 `SEASON`, whose name now belongs to a new product | none |

use std::time::Duration;

use crate::recorded_nodes::RecordedNodes;
use crate::replay::{replay, replay_on};

const RELEASE: &str = "856d6e24";

#[tokio::test]
async fn a_node_that_was_stopped_opens_whole() {
    replay(RELEASE, "stopped").await;
}

#[tokio::test]
async fn a_node_that_was_killed_opens_whole() {
    replay(RELEASE, "killed").await;
}

#[tokio::test]
async fn a_node_with_its_log_in_sled_opens_whole() {
    replay(RELEASE, "sled").await;
}

#[tokio::test]
async fn a_cluster_with_a_replaced_node_opens_whole() {
    replay(RELEASE, "cluster").await;
}

#[tokio::test]
async fn a_cluster_that_stalls_after_its_start_opens_whole() {
    let nodes = RecordedNodes::open(RELEASE, "cluster").await;
    nodes.stall(Duration::from_secs(2)).await;
    replay_on(nodes, RELEASE, "cluster", str::to_owned).await;
}

#[tokio::test]
async fn the_holds_of_a_node_that_was_down_for_years_expire() {
    replay(RELEASE, "aged").await;
}

#[tokio::test]
async fn a_node_that_was_restored_and_has_caught_up_opens_whole() {
    replay(RELEASE, "restored").await;
}

#[tokio::test]
async fn a_pool_delivers_only_what_it_had_not_acknowledged() {
    for name in ["stopped", "killed"] {
        let nodes = RecordedNodes::open(RELEASE, name).await;
        let pool = nodes.client().await.pool("packers").unwrap();
        let batch = pool.read("two", 10, Duration::from_secs(30)).await.unwrap();
        let quantities: Vec<_> =
            batch.events.iter().map(|it| it.record.event().unwrap().quantity).collect();
        assert_eq!(quantities, [2, 1, 1, 3], "{name}: OLD-1, both items of OLD-3, and OLD-4");
    }
}

#[tokio::test]
async fn the_orders_that_it_has_folded_come_back_unverified() {
    let nodes = RecordedNodes::open(RELEASE, "stopped").await;
    let outcome = |line: &str| nodes.run(line)["lines"][0]["outcome"].clone();
    assert_eq!(nodes.answer("product returns PLAIN")["unverifiable"], 5);
    assert_eq!(outcome("return OLD-2 --id X-1"), "folded");
    assert_eq!(nodes.answer("return OLD-2 PLAIN=2 --user bob --id X-2")["unverified"], true);
    assert_eq!(outcome("return OLD-1 LIMITED=2 --user cy --id X-3"), "not_sold");
    assert_eq!(outcome("return OLD-6 SEASON --user fay --id X-4"), "retired");
    nodes.answer("product returns LIMITED --unverified forbid");
    assert_eq!(outcome("return OLD-1 LIMITED=2 --user ann --id X-5"), "unverifiable");
}
