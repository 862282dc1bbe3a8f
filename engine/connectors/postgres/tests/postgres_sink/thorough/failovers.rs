//! Tests with a real standby that lags and takes over while the sink runs, with and without a
//! pooler. The sink must notice the lost transactions, and its advice must bring back each order.

use std::mem;

use sluice_client::GroupSettings;
use sluice_postgres::{PostgresSink, PostgresSinkError};
use sluice_protocol::event::partition_of;
use sluice_testkit::{PgBouncer, PostgresServer, TIMEOUT, until};
use tokio::sync::oneshot;

use crate::fixture::{AuditedOrdersTable, GROUP, LostConnections, PRODUCTS, SinkFixture, start};

const CURSORS: &str = "SELECT array_agg(done_through ORDER BY partition) FROM sluice_cursors";

/// A shop whose database has a standby.
struct ReplicatedShop {
    shop: SinkFixture,
    /// After [`Self::fail_over`], this is the dead primary.
    standby: PostgresServer,
}

impl ReplicatedShop {
    async fn open() -> Self {
        let shop = SinkFixture::open_with(PostgresServer::start_with(&["fsync=off"])).await;
        Self { standby: shop.postgres.start_standby(), shop }
    }

    fn both_hosts(&self) -> String {
        format!("host={},{} user=postgres", self.shop.postgres.host(), self.standby.host())
    }

    /// Reserves ten units of one product, so that a later order follows a lost one.
    async fn sell_ten(&mut self) {
        for user in 1..=10 {
            self.shop.hold(1, user, 1).await;
        }
    }

    /// Waits until the primary has this number of orders, whether they are acknowledged or not.
    async fn wait_for_orders(&self, count: u32) {
        let select = format!("SELECT count(*) = {count} FROM sluice_orders");
        let db = self.shop.connect().await;
        let is_stored = async || db.query_one(&select, &[]).await.is_ok_and(|row| row.get(0));
        until("the orders to be stored", is_stored).await;
    }

    /// Lets a running sink store 20 orders, of which the standby gets 10.
    async fn fall_behind(&mut self) {
        self.sell_ten().await;
        self.wait_for_orders(10).await;
        self.standby.stop_replication(&self.shop.postgres);
        self.sell_ten().await;
        self.wait_for_orders(20).await;
    }

    /// Waits until the sink has stored its positions. Its next periodic check is then far away, so
    /// what the test does next normally comes first.
    async fn wait_for_positions(&self) {
        let last = self.shop.wait_until_caught_up().await;
        let select = format!("SELECT min(done_through) = {last} FROM sluice_cursors");
        until("the positions to be stored", async || self.shop.postgres.sql(&select) == "t").await;
    }

    fn fail_over(&mut self) {
        self.shop.postgres.kill();
        self.standby.promote();
        mem::swap(&mut self.shop.postgres, &mut self.standby);
    }

    /// Moves the group as the message says. A new sink must then store each order.
    async fn assert_advice_repairs(&self, error: &PostgresSinkError, database: &str) {
        assert!(matches!(error, PostgresSinkError::EventsNotStored { .. }), "{error:?}");
        let message = error.to_string();
        let (_, advice) = message.split_once(&format!("`sluice group seek {GROUP} --to ")).unwrap();
        let next: u64 = advice.split_once(" --yes`").unwrap().0.parse().unwrap();
        assert!(self.shop.client.seek_group(GROUP, next - 1).await.unwrap().is_done());
        let running_sink = start(self.shop.sink_at(database));
        self.shop.assert_orders_match().await;
        self.shop.assert_each_event_applied_once().await;
        assert_eq!(running_sink.stop().await.gaps, 0);
    }

