//! Reads a payment provider's export. The shop has stored the reference, the cart, the user and the
//! items with each payment, so the list needs no ids of orders.
//!
//! A ledger takes the list for complete, so no row is skipped unless it has no reference.
//!
//! - `names`: the cart and the user, exactly as the shop has sent them
//! - `time`: the span in which a written time lies

mod names;
mod time;

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::io::Read;

use sluice_input::{is_missing_value, quote, read_flag};
use sluice_protocol::cart::split_cart_order_id;
use sluice_protocol::limits::{BASKET_LINES_MAX, PAYMENT_ID_MAX, QUANTITY_MAX};
use sluice_protocol::payment::{Reference, is_payment_id};
use sluice_protocol::restore::payments::PaymentState;
use sluice_protocol::{ProductKey, UserKey};

use self::names::WrittenNames;
use crate::delimited::{DelimitedRows, DelimitedText};
use crate::layout::HEADER_ROWS_MAX;
use crate::stock::FILE_BYTES_MAX;
use crate::table::{TableRow, TableRows, quote_all};
use crate::value::{parse_product, read_key};
use crate::words::{fold_name, is_among};

/// The first list with a match decides. In Stripe's export, `id` is that of a charge.
const PAYMENT_NAMES: &[&str] = &["paymentintentid", "payment paymentid"];
const STATE_NAMES: &[&str] = &["state status paymentstatus"];
const TIME_NAMES: &[&str] = &["time created createdat createdutc createddateutc"];

/// A failed payment can be tried again under its id.
const STATE_WORDS: [(PaymentState, &str); 5] = [
    (PaymentState::Sold, "sold"),
    (PaymentState::Charged, "paid succeeded captured partiallyrefunded partialrefund disputed"),
    (PaymentState::Authorised, "authorised authorized uncaptured requirescapture"),
    (PaymentState::GivenBack, "refunded voided cancelled canceled"),
    (
        PaymentState::Pending,
        "pending processing failed incomplete requiresaction requiresconfirmation \
         requirespaymentmethod",
    ),
];

/// The payments of a file, each of them once.
#[derive(Clone, Debug, Default)]
pub struct ProviderList {
    /// In the order of their first rows.
    pub payments: Vec<ProviderPayment>,
    /// The rows without a reference, which do not concern Sluice.
    pub other_rows: u64,
}

/// One payment for a cart.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProviderPayment {
    /// The number of its row.
    pub row: u32,
    /// The provider's id.
    pub id: String,
    /// What was paid for.
    pub reference: Reference,
    /// What has become of it.
    pub state: PaymentState,
    /// The latest time at which it can have been created, in milliseconds since 1970.
    pub time_ms: u64,
    /// The name of its cart. Empty if the row lacks it.
    pub cart: String,
    /// The buyer and the goods. `None` if the row lacks them, or the cart.
    pub goods: Option<(UserKey, Vec<(ProductKey, u32)>)>,
}

/// Why a file was refused. Each cause names the way out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PaymentFileError {
    /// The cause concerns the whole file.
    File(String),
    /// The number and the cause of each row that is unclear.
    Rows(Vec<(u32, String)>),
}

impl From<String> for PaymentFileError {
    fn from(cause: String) -> Self {
        Self::File(cause)
    }
}

struct ProviderColumns {
    payment: usize,
    reference: usize,
    state: usize,
    time: usize,
    cart: Option<usize>,
    user: Option<usize>,
    items: Option<usize>,
    captured: Option<usize>,
    order: Option<usize>,
    headers: Vec<String>,
    has_utc_times: bool,
}

/// What the cells that repeat have meant, by their texts.
#[derive(Default)]
struct KnownCells {
    states: BTreeMap<String, PaymentState>,
    items: BTreeMap<String, OrderedUnits>,
}

/// Reads and checks a whole file. It may have no payments.
///
/// # Errors
/// The input cannot be read, is too large, has no header, or has unclear rows.
pub fn read_provider_list(input: &mut dyn Read) -> Result<ProviderList, PaymentFileError> {
    let mut bytes = Vec::new();
    input.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(|error| error.to_string())?;
    crate::check_size(bytes.len() as u64)?;
    let text = DelimitedText::new(bytes, None).map_err(|error| error.to_string())?;
    let (columns, mut rows) = find_columns(&text)?;
    rows.keep_blanks();
    let mut list = ProviderList::default();
    let mut places = HashMap::new();
    let mut faults = Vec::new();
    let known = &mut KnownCells::default();
    while let Some(mut row) = rows.next_row()? {
        let names = WrittenNames::take(&mut row, &columns);
        if row.cells.is_empty() || columns.is_no_data(&row) {
            continue;
        }
        let added = columns.read(&row, &names, known).and_then(|payment| match payment {
            Some(payment) => list.add(payment, &mut places),
            None => {
                list.other_rows += 1;
                Ok(())
            }
        });
        faults.extend(added.err().map(|cause| (row.number, cause)));
    }
    if !faults.is_empty() {
        return Err(PaymentFileError::Rows(faults));
    }
    if list.payments.is_empty() && list.other_rows > 0 {
        let cause = "no row has a reference of Sluice: export the column with the references";
        return Err(cause.to_owned().into());
    }
    Ok(list)
}

