//! Compares a stock file with the ledger, and finds each row that the ledger would refuse. It only
//! reads. Others may change the ledger afterwards, so the ledger checks each request again.

use std::collections::HashMap;

use sluice_client::{
    Client, Lookup, NOT_SCHEDULED, Product, ProductId, ProductKey, ProductTerms, TermsChange,
};
use sluice_protocol::limits::SALE_PRODUCTS_MAX;
use sluice_stock_file::{FILE_PRODUCTS_MAX, RowRemarks, StockFile, StockRow};

use super::attempt::{AttemptOrigin, ImportAttempt};
use super::progress::{CHUNK_LEN, ImportProgress};
use crate::command::input::file::usage_error;
use crate::command::input::time::Utc;
use crate::command::output::{CommandError, grouped};

/// The opening time of a new unlimited product until it is in its sale. It has no count that would
/// keep buyers away meanwhile. No other product has this time, so a repeat recognises it.
pub(super) const AWAITING_SALE_MS: u64 = NOT_SCHEDULED - 1;

/// What all products of an import get beside their counts.
#[derive(Clone, Copy, Debug)]
pub(super) struct ImportTarget<'a> {
    pub(super) sale: Option<&'a str>,
    pub(super) terms: TermsChange,
}

impl ImportTarget<'_> {
    /// The terms to set on a product that has this opening time.
    pub(super) fn terms_for(&self, opens_ms: u64) -> TermsChange {
        let opens_ms = self.terms.opens_ms.or((opens_ms == AWAITING_SALE_MS).then_some(0));
        TermsChange { opens_ms, ..self.terms }
    }
}

/// What an import needs to know about a product of the ledger.
#[derive(Clone, Copy, Debug)]
pub(super) struct KnownProduct {
    pub(super) id: ProductId,
    pub(super) unsold: u64,
    pub(super) held: u64,
    pub(super) terms: ProductTerms,
    pub(super) counted_ms: u64,
    sold: u64,
    hold_age_ms_max: u32,
    is_sealed: bool,
    is_retired: bool,
    has_name: bool,
}

impl From<Product> for KnownProduct {
    fn from(product: Product) -> Self {
        let Product { id, held, terms, sold, counted_ms, hold_age_ms_max, .. } = product;
        let (is_sealed, is_retired) = (product.sealed, product.retired);
        let (unsold, has_name) = (product.free + held - product.shortfall, product.name.is_some());
        Self {
            id,
            unsold,
            held,
            terms,
            sold,
            counted_ms,
            hold_age_ms_max,
            is_sealed,
            is_retired,
            has_name,
        }
    }
}

/// What an import does with one product.
#[derive(Debug)]
pub(super) struct ProductStep<'a> {
    pub(super) row: &'a StockRow,
    /// `None` if the import creates it.
    pub(super) known: Option<KnownProduct>,
    /// The count to set. `None` if the product is unlimited, or has a newer count.
    pub(super) units: Option<u32>,
}

/// An import that the ledger would accept.
#[derive(Debug)]
pub(super) struct ImportPlan<'a> {
    pub(super) steps: Vec<ProductStep<'a>>,
    pub(super) target: ImportTarget<'a>,
    /// Those of the file, and those about the ledger.
    pub(super) notes: RowRemarks,
}

/// Returns the plan, or the rows that prevent it.
pub(super) async fn check<'a>(
    client: &Client,
    file: &'a StockFile,
    attempt: &ImportAttempt,
    target: ImportTarget<'a>,
) -> Result<Result<ImportPlan<'a>, RowRemarks>, CommandError> {
    let sales = read_sales(client, target.sale).await?;
    let known = find_all(client, &file.products).await?;
    let has_this_count = |product: &KnownProduct| product.counted_ms == attempt.moment_ms;
    let mut rules = LedgerRules {
        attempt,
        target,
        is_repeat: match attempt.origin {
            AttemptOrigin::Flags => known.iter().flatten().any(has_this_count),
            origin => origin == AttemptOrigin::Resumed,
        },
        remembered_ms: read_remembered_ms(client, &known, attempt).await?,
        sales: &sales,
        rows: HashMap::new(),
        notes: file.notes.clone(),
    };
    let (mut steps, mut faults) = (Vec::with_capacity(known.len()), RowRemarks::default());
    for (row, known) in file.products.iter().zip(known) {
        match known.map(|product| rules.step(row, product)) {
            None => steps.push(ProductStep { row, known, units: row.supply.units() }),
            Some(Ok(step)) => steps.extend(step),
            Some(Err(cause)) => {
                faults.push(row.row, format!("{:?} {cause}", row.product.to_string()));
            }
        }
    }
    if faults.count > 0 {
        return Ok(Err(faults));
    }
    check_sale_size(&steps, &sales, target.sale)?;
    check_ledger_size(client, steps.iter().filter(|step| step.known.is_none()).count()).await?;
    Ok(Ok(ImportPlan { steps, target, notes: rules.notes }))
}

