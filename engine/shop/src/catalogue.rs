//! What the shop sells: a shoe in sizes, and socks. Each size is a product of Sluice.

use std::time::Duration;

use sluice_client::{Client, ProductId};

use crate::settings::{PRICE_CENTS, SOCKS_CENTS, ShopError, ShopSettings};

/// How long a process waits for the products at its start. It covers several elections.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// One size of the shoe, or the socks.
#[derive(Clone, Debug)]
pub struct Article {
    /// The number under which events and statements name the product.
    pub id: ProductId,
    /// The SKU.
    pub sku: String,
    /// The size of a shoe. `None` for the socks.
    pub size: Option<String>,
}

impl Article {
    /// The price of one unit, in euro cents.
    pub fn cents(&self) -> i64 {
        if self.size.is_some() { PRICE_CENTS } else { SOCKS_CENTS }
    }
}

/// All articles. The sizes come first.
#[derive(Clone, Debug, Default)]
pub struct ShopCatalogue(pub Vec<Article>);

impl ShopCatalogue {
    /// Asks Sluice for the numbers of the products in the settings.
    ///
    /// # Errors
    /// No node answers, or a product does not exist.
    pub async fn read(settings: &ShopSettings, client: &Client) -> Result<Self, ShopError> {
        let client = client.with_deadline(READ_TIMEOUT);
        let mut articles = Vec::new();
        for (sku, size) in settings.skus() {
            let missing = || format!("the product {sku} does not exist; create it first");
            let id = client.product_id(&sku).await?.ok_or_else(missing)?;
            articles.push(Article { id, sku, size });
        }
        Ok(Self(articles))
    }

    /// The sizes of the shoe.
    pub fn shoes(&self) -> impl Iterator<Item = &Article> + Clone {
        self.0.iter().filter(|article| article.size.is_some())
    }

    /// The shoe in this size.
    pub fn shoe(&self, size: &str) -> Option<&Article> {
        self.0.iter().find(|article| article.size.as_deref() == Some(size))
    }

    /// The socks, if the shop sells any.
    pub fn socks(&self) -> Option<&Article> {
        self.0.iter().find(|article| article.size.is_none())
    }

    /// The article with this number.
    pub fn article(&self, product: ProductId) -> Option<&Article> {
        self.0.iter().find(|article| article.id == product)
    }

    /// The price of these units, in euro cents. 0 for a product of another shop.
    pub fn cents(&self, product: ProductId, quantity: u64) -> i64 {
        self.article(product).map_or(0, Article::cents) * quantity.cast_signed()
    }
}
