//! Finds sums by their numbers, for the words that `words` does not know.

use sluice_input::quote;

use crate::layout::TableLayout;
use crate::records::StockRecords;
use crate::shop::ShopFormat;
use crate::stock::{SheetDoubt, SheetDoubtKind, StockOptions};
use crate::table::{TableRow, flag_with};
use crate::totals::{StockTotals, name_of};

/// One product has such numbers by chance, such as 1, 2 and 3. From this many, the file is refused.
const PRODUCTS_REFUSED_MIN: usize = 2;

/// A sum may differ for one in this many products, for example because of negative counts.
const PRODUCTS_PER_EXCEPTION: usize = 10;

/// So many unread columns are compared with the counts. The work grows with the square.
const PART_COLUMNS_MAX: usize = 32;

/// Looks for two unread columns that add up to each count, as ordered and free units do.
pub(crate) struct PartColumns {
    /// The pairs that no row has refuted, and whether both had units in one row.
    pairs: Vec<([usize; 2], bool)>,
}

impl PartColumns {
    pub(crate) fn new(layout: &TableLayout, options: &StockOptions) -> Self {
        let mut pairs = Vec::new();
        if layout.shop.format == ShopFormat::Table
            && options.count_columns.is_empty()
            && !layout.side.is_net
        {
            let unread = &layout.side.unread;
            for (nth, second) in unread.iter().enumerate().take(PART_COLUMNS_MAX) {
                pairs.extend(unread[..nth].iter().map(|first| ([*first, *second], false)));
            }
        }
        Self { pairs }
    }

    pub(crate) fn add_row(&mut self, row: &TableRow<'_>, layout: &TableLayout) {
        let Ok(count) = row.text(layout.counts[0]).parse::<i64>() else { return };
        self.pairs.retain_mut(|(columns, has_both)| {
            let [first, second] = columns.map(|it| row.text(it).parse::<i64>().unwrap_or(0));
            *has_both |= first > 0 && second > 0;
            first.checked_add(second) == Some(count)
        });
    }

    /// The two may also be locations, so the file is not refused.
    pub(crate) fn doubt(&self, layout: &TableLayout) -> Option<SheetDoubt> {
        let (columns, _) = self.pairs.iter().find(|(_, has_both)| *has_both)?;
        let [first, second] = columns.map(|column| quote(&layout.headers[column]));
        let text = format!(
            "Each count is the sum of the columns {first} and {second}. Name the column whose units \
             are for sale with --count-column."
        );
        Some(SheetDoubt { kind: SheetDoubtKind::Column, text })
    }
}

/// Looks for a location that has as many units of each product as all others together. Returns a
/// doubt, or the cause of a refusal.
pub(crate) fn check_locations(
    totals: &StockTotals,
    records: &StockRecords,
) -> Result<Option<String>, String> {
    let mut parts = vec![0_usize; totals.products.len()];
    totals.parts.iter().for_each(|part| parts[part.product] += 1);
    // For each location: the products of which it has half, and those of them with three parts.
    let mut halves = vec![(0, 0); records.locations.all.len()];
    for part in &totals.parts {
        if totals.products[part.product].supply.units() == Some(2 * part.units) {
            halves[part.location].0 += 1;
            halves[part.location].1 += usize::from(parts[part.product] > 2);
        }
    }
    let products = parts.iter().filter(|parts| **parts > 1).count();
    let needed = products - products / PRODUCTS_PER_EXCEPTION;
    let Some(index) = halves.iter().position(|(all, sure)| *all >= needed && *sure > 0) else {
        return Ok(None);
    };
    let name = &records.locations.all[index].name;
    let cause = format!(
        "location {} has as many units as all others together. If it is their sum, add {}",
        quote(name),
        flag_with("--location", name)
    );
    if halves[index].0 < PRODUCTS_REFUSED_MIN {
        Ok(Some(format!("The {cause}.")))
    } else {
        Err(format!("the {cause}. Otherwise repeat --location for each location"))
    }
}

/// Returns a doubt if the last product has a word as its name, and the units of all others.
pub(crate) fn check_last_row(totals: &StockTotals) -> Option<String> {
    let [others @ .., last] = &totals.products[..] else { return None };
    let name = last.product.text()?;
    let is_word = name.chars().count() > 1 && !name.contains(|c: char| c.is_numeric() || c == '-');
    let counts = others.iter().filter_map(|row| row.supply.units()).filter(|units| *units > 0);
    let is_sum = counts.clone().count() > 1
        && last.supply.units().map(u64::from) == Some(counts.map(u64::from).sum());
    (is_word && is_sum).then(|| {
        format!(
            "{} in row {} has as many units as all other products together. If it is their sum, \
             delete the row.",
            name_of(&last.product),
            last.row
        )
    })
}
