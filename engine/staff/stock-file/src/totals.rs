//! Adds up the locations of each product. A negative count becomes 0 before that. A product with an
//! unclear row gets no sum, because a part of it would pass for the whole.

use std::collections::HashMap;

use sluice_input::quote;
use sluice_protocol::ProductKey;
use sluice_protocol::limits::QUANTITY_MAX;

use crate::meaning::ColumnMeaning;
use crate::records::{StockRecord, StockRecords};
use crate::shop::ShopFormat;
use crate::stock::{FILE_PRODUCTS_MAX, LeftOutRows, RowRemarks, StockOptions, StockRow, Supply};
use crate::value::{WrittenCount, read_with_mark};

/// The clear products of a table, and its unclear rows.
#[derive(Debug, Default)]
pub(crate) struct StockTotals {
    pub(crate) products: Vec<StockRow>,
    /// Each count above 0 of such a product, if there are locations.
    pub(crate) parts: Vec<LocationCount>,
    pub(crate) notes: RowRemarks,
    pub(crate) faults: RowRemarks,
    /// The rows with a fault, and the other rows of their products.
    pub(crate) unclear: LeftOutRows,
    /// If rows are added up: those with as many units as the others of their product together.
    pub(crate) possible_sums: Vec<u32>,
    /// If rows are added up: whether a sum could hide among those of a product that is unclear.
    pub(crate) may_hide_sums: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct LocationCount {
    /// The index in `products`.
    pub(crate) product: usize,
    pub(crate) location: usize,
    pub(crate) units: u32,
}

/// An error concerns the whole file.
pub(crate) fn add_up(
    records: &StockRecords,
    options: &StockOptions,
) -> Result<StockTotals, String> {
    let mut adder = RecordAdder {
        records,
        adds_rows: options.adds_rows,
        meaning: options.meaning,
        mark: options.decimal_mark.or(match records.marks[..] {
            [mark] => Some(mark),
            _ => None,
        }),
        sums: HashMap::with_capacity(records.list.len().min(FILE_PRODUCTS_MAX)),
        rows: HashMap::with_capacity(records.list.len()),
    };
    let results: Vec<_> = records.list.iter().map(|record| adder.add(record)).collect();
    if adder.sums.len() > FILE_PRODUCTS_MAX {
        return Err(format!("it has more than the {FILE_PRODUCTS_MAX} products of a ledger"));
    }
    let mut totals = StockTotals::default();
    if options.adds_rows {
        totals.possible_sums = find_possible_sums(&records.list, &results);
        totals.may_hide_sums = has_unclear_repeats(&records.list, &results);
    }
    let mut last_unclear = 0;
    for (record, result) in records.list.iter().zip(results) {
        let sum = record.product.as_ref().ok().and_then(|product| adder.sums.get_mut(product));
        match (result, sum) {
            (Ok(count), Some(sum)) if sum.fault_row.is_none() => totals.push(record, count, sum),
            // With a column for each location, a row has several records.
            _ if last_unclear == record.row => {}
            (Err(fault), _) => {
                totals.unclear.push(record.row, &fault);
                totals.faults.push(record.row, fault);
                last_unclear = record.row;
            }
            (Ok(_), Some(ProductSum { fault_row: Some(row), .. })) if *row != record.row => {
                totals.unclear.push(record.row, &format!("row {row} of this product is unclear"));
            }
            (Ok(_), _) => {}
        }
    }
    if options.adds_rows {
        totals.join_parts();
    }
    Ok(totals)
}

/// Some exports have a row for a listing with the sum of its variations, all under one SKU.
fn find_possible_sums(records: &[StockRecord], results: &[Result<NetCount, String>]) -> Vec<u32> {
    let rows = records.iter().zip(results).filter_map(|(record, result)| {
        let units = result.as_ref().ok()?.supply.units().filter(|units| *units > 0)?;
        Some(((record.product.as_ref().ok()?, record.location), u64::from(units), record.row))
    });
    let mut sums = HashMap::<_, u64>::new();
    rows.clone().for_each(|(place, units, _)| *sums.entry(place).or_default() += units);
    let halves = rows.filter(|(place, units, _)| {
        sums.get(place) == Some(&(2 * units)) && sums.remove(place).is_some()
    });
    halves.map(|(.., row)| row).collect()
}

fn has_unclear_repeats(records: &[StockRecord], results: &[Result<NetCount, String>]) -> bool {
    let mut is_unclear = HashMap::new();
    records.iter().zip(results).any(|(record, result)| {
        let Ok(product) = &record.product else { return false };
        let earlier = is_unclear.insert((product, record.location), result.is_err());
        earlier.is_some_and(|was_unclear| was_unclear || result.is_err())
    })
}

impl StockTotals {
    /// Leaves one part for each product at each location.
    fn join_parts(&mut self) {
        let place = |part: &LocationCount| (part.product, part.location);
        self.parts.sort_unstable_by_key(place);
        let places = self.parts.chunk_by(|part, next| place(part) == place(next));
        let join = |rows: &[LocationCount]| LocationCount {
            units: rows.iter().map(|row| row.units).sum(),
            ..rows[0]
        };
        self.parts = places.map(join).collect();
    }

