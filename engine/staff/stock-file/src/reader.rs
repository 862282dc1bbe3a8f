//! Reads the rows after the header, and collects a record for each count. The record of an unclear
//! row keeps its product, so that the other rows of this product are left out with it.

use std::collections::HashMap;

use sluice_input::{find_rounded_ids, is_sum, quote};
use sluice_protocol::ProductKey;

use crate::family::ProductFamilies;
use crate::layout::TableLayout;
use crate::meaning::ColumnMeaning;
use crate::records::{RowFault, StockRecord, StockRecords};
use crate::rivals::RivalColumns;
use crate::shop::{RowRule, ShopFormat};
use crate::side_columns::SideValues;
use crate::stock::{FILE_ROWS_MAX, LeftOutRows, StockOptions};
use crate::sums::PartColumns;
use crate::table::{TableRow, TableRows};
use crate::value::{WrittenCount, parse_product, read_key, read_written_count};

/// A file is refused if intact numbers would look rounded in only one of 2^20 files.
pub(crate) const ROUNDED_BITS_REFUSED: u32 = 20;

const NO_KEY: &str = "the product has no SKU: enter one, or delete the row";

const SEVERAL_SKUS: &str = "the listing has one quantity for several SKUs, and Etsy does not \
    export how it is divided: write a row for each SKU";

const HIDDEN: &str = "the row is hidden or filtered out: show it, or delete it";

/// Reads the rows after the header. An error concerns the whole file.
pub(crate) fn read_records(
    rows: &mut dyn TableRows<'_>,
    layout: TableLayout,
    options: &StockOptions,
) -> Result<StockRecords, String> {
    if !options.locations.is_empty() && layout.location.is_none() && !layout.has_location_headers {
        return Err("it has no locations: name their column with --location-column".to_owned());
    }
    let mut left_out = LeftOutRows::default();
    layout.title_rows.iter().for_each(|row| left_out.push(*row, "above the header"));
    let hidden = layout.counts.iter().filter(|column| rows.is_hidden(**column));
    let note = |column: &usize| {
        format!("The column {} is hidden, and has the counts.", quote(&layout.headers[*column]))
    };
    let file_notes = hidden.map(note).collect();
    let separator = rows.separator();
    let parts = PartColumns::new(&layout, options);
    let rivals = RivalColumns::new(&layout, options);
    let mut reader = RecordReader {
        records: StockRecords {
            layout,
            list: Vec::new(),
            locations: Default::default(),
            marks: Vec::new(),
            separator,
            left_out,
            file_notes,
            doubts: Vec::new(),
        },
        options,
        families: ProductFamilies::default(),
        store_views: HashMap::new(),
        numbers: Vec::new(),
        title: None,
        parts,
        rivals,
    };
    let rows_max = options.rows_max.unwrap_or(FILE_ROWS_MAX);
    let too_many = || format!("it has more than {rows_max} rows: divide it");
    if rows.has_more_rows_than(rows_max / reader.records.layout.counts.len().max(1)) {
        return Err(too_many());
    }
    let mut counts = 0;
    while let Some(row) = rows.next_row()? {
        counts += reader.records.layout.counts.len();
        if counts > rows_max {
            return Err(too_many());
        }
        reader.read_row(&row)?;
    }
    reader.finish()
}

struct RecordReader<'a> {
    records: StockRecords,
    options: &'a StockOptions,
    families: ProductFamilies,
    /// The first store view and count of each SKU of Magento.
    store_views: HashMap<String, [String; 2]>,
    /// The records whose products are numbers without the mark of a text.
    numbers: Vec<(usize, u64)>,
    parts: PartColumns,
    rivals: RivalColumns,
    /// That of the present row.
    title: Option<Box<str>>,
}

