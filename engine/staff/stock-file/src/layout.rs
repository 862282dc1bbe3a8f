//! Finds the header of a table, which may follow a title, and the columns with the products, the
//! counts and the locations.

use std::collections::BTreeSet;

use sluice_input::{quote, trim};

use crate::header::HeaderNames;
use crate::meaning::{MEANING_QUESTION, advise_meanings};
use crate::shop::{ShopFormat, ShopRules};
use crate::side_columns::SideColumns;
use crate::stock::StockOptions;
use crate::table::{TableRows, flag_with, quote_all};
use crate::titles::TitleColumn;
use crate::words::{
    find_term_flags, is_among, is_for_sale, is_not_for_sale, is_on_hand, is_threshold, is_withheld,
};

/// The header must be among this many rows that have a value.
pub(crate) const HEADER_ROWS_MAX: usize = 50;

/// The names of a column for products. The first list that has a match decides.
const KEY_NAMES: [&str; 6] = [
    "sku variantsku productsku itemsku",
    "productcodesku",
    "productid productcode productnumber itemid itemcode itemnumber",
    "product",
    "商品编码 商品编号 货号 商品編號 貨號 商品コード 品番",
    "商品",
];

const COUNT_NAMES: &str = "unsold stock count quantity qty units available onhand inventory \
    stockquantity stockqty";

const EASTERN_COUNT_NAMES: &str = "库存 库存数量 数量 庫存 數量 在庫 在庫数";

const SHOPIFY_COUNT_NAMES: &str =
    "available availablenoteditable variantinventoryqty inventoryquantity";

const LOCATION_NAMES: &str = "location warehouse sourcecode";

/// Without one of the above, the first of these names that a header has.
const OTHER_LOCATION_NAMES: &str = "sourceid locationname locationcode locationid warehousename \
    warehousecode warehouseid 仓库 仓库名称 仓库名 倉庫 倉庫名稱 倉庫名";

/// What people add to the columns of Shopify's locations.
const NO_LOCATION_NAMES: &str = "price cost costperitem barcode ean upc weight grams vendor notes \
    note binname value hold holdtime opens opensat closes closesat start end startdate enddate \
    salestart saleend maxqty maxquantity";

/// The meaning of the columns of a table.
#[derive(Debug)]
pub(crate) struct TableLayout {
    pub(crate) shop: ShopRules,
    /// The rows above the header that have a value.
    pub(crate) title_rows: Vec<u32>,
    /// The header of each column, up to the last one that has a name.
    pub(crate) headers: Vec<String>,
    /// In a text, the number of cells in the header, also those without a name.
    pub(crate) header_width: Option<usize>,
    /// Empty in an export that has no column for SKUs.
    pub(crate) keys: Vec<usize>,
    /// One column, or one for each location.
    pub(crate) counts: Vec<usize>,
    pub(crate) has_location_headers: bool,
    pub(crate) location: Option<usize>,
    pub(crate) side: SideColumns,
    pub(crate) titles: Option<TitleColumn>,
}

/// The best explanation so far why a table has no header.
#[derive(Debug, Default)]
pub(crate) struct HeaderSearch {
    /// What is wrong with a row that is nearly a header.
    cause: Option<String>,
    /// Why the rows cannot be read. In a text, this may come from the wrong separator.
    damage: Option<String>,
    /// The first of the widest rows: its number of cells, and its description.
    widest: Option<(usize, String)>,
    /// Whether this row has a column for products.
    has_key: bool,
    /// The way out for each of its columns whose header names other numbers than counts.
    advice: Vec<String>,
}

