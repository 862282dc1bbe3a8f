//! The process of a connector, and what it prints.

use std::path::PathBuf;
use std::{env, thread};

use serde_json::Value;
use sluice_testkit::command::sluice_binary;
use sluice_testkit::{ForeignProcess, PASSWORD, WEBHOOK_SECRET, http_request, wait_until};
use tempfile::NamedTempFile;

/// The consumer group of each connector.
pub(crate) const GROUP: &str = "orders";

pub(crate) fn binary() -> PathBuf {
    env::var_os("SLUICE_TEST_BINARY").map_or_else(sluice_binary, PathBuf::from)
}

/// Dropping it kills the process. If the test fails, it also prints the end of the output.
pub(crate) struct ConnectorProcess {
    pub(crate) process: ForeignProcess,
    _log: NamedTempFile,
    /// The length of the output that [`Self::new_output`] leaves out.
    forgotten_len: usize,
}

impl ConnectorProcess {
    /// Adds the flags that all connectors have.
    pub(crate) fn start(arguments: &[String], server: &str, deadline: &str) -> Self {
        let (log, mut command) = (NamedTempFile::new().unwrap(), ForeignProcess::command(binary()));
        command.args(arguments).args(["--server", server, "--deadline", deadline, "--json"]);
        command.args(["--group", GROUP, "--metrics-listen", "127.0.0.1:0"]);
        command.args(["--progress-every", "1s"]);
        Self {
            process: ForeignProcess::spawn(&mut command, log.path()),
            _log: log,
            forgotten_len: 0,
        }
    }

    pub(crate) fn assert_runs(&mut self) {
        assert_eq!(self.process.exit_code(), None, "the connector has ended");
    }

    pub(crate) fn kill(mut self) {
        self.assert_runs();
    }

    pub(crate) fn forget_output(&mut self) {
        self.forgotten_len = self.process.log_text().len();
    }

    /// What it has printed since [`Self::forget_output`].
    pub(crate) fn new_output(&self) -> String {
        self.process.log_text().split_off(self.forgotten_len)
    }

    /// The objects that the connector has printed.
    pub(crate) fn notices(&self) -> Vec<Value> {
        let log = self.process.log_text();
        assert!(!log.contains(PASSWORD) && !log.contains(WEBHOOK_SECRET), "a secret is printed");
        log.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
    }

    /// The last notice with this state.
    pub(crate) fn notice(&self, state: &str) -> Option<Value> {
        self.notices().into_iter().rfind(|notice| notice["state"] == state)
    }

    /// The value of `sluice_connector_<name>`.
    pub(crate) fn metric(&self, name: &str) -> u64 {
        let notice = self.notice("listening").unwrap();
        let address = notice["metrics"].as_str().unwrap().split('/').nth(2).unwrap();
        let text = http_request::send(address, None, "GET /metrics", []).text();
        let start = format!("sluice_connector_{name}{{group=\"{GROUP}\"}} ");
        let value = text.lines().find_map(|line| line.strip_prefix(&start)?.parse().ok());
        value.unwrap_or_else(|| panic!("{name} is missing: {text}"))
    }

    pub(crate) fn wait_until(&mut self, what: &str, is_true: &dyn Fn(&Self) -> bool) {
        wait_until(what, || {
            self.assert_runs();
            is_true(self)
        });
    }

    /// Waits until the process ends, which must be with this code. Returns its last notice.
    pub(crate) fn expect_exit(mut self, code: i32) -> Value {
        wait_until("the connector to end", || self.process.exit_code().is_some());
        assert_eq!(self.process.exit_code(), Some(code));
        self.notices().pop().unwrap()
    }

    /// Sends SIGTERM, and returns the last notice.
    pub(crate) fn stop(mut self) -> Value {
        self.wait_until("the connector to start", &|connector| connector.notices().len() > 1);
        self.process.terminate();
        self.expect_exit(0)
    }
}

impl Drop for ConnectorProcess {
    fn drop(&mut self) {
        if thread::panicking() {
            let log = self.process.log_text();
            let lines: Vec<_> = log.lines().collect();
            eprintln!(
                "a connector printed:\n{}",
                lines[lines.len().saturating_sub(20)..].join("\n")
            );
        }
    }
}
