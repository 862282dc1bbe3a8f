//! The sales, returns and refunds of a drop with their payments, for an accountant. The refunds
//! come first, and then one product after the other. A page shows one part, and the spreadsheet
//! joins all.

use std::collections::BTreeSet;
use std::time::Instant;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_client::{
    Error, Lookup, NamedReservation, ProductId, ProductKey, ReservationKey, ReservationState,
};
use sluice_input::spreadsheet::{BYTE_ORDER_MARK, push_row};
use sluice_protocol::DropRound;
use sluice_protocol::cart::{cart_order_id, split_cart_order_id};
use sluice_support::{ItemTrail, KnownRefund};

use super::figures::{ChosenRound, ProductFigures, ShownDrop};
use super::overview::DropName;
use super::winners::{PART_TIME, ROWS_PER_READ, as_text};
use crate::desk::{StaffDesk, parsed};
use crate::error::{ConsoleError, ConsoleResult};
use crate::payments::gap_in_refunds;

const PAGE_LEN: u32 = 50;

/// No product has this number.
const REFUNDS: u64 = 0;

#[derive(Deserialize)]
pub(crate) struct BooksQuery {
    #[serde(flatten)]
    name: DropName,
    round: Option<ChosenRound>,
    /// `None` for the first part.
    from: Option<BooksCursor>,
    #[serde(default)]
    as_csv: bool,
}

#[derive(Clone, Copy, Deserialize, Serialize, JsonSchema)]
struct BooksCursor {
    #[serde(deserialize_with = "parsed", serialize_with = "as_text")]
    #[schemars(with = "String")]
    product: u64,
    row: u32,
}

#[derive(Default, Serialize, JsonSchema)]
pub(crate) struct BooksPart {
    /// Empty in a spreadsheet.
    rows: Vec<BookRow>,
    csv: String,
    row_count: usize,
    is_drop: bool,
    /// Why rows can be missing.
    gaps: BTreeSet<String>,
    next: Option<BooksCursor>,
}

#[derive(Clone, Default, Serialize, JsonSchema)]
struct BookRow {
    /// `sale`, `refund`, `order by staff`, or the kind of a movement.
    kind: &'static str,
    time_ms: Option<u64>,
    payment: String,
    reference: String,
    order: String,
    customer: String,
    product: String,
    /// Negative for units that have come back. A refund has none.
    units: i64,
    remark: String,
}

struct BookReader<'a> {
    desk: &'a StaffDesk<'a>,
    shown: ShownDrop,
    products: BTreeSet<u64>,
    rows_per_read: u32,
    part: BooksPart,
}

pub(crate) async fn read(desk: &StaffDesk<'_>, query: BooksQuery) -> ConsoleResult<BooksPart> {
    let sale = query.name.read(desk.client).await?;
    let shown = ShownDrop::read(desk.client, sale, query.round).await?;
    let figures = shown.figures(desk.client).await?.products;
    let sold = products_with_sales(desk, &figures).await?;
    let mut reader = BookReader {
        desk,
        shown,
        products: figures.iter().map(|it| it.id.0).collect(),
        rows_per_read: if query.as_csv { ROWS_PER_READ } else { PAGE_LEN },
        part: BooksPart::default(),
    };
    let first_from = |id| Some(BooksCursor { product: *sold.range(id..).next()?, row: 0 });
    let mut next = query.from.or(Some(BooksCursor { product: REFUNDS, row: 0 }));
    let started = Instant::now();
    while let Some(at) = next {
        let row = match at.product {
            REFUNDS => reader.read_refunds(at.row).await?,
            _ => reader.read_sales(at).await?,
        };
        next = row
            .map(|row| BooksCursor { row, ..at })
            .or(at.product.checked_add(1).and_then(first_from));
        let is_full = match query.as_csv {
            true => started.elapsed() > PART_TIME,
            false => reader.part.rows.len() >= PAGE_LEN as usize,
        };
        if is_full {
            break;
        }
    }
    let mut part = BooksPart {
        next,
        row_count: reader.part.rows.len(),
        is_drop: reader.shown.is_drop(),
        ..reader.part
    };
    if query.as_csv {
        part.csv = csv_of(desk, &std::mem::take(&mut part.rows), query.from.is_none());
    }
    Ok(part)
}

/// The results of a drop have no trace of a failed payment, but the counters of its product do.
async fn products_with_sales(
    desk: &StaffDesk<'_>,
    figures: &[ProductFigures],
) -> ConsoleResult<BTreeSet<u64>> {
    let ordered = figures.iter().filter(|it| !it.is_capacity);
    let (sold, others): (Vec<&ProductFigures>, Vec<_>) =
        ordered.partition(|it| it.units.sold + it.units.returned > 0);
    let others: Vec<_> = others.iter().map(|it| ProductKey::from(it.id)).collect();
    let others = desk.client.find_products(&others).await?.into_iter().flatten();
    let failed = others.filter(|it| it.returned > 0).map(|it| it.id.0);
    Ok(sold.iter().map(|it| it.id.0).chain(failed).collect())
}

