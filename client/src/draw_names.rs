//! The names of the products on which other products draw, as a client has last read them.
//!
//! A refusal has only the position of the draw that caused it. In a sale that is sold out, nearly
//! each answer is such a refusal, and none of them may cost the leader a read.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use sluice_protocol::ProductKey;
use tokio::time::Instant;

/// How long a list is reused. Draws change only while their product has no buyers.
const AGE_MAX: Duration = Duration::from_secs(1);

/// With more products than this, all lists are read again.
const PRODUCTS_MAX: usize = 4096;

/// The last list for one product, and when it arrived. A task locks it while it asks a server.
type CacheSlot = tokio::sync::Mutex<Option<(Instant, Vec<ProductKey>)>>;

#[derive(Debug, Default)]
pub(crate) struct DrawNames(Mutex<HashMap<ProductKey, Arc<CacheSlot>>>);

impl DrawNames {
    /// The draw of a product at a position from 1. `read` is awaited only if the list is too old.
    pub(crate) async fn get(
        &self,
        product: &ProductKey,
        position: usize,
        read: impl Future<Output = Vec<ProductKey>>,
    ) -> Option<ProductKey> {
        let slot = self.slot(product);
        let mut last = slot.lock().await;
        if last.as_ref().is_none_or(|(at, _)| at.elapsed() >= AGE_MAX) {
            let names = read.await;
            *last = Some((Instant::now(), names));
        }
        last.as_ref()?.1.get(position.checked_sub(1)?).cloned()
    }

    fn slot(&self, product: &ProductKey) -> Arc<CacheSlot> {
        let mut slots = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if slots.len() > PRODUCTS_MAX {
            slots.clear();
        }
        Arc::clone(slots.entry(product.clone()).or_default())
    }
}