struct LedgerRules<'a, 'b> {
    attempt: &'b ImportAttempt,
    target: ImportTarget<'a>,
    is_repeat: bool,
    /// The ledger may have forgotten the sales before this time.
    remembered_ms: u64,
    sales: &'b HashMap<ProductId, String>,
    /// The row that has found each product.
    rows: HashMap<ProductId, u32>,
    notes: RowRemarks,
}

impl<'a> LedgerRules<'a, '_> {
    /// `None` if the row is left out. An error is the rest of a sentence about the product.
    fn step(
        &mut self,
        row: &'a StockRow,
        product: KnownProduct,
    ) -> Result<Option<ProductStep<'a>>, String> {
        let (key, units) = (&row.product, row.supply.units());
        if key.text().is_none() && product.has_name {
            return Err("is the ledger's number for a product with a name: write that name, or \
                give this product another SKU"
                .to_owned());
        } else if let Some(other) = self.rows.insert(product.id, row.row) {
            return Err(format!(
                "and row {other} both find product {}: delete one of the rows, or give a text with \
                leading zeros its own product with `sluice product put --reuse-name`",
                product.id
            ));
        }
        let is_done = self.is_repeat && product.counted_ms == self.attempt.moment_ms;
        if product.is_retired && (is_done || units == Some(0)) {
            self.notes.push(row.row, "the product is retired, and is left out");
            return Ok(None);
        } else if product.is_retired {
            return Err(
                "is retired: delete the row, or give a name to a new product with `sluice \
                product put --reuse-name`"
                    .to_owned(),
            );
        } else if product.terms.unlimited != units.is_none() {
            let [has, word] = match units {
                Some(_) => ["unlimited stock", "`unlimited`"],
                None => ["limited stock", "a count"],
            };
            return Err(format!("has {has}, which cannot change: write {word}, or delete the row"));
        }
        if key.text().is_some() && !product.has_name {
            self.notes.push(row.row, format!("{key:?} finds the older product {}", product.id));
        }
        self.check_target(&product)?;
        let units = match units {
            Some(units) if self.needs_count(row.row, &product, units)? => Some(units),
            _ => None,
        };
        Ok(Some(ProductStep { row, known: Some(product), units }))
    }

    fn needs_count(
        &mut self,
        row: u32,
        product: &KnownProduct,
        units: u32,
    ) -> Result<bool, String> {
        let (moment_ms, counted_ms) = (self.attempt.moment_ms, product.counted_ms);
        if counted_ms > moment_ms && self.attempt.has_chosen_moment() && !self.is_repeat {
            return Err(format!(
                "was counted at {}, which is after --taken-at: use a newer file, or delete the row",
                Utc(counted_ms)
            ));
        } else if counted_ms > moment_ms {
            self.notes.push(row, "the product has got a newer count meanwhile, and keeps it");
            return Ok(false);
        } else if product.sold > 0 && moment_ms < self.remembered_ms {
            return Err(format!(
                "has sales, and the ledger remembers them only since {}: use a newer count",
                Utc(self.remembered_ms)
            ));
        }
        // In a repeat, the difference is what was sold since the first attempt has checked this.
        // Only the ledger knows the sales since a chosen moment. It would subtract them from a
        // lowered count again.
        let (maybe_sold, advice) = match self.attempt.has_chosen_moment() {
            true => (product.sold, "count it again"),
            false => (0, "lower the count"),
        };
        if product.is_sealed && u64::from(units) > product.unsold + maybe_sold && !self.is_repeat {
            return Err(format!(
                "is sealed, and cannot grow beyond its {} unsold units: {advice}, or delete the row",
                grouped(product.unsold)
            ));
        }
        Ok(true)
    }

    fn check_target(&self, product: &KnownProduct) -> Result<(), String> {
        let sale = self.sales.get(&product.id).map(String::as_str);
        if let Some(other) = sale.filter(|_| sale != self.target.sale) {
            return Err(format!(
                "is in the sale {other}: delete the row, or use `sluice sale product remove`"
            ));
        }
        let terms = self.target.terms_for(product.terms.opens_ms).terms(&product.terms);
        // Without a setting of its own, the maximum age follows the hold time.
        let has_hold_age = product.hold_age_ms_max != 2 * product.terms.hold_ms;
        if (1..=terms.opens_ms).contains(&terms.closes_ms) {
            Err("would close before it opens: use both --opens and --closes".to_owned())
        } else if has_hold_age && terms.hold_ms > product.hold_age_ms_max {
            Err("allows no hold this long: raise it with `sluice product put --max-hold-age`"
                .into())
        } else {
            Ok(())
        }
    }
}

