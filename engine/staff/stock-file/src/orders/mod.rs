//! Reads a shop's export of its orders: a text table with one row for each item of an order.
//!
//! - `columns`: finds the header, and the meaning of its columns
//! - `payments`: references, payments and refunds
//! - `provider_list`: a payment provider's export, with one row for each payment
//! - `state`: the words for the states of an order
//! - `time`: the span in which a written time lies
//!
//! Deliberately not here: the ledger, which `sluice reconcile --catch-up` compares with the file.

mod columns;
mod payments;
mod provider_list;
mod state;
mod time;

use std::collections::HashMap;
use std::io::Read;
use std::ops::RangeInclusive;
use std::str::FromStr;

use sluice_input::{TextEncoding, find_rounded_ids, quote, read_flag};
use sluice_protocol::limits::{BASKET_LINES_MAX, QUANTITY_MAX};
use sluice_protocol::text::TextError;
use sluice_protocol::{ProductKey, ReservationId, ReservationKey, ReservationState, UserKey};

use self::columns::{OrderColumns, find_columns};
pub use self::payments::{FilePayment, FilePayments};
pub use self::provider_list::{ProviderList, ProviderPayment, read_provider_list};
use crate::delimited::DelimitedText;
use crate::reader::ROUNDED_BITS_REFUSED;
use crate::stock::FILE_BYTES_MAX;
use crate::table::{TableRow, TableRows};
use crate::value::{WrittenCount, parse_product, read_key, read_written_count};

/// One order of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileOrder {
    /// The id with which the shop has reserved it.
    pub id: ReservationKey,
    /// The buyer.
    pub user: UserKey,
    /// `Held`, `Confirmed`, `Cancelled` or `Expired`.
    pub state: ReservationState,
    /// Its time lies in this span, in milliseconds since 1970. `None` if the file does not say.
    pub time_ms: Option<RangeInclusive<u64>>,
    /// At least one item.
    pub items: Vec<FileItem>,
}

/// One row of an order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileItem {
    /// From 1, as a spreadsheet shows it.
    pub row: u32,
    /// The ordered product.
    pub product: ProductKey,
    /// Its units.
    pub quantity: u32,
}

/// The orders of a file, in the order of their first rows.
#[derive(Clone, Debug)]
pub struct OrderFile {
    /// The headers of the columns that were read.
    pub columns: Vec<String>,
    /// Whether one of them has the states. Otherwise all orders are confirmed.
    pub has_states: bool,
    /// At least one order, unless there is a refund.
    pub orders: Vec<FileOrder>,
    /// The payments of these orders, and the refunds.
    pub payments: FilePayments,
}

/// Why a file of orders was refused. Each cause names the way out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OrderFileError {
    /// The cause concerns the whole file.
    File(String),
    /// The number and the cause of each row that is unclear.
    Rows(Vec<(u32, String)>),
}

impl From<String> for OrderFileError {
    fn from(cause: String) -> Self {
        Self::File(cause)
    }
}

/// Reads and checks a whole file.
///
/// # Errors
/// The input cannot be read, is too large, has no header or no orders, or has unclear rows.
pub fn read_order_file(
    input: &mut dyn Read,
    encoding: Option<TextEncoding>,
) -> Result<OrderFile, OrderFileError> {
    let text = read_text(input, encoding)?;
    let (mut columns, rows) = find_columns(&text)?;
    columns.find_references(rows)?;
    let (_, mut rows) = find_columns(&text)?;
    let mut reader = OrderReader {
        columns: &columns,
        orders: Vec::new(),
        places: HashMap::new(),
        payments: FilePayments::default(),
        refunded: None,
    };
    let mut faults = Vec::new();
    let mut faulty_id = String::new();
    while let Some(row) = rows.next_row()? {
        let id = row.text(columns.id);
        // The later rows of an order may rely on its first one.
        if columns.is_no_data(&row) || (!id.is_empty() && id == faulty_id) {
            continue;
        }
        if let Err(cause) = reader.read_row(&row) {
            faults.push((row.number, cause));
            id.clone_into(&mut faulty_id);
        }
    }
    let OrderReader { orders, payments, .. } = reader;
    if !faults.is_empty() {
        return Err(OrderFileError::Rows(faults));
    }
    if orders.is_empty() && payments.refunds.is_empty() {
        return Err("it has a header, but no orders".to_owned().into());
    }
    check_rounding(&orders, &payments)?;
    Ok(OrderFile {
        columns: columns.names(),
        has_states: columns.state.is_some(),
        orders,
        payments,
    })
}

fn read_text(
    input: &mut dyn Read,
    encoding: Option<TextEncoding>,
) -> Result<DelimitedText, String> {
    let mut bytes = Vec::new();
    input.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(|error| error.to_string())?;
    crate::check_size(bytes.len() as u64)?;
    DelimitedText::new(bytes, encoding).map_err(|error| error.to_string())
}

struct OrderReader<'a> {
    columns: &'a OrderColumns,
    orders: Vec<FileOrder>,
    /// The position of each order in `orders`.
    places: HashMap<ReservationId, usize>,
    payments: FilePayments,
    /// The order in the last row, if this was a refund.
    refunded: Option<ReservationId>,
}