impl HeaderSearch {
    pub(crate) fn into_cause(self, options: &StockOptions) -> String {
        let mut named = options.key_columns.iter().chain(&options.count_columns).peekable();
        let wanted = match named.peek() {
            Some(_) => format!(" (you have named {})", quote_all(named.map(|name| &name[..]))),
            None => String::new(),
        };
        let numbers = options.meaning.plural();
        match (self.cause, self.widest, self.damage) {
            (Some(cause), ..) | (None, None, Some(cause)) => cause,
            (None, None, None) => "it is empty".to_owned(),
            (None, Some((_, widest)), _)
                if self.has_key && wanted.is_empty() && !self.advice.is_empty() =>
            {
                format!(
                    "no header has a column for counts, and {widest}. {}",
                    self.advice.join(". ")
                )
            }
            (None, Some((2.., widest)), _) if self.has_key => format!(
                "no header has a column for {numbers}{wanted}, and {widest}. {MEANING_QUESTION}. \
                 If each store has a count, name them all"
            ),
            (None, Some((_, widest)), _) => format!(
                "no header has a column for products and one for {numbers}{wanted}, and {widest}. \
                 Name the products with --key-column, or add a header such as `sku,stock`. \
                 {MEANING_QUESTION}"
            ),
        }
    }
}

/// Reads the rows up to the header. If there is none, `search` learns why.
pub(crate) fn find_header(
    rows: &mut dyn TableRows<'_>,
    options: &StockOptions,
    search: &mut HeaderSearch,
) -> Option<TableLayout> {
    let mut title_rows = Vec::new();
    for _ in 0..HEADER_ROWS_MAX {
        let row = rows.next_row().map_err(|cause| search.damage.get_or_insert(cause)).ok()??;
        let names = HeaderNames::new(&row, &options.ignored_columns);
        match read_layout(&names, options) {
            Ok(Some(layout)) => return Some(TableLayout { title_rows, ..layout }),
            Ok(None) => {}
            Err(cause) => _ = search.cause.get_or_insert(cause),
        }
        if search.widest.as_ref().is_none_or(|(len, _)| *len < row.cells.len()) {
            let cells = quote_all(row.cells.iter().map(|(_, cell)| &*cell.text));
            search.widest = Some((row.cells.len(), format!("row {} has {cells}", row.number)));
            search.has_key = find_keys(&names, options).is_ok_and(|keys| !keys.is_empty());
            search.advice = advise_meanings(row.cells.iter().map(|(_, cell)| &*cell.text));
        }
        title_rows.push(row.number);
    }
    None
}

/// Whether a flag names this sheet or location.
pub(crate) fn is_same_name(flag: &str, name: &str) -> bool {
    trim(flag).to_lowercase() == trim(name).to_lowercase()
}

/// Whether a column with this folded name can lower the counts of another one.
pub(crate) fn limits_counts(name: &str) -> bool {
    is_withheld(name) || is_for_sale(name) || is_among(name, OTHER_LOCATION_NAMES)
}

/// Whether a folded name is that of a column which decides the stock.
pub(crate) fn is_known_column(name: &str) -> bool {
    let mut lists = KEY_NAMES.iter().chain(&[COUNT_NAMES, EASTERN_COUNT_NAMES]);
    limits_counts(name) || lists.any(|list| is_among(name, list))
}

