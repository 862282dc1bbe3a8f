//! The figure that a shop's page shows: the units of a product that its stock and its draws allow.

use sluice_protocol::{ProductId, ProductKey};
use tokio::task::JoinSet;

use crate::client::Client;
use crate::error::Error;
use crate::view::Product;

impl Client {
    /// Returns the [available units](Product::available_with) of each product, or `None` if it does
    /// not exist. They are for display: only a reserve decides. With
    /// [`ReadFrom::Any`](crate::ReadFrom::Any), all servers share the load.
    ///
    /// # Errors
    /// As [`Client::product`].
    pub async fn available(&self, products: &[ProductKey]) -> Result<Vec<Option<u64>>, Error> {
        let mut units = Vec::with_capacity(products.len());
        let mut reads = JoinSet::new();
        for (nth, product) in self.find_products(products).await?.into_iter().enumerate() {
            units.push(product.as_ref().map(Product::available));
            if let Some(product) = product.filter(|product| product.draws > 0) {
                let client = self.clone();
                reads.spawn(async move { (nth, product, client.draws(product.id).await) });
            }
        }
        while let Some(read) = reads.join_next().await {
            let (nth, product, draws) = read.map_err(|_| Error::Unanswered)?;
            units[nth] = draws?.map(|draws| product.available_with(&draws));
        }
        Ok(units)
    }

    /// A log index that includes all answers before this call.
    #[doc(hidden)]
    pub async fn current_index(&self) -> Result<u64, Error> {
        let found = self.read_product(&ProductId(1).into()).await?;
        Ok(found.map_or_else(|unknown| unknown.as_of(), |product| product.at).index)
    }
}

impl Product {
    /// The [available](Self::available) units, or fewer if its [draws](Client::draws) allow fewer.
    pub fn available_with(&self, draws: &[(Self, u32)]) -> u64 {
        let limited = draws.iter().filter(|(source, _)| !source.terms.unlimited);
        let allowed = limited.filter_map(|(source, each)| source.free.checked_div((*each).into()));
        allowed.fold(self.available(), u64::min)
    }
}
