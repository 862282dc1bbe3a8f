//! Reads the products of a file and of its stock file.

use std::collections::{BTreeMap, HashMap};
use std::path::Path;

use sluice_client::{Opening, ProductKey, ProductTerms, TierTerms};
use sluice_protocol::limits::{
    HOLD_MS_MAX, PRODUCT_DRAWS_MAX, PRODUCT_TIERS_MAX, QUANTITY_MAX, SALE_PRODUCTS_MAX, STOCK_MAX,
};
use toml::Spanned;

use super::format::{SaleFileTable, SaleProductTable, SaleTierTable};
use crate::error::DropError;
use crate::file::fields::{EARLY_MS_MAX, FieldReader, parse_count, parse_supply};
use crate::file::{ListedProducts, SheetSource};
use crate::sale::wanted::SaleProduct;
use crate::stock_remarks::StockRemarks;

/// The units of a product. `None` if they are unlimited.
type Supply = Option<u64>;

impl FieldReader<'_> {
    /// Returns the products, and the remarks about the stock file.
    pub(super) fn sale_products(
        &self,
        file: &SaleFileTable,
        folder: Option<&Path>,
    ) -> Result<(Vec<SaleProduct>, StockRemarks), DropError> {
        let each = &file.each_product;
        if let Some(part) = each.contains.keys().next() {
            return Err(self.error(part, "only a single product can contain others"));
        }
        let mut products = Vec::new();
        if let Some(table) = &file.stock_file {
            let why = "this key needs the new form: see `sluice drop convert`";
            if let Some(at) = table.taken_at.as_ref().or(table.delivery_id.as_ref()) {
                return Err(self.error(at, why));
            }
            if table
                .delivery_column
                .as_ref()
                .or(table.quota_column.as_ref())
                .or(table.limit_column.as_ref())
                .is_some()
            {
                let why =
                    "only the new form has other columns than counts: see `sluice drop convert`";
                return Err(self.sheet_error(table, why));
            }
        }
        let table = file.stock_file.as_ref();
        let ListedProducts { rows: listed, mut remarks, .. } =
            self.stock_rows(table, SheetSource::of_folder(folder), &file.products)?;
        remarks.notes.append(&mut remarks.warnings);
        let at = table.and_then(|it| it.path.as_ref()).unwrap_or(&file.sale);
        for row in listed {
            let supply = Some(row.supply.units().map(u64::from));
            products.push(self.sale_product(row.product, at, each, each, supply)?);
        }
        let rows = products.iter().enumerate().map(|(at, it)| (it.key.clone(), at));
        let rows: HashMap<ProductKey, usize> = rows.collect();
        for (name, table) in &file.products {
            let key = self.key(name)?;
            let Some(&at) = rows.get(&key) else {
                products.push(self.sale_product(key, name, table, each, None)?);
                continue;
            };
            if let Some(stock) = &table.stock {
                return Err(
                    self.error(stock, "the stock file has this product too: keep one stock")
                );
            }
            let supply = (!products[at].terms.unlimited).then_some(products[at].stock);
            products[at] = self.sale_product(key, name, table, each, Some(supply))?;
        }
        if products.len() > SALE_PRODUCTS_MAX {
            let message = format!("a sale has at most {SALE_PRODUCTS_MAX} products: divide them");
            return Err(self.error(&file.sale, message));
        }
        for product in &mut products[..rows.len()] {
            product.is_count = remarks.says_free_units;
        }
        Ok((products, remarks))
    }

    /// `listed` comes from the stock file. An error about the whole product is at `at`.
    fn sale_product<T>(
        &self,
        key: ProductKey,
        at: &Spanned<T>,
        own: &SaleProductTable,
        each: &SaleProductTable,
        listed: Option<Supply>,
    ) -> Result<SaleProduct, DropError> {
        let fault = |why: &str| Err(self.error(at, format!("{:?} {why}", key.to_string())));
        let supply = match (listed, self.field(&own.stock, parse_supply)?) {
            (Some(supply), _) | (None, Some(supply)) => supply,
            // The products in a bundle limit it.
            (None, None) if !own.contains.is_empty() => None,
            (None, None) => match self.field(&each.stock, parse_supply)? {
                Some(supply) => supply,
                None => return fault("needs a stock, such as stock = 100"),
            },
        };
        let terms = self.sale_terms(own, self.sale_terms(each, ProductTerms::default())?)?;
        if !terms.schedule().is_valid_for_product() {
            return fault("closes before it opens");
        }
        let mut tiers = self.sale_tiers(each)?;
        for tier in tiers.values_mut().filter(|_| supply.is_none()) {
            *tier = TierTerms { set_aside: 0, set_aside_until_ms: 0, ..*tier };
        }
        tiers.extend(self.sale_tiers(own)?);
        tiers.retain(|_, tier| *tier != TierTerms::default());
        if tiers.len() > PRODUCT_TIERS_MAX {
            return fault(&format!("has more than {PRODUCT_TIERS_MAX} tiers"));
        }
        if supply.is_none() && tiers.values().any(|tier| tier.set_aside > 0) {
            return fault("is unlimited, so it cannot set units aside");
        }
        if own.contains.len() > PRODUCT_DRAWS_MAX {
            return fault(&format!("contains more than {PRODUCT_DRAWS_MAX} products"));
        }
        let mut draws = Vec::new();
        for (name, units) in &own.contains {
            let units = self.value(units, |text| parse_count(text, 1..=QUANTITY_MAX.into()))?;
            draws.push((self.key(name)?, units));
        }
        let late_confirms = self.flag(&own.late_confirms)?.or(self.flag(&each.late_confirms)?);
        Ok(SaleProduct {
            key,
            stock: supply.unwrap_or(0),
            is_count: false,
            terms: ProductTerms { unlimited: supply.is_none(), ..terms },
            late_confirms: late_confirms.unwrap_or(true),
            tiers,
            draws,
        })
    }

    fn sale_terms(
        &self,
        table: &SaleProductTable,
        base: ProductTerms,
    ) -> Result<ProductTerms, DropError> {
        Ok(ProductTerms {
            opens_ms: self
                .time(&table.opens, Opening::Unscheduled.to_field())?
                .unwrap_or(base.opens_ms),
            closes_ms: self.time(&table.closes, 0)?.unwrap_or(base.closes_ms),
            per_user_limit: self.count(&table.limit, u32::MAX)?.unwrap_or(base.per_user_limit),
            hold_ms: self.span(&table.hold, 1..=HOLD_MS_MAX.into())?.unwrap_or(base.hold_ms),
            ..base
        })
    }

    fn sale_tiers(&self, table: &SaleProductTable) -> Result<BTreeMap<u8, TierTerms>, DropError> {
        let tier = |(number, table): (&Spanned<String>, &SaleTierTable)| {
            let terms = TierTerms {
                early_ms: self.span(&table.early, 0..=EARLY_MS_MAX)?.unwrap_or(0),
                per_user_limit: self.count(&table.limit, u32::MAX)?.unwrap_or(0),
                set_aside: self.count(&table.set_aside, STOCK_MAX)?.unwrap_or(0),
                set_aside_until_ms: self.time(&table.set_aside_until, u64::MAX)?.unwrap_or(0),
            };
            if terms.set_aside > 0 && terms.set_aside_until_ms == 0 {
                return Err(self.error(number, "add set_aside_until, which can be \"never\""));
            }
            Ok((self.tier_number(number)?, terms))
        };
        table.tiers.iter().map(tier).collect()
    }
}
