//! A node and a sink whose group and table have no default names.

use std::ops::{Deref, DerefMut};

use serde_json::Value;
use sluice_client::Client;
use sluice_testkit::command::{run_sluice_text, shell_command, sluice_command, succeed, text_of};
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::harness::run;
use sluice_testkit::ports::repeat_until;
use sluice_testkit::site::Site;
use sluice_testkit::{PASSWORD, wait_for};

use crate::order_store::OrderStore;

pub(super) const GROUP: &str = "shop.orders";

const WARM_UP: &str = "product put WARM-UP --stock 9; product count WARM-UP 9";

pub(super) struct SinkShop<'a> {
    site: Site,
    pub(super) store: &'a OrderStore,
    pub(super) urls: Vec<String>,
}

impl Deref for SinkShop<'_> {
    type Target = Site;

    fn deref(&self) -> &Site {
        &self.site
    }
}

impl DerefMut for SinkShop<'_> {
    fn deref_mut(&mut self) -> &mut Site {
        &mut self.site
    }
}

impl<'a> SinkShop<'a> {
    pub(super) fn start(store: &'a OrderStore, flags: &[&str]) -> Self {
        Self { site: Site::start(flags), store, urls: store.urls.clone() }
    }

    /// Starts another cluster from the last backup of this one.
    pub(super) fn restored(&self) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let [backup, data] = [self.path("backup"), folder.path().join("data")];
        succeed(sluice_command().arg("restore").arg(backup).arg("--data").arg(data));
        Self { site: Site::start_in(folder, &[]), store: self.store, urls: self.urls.clone() }
    }

    pub(super) fn back_up(&self, flags: &str) {
        let _ = std::fs::remove_file(self.path("backup"));
        self.ok(&format!("backup {} {flags}", self.path("backup").display()));
    }

    /// Runs a command for the group of each database, whose name replaces `GROUP`.
    pub(super) fn for_groups(&self, line: &str) {
        let count = self.urls.len() as u32;
        for shard in (0..).map_while(|nth| sluice_sink::Shard::new(nth, count)) {
            self.ok(&line.replace("GROUP", &shard.group_name(GROUP)));
        }
    }

    /// The quoted name of the table of orders, or of a companion such as `_returns`.
    pub(super) fn table(&self, suffix: &str) -> String {
        let quote = self.store.dialect('"', '`');
        format!("{quote}{}{suffix}{quote}", self.table_name())
    }

    pub(super) fn spawn_sink(&self) -> CommandProcess {
        let log = tempfile::NamedTempFile::new_in(&self.dir).unwrap().keep().unwrap().1;
        let words = self.words(self.store.sink_name(), "");
        CommandProcess::start(&words.iter().map(String::as_str).collect::<Vec<_>>(), &log)
    }

    /// Returns when the sink has reached all databases.
    #[track_caller]
    pub(super) fn start_sink(&self) -> CommandProcess {
        let sink = self.spawn_sink();
        let connected = |text: &str| text.matches(r#""state":"connected""#).count();
        wait_for_output(&sink, |text| connected(text) >= self.urls.len());
        sink
    }

    /// Starts a sink that must end with this error, and returns its message.
    #[track_caller]
    pub(super) fn sink_error(&self, code: &str) -> String {
        error_of(&self.spawn_sink(), code)
    }

    /// Returns the exit code and the last line.
    pub(super) fn reconcile(&self, flags: &str) -> (i32, Value) {
        let words = self.words("reconcile", &format!("--ops {} --wait 60s {flags}", self.node.ops));
        last_line(run_sluice_text(&words.iter().map(String::as_str).collect::<Vec<_>>()))
    }

    #[track_caller]
    pub(super) fn assert_equal(&self) {
        let (exit, summary) = self.reconcile("");
        assert_eq!(exit, 0, "{summary}");
    }

    /// Damages the tables with this SQL, and repairs them.
    #[track_caller]
    pub(super) fn damage_and_repair(&self, sql: &str) {
        self.store.sql(sql);
        let (_, output) = self.reconcile("--repair");
        assert_eq!(output["repaired"]["left"], 0, "{sql}: {output}");
        self.assert_equal();
    }

    pub(super) fn wait_for_folding(&self, order: &str) {
        let is_folded = async || {
            let client = Client::connect(&self.node.url).await.unwrap();
            client.order(order).await.unwrap().unwrap().is_folded
        };
        wait_for(|| run(is_folded()));
    }

    /// Runs the command of a message in a shell, with the variables that the message asks for.
    #[track_caller]
    pub(super) fn paste(&self, message: &str, more: &str) -> (i32, Value) {
        assert!(!message.contains(PASSWORD), "{message}");
        let line = message.split('`').find(|part| part.starts_with("sluice "));
        let line = format!("{} --json {more}", line.unwrap_or_else(|| panic!("{message}")));
        let mut shell = shell_command();
        shell.args(["-c", &line]);
        let urls = self.urls.iter().enumerate();
        let mut variables: Vec<_> = urls.map(|(nth, url)| (format!("MYSQL_{nth}"), url)).collect();
        variables.extend([("MYSQL".to_owned(), &self.urls[0]), ("OPS".to_owned(), &self.node.ops)]);
        for (name, value) in variables {
            if message.contains(&format!("SLUICE_{name} to ")) {
                shell.env(format!("SLUICE_{name}"), value);
            }
        }
        last_line(text_of(&mut shell))
    }

    /// Copies the tables of the sink, as a dump does.
    pub(super) fn dump(&self) {
        self.for_tables(|table, copy| format!("CREATE TABLE {copy} AS SELECT * FROM {table}"));
    }

    /// A table that is newer than the dump becomes empty.
    pub(super) fn load_dump(&self) {
        self.for_tables(|table, copy| {
            format!(
                "CREATE TABLE IF NOT EXISTS {copy} AS SELECT * FROM {table} WHERE FALSE; \
                 DELETE FROM {table}; INSERT INTO {table} SELECT * FROM {copy}"
            )
        });
    }

    pub(super) fn empty_tables(&self) {
        self.for_tables(|table, _| format!("DELETE FROM {table}"));
    }

    /// Leaves the last database as a new one is.
    pub(super) fn drop_last_tables(&self) {
        let (last, items) = (self.urls.len() - 1, self.table("_items"));
        self.store.sql_in(last, &format!("DROP VIEW {items}"));
        self.for_tables_in(last, |table, _| format!("DROP TABLE {table}"));
    }

    /// Creates the tables that PostgreSQL gets only with their first row.
    pub(super) fn use_all_tables(&self) {
        self.ok(WARM_UP);
        for user in 0..self.urls.len() {
            self.ok(&format!("buy w{user} WARM-UP --user {user}; return w{user}#1"));
        }
    }

    /// The same with stored orders that have no reference, as those of an earlier release.
    pub(super) fn use_all_tables_for_older_orders(&mut self) {
        self.ok(WARM_UP);
        let users = 0..self.urls.len();
        self.older(|log| {
            for user in users.clone() {
                log.buy(&format!("w{user}"), &user.to_string(), "WARM-UP");
            }
        });
        for user in users {
            self.ok(&format!("return w{user}"));
        }
    }

    /// The rows of a query in all databases, sorted.
    pub(super) fn rows(&self, select: &str) -> Vec<String> {
        let text = self.store.sql(select).replace('\t', "|");
        let mut rows: Vec<_> = text.lines().filter(|it| !it.is_empty()).map(String::from).collect();
        rows.sort();
        rows
    }

    fn for_tables(&self, statement: impl Fn(&str, &str) -> String) {
        (0..self.urls.len()).for_each(|nth| self.for_tables_in(nth, &statement));
    }

    /// `statement` gets the quoted names of a table and of its copy.
    fn for_tables_in(&self, nth: usize, statement: impl Fn(&str, &str) -> String) {
        let (schema, quote) = self.store.dialect(("current_schema()", '"'), ("database()", '`'));
        let select = format!(
            "SELECT table_name FROM information_schema.tables WHERE table_schema = {schema} \
             AND table_type = 'BASE TABLE' AND table_name NOT LIKE 'kept%'"
        );
        let names = self.store.sql_in(nth, &select);
        let of_table = |name| {
            statement(&format!("{quote}{name}{quote}"), &format!("{quote}kept {name}{quote}"))
        };
        self.store.sql_in(nth, &names.lines().map(of_table).collect::<Vec<_>>().join(";"));
    }

    fn table_name(&self) -> &'static str {
        self.store.dialect("Shop's orders", "shop-orders")
    }

    fn words(&self, command: &str, flags: &str) -> Vec<String> {
        let mut words = vec![command, "--json", "--server", &self.node.url];
        words.extend(["--group", GROUP, "--table", self.table_name()]);
        words.extend(
            self.urls.iter().flat_map(|it| [self.store.dialect("--postgres", "--mysql"), it]),
        );
        words.into_iter().chain(flags.split_whitespace()).map(String::from).collect()
    }
}

/// Waits until a sink has printed these words, and returns the message that has them.
#[track_caller]
pub(super) fn message_with(sink: &CommandProcess, words: &str) -> String {
    let text = wait_for_output(sink, |text| text.contains(words));
    let line: Value = text.lines().find(|line| line.contains(words)).unwrap().parse().unwrap();
    line["message"].as_str().unwrap().to_owned()
}

#[track_caller]
pub(super) fn error_of(sink: &CommandProcess, code: &str) -> String {
    message_with(sink, &format!(r#""error":"{code}""#))
}

#[track_caller]
fn wait_for_output(sink: &CommandProcess, is_expected: impl Fn(&str) -> bool) -> String {
    let is_last =
        |text: &String| text.ends_with('\n') && (is_expected(text) || text.contains(r#""exit":"#));
    let text = repeat_until(|| sink.log_output(), is_last);
    assert!(is_expected(&text), "{text}");
    text
}

#[track_caller]
fn last_line((exit, text): (i32, String)) -> (i32, Value) {
    let last = text.lines().rev().find_map(|line| line.parse().ok());
    (exit, last.unwrap_or_else(|| panic!("{text}")))
}
