//! Reads a payment provider's export. The shop has stored the reference with each payment, so the
//! list needs no ids of orders.
//!
//! A ledger takes the list for complete, so no row is skipped unless it has no reference.
//!
//! - `header`: the columns, and the cells that each export has
//! - `states`: an export with one row for each payment, as from Stripe or from a shop's own code
//! - `steps`: one with a row for each step of a payment; `paypal`, `adyen`: their words
//! - `names`: the cart and the user, exactly as the shop has sent them
//! - `time`: what a written time can mean

mod adyen;
mod header;
mod names;
mod paypal;
mod states;
mod steps;
mod time;

use std::io::Read;

use sluice_protocol::payment::Reference;
use sluice_protocol::restore::payments::PaymentState;
use sluice_protocol::{ProductKey, UserKey};

use self::header::ExportHeader;
use self::states::StateColumns;
use self::steps::StepColumns;
pub use self::time::{ListPeriod, WrittenTime};
use crate::delimited::{DelimitedRows, DelimitedText};
use crate::layout::HEADER_ROWS_MAX;
use crate::table::TableRows;

/// A million rows of PayPal's download have about 400 MiB.
pub const LIST_BYTES_MAX: u64 = 1 << 30;

/// The payments of a file, each of them once.
#[derive(Clone, Debug, Default)]
pub struct ProviderList {
    /// What the header shows.
    pub kind: ExportKind,
    /// In the order of their first rows.
    pub payments: Vec<ProviderPayment>,
    /// The rows without a reference, which do not concern Sluice.
    pub other_rows: u64,
    /// The time that the rows certainly span, with those others.
    pub period: ListPeriod,
}

/// How a file tells what has become of a payment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ExportKind {
    /// It has the payments that have begun in its period, in their states at the download.
    #[default]
    States,
    /// It has the steps of its period, also of older payments. It lacks the ids of PayPal's orders.
    PayPal,
    /// It has the steps of its period too.
    Adyen,
}

/// One payment for a cart.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProviderPayment {
    /// The number of its first row.
    pub row: u32,
    /// The provider's id.
    pub id: String,
    /// What was paid for.
    pub reference: Reference,
    /// What has become of it.
    pub state: PaymentState,
    /// Whether money has gone back that is not known to be all.
    pub has_partial_refund: bool,
    /// Whether several captures together keep more money than was authorised.
    pub has_second_charge: bool,
    /// Whether it has ended before any money came.
    pub has_failed: bool,
    /// When it has begun. `None` if that was before the file.
    pub began: Option<WrittenTime>,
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
    Rows(RowFaults),
}

type RowFaults = Vec<(u32, String)>;

impl From<String> for PaymentFileError {
    fn from(cause: String) -> Self {
        Self::File(cause)
    }
}

enum ExportColumns {
    States(StateColumns),
    Steps(StepColumns),
}

/// Refuses a file of this size.
///
/// # Errors
/// It has more than [`LIST_BYTES_MAX`].
pub fn check_list_size(bytes: u64) -> Result<(), String> {
    if bytes > LIST_BYTES_MAX {
        return Err(format!("it has more than {} GiB: export fewer days", LIST_BYTES_MAX >> 30));
    }
    Ok(())
}

/// Reads and checks a whole file. It may have no payments.
///
/// # Errors
/// The input cannot be read, is too large, has no header, or has unclear rows.
pub fn read_provider_list(input: &mut dyn Read) -> Result<ProviderList, PaymentFileError> {
    let mut bytes = Vec::new();
    input.take(LIST_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(|error| error.to_string())?;
    check_list_size(bytes.len() as u64)?;
    let text = DelimitedText::new(bytes, None).map_err(|error| error.to_string())?;
    let (header, columns, rows) = find_columns(&text)?;
    let mut faults = RowFaults::new();
    let list = match &columns {
        ExportColumns::States(columns) => columns.read_list(&header, rows, &mut faults)?,
        ExportColumns::Steps(columns) => columns.read_list(&header, rows, &mut faults)?,
    };
    if !faults.is_empty() {
        faults.sort();
        return Err(PaymentFileError::Rows(faults));
    }
    if list.payments.is_empty() && list.other_rows > 0 {
        let column = match list.kind {
            ExportKind::States => "with the references",
            ExportKind::PayPal => "`Invoice Number` or `Custom Number`, whichever has them",
            ExportKind::Adyen => "`Merchant Reference`",
        };
        return Err(format!("no row has a reference of Sluice: export the column {column}").into());
    }
    Ok(list)
}

/// `None` if the row is not like the header of any export.
fn columns_of(header: &ExportHeader) -> Option<Result<ExportColumns, String>> {
    if header.has("pspreference") {
        return Some(adyen::columns(header).map(ExportColumns::Steps));
    }
    if header.has("transactionid") && header.has("gross net referencetxnid") {
        return Some(paypal::columns(header).map(ExportColumns::Steps));
    }
    let is_header = header.has(states::STATE_NAMES) || header.has("amountrefunded");
    is_header.then(|| StateColumns::of(header).map(ExportColumns::States))
}

/// Returns the first header with any separator, and the rows after it.
fn find_columns(
    text: &DelimitedText,
) -> Result<(ExportHeader, ExportColumns, DelimitedRows<'_>), String> {
    let mut cause = None;
    for mut rows in text.tables() {
        for _ in 0..HEADER_ROWS_MAX {
            // A quote can look unclosed because of the wrong separator.
            let Ok(Some(row)) = rows.next_row() else { break };
            let header = ExportHeader::of(&row);
            match columns_of(&header) {
                Some(Ok(columns)) => return Ok((header, columns, rows)),
                Some(Err(fault)) => cause = cause.or(Some(fault)),
                None => {}
            }
        }
    }
    Err(cause.unwrap_or_else(|| {
        "it has no header of Stripe, PayPal or Adyen in English: export it in that language, or \
         write a header such as `payment,state,time,reference,cart,user,items`"
            .to_owned()
    }))
}
