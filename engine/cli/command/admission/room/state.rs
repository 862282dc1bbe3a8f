//! The public state of a draw as text and as JSON. The JSON has the member names of the HTTP port,
//! so `sluice room verify` reads a state from either source.

use serde_json::{Value as Json, json};
use sluice_client::line_audit::LineEvidence;
use sluice_client::{Beacon, BeaconSchedule, BeaconSource, Line, LineSettings, RoomStatus};
use sluice_json::views::LineJson;

use crate::command::input::time::Utc;
use crate::command::output::CommandOutput;

/// The output of `sluice room show`. No name in the text is longer than 12 characters, so that a
/// hash fits on the line.
pub(super) fn state_output(line: &Line, room: Option<&RoomStatus>) -> CommandOutput {
    let state = &line.state;
    let view = LineJson::from(line).with_room(room);
    let output = CommandOutput::success("line", json!({}))
        .json_only(json!(view))
        .show(["sale", "line_id", "phase", "start_ms"]);
    let output = if view.standstill.is_some() { output.show(["standstill"]) } else { output };
    with_settings(output, &state.settings, view.absence_ms)
        .show(["commitment", "listed_ms", "root", "beacon_value", "ordering_key", "seed"])
        .show(["early_joins", "crowd", "late_joins"])
        .show(["wave_ends_ms", "applicants", "tickets", "issued", "used"])
        .json_only(
            json!({ "first_sequence": state.first_sequence, "last_sequence": state.last_sequence }),
        )
        .table("tiers", view.tiers.iter().map(|tier| json!(tier)))
        .at(line.at)
}

/// The same, and where to get a value that the draw still lacks.
pub(super) fn advised_state_output(line: &Line, room: Option<&RoomStatus>) -> CommandOutput {
    let state = &line.state;
    let output = state_output(line, room);
    match state.settings.announcement.beacon {
        Some(beacon) if state.beacon_value.or(state.ordering_key).is_none() => {
            output.note(value_location(beacon))
        }
        _ => output,
    }
}

/// The text of a raffle leaves out what only a waiting room has.
pub(super) fn raffle_output(line: &Line) -> CommandOutput {
    advised_state_output(line, None)
        .hide(&["rate", "wave_ms", "ticket_ms", "absence_ms", "crowd"])
        .hide(&["wave_ends_ms", "applicants", "tickets", "used"])
        .note("This is the draw of waiting carts. `sluice drop waiting` shows them.")
}

fn with_settings(
    output: CommandOutput,
    settings: &LineSettings,
    absence_ms: Option<u32>,
) -> CommandOutput {
    let output = output
        .field("rate", format!("{}/min", settings.rate_per_minute))
        .json_only(json!({ "rate_per_minute": settings.rate_per_minute }))
        .field("wave_ms", settings.wave_ms)
        .field("ticket_ms", settings.ticket_ms)
        .field("absence_ms", absence_ms)
        .field("early_until_ms", settings.announcement.early_until_ms);
    with_beacon(output, settings.announcement.beacon)
}

/// Adds the announced beacon: one field for the text, and its three parts for JSON.
pub(super) fn with_beacon(output: CommandOutput, beacon: Option<Beacon>) -> CommandOutput {
    let describe =
        |Beacon { source, round, time_ms }| format!("{source}, round {round}, at {}", Utc(time_ms));
    output.field("beacon", beacon.map(describe)).json_only(json!({
        "beacon_source": beacon.map(|beacon| beacon.source.to_string()),
        "beacon_round": beacon.map(|beacon| beacon.round),
        "beacon_ms": beacon.map(|beacon| beacon.time_ms),
    }))
}

/// Says where a person gets the value of a beacon.
pub(super) fn value_location(Beacon { source, round, .. }: Beacon) -> String {
    match BeaconSchedule::of(source) {
        Some(schedule) => {
            format!("The value is the member `randomness` of {}", schedule.url(round))
        }
        None => format!("The value is that of round {round} at the source {source}."),
    }
}

/// Reads a state that `sluice room show --json` or the HTTP port has returned.
pub(super) fn parse_state(state: &Json) -> Result<LineEvidence, String> {
    let invalid = |name: &str| {
        format!(
            "its member `{name}` is missing or invalid. Expected is the state of a room, as \
            `sluice room show --json` prints it"
        )
    };
    let number = |name: &str| {
        let from_text = || state[name].as_str()?.parse().ok();
        state[name].as_u64().or_else(from_text).ok_or_else(|| invalid(name))
    };
    let time_ms = |name: &str| if state[name].is_null() { Ok(0) } else { number(name) };
    let hash = |name: &str| match &state[name] {
        Json::Null => Ok(None),
        member => {
            member.as_str().and_then(|hex| hex.parse().ok()).map(Some).ok_or_else(|| invalid(name))
        }
    };
    let beacon = match &state["beacon_source"] {
        Json::Null => None,
        source => Some(Beacon {
            source: (source.as_str().and_then(BeaconSource::new))
                .ok_or_else(|| invalid("beacon_source"))?,
            round: number("beacon_round")?,
            time_ms: number("beacon_ms")?,
        }),
    };
    Ok(LineEvidence {
        line_id: number("line_id")?,
        time_ms: number("time_ms")?,
        start_ms: time_ms("start_ms")?,
        early_until_ms: time_ms("early_until_ms")?,
        listed_ms: time_ms("listed_ms")?,
        early_joins: number("early_joins")?,
        commitment: hash("commitment")?.ok_or_else(|| invalid("commitment"))?,
        root: hash("root")?,
        beacon,
        beacon_value: hash("beacon_value")?,
        ordering_key: hash("ordering_key")?,
    })
}
