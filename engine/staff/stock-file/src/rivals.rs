//! Finds the unread columns of a table whose numbers may be the ones that its writer has meant.

use sluice_input::quote;

use crate::layout::TableLayout;
use crate::meaning::ColumnMeaning;
use crate::shop::ShopFormat;
use crate::stock::{SheetDoubt, SheetDoubtKind, StockOptions};
use crate::table::{TableRow, flag_with};
use crate::words::{fold_name, is_among};

/// A sheet of a stocktake has such a column beside the stock that was expected.
const COUNTED_NAMES: &str = "count counted countedqty countedquantity qtycounted quantitycounted \
    physical physicalcount physicalstock actual actualcount actualstock stocktake recount ist \
    istbestand gezählt 盘点 盘点数量 实盘 实盘数量";

/// So many columns are watched.
const RIVALS_MAX: usize = 4;

/// A column with a text in it, such as a supplier's name, is no rival.
pub(crate) struct RivalColumns(Vec<RivalColumn>);

struct RivalColumn {
    column: usize,
    meaning: ColumnMeaning,
    /// Whether it has a number that says more than the count of its row.
    matters: bool,
}

impl RivalColumns {
    pub(crate) fn new(layout: &TableLayout, options: &StockOptions) -> Self {
        let is_named = !options.count_columns.is_empty();
        let is_counts =
            layout.shop.format == ShopFormat::Table && options.meaning == ColumnMeaning::Count;
        let rival = |&column: &usize| {
            let header = &layout.headers[column];
            let meaning = match ColumnMeaning::of_header(header) {
                // An export of Sluice shows this limit, which is in force.
                _ if header == "sale_limit" => return None,
                Some(ColumnMeaning::Limit) => ColumnMeaning::Limit,
                _ if is_named => return None,
                _ if is_among(&fold_name(header), COUNTED_NAMES) => ColumnMeaning::Count,
                meaning => meaning.filter(|it| *it != ColumnMeaning::Count)?,
            };
            Some(RivalColumn { column, meaning, matters: false })
        };
        let unread = layout.side.unread.iter().filter(|_| is_counts);
        Self(unread.filter_map(rival).take(RIVALS_MAX).collect())
    }

    pub(crate) fn add_row(&mut self, row: &TableRow<'_>, layout: &TableLayout) {
        self.0.retain_mut(|rival| {
            let text = row.text(rival.column);
            let is_number = text.starts_with(|c: char| c.is_ascii_digit());
            rival.matters |= is_number
                && match rival.meaning {
                    ColumnMeaning::Count => text != row.text(layout.counts[0]),
                    _ => text != "0",
                };
            is_number || !text.contains(char::is_alphabetic) || rival.matters
        });
    }

    pub(crate) fn doubts(&self, layout: &TableLayout) -> impl Iterator<Item = SheetDoubt> {
        self.0.iter().filter(|rival| rival.matters).map(|rival| {
            let header = &layout.headers[rival.column];
            let text = format!(
                "The column {} is left out, and {} is read as all unsold units. {}. Otherwise add {}.",
                quote(header),
                quote(&layout.headers[layout.counts[0]]),
                rival.meaning.advice_for(header),
                flag_with("--ignore-column", header)
            );
            SheetDoubt { kind: SheetDoubtKind::Column, text }
        })
    }
}
