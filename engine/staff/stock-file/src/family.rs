//! Parents and their variants, which may come in any order. A unit belongs to only one of them.

use std::collections::HashMap;

use sluice_input::quote;

use crate::records::{StockRecord, StockRecords};
use crate::shop::{PARENT, ShopFormat, ShopRules};
use crate::table::TableRow;

const NO_PARENT: &str = "the variation may share the stock of its parent, and the file does not \
    have this stock: export the parent and the column `Parent` too, or write a count";

const NO_SHARE: &str = "the variant has no count, while its parent and other variants have one: \
    write a count";

/// The parents and the variants of a table, with the indexes of their records.
#[derive(Debug, Default)]
pub(crate) struct ProductFamilies {
    /// Each name of a parent finds one entry.
    indexes: HashMap<String, usize>,
    parents: Vec<FamilyParent>,
    variants: Vec<FamilyVariant>,
    /// The name of the last parent, if variants belong to the one above them.
    last_parent: String,
}

#[derive(Debug, Default)]
struct FamilyParent {
    /// One for each location.
    records: Vec<usize>,
    has_count: bool,
    has_counted_variant: bool,
    has_uncounted_variant: bool,
}

#[derive(Debug)]
struct FamilyVariant {
    record: usize,
    parent: String,
    has_count: bool,
}

impl ProductFamilies {
    /// `cell` is the text of the count, and `key` that of the product. `record` is `None` for a row
    /// that is left out.
    pub(crate) fn add(
        &mut self,
        shop: &ShopRules,
        row: &TableRow<'_>,
        [key, cell]: [&str; 2],
        record: Option<usize>,
    ) {
        let [sku, id, mut parent] = [shop.sku, shop.id, shop.parent].map(|it| row.text_of(it));
        let (is_variant, names) = match shop.format {
            ShopFormat::WooCommerce if shop.is_kind(row, "variable variable-subscription") => {
                (false, [sku.to_owned(), format!("id:{id}")])
            }
            ShopFormat::WooCommerce if shop.is_kind(row, "variation subscription_variation") => {
                (true, Default::default())
            }
            ShopFormat::BigCommerce if shop.is_kind(row, "product") => {
                self.last_parent =
                    if key.is_empty() { format!("row {}", row.number) } else { key.to_owned() };
                (false, [self.last_parent.clone(), String::new()])
            }
            ShopFormat::BigCommerce if shop.is_kind(row, "sku variant") => {
                parent = &self.last_parent;
                (true, Default::default())
            }
            ShopFormat::Wix if record.is_some() => {
                (shop.is_kind(row, "variant"), [parent.to_owned(), String::new()])
            }
            ShopFormat::Table if shop.parent.is_some() => {
                (!["", "0", key, id].contains(&parent), [key.to_owned(), id.to_owned()])
            }
            _ => return,
        };
        let has_count = cell.contains(|c: char| c.is_ascii_digit());
        if is_variant {
            let variant = |record| FamilyVariant { record, parent: parent.to_owned(), has_count };
            self.variants.extend(record.map(variant));
            return;
        }
        let index = self.indexes.get(&names[0]).copied().unwrap_or(self.parents.len());
        if index == self.parents.len() {
            self.parents.push(FamilyParent::default());
        }
        self.indexes.extend(names.into_iter().filter(|it| !it.is_empty()).map(|it| (it, index)));
        self.parents[index].records.extend(record);
        self.parents[index].has_count |= has_count;
    }

    /// Removes the records whose units another one has.
    pub(crate) fn resolve(mut self, records: &mut StockRecords) {
        for variant in &self.variants {
            if let Some(index) = self.indexes.get(&variant.parent) {
                self.parents[*index].has_counted_variant |= variant.has_count;
                self.parents[*index].has_uncounted_variant |= !variant.has_count;
            }
        }
        // Only WooCommerce keeps the stock of a parent apart from that of its variations.
        let is_apart = records.layout.shop.format == ShopFormat::WooCommerce;
        let is_shared = |parent: &FamilyParent| {
            parent.has_count
                && parent.has_uncounted_variant
                && (is_apart || !parent.has_counted_variant)
        };
        let mut causes = HashMap::new();
        for parent in self.parents.iter().filter(|parent| !is_shared(parent)) {
            if parent.has_counted_variant || parent.has_uncounted_variant {
                causes.extend(parent.records.iter().map(|record| (*record, PARENT.to_owned())));
            }
        }
        for variant in self.variants.iter().filter(|variant| !variant.has_count) {
            let StockRecord { count, .. } = &mut records.list[variant.record];
            match self.indexes.get(&variant.parent).map(|index| &self.parents[*index]) {
                Some(parent) if is_shared(parent) => {
                    let name = quote(&variant.parent);
                    let cause = format!("a variant that shares the stock of {name}: sell that");
                    causes.insert(variant.record, cause);
                }
                Some(parent) if parent.has_count && *count == Ok(None) => {
                    *count = Err(NO_SHARE.into());
                }
                None if is_apart && !matches!(count, Ok(Some(_))) => *count = Err(NO_PARENT.into()),
                _ => {}
            }
        }
        let mut indexes = 0..;
        records.list.retain(|record| {
            let cause = indexes.next().and_then(|index| causes.get(&index));
            cause.inspect(|cause| records.left_out.push(record.row, cause)).is_none()
        });
        records.left_out.groups.iter_mut().for_each(|(_, rows)| rows.sort_unstable());
    }
}
