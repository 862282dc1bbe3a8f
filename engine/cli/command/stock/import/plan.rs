//! Compares a stock file with the ledger, and finds each row that the ledger would refuse. It only
//! reads. Others may change the ledger afterwards, so the ledger checks each request again.

use std::collections::{HashMap, HashSet};

use sluice_client::outcome::Outcome;
use sluice_client::{Client, CountEffect, Error, ProductId, ProductKey};
use sluice_drop::{CountClaim, StockReview};
use sluice_protocol::report::{Report, ReportStatus};
use sluice_protocol::stock::CountItem;
use sluice_stock_file::{RowRemarks, StockFile, StockRow};

use super::super::count::LOWERS_SET_ASIDE;
use super::attempt::{AttemptOrigin, ImportAttempt};
use super::changes::ProductChange;
use super::progress::{CHUNK_LEN, ImportProgress};
use super::rules::{ImportTerms, KnownProduct, check_room};
use crate::command::input::time::Utc;
use crate::command::output::{CommandError, grouped};

/// What an import does with one product.
#[derive(Debug)]
pub(super) struct ProductStep<'a> {
    pub(super) row: &'a StockRow,
    /// `None` if the import creates it.
    pub(super) known: Option<KnownProduct>,
    /// The count to set. `None` if the product is unlimited, or has a newer count.
    pub(super) units: Option<u32>,
    /// What the count would do, and later what it has done.
    pub(super) effect: CountEffect,
}

impl<'a> ProductStep<'a> {
    fn new(row: &'a StockRow, known: Option<KnownProduct>, units: Option<u32>) -> Self {
        Self { row, known, units, effect: KnownProduct::effect(known, units) }
    }
}

/// An import that the ledger would accept.
#[derive(Debug)]
pub(super) struct ImportPlan<'a> {
    pub(super) steps: Vec<ProductStep<'a>>,
    pub(super) terms: ImportTerms,
    /// Those of the file, and those about the ledger.
    pub(super) notes: RowRemarks,
}

impl ImportPlan<'_> {
    pub(super) fn change<'a>(&'a self, step: &ProductStep<'a>) -> ProductChange<'a> {
        let effect = step.row.supply.units().and(Some(step.effect));
        ProductChange { key: &step.row.product, known: step.known, effect, terms: Some(self.terms) }
    }

    /// Shows each of its products to the review.
    pub(super) async fn review(
        &self,
        client: &Client,
        attempt: &ImportAttempt,
        review: &mut StockReview,
    ) -> Result<(), Error> {
        let claim = CountClaim::net(attempt.is_dated().then_some(attempt.moment_ms));
        let [mut new, mut existing] = [Vec::new(), Vec::new()];
        for ProductStep { row, known, units, effect } in &self.steps {
            if known.is_some() { &mut existing } else { &mut new }.push(&row.product);
            if let Some(known) = known.filter(|_| units.is_some()) {
                review.add_count(&row.product, known.stock(), *effect, claim);
            }
        }
        review.add_new_products(client, &new, &existing).await
    }

    /// Lets the ledger preview the counts of existing products. Only it knows the sales, restocks
    /// and write-offs since their moment.
    async fn preview(
        &mut self,
        client: &Client,
        attempt: &ImportAttempt,
        faults: &mut RowRemarks,
    ) -> Result<(), Error> {
        let counted = self.steps.iter_mut().filter_map(|step| {
            Some((CountItem::preview(step.known?.id, step.units?, attempt.moment_ms), step))
        });
        let (items, mut steps): (Vec<_>, Vec<_>) = counted.unzip();
        let mut progress = ImportProgress::new("previewed", items.len());
        for (items, steps) in items.chunks(CHUNK_LEN).zip(steps.chunks_mut(CHUNK_LEN)) {
            for (step, result) in steps.iter_mut().zip(client.preview_counts(items).await) {
                let row = step.row;
                let preview = result?;
                let Some(effect) = preview.effect else {
                    let cause = count_fault(&preview.report(), step, attempt);
                    faults.push(row.row, format!("{:?} {cause}", row.product.to_string()));
                    continue;
                };
                step.effect = effect;
                if effect.lowers_set_aside {
                    self.notes.push(row.row, LOWERS_SET_ASIDE);
                }
            }
            progress.advance(items.len());
        }
        Ok(())
    }
}

