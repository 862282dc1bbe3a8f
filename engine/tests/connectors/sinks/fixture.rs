//! A shop that has had some customers, and a server whose defaults would damage their orders.

use std::sync::mpsc::{Receiver, channel};

use sluice_client::{ConsumerBuilder, GroupSettings};
use sluice_mysql::{MysqlHandler, MysqlOrders, MysqlSink, SinkCounts, SinkError, SinkNotice};
use sluice_testkit::{BackgroundTask, MysqlFlavour, MysqlServer, TIMEOUT, wait_until};

use crate::shop::{BusyShop, HABITS, block_on};

const CARELESS_DEFAULTS: &[&str] = &[
    "--default-time-zone=+08:00",
    "--sql-mode=ANSI,NO_BACKSLASH_ESCAPES",
    "--character-set-server=latin1",
    "--init-connect=SET NAMES latin1, autocommit = 0, sql_select_limit = 3, completion_type = 2",
    "--default-storage-engine=MyISAM",
    "--max-allowed-packet=16K",
    "--innodb-flush-log-at-trx-commit=2",
    "--skip-log-bin",
];

pub(super) struct MysqlFixture {
    pub(super) shop: BusyShop,
    pub(super) db: MysqlServer,
    pub(super) flavour: MysqlFlavour,
    pub(super) group: String,
    resets: u32,
}

impl MysqlFixture {
    pub(super) fn open(flavour: MysqlFlavour) -> Self {
        let mut shop = block_on(BusyShop::open(1));
        shop.let_in(2 * HABITS);
        let db = MysqlServer::start_with(flavour, CARELESS_DEFAULTS);
        shop.settle();
        Self { shop, db, flavour, group: String::new(), resets: 0 }
    }

    /// Empties the database, and chooses a new group.
    pub(super) fn reset(&mut self) {
        self.db.sql("DROP DATABASE shop; CREATE DATABASE shop");
        self.resets += 1;
        self.group = format!("scenario-{}", self.resets);
    }

    pub(super) fn consumer(&self) -> ConsumerBuilder {
        let settings = GroupSettings { attempts_max: 1, ..GroupSettings::default() };
        self.shop.client.consume(&self.group).settings(settings)
    }

    pub(super) fn sink<H: MysqlHandler>(&self, handler: H) -> MysqlSink<H> {
        MysqlSink::new(self.consumer(), self.db.url().parse().unwrap(), handler)
    }

    pub(super) fn sink_at(&self, url: &str) -> MysqlSink<MysqlOrders> {
        MysqlSink::new(self.consumer(), url.parse().unwrap(), MysqlOrders::default())
    }

    /// Runs a sink until it has processed all events.
    pub(super) fn drain(&self, sink: MysqlSink<impl MysqlHandler>) -> SinkCounts {
        block_on(sink.run(caught_up(&self.shop, &self.group))).unwrap()
    }
}

pub(super) async fn caught_up(shop: &BusyShop, group: &str) {
    let is_done =
        async || shop.client.group(group).await.unwrap().is_some_and(|it| it.cursor == it.last);
    sluice_testkit::until("the sink to catch up", is_done).await;
}

#[track_caller]
pub(super) fn assert_ends_with(sink: MysqlSink<impl MysqlHandler>, words: &str) {
    let error = block_on(sink.run(async { tokio::time::sleep(TIMEOUT).await })).unwrap_err();
    assert!(error.to_string().contains(words), "{error}");
}

pub(super) struct ObservedSink {
    pub(super) task: BackgroundTask<SinkCounts, SinkError>,
    notices: Receiver<SinkNotice>,
}

impl ObservedSink {
    pub(super) fn start(sink: MysqlSink<MysqlOrders>) -> Self {
        let (sender, notices) = channel();
        let sink = sink.observe(move |notice| drop(sender.send(notice.clone())));
        let task = block_on(async { BackgroundTask::start(|stop| sink.run(stop.requested())) });
        Self { task, notices }
    }

    pub(super) fn wait_for(&self, words: &str) {
        wait_until(words, || self.notices.try_iter().any(|it| format!("{it:?}").contains(words)));
    }
}
