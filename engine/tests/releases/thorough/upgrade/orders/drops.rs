//! Upgrades a cluster of a release in the middle of a drop that its own file has made. Its released
//! door and sink run all the time, and then serve the next drop.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::path::Path;
use std::process::Stdio;

use serde_json::{Value, json};
use sluice_client::Error;
use sluice_testkit::door::shop::EchoShop;
use sluice_testkit::door::visitor::Visitor;
use sluice_testkit::harness::{ClusterHarness, run, seed};
use sluice_testkit::process::TestProcess;
use sluice_testkit::{PostgresServer, until, wait_until};

use super::{UpgradedShop, binaries};
use crate::added_settings::{assert_samples, change_and_catch_up, set_samples};

const RELEASED_FILE: &str = "sale = 'first'
products.SHOE = { stock = 9, limit = 1, hold = '1h' }
waiting_room = { wave = '500ms', ticket_time = '1h' }";

const NEW_FILE: &str = "drop = 'second'
products.SHOE = { quota = 2, limit = 1, hold = '1h' }
waiting_room = { wave = '500ms', ticket_time = '1h' }";

#[test]
#[ignore = "needs the binary of a release: run `.ci/run thorough`"]
fn a_drop_its_door_and_its_sink_of_the_fourth_release_go_on() {
    let (old, new) = binaries();
    run(async {
        let harness = ClusterHarness::start_with_binary(old.clone(), seed(), &[], &[]).await;
        let mut shop = UpgradedShop { harness, postgres: PostgresServer::start() };
        let mut sink = shop.command(&old, &format!("postgres-sink {}", shop.database()));
        let mut sink = TestProcess::spawn(sink.stdout(Stdio::null()));
        shop.apply(&old, RELEASED_FILE);
        shop.switch_room_of_released_nodes(new);
        let doors = [&old, new].map(|binary| shop.start_door(binary, "first"));
        let mut ann = doors[0].joined();
        shop.ok(&old, "sale open first");
        assert_eq!(shop.order(&old, &mut ann, "ann", "A-1"), "reserved");
        let mut bo = doors[1].joined();
        bo.wait_for("admitted");
        let mut waiting = [0, 1, 0, 1].map(|door| doors[door].joined());
        let seed = shop.ok(&old, "line show first")["seed"].take();

        for ((node, leader), visitor) in [(1, 2), (2, 1), (3, 1)].into_iter().zip(&mut waiting) {
            shop.upgrade(node, new, leader).await;
            let (user, id) = (format!("user-{node}"), format!("U-{node}"));
            assert_eq!(shop.order(&old, visitor, &user, &id), "reserved");
        }
        wait_until("the new format", || {
            shop.output(new, "drop pause first --message Soon")["ok"] == true
        });
        doors[0].wait_for("phase", "paused");
        doors[1].wait_for("message", "Soon");
        [&old, new].into_iter().for_each(|binary| shop.apply(binary, RELEASED_FILE));
        let mut bo = bo.at(doors[0].address);
        assert_eq!(shop.order(&old, &mut bo, "bo", "B-1"), "not_open");
        assert_eq!(ann.get("/checkout/pay").status, 200);
        shop.ok(&old, "confirm A-1");

        shop.ok(new, "drop resume first");
        assert_eq!(shop.order(&old, &mut bo, "bo", "B-2"), "reserved");
        assert_eq!(shop.order(&old, &mut waiting[3], "ann", "A-2"), "limit_reached");
        shop.expect(&old, "line show first", &json!({ "seed": seed }));
        shop.ok(&old, "sale close first");
        shop.sell_second_drop(&old, new);
        shop.refuse_released_door(&old, new);

        shop.compare_nodes_and_table(&old).await;
        shop.add_rounds_to_table(new);
        shop.compare_nodes_and_table(new).await;
        assert_eq!(shop.postgres.sql("SELECT count(*) FROM sluice_skipped"), "0");
        assert_eq!(sink.try_wait().unwrap(), None, "the sink has ended");
        drop((sink, doors));
        shop.harness.stop_and_compare().await;
    });
}

