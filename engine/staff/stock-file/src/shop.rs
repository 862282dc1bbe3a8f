//! Recognises the program that has exported a table, and applies its rules to a row.
//!
//! A product is unlimited only if the file says so, or if the shop sells it without counting it.

use sluice_input::{is_unprintable, quote};

use crate::header::HeaderNames;
use crate::table::TableRow;
use crate::words::{fold_name, is_among, read_status};

/// The longest name of a product.
const NAME_LEN_MAX: usize = 128;

/// The end of a name that was cut: `~` and the checksum of the whole name.
const CHECKSUM_LEN: usize = 9;

pub(crate) const PARENT: &str = "a parent, whose variants or parts have the stock";

/// The program that has exported a table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum ShopFormat {
    #[default]
    Table,
    Shopify,
    WooCommerce,
    Magento,
    Etsy,
    Wix,
    BigCommerce,
}

impl ShopFormat {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Table => "table",
            Self::Shopify => "shopify",
            Self::WooCommerce => "woocommerce",
            Self::Magento => "magento",
            Self::Etsy => "etsy",
            Self::Wix => "wix",
            Self::BigCommerce => "bigcommerce",
        }
    }
}

/// What the rules of a shop say about a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RowRule {
    /// The row is no product, but this.
    Skip(&'static str),
    /// Its cell has the count.
    Count,
    /// Its cell has a count, which the shop does not keep up to date.
    UntrackedCount,
    Unlimited,
    /// The shop sells none of its units.
    OutOfStock,
}

/// A format, with the columns that its rules need.
#[derive(Debug, Default)]
pub(crate) struct ShopRules {
    pub(crate) format: ShopFormat,
    pub(crate) sku: Option<usize>,
    pub(crate) id: Option<usize>,
    /// The column by which a variant names its parent.
    pub(crate) parent: Option<usize>,
    pub(crate) store_view: Option<usize>,
    /// The columns by which the shop tells its products apart without SKUs.
    pub(crate) identity: Vec<usize>,
    /// Square's `Sellable`, which is a yes or a no, and no count.
    pub(crate) sellable: Option<usize>,
    /// How BigCommerce counts the product whose rows are being read.
    tracking: String,
    kind: Option<usize>,
    in_stock: Option<usize>,
    tracker: Option<usize>,
    /// `On hand (current)` and `On hand (new)`.
    on_hand: Option<(usize, usize)>,
    /// `manage_stock` and `use_config_manage_stock`.
    manages: Option<(usize, usize)>,
}

impl ShopRules {
    /// `has_own_count` says that no flag names the column with the counts.
    pub(crate) fn recognise(names: &HeaderNames<'_>, has_own_count: bool) -> Self {
        let find = |list: &str| names.find(list);
        let numbered = |stems: &str, end: &str| {
            let is_option = |name: &str| {
                let numbered = name.strip_suffix(end).unwrap_or_default();
                is_among(numbered.trim_end_matches(|c: char| c.is_ascii_digit()), stems)
            };
            names.all(is_option)
        };
        let handle = find("handle urlhandle handleid");
        let kind = find("producttype type typeid");
        let rules = Self { sku: find("sku variantsku"), id: find("id"), kind, ..Self::default() };
        if let (Some(handle), Some(kind)) = (handle, find("fieldtype")) {
            let options = numbered("productoptiondescription productoptionchoices", "");
            let identity = [vec![handle], options].concat();
            let kind = Some(kind);
            return Self { format: ShopFormat::Wix, parent: Some(handle), identity, kind, ..rules };
        }
        let by_id = find("productid").and(find("currentstocklevel"));
        let older = find("productcodesku").or(by_id).and(find("itemtype"));
        if let kind @ Some(_) = older.or(find("inventorytracking").and(find("item"))) {
            let tracker = find("trackinventory inventorytracking");
            return Self { format: ShopFormat::BigCommerce, kind, tracker, ..rules };
        }
        let tracker = find("variantinventorytracker inventorytracker");
        if let (Some(handle), Some(_)) =
            (handle, find("option1value variantinventoryqty").or(tracker))
        {
            let identity = [vec![handle], numbered("option", "value")].concat();
            let on_hand = find("onhandcurrent").zip(find("onhandnew"));
            let (tracker, on_hand) = if has_own_count { (tracker, on_hand) } else { (None, None) };
            return Self { format: ShopFormat::Shopify, identity, tracker, on_hand, ..rules };
        }
        if let [kind @ Some(_), in_stock @ Some(_), Some(_)] =
            ["type", "instock", "stock"].map(find)
        {
            let parent = find("parent");
            let identity = Vec::from_iter(find("id name"));
            let format = ShopFormat::WooCommerce;
            return Self { format, kind, in_stock, parent, identity, ..rules };
        }
        let in_stock = find("sourcecode sourceid").and(find("status")).or(find("isinstock"));
        if in_stock.or(find("storeviewcode attributesetcode attributeset")).is_some() {
            let manages = find("managestock").zip(find("useconfigmanagestock"));
            let store_view = find("storeviewcode store");
            return Self { format: ShopFormat::Magento, in_stock, manages, store_view, ..rules };
        }
        if let [Some(title), Some(_)] = ["title", "quantity"].map(find)
            && (find("currencycode variation1values").is_some() || names.row.text(title) == "TITLE")
        {
            return Self { format: ShopFormat::Etsy, identity: vec![title], ..rules };
        }
        Self { parent: find("parent parentsku parentid"), ..rules }
    }

