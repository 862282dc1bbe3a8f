//! Lists the drops, each with its state and its sums.

use std::cmp::Reverse;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_client::{Client, DropPhase, DropSlot, Sale};
use sluice_drop::slot_texts;
use sluice_protocol::deal::Binding;
use sluice_protocol::drops::{NEVER, RoundView};
use sluice_protocol::schedule::Schedule;

use super::figures::{DropFigures, ShownDrop};
use crate::desk::StaffDesk;
use crate::error::{ConsoleError, ConsoleResult};
use crate::state::ShownState;

/// The list reads all products of each drop on its page.
const PAGE_LEN: usize = 20;

#[derive(Deserialize)]
pub(crate) struct DropPage {
    #[serde(default)]
    from: usize,
    /// `None` for all.
    era: Option<DropEra>,
    /// A part of the name.
    #[serde(default)]
    filter: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum DropEra {
    Running,
    Coming,
    Past,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct DropList {
    drops: Vec<DropOverview>,
    next: Option<usize>,
}

/// The state and the units of a drop. Its times are those of its present round.
#[derive(Serialize, JsonSchema)]
pub(super) struct DropOverview {
    sale: String,
    title: Option<String>,
    has_usual_orders: bool,
    keeps_back: bool,
    shared_quota: Option<u64>,
    /// What stops the orders of at least one product.
    binds: Vec<&'static str>,
    is_drop: bool,
    has_slots: bool,
    /// Whether a raffle or a waiting room opens some time before the start, and so moves with it.
    has_early_entries: bool,
    /// As its file has them, on the clocks of its zone.
    slots: Vec<String>,
    zone: Option<String>,
    revision: u64,
    state: ShownState,
    pause_message: Option<String>,
    slot_ms: Option<u64>,
    presale_ms: Option<u64>,
    opens_ms: Option<u64>,
    closes_ms: Option<u64>,
    next_ms: Option<u64>,
    trial: Option<RoundRow>,
    now_ms: u64,
    limit: u32,
    products: usize,
    is_over: bool,
    is_unlimited: bool,
    free: u64,
    /// What goes back to the stock at the end, or is there now. `None` if it is unlimited.
    left: Option<u64>,
    held: u64,
    sold: u64,
    returned: u64,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct RoundRow {
    state: ShownState,
    slot_ms: u64,
    is_trial: bool,
    opens_ms: Option<u64>,
    closes_ms: Option<u64>,
    held: u64,
    sold: u64,
    returned: u64,
}

/// Names a drop.
#[derive(Deserialize)]
pub(crate) struct DropName {
    pub(super) sale: String,
}

impl DropName {
    pub(super) async fn read(&self, client: &Client) -> ConsoleResult<Sale> {
        client.sale(&self.sale).await?.ok_or_else(|| unknown_drop(&self.sale))
    }
}

pub(crate) async fn list(desk: &StaffDesk<'_>, page: DropPage) -> ConsoleResult<DropList> {
    let filter = page.filter.trim().to_lowercase();
    let mut sales = Vec::new();
    for sale in desk.client.sales().await? {
        if sale.name.as_str().contains(&filter) && is_of_era(desk.client, &sale, page.era).await? {
            sales.push(sale);
        }
    }
    sales.sort_by_key(|sale| match schedule_phase(sale) {
        DropPhase::Open => (0, Reverse(0), sale.settings.opens_ms),
        DropPhase::Unscheduled => (1, Reverse(0), 0),
        DropPhase::Scheduled => (2, Reverse(0), sale.settings.opens_ms),
        _ => (3, Reverse(sale.settings.closes_ms), 0),
    });
    let mut drops = Vec::new();
    for sale in sales.iter().skip(page.from).take(PAGE_LEN) {
        let shown = ShownDrop::read(desk.client, sale.clone(), None).await?;
        drops.push(summary(&shown, &shown.figures(desk.client).await?));
    }
    let next = Some(page.from.saturating_add(PAGE_LEN)).filter(|next| *next < sales.len());
    Ok(DropList { drops, next })
}

pub(super) fn summary(shown: &ShownDrop, figures: &DropFigures) -> DropOverview {
    let sale = &shown.sale;
    let status = shown.status.as_ref();
    let pause = status.and_then(|status| status.pause.as_ref());
    let phase = if has_lost_its_start(shown, figures) { DropPhase::Paused } else { shown.phase() };
    let schedule = sale.settings.schedule();
    let present = shown.present();
    DropOverview {
        sale: sale.name.to_string(),
        title: shown.added().map(|it| it.title.clone()).filter(|title| !title.is_empty()),
        has_usual_orders: shown.added().is_some_and(|it| it.has_usual_orders),
        keeps_back: shown.added().is_some_and(|it| it.keeps_back),
        shared_quota: shown.shared_quota(),
        binds: Binding::ALL
            .iter()
            .filter(|it| stops_orders(**it, figures))
            .map(|it| it.name())
            .collect(),
        slots: status.map(slot_texts).unwrap_or_default(),
        zone: status.and_then(|status| Some(status.terms.as_ref()?.zone.clone())),
        is_drop: shown.is_drop(),
        has_slots: shown.has_slots(),
        has_early_entries: status.and_then(|status| status.terms.as_ref()).is_some_and(|terms| {
            terms.added.list.opens_lead_ms > 0
                || terms.room.is_some_and(|it| it.added.list_opens_ms > 0)
        }),
        revision: status.map_or(0, |status| status.revision),
        state: phase.into(),
        pause_message: pause.map(|pause| pause.message.clone()),
        slot_ms: present.map(|view| view.round.slot_ms),
        presale_ms: present.filter(|it| it.begins_ms < it.opens_ms).map(|it| it.begins_ms),
        opens_ms: present.map_or(schedule.opening().time_ms(), |view| finite(view.opens_ms)),
        closes_ms: present.map_or(schedule.closing_ms(), |view| finite(view.closes_ms)),
        next_ms: status.and_then(|status| finite(status.following?.opens_ms)),
        trial: status.and_then(|status| status.trial.as_ref()).map(|it| round_row(shown, it)),
        now_ms: sale.at.time_ms,
        limit: sale.per_user_limit,
        products: figures.products.iter().filter(|product| !product.is_capacity).count(),
        is_over: shown.is_over(),
        is_unlimited: figures.free.is_none(),
        free: figures.free.unwrap_or_else(|| limited_free(figures)),
        left: figures.left,
        held: figures.sum(|units| units.held),
        sold: figures.sum(|units| units.sold),
        returned: figures.sum(|units| units.returned),
    }
}

pub(super) fn round_row(shown: &ShownDrop, view: &RoundView) -> RoundRow {
    let DropSlot { opens_ms, closes_ms, .. } = DropSlot::of_round(view);
    let schedule = Schedule::from_fields(opens_ms, closes_ms);
    let phase = match shown.phase() {
        phase if phase.is_over() => DropPhase::Closed,
        phase => DropPhase::of(schedule, phase == DropPhase::Paused, shown.sale.at.time_ms),
    };
    RoundRow {
        state: phase.into(),
        slot_ms: view.round.slot_ms,
        is_trial: view.round.is_trial,
        opens_ms: finite(view.opens_ms),
        closes_ms: finite(view.closes_ms),
        held: view.results.ordered.held,
        sold: view.results.ordered.sold,
        returned: view.results.ordered.returned,
    }
}

/// Whether a sale has orders, but no start. That is how earlier releases have paused it.
pub(super) fn has_lost_its_start(shown: &ShownDrop, figures: &DropFigures) -> bool {
    !shown.is_drop()
        && shown.phase() == DropPhase::Unscheduled
        && figures.sum(|it| it.held + it.sold + it.returned) > 0
}

/// A drop runs from its first slot or presale on, also between its slots. A trial does not count.
async fn is_of_era(client: &Client, sale: &Sale, era: Option<DropEra>) -> ConsoleResult<bool> {
    let Some(era) = era else { return Ok(true) };
    let has_ended = schedule_phase(sale).is_over();
    if has_ended || era == DropEra::Past {
        return Ok(has_ended && era == DropEra::Past);
    }
    let shown = ShownDrop::read(client, sale.clone(), None).await?;
    Ok((shown.begins_ms() <= sale.at.time_ms) == (era == DropEra::Running))
}

fn unknown_drop(name: &str) -> ConsoleError {
    ConsoleError::not_found(format_args!("There is no drop with the name {name}."))
}

fn stops_orders(binding: Binding, figures: &DropFigures) -> bool {
    let mut bound = figures.products.iter().filter(|it| it.binds.contains(&binding));
    bound.any(|it| it.free == Some(0) || binding == Binding::Presale)
}

fn limited_free(figures: &DropFigures) -> u64 {
    figures.products.iter().filter(|it| it.is_summed).filter_map(|it| it.free).sum()
}

fn finite(time_ms: u64) -> Option<u64> {
    (time_ms != NEVER).then_some(time_ms)
}

/// It needs no further read, and ignores a pause.
fn schedule_phase(sale: &Sale) -> DropPhase {
    DropPhase::of(sale.settings.schedule(), false, sale.at.time_ms)
}
