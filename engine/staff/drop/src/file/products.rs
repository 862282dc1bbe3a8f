//! Reads the products and the capacities of a file, with the numbers of its stock file.

use std::collections::{BTreeMap, HashMap};

use sluice_client::ProductKey;
use sluice_protocol::drops::{AddedOffer, NEVER, NO_QUOTA, OfferTerms, OfferTier, TITLE_MAX};
use sluice_protocol::limits::{
    HOLD_MS_MAX, PRODUCT_DRAWS_MAX, PRODUCT_TIERS_MAX, QUANTITY_MAX, SALE_PRODUCTS_MAX, STOCK_MAX,
};
use sluice_stock_file::{ColumnMeaning, StockRow, Supply};
use toml::{Spanned, Value};

use super::fields::{EARLY_MS_MAX, FieldReader, parse_count, parse_supply};
use super::format::{DropFileTable, FileField, FileValue, ProductTable, TierTable};
use super::stock_file::{ListedProducts, SheetSource};
use crate::error::DropError;
use crate::presale::{PresalePart, SHARE_OF_UNLIMITED};
use crate::stock_remarks::StockRemarks;
use crate::wanted::{WantedDelivery, WantedProduct, WantedStock};

/// The tables from which a product has its terms.
#[derive(Clone, Copy)]
struct ProductTables<'a> {
    own: &'a ProductTable,
    each: &'a ProductTable,
}

impl<'a> ProductTables<'a> {
    fn get(self, field: fn(&ProductTable) -> &FileField) -> &'a FileField {
        field(if field(self.own).is_some() { self.own } else { self.each })
    }
}

/// What the row of a stock file says about a product.
#[derive(Clone, Copy, Default)]
struct ListedNumbers {
    count: Option<WantedStock>,
    has_delivery: bool,
    quota: Option<Supply>,
    limit: Option<u32>,
}

impl ListedNumbers {
    fn of(row: &StockRow, meaning: ColumnMeaning, taken_ms: Option<u64>) -> Self {
        let count = match row.supply.units() {
            Some(units) => WantedStock::Count { units, taken_ms },
            None => WantedStock::Unlimited,
        };
        Self {
            count: (meaning == ColumnMeaning::Count).then_some(count),
            has_delivery: meaning == ColumnMeaning::Delivery,
            quota: row.quota,
            limit: row.limit,
        }
    }
}

/// The products of a file, and what only its stock file says.
pub(super) struct FileProducts {
    pub(super) products: Vec<WantedProduct>,
    pub(super) deliveries: HashMap<ProductKey, Vec<WantedDelivery>>,
    pub(super) remarks: StockRemarks,
}

