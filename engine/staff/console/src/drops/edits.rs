//! The history of a drop's changes, which the ledger keeps with the drop.

use schemars::JsonSchema;
use serde::Serialize;
use sluice_drop::describe_edit;
use sluice_protocol::drops::DropEdit;

use super::figures::ShownDrop;
use super::overview::DropName;
use crate::desk::StaffDesk;
use crate::error::{ConsoleError, ConsoleResult};

#[derive(Serialize, JsonSchema)]
pub(crate) struct EditList {
    /// The newest comes first.
    edits: Vec<EditRow>,
    forgotten: u64,
    /// That of the times in the texts.
    zone: String,
}

#[derive(Serialize, JsonSchema)]
struct EditRow {
    time_ms: u64,
    author: Option<String>,
    /// Each subject with its text.
    changes: Vec<(String, String)>,
}

pub(crate) async fn list(desk: &StaffDesk<'_>, name: DropName) -> ConsoleResult<EditList> {
    let shown = ShownDrop::read(desk.client, name.read(desk.client).await?, None).await?;
    let Some(terms) = shown.status.as_ref().and_then(|status| status.terms.as_ref()) else {
        return Err(ConsoleError::not_found("A stored sale has no history."));
    };
    let history = shown.calls(desk.client).history().await?;
    let row = |edit: DropEdit| EditRow {
        changes: describe_edit(&edit),
        time_ms: edit.time_ms,
        author: Some(edit.author).filter(|name| !["", "anonymous"].contains(&name.as_str())),
    };
    let mut edits: Vec<_> = history.edits().map(row).collect();
    edits.reverse();
    Ok(EditList { edits, forgotten: history.forgotten, zone: terms.zone.clone() })
}
