//! The flag `--traceparent` of the commands that act for a buyer.

use clap::Args;
use sluice_client::{Client, TraceParent};

use crate::command::output::printer;

#[derive(Debug, Args)]
pub(crate) struct TraceArgs {
    /// Add this W3C traceparent to the events of the request
    #[arg(long, value_name = "TRACE")]
    traceparent: Option<String>,
}

impl TraceArgs {
    /// A script may pass on whatever a buyer has sent, so an invalid value stops no purchase.
    pub(crate) fn apply(&self, client: &Client) -> Client {
        let warn =
            |error| printer::report(&format!("sluice: warning: ignoring --traceparent: {error}"));
        let text = self.traceparent.as_deref().filter(|text| !text.is_empty());
        client.traced(text.and_then(|text| text.parse::<TraceParent>().map_err(warn).ok()))
    }
}