#[test]
#[ignore = "needs the binary of a release: run `.ci/run thorough`"]
fn carts_in_a_drop_its_door_and_its_sink_of_the_fifth_release_go_on() {
    let (old, new) = binaries();
    run(async {
        let harness = ClusterHarness::start_with_binary(old.clone(), seed(), &[], &[]).await;
        let mut shop = UpgradedShop { harness, postgres: PostgresServer::start() };
        let mut sink = shop.command(&old, &format!("postgres-sink {}", shop.database()));
        let sink = TestProcess::spawn(sink.stdout(Stdio::null()));
        shop.apply(&old, &RELEASED_FILE.replace("sale =", "drop ="));
        let doors = [&old, new].map(|binary| shop.start_door(binary, "first"));
        let mut waiting = [0, 1, 0, 1].map(|door| doors[door].joined());
        shop.ok(&old, "drop start first --yes");
        shop.hold_cart(&old, &mut waiting[0], 0);
        let client = shop.harness.client().await;
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "drop = 'third'\nwaiting_room.turn = '10m'").unwrap();
        let refused = shop.command(new, &format!("apply {}", file.path().display())).output();
        assert!(format!("{refused:?}").contains("the file sets `turn`"), "{refused:?}");

        for ((node, leader), visitor) in [(1, 2), (2, 1), (3, 1)].into_iter().zip(&mut waiting[1..])
        {
            set_samples(&client, 0).await.unwrap();
            let refused = set_samples(&client, 2).await;
            assert!(matches!(refused, Err(Error::NeedsUpgrade)), "before node {node}: {refused:?}");
            shop.upgrade(node, new, leader).await;
            if node == 3 {
                until("the new format", async || set_samples(&client, 2).await.is_ok()).await;
            }
            shop.hold_cart(&old, visitor, node);
            shop.ok(new, &format!("cart confirm cart-{0} SHOE --user {0}", node - 1));
            shop.compare_nodes_and_table(&old).await;
        }
        shop.ok(&old, "drop end first --yes");
        doors.iter().for_each(|door| door.wait_for("phase", "closed"));
        shop.expect(&old, "drop results first", &json!({ "held": 1, "sold": 3 }));
        assert_samples(&client, 2).await;
        set_samples(&client, 0).await.unwrap();
        assert_samples(&client, 0).await;
        shop.apply(&old, NEW_FILE);
        shop.ok(&old, "drop start second --yes");
        shop.hold_cart(&old, &mut shop.start_door(&old, "second").joined(), 4);
        shop.refuse_released_door(&old, new);
        shop.compare_nodes_and_table(new).await;
        drop((sink, doors));
        shop.harness.stop_and_compare().await;
    });
}

#[test]
#[ignore = "needs the binary of a release: run `.ci/run thorough`"]
fn changes_and_a_catch_up_of_the_fifth_release_keep_added_settings() {
    run(change_and_catch_up(&binaries().0));
}

struct UpgradedDoor {
    address: SocketAddr,
    _process: TestProcess,
    _shop: EchoShop,
}

impl UpgradedDoor {
    fn joined(&self) -> Visitor {
        let mut visitor = Visitor::new(self.address, "");
        assert_eq!(visitor.join()["state"], "waiting");
        visitor
    }

    fn wait_for(&self, field: &str, value: &str) {
        wait_until(value, || {
            Visitor::new(self.address, "").get("/_sluice/state").json()[field] == value
        });
    }
}

impl UpgradedShop {
    /// Ann has reached her limit in the first drop, and joins this one during its trial.
    fn sell_second_drop(&self, old: &Path, new: &Path) {
        self.apply(new, NEW_FILE);
        self.ok(new, "drop try second --tester tess --yes");
        let door = self.start_door(old, "second");
        let mut ann = door.joined();
        self.ok(new, "drop start second --yes");
        assert_eq!(self.order(old, &mut ann, "ann", "A-3"), "reserved");
        assert_eq!(self.order(old, &mut door.joined(), "cy", "C-1"), "reserved");
        for id in ["A-3", "C-1", "B-2"] {
            self.ok(old, &format!("confirm {id}"));
        }
        door.wait_for("phase", "sold_out");
        self.expect(old, "product show SHOE", &json!({ "free": 2, "held": 3, "sold": 4 }));
    }

