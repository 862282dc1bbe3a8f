//! `sluice serve`: starts a node, and stops it after a signal.
//!
//! The command prints its addresses on standard output when the node is ready. It also notifies
//! systemd, writes log messages to standard error, and ends with an exit code. Deliberately not
//! here: the threads of the node, which [`Node::start_with`] starts.

use std::io::{self, IsTerminal};
use std::sync::Arc;

use clap::Args;
use sd_notify::NotifyState;
use serde_json::json;
use sluice_console::Console;
use sluice_server::config::{Config, ConfigArgs, misspelt_variables};
use sluice_server::node::{BootstrapError, Node, NodeError, RecoveryError, report_needed_upgrade};
use sluice_server::ops::server::OpsError;
use sluice_storage::failpoint::{self, Point};
use sluice_storage::fatal_entry;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;
use tracing_subscriber::EnvFilter;

use crate::command::input::signals::{stop_signal, survive_hangups};
use crate::command::output::{Exit, FIRST_DROP_ADVICE, printer};

/// Run a node.
#[derive(Debug, Args)]
pub struct ServeArgs {
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    config: ConfigArgs,
}

impl ServeArgs {
    pub(crate) fn run(&self) -> Exit {
        warn_about_variables();
        let config = match Config::load(&self.config) {
            Ok(config) => config,
            Err(errors) => return printer::print_error(&errors.to_string(), Exit::Usage),
        };
        log_to_stderr(&config.node.log_filter);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = match runtime.and_then(survive_hangups) {
            Ok(runtime) => runtime,
            Err(error) => {
                return printer::print_error(&format!("cannot start: {error}"), Exit::Internal);
            }
        };
        let early_exit = match (!config.peers.list.is_empty()).then(exit_on_signal).transpose() {
            Ok(guard) => guard,
            Err(error) => {
                return printer::print_error(&format!("cannot start: {error}"), Exit::Internal);
            }
        };
        fatal_entry::watch_node(&config.node.data);
        let console = Arc::new(Console::default());
        let node = match Node::start_with(&config, Some(console.clone())) {
            Ok(node) => node,
            Err(error) => {
                if let NodeError::Recovery(error) = &error
                    && let Some(_ops) = report_needed_upgrade(error, &config, console)
                {
                    // Only a newer version can use this data directory. The process keeps running,
                    // but only to report this on its ops port. SIGTERM ends it at once.
                    loop {
                        std::thread::park();
                    }
                }
                return printer::print_error(&error.to_string(), exit_code_of(&error));
            }
        };
        let has_tls = config.tls.certificate.is_some();
        match runtime.block_on(self.announce_and_wait(&node, has_tls, early_exit)) {
            Ok(signal) => {
                tracing::info!(signal, "stopping: finishing the requests in flight");
            }
            Err(error) => {
                tracing::error!(%error, "stopping, because the process cannot wait for signals");
            }
        }
        notify_systemd(NotifyState::Stopping);
        node.stop();
        tracing::info!("stopped");
        Exit::Done
    }

