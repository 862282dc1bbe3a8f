//! Enters the counts or the delivery of a stock file, as `sluice product import` does.
//!
//! The first call only says the effect. A count has its moment, and a delivery its id, so the
//! second can be repeated.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_client::drop_calls::DropCalls;
use sluice_client::outcome::Outcome;
use sluice_client::{Client, Count, Product, ProductKey, ProductPut, SaleName, StockChangeOutcome};
use sluice_drop::{CountClaim, Doubt, DoubtAnswers, StockReview, default_terms, explain_refusal};
use sluice_protocol::drops::DropChange;
use sluice_protocol::stock::{CountItem, DeliveryItem, delivery_id};

use super::recount::doubt_about_deliveries;
use crate::desk::StaffDesk;
use crate::error::{ConsoleError, ConsoleResult};
use crate::wording::shown_doubts;

/// The items of one request share its deadline.
const CHUNK_LEN: usize = 1000;

#[derive(Deserialize)]
pub(crate) struct StockSheet {
    /// Each SKU with its units, as the upload has returned them.
    products: Vec<(String, String)>,
    /// In the order of the products.
    #[serde(default)]
    titles: Vec<Option<String>>,
    /// The id of a delivery. Without it, the units are counts.
    delivery: Option<String>,
    taken_ms: u64,
    /// Whether the person has named this moment.
    #[serde(default)]
    is_dated: bool,
    is_preview: bool,
    /// The doubts of the preview to which the person has agreed.
    #[serde(default)]
    agreed: Vec<Doubt>,
}

#[derive(Default, Serialize, JsonSchema)]
pub(crate) struct SheetEffect {
    /// The new products, which sell at all times.
    created: u64,
    added_units: u64,
    /// The products that have got this delivery before.
    delivered_earlier: u64,
    /// The products that get a new title.
    titled: usize,
    /// The sentence about the units that are written off.
    loss: Option<String>,
    doubts: Vec<Doubt>,
}

struct SheetRow {
    key: ProductKey,
    units: u32,
    product: Option<Product>,
}

pub(crate) async fn enter(desk: &StaffDesk<'_>, sheet: StockSheet) -> ConsoleResult<SheetEffect> {
    let rows = sheet.rows(desk.client).await?;
    let mut effect = match &sheet.delivery {
        Some(name) => deliver(desk.client, &rows, name, true).await?,
        None => preview_counts(desk.client, &rows, &sheet).await?,
    };
    let dated = rows.iter().filter(|_| sheet.is_dated && sheet.delivery.is_none());
    let moments = dated.map(|row| (row.key.clone(), sheet.taken_ms)).collect();
    effect.doubts.extend(doubt_about_deliveries(desk, moments, &sheet.agreed).await?);
    let known = desk.titles().await?;
    let titles = rows.iter().zip(&sheet.titles).filter_map(|(row, title)| {
        let exists = row.product.is_some() || sheet.delivery.is_none();
        Some((row.key.clone(), title.clone().filter(|_| exists && *title != known.of(&row.key))?))
    });
    let titles = Vec::from_iter(titles);
    effect.titled = titles.len();
    let make = async {
        match &sheet.delivery {
            Some(name) => _ = deliver(desk.client, &rows, name, false).await?,
            None => set_counts(desk.client, &rows, sheet.taken_ms).await?,
        }
        set_titles(desk, titles).await
    };
    if !sheet.is_preview {
        if let Some(doubt) = effect.doubts.first() {
            return Err(ConsoleError::refused(format!("{} Upload the file again.", doubt.text)));
        }
        desk.audited(&sheet, make).await?;
    }
    Ok(effect)
}

impl StockSheet {
    async fn rows(&self, client: &Client) -> ConsoleResult<Vec<SheetRow>> {
        let mut rows = Vec::new();
        for chunk in self.products.chunks(CHUNK_LEN) {
            let keys = chunk.iter().map(|(sku, _)| sku.parse().map_err(ConsoleError::invalid));
            let keys: Vec<ProductKey> = keys.collect::<ConsoleResult<_>>()?;
            let found = client.find_products(&keys).await?;
            for ((key, product), (_, units)) in keys.into_iter().zip(found).zip(chunk) {
                let units =
                    units.parse().map_err(|_| refused(&key, "it needs a number of units"))?;
                rows.push(SheetRow { key, units, product });
            }
        }
        Ok(rows)
    }
}