    /// A released door serves a drop only while its file has no setting for joins.
    fn refuse_released_door(&self, old: &Path, new: &Path) {
        let file = "drop = 'guarded'\nproducts.HAT.stock = 1\n[waiting_room]\nwave = '1s'";
        self.apply(new, file);
        let door = self.start_door(old, "guarded");
        for setting in
            ["login = true", "captcha = true", "list_opens = '1d'", "lots_per_address = 3"]
        {
            self.apply(new, &format!("{file}\n{setting}"));
            let mut visitor = Visitor::new(door.address, "");
            let solved = json!(visitor.solve());
            assert_eq!(visitor.call("join", &solved).status, 503, "{setting}");
        }
        self.expect(new, "line show guarded", &json!({ "early_joins": 0 }));
        wait_until("the older door", || self.ok(new, "door show guarded")["older_doors"] == 1);
        let check = || format!("{:?}", self.command(new, "drop check guarded").output());
        wait_until("its error", || check().contains("A door runs an older release"));
        self.start_door(new, "guarded").joined();
        self.apply(new, file);
        door.joined();
    }

    /// They cannot keep a line that is off, so today's command removes it.
    fn switch_room_of_released_nodes(&self, new: &Path) {
        for line in ["sale put spare", "line put spare", "door off spare --yes"] {
            self.ok(new, line);
        }
        self.expect(new, "door show spare", &json!({ "phase": "off" }));
        self.ok(new, "door on spare");
        self.ok(new, "line show spare");
    }

    /// The released sink stores the orders of a drop without its name.
    fn add_rounds_to_table(&self, new: &Path) {
        let ops = self.harness.cluster.node(1).process().unwrap().ops_address();
        let repair = format!("reconcile {} --ops {ops} --wait 60s --repair", self.database());
        let output = self.command(new, &repair).output().unwrap();
        assert_eq!(output.status.code(), Some(1), "{output:?}");
        let named = "SELECT count(*) FROM sluice_orders WHERE round_drop = 'second'";
        assert_eq!(self.postgres.sql(named), "2", "{output:?}");
    }

    fn apply(&self, binary: &Path, text: &str) {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("drop.toml");
        std::fs::write(&file, text).unwrap();
        self.ok(binary, &format!("apply {}", file.display()));
    }

    fn start_door(&self, binary: &Path, sale: &str) -> UpgradedDoor {
        let flags = "--protect /checkout --work 20 --threads 1 --listen 127.0.0.1:0";
        let shop = EchoShop::start();
        let line = format!("door --sale {sale} --upstream http://{} {flags}", shop.address);
        let mut process = TestProcess::spawn(self.command(binary, &line).stdout(Stdio::piped()));
        let ready = BufReader::new(process.stdout.take().unwrap()).lines().next();
        let ready: Value = ready.unwrap().unwrap().parse().unwrap();
        let address = ready["url"].as_str().unwrap().split('/').nth(2).unwrap().parse().unwrap();
        UpgradedDoor { address, _process: process, _shop: shop }
    }

    fn hold_cart(&self, binary: &Path, visitor: &mut Visitor, user: u64) {
        visitor.wait_for("admitted");
        let seen = visitor.get("/checkout");
        let ticket = seen.seen_by_shop("sluice-ticket").unwrap();
        self.ok(binary, &format!("cart hold cart-{user} SHOE --user {user} --ticket {ticket}"));
    }

    /// Waits for the turn of a visitor, and returns the outcome of the shop's reserve.
    fn order(&self, binary: &Path, visitor: &mut Visitor, user: &str, id: &str) -> Value {
        visitor.wait_for("admitted");
        let seen = visitor.get("/checkout");
        let ticket = seen.seen_by_shop("sluice-ticket").unwrap();
        let bound = self.ok(binary, &format!("line bind --ticket {ticket} --user {user}"));
        let ticket = bound["ticket"].as_str().unwrap();
        self.output(binary, &format!("reserve SHOE --user {user} --id {id} --ticket {ticket}"))["outcome"].take()
    }
}
