//! The lines of a drop, which has one for each draw: `sluice room list`, the flag `--draw`, and
//! `sluice room value`.

use clap::Args;
use serde_json::json;
use sluice_client::drop_calls::DropCalls;
use sluice_client::outcome::Outcome;
use sluice_client::{Bytes32, Client, Error, Line, LineView, Opening, SaleName};
use sluice_protocol::drops::{DropDraws, ListSummary, RoundView};
use sluice_support::{is_list_draw, read_lists, read_status};

use super::state::with_beacon;
use super::{SaleNameArgs, parse_value, unknown_line};
use crate::command::input::arguments::parse_count;
use crate::command::input::file::usage_error;
use crate::command::output::{CommandError, CommandOutput, Exit};

/// One draw of a drop.
#[derive(Debug, Args)]
pub struct ChosenDrawArgs {
    /// Use the draw that has this id in `sluice room list`
    #[arg(long = "draw", value_name = "ID", value_parser = parse_count)]
    line_id: Option<u64>,
    #[command(flatten)]
    pub(super) sale: SaleNameArgs,
}

impl ChosenDrawArgs {
    pub(super) async fn read(&self, client: &Client) -> Result<Option<Line>, Error> {
        find_line(client, &self.sale.name, self.line_id).await
    }

    pub(super) fn unknown(&self) -> CommandOutput {
        unknown_line(&self.sale.name, self.line_id)
    }
}

/// Arguments of `sluice room value`.
#[derive(Debug, Args)]
pub struct RoomValueArgs {
    #[command(flatten)]
    line: ChosenDrawArgs,
    /// Value of the announced round, as 64 hexadecimal digits. For drand, it is `randomness`
    #[arg(value_name = "HEX", value_parser = parse_value)]
    value: Bytes32,
}

impl RoomValueArgs {
    pub(super) fn run(&self) -> Exit {
        self.line.sale.remote.run(async |client| self.pass_in(&client).await)
    }

    /// A drop gives the value to its next draw, so this checks that no other is meant.
    async fn pass_in(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        let name = &self.line.sale.name;
        let lines = draws_for_value(client, name).await?.into_iter();
        let coming: Vec<_> = lines.filter(|line| line.ordering_key.is_none()).collect();
        let line_id = self.line.line_id.or(coming.first().map(|line| line.id));
        if self.line.line_id.is_none() && coming.get(1).is_some_and(|line| line.root.is_some()) {
            return Err(usage_error("several draws wait for a value; choose one with --draw"));
        }
        if self.line.line_id.is_some() && self.line.read(client).await?.is_none() {
            return Ok(self.line.unknown());
        }
        if let Some(next) = coming.first().filter(|next| Some(next.id) != line_id) {
            let message =
                format!("only the next draw takes a value, and it has the id {}", next.id);
            return Err(CommandError::new(Exit::Refused, "wrong_phase", message));
        }
        let report = client.put_beacon_value(name, self.value).await?.report();
        let output = CommandOutput::of("room value", json!({ "sale": name }), &report)?;
        if line_id.is_none() || !report.is_success {
            return Ok(output);
        }
        let state = find_line(client, name, line_id).await?.map(|line| line.state);
        let Some(state) = state.filter(|state| state.beacon_value == Some(self.value)) else {
            let message = "another draw has this value; check each with `sluice room show --draw`";
            return Err(CommandError::new(Exit::Refused, "wrong_phase", message));
        };
        Ok(with_beacon(output.field("line_id", state.id), state.settings.announcement.beacon))
    }
}

