//! Each movement of money with its payment, its customer and its goods, for an accountant. The
//! rows come from one frozen ledger, the oldest first. A list that may lack rows is an error.
//!
//! Units belong to the list of the drop in which they were bought, also after an exchange. So the
//! lists of all drops and that of the goods outside drops have each unit once.

use std::collections::HashSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_client::ProductKey;
use sluice_core::ledger::image::{Books, MovedItem, Movement, MovementKind, MovementPlace};
use sluice_drop::ShopZone;
use sluice_input::spreadsheet::{BYTE_ORDER_MARK, push_row};
use sluice_support::explain_refund;

use super::figures::{ChosenRound, ShownDrop};
use super::overview::DropName;
use crate::desk::StaffDesk;
use crate::error::{ConsoleError, ConsoleResult};

const PAGE_LEN: usize = 50;

/// Each part of a spreadsheet reads the whole ledger, so there are at most this many.
const PARTS_MAX: usize = 32;
const PART_ROWS_MIN: usize = 50_000;

#[derive(Deserialize)]
pub(crate) struct BooksQuery {
    /// `None` for the whole shop, or for its goods outside drops.
    sale: Option<String>,
    round: Option<ChosenRound>,
    #[serde(default)]
    outside_drops: bool,
    /// Only the purchases from this time on, each with all that has happened to it.
    since: Option<String>,
    /// `None` for the first part.
    from: Option<MovementPlace>,
    #[serde(default)]
    as_csv: bool,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct BooksPart {
    /// Empty in a spreadsheet.
    rows: Vec<BookRow>,
    csv: String,
    row_count: usize,
    /// Those of the whole list.
    sums: BookSums,
    is_drop: bool,
    next: Option<MovementPlace>,
}

#[derive(Serialize, JsonSchema)]
struct BookRow {
    kind: &'static str,
    time_ms: Option<u64>,
    payment: String,
    reference: String,
    order: String,
    customer: String,
    goods: String,
    sold: u64,
    back: u64,
    remark: String,
}

#[derive(Default, Serialize, JsonSchema)]
struct BookSums {
    /// With the orders by staff.
    sales: RowSum,
    returns: RowSum,
    failed_payments: RowSum,
    refunds: u64,
    /// The units that customers have now, by the drop in which they count after all exchanges.
    /// `None` unless the list has all purchases.
    in_results: Option<u64>,
}

#[derive(Default, Serialize, JsonSchema)]
struct RowSum {
    rows: u64,
    units: u64,
}

enum BookScope {
    Shop,
    OutsideDrops,
    /// With the units that its results have as sold or returned.
    Drop(Box<ShownDrop>, u64),
    StoredSale(u64, HashSet<ProductKey>),
}

struct BookReader {
    books: Books,
    scope: BookScope,
    since_ms: u64,
    zone: ShopZone,
}

pub(crate) async fn read(desk: &StaffDesk<'_>, query: BooksQuery) -> ConsoleResult<BooksPart> {
    let since = query.since.as_deref().map_or(Ok(0), |time| desk.zone.read(time));
    let since_ms = since.map_err(ConsoleError::invalid)?;
    let scope = BookScope::read(desk, &query).await?;
    let zone = desk.zone.clone();
    let read = move |image, now_ms| {
        let reader = BookReader { books: Books::new(image), scope, since_ms, zone };
        reader.check_complete(now_ms).map(|()| reader.part(&query))
    };
    desk.read_ledger(read).await?
}

impl BookScope {
    async fn read(desk: &StaffDesk<'_>, query: &BooksQuery) -> ConsoleResult<Self> {
        let Some(sale) = query.sale.clone() else {
            return Ok(if query.outside_drops { Self::OutsideDrops } else { Self::Shop });
        };
        let sale = DropName { sale }.read(desk.client).await?;
        let shown = ShownDrop::read(desk.client, sale, query.round).await?;
        let figures = shown.figures(desk.client).await?;
        if shown.is_drop() {
            return Ok(Self::Drop(Box::new(shown), figures.sum(|it| it.sold + it.returned)));
        }
        let products = figures.products.into_iter().map(|it| it.key).collect();
        Ok(Self::StoredSale(shown.begins_ms(), products))
    }
}

impl BookReader {
    /// Whether its units belong to the sums.
    fn counts(&self, item: &MovedItem) -> bool {
        match &self.scope {
            BookScope::Shop => true,
            BookScope::OutsideDrops => item.round.is_none(),
            BookScope::Drop(shown, _) => shown.covers(item.round),
            BookScope::StoredSale(_, products) => {
                item.round.is_none() && products.contains(&self.books.product(item))
            }
        }
    }

