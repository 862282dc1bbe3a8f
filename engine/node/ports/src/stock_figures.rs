//! The available units of products, for display. A figure includes every change that was answered
//! more than [`AGE_MAX`] before its request arrived.
//!
//! A member reads its own replica. It may do so for [`AGE_MAX`] after it has asked the leader for
//! an index, once it has applied this index. Heartbeats would prove nothing, because they can wait
//! in a socket while the process is paused. A front node stores what it has read from a follower.

use std::collections::{HashMap, HashSet};
use std::sync::{Mutex, OnceLock, PoisonError, RwLock};
use std::time::{Duration, Instant};

use prometheus_client::metrics::counter::Counter;
use sluice_client::{Client, Error, ProductAvailability, ProductKey};
use tokio::time::{sleep, sleep_until};

/// With a shorter time, the nodes would ask more often, and more requests would wait for this.
const AGE_MAX: Duration = Duration::from_secs(1);

/// The least time between two reads of a front node. Each costs the leader a ReadIndex.
const READ_INTERVAL: Duration = Duration::from_millis(2);

/// How often a member checks whether it has applied an index.
const APPLY_POLL: Duration = Duration::from_millis(1);

/// The most products that one read of a front node includes for other requests.
const WANTED_MAX: usize = 4096;

/// A front node with more figures forgets them all. So unknown keys cannot fill its memory.
const STORED_MAX: usize = 200_000;

/// The applied state of a member.
pub trait ReplicaStock: Send + Sync {
    /// The applied index.
    fn applied_index(&self) -> u64;
    /// What a new order meets at this index or a later one. `None` if there is no such product.
    fn availability(&self, product: &ProductKey) -> Option<ProductAvailability>;
}

/// The figures of a node, for all its threads.
pub struct StockFigures {
    replica: Option<Box<dyn ReplicaStock>>,
    known: RwLock<KnownFigures>,
    /// The products for which requests of a front node wait.
    wanted: Mutex<HashSet<ProductKey>>,
    /// When the last read started. A request holds the lock while it reads for all.
    last_read: tokio::sync::Mutex<Instant>,
    followers: OnceLock<Client>,
    found: Counter,
    unknown: Counter,
}

/// Each time is the start of a read.
#[derive(Default)]
struct KnownFigures {
    replica_checked: Option<Instant>,
    stored: HashMap<ProductKey, (Instant, Option<ProductAvailability>)>,
}

impl StockFigures {
    /// A front node has no `replica`. The counters get the products that were found, and the rest.
    pub fn new(replica: Option<Box<dyn ReplicaStock>>, [found, unknown]: [Counter; 2]) -> Self {
        let (known, wanted, followers) = Default::default();
        Self { replica, known, wanted, last_read: Instant::now().into(), followers, found, unknown }
    }

    /// Returns a figure for each product, if all are recent enough. `None` is no valid name.
    pub(crate) fn get(
        &self,
        products: &[Option<ProductKey>],
        arrived: Instant,
    ) -> Option<Vec<Option<ProductAvailability>>> {
        let known = self.known.read().unwrap_or_else(PoisonError::into_inner);
        let is_recent = |read: &Instant| arrived <= *read + AGE_MAX;
        let figure = |product: &Option<ProductKey>| match (product, &self.replica) {
            (None, _) => Some(None),
            (Some(product), Some(replica)) => {
                known.replica_checked.filter(is_recent).map(|_| replica.availability(product))
            }
            (Some(product), None) => {
                known.stored.get(product).filter(|it| is_recent(&it.0)).map(|it| it.1)
            }
        };
        products.iter().map(figure).collect()
    }

    /// Counts the figures as shown, and returns their available units.
    pub(crate) fn show(&self, figures: &[Option<ProductAvailability>]) -> Vec<Option<u64>> {
        for figure in figures {
            if figure.is_some() { &self.found } else { &self.unknown }.inc();
        }
        figures.iter().map(|figure| figure.map(|found| found.available)).collect()
    }

    /// Like [`Self::get`], but asks the cluster if necessary. The caller limits the time.
    pub(crate) async fn read(
        &self,
        client: &Client,
        products: &[Option<ProductKey>],
    ) -> Result<Vec<Option<ProductAvailability>>, Error> {
        let arrived = Instant::now();
        if let Some(figures) = self.get(products, arrived) {
            return Ok(figures);
        }
        if self.replica.is_none() {
            let mut wanted = self.wanted.lock().unwrap_or_else(PoisonError::into_inner);
            let space = WANTED_MAX - wanted.len();
            wanted.extend(products.iter().flatten().take(space).cloned());
        }
        let mut last_read = self.last_read.lock().await;
        if let Some(figures) = self.get(products, arrived) {
            return Ok(figures);
        }
        if let Some(replica) = &self.replica {
            self.check_replica(client, &**replica).await?;
        } else {
            sleep_until((*last_read + READ_INTERVAL).into()).await;
            *last_read = Instant::now();
            self.read_wanted(client, products).await?;
        }
        self.get(products, arrived).ok_or(Error::Unanswered)
    }

    async fn check_replica(
        &self,
        client: &Client,
        replica: &dyn ReplicaStock,
    ) -> Result<(), Error> {
        let started = Instant::now();
        let index = client.current_index().await?;
        while replica.applied_index() < index {
            sleep(APPLY_POLL).await;
        }
        self.known.write().unwrap_or_else(PoisonError::into_inner).replica_checked = Some(started);
        Ok(())
    }

    async fn read_wanted(&self, client: &Client, own: &[Option<ProductKey>]) -> Result<(), Error> {
        if client.leader().is_none() {
            // Only after a call does the client know which server to spare.
            client.current_index().await?;
        }
        let mut wanted =
            std::mem::take(&mut *self.wanted.lock().unwrap_or_else(PoisonError::into_inner));
        wanted.extend(own.iter().flatten().cloned());
        let products = Vec::from_iter(wanted);
        let started = Instant::now();
        let followers = self.followers.get_or_init(|| client.reading_from_followers());
        let figures = followers.availability(&products).await?;
        let stored = &mut self.known.write().unwrap_or_else(PoisonError::into_inner).stored;
        if stored.len() > STORED_MAX {
            stored.clear();
        }
        stored.extend(products.into_iter().zip(figures.into_iter().map(|units| (started, units))));
        Ok(())
    }
}