impl OrderReader<'_> {
    fn read_row(&mut self, row: &TableRow<'_>) -> Result<(), String> {
        let columns = self.columns;
        columns.check_width(row)?;
        // Sluice's own exports have rows for drawn units, which the ledger adds again.
        if read_flag(row.text_of(columns.drawn)) == Ok(true) {
            return Ok(());
        }
        let id: ReservationKey = read_name(row, columns.id)?.ok_or("the order id is missing")?;
        if id.id().0 == 0 {
            return Err("an order id cannot consist of zeros: correct it".to_owned());
        }
        let user: Option<UserKey> = read_name(row, columns.user)?;
        let state = match columns.state {
            Some(column) => state::read_state(row.value(column)?)?,
            None => Some(ReservationState::Confirmed),
        };
        if self.read_payment(row, &id, state)? {
            return Ok(());
        }
        let item = read_item(row, columns)?;
        if let Some(place) = self.places.get(&id.id()) {
            return self.orders[*place].add(user, state, item);
        }
        let user = user.ok_or("the user is missing")?;
        let state = state.ok_or("the state is missing: write paid, held, cancelled or expired")?;
        let time_ms = columns.times.iter().find_map(|column| time::read_span(row.text(*column)));
        self.places.insert(id.id(), self.orders.len());
        self.orders.push(FileOrder { id, user, state, time_ms, items: vec![item] });
        Ok(())
    }

    /// Returns whether the row is a refund, which says nothing about the order of its cart.
    fn read_payment(
        &mut self,
        row: &TableRow<'_>,
        id: &ReservationKey,
        state: Option<ReservationState>,
    ) -> Result<bool, String> {
        let columns = self.columns;
        let follows_refund = self.refunded.take() == Some(id.id()) && state.is_none();
        let is_refund = follows_refund || state::is_refund(row.text_of(columns.state));
        let state = state.or_else(|| Some(self.orders[*self.places.get(&id.id())?].state));
        if !is_refund && state != Some(ReservationState::Confirmed) {
            return Ok(false);
        }
        match self.payments.read(row, id, columns.reference, columns.payments.first().copied())? {
            Some(payment) if follows_refund && !self.payments.is_refunded(&payment) => {
                return Err(
                    "the state of this payment is missing: write paid or refunded".to_owned()
                );
            }
            Some(payment) if is_refund => {
                self.payments.add_refund(payment, row.text(columns.id))?;
            }
            Some(payment) => return self.payments.add_paid(payment).map(|()| false),
            None if follows_refund => {}
            None => return Ok(false),
        }
        self.refunded = Some(id.id());
        Ok(true)
    }
}

impl FileOrder {
    /// The number of its first row.
    pub fn row(&self) -> u32 {
        self.items[0].row
    }

    /// Adds a further row, which may leave the user and the state empty.
    fn add(
        &mut self,
        user: Option<UserKey>,
        state: Option<ReservationState>,
        item: FileItem,
    ) -> Result<(), String> {
        let first = self.row();
        if user.is_some_and(|user| user != self.user) {
            return Err(format!("row {first} has this order with another user: correct one"));
        }
        if state.is_some_and(|state| state != self.state) {
            return Err(format!("row {first} has this order in another state: keep the newer"));
        }
        let is_same = |it: &&FileItem| (&it.product, it.quantity) == (&item.product, item.quantity);
        if let Some(FileItem { row, .. }) = self.items.iter().find(is_same) {
            return Err(format!(
                "it repeats row {row}: delete it, or write the sum of both into one row"
            ));
        }
        if self.items.len() == BASKET_LINES_MAX {
            return Err(format!("an order has at most {BASKET_LINES_MAX} items: check the ids"));
        }
        self.items.push(item);
        Ok(())
    }
}

/// `None` if the cell is empty.
fn read_name<Key: FromStr<Err = TextError>>(
    row: &TableRow<'_>,
    column: usize,
) -> Result<Option<Key>, String> {
    let cell = row.value(column)?;
    if cell.is_empty() {
        return Ok(None);
    }
    let (text, _) = read_key(cell)?;
    text.parse().map(Some).map_err(|error| format!("{} is no name: {error}", quote(cell)))
}

fn read_item(row: &TableRow<'_>, columns: &OrderColumns) -> Result<FileItem, String> {
    let cell = row.value(columns.product)?;
    if cell.is_empty() {
        return Err("the product is missing: enter it, or delete the row".to_owned());
    }
    let product = parse_product(&read_key(cell)?.0)?;
    let cell = row.value(columns.quantity)?;
    match read_written_count(cell) {
        Ok((WrittenCount::Units(quantity @ 1..), _)) => {
            Ok(FileItem { row: row.number, product, quantity })
        }
        _ => Err(format!(
            "{} is no quantity: write a number from 1 to {QUANTITY_MAX} with digits only",
            quote(cell)
        )),
    }
}

/// A spreadsheet keeps only 15 digits of a number, so another user or order would get the units.
fn check_rounding(orders: &[FileOrder], payments: &FilePayments) -> Result<(), String> {
    let ids = orders.iter().filter_map(|order| order.id.text()?.parse().ok());
    let users = orders.iter().filter(|it| it.user.text().is_none()).map(|it| it.user.id().0);
    let payments =
        payments.paid.values().chain(&payments.refunds).filter_map(|it| it.id.parse().ok());
    for (kind, found) in [
        ("order ids", find_rounded_ids(ids)),
        ("users", find_rounded_ids(users)),
        ("payments", find_rounded_ids(payments)),
    ] {
        if let Some((example, ROUNDED_BITS_REFUSED..)) = found {
            return Err(format!(
                "its {kind} look rounded by a spreadsheet, such as {example}: export them as text"
            ));
        }
    }
    Ok(())
}
