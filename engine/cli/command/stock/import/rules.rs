//! The refusals of the ledger that both imports must foresee: those of terms, and of its limits.
//! Each check here mirrors one of the ledger, and changes nothing.

use std::time::Duration;

use sluice_client::outcome::Outcome;
use sluice_client::{
    Client, CountEffect, Operation, Product, ProductId, ProductTerms, TermsChange,
};
use sluice_drop::KnownStock;
use sluice_protocol::stock::CountItem;
use sluice_stock_file::FILE_PRODUCTS_MAX;

use crate::command::input::file::usage_error;
use crate::command::output::{CommandError, grouped};

/// What an import needs to know about a product of the ledger.
#[derive(Clone, Copy, Debug)]
pub(super) struct KnownProduct {
    pub(super) id: ProductId,
    pub(super) unsold: u64,
    pub(super) held: u64,
    pub(super) sold: u64,
    pub(super) terms: ProductTerms,
    pub(super) counted_ms: u64,
    pub(super) is_retired: bool,
    pub(super) has_name: bool,
    /// `None` if it follows the hold time.
    hold_age_ms_max: Option<u32>,
    has_forgotten_buyers: bool,
}

impl From<Product> for KnownProduct {
    fn from(product: Product) -> Self {
        Self {
            id: product.id,
            unsold: product.free + product.held - product.shortfall,
            held: product.held,
            sold: product.sold,
            terms: product.terms,
            counted_ms: product.counted_ms,
            is_retired: product.retired,
            has_name: product.name.is_some(),
            hold_age_ms_max: product.has_own_hold_age.then_some(product.hold_age_ms_max),
            has_forgotten_buyers: product.has_forgotten_buyers,
        }
    }
}

impl KnownProduct {
    pub(super) fn stock(&self) -> KnownStock {
        KnownStock { unsold: self.unsold, sold: self.sold, counted_ms: self.counted_ms }
    }

    /// The effect of leaving it with these unsold units, or else with its own.
    pub(super) fn effect(known: Option<Self>, unsold: Option<u32>) -> CountEffect {
        let (held, before) = known.map_or((0, 0), |product| (product.held, product.unsold));
        CountEffect::new(held, before, unsold.map_or(before, u64::from))
    }
}

/// The terms that an import gives all its products.
#[derive(Clone, Copy, Debug)]
pub(super) struct ImportTerms(pub(super) TermsChange);

impl ImportTerms {
    pub(super) fn is_empty(&self) -> bool {
        self.0 == TermsChange::default()
    }

    /// The terms that the import leaves.
    pub(super) fn after(&self, before: &ProductTerms) -> ProductTerms {
        self.0.terms(before)
    }

    /// Checks that a product can get the terms. The error is the rest of a sentence about it.
    pub(super) fn check_product(&self, product: &KnownProduct) -> Result<(), String> {
        let terms = self.after(&product.terms);
        if !terms.schedule().is_valid_for_product() {
            return Err("would close before it opens: use both --opens and --closes".to_owned());
        }
        if product.hold_age_ms_max.is_some_and(|age_ms| terms.hold_ms > age_ms) {
            return Err(
                "allows no hold this long: raise it with `sluice product put --max-hold-age`"
                    .to_owned(),
            );
        }
        if product.has_forgotten_buyers && terms.per_user_limit > 0 {
            return Err(
                "was sold without a limit, and its buyers are forgotten, so it cannot come under \
                one: leave it out, or import it without --per-user-limit"
                    .to_owned(),
            );
        }
        Ok(())
    }
}

/// Checks that the account may make changes, that the leader accepts them, and that the ledger has
/// space for these new products and records.
pub(super) async fn check_room(
    client: &Client,
    new_products: usize,
    new_records: usize,
) -> Result<(), CommandError> {
    let limits = client.raise_limits(0, Duration::ZERO).await?.report();
    let needed = limits.records.unwrap_or(0) + new_records as u64;
    if let Some(records_max) = limits.records_max.filter(|max| new_records > 0 && needed > *max) {
        return Err(usage_error(format!(
            "the ledger would have {} records, and it has at most {}: raise this with `sluice \
            limits --records-max {needed}`, or further for new orders. Nothing was done",
            grouped(needed),
            grouped(records_max)
        )));
    }
    // No product has the number 0. But a leader that is short of memory refuses the request.
    match client.preview_counts(&[CountItem::preview(ProductId(0), 0, 0)]).await.remove(0) {
        Ok(_) => check_ledger_size(client, new_products).await,
        Err(error) => Err(CommandError::from(error).naming_limit(Operation::Restock)),
    }
}

async fn check_ledger_size(client: &Client, new_products: usize) -> Result<(), CommandError> {
    let mut total = new_products;
    let mut products = client.products();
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
