//! `sluice limits`: shows and raises the limits of a running cluster.

use std::time::Duration;

use clap::Args;
use serde_json::json;
use sluice_client::outcome::Outcome;

use crate::command::input::arguments::parse_count;
use crate::command::input::time::parse_duration;
use crate::command::output::{CommandOutput, Exit};
use crate::command::server_client::ServerArgs;

/// Arguments of `sluice limits`.
#[derive(Debug, Args)]
pub struct LimitsArgs {
    /// Raise the maximum number of records. `sluice status --drop` says how many a drop needs
    #[arg(long, value_name = "N", value_parser = parse_count)]
    records_max: Option<u64>,
    /// Raise the time for which outcomes are remembered, such as 48h
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    outcome_retention: Option<Duration>,
    #[command(flatten)]
    remote: ServerArgs,
}

impl LimitsArgs {
    pub(crate) fn run(&self) -> Exit {
        // In the request, 0 means "unchanged". So an explicit 0 from the operator is sent as 1,
        // which the server refuses as too low.
        let records_max = self.records_max.map_or(0, |records| records.max(1));
        let retention = self.outcome_retention.map(|time| time.max(Duration::from_millis(1)));
        self.remote.run(async |client| {
            let outcome = client.raise_limits(records_max, retention.unwrap_or_default()).await?;
            CommandOutput::of("limits", json!({}), &outcome.report())
        })
    }
}
