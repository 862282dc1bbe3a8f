//! The flags of `sluice relay --nats`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum, ValueHint};
use sluice_relay::nats::{
    NatsDestination, NatsTarget, NatsTargetError, STREAM_DEFAULT, SUBJECT_PREFIX_DEFAULT,
};
use sluice_relay::{PayloadFormat, SettingError};

use crate::command::input::arguments::parse_number;
use crate::command::input::time::parse_duration;
use crate::command::output::{CommandError, Exit};

#[derive(Debug, Args)]
#[group(requires = "nats")]
pub(super) struct NatsArgs {
    /// NATS servers to publish to, such as 10.0.0.5:4222 or tls://user:password@nats.example:4222
    #[arg(long, value_name = "HOST:PORT,…", env = "SLUICE_NATS", hide_env_values = true)]
    pub(super) nats: Option<String>,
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
    /// How long a newly created stream detects duplicates by their message ids
    #[arg(long, value_name = "TIME", default_value = "2m", value_parser = parse_duration)]
    duplicate_window: Duration,
    /// Number of NATS servers that store a newly created stream
    #[arg(long, value_name = "N", default_value = "1", value_parser = parse_replicas)]
    replicas: usize,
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

impl NatsArgs {
    pub(super) fn target(&self, address: &str) -> Result<NatsTarget, CommandError> {
        let mut target = NatsTarget::parse(address)?;
        if let Some(path) = &self.creds {
            target = target.credentials(path);
        }
        if let Some(path) = &self.nats_trust {
            target = target.trust(path);
        }
        if let (Some(certificate), Some(key)) = (&self.nats_certificate, &self.nats_key) {
            target = target.client_certificate(certificate, key);
        }
        Ok(target)
    }

    pub(super) fn destination(
        &self,
        target: NatsTarget,
        source: String,
    ) -> Result<NatsDestination, SettingError> {
        let payload = match self.payload {
            PayloadArg::Json => PayloadFormat::Json,
            PayloadArg::Binary => PayloadFormat::Binary,
        };
        let nats = NatsDestination::new(target, source)?.payload(payload);
        let nats = nats.stream(&self.stream)?.subject_prefix(&self.subject_prefix)?;
        nats.duplicate_window(self.duplicate_window)?.replicas(self.replicas)
    }
}

impl From<NatsTargetError> for CommandError {
    fn from(error: NatsTargetError) -> Self {
        Self::new(Exit::Usage, "usage", error.to_string())
    }
}
