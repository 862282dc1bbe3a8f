//! `sluice group rebind`, and the destination in `sluice group show` and `list`.

use clap::Args;
use serde_json::{Value as Json, json};
use sluice_client::binding::{DestinationRecord, StoredBinding};
use sluice_client::{Client, Error};
use sluice_protocol::report::ReportStatus;

use crate::command::input::arguments::parse_group;
use crate::command::output::{CommandError, CommandOutput};
use crate::command::server_client::ServerArgs;

/// Arguments of `sluice group rebind`.
#[derive(Debug, Args)]
pub struct GroupRebindArgs {
    /// Name of the group
    #[arg(value_name = "GROUP", value_parser = parse_group)]
    name: String,
    /// Make the change, which ends the group's running connectors. Without this flag, only show
    /// its effect
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    pub(super) remote: ServerArgs,
}

impl GroupRebindArgs {
    pub(super) async fn rebind(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        loop {
            let group = client.group(&self.name).await?;
            let stored = StoredBinding::read(client, &self.name).await?;
            let Some((group, stored)) = group.zip(stored) else {
                let fields = json!({ "group": self.name });
                return Ok(CommandOutput::missing(ReportStatus::UnknownGroup, fields));
            };
            let fields = json!({
                "group": self.name,
                "old_destination": label(&stored),
                "cursor": group.cursor,
                "members": group.members,
            });
            if !self.yes {
                return Ok(CommandOutput::confirmation_required(fields).at(group.at));
            }
            // This fails only if a connector has bound the group in the meantime.
            if stored.replace(client, DestinationRecord::default()).await? {
                return Ok(CommandOutput::success("done", fields).at(group.at));
            }
        }
    }
}

/// The field `destination`, if the group has one and the account may read it.
pub(super) async fn destination_field(client: &Client, group: &str) -> Result<Json, Error> {
    let stored = match StoredBinding::read(client, group).await {
        Err(Error::Forbidden { .. }) => None,
        stored => stored?,
    };
    let mut fields = json!({});
    if let Some(label) = stored.as_ref().and_then(label) {
        fields["destination"] = label.into();
    }
    if stored.is_some_and(|stored| stored.accepts_replacements) {
        fields["accepts_exchanges"] = true.into();
    }
    Ok(fields)
}

fn label(stored: &StoredBinding) -> Option<String> {
    stored.destination.is_bound().then(|| stored.destination.label())
}
