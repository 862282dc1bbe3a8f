//! Shares reads about sales or products between tasks. For each, at most one read is in flight, and
//! its result is reused for a short time. So is an error.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use sluice_protocol::limits::SALES_MAX;
use sluice_protocol::sale::SaleName;
use tokio::time::Instant;

use crate::error::Error;

/// The last result for one sale, and when it arrived. A task holds the lock while it asks a server.
type CacheSlot<T> = tokio::sync::Mutex<Option<(Instant, Result<T, Error>)>>;

#[derive(Debug)]
pub(crate) struct ReadCache<T, K = SaleName> {
    age_max: Duration,
    slots: Mutex<HashMap<K, Arc<CacheSlot<T>>>>,
}

impl<T: Clone, K: Eq + Hash> ReadCache<T, K> {
    pub(crate) fn new(age_max: Duration) -> Self {
        Self { age_max, slots: Mutex::default() }
    }

    /// `read` is awaited only if the last result is too old, or outdated.
    pub(crate) async fn get(
        &self,
        name: K,
        is_outdated: impl FnOnce(&T) -> bool,
        read: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        let slot = self.slot(name);
        let mut last = slot.lock().await;
        if let Some((_, result)) = last.as_ref().filter(|(at, _)| at.elapsed() < self.age_max)
            && !result.as_ref().is_ok_and(is_outdated)
        {
            return result.clone();
        }
        let result = read.await;
        *last = Some((Instant::now(), result.clone()));
        result
    }

    fn slot(&self, name: K) -> Arc<CacheSlot<T>> {
        let mut slots = self.slots.lock().unwrap_or_else(PoisonError::into_inner);
        // Requests for sales that do not exist must not fill the memory.
        if slots.len() > 2 * SALES_MAX {
            slots.clear();
        }
        Arc::clone(slots.entry(name).or_default())
    }
}