impl RecordReader<'_> {
    /// An error concerns the whole file.
    fn read_row(&mut self, row: &TableRow<'_>) -> Result<(), String> {
        if let Some(kind) = find_other_row(row, &self.records.layout)? {
            self.records.left_out.push(row.number, kind);
            return Ok(());
        }
        let TableLayout { titles, shop, .. } = &mut self.records.layout;
        shop.begin_row(row);
        self.title = titles.as_mut().and_then(|titles| titles.read(row, shop));
        let layout = &self.records.layout;
        if let Err(cause) = check_width(row, layout).and(row.value_of(layout.location)) {
            self.push(row, 0, Err(cause.into()));
            return Ok(());
        }
        self.parts.add_row(row, layout);
        self.rivals.add_row(row, layout);
        for index in 0..self.records.layout.counts.len() {
            let StockRecords { layout, locations, left_out, .. } = &mut self.records;
            let column = layout.counts[index];
            let name = if layout.has_location_headers {
                &layout.headers[column]
            } else {
                row.text_of(layout.location)
            };
            let location = locations.find(name, &self.options.locations)?;
            match &locations.all[location].exclusion {
                Some(_) if layout.has_location_headers => {}
                Some(cause) => left_out.push(row.number, cause),
                None => self.read_count(row, column, location),
            }
        }
        Ok(())
    }

    fn read_count(&mut self, row: &TableRow<'_>, column: usize, location: usize) {
        let cell = row.text(column);
        let rule = match self.records.layout.shop.rule(row, cell) {
            Ok(_) if self.repeats_store_view(row, cell) => Ok(RowRule::Skip("another store view")),
            rule => rule,
        };
        let is_count = self.options.meaning == ColumnMeaning::Count;
        let record = match rule {
            Ok(RowRule::Skip(kind)) => {
                self.records.left_out.push(row.number, kind);
                None
            }
            _ if row.is_hidden => Some(self.push(row, location, Err(HIDDEN.into()))),
            _ if !is_count => Some(self.push_number(row, column, location)),
            rule => {
                let counted = rule.and_then(|rule| self.apply_rule(row, column, rule));
                Some(self.push(row, location, counted.map_err(Into::into)))
            }
        };
        let layout = &self.records.layout;
        let key = row.text_of(layout.keys.first().copied());
        self.families.add(&layout.shop, row, [key, cell], record);
    }

    /// Another number than a count stands as it is written, whatever a shop's columns say.
    fn push_number(&mut self, row: &TableRow<'_>, column: usize, location: usize) -> usize {
        use ColumnMeaning::{Delivery, Limit};
        let meaning = self.options.meaning;
        let count = row.value(column).and_then(|cell| {
            let is_none = ["none", "unlimited"].iter().any(|it| cell.eq_ignore_ascii_case(it));
            match meaning {
                Limit if is_none || cell.is_empty() => Ok(None),
                _ if cell.is_empty() => {
                    Err("the number is missing: write one, or delete the row".to_owned())
                }
                Delivery if is_none => Err("a delivery is a number of units".to_owned()),
                _ if is_none => Ok(None),
                _ => match self.read_cell(cell)? {
                    Some(WrittenCount::Negative) => {
                        Err("the number is negative: correct it".to_owned())
                    }
                    Some(WrittenCount::Units(0)) if meaning == Limit => {
                        Err("a limit is at least 1: leave the cell empty for none".to_owned())
                    }
                    count => Ok(count),
                },
            }
        });
        let counted = count.map(|count| RowCount { count, ..RowCount::default() });
        self.push(row, location, counted.map_err(Into::into))
    }

    fn apply_rule(
        &mut self,
        row: &TableRow<'_>,
        column: usize,
        rule: RowRule,
    ) -> Result<RowCount, String> {
        let cell = row.value(column)?;
        let layout = &mut self.records.layout;
        let SideValues { withheld, stop } = layout.side.read(row, &layout.headers)?;
        let stop = match stop {
            Some(reason) => Some(RowFault::from(reason)),
            None if rule == RowRule::OutOfStock => {
                Some("the status says out of stock, so the count is 0".into())
            }
            None => None,
        };
        if let Some(note) = stop {
            let (count, note) = match read_written_count(cell) {
                Err(_) if cell.eq_ignore_ascii_case("unlimited") => (None, Some(note)),
                Ok((WrittenCount::Units(0), _)) | Err(_) => (None, None),
                Ok((WrittenCount::Negative, _)) => (Some(WrittenCount::Negative), None),
                Ok(_) => (None, Some(note)),
            };
            let count = count.or(Some(WrittenCount::Units(0)));
            return Ok(RowCount { count, note, ..RowCount::default() });
        }
        let has_other_store = layout.shop.format == ShopFormat::Table
            && layout.counts.iter().any(|other| !row.text(*other).is_empty());
        let (count, note) = match rule {
            RowRule::Count if cell.is_empty() && has_other_store => {
                (Some(WrittenCount::Units(0)), None)
            }
            RowRule::Unlimited => {
                (None, Some("the shop does not count this product, so it is unlimited"))
            }
            RowRule::UntrackedCount => (
                self.read_cell(cell)?,
                Some("Shopify does not track this product, but it has a count, which applies"),
            ),
            _ => (self.read_cell(cell)?, None),
        };
        Ok(RowCount { count, withheld, note: note.map(Into::into) })
    }

    /// Whether another store view of Magento has had this product with this count.
    fn repeats_store_view(&mut self, row: &TableRow<'_>, cell: &str) -> bool {
        let shop = &self.records.layout.shop;
        let sku = row.text_of(shop.sku);
        let view = row.text_of(shop.store_view);
        if shop.store_view.is_none() || sku.is_empty() || cell.is_empty() {
            return false;
        }
        let [first_view, first_cell] = self
            .store_views
            .entry(sku.to_owned())
            .or_insert_with(|| [view.to_owned(), cell.to_owned()]);
        let has_default =
            [first_view.as_str(), view].iter().any(|it| matches!(*it, "" | "admin" | "default"));
        has_default && first_view != view && first_cell == cell
    }

    /// Returns the index of the new record.
    fn push(
        &mut self,
        row: &TableRow<'_>,
        location: usize,
        counted: Result<RowCount, RowFault>,
    ) -> usize {
        let (count, withheld, note) = match counted {
            Ok(RowCount { count, withheld, note }) => (Ok(count), withheld, note),
            Err(fault) => (Err(fault), Box::default(), None),
        };
        let keys = &self.records.layout.keys;
        let shown: Vec<_> = keys.iter().map(|column| row.shown(*column)).collect();
        let unformatted =
            shown.iter().flatten().next().and_then(|_| self.read_product(row, &[]).ok());
        let unformatted = unformatted.map(|(product, _)| Box::new(product));
        let product = self.read_product(row, &shown);
        if let Ok((product, false)) = &product
            && product.text().is_none()
        {
            self.numbers.push((self.records.list.len(), product.id().0));
        }
        let product = product.map(|(product, _)| product);
        let made_name = self.records.layout.shop.make_name(row);
        let is_labelled_sum = self.options.adds_rows
            && row.cells.iter().any(|(_, cell)| cell.text.split_whitespace().all(is_sum));
        let row = row.number;
        let list = &mut self.records.list;
        list.push(StockRecord {
            row,
            title: self.title.clone(),
            location,
            product,
            unformatted,
            made_name,
            count,
            withheld,
            note,
            is_labelled_sum,
        });
        list.len() - 1
    }

    fn read_cell(&mut self, cell: &str) -> Result<Option<WrittenCount>, String> {
        if cell.is_empty() {
            return Err(
                "the count is missing: write 0 or `unlimited`, or delete the row".to_owned()
            );
        } else if cell.eq_ignore_ascii_case("unlimited") {
            return Ok(None);
        } else if cell.eq_ignore_ascii_case("not stocked") {
            return Ok(Some(WrittenCount::Units(0)));
        }
        let (count, mark) = read_written_count(cell)?;
        if let Some(mark) = mark.filter(|mark| !self.records.marks.contains(mark)) {
            self.records.marks.push(mark);
        }
        Ok(Some(count))
    }

    /// `shown` replaces the values of its cells. Also returns whether one has the mark of a text.
    fn read_product(
        &self,
        row: &TableRow<'_>,
        shown: &[Option<String>],
    ) -> Result<(ProductKey, bool), RowFault> {
        let mut text = String::new();
        let mut is_exact = false;
        let TableLayout { keys, shop, .. } = &self.records.layout;
        // A product with fewer options than others has empty cells at the end.
        let parts = keys.iter().rposition(|column| !row.text(*column).is_empty());
        for (nth, column) in keys[..=parts.ok_or(NO_KEY)?].iter().enumerate() {
            let cell = shown.get(nth).and_then(Option::as_deref).unwrap_or(row.value(*column)?);
            if shop.format == ShopFormat::Etsy && shop.sku == Some(*column) && cell.contains(',') {
                return Err(SEVERAL_SKUS.into());
            }
            // A word such as `None` is a usual value of an option.
            let is_option = nth > 0
                && cell.chars().all(|c| c.is_alphabetic() || c == ' ')
                && !(shop.format == ShopFormat::Table && is_sum(cell));
            let (part, is_marked) = match read_key(cell) {
                Err(_) if is_option => (cell.into(), false),
                Ok(_) if nth == 0 && cell.is_empty() => return Err(NO_KEY.into()),
                part => part?,
            };
            text.extend([if nth > 0 { "/" } else { "" }, &part]);
            is_exact |= is_marked;
        }
        Ok((parse_product(&text)?, is_exact))
    }

    fn finish(self) -> Result<StockRecords, String> {
        let Self { mut records, options, families, numbers, parts, rivals, .. } = self;
        records.locations.check_chosen(&options.locations)?;
        if let Some((_, ROUNDED_BITS_REFUSED..)) = find_rounded_ids(numbers.iter().map(|it| it.1)) {
            let cause = "the long numbers of the file look rounded by a spreadsheet: export them \
                as text. If they are right, write ' before them";
            for (index, _) in numbers.into_iter().filter(|it| find_rounded_ids([it.1]).is_some()) {
                records.list[index].product = Err(cause.into());
            }
        }
        families.resolve(&mut records);
        records.doubts.extend(parts.doubt(&records.layout));
        records.doubts.extend(rivals.doubts(&records.layout));
        Ok(records)
    }
}

