//! Upgrades a running cluster of the fourth release that has open carts and folded orders. Its
//! released sink runs all the time.

mod drops;

use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use sluice_testkit::harness::{ClusterHarness, run, seed};
use sluice_testkit::process::TestProcess;
use sluice_testkit::{PostgresServer, until};

use super::{answer, binaries};
use crate::recorded::assert_subset;

const PAID: &str = "basket SHOE CAP=2 --user ann --id A-1 --confirm";

#[test]
#[ignore = "needs the binary of a release: run `.ci/run thorough`"]
fn carts_folded_orders_and_the_sink_of_the_fourth_release_go_on() {
    let (old, new) = binaries();
    run(async {
        let flags = ["--outcome-retention", "1s", "--outage-grace", "0s"];
        let harness = ClusterHarness::start_with_binary(old.clone(), seed(), &flags, &[]).await;
        let mut shop = UpgradedShop { harness, postgres: PostgresServer::start() };
        let mut sink = shop.command(&old, &format!("postgres-sink {}", shop.database()));
        let mut sink = TestProcess::spawn(sink.stdout(Stdio::null()));
        shop.sell_and_fold(&old).await;

        for (upgraded, leader) in [(1, 2), (2, 1)] {
            shop.upgrade(upgraded, new, leader).await;
            let put_off = shop.output(new, "cart hold first CAP --user cy --deadline 2s");
            assert!(put_off.to_string().contains("upgrade"), "{put_off}");
            shop.ok(&old, &format!("basket CAP --user eve --id M-{upgraded} --confirm"));
            shop.wait_for_old_folding(&old, &format!("M-{upgraded}")).await;
            shop.compare_nodes_and_table(&old).await;
        }
        shop.upgrade(3, new, 1).await;
        until("the new format", async || shop.output(new, "show A-1")["ok"] == true).await;
        shop.continue_carts(new);
        shop.use_folded_orders(&old);
        shop.sell_to_member(new).await;

        for binary in [&old, new] {
            shop.compare_nodes_and_table(binary).await;
        }
        assert_eq!(shop.postgres.sql("SELECT count(*) FROM sluice_skipped"), "0");
        let returned = "SELECT sum(returned) FROM sluice_items WHERE order_text = 'A-1'";
        assert_eq!(shop.postgres.sql(returned), "2");
        assert_eq!(sink.try_wait().unwrap(), None, "the sink has ended");
        drop(sink);
        shop.harness.stop_and_compare().await;
    });
}

struct UpgradedShop {
    harness: ClusterHarness,
    postgres: PostgresServer,
}

impl UpgradedShop {
    /// The baskets with `#` are those that a released package makes for a cart.
    async fn sell_and_fold(&self, old: &Path) {
        let accept = "group accept-exchanges postgres-sink";
        until("the sink", async || self.output(old, accept)["ok"] == true).await;
        for line in [
            "product put SHOE --stock 9 --per-user-limit 1 --hold 1h",
            "product put CAP --stock 20 --hold 1h",
            "basket SHOE --user cy --id first#1",
            "basket CAP --user dee --id third#1",
            "cancel third#1",
            "cancel third#2",
            "basket CAP --user dee --id third#3",
            "change third#3 CAP=2 --user dee --order-version 2",
            "basket CAP --user bob --id paid#1 --confirm",
            PAID,
        ] {
            self.output(old, line);
        }
        self.expect(old, "product show CAP", &json!({ "held": 2, "sold": 3 }));
        self.wait_for_old_folding(old, "A-1").await;
    }

    fn continue_carts(&self, new: &Path) {
        for (line, order, version, is_repeat) in [
            ("hold first SHOE --user cy", "first#1", 1, true),
            ("hold first SHOE CAP --user cy", "first#1", 2, false),
            ("confirm first SHOE CAP --user cy", "first#1", 2, false),
            ("hold third CAP --user fay --last third#3", "third#3", 3, false),
            ("confirm third CAP --user fay", "third#3", 3, false),
            ("confirm paid CAP --user bob", "paid#1", 1, true),
            ("hold paid SHOE --user bob", "paid#2", 1, false),
        ] {
            let fields = json!({ "order": order, "version": version, "repeated": is_repeat });
            self.expect(new, &format!("cart {line}"), &fields);
        }
    }

