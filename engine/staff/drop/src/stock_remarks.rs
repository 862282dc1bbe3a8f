//! What a plan needs of a stock file beside its counts.

use std::collections::HashMap;

use sluice_client::{Client, Error, Product, ProductKey};

use crate::doubts::StockReview;
use crate::remarks::{PlanRemark, PlanSubject};

#[derive(Clone, Debug, Default)]
pub(crate) struct StockRemarks {
    pub(crate) notes: Vec<PlanRemark>,
    /// It has only seen the sheet.
    pub(crate) review: StockReview,
    pub(crate) titles: HashMap<ProductKey, String>,
    /// SKUs as a sheet shows them, each with the number that earlier releases have read.
    pub(crate) formatted: Vec<[ProductKey; 2]>,
}

impl StockRemarks {
    /// A product that exists under its earlier name keeps it, or its units would exist twice.
    pub(crate) async fn keep_earlier_names(
        &mut self,
        client: &Client,
        keys: Vec<&mut ProductKey>,
    ) -> Result<(), Error> {
        if self.formatted.is_empty() {
            return Ok(());
        }
        let found = client.find_products(self.formatted.as_flattened()).await?;
        let exists = |product: &Option<Product>| product.is_some_and(|it| !it.retired);
        let pairs = self.formatted.iter().zip(found.chunks(2));
        let kept = pairs.filter(|(_, found)| !exists(&found[0]) && exists(&found[1]));
        let kept: HashMap<_, _> = kept.map(|([shown, earlier], _)| (shown, earlier)).collect();
        for key in keys {
            let Some(&earlier) = kept.get(&*key) else { continue };
            let text = format!("shows {key}, but {earlier} exists already, and keeps these units");
            self.notes.push(PlanSubject::StockFile.remark(text));
            key.clone_from(earlier);
        }
        Ok(())
    }
}
