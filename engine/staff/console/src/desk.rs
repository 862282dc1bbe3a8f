//! What one call may use, and the audit log of its changes.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use sluice_access::AUDIT_TARGET;
use sluice_access::role::Account;
use sluice_client::Client;
use sluice_core::ledger::image::Image;
use sluice_core::published::PublishedState;
use sluice_drop::ShopZone;
use sluice_server::console::ConsoleNode;
use sluice_server::metrics::Metrics;
use sluice_support::BanReasons;

use crate::error::{ConsoleError, ConsoleResult};
use crate::index::StaffIndex;
use crate::stage::RehearsalStage;
use crate::titles::{ProductTitles, TitleCache};

/// How long a follower may take to apply what the leader has answered.
const LAG_MAX: Duration = Duration::from_secs(5);
const LAG_POLL: Duration = Duration::from_millis(50);

/// The client has the account of the node. The table of calls has checked the role.
pub(crate) struct StaffDesk<'a> {
    pub(crate) client: &'a Client,
    pub(crate) account: &'a Account,
    pub(crate) index: Option<&'a StaffIndex>,
    pub(crate) node: &'a Arc<ConsoleNode>,
    pub(crate) ban_reasons: &'a BanReasons,
    pub(crate) title_cache: &'a TitleCache,
    pub(crate) rehearsals: &'a RehearsalStage,
    pub(crate) metrics: &'a Metrics,
    pub(crate) published: &'a PublishedState,
    /// The zone in which the person reads times.
    pub(crate) zone: ShopZone,
}

impl StaffDesk<'_> {
    pub(crate) async fn titles(&self) -> ConsoleResult<Arc<ProductTitles>> {
        self.title_cache.read(self.client).await
    }

    /// The moment of a count that the person has taken at this time, or else now.
    pub(crate) async fn count_moment(&self, time: Option<&str>) -> ConsoleResult<u64> {
        let taken_ms = time.map(|time| self.zone.read(time)).transpose();
        let now_ms = self.client.stream_bounds().await?.at.time_ms;
        sluice_stock_file::count_moment(taken_ms.map_err(ConsoleError::invalid)?, now_ms)
            .ok_or_else(|| ConsoleError::invalid("The time of the count is in the future."))
    }

    /// Gives `read` a frozen ledger that has each change which the cluster has answered, and the
    /// ledger time. It runs on another thread.
    pub(crate) async fn read_ledger<T: Send + 'static>(
        &self,
        read: impl FnOnce(Image, u64) -> T + Send + 'static,
    ) -> ConsoleResult<T> {
        let stream = self.client.stream_bounds().await?;
        let node = Arc::clone(self.node);
        let task = tokio::task::spawn_blocking(move || {
            let started = Instant::now();
            while started.elapsed() < LAG_MAX {
                match node.freeze_ledger() {
                    Some(image) if image.is_paused() => {
                        let why = "The recovery from a backup is not finished. Try again after it.";
                        return Err(ConsoleError::refused(why));
                    }
                    Some(image) if image.sequence() >= stream.last => {
                        return Ok(read(image, stream.at.time_ms));
                    }
                    _ => std::thread::sleep(LAG_POLL),
                }
            }
            Err(ConsoleError::unavailable("This server lacks the newest changes. Try again."))
        });
        task.await.map_err(ConsoleError::unavailable)?
    }

    /// Logs a change before it is made, so that a crash cannot hide it, and again with its result.
    pub(crate) async fn audited<T>(
        &self,
        change: &dyn Debug,
        make: impl Future<Output = ConsoleResult<T>>,
    ) -> ConsoleResult<T> {
        let account = &self.account.name;
        tracing::info!(target: AUDIT_TARGET, %account, ?change, "a person sent a change in the console");
        let result = make.await;
        let status = result.as_ref().map_or_else(ConsoleError::code, |_| "done");
        tracing::info!(target: AUDIT_TARGET, %account, ?change, %status, "the node answered a change");
        result
    }
}

/// Reads a field with `parse`, for `#[serde(deserialize_with)]`.
pub(crate) fn parsed<'de, D: Deserializer<'de>, T>(deserializer: D) -> Result<T, D::Error>
where
    T: std::str::FromStr<Err: std::fmt::Display>,
{
    String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
}
