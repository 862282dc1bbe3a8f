//! Gives a drop a new waiting room with the settings of its earlier one. The ledger forgets them
//! when it removes a room, and a `PutLine` can set only a few of them.

use sluice_client::Client;
use sluice_client::drop_calls::DropCalls;
use sluice_protocol::drops::DropTerms;

use crate::error::DropError;
use crate::memo::FileMemo;
use crate::refusal::explain_refusal;

/// Ends all places and tickets of a drop. One change removes its room, and a second one adds it
/// again. In between, the drop still requires tickets.
///
/// # Errors
/// This is no drop with a room that is on, it changes meanwhile, or the cluster does not answer.
pub async fn reset_room(client: &Client, name: &str) -> Result<(), DropError> {
    let calls = client.drop_calls(name)?;
    let Some((revision, terms)) = read_terms(calls).await? else {
        return Err(DropError::Refused(format!(
            "{name} is a stored sale of an earlier release. Use `sluice room remove`, and then \
             `sluice door on`."
        )));
    };
    if client.line(name).await?.is_none() {
        return Err(DropError::Refused(format!(
            "The waiting room is off, so nobody needs a ticket. Run `sluice door on {name}` first."
        )));
    }
    let closed = DropTerms { room: None, needs_ticket: true, ..terms.clone() };
    let revision = set_terms(calls, revision, closed).await?;
    set_terms(calls, revision, terms).await.map(drop)
}

/// Gives a drop without a room the one that its file had last. Returns whether it has done so.
///
/// # Errors
/// This room no longer fits the drop, or the cluster does not answer.
pub async fn restore_room(client: &Client, name: &str) -> Result<bool, DropError> {
    let calls = client.drop_calls(name)?;
    let without_room = read_terms(calls).await?.filter(|(_, terms)| terms.room.is_none());
    let Some((revision, terms)) = without_room else { return Ok(false) };
    let rules = FileMemo::from_bytes(&calls.memo().await?).rules;
    let Some(rules) = rules.filter(|it| it.room.is_some()) else { return Ok(false) };
    let terms = DropTerms { room: rules.room, needs_ticket: rules.needs_ticket, ..terms };
    set_terms(calls, revision, terms).await?;
    Ok(true)
}

/// The revision and the terms. `None` unless this is a drop.
async fn read_terms(calls: DropCalls<'_>) -> Result<Option<(u64, DropTerms)>, DropError> {
    Ok(calls.status().await?.and_then(|(status, _)| Some((status.revision, status.terms?))))
}

/// Returns the new revision.
async fn set_terms(
    calls: DropCalls<'_>,
    revision: u64,
    terms: DropTerms,
) -> Result<u64, DropError> {
    let zone = terms.zone.parse().unwrap_or_default();
    match calls.change(revision, &terms.into()).await? {
        Ok(revision) => Ok(revision),
        Err(refusal) => {
            Err(DropError::Refused(explain_refusal(calls.client, refusal, &zone).await))
        }
    }
}
