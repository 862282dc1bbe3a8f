//! What one call may use, and the audit log of its changes.

use std::fmt::Debug;
use std::sync::Arc;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use sluice_access::AUDIT_TARGET;
use sluice_access::role::Account;
use sluice_client::Client;
use sluice_core::published::PublishedState;
use sluice_drop::ShopZone;
use sluice_server::metrics::Metrics;
use sluice_support::BanReasons;

use crate::error::{ConsoleError, ConsoleResult};
use crate::index::StaffIndex;
use crate::stage::RehearsalStage;
use crate::titles::{ProductTitles, TitleCache};

/// The client has the account of the node. The table of calls has checked the role.
pub(crate) struct StaffDesk<'a> {
    pub(crate) client: &'a Client,
    pub(crate) account: &'a Account,
    pub(crate) index: Option<&'a StaffIndex>,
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
