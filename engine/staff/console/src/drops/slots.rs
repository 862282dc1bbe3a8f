//! Lists the slots and the trials of a drop.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_protocol::DropRound;
use sluice_protocol::drops::{DropResults, RoundTimes, RoundView};

use super::figures::ShownDrop;
use super::overview::{DropName, RoundRow, round_row};
use crate::desk::StaffDesk;
use crate::error::ConsoleResult;

const PAGE_LEN: usize = 15;

#[derive(Deserialize)]
pub(crate) struct SlotQuery {
    #[serde(flatten)]
    name: DropName,
    /// The coming ones with the next first, or else all others with the newest first.
    is_coming: bool,
    from: Option<u64>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct SlotList {
    rounds: Vec<RoundRow>,
    next: Option<u64>,
}

pub(crate) async fn list(desk: &StaffDesk<'_>, query: SlotQuery) -> ConsoleResult<SlotList> {
    let shown = ShownDrop::read(desk.client, query.name.read(desk.client).await?, None).await?;
    let now_ms = shown.sale.at.time_ms;
    let (rounds, next) = if query.is_coming {
        coming(&shown, query.from.unwrap_or(now_ms))
    } else {
        begun(desk, &shown, query.from.unwrap_or(u64::MAX)).await?
    };
    let rounds = rounds.iter().take(PAGE_LEN).map(|view| round_row(&shown, view)).collect();
    Ok(SlotList { rounds, next })
}

/// The only round of a drop without slots is the drop itself, and is left out.
async fn begun(
    desk: &StaffDesk<'_>,
    shown: &ShownDrop,
    until_ms: u64,
) -> ConsoleResult<(Vec<RoundView>, Option<u64>)> {
    let mut rounds = shown.calls(desk.client).rounds().await?;
    rounds.retain(|it| (1..=until_ms).contains(&it.round.slot_ms) && has_begun(it, shown));
    rounds.reverse();
    let next = rounds.get(PAGE_LEN).map(|it| it.round.slot_ms);
    Ok((rounds, next))
}

fn coming(shown: &ShownDrop, from_ms: u64) -> (Vec<RoundView>, Option<u64>) {
    let running = shown.present().filter(|it| has_begun(it, shown));
    let from_ms = running.map_or(0, |it| it.closes_ms).max(from_ms);
    let calendar = shown.calendar().filter(|_| !shown.is_over());
    let view = |RoundTimes { slot_ms, opens_ms, closes_ms }| RoundView {
        round: DropRound::new(shown.sale.name, slot_ms, false),
        begins_ms: opens_ms,
        opens_ms,
        closes_ms,
        results: DropResults::default(),
        draws: Vec::new(),
    };
    let times = calendar.into_iter().flat_map(|calendar| calendar.rounds_from(from_ms));
    let rounds: Vec<_> = times.take(PAGE_LEN + 1).filter(|it| it.slot_ms > 0).map(view).collect();
    let next = rounds.get(PAGE_LEN).map(|it| it.opens_ms);
    (rounds, next)
}

/// A slot can have been postponed after its first orders.
fn has_begun(view: &RoundView, shown: &ShownDrop) -> bool {
    view.begins_ms <= shown.sale.at.time_ms || view.results != DropResults::default()
}
