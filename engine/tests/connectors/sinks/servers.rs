//! Logins, hosts and tables with which the sink must wait, warn or end.

use std::fs;
use std::net::TcpListener;
use std::time::Duration;

use sluice_access::test_certificates::TestCertificates;
use sluice_mysql::MysqlTarget;
use sluice_mysql::mysql_async::prelude::Queryable;
use sluice_testkit::{MysqlFlavour, MysqlServer, PASSWORD};

use super::fixture::{MysqlFixture, ObservedSink, assert_ends_with, caught_up};
use crate::shop::block_on;

pub(super) fn tables_that_could_lose_orders_are_refused(it: &mut MysqlFixture) {
    it.drain(it.sink_at(&it.db.url()));
    // The sink finds each change before the earlier ones.
    for (change, words) in [
        ("sluice_counts ENGINE = MyISAM", "ALTER TABLE `sluice_counts` ENGINE = InnoDB"),
        ("sluice_orders DROP PRIMARY KEY, ADD PRIMARY KEY (reservation, state)", "primary key"),
        (
            "sluice_orders MODIFY user_text varchar(128) COLLATE utf8mb4_bin",
            "collation utf8mb4_bin",
        ),
        ("sluice_orders MODIFY deadline datetime", "is datetime, expected datetime(3)"),
        ("sluice_orders MODIFY quantity bigint", "is bigint, expected bigint unsigned"),
        ("sluice_cursors ENGINE = MEMORY", "`sluice_cursors` is no table with transactions"),
    ] {
        it.db.sql(&format!("ALTER TABLE {change}"));
        assert_ends_with(it.sink_at(&it.db.url()), words);
    }
}

pub(super) fn a_login_needs_only_to_read_and_write(it: &mut MysqlFixture) {
    it.db.sql(match it.flavour {
        MysqlFlavour::Mysql => "CREATE USER clerk IDENTIFIED WITH caching_sha2_password BY 'p@s?'",
        MysqlFlavour::Mariadb => "CREATE USER clerk IDENTIFIED BY 'p@s?'",
    });
    it.db.sql("GRANT SELECT, INSERT, UPDATE, DELETE ON shop.* TO clerk");
    let (file, host) = (tempfile::NamedTempFile::new().unwrap(), it.db.address());
    let url = format!("mysql://clerk@{host}/shop?password-file={}", file.path().display());
    for text in ["", "[client]\npassword=p@s?\n"] {
        fs::write(&file, text).unwrap();
        assert_ends_with(it.sink_at(&url), "its only line");
    }
    fs::write(&file, "wrong\n").unwrap();
    assert_ends_with(it.sink_at(&url), "error 1045");
    fs::write(&file, "p@s?\n").unwrap();
    assert_ends_with(it.sink_at(&format!("{url}&ssl-mode=disabled")), "or run: CREATE TABLE");
    assert_ends_with(it.sink_at(&format!("{url}&ssl-mode=verify_identity")), "no TLS connection");
    assert_ends_with(it.sink_at(&format!("{}9", it.db.url())), "Create the database first");
    it.drain(it.sink_at(&format!("mysql://root@{host}/shop?socket={}", it.db.socket().display())));
    it.shop.let_in(1);
    it.shop.settle();
    assert!(it.drain(it.sink_at(&url)).events > 0);
}