impl ProviderList {
    /// A payment can have failed attempts before the one that counts.
    fn add(
        &mut self,
        payment: ProviderPayment,
        places: &mut HashMap<String, usize>,
    ) -> Result<(), String> {
        let first = match places.entry(payment.id.clone()) {
            Entry::Occupied(place) => &mut self.payments[*place.get()],
            Entry::Vacant(place) => {
                place.insert(self.payments.len());
                self.payments.push(payment);
                return Ok(());
            }
        };
        let row = first.row;
        if first.reference != payment.reference {
            return Err(format!(
                "row {row} has this payment with another reference: export the ids as text"
            ));
        }
        if first.state == PaymentState::Pending {
            *first = payment;
        } else if ![PaymentState::Pending, first.state].contains(&payment.state) {
            return Err(format!("row {row} has this payment in another state: keep the newer"));
        }
        Ok(())
    }
}

impl ProviderColumns {
    fn of_header(row: &TableRow<'_>) -> Result<Self, String> {
        let width = row.cells.last().map_or(0, |(column, _)| column + 1);
        let headers: Vec<String> = (0..width).map(|column| row.text(column).to_owned()).collect();
        let find = |lists: &[&str]| find_column(&headers, lists);
        let necessary = |lists: &[&str], meaning: &str| {
            find(lists)?.ok_or_else(|| {
                let names = quote_all(headers.iter().map(String::as_str));
                let number = row.number;
                format!("the header in row {number} has no column `{meaning}`. It has {names}")
            })
        };
        let reference = necessary(&["referencemetadata", "reference"], "reference")?;
        let payment = necessary(PAYMENT_NAMES, "payment")?;
        let state = necessary(STATE_NAMES, "state")?;
        let time = necessary(TIME_NAMES, "time")?;
        Ok(Self {
            reference,
            payment,
            state,
            time,
            has_utc_times: fold_name(&headers[time]).ends_with("utc"),
            cart: find(&["cartmetadata", "cart"])?,
            user: find(&["usermetadata", "user"])?,
            items: find(&["itemsmetadata", "items"])?,
            captured: find(&["captured"])?,
            order: find(&["ordermetadata", "order"])?,
            headers: headers.clone(),
        })
    }

    /// Whether a row is a comment, or the header of a file that was appended.
    fn is_no_data(&self, row: &TableRow<'_>) -> bool {
        (row.cells.len() == 1 && row.text(0).starts_with("# "))
            || self.headers.iter().enumerate().all(|(column, it)| row.text(column) == it)
    }

    /// `None` if the row has no reference.
    fn read(
        &self,
        row: &TableRow<'_>,
        names: &WrittenNames<'_>,
        known: &mut KnownCells,
    ) -> Result<Option<ProviderPayment>, String> {
        if row.cells.last().is_some_and(|(column, _)| *column >= self.headers.len()) {
            return Err("the row has more cells than the header has names: put quotes around a \
                value with a separator"
                .to_owned());
        }
        let Some(reference) = self.read_reference(row)? else { return Ok(None) };
        let cell = row.value(self.payment)?;
        let id = if is_plain_id(cell) { cell.into() } else { read_key(cell)?.0 };
        if !is_payment_id(id.as_bytes()) || is_missing_value(&id) {
            return Err(format!("the id of a payment has 1 to {PAYMENT_ID_MAX} bytes: correct it"));
        }
        row.value_of(self.cart).and(row.value_of(self.user))?;
        let cart = names.cart(reference)?;
        let goods = self.read_goods(row, names, known)?.filter(|_| !cart.is_empty());
        let state = self.read_state(row, known)?;
        let time_ms = self.read_time(row)?;
        Ok(Some(ProviderPayment {
            row: row.number,
            id: id.into(),
            reference,
            state,
            time_ms,
            cart,
            goods,
        }))
    }

    fn read_reference(&self, row: &TableRow<'_>) -> Result<Option<Reference>, String> {
        let cell = row.value(self.reference)?;
        if let Ok(reference) = cell.parse() {
            return Ok(Some(reference));
        }
        if !resembles_reference(cell) {
            return match row.cells.iter().find(|(_, it)| it.text.parse::<Reference>().is_ok()) {
                Some(_) => Err("its reference is in another column: correct the row".to_owned()),
                None => Ok(None),
            };
        }
        let (cell, _) = read_key(cell)?;
        cell.parse().map(Some).map_err(|why| format!("{}: {why}", quote(&cell)))
    }