/// `None` if the row lacks a column for products or for counts.
fn read_layout(
    names: &HeaderNames<'_>,
    options: &StockOptions,
) -> Result<Option<TableLayout>, String> {
    let keys = find_keys(names, options)?;
    let mut shop = ShopRules::recognise(names, options.count_columns.is_empty());
    if keys.is_empty() && (shop.identity.is_empty() || !options.key_columns.is_empty()) {
        return Ok(None);
    }
    let mut counts = find_counts(names, shop.format, options)?;
    let mut has_location_headers = counts.len() > 1;
    if options.count_columns.is_empty() {
        let stores = names.all(is_store_count);
        let sellable = names.find("sellable");
        if shop.format == ShopFormat::Shopify && counts.is_empty() {
            counts = find_location_headers(names)?;
            has_location_headers = true;
        } else if !stores.is_empty() && counts.first().copied() == sellable {
            shop.sellable = sellable;
            has_location_headers = stores.len() > 1;
            counts = stores;
        }
    }
    if counts.is_empty() {
        return Ok(None);
    }
    if counts.iter().any(|column| keys.contains(column)) {
        return Err("one column cannot have both the products and the counts".to_owned());
    }
    if let Some(name) = options.ignored_columns.iter().find(|it| names.all_named(it).is_empty()) {
        return Err(format!("it has no column {}: correct --ignore-column", quote(name)));
    }
    let adds_columns = has_location_headers
        && (shop.format != ShopFormat::Shopify || !options.count_columns.is_empty());
    if adds_columns {
        check_sum(names, &counts, options)?;
    }
    let location = if has_location_headers {
        None
    } else {
        find_location(names, options)?.filter(|column| !counts.contains(column))
    };
    let width = names.row.cells.last().map_or(0, |(column, _)| column + 1);
    let headers = (0..width).map(|column| names.row.text(column).to_owned()).collect();
    let taken = keys.iter().chain(&counts).chain(&location).copied();
    let count = (!has_location_headers || adds_columns).then_some(counts[0]);
    let unshipped = find_unshipped(names, options, has_location_headers)?;
    let side = SideColumns::new(names, &shop, taken, [count, unshipped], options);
    Ok(Some(TableLayout {
        shop,
        titles: TitleColumn::find(names, &keys, location, options)?,
        title_rows: Vec::new(),
        headers,
        header_width: names.row.width,
        keys,
        counts,
        has_location_headers,
        location,
        side,
    }))
}

/// Empty if one of them is missing.
fn find_keys(names: &HeaderNames<'_>, options: &StockOptions) -> Result<Vec<usize>, String> {
    let only = |columns: Vec<usize>| names.only(&columns, "--key-column");
    if options.key_columns.is_empty() {
        let mut found = KEY_NAMES.iter().map(|list| names.all(|name| is_among(name, list)));
        return only(found.find(|it| !it.is_empty()).unwrap_or_default()).map(Vec::from_iter);
    }
    let named: Result<Option<Vec<usize>>, String> =
        options.key_columns.iter().map(|name| only(names.all_named(name))).collect();
    named.map(Option::unwrap_or_default)
}

/// Square has a column such as `Current Quantity North` for each store.
fn is_store_count(name: &str) -> bool {
    name.starts_with("currentquantity")
        && !is_not_for_sale(name)
        && !is_for_sale(name)
        && name != "currentquantity"
}

/// Refuses to add up columns if another one could not have its effect on the sum.
fn check_sum(
    names: &HeaderNames<'_>,
    counts: &[usize],
    options: &StockOptions,
) -> Result<(), String> {
    let mut others = names.all(|name| is_withheld(name) || is_threshold(name));
    others.extend(find_location(names, options)?);
    let Some(other) = others.into_iter().find(|it| !counts.contains(it)) else { return Ok(()) };
    let header = names.row.text(other);
    Err(format!(
        "the column {} cannot apply to several columns with counts: write one count in each row. \
         If it does not matter, add {}",
        quote(header),
        flag_with("--ignore-column", header)
    ))
}

/// Empty if one of them is missing.
fn find_counts(
    names: &HeaderNames<'_>,
    format: ShopFormat,
    options: &StockOptions,
) -> Result<Vec<usize>, String> {
    if options.count_columns.is_empty() {
        return find_count(names, format).map(Vec::from_iter);
    }
    let only = |name: &String| names.only(&names.all_named(name), "--count-column");
    let named: Result<Option<BTreeSet<usize>>, String> =
        options.count_columns.iter().map(only).collect();
    Ok(named?.into_iter().flatten().collect())
}

