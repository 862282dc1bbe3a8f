//! The titles of products. The ledger has them, and the console keeps a copy until one changes.

use std::collections::HashMap;
use std::sync::Arc;

use sluice_client::drop_calls::DropCalls;
use sluice_client::{Client, ProductKey, SaleName};
use tokio::sync::Mutex;

use crate::error::ConsoleResult;

/// One call at a time reads new titles.
#[derive(Default)]
pub(crate) struct TitleCache(Mutex<Arc<ProductTitles>>);

#[derive(Default)]
pub(crate) struct ProductTitles {
    version: u64,
    by_product: HashMap<ProductKey, String>,
}

impl TitleCache {
    pub(crate) async fn read(&self, client: &Client) -> ConsoleResult<Arc<ProductTitles>> {
        let calls = DropCalls { client, name: SaleName::NONE };
        let version = calls.title_version().await?;
        let mut cached = self.0.lock().await;
        if cached.version < version {
            let by_product = calls.titles().await?.into_iter().collect();
            *cached = Arc::new(ProductTitles { version, by_product });
        }
        Ok(Arc::clone(&cached))
    }
}

impl ProductTitles {
    pub(crate) fn of(&self, product: &ProductKey) -> Option<String> {
        self.by_product.get(product).cloned()
    }

    /// The products whose titles have each word of the text, in the order of these titles.
    pub(crate) fn find(&self, text: &str, limit: usize) -> Vec<ProductKey> {
        let text = text.to_lowercase();
        let mut found: Vec<_> =
            self.by_product.iter().filter(|(_, it)| has_words(it, &text)).collect();
        found.sort_by_cached_key(|(product, title)| (*title, product.to_string()));
        found.into_iter().take(limit).map(|(product, _)| product.clone()).collect()
    }

    /// Whether each word of the text is in the SKU or in the title.
    pub(crate) fn matches(&self, product: &ProductKey, text: &str) -> bool {
        let title = || self.by_product.get(product).map_or("", String::as_str);
        text.is_empty() || has_words(&format!("{product} {}", title()), &text.to_lowercase())
    }
}

/// The words are in small letters.
fn has_words(text: &str, words: &str) -> bool {
    let text = text.to_lowercase();
    words.split_whitespace().all(|word| text.contains(word))
}
