//! The paid orders of a drop as CSV that a spreadsheet opens unharmed. The page asks for one part
//! after another, and joins them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_client::{Lookup, NamedReservation, PaymentState, ProductId, ReservationState};
use sluice_input::spreadsheet::{BYTE_ORDER_MARK, push_row};

use super::figures::{ChosenRound, ShownDrop};
use super::overview::DropName;
use crate::desk::{StaffDesk, parsed};
use crate::error::{ConsoleError, ConsoleResult};
use crate::titles::ProductTitles;

/// A part ends after this time, so that the page can show its progress.
pub(super) const PART_TIME: Duration = Duration::from_millis(500);

pub(super) const ROWS_PER_READ: u32 = 1000;

#[derive(Deserialize)]
pub(crate) struct WinnersQuery {
    #[serde(flatten)]
    name: DropName,
    round: Option<ChosenRound>,
    /// Leaves out what was paid before this time, such as the orders of an earlier sale.
    since: Option<String>,
    /// `None` for the first part.
    from: Option<WinnersCursor>,
    /// Whether a last column has the title of the product.
    #[serde(default)]
    has_titles: bool,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct WinnerRows {
    csv: String,
    rows: usize,
    forgotten_before_ms: u64,
    next: Option<WinnersCursor>,
}

#[derive(Clone, Copy, Deserialize, Serialize, JsonSchema)]
struct WinnersCursor {
    #[serde(deserialize_with = "parsed", serialize_with = "as_text")]
    #[schemars(with = "String")]
    product: u64,
    row: u32,
    /// The units in the earlier rows of this product.
    units: u64,
}

/// What one call has read.
struct WinnersPart<'a> {
    desk: &'a StaffDesk<'a>,
    shown: ShownDrop,
    since_ms: u64,
    titles: Option<Arc<ProductTitles>>,
    csv: String,
    rows: usize,
    /// The end of each product whose orders from before a time may be forgotten.
    doubts: Vec<(WinnersCursor, u64)>,
}

pub(crate) async fn read_page(
    desk: &StaffDesk<'_>,
    query: WinnersQuery,
) -> ConsoleResult<WinnerRows> {
    let since_ms = query.since.map_or(Ok(0), |time| desk.zone.read(&time));
    let since_ms = since_ms.map_err(ConsoleError::invalid)?;
    let sale = query.name.read(desk.client).await?;
    let shown = ShownDrop::read(desk.client, sale, query.round).await?;
    let csv =
        if query.from.is_none() { header(desk, &shown, query.has_titles) } else { String::new() };
    let titles = if query.has_titles { Some(desk.titles().await?) } else { None };
    let mut part = WinnersPart { titles, desk, shown, since_ms, csv, rows: 0, doubts: Vec::new() };
    let paid = part.paid_units().await?;
    let first_from = |id: u64| {
        let (product, _) = paid.range(id..).find(|(_, units)| **units > 0)?;
        Some(WinnersCursor { product: *product, row: 0, units: 0 })
    };
    let mut next = query.from.or_else(|| first_from(0));
    let started = Instant::now();
    while let Some(at) = next {
        next = part.read_rows(at).await?.or_else(|| first_from(at.product.checked_add(1)?));
        if started.elapsed() > PART_TIME {
            break;
        }
    }
    let forgotten_before_ms = part.forgotten_before_ms().await?;
    let WinnersPart { csv, rows, .. } = part;
    Ok(WinnerRows { csv, rows, forgotten_before_ms, next })
}

