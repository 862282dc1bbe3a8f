//! Finds the header of a table of orders, which may follow a title, and the meaning of its columns.
//!
//! Each meaning has lists of folded names, and the first list with a match decides. Names that may
//! stand for different values are in one list, so that a file with both is refused.

use super::payments::resembles_reference;
use crate::delimited::{DelimitedRows, DelimitedText};
use crate::layout::HEADER_ROWS_MAX;
use crate::table::{TableRow, TableRows, quote_all};
use crate::words::{fold_name, is_among};
use sluice_input::is_sum;

const ID_NAMES: &[&str] = &[
    "order orderid ordernumber orderno ordernr ordername incrementid",
    "id reservation reservationid",
];

const USER_NAMES: &[&str] = &[
    "user",
    "userid username customer customerid customernumber buyer buyerid email customeremail \
     buyeremail billingemail",
];

const PRODUCT_NAMES: &[&str] = &[
    "sku lineitemsku variantsku productsku itemsku",
    "product productid productcode productnumber",
    "item itemid itemcode itemnumber",
];

const QUANTITY_NAMES: &[&str] =
    &["quantity qty lineitemquantity itemquantity qtyordered", "units count"];

const STATE_NAMES: &[&str] =
    &["paymentstatus financialstatus", "status orderstatus orderstate", "state"];

const PAYMENT_NAMES: &[&str] = &["paymentid", "payment"];

/// In a row, the first of these columns with a time counts. The time of a last change is not among
/// them: it would make an old order look new.
const TIME_NAMES: &str = "paidat paiddate datepaid confirmedat soldat createdat created orderedat \
    orderdate ordertime datecreated timestamp datetime time timems date";

/// The positions of the columns that have a meaning.
pub(super) struct OrderColumns {
    pub(super) id: usize,
    pub(super) user: usize,
    pub(super) product: usize,
    pub(super) quantity: usize,
    pub(super) state: Option<usize>,
    pub(super) drawn: Option<usize>,
    pub(super) times: Vec<usize>,
    pub(super) reference: Option<usize>,
    /// Several are an error only if the file has references.
    pub(super) payments: Vec<usize>,
    headers: Vec<String>,
}

/// Why a row is not the header.
struct HeaderFault {
    /// How many of the four necessary columns it has.
    found: usize,
    cause: String,
}

/// Returns the first header with any separator, and the rows after it.
pub(super) fn find_columns(
    text: &DelimitedText,
) -> Result<(OrderColumns, DelimitedRows<'_>), String> {
    let cause = "it has no header: add one such as `order,user,product,quantity`".to_owned();
    let mut nearest = HeaderFault { found: 0, cause };
    for mut rows in text.tables() {
        for _ in 0..HEADER_ROWS_MAX {
            // A quote can look unclosed because of the wrong separator.
            let Ok(Some(row)) = rows.next_row() else { break };
            match OrderColumns::of_header(&row) {
                Ok(columns) => return Ok((columns, rows)),
                Err(fault) if fault.found > nearest.found => nearest = fault,
                Err(_) => {}
            }
        }
    }
    Err(nearest.cause)
}

impl OrderColumns {
    /// The headers of the columns that are read.
    pub(super) fn names(&self) -> Vec<String> {
        let necessary = [self.id, self.user, self.product, self.quantity].into_iter();
        let columns = necessary.chain(self.state).chain(self.times.iter().copied());
        let payment = self.reference.and(self.payments.first().copied());
        let columns = columns.chain(self.reference).chain(payment);
        columns.map(|column| self.headers[column].clone()).collect()
    }

    /// Reads rows until one shows which column has the references.
    pub(super) fn find_references(&mut self, mut rows: DelimitedRows<'_>) -> Result<(), String> {
        let is_named = |column: &usize| fold_name(&self.headers[*column]).contains("reference");
        let named: Vec<usize> = (0..self.headers.len()).filter(is_named).collect();
        while self.reference.is_none()
            && !named.is_empty()
            && let Some(row) = rows.next_row()?
        {
            self.reference = named.iter().copied().find(|it| resembles_reference(row.text(*it)));
        }
        if self.reference.is_some() && self.payments.len() != 1 {
            return Err("it has references, so it needs exactly one column `payment` with your \
                provider's ids"
                .to_owned());
        }
        Ok(())
    }

