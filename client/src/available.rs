//! What a shop's page shows about a product.

use sluice_protocol::availability::{AvailabilityReply, ProductAvailability};
use sluice_protocol::deal::DealReply;
use sluice_protocol::operation::Operation;
use sluice_protocol::{ProductId, ProductKey};
use tokio::task::JoinSet;

use crate::call::CallReply;
use crate::client::Client;
use crate::error::Error;
use crate::view::Product;

impl Client {
    /// Returns the units and the terms that a new order of each product meets, or `None` if it does
    /// not exist. Unlike [`Client::product`], it knows deals, pauses and set-aside units.
    ///
    /// # Errors
    /// As [`Client::product`]. [`Error::NeedsUpgrade`] if the server runs a release without drops.
    pub async fn availability(
        &self,
        products: &[ProductKey],
    ) -> Result<Vec<Option<ProductAvailability>>, Error> {
        let mut found = Vec::with_capacity(products.len());
        let collect =
            |reply: &CallReply| found.extend(reply.rows::<DealReply>().iter().map(DealReply::view));
        match self.ask_about(Operation::QueryDeal, products, collect).await {
            Err(Error::NeedsUpgrade) => self.availability_without_deals(products).await,
            result => result.map(|()| found),
        }
    }

    async fn availability_without_deals(
        &self,
        products: &[ProductKey],
    ) -> Result<Vec<Option<ProductAvailability>>, Error> {
        let mut found = Vec::with_capacity(products.len());
        let collect = |reply: &CallReply| {
            found.extend(reply.rows::<AvailabilityReply>().iter().map(AvailabilityReply::view));
        };
        self.ask_about(Operation::QueryAvailability, products, collect).await?;
        Ok(found)
    }

    /// Like [`Client::availability`], but a server of an older release gives `None`.
    #[doc(hidden)]
    pub async fn known_availability(
        &self,
        products: &[ProductKey],
    ) -> Result<Vec<Option<ProductAvailability>>, Error> {
        match self.availability(products).await {
            Err(Error::NeedsUpgrade) => Ok(vec![None; products.len()]),
            result => result,
        }
    }

    /// Returns the [available units](ProductAvailability::available) of each product, or `None` if
    /// it does not exist. They are for display: only a reserve decides. With
    /// [`ReadFrom::Any`](crate::ReadFrom::Any), all servers share the load.
    ///
    /// # Errors
    /// As [`Client::product`].
    pub async fn available(&self, products: &[ProductKey]) -> Result<Vec<Option<u64>>, Error> {
        match self.availability_without_deals(products).await {
            Err(Error::NeedsUpgrade) => self.available_without_drops(products).await,
            found => Ok(found?.into_iter().map(|it| Some(it?.available)).collect()),
        }
    }

    async fn available_without_drops(
        &self,
        products: &[ProductKey],
    ) -> Result<Vec<Option<u64>>, Error> {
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