/// The part of a record that comes from its count and from the side columns.
#[derive(Default)]
struct RowCount {
    count: Option<WrittenCount>,
    withheld: Box<[WrittenCount]>,
    note: Option<RowFault>,
}

/// Says what a row is, if it is no data. An error concerns the whole file.
fn find_other_row(
    row: &TableRow<'_>,
    layout: &TableLayout,
) -> Result<Option<&'static str>, String> {
    if row.cells.len() == 1 && row.text(0).starts_with("# ") {
        return Ok(Some("a comment"));
    }
    let is_header = |column: &usize| row.text(*column) == layout.headers[*column];
    if !layout.keys.iter().all(is_header) {
        return Ok(None);
    }
    // Files that were joined repeat the header.
    if layout.counts.iter().all(is_header) {
        return Ok(Some("the header again"));
    }
    let cell = row.text(layout.counts[0]);
    if !layout.keys.is_empty() && cell != "unlimited" && read_written_count(cell).is_err() {
        return Err(format!("row {} is the header of another table: divide the file", row.number));
    }
    Ok(None)
}

/// A separator too many or too few moves other values into the columns.
fn check_width(row: &TableRow<'_>, layout: &TableLayout) -> Result<(), String> {
    let Some(width) = row.width else { return Ok(()) };
    let is_group = |column: &usize| {
        let next = row.text(column + 1);
        next.len() == 3 && next.bytes().all(|byte| byte.is_ascii_digit())
    };
    let len = layout.headers.len();
    if row.cells.last().is_some_and(|(column, _)| *column >= len)
        || layout.shop.format != ShopFormat::Table && Some(width) > layout.header_width
        || width > len && layout.counts.iter().any(is_group)
    {
        return Err("the row has more cells than the header has names: put quotes around a value \
            with a separator, or name each column"
            .to_owned());
    }
    if layout.counts.iter().any(|column| *column >= width) {
        Err("the row ends before its count: complete it, or delete it".to_owned())
    } else {
        Ok(())
    }
}
