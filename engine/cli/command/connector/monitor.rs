//! Prints the notices and the progress of a connector, serves its metrics, and knows its health.
//!
//! With `--json`, each message is one object on standard output. Otherwise messages go to standard
//! error, and only the last totals go to standard output.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use serde_json::{Value as Json, json};
use sluice_server::metrics::services::{ServiceKind, ServiceReport, ServiceState, ServiceSymptom};
use sluice_server::ops::metrics_port::serve_metrics;

use super::counts::{ConnectorCounts, TOTALS};
use crate::command::input::signals::stop_signal;
use crate::command::output::layout::wrap;
use crate::command::output::{CommandError, Exit, merged, printer};

/// The output of one process. A clone shares the groups.
#[derive(Clone)]
pub(crate) struct ConnectorMonitor {
    key: &'static str,
    as_json: bool,
    groups: Arc<Mutex<Vec<WatchedGroup>>>,
}

/// Where the sink or the relay of one group reports.
#[derive(Clone)]
pub(crate) struct GroupReport {
    monitor: ConnectorMonitor,
    index: usize,
}

struct WatchedGroup {
    name: String,
    is_active: bool,
    health: ServiceReport,
    counts: Option<ConnectorCounts>,
    printed: Option<ConnectorCounts>,
}

impl ConnectorMonitor {
    pub(super) fn new(key: &'static str, as_json: bool) -> Self {
        Self { key, as_json, groups: Arc::default() }
    }

    /// Call it once for each group.
    pub(crate) fn watch(&self, kind: ServiceKind, group: &str) -> GroupReport {
        let mut groups = self.groups();
        groups.push(WatchedGroup {
            name: group.to_owned(),
            is_active: false,
            health: ServiceReport::starting(kind, group),
            counts: None,
            printed: None,
        });
        GroupReport { monitor: self.clone(), index: groups.len() - 1 }
    }

    /// Returns a future that ends at SIGTERM or SIGINT.
    pub(crate) fn stop_signal(&self) -> Result<impl Future<Output = ()> + use<>, CommandError> {
        stop_signal().map_err(|error| {
            let message = format!("the {} cannot wait for signals: {error}", self.key);
            CommandError::new(Exit::Internal, "internal", message)
        })
    }

    pub(super) fn health(&self) -> Vec<ServiceReport> {
        self.groups().iter().map(|group| group.health.clone()).collect()
    }

    pub(super) fn serve_metrics(&self, address: SocketAddr) -> Result<(), CommandError> {
        let monitor = self.clone();
        let bound =
            serve_metrics(address, Arc::new(move || monitor.metrics())).map_err(|error| {
                let advice = "choose another address with --metrics-listen";
                let message = format!("cannot listen on {address}: {error}; {advice}");
                CommandError::new(Exit::Usage, "usage", message)
            })?;
        let url = format!("http://{bound}/metrics");
        let text = format!("serving metrics at {url}");
        self.print(&self.message(None, "listening", json!({ "metrics": url }), &text));
        Ok(())
    }

    pub(super) async fn print_progress(self, interval: Duration) {
        loop {
            tokio::time::sleep(interval).await;
            for (index, counts) in self.counts() {
                let printed = self.groups()[index].printed.replace(counts);
                if printed != Some(counts) {
                    self.print(&self.message(
                        Some(index),
                        "progress",
                        counts.json(),
                        &counts.text(),
                    ));
                }
            }
        }
    }

    pub(super) fn print_stopped(&self) -> Exit {
        let lines = self.counts().into_iter().map(|(index, counts)| {
            let text = format!("stopped: {}\n", counts.text());
            self.message(Some(index), "stopped", counts.json(), &text)
        });
        let text: String = lines.collect();
        printer::print(&if self.as_json { text } else { wrap(&text) }, Exit::Done)
    }

    fn counts(&self) -> Vec<(usize, ConnectorCounts)> {
        self.groups()
            .iter()
            .enumerate()
            .filter_map(|(index, it)| Some((index, it.counts?)))
            .collect()
    }

    /// The name of a group has no character that a label must escape.
    fn metrics(&self) -> String {
        let mut lines = Vec::new();
        let mut add = |name: &str, kind, help, value: &dyn Fn(&WatchedGroup) -> u64| {
            let name = format!("sluice_connector_{name}");
            let suffix = if kind == "counter" { "_total" } else { "" };
            lines.push(format!("# HELP {name} {help}\n# TYPE {name} {kind}\n"));
            for group in self.groups().iter() {
                lines.push(format!(
                    "{name}{suffix}{{group=\"{}\"}} {}\n",
                    group.name,
                    value(group)
                ));
            }
        };
        for (nth, (name, help)) in TOTALS.into_iter().enumerate() {
            add(name, "counter", help, &|group| group.counts.map_or(0, |it| it.totals()[nth]));
        }
        let help = "1 unless the connector stands by, or has lost its destination.";
        add("active", "gauge", help, &|group| group.is_active.into());
        lines.concat() + "# EOF\n"
    }

    fn message(&self, group: Option<usize>, state: &str, fields: Json, text: &str) -> String {
        let groups = self.groups();
        let name = group.map(|index| &groups[index].name);
        if self.as_json {
            let group = name.map_or(json!({}), |name| json!({ "group": name }));
            return printer::json_line(merged([
                json!({ self.key: state, "state": state }),
                group,
                fields,
            ]));
        }
        match name {
            Some(name) if groups.len() > 1 => format!("{name}: {text}"),
            _ => text.to_owned(),
        }
    }

    fn print(&self, message: &str) {
        if self.as_json {
            // A closed standard output does not stop a connector.
            let _ = printer::try_print(message);
        } else {
            printer::print_error(message, Exit::Done);
        }
    }

    fn groups(&self) -> MutexGuard<'_, Vec<WatchedGroup>> {
        self.groups.lock().expect("a panic ends the process")
    }
}

impl GroupReport {
    /// Prints a notice: `state` and the object `fields` as JSON, or else `text`.
    pub(crate) fn notice(&self, state: &str, fields: Json, text: &str) {
        let is_active = matches!(state, "connected" | "started");
        if is_active || matches!(state, "connection_lost" | "restarting" | "standby") {
            let group = &mut self.monitor.groups()[self.index];
            group.is_active = is_active;
            let health = &mut group.health;
            health.state =
                if state == "standby" { ServiceState::Standby } else { ServiceState::Running };
            health.set(ServiceSymptom::Starting, false);
            health.set(ServiceSymptom::DatabaseFails, state == "connection_lost");
            health.set(ServiceSymptom::DeliveryFails, state == "restarting");
        }
        self.monitor.print(&self.monitor.message(Some(self.index), state, fields, text));
    }

    /// Replaces the totals. Call it after each change, and at the end.
    pub(crate) fn count(&self, counts: impl Into<ConnectorCounts>) {
        self.monitor.groups()[self.index].counts = Some(counts.into());
    }
}