    /// The columns that the rules read.
    pub(crate) fn columns(&self) -> impl Iterator<Item = usize> {
        [self.parent, self.store_view, self.in_stock, self.sellable].into_iter().flatten()
    }

    /// Call it for each row. The variants of BigCommerce follow their product, and lack its terms.
    pub(crate) fn begin_row(&mut self, row: &TableRow<'_>) {
        if self.format == ShopFormat::BigCommerce && self.is_kind(row, "product") {
            self.tracking = fold_name(row.text_of(self.tracker));
        }
    }

    /// `cell` is the text of the count. An error says why the row is unclear.
    pub(crate) fn rule(&self, row: &TableRow<'_>, cell: &str) -> Result<RowRule, String> {
        match self.format {
            ShopFormat::Table if self.is_kind(row, "configurable") => Ok(RowRule::Skip(PARENT)),
            ShopFormat::Table | ShopFormat::Etsy => sellable_rule(row.value_of(self.sellable)?),
            ShopFormat::BigCommerce => Ok(self.bigcommerce_rule(row, cell)),
            ShopFormat::Shopify => self.shopify_rule(row, cell),
            ShopFormat::WooCommerce => self.woocommerce_rule(row, cell),
            ShopFormat::Magento => self.magento_rule(row, cell),
            ShopFormat::Wix => Ok(self.wix_rule(row, cell)),
        }
    }

    /// Whether the type of a row, such as `simple, virtual`, has one of these words.
    pub(crate) fn is_kind(&self, row: &TableRow<'_>, words: &str) -> bool {
        let mut kinds = row.text_of(self.kind).split([',', ' ']);
        kinds.any(|kind| words.split(' ').any(|word| word.eq_ignore_ascii_case(kind)))
    }

    /// The name of a row without its SKU, such as `tin-robot/Red`.
    pub(crate) fn make_name(&self, row: &TableRow<'_>) -> Option<Box<str>> {
        let (first, mut options) = self.identity.split_first()?;
        let first = row.value(*first).ok().filter(|text| !text.is_empty())?;
        // The row of a product of Wix lists all its choices.
        if self.format == ShopFormat::Wix && !self.is_kind(row, "variant") {
            options = &[];
        }
        let prefix = if self.id == self.identity.first().copied() { "id:" } else { "" };
        let mut name = format!("{prefix}{first}");
        for option in options.iter().map(|column| row.text(*column)).filter(|it| !it.is_empty()) {
            name.extend(["/", option]);
        }
        let mut name = name.replace(is_unprintable, " ");
        if name.len() > NAME_LEN_MAX {
            let checksum = crc32fast::hash(name.as_bytes());
            let fits = |len: &usize| name.is_char_boundary(*len);
            name.truncate((0..=NAME_LEN_MAX - CHECKSUM_LEN).rfind(fits).unwrap_or(0));
            name += &format!("~{checksum:08x}");
        }
        Some(name.into())
    }