    fn push(&mut self, record: &StockRecord, count: NetCount, sum: &mut ProductSum) {
        let (Ok(key), Some(supply)) = (&record.product, sum.supply) else { return };
        let product = *sum.index.get_or_insert(self.products.len());
        if product == self.products.len() {
            let unformatted = record.unformatted.as_deref().cloned();
            self.products.push(StockRow {
                row: record.row,
                product: key.clone(),
                unformatted,
                supply,
                quota: None,
                limit: None,
                title: record.title.clone(),
            });
        }
        if let Some(note) = count.note.or(record.note.as_deref()) {
            self.notes.push(record.row, note);
        }
        if let (Supply::Units(units @ 1..), Some(_)) = (count.supply, sum.located_row) {
            self.parts.push(LocationCount { product, location: record.location, units });
        }
    }
}

#[derive(Debug, Default)]
struct ProductSum {
    supply: Option<Supply>,
    first_row: u32,
    fault_row: Option<u32>,
    /// A row with the name of a location, and one without.
    located_row: Option<u32>,
    unlocated_row: Option<u32>,
    /// The index in the result.
    index: Option<usize>,
}

/// What one record adds to its product.
#[derive(Clone, Copy)]
struct NetCount {
    supply: Supply,
    note: Option<&'static str>,
}

struct RecordAdder<'a> {
    records: &'a StockRecords,
    adds_rows: bool,
    meaning: ColumnMeaning,
    mark: Option<char>,
    sums: HashMap<&'a ProductKey, ProductSum>,
    /// The last row of each product at each location, and why no row can be added to it.
    rows: HashMap<(&'a ProductKey, usize), (u32, Option<&'static str>)>,
}

impl<'a> RecordAdder<'a> {
    fn add(&mut self, record: &'a StockRecord) -> Result<NetCount, String> {
        let product = record.product.as_ref().map_err(ToString::to_string)?;
        let count =
            self.read_count(record).and_then(|count| self.check_repeat(product, record, count));
        let new = || ProductSum { first_row: record.row, ..ProductSum::default() };
        let sum = self.sums.entry(product).or_insert_with(new);
        let result = count.and_then(|count| {
            if self.records.locations.all[record.location].name.is_empty() {
                sum.unlocated_row = Some(record.row);
            } else {
                sum.located_row = Some(record.row);
            }
            sum.add(count.supply).map_err(|cause| format!("{} {cause}", name_of(product)))?;
            Ok(count)
        });
        if result.is_err() {
            sum.fault_row.get_or_insert(record.row);
        }
        result
    }

    fn check_repeat(
        &mut self,
        product: &'a ProductKey,
        record: &StockRecord,
        count: NetCount,
    ) -> Result<NetCount, String> {
        let doubt = match count {
            _ if record.is_labelled_sum => Some("looks like their sum"),
            NetCount { supply: Supply::Unlimited, .. } => Some("is unlimited"),
            // It may be a correction of another row, so 0 would invent units.
            NetCount { note, .. } => note.map(|_| "has less than 0 units"),
        };
        // Only units are at locations.
        let has_units = matches!(self.meaning, ColumnMeaning::Count | ColumnMeaning::Delivery);
        let location = if has_units { record.location } else { 0 };
        let earlier = self.rows.insert((product, location), (record.row, doubt));
        let Some((earlier, earlier_doubt)) = earlier else { return Ok(count) };
        if !self.adds_rows {
            return Err(self.describe_repeat(product, record, earlier));
        }
        match doubt.or(earlier_doubt) {
            None => Ok(count),
            Some(doubt) => Err(format!(
                "{} is also in row {earlier}, and one of its rows {doubt}: write one row with the \
                 right count",
                name_of(product)
            )),
        }
    }