    /// Whether a row is a comment, a sum, or the header of a file that was appended.
    pub(super) fn is_no_data(&self, row: &TableRow<'_>) -> bool {
        let is_comment = row.cells.len() == 1 && row.text(0).starts_with("# ");
        let is_total = row.text(self.user).is_empty()
            && row.text(self.product).is_empty()
            && row.cells.iter().any(|(_, cell)| is_sum(&cell.text));
        is_comment
            || is_total
            || self.headers.iter().enumerate().all(|(column, it)| row.text(column) == it)
    }

    /// A separator too many moves other values into the columns.
    pub(super) fn check_width(&self, row: &TableRow<'_>) -> Result<(), String> {
        if row.cells.last().is_some_and(|(column, _)| *column >= self.headers.len()) {
            return Err("the row has more cells than the header has names: put quotes around a \
                value with a separator"
                .to_owned());
        }
        Ok(())
    }

    fn of_header(row: &TableRow<'_>) -> Result<Self, HeaderFault> {
        let names = HeaderRow::new(row);
        let necessary = [ID_NAMES, USER_NAMES, PRODUCT_NAMES, QUANTITY_NAMES];
        let found = necessary.iter().filter(|lists| !names.matches(lists).is_empty()).count();
        names.columns().map_err(|cause| HeaderFault { found, cause })
    }
}

/// A row that may be the header.
struct HeaderRow<'a> {
    row: &'a TableRow<'a>,
    folded: Vec<(usize, String)>,
}

impl<'a> HeaderRow<'a> {
    fn new(row: &'a TableRow<'a>) -> Self {
        let folded = row.cells.iter().map(|(column, cell)| (*column, fold_name(&cell.text)));
        let mut header = Self { row, folded: folded.collect() };
        // Shopify has the number of an order in `Name`, beside its own `Id`.
        if !header.matches(&["lineitemsku"]).is_empty() {
            for (_, name) in header.folded.iter_mut().filter(|(_, name)| name == "name") {
                "id".clone_into(name);
            }
        }
        header
    }

    fn columns(&self) -> Result<OrderColumns, String> {
        let width = self.row.cells.last().map_or(0, |(column, _)| column + 1);
        Ok(OrderColumns {
            id: self.necessary(ID_NAMES, "order")?,
            user: self.necessary(USER_NAMES, "user")?,
            product: self.necessary(PRODUCT_NAMES, "product")?,
            quantity: self.necessary(QUANTITY_NAMES, "quantity")?,
            state: self.state_column()?,
            drawn: self.only(&["drawn"], "drawn units")?,
            times: TIME_NAMES.split(' ').flat_map(|name| self.matches(&[name])).collect(),
            reference: None,
            payments: self.matches(PAYMENT_NAMES),
            headers: (0..width).map(|column| self.row.text(column).to_owned()).collect(),
        })
    }

    /// A column of states that is overlooked would sell the cancelled orders.
    fn state_column(&self) -> Result<Option<usize>, String> {
        if let Some(column) = self.only(STATE_NAMES, "state")? {
            return Ok(Some(column));
        }
        let may_have_states = |name: &str| {
            ["status", "cancel", "refund"].iter().any(|part| name.contains(part))
                || is_among(name, "paid ispaid statut estado stato")
        };
        match self.folded.iter().find(|(_, name)| may_have_states(name)) {
            None => Ok(None),
            Some((column, _)) => Err(format!(
                "the column {} may say which orders are paid: add a column `state` with paid, \
                 held, cancelled or expired",
                quote_all([self.row.text(*column)])
            )),
        }
    }

    fn necessary(&self, lists: &[&str], meaning: &str) -> Result<usize, String> {
        self.only(lists, meaning)?.ok_or_else(|| {
            format!(
                "the header in row {} has no column for the {meaning}: name it `{meaning}`. It \
                 has {}",
                self.row.number,
                quote_all(self.row.cells.iter().map(|(_, cell)| &*cell.text))
            )
        })
    }

    fn only(&self, lists: &[&str], meaning: &str) -> Result<Option<usize>, String> {
        match self.matches(lists)[..] {
            [] => Ok(None),
            [column] => Ok(Some(column)),
            ref several => Err(format!(
                "it is unclear which of the columns {} has the {meaning} as Sluice knows it: \
                 delete the others",
                quote_all(several.iter().map(|column| self.row.text(*column)))
            )),
        }
    }

    /// The columns with a name of the first list that has any.
    fn matches(&self, lists: &[&str]) -> Vec<usize> {
        let in_list = |list: &&str| -> Vec<usize> {
            let named = self.folded.iter().filter(|(_, name)| is_among(name, list));
            named.map(|(column, _)| *column).collect()
        };
        lists.iter().map(in_list).find(|columns| !columns.is_empty()).unwrap_or_default()
    }
}
