//! Asks the console of a node, for the commands that show what its pages show.

use std::io::{BufReader, Read};

use clap::Args;
use serde_json::Value as Json;
use sluice_drop::ShopZone;

use crate::command::input::arguments::{OpsAddress, parse_ops_address};
use crate::command::ops_client::OpsClient;
use crate::command::output::CommandError;
use crate::command::server_client::ServerArgs;

const RESPONSE_BYTES_MAX: u64 = 64 << 20;

#[derive(Debug, Args)]
pub(crate) struct ConsoleArgs {
    /// Write the times in this zone, such as Europe/Berlin
    #[arg(long, value_name = "ZONE", default_value = "UTC")]
    pub(crate) time_zone: ShopZone,
    /// Ops ports of one or more nodes, separated by commas. The first that serves is asked
    #[arg(
        long,
        value_name = "HOST:PORT",
        env = "SLUICE_OPS",
        hide_env_values = true,
        default_value = "127.0.0.1:7480",
        value_delimiter = ',',
        value_parser = parse_ops_address
    )]
    ops: Vec<OpsAddress>,
    #[command(flatten)]
    pub(crate) remote: ServerArgs,
}

pub(crate) struct ConsoleClient<'a> {
    node: OpsClient<'a>,
    zone: &'a ShopZone,
}

impl ConsoleArgs {
    pub(crate) fn connect(&self) -> Result<ConsoleClient<'_>, CommandError> {
        let node = OpsClient::of_cluster(&self.ops, &self.remote)?;
        Ok(ConsoleClient { node, zone: &self.time_zone })
    }
}

impl ConsoleClient<'_> {
    pub(crate) fn call(&self, name: &str, mut question: Json) -> Result<Json, CommandError> {
        question["zone"] = self.zone.name().into();
        let body = self.node.post(&format!("/console/api/{name}"), &question)?;
        serde_json::from_reader(BufReader::new(body.take(RESPONSE_BYTES_MAX)))
            .map_err(|error| self.unreadable(error))
    }

    /// The error for a reply of another form.
    pub(crate) fn unreadable(&self, error: serde_json::Error) -> CommandError {
        self.node.unavailable(error)
    }
}
