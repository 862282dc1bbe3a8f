//! A shop's own handler. The example adds up points, so it shows an event that is applied twice.

use std::future::pending;
use std::pin::pin;
use std::time::Duration;

use sluice_client::{Event, EventKind, Texts};
use sluice_mysql::{MysqlConnection, MysqlError, MysqlHandler, MysqlSink, MysqlTransaction};
use sluice_testkit::proxy::{Proxy, ProxyAction, ProxyHooks};
use tokio::sync::Notify;

use self::example::LoyaltyPoints;
use super::fixture::{MysqlFixture, assert_ends_with};
use crate::shop::block_on;

#[path = "../../../connectors/mysql/examples/loyalty_points.rs"]
#[allow(dead_code, reason = "the example has its own `main`")]
mod example;

pub(super) fn lost_replies_to_commits_count_no_point_twice(it: &mut MysqlFixture) {
    let proxy = Proxy::with_hooks(it.db.address(), CommitCutter::default);
    let url = it.db.url().replace(&it.db.address().to_string(), &proxy.address().to_string());
    let target = format!("{url}?ssl-mode=disabled").parse().unwrap();
    let counts =
        it.drain(MysqlSink::new(it.consumer(), target, LoyaltyPoints::default()).batch_max(20));
    assert!(counts.connection_losses > 1 && counts.repeated > 0, "{counts:?}");
    assert_exact_points(it);
}

pub(super) fn nothing_of_a_failed_handler_is_committed(it: &mut MysqlFixture) {
    it.db.sql("CREATE TABLE audit (n int) ENGINE = MyISAM");
    for (statement, words) in [
        ("CREATE TABLE late (n int)", "Run this in `prepare`"),
        ("COMMIT", "Run this in `prepare`"),
        ("DO 1; COMMIT", "error 1064"),
        ("INSERT INTO audit VALUES (1)", "without transactions"),
    ] {
        assert_ends_with(it.sink(Mistake::Ignore(statement)), words);
        assert_eq!(it.db.sql("SELECT count(*) FROM loyalty"), "0", "{statement}");
    }
    for (mistake, cause) in [
        (Mistake::Ignore("INSERT INTO loyalty VALUES (1, NULL)"), "error 1048"),
        (Mistake::Panic, "panicked"),
    ] {
        it.reset();
        it.drain(it.sink(mistake));
        assert_eq!(it.db.sql("SELECT count(*) FROM loyalty"), "0");
        assert!(it.db.sql("SELECT cause FROM sluice_skipped").contains(cause));
    }
}

pub(super) fn a_stop_inside_the_handler_commits_nothing(it: &mut MysqlFixture) {
    let inside = Notify::new();
    block_on(it.sink(Mistake::Hang(&inside)).run(inside.notified())).unwrap();
    it.drain(it.sink(LoyaltyPoints::default()));
    assert_exact_points(it);
}

pub(super) fn the_server_ends_the_transaction_of_a_paused_member(it: &mut MysqlFixture) {
    let inside = Notify::new();
    let sink = it.sink(Mistake::Hang(&inside)).transaction_timeout(Duration::from_secs(1));
    let mut paused = pin!(sink.run(pending()));
    block_on(async {
        tokio::select! {
            result = &mut paused => panic!("{result:?}"),
            () = inside.notified() => {}
        }
    });
    // Nothing polls the sink now, so only the server can release its locks.
    assert_eq!(it.db.sql("BEGIN; SELECT count(*) FROM sluice_cursors FOR UPDATE"), "64");
}

/// What a handler does after it has written the points of a sale.
enum Mistake<'a> {
    /// Runs a statement, and ignores its result.
    Ignore(&'a str),
    Panic,
    Hang(&'a Notify),
}

impl MysqlHandler for Mistake<'_> {
    async fn prepare(&mut self, db: &mut MysqlConnection) -> Result<(), MysqlError> {
        LoyaltyPoints::default().prepare(db).await
    }

    async fn apply(
        &mut self,
        db: &mut MysqlTransaction<'_>,
        events: &[(Event, &Texts)],
    ) -> Result<(), MysqlError> {
        LoyaltyPoints::default().apply(db, events).await?;
        let mut sales = events.iter().filter(|(event, _)| event.kind == EventKind::Confirmed);
        if sales.any(|(event, _)| event.part_of().is_none()) {
            assert_eq!(db.query::<u64>("SELECT count(*) > ? FROM loyalty", (0,)).await?, [1]);
            match self {
                Self::Ignore(statement) => drop(db.execute(statement, ()).await),
                Self::Panic => std::panic::resume_unwind(Box::new("a bug")),
                Self::Hang(inside) => {
                    inside.notify_one();
                    pending::<()>().await;
                }
            }
        }
        Ok(())
    }
}

fn assert_exact_points(it: &MysqlFixture) {
    let sales = it.shop.events().into_iter().filter(|event| event["kind"] == "confirmed");
    let sales = sales.filter(|event| event["part_of"].is_null());
    let units: u64 = sales.map(|event| event["quantity"].as_u64().unwrap()).sum();
    assert_eq!(it.db.sql("SELECT sum(points) FROM loyalty"), units.to_string());
}

/// Closes each connection when the server confirms a commit of orders.
#[derive(Default)]
struct CommitCutter {
    has_orders: bool,
    is_committing: bool,
}

impl ProxyHooks for CommitCutter {
    fn on_request(&mut self, request: &[u8]) -> ProxyAction {
        let text = String::from_utf8_lossy(request);
        self.has_orders |= text.contains("INSERT INTO `sluice_orders`");
        self.is_committing = self.has_orders && text.contains("COMMIT AND");
        ProxyAction::Pass
    }

    fn on_reply(&mut self, _: &[u8]) -> ProxyAction {
        if self.is_committing { ProxyAction::Cut } else { ProxyAction::Pass }
    }
}
