//! A shop with a node and an order table, which can lose the node and restore it from a backup.

use std::ops::{Deref, DerefMut};

use serde_json::Value;
use sluice_client::Cart;
use sluice_testkit::command::run_sluice_text;
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::harness::run;
use sluice_testkit::site::Site;
use sluice_testkit::wait_for;

use crate::carts::{buy_all, connect, new_cart_name};
use crate::order_store::OrderStore;

pub struct DisasterDrill<'a> {
    pub sink: Option<CommandProcess>,
    site: Site,
    pub store: &'a OrderStore,
}

impl Deref for DisasterDrill<'_> {
    type Target = Site;

    fn deref(&self) -> &Site {
        &self.site
    }
}

impl DerefMut for DisasterDrill<'_> {
    fn deref_mut(&mut self) -> &mut Site {
        &mut self.site
    }
}

impl<'a> DisasterDrill<'a> {
    pub fn start(store: &'a OrderStore, phones: u64) -> Self {
        Self::start_with(store, phones, &[])
    }

    /// Only the first node gets these flags.
    pub fn start_with(store: &'a OrderStore, phones: u64, flags: &[&str]) -> Self {
        let mut drill = Self { sink: None, site: Site::start(flags), store };
        drill.ok(&format!("product put PHONE --stock {phones} --per-user-limit 1"));
        drill.start_sink();
        // A sink asks for the changes of the catalogue before it stores its first position.
        drill.assert_equal();
        wait_for(|| store.sum("SELECT count(*) FROM sluice_changes") > 0);
        drill
    }

    /// Runs a command for the database. Returns its exit code and its text.
    pub fn with_database(&self, line: &str) -> (i32, String) {
        let line = format!("{line} {} --server {}", self.store.flags().join(" "), self.node.url);
        run_sluice_text(&line.split_whitespace().collect::<Vec<_>>())
    }

    pub fn spawn(&self, line: &str) -> CommandProcess {
        self.site.spawn(&format!("{line} {}", self.store.flags().join(" ")))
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
        self.lose_and_restore("backup", &[]);
    }

    pub fn catch_up(&self) -> Value {
        let (exit, report) = self
            .node
            .run_command(&format!("reconcile --catch-up {}", self.store.flags().join(" ")));
        let expected = (i32::from(report["all_findings"] != 0), "caught_up");
        assert_eq!((exit, report["outcome"].as_str().unwrap_or_default()), expected, "{report}");
        report
    }

    /// Each of these users tries to buy a phone. Returns the number of those who get one.
    pub fn buy_phones(&self, users: std::ops::Range<u64>) -> usize {
        let carts = users.map(|user| Cart::new(new_cart_name(), user).item("PHONE", 1));
        run(async { buy_all(&connect(&self.node.url).await, carts).await })
    }
}
