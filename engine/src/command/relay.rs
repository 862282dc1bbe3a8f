//! `sluice relay`: publishes the event stream to a message broker until it receives SIGTERM or
//! SIGINT.
//!
//! Deliberately not here: the delivery guarantees and their implementation ([`sluice_relay`]).

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum, ValueHint};
use serde_json::{Value as Json, json};
use sluice_client::{Client, ConsumeError};
use sluice_relay::nats::{
    NatsDestination, NatsTarget, NatsTargetError, STREAM_DEFAULT, SUBJECT_PREFIX_DEFAULT,
    SettingError,
};
use sluice_relay::{
    DestinationError, GROUP_DEFAULT, PayloadFormat, Relay, RelayCounts, RelayError, RelayNotice,
};

use super::input::arguments::{parse_group, parse_number};
use super::input::signals::stop_signal;
use super::input::time::parse_duration;
use super::output::layout::wrap;
use super::output::{CommandError, Exit, printer};
use super::server_client::ServerArgs;

/// Copy all events to NATS JetStream, each once and in order.
#[derive(Debug, Args)]
pub struct RelayArgs {
    /// NATS servers to publish to, such as 10.0.0.5:4222 or tls://user:password@nats.example:4222
    #[arg(long, value_name = "HOST:PORT,…", env = "SLUICE_NATS", hide_env_values = true)]
    nats: String,
    /// File with the credentials of a NATS user
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    creds: Option<PathBuf>,
    /// Use TLS to NATS, and trust only the certificate authorities in this file [default: those of
    /// the operating system]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    nats_trust: Option<PathBuf>,
    /// Use TLS to NATS, and send the client certificate in this file
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, requires = "nats_key")]
    nats_certificate: Option<PathBuf>,
    /// File with the private key of --nats-certificate
    #[arg(
        long,
        value_name = "FILE",
        value_hint = ValueHint::FilePath,
        requires = "nats_certificate"
    )]
    nats_key: Option<PathBuf>,
    /// Consumer group of this command. No other consumer may use it. It is created if it does not
    /// exist
    #[arg(long, default_value = GROUP_DEFAULT, value_parser = parse_group)]
    group: String,
    /// JetStream stream. It is created if it does not exist, and never changed
    #[arg(long, value_name = "NAME", default_value = STREAM_DEFAULT)]
    stream: String,
    /// First part of each subject, as in sluice.reserved.42
    #[arg(long, value_name = "PREFIX", default_value = SUBJECT_PREFIX_DEFAULT)]
    subject_prefix: String,
    /// Format of the events: `json`, as `sluice tail --json` prints them, or `binary`, which has
    /// 80 bytes for each event, and its texts in a header
    #[arg(
        long,
        value_name = "FORMAT",
        value_enum,
        default_value = "json",
        hide_possible_values = true
    )]
    payload: PayloadArg,
    /// Name that distinguishes these messages from those of other clusters [default: the id of the
    /// cluster, from before any restore]
    #[arg(long, value_name = "NAME")]
    source: Option<String>,
    /// How long a newly created stream detects duplicates by their message ids
    #[arg(long, value_name = "TIME", default_value = "2m", value_parser = parse_duration)]
    duplicate_window: Duration,
    /// Number of NATS servers that store a newly created stream
    #[arg(long, value_name = "N", default_value = "1", value_parser = parse_replicas)]
    replicas: usize,
    #[command(flatten)]
    remote: ServerArgs,
}

/// Parses the number of NATS servers that store a stream. NATS allows up to five.
fn parse_replicas(text: &str) -> Result<usize, String> {
    let rule = "expected a number of servers, for example 3";
    parse_number(text, 1..=5, rule).map(|number| number as usize)
}

/// The values of the argument that selects the format of the events.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum PayloadArg {
    /// One JSON object, as `sluice tail --json` prints it
    Json,
    /// The 80 bytes of the event
    Binary,
}

impl RelayArgs {
    pub(super) fn run(&self) -> Exit {
        let as_json = self.remote.is_json();
        // Errors of the command line are reported before the command connects to a server.
        match NatsTarget::parse(&self.nats) {
            Ok(target) => {
                self.remote.run_lines(async |client| self.relay(client, target, as_json).await)
            }
            Err(error) => printer::print_result(Err(error.into()), as_json),
        }
    }