    /// Announces the node when it is ready, and waits for a stop signal. Returns the name of the
    /// signal.
    async fn announce_and_wait(
        &self,
        node: &Node,
        has_tls: bool,
        early_exit: Option<oneshot::Sender<()>>,
    ) -> io::Result<&'static str> {
        let mut terminate = signal(SignalKind::terminate())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        drop(early_exit);
        let health = Arc::clone(node.health());
        // This task also ends when the node stops before it was ready.
        let mut ready = tokio::task::spawn_blocking(move || health.wait_until_up());
        let mut is_starting = true;
        loop {
            tokio::select! {
                is_ready = &mut ready, if is_starting => {
                    is_starting = false;
                    if is_ready.expect("waiting for readiness does not panic") {
                        self.announce(node, has_tls);
                    }
                }
                _ = terminate.recv() => return Ok("SIGTERM"),
                _ = interrupt.recv() => return Ok("SIGINT"),
            }
        }
    }

    fn announce(&self, node: &Node, has_tls: bool) {
        failpoint::reach(Point::StartReady);
        let (cluster, id) = node.identity();
        let (scheme, secure) = if has_tls { ("sluice+tls", "s") } else { ("sluice", "") };
        let url = format!("{scheme}://{}", node.address());
        let ops = format!("http{secure}://{}", node.ops_address());
        let redis = node.redis_address().map(|address| format!("redis{secure}://{address}"));
        let http = node.http_address().map(|address| format!("http{secure}://{address}"));
        let data = node.data_dir().display().to_string();
        let peers = node.peer_address().map(|address| address.to_string());
        let line = if self.json {
            let cluster = cluster.to_string();
            let node = id.0;
            let object = json!({
                "url": url, "redis": redis, "http": http, "ops": ops, "peers": peers,
                "data": data, "cluster": cluster, "node": node,
            });
            format!("{object}\n")
        } else {
            let rows = [
                ("redis", &redis),
                ("http", &http),
                ("ops", &Some(ops.clone())),
                ("peers", &peers),
            ];
            let row = |(name, value): (&str, &Option<String>)| {
                Some(format!("  {name:5} {}\n", value.as_ref()?))
            };
            let ports: String = rows.into_iter().filter_map(row).collect();
            let version = env!("CARGO_PKG_VERSION");
            let console = format!("Open the console at {ops}/console");
            format!("sluice {version} serves clients at {url}\n{ports}  data  {data}\n{console}\n")
        };
        printer::print(&line, Exit::Done);
        printer::suggest(FIRST_DROP_ADVICE);
        tracing::info!(%url, %ops, %data, %cluster, node = id.0, "serving");
        notify_systemd(NotifyState::Ready);
    }
}

/// Ends the process at SIGTERM or SIGINT, until the result is dropped. A node can wait long for its
/// peers, and the first process of a container ignores a signal that has no handler.
fn exit_on_signal() -> io::Result<oneshot::Sender<()>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let stop = runtime.block_on(async { stop_signal() })?;
    let (guard, started) = oneshot::channel();
    let wait = async {
        tokio::select! {
            biased;
            () = stop => {
                tracing::info!("stopped before the node has started");
                std::process::exit(0);
            }
            _ = started => {}
        }
    };
    std::thread::Builder::new().name("signals".into()).spawn(move || runtime.block_on(wait))?;
    Ok(guard)
}

pub(super) fn warn_about_variables() {
    for warning in misspelt_variables() {
        eprintln!("sluice: {warning}");
    }
}

/// Returns the exit code for a node that did not start: 2 if the operator can fix the error in the
/// configuration, 4 if the data directory cannot be used, and 70 for all other errors, including a
/// full disk.
pub(super) fn exit_code_of(error: &NodeError) -> Exit {
    match error {
        NodeError::Recovery(RecoveryError::Bootstrap(BootstrapError::Random(_)))
        | NodeError::Ops(OpsError::Start(_))
        | NodeError::Thread(_) => Exit::Internal,
        NodeError::Recovery(error) if error.is_disk_full() => Exit::Internal,
        NodeError::Recovery(_) => Exit::DataRefused,
        NodeError::Listen { .. }
        | NodeError::ListenForPeers { .. }
        | NodeError::Access(_)
        | NodeError::Secret(_)
        | NodeError::NoPeerPort
        | NodeError::Driver(_)
        | NodeError::Ops(OpsError::Listen { .. })
        | NodeError::Descriptors(_) => Exit::Usage,
    }
}

pub(crate) fn log_to_stderr(filter: &str) {
    let filter =
        EnvFilter::try_new(filter).expect("the configuration has already checked the filter");
    // This fails only if the calling program has already set a subscriber. That subscriber stays in
    // use.
    let _ = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(io::stderr)
        .with_ansi(io::stderr().is_terminal())
        // After the terminal has closed, the report of a failed write would panic.
        .log_internal_errors(false)
        .try_init();
}

/// Notifies systemd, if the process runs under it.
pub(crate) fn notify_systemd(state: NotifyState<'_>) {
    if let Err(error) = sd_notify::notify(&[state]) {
        tracing::warn!(%error, "cannot notify the supervisor (systemd)");
    }
}
