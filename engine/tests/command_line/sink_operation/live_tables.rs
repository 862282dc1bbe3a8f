//! A restored cluster tries to catch up from the tables of a cluster that still sells.

use rustix::process::Signal;
use serde_json::json;
use sluice_testkit::{MysqlFlavour, PgBouncer, wait_for};

use super::sink_shop::{GROUP, SinkShop};
use crate::order_store::{OrderStore, StoreServer, with_each_store};

with_each_store! {
    thorough:
    a_catch_up_is_refused_beside_a_sink_and_can_be_taken_back two_of_mariadb,
}

#[track_caller]
fn assert_refused(drill: &SinkShop<'_>) {
    let groups = || drill.rows("SELECT group_name, noted_at FROM sluice_groups");
    let before = groups();
    let (exit, output) = drill.reconcile("--catch-up");
    assert_eq!((exit, &output["error"]), (1, &json!("sink_is_live")), "{output}");
    assert!(output["message"].as_str().unwrap().contains("stop its sinks"), "{output}");
    assert_eq!((groups(), &drill.ok("product show CAP")["sold"]), (before, &json!(0)));
}

fn a_catch_up_is_refused_beside_a_sink_and_can_be_taken_back(store: &OrderStore) {
    let live = SinkShop::start(store, &[]);
    let mut sink = live.start_sink();
    live.ok("product put CAP --stock 9; cart hold held CAP --user 1");
    live.back_up("");
    live.ok("buy first CAP --user 2");
    live.assert_equal();
    let drill = live.restored();
    assert_refused(&drill);

    sink.stop();
    assert_eq!(drill.reconcile("--catch-up").0, 0);
    let mut drill_sink = drill.start_sink();
    // The operator even declares the live node gone, while it is cut off.
    let resume = "resume --accept-risk --accept-catalogue";
    let old_node = drill.node.run_command(resume).1["old_nodes"][0]["address"].clone();
    let signal = |signal| live.node.child.signal(signal);
    signal(Signal::STOP);
    drill.ok(&format!("{resume} --gone {}", old_node.as_str().unwrap()));
    signal(Signal::CONT);
    drill.ok("cancel held#1; product count CAP 5 --taken-at now");
    drill.ok("buy rehearsed CAP --user 3; return first#1");
    drill.assert_equal();
    live.ok("buy second CAP --user 4; buy third CAP --user 5");
    let message = live.sink_error("other_cluster");
    assert_eq!(live.paste(&message, "").1["error"], "sink_is_live");
    drill_sink.stop();
    let unconfirmed = live.paste(&message, "").1;
    assert_eq!(json!([unconfirmed["ok"], unconfirmed["to_delete"]]), json!([false, 2]));
    assert_eq!(live.paste(&message, "--yes").1["outcome"], "taken_back");

    let _sink = live.start_sink();
    live.reconcile("--repair");
    live.assert_equal();
    let orders = live.rows(&format!("SELECT reservation_text, state FROM {}", live.table("")));
    assert_eq!(orders, ["first#1|sold", "held#1|held", "second#1|sold", "third#1|sold"]);
    assert_eq!(store.sum("SELECT count(*) FROM sluice_gaps"), 0);
}

#[test]
#[ignore = "needs MariaDB: .ci/run only connector_servers"]
fn the_reads_of_an_earlier_release_are_found_in_mariadb() {
    let store = OrderStore::mysql(MysqlFlavour::Mariadb, 1);
    let StoreServer::Mysql(server) = &store.server else { unreachable!() };
    let live = SinkShop::start(&store, &[]);
    live.ok("product put CAP --stock 9");
    live.start_sink().stop();
    live.back_up("");
    let drill = live.restored();
    server.sql("GRANT PROCESS ON *.* TO shop");
    let group: String = GROUP.bytes().map(|byte| format!("{byte:02x}")).collect();
    // This is how release 856d6e24 checks its cursors.
    let read = format!(
        "SELECT `partition`, began_after, done_through FROM sluice_cursors \
         FORCE INDEX (PRIMARY) WHERE group_name = _utf8mb4 X'{group}'; DO sleep(1);"
    );
    let sessions = "SELECT id FROM information_schema.processlist WHERE info = 'DO sleep(1)'";
    std::thread::scope(|scope| {
        scope.spawn(|| server.try_sql(&format!("USE shop0; {}", read.repeat(60))));
        let mut session = String::new();
        wait_for(|| {
            session = server.sql(sessions);
            !session.is_empty()
        });
        assert_refused(&drill);
        server.sql(&format!("KILL {session}"));
    });
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs PostgreSQL and PgBouncer"]
    fn an_idle_sink_is_found_through_a_pooler_also_if_its_cluster_is_lost() {
        let store = OrderStore::postgres(1);
        let StoreServer::Postgres(server) = &store.server else { unreachable!() };
        let (pooler, mut live) = (PgBouncer::start(server), SinkShop::start(&store, &[]));
        live.urls = vec![pooler.url()];
        let mut sink = live.start_sink();
        live.ok("product put CAP --stock 9");
        live.back_up("");
        live.ok("buy c1 CAP --user 1");
        live.assert_equal();
        let drill = live.restored();
        assert_refused(&drill);
        live.node.child.kill().unwrap();
        for _ in 0..2 {
            assert_refused(&drill);
        }
        sink.kill();
        // The sink of the restored cluster names the next step.
        assert_eq!(drill.paste(&drill.sink_error("other_cluster"), "").1["taken_over"], 1);
    }

    #[test]
    #[ignore = "needs a database: .ci/run only connector_servers"]
    fn the_restarts_of_the_restored_clusters_own_sink_do_not_stop_a_catch_up() {
        let store = OrderStore::postgres(1);
        let lost = SinkShop::start(&store, &[]);
        let mut sink = lost.start_sink();
        lost.ok("product put CAP --stock 9");
        lost.back_up("");
        lost.ok("buy c2 CAP --user 1");
        lost.assert_equal();
        sink.stop();
        let restored = lost.restored();
        std::thread::scope(|scope| {
            let catch_up = scope.spawn(|| restored.reconcile("--catch-up"));
            while !catch_up.is_finished() {
                let sink = restored.spawn_sink();
                wait_for(|| sink.log_output().contains("other_cluster") || catch_up.is_finished());
            }
            let (exit, output) = catch_up.join().unwrap();
            assert_eq!((exit, &output["taken_over"]), (0, &json!(1)), "{output}");
        });
    }
}
