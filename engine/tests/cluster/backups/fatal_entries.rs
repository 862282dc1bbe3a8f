//! `sluice recover --before-entry`: the steps of docs/operate/fatal-entry.md, and each reason why
//! they promise nothing.

use std::fs;

use serde_json::json;
use sluice_core::replica::disk::{EntryKind, LogEntry, LogStep};
use sluice_storage::wal::{Backend, LogOptions};
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::harness::run;
use sluice_testkit::{PostgresServer, psql, until};

use super::doomed_shop::{DoomedShop, RETURN, marks_in, named_entry};
use super::{gap_of, metric, number};

/// Sells `paid` pairs, of which `buyer0` has bought one already, and then needs three more.
async fn die_and_come_back(shop: &mut DoomedShop, paid: usize, old: &str, new: &str) -> u64 {
    (1..paid).for_each(|nth| shop.buy(&format!("buyer{nth}")));
    for user in ["paying", "leaving"] {
        shop.hold(user, &shop.site.ok(&shop.join(user)));
    }
    let admission = shop.site.ok(&shop.join("admitted"));
    let claim = shop.join("waiting");
    let group = shop.site.ok("group seek mails --to 3 --yes; group show mails");
    let mut events = shop.site.events();
    let index = shop.send_fatal_command().await;
    // A service manager starts the nodes again.
    shop.spawn(old);
    assert_eq!(shop.await_outage("a command").await, index);

    let before = shop.checksums(old);
    let recover = |index| format!("recover {old} --before-entry {index} --data new0");
    shop.site.fails(&recover(index - 1), 4, &format!("has stopped at entry {index}"));
    shop.site.fails(&recover(index + 1), 4, &index.to_string());
    shop.site.fails(&recover(index + 9999), 4, "the most complete log ends at");
    let recovered = shop.site.ok(&recover(index));
    assert_eq!((&recovered["lossless"], &recovered["sold"]), (&json!(true), &json!(paid)));
    assert_eq!(shop.checksums(old), before);

    shop.start(new).await;
    shop.site.ok(&shop.resume_command());
    events.push(gap_of(&recovered));
    assert_eq!(shop.site.events(), events);
    assert_eq!(shop.site.ok("group show mails")["cursor"], group["cursor"]);
    shop.pay("buyer0");
    shop.pay("paying");
    shop.hold("admitted", &admission);
    shop.site.ok("cart hold cart-of-leaving --user leaving");
    shop.hold("waiting", &shop.site.ok(&claim));
    let shoe = shop.site.ok("product show SHOE");
    assert_eq!(["sold", "held", "free"].map(|it| number(&shoe, it)), [paid as u64 + 1, 2, 0]);
    index
}

#[test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
fn one_node_comes_back_with_each_order_and_its_sink_needs_no_catch_up() {
    run(async {
        let database = PostgresServer::start();
        let store_all = async |shop: &DoomedShop| {
            let line =
                ["postgres-sink", "--postgres", &database.url(), "--server", &shop.nodes[0].url()];
            let mut sink = CommandProcess::start(&line, &shop.site.path("sink.log"));
            let sold = shop.site.ok("product show SHOE")["sold"].to_string();
            let count = "SELECT count(*) FROM sluice_orders WHERE state = 'sold'";
            let has_all = || psql(&database.url(), count).is_ok_and(|it| it.trim() == sold);
            until("the paid orders", async || has_all()).await;
            until("all events", async || shop.site.ok("group show postgres-sink")["lag"] == 0)
                .await;
            sink.stop();
        };
        let mut shop = DoomedShop::new(1, "sled");
        shop.start("old0").await;
        shop.open_drop(34);
        shop.buy("buyer0");
        store_all(&shop).await;
        let index = die_and_come_back(&mut shop, 31, "old0", "new0").await;
        store_all(&shop).await;
        let mut reconcile = shop.site.command("reconcile");
        let compared = reconcile.args(["--postgres", &database.url()]).output().unwrap();
        assert!(compared.status.success(), "{compared:?}");

        let plain = shop.site.command("recover old0 --data other").output().unwrap();
        let text = String::from_utf8([plain.stdout, plain.stderr].concat()).unwrap();
        assert_eq!((plain.status.code(), named_entry(&text, "a command")), (Some(4), index));
        shop.site.fails("recover old0 --snapshot-only --verify", 4, "without --snapshot-only");
    });
}