fn find_count(names: &HeaderNames<'_>, format: ShopFormat) -> Result<Option<usize>, String> {
    let among = |list: &str| names.all(|name| is_among(name, list));
    let has_withheld = !names.all(is_withheld).is_empty();
    let candidates = match format {
        ShopFormat::BigCommerce => vec![among("currentstocklevel currentstock stocklevel")],
        // Alone, `On hand` would include the units that are sold and not yet shipped.
        ShopFormat::Shopify => {
            vec![among(SHOPIFY_COUNT_NAMES), names.all(|name| has_withheld && is_on_hand(name))]
        }
        ShopFormat::WooCommerce => vec![among("stock")],
        ShopFormat::Wix => vec![among("inventory")],
        ShopFormat::Etsy => vec![among("quantity")],
        ShopFormat::Magento => vec![among("qty"), among(COUNT_NAMES)],
        ShopFormat::Table => {
            // `stock` may be either of `available` and `on hand`, unless a column is subtracted.
            let is_count = |name: &str| {
                is_among(name, COUNT_NAMES) && !is_on_hand(name)
                    || is_for_sale(name) && !has_withheld
            };
            let usual = if names.all(is_for_sale).is_empty() {
                among(COUNT_NAMES)
            } else {
                names.all(is_count)
            };
            let others = [names.all(is_for_sale), names.all(is_on_hand)];
            [[among("unsold"), usual], others].concat()
        }
    };
    let eastern = [among(EASTERN_COUNT_NAMES)];
    let columns = candidates.into_iter().chain(eastern).find(|columns| !columns.is_empty());
    names.only(&columns.unwrap_or_default(), "--count-column")
}

/// With "only available quantities", the header of Shopify ends with the names of the locations.
fn find_location_headers(names: &HeaderNames<'_>) -> Result<Vec<usize>, String> {
    if let Some(column) = names.all(is_on_hand).first() {
        return Err(format!(
            "it has no column `Available`, and {} includes units that are sold and not yet \
             shipped: export all states, or name this column with --count-column",
            quote(names.row.text(*column))
        ));
    }
    // The oldest exports have no columns for customs.
    let sku = names.find("sku").filter(|it| names.find("option3value") == it.checked_sub(1));
    let has_location_rows = names.find("location").is_some() && names.find("incoming").is_some();
    let last_fixed = names.find("coo hscode").or(sku).filter(|_| !has_location_rows);
    let is_location = |(column, name): &&(usize, String)| {
        last_fixed.is_some_and(|last| *column > last)
            && !is_among(name, NO_LOCATION_NAMES)
            && !is_term(names.row.text(*column), name)
    };
    let columns: Vec<usize> = names.folded.iter().filter(is_location).map(|it| it.0).collect();
    if columns.is_empty() {
        return Err("it comes from Shopify, but has no column `Available` or `Variant Inventory \
            Qty`: export the inventory (Products, Inventory, Export) in place of the products"
            .to_owned());
    }
    Ok(columns)
}

/// Words such as those of `West End` only show a term in a header like `sale_end`.
fn is_term(header: &str, name: &str) -> bool {
    find_term_flags(if header.contains('_') { header } else { "" }, name).is_some()
}

fn find_unshipped(
    names: &HeaderNames<'_>,
    options: &StockOptions,
    has_location_headers: bool,
) -> Result<Option<usize>, String> {
    let Some(name) = &options.unshipped_column else { return Ok(None) };
    if has_location_headers {
        return Err("unshipped units cannot come off several columns: write one count in each row"
            .to_owned());
    }
    let missing = || format!("it has no column {}: correct --unshipped-column", quote(name));
    names.only(&names.all_named(name), "--unshipped-column")?.ok_or_else(missing).map(Some)
}

fn find_location(names: &HeaderNames<'_>, options: &StockOptions) -> Result<Option<usize>, String> {
    let only = |columns: Vec<usize>| names.only(&columns, "--location-column");
    let Some(name) = &options.location_column else {
        let usual = only(names.all(|name| is_among(name, LOCATION_NAMES)))?;
        return Ok(usual.or(names.find(OTHER_LOCATION_NAMES)));
    };
    let missing = || format!("it has no column {}: correct --location-column", quote(name));
    only(names.all_named(name))?.ok_or_else(missing).map(Some)
}