impl BookReader<'_> {
    /// Returns where the further refunds are, if there are any.
    async fn read_refunds(&mut self, from: u32) -> ConsoleResult<Option<u32>> {
        self.part.gaps.extend(gap_in_refunds(self.desk).await?.map(str::to_owned));
        let Some(index) = self.desk.index else { return Ok(None) };
        let is_own = |refund: &&KnownRefund| match &refund.hold {
            Some(hold) if self.shown.is_drop() => self.covers(hold.round),
            Some(hold) => self.covers(hold.round) && self.products.contains(&hold.product.0),
            None => refund.time_ms >= self.shown.begins_ms(),
        };
        let len = self.rows_per_read as usize;
        let refunds: Vec<_> = index
            .refunds()
            .iter()
            .filter(is_own)
            .skip(from as usize)
            .take(len + 1)
            .cloned()
            .collect();
        for refund in refunds.iter().take(len) {
            let mut row = refund_row(refund);
            // Only the ledger has the name of a person.
            if let Ok(order) = row.order.parse::<ReservationKey>() {
                match self.desk.client.order(&order).await {
                    Ok(Some(item)) => {
                        row.customer = item.user_key().to_string();
                        row.product = item.product_key().to_string();
                    }
                    Ok(None) | Err(Error::TooOld { .. } | Error::MaybeForgotten { .. }) => {}
                    Err(error) => return Err(error.into()),
                }
            }
            self.part.rows.push(row);
        }
        Ok((refunds.len() > len).then_some(from + self.rows_per_read))
    }

    /// Returns where the further sales of the product are, if it has any.
    async fn read_sales(&mut self, at: BooksCursor) -> ConsoleResult<Option<u32>> {
        let client = self.desk.client;
        let lookup = Lookup::of_product(ProductId(at.product)).state(ReservationState::Confirmed);
        let page = client.look_up(&lookup.cursor(at.row).limit(self.rows_per_read)).await?;
        let page = page.ok_or_else(|| ConsoleError::unavailable("A product is missing."))?;
        let mut items = page.reservations;
        items.retain(|item| !item.is_drawn() && self.covers(item.texts.round()));
        items.sort_by_key(|item| item.sequence);
        // A trail costs reads, and most sales have none.
        let others: Vec<_> = items.iter().filter(|item| !is_plain_sale(item)).cloned().collect();
        let mut trails = ItemTrail::read_all(client, &others).await?.into_iter();
        for item in &items {
            let trail = if is_plain_sale(item) { None } else { trails.next() };
            self.part.rows.extend(sale_rows(item, trail.as_ref()));
        }
        if page.remembers_from_ms > self.shown.begins_ms() {
            let time = self.desk.zone.format_seconds(page.remembers_from_ms);
            self.part.gaps.insert(format!("Sales from before {time} can be missing."));
        }
        Ok(page.next)
    }

    fn covers(&self, round: Option<DropRound>) -> bool {
        self.shown.covers(round) && round.is_some() == self.shown.is_drop()
    }
}

/// Whether it is an order of the cart that its reference names, and has all its units.
fn is_plain_sale(item: &NamedReservation) -> bool {
    let order = item.order_key();
    let cart = order.text().and_then(|id| split_cart_order_id(id.as_bytes()));
    let cart = cart.map(|(name, _)| cart_order_id(name, 1).id());
    item.returned == 0 && item.texts.reference().is_some_and(|it| Some(it.cart()) == cart)
}

fn sale_rows(item: &NamedReservation, trail: Option<&ItemTrail>) -> Vec<BookRow> {
    let staff_reason = item.texts.staff_reason();
    let sale = BookRow {
        kind: match trail.and_then(ItemTrail::came_by) {
            Some(kind) => kind.name(),
            None if staff_reason.is_some() => "order by staff",
            None => "sale",
        },
        time_ms: Some(item.ended_ms),
        payment: item.texts.payment().unwrap_or_default().to_owned(),
        reference: item.texts.reference().map(|it| it.to_string()).unwrap_or_default(),
        order: item.order_key().to_string(),
        customer: item.user_key().to_string(),
        product: item.product_key().to_string(),
        units: item.quantity.into(),
        remark: staff_reason.unwrap_or_default().to_owned(),
    };
    let movements = trail.map(ItemTrail::movements).unwrap_or_default().into_iter();
    let back = movements.map(|it| BookRow {
        kind: it.kind,
        time_ms: it.time_ms,
        units: -i64::from(it.units),
        ..sale.clone()
    });
    std::iter::once(sale.clone()).chain(back).collect()
}

fn refund_row(refund: &KnownRefund) -> BookRow {
    let doubt = if refund.hold.is_some() { "" } else { "; it may belong to another drop" };
    BookRow {
        kind: "refund",
        time_ms: Some(refund.time_ms),
        payment: refund.payment.to_string(),
        reference: refund.reference.to_string(),
        order: refund.hold.as_ref().map(|hold| hold.order.to_string()).unwrap_or_default(),
        remark: format!("{}{doubt}", refund.why()),
        ..BookRow::default()
    }
}

fn csv_of(desk: &StaffDesk<'_>, rows: &[BookRow], has_header: bool) -> String {
    let mut csv = String::new();
    if has_header {
        csv.push_str(BYTE_ORDER_MARK);
        let time = format!("time ({})", desk.zone.name());
        let first = ["kind", &time, "payment", "reference", "order", "customer", "product"];
        push_row(&mut csv, first.into_iter().chain(["units sold", "units back", "remark"]));
    }
    for row in rows {
        let time = row.time_ms.map(|ms| desk.zone.format_seconds(ms)).unwrap_or_default();
        // A spreadsheet would take a cell that starts with a minus for a formula.
        let [sold, back] = [row.units, -row.units].map(|units| units.max(0).to_string());
        let first = [row.kind, &time, &row.payment, &row.reference, &row.order, &row.customer];
        push_row(&mut csv, first.into_iter().chain([&*row.product, &sold, &back, &row.remark]));
    }
    csv
}