    fn read_state(
        &self,
        row: &TableRow<'_>,
        known: &mut KnownCells,
    ) -> Result<PaymentState, String> {
        let state = read_once(&mut known.states, row.value(self.state)?, parse_state)?;
        let captured = row.text_of(self.captured);
        let order = split_cart_order_id(row.text_of(self.order).as_bytes());
        Ok(match state {
            PaymentState::Charged if !captured.is_empty() && read_flag(captured) == Ok(false) => {
                PaymentState::Authorised
            }
            // The shop stores the order only after the answer `sold`.
            PaymentState::Charged if order.is_some() => PaymentState::Sold,
            state => state,
        })
    }

    fn read_time(&self, row: &TableRow<'_>) -> Result<u64, String> {
        let cell = row.value(self.time)?;
        let exact = self
            .has_utc_times
            .then(|| sluice_input::read_date_time(&format!("{cell}Z")).ok())
            .flatten();
        let time_ms = exact.or_else(|| time::read_span(cell).map(|span| *span.end()));
        time_ms
            .ok_or_else(|| format!("{} is no time: write one like 2027-01-15T19:04Z", quote(cell)))
    }

    fn read_goods(
        &self,
        row: &TableRow<'_>,
        names: &WrittenNames<'_>,
        known: &mut KnownCells,
    ) -> Result<Option<(UserKey, OrderedUnits)>, String> {
        let cell = row.value_of(self.items)?;
        if self.user.is_none() || cell.is_empty() {
            return Ok(None);
        }
        let user = names.user()?;
        Ok(Some((user, read_once(&mut known.items, cell, parse_items)?)))
    }
}

type OrderedUnits = Vec<(ProductKey, u32)>;

fn read_once<T: Clone>(
    known: &mut BTreeMap<String, T>,
    cell: &str,
    parse: fn(&str) -> Result<T, String>,
) -> Result<T, String> {
    if let Some(value) = known.get(cell) {
        return Ok(value.clone());
    }
    Ok(known.entry(cell.to_owned()).or_insert(parse(cell)?).clone())
}

fn parse_state(cell: &str) -> Result<PaymentState, String> {
    let word = fold_name(cell);
    let found = STATE_WORDS.iter().find(|(_, words)| is_among(&word, words));
    found.map(|(state, _)| *state).ok_or_else(|| {
        format!("{} is no state: write paid, authorised, pending, refunded or voided", quote(cell))
    })
}

fn parse_items(cell: &str) -> Result<OrderedUnits, String> {
    let units: BTreeMap<String, u32> = serde_json::from_str(cell).unwrap_or_default();
    let are_valid = units.values().all(|units| (1..=QUANTITY_MAX).contains(units));
    if !(1..=BASKET_LINES_MAX).contains(&units.len()) || !are_valid {
        return Err(format!(r#"{} are no items: write them like {{"SKU-1": 2}}"#, quote(cell)));
    }
    units.iter().map(|(product, units)| Ok((parse_product(product)?, *units))).collect()
}

/// Whether a cell is like the ids of providers, which no spreadsheet changes.
fn is_plain_id(cell: &str) -> bool {
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-');
    cell.len() >= 8 && cell.as_bytes().iter().all(is_plain)
}

fn resembles_reference(cell: &str) -> bool {
    read_key(cell).is_ok_and(|(text, _)| {
        text.len() == Reference::TEXT_LEN && text.starts_with(['r', 'R']) && !text.contains(' ')
    })
}

/// Returns the first header with any separator, and the rows after it.
fn find_columns(text: &DelimitedText) -> Result<(ProviderColumns, DelimitedRows<'_>), String> {
    let mut cause = None;
    for mut rows in text.tables() {
        for _ in 0..HEADER_ROWS_MAX {
            // A quote can look unclosed because of the wrong separator.
            let Ok(Some(row)) = rows.next_row() else { break };
            let is_header =
                row.cells.iter().any(|(_, it)| is_among(&fold_name(&it.text), STATE_NAMES[0]));
            match ProviderColumns::of_header(&row) {
                Ok(columns) => return Ok((columns, rows)),
                Err(fault) if is_header => cause = cause.or(Some(fault)),
                Err(_) => {}
            }
        }
    }
    let header = "payment,state,time,reference,cart,user,items";
    Err(cause.unwrap_or_else(|| format!("it has no header: add one such as `{header}`")))
}

fn find_column(headers: &[String], lists: &[&str]) -> Result<Option<usize>, String> {
    for list in lists {
        let is_named = |column: &usize| is_among(&fold_name(&headers[*column]), list);
        match (0..headers.len()).filter(is_named).collect::<Vec<_>>()[..] {
            [] => {}
            [column] => return Ok(Some(column)),
            ref several => {
                let names = quote_all(several.iter().map(|column| headers[*column].as_str()));
                return Err(format!(
                    "it is unclear which of the columns {names} counts: delete one"
                ));
            }
        }
    }
    Ok(None)
}
