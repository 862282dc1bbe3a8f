//! What a shop's page shows about a product.

use sluice_protocol::availability::{AvailabilityReply, ProductAvailability};
use sluice_protocol::deal::DealReply;
use sluice_protocol::operation::Operation;
use sluice_protocol::{ProductId, ProductKey};

use crate::call::CallReply;
use crate::client::Client;
use crate::error::Error;
use crate::view::Product;

impl Client {
    /// Returns the units and the terms that a new order of each product meets, or `None` if it does
    /// not exist. Unlike [`Client::product`], it knows deals, pauses and set-aside units.
    ///
    /// # Errors
    /// As [`Client::product`].
    pub async fn availability(
        &self,
        products: &[ProductKey],
    ) -> Result<Vec<Option<ProductAvailability>>, Error> {
        let mut found = Vec::with_capacity(products.len());
        let collect =
            |reply: &CallReply| found.extend(reply.rows::<DealReply>().iter().map(DealReply::view));
        self.ask_about(Operation::QueryDeal, products, collect).await?;
        Ok(found)
    }

    /// Returns the [available units](ProductAvailability::available) of each product, or `None` if
    /// it does not exist. They are for display: only a hold decides. With
    /// [`ReadFrom::Any`](crate::ReadFrom::Any), all servers share the load.
    ///
    /// # Errors
    /// As [`Client::product`].
    pub async fn available(&self, products: &[ProductKey]) -> Result<Vec<Option<u64>>, Error> {
        let mut found = Vec::with_capacity(products.len());
        let collect = |reply: &CallReply| {
            let rows = reply.rows::<AvailabilityReply>().iter();
            found.extend(rows.map(|row| Some(row.view()?.available)));
        };
        self.ask_about(Operation::QueryAvailability, products, collect).await?;
        Ok(found)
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