async fn deliver(
    client: &Client,
    rows: &[SheetRow],
    name: &str,
    is_preview: bool,
) -> ConsoleResult<SheetEffect> {
    let id = delivery_id(&name.parse().map_err(ConsoleError::invalid)?);
    let rows = Vec::from_iter(rows.iter().filter(|row| row.units > 0));
    let mut effect = SheetEffect::default();
    for chunk in rows.chunks(CHUNK_LEN) {
        let items = chunk.iter().map(|row| {
            let unknown = || refused(&row.key, "it does not exist. A count creates a product");
            let item = DeliveryItem::new(id, row.product.ok_or_else(unknown)?.id, row.units);
            Ok(if is_preview { item.preview() } else { item })
        });
        let items: Vec<_> = items.collect::<ConsoleResult<_>>()?;
        for (row, outcome) in chunk.iter().zip(client.deliver(&items).await) {
            let outcome = outcome?;
            if matches!(outcome, StockChangeOutcome::IdConflict { .. }) {
                return Err(refused(&row.key, "it has got this delivery with other units"));
            }
            check(&row.key, &outcome)?;
            if matches!(outcome, StockChangeOutcome::Done { repeated: true, .. }) {
                effect.delivered_earlier += 1;
            } else {
                effect.added_units += u64::from(row.units);
            }
        }
    }
    Ok(effect)
}

async fn preview_counts(
    client: &Client,
    rows: &[SheetRow],
    sheet: &StockSheet,
) -> ConsoleResult<SheetEffect> {
    let taken_ms = sheet.taken_ms;
    let claim = CountClaim::net(sheet.is_dated.then_some(taken_ms));
    let mut effect = SheetEffect::default();
    for row in rows.iter().filter(|row| row.product.is_none()) {
        effect.created += 1;
        effect.added_units += u64::from(row.units);
    }
    let mut review = StockReview::default();
    let [new, existing] = [true, false].map(|is_new| {
        let chosen = rows.iter().filter(|row| row.product.is_none() == is_new);
        Vec::from_iter(chosen.map(|row| &row.key))
    });
    review.add_new_products(client, &new, &existing).await?;
    let known = Vec::from_iter(rows.iter().filter_map(|row| Some((row.product?, row))));
    for chunk in known.chunks(CHUNK_LEN) {
        let items = chunk.iter().map(|(it, row)| CountItem::preview(it.id, row.units, taken_ms));
        let reports = client.preview_counts(&Vec::from_iter(items)).await;
        for ((product, row), report) in chunk.iter().zip(reports) {
            let report = report?;
            check(&row.key, &report)?;
            let Some(count) = report.effect else { continue };
            review.add_count(&row.key, product.into(), count, claim);
            effect.added_units += count.change().max(0).unsigned_abs();
        }
    }
    let doubts = shown_doubts(review.doubts(DoubtAnswers::agreeing_to(&sheet.agreed)));
    Ok(SheetEffect { loss: review.loss_sentence(), doubts, ..effect })
}

async fn set_counts(client: &Client, rows: &[SheetRow], taken_ms: u64) -> ConsoleResult<()> {
    // A new product gets its units from the count too, so that the ledger knows their moment.
    let new = Vec::from_iter(rows.iter().filter(|row| row.product.is_none()));
    for chunk in new.chunks(CHUNK_LEN) {
        let puts = chunk.iter().map(|row| ProductPut::new(&row.key, 0));
        for (row, outcome) in chunk.iter().zip(client.put_products(&Vec::from_iter(puts)).await) {
            check(&row.key, &outcome?)?;
        }
    }
    for chunk in rows.chunks(CHUNK_LEN) {
        let counts =
            chunk.iter().map(|row| Count::new(&row.key, row.units).taken_at(Some(taken_ms)));
        for (row, outcome) in chunk.iter().zip(client.set_counts(&Vec::from_iter(counts)).await) {
            check(&row.key, &outcome?)?;
        }
    }
    Ok(())
}

async fn set_titles(desk: &StaffDesk<'_>, titles: Vec<(ProductKey, String)>) -> ConsoleResult<()> {
    if titles.is_empty() {
        return Ok(());
    }
    let change = DropChange { titles, ..default_terms().into() };
    let calls = DropCalls { client: desk.client, name: SaleName::NONE };
    let Err(refusal) = calls.change(0, &change).await? else { return Ok(()) };
    let why = explain_refusal(desk.client, refusal, &desk.zone).await;
    Err(ConsoleError::refused(format!("The units are entered, but not the titles. {why}")))
}

fn check(product: &ProductKey, outcome: &impl Outcome) -> ConsoleResult<()> {
    ConsoleError::check(outcome).map_err(|error| refused(product, &error.message))
}

fn refused(product: &ProductKey, why: &str) -> ConsoleError {
    ConsoleError::refused(format!("The file cannot change {product}: {why}"))
}

/// The audit log has no contents of files.
impl fmt::Debug for StockSheet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut sheet = f.debug_struct("StockSheet");
        sheet.field("products", &self.products.len()).field("delivery", &self.delivery);
        sheet.field("taken_ms", &self.taken_ms).finish_non_exhaustive()
    }
}