    /// Testers pay with real money, so a drop lists its trials. Its sums leave them out.
    fn lists(&self, item: &MovedItem) -> bool {
        let BookScope::Drop(shown, _) = &self.scope else { return self.counts(item) };
        let is_own = item.round.is_some_and(|round| round.drop == shown.sale.name);
        self.counts(item) || (is_own && shown.only.is_none())
    }

    fn has(&self, movement: Movement<'_>) -> bool {
        let (bought_ms, ..) = movement.purchase().unwrap_or(movement).place();
        let items = movement.items();
        let new_items = movement.new_order().map(Movement::items).unwrap_or_default();
        bought_ms >= self.since_ms
            && ((items.is_empty() && bought_ms >= self.begins_ms())
                || items.into_iter().any(|item| self.lists(&movement.bought_item(item)))
                || new_items.iter().any(|item| self.lists(item)))
    }

    fn begins_ms(&self) -> u64 {
        match &self.scope {
            BookScope::Shop | BookScope::OutsideDrops => 0,
            BookScope::Drop(shown, _) => shown.begins_ms(),
            BookScope::StoredSale(begins_ms, _) => *begins_ms,
        }
    }

    /// A part of a bundle is no unit of its own.
    fn units(&self, movement: Movement<'_>) -> u64 {
        let items = movement.items().into_iter();
        let own = items.filter(|it| !it.is_part && self.counts(&movement.bought_item(*it)));
        own.map(|item| u64::from(item.units)).sum()
    }

    fn check_complete(&self, now_ms: u64) -> ConsoleResult<()> {
        let from_ms = self.books.complete_from_ms(now_ms);
        if from_ms <= self.since_ms || (!self.books.is_short_of_space(now_ms) && self.has_results())
        {
            return Ok(());
        }
        let time = self.zone.format(from_ms.next_multiple_of(1000));
        let why = format!(
            "Sluice has forgotten purchases from before {time}, so the list could lack rows. Your \
             order system has them. Ask for the purchases since \"{time}\"."
        );
        Err(ConsoleError::refused(why).at(vec!["since".to_owned(), time]))
    }

    /// Whether the orders explain each unit in the results of the drop, which lack failed payments.
    fn has_results(&self) -> bool {
        let BookScope::Drop(_, results) = self.scope else { return false };
        let failed = self.books.movements().filter(|it| it.kind == MovementKind::FailedPayment);
        let sum = |items: &mut dyn Iterator<Item = MovedItem>| -> u64 {
            items.filter(|item| self.counts(item)).map(|item| u64::from(item.units)).sum()
        };
        sum(&mut self.books.sold_items()) >= results + sum(&mut failed.flat_map(Movement::items))
    }

    fn part(&self, query: &BooksQuery) -> BooksPart {
        let mut rest = Vec::from_iter(self.books.movements().filter(|it| self.has(*it)));
        let sums = self.sums(&rest);
        let len = if query.as_csv { PART_ROWS_MIN.max(rest.len() / PARTS_MAX) } else { PAGE_LEN };
        rest.retain(|movement| Some(movement.place()) >= query.from);
        let has_more = rest.len() > len;
        let next =
            has_more.then(|| rest.select_nth_unstable_by_key(len, |it| it.place()).1.place());
        rest.truncate(len);
        rest.sort_unstable_by_key(|movement| movement.place());
        let mut rows = Vec::from_iter(rest.iter().map(|movement| self.row(*movement)));
        let mut csv = String::new();
        if query.as_csv {
            csv = self.csv_of(&std::mem::take(&mut rows), query.from.is_none());
        }
        let is_drop = matches!(self.scope, BookScope::Drop(..));
        BooksPart { rows, csv, row_count: rest.len(), sums, is_drop, next }
    }