    fn shopify_rule(&self, row: &TableRow<'_>, cell: &str) -> Result<RowRule, String> {
        let option = row.text_of(self.identity.get(1).copied());
        if [cell, option, row.text_of(self.sku)] == [""; 3] {
            return Ok(RowRule::Skip("a further picture of a product"));
        }
        if self
            .on_hand
            .is_some_and(|(current, new)| !["", row.text(current)].contains(&row.text(new)))
        {
            return Err("`On hand (new)` was edited, and `Available` does not show this: import \
                the file into Shopify, and export it again"
                .to_owned());
        }
        Ok(match self.tracker.map(|column| row.text(column)) {
            Some("") if matches!(cell, "" | "0") || cell.starts_with('-') => RowRule::Unlimited,
            Some("") if cell != "unlimited" => RowRule::UntrackedCount,
            _ => RowRule::Count,
        })
    }

    fn woocommerce_rule(&self, row: &TableRow<'_>, cell: &str) -> Result<RowRule, String> {
        if self.is_kind(row, "external") {
            return Ok(RowRule::Skip("a product that another shop sells"));
        }
        let is_variable = self.is_kind(row, "variable variable-subscription");
        if self.is_kind(row, "grouped") || is_variable && cell.is_empty() {
            return Ok(RowRule::Skip(PARENT));
        }
        Ok(match row.value_of(self.in_stock)? {
            "backorder" if cell.is_empty() => RowRule::OutOfStock,
            "backorder" => RowRule::Count,
            "" if !cell.is_empty() => RowRule::Count,
            status if !is_in_stock(status)? => RowRule::OutOfStock,
            _ if cell.is_empty() => RowRule::Unlimited,
            _ => RowRule::Count,
        })
    }

    fn magento_rule(&self, row: &TableRow<'_>, cell: &str) -> Result<RowRule, String> {
        if self.is_kind(row, "configurable grouped bundle") {
            return Ok(RowRule::Skip(PARENT));
        }
        let has_details = !matches!(row.text_of(self.store_view), "" | "admin")
            || [self.sku, self.kind]
                .into_iter()
                .flatten()
                .any(|column| row.text(column).is_empty());
        if has_details && cell.is_empty() {
            return Ok(RowRule::Skip("a store view or further details of a product"));
        }
        let manages = self.manages.map(|(own, by_config)| [row.text(own), row.text(by_config)]);
        if manages == Some(["0", "0"]) {
            return Ok(RowRule::Unlimited);
        }
        Ok(match row.value_of(self.in_stock)? {
            status if !status.is_empty() && !is_in_stock(status)? => RowRule::OutOfStock,
            _ => RowRule::Count,
        })
    }

    fn bigcommerce_rule(&self, row: &TableRow<'_>, cell: &str) -> RowRule {
        let is_product = self.is_kind(row, "product");
        match &self.tracking[..] {
            _ if self.is_kind(row, "rule image video") => RowRule::Skip("a detail of a product"),
            "byproduct" | "product" if !is_product => {
                RowRule::Skip("a variant that shares the stock of its product: sell that")
            }
            "byoption" | "variant" if is_product => RowRule::Skip(PARENT),
            "none" if matches!(cell, "" | "0") => RowRule::Unlimited,
            _ => RowRule::Count,
        }
    }

    fn wix_rule(&self, row: &TableRow<'_>, cell: &str) -> RowRule {
        match &fold_name(cell)[..] {
            _ if self.is_kind(row, "media") => RowRule::Skip("a picture of a product"),
            "instock" => RowRule::Unlimited,
            "outofstock" => RowRule::OutOfStock,
            _ => RowRule::Count,
        }
    }
}

fn sellable_rule(cell: &str) -> Result<RowRule, String> {
    match read_status(cell).filter(|_| !cell.contains(char::is_numeric)) {
        Some(false) => Ok(RowRule::OutOfStock),
        None if !cell.is_empty() => Err(format!(
            "`Sellable` is {}: write Y or N. If it has the counts, name it with --count-column",
            quote(cell)
        )),
        _ => Ok(RowRule::Count),
    }
}

fn is_in_stock(cell: &str) -> Result<bool, String> {
    read_status(cell).ok_or_else(|| format!("the status {} is unclear: write 1 or 0", quote(cell)))
}
