//! Reads all products page by page.

use sluice_protocol::ProductId;

use crate::client::Client;
use crate::error::Error;
use crate::view::Product;

/// An iterator over all products, sorted by id, which reads one page at a time. Create it with
/// [`Client::products`].
#[derive(Debug)]
pub struct Products {
    client: Client,
    /// The first id of the next page. `None` after the last page.
    from: Option<ProductId>,
    page: std::vec::IntoIter<Product>,
}

impl Client {
    /// Returns an iterator over all products. It requests them page by page.
    ///
    /// ```
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let server = sluice_testkit::TestServer::start();
    /// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
    /// # let client = sluice_client::Client::connect(&server.url()).await?;
    /// # let terms = sluice_client::ProductTerms {
    /// #     opens_ms: 0, closes_ms: 0, per_user_limit: 0, hold_ms: 60_000, unlimited: false,
    /// # };
    /// # let _ = client.put_product(7, 100, terms).await?;
    /// let mut products = client.products();
    /// while let Some(product) = products.next().await? {
    ///     assert_eq!(product.stock, product.free + product.held + product.sold);
    /// }
    /// # Ok(())
    /// # })
    /// # }
    /// ```
    pub fn products(&self) -> Products {
        Products { client: self.clone(), from: Some(ProductId(0)), page: Vec::new().into_iter() }
    }
}

impl Products {
    /// Returns the next product, or `None` after the last. The pages are read at different times,
    /// so together they do not show the ledger at a single log index.
    ///
    /// # Errors
    /// No answer arrived in time. The next call continues at the same position.
    pub async fn next(&mut self) -> Result<Option<Product>, Error> {
        loop {
            if let Some(product) = self.page.next() {
                return Ok(Some(product));
            }
            let Some(from) = self.from else { return Ok(None) };
            let page = self.client.list_products(from, Client::PAGE_MAX).await?;
            self.from = page.last().and_then(|last| last.id.0.checked_add(1)).map(ProductId);
            self.page = page.into_iter();
        }
    }

    /// Returns all remaining products.
    ///
    /// # Errors
    /// No answer arrived in time.
    pub async fn all(mut self) -> Result<Vec<Product>, Error> {
        let mut products = Vec::new();
        while let Some(product) = self.next().await? {
            products.push(product);
        }
        Ok(products)
    }
}