    fn sums(&self, movements: &[Movement<'_>]) -> BookSums {
        let kept = self.books.sold_items().filter(|item| self.counts(item));
        let kept = kept.map(|item| u64::from(item.units - item.returned));
        let in_results = (self.since_ms == 0).then(|| kept.sum());
        let mut sums = BookSums { in_results, ..BookSums::default() };
        for &movement in movements {
            if !movement.items().into_iter().any(|it| self.counts(&movement.bought_item(it))) {
                continue;
            }
            let sum = match movement.kind {
                MovementKind::Sale | MovementKind::StaffOrder => &mut sums.sales,
                MovementKind::Return | MovementKind::TakenBack => &mut sums.returns,
                MovementKind::FailedPayment => &mut sums.failed_payments,
                MovementKind::Refund(_) => {
                    sums.refunds += 1;
                    continue;
                }
                MovementKind::Replacement(_) => continue,
            };
            sum.rows += 1;
            sum.units += self.units(movement);
        }
        sums
    }

    fn row(&self, movement: Movement<'_>) -> BookRow {
        let units = self.units(movement);
        let (kind, sold, back) = match movement.kind {
            MovementKind::Sale => ("sale", units, 0),
            MovementKind::StaffOrder => ("order by staff", units, 0),
            MovementKind::Refund(_) => ("refund", 0, 0),
            MovementKind::Return => ("return", 0, units),
            MovementKind::FailedPayment => ("failed payment", 0, units),
            MovementKind::Replacement(kind) => (kind.name(), 0, 0),
            MovementKind::TakenBack => ("taken back", 0, units),
        };
        let (time_ms, ..) = movement.place();
        let paid = movement.payment();
        // The money of a return goes to the customer who has paid.
        let customer = movement.purchase().unwrap_or(movement).user();
        let (own, others): (Vec<_>, Vec<_>) =
            movement.items().into_iter().partition(|it| self.lists(&movement.bought_item(*it)));
        BookRow {
            kind,
            time_ms: (movement.kind != MovementKind::TakenBack).then_some(time_ms),
            payment: paid.map(|it| String::from_utf8_lossy(it.id).into()).unwrap_or_default(),
            reference: paid.map(|it| it.reference.to_string()).unwrap_or_default(),
            order: movement.order().map(|it| it.to_string()).unwrap_or_default(),
            customer: customer.map(|it| it.to_string()).unwrap_or_default(),
            goods: self.goods(&own),
            sold,
            back,
            remark: self.remarks(movement, &own, &others).join("; "),
        }
    }

    fn remarks(
        &self,
        movement: Movement<'_>,
        own: &[MovedItem],
        others: &[MovedItem],
    ) -> Vec<String> {
        let mut remarks = Vec::from_iter(movement.staff_reason().map(str::to_owned));
        if let MovementKind::Refund(cause) = movement.kind {
            remarks.push(explain_refund(cause).to_owned());
        }
        if let Some(new) = movement.new_order()
            && let Some((order, user)) = new.order().zip(new.user())
        {
            remarks.push(format!("{user} gets {} in the order {order}", self.goods(&new.items())));
            remarks.extend(new.staff_reason().map(str::to_owned));
        }
        if own.iter().any(|it| movement.bought_item(*it).round.is_some_and(|it| it.is_trial)) {
            remarks.push("of a trial".to_owned());
        }
        if !others.is_empty() {
            remarks.push(format!("another list has its {}", self.goods(others)));
        } else if own.is_empty() {
            remarks.push("its goods are not known, so it is in each list and in no sum".to_owned());
        }
        let omitted = Some(movement.omitted_items()).filter(|items| *items > 0);
        remarks.extend(omitted.map(|items| format!("its cart had {items} more products")));
        remarks
    }

    /// A spreadsheet would take a cell that begins with the units for a number.
    fn goods(&self, items: &[MovedItem]) -> String {
        let words = |item: &MovedItem| format!("{} × {}", self.books.product(item), item.units);
        Vec::from_iter(items.iter().map(words)).join(", ")
    }

    fn csv_of(&self, rows: &[BookRow], has_header: bool) -> String {
        let mut csv = String::new();
        if has_header {
            csv.push_str(BYTE_ORDER_MARK);
            let time = format!("time ({})", self.zone.name());
            let first = ["kind", &time, "payment", "reference", "order", "customer", "goods"];
            push_row(&mut csv, first.into_iter().chain(["units sold", "units back", "remark"]));
        }
        for row in rows {
            let time = row.time_ms.map(|ms| self.zone.format_seconds(ms)).unwrap_or_default();
            let [sold, back] = [row.sold, row.back].map(|units| units.to_string());
            let first = [row.kind, &time, &row.payment, &row.reference, &row.order, &row.customer];
            push_row(&mut csv, first.into_iter().chain([&*row.goods, &sold, &back, &row.remark]));
        }
        csv
    }
}