/// Only MySQL generates certificates.
pub(super) fn a_generated_certificate_is_checked_without_its_host(it: &mut MysqlFixture) {
    if it.flavour != MysqlFlavour::Mysql {
        return;
    }
    let generated = it.db.socket().with_file_name("data").join("ca.pem");
    let url = format!("{}?ssl-ca={}", it.db.url(), generated.display());
    let sink = ObservedSink::start(it.sink_at(&url));
    sink.wait_for("Confirm this with ssl-mode=verify_ca");
    block_on(sink.task.stop());
    it.drain(it.sink_at(&format!("{url}&ssl-mode=VERIFY_CA")));
    for strict in ["ssl-mode=verify_identity", "ssl-server-name=db"] {
        assert_ends_with(it.sink_at(&format!("{url}&{strict}")), "for another host");
    }
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs MariaDB: .ci/run only connector_servers"]
    fn only_verify_ca_accepts_a_certificate_for_another_host() {
        let folder = tempfile::tempdir().unwrap();
        let [right, wrong] = ["right", "wrong"]
            .map(|name| TestCertificates::create(&folder.path().join(name), &[]).unwrap());
        let db = MysqlServer::start_with_tls(MysqlFlavour::Mariadb, &right);
        // This is the same address, under a name that the certificate lacks.
        let url = db.url().replace("127.0.0.1", "[::ffff:127.0.0.1]");
        let connect = |authority: &TestCertificates, mode: &str| {
            let target = format!("{url}?ssl-ca={}{mode}", authority.ca.display());
            let target = target.parse::<MysqlTarget>().unwrap();
            block_on(target.connect()).err().map(|error| error.to_string()).unwrap_or_default()
        };
        assert_eq!(connect(&right, "&ssl-mode=verify_ca"), "");
        assert!(connect(&wrong, "&ssl-mode=verify_ca").contains("no trusted authority"));
        for mode in ["", "&ssl-mode=required", "&ssl-mode=verify_identity"] {
            assert!(connect(&right, mode).contains("ssl-mode=verify_ca checks only"), "{mode}");
        }
    }
}

pub(super) fn silent_and_read_only_hosts_and_locks_are_outlasted(it: &mut MysqlFixture) {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let hosts = format!("{},{}", silent.local_addr().unwrap(), it.db.address());
    it.drain(it.sink_at(&format!("mysql://shop:{PASSWORD}@{hosts}/shop?connect-timeout=1")));

    // `read_only` does not stop an administrator.
    let root = format!("mysql://root@{}/shop?socket={}", it.db.address(), it.db.socket().display());
    let sink = ObservedSink::start(it.sink_at(&root).transaction_timeout(Duration::from_secs(2)));
    sink.wait_for("Set innodb_flush_log_at_trx_commit = 1");
    sink.wait_for("Connected");
    let orders = "SELECT count(*) FROM sluice_orders";
    let before = it.db.sql(&format!("SET GLOBAL read_only = 1; {orders}"));
    it.shop.let_in(1);
    it.shop.settle();
    sink.wait_for("the server is read-only");
    assert_eq!(it.db.sql(orders), before);

    let mut backup = block_on(root.parse::<MysqlTarget>().unwrap().connect()).unwrap();
    block_on(backup.driver().query_drop("LOCK TABLES sluice_orders READ")).unwrap();
    it.db.sql("SET GLOBAL read_only = 0");
    sink.wait_for("Another session has locked");
    drop(backup);
    block_on(caught_up(&it.shop, &it.group));
    assert_eq!(block_on(sink.task.stop()).refused_deliveries, 0);
    assert_ne!(it.db.sql(orders), before);
}

pub(super) fn skipped_events_are_an_error_or_a_gap(it: &mut MysqlFixture) {
    let (url, from) = (it.db.url(), it.shop.last_sequence() + 1);
    it.drain(it.sink_at(&url));
    it.shop.let_in(2);
    let to = it.shop.settle();
    it.shop.command(&format!("group seek {} --to end --yes", it.group));
    assert_ends_with(it.sink_at(&url), &format!("--to {from} --yes"));
    it.shop.let_in(1);
    it.shop.settle();
    assert_eq!(it.drain(it.sink_at(&url).accept_skipped()).gaps, 1);
    let gaps = it.db.sql("SELECT from_sequence, to_sequence FROM sluice_gaps");
    assert_eq!(gaps, format!("{from}\t{to}"));
    it.db.sql("DELETE FROM sluice_cursors WHERE `partition` = 7");
    assert_ends_with(it.sink_at(&url), "were deleted");
}