/// See [`StockFile::keep_unformatted`].
pub(super) async fn keep_unformatted(client: &Client, file: &mut StockFile) -> Result<(), Error> {
    let keys = file.formatted_products();
    let mut existing = HashSet::new();
    for chunk in keys.chunks(CHUNK_LEN) {
        for (key, product) in chunk.iter().zip(client.find_products(chunk).await?) {
            existing.extend(product.filter(|it| !it.retired).map(|_| key));
        }
    }
    file.keep_unformatted(|key| existing.contains(key));
    Ok(())
}

/// Returns the plan, or the rows that prevent it.
pub(super) async fn check<'a>(
    client: &Client,
    file: &'a StockFile,
    attempt: &ImportAttempt,
    terms: ImportTerms,
) -> Result<Result<ImportPlan<'a>, RowRemarks>, CommandError> {
    let known = find_all(client, &file.products).await?;
    let has_this_count = |product: &KnownProduct| product.counted_ms == attempt.moment_ms;
    let mut rules = LedgerRules {
        attempt,
        terms,
        is_repeat: match attempt.origin {
            AttemptOrigin::Flags => known.iter().flatten().any(has_this_count),
            origin => origin == AttemptOrigin::Resumed,
        },
        rows: HashMap::new(),
        notes: file.notes.clone(),
    };
    let mut steps = Vec::with_capacity(known.len());
    let mut faults = RowRemarks::default();
    for (row, known) in file.products.iter().zip(known) {
        match known.map(|product| rules.step(row, product)) {
            None => steps.push(ProductStep::new(row, None, row.supply.units())),
            Some(Ok(step)) => steps.extend(step),
            Some(Err(cause)) => {
                faults.push(row.row, format!("{:?} {cause}", row.product.to_string()));
            }
        }
    }
    let new_products = steps.iter().filter(|step| step.known.is_none()).count();
    check_room(client, new_products, steps.iter().filter_map(|step| step.units).count()).await?;
    let mut plan = ImportPlan { steps, terms, notes: rules.notes };
    plan.preview(client, attempt, &mut faults).await?;
    if faults.count > 0 {
        return Ok(Err(faults));
    }
    Ok(Ok(plan))
}

/// Why the ledger refuses a count, as the rest of a sentence about the product.
fn count_fault(report: &Report, step: &ProductStep<'_>, attempt: &ImportAttempt) -> String {
    if let Some(earliest_ms) = report.earliest_ms {
        return format!(
            "has sales or a count that allow only a count from {} on: use a newer one",
            Utc(earliest_ms)
        );
    }
    if report.status != ReportStatus::Sealed {
        return format!("is refused: {}", report.explanation());
    }
    // The ledger would subtract the sales since a chosen moment from a lowered count again.
    let advice = if attempt.has_chosen_moment() { "count it again" } else { "lower the count" };
    let unsold = grouped(step.known.map_or(0, |product| product.unsold));
    format!(
        "is sealed, and cannot grow beyond its {unsold} unsold units: {advice}, or delete the row"
    )
}

struct LedgerRules<'b> {
    attempt: &'b ImportAttempt,
    terms: ImportTerms,
    is_repeat: bool,
    /// The row that has found each product.
    rows: HashMap<ProductId, u32>,
    notes: RowRemarks,
}

impl LedgerRules<'_> {
    /// `None` if the row is left out. An error is the rest of a sentence about the product.
    fn step<'a>(
        &mut self,
        row: &'a StockRow,
        product: KnownProduct,
    ) -> Result<Option<ProductStep<'a>>, String> {
        let key = &row.product;
        let units = row.supply.units();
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
        self.terms.check_product(&product)?;
        let units = match units {
            Some(units) if self.needs_count(row.row, &product)? => Some(units),
            _ => None,
        };
        Ok(Some(ProductStep::new(row, Some(product), units)))
    }

    fn needs_count(&mut self, row: u32, product: &KnownProduct) -> Result<bool, String> {
        let moment_ms = self.attempt.moment_ms;
        let counted_ms = product.counted_ms;
        if counted_ms > moment_ms && self.attempt.has_chosen_moment() && !self.is_repeat {
            return Err(format!(
                "was counted at {}, which is after --taken-at: use a newer file, or delete the row",
                Utc(counted_ms)
            ));
        } else if counted_ms > moment_ms {
            self.notes.push(row, "the product has got a newer count meanwhile, and keeps it");
            return Ok(false);
        }
        Ok(true)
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
