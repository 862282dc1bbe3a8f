//! What the numbers of a column mean, and a file with several such columns.
//!
//! The same sheet of SKUs and numbers can be a count, a delivery note, or a list of quotas. Only a
//! count is ever assumed, because earlier releases knew nothing else.

use std::collections::HashMap;

use sluice_input::quote;

use crate::stock::{StockFile, StockFileError, StockOptions, StockRow, Supply};
use crate::words::{find_term_flags, fold_name, is_among, is_for_sale, is_on_hand};

const QUOTA_WORDS: &str = "quota kontingent contingent cupo 配额 配額 活动库存";

const DELIVERY_WORDS: &str = "deliver received receipt arrived liefer wareneingang livré 到货 入库";

const COUNT_NAMES: &str = "stock count counted inventory stockquantity stockqty bestand \
    lagerbestand 库存 库存数量 庫存 在庫 在庫数";

/// A message has advice for at most this many columns.
const ADVISED_MAX: usize = 4;

/// What the numbers of a column are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ColumnMeaning {
    /// All unsold units at some moment.
    #[default]
    Count,
    /// Units that have arrived.
    Delivery,
    /// The most units that a drop sells.
    Quota,
    /// The most units for one customer.
    Limit,
}

impl ColumnMeaning {
    /// What a header says by itself. A word such as `Quantity` says nothing.
    pub fn of_header(header: &str) -> Option<Self> {
        let name = &fold_name(header);
        let contains = |words: &str| words.split(' ').any(|word| name.contains(word));
        if contains("date time note cost price") {
            None
        } else if contains(QUOTA_WORDS) {
            Some(Self::Quota)
        } else if contains(DELIVERY_WORDS) {
            Some(Self::Delivery)
        } else if find_term_flags(header, name) == Some("--per-user-limit") {
            Some(Self::Limit)
        } else {
            let is_count = is_among(name, COUNT_NAMES) || is_for_sale(name) || is_on_hand(name);
            is_count.then_some(Self::Count)
        }
    }

    /// What such a column has.
    pub(crate) fn plural(self) -> &'static str {
        match self {
            Self::Count => "counts",
            Self::Delivery => "delivered units",
            Self::Quota => "quotas",
            Self::Limit => "limits",
        }
    }

    /// How a person names such a column.
    pub(crate) fn naming(self) -> &'static str {
        match self {
            Self::Count => "--count-column",
            Self::Delivery => "--delivery-column",
            Self::Quota => "`quota_column` in the file of a drop",
            Self::Limit => "`limit_column` in the file of a drop",
        }
    }

    /// A sentence with the way out for a header that has this meaning.
    fn advice_for(self, header: &str) -> String {
        format!("If {} has {}, name it with {}", quote(header), self.plural(), self.naming())
    }
}

/// The question for a column whose header does not say what it has.
pub const MEANING_QUESTION: &str = "Say what the numbers are: name their column with \
    --count-column for all unsold units, with --delivery-column for units that have arrived, or \
    with `quota_column` in the file of a drop for the most that it sells";

/// The way out for each of these headers that names other numbers than counts.
pub(crate) fn advise_meanings<'a>(headers: impl Iterator<Item = &'a str>) -> Vec<String> {
    let advice = headers.filter_map(|header| {
        let meaning = ColumnMeaning::of_header(header).filter(|it| *it != ColumnMeaning::Count)?;
        Some(meaning.advice_for(header))
    });
    advice.take(ADVISED_MAX).collect()
}

/// The warnings for a table whose counts may be something else. `unread` are its other headers.
pub(crate) fn doubt_counts(counts: &[String], unread: &[String], is_named: bool) -> Vec<String> {
    let names_units = |header: &&String| {
        matches!(
            ColumnMeaning::of_header(header),
            Some(ColumnMeaning::Quota | ColumnMeaning::Delivery)
        )
    };
    let rivals = unread.iter().filter(names_units).filter(|_| !is_named);
    let advice = advise_meanings(counts.iter().chain(rivals).map(String::as_str));
    let Some(first) = counts.first() else { return Vec::new() };
    let read = format!("The column {} is read as all unsold units", quote(first));
    advice.into_iter().map(|advice| format!("{read}. {advice}.")).collect()
}