    async fn relay(
        &self,
        client: Client,
        target: NatsTarget,
        as_json: bool,
    ) -> Result<Exit, CommandError> {
        let destination = self.destination(&client, target).await?;
        let relay = Relay::new(client, destination).group(&self.group);
        let stop = stop_signal()
            .map_err(|error| CommandError::new(Exit::Internal, "internal", error.to_string()))?;
        let counts = relay.run(stop, |notice| print_notice(&notice, as_json)).await?;
        let line = if as_json {
            printer::json_line(progress_json("stopped", &counts))
        } else {
            wrap(&format!("stopped: {counts}\n"))
        };
        Ok(printer::print(&line, Exit::Done))
    }

    async fn destination(
        &self,
        client: &Client,
        mut target: NatsTarget,
    ) -> Result<NatsDestination, CommandError> {
        if let Some(path) = &self.creds {
            target = target.credentials(path);
        }
        if let Some(path) = &self.nats_trust {
            target = target.trust(path);
        }
        if let (Some(certificate), Some(key)) = (&self.nats_certificate, &self.nats_key) {
            target = target.client_certificate(certificate, key);
        }
        let source = match &self.source {
            Some(name) => name.clone(),
            None => (client.restore_status().await?.map(|status| status.origin()))
                .or(client.cluster_id())
                .expect("a connected client knows the id of its cluster")
                .to_string(),
        };
        let payload = match self.payload {
            PayloadArg::Json => PayloadFormat::Json,
            PayloadArg::Binary => PayloadFormat::Binary,
        };
        let nats = NatsDestination::new(target, source)?.payload(payload);
        let nats = nats.stream(&self.stream)?.subject_prefix(&self.subject_prefix)?;
        Ok(nats.duplicate_window(self.duplicate_window)?.replicas(self.replicas)?)
    }
}

/// Prints one notice. With `--json`, each notice is an object on standard output. Otherwise
/// standard output gets only the final line, and all notices go to standard error.
fn print_notice(notice: &RelayNotice<'_>, as_json: bool) {
    if !as_json {
        printer::print_error(&notice.to_string(), Exit::Done);
        return;
    }
    let object = match notice {
        RelayNotice::Standby => json!({ "relay": "standby" }),
        RelayNotice::Started { after, .. } => json!({ "relay": "started", "after": after }),
        RelayNotice::MovedBack { from, to } => {
            json!({ "relay": "moved_back", "from": from, "to": to })
        }
        RelayNotice::Gap { from, to } => json!({ "relay": "gap", "from": from, "to": to }),
        RelayNotice::Progress(counts) => progress_json("progress", counts),
        RelayNotice::Restarting { error, pause } => {
            json!({ "relay": "restarting", "message": error.to_string(), "retry_in_ms": pause.as_millis() as u64 })
        }
        other => json!({ "relay": "note", "message": other.to_string() }),
    };
    // Standard output may be closed. The relay continues to publish.
    let _ = printer::try_print(&printer::json_line(object));
}

fn progress_json(state: &str, counts: &RelayCounts) -> Json {
    json!({
        "relay": state, "events": counts.events, "duplicates": counts.duplicates, "gaps": counts.gaps,
        "restarts": counts.restarts, "stored_upto": counts.stored_upto,
    })
}

impl From<NatsTargetError> for CommandError {
    fn from(error: NatsTargetError) -> Self {
        Self::new(Exit::Usage, "usage", error.to_string())
    }
}

impl From<SettingError> for CommandError {
    fn from(error: SettingError) -> Self {
        Self::new(Exit::Usage, "usage", error.to_string())
    }
}

/// The relay returns only errors that an operator has to fix. After all other errors, it retries by
/// itself.
impl From<RelayError> for CommandError {
    fn from(error: RelayError) -> Self {
        match error {
            RelayError::Call(error) | RelayError::Consume(ConsumeError::Call(error)) => {
                error.into()
            }
            RelayError::Destination(DestinationError::Permanent(error)) => {
                Self::new(Exit::Usage, "destination", error.to_string())
            }
            RelayError::FilteredGroup { .. } | RelayError::DestinationAhead { .. } => {
                Self::new(Exit::Usage, "usage", error.to_string())
            }
            other => Self::new(Exit::Unavailable, "unavailable", other.to_string()),
        }
    }
}