async fn find_all(
    client: &Client,
    rows: &[StockRow],
) -> Result<Vec<Option<KnownProduct>>, CommandError> {
    let mut progress = ImportProgress::new("checked", rows.len());
    let mut known = Vec::with_capacity(rows.len());
    for chunk in rows.chunks(CHUNK_LEN) {
        let keys: Vec<ProductKey> = chunk.iter().map(|row| row.product.clone()).collect();
        known.extend(client.find_products(&keys).await?.into_iter().map(|it| it.map(Into::into)));
        progress.advance(chunk.len());
    }
    Ok(known)
}

/// Returns the sale of each product that has one. It is empty if the import names no sale.
pub(super) async fn read_sales(
    client: &Client,
    target: Option<&str>,
) -> Result<HashMap<ProductId, String>, CommandError> {
    let mut sale_of = HashMap::new();
    let Some(target) = target else { return Ok(sale_of) };
    let sales = client.sales().await?;
    if !sales.iter().any(|sale| sale.name.to_string() == target) {
        return Err(usage_error(format!(
            "there is no sale {target}: create it with `sluice sale put {target}`. Nothing was done"
        )));
    }
    for name in sales.iter().filter(|sale| sale.products > 0).map(|sale| sale.name.to_string()) {
        let products = client.sale_products(&name).await?.unwrap_or_default();
        sale_of.extend(products.iter().map(|product| (product.id, name.clone())));
    }
    Ok(sale_of)
}

/// Returns 0 if it does not matter what the ledger has forgotten.
async fn read_remembered_ms(
    client: &Client,
    known: &[Option<KnownProduct>],
    attempt: &ImportAttempt,
) -> Result<u64, CommandError> {
    let may_be_old = attempt.has_chosen_moment() || attempt.origin == AttemptOrigin::Resumed;
    let Some(product) = known.iter().flatten().find(|it| may_be_old && it.sold > 0) else {
        return Ok(0);
    };
    let page = client.look_up(&Lookup::of_product(product.id).limit(1)).await?;
    Ok(page.map_or(0, |page| page.remembers_from_ms))
}

fn check_sale_size(
    steps: &[ProductStep<'_>],
    sales: &HashMap<ProductId, String>,
    target: Option<&str>,
) -> Result<(), CommandError> {
    let Some(target) = target else { return Ok(()) };
    let is_new = |step: &&ProductStep<'_>| step.known.is_none_or(|it| !sales.contains_key(&it.id));
    let members = sales.values().filter(|sale| *sale == target).count();
    match members + steps.iter().filter(is_new).count() {
        ..=SALE_PRODUCTS_MAX => Ok(()),
        products => Err(usage_error(format!(
            "the sale {target} would have {} products, and a sale has at most {}: divide the file \
            between several sales. Nothing was done",
            grouped(products as u64),
            grouped(SALE_PRODUCTS_MAX as u64)
        ))),
    }
}

async fn check_ledger_size(client: &Client, new_products: usize) -> Result<(), CommandError> {
    let (mut total, mut products) = (new_products, client.products());
    while new_products > 0 && products.next().await?.is_some() {
        total += 1;
    }
    match total {
        ..=FILE_PRODUCTS_MAX => Ok(()),
        _ => Err(usage_error(format!(
            "the ledger would have {} products, and it has at most {}, also retired ones: leave \
            out products that you do not sell. Nothing was done",
            grouped(total as u64),
            grouped(FILE_PRODUCTS_MAX as u64)
        ))),
    }
}