/// Reads the file once for each column that has a meaning.
pub(crate) fn read_columns(
    options: &StockOptions,
    mut read: impl FnMut(&StockOptions, bool) -> Result<StockFile, StockFileError>,
) -> Result<StockFile, StockFileError> {
    let passes = passes(options)?;
    let mut file = read(&passes[0], passes.len() == 1)?;
    for row in &mut file.products {
        give_number(row, file.meaning, row.supply);
    }
    for (nth, pass) in passes.iter().enumerate().skip(1) {
        let other = read(pass, nth + 1 == passes.len())?;
        add_column(&mut file, other, options.skips_unclear || options.makes_names)?;
    }
    Ok(file)
}

/// The options for each such column. That with units comes first.
fn passes(options: &StockOptions) -> Result<Vec<StockOptions>, String> {
    let mut named = Vec::new();
    let terms = [
        (ColumnMeaning::Delivery, &options.delivery_column),
        (ColumnMeaning::Quota, &options.quota_column),
        (ColumnMeaning::Limit, &options.limit_column),
    ];
    if !options.count_columns.is_empty() || terms.iter().all(|(_, column)| column.is_none()) {
        named.push((ColumnMeaning::Count, options.count_columns.clone()));
    }
    let has_count = !named.is_empty();
    if has_count && options.delivery_column.is_some() {
        return Err("it cannot be both a count and a delivery: name one of the columns".to_owned());
    }
    if !has_count && options.unshipped_column.is_some() {
        return Err("only a count has unshipped units: name it with --count-column".to_owned());
    }
    named.extend(terms.into_iter().filter_map(|(it, column)| Some((it, vec![column.clone()?]))));
    let mut all = Vec::new();
    for (meaning, columns) in &named {
        let others = named.iter().filter(|(other, _)| other != meaning).flat_map(|it| &it.1);
        if let Some(column) = others.clone().find(|other| columns.contains(other)) {
            return Err(format!("the column {} cannot have two meanings", quote(column)));
        }
        all.push(StockOptions {
            meaning: *meaning,
            count_columns: columns.clone(),
            ignored_columns: options.ignored_columns.iter().chain(others).cloned().collect(),
            adds_rows: options.adds_rows && *meaning != ColumnMeaning::Limit,
            ..options.clone()
        });
    }
    Ok(all)
}

/// A product that is unclear in one column is left out whole.
fn add_column(file: &mut StockFile, other: StockFile, may_skip: bool) -> Result<(), String> {
    let StockFile { meaning, products, unclear_rows, warnings, .. } = other;
    let mut rows: HashMap<_, _> = products.into_iter().map(|it| (it.product, it.supply)).collect();
    let causes = unclear_rows.groups.iter();
    let causes: HashMap<u32, &str> =
        causes.flat_map(|(cause, rows)| rows.iter().map(move |row| (*row, &cause[..]))).collect();
    let missing = format!("the column with the {} has no number for it", meaning.plural());
    for mut row in std::mem::take(&mut file.products) {
        match rows.remove(&row.product) {
            Some(number) => {
                give_number(&mut row, meaning, number);
                file.products.push(row);
            }
            None if may_skip => {
                file.unclear_rows.push(row.row, causes.get(&row.row).copied().unwrap_or(&missing));
            }
            None => return Err(format!("row {} is unclear: {missing}", row.row)),
        }
    }
    file.warnings.extend(warnings);
    match file.products.is_empty() {
        true => Err("none of its products is clear in all columns".to_owned()),
        false => Ok(()),
    }
}

fn give_number(row: &mut StockRow, meaning: ColumnMeaning, number: Supply) {
    match meaning {
        ColumnMeaning::Quota => row.quota = Some(number),
        ColumnMeaning::Limit => row.limit = number.units(),
        ColumnMeaning::Count | ColumnMeaning::Delivery => {}
    }
}
