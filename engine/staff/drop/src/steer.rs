//! The steps of staff that need more than one request, for the command line and the console.

use sluice_client::drop_calls::DropCalls;
use sluice_client::{Client, SaleName};
use sluice_protocol::drops::{
    DropCalendar, DropFault, DropHistory, DropRefusal, EditKind, NEVER, RoundTimes, SteerAction,
};

use crate::catalogue::{read_status, read_trial_units};
use crate::error::DropError;
use crate::refusal::explain_refusal;
use crate::rules::DropRules;
use crate::slots::SlotLead;
use crate::values::ShopZone;

/// Where the public start of a round moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NewStart {
    /// To the present, unless it has passed. The end stays.
    Now,
    /// To this time in the future. The round gets the length that was planned for it.
    At(u64),
    /// By this many milliseconds, into the future, with the same length.
    Later(u64),
}

/// Moves the round that runs, or else the next one, and returns its times. A slot still ends before
/// the next one. `revision` is that which a person has seen. Only a node can name an `author`.
///
/// # Errors
/// The round cannot move there, or the cluster does not answer.
pub async fn move_start(
    client: &Client,
    name: SaleName,
    start: NewStart,
    revision: Option<u64>,
    author: &str,
) -> Result<RoundTimes, DropError> {
    let calls = DropCalls { client, name };
    let (status, at) = calls.status().await?.ok_or_else(|| unknown(name))?;
    let now_ms = at.time_ms;
    let mut terms = status.terms.clone().ok_or_else(|| refused(DropFault::NotADrop.text()))?;
    let zone: ShopZone = terms.zone.parse().unwrap_or_default();
    let lead = SlotLead::of(&status);
    let ended = || refused("The drop has ended by then.");
    let round = terms.calendar.round_at(now_ms).ok_or_else(ended)?;
    let planned_ms = match start != NewStart::Now && round.opens_ms <= now_ms {
        true => planned_start_ms(&calls.history().await?, round),
        false => None,
    };
    let mut moved = moved_round(round, planned_ms, start, now_ms)?;
    if terms.calendar.slots.is_empty() {
        let once = DropCalendar::once(moved.opens_ms, moved.closes_ms);
        terms.calendar = DropCalendar { added: terms.calendar.added, ..once };
    } else if round.opens_ms == NEVER {
        let rules = DropRules { opens_ms: moved.opens_ms, ..DropRules::of(&terms, 0) };
        terms = rules.terms(0, &terms, now_ms).map_err(DropError::Refused)?;
        moved = terms.calendar.round_at(now_ms).ok_or_else(ended)?;
    } else if moved != round {
        moved = move_slot(&mut terms.calendar, moved, lead, now_ms)?;
    }
    match calls.change_as(author, revision.unwrap_or(status.revision), &terms.into()).await? {
        Ok(_) => Ok(moved),
        Err(refusal) => Err(DropError::Refused(explain_refusal(client, refusal, &zone).await)),
    }
}

/// Ends the trial of a drop, if one runs. Returns the units that paid orders of trials still have.
///
/// # Errors
/// There is no such drop, or the cluster does not answer.
pub async fn end_trial(client: &Client, name: SaleName) -> Result<u64, DropError> {
    read_status(client, name).await?.ok_or_else(|| unknown(name))?;
    let calls = DropCalls { client, name };
    match DropRefusal::of(&calls.steer(&SteerAction::EndTrial).await?) {
        Some(refusal) => Err(refused(refusal.fault.text())),
        None => Ok(read_trial_units(calls).await?),
    }
}

/// The start that a round had before staff started it early, unless its times have changed since.
fn planned_start_ms(history: &DropHistory, round: RoundTimes) -> Option<u64> {
    let starts_ms = history.edits().filter_map(|edit| {
        let EditKind::Terms(terms) = edit.kind else { return None };
        let [before, after] = [&terms.0, &terms.1].map(|it| match round.slot_ms {
            0 => it.calendar.round_at(0),
            slot_ms => it.calendar.moved.filter(|moved| moved.slot_ms == slot_ms),
        });
        let before = before.unwrap_or(RoundTimes { opens_ms: round.slot_ms, ..round });
        let is_early =
            (edit.time_ms.max(round.opens_ms) + 1..round.closes_ms).contains(&before.opens_ms);
        (after == Some(round) && before.closes_ms == round.closes_ms && is_early)
            .then_some(before.opens_ms)
    });
    starts_ms.last()
}

fn moved_round(
    round: RoundTimes,
    planned_ms: Option<u64>,
    start: NewStart,
    now_ms: u64,
) -> Result<RoundTimes, DropError> {
    let opens_ms = match start {
        NewStart::Now => return Ok(RoundTimes { opens_ms: round.opens_ms.min(now_ms), ..round }),
        NewStart::At(opens_ms) => opens_ms,
        NewStart::Later(delay_ms) => round.opens_ms.saturating_add(delay_ms),
    };
    if opens_ms == NEVER {
        return Err(refused("The drop would have no start. Name a time."));
    }
    if opens_ms <= now_ms {
        return Err(refused(
            "The new start has passed. Choose a later one, or start the drop now.",
        ));
    }
    if round.opens_ms == NEVER || round.closes_ms == NEVER {
        return Ok(RoundTimes { opens_ms, ..round });
    }
    let closes_ms = opens_ms.saturating_add(round.closes_ms - planned_ms.unwrap_or(round.opens_ms));
    Ok(RoundTimes { opens_ms, closes_ms, ..round })
}

fn move_slot(
    calendar: &mut DropCalendar,
    mut slot: RoundTimes,
    lead: SlotLead,
    now_ms: u64,
) -> Result<RoundTimes, DropError> {
    let regular = DropCalendar { moved: None, closes_ms: NEVER, ..calendar.clone() };
    // A calendar has one moved slot, and the earlier one would get its regular times back.
    let other = calendar.moved.filter(|other| other.slot_ms != slot.slot_ms);
    if other.zip(regular.round_at(now_ms)).is_some_and(|(other, it)| other.slot_ms == it.slot_ms) {
        return Err(refused("Another slot was moved. Wait until its regular time is over."));
    }
    let later = DropCalendar { opens_ms: slot.slot_ms + 1, ..regular };
    if let Some(next) = later.round_at(slot.slot_ms) {
        let distance_ms = next.opens_ms - slot.slot_ms;
        if slot.closes_ms.saturating_add(lead.gap_ms(0)) > next.opens_ms {
            slot.closes_ms = next.opens_ms.saturating_sub(lead.gap_ms(distance_ms));
        }
    }
    if slot.closes_ms <= slot.opens_ms {
        return Err(refused("The slot must start before the next one. To leave it out, skip it."));
    }
    calendar.closes_ms = calendar.closes_ms.max(slot.closes_ms);
    calendar.moved = Some(slot);
    Ok(slot)
}

fn unknown(name: SaleName) -> DropError {
    DropError::Refused(format!("There is no drop {name}."))
}

fn refused(why: &str) -> DropError {
    DropError::Refused(why.to_owned())
}
