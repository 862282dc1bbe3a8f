//! A new SKU that differs from an existing one only in capitals is usually that one. Its units
//! would then exist twice.

use std::collections::HashSet;

use sluice_client::{Client, Error, ProductKey};

use super::review::DoubtedProducts;
use super::{DoubtKind, StockReview};

/// The products in one call. They share its deadline.
const CHUNK_LEN: usize = 2048;

impl StockReview {
    /// Adds the products that a change creates. `existing` are the others that it names: a file
    /// that has both spellings means two products.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub async fn add_new_products(
        &mut self,
        client: &Client,
        new: &[&ProductKey],
        existing: &[&ProductKey],
    ) -> Result<(), Error> {
        let mut twins = DoubtedProducts::default();
        let mut named = None;
        for chunk in new.chunks(CHUNK_LEN) {
            let (skus, others): (Vec<_>, Vec<_>) =
                chunk.iter().filter_map(|key| key.text()).flat_map(other_spellings).unzip();
            let found = client.find_products(&others).await?;
            for ((sku, other), product) in skus.iter().zip(&others).zip(found) {
                if product.is_some_and(|it| !it.retired)
                    && !named
                        .get_or_insert_with(|| HashSet::<_>::from_iter(existing))
                        .contains(&other)
                {
                    twins.add(|| format!("{sku} (did you mean {other}?)"));
                }
            }
        }
        let doubt = twins.doubt(DoubtKind::NewSku, |products| {
            format!("Only capitals tell a new SKU from an existing one: {products}.")
        });
        doubt.into_iter().for_each(|doubt| self.add(doubt));
        Ok(())
    }
}

fn other_spellings(sku: &str) -> impl Iterator<Item = (&str, ProductKey)> {
    let others = [sku.to_uppercase(), sku.to_lowercase()].into_iter();
    others.filter(move |it| it != sku).map(move |other| (sku, other.into()))
}
