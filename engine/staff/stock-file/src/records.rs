//! The counts of a table, after its rows are read and before they are added up.

use std::borrow::Cow;

use sluice_protocol::ProductKey;

use crate::layout::TableLayout;
use crate::locations::LocationList;
use crate::stock::{LeftOutRows, SheetDoubt};
use crate::value::WrittenCount;

/// Why a row is unclear, and the way out.
pub(crate) type RowFault = Cow<'static, str>;

/// The count of a product at a location.
#[derive(Debug)]
pub(crate) struct StockRecord {
    pub(crate) row: u32,
    pub(crate) title: Option<Box<str>>,
    pub(crate) location: usize,
    pub(crate) product: Result<ProductKey, RowFault>,
    /// Its product without the formats of a sheet, if they change it.
    pub(crate) unformatted: Option<Box<ProductKey>>,
    /// Its name for `--make-names`.
    pub(crate) made_name: Option<Box<str>>,
    /// `None` = unlimited.
    pub(crate) count: Result<Option<WrittenCount>, RowFault>,
    /// The units to subtract.
    pub(crate) withheld: Box<[WrittenCount]>,
    /// Why the count is not as it is written.
    pub(crate) note: Option<RowFault>,
    /// Whether rows are added, and this one has a cell such as `Subtotal`.
    pub(crate) is_labelled_sum: bool,
}

/// All rows of a table, before they are added up.
#[derive(Debug)]
pub(crate) struct StockRecords {
    pub(crate) layout: TableLayout,
    pub(crate) list: Vec<StockRecord>,
    pub(crate) locations: LocationList,
    /// The decimal marks that counts have proved.
    pub(crate) marks: Vec<char>,
    pub(crate) separator: Option<u8>,
    /// The rows that are no products.
    pub(crate) left_out: LeftOutRows,
    pub(crate) file_notes: Vec<String>,
    pub(crate) doubts: Vec<SheetDoubt>,
}
