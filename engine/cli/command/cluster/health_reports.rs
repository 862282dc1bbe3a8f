//! Sends the health of a door, a connector or a backup to the leader.
//!
//! A report that fails is not repeated or logged: the next one follows soon, the service has its
//! own messages about the cluster, and a node of an earlier release takes none.

use std::convert::Infallible;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use sluice_client::Client;
use sluice_server::metrics::services::{ServiceReport, ServiceState, ServiceSymptom};
use tokio::time::{sleep, timeout};

use crate::command::output::CommandError;

/// A change is reported within this time.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A report without a change is repeated this often. The leader waits five times as long.
const REPORT_INTERVAL: Duration = Duration::from_secs(2);

/// A service that is starting says nothing for this time. Otherwise each restart of one that always
/// fails would end its alert.
const START_SILENCE: Duration = Duration::from_secs(5);

/// The longest delay of the exit while the cluster is away.
const LAST_REPORT_TIMEOUT: Duration = Duration::from_secs(1);

/// Runs a service, and reports what `read` returns. At the end, it reports how `work` has ended.
pub(crate) async fn report_during<T>(
    client: &Client,
    read: &dyn Fn() -> Vec<ServiceReport>,
    work: impl Future<Output = Result<T, CommandError>>,
) -> Result<T, CommandError> {
    let result = tokio::select! {
        result = work => result,
        never = keep_reporting(client, read) => match never {},
    };
    let state = if result.is_ok() { ServiceState::Stopped } else { ServiceState::Failed };
    report_end(client, read(), state).await;
    result
}

pub(crate) async fn report_end(client: &Client, mut all: Vec<ServiceReport>, state: ServiceState) {
    for report in &mut all {
        report.state = state;
    }
    _ = timeout(LAST_REPORT_TIMEOUT, send(client, &all)).await;
}

async fn keep_reporting(client: &Client, read: &dyn Fn() -> Vec<ServiceReport>) -> Infallible {
    let started = Instant::now();
    let mut sent = Vec::new();
    let mut sent_at = started;
    loop {
        sleep(POLL_INTERVAL).await;
        let mut reports = read();
        reports.retain(|it| !it.has(ServiceSymptom::Starting) || started.elapsed() > START_SILENCE);
        if reports != sent || sent_at.elapsed() >= REPORT_INTERVAL {
            sent_at = Instant::now();
            send(client, &reports).await;
            sent = reports;
        }
    }
}

async fn send(client: &Client, reports: &[ServiceReport]) {
    let client = client.with_deadline(REPORT_INTERVAL);
    let items: Vec<_> = reports.iter().map(ServiceReport::to_item).collect();
    join_all(items.iter().map(|item| client.report_health(item))).await;
}