impl WinnersPart<'_> {
    /// The units that were ever paid, by the number of their product.
    async fn paid_units(&self) -> ConsoleResult<BTreeMap<u64, u64>> {
        let figures = self.shown.figures(self.desk.client).await?;
        let ordered = figures.products.iter().filter(|product| !product.is_capacity);
        Ok(ordered.map(|it| (it.id.0, it.units.sold + it.units.returned)).collect())
    }

    /// Adds some rows of one product. Returns where its further rows are, if it has any.
    async fn read_rows(&mut self, at: WinnersCursor) -> ConsoleResult<Option<WinnersCursor>> {
        let lookup = Lookup::of_product(ProductId(at.product)).state(ReservationState::Confirmed);
        let page = self.desk.client.look_up(&lookup.cursor(at.row).limit(ROWS_PER_READ)).await?;
        let page = page.ok_or_else(|| ConsoleError::unavailable("A product is missing."))?;
        let mut winners = page.reservations;
        winners.retain(|it| self.shown.covers(it.texts.round().filter(|_| !it.is_drawn())));
        // A drop counts the units of a failed payment neither as sold nor as returned.
        winners.retain(|it| !(self.shown.is_drop() && has_failed(it)));
        let units = at.units.saturating_add(winners.iter().map(|it| u64::from(it.quantity)).sum());
        // The counters of a sale's products also have what drops have sold of them.
        winners.retain(|it| it.texts.round().is_some() == self.shown.is_drop());
        winners.retain(|winner| winner.ended_ms >= self.since_ms && !has_failed(winner));
        winners.sort_by_key(|winner| winner.sequence);
        for winner in &winners {
            let slot = self.shown.has_slots().then(|| slot_cell(self.desk, winner));
            let title =
                self.titles.as_ref().map(|it| it.of(&winner.product_key()).unwrap_or_default());
            let payment = winner.texts.payment().unwrap_or_default().to_owned();
            let last = slot.into_iter().chain(title).chain([payment]);
            push_row(&mut self.csv, cells(self.desk, winner).into_iter().chain(last));
        }
        self.rows += winners.len();
        if page.next.is_none() && page.remembers_from_ms > self.since_ms {
            self.doubts.push((WinnersCursor { units, ..at }, page.remembers_from_ms));
        }
        Ok(page.next.map(|row| WinnersCursor { row, units, ..at }))
    }

    /// An old ledger has forgotten some orders, but they may all be those of others. The units are
    /// read after the rows, so that a new sale cannot hide a forgotten one.
    async fn forgotten_before_ms(&self) -> ConsoleResult<u64> {
        if self.doubts.is_empty() {
            return Ok(0);
        }
        let paid = self.paid_units().await?;
        let gaps = self.doubts.iter().filter(|(end, _)| paid.get(&end.product) > Some(&end.units));
        Ok(gaps.map(|(_, time_ms)| *time_ms).max().unwrap_or(0))
    }
}

/// A customer whose payment has failed is no buyer.
pub(super) fn has_failed(item: &NamedReservation) -> bool {
    item.payment_state == Some(PaymentState::Failed)
}

fn header(desk: &StaffDesk<'_>, shown: &ShownDrop, has_titles: bool) -> String {
    let paid_at = format!("paid at ({})", desk.zone.name());
    let bundle = "part of a bundle";
    let titles = ["order", "customer", "product", "units", "returned", &paid_at, bundle, "note"];
    let mut csv = BYTE_ORDER_MARK.to_owned();
    let last =
        [shown.has_slots().then_some("slot"), has_titles.then_some("title"), Some("payment")];
    push_row(&mut csv, titles.into_iter().chain(last.into_iter().flatten()));
    csv
}

fn cells(desk: &StaffDesk<'_>, winner: &NamedReservation) -> [String; 8] {
    [
        winner.order_key().to_string(),
        winner.user_key().to_string(),
        winner.product_key().to_string(),
        winner.quantity.to_string(),
        winner.returned.to_string(),
        desk.zone.format_seconds(winner.ended_ms),
        if winner.is_drawn() { "yes" } else { "no" }.to_owned(),
        String::from_utf8_lossy(winner.texts.note().unwrap_or_default()).into_owned(),
    ]
}

fn slot_cell(desk: &StaffDesk<'_>, winner: &NamedReservation) -> String {
    let round = winner.texts.round().filter(|round| round.slot_ms > 0);
    round.map(|round| desk.zone.format_seconds(round.slot_ms)).unwrap_or_default()
}

/// JavaScript would round a large number.
pub(super) fn as_text<S: serde::Serializer>(
    number: &u64,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_str(number)
}
