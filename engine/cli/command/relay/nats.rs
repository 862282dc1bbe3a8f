//! The flags of `sluice relay --nats`.

use std::time::Duration;

use clap::{Args, ValueEnum};
use sluice_relay::nats::{NatsDestination, NatsTarget, STREAM_DEFAULT, SUBJECT_PREFIX_DEFAULT};
use sluice_relay::{PayloadFormat, SettingError};

use crate::command::input::arguments::parse_number;
use crate::command::input::time::parse_duration;
use crate::command::nats_login::NatsLoginArgs;

// Clap forms no group of a struct with a flattened field, so each flag requires `--nats` itself.
#[derive(Debug, Args)]
pub(super) struct NatsArgs {
    /// NATS servers to publish to, such as 10.0.0.5:4222 or tls://user:password@nats.example:4222
    #[arg(long, value_name = "HOST:PORT,…", env = "SLUICE_NATS", hide_env_values = true)]
    pub(super) nats: Option<String>,
    #[command(flatten)]
    pub(super) login: NatsLoginArgs,
    /// JetStream stream. It is created if it does not exist, and never changed
    #[arg(long, value_name = "NAME", default_value = STREAM_DEFAULT)]
    #[arg(requires = "nats")]
    stream: String,
    /// First part of each subject, as in sluice.reserved.42
    #[arg(long, value_name = "PREFIX", default_value = SUBJECT_PREFIX_DEFAULT)]
    #[arg(requires = "nats")]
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
    #[arg(requires = "nats")]
    payload: PayloadArg,
    /// How long a newly created stream detects duplicates by their message ids
    #[arg(long, value_name = "TIME", default_value = "2m", value_parser = parse_duration)]
    #[arg(requires = "nats")]
    duplicate_window: Duration,
    /// Number of NATS servers that store a newly created stream
    #[arg(long, value_name = "N", default_value = "1", value_parser = parse_replicas)]
    #[arg(requires = "nats")]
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
