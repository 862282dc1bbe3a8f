//! The two moments of a crash that the random kills of the test program `connectors` seldom hit.

use sluice_postgres::PostgresSink;

use crate::commit_reply_dropper::CommitReplyDropper;
use crate::fixture::{AuditedOrdersTable, GROUP, SinkFixture, start};

/// Events per transaction. A small number gives many transactions in which a crash can happen.
const BATCH: usize = 50;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_commit_whose_reply_is_lost_is_not_repeated() {
    let mut shop = SinkFixture::open().await;
    let proxy = CommitReplyDropper::open(shop.postgres.socket(), 12);
    shop.sell(2_000).await;
    let sink = PostgresSink::new(
        shop.client.consume(GROUP),
        proxy.url().parse().unwrap(),
        AuditedOrdersTable::default(),
    );
    let running_sink = start(sink.batch_max(BATCH));
    shop.assert_orders_match().await;
    shop.assert_each_event_applied_once().await;
    let counts = running_sink.stop().await;
    assert_eq!(proxy.dropped_replies(), 12);
    assert!(counts.repeated >= 12, "committed events were not recognised: {counts:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_session_that_hangs_in_its_transaction_does_not_stop_the_sink() {
    let mut shop = SinkFixture::open().await;
    let running_sink = start(shop.sink());
    shop.sell(100).await;
    shop.assert_orders_match().await;
    // Simulates a member that hangs in its transaction: this session locks the cursor rows of all
    // partitions and stays idle.
    let idle = shop.connect().await;
    idle.batch_execute(
        "SET idle_in_transaction_session_timeout = '1s'; BEGIN; SELECT * FROM sluice_cursors FOR UPDATE",
    )
    .await
    .unwrap();
    shop.sell(100).await;
    shop.assert_orders_match().await;
    shop.assert_each_event_applied_once().await;
    running_sink.stop().await;
}
