//! What `sluice group …` does differently for a pool.

use serde_json::json;
use sluice_client::pool::{PoolError, Worker};
use sluice_client::{Client, GroupSettings, GroupSettingsChange, Start};
use sluice_protocol::report::ReportStatus;

use crate::command::output::{CommandError, CommandOutput, Exit};

/// Refuses the settings that would have no effect.
pub(super) fn check_settings(change: &GroupSettingsChange) -> Result<(), CommandError> {
    let retries = change.attempts_max.or(change.retry_delay_ms).or(change.retry_delay_ms_max);
    if retries.is_none() && change.dead_letter_cancel_reason.is_none() {
        return Ok(());
    }
    let message = "a pool has no retries and no dead letters; leave out the flags for them";
    Err(CommandError::new(Exit::Usage, "usage", message))
}

pub(super) async fn create(
    client: &Client,
    name: &str,
    start: Start,
    settings: &GroupSettings,
) -> Result<CommandOutput, CommandError> {
    let fields = json!({ "group": name });
    match client.pool(name)?.create(start, settings).await {
        Err(PoolError::Client(error)) => Err(error.into()),
        Err(PoolError::Invalid(why)) => CommandOutput::of("group create", fields, &why.report()),
        // After a lost reply, only this read shows whether the group is the requested one.
        _ => Ok(match client.group(name).await? {
            Some(group) if group.is_pool && group.settings == *settings => {
                CommandOutput::success("created", fields).field("cursor", group.cursor).at(group.at)
            }
            Some(group) => CommandOutput::refusal("exists", fields).at(group.at),
            None => CommandOutput::missing(ReportStatus::UnknownGroup, fields),
        }),
    }
}

pub(super) async fn add_workers(
    client: &Client,
    name: &str,
    output: CommandOutput,
) -> Result<CommandOutput, CommandError> {
    let info = match client.pool(name)?.info().await {
        Ok(info) => info,
        Err(PoolError::Client(error)) => return Err(error.into()),
        Err(_) => {
            return Ok(CommandOutput::missing(
                ReportStatus::UnknownGroup,
                json!({ "group": name }),
            ));
        }
    };
    let first = info.first_pending.map(|(sequence, _)| sequence);
    let fields = json!({ "pool": true, "pending": info.pending, "first_pending": first });
    let row =
        |it: &Worker| json!({ "worker": it.name, "pending": it.pending, "idle_ms": it.idle_ms });
    Ok(output.fields(fields).table("workers", info.workers.iter().map(row)))
}