impl FieldReader<'_> {
    pub(super) fn products(
        &self,
        file: &DropFileTable,
        source: SheetSource<'_>,
    ) -> Result<FileProducts, DropError> {
        let each = &file.each_product;
        let empty = &ProductTable::default();
        if let Some(part) = each.contains.keys().next() {
            return Err(self.error(part, "only a single product can contain others"));
        }
        if let Some(title) = &each.title {
            return Err(self.error(title, "only a single product can have a title"));
        }
        let table = file.stock_file.as_ref();
        let id = table.map_or(Ok(None), |it| self.delivery_id(it))?;
        let ListedProducts { rows, meaning, mut remarks } =
            self.stock_rows(table, source, &file.products)?;
        let taken_ms = table.map_or(Ok(None), |it| self.time(&it.taken_at, NEVER))?;
        let numbers =
            rows.iter().map(|row| (&row.product, ListedNumbers::of(row, meaning, taken_ms)));
        let mut listed: HashMap<_, _> = numbers.collect();
        let mut products = Vec::new();
        for (name, own) in &file.products {
            let key = self.key(name)?;
            let numbers = listed.remove(&key).unwrap_or_default();
            products.push(self.product(&key, name, ProductTables { own, each }, numbers)?);
        }
        for (name, value) in &file.capacities {
            if file.products.contains_key(name) {
                return Err(self.error(name, "[products] has this name too: keep one of them"));
            }
            let key = self.key(name)?;
            let tables = ProductTables { own: &self.capacity(value)?, each: empty };
            let product =
                self.product(&key, name, tables, listed.remove(&key).unwrap_or_default())?;
            products.push(WantedProduct { is_capacity: true, ..product });
        }
        let at = table.and_then(|it| it.path.as_ref()).unwrap_or(&file.drop);
        for StockRow { product: key, .. } in &rows {
            let Some(numbers) = listed.get(key) else { continue };
            products.push(self.product(key, at, ProductTables { own: empty, each }, *numbers)?);
        }
        if products.len() > SALE_PRODUCTS_MAX {
            let message = format!("a drop has at most {SALE_PRODUCTS_MAX} products: divide them");
            return Err(self.error(at, message));
        }
        for product in products.iter_mut().filter(|product| product.title.is_none()) {
            product.title = remarks.titles.remove(&product.key);
        }
        let delivered = rows.iter().filter_map(|row| {
            let delivery = WantedDelivery { id: id.clone()?, units: row.supply.units()? };
            Some((row.product.clone(), vec![delivery]))
        });
        Ok(FileProducts { products, deliveries: delivered.collect(), remarks })
    }

    fn capacity(&self, value: &FileValue) -> Result<ProductTable, DropError> {
        let Value::Table(mut table) = value.get_ref().clone() else {
            return Ok(ProductTable { stock: Some(value.clone()), ..ProductTable::default() });
        };
        let take = |key| table.remove(key).map(|field| Spanned::new(value.span(), field));
        let [stock, quota, limit] = ["stock", "quota", "limit"].map(take);
        if !table.is_empty() {
            return Err(self.error(value, "a capacity has only the keys stock, quota and limit"));
        }
        Ok(ProductTable { quota, stock, limit, ..ProductTable::default() })
    }

    /// An error about the whole product is at `at`.
    fn product<T>(
        &self,
        key: &ProductKey,
        at: &Spanned<T>,
        tables: ProductTables<'_>,
        listed: ListedNumbers,
    ) -> Result<WantedProduct, DropError> {
        let fault = |why: &str| Err(self.error(at, format!("{:?} {why}", key.to_string())));
        let own = tables.own;
        let count = listed.count;
        for (field, is_listed, what) in [
            (&own.stock, count.is_some(), "stock"),
            (&own.quota, listed.quota.is_some(), "quota"),
            (&own.limit, listed.limit.is_some(), "limit"),
        ] {
            if let Some(at) = field.as_ref().filter(|_| is_listed) {
                return Err(
                    self.error(at, format!("the stock file has this product too: keep one {what}"))
                );
            }
        }
        // The products in a bundle limit it.
        let field = if own.contains.is_empty() { tables.get(|it| &it.stock) } else { &own.stock };
        let supply = self.field(field, parse_supply)?;
        if let Some(at) = field.as_ref().filter(|_| listed.has_delivery) {
            return Err(self.error(at, format!("{key} gets a delivery, so remove this total")));
        }
        let stock =
            count.or(supply.map(|it| it.map_or(WantedStock::Unlimited, WantedStock::Total)));
        let offer = self.offer(tables, listed, stock.and_then(WantedStock::units))?;
        if offer.closes_after_ms.is_some_and(|closes_ms| closes_ms <= offer.opens_after_ms) {
            return fault("closes before it opens");
        }
        let is_unlimited = stock == Some(WantedStock::Unlimited);
        if is_unlimited && offer.added.presale_percent > 0 && offer.presale.is_none() {
            return fault(SHARE_OF_UNLIMITED);
        }
        if offer.tiers.len() > PRODUCT_TIERS_MAX {
            return fault(&format!("has more than {PRODUCT_TIERS_MAX} tiers"));
        }
        if offer.tiers.values().map(|tier| tier.set_aside).sum::<u64>() > offer.quota {
            return fault("sets more units aside than its quota has");
        }
        if own.contains.len() > PRODUCT_DRAWS_MAX {
            return fault(&format!("contains more than {PRODUCT_DRAWS_MAX} products"));
        }
        let mut contains = Vec::new();
        for (name, units) in &own.contains {
            let units = self.value(units, |text| parse_count(text, 1..=QUANTITY_MAX.into()))?;
            contains.push((self.key(name)?, units));
        }
        let title = self.field(&own.title, parse_title)?;
        Ok(WantedProduct { key: key.clone(), title, offer, stock, contains, is_capacity: false })
    }

    fn offer(
        &self,
        tables: ProductTables<'_>,
        listed: ListedNumbers,
        stock: Option<u64>,
    ) -> Result<OfferTerms, DropError> {
        let quota = self.field(tables.get(|it| &it.quota), parse_quota)?.flatten();
        let quota = listed.quota.map_or(quota, |it| it.units().map(u64::from));
        // The parts of a bundle have their own shares.
        let inherits_share = tables.own.contains.is_empty() || quota.or(stock).is_some();
        let presale =
            if inherits_share { tables.get(|it| &it.presale) } else { &tables.own.presale };
        let defaults = OfferTerms::new(quota.unwrap_or(NO_QUOTA));
        let hold_ms = self.span(tables.get(|it| &it.hold), 1..=HOLD_MS_MAX.into())?;
        let opens_after_ms = self.span(tables.get(|it| &it.opens_after), 0..=EARLY_MS_MAX)?;
        let mut tiers = self.tiers(tables.each)?;
        tiers.extend(self.tiers(tables.own)?);
        tiers.retain(|_, tier| *tier != OfferTier::default());
        let mut offer = OfferTerms {
            added: AddedOffer::default(),
            quota: defaults.quota,
            presale: None,
            limit: listed.limit.or(self.limit(tables.get(|it| &it.limit), u32::MAX)?).unwrap_or(0),
            hold_ms: hold_ms.unwrap_or(defaults.hold_ms),
            allows_late_confirms: self.flag(tables.get(|it| &it.late_confirms))?.unwrap_or(true),
            opens_after_ms: opens_after_ms.unwrap_or(0),
            closes_after_ms: match tables.get(|it| &it.closes_after) {
                Some(value) if value.get_ref().as_str() == Some("never") => None,
                field => self.span(field, 0..=EARLY_MS_MAX)?,
            },
            tiers,
        };
        let presale = self.field(presale, parse_presale)?.unwrap_or_default();
        presale.within(quota.or(stock)).put_into_offer(&mut offer);
        Ok(offer)
    }

    fn tiers(&self, table: &ProductTable) -> Result<BTreeMap<u8, OfferTier>, DropError> {
        let tier = |(number, table): (&Spanned<String>, &TierTable)| {
            let set_aside = self.count(&table.set_aside, STOCK_MAX)?.unwrap_or(0);
            let set_aside_ms = self.span(&table.set_aside_for, 0..=EARLY_MS_MAX)?;
            let limit = self.field(&table.limit, |text| parse_count(text, 1..=u32::MAX.into()))?;
            let terms = OfferTier {
                early_ms: self.span(&table.early, 0..=EARLY_MS_MAX)?.unwrap_or(0),
                limit: limit.unwrap_or(0),
                set_aside,
                set_aside_ms: set_aside_ms.filter(|_| set_aside > 0),
            };
            Ok((self.tier_number(number)?, terms))
        };
        table.tiers.iter().map(tier).collect()
    }
}

pub(super) fn parse_title(text: &str) -> Result<String, String> {
    if text.len() > TITLE_MAX || text.contains(sluice_input::is_unprintable) {
        return Err(format!("a title is one line of up to {TITLE_MAX} bytes"));
    }
    Ok(text.trim().to_owned())
}

pub(super) fn parse_quota(text: &str) -> Result<Option<u64>, String> {
    if matches!(text, "none" | "unlimited") {
        return Ok(None);
    }
    parse_count(text, 0..=STOCK_MAX).map(Some)
}

/// Reads units, or a percentage.
pub(super) fn parse_presale(text: &str) -> Result<PresalePart, String> {
    let Some(percent) = text.trim().strip_suffix('%') else {
        return Ok(PresalePart { units: parse_quota(text)?, percent: 0 });
    };
    let percent: u8 = parse_count(percent.trim(), 0..=100)?;
    Ok(PresalePart { units: (percent == 0).then_some(0), percent })
}
