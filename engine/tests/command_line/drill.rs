//! `sluice drill` beside a shop that goes on selling.

use std::fs;
use std::io::Write;
use std::net::TcpListener;
use std::ops::Deref;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use sluice_testkit::command::{expect_exit, sluice_command};
use sluice_testkit::harness::run;
use sluice_testkit::site::Site;
use sluice_testkit::{MysqlFlavour, children, until, wait_for_value};

use crate::order_store::OrderStore;

/// A live node that has sold one of three consoles before its backup.
struct LiveShop(Site);

impl Deref for LiveShop {
    type Target = Site;

    fn deref(&self) -> &Site {
        &self.0
    }
}

impl LiveShop {
    fn start() -> Self {
        let site = Site::start(&[]);
        fs::create_dir(site.path("tmp")).unwrap();
        Self(site)
    }

    fn sell_and_back_up(&self) {
        self.ok("product put CONSOLE --stock 3");
        self.ok("buy A CONSOLE --user ann");
        self.ok(&format!("backup {}", self.path("backup").display()));
    }

    /// A drill in the shell of an operator, whose variables name the live node.
    fn command(&self, line: &str) -> Command {
        let mut command = sluice_command();
        command.args(["drill", "--json"]).args(line.split(' ')).current_dir(&self.dir);
        command
            .env("TMPDIR", self.path("tmp"))
            .env("SLUICE_NODE_DATA", self.path("data"))
            .env("SLUICE_NODE_LISTEN", self.node.url.trim_start_matches("sluice://"))
            .env("SLUICE_SERVER", &self.node.url)
            .env("SLUICE_CONFIG", self.path("live.toml"))
            .env("SLUICE_PEERS_LIST", "no address")
            .env("SLUICE_TOKEN", "that-of-the-live-node")
            .env("SLUICE_POSTGRES", "no database");
        command
    }

    #[track_caller]
    fn drill(&self, line: &str, exit: i32) -> Value {
        let output = expect_exit(&mut self.command(line), exit);
        assert_eq!(self.leftovers(), 0);
        output.parse().unwrap()
    }

    fn leftovers(&self) -> usize {
        fs::read_dir(self.path("tmp")).unwrap().count()
    }
}

#[test]
fn a_drill_reports_what_comes_back_and_contacts_no_old_node() {
    let mut shop = LiveShop::start();
    shop.sell_and_back_up();
    let address = shop.node.url.trim_start_matches("sluice://").to_owned();
    let report = shop.drill("backup", 0);
    assert_eq!((&report["sold"], &report["old_nodes"]), (&json!(1), &json!([address])));
    assert_eq!(report["resume_needs"], json!(["catch_up", "counts", "old_nodes"]));
    assert!(report["restore_took_ms"].is_u64() && report["start_took_ms"].is_u64(), "{report}");
    shop.ok("buy B CONSOLE --user bob");

    shop.0.node.child.end();
    // The kernel closes the sockets of io_uring some time after their process has ended.
    let old_port = wait_for_value("the old port", || TcpListener::bind(&address).ok());
    old_port.set_nonblocking(true).unwrap();
    shop.0.serve("data", &[]);
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    let row = |cart: &str, user: &str, sale: &Value| {
        let [payment, reference] = ["payment", "reference"].map(|it| sale[it].as_str().unwrap());
        format!(r#"{payment},paid,{now},{reference},{cart},{user},"{{""CONSOLE"": 1}}""#)
    };
    let rows = [row("A", "ann", &shop.ok("cart show A")), row("B", "bob", &shop.ok("cart show B"))];
    let list = format!("payment,state,time,reference,cart,user,items\n{}", rows.join("\n"));
    fs::write(shop.path("payments.csv"), list).unwrap();
    let report = shop.drill("backup --payments payments.csv", 0);
    let figures = ["outcome", "sold_in_backup", "sold", "free"].map(|name| report[name].clone());
    assert_eq!(json!(figures), json!(["rehearsed", 1, 2, 1]), "{report}");
    assert!(old_port.accept().is_err());

    let bytes = fs::read(shop.path("backup")).unwrap();
    fs::write(shop.path("half"), &bytes[..bytes.len() / 2]).unwrap();
    assert!(shop.drill("half", 4)["message"].as_str().unwrap().contains("incomplete"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
fn an_interrupted_drill_leaves_no_folder_and_no_process() {
    let shop = LiveShop::start();
    shop.sell_and_back_up();
    // Both wait for the rest of their input: the first in the restore, the second in the catch-up.
    for (line, sign) in [("-", "data"), ("backup --messages -", "node.log")] {
        let mut command = shop.command(line);
        let mut drill = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut input = drill.stdin.take().unwrap();
        let has_sign =
            |entry: std::io::Result<fs::DirEntry>| entry.unwrap().path().join(sign).exists();
        run(until(sign, async || fs::read_dir(shop.path("tmp")).unwrap().any(has_sign)));
        let child = || children(Pid::from_child(&drill)).pop();
        run(until("a child process", async || child().is_some()));
        let child = PathBuf::from(format!("/proc/{}", child().unwrap().as_raw_nonzero()));
        kill_process(Pid::from_child(&drill), Signal::INT).unwrap();
        let output = drill.wait_with_output().unwrap();
        assert!(String::from_utf8_lossy(&output.stdout).contains("interrupted"), "{output:?}");
        assert_eq!((output.status.code(), shop.leftovers(), child.exists()), (Some(3), 0, false));
        assert!(input.write_all(b"x").is_err());
    }
}

/// `create_reader` returns the URL of an account that may only read.
fn a_drill_only_reads_the_live_table(store: &OrderStore, create_reader: impl FnOnce() -> String) {
    let shop = LiveShop::start();
    let _sink = store.start_sink(&shop.node.url);
    let compare = format!("reconcile --wait 60s {}", store.flags().join(" "));
    shop.sell_and_back_up();
    shop.ok("buy B CONSOLE --user bob");
    shop.ok(&compare);

    let flag = store.dialect("--postgres", "--mysql");
    for url in [create_reader(), store.urls[0].clone()] {
        let report = shop.drill(&format!("backup {flag} {url}"), 0);
        assert_eq!((&report["sold"], &report["taken_over"]), (&json!(2), &json!(1)), "{report}");
        assert_eq!(report["resume_needs"], json!(["catalogue", "counts", "old_nodes"]));
    }

    shop.ok("buy C CONSOLE --user cy");
    shop.ok(&compare);
    assert_eq!(store.sum("SELECT count(*) FROM sluice_orders"), 3);
}

#[test]
#[ignore = "needs a database: .ci/run only connector_servers"]
fn a_drill_only_reads_postgres() {
    let store = OrderStore::postgres(1);
    a_drill_only_reads_the_live_table(&store, || {
        store
            .sql("CREATE ROLE reader LOGIN; GRANT SELECT ON ALL TABLES IN SCHEMA public TO reader");
        store.sql("ALTER ROLE reader SET default_transaction_read_only = on");
        format!("{}&user=reader", store.urls[0])
    });
}

#[test]
#[ignore = "needs a database: .ci/run only connector_servers"]
fn a_drill_only_reads_mariadb() {
    let store = OrderStore::mysql(MysqlFlavour::Mariadb, 1);
    a_drill_only_reads_the_live_table(&store, || {
        store.sql("CREATE USER reader IDENTIFIED BY 'secret'; GRANT SELECT ON shop0.* TO reader");
        format!("mysql://reader:secret@{}", store.urls[0].rsplit_once('@').unwrap().1)
    });
}
