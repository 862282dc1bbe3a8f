//! A shop with a node and an order table, which can lose the node and restore it from a backup.

use std::path::PathBuf;
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use sluice_client::{Basket, Client, ReserveOutcome};
use sluice_testkit::TIMEOUT;
use sluice_testkit::command::run_sluice_text;
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::process::{FREE_PORTS, ServingProcess, spawn_server};
use tempfile::TempDir;

use crate::order_store::OrderStore;
use crate::run;

pub struct DisasterDrill<'a> {
    pub sink: Option<CommandProcess>,
    pub node: ServingProcess,
    pub store: &'a OrderStore,
    pub folder: TempDir,
}

impl<'a> DisasterDrill<'a> {
    pub fn start(store: &'a OrderStore, phones: u64) -> Self {
        Self::start_with(store, phones, &[])
    }

    /// Only the first node gets these flags.
    pub fn start_with(store: &'a OrderStore, phones: u64, flags: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let server = spawn_server(&folder.path().join("data"), &[FREE_PORTS, flags].concat());
        let node = ServingProcess::wait_until_ready(server);
        let mut drill = Self { sink: None, node, store, folder };
        drill.ok(&format!("product put PHONE --stock {phones} --per-user-limit 1"));
        drill.start_sink();
        // A sink asks for the changes of the catalogue before it stores its first position.
        drill.assert_equal();
        wait_for(|| store.sum("SELECT count(*) FROM sluice_changes") > 0);
        drill
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Runs commands, which `;` separates. Returns the output of the last.
    #[track_caller]
    pub fn ok(&self, lines: &str) -> Value {
        let mut last = Value::Null;
        for line in lines.split(';') {
            let (exit, output) = self.node.run_command(line);
            assert_eq!(exit, 0, "{line}: {output}");
            last = output;
        }
        last
    }

    /// Runs a command for the database. Returns its exit code and its text.
    pub fn with_database(&self, line: &str) -> (i32, String) {
        let line = format!("{line} {} --server {}", self.store.flags().join(" "), self.node.url);
        run_sluice_text(&line.split_whitespace().collect::<Vec<_>>())
    }

    pub fn spawn(&self, line: &str) -> CommandProcess {
        let line = format!("{line} {} --server {}", self.store.flags().join(" "), self.node.url);
        let words: Vec<_> = line.split(' ').collect();
        CommandProcess::start(&words, &self.path(words[0]))
    }

    pub fn start_sink(&mut self) {
        self.sink = Some(self.store.start_sink(&self.node.url));
    }

    pub fn reconcile(&self, flags: &str) -> (i32, String) {
        self.with_database(&format!("reconcile --ops {} {flags}", self.node.ops))
    }

    #[track_caller]
    pub fn assert_equal(&self) {
        let (exit, text) = self.reconcile("--wait 60s");
        assert_eq!(exit, 0, "{text}\n{}", self.sink.as_ref().unwrap().log_output());
    }

    pub fn drain_and_stop_sink(&mut self) {
        self.assert_equal();
        self.wait_for_shards();
        self.sink.take().unwrap().stop();
    }

    /// A comparison does not wait for a database to pass the events of the others.
    pub fn wait_for_shards(&self) {
        wait_for(|| {
            let ends = self.store.sql("SELECT max(done_through) FROM sluice_cursors");
            ends.lines().min() == ends.lines().max()
        });
    }

    pub fn back_up(&self) {
        self.ok(&format!("backup {}", self.path("backup").display()));
    }

    pub fn destroy_and_restore(&mut self) {
        self.sink = None;
        destroy_and_restore(&mut self.node, &self.folder, &[]);
    }

    pub fn catch_up(&self) -> Value {
        self.ok(&format!("reconcile --catch-up {}", self.store.flags().join(" ")))
    }

    /// Each of these users tries to buy a phone. Returns the number of those who get one.
    pub fn buy(&self, users: std::ops::Range<u64>) -> usize {
        let order = |user: u64| Basket::new(user).item("PHONE", 1).confirm_at_once(true);
        let baskets: Vec<_> = users.map(order).collect();
        run(async {
            let builder = Client::builder().deadline(Duration::from_secs(60));
            let (client, mut sold) = (builder.connect(&self.node.url).await.unwrap(), 0);
            for chunk in baskets.chunks(2000) {
                for result in client.reserve_baskets(chunk).await {
                    sold += usize::from(matches!(
                        result.unwrap().outcome,
                        ReserveOutcome::Confirmed { .. }
                    ));
                }
            }
            sold
        })
    }

    pub fn units(&self, product: &str) -> Value {
        let shown = self.ok(&format!("product show {product}"));
        json!([shown["free"], shown["held"], shown["sold"]])
    }
}

pub fn wait_for(mut is_true: impl FnMut() -> bool) {
    let start = Instant::now();
    while !is_true() {
        assert!(start.elapsed() < TIMEOUT);
        sleep(Duration::from_millis(20));
    }
}

pub fn restart_after(node: &mut ServingProcess, folder: &TempDir, step: impl FnOnce(&str)) {
    let data = folder.path().join("data");
    node.child.kill().unwrap();
    node.child.wait().unwrap();
    step(data.to_str().unwrap());
    *node = ServingProcess::start(&data);
}

pub fn destroy_and_restore(node: &mut ServingProcess, folder: &TempDir, flags: &[&str]) {
    restart_after(node, folder, |data| {
        std::fs::remove_dir_all(data).unwrap();
        let backup = folder.path().join("backup");
        let restore = ["restore", backup.to_str().unwrap(), "--data", data];
        let (exit, text) = run_sluice_text(&[&restore, flags].concat());
        assert_eq!(exit, 0, "{text}");
    });
}
