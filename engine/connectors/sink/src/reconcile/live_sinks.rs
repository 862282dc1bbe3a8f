//! Keeps a cluster from taking tables on which the sink of another cluster runs.
//!
//! A sink reads its cursors every two seconds, also while it has no events or no cluster. Each kind
//! of database has its own way to see that.

use std::time::Duration;

use futures_util::future::try_join_all;
use sluice_client::ClusterId;

use super::error::ComparisonError;
use super::session::{OrderDatabase, within};

/// How long a database is watched at most. A sink would have read its cursors twice.
const WATCH: Duration = Duration::from_millis(4_200);

/// Changes nothing. Tables that `cluster` has already are not watched.
///
/// # Errors
/// [`ComparisonError::SinkIsLive`], and the errors of the databases.
pub async fn refuse_live_sinks(
    databases: &mut [OrderDatabase<'_>],
    cluster: ClusterId,
) -> Result<(), ComparisonError> {
    let checks = databases.iter_mut().map(|database| async move {
        let shard = database.shard;
        refuse_live_sink(database, cluster).await.map_err(|error| error.in_shard(shard))
    });
    try_join_all(checks).await.map(drop)
}

async fn refuse_live_sink(
    database: &mut OrderDatabase<'_>,
    cluster: ClusterId,
) -> Result<(), ComparisonError> {
    let (owner, _) = match database.owner_and_cursors().await {
        Err(ComparisonError::NoData { .. }) => return Ok(()),
        found => found?,
    };
    if owner == cluster {
        return Ok(());
    }
    let watched = database.tables.find_sink(&database.group, WATCH);
    match within(database.timeout + WATCH, watched).await? {
        Some(session) => Err(ComparisonError::SinkIsLive { cluster: owner, session }),
        None => Ok(()),
    }
}
