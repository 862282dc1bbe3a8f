//! A cache for the public state of lines. With it, the load on the servers does not depend on the
//! number of users who poll.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use sluice_protocol::limits::SALES_MAX;
use sluice_protocol::sale::SaleName;
use tokio::time::Instant;

use crate::client::Client;
use crate::error::Error;
use crate::sales::parse_sale_name;
use crate::view::Line;

type LineResult = Result<Option<Arc<Line>>, Error>;

/// The last result for one sale, and when it arrived. A task holds the lock while it asks a server.
type CacheSlot = tokio::sync::Mutex<Option<(Instant, LineResult)>>;

/// Shares the state of lines between all tasks of a process. For each sale, it has at most one
/// request in flight, and reuses the result for a short time. It also reuses an error.
#[derive(Debug)]
pub struct LineCache {
    client: Client,
    age_max: Duration,
    slots: Mutex<HashMap<SaleName, Arc<CacheSlot>>>,
}

impl LineCache {
    /// Creates a cache that reuses a result for `age_max`. Choose a small part of the line's wave,
    /// for example 250 ms.
    pub fn new(client: Client, age_max: Duration) -> Self {
        Self { client, age_max, slots: Mutex::default() }
    }

    /// Returns a recent state of a line, or `None` if the sale had none.
    ///
    /// # Errors
    /// As [`Client::line`].
    pub async fn get(&self, sale: &str) -> Result<Option<Arc<Line>>, Error> {
        let slot = self.slot(parse_sale_name(sale)?);
        let mut last = slot.lock().await;
        if let Some((_, result)) = last.as_ref().filter(|(at, _)| at.elapsed() < self.age_max) {
            return result.clone();
        }
        let result = self.client.line(sale).await.map(|line| line.map(Arc::new));
        *last = Some((Instant::now(), result.clone()));
        result
    }

    fn slot(&self, name: SaleName) -> Arc<CacheSlot> {
        let mut slots = self.slots.lock().unwrap_or_else(PoisonError::into_inner);
        // Requests for sales that do not exist must not fill the memory.
        if slots.len() > 2 * SALES_MAX {
            slots.clear();
        }
        Arc::clone(slots.entry(name).or_default())
    }
}
