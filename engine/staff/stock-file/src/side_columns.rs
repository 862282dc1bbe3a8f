//! The columns beside the product, the count and the location. Some lower the count. Others look as
//! if they had an effect, and get a note that they have none.

use std::collections::{BTreeMap, BTreeSet};

use sluice_input::quote;

use crate::header::HeaderNames;
use crate::meaning::ColumnMeaning;
use crate::shop::{ShopFormat, ShopRules};
use crate::stock::StockOptions;
use crate::table::{TableRow, flag_with};
use crate::value::{WrittenCount, read_written_count};
use crate::words::{
    find_term_flags, fold_name, is_among, is_for_sale, is_threshold, is_withheld, read_status,
};

const STATUS_NAMES: &str = "status stockstatus inventorystatus sourcestatus locationstatus state \
    instock availability isavailable enabled isenabled active isactive";

/// A yes in one of these stops the sale.
const STOP_NAMES: &str = "outofstock isoutofstock soldout issoldout disabled isdisabled inactive";

const PUBLICATION_NAMES: &str = "status published visible productonline";

/// Magento exports this limit for a product that has none.
const NO_LIMIT: f64 = 10_000.0;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ColumnRole {
    /// Units that are subtracted.
    Withheld,
    /// The same, unless `use_config_min_qty` says that a setting of the shop applies.
    Threshold { by_config: Option<usize> },
    /// Units that would be subtracted, had the user not preferred a column to the one for sale.
    NotSubtracted,
    /// With this answer, none of the units is for sale.
    Status { stops: bool },
    /// Whether the shop shows the product.
    Publication,
    /// Like a term that these flags set.
    Term(&'static str),
}

/// What the side columns say about one row.
#[derive(Debug, Default)]
pub(crate) struct SideValues {
    pub(crate) withheld: Box<[WrittenCount]>,
    /// Why the count is 0.
    pub(crate) stop: Option<String>,
}

#[derive(Debug, Default)]
pub(crate) struct SideColumns {
    roles: BTreeMap<usize, ColumnRole>,
    /// Whether the name of the counts says that they are for sale, as `Available` does.
    pub(crate) is_net: bool,
    /// The columns that neither a rule reads, nor a flag ignores.
    pub(crate) unread: Vec<usize>,
    /// A note about each column in which a value has mattered.
    pub(crate) notes: BTreeMap<usize, String>,
}

impl SideColumns {
    /// `taken` has the columns of products, counts and locations. `count` is `None` if each
    /// location has a column, which is one of units for sale. `unshipped` is always subtracted.
    pub(crate) fn new(
        names: &HeaderNames<'_>,
        shop: &ShopRules,
        taken: impl Iterator<Item = usize>,
        [count, unshipped]: [Option<usize>; 2],
        options: &StockOptions,
    ) -> Self {
        let taken: BTreeSet<usize> = taken.chain(shop.columns()).collect();
        let for_sale = names.all(is_for_sale);
        let is_net = count.is_none_or(|column| for_sale.contains(&column));
        let is_gross_wanted = !options.count_columns.is_empty() && !for_sale.is_empty();
        let is_table = shop.format == ShopFormat::Table;
        let by_config = names.find("useconfigminqty");
        let mut side = Self { is_net, ..Self::default() };
        for (column, name) in names.folded.iter().filter(|(column, _)| !taken.contains(column)) {
            let role = match &name[..] {
                _ if options.meaning != ColumnMeaning::Count => None,
                _ if unshipped == Some(*column) => Some(ColumnRole::Withheld),
                name if is_withheld(name) && is_net => None,
                name if is_withheld(name) && is_gross_wanted => Some(ColumnRole::NotSubtracted),
                name if is_withheld(name) => Some(ColumnRole::Withheld),
                name if is_threshold(name) && !is_net => Some(ColumnRole::Threshold { by_config }),
                name if is_table && is_among(name, STATUS_NAMES) => {
                    Some(ColumnRole::Status { stops: false })
                }
                name if is_table && is_among(name, STOP_NAMES) => {
                    Some(ColumnRole::Status { stops: true })
                }
                name if is_among(name, PUBLICATION_NAMES) => Some(ColumnRole::Publication),
                name => find_term_flags(names.row.text(*column), name).map(ColumnRole::Term),
            };
            side.roles.extend(role.map(|role| (*column, role)));
            if matches!(role, None | Some(ColumnRole::Term(_) | ColumnRole::Publication)) {
                side.unread.push(*column);
            }
        }
        side
    }

    /// An error says why the row is unclear.
    pub(crate) fn read(
        &mut self,
        row: &TableRow<'_>,
        headers: &[String],
    ) -> Result<SideValues, String> {
        let mut withheld = Vec::new();
        let mut stop = None;
        for (column, cell) in &row.cells {
            let Some(&role) = self.roles.get(column) else { continue };
            let header = &headers[*column];
            let text = &*cell.text;
            let way_out = || format!("add {}", flag_with("--ignore-column", header));
            let mut note = |make: &dyn Fn() -> String| {
                let note = || format!("The column {} {}.", quote(header), make());
                self.notes.entry(*column).or_insert_with(note);
            };
            match role {
                ColumnRole::Threshold { by_config } if row.text_of(by_config) == "1" => {
                    if !has_value(text) {
                        continue;
                    }
                    note(&|| "is not subtracted where `use_config_min_qty` is 1".to_owned());
                }
                ColumnRole::Withheld | ColumnRole::Threshold { .. } => {
                    let units = read_withheld(row, *column, role).map_err(|cause| {
                        format!("in the column {}, {cause}, or {}", quote(header), way_out())
                    })?;
                    if let Some(units) = units {
                        withheld.push(units);
                        note(&|| {
                            format!("is subtracted from the counts. To prevent this, {}", way_out())
                        });
                    }
                }
                ColumnRole::NotSubtracted if has_value(text) => {
                    note(&|| "is not subtracted, so its units are sold again".to_owned());
                }
                ColumnRole::Status { stops } if read_status(row.value(*column)?) == Some(stops) => {
                    let header = quote(header);
                    let text = quote(text);
                    let way_out = way_out();
                    stop = Some(format!(
                        "{header} is {text}, so the count is 0. To count it, {way_out}"
                    ));
                }
                ColumnRole::Status { .. } | ColumnRole::Publication
                    if is_unpublished(text, role) =>
                {
                    note(&|| unpublished_note(row, text));
                }
                ColumnRole::Term(flags) if has_term(header, text) => {
                    note(&|| match ColumnMeaning::of_header(header) {
                        Some(meaning @ ColumnMeaning::Limit) => format!(
                            "is ignored. Name it with {}. An import has {flags}, for all its products",
                            meaning.naming()
                        ),
                        _ => format!("is ignored. Use {flags}, for all products of a file"),
                    });
                }
                _ => {}
            }
        }
        Ok(SideValues { withheld: withheld.into(), stop })
    }
}

/// `None` if nothing is withheld.
fn read_withheld(
    row: &TableRow<'_>,
    column: usize,
    role: ColumnRole,
) -> Result<Option<WrittenCount>, String> {
    let cell = row.value(column)?;
    if !has_value(cell) {
        return Ok(None);
    }
    match read_written_count(cell) {
        Ok((WrittenCount::Units(0), _)) => Ok(None),
        // A negative threshold allows backorders.
        Ok((WrittenCount::Negative, _)) if role != ColumnRole::Withheld => Ok(None),
        Ok((WrittenCount::Negative, _)) | Err(_) => {
            Err(format!("{} is no count to subtract: correct the cell", quote(cell)))
        }
        Ok((count, _)) => Ok(Some(count)),
    }
}

fn has_value(text: &str) -> bool {
    let is_zero = text.bytes().all(|byte| matches!(byte, b'0' | b'.' | b',' | b'-'));
    !is_zero && !is_among(&fold_name(text), "notstocked no false none null na")
}

fn has_term(header: &str, text: &str) -> bool {
    let is_default = matches!(header, "max_cart_qty" | "max_sale_qty")
        && text.parse().is_ok_and(|limit: f64| limit >= NO_LIMIT);
    !is_default && has_value(text)
}

/// WooCommerce writes -1 for a draft, and Magento 2 for a product that is disabled.
fn is_unpublished(text: &str, role: ColumnRole) -> bool {
    let is_code = matches!(text.trim_start_matches('\''), "-1" | "2");
    role == ColumnRole::Publication && (is_code || read_status(text) == Some(false))
        || is_among(&text.to_lowercase(), "draft archived private discontinued")
}

fn unpublished_note(row: &TableRow<'_>, text: &str) -> String {
    format!(
        "is ignored: products that the shop does not show get their units too, such as the one \
         with {} in row {}",
        quote(text),
        row.number
    )
}