#[test]
fn three_nodes_come_back_with_each_order_but_only_from_all_disks() {
    run(async {
        let mut shop = DoomedShop::new(3, "segments");
        shop.start("old0 old1 old2").await;
        shop.open_drop(6);
        shop.buy("buyer0");
        let index = die_and_come_back(&mut shop, 3, "old0 old1 old2", "new0 new1 new2").await;

        let recover = |dirs| format!("recover {dirs} --before-entry {index} --data part0");
        shop.site.fails(&recover("old0 old1 ./old0"), 4, "name each member once");
        shop.site.fails(&recover("old0 old1 new2"), 4, "different clusters");
        shop.site.fails(&recover("new0 new1 new2"), 4, "a node is running");
        shop.site.fails("recover old0 old1 --before-entry 9 --data old1/new", 2, "stays unchanged");
        for dirs in ["old0 old1", "old0 old2", "old1 old2"] {
            let part = shop.site.ok(&format!("{} --verify", recover(dirs)));
            assert_eq!(part["lossless"], false);
            assert!(part["doubts"][0].as_str().unwrap().contains("is missing"), "{part}");
        }
        shop.site.ok(&recover("old0 old1"));
        shop.start("part0").await;
        shop.site.fails(&shop.resume_command(), 1, "not_caught_up");
    });
}

#[test]
fn a_longer_log_of_an_earlier_term_supplies_only_its_events() {
    run(async {
        let mut shop = DoomedShop::new(3, "segments");
        shop.start("old0 old1 old2").await;
        shop.open_drop(2);
        shop.buy("buyer0");
        // A backup waits until its node has applied everything.
        shop.site.ok(&format!("backup b --ops {}", shop.nodes[2].ops_address()));
        shop.stop();
        // A leader that was cut off has such entries.
        let (mut store, log) =
            Backend::open(&shop.site.path("old2"), LogOptions::default()).unwrap();
        let LogEntry { index: last, term, .. } = *log.entries.last().unwrap();
        let empty =
            |index| LogEntry { index, term, kind: EntryKind::Normal, data: Vec::new().into() };
        let entries = (last + 1..last + 5000).map(empty).collect();
        store.append(&LogStep { entries, ..LogStep::default() }).unwrap();
        drop(store);

        shop.start("old0 old1").await;
        shop.buy("buyer1");
        let events = shop.site.events().len() as u64;
        let index = shop.send_fatal_command().await;
        let dirs = ["old0", "old1"].map(|dir| shop.site.path(dir));
        dirs.iter().for_each(|dir| fs::remove_dir_all(dir.join("events")).unwrap());
        let verify =
            |dirs| shop.site.ok(&format!("recover {dirs} --before-entry {index} --verify"));
        assert_ne!(verify("old0 old1")["events_lost"], 0);
        let all = verify("old0 old2 old1");
        assert_eq!(["sold", "events", "events_lost"].map(|it| number(&all, it)), [2, events, 0]);
        assert_eq!(all["lossless"], true);

        for dir in dirs {
            marks_in(&dir).iter().for_each(|name| fs::remove_file(dir.join(name)).unwrap());
        }
        let unmarked = verify("old0 old2 old1");
        assert_eq!((&unmarked["sold"], &unmarked["lossless"]), (&json!(2), &json!(false)));
    });
}

#[test]
fn an_entry_that_another_version_has_answered_is_never_dropped_in_silence() {
    run(async {
        let mut shop = DoomedShop::new(1, "segments");
        shop.fatal_step.clear();
        shop.start("old").await;
        shop.open_drop(2);
        shop.buy("buyer0");
        let index = number(&shop.site.ok(RETURN), "index");
        let last = shop.site.events().len() as u64;
        until("the event file", async || {
            metric(&shop.nodes[0], "sluice_events_last_sequence") == Some(last)
        })
        .await;
        shop.nodes.clear();
        let recover = format!("recover old --before-entry {index} --verify");
        shop.site.fails(&recover, 4, "it has events after");

        // This start removes those events, and then meets the entry.
        shop.fatal_step = "Return".into();
        shop.spawn("old");
        assert_eq!(shop.await_outage("a command").await, index);
        assert_eq!(shop.site.ok(&recover)["lossless"], false);

        shop.fatal_step.clear();
        shop.start("old").await;
        shop.buy("buyer1");
        shop.nodes.clear();
        shop.site.fails(&recover, 4, "a later leader");
        shop.start("old").await;
        shop.stop();
        shop.site.fails(&recover, 4, "a snapshot");
    });
}

#[test]
fn a_fault_of_the_time_keeps_all_orders_but_needs_a_corrected_version() {
    run(async {
        let mut shop = DoomedShop::new(1, "segments");
        shop.start("old").await;
        shop.open_drop(2);
        shop.buy("buyer0");
        shop.stop();
        let last_ms = number(&shop.site.ok("recover old --verify"), "missing_from_ms");
        shop.fatal_step = (last_ms + 1).to_string();
        for (old, new) in [("old", "second"), ("second", "third")] {
            shop.spawn(old);
            let index = shop.await_outage("the passing of time").await;
            let recovered =
                shop.site.ok(&format!("recover {old} --before-entry {index} --data {new}"));
            assert_eq!(recovered["lossless"], true);
        }
        shop.fatal_step.clear();
        shop.start("third").await;
        shop.site.ok(&shop.resume_command());
        shop.buy("buyer1");
        assert_eq!(shop.site.ok("product show SHOE")["sold"], 2);
    });
}
