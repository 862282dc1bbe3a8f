//! What the commands of all sinks and relays share: flags, progress, metrics and exit codes.
//!
//! - `kind`: the destinations, and the errors for a wrong address or a missing feature
//! - `monitor`: prints what happens in each group
//! - `counts`: the totals, as JSON, text and metrics

mod counts;
mod kind;
mod monitor;

use std::net::{SocketAddr, ToSocketAddrs};
use std::time::Duration;

use clap::Args;
use sluice_client::Client;

pub(super) use self::kind::ConnectorKind;
pub(super) use self::monitor::{ConnectorMonitor, GroupReport};
use super::cluster::health_reports::report_during;
use super::input::time::parse_duration;
use super::output::{CommandError, Exit, printer};
use super::server_client::ServerArgs;

/// The end of the help of each connector.
const CONNECTOR_HELP: &str = "\
Exit codes:
   0  stopped by SIGTERM or SIGINT
   2  an operator must change something: the message says what
   3  Sluice has not answered at the start. After that, the command retries";

#[derive(Debug, Args)]
#[command(after_help = CONNECTOR_HELP)]
pub(super) struct ConnectorArgs {
    /// Serve /metrics for Prometheus on this address, such as 127.0.0.1:7410
    #[arg(long, value_name = "HOST:PORT", value_parser = parse_listen)]
    metrics_listen: Option<SocketAddr>,
    /// Print the totals this often, if they have changed
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = parse_interval)]
    progress_every: Duration,
    #[command(flatten)]
    pub(super) remote: ServerArgs,
}

impl ConnectorArgs {
    /// Connects unless `input` is an error, runs a connector, and prints its last totals. `key` is
    /// the field of each JSON line that names the command.
    pub(super) fn run<T>(
        &self,
        key: &'static str,
        input: Result<T, CommandError>,
        work: impl AsyncFnOnce(Client, T, &ConnectorMonitor) -> Result<(), CommandError>,
    ) -> Exit {
        let input = match input {
            Ok(input) => input,
            Err(error) => return printer::print_result(Err(error), self.remote.is_json()),
        };
        self.remote.run_lines(async |client| {
            let monitor = ConnectorMonitor::new(key, self.remote.is_json());
            self.metrics_listen.map_or(Ok(()), |address| monitor.serve_metrics(address))?;
            tokio::spawn(monitor.clone().print_progress(self.progress_every));
            let working = Box::pin(work(client.clone(), input, &monitor));
            report_during(&client, &|| monitor.health(), working).await?;
            Ok(monitor.print_stopped())
        })
    }
}

pub(super) fn parse_listen(text: &str) -> Result<SocketAddr, &'static str> {
    let address = text.to_socket_addrs().ok().and_then(|mut all| all.next());
    address.ok_or("expected an address of this machine and a port, such as 127.0.0.1:7410")
}

fn parse_interval(text: &str) -> Result<Duration, String> {
    Some(parse_duration(text)?)
        .filter(|interval| !interval.is_zero())
        .ok_or_else(|| "expected at least 1ms".to_owned())
}
