//! Measures whether a lagging consumer group slows down a sale. The same load runs with the group
//! and without it, alternately, on one server.
//!
//! The group starts with the first event, so it lags by all events. A member joins, receives one
//! batch, and then does nothing. After each measurement the group is removed. Deliberately not
//! here: why a group lags in production.

use std::time::Duration;

use serde::Serialize;
use sluice_client::{Client, Consumer, GroupOutcome, Start};

use super::args::{GROUP, StreamArgs};
use super::consumer::{BATCH, consumer_ended};
use super::fill::{fill, put_on_sale};
use crate::args::ServerBenchArgs;
use crate::driver::{LoadPlan, RequestPacing, drive};
use crate::error::BenchError;
use crate::measure::median;
use crate::protocol::sluice::SluiceAdapter;
use crate::runtime::runtime;
use crate::server::sluice::SluiceServer;

/// Duration of a measurement as a share of `--seconds`. The load reserves as fast as it can, so a
/// longer measurement would fill the server's memory with reservations.
const DURATION_SHARE: f64 = 0.2;

/// Time before each measurement starts.
const WARM_UP: Duration = Duration::from_millis(200);

/// Result of the measurement.
#[derive(Debug, Serialize)]
pub struct LaggingGroupCost {
    /// Number of events by which the group lagged in the first measurement.
    pub events: u64,
    /// Reservations a second in each round, without a group.
    pub without: Vec<f64>,
    /// Reservations a second in each round, with the lagging group.
    pub with: Vec<f64>,
    /// Median with the group ÷ median without it.
    pub ratio: f64,
}

impl StreamArgs {
    pub(super) fn measure_lagging_group(&self) -> Result<LaggingGroupCost, BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        let server = SluiceServer::start(&bench.folder, settings)?;
        let mut adapter = put_on_sale(server.address())?;
        fill(&mut adapter, server.address(), self.lag)?;
        let runtime = runtime()?;
        let client = runtime.block_on(Client::connect(&server.url()))?;
        let (mut lags, mut without, mut with) = (Vec::new(), Vec::new(), Vec::new());
        for round in 0..self.rounds {
            // The order alternates between rounds, because the server's state grows from one
            // measurement to the next.
            for with_group in [round % 2 == 1, round % 2 == 0] {
                if !with_group {
                    without.push(self.measure_rate(&server, &mut adapter)?);
                    continue;
                }
                // This runtime runs only inside `block_on`, so the consumer does nothing during the
                // measurement.
                let consumer = runtime.block_on(create_lagging_group(&client))?;
                lags.push(runtime.block_on(group_lag(&client))?);
                with.push(self.measure_rate(&server, &mut adapter)?);
                runtime.block_on(remove_lagging_group(&client, consumer))?;
            }
        }
        let ratio = median(&with) / median(&without);
        Ok(LaggingGroupCost { events: lags[0], without, with, ratio })
    }

    /// Returns the number of reservations a second that the server grants.
    fn measure_rate(
        &self,
        server: &SluiceServer,
        adapter: &mut SluiceAdapter,
    ) -> Result<f64, BenchError> {
        let plan = LoadPlan {
            pacing: RequestPacing::Closed,
            connections: 16,
            frame: 1024,
            pipeline: 2,
            warm_up: WARM_UP,
            measure: Duration::from_secs_f64(self.seconds * DURATION_SHARE),
        };
        Ok(drive(adapter, server.address(), &plan, None, &mut |_| {})?.rate)
    }
}

/// Creates a group that starts with the first event, and a member that has received one batch.
async fn create_lagging_group(client: &Client) -> Result<Consumer, BenchError> {
    let mut consumer = client.consume(GROUP).start(Start::Beginning).open().await?;
    // The batch is not acknowledged, so the group's cursor does not move.
    for message in consumer.next_batch(BATCH).await.ok_or_else(consumer_ended)?? {
        super::consumer::expect_delivery(message)?.defer_ack();
    }
    Ok(consumer)
}

/// Returns the number of events that the group has not acknowledged.
async fn group_lag(client: &Client) -> Result<u64, BenchError> {
    let group = client.group(GROUP).await?.ok_or_else(consumer_ended)?;
    let last = client.stream_bounds().await?.last;
    Ok(last - group.cursor)
}

/// Removes the group and drops its member.
async fn remove_lagging_group(client: &Client, consumer: Consumer) -> Result<(), BenchError> {
    let removed = client.remove_group(GROUP).await?;
    drop(consumer);
    match removed {
        GroupOutcome::Done { .. } => Ok(()),
        other => Err(BenchError::Protocol(format!("the group was not removed: {other:?}"))),
    }
}
