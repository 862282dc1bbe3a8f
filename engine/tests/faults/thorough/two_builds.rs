//! Upgrades and downgrades the nodes of a cluster. The newer build has the feature `next-formats`,
//! which simulates a future version with newer formats, and `.ci/run thorough` passes its path in
//! SLUICE_NEXT_BINARY.

use std::path::Path;

use sluice_client::{Client, ProductTerms};
use sluice_core::formats::Formats;
use sluice_launcher::cluster::LocalCluster;
use sluice_server::http_client;
use sluice_server::peers::operator::OperatorRequest;
use sluice_testkit::buying::{hold, new_cart};
use sluice_testkit::command::sluice_binary;
use sluice_testkit::launch::cluster_launch;
use sluice_testkit::{TIMEOUT, until};

/// Stops a node, so that it saves a snapshot, and starts it with another binary.
async fn replace_binary(cluster: &mut LocalCluster, node: u64, binary: &Path) {
    cluster.stop(node).await.unwrap();
    cluster.node_mut(node).launch_mut().binary = binary.to_owned();
    cluster.restart(node).await.unwrap();
}

async fn make_leader(cluster: &LocalCluster, to: u64) {
    until("the transfer", async || {
        // The leader refuses the transfer until it can reach the node.
        let _ = cluster.send_to_leader(OperatorRequest::Transfer { to }).await;
        cluster.current_leader().await == Some(to)
    })
    .await;
}

async fn wait_for_page(cluster: &LocalCluster, node: u64, path: &str, text: &str) {
    let ops = cluster.node(node).process().unwrap().ops_address();
    until(text, async || http_client::get(ops, path, TIMEOUT).unwrap().1.contains(text)).await;
}

#[tokio::test]
#[ignore = "needs a second build: run `.ci/run thorough`"]
async fn the_leader_writes_only_what_all_members_read() {
    let newer = std::env::var("SLUICE_NEXT_BINARY").expect("`.ci/run thorough` sets this variable");
    let (older, newer) = (&*sluice_binary(), Path::new(&newer));
    let dir = tempfile::tempdir().unwrap();
    let launch = cluster_launch(dir.path(), 3, &["--disk-free-min", "0"]);
    let mut cluster = LocalCluster::start(&launch).await.unwrap();
    let client = Client::builder().deadline(TIMEOUT / 2).connect(&cluster.url()).await.unwrap();
    assert!(client.put_product(1, 9, ProductTerms::default()).await.unwrap().is_done());
    let sell = async || hold(&client, &new_cart(1, 1, 1)).await;

    // Older nodes follow a newer leader. An older build can still read this leader's files.
    replace_binary(&mut cluster, 1, newer).await;
    make_leader(&cluster, 1).await;
    sell().await;
    replace_binary(&mut cluster, 1, older).await;

    // The leader starts to write the next format only after the last member is upgraded.
    let format = Formats::NEWEST.entries;
    for node in [1, 2] {
        replace_binary(&mut cluster, node, newer).await;
    }
    make_leader(&cluster, 1).await;
    sell().await;
    wait_for_page(&cluster, 3, "/stats", "\"held\":2").await;
    wait_for_page(&cluster, 1, "/metrics", &format!("sluice_entry_format {format}")).await;
    replace_binary(&mut cluster, 3, newer).await;
    wait_for_page(&cluster, 1, "/metrics", &format!("sluice_entry_format {}", format + 1)).await;
    sell().await;
    wait_for_page(&cluster, 3, "/stats", "\"held\":3").await;

    // An older build finds newer entries in its own log. It cannot read them, so it waits for an
    // upgrade, and the other nodes continue.
    cluster.kill(3).unwrap();
    cluster.node_mut(3).launch_mut().binary = older.to_owned();
    cluster.spawn(3).unwrap();
    let log = cluster.node(3).launch().log.clone();
    let waits = async || std::fs::read_to_string(&log).unwrap().contains("waits for an upgrade");
    until("the reason", waits).await;
    sell().await;
    assert_eq!(cluster.stop(3).await.unwrap().unwrap().code(), None, "it ran until the signal");
    replace_binary(&mut cluster, 3, newer).await;
    wait_for_page(&cluster, 3, "/stats", "\"held\":4").await;

    // An older build joins, and gets a snapshot that it can read.
    let joined = cluster.add_node(&launch).await.unwrap();
    sell().await;
    wait_for_page(&cluster, joined, "/stats", "\"held\":5").await;
}