/// `sluice room list`.
pub(super) async fn list(client: &Client, name: &str) -> Result<CommandOutput, CommandError> {
    let row = |Line { state, .. }: Line, is_trial: bool| {
        json!({
            "line_id": state.id,
            "trial": is_trial,
            "start_ms": Opening::from_field(state.start_ms).time_ms(),
            "phase": state.phase.name(),
            "early_joins": state.early_joins,
            "issued": state.issued,
        })
    };
    let lists = open_lists(client, name).await?;
    let mut raffles = Vec::new();
    let mut rows = Vec::new();
    for round in rounds(client, name).await? {
        let lines = round.draws.iter().filter_map(Line::from_reply);
        raffles.extend(lines.clone().map(|line| is_list_draw(&line.state, &lists)));
        rows.extend(lines.map(|line| row(line, round.round.is_trial)));
    }
    if raffles.contains(&true) {
        for (row, is_raffle) in rows.iter_mut().zip(raffles) {
            row["raffle"] = is_raffle.into();
        }
    }
    if rows.is_empty() {
        let Some(line) = client.kept_line(name).await? else { return Ok(unknown_line(name, None)) };
        rows.push(row(line, false));
    }
    Ok(CommandOutput::success("listed", json!({ "sale": name })).table("lines", rows))
}

/// The line with this id, which can be past or to come. Without an id, the present one of the
/// waiting room, or else the raffle.
pub(super) async fn find_line(
    client: &Client,
    name: &str,
    line_id: Option<u64>,
) -> Result<Option<Line>, Error> {
    let is_meant = |line: &Line| line_id.is_none_or(|id| id == line.state.id);
    let present = client.kept_line(name).await?.filter(is_meant);
    if present.is_some() {
        return Ok(present);
    }
    if line_id.is_none() {
        return last_raffle(client, name).await;
    }
    let rounds = rounds(client, name).await?;
    Ok(rounds.iter().flat_map(|round| &round.draws).filter_map(Line::from_reply).find(is_meant))
}

/// Whether the draw of this line is over, and its round goes on with another.
pub(super) async fn has_next_draw(
    client: &Client,
    name: &str,
    line_id: u64,
) -> Result<bool, Error> {
    let present = client.kept_line(name).await?.map(|line| line.state.id);
    let has = |round: &RoundView, id| round.draws.iter().any(|it| it.view().map(|it| it.id) == id);
    let rounds = rounds(client, name).await?;
    Ok(rounds.iter().any(|round| has(round, Some(line_id)) && has(round, present)))
}

pub(super) async fn open_lists(client: &Client, name: &str) -> Result<Vec<ListSummary>, Error> {
    let status = read_status(client, SaleName::new(name).unwrap_or(SaleName::NONE)).await?;
    read_lists(client, status.as_ref()).await
}

async fn last_raffle(client: &Client, name: &str) -> Result<Option<Line>, Error> {
    if let Some(list) = open_lists(client, name).await?.first() {
        return Ok(Line::from_reply(&list.draw));
    }
    let rounds = rounds(client, name).await?;
    let draws = rounds.iter().filter(|it| !it.round.is_trial).flat_map(|round| &round.draws);
    let raffles = draws.filter_map(Line::from_reply).filter(|line| is_list_draw(&line.state, &[]));
    Ok(raffles.max_by_key(|line| line.state.start_ms))
}

/// A raffle that has announced a beacon gets the value, and otherwise the waiting room does.
async fn draws_for_value(client: &Client, name: &str) -> Result<Vec<LineView>, Error> {
    let raffle = open_lists(client, name).await?.last().and_then(|list| list.draw.view());
    if let Some(raffle) = raffle.filter(|it| it.settings.announcement.beacon.is_some()) {
        return Ok(vec![raffle]);
    }
    Ok(live_draws(client, name).await?.draws.iter().filter_map(|draw| draw.line.view()).collect())
}

async fn live_draws(client: &Client, name: &str) -> Result<DropDraws, Error> {
    let Some(name) = SaleName::new(name) else { return Ok(DropDraws::default()) };
    DropCalls { client, name }.draws().await
}

/// Empty for a stored sale.
async fn rounds(client: &Client, name: &str) -> Result<Vec<RoundView>, Error> {
    let Some(name) = SaleName::new(name) else { return Ok(Vec::new()) };
    DropCalls { client, name }.rounds().await
}
