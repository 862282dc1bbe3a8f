//! `sluice drop show`, and the state of a drop in the output of other commands.

use serde_json::{Value as Json, json};
use sluice_client::{Client, DropPhase, DropState, Error, Sale};
use sluice_drop::DropCatalogue;
use sluice_json::drops::DropStateJson;
use sluice_json::views::KeyJson;
use sluice_protocol::drops::{AddedTerms, DropStatus};

use super::DropNameArgs;
use super::readiness::{problem_json, problem_sentences};
use super::waiting::count_carts;
use crate::command::output::{CommandError, CommandOutput};

/// Whether it is a drop and no stored sale, and its state. `None` if it has been removed since.
pub(super) async fn state_of_sale(
    client: &Client,
    sale: &Sale,
) -> Result<Option<(bool, DropState)>, Error> {
    let found = client.drop_calls(sale.name.as_str())?.status().await?;
    let schedule = sale.settings.schedule();
    Ok(found.map(|(status, at)| (status.terms.is_some(), DropState::new(&status, schedule, at))))
}

/// The fields that `sluice drop list` and `check` begin with.
pub(super) fn state_fields(is_drop: bool, state: &DropState) -> Json {
    let kind = if is_drop { "drop" } else { "sale" };
    json!({ "sale": state.name.as_str(), "kind": kind, "state": state.phase.name() })
}

pub(crate) async fn is_drop(client: &Client, sale: &Sale) -> Result<bool, Error> {
    Ok(matches!(state_of_sale(client, sale).await?, Some((true, _))))
}

/// Adds the message of a pause, and says how to end it.
fn with_pause(output: CommandOutput, state: &DropState) -> CommandOutput {
    let note =
        format!("It is paused, and takes no order until `sluice drop resume {}`.", state.name);
    let output = output.note_if(state.phase == DropPhase::Paused, note);
    match &state.pause_message {
        Some(message) => output.field("message", message.as_str()),
        None => output,
    }
}

pub(super) async fn show(
    client: &Client,
    args: &DropNameArgs,
) -> Result<CommandOutput, CommandError> {
    let Some(state) = client.drop_state(&args.name).await? else { return Ok(args.unknown()) };
    let output = with_state(CommandOutput::success("drop", json!({})), &state);
    let output = with_keys(client, &args.name, output).await?;
    let status = client.drop_calls(&args.name)?.status().await?;
    let Some((status @ DropStatus { terms: Some(terms), .. }, _)) = &status else {
        return Ok(output.field("kind", "sale"));
    };
    let slots = sluice_drop::slot_texts(status);
    let output = output
        .json_only(json!({ "kind": "drop", "slots": slots, "time_zone": terms.zone }))
        .show(["slots", "time_zone"].into_iter().filter(|_| !slots.is_empty()))
        .field("revision", status.revision)
        .json_only(json!({ "lacks_secret": status.lacks_secret }))
        .note_if(status.lacks_secret, "A restore has lost the keys of its draws. Apply its file.");
    let mut output = with_trial(with_sharing(output, &terms.added), status);
    if let Some(carts) = count_carts(client, status).await? {
        output = output.field("waiting_carts", carts);
    }
    Ok(with_effects(client, &state, output).await)
}

/// A shop compares the fingerprint with that of its own secret. A consumer may not read keys.
async fn with_keys(
    client: &Client,
    name: &str,
    output: CommandOutput,
) -> Result<CommandOutput, Error> {
    let keys = match client.sale(name).await {
        Err(Error::Forbidden { .. }) => return Ok(output),
        found => found?.map(|drop| drop.keys).unwrap_or_default(),
    };
    if keys.is_empty() {
        return Ok(output.json_only(json!({ "keys": [] })));
    }
    Ok(output.table("keys", keys.iter().map(|key| json!(KeyJson::from(key)))))
}

fn with_sharing(output: CommandOutput, added: &AddedTerms) -> CommandOutput {
    let fields = [
        added.has_usual_orders.then(|| json!({ "usual_orders": true })),
        added.keeps_back.then(|| json!({ "keep_back": true })),
        (added.shared_quota > 0).then(|| json!({ "shared_quota": added.shared_quota })),
    ];
    fields.into_iter().flatten().fold(output, CommandOutput::fields)
}

/// Adds what has sold out, and what sells although the drop does not. The state is certain even if
/// this read fails.
async fn with_effects(client: &Client, state: &DropState, output: CommandOutput) -> CommandOutput {
    let Ok(Some(drop)) = Box::pin(DropCatalogue::read(client, state.name)).await else {
        return output;
    };
    let codes: &[&str] = match state.phase {
        DropPhase::Paused => &["sells_during_pause"],
        DropPhase::Scheduled => &["open_before_drop"],
        _ => &["sold_out", "shelf_off_sale"],
    };
    let mut problems = drop.readiness().problems;
    problems.retain(|problem| codes.contains(&problem.code));
    let output =
        output.json_only(json!({ "problems": Vec::from_iter(problems.iter().map(problem_json)) }));
    problems.iter().map(problem_sentences).fold(output, CommandOutput::note)
}

/// Adds the state after a change. The change is certain even if this read fails.
pub(super) async fn with_new_state(
    client: &Client,
    name: &str,
    output: CommandOutput,
) -> CommandOutput {
    match client.drop_state(name).await {
        Ok(Some(state)) if output.is_success() => {
            with_effects(client, &state, with_state(output, &state)).await
        }
        _ => output,
    }
}

pub(super) fn with_trial(output: CommandOutput, status: &DropStatus) -> CommandOutput {
    let Some(trial) = &status.trial else { return output };
    let fields = json!({
        "trial_opens_ms": trial.opens_ms,
        "trial_closes_ms": trial.closes_ms,
        "testers": status.testers.len(),
    });
    output.fields(fields).note_if(status.testers.is_empty(), "Everybody can buy in the trial.")
}

/// The text cannot show objects, so it has the times of both rounds as fields.
fn with_state(output: CommandOutput, state: &DropState) -> CommandOutput {
    let output = output.json_only(json!(DropStateJson::from(state))).show(["drop", "state"]);
    let mut output = with_pause(output, state).at(state.at);
    for (slot, prefix) in state.current.iter().chain(&state.next).zip(["", "next_"]) {
        output = output
            .field(&format!("{prefix}opens_ms"), slot.opens_ms)
            .field(&format!("{prefix}closes_ms"), slot.closes_ms);
    }
    output
}