    /// Runs a sink. The function stops it, and returns when it has ended with or without an error.
    fn start_stoppable(&self, database: &str) -> impl AsyncFnOnce() + use<> {
        let (stop, stopped) = oneshot::channel::<()>();
        let task = tokio::spawn(self.shop.sink_at(database).run(async { drop(stopped.await) }));
        async move || {
            drop(stop);
            drop(tokio::time::timeout(TIMEOUT, task).await.unwrap().unwrap());
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_promoted_standby_gets_the_orders_that_the_cluster_does_not_know_as_acknowledged() {
    let mut pair = ReplicatedShop::open().await;
    let database = pair.both_hosts();
    let consumer = pair.shop.client.consume(GROUP).ack_interval(TIMEOUT);
    let running_sink = start(PostgresSink::new(
        consumer,
        database.parse().unwrap(),
        AuditedOrdersTable::default(),
    ));
    pair.fall_behind().await;
    pair.fail_over();
    pair.sell_ten().await;
    pair.assert_advice_repairs(&running_sink.failure().await, &database).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL and PgBouncer: apt-get install --no-install-recommends postgresql pgbouncer"]
async fn a_failover_behind_a_pooler_is_noticed_by_a_busy_and_by_an_idle_sink() {
    for is_busy in [true, false] {
        let mut pair = ReplicatedShop::open().await;
        let pooler = PgBouncer::start(&pair.shop.postgres);
        let running_sink = start(pair.shop.sink_at(&pooler.url()));
        pair.fall_behind().await;
        pair.standby.promote();
        pair.wait_for_positions().await;
        pooler.pause();
        if is_busy {
            pair.sell_ten().await;
        }
        mem::swap(&mut pair.shop.postgres, &mut pair.standby);
        pooler.resume_with(&pair.shop.postgres);
        pair.assert_advice_repairs(&running_sink.failure().await, &pooler.url()).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL and PgBouncer: apt-get install --no-install-recommends postgresql pgbouncer"]
async fn a_sink_that_stops_right_after_a_failover_behind_a_pooler_stores_no_positions() {
    let mut pair = ReplicatedShop::open().await;
    let pooler = PgBouncer::start(&pair.shop.postgres);
    let stop = pair.start_stoppable(&pooler.url());
    pair.fall_behind().await;
    pair.standby.promote();
    let cursors = pair.standby.sql(CURSORS);
    pair.wait_for_positions().await;
    pooler.pause();
    mem::swap(&mut pair.shop.postgres, &mut pair.standby);
    pooler.resume_with(&pair.shop.postgres);
    stop().await;
    assert_eq!(pair.shop.postgres.sql(CURSORS), cursors);
    pair.sell_ten().await;
    let error = start(pair.shop.sink_at(&pooler.url())).failure().await;
    pair.assert_advice_repairs(&error, &pooler.url()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_sink_that_stops_while_it_checks_a_promoted_standby_stores_no_positions() {
    let mut pair = ReplicatedShop::open().await;
    let database = pair.both_hosts();
    let stop = pair.start_stoppable(&database);
    pair.fall_behind().await;
    pair.standby.promote();
    let cursors = pair.standby.sql(CURSORS);
    // The check of the new connection waits for this lock.
    mem::swap(&mut pair.shop.postgres, &mut pair.standby);
    let locker = pair.shop.connect().await;
    locker.batch_execute("BEGIN; LOCK sluice_groups").await.unwrap();
    pair.standby.kill();
    pair.sell_ten().await;
    let waiting = "SELECT count(*) > 0 FROM pg_locks WHERE NOT granted";
    until("the check to wait", async || pair.shop.postgres.sql(waiting) == "t").await;
    tokio::join!(stop(), async { locker.batch_execute("COMMIT").await.unwrap() });
    assert_eq!(pair.shop.postgres.sql(CURSORS), cursors);
    let error = start(pair.shop.sink_at(&database)).failure().await;
    pair.assert_advice_repairs(&error, &database).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn the_advice_after_a_failover_skips_no_event_of_a_partition_that_waits() {
    let mut pair = ReplicatedShop::open().await;
    let (database, delay_ms) = (pair.both_hosts(), 200);
    let settings = GroupSettings {
        retry_delay_ms: delay_ms,
        retry_delay_ms_max: delay_ms,
        ..SinkFixture::group_settings(0)
    };
    let consumer = pair.shop.client.consume(GROUP).settings(settings);
    let running_sink = start(PostgresSink::new(
        consumer,
        database.parse().unwrap(),
        AuditedOrdersTable::default(),
    ));
    pair.shop.wait_until_caught_up().await;
    pair.shop
        .postgres
        .sql("ALTER TABLE sluice_orders ADD CONSTRAINT no_666 CHECK (user_id <> 666)");
    let is_elsewhere = |product: &u64| partition_of((*product).into()) != partition_of(1.into());
    pair.shop.hold((2..=PRODUCTS).find(is_elsewhere).unwrap(), 666, 1).await;
    pair.fall_behind().await;
    pair.fail_over();
    let error = running_sink.failure().await;
    pair.shop.postgres.sql("ALTER TABLE sluice_orders DROP CONSTRAINT no_666");
    pair.assert_advice_repairs(&error, &database).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn the_sink_passes_a_standby_and_waits_for_it_if_there_is_no_primary() {
    let mut pair = ReplicatedShop::open().await;
    let (standby, primary) = (pair.standby.host(), pair.shop.postgres.host());
    let losses = LostConnections::default();
    let sink = pair.shop.sink_at(&format!("host={standby},{primary} user=postgres"));
    let running_sink = start(sink.observe(losses.observer()));
    pair.sell_ten().await;
    pair.shop.assert_orders_match().await;
    pair.standby.stop_replication(&pair.shop.postgres);
    pair.shop.postgres.kill();
    pair.sell_ten().await;
    losses.wait_for("the server is a standby").await;
    // The standby has all orders, so nobody has to act.
    pair.fail_over();
    pair.shop.assert_orders_match().await;
    pair.shop.assert_each_event_applied_once().await;
    running_sink.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL and PgBouncer: apt-get install --no-install-recommends postgresql pgbouncer"]
async fn a_pooler_that_leads_to_a_lagging_standby_for_a_while_does_not_end_the_sinks() {
    let mut pair = ReplicatedShop::open().await;
    pair.shop.postgres.sql("ALTER DATABASE postgres SET synchronous_commit = off");
    let pooler = PgBouncer::start(&pair.shop.postgres);
    let losses = LostConnections::default();
    let sink = || pair.shop.sink_at(&pooler.url()).batch_max(20).observe(losses.observer());
    let members = [start(sink()), start(sink())];
    pair.fall_behind().await;
    pooler.pause();
    pooler.resume_with(&pair.standby);
    losses.wait_for("cannot set transaction read-write mode during recovery").await;
    pair.shop.postgres.sql(
        "ALTER TABLE sluice_orders ADD durable text DEFAULT current_setting('synchronous_commit'); \
         UPDATE sluice_orders SET durable = 'on'",
    );
    pooler.pause();
    pooler.resume_with(&pair.shop.postgres);
    pair.shop.sell(400).await;
    pair.shop.assert_orders_match().await;
    pair.shop.assert_each_event_applied_once().await;
    // The settings of the sink hold in each of its transactions, and in no other client's.
    assert_eq!(pair.shop.postgres.sql("SELECT DISTINCT durable FROM sluice_orders"), "on");
    assert_eq!(sluice_testkit::psql(&pooler.url(), "SHOW synchronous_commit").unwrap(), "off");
    for member in members {
        member.stop().await;
    }
}