    fn read_count(&self, record: &StockRecord) -> Result<NetCount, String> {
        let Some(count) = record.count.as_ref().map_err(ToString::to_string)? else {
            return Ok(NetCount { supply: Supply::Unlimited, note: None });
        };
        let zero = |note| Ok(NetCount { supply: Supply::Units(0), note: Some(note) });
        let Some(mut units) = self.read_units(count)? else {
            return zero("the count is negative, and becomes 0");
        };
        for withheld in &record.withheld {
            match units.checked_sub(self.read_units(withheld)?.unwrap_or(0)) {
                Some(rest) => units = rest,
                None => return zero("more is subtracted than counted, so the count is 0"),
            }
        }
        Ok(NetCount { supply: Supply::Units(units), note: None })
    }

    /// `None` if the count is negative.
    fn read_units(&self, count: &WrittenCount) -> Result<Option<u32>, String> {
        let cell = match count {
            WrittenCount::Units(units) => return Ok(Some(*units)),
            WrittenCount::Negative => return Ok(None),
            WrittenCount::Ambiguous(cell) => cell,
        };
        // Countries with a decimal comma separate cells with another character.
        let has_english_commas =
            self.records.marks.is_empty() && self.records.separator == Some(b',');
        let mark = match self.mark {
            None if has_english_commas && cell.contains(',') => Some('.'),
            known => known,
        };
        match mark.and_then(|mark| read_with_mark(cell, mark)) {
            Some(count) => self.read_units(&count?),
            None => Err(format!(
                "it is unclear whether {} has thousands or decimals: write it without the \
                 separator, or use --decimal-mark",
                quote(cell)
            )),
        }
    }

    fn describe_repeat(&self, product: &ProductKey, record: &StockRecord, earlier: u32) -> String {
        let StockRecords { layout, locations, .. } = self.records;
        let place = match &locations.all[record.location].name[..] {
            "" => String::new(),
            name => format!(" at the location {}", quote(name)),
        };
        let may_have_locations = layout.location.is_none() && !layout.side.unread.is_empty();
        let way_out = match layout.shop.format {
            _ if record.made_name.is_some() => "give each its own SKU, or delete one of the rows",
            ShopFormat::Table if may_have_locations => {
                "write one row with the right count. If a column has locations, name it with \
                 --location-column"
            }
            _ => "write one row with the right count",
        };
        format!("{} is also in row {earlier}{place}: {way_out}", name_of(product))
    }
}

impl ProductSum {
    /// An error is the rest of a sentence about the product.
    fn add(&mut self, supply: Supply) -> Result<(), String> {
        if let (Some(_), Some(row)) = (self.located_row, self.unlocated_row) {
            return Err(format!(
                "has no location in row {row}, which may be the sum of the others: enter one, or \
                 delete that row"
            ));
        }
        self.supply = Some(match (self.supply, supply) {
            (None, _) | (Some(Supply::Unlimited), Supply::Unlimited) => supply,
            (Some(Supply::Units(sum)), Supply::Units(units)) if sum + units <= QUANTITY_MAX => {
                Supply::Units(sum + units)
            }
            (Some(Supply::Units(_)), Supply::Units(_)) => {
                return Err(format!(
                    "has more than {QUANTITY_MAX} units at its locations: correct the counts"
                ));
            }
            _ => {
                return Err(format!(
                    "is unlimited at only one of this location and that of row {}: choose one \
                     with --location",
                    self.first_row
                ));
            }
        });
        Ok(())
    }
}

/// A product in a message, as the file has it.
pub(crate) fn name_of(product: &ProductKey) -> String {
    format!("{:?}", product.to_string())
}