    fn use_folded_orders(&self, old: &Path) {
        self.expect(old, "show A-1", &json!({ "user": "ann", "state": "confirmed" }));
        for line in [PAID, "confirm A-1", "basket CAP --user eve --id M-2 --confirm"] {
            self.expect(old, line, &json!({ "outcome": "confirmed", "repeated": true }));
        }
        self.expect(old, "product show CAP", &json!({ "held": 0, "sold": 7 }));
        self.expect(old, "return A-1 SHOE", &json!({ "returned": 1 }));
        self.ok(old, "exchange A-1 CAP --for SHOE --id A-2");
    }

    /// The released sink asks for the events about tiers, and stores them.
    async fn sell_to_member(&self, new: &Path) {
        let folder = tempfile::tempdir().unwrap();
        let key = format!("--key-file {}", folder.path().join("key").display());
        for line in [
            "product put PIN --unlimited",
            "sale put drop --opens now",
            "sale product add drop PIN",
            &format!("sale key add drop 1 {key} --generate"),
        ] {
            self.ok(new, line);
        }
        let sign = format!("sale ticket drop --key 1 {key} --user gus --tier 1 --valid-for 1h");
        let ticket = self.ok(new, &sign)["ticket"].take();
        let buy = format!("basket PIN --user gus --confirm --ticket {}", ticket.as_str().unwrap());
        let tiers = r"SELECT count(*) FROM sluice_changes WHERE substr(definition, 1, 1) = '\x14'";
        until("a tier in the table", async || {
            self.ok(new, &buy);
            self.postgres.sql(tiers) != "0"
        })
        .await;
    }

    async fn upgrade(&mut self, node: u64, new: &Path, leader: u64) {
        self.harness.stop(node).await;
        self.harness.cluster.node_mut(node).launch_mut().binary = new.to_owned();
        self.harness.restart(node).await;
        self.harness.wait_until_caught_up().await;
        self.harness.transfer_leadership(leader).await;
    }

    /// Until the last node is upgraded, a folded order cannot be shown.
    async fn wait_for_old_folding(&self, old: &Path, order: &str) {
        let shown = || self.output(old, &format!("show {order}")).to_string();
        until("the folding", async || shown().contains("maybe_forgotten")).await;
    }

    async fn compare_nodes_and_table(&self, binary: &Path) {
        let ops = |id| self.harness.cluster.node(id).process().unwrap().ops_address();
        let nodes = [1, 2, 3].map(|id| format!("--ops {}", ops(id)));
        answer(binary, format!("digest {}", nodes.join(" "))).await;
        self.ok(binary, &format!("reconcile {} {} --wait 60s", self.database(), nodes[0]));
        self.expect(binary, "group show postgres-sink", &json!({ "dead_letters": 0 }));
    }

    fn database(&self) -> String {
        format!("--postgres {}", self.postgres.url())
    }

    fn command(&self, binary: &Path, line: &str) -> Command {
        let mut command = Command::new(binary);
        command.args(line.split(' ')).arg("--json").env("SLUICE_SERVER", &self.harness.url);
        command
    }

    /// The command may fail.
    fn output(&self, binary: &Path, line: &str) -> Value {
        serde_json::from_slice(&self.command(binary, line).output().unwrap().stdout).expect(line)
    }

    fn ok(&self, binary: &Path, line: &str) -> Value {
        let output = self.output(binary, line);
        assert_eq!(output["ok"], true, "{line}: {output}");
        output
    }

    fn expect(&self, binary: &Path, line: &str, fields: &Value) {
        assert_subset(fields, &self.ok(binary, line), line);
    }
}
