//! The figures of one drop, during and after its sale. The units come from the ledger. Their course
//! over time comes from the history of this node, which can lag, or lack its beginning.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_client::{LineView, Status};
use sluice_protocol::drops::{ListSummary, OfferTier, RefusedBuyers, RoundView};
use sluice_protocol::line::order::places_between;
use sluice_support::{front_round, is_list_draw, read_lists};

use super::figures::{ChosenRound, ProductFigures, ShownDrop};
use super::overview::{DropName, DropOverview, RoundRow, round_row, summary};
use super::sell_out::{ShownHistory, complete_history};
use super::waiting::WaitingFigures;
use crate::desk::StaffDesk;
use crate::error::{ConsoleError, ConsoleResult};
use crate::index::ProductHistory;
use crate::titles::ProductTitles;

/// The rows of the table of products.
const ROWS_MAX: usize = 50;

/// The rows of the table of tiers. Each product can have other terms.
const TIER_ROWS_MAX: usize = 20;

/// The products in the chart. More curves could not be told apart.
const CURVES_MAX: usize = 6;

/// The points of each curve.
const STEPS: u64 = 120;

#[derive(Deserialize)]
pub(crate) struct ResultsQuery {
    #[serde(flatten)]
    name: DropName,
    /// Only the products whose SKU or title has this text get a row and a curve.
    #[serde(default)]
    filter: String,
    round: Option<ChosenRound>,
    /// The first row, and the most rows.
    #[serde(default)]
    from: usize,
    limit: Option<usize>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct ShownResults {
    drop: DropOverview,
    round: Option<RoundRow>,
    sold_in_trials: u64,
    unfinished: usize,
    rows: Vec<ResultRow>,
    matching: usize,
    line: Option<RoomFigures>,
    waiting: Option<WaitingFigures>,
    has_index: bool,
    /// Whether its last payment has taken its last unit.
    has_sold_out: bool,
    course: Option<SalesCourse>,
    /// `None` if the leader counts none.
    refused: Option<RefusedFigures>,
    tiers: Vec<SharedTier>,
    has_more_tiers: bool,
}

#[derive(Serialize, JsonSchema)]
struct ResultRow {
    product: String,
    is_capacity: bool,
    free: Option<u64>,
    binds: Vec<&'static str>,
    held: u64,
    sold: u64,
    returned: u64,
    sold_out_after_ms: Option<u64>,
}

#[derive(Serialize, JsonSchema)]
struct RoomFigures {
    phase: &'static str,
    rate_per_minute: u32,
    joined: u64,
    waiting: u64,
    admitted: u64,
    ordering: u64,
    ordered: u64,
}

#[derive(Serialize, JsonSchema)]
struct SalesCourse {
    from_ms: u64,
    step_ms: u64,
    last_cart_ms: u64,
    last_payment_ms: u64,
    lacks_carts: bool,
    carted: i64,
    paid: u64,
    sold: Vec<i64>,
    curves: Vec<ProductCurve>,
}

#[derive(Serialize, JsonSchema)]
struct ProductCurve {
    product: String,
    title: Option<String>,
    sold: Vec<i64>,
}

/// Estimates of different customers.
#[derive(Serialize, JsonSchema)]
struct RefusedFigures {
    all: u64,
    by_status: BTreeMap<&'static str, u64>,
    /// Present if the counts can lack a part of the sale before this time.
    since_ms: Option<u64>,
}

/// Terms that a tier has at some products.
#[derive(Serialize, JsonSchema)]
struct SharedTier {
    tier: u8,
    early_ms: u64,
    limit: u32,
    set_aside: u64,
    set_aside_ms: Option<u64>,
    first_product: String,
    products: usize,
}

pub(crate) async fn read(desk: &StaffDesk<'_>, query: ResultsQuery) -> ConsoleResult<ShownResults> {
    let client = desk.client;
    let shown = ShownDrop::read(client, query.name.read(client).await?, query.round).await?;
    let rounds = if shown.is_drop() { shown.calls(client).rounds().await? } else { Vec::new() };
    let round = rounds.iter().find(|view| Some(view.round) == shown.round());
    if shown.only.is_some() && round.is_none() {
        let why = "Sluice keeps no such slot or trial. It had no customers, or ended long ago.";
        return Err(ConsoleError::not_found(why));
    }
    let figures = shown.figures(client).await?;
    complete_history(desk, &figures).await?;
    let lists = read_lists(client, shown.status.as_ref()).await?;
    let list_size = shown.added().map_or(0, |added| added.list.size);
    let line = read_line(desk, &shown, round, &lists).await?;
    let begins_ms = rounds.iter().filter(|it| shown.covers(Some(it.round))).map(|it| it.begins_ms);
    let begins_ms = begins_ms.chain(shown.only.is_none().then(|| shown.begins_ms())).min();
    let refused = shown.calls(client).refused_buyers(shown.only).await?;
    let tiers = shared_tiers(&figures.products);
    let titles = desk.titles().await?;
    let is_wanted = |it: &&ProductFigures| titles.matches(&it.key, &query.filter);
    let mut wanted: Vec<_> = figures.products.iter().filter(is_wanted).collect();
    wanted.sort_by_key(|product| Reverse((product.units.sold, product.units.held)));
    let rows = wanted.get(query.from..).unwrap_or_default();
    let rows = &rows[..rows.len().min(query.limit.unwrap_or(ROWS_MAX)).min(ROWS_MAX)];
    let history = desk.index.map(|index| index.history());
    let history = history.as_deref().map(|all| ShownHistory { all, shown: &shown });
    let trials = rounds.iter().filter(|view| view.round.is_trial);
    Ok(ShownResults {
        drop: summary(&shown, &figures),
        round: shown.only.and(round).map(|view| round_row(&shown, view)),
        refused: refused.map(|it| refused_figures(&it, begins_ms.unwrap_or(0))),
        has_more_tiers: tiers.len() > TIER_ROWS_MAX,
        tiers: tiers.into_iter().take(TIER_ROWS_MAX).collect(),
        sold_in_trials: trials.map(|view| view.results.ordered.sold).sum::<u64>(),
        unfinished: figures.unfinished,
        rows: rows.iter().map(|product| result_row(product, history)).collect(),
        matching: wanted.len(),
        line: line.as_ref().map(room_figures),
        waiting: round.and_then(|round| WaitingFigures::of_round(round, &lists, list_size)),
        has_index: history.is_some(),
        has_sold_out: history.is_some_and(|history| history.has_sold_out(&figures)),
        course: history.and_then(|history| sales_course(history, &figures.products, rows, &titles)),
    })
}

/// The line that admits now, or else the public draw of the round.
async fn read_line(
    desk: &StaffDesk<'_>,
    shown: &ShownDrop,
    round: Option<&RoundView>,
    lists: &[ListSummary],
) -> ConsoleResult<Option<LineView>> {
    let front = shown.status.as_ref().and_then(front_round).map(|view| view.round);
    if front == shown.round() && !shown.is_over() {
        return Ok(desk.client.kept_line(shown.sale.name.as_str()).await?.map(|line| line.state));
    }
    let mut draws = round.iter().flat_map(|view| &view.draws).filter_map(|draw| draw.view());
    Ok(draws.rfind(|draw| !is_list_draw(draw, lists)))
}

fn refused_figures(refused: &RefusedBuyers, begins_ms: u64) -> RefusedFigures {
    let named = |(byte, buyers): (&u8, &u64)| Some((Status::from_byte(*byte)?.name(), *buyers));
    RefusedFigures {
        all: refused.all,
        by_status: refused.by_status.iter().filter_map(named).collect(),
        since_ms: Some(refused.complete_from_ms).filter(|ms| *ms > begins_ms),
    }
}

fn shared_tiers(products: &[ProductFigures]) -> Vec<SharedTier> {
    let mut rows = BTreeMap::new();
    for product in products {
        for (&tier, &OfferTier { early_ms, limit, set_aside, set_aside_ms }) in &product.tiers {
            let new = || SharedTier {
                tier,
                early_ms,
                limit,
                set_aside,
                set_aside_ms,
                first_product: product.key.to_string(),
                products: 0,
            };
            rows.entry((tier, early_ms, limit, set_aside, set_aside_ms))
                .or_insert_with(new)
                .products += 1;
        }
    }
    rows.into_values().collect()
}

fn result_row(product: &ProductFigures, history: Option<ShownHistory<'_>>) -> ResultRow {
    ResultRow {
        product: product.key.to_string(),
        is_capacity: product.is_capacity,
        free: product.left,
        binds: product.binds.iter().map(|binding| binding.name()).collect(),
        held: product.units.held,
        sold: product.units.sold,
        returned: product.units.returned,
        sold_out_after_ms: history.and_then(|history| history.sold_out_after_ms(product)),
    }
}

fn room_figures(state: &LineView) -> RoomFigures {
    let joined = state.crowd + state.late_joins;
    let passed_below = state.tiers.iter().map(|tier| tier.passed_below).min().unwrap_or(0);
    RoomFigures {
        phase: state.phase.name(),
        rate_per_minute: state.settings.rate_per_minute,
        joined,
        waiting: joined.saturating_sub(places_between(0, passed_below, state.crowd)),
        admitted: state.issued,
        ordering: state.tickets,
        ordered: state.used,
    }
}

/// `None` before the first order. It ends with the last payment, so later returns leave it alone.
/// Unpaid carts must not move this end, because a restore can lose them.
fn sales_course(
    history: ShownHistory<'_>,
    products: &[ProductFigures],
    rows: &[&ProductFigures],
    titles: &ProductTitles,
) -> Option<SalesCourse> {
    let summed = products.iter().filter(|product| product.is_summed);
    let summed: Vec<_> = summed.flat_map(|product| history.of(product)).collect();
    let courses = || summed.iter().copied();
    let from_ms = courses().map(|course| course.first_cart_ms).min()?;
    let last_ms = courses().map(|course| course.last_payment_ms).max()?.max(from_ms);
    let step_ms = (last_ms - from_ms).div_ceil(STEPS).max(1000);
    let steps = (last_ms - from_ms).div_ceil(step_ms).max(1);
    let curve = |courses: &[&ProductHistory]| {
        let mut units = vec![0; steps as usize + 1];
        for (time_ms, sold) in courses.iter().flat_map(|course| course.points_until(last_ms)) {
            units[time_ms.saturating_sub(from_ms).div_ceil(step_ms).clamp(1, steps) as usize] +=
                sold;
        }
        (1..units.len()).for_each(|step| units[step] += units[step - 1]);
        units
    };
    let curves = rows.iter().map(|product| (&product.key, history.of(product)));
    let curves = curves.filter(|(_, own)| !own.is_empty()).take(CURVES_MAX).map(|(key, own)| {
        ProductCurve { product: key.to_string(), title: titles.of(key), sold: curve(&own) }
    });
    Some(SalesCourse {
        from_ms,
        step_ms,
        last_cart_ms: courses().map(|course| course.last_cart_ms).max()?,
        last_payment_ms: courses().map(|course| course.last_payment_ms).max()?,
        lacks_carts: courses().any(|course| course.lacks_carts),
        carted: courses().map(|course| course.carted).sum::<i64>(),
        paid: courses().map(|course| course.paid).sum::<u64>(),
        sold: curve(&summed),
        curves: curves.collect(),
    })
}
